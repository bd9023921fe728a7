"""Decides which rows of a page may be sent, so that none overtakes a row that has to come first.

A row waits for the earlier rows of its line. A call waits for the earlier rows of its queue that have its tag, and
later rows with that tag wait for the call. Parked rows count too, and so do those that another process has locked.

The database finds the first row of a line, but it cannot search for tags. So while the table has calls, a pass begins
at row 1, and remembers the tags of the rows that it leaves. That is not enough beyond the first page: a transaction can
commit between two pages, and the pass then sees its later rows without its earlier ones. The highest `seq` at the start
of the pass would not tell, as it may be that of a younger transaction. So beyond the first page, a row with tags must
have been seen by an earlier pass. Whatever has to come before it was committed by then, and this pass has met it.
"""
import itertools
import math

from .delivery import Row
from .rows import SEQUENCE_MARK
from .statements import Page

FIRST_SEQ = 0
"""No row has a lower one."""
REMEMBERED_MAX = 200_000
"""A sweep remembers so many tags of rows that are left, and so many rows. Beyond that, rows with tags wait."""


class _Tags:
    """Those of some rows that are not sent yet, each with its queue."""

    def __init__(self) -> None:
        self.of_jobs: set[tuple[str, str]] = set()
        self.of_calls: set[tuple[str, str]] = set()

    def add(self, row: Row) -> None:
        (self.of_calls if row.call else self.of_jobs).update(row.tags)

    def hold_up(self, row: Row) -> bool:
        return not self.of_calls.isdisjoint(row.tags) or bool(row.call and not self.of_jobs.isdisjoint(row.tags))


def choose_round(picked: list[Row], unsent: list[Row]) -> list[Row]:
    """Ends before a `unique` job that follows a cancellation, which may free its key under any tag."""
    cancel_seq = next((row.seq for row in unsent if row.seq >= picked[0].seq and row.call == "cancel"), math.inf)
    return list(itertools.takewhile(lambda row: row.seq <= cancel_seq or "unique" not in row.content, picked))


class Order:
    """One sweep's memory of the rows before its page."""

    def __init__(self) -> None:
        self._left = _Tags()
        self._knows_all_left = False
        self._seen: set[int] = set()
        """The rows with tags that have been listed and not sent. A pass lists no row twice."""

    def begin_pass(self, first_seq: int) -> None:
        self._left = _Tags()
        self._knows_all_left = first_seq == FIRST_SEQ

    def note_skipped_rows(self) -> None:
        self._knows_all_left = False

    def pick_rows(self, page: Page, unsent: list[Row]) -> list[Row]:
        """Those of a page's unsent rows that wait for no other."""
        lines: set[str | None] = set()
        earlier = _Tags()
        picked = []
        for row in unsent:
            if row.is_sendable and row.line not in lines and not self._waits_for_tag(page, row, earlier):
                picked.append(row)
            if row.line and (not row.is_parked or row.line.startswith(SEQUENCE_MARK)):
                lines.add(row.line)
            if page.has_calls:
                earlier.add(row)
        return picked

    def _waits_for_tag(self, page: Page, row: Row, earlier: _Tags) -> bool:
        if not page.has_calls or not row.tags:
            return False
        is_known = page.first_seq == FIRST_SEQ or (self._knows_all_left and row.seq in self._seen)
        return not is_known or earlier.hold_up(row) or self._left.hold_up(row)

    def end_page(self, page: Page, unsent: list[Row]) -> int | None:
        """Returns the lowest `seq` of the rows that only another pass can judge, if there are any."""
        if not page.has_calls:
            self._knows_all_left &= not unsent
            return None

        self._seen.difference_update({row.seq for row in page.rows} - {row.seq for row in unsent})
        new = [row for row in unsent if row.tags and row.seq not in self._seen][:REMEMBERED_MAX - len(self._seen)]
        self._seen.update(row.seq for row in new)

        self._knows_all_left &= len(self._left.of_jobs) + len(self._left.of_calls) < REMEMBERED_MAX
        if self._knows_all_left:
            for row in unsent:
                self._left.add(row)
        return next((row.seq for row in new if row.is_sendable and page.first_seq != FIRST_SEQ), None)
