"""Sends the rows that their own process has left, and reports how many remain."""
import contextlib
import math
import time
from datetime import UTC, datetime

from .. import track
from .._io import finish
from .._log import log
from .table import Backlog, OutboxTable

PAUSE = 1
ABSENT_PAUSE = 10
"""Before the next look at a database without the table, or at one that has never answered."""
REPORT_SECONDS = 10
"""Gauges that have not changed are repeated after this time, because a node forgets them when it restarts."""
WARNING_SECONDS = 600
"""Between two warnings of the same problem."""


class Relay:
    def __init__(self, table: OutboxTable) -> None:
        self._table = table
        self._has_worked = False
        self._last_problem: object = None
        self._warned_at = -math.inf
        self._gauges: dict[str, float] = {}
        self._reported_at = -math.inf
        self._round_began = 0.0

    def run(self) -> None:
        """Works until the process ends, which is safe at any moment."""
        while True:
            has_failed = False
            try:
                self._relay_once()
            except Exception as error:  # noqa: BLE001
                has_failed = True
                self._note_problem(error)
            with contextlib.suppress(Exception):  # The next round meets the same error.
                self._table.end_round(has_failed)
            finish(self._table.io.sleep(PAUSE if self._has_worked else ABSENT_PAUSE))

    def _relay_once(self) -> None:
        self._round_began = time.monotonic()
        backlog = self._table.read_backlog()
        self._has_worked |= backlog is not None
        problem = None
        if backlog and backlog.waiting:
            try:
                problem = self._table.flush(self._report_during_sweep).problem
            except Exception:
                self._report(backlog)
                raise
            # The rows of a long transaction are old at first sight. Only those that stay are late.
            backlog = self._table.read_backlog()
        self._report(backlog)
        if problem:
            self._note_problem(problem)

    def _report_during_sweep(self) -> None:
        if time.monotonic() > max(self._round_began, self._reported_at) + REPORT_SECONDS:
            self._report(self._table.read_backlog())

    def _report(self, backlog: Backlog | None) -> None:
        if backlog is None:
            return
        gauges = gauges_of(backlog)
        if gauges != self._gauges or time.monotonic() > self._reported_at + REPORT_SECONDS:
            self._gauges = gauges
            self._reported_at = time.monotonic()
            report_gauges(self._table, gauges)

    def _note_problem(self, error: Exception) -> None:
        problem = getattr(error, "code", None) or type(error)
        if problem != self._last_problem or time.monotonic() > self._warned_at + WARNING_SECONDS:
            self._last_problem = problem
            self._warned_at = time.monotonic()
            log.warning("the outbox of %s cannot be sent, and is tried again: %s", self._table.database_name, error)


def gauges_of(backlog: Backlog) -> dict[str, float]:
    """Nodes know these names, and raise the alert `outbox-late` by them."""
    age = (datetime.now(UTC) - backlog.oldest_at).total_seconds() if backlog.oldest_at else 0
    return {"outbox_waiting": backlog.waiting, "outbox_oldest_seconds": max(age, 0), "outbox_parked": backlog.parked}


def report_gauges(table: OutboxTable, gauges: dict[str, float]) -> None:
    for name, value in gauges.items():
        track.gauge(name, value, database=table.database_name)


def report_backlog(table: OutboxTable) -> None:
    if backlog := table.read_backlog():
        report_gauges(table, gauges_of(backlog))


def send_waiting_rows(table: OutboxTable) -> int:
    """One round of a relay, for a cron job. Returns how many rows were sent, or raises why some are left."""
    swept = table.flush()
    report_backlog(table)
    if swept.problem:
        raise swept.problem
    return swept.sent
