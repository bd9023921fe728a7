"""What enqueueing on commit has in common for Django and SQLAlchemy."""
from collections.abc import Iterable

from ._io import IO
from ._jobs import Prepared, send
from ._log import log


def check_prepared(job: object) -> None:
    """Raises TypeError for what could not be enqueued, while the transaction can still be rolled back."""
    if not isinstance(job, Prepared):
        raise TypeError(f"enqueue_on_commit takes a prepared job, such as send_mail.prepare(to), not {job!r:.80}")
    job.body()


async def send_after_commit(io: IO, jobs: Iterable[Prepared]) -> None:
    """Enqueues jobs in their order, and only logs a failure: an exception would look like a commit that has failed."""
    for job in jobs:
        try:
            await send(io, job)
        except Exception:  # noqa: BLE001
            log.exception("a job '%s' may be lost: its transaction is committed, but enqueueing has failed", job.type)
