"""The statements with which a sweep reads and settles a page of the table, in the SQL of each database.

None of them may get dearer with the backlog. That takes care on PostgreSQL, whose statistics and cached plans mostly
come from an empty table. The TypeScript client's statements take the same precautions.
"""
import dataclasses
from collections.abc import Callable, Sequence
from typing import Any

from .._text import head_of
from .delivery import BATCH_CHARACTERS_MAX, Row
from .rows import CALL_MARK, SEQUENCE_MARK

TABLE = "tribe_outbox"
LINE_INDEX = f"{TABLE}_line"
PAGE_ROWS = 100
SMALL_TABLE_ROWS = 16
"""A table with fewer rows is read whole, which costs less than planning the lookups of a page."""
LISTED_BODY_BYTES_MAX = 16 << 10
"""A page's query leaves out longer bodies, or a backlog of large jobs would fill the memory of each web process."""
ERROR_BYTES_MAX = 2000

_HOLDS_UP = f" AND (e.error IS NULL OR substr(e.line, 1, 1) = '{SEQUENCE_MARK}')"
"""A parked row of a sequence stays the first of its line, because the later jobs must not run without it."""
_MANY = "many AS (SELECT generate_series(1, 1000000) LIMIT (SELECT 1))"
"""One row, which PostgreSQL takes for 100,000. A join with it makes sorting look so dear that ORDER BY with LIMIT
always follows an index. Otherwise the planner sorts a whole backlog, which it takes to have a row or two."""
_PLAN_AFRESH = "(%s = 1 OR (SELECT count(*) FROM generate_series(1, 5000000)) = 0) AND"
"""Always true. It makes a plan for all parameters look so dear that PostgreSQL never keeps one from an empty table."""

Listed = Sequence[Sequence[Any]]
Execute = Callable[[str, Sequence[object]], Listed]
"""Runs a statement whose placeholders are `%s`, and returns its rows, if it has any."""


def revocation_for(table: str) -> str:
    """For PostgreSQL. Supabase grants new tables to these roles, and anybody can act as them over HTTP."""
    return f"""DO $$ DECLARE name text; BEGIN
  FOR name IN SELECT rolname FROM pg_roles WHERE rolname IN ('anon', 'authenticated') LOOP
    EXECUTE 'REVOKE ALL ON {table} FROM ' || name;
  END LOOP;
END $$"""


@dataclasses.dataclass(frozen=True)
class Dialect:
    vendor: str
    """As Django names it, so MariaDB is "mysql" too."""
    table: str
    key_column: str
    """Quoted, since MySQL reserves the word."""
    locks: bool
    """The database can skip locked rows."""
    keeps_plans: bool
    """The driver may prepare statements on PostgreSQL."""
    line_index: str | None = LINE_INDEX

    @property
    def where(self) -> str:
        return f"WHERE {_PLAN_AFRESH}" if self.keeps_plans else "WHERE"

    def page_query(self) -> str:
        """It lists locked and parked rows too, because they hold up others. All that it reads is of one moment."""
        if self.vendor == "postgresql":
            return self._page_query_for_postgresql()

        # With old statistics, MySQL scans a whole index for each row.
        hint = f" FORCE INDEX ({self.line_index})" if self.vendor == "mysql" and self.line_index else ""
        first, start = (
            f"CASE WHEN line IS NOT NULL THEN (SELECT e.seq FROM {self.table} e{hint}"
            f" WHERE e.line = o.line{condition} ORDER BY e.seq {self._limit(1)}) END" for condition in ("", _HOLDS_UP))
        call = f"(SELECT c.line FROM {self.table} c WHERE c.line >= '{CALL_MARK}' ORDER BY c.line {self._limit(1)})"
        return (
            f"SELECT {self._columns(self._row_lock())}, {first}, {start}, {call}"
            f" FROM {self.table} o WHERE seq >= %s ORDER BY seq {self._limit(PAGE_ROWS)}")

    def _page_query_for_postgresql(self) -> str:
        # Only the index of lines has the order that `>=` needs. Each line is looked up once, because the way to its
        # first row leads over those that await a vacuum.
        first, start = (
            "CASE WHEN line IS NOT NULL AND row_number() OVER (PARTITION BY line ORDER BY seq) = 1 THEN"
            f" (SELECT e.seq FROM {self.table} e, many WHERE e.line >= o.line{condition}"
            " ORDER BY e.line, e.seq LIMIT 1) END" for condition in ("", _HOLDS_UP))
        lock = (
            f"seq = ANY (ARRAY(SELECT seq FROM {self.table} l, many"
            " WHERE seq BETWEEN (SELECT min(seq) FROM o) AND (SELECT max(seq) FROM o) AND error IS NULL"
            f" ORDER BY seq LIMIT {PAGE_ROWS} FOR UPDATE OF l SKIP LOCKED))")
        call = f"(SELECT line FROM {self.table}, many WHERE line >= '{CALL_MARK}' ORDER BY line LIMIT 1)"
        return (
            f"WITH {_MANY}, o AS (SELECT p.* FROM {self.table} p, many WHERE seq >= %s ORDER BY seq LIMIT {PAGE_ROWS})"
            f" SELECT {self._columns(lock)}, {first}, {start}, {call} FROM o ORDER BY seq")

    def small_table_query(self) -> str:
        """It locks only the rows from its parameter on."""
        columns = self._columns(f"seq >= %s AND {self._row_lock()}")
        return f"SELECT {columns} FROM {self.table} o {self.where} 1 = 1 ORDER BY seq {self._limit(SMALL_TABLE_ROWS)}"

    def _row_lock(self) -> str:
        lock = f"seq = (SELECT seq FROM {self.table} l WHERE l.seq = o.seq AND error IS NULL FOR UPDATE SKIP LOCKED)"
        return lock if self.locks else "1 = 1"

    def _columns(self, lock: str) -> str:
        """`lock` locks the row, and is false if another process has done so."""
        length = "octet_length" if self.vendor == "postgresql" else "length"
        return (
            f"seq, {self.key_column}, line, CASE WHEN {length}(body) <= {LISTED_BODY_BYTES_MAX} THEN body END, trace,"
            f" CASE WHEN error IS NULL THEN 0 ELSE 1 END, CASE WHEN error IS NULL AND {lock} THEN 1 ELSE 0 END")

    def _limit(self, count: int) -> str:
        return f"FETCH FIRST {count} ROWS ONLY" if self.vendor == "oracle" else f"LIMIT {count}"


