"""Metrics for FastAPI and Starlette, neither of which it imports.

Their routers leave the matched route in the request's scope, but its pattern lacks the prefixes of mounts and of
`include_router`. So the prefix is taken from the request's path, with names in place of its parameters' values.
"""
import asyncio
from collections.abc import Awaitable, Callable, Iterator, Mapping, MutableMapping
from typing import Any

from . import track
from ._background import flush
from ._request_timer import UNMATCHED, VISITOR_LEFT, RequestTimer

__all__ = ["Metrics"]

Scope = MutableMapping[str, Any]
Message = MutableMapping[str, Any]
Receive = Callable[[], Awaitable[Message]]
Send = Callable[[Message], Awaitable[None]]
Application = Callable[[Scope, Receive, Send], Awaitable[None]]

_PREFIX_SEGMENTS_MAX = 16
_UNKNOWN_PREFIX = "/*"
_FAILED_TIMERS = "tribe_sdk.failed_timers"
"""A key of the scope: the requests whose status an `_ErrorWatcher` has yet to see."""


class Metrics:
    """Middleware that reports requests and unhandled exceptions: `app.add_middleware(tribe_sdk.asgi.Metrics)`.

    A request's time ends with the head of its response, so streams and background tasks do not add to it.
    """

    def __init__(self, app: Application) -> None:
        self.app = app
        self._has_begun = False

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        if not self._has_begun:
            self._has_begun = True
            _maybe_watch_errors(scope.get("app"))
        if scope["type"] == "http":
            await self._measure_request(scope, receive, send)
        else:
            await self.app(scope, receive, _flushing(send) if scope["type"] == "lifespan" else send)

    async def _measure_request(self, scope: Scope, receive: Receive, send: Send) -> None:
        timer = RequestTimer(scope.get("method"), lambda: _find_route(scope))
        is_left_to_watcher = False

        async def count_and_send(message: Message) -> None:
            if message["type"] == "http.response.start":
                timer.count(message["status"])
            await send(message)

        try:
            await self.app(scope, receive, count_and_send)
        except Exception as error:
            if type(error).__name__ == "ClientDisconnect":
                timer.count(VISITOR_LEFT)
            else:
                track.error(error, _find_route(scope))
                is_left_to_watcher = _FAILED_TIMERS in scope
                if is_left_to_watcher:
                    scope[_FAILED_TIMERS].append(timer)
                else:
                    timer.count(500)
            raise
        finally:
            if not is_left_to_watcher:
                timer.count_if_unanswered()


class _ErrorWatcher:
    """Sees the response of an application's handler for `Exception`, which Starlette calls outside all middleware."""

    def __init__(self, app: Application) -> None:
        self.app = app

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        if scope["type"] != "http":
            await self.app(scope, receive, send)
            return
        timers: list[RequestTimer] = []
        scope[_FAILED_TIMERS] = timers

        async def count_and_send(message: Message) -> None:
            if message["type"] == "http.response.start":
                for timer in timers:
                    timer.count(message["status"])
            await send(message)

        try:
            await self.app(scope, receive, count_and_send)
        finally:
            for timer in timers:
                timer.count(500)


def _maybe_watch_errors(app: Any) -> None:
    """It takes effect with the next call. A server's first call is for the lifespan."""
    handlers = getattr(app, "exception_handlers", None) or ()
    if getattr(app, "middleware_stack", None) and (Exception in handlers or 500 in handlers):
        app.middleware_stack = _ErrorWatcher(app.middleware_stack)


def _flushing(send: Send) -> Send:
    """After the lifespan, uvicorn ends itself by the signal that it got, so `atexit` does not run."""

    async def flush_and_send(message: Message) -> None:
        if message["type"].startswith("lifespan.shutdown."):
            try:
                await asyncio.to_thread(flush)
            except RuntimeError:  # The loop is not asyncio's, or its threads are shut down.
                flush()
        await send(message)

    return flush_and_send


def _find_route(scope: Scope) -> str:
    """The whole pattern that the request has matched, such as `/shops/{shop}/tours/{id}`."""
    values = scope.get("path_params", {})
    for route in _routes_to_endpoint(scope):
        prefix = _find_prefix(scope["path"], route, values)
        if prefix is not None:
            if _has_shadowed_parameter(scope, list(route.param_convertors)):
                return _UNKNOWN_PREFIX + str(route.path_format)
            outer_values = {name: value for name, value in values.items() if name not in route.param_convertors}
            return _pattern_of_prefix(prefix, outer_values) + str(route.path_format)

    # Only a mount sets this. The mounted application has no routes, like StaticFiles, or none that matches.
    if "app_root_path" in scope:
        is_shadowed = _has_shadowed_parameter(scope, [])
        return (_UNKNOWN_PREFIX if is_shadowed else _pattern_of_prefix(scope["root_path"], values)) + "/{path}"
    return UNMATCHED


def _has_shadowed_parameter(scope: Scope, route_names: list[str]) -> bool:
    """The scope has only the innermost value of each name, so an outer one could not be found in the path."""
    if "app_root_path" not in scope:
        return False
    path = scope["path"].removeprefix(scope["app_root_path"])
    names = [*_mount_parameters(scope.get("router"), path), *route_names]
    return len(set(names)) < len(names)


def _mount_parameters(router: Any, path: str) -> Iterator[str]:
    """The names of the parameters of the mounts that a path passes through."""
    for route in getattr(router, "routes", []):
        if not hasattr(route, "path_regex"):  # Such as a `Host`.
            yield from _mount_parameters(route, path)
        elif hasattr(route, "routes") and (match := route.path_regex.match(path)):
            yield from (name for name in route.param_convertors if name != "path")
            yield from _mount_parameters(route, "/" + match["path"])
            return


def _routes_to_endpoint(scope: Scope) -> list[Any]:
    """For Starlette's own kind of route, such as /docs, FastAPI notes only the endpoint."""
    if "endpoint" not in scope:
        return []
    routes = [scope["route"]] if "route" in scope else getattr(scope.get("router"), "routes", [])
    return [route for route in routes if hasattr(route, "endpoint") and route.endpoint is scope["endpoint"]]


def _find_prefix(path: str, route: Any, values: Mapping[str, Any]) -> str | None:
    """The start of the path, up to the part that the route has matched. None: it has matched no part."""
    segments = path.split("/", _PREFIX_SEGMENTS_MAX + 1)[:_PREFIX_SEGMENTS_MAX + 1]
    for count in range(1, len(segments) + 1):
        prefix = "/".join(segments[:count])
        match = route.path_regex.match(path.removeprefix(prefix))
        if match and all(
            route.param_convertors[name].convert(text) == values.get(name) for name, text in match.groupdict().items()
        ):
            return prefix
    return None


def _pattern_of_prefix(prefix: str, values: Mapping[str, Any]) -> str:
    """Gives up on a value that is no whole segment, as in `/v{number}`: no visitor's text may become a route."""
    segments = prefix.split("/")
    end = len(segments)
    for name, value in reversed(list(values.items())):
        places = [index for index in range(end) if segments[index] == str(value)]
        if not places:
            return _UNKNOWN_PREFIX if prefix else ""
        end = places[-1]
        segments[end] = f"{{{name}}}"
    return "/".join(segments)
