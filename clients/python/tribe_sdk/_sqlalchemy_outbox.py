"""The outbox's table and statements in SQLAlchemy."""
import contextlib
import contextvars
import importlib
import os
from collections.abc import Callable, Iterator, Sequence
from concurrent import futures
from datetime import UTC
from typing import Any

import sqlalchemy as sql
from sqlalchemy.dialects import mysql
from sqlalchemy.exc import DBAPIError
from sqlalchemy.util import await_only, greenlet_spawn

from ._io import ASYNC, IO, T
from ._outbox.rows import DIGEST_LENGTH, SEQUENCE_MARK, NewRow
from ._outbox.table import (
    LISTED_BODY_BYTES_MAX,
    PAGE_ROWS,
    TABLE,
    Backlog,
    OutboxTable,
    Page,
)
from ._text import NAME_BYTES_MAX

_MYSQL_NAMES = ("mysql", "mariadb")
_ENGINE_ATTRIBUTE = "_tribe_outboxes"

_lent_connection = contextvars.ContextVar[sql.Connection | None]("lent_connection", default=None)


def define_table(metadata: sql.MetaData) -> sql.Table:
    return sql.Table(
        TABLE, metadata,
        # SQLite numbers only a key of the type INTEGER.
        sql.Column("seq", sql.BigInteger().with_variant(sql.Integer(), "sqlite"), primary_key=True),
        sql.Column("key", sql.String(NAME_BYTES_MAX), nullable=False),
        sql.Column("line", sql.String(DIGEST_LENGTH)),
        sql.Column("body", sql.Text().with_variant(mysql.LONGTEXT(), *_MYSQL_NAMES), nullable=False),
        sql.Column("trace", sql.Text()),
        sql.Column("created_at", sql.DateTime(timezone=True), nullable=False),
        sql.Column("error", sql.Text()),
        sql.Index(f"{TABLE}_line", "line", "seq"),
        # Otherwise SQLite uses a number again, and a slow relay would delete the new row that has it.
        sqlite_autoincrement=True,
        keep_existing=True)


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

        self.insertion = table.insert()
        self.deletion = table.delete().where(table.c.seq.in_(sql.bindparam("seqs", expanding=True)))
        # The relay reads one table, so the schema that a session has chosen for its tenant must not apply.
        self._schemas = {"schema_translate_map": engine.get_execution_options().get("schema_translate_map")}
        length = sql.func.octet_length if engine.name == "postgresql" else sql.func.length
        short_body = sql.case((length(table.c.body) <= LISTED_BODY_BYTES_MAX, table.c.body))
        self._page_query = (
            sql.select(table.c.seq, table.c["key"], table.c.line, short_body, table.c.trace)
            .where(table.c.seq >= sql.bindparam("first_seq"), _is_sendable(table, engine.dialect))
            .order_by(table.c.seq).limit(PAGE_ROWS))
        self._locking_page_query = self._page_query.with_for_update(skip_locked=True)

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
            locks = _can_skip_locked_rows(connection.dialect)
            query = self._locking_page_query if locks else self._page_query
            page = _Page(self, connection, connection.execute(query, {"first_seq": first_seq}).all())
            if not locks:
                connection.commit()  # SQLite's read lock would hold up all writers while the rows are sent.
            yield page
            connection.commit()

    @contextlib.contextmanager
    def _connect(self) -> Iterator[sql.Connection]:
        """At a level above READ COMMITTED, MySQL also locks the gap behind the last row, which blocks every new job."""
        if lent := _lent_connection.get():
            try:
                if lent.dialect.name in _MYSQL_NAMES:
                    lent.exec_driver_sql("SET TRANSACTION ISOLATION LEVEL READ COMMITTED")
                yield lent
            finally:
                lent.rollback()
            return
        with self.engine.connect() as connection:
            if _can_skip_locked_rows(connection.dialect):
                connection.execution_options(isolation_level="READ COMMITTED")
            yield connection

    def read_backlog(self) -> Backlog:
        columns = self.table.c
        waiting_since = sql.case((columns.error.is_(None), columns.created_at))
        query = sql.select(sql.func.count(waiting_since), sql.func.count(columns.error), sql.func.min(waiting_since))
        with _explain_errors(), self.engine.connect() as connection:
            waiting, parked, oldest = connection.execute(query).one()
        # SQLite and MySQL keep no time zone.
        return Backlog(waiting, parked, oldest and oldest.replace(tzinfo=oldest.tzinfo or UTC))


class _Page(Page):
    def __init__(self, outbox: EngineOutbox, connection: sql.Connection, listed: Sequence[Sequence[Any]]) -> None:
        self._outbox = outbox
        self._connection = connection
        super().__init__(listed, deletes_singly=connection.dialect.name in _MYSQL_NAMES)

    def read_body(self, seq: int) -> str | None:
        columns = self._outbox.table.c
        body: str | None = self._connection.scalar(sql.select(columns.body).where(columns.seq == seq))
        return body

    def delete(self, seqs: list[int]) -> None:
        self._connection.execute(self._outbox.deletion, {"seqs": seqs})

    def park(self, seq: int, error: str) -> None:
        table = self._outbox.table
        self._connection.execute(table.update().where(table.c.seq == seq).values(error=error))

    def list_parked(self, lines: list[str]) -> list[tuple[int, str]]:
        columns = self._outbox.table.c
        query = sql.select(columns.seq, columns.line).where(columns.error.is_not(None), columns.line.in_(lines))
        return [(seq, line) for seq, line in self._connection.execute(query)]


def _is_sendable(table: sql.Table, dialect: sql.Dialect) -> sql.ColumnElement[bool]:
    own = table.c
    other = table.alias("other").c
    holds_up = other.error.is_(None) | (sql.func.substr(other.line, 1, 1) == SEQUENCE_MARK)
    if dialect.name != "postgresql":
        has_earlier = sql.exists().where(other.line == own.line, other.seq < own.seq, holds_up)
        return own.error.is_(None) & (own.line.is_(None) | ~has_earlier)

    first_seq = (
        sql.select(other.seq).where(other.line >= own.line, sql.case((holds_up, sql.true())))
        .order_by(other.line, other.seq).limit(sql.literal_column("1")).scalar_subquery())
    return sql.case((own.error.is_not(None), sql.false()), (own.line.is_(None), sql.true()), else_=own.seq == first_seq)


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
