"""Reports Django's requests and unhandled exceptions."""
import sys
from collections.abc import Callable
from typing import Any

from asgiref.sync import iscoroutinefunction
from django.core.signals import got_request_exception
from django.http import HttpRequest, HttpResponseBase
from django.utils.decorators import sync_and_async_middleware

from .. import track
from .._io import IO, both
from .._request_timer import UNMATCHED, RequestTimer


@sync_and_async_middleware
def metrics(get_response: Callable[[HttpRequest], Any]) -> Callable[[HttpRequest], Any]:
    """Middleware for WSGI and ASGI. It belongs first in `MIDDLEWARE`, so that its times include the others."""
    # Django turns an exception into a response before any middleware sees it.
    got_request_exception.connect(_report_exception)

    async def measure(io: IO, request: HttpRequest) -> HttpResponseBase:
        timer = RequestTimer(request.method, lambda: _find_route(request))
        try:
            response: HttpResponseBase = await io.call(get_response, request)
            timer.count(response.status_code)
            return response
        except Exception:
            timer.count(500)
            raise
        finally:
            timer.count_if_unanswered()

    blocking, awaitable = both(measure)
    return awaitable if iscoroutinefunction(get_response) else blocking


def _find_route(request: HttpRequest) -> str:
    if request.resolver_match is None:
        return UNMATCHED
    # The route of a `re_path` is its regular expression.
    return "/" + request.resolver_match.route.removeprefix("^").removesuffix("$")


def _report_exception(request: HttpRequest | None = None, **_: object) -> None:
    error = sys.exception()
    if error is not None:
        track.error(error, _find_route(request) if isinstance(request, HttpRequest) else None)
