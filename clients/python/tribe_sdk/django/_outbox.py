"""The outbox in one of Django's databases. A commit's statements are plain SQL, because the ORM costs more CPU."""
import contextlib
import functools
import os
import weakref
from collections.abc import Iterator, Sequence
from datetime import UTC
from typing import Any

from django.conf import settings
from django.db import DEFAULT_DB_ALIAS, DatabaseError, connections, router, transaction
from django.db.backends.base.base import BaseDatabaseWrapper
from django.db.models import Count, Min, Q
from django.db.models.signals import pre_migrate
from django.dispatch import Signal
from django.utils import timezone

from .._outbox.rows import SEQUENCE_MARK, NewRow
from .._outbox.table import (
    LISTED_BODY_BYTES_MAX,
    PAGE_ROWS,
    TABLE,
    Backlog,
    OutboxTable,
    Page,
    outboxes,
)
from .models import OutboxRow

_HOLDS_UP = f"(e.error IS NULL OR substr(e.line, 1, 1) = '{SEQUENCE_MARK}')"
_SENDABLE = (
    "error IS NULL AND (line IS NULL OR NOT EXISTS"
    f" (SELECT 1 FROM {TABLE} e WHERE e.line = o.line AND e.seq < o.seq AND {_HOLDS_UP}))")
_SENDABLE_IN_POSTGRESQL = (
    "CASE WHEN error IS NOT NULL THEN false WHEN line IS NULL THEN true ELSE seq ="
    f" (SELECT e.seq FROM {TABLE} e WHERE e.line >= o.line AND CASE WHEN {_HOLDS_UP} THEN true END"
    " ORDER BY e.line, e.seq LIMIT 1) END")
_READ_ONLY_QUERIES = {
    "postgresql": "SELECT current_setting('transaction_read_only') = 'on'", "mysql": "SELECT @@read_only"}

_first_seqs: weakref.WeakKeyDictionary[BaseDatabaseWrapper, int] = weakref.WeakKeyDictionary()
"""Of each open transaction. Its first callback takes the entry, so a commit has one try, however many jobs it has."""


class DjangoOutbox(OutboxTable):
    def __init__(self, alias: str) -> None:
        super().__init__(os.path.basename(settings.DATABASES[alias].get("NAME") or alias))
        self.alias = alias
        self.rows = OutboxRow.objects.using(alias)
        self.is_being_migrated = False
        self._is_known_to_exist = alias == DEFAULT_DB_ALIAS

    def add(self, row: NewRow) -> None:
        connection = connections[self.alias]
        # Even if the caller catches the error, its transaction must not commit without the job.
        with self.explain_errors(), transaction.mark_for_rollback_on_error(self.alias):
            seq = _insert_row(connection, row)

        _first_seqs[connection] = min(seq, _first_seqs.get(connection, seq))
        # Django does not tell of a commit that is made by hand, so a relay sends those rows.
        if connection.in_atomic_block or connection.get_autocommit():
            connection.on_commit(functools.partial(self._note_commit, connection))

    def _note_commit(self, connection: BaseDatabaseWrapper) -> None:
        if first_seq := _first_seqs.pop(connection, None):
            self.try_after_commit(first_seq)

    @contextlib.contextmanager
    def explain_errors(self) -> Iterator[None]:
        try:
            yield
        except DatabaseError as error:
            if TABLE not in str(error).partition("\n")[0]:
                raise
            raise type(error)(f"{str(error).splitlines()[0]}. {self._advise_on_table()}") from error

    def _advise_on_table(self) -> str:
        migrate = "manage.py migrate" + ("" if self.alias == DEFAULT_DB_ALIAS else f" --database {self.alias}")
        if router.allow_migrate_model(self.alias, OutboxRow):
            return f"If Tribe's table is missing, have 'tribe_sdk.django' in INSTALLED_APPS, and run `{migrate}`."
        return (
            f"Your router keeps the app 'tribe_sdk' out of the database '{self.alias}'. Allow it in allow_migrate, and "
            f"run `{migrate} --fake tribe_sdk zero` and `{migrate}`. Or give the task wait_for_commit=False.")

    def awaits_migration(self) -> bool:
        """The migrations of other apps can run before the one that makes the table, and enqueue jobs."""
        return self.is_being_migrated and TABLE not in connections[self.alias].introspection.table_names()

    @contextlib.contextmanager
    def open_page(self, first_seq: int) -> Iterator[Page]:
        connection = connections[self.alias]
        features = connection.features
        locks = features.has_select_for_update_skip_locked and features.supports_select_for_update_with_limit
        with transaction.atomic(self.alias) if locks else contextlib.nullcontext(), connection.cursor() as cursor:
            # At a stricter level, MySQL also locks the gap behind the last row, and so blocks every new job.
            if locks and "isolation_level" in connection.settings_dict["OPTIONS"]:
                cursor.execute("SET TRANSACTION ISOLATION LEVEL READ COMMITTED")
            cursor.execute(_page_query(connection, locks), [first_seq])
            yield _Page(cursor, cursor.fetchall())

    def read_backlog(self) -> Backlog | None:
        self._is_known_to_exist = self._is_known_to_exist or self._has_own_table()
        if not self._is_known_to_exist:
            return None

        is_waiting = Q(error=None)
        with self.explain_errors():
            found = self.rows.aggregate(
                waiting=Count("seq", filter=is_waiting), parked=Count("error"),
                oldest=Min("created_at", filter=is_waiting))
        oldest = found["oldest"]
        if oldest and timezone.is_naive(oldest):
            oldest = timezone.make_aware(oldest, timezone.get_default_timezone()).astimezone(UTC)
        return Backlog(found["waiting"], found["parked"], oldest)

    def _has_own_table(self) -> bool:
        """`migrate` makes it only in the default database, unless it is asked for another. A replica has a copy."""
        connection = connections[self.alias]
        with connection.cursor() as cursor:
            if query := _READ_ONLY_QUERIES.get(connection.vendor):
                cursor.execute(query)
                if cursor.fetchone()[0]:
                    return False
            return TABLE in connection.introspection.table_names(cursor)

    def end_round(self, has_failed: bool) -> None:
        """Keeps the connection whatever CONN_MAX_AGE says, or each second would open a new one."""
        connection = connections[self.alias]
        if has_failed or not self._is_known_to_exist or connection.settings_dict["OPTIONS"].get("pool"):
            connection.close()
        elif connection.connection and not connection.get_autocommit():
            connection.commit()


