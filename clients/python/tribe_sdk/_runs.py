"""A run: one call of a handler, and how it ends.

A run ends by raising `Stopped` through the handler, after it has noted its ending. So `finally` and `with` blocks run,
and a bare `except:` changes nothing.
"""
import asyncio
import contextlib
import contextvars
import dataclasses
import inspect
import logging
import random
import time
import types
from collections.abc import AsyncIterator, Callable, Iterator, Mapping
from datetime import datetime
from typing import Any, NoReturn, TypeVar

from ._connection import insist, is_outage
from ._errors import Discard, Stopped, TribeError, Unavailable
from ._failures import (
    describe,
    is_breaker_open,
    is_discard,
    refusals_of,
    retry_after_of,
    retry_of,
    returned_failure,
)
from ._io import ASYNC, IO
from ._jobs import payload_of, registry
from ._log import log
from ._progress import ProgressReports
from ._results import RESULT_BYTES_DEFAULT, encode_result
from ._run_log import Level, RunLog
from ._sentry import job_scope, report_failure
from ._text import segment
from ._time import seconds_of, span_text
from ._tracing import process_span

RUN_SECONDS_MAX = 20
"""After this time, or a third of its time limit, a run that has saved a step leaves the next one to a new run."""
UNSUPERVISED_SECONDS = 30
"""How long a run in a test repeats a request."""
BREAKER_WAIT_MIN = 1
BREAKER_WAIT_MAX = 60
"""Seconds that a job waits for a breaker. An operator may close it long before its time is up."""
BREAKER_JITTER = 1.2
"""A wait is longer by up to this factor, so that jobs do not all come back at once."""
LEASE_TYPES_MAX = 1000
"""In one request for jobs."""
UNLEASED_TOKEN = "0" * 16
"""For a run in a test that has no node."""
RETRY_CLASS = "Retry"
"""Nodes know this class of error, and raise no alert for it."""
FAILURE_LINE = "job %s (%s) failed in attempt %d"

Ending = dict[str, Any]
"""The members of a settlement. The outcome `wait` needs no settlement, because the node has ended the lease."""

Hook = TypeVar("Hook", bound=Callable[["Run"], Iterator[None] | AsyncIterator[None]])

hooks: list[Callable[["Run"], contextlib.AbstractContextManager[None]]] = []
async_hooks: list[Callable[["Run"], contextlib.AbstractAsyncContextManager[None]]] = []
step_checks: list[Callable[[str], None]] = []
"""Each is called with a step's name before the step, and may raise `Discard`."""
work_watches: list[Callable[["Run", str], contextlib.AbstractContextManager[None]]] = []
"""Each surrounds the work of a step, whose label it gets, and may discard the job before that step is saved."""
current_run: contextvars.ContextVar["Run"] = contextvars.ContextVar("tribe.run")
_running: set["Run"] = set()


def current_job() -> "Run":
    """The job whose handler is running. Raises LookupError anywhere else.

        pay(order, idempotency_key=tribe.current_job().key)
    """
    try:
        return current_run.get()
    except LookupError:
        raise LookupError("No job is running here. In a test, call the handler with tribe_sdk.testing.run") from None


def calling_runs() -> list["Run"]:
    """The runs that the caller may be working for. A thread that a handler starts may lack its context."""
    run = current_run.get(None)
    return [run] if run in _running else list(_running)


class LogFilter(logging.Filter):
    """For a log's handler: gives its records `job_id`, `job_type` and `attempt`, which are "-" outside a job.

        handler.addFilter(tribe.LogFilter())
    """

    def filter(self, record: logging.LogRecord) -> bool:
        for name, value in filter_attributes(current_run.get(None)).items():
            vars(record).setdefault(name, value)
        return True


def filter_attributes(run: "Run | None") -> dict[str, object]:
    """The attributes that `LogFilter` adds to a record."""
    return dict(zip(("job_id", "job_type", "attempt"), (run.id, run.type, run.attempt) if run else "---"))


