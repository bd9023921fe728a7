"""The table `tribe_outbox` of one database, and how its rows are sent."""
import abc
import contextlib
import dataclasses
import time
from collections.abc import Callable, Sequence
from datetime import datetime
from typing import Any, NamedTuple

from .._io import BLOCKING, IO, HurriedIO, T, finish
from .._log import log
from .._text import head_of
from .delivery import BATCH_CHARACTERS_MAX, Delivery, Row, Verdicts
from .rows import SEQUENCE_MARK

TABLE = "tribe_outbox"
PAGE_ROWS = 100
LISTED_BODY_BYTES_MAX = 16 << 10
"""A page's query leaves out longer bodies, or a backlog of large jobs would fill the memory of each web process."""
ERROR_BYTES_MAX = 2000
TRY_SECONDS = 0.25
"""How long a commit waits for Tribe."""
TRY_PAUSE_FACTOR = 4
"""A failed try is followed by no other for this many times its length, so a silent node slows down few requests."""
SKIPPED_PAGE_PAUSE = 0.05
"""Keeps a long backlog that cannot be sent from occupying the database."""

outboxes: dict[object, "OutboxTable"] = {}
"""Those that a worker relays."""


class Backlog(NamedTuple):
    waiting: int
    parked: int
    oldest_at: datetime | None
    """Of the waiting rows."""


class Page(abc.ABC):
    """The next rows that may be sent, and the statements that settle them."""

    def __init__(self, listed: Sequence[Sequence[Any]], deletes_singly: bool) -> None:
        """`listed` has the `seq`, `key`, `line`, `body` and `trace` of each row, and None for a long body."""
        self.deletes_singly = deletes_singly
        """For a list of rows, MySQL scans a small table despite any hint, and waits at those of open transactions."""
        self.rows: list[Row] = []
        self.next_seq: int | None = listed[-1][0] + 1 if len(listed) == PAGE_ROWS else None
        """Where the next page begins, unless this is the last."""

        length = 0
        for seq, key, line, body, trace in listed:
            if body is None:
                if length >= BATCH_CHARACTERS_MAX:
                    self.next_seq = seq
                    break
                if (body := self.read_body(seq)) is None:
                    continue
                length += len(body)
            self.rows.append(Row(seq, key, line, body, trace))

    @abc.abstractmethod
    def read_body(self, seq: int) -> str | None:
        """None: another relay has sent the row meanwhile."""

    @abc.abstractmethod
    def delete(self, seqs: list[int]) -> None: ...

    @abc.abstractmethod
    def park(self, seq: int, error: str) -> None: ...

    @abc.abstractmethod
    def list_parked(self, lines: list[str]) -> list[tuple[int, str]]:
        """The `seq` and `line` of each parked row in these lines."""


@dataclasses.dataclass
class Swept:
    sent: int = 0
    problem: Exception | None = None
    """Why rows are left waiting."""


class OutboxTable(abc.ABC):
    """Its methods block. With an async driver they run inside `perform`, where `io` and the driver can suspend them."""

    io: IO = BLOCKING
    is_async = False

    def __init__(self, database_name: str) -> None:
        self.database_name = database_name
        self._left_from: int | None = None
        """The lowest `seq` that this process has tried in vain. Its next try begins there, in case no relay runs."""
        self._paused_until = 0.0

    @abc.abstractmethod
    def open_page(self, first_seq: int) -> contextlib.AbstractContextManager[Page]:
        """Up to PAGE_ROWS rows in order, each unparked and the first such row of its line.

        In a sequence's line, a parked row holds up the later ones too.

        Where the database can, it locks them until the page is closed, and skips those that others have locked.

        The table is mostly empty, so a backlog meets PostgreSQL without statistics. It then takes `error IS NULL` to be
        rare, and scans the table once for each row. So its query hides that test in a CASE, and looks for the first
        row of a line with `>=`, which only the index can answer cheaply.
        """

    @abc.abstractmethod
    def read_backlog(self) -> Backlog | None:
        """In one query. None: this database is not meant to have an outbox."""

    def for_relay(self) -> "OutboxTable":
        return self

    def end_round(self, has_failed: bool) -> None:
        """A relay calls this before each pause."""

    async def perform(self, work: Callable[[], T]) -> T:
        return work()

    @property
    def has_left_rows(self) -> bool:
        return self._left_from is not None

    def try_after_commit(self, first_seq: int) -> None:
        """Only logs a failure: an exception would look like a commit that has failed."""
        began = time.monotonic()
        was_failing = self.has_left_rows
        first_seq = min(first_seq, self._left_from or first_seq)
        if began < self._paused_until:
            self._left_from = first_seq
            return

        try:
            problem = self._sweep(HurriedIO(self.io, began + TRY_SECONDS), first_seq).problem
        except Exception as error:  # noqa: BLE001
            problem = error
        self._left_from = first_seq if problem else None
        if problem:
            now = time.monotonic()
            self._paused_until = now + min(now - began, TRY_SECONDS) * TRY_PAUSE_FACTOR
            if not was_failing:
                log.warning("jobs wait in the outbox of %s for a worker to send them: %s", self.database_name, problem)

    def flush(self, after_page: Callable[[], None] = lambda: None) -> Swept:
        """Gives each waiting row one try. Raises only the database's errors."""
        swept = self._sweep(self.io, 0, after_page)
        if not swept.problem:
            self._left_from = None
        return swept

    def _sweep(self, io: IO, first_seq: int, after_page: Callable[[], None] = lambda: None) -> Swept:
        """The cursor only leads beyond rows that cannot be sent. It is not kept: a lower `seq` can commit later."""
        swept = Swept()
        delivery = Delivery(io)
        cursor = first_seq
        has_advanced_line = False
        while True:
            with self.open_page(cursor) as page:
                verdicts = delivery.send(page.rows)
                self._settle(page, verdicts)
            settled = verdicts.done + [row for row, _ in verdicts.refused]
            has_advanced_line |= any(row.line for row in settled)
            swept.sent += len(verdicts.done)
            swept.problem = delivery.problem
            after_page()

            if delivery.is_given_up:
                return swept
            if page.next_seq:
                cursor = page.next_seq
                if not settled:
                    finish(io.sleep(SKIPPED_PAGE_PAUSE))
            elif has_advanced_line:
                delivery = Delivery(io)
                cursor = first_seq
                has_advanced_line = False
            else:
                return swept

    def _settle(self, page: Page, verdicts: Verdicts) -> None:
        for row, error in verdicts.refused:
            page.park(row.seq, head_of(str(error), ERROR_BYTES_MAX))
            log.error("row %d of the outbox of %s is parked, and its job '%s' does not run: %s",
                      row.seq, self.database_name, row.type, error)

        seqs = [row.seq for row in verdicts.done]
        # Otherwise an operator who retries a parked row would bring its old payload back.
        if newest := {row.line: row.seq for row in verdicts.done if row.line and row.line[0] != SEQUENCE_MARK}:
            seqs += [seq for seq, line in page.list_parked(list(newest)) if seq < newest[line]]
        if page.deletes_singly:
            for seq in seqs:
                page.delete([seq])
        elif seqs:
            page.delete(seqs)
