"""Sends the rows of a table page by page, and passes through it again while that can free further rows."""
import contextlib
import dataclasses
import math
from collections.abc import Callable

from .._io import IO, finish
from .._log import log
from .delivery import Delivery, Row, Verdicts
from .order import FIRST_SEQ, Order, choose_round
from .rows import CALL_MARK, SEQUENCE_MARK
from .statements import Page

SKIPPED_PAGE_PAUSE = 0.05
"""Keeps a long backlog that a node does not take from occupying the database."""
PASSED_OVER_MAX = 300
"""After this many rows that it cannot send, a commit turns to its own. Otherwise each would read a stuck backlog."""

OpenPage = Callable[[int], contextlib.AbstractContextManager[Page]]


@dataclasses.dataclass
class Swept:
    sent: int = 0
    problem: Exception | None = None
    """Why rows are left waiting."""


class Sweep:
    """Its cursor only leads beyond rows that cannot be sent. It is not kept: a lower `seq` can commit later."""

    def __init__(
        self, open_page: OpenPage, database_name: str, io: IO, first_seq: int, own_seq: int | None = None,
    ) -> None:
        """`own_seq` is the first row of the commit that this sweep follows."""
        self._open_page = open_page
        self._database_name = database_name
        self._io = io
        self._first_seq = first_seq
        self._own_seq = own_seq
        self._delivery = Delivery(io)
        self._order = Order()
        self._swept = Swept()
        self._passed_over = 0
        self._has_gone_back = False
        self._last_seq = math.inf
        """Where the first whole pass has ended. Newer rows cause no further pass, or a sweep might never end."""
        self._needs_pass = False

    def run(self, after_page: Callable[[], None] = lambda: None) -> Swept:
        """Raises only the database's errors, and those of its `IO`."""
        while True:
            self._needs_pass = False
            self._order.begin_pass(self._first_seq)
            cursor: int | None = self._first_seq
            while cursor is not None:
                cursor = self._handle_page(cursor)
                after_page()
            if not self._needs_pass or self._delivery.is_given_up or self._has_seen_enough():
                return self._swept

    def _has_seen_enough(self) -> bool:
        return self._own_seq is not None and self._passed_over >= PASSED_OVER_MAX

    def _handle_page(self, cursor: int) -> int | None:
        """Returns where the pass goes on, or None at its end."""
        with self._open_page(cursor) as page:
            if self._maybe_go_back(page):
                return None
            verdicts, unsent = self._send_page(page)
            self._settle(page, verdicts)

        settled = verdicts.done + [row for row, _ in verdicts.refused]
        self._swept.sent += len(verdicts.done)
        self._swept.problem = self._delivery.problem
        self._passed_over += len(unsent)
        unjudged_seq = self._order.end_page(page, unsent)
        # Another process may have left the next row of a line, because this one had the first.
        self._needs_pass |= any(row.line for row in settled) or (unjudged_seq or math.inf) < self._last_seq
        return None if self._delivery.is_given_up else self._choose_next_page(page, len(settled))

    def _maybe_go_back(self, page: Page) -> bool:
        """Begins again further down if this page waits for older rows, since no relay may be there to send them."""
        if self._first_seq == FIRST_SEQ or self._has_seen_enough():
            return False
        if page.has_calls and any(row.tags for row in page.rows):
            start = FIRST_SEQ
        else:
            start = self._first_seq if self._has_gone_back else min(page.line_starts.values(), default=self._first_seq)
        if start >= self._first_seq:
            return False
        self._first_seq = start
        self._has_gone_back = True
        self._needs_pass = True
        return True

    def _send_page(self, page: Page) -> tuple[Verdicts, list[Row]]:
        """Sends it in rounds, each with the rows that the last has freed. Also returns the rows that are not sent."""
        verdicts = Verdicts()
        unsent = page.rows
        tried: set[int] = set()
        while picked := [row for row in self._order.pick_rows(page, unsent) if row.seq not in tried]:
            chosen = choose_round(picked, unsent)
            tried.update(row.seq for row in chosen)
            self._delivery.send(chosen, verdicts)
            done = {row.seq for row in verdicts.done}
            unsent = [row for row in unsent if row.seq not in done]
        return verdicts, unsent

    def _settle(self, page: Page, verdicts: Verdicts) -> None:
        for row, error in verdicts.refused:
            page.park(row.seq, str(error))
            log.error("row %d of the outbox of %s is parked, and its %s does not run: %s",
                      row.seq, self._database_name, row.subject, error)

        seqs = [row.seq for row in verdicts.done]
        # Otherwise an operator who retries a parked row would bring its old payload back.
        newest = {
            row.line: row.seq for row in verdicts.done
            if row.line and row.line in page.lines_with_parked and not row.line.startswith((SEQUENCE_MARK, CALL_MARK))}
        if newest:
            seqs += [seq for seq, line in page.list_parked(list(newest), max(newest.values())) if seq < newest[line]]
        page.delete(seqs)

    def _choose_next_page(self, page: Page, settled_count: int) -> int | None:
        if page.next_seq is None:
            self._last_seq = min(self._last_seq, page.rows[-1].seq + 1 if page.rows else page.first_seq)
            self._delivery = Delivery(self._io)  # The next pass tries the queues again that have failed.
            return None
        # The first page needs no earlier pass, so stay on it while most of its rows go.
        if page.has_calls and page.first_seq == FIRST_SEQ and 2 * settled_count > len(page.rows):
            self._needs_pass = True
            if not self._has_seen_enough():
                return None
        if self._own_seq and self._has_seen_enough():
            if page.next_seq < self._own_seq:
                self._order.note_skipped_rows()
                return self._own_seq
            if not settled_count and page.next_seq > self._own_seq:
                return None
        finish(self._io.sleep(SKIPPED_PAGE_PAUSE if self._delivery.problem and not settled_count else 0))
        return page.next_seq
