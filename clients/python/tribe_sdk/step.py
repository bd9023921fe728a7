"""Lets a job remember what it has done, and wait.

After each wait or failure the handler starts from the top, so code outside steps runs again. Steps are matched by
name: use each name once. A wait leaves the handler by an exception, so its `finally` and `with` blocks run.
"""
import dataclasses
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from datetime import datetime
from typing import TYPE_CHECKING, Any, Generic, Protocol, TypeVar, cast, overload

from ._io import ASYNC, BLOCKING, IO, P, T, both, finish
from ._jobs import Prepared
from ._marks import unmarked
from ._runs import Run, current_job
from ._steps import (
    SavedStep,
    WorkStep,
    find_or_perform,
    find_saved,
    open_step,
    save_step,
    watch_work,
)
from ._text import is_name
from ._time import Span, span_text, time_text
from ._tracing import current_trace, trace_header
from ._values import typed

__all__ = [
    "ChildCounts", "Notification", "aattempt", "ajoin", "arun", "asleep", "aspawn", "attempt", "await_for",
    "await_for_any", "join", "run", "sleep", "spawn", "wait_for", "wait_for_any",
]

_EVENTS_MAX = 16
_CHILDREN_MAX = 1000

Deadline = Span | datetime
Children = Iterable[Prepared] | Callable[[], Iterable[Prepared] | Awaitable[Iterable[Prepared]]]

if TYPE_CHECKING:
    import typing_extensions

    # With a default, a plain `Notification` is a complete annotation. Python's own TypeVar has none before 3.13.
    Data = typing_extensions.TypeVar("Data", default=Any)
else:
    Data = TypeVar("Data")


@dataclasses.dataclass(frozen=True)
class Notification(Generic[Data]):
    """What has ended a wait: the name and the data of a `notify`."""

    event: str
    data: Data


@dataclasses.dataclass(frozen=True)
class ChildCounts:
    """How many of a job's children have ended in each state."""

    completed: int
    dead: int
    cancelled: int


