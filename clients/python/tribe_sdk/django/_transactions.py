"""How jobs and steps get along with Django's transactions."""
import contextlib
import functools
from collections.abc import Callable
from typing import Any

from asgiref.sync import AsyncToSync, sync_to_async
from django.conf import settings
from django.db import DEFAULT_DB_ALIAS, connections, transaction

from .._errors import Discard
from .._io import ASYNC, BLOCKING, IO
from .._jobs import Prepared, captures
from .._outbox.calls import (
    Call,
    make_cancellation,
    make_invalidation,
    make_notification,
    perform_call,
    record,
)
from .._outbox.delivery import Delivery
from .._outbox.rows import PAYLOAD_BYTES_MAX, make_row, tag_of
from .._runs import step_checks
from .._transaction_hooks import Transactions
from ._aliases import check_has_outbox, choose_alias, is_replica, outbox_aliases


class DjangoTransactions(Transactions):
    async def refuse_plain_enqueue(self, io: IO, job: Prepared) -> None:
        if await _is_caller_in_transaction(io):
            raise RuntimeError(
                f"The job '{job.type}' is enqueued inside atomic(), so it would run even after a rollback. Call the "
                "job's method enqueue_on_commit to make it part of the transaction, or enqueue_now to start it at "
                "once. Prepared jobs have both methods too. ATOMIC_REQUESTS puts every view inside atomic()")

    def enqueue_on_commit(self, job: Prepared) -> None:
        enqueue_on_commit(job)


async def _is_caller_in_transaction(io: IO) -> bool:
    """Async code has no transaction, unless blocking code has called it with `async_to_sync`."""
    if io is not ASYNC:
        return bool(_aliases_in_transaction())
    if getattr(AsyncToSync.executors, "current", None):
        with contextlib.suppress(RuntimeError):  # This task has outlived that call.
            return bool(await sync_to_async(_aliases_in_transaction)())
    return False


def _aliases_in_transaction() -> list[str]:
    """Those on which this thread is inside `atomic()`, apart from replicas and the blocks of a TestCase."""
    return [
        connection.alias for connection in connections.all(initialized_only=True)
        if not all(map(_is_from_test_case, connection.atomic_blocks)) and not is_replica(connection.alias)]


def enqueue_on_commit(job: Prepared, using: str | None = None) -> None:
    """Makes a prepared job part of the transaction: it exists exactly if that commits, even while Tribe is down.

        enqueue_on_commit(welcome.prepare(user.id))

    Outside `atomic()`, it commits the job at once. `using` is one of the aliases in TRIBE_OUTBOXES, by default the one
    whose transaction is open. Raises TypeError or ValueError if a node would refuse the job.
    """
    add_on_commit(job, _alias_for(using))


def notify_on_commit(tag: str, name: str, data: Any = None, *, queue: str, using: str | None = None) -> None:
    """Notifies the jobs with a tag if and only if the transaction commits, also those that are still in the outbox.

        notify_on_commit(f"booking:{booking.id}", "cancelled", queue="default")
    """
    add_on_commit(make_notification(tag, name, data, queue), _alias_for(using))


def cancel_on_commit(tag: str, *, queue: str, using: str | None = None) -> None:
    """Like `notify_on_commit`, but cancels those jobs and their descendants. A job that is enqueued later is spared."""
    add_on_commit(make_cancellation(tag, queue), _alias_for(using))


def invalidate_on_commit(*, key: str | None = None, tag: str | None = None, using: str | None = None) -> None:
    """Deletes a cached value, or all those with a tag, if and only if the transaction commits."""
    add_on_commit(make_invalidation(key, tag), _alias_for(using))


def _alias_for(using: str | None) -> str:
    if using:
        check_has_outbox(using)
    return using or choose_alias(_aliases_in_transaction()) or next(iter(outbox_aliases()), DEFAULT_DB_ALIAS)


def add_on_commit(item: Prepared | Call, alias: str) -> None:
    """Without an outbox to hold it, it is sent after the commit, which then raises if Tribe is down."""
    # Its model cannot be imported while Django is still loading this package.
    from ._outbox import outbox_of

    has_outbox = alias in outbox_aliases()
    payload_bytes_max = getattr(settings, "TRIBE_PAYLOAD_MAX", PAYLOAD_BYTES_MAX)
    row = make_row(item, payload_bytes_max, is_ascii=has_outbox and connections[alias].vendor == "mysql")
    if captures or _is_in_test_case(alias):
        transaction.on_commit(lambda: _send_now(item), alias, robust=True)
    elif has_outbox and not outbox_of(alias).awaits_migration():
        outbox_of(alias).add(row)
    else:
        if isinstance(item, Prepared):  # A task's result is found by this tag.
            tags = [*(item.options.get("tags") or ()), tag_of(row["key"])]
            item = Prepared(item.type, item.payload, {**item.options, "tags": tags})
        _call_after_commit(functools.partial(_send_now, item), alias)


def _call_after_commit(work: Callable[[], None], alias: str) -> None:
    """Django's `on_commit` would connect to the database even outside a transaction."""
    if connections[alias].in_atomic_block or not connections.settings[alias]["AUTOCOMMIT"]:
        transaction.on_commit(work, alias)
    else:
        work()


def _send_now(item: Prepared | Call) -> None:
    if isinstance(item, Prepared):
        item.enqueue_now()
    elif captures:
        record(captures[-1], item)
    else:
        perform_call(item.body(), None, Delivery(BLOCKING).ask)


def alias_awaiting_commit() -> str | None:
    """The database whose transaction a task is to follow. A TestCase never commits."""
    alias = choose_alias(_aliases_in_transaction())
    return None if alias is None or _is_in_test_case(alias) else alias


def _is_in_test_case(alias: str) -> bool:
    return any(map(_is_from_test_case, connections[alias].atomic_blocks))


def _is_from_test_case(block: object) -> bool:
    """Django marks the blocks in which TestCase wraps each test."""
    return getattr(block, "_from_testcase", False)


def _refuse_step_in_transaction(name: str) -> None:
    """A run can end at any step. That would roll back what earlier steps have written, and they never run again."""
    for connection in connections.all(initialized_only=True):
        if not all(map(_is_from_test_case, connection.atomic_blocks)):
            raise Discard(f"The step '{name}' is inside atomic(); put the transaction inside the step")


step_checks.append(_refuse_step_in_transaction)
