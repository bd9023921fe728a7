"""The outbox in one of Django's databases. A commit's statements are plain SQL, because the ORM costs more CPU."""
import contextlib
import functools
import os
import threading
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

from .._log import log
from .._outbox.rows import NewRow
from .._outbox.statements import TABLE, Dialect, Page, marks_for
from .._outbox.table import Backlog, OutboxTable, outboxes
from .._outbox.watch import note_response, using_connection
from ._aliases import are_outboxes_listed, is_replica, outbox_aliases
from .models import OutboxRow

_DUMMY_ENGINE = "django.db.backends.dummy"

_migrating_aliases: set[str] = set()
_first_seqs: weakref.WeakKeyDictionary[BaseDatabaseWrapper, int] = weakref.WeakKeyDictionary()
"""Of each open transaction. Its first callback takes the entry, so a commit has one try, however many jobs it has."""


class DjangoOutbox(OutboxTable):
    def __init__(self, alias: str) -> None:
        super().__init__(os.path.basename(settings.DATABASES[alias].get("NAME") or alias))
        self.alias = alias
        self.rows = OutboxRow.objects.using(alias)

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
            f"run `{migrate} --fake tribe_sdk zero` and `{migrate}`. "
            "Or leave that database out of the setting TRIBE_OUTBOXES.")

    def awaits_migration(self) -> bool:
        """The migrations of other apps can run before the one that makes the table, and enqueue jobs."""
        return self.alias in _migrating_aliases and not _has_table(self.alias)

    @contextlib.contextmanager
    def open_page(self, first_seq: int) -> Iterator[Page]:
        connection = connections[self.alias]
        options = connection.settings_dict["OPTIONS"]
        locks = connection.vendor in ("postgresql", "mysql") and connection.features.has_select_for_update_skip_locked
        keeps_plans = bool(options.get("server_side_binding"))
        dialect = Dialect(connection.vendor, TABLE, connection.ops.quote_name("key"), locks, keeps_plans)
        with (
            self._connect(), transaction.atomic(self.alias) if locks else contextlib.nullcontext(),
            connection.cursor() as cursor,
        ):
            # At a stricter level, MySQL also locks the gap behind the last row, and so blocks every new job.
            if locks and "isolation_level" in options:
                cursor.execute("SET TRANSACTION ISOLATION LEVEL READ COMMITTED")
            yield self.read_page(dialect, functools.partial(_execute, cursor), first_seq)

    def _connect(self) -> contextlib.AbstractContextManager[None]:
        connection = connections[self.alias]
        connection.ensure_connection()
        return using_connection(connection.connection)

    def read_backlog(self) -> Backlog:
        is_waiting = Q(error=None)
        with self.explain_errors(), self._connect():
            found = self.rows.aggregate(
                waiting=Count("seq", filter=is_waiting), parked=Count("error"),
                oldest=Min("created_at", filter=is_waiting))
        oldest = found["oldest"]
        if oldest and timezone.is_naive(oldest):
            oldest = timezone.make_aware(oldest, timezone.get_default_timezone()).astimezone(UTC)
        return Backlog(found["waiting"], found["parked"], oldest)

    def end_round(self, has_failed: bool) -> None:
        """Keeps the connection whatever CONN_MAX_AGE says, or each second would open a new one."""
        connection = connections[self.alias]
        if has_failed or connection.settings_dict["OPTIONS"].get("pool"):
            connection.close()
        elif connection.connection and not connection.get_autocommit():
            connection.commit()


def _execute(cursor: Any, statement: str, values: Sequence[object]) -> Sequence[Sequence[Any]]:
    cursor.execute(statement, values)
    note_response()
    return list(cursor.fetchall()) if cursor.description else []


def _insert_row(connection: BaseDatabaseWrapper, row: NewRow) -> int:
    """Returns its `seq`, or 1 from a database that does not tell it."""
    time = row["created_at"]
    if not settings.USE_TZ:
        time = timezone.make_naive(time, timezone.get_default_timezone())
    values = [row["key"], row["line"], row["body"], row["trace"], connection.ops.adapt_datetimefield_value(time)]
    columns = f"{connection.ops.quote_name('key')}, line, body, trace, created_at"
    statement = f"INSERT INTO {TABLE} ({columns}) VALUES ({marks_for(values)})"

    with connection.cursor() as cursor:
        if connection.vendor == "postgresql":
            cursor.execute(f"{statement} RETURNING seq", values)
            return int(cursor.fetchone()[0])
        cursor.execute(statement, values)
        return int(cursor.lastrowid) if connection.vendor in ("sqlite", "mysql") else 1


def _has_table(alias: str) -> bool:
    return TABLE in connections[alias].introspection.table_names()


def outbox_of(alias: str) -> DjangoOutbox:
    """Only for one of `outbox_aliases`, because a worker relays it from now on."""
    outbox = outboxes.get(alias) or outboxes.setdefault(alias, DjangoOutbox(alias))
    assert isinstance(outbox, DjangoOutbox)
    return outbox


def note_migration(signal: Signal, using: str, **details: object) -> None:
    (_migrating_aliases.add if signal is pre_migrate else _migrating_aliases.discard)(using)


def declare_outboxes() -> None:
    aliases = [alias for alias, database in connections.settings.items() if database["ENGINE"] != _DUMMY_ENGINE]
    for alias in set(outbox_aliases()).intersection(aliases):
        outbox_of(alias)

    others = [alias for alias in aliases if alias != DEFAULT_DB_ALIAS and not is_replica(alias)]
    if not are_outboxes_listed():
        for alias in others:
            # A database that is slow to answer must not hold up the worker.
            threading.Thread(target=_warn_if_it_has_table, args=[alias], name="tribe-outboxes", daemon=True).start()


def _warn_if_it_has_table(alias: str) -> None:
    # It may be down, or closed to workers. The first job for its outbox raises all the same.
    with contextlib.suppress(Exception), contextlib.closing(connections[alias]):
        if router.allow_migrate_model(alias, OutboxRow) and _has_table(alias):
            log.warning(
                "the database '%s' has the table %s, but no worker sends its rows. Set TRIBE_OUTBOXES to the aliases "
                "whose outboxes are this application's own, such as ['default', '%s']. Never list a replica",
                alias, TABLE, alias)
