"""The outbox for SQLAlchemy 2. Importing this module also checks that steps commit.

A job's row is inserted at once where that is possible. An `AsyncSession` runs no statement without `await`, so its rows
wait until the transaction next commits or begins a savepoint, or until the session's connection commits.

Each transaction and savepoint also has a list of its jobs. A savepoint that is released hands its list to the
transaction around it, and one that is rolled back drops it. The rows are sent once the session has given back its
connection.
"""
import dataclasses
import functools
import itertools
from typing import TYPE_CHECKING, Any

from sqlalchemy import URL, Connection, Engine, MetaData, event
from sqlalchemy.exc import UnboundExecutionError
from sqlalchemy.orm import Session, SessionTransaction, scoped_session

from ._jobs import Prepared, captures
from ._log import log
from ._outbox.calls import (
    Call,
    make_cancellation,
    make_invalidation,
    make_notification,
    record,
)
from ._outbox.relay import send_waiting_rows
from ._outbox.rows import PAYLOAD_BYTES_MAX, NewRow, make_row
from ._outbox.table import outboxes
from ._runs import work_watches
from ._sqlalchemy_outbox import EngineOutbox, define_table
from ._uncommitted_writes import note_waiting_job, watch_writes

if TYPE_CHECKING:  # These need greenlet, which blocking applications may lack.
    from sqlalchemy.ext.asyncio import AsyncEngine, AsyncSession, async_scoped_session

    AnySession = Session | AsyncSession | scoped_session[Any] | async_scoped_session[Any]

__all__ = ["Outbox", "cancel_on_commit", "enqueue_on_commit", "invalidate_on_commit", "notify_on_commit"]

# Keys of `Session.info`.
_WAITING = "tribe_sdk.waiting"
_COMMITTED = "tribe_sdk.committed"
_ROLLED_BACK = "tribe_sdk.rolled_back"

_CONNECTION_ATTRIBUTE = "_tribe_jobs"

work_watches.append(watch_writes)


class Outbox:
    """Adds the table `tribe_outbox` to `metadata`. A worker that imports this declaration relays the table's rows.

        outbox = Outbox(Base.metadata, engine)

    Declare one for each database. `payload_max` is the nodes' `jobs.payloadMax` in bytes, if you have raised that.
    """

    def __init__(
        self, metadata: MetaData, engine: "Engine | AsyncEngine", *, payload_max: int = PAYLOAD_BYTES_MAX,
    ) -> None:
        blocking = getattr(engine, "sync_engine", engine)
        if not isinstance(metadata, MetaData) or not isinstance(blocking, Engine):
            raise TypeError("Outbox takes the metadata and an engine, as in Outbox(Base.metadata, engine)")
        self.table = define_table(metadata)
        self._payload_max = payload_max
        self._relayed = EngineOutbox.of(self.table, blocking)
        # An application factory may run more than once.
        place = (blocking.url, metadata.schema)
        _declared[place] = self
        outboxes[place] = self._relayed

    def flush(self) -> int:
        """Sends the waiting rows where no worker does, and returns their number. Raises `TribeError` if some remain."""
        if self._relayed.is_async:
            raise TypeError("The engine of this outbox is async; use aflush")
        return send_waiting_rows(self._relayed)

    async def aflush(self) -> int:
        """Like `flush`, for an `AsyncEngine`."""
        if not self._relayed.is_async:
            raise TypeError("The engine of this outbox is blocking; use flush")
        return await self._relayed.perform(lambda: send_waiting_rows(self._relayed))


_declared: dict[object, Outbox] = {}


@dataclasses.dataclass
class _WaitingJob:
    job: Prepared | Call
    row: NewRow
    outbox: EngineOutbox
    bind: Engine | Connection
    capture: list[Prepared] | None
    """Under `testing.capture`, the commit puts the job here, and it gets no row."""
    seq: int | None = None
    """None: its row is not inserted yet."""
    is_dropped: bool = False


