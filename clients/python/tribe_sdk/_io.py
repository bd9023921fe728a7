"""All that differs between blocking code and asyncio.

Every rule of this package is written once, as a coroutine that takes an `IO`. The blocking `IO` never suspends, so
`finish` runs such a coroutine on the caller's thread, without an event loop.
"""
import asyncio
import contextlib
import functools
import inspect
import select
import time
from collections.abc import Callable, Coroutine
from concurrent import futures
from typing import Any, Concatenate, ParamSpec, TypeVar

P = ParamSpec("P")
T = TypeVar("T")


class _CarriedStopIteration(RuntimeError):
    """Carries a function's StopIteration through coroutines, which cannot raise one."""


class IO:
    """Waits by blocking. It looks up `select.poll` and `time.sleep` at each call, as gevent may patch them late."""

    async def wait_for_socket(self, descriptor: int, is_writing: bool, seconds: float) -> bool:
        """Whether the socket became ready in time."""
        poll = select.poll()
        poll.register(descriptor, select.POLLOUT if is_writing else select.POLLIN)
        # Under gevent, another greenlet may have kept the processor while the answer arrived.
        return bool(poll.poll(seconds * 1000) or poll.poll(0))

    async def wait_for_future(self, future: futures.Future[Any], seconds: float) -> bool:
        """Whether the future was done in time."""
        futures.wait([future], seconds)
        return future.done()

    async def sleep(self, seconds: float) -> None:
        time.sleep(seconds)  # noqa: ASYNC251

    async def call(self, function: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Any:
        """Calls a function of the application."""
        try:
            value = function(*args, **kwargs)
        except StopIteration as error:
            raise _CarriedStopIteration("the function raised StopIteration") from error
        if inspect.iscoroutine(value):
            value.close()
            raise TypeError(f"{value.__qualname__} is async, but the call is blocking; use its twin, such as step.arun")
        return value


class AsyncIO(IO):
    """Waits on the running event loop."""

    async def wait_for_socket(self, descriptor: int, is_writing: bool, seconds: float) -> bool:
        loop = asyncio.get_running_loop()
        woken: asyncio.Future[bool] = loop.create_future()
        watch = loop.add_writer if is_writing else loop.add_reader
        unwatch = loop.remove_writer if is_writing else loop.remove_reader

        watch(descriptor, _wake, woken, True)
        timer = loop.call_later(seconds, _wake, woken, False)
        try:
            # If the application has blocked the loop, the answer may be there by now.
            return await woken or await super().wait_for_socket(descriptor, is_writing, 0)
        finally:
            timer.cancel()
            unwatch(descriptor)

    async def wait_for_future(self, future: futures.Future[Any], seconds: float) -> bool:
        loop = asyncio.get_running_loop()
        woken: asyncio.Future[bool] = loop.create_future()

        def wake_from_any_thread(_: object) -> None:
            with contextlib.suppress(RuntimeError):  # The loop has been closed meanwhile.
                loop.call_soon_threadsafe(_wake, woken, True)

        future.add_done_callback(wake_from_any_thread)
        timer = loop.call_later(seconds, _wake, woken, False)
        try:
            await woken
        finally:
            timer.cancel()
        return future.done()

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(seconds)

    async def call(self, function: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Any:
        value = function(*args, **kwargs)
        return await value if inspect.isawaitable(value) else value


class OutOfTime(Exception):
    """A caller's own time is up. Unlike a time-out, that says nothing about the node."""

    def __str__(self) -> str:
        return "the time is up"


class HurriedIO(IO):
    """Waits as another `IO` does, and raises `OutOfTime` at a deadline of `time.monotonic`."""

    def __init__(self, inner: IO, deadline: float) -> None:
        self._inner = inner
        self._deadline = deadline

    async def wait_for_socket(self, descriptor: int, is_writing: bool, seconds: float) -> bool:
        return await self._wait(functools.partial(self._inner.wait_for_socket, descriptor, is_writing), seconds)

    async def wait_for_future(self, future: futures.Future[Any], seconds: float) -> bool:
        return await self._wait(functools.partial(self._inner.wait_for_future, future), seconds)

    async def sleep(self, seconds: float) -> None:
        await self._inner.sleep(min(seconds, self._seconds_left()))

    async def _wait(self, wait: Callable[[float], Coroutine[Any, Any, bool]], seconds: float) -> bool:
        seconds_left = self._seconds_left()
        has_happened = await wait(min(seconds, seconds_left))
        if not has_happened and seconds_left < seconds:
            raise OutOfTime
        return has_happened

    def _seconds_left(self) -> float:
        seconds = self._deadline - time.monotonic()
        if seconds <= 0:
            raise OutOfTime
        return seconds


def _wake(woken: asyncio.Future[bool], is_ready: bool) -> None:
    if not woken.done():
        woken.set_result(is_ready)


BLOCKING = IO()
ASYNC = AsyncIO()


def finish(coroutine: Coroutine[Any, Any, T]) -> T:
    """Runs a coroutine that was given `BLOCKING`, and returns its result."""
    try:
        coroutine.send(None)
    except StopIteration as end:
        result: T = end.value
        return result
    except _CarriedStopIteration as carrier:
        raise carrier.__cause__ or carrier from None
    coroutine.close()
    raise AssertionError("a blocking call was suspended")


def both(
    rule: Callable[Concatenate[IO, P], Coroutine[Any, Any, T]],
) -> tuple[Callable[P, T], Callable[P, Coroutine[Any, Any, T]]]:
    """Makes the blocking function and its async twin from a rule. They get the rule's name and docstring."""

    def blocking(*args: P.args, **kwargs: P.kwargs) -> T:
        return finish(rule(BLOCKING, *args, **kwargs))

    async def awaitable(*args: P.args, **kwargs: P.kwargs) -> T:
        return await rule(ASYNC, *args, **kwargs)

    for twin, prefix in ((blocking, ""), (awaitable, "a")):
        twin.__name__ = prefix + rule.__name__.lstrip("_")
        twin.__qualname__ = twin.__name__
        twin.__module__ = rule.__module__
        twin.__doc__ = rule.__doc__
        twin.__dict__["__signature__"] = inspect.signature(functools.partial(rule, BLOCKING))
    return blocking, awaitable


def wrap(function: Callable[P, T], rule: Callable[..., Coroutine[Any, Any, Any]]) -> Callable[P, T]:
    """For decorators: returns a function like `function`, blocking or async, that runs `rule(io, args, kwargs)`."""
    if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
        raise TypeError(f"{function.__qualname__} is a generator, whose code would run after the call has ended")

    def blocking(*args: Any, **kwargs: Any) -> Any:
        return finish(rule(BLOCKING, args, kwargs))

    async def awaitable(*args: Any, **kwargs: Any) -> Any:
        return await rule(ASYNC, args, kwargs)

    wrapper: Callable[..., Any] = awaitable if inspect.iscoroutinefunction(function) else blocking
    return functools.update_wrapper(wrapper, function)