def time_limit_of(leased: Mapping[str, Any], handler_limit: float | None) -> float | None:
    """In seconds: the shorter of the handler's limit and the one that the job was enqueued with."""
    if "timeout" not in leased:
        return handler_limit
    job_limit = seconds_of(leased["timeout"])
    return min(job_limit, handler_limit or job_limit)


def _release_for_breaker(error: BaseException, refunds: bool) -> Ending:
    """A job that meets several open breakers waits for the one that stays open longest.

    With `refunds`, its start counts against no rate.
    """
    refusal = max(refusals_of(error), key=lambda each: each.retry_after or 0)
    seconds = min(max(refusal.retry_after or 0, BREAKER_WAIT_MIN), BREAKER_WAIT_MAX / BREAKER_JITTER)
    return {
        "outcome": "release",
        "retryIn": span_text(seconds * random.SystemRandom().uniform(1, BREAKER_JITTER)),
        "reason": f"the breaker {refusal.name} is open" if refusal.name else "a breaker is open",
        **({"refund": True} if refunds else {}),
    }


def around_job(hook: Hook) -> Hook:
    """Registers a generator that takes the running job and yields once, while the handler runs.

        @tribe.around_job
        def fresh_session(job):
            try:
                yield
            finally:
                Session.remove()

    A failure is raised at the `yield`; a wait is none. An async generator wraps only async handlers.
    """
    generator: Callable[..., Any] = hook
    if inspect.isasyncgenfunction(generator):
        async_hooks.append(contextlib.asynccontextmanager(generator))
    elif inspect.isgeneratorfunction(generator):
        hooks.append(contextlib.contextmanager(generator))
    else:
        raise TypeError("around_job takes a generator function that yields once")
    return hook


@dataclasses.dataclass
class StepState:
    """What a run knows of its job's steps. A label is a kind and a name, such as `step 'pay'` or `wait 'paid'`."""

    late_at: float
    stored: dict[str, dict[str, Any]] | None = None
    """By label. None: no step has needed them yet."""
    used_labels: set[str] = dataclasses.field(default_factory=set)
    open_label: str | None = None
    open_name: str | None = None
    has_saved: bool = False


@dataclasses.dataclass(frozen=True)
class Supervision:
    """What a worker offers to a run: it renews the lease, and can stop the handler."""

    lease_seconds: float
    note_lease_end: Callable[["Run", TribeError], None]