def enqueue_on_commit(session: "AnySession", job: Prepared, *, using: Outbox | None = None) -> None:
    """Makes a prepared job part of the session's transaction: it exists exactly if that commits.

        enqueue_on_commit(session, welcome.prepare(user.id))

    Like `session.add`, it begins a transaction if there is none, and needs no `await`. It needs an `Outbox`, which
    `using` chooses if the session has several databases. Raises TypeError or ValueError if a node would refuse the job.
    """
    _add(session, job, using)


def notify_on_commit(
    session: "AnySession", tag: str, name: str, data: Any = None, *, queue: str, using: Outbox | None = None,
) -> None:
    """Notifies the jobs with a tag if and only if the transaction commits, also those that are still in the outbox.

        notify_on_commit(session, f"booking:{id}", "cancelled", queue="default")
    """
    _add(session, make_notification(tag, name, data, queue), using)


def cancel_on_commit(session: "AnySession", tag: str, *, queue: str, using: Outbox | None = None) -> None:
    """Like `notify_on_commit`, but cancels those jobs and their descendants. A job that is enqueued later is spared."""
    _add(session, make_cancellation(tag, queue), using)


def invalidate_on_commit(
    session: "AnySession", *, key: str | None = None, tag: str | None = None, using: Outbox | None = None,
) -> None:
    """Deletes a cached value, or all those with a tag, if and only if the transaction commits."""
    _add(session, make_invalidation(key, tag), using)


def _add(session: "AnySession", job: Prepared | Call, using: Outbox | None) -> None:
    unscoped = session() if callable(session) else session
    blocking = unscoped if isinstance(unscoped, Session) else unscoped.sync_session
    declared, bind = _choose_outbox(blocking, using)
    # `execution_options` makes another engine on the same pool.
    is_declared = bind.engine.pool is declared._relayed.engine.pool
    outbox = declared._relayed if is_declared else EngineOutbox.of(declared.table, bind.engine)
    row = make_row(job, declared._payload_max, outbox.needs_ascii)

    transaction = _innermost_transaction(blocking) or blocking.begin()
    waiting = _jobs_of(blocking, transaction)
    waiting.append(_WaitingJob(job, row, outbox, bind, captures[-1] if captures else None))
    note_waiting_job(transaction)
    if transaction.is_active and outbox.can_execute():
        latest = itertools.takewhile(lambda each: each.seq is None, reversed(waiting))
        _insert_rows(transaction, list(latest)[::-1])
    elif isinstance(bind, Connection) and not captures:
        _jobs_on(bind).append(waiting[-1])


def _choose_outbox(session: Session, using: Outbox | None) -> tuple[Outbox, Engine | Connection]:
    """The row goes where the session's other rows go, even if a test has given the session another engine."""
    if not _declared:
        raise RuntimeError(
            "enqueue_on_commit needs an outbox: declare tribe_sdk.sqlalchemy.Outbox(metadata, engine) once, and "
            "migrate the database so that it has the table")
    choices = [(each, _bind_for(session, each)) for each in ([using] if using else _declared.values())]
    for outbox, bind in choices:
        if bind.engine.url == outbox._relayed.engine.url:
            return outbox, bind
    if using and (further := _find_further_bind(session, using)):
        return using, further
    _warn_of_undeclared(choices[0][1].engine.url)
    return choices[0]


def _find_further_bind(session: Session, outbox: Outbox) -> Engine | Connection | None:
    """A session that routes by model names only its default database for the outbox's table."""
    engine = outbox._relayed.engine
    if type(session).get_bind is not Session.get_bind:
        return engine
    binds = getattr(session, "binds", None) or vars(session).get("_Session__binds", {})
    return next((bind for bind in binds.values() if bind.engine.url == engine.url), None)


@functools.lru_cache
def _warn_of_undeclared(url: URL) -> None:
    log.warning("no Outbox is declared for %s, so no worker sends the jobs that are left in that database", url)


def _bind_for(session: Session, outbox: Outbox) -> Engine | Connection:
    try:
        return session.get_bind(clause=outbox._relayed.insertion)
    except UnboundExecutionError:
        return outbox._relayed.engine


def _innermost_transaction(session: Session) -> SessionTransaction | None:
    return session.get_nested_transaction() or session.get_transaction()


