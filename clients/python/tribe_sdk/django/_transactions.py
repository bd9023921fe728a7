"""How jobs and steps get along with Django's transactions."""
import contextlib

from asgiref.sync import AsyncToSync, sync_to_async
from django.conf import settings
from django.db import DEFAULT_DB_ALIAS, connections, transaction

from .._errors import Discard
from .._io import ASYNC, IO
from .._jobs import Prepared, captures
from .._outbox.rows import PAYLOAD_BYTES_MAX, make_row, tag_of
from .._runs import step_checks
from .._transaction_hooks import Transactions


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
        if not all(map(_is_from_test_case, connection.atomic_blocks))
        and not connection.settings_dict["TEST"]["MIRROR"]]


def enqueue_on_commit(job: Prepared, using: str | None = None) -> None:
    """Makes a prepared job part of the transaction: it exists exactly if that commits, even while Tribe is down.

        enqueue_on_commit(welcome.prepare(user.id))

    Outside `atomic()`, it commits the job at once. `using` is the alias of the database. Raises TypeError or ValueError
    if a node would refuse the job.
    """
    # Its model cannot be imported while Django is still loading this package.
    from ._outbox import outbox_of

    row = make_row(job, getattr(settings, "TRIBE_PAYLOAD_MAX", PAYLOAD_BYTES_MAX))
    alias = using or DEFAULT_DB_ALIAS
    if captures or any(map(_is_from_test_case, connections[alias].atomic_blocks)):
        transaction.on_commit(job.enqueue_now, alias, robust=True)
    elif outbox_of(alias).awaits_migration():
        tags = [*(job.options.get("tags") or ()), tag_of(row["key"])]
        transaction.on_commit(Prepared(job.type, job.payload, {**job.options, "tags": tags}).enqueue_now, alias)
    else:
        outbox_of(alias).add(row)


def alias_awaiting_commit() -> str | None:
    """A database on which this thread is inside `atomic()`, the default one first. A TestCase never commits."""
    aliases = [
        connection.alias for connection in connections.all(initialized_only=True)
        if connection.atomic_blocks and not any(map(_is_from_test_case, connection.atomic_blocks))]
    return DEFAULT_DB_ALIAS if DEFAULT_DB_ALIAS in aliases else next(iter(aliases), None)


def _is_from_test_case(block: object) -> bool:
    """Django marks the blocks in which TestCase wraps each test."""
    return getattr(block, "_from_testcase", False)


def _refuse_step_in_transaction(name: str) -> None:
    """A run can end at any step. That would roll back what earlier steps have written, and they never run again."""
    for connection in connections.all(initialized_only=True):
        if not all(map(_is_from_test_case, connection.atomic_blocks)):
            raise Discard(f"The step '{name}' is inside atomic(); put the transaction inside the step")


step_checks.append(_refuse_step_in_transaction)