class Run:
    """A running job.

    Handlers read `id`, `type`, `queue`, `attempt`, `max_attempts`, `enqueued_at`, `key` and `token`.
    """

    def __init__(self, leased: Mapping[str, Any], supervision: Supervision | None = None) -> None:
        self.id: str = leased["id"]
        self.type: str = leased["type"]
        self.queue: str = leased["queue"]
        self.attempt: int = leased["attempt"]
        """1 for the first. Saving a step starts the count again."""
        self.max_attempts: int = leased["maxAttempts"]
        self.key: str = self.id
        """An idempotency key for other services: the job's id, followed inside a step by the step's name."""
        self.token: str = leased.get("token", UNLEASED_TOKEN)
        """The lease's. Each later lease of this job has a greater one, compared as text, which shows up late writes."""

        self.leased = leased
        self.job = registry[self.type]
        limit = time_limit_of(leased, self.job.timeout)
        run_seconds = min(limit / 3, RUN_SECONDS_MAX) if limit else RUN_SECONDS_MAX
        self.step_state = StepState(late_at=time.monotonic() + run_seconds)
        self.ending: Ending | None = None
        self.error: BaseException | None = None
        self.is_in_handler = False
        self.is_worker_ending = False
        self.was_interrupted = False
        self.guarded_calls = 0
        """Its calls through breakers, apart from the refused ones."""
        self.result_bytes_max: int = leased.get("resultMax", RESULT_BYTES_DEFAULT)
        self.lines = RunLog("log" in leased.get("accepts", ()))
        self._supervision = supervision
        self._reports = ProgressReports(leased, self.lines, self._handle_lease_end)
        self._refusal: BaseException | None = None
        """The open breaker that the job waits for. That fails no attempt, but the handler's work is unfinished."""
        self._timeout: TimeoutError | None = None

    @property
    def enqueued_at(self) -> datetime:
        return datetime.fromisoformat(self.leased["enqueuedAt"])

    def progress(self, value: Any) -> None:
        """Shows up to 64 KiB of plain JSON in `get_job` and the dashboard. It never waits or raises.

            tribe.current_job().progress({"done": 40, "of": 100})

        The newest value is sent at most once a second, and the last one before the job ends. If the answer shows
        that the job was cancelled, its worker stops the handler.
        """
        self._reports.report(value)

    def log(self, text: str, fields: Any = None, *, level: Level = "info") -> None:
        """Adds a line to the job's log, for `get_job_log` and the dashboard. It never waits or raises.

            tribe.current_job().log("asked the model", {"tokens": 1200})

        The text and the JSON of the fields may have 4 KiB each, and a job keeps its newest 64 KiB.
        """
        self.lines.add(text, fields, level, self.step_state.open_name)

    async def perform(self, io: IO) -> Ending:
        """Calls the handler inside its hooks, and returns how the run has ended. It never raises."""
        entered = current_run.set(self)
        _running.add(self)
        with job_scope(self.leased), process_span(self.leased) as span:
            try:
                async with contextlib.AsyncExitStack() as stack:
                    for hook in hooks:
                        stack.enter_context(hook(self))
                    for async_hook in async_hooks if io is ASYNC else ():
                        await stack.enter_async_context(async_hook(self))
                    value = await self._call_handler(io)
                if not self.ending:
                    self.ending = {"outcome": "complete", **self._kept_result(value)}
            except BaseException as error:  # noqa: BLE001 (also sys.exit, and a stray CancelledError)
                self.fail(error)
            _running.discard(self)
            if self.error is not None and not self._is_expected(self.error):
                span.note_failure(self.error)
                # Only here does a time-out have the run's scope, and the place at which the handler hung.
                if self._timeout and self.error is self._timeout:
                    report_failure(self._timeout, FAILURE_LINE, self.id, self.type, self.attempt)
        with contextlib.suppress(asyncio.CancelledError):  # The handler may have left a stray one behind.
            await self._end_reports(io)
        current_run.reset(entered)
        assert self.ending
        return self.ending | self.lines.member()

    def fail(self, error: BaseException) -> None:
        """Notes a failure. The first ending stands, unless a later failure forbids a retry, or sets its time."""
        is_final = is_discard(error)
        retry = retry_of(error)
        pause = {"retryIn": span_text(retry.after)} if retry and retry.after is not None else {}
        if self.ending:
            if self.ending["outcome"] != "fail" or "retry" in self.ending:
                return
            if not is_final:
                if pause:
                    self.ending.pop("retryAfter", None)
                    self.ending |= pause
                return
        if self.job.waits_for_breakers and is_breaker_open(error) and not is_final and not retry:
            has_worked = self.guarded_calls > 0 or self.step_state.has_saved
            self.ending = _release_for_breaker(error, "refund" in self.leased.get("accepts", ()) and not has_worked)
            self._refusal = error
            return

        words = describe(error)
        words["message"] = self._with_open_step(words["message"])
        if retry:
            words["class"] = RETRY_CLASS
        self.error = error
        self.ending = {"outcome": "fail", "error": words}
        if is_final:
            self.ending["retry"] = False
        elif pause:
            self.ending |= pause
        elif asked := retry_after_of(error):
            self.ending["retryAfter"] = span_text(asked)

        if self._is_expected(error):
            log.info("job %s (%s) is retried after attempt %d: %s", self.id, self.type, self.attempt, words["message"])
        else:
            report_failure(error, FAILURE_LINE, self.id, self.type, self.attempt)

    def abort(self, ending: Ending) -> bool:
        """Notes an ending that comes from outside, such as the time limit. False: the run had its own already."""
        if self.ending:
            return False
        words = ending["error"]
        if words["class"] == "TimeoutError":
            self._timeout = TimeoutError(words["message"])
        self.ending = ending | {"error": words | {"message": self._with_open_step(words["message"])}}
        self.error = self._timeout or TribeError(words["message"], 409, "lease_lost")
        return True

    def stop(self, ending: Ending) -> NoReturn:
        self.ending = self.ending or ending
        raise Stopped

    def discard(self, message: str, cause: BaseException | None = None) -> NoReturn:
        """For a mistake that every attempt would meet again."""
        try:
            raise Discard(message) from cause
        except Discard as error:
            self.fail(error)
            raise

    @property
    def counted_attempt(self) -> int:
        """A node counts attempts from the last saved step."""
        return 1 if self.step_state.has_saved else self.attempt

    def is_late(self) -> bool:
        """Whether the next step belongs to a new run. Time alone ends no run before it has made progress."""
        return self.is_worker_ending or (self.step_state.has_saved and time.monotonic() >= self.step_state.late_at)

    async def ask_node(
        self, io: IO, route: str, content: Mapping[str, Any] | None = None, headers: Mapping[str, str] | None = None,
    ) -> dict[str, Any]:
        """Waits out an outage until its worker is stopped, because a step that is not saved runs again."""
        if route == "wait":  # It may end the lease.
            await self._reports.flush(io)
        method = "GET" if content is None else "POST"
        body = content and {"token": self.token, **content, **self.lines.member()}
        path = f"/v1/jobs/{segment(self.id)}/{route}"
        seconds = self._supervision.lease_seconds if self._supervision else UNSUPERVISED_SECONDS
        while True:
            try:
                answer = await insist(io, method, path, body, headers=headers, seconds=seconds)
            except Unavailable as error:
                if not (self._supervision and is_outage(error)) or self.ending or self.is_worker_ending:
                    raise
            else:
                self.lines.confirm(body or {})
                return answer

    async def _end_reports(self, io: IO) -> None:
        assert self.ending
        await self._reports.end(io, with_lines=self.ending["outcome"] == "wait")

    def _handle_lease_end(self, refusal: TribeError) -> None:
        """A run with an ending needs no stopping, and its own wait may be what has ended the lease."""
        if self._supervision and not self.ending:
            self._supervision.note_lease_end(self, refusal)

    async def _call_handler(self, io: IO) -> Any:
        """Raises the run's failure, even one that the handler has caught, so that the hooks see it."""
        value = None
        try:
            try:
                self.is_in_handler = True
                if not self.ending:
                    value = await io.call(self.job.call_with, payload_of(self.leased))
            finally:
                self.is_in_handler = False
            if self.step_state.open_label and not self.ending:
                raise Discard(f"The handler has returned during the {self.step_state.open_label}; await each step")
            if isinstance(value, types.GeneratorType | types.AsyncGeneratorType):
                raise Discard("The handler has returned a generator, whose code a worker never runs")
            if failure := returned_failure(value):
                raise failure
        except BaseException as error:  # noqa: BLE001
            if self.ending and self.was_interrupted:
                self.ending["error"].setdefault("detail", describe(error)["detail"])
                if self._timeout:
                    self._timeout.with_traceback(error.__traceback__)
            elif self.ending and isinstance(error, Exception) and not (self.error or self._refusal):
                log.warning("job %s (%s) raised an error after its run had ended", self.id, self.type, exc_info=error)
            self.fail(error)
        if self.error is not None:
            raise self.error
        if self._refusal is not None:
            raise self._refusal
        return value

    def _is_expected(self, error: BaseException) -> bool:
        """A `Retry` is no error, except in the last attempt: a job must not die without a word."""
        return retry_of(error) is not None and self.counted_attempt < self.max_attempts

    def _kept_result(self, value: Any) -> dict[str, Any]:
        return {"result": encode_result(value, self.type, self.result_bytes_max)} if self.job.keep_result else {}

    def _with_open_step(self, message: str) -> str:
        """The dashboard reads this ending."""
        label = self.step_state.open_label
        return f"{message} (in the {label})" if label and label not in message else message
