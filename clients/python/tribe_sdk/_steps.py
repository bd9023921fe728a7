"""Replays the steps that a job has saved, and saves new ones.

Steps never overlap: a job that needs parallel work spawns children. So the order of a replay needs no rule.
"""
import contextlib
from collections.abc import Awaitable, Callable, Iterator, Mapping
from typing import Any

from ._connection import awaits_upgrade
from ._errors import StepFailed, Stopped, TribeError
from ._failures import blame_of, describe, is_breaker_open, is_discard, returned_failure
from ._hidden_work import begin_step
from ._hints import hint_of
from ._io import IO
from ._key_templates import has_address
from ._log import log, warn_once
from ._marks import unmarked
from ._runs import Run, step_checks, work_watches
from ._sentry import report_failure
from ._text import is_name, segment, to_json
from ._tracing import step_span
from ._values import check_hint, encode, typed

STEPS_MAX = 1000
"""Of one job, including waits and notifications."""
FAILURE_MARK = "$tribe.failure"
"""The member of a saved result that holds the failure of a `step.attempt`."""
UPGRADE_WAIT = "1m"

SavedStep = dict[str, Any]
"""As a node shows it. The state `done` marks a result, and the others a wait."""


def label_of(is_wait: bool, name: str) -> str:
    """Waits and results have separate names."""
    return f"{'wait' if is_wait else 'step'} '{name}'"


@contextlib.contextmanager
def open_step(run: Run, name: str, is_wait: bool = False) -> Iterator[str]:
    """Admits a step, and yields its label. An error inside fails the run, even if the handler catches it."""
    if run.ending:
        raise Stopped
    state = run.step_state
    if not is_name(name):
        run.discard(f"{name!r:.80} is no name for a step: it needs 1 to 512 bytes without control characters")
    label = label_of(is_wait, name)
    if has_address(name):
        run.discard(f"The {label} has a memory address in its name, so no later run would find it; use an id")
    if state.open_label:
        run.discard(f"The {label} overlaps the {state.open_label}; steps cannot be nested or run side by side")
    if label in state.used_labels:
        run.discard(f"The {label} is used twice; give each its own name")

    state.used_labels.add(label)
    state.open_label = label
    state.open_name = name
    run.key = f"{run.id}:{segment(name)}"
    try:
        for check in step_checks:
            check(name)
        yield label
    except BaseException as error:
        run.fail(error)
        raise
    finally:
        state.open_label = None
        state.open_name = None
        run.key = run.id


@contextlib.contextmanager
def watch_work(run: Run, label: str) -> Iterator[None]:
    """Surrounds the application's code in a step."""
    with contextlib.ExitStack() as stack:
        for watch in work_watches:
            stack.enter_context(watch(run, label))
        yield


async def find_saved(io: IO, run: Run, label: str) -> SavedStep | None:
    """Returns a saved step, or makes sure that there is room for a new one."""
    state = run.step_state
    if state.stored is None:
        steps = (await _ask_node(io, run, label, "steps"))["steps"]
        state.stored = {label_of(step["state"] != "done", step["name"]): step for step in steps}
        run.lines.expect_replays(sum(map(_was_reached, steps)))
    if run.ending:
        raise Stopped
    if label not in state.stored and len(state.stored) >= STEPS_MAX:
        run.discard(f"The {label} cannot be kept; a job has up to {STEPS_MAX} steps")

    saved = state.stored.get(label)
    if saved is None:
        run.lines.expect_replays(0)
    elif _was_reached(saved):
        run.lines.note_replay()
    return saved


def _was_reached(step: SavedStep) -> bool:
    """Whether an earlier run got as far as this step. A notification may have come before its wait."""
    return step["state"] != "notified" or "runAt" in step


async def find_or_perform(io: IO, run: Run, label: str, perform: Callable[[], Awaitable[SavedStep]]) -> SavedStep:
    """Returns a saved result. If there is none, `perform` saves one, unless the step belongs to the next run."""
    if saved := await find_saved(io, run, label):
        return saved
    if run.is_late():
        run.stop({"outcome": "release"})
    return await perform()


async def save_step(
    io: IO, run: Run, label: str, route: str, content: Mapping[str, Any], headers: Mapping[str, str] | None = None,
) -> SavedStep:
    """`route` is `step`, `children` or `wait`."""
    saved = await _ask_node(io, run, label, route, content, headers)
    assert run.step_state.stored is not None
    run.step_state.stored[label] = saved
    run.step_state.has_saved |= route != "wait"
    return saved