def list_small_table(dialect: Dialect, execute: Execute, first_seq: int) -> Listed | None:
    """The rows that the page's query would give, or None if the table is not small."""
    listed = execute(dialect.small_table_query(), [first_seq, *[1] * dialect.keeps_plans])
    if len(listed) >= SMALL_TABLE_ROWS:
        return None
    firsts: dict[str, int] = {}
    starts: dict[str, int] = {}
    for seq, _, line, _, _, is_parked, _ in listed:
        if line:
            firsts.setdefault(line, seq)
        if line and (not is_parked or line.startswith(SEQUENCE_MARK)):
            starts.setdefault(line, seq)
    call = next((line for line in firsts if line.startswith(CALL_MARK)), None)
    return [(*row, firsts.get(row[2]), starts.get(row[2]), call) for row in listed if row[0] >= first_seq]


class Page:
    """Up to PAGE_ROWS rows from `first_seq` on, without a gap, and the statements that settle them."""

    def __init__(self, dialect: Dialect, execute: Execute, first_seq: int, listed: Listed | None = None) -> None:
        self.dialect = dialect
        self.execute = execute
        self.first_seq = first_seq
        if listed is None:
            listed = execute(dialect.page_query(), [first_seq])
        self.next_seq: int | None = listed[-1][0] + 1 if len(listed) == PAGE_ROWS else None
        """Where the next page begins, unless this is the last."""
        self.has_calls = any(str(lowest_line).startswith(CALL_MARK) for *_, lowest_line in listed[:1])
        """A notification or cancellation waits somewhere in the table."""
        self.line_starts: dict[str, int] = {line: start for _, _, line, *_, start, _ in listed if start is not None}
        """The `seq` of the first row that holds up each line of this page."""
        self.rows = self._complete_rows(listed)
        self.lines_with_parked = {line for _, _, line, *_, first, start, _ in listed if first != start} | {
            row.line for row in self.rows if row.is_parked}
        """Those with a parked row in this page, or before their start."""

    def _complete_rows(self, listed: Listed) -> list[Row]:
        rows = []
        length = 0
        for seq, key, line, body, trace, is_parked, is_locked_here, *_ in listed:
            is_sendable = bool(is_locked_here) and self.line_starts.get(line, int(seq)) >= self.first_seq
            if body is None and (is_sendable or self.has_calls):
                if length >= BATCH_CHARACTERS_MAX:
                    self.next_seq = seq
                    break
                if (body := self._read_body(seq)) is None:
                    continue
                length += len(body)
            rows.append(Row(seq, key, line, body or "", trace, bool(is_parked), is_sendable))
        return rows

    def _read_body(self, seq: int) -> str | None:
        """None: another relay has sent the row meanwhile."""
        found = self._run(f"SELECT body FROM {self.dialect.table} {self.dialect.where} seq = %s", [seq])
        return found[0][0] if found else None

    def delete(self, seqs: list[int]) -> None:
        deletion = f"DELETE FROM {self.dialect.table} {self.dialect.where} seq"
        # For a list of rows, MySQL scans a small table despite any hint, and waits at those of open transactions.
        if self.dialect.vendor == "mysql" or len(seqs) < 2:
            for seq in seqs:
                self._run(f"{deletion} = %s", [seq])
        else:
            # PostgreSQL takes a range whose ends it cannot see to be narrow. For a list, it may scan the table.
            end = "(SELECT CAST(%s AS bigint))" if self.dialect.vendor == "postgresql" else "%s"
            self._run(f"{deletion} BETWEEN {end} AND {end} AND seq + 0 IN ({marks_for(seqs)})",
                      [min(seqs), max(seqs), *seqs])

    def park(self, seq: int, error: str) -> None:
        """The text is ASCII without a zero, which a column of any character set can hold."""
        text = head_of(error.replace("\0", "").encode("ascii", "backslashreplace").decode(), ERROR_BYTES_MAX)
        self._run(f"UPDATE {self.dialect.table} SET error = %s {self.dialect.where} seq = %s", [seq], text)

    def list_parked(self, lines: list[str], before_seq: int) -> list[tuple[int, str]]:
        """The `seq` and `line` of each parked row in these lines."""
        found = self._run(
            f"SELECT seq, line FROM {self.dialect.table} {self.dialect.where} line IN ({marks_for(lines)})"
            " AND seq < %s AND error IS NOT NULL", [*lines, before_seq])
        return [(seq, line) for seq, line in found]

    def _run(self, statement: str, compared: Sequence[object], *assigned: object) -> Listed:
        return self.execute(statement, [*assigned, *[1] * self.dialect.keeps_plans, *compared])


def marks_for(values: Sequence[object]) -> str:
    return ", ".join(["%s"] * len(values))
