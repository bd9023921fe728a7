"""Tells the nodes, in batches, how runs have ended and which leases are to go on."""
import asyncio
import collections
import dataclasses
import time
from typing import Any

from .._connection import JOB_PATIENCE, insist
from .._errors import TribeError, Unavailable
from .._io import ASYNC
from .._log import log, warn_once
from .._results import is_dropped, mark_of_dropped
from .._text import to_json

BATCH_MAX = 200
BATCH_CHARACTERS_MAX = 1 << 20
"""Of JSON. A node takes 16 MiB at once, but a report has a fixed time limit, which a slow uplink must meet."""
RENEWALS_MAX = 1000
BACKLOG_MAX = 1000
"""With so many endings unreported, the worker takes no more jobs."""
REPEAT_PAUSE = 0.2
PATIENCE_MIN = 0.5

Settlement = dict[str, Any]


@dataclasses.dataclass
class _Pending:
    settlement: Settlement
    length: int
    deadline: float
    """It counts only while the worker is stopping."""


class Settler:
    def __init__(self, lease_seconds: float) -> None:
        self._lease_seconds = lease_seconds
        # A node that hangs must not use up a short lease.
        self._patience = min(max(lease_seconds / 3, PATIENCE_MIN), JOB_PATIENCE)
        self._pending: collections.deque[_Pending] = collections.deque()
        self.is_worker_ending = False
        self._has_work = asyncio.Event()
        self.is_idle = asyncio.Event()
        self.is_idle.set()

    @property
    def is_backed_up(self) -> bool:
        return len(self._pending) >= BACKLOG_MAX

    def add(self, settlement: Settlement) -> None:
        """It is kept until a node answers, because what is done but not noted would be done again."""
        self._pending.append(_Pending(settlement, len(to_json(settlement)), time.monotonic() + self._lease_seconds))
        self.is_idle.clear()
        self._has_work.set()

    async def run(self) -> None:
        while True:
            await self._has_work.wait()
            batch = self._take_batch()
            statuses = await self._send([each.settlement for each in batch])

            for each, status in zip(batch, statuses):
                if _is_passing(status) and not (self.is_worker_ending and time.monotonic() >= each.deadline):
                    self._pending.append(each)
                elif status >= 300 and status not in (404, 409):
                    log.warning("job %s may run again: its ending was not noted (%d)", each.settlement["id"], status)
            if not self._pending:
                self._has_work.clear()
                self.is_idle.set()
            elif all(map(_is_passing, statuses)):
                await asyncio.sleep(REPEAT_PAUSE)

    async def renew(self, leases: list[tuple[str, str]]) -> set[tuple[str, str]]:
        """Extends leases, each an id and a token, and tries for a third of their time. Returns those that are lost.

        Silence loses none, or every long outage would repeat all running jobs.
        """
        deadline = time.monotonic() + self._lease_seconds / 3
        lost = set()
        while leases:
            statuses = []
            for start in range(0, len(leases), RENEWALS_MAX):
                statuses += await self._send([
                    {"id": id, "token": token, "outcome": "extend", "lease": self._lease_seconds}
                    for id, token in leases[start:start + RENEWALS_MAX]])
            lost |= {lease for lease, status in zip(leases, statuses) if status in (404, 409)}

            leases = [lease for lease, status in zip(leases, statuses) if _is_passing(status)]
            if not leases or time.monotonic() + REPEAT_PAUSE > deadline:
                break
            await asyncio.sleep(REPEAT_PAUSE)
        return lost

    def _take_batch(self) -> list[_Pending]:
        """At least one."""
        batch = [self._pending.popleft()]
        length = batch[0].length
        while self._pending and len(batch) < BATCH_MAX and length + self._pending[0].length <= BATCH_CHARACTERS_MAX:
            batch.append(self._pending.popleft())
            length += batch[-1].length
        return batch

    async def _send(self, batch: list[Settlement]) -> list[int]:
        """Returns a status for each."""
        try:
            answer = await insist(
                ASYNC, "POST", "/v1/jobs/settle", {"settlements": batch}, seconds=0, patience=self._patience)
            return [result["status"] for result in answer["results"]]
        except Unavailable:
            return [503] * len(batch)
        except TribeError as error:
            refusal = error

        if refusal.status not in (400, 413, 422):
            warn_once(f"a node refuses the worker's reports: {refusal}", "refused reports")
            return [503] * len(batch)
        # One invalid settlement, such as a result that is nested too deeply, gets the whole batch refused.
        if len(batch) > 1:
            return [status for each in batch for status in await self._send([each])]
        if batch[0].pop("log", None):
            return await self._send(batch)
        if "result" not in batch[0] or is_dropped(batch[0]["result"]):
            return [refusal.status]
        warn_once(f"the result of a job is not kept: {refusal}", "refused result")
        batch[0]["result"] = mark_of_dropped(f"a node has refused it with {refusal.status} ({refusal.code})")
        return await self._send(batch)


def _is_passing(status: int) -> bool:
    return status >= 500 or status == 429