async def _ask_node(
    io: IO, run: Run, label: str, route: str, content: Mapping[str, Any] | None = None,
    headers: Mapping[str, str] | None = None,
) -> dict[str, Any]:
    try:
        return await run.ask_node(io, route, content, headers)
    except TribeError as error:
        if awaits_upgrade(error):
            warn_once(f"a step of '{run.type}' is refused ({error}); its job tries again each minute")
            run.stop({"outcome": "release", "retryIn": UPGRADE_WAIT})
        if error.code == "job_cancelled":  # That is no fault, so neither the log's errors nor Sentry get it.
            log.info("job %s (%s) is stopped at the %s, because it was cancelled", run.id, run.type, label)
            run.abort({"outcome": "fail", "error": {"class": "LeaseLost", "message": "The job was cancelled"}})
            raise Stopped from error
        if content and (error.code == "conflict" or error.status in (400, 413, 422)):
            run.discard(f"The {label} cannot be kept", error)
        # The handler must not take this for a failure of the step's own work, which may have had its effect.
        run.fail(error)
        raise Stopped from error


class WorkStep:
    """A `step.run`, or with `attempts` a `step.attempt`."""

    def __init__(
        self, run: Run, name: str, work: Callable[..., Any], args: tuple[Any, ...], kwargs: Mapping[str, Any],
        attempts: int | None = None,
    ) -> None:
        self._run = run
        self._name = name
        self._label = label_of(False, name)
        self._work = work
        self._args = args
        self._kwargs = kwargs
        self._attempts = attempts
        self._hint = hint_of(work, "return")

    async def settle(self, io: IO) -> Any:
        """Returns the saved result, or raises the saved failure. The work is done first if there is neither."""
        run = self._run
        with open_step(run, self._name):
            if self._attempts is not None and not (isinstance(self._attempts, int) and self._attempts >= 1):
                run.discard(f"The {self._label} needs a whole number of attempts, at least 1")
            result = (await find_or_perform(io, run, self._label, lambda: self._perform(io))).get("result")
            failure = result.get(FAILURE_MARK) if isinstance(result, dict) else None
            if not failure:
                return self._decode_result(result)
            if self._attempts is None:
                run.discard(f"The {self._label} has a saved failure, which needs step.attempt: {failure['message']}")
        raise StepFailed(self._name, failure["name"], failure["message"])

    async def _perform(self, io: IO) -> SavedStep:
        run = self._run
        try:
            check_hint(self._hint)
        except TypeError as error:
            run.discard(f"The {self._label} was not run, because its result could not be saved", error)

        call = begin_step(run.type, self._name)
        try:
            value = await self._call_work(io)
        except Exception as error:
            if not self._is_final_failure(error):
                raise
            saved = await self._save_failure(io, error)
            if not is_discard(error) and blame_of(error) != "visitor":
                call.note_failure(error)
            return saved

        # The work may have returned only because it has caught the interruption.
        if run.was_interrupted:
            raise Stopped
        if self._attempts:
            call.note_success()
        return await self._save_result(io, self._encode_result(value))

    async def _call_work(self, io: IO) -> Any:
        with step_span(self._name), watch_work(self._run, self._label):
            value = await io.call(self._work, *self._args, **self._kwargs)
            if error := returned_failure(value):
                raise error
        return value

    def _is_final_failure(self, error: Exception) -> bool:
        run = self._run
        if self._attempts is None or run.ending or (run.job.waits_for_breakers and is_breaker_open(error)):
            return False
        return is_discard(error) or run.counted_attempt >= min(self._attempts, run.max_attempts)

    async def _save_failure(self, io: IO, error: Exception) -> SavedStep:
        report_failure(error, "the %s of job %s (%s) failed for good", self._label, self._run.id, self._run.type)
        words = describe(error)
        return await self._save_result(io, {FAILURE_MARK: {"name": words["class"], "message": words["message"]}})

    async def _save_result(self, io: IO, result: Any) -> SavedStep:
        if len(to_json(result).encode()) > self._run.result_bytes_max:
            self._run.discard(f"The result of the {self._label} has more than {self._run.result_bytes_max // 1024} KiB")
        return await save_step(io, self._run, self._label, "step", {"name": self._name, "result": result})

    def _encode_result(self, value: Any) -> Any:
        """The work has had its effect, so a missing or wrong annotation must not make it run again."""
        try:
            result = encode(value, self._hint)
        except TypeError as change:
            result = self._encode_loosely(value)
            self._warn_of_change(change)
        if isinstance(result, dict) and FAILURE_MARK in result:
            self._run.discard(f"The result of the {self._label} has the reserved member '{FAILURE_MARK}'")
        return result

    def _encode_loosely(self, value: Any) -> Any:
        with contextlib.suppress(TypeError):
            return encode(value, self._hint, is_exact=False)
        try:
            return encode(value, is_exact=False)
        except TypeError as error:
            self._run.discard(f"The result of the {self._label} cannot be encoded", error)

    def _decode_result(self, result: Any) -> Any:
        """The first run gets the decoded form too, so that all runs see the same."""
        data = unmarked(result)
        try:
            return typed(data, self._hint)
        except ValueError:
            self._warn_of_change("it does not fit its function's annotation")
            return data

    def _warn_of_change(self, reason: object) -> None:
        subject = f"the {self._label} of the job '{self._run.type}'"
        topic = f"step {self._run.type} {getattr(self._work, '__qualname__', '')}"
        warn_once(f"{subject} returns its result as JSON has it: {reason}", topic)
