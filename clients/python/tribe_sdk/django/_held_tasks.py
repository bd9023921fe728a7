"""Keeps a task that is enqueued inside a transaction from running before the commit.

Libraries enqueue tasks from signals such as `post_save`, where an application cannot add `on_commit`. Enqueueing after
the commit would leave the caller without an id, and a crash would lose the task. So the job is stored at once with a
delay, and the commit ends that delay. If the commit or that request never comes, the task runs late.
"""
import dataclasses
import functools
import threading
from datetime import UTC, datetime, timedelta
from typing import Any

from django.db import transaction

from .._connection import insist
from .._errors import TribeError, Unavailable
from .._io import BLOCKING, finish
from .._log import log
from .._text import segment

HOLD = timedelta(minutes=1)


def held_timing(run_at: datetime | None) -> dict[str, Any]:
    """The job's options for the later of its own time and the end of the hold."""
    return {"run_at": run_at} if run_at and run_at > datetime.now(UTC) + HOLD else {"delay": HOLD}


@dataclasses.dataclass
class _Batch:
    """The tasks that one thread holds until it meets an outage. Each further try would block its commit again."""

    has_met_outage: bool = False


_thread_state = threading.local()


def _current_batch() -> _Batch:
    """A task that was stored after an outage shows that the outage is over, so it begins a new batch."""
    batch: _Batch | None = getattr(_thread_state, "batch", None)
    if batch is None or batch.has_met_outage:
        batch = _thread_state.batch = _Batch()
    return batch


class HeldTask:
    def __init__(self, id: str, name: str, run_at: datetime | None) -> None:
        self._id = id
        self._name = name
        self._run_at = run_at
        self._open_aliases: set[str] = set()
        self._batch = _current_batch()

    def start_on_commit(self, aliases: list[str]) -> None:
        """Starts the task once all these databases have committed."""
        self._open_aliases.update(aliases)
        for alias in aliases:
            transaction.on_commit(functools.partial(self._note_commit, alias), alias)

    def _note_commit(self, alias: str) -> None:
        self._open_aliases.discard(alias)
        if self._open_aliases or self._batch.has_met_outage or (self._run_at and self._run_at > datetime.now(UTC)):
            return
        try:
            self._start()
        except Unavailable as error:
            self._batch.has_met_outage = True
            text = "task %s (%s) and the later tasks of its transaction may start up to a minute late: %s"
            log.warning(text, self._id, self._name, error)
        except Exception as error:  # noqa: BLE001 (it would look like a commit that has failed)
            log.warning("task %s (%s) may start up to a minute late: %s", self._id, self._name, error)

    def _start(self) -> None:
        """Tries once. Without the condition, a retry could also end a backoff or restart a dead job."""
        path = f"/v1/jobs/{segment(self._id)}"
        job = finish(insist(BLOCKING, "GET", path, seconds=0))
        if job["attempt"] or job["attempts"]:
            log.warning("task %s (%s) has run before its transaction was committed", self._id, self._name)
        elif job["state"] == "scheduled":
            condition = {"state": "scheduled", "at": job["runAt"]}
            try:
                finish(insist(BLOCKING, "POST", f"{path}/retry?safe=true", {"if": condition}, seconds=0))
            except TribeError as error:
                if error.status != 409:  # A conflict says that the job has moved on.
                    raise
