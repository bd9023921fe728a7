"""Guards calls with a circuit breaker, and judges how each has ended."""
import contextvars
import dataclasses
import time
from collections.abc import Callable, Mapping
from typing import Any

from . import track
from ._breaker_state import BreakerState, Call, state_of
from ._connection import all_nodes
from ._errors import BreakerOpen, Stopped
from ._failures import (
    FailedResponse,
    blame_of,
    is_breaker_open,
    is_rate_limit,
    is_unsent,
    leaves_of,
    retry_after_of,
    retry_of,
    returned_denial,
    returned_error,
    status_of,
)
from ._hidden_work import maybe_report_error
from ._io import ASYNC, BLOCKING, IO, P, T, finish, wrap
from ._log import warn_once
from ._runs import calling_runs
from ._text import head_of, is_name
from ._time import span_text

NAME_BYTES_MAX = 128
CLASS_BYTES_MAX = 64
HANG_SECONDS = 1
"""A call that is cancelled after this time has failed. Otherwise an outer `asyncio.timeout` would hide every hang."""


@dataclasses.dataclass(frozen=True, eq=False)
class _Guard:
    state: BreakerState
    call: Call


# Threads and tasks share a Breaker, so only the context tells which guard a `with` block has opened.
_open_guards: contextvars.ContextVar[tuple[_Guard, ...]] = contextvars.ContextVar("tribe.guards", default=())


def breaker(
    name: str, *, is_caller_error: Callable[[Exception], bool | None] | None = None,
    is_failure: Callable[[Any], bool] | None = None,
) -> "Breaker":
    """The circuit breaker of this name, which all processes share. Use it as a decorator, or with `with`.

        with tribe.breaker("rates"):
            rates = httpx.get(RATES_URL, timeout=2).raise_for_status().json()

    While the service is known to be down, a guarded call is not made, and raises `BreakerOpen`. All other exceptions
    pass through. For a fallback, catch them.

    - `is_caller_error` says whether an exception is the caller's mistake, and so no outage. If it returns None, the
      built-in rule decides.
    - `is_failure` says whether a value that a decorated function returns counts as a failure. Default: an HTTP response
      with 5xx or 429.
    """
    if not is_name(name, NAME_BYTES_MAX) or "*" in name:
        raise ValueError(f"{name!r} is no name for a breaker: it needs 1 to 128 bytes without * or control characters")
    return Breaker(name, is_caller_error, is_failure)


