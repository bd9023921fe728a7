"""Stores the schedules that jobs declare with `cron=`.

Storing one again loses no tick and keeps an operator's pause, so workers need not agree on who does it. None is ever
deleted: during a rolling deployment, an old worker would delete those of the new release.
"""
import asyncio
import shlex
from collections.abc import Collection
from typing import Any, TypedDict

from .._connection import insist
from .._errors import TribeError, Unavailable
from .._io import ASYNC
from .._job_requests import Pages, schedule_content, schedule_path
from .._jobs import SCHEDULE_PREFIX, registry
from .._log import log

REPEAT_PAUSE = 1


class Declared(TypedDict):
    id: str
    queue: str
    content: dict[str, Any]
    """The body of the request that stores it."""


def declared_schedules() -> list[Declared]:
    """For a runner, which has imported the application."""
    schedules: list[Declared] = []
    for job in registry.values():
        if job.cron is not None:
            prepared = job.prepare()
            content = schedule_content(job.cron, prepared, job.time_zone, job.overlap)
            schedules.append({"id": SCHEDULE_PREFIX + job.name, "queue": prepared.queue, "content": content})
    return schedules


class ScheduleKeeper:
    def __init__(self) -> None:
        self._schedules: list[Declared] = []
        self._queues: Collection[str] = ()
        self._has_work = asyncio.Event()
        self._last_problem: str | None = None

    def declare(self, schedules: list[Declared], queues: Collection[str]) -> None:
        """Takes those in the worker's `queues`. A runner that only replaces another must not undo a newer release."""
        served = [each for each in schedules if each["queue"] in queues]
        if served != self._schedules or queues != self._queues:
            self._schedules = served
            self._queues = queues
            self._has_work.set()

    async def run(self) -> None:
        while True:
            await self._has_work.wait()
            self._has_work.clear()
            pending = self._schedules
            while pending := [each for each in pending if not await self._store(each)]:
                await asyncio.sleep(REPEAT_PAUSE)
                if self._has_work.is_set():
                    break
            while not self._has_work.is_set() and not await self._warn_of_undeclared():
                await asyncio.sleep(REPEAT_PAUSE)

    async def _store(self, schedule: Declared) -> bool:
        """Returns False after a failure that another try may mend."""
        id = schedule["id"]
        try:
            answer = await insist(ASYNC, "PUT", schedule_path(id, schedule["queue"]), schedule["content"])
        except TribeError as error:
            # One wrong expression is no reason to stop all other jobs.
            if error.status in (400, 413, 422):
                log.error("the schedule '%s' is not stored, because a node refuses it: %s", id, error)
                return True
            if error.code != self._last_problem:
                log.warning("the schedule '%s' is not stored yet, and the worker goes on trying: %s", id, error)
            self._last_problem = error.code
            return False

        if answer["paused"]:
            log.info("the schedule '%s' is stored, and stays paused", id)
        else:
            log.info("the schedule '%s' is stored; its next tick is %s", id, next(iter(answer["next"]), "unknown"))
        return True

    async def _warn_of_undeclared(self) -> bool:
        """Returns False after a failure that another try may mend."""
        pages = Pages("/v1/schedules", {})
        try:
            stored = await pages.fetch_all(ASYNC)
        except TribeError as error:
            return not isinstance(error, Unavailable)
        if pages.is_partial:
            return False

        declared = {(each["id"], each["queue"]) for each in self._schedules}
        for id, queue in ((each["id"], each["queue"]) for each in stored):
            if id.startswith(SCHEDULE_PREFIX) and queue in self._queues and (id, queue) not in declared:
                command = shlex.join(["tribe", "schedules", "delete", id, "--queue", queue])
                log.warning("no job of this worker declares the schedule '%s'; if it is obsolete, run: %s", id, command)
        return True