def _jobs_of(session: Session, transaction: SessionTransaction) -> list[_WaitingJob]:
    waiting: dict[SessionTransaction, list[_WaitingJob]] = session.info.setdefault(_WAITING, {})
    return waiting.setdefault(transaction, [])


def _jobs_on(connection: Connection) -> list[_WaitingJob]:
    """The owner of a connection can commit what a session has done on it, without the session's knowledge."""
    if _CONNECTION_ATTRIBUTE not in vars(connection):
        event.listen(connection, "commit", _insert_before_connection_commits)
        event.listen(connection, "rollback", lambda connection: _jobs_on(connection).clear())
    jobs: list[_WaitingJob] = vars(connection).setdefault(_CONNECTION_ATTRIBUTE, [])
    return jobs


def _insert_before_connection_commits(connection: Connection) -> None:
    jobs = _jobs_on(connection)
    for each in jobs:
        if each.seq is None and not each.is_dropped:
            each.seq = each.outbox.insert(connection, each.row)
    jobs.clear()


def _outlasts_session(session: Session, bind: Engine | Connection) -> bool:
    """Whether the session has only joined its connection's transaction, so that closing it rolls nothing back."""
    if not isinstance(bind, Connection) or not bind.in_transaction():
        return False
    mode = session.join_transaction_mode
    return mode == "rollback_only" or (mode == "conditional_savepoint" and not bind.in_nested_transaction())


def _insert_rows(transaction: SessionTransaction, jobs: list[_WaitingJob]) -> None:
    """A job whose insert fails stays in the list. So the commit tries it again, and cannot succeed without it."""
    for each in jobs:
        if each.seq is None and each.capture is None:
            # `Session.connection` would begin a new savepoint first.
            each.seq = each.outbox.insert(transaction._connection_for_bind(each.bind, None), each.row)


@event.listens_for(Session, "after_transaction_create")
def _insert_before_savepoint(session: Session, transaction: SessionTransaction) -> None:
    """SQLAlchemy sends SAVEPOINT only with the savepoint's first statement, so these rows stay outside it."""
    if transaction.nested and transaction.parent and session.info.get(_WAITING):
        _insert_rows(transaction.parent, _jobs_of(session, transaction.parent))


@event.listens_for(Session, "before_commit")
def _insert_before_commit(session: Session) -> None:
    if session.info.get(_WAITING) and (transaction := _innermost_transaction(session)):
        _insert_rows(transaction, _jobs_of(session, transaction))


@event.listens_for(Session, "after_commit", insert=True)
def _note_commit(session: Session) -> None:
    """SQLAlchemy also calls this when a savepoint is released."""
    session.info[_COMMITTED] = _innermost_transaction(session)


@event.listens_for(Session, "after_rollback", insert=True)
def _note_rollback(session: Session) -> None:
    session.info[_ROLLED_BACK] = True


@event.listens_for(Session, "after_transaction_end")
def _settle_jobs(session: Session, transaction: SessionTransaction) -> None:
    is_committed = session.info.pop(_COMMITTED, None) is transaction
    is_rolled_back = session.info.pop(_ROLLED_BACK, False) or transaction.nested
    waiting: list[_WaitingJob] = session.info.get(_WAITING, {}).pop(transaction, [])
    if not is_committed:
        for each in waiting:
            each.is_dropped = is_rolled_back or not _outlasts_session(session, each.bind)
    elif transaction.nested and (outer := _innermost_transaction(session)):
        _jobs_of(session, outer).extend(waiting)
    else:
        _send_jobs(waiting)


def _send_jobs(jobs: list[_WaitingJob]) -> None:
    first_jobs: dict[EngineOutbox, tuple[Engine | Connection, int]] = {}
    for each in jobs:
        if each.capture is not None:
            record(each.capture, each.job)
            continue
        if each.seq is None:  # A listener has added it after the commit.
            each.seq = each.outbox.insert_alone(each.bind, each.row)
        # A session that has joined its connection's transaction has committed nothing yet.
        if isinstance(each.bind, Engine) or not each.bind.in_transaction():
            first_jobs.setdefault(each.outbox, (each.bind, each.seq))

    for outbox, (bind, first_seq) in first_jobs.items():
        outbox.try_on(bind, first_seq)
