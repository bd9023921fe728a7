"""Stores the schedules that jobs declare with `cron=`.

Storing one again loses no tick and keeps an operator's pause, so workers need not agree on who does it. Each does it
once a minute, which shows the workers of other releases that the schedule is still wanted.

A schedule is deleted only to move it to its job's new queue. Otherwise, during a rolling deployment, an old worker
would delete those of the new release.
"""
import asyncio
import contextlib
import dataclasses
import logging
import shlex
import time
from collections.abc import Collection, Mapping
from datetime import UTC, datetime, timedelta
from typing import Any, TypedDict

from .._connection import insist
from .._errors import TribeError, Unavailable
from .._io import ASYNC
from .._job_requests import Pages, ask_if_there, schedule_content, schedule_path
from .._jobs import SCHEDULE_PREFIX, registry
from .._log import log

REPEAT_PAUSE = 1
STORE_INTERVAL_SECONDS = 60
KEPT_UP_TIME = timedelta(minutes=2)
"""A schedule that has not been stored for so long has no worker left that declares it."""


class Declared(TypedDict):
    id: str
    queue: str
    also_in_other_queues: bool
    content: dict[str, Any]
    """The body of the request that stores it."""


def declared_schedules() -> list[Declared]:
    """For a runner, which has imported the application."""
    schedules: list[Declared] = []
    for job in registry.values():
        if job.cron is not None:
            prepared = job.prepare()
            schedules.append({
                "id": SCHEDULE_PREFIX + job.name,
                "queue": prepared.queue,
                "also_in_other_queues": job.also_in_other_queues,
                "content": schedule_content(job.cron, prepared, job.time_zone, job.overlap),
            })
    return schedules


def is_kept_up(stored: Mapping[str, Any], now: datetime) -> bool:
    """Whether some worker still stores this schedule."""
    return "storedAt" in stored and now - datetime.fromisoformat(stored["storedAt"]) < KEPT_UP_TIME


def delete_command(id: str, queue: str) -> str:
    return shlex.join(["tribe", "schedules", "delete", id, "--queue", queue])


@dataclasses.dataclass
class _Duty:
    """A schedule that this worker keeps stored."""

    schedule: Declared
    due_at: float = 0
    was_stored: bool = False
    logged_outcome: str | None = None
    """A repeat is logged only if it ends differently."""

    def log_outcome(self, outcome: str, level: int, text: str) -> None:
        if outcome != self.logged_outcome:
            log.log(level, "the schedule '%s' %s", self.schedule["id"], text)
        self.logged_outcome = outcome