@dataclasses.dataclass(frozen=True, eq=False)
class Breaker:
    """A decorator and a context manager, blocking or async. `breaker` makes one."""

    name: str
    is_caller_error: Callable[[Exception], bool | None] | None = None
    is_failure: Callable[[Any], bool] | None = None
    _guards: dict[_Guard, bool] = dataclasses.field(default_factory=dict, init=False, repr=False)
    """Those that are open in any thread or task, oldest first."""

    def __call__(self, function: Callable[P, T]) -> Callable[P, T]:
        async def call(io: IO, args: tuple[Any, ...], kwargs: Mapping[str, Any]) -> Any:
            await self._enter(io)
            try:
                value = await io.call(function, *args, **kwargs)
            except BaseException as error:
                self._exit(error)
                raise
            self._exit(None, value, has_value=True)
            return value

        return wrap(function, call)

    def __enter__(self) -> None:
        finish(self._enter(BLOCKING))

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, traceback: object) -> None:
        self._exit(error)

    async def __aenter__(self) -> None:
        await self._enter(ASYNC)

    async def __aexit__(self, kind: type[BaseException] | None, error: BaseException | None, traceback: object) -> None:
        self._exit(error)

    async def _enter(self, io: IO) -> None:
        if not all_nodes():
            return
        state = state_of(self.name)
        # A task inherits the guards around its start, and may outlive them.
        guards = tuple(guard for guard in _open_guards.get() if not guard.call.has_ended)
        # It counts while it waits for permission, since another call's refusal may end the run meanwhile.
        runs = calling_runs()
        for run in runs:
            run.guarded_calls += 1
        call = await state.begin_call(io, is_nested=any(guard.state is state for guard in guards))
        if call is None:
            for run in runs:
                run.guarded_calls -= 1
            refusal = BreakerOpen(f"The circuit breaker '{self.name}' is open", 503, "breaker_open")
            refusal.name = self.name
            refusal.retry_after = state.find_time_left()
            raise refusal
        guard = _Guard(state, call)
        self._guards[guard] = True
        _open_guards.set((*guards, guard))

    def _close_guard(self) -> _Guard | None:
        """Returns the guard that a block has opened. None: there are no nodes."""
        guards = _open_guards.get()
        for guard in reversed(guards):
            if self._guards.pop(guard, False):
                _open_guards.set(tuple(each for each in guards if each is not guard))
                return guard
        # A generator may end its block in another context, as a dependency of FastAPI does.
        return next((guard for guard in list(self._guards) if self._guards.pop(guard, False)), None)

    def _exit(self, error: BaseException | None, value: Any = None, has_value: bool = False) -> None:
        guard = self._close_guard()
        if guard is None:
            return

        seconds = time.monotonic() - guard.call.began
        if error is None and has_value and self.is_failure and self._apply_rule(self.is_failure, value):
            self._note_error(guard, FailedResponse("The function has returned a failure"), seconds, False)
            return
        if error is None and not self.is_failure:
            error = returned_error(value)

        if error is None:
            self._note_success(guard, returned_denial(value), seconds)
        elif is_breaker_open(error) or retry_of(error) or _is_cut_short(error, seconds):
            guard.state.end_call(guard.call, None, None)
        else:
            is_mistake = self._apply_rule(self.is_caller_error, error) if isinstance(error, Exception) else False
            self._note_error(guard, error, seconds, is_mistake)

    def _note_success(self, guard: _Guard, denial: FailedResponse | None, seconds: float) -> None:
        """A returned 401 or 403 shows that the service answers, but must not end an alert."""
        track.operation(self.name, denial is None, seconds)
        if denial and not self._apply_rule(self.is_caller_error, denial):
            maybe_report_error(self.name, denial)
        guard.state.end_call(guard.call, {"outcome": "success"}, False)

    def _note_error(self, guard: _Guard, error: BaseException, seconds: float, is_mistake: bool | None) -> None:
        """`is_mistake` is the word of the application's own rule, if it has one."""
        blame = blame_of(error)
        track.operation(self.name, False, seconds)
        # This opens no breaker, and the caller's fallback may hide it.
        if blame == "application" and not is_mistake:
            maybe_report_error(self.name, error)

        outcome, status = _outcome_of(error, is_mistake)
        report: dict[str, Any] = {"outcome": outcome, "class": head_of(type(error).__name__, CLASS_BYTES_MAX)}
        if status:
            report["status"] = status
        if retry_after := retry_after_of(error):
            report["retryAfter"] = span_text(retry_after)
        is_outage = blame == "service" if is_mistake is None else not is_mistake
        guard.state.end_call(guard.call, report, is_outage if outcome == "failure" or status else None)

    def _apply_rule(self, rule: Callable[[Any], bool | None] | None, subject: Any) -> bool | None:
        """A rule that raises must neither replace the call's outcome nor keep it from being reported."""
        try:
            verdict = rule(subject) if rule else None
        except Exception as error:  # noqa: BLE001
            warn_once(f"is_caller_error or is_failure of the breaker '{self.name}' has raised an error", error=error)
            return None
        return None if verdict is None else bool(verdict)


def _is_cut_short(error: BaseException, seconds: float) -> bool:
    """Whether the caller has left a call too early for that to say anything about the service."""
    if all(type(leaf) in (Stopped, GeneratorExit) for leaf in leaves_of(error)):
        return True
    return not isinstance(error, Exception) and seconds < HANG_SECONDS


def _outcome_of(error: BaseException, is_mistake: bool | None) -> tuple[str, int]:
    """The outcome and the status to report. Given a failure with a status, the node decides whether it counts."""
    if is_mistake is False:
        return "failure", 0
    if is_unsent(error):
        return "ignored", 0
    status = status_of(error)
    # A status tells the node that the service has answered, which ends a run of failures and passes a probe.
    if is_mistake or (not status and blame_of(error) != "service"):
        return "ignored", 400
    # Nodes ignore these statuses by default. With 424, a service behind the called one has failed.
    is_disguised_outage = status == 424 or (status != 429 and is_rate_limit(error))
    return "failure", 0 if is_disguised_outage else status
