"""How jobs and steps get along with Django's transactions."""
from django.db import connections, transaction

from .._after_commit import check_prepared, send_after_commit
from .._errors import Discard
from .._io import BLOCKING, finish
from .._jobs import Prepared
from .._runs import step_checks


def enqueue_on_commit(job: Prepared, using: str | None = None) -> None:
    """Enqueues a prepared job after the transaction has committed, and never after a rollback.

        enqueue_on_commit(welcome.prepare(user.id))

    Outside `atomic()`, it enqueues at once. `using` is the alias of the database. A failure to enqueue is logged and
    not raised, so an outage, or a crash right after the commit, loses the job.
    """
    check_prepared(job)
    transaction.on_commit(lambda: finish(send_after_commit(BLOCKING, [job])), using)


def aliases_awaiting_commit() -> list[str]:
    """The databases on which this thread is inside `atomic()`. A TestCase never commits, so its own are left out."""
    return [
        connection.alias for connection in connections.all(initialized_only=True)
        if connection.atomic_blocks and not any(map(_is_from_test_case, connection.atomic_blocks))]


def _is_from_test_case(block: object) -> bool:
    """Django marks the blocks in which TestCase wraps each test."""
    return getattr(block, "_from_testcase", False)


def _refuse_step_in_transaction(name: str) -> None:
    """A run can end at any step. That would roll back what earlier steps have written, and they never run again."""
    for connection in connections.all(initialized_only=True):
        if not all(map(_is_from_test_case, connection.atomic_blocks)):
            raise Discard(f"The step '{name}' is inside atomic(); put the transaction inside the step")


step_checks.append(_refuse_step_in_transaction)