def run(name: str, work: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> T:
    """Calls `work` with the arguments and saves its result, or returns the result that is already saved.

        payment = step.run("charge", charge, order)

    A step that is cut off runs again with the same `current_job().key`, so pass that on as an idempotency key. An error
    fails the attempt, even if you catch it. The result travels as up to 1 MiB of JSON, and comes back as the type that
    `work` is annotated to return.
    """
    return cast(T, finish(WorkStep(current_job(), name, work, args, kwargs).settle(BLOCKING)))


async def arun(name: str, work: Callable[P, Awaitable[T]], /, *args: P.args, **kwargs: P.kwargs) -> T:
    """Like `run`, for asyncio."""
    return cast(T, await WorkStep(current_job(), name, work, args, kwargs).settle(ASYNC))


def attempt(name: str, attempts: int | None, work: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> T:
    """Like `run`, but raises `StepFailed` once `work` raises `Discard` or fails the last of its `attempts`.

        try:
            step.attempt("confirm", None, confirm_with_hotel, order)
        except tribe.StepFailed:
            step.run("refund", refund, payment)

    You can catch that. The failure is saved, so every run takes the same branch. With None for `attempts`, the step has
    the job's `max_attempts`, which is also the upper limit.
    """
    return cast(T, finish(_attempt_step(name, attempts, work, args, kwargs).settle(BLOCKING)))


async def aattempt(
    name: str, attempts: int | None, work: Callable[P, Awaitable[T]], /, *args: P.args, **kwargs: P.kwargs,
) -> T:
    """Like `attempt`, for asyncio."""
    return cast(T, await _attempt_step(name, attempts, work, args, kwargs).settle(ASYNC))


def _attempt_step(
    name: str, attempts: int | None, work: Callable[..., Any], args: tuple[Any, ...], kwargs: Mapping[str, Any],
) -> WorkStep:
    job = current_job()
    return WorkStep(job, name, work, args, kwargs, job.max_attempts if attempts is None else attempts)


async def _sleep(io: IO, name: str, until: Deadline) -> None:
    """Ends this run of the handler. The job continues after a time span, or at a `datetime` with a time zone.

        step.sleep("cool off", "3d")
    """
    job = current_job()
    with open_step(job, name, is_wait=True) as label:
        await _wait(io, job, name, label, until, {})


async def _wait_for(io: IO, name: str, until: Deadline, type: Any = Any) -> Notification | None:
    """Like `sleep`, but ends early at a `notify` with this name. None: the wait has run out.

        if paid := step.wait_for("paid", "1h", Payment):
            step.run("receipt", send_receipt, paid.data.total)

    A notification that came before the wait began counts too, unless it came after the `datetime` in `until`. Its
    data is converted to `type`.
    """
    job = current_job()
    with open_step(job, name, is_wait=True) as label:
        saved = await _wait(io, job, name, label, until, {})
        return _notification_of(job, label, name, saved, type) if saved["state"] == "notified" else None


async def _wait_for_any(
    io: IO, name: str, events: Sequence[str], until: Deadline, type: Any = Any,
) -> Notification | None:
    """Waits for the earliest notification of 1 to 16 `events`. None: the wait has run out.

        answer = step.wait_for_any("answer", ["accepted", "declined"], "2d")

    `name` names the wait, and is not one of the events.
    """
    job = current_job()
    with open_step(job, name, is_wait=True) as label:
        are_names = not isinstance(events, str) and 1 <= len(events) <= _EVENTS_MAX and all(map(is_name, events))
        if not are_names or len({name, *events}) != len(events) + 1:
            job.discard(f"The {label} needs a list of 1 to {_EVENTS_MAX} events, which differ from each other and it")
        saved = await _wait(io, job, name, label, until, {"on": list(events)})
        if saved["state"] != "notified":
            return None
        if "event" not in saved:
            job.discard(f"The {label} was notified under its own name; notify one of its events")
        return _notification_of(job, label, saved["event"], saved, type)


async def _spawn(io: IO, name: str, jobs: Children) -> int:
    """Enqueues up to 1,000 prepared jobs as children and saves this step, both or neither. Returns their number.

        step.spawn("mails", [send_mail.prepare(to) for to in guests])

    Children go into their parent's queue. If `jobs` is a function or a generator, it runs only while the step is not
    saved, so later runs do not repeat its query.
    """
    job = current_job()

    async def perform() -> SavedStep:
        with watch_work(job, label):
            children = list(await io.call(jobs) if callable(jobs) else jobs)
        if len(children) > _CHILDREN_MAX:
            job.discard(f"The {label} has more than {_CHILDREN_MAX} jobs; spawn them in pages")
        bodies = [_child_body(job, label, child) for child in children]
        headers = trace_header(current_trace()) if all(child.is_traced for child in children) else None
        return await save_step(io, job, label, "children", {"name": name, "jobs": bodies}, headers)

    with open_step(job, name) as label:
        result = (await find_or_perform(io, job, label, perform)).get("result")
        if not isinstance(result, dict) or "count" not in result:
            job.discard(f"The {label} was saved by something other than step.spawn")
        return int(result["count"])


async def _join(io: IO, name: str, until: Deadline) -> ChildCounts | None:
    """Waits until all children so far have ended, and counts them. None: the wait has run out.

        counts = step.join("sent", "1d")
    """
    job = current_job()
    with open_step(job, name, is_wait=True) as label:
        saved = await _wait(io, job, name, label, until, {"children": True})
        if saved["state"] != "notified":
            return None
        if not saved.get("children"):
            job.discard(f"The {label} was notified, but only the job's children can end it")
        counts = saved["result"]
        return ChildCounts(counts["completed"], counts["dead"], counts["cancelled"])


async def _wait(io: IO, job: Run, name: str, label: str, until: Deadline, cause: Mapping[str, Any]) -> SavedStep:
    """Returns a wait that has ended, or stops the run. `cause` says what ends it early, if not its own name."""
    try:
        deadline = {"runAt": time_text(until)} if isinstance(until, datetime) else {"delay": span_text(until)}
    except ValueError as error:
        job.discard(f"The {label} needs a time span, or a datetime with a time zone", error)

    saved = await find_saved(io, job, label)
    # A notification that was there first has not been compared with the date. Only the node's verdict stands.
    may_be_late = saved is not None and "runAt" in deadline and "runAt" not in saved and not cause
    if saved is None or saved["state"] == "waiting" or may_be_late:
        saved = await save_step(io, job, label, "wait", {"name": name, **cause, **deadline})
    if saved["state"] == "waiting":
        job.stop({"outcome": "wait"})
    return saved


def _notification_of(job: Run, label: str, event: str, saved: SavedStep, hint: Any) -> Notification:
    try:
        return Notification(event, typed(unmarked(saved.get("result")), hint))
    except ValueError as error:
        raise TypeError(f"The data for the {label} of the job '{job.type}' does not fit its type") from error


def _child_body(job: Run, label: str, child: Prepared) -> dict[str, Any]:
    if not isinstance(child, Prepared):
        job.discard(f"The {label} needs prepared jobs, such as send_mail.prepare(to)")
    try:
        body = child.body()
    except TypeError as error:
        job.discard(f"The {label} has a job that cannot be enqueued", error)
    if body.pop("queue", job.queue) != job.queue:
        job.discard(f"The {label} has a job for the queue '{child.queue}', but children go into their parent's")
    if child.idempotency_key or body.keys() & {"unique", "debounce", "replace", "sequence"}:
        options = "idempotency_key, unique, debounce, replace or sequence"
        job.discard(f"The {label} has a job with {options}, which children cannot have")
    return body


class _WaitFor(Protocol):
    """The last form is for a union and the like, which are no classes."""

    @overload
    def __call__(self, name: str, until: Deadline, type: type[T]) -> Notification[T] | None: ...
    @overload
    def __call__(self, name: str, until: Deadline, type: object = ...) -> Notification | None: ...


class _AsyncWaitFor(Protocol):
    @overload
    async def __call__(self, name: str, until: Deadline, type: type[T]) -> Notification[T] | None: ...
    @overload
    async def __call__(self, name: str, until: Deadline, type: object = ...) -> Notification | None: ...


class _WaitForAny(Protocol):
    @overload
    def __call__(self, name: str, events: Sequence[str], until: Deadline, type: type[T]) -> Notification[T] | None: ...
    @overload
    def __call__(
        self, name: str, events: Sequence[str], until: Deadline, type: object = ...,
    ) -> Notification | None: ...


class _AsyncWaitForAny(Protocol):
    @overload
    async def __call__(
        self, name: str, events: Sequence[str], until: Deadline, type: type[T],
    ) -> Notification[T] | None: ...
    @overload
    async def __call__(
        self, name: str, events: Sequence[str], until: Deadline, type: object = ...,
    ) -> Notification | None: ...


sleep, asleep = both(_sleep)
wait_for, await_for = cast(tuple[_WaitFor, _AsyncWaitFor], both(_wait_for))
wait_for_any, await_for_any = cast(tuple[_WaitForAny, _AsyncWaitForAny], both(_wait_for_any))
spawn, aspawn = both(_spawn)
join, ajoin = both(_join)
