"""How jobs and steps get along with Django's transactions."""
from django.db import connections, transaction

from .._after_commit import check_prepared, send_after_commit
from .._errors import Discard
from .._io import BLOCKING, finish
from .._jobs import Prepared
from .._runs import step_checks


def enqueue_on_commit(job: Prepared, using: str | None = None) -> None:
    """Enqueues a prepared job after the transaction has committed, and never after a rollback.

    Outside `atomic()`, it enqueues at once. `using` is the alias of the database. A failure to enqueue is logged and
    not raised, so an outage, or a crash right after the commit, loses the job.
    """
    check_prepared(job)
    transaction.on_commit(lambda: finish(send_after_commit(BLOCKING, [job])), using)


def _refuse_step_in_transaction(name: str) -> None:
    """A run can end at any step. That would roll back what earlier steps have written, and they never run again."""
    for connection in connections.all(initialized_only=True):
        # Django marks the blocks in which TestCase wraps each test.
        if not all(getattr(block, "_from_testcase", False) for block in connection.atomic_blocks):
            raise Discard(f"The step '{name}' is inside atomic(); put the transaction inside the step")


step_checks.append(_refuse_step_in_transaction)
