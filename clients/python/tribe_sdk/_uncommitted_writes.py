"""Makes a job dead if one of its steps leaves writes of SQLAlchemy uncommitted.

A run can end after any step. That rolls back its open transactions, but a saved step never runs again. An open
transaction alone is no mistake, because SQLAlchemy also begins one for each read. So the writes are followed: the
statements that a connection has executed, and the changes that a session has yet to flush.
"""
import contextlib
import contextvars
import dataclasses
import re
import weakref
from collections.abc import Iterator
from typing import Any

from sqlalchemy import Connection, Engine, RootTransaction, event
from sqlalchemy.orm import Session, SessionTransaction

from ._runs import Run, current_run

_WRITING_STATEMENT = re.compile(r"\s*(insert|update|delete|merge|replace)\b", re.IGNORECASE)


@dataclasses.dataclass
class _Writes:
    """Those of one step."""

    levels: dict[RootTransaction, list[bool]] = dataclasses.field(default_factory=dict)
    """Whether a transaction has writes, and then each of the savepoints that are open in it."""
    with_jobs: list[SessionTransaction] = dataclasses.field(default_factory=list)
    """The transactions on whose commit a job is to be enqueued."""

    def are_uncommitted(self) -> bool:
        has_statements = any(transaction.is_active and any(levels) for transaction, levels in self.levels.items())
        return has_statements or any(transaction.is_active for transaction in self.with_jobs)


_step_writes: contextvars.ContextVar[_Writes] = contextvars.ContextVar("tribe.writes")
_sessions_by_run: weakref.WeakKeyDictionary[Run, weakref.WeakSet[Session]] = weakref.WeakKeyDictionary()
_begun_in_runs: weakref.WeakSet[Connection] = weakref.WeakSet()
"""The connections whose transaction a job has begun. One that a test has put around the job never commits."""


@contextlib.contextmanager
def watch_writes(run: Run, label: str) -> Iterator[None]:
    writes = _Writes()
    earlier = _unflushed_objects(run)
    entered = _step_writes.set(writes)
    try:
        yield
    finally:
        _step_writes.reset(entered)
    if not run.ending and (writes.are_uncommitted() or _unflushed_objects(run).keys() - earlier.keys()):
        run.discard(f"The {label} has left writes of SQLAlchemy uncommitted; commit inside the step")


def note_waiting_job(transaction: SessionTransaction) -> None:
    if writes := _step_writes.get(None):
        while transaction.parent:
            transaction = transaction.parent
        writes.with_jobs.append(transaction)


def _unflushed_objects(run: Run) -> dict[int, object]:
    """By `id`, because a model need not be hashable."""
    return {
        id(each): each for session in list(_sessions_by_run.get(run, ()))
        for each in (*session.new, *session.deleted, *filter(session.is_modified, session.dirty))}


@event.listens_for(Session, "after_transaction_create")
@event.listens_for(Session, "after_attach")
def _note_session(session: Session, _: object) -> None:
    if run := current_run.get(None):
        _sessions_by_run.setdefault(run, weakref.WeakSet()).add(session)


@event.listens_for(Engine, "begin")
def _note_begin(connection: Connection) -> None:
    if current_run.get(None):
        _begun_in_runs.add(connection)
    else:
        _begun_in_runs.discard(connection)


@event.listens_for(Engine, "after_cursor_execute")
def _note_statement(
    connection: Connection, cursor: object, statement: str, parameters: object, context: Any, is_many: bool,
) -> None:
    if levels := _levels_of(connection):
        is_write = context and (context.isinsert or context.isupdate or context.isdelete)
        if (is_write or _WRITING_STATEMENT.match(statement)) and not _commits_by_itself(connection):
            levels[-1] = True


@event.listens_for(Engine, "savepoint")
def _note_savepoint(connection: Connection, name: str | None) -> None:
    if levels := _levels_of(connection):
        levels.append(False)


@event.listens_for(Engine, "release_savepoint")
def _note_release(connection: Connection, name: str, context: None) -> None:
    if levels := _levels_of(connection):
        levels[-2:] = [any(levels[-2:])]


@event.listens_for(Engine, "rollback_savepoint")
def _note_rollback(connection: Connection, name: str, context: None) -> None:
    if levels := _levels_of(connection):
        levels[:] = levels[:-1] or [False]


def _levels_of(connection: Connection) -> list[bool] | None:
    """None outside a step, and for a transaction that does not count."""
    writes = _step_writes.get(None)
    if writes is None or connection not in _begun_in_runs or (transaction := connection.get_transaction()) is None:
        return None
    return writes.levels.setdefault(transaction, [False])


def _commits_by_itself(connection: Connection) -> bool:
    """SQLAlchemy keeps a transaction for AUTOCOMMIT too, and has no public way to tell that of every driver."""
    is_set_in_driver = getattr(connection.connection.dbapi_connection, "autocommit", None) is True
    return is_set_in_driver or bool(getattr(connection, "_is_autocommit_isolation", bool)())
