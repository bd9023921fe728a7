"""Has a living runner log the failures of one that has died, because only runners have the application's logging."""
import asyncio
import dataclasses
import itertools
from collections.abc import Callable, Iterable
from typing import Any

from .._log import log
from .._runs import FAILURE_LINE, Ending
from .runner_process import Assignment, RunnerProcess

HOLD_SECONDS_MAX = 5
"""A runner gets no new job until it has logged, for up to this time: the next crash would lose the report."""
TRIES_MAX = 3
"""The logging itself may be what ends the runners."""


@dataclasses.dataclass
class _Failure:
    job: dict[str, Any]
    error: dict[str, str]
    runner: RunnerProcess | None = None
    """The one that is logging it."""
    try_count: int = 0
    is_holding: bool = False


class FailureRelay:
    def __init__(self, on_room: Callable[[], None]) -> None:
        self._on_room = on_room
        self._failures: dict[int, _Failure] = {}
        self._numbers = itertools.count()

    def add(self, assignment: Assignment, ending: Ending) -> None:
        job = {name: assignment.job.get(name) for name in ("id", "type", "queue", "attempt", "maxAttempts", "trace")}
        self._failures[next(self._numbers)] = _Failure(job, ending["error"])

    def hand_out(self, runners: Iterable[RunnerProcess]) -> None:
        """Gives the waiting failures to the least busy runner. Without a runner, they wait for the next call."""
        able = [runner for runner in runners if not runner.retired.is_set()]
        for number, failure in self._failures.items():
            if able and failure.runner is None:
                failure.runner = min(able, key=lambda runner: len(runner.assignments))
                failure.runner.send({"kind": "log", "number": number, "job": failure.job, "error": failure.error})
                failure.try_count += 1
                failure.is_holding = True
                asyncio.get_running_loop().call_later(HOLD_SECONDS_MAX, self._end_hold, failure)

    def is_holding(self, runner: RunnerProcess) -> bool:
        return bool(self._failures) and any(
            each.runner is runner and each.is_holding for each in self._failures.values())

    def note_logged(self, number: int) -> None:
        self._end_hold(self._failures.pop(number))

    def take_back(self, runner: RunnerProcess) -> None:
        """For a runner that has exited."""
        for number, failure in list(self._failures.items()):
            if failure.runner is runner:
                failure.runner = None
                if failure.try_count == TRIES_MAX:
                    self._log_here(number)

    def log_rest(self) -> None:
        """For the worker's end, when no runner is left."""
        for number in list(self._failures):
            self._log_here(number)

    def _end_hold(self, failure: _Failure) -> None:
        failure.is_holding = False
        self._on_room()

    def _log_here(self, number: int) -> None:
        failure = self._failures.pop(number)
        job = failure.job
        log.error(f"{FAILURE_LINE}: %s", job["id"], job["type"], job["attempt"], failure.error["message"])
