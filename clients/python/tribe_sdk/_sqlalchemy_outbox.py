"""The outbox's table and statements in SQLAlchemy."""
import contextlib
import contextvars
import functools
import importlib
import itertools
import os
import re
from collections.abc import Callable, Iterator, Sequence
from concurrent import futures
from datetime import UTC
from typing import Any

import sqlalchemy as sql
from sqlalchemy.dialects import mysql
from sqlalchemy.exc import DBAPIError
from sqlalchemy.util import await_only, greenlet_spawn

from ._io import ASYNC, IO, T
from ._outbox.rows import DIGEST_LENGTH, NewRow
from ._outbox.statements import LINE_INDEX, TABLE, Dialect, Page, revocation_for
from ._outbox.table import Backlog, OutboxTable
from ._outbox.watch import note_response, using_connection
from ._text import NAME_BYTES_MAX

_MYSQL_NAMES = ("mysql", "mariadb")
_ENGINE_ATTRIBUTE = "_tribe_outboxes"
_REVOCATION = sql.DDL(revocation_for("%(fullname)s")).execute_if(dialect="postgresql")

_lent_connection = contextvars.ContextVar[sql.Connection | None]("lent_connection", default=None)


def define_table(metadata: sql.MetaData) -> sql.Table:
    table = sql.Table(
        TABLE, metadata,
        # SQLite numbers only a key of the type INTEGER.
        sql.Column("seq", sql.BigInteger().with_variant(sql.Integer(), "sqlite"), primary_key=True),
        sql.Column("key", sql.String(NAME_BYTES_MAX), nullable=False),
        sql.Column("line", sql.String(DIGEST_LENGTH)),
        sql.Column("body", sql.Text().with_variant(mysql.LONGTEXT(), *_MYSQL_NAMES), nullable=False),
        sql.Column("trace", sql.Text()),
        sql.Column("created_at", sql.DateTime(timezone=True), nullable=False),
        sql.Column("error", sql.Text()),
        sql.Index(LINE_INDEX, "line", "seq"),
        # Otherwise SQLite uses a number again, and a slow relay would delete the new row that has it.
        sqlite_autoincrement=True,
        keep_existing=True)
    if not sql.event.contains(table, "after_create", _REVOCATION):
        sql.event.listen(table, "after_create", _REVOCATION)
    return table


class _GreenletIO(IO):
    """Looks blocking to its caller, and waits on the event loop, as SQLAlchemy's async drivers do."""

    async def wait_for_socket(self, descriptor: int, is_writing: bool, seconds: float) -> bool:
        return await_only(ASYNC.wait_for_socket(descriptor, is_writing, seconds))

    async def wait_for_future(self, future: futures.Future[Any], seconds: float) -> bool:
        return await_only(ASYNC.wait_for_future(future, seconds))

    async def sleep(self, seconds: float) -> None:
        await_only(ASYNC.sleep(seconds))


