"""Reads a job as a `TaskResult` of django.tasks."""
# Task and TaskResult take type arguments only in django-stubs, so annotations must not be evaluated.
from __future__ import annotations

import builtins
import dataclasses
from collections.abc import Mapping
from datetime import datetime
from typing import Any

from django.conf import settings
from django.tasks import Task, TaskResult, TaskResultStatus
from django.tasks.base import TaskError
from django.utils import timezone

from .._io import P, T
from .._results import stored_result_of, value_of_result
from .._runs import RETRY_CLASS

_STATUS_BY_STATE = {
    "leased": TaskResultStatus.RUNNING,
    "completed": TaskResultStatus.SUCCESSFUL,
    "dead": TaskResultStatus.FAILED,
    "cancelled": TaskResultStatus.FAILED,
}
"""In every other state, a job is READY."""


class TribeTaskResult(TaskResult):  # type: ignore[type-arg]
    __slots__ = ()

    @property
    def return_value(self) -> Any:
        """Raises `ResultDropped` if the value could not be kept, such as one that is too large."""
        return value_of_result(super().return_value)


def result_of(declared: Task[P, T], job: Mapping[str, Any]) -> TaskResult[P, T]:
    """`job` has the form that `get_job` returns, of which only `id`, `queue` and `payload` are required.

    A task that went through the outbox has its id in its payload, because it needed one before it had a job.
    """
    payload = job["payload"] or {}
    task = dataclasses.replace(
        declared, queue_name=job["queue"], backend=payload.get("backend", declared.backend),
        priority=payload.get("priority", declared.priority), run_after=_time_of(payload.get("run_after")))

    attempts = [each for each in job.get("attempts", []) if each["outcome"] != "released"]
    # A node keeps only the last ten attempts, and Django counts attempts by their workers.
    forgotten_workers = [""] * (job.get("attempt", 0) - len(attempts))
    result: TaskResult[P, T] = TribeTaskResult(
        task=task,
        id=payload.get("id", job["id"]),
        status=_STATUS_BY_STATE.get(job.get("state", "ready"), TaskResultStatus.READY),
        enqueued_at=_time_of(job.get("enqueuedAt")),
        started_at=_time_of(attempts[0]["startedAt"]) if attempts else None,
        last_attempted_at=_time_of(attempts[-1]["startedAt"]) if attempts else None,
        finished_at=_time_of(job.get("finishedAt")),
        args=payload.get("args", []),
        kwargs=payload.get("kwargs", {}),
        backend=task.backend,
        errors=[_error_of(each["error"]) for each in attempts if "error" in each],
        worker_ids=forgotten_workers + [each.get("worker", "") for each in attempts],
    )
    # The class is frozen, and Django's own backends set this field in the same way.
    object.__setattr__(result, "_return_value", stored_result_of(job))
    return result


def _error_of(error: Mapping[str, str]) -> TaskError:
    """Django imports the class when it is asked for, so each needs a whole path."""
    path = error["class"]
    if path == RETRY_CLASS:
        path = "tribe_sdk.Retry"
    elif "." not in path:
        path = f"builtins.{path}" if hasattr(builtins, path) else "tribe_sdk.django.backend.WorkerLost"
    return TaskError(exception_class_path=path, traceback=error.get("detail") or error["message"])


def _time_of(text: str | None) -> datetime | None:
    if text is None:
        return None
    time = datetime.fromisoformat(text)
    return time if settings.USE_TZ else timezone.make_naive(time)