class ScheduleKeeper:
    def __init__(self) -> None:
        self._declared: dict[str, Declared] = {}
        """By id, in all queues."""
        self._queues: Collection[str] = ()
        self._duties: list[_Duty] = []
        """For those in `_queues`."""
        self._has_news = asyncio.Event()
        self._last_problem: str | None = None

    def declare(self, schedules: list[Declared], queues: Collection[str]) -> None:
        """A runner that only replaces another changes nothing, so it cannot move a newer release's schedule back."""
        declared = {each["id"]: each for each in schedules}
        if declared != self._declared or queues != self._queues:
            self._declared = declared
            self._queues = queues
            self._duties = [_Duty(each) for each in schedules if each["queue"] in queues]
            self._has_news.set()

    def has_cron(self, job_type: str) -> bool:
        return SCHEDULE_PREFIX + job_type in self._declared

    async def run(self) -> None:
        needs_review = False
        while True:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(REPEAT_PAUSE):
                    await self._has_news.wait()
            needs_review |= self._has_news.is_set()
            self._has_news.clear()

            # Each has its own time, so that one which keeps failing does not make the others look abandoned.
            is_settled = True
            for duty in self._duties:
                if self._has_news.is_set() or time.monotonic() < duty.due_at:
                    continue
                if await self._store(duty):
                    duty.due_at = time.monotonic() + STORE_INTERVAL_SECONDS
                else:
                    is_settled = False
            if needs_review and is_settled and not self._has_news.is_set():
                needs_review = not await self._review_undeclared()

    async def _store(self, duty: _Duty) -> bool:
        """Returns False after a failure that another try may mend."""
        try:
            answer = await self._put_or_move(duty)
        except TribeError as error:
            return self._handle_failure(duty, error)

        duty.was_stored = True
        if answer["paused"]:
            duty.log_outcome("stored", logging.INFO, "is stored, and stays paused")
        else:
            tick = next(iter(answer["next"]), "unknown")
            duty.log_outcome("stored", logging.INFO, f"is stored; its next tick is {tick}")
        return True

    async def _put_or_move(self, duty: _Duty) -> dict[str, Any]:
        schedule = duty.schedule
        try:
            return await _put(schedule)
        except TribeError as error:
            if error._other_queue is None or error._other_queue not in self._queues:
                raise
            old = await ask_if_there(ASYNC, "GET", schedule_path(schedule["id"], error._other_queue))
            # Two releases that run side by side must not take it from each other every minute.
            if old and duty.was_stored and is_kept_up(old, datetime.now(UTC)):
                raise
        return await _move(old, schedule) if old else await _put(schedule)

    def _handle_failure(self, duty: _Duty, error: TribeError) -> bool:
        """Returns False if another try may mend it."""
        id = duty.schedule["id"]
        if (queue := error._other_queue) is not None:
            if duty.was_stored:
                duty.log_outcome("moved", logging.INFO, f"is now in the queue '{queue}', and is left there")
            else:
                duty.log_outcome("doubled", logging.ERROR, (
                    f"is not stored, because the queue '{queue}' has it. To have both, give the job "
                    f"also_in_other_queues=True. If the job has moved, run: {delete_command(id, queue)}"))
            return True
        # One wrong expression is no reason to stop all other jobs.
        if error.status in (400, 413, 422):
            duty.log_outcome("refused", logging.ERROR, f"is not stored, because a node refuses it: {error}")
            return True

        if error.code != self._last_problem:
            log.warning("the schedule '%s' is not stored yet, and the worker goes on trying: %s", id, error)
        self._last_problem = error.code
        return False

    async def _review_undeclared(self) -> bool:
        """Looks for schedules in this worker's queues that no job declares there. False: another try may succeed."""
        pages = Pages("/v1/schedules", {})
        try:
            stored = await pages.fetch_all(ASYNC)
        except TribeError as error:
            return not isinstance(error, Unavailable)
        if pages.is_partial:
            return False

        places = {(each["id"], each["queue"]) for each in stored}
        for each in stored:
            id, queue = each["id"], each["queue"]
            declared = self._declared.get(id)
            if not id.startswith(SCHEDULE_PREFIX) or queue not in self._queues:
                continue
            if declared and (declared["queue"] == queue or declared["also_in_other_queues"]):
                continue
            # The workers of the job's new queue may not serve this one, and then cannot move the schedule.
            if declared and (id, declared["queue"]) not in places and _would_double(each, declared):
                await self._store(duty := _Duty(declared))
                if duty.was_stored:
                    continue
            command = delete_command(id, queue)
            log.warning("no job of this worker declares the schedule '%s'; if it is obsolete, run: %s", id, command)
        return True


def _would_double(stored: Mapping[str, Any], schedule: Declared) -> bool:
    """Whether a node refuses to create `schedule` beside `stored`. None does before its upgrade is finished."""
    return "storedAt" in stored and stored["job"]["type"] == schedule["content"]["job"]["type"]


async def _put(schedule: Declared) -> dict[str, Any]:
    path = schedule_path(schedule["id"], schedule["queue"], schedule["also_in_other_queues"])
    return await insist(ASYNC, "PUT", path, schedule["content"])


async def _move(old: Mapping[str, Any], schedule: Declared) -> dict[str, Any]:
    """The order of the requests is such that a crash between them neither loses a pause nor leaves two that fire."""
    id = schedule["id"]
    if old["paused"]:
        path = schedule_path(id, schedule["queue"], also_in_other_queues=True)
        await insist(ASYNC, "PUT", path, schedule["content"] | {"paused": True})
    await ask_if_there(ASYNC, "DELETE", schedule_path(id, old["queue"]))
    answer = await _put(schedule)
    log.info("the schedule '%s' has moved from the queue '%s' to '%s'", id, old["queue"], schedule["queue"])
    return answer
