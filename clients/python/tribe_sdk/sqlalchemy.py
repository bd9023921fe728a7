"""Enqueues jobs once a transaction of SQLAlchemy 2 has committed. Importing it also checks that steps commit.

Each transaction and savepoint has a list of jobs. A savepoint that is released hands its list to the transaction
around it, and one that is rolled back drops it. The jobs are sent once the session has given back its connection.
"""
import asyncio
from typing import TYPE_CHECKING, Any, NamedTuple

from sqlalchemy import event
from sqlalchemy.orm import Session, SessionTransaction, scoped_session
from sqlalchemy.util import await_only

from ._after_commit import check_prepared, send_after_commit
from ._io import ASYNC, BLOCKING, finish
from ._jobs import Prepared
from ._runs import work_watches
from ._uncommitted_writes import note_waiting_job, watch_writes

if TYPE_CHECKING:  # These need greenlet, which blocking applications may lack.
    from sqlalchemy.ext.asyncio import AsyncSession, async_scoped_session

__all__ = ["enqueue_on_commit"]

# Keys of `Session.info`.
_WAITING = "tribe_sdk.waiting"
_COMMITTED = "tribe_sdk.committed"

work_watches.append(watch_writes)


class _WaitingJob(NamedTuple):
    job: Prepared
    is_async: bool


def enqueue_on_commit(
    session: "Session | AsyncSession | scoped_session[Any] | async_scoped_session[Any]", job: Prepared,
) -> None:
    """Enqueues a prepared job after the session's transaction has committed, and never after a rollback.

        enqueue_on_commit(session, welcome.prepare(user.id))

    Like `session.add`, it begins a transaction if there is none, and needs no `await`. A failure to enqueue is logged
    and not raised, so an outage, or a crash right after the commit, loses the job.
    """
    check_prepared(job)
    unscoped = session() if callable(session) else session
    blocking = unscoped if isinstance(unscoped, Session) else unscoped.sync_session
    transaction = _innermost_transaction(blocking) or blocking.begin()
    _jobs_of(blocking, transaction).append(_WaitingJob(job, is_async=blocking is not unscoped))
    note_waiting_job(transaction)


def _innermost_transaction(session: Session) -> SessionTransaction | None:
    return session.get_nested_transaction() or session.get_transaction()


def _jobs_of(session: Session, transaction: SessionTransaction) -> list[_WaitingJob]:
    waiting: dict[SessionTransaction, list[_WaitingJob]] = session.info.setdefault(_WAITING, {})
    return waiting.setdefault(transaction, [])


@event.listens_for(Session, "after_commit", insert=True)
def _note_commit(session: Session) -> None:
    """SQLAlchemy also calls this when a savepoint is released."""
    session.info[_COMMITTED] = _innermost_transaction(session)


@event.listens_for(Session, "after_transaction_end")
def _settle_jobs(session: Session, transaction: SessionTransaction) -> None:
    is_committed = session.info.pop(_COMMITTED, None) is transaction
    waiting: list[_WaitingJob] = session.info.get(_WAITING, {}).pop(transaction, [])
    if not waiting or not is_committed:
        return
    if transaction.nested and (outer := _innermost_transaction(session)):
        _jobs_of(session, outer).extend(waiting)
        return

    jobs = [each.job for each in waiting]
    if any(each.is_async for each in waiting):
        # The commit stands, so a request that is cancelled now must not take its jobs with it.
        await_only(asyncio.shield(send_after_commit(ASYNC, jobs)))
    else:
        finish(send_after_commit(BLOCKING, jobs))
