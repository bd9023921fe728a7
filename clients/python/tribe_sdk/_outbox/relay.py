"""Sends the rows that their own process has left, and reports how many remain."""
import contextlib
import math
import time
from collections.abc import Iterator
from datetime import UTC, datetime

from .. import track
from .._connection import Request, ask_for_verdict
from .._io import IO, finish
from .._log import log
from .._tracing import is_tracing
from .table import Backlog, OutboxTable
from .watch import run_watched

PAUSE = 1
PAUSES_MAX = 10
"""Between two looks at a table that has long been empty, or at a database that has never answered."""
GRACE_SECONDS = 1
"""A younger row is probably being sent by its own process. On SQLite, deleting it could fail that one's next write."""
REPORT_SECONDS = 10
"""Gauges that have not changed are repeated after this time, because a node forgets them when it restarts."""
WARNING_SECONDS = 600
"""Between two warnings of the same problem."""


class Relay:
    def __init__(self, table: OutboxTable) -> None:
        self._table = table
        self._pauses = 1
        self._has_worked = False
        self._last_oldest_at: datetime | None = None
        self._last_problem: object = None
        self._warned_at = -math.inf
        self._gauges: dict[str, float] = {}
        self._reported_at = -math.inf
        self._round_began = 0.0

    def run(self) -> None:
        """Works until the process ends, which is safe at any moment."""
        run_watched(self._table, self._run_rounds)

    def _run_rounds(self, io: IO) -> None:
        with _without_traces():
            while True:
                has_failed = True
                try:
                    self._relay_once(io)
                    has_failed = False
                except Exception as error:  # noqa: BLE001
                    self._pauses = 1 if self._has_worked else PAUSES_MAX
                    self._note_problem(error)
                finally:
                    with contextlib.suppress(Exception):  # The next round meets the same error.
                        self._table.end_round(has_failed)
                self._rest(io)

    def _rest(self, io: IO) -> None:
        """Rows are left mostly while Tribe is out of reach, so that ends a long rest."""
        finish(io.sleep(PAUSE))
        for _ in range(self._pauses - 1):
            if self._has_worked and not finish(ask_for_verdict(io, Request("GET", "/readyz"))):
                self._pauses = 1
                return
            finish(io.sleep(PAUSE))

    def _relay_once(self, io: IO | None = None) -> None:
        self._round_began = time.monotonic()
        backlog = self._table.read_backlog()
        self._has_worked = True
        self._pauses = 1 if backlog.waiting or backlog.parked else min(2 * self._pauses, PAUSES_MAX)
        problem = None
        if self._is_overdue(backlog):
            try:
                problem = self._table.flush(self._report_during_sweep, io).problem
            except Exception:
                self._report(backlog)
                raise
            # The rows of a long transaction are old at first sight. Only those that stay are late.
            backlog = self._table.read_backlog()
        self._report(backlog)
        if problem:
            self._note_problem(problem)

    def _is_overdue(self, backlog: Backlog) -> bool:
        """A row that was there in the last round is old enough, even if its writer's clock is ahead."""
        was_there = backlog.oldest_at == self._last_oldest_at
        self._last_oldest_at = backlog.oldest_at
        return backlog.waiting > 0 and (was_there or _age_of(backlog) >= GRACE_SECONDS)

    def _report_during_sweep(self) -> None:
        if time.monotonic() > max(self._round_began, self._reported_at) + REPORT_SECONDS:
            self._report(self._table.read_backlog())

    def _report(self, backlog: Backlog) -> None:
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


@contextlib.contextmanager
def _without_traces() -> Iterator[None]:
    """OpenTelemetry would make a trace of each query. Some instrumentations heed the key, and others the parent."""
    with contextlib.ExitStack() as stack:
        if is_tracing():
            with contextlib.suppress(Exception):  # A tracer never stops a relay.
                from opentelemetry import context, trace

                unsampled = trace.set_span_in_context(trace.NonRecordingSpan(trace.SpanContext(1, 1, is_remote=False)))
                suppressed = context.set_value(context._SUPPRESS_INSTRUMENTATION_KEY, True, unsampled)
                stack.callback(context.detach, context.attach(suppressed))
        yield


def _age_of(backlog: Backlog) -> float:
    return max((datetime.now(UTC) - backlog.oldest_at).total_seconds(), 0) if backlog.oldest_at else 0


def gauges_of(backlog: Backlog) -> dict[str, float]:
    """Nodes know these names, and raise the alert `outbox-late` by them."""
    age = _age_of(backlog)
    return {"outbox_waiting": backlog.waiting, "outbox_oldest_seconds": age, "outbox_parked": backlog.parked}


def report_gauges(table: OutboxTable, gauges: dict[str, float]) -> None:
    for name, value in gauges.items():
        track.gauge(name, value, database=table.database_name)


def report_backlog(table: OutboxTable) -> None:
    report_gauges(table, gauges_of(table.read_backlog()))


def send_waiting_rows(table: OutboxTable) -> int:
    """One round of a relay, for a cron job. Returns how many rows were sent, or raises why some are left."""
    swept = table.flush()
    report_backlog(table)
    if swept.problem:
        raise swept.problem
    return swept.sent