class _Page(Page):
    def __init__(self, cursor: Any, listed: Sequence[Sequence[Any]]) -> None:
        self._cursor = cursor
        super().__init__(listed, deletes_singly=cursor.db.vendor == "mysql")

    def read_body(self, seq: int) -> str | None:
        self._cursor.execute(f"SELECT body FROM {TABLE} WHERE seq = %s", [seq])
        return next((body for body, in self._cursor.fetchall()), None)

    def delete(self, seqs: list[int]) -> None:
        self._cursor.execute(f"DELETE FROM {TABLE} WHERE seq IN ({_placeholders_for(seqs)})", seqs)

    def park(self, seq: int, error: str) -> None:
        self._cursor.execute(f"UPDATE {TABLE} SET error = %s WHERE seq = %s", [error, seq])

    def list_parked(self, lines: list[str]) -> list[tuple[int, str]]:
        self._cursor.execute(
            f"SELECT seq, line FROM {TABLE} WHERE error IS NOT NULL AND line IN ({_placeholders_for(lines)})", lines)
        return list(self._cursor.fetchall())


def _insert_row(connection: BaseDatabaseWrapper, row: NewRow) -> int:
    """Returns its `seq`, or 1 from a database that does not tell it."""
    time = row["created_at"]
    if not settings.USE_TZ:
        time = timezone.make_naive(time, timezone.get_default_timezone())
    values = [row["key"], row["line"], row["body"], row["trace"], connection.ops.adapt_datetimefield_value(time)]
    columns = f"{connection.ops.quote_name('key')}, line, body, trace, created_at"
    statement = f"INSERT INTO {TABLE} ({columns}) VALUES ({_placeholders_for(values)})"

    with connection.cursor() as cursor:
        if connection.vendor == "postgresql":
            cursor.execute(f"{statement} RETURNING seq", values)
            return int(cursor.fetchone()[0])
        cursor.execute(statement, values)
        return int(cursor.lastrowid) if connection.vendor in ("sqlite", "mysql") else 1


def _page_query(connection: BaseDatabaseWrapper, locks: bool) -> str:
    is_sendable = _SENDABLE_IN_POSTGRESQL if connection.vendor == "postgresql" else _SENDABLE
    length = "octet_length" if connection.vendor == "postgresql" else "length"
    return (
        f"SELECT seq, {connection.ops.quote_name('key')}, line,"
        f" CASE WHEN {length}(body) <= {LISTED_BODY_BYTES_MAX} THEN body END, trace FROM {TABLE} o"
        f" WHERE seq >= %s AND {is_sendable}"
        f" ORDER BY seq {connection.ops.limit_offset_sql(0, PAGE_ROWS)}{' FOR UPDATE SKIP LOCKED' if locks else ''}")


def _placeholders_for(values: Sequence[object]) -> str:
    return ", ".join(["%s"] * len(values))


def outbox_of(alias: str) -> DjangoOutbox:
    """Raises Django's error for an unknown alias."""
    outbox = outboxes.get(alias) or outboxes.setdefault(alias, DjangoOutbox(connections[alias].alias))
    assert isinstance(outbox, DjangoOutbox)
    return outbox


def note_migration(signal: Signal, using: str, **details: object) -> None:
    outbox_of(using).is_being_migrated = signal is pre_migrate


def declare_outboxes() -> list[DjangoOutbox]:
    """Those of all databases that could have the table. Tests know a replica by its MIRROR."""
    return [
        outbox_of(alias) for alias, database in connections.settings.items()
        if database["ENGINE"] != "django.db.backends.dummy" and not database["TEST"]["MIRROR"]
        and router.allow_migrate_model(alias, OutboxRow)]