class EngineOutbox(OutboxTable):
    @classmethod
    def of(cls, table: sql.Table, engine: sql.Engine) -> "EngineOutbox":
        """The engine keeps it, so that the two are freed together."""
        known: dict[sql.Table, EngineOutbox] = vars(engine).setdefault(_ENGINE_ATTRIBUTE, {})
        return known.get(table) or known.setdefault(table, cls(table, engine))

    def __init__(self, table: sql.Table, engine: sql.Engine) -> None:
        super().__init__(os.path.basename(engine.url.database or "") or engine.name)
        self.table = table
        self.engine = engine
        self.is_async = engine.dialect.is_async
        if self.is_async:
            self.io = _GreenletIO()
        self.needs_ascii = engine.dialect.name in _MYSQL_NAMES

        self.insertion = table.insert()
        # The relay reads one table, so the schema that a session has chosen for its tenant must not apply.
        self._schemas = {"schema_translate_map": engine.get_execution_options().get("schema_translate_map")}
        self._needs_level: bool | None = True if engine.dialect.name in _MYSQL_NAMES else None
        """Whether transactions begin above READ COMMITTED. None: PostgreSQL has not been asked yet."""

    def for_relay(self) -> "EngineOutbox":
        """An async connection belongs to one event loop, and jobs may run others. So the relay gets its own pool."""
        engine = self.engine
        if not self.is_async or not isinstance(engine.pool, sql.QueuePool):
            return self
        options = engine.get_execution_options()
        own = sql.Engine(engine.pool.recreate(), engine.dialect, engine.url, execution_options=options)
        return EngineOutbox(self.table, own)

    def can_execute(self) -> bool:
        """An async driver works only in the greenlet that an `await` of SQLAlchemy has begun, as in a listener."""
        return not self.is_async or importlib.import_module("greenlet").getcurrent().parent is not None

    async def perform(self, work: Callable[[], T]) -> T:
        return await greenlet_spawn(work)

    def insert(self, connection: sql.Connection, row: NewRow) -> int:
        with _explain_errors():
            key = connection.execute(self.insertion, row, execution_options=self._schemas).inserted_primary_key
        assert key
        return int(key[0])

    def insert_alone(self, bind: sql.Engine | sql.Connection, row: NewRow) -> int:
        if isinstance(bind, sql.Connection) and bind.in_transaction():
            return self.insert(bind, row)
        with self.engine.begin() as connection:
            return self.insert(connection, row)

    def try_on(self, bind: sql.Engine | sql.Connection, first_seq: int) -> None:
        """Callers who each hold a connection and wait for a second one would drain the pool."""
        is_alike = bind.get_execution_options() == self.engine.get_execution_options()
        token = _lent_connection.set(bind if isinstance(bind, sql.Connection) and is_alike else None)
        try:
            self.try_after_commit(first_seq)
        finally:
            _lent_connection.reset(token)

    @contextlib.contextmanager
    def open_page(self, first_seq: int) -> Iterator[Page]:
        with self._connect() as connection:
            dialect = self._dialect_of(connection)
            if dialect.locks:
                self._maybe_lower_level(connection)
            page = self.read_page(dialect, functools.partial(_execute, connection), first_seq)
            if not dialect.locks:
                connection.commit()  # SQLite's read lock would hold up all writers while the rows are sent.
            yield page
            connection.commit()

    @contextlib.contextmanager
    def _connect(self) -> Iterator[sql.Connection]:
        if lent := _lent_connection.get():
            try:
                yield lent
            finally:
                lent.rollback()
            return
        with self.engine.connect() as connection, using_connection(connection.connection.driver_connection):
            yield connection

    def _dialect_of(self, connection: sql.Connection) -> Dialect:
        """Only a dialect that has connected knows its server's version."""
        own = connection.dialect
        quoting = own.identifier_preparer
        schema = (self._schemas["schema_translate_map"] or {}).get(self.table.schema, self.table.schema)
        # A naming convention may have changed the index's name.
        indexes = [each for each in self.table.indexes if each.columns.keys() == ["line", "seq"]]
        return Dialect(
            vendor="mysql" if own.name in _MYSQL_NAMES else own.name,
            table=f"{quoting.quote_schema(schema)}.{TABLE}" if schema else TABLE,
            key_column=quoting.quote("key"), locks=_can_skip_locked_rows(own), keeps_plans=own.name == "postgresql",
            line_index=quoting.format_index(indexes[0]) if indexes else None)

    def _maybe_lower_level(self, connection: sql.Connection) -> None:
        """Above READ COMMITTED, MySQL's locks block new jobs, and PostgreSQL fails at a row that another has sent.

        The statement holds for one transaction. SQLAlchemy's own option would reset what the driver was told.
        """
        if self._needs_level is None:
            self._needs_level = connection.exec_driver_sql("SHOW transaction_isolation").scalar() != "read committed"
        if self._needs_level:
            connection.exec_driver_sql("SET TRANSACTION ISOLATION LEVEL READ COMMITTED")

    def read_backlog(self) -> Backlog:
        columns = self.table.c
        waiting_since = sql.case((columns.error.is_(None), columns.created_at))
        query = sql.select(sql.func.count(waiting_since), sql.func.count(columns.error), sql.func.min(waiting_since))
        with _explain_errors(), self._connect() as connection:
            waiting, parked, oldest = connection.execute(query).one()
        # SQLite and MySQL keep no time zone.
        return Backlog(waiting, parked, oldest and oldest.replace(tzinfo=oldest.tzinfo or UTC))


def _execute(connection: sql.Connection, statement: str, values: Sequence[object]) -> Sequence[Sequence[Any]]:
    result = connection.execute(_text_of(statement), {f"p{place}": value for place, value in enumerate(values)})
    note_response()
    return result.all() if result.returns_rows else []


@functools.lru_cache(maxsize=256)
def _text_of(statement: str) -> sql.TextClause:
    places = itertools.count()
    return sql.text(re.sub("%s", lambda _: f":p{next(places)}", statement))


def _can_skip_locked_rows(dialect: sql.Dialect) -> bool:
    if dialect.name in _MYSQL_NAMES:
        return (dialect.server_version_info or ()) >= ((10, 6) if getattr(dialect, "is_mariadb", False) else (8,))
    return dialect.name == "postgresql"


@contextlib.contextmanager
def _explain_errors() -> Iterator[None]:
    try:
        yield
    except DBAPIError as error:
        if TABLE in str(error.orig).partition("\n")[0]:
            error.add_detail(f"If the table {TABLE} is missing, migrate the database, or call metadata.create_all")
        raise
