"""The hooks by which a job learns of the caller's transaction. Django's app sets them once it is installed."""
from typing import TYPE_CHECKING

from ._io import IO

if TYPE_CHECKING:
    from ._jobs import Prepared


class Transactions:
    """Knows of no transaction."""

    async def refuse_plain_enqueue(self, io: IO, job: "Prepared") -> None:
        """Raises RuntimeError inside a transaction, whose rollback would not undo the job."""

    def enqueue_on_commit(self, job: "Prepared") -> None:
        raise RuntimeError(
            "The method enqueue_on_commit needs 'tribe_sdk.django' in Django's INSTALLED_APPS. With SQLAlchemy, call "
            "tribe_sdk.sqlalchemy.enqueue_on_commit(session, job.prepare(...))")


current = Transactions()
