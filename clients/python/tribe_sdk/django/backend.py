"""A backend for django.tasks, which Django has from version 6.

A task is a job whose type is the task's module path. A worker runs only the tasks that it has imported, and never
imports a path that a job names.
"""
# Task and TaskResult take type arguments only in django-stubs, so annotations must not be evaluated.
from __future__ import annotations

import inspect
import math
import os
import socket
from collections.abc import Mapping
from datetime import UTC, datetime
from typing import Any

from asgiref.sync import sync_to_async
from django.core.exceptions import ImproperlyConfigured
from django.db import connections
from django.dispatch import Signal
from django.tasks import Task, TaskContext, TaskResult, signals
from django.tasks.backends.base import BaseTaskBackend
from django.tasks.exceptions import InvalidTask, TaskResultDoesNotExist
from django.utils.json import normalize_json
from django.utils.module_loading import autodiscover_modules

from .._errors import WorkerLost
from .._failures import describe, returned_failure
from .._hints import signature_of
from .._io import ASYNC, BLOCKING, IO, P, T, finish
from .._job_options import EnqueueOptions, check_options
from .._job_requests import get_job
from .._jobs import Prepared, further_queues, job, registry
from .._option_templates import find_templates
from .._runs import Run, current_job
from .._values import encode
from .._worker_hooks import lost_run_hooks
from ._results import result_of
from ._task_class import TribeTask, bind_call, declared_options, options_for_call
from ._task_keys import find_job, new_task_key
from ._transactions import add_on_commit, alias_awaiting_commit

__all__ = ["Backend", "WorkerLost"]

_OPTION_NAMES = ("max_attempts", "backoff", "timeout", "tags", "limit", "wait_for_commit")
_PRIORITY_DEFAULT = 5
_LOST_TASK_SECONDS = 4
"""How long the supervisor may take to report the attempt."""

_declared_tasks: dict[str, Task[..., Any]] = {}
"""By module path."""


class Backend(BaseTaskBackend):
    """Inside `atomic()`, a task is part of the transaction. Elsewhere it is stored at once.

    `OPTIONS` may have `max_attempts`, `backoff`, `timeout`, `tags` and `limit`, as for `@job`. By default, a task has
    one attempt. With `"wait_for_commit": False`, it starts at once inside a transaction too. `@task` takes the same
    options, and `unique`, `sequence`, `expires_in`, `cron`, `time_zone` and `also_in_other_queues`.
    """

    task_class = TribeTask
    supports_async_task = True
    supports_defer = True
    supports_get_result = True
    supports_priority = True

    def __init__(self, alias: str, params: dict[str, Any]) -> None:
        super().__init__(alias, params)
        try:
            _check_backend_options(self.options)
        except (TypeError, ValueError) as error:
            raise ImproperlyConfigured(f"The OPTIONS of the task backend '{alias}': {error}") from None

    def validate_task(self, task: Task[..., Any]) -> None:
        """Also registers the task for workers: Django tells a backend of a new task in no other way."""
        super().validate_task(task)
        # `using` can send a task to any of them.
        further_queues.update(self.queues)
        known = _declared_tasks.get(task.module_path)
        if known is None or known.func is not task.func:
            try:
                self._declare_job(task)
            except (TypeError, ValueError) as error:
                raise InvalidTask(f"The task '{task.module_path}': {error}") from None

    def enqueue(self, task: Task[P, T], args: list[Any], kwargs: dict[str, Any]) -> TaskResult[P, T]:
        """Outside a transaction, it raises `tribe_sdk.Unavailable` if the task may not be stored."""
        self.validate_task(task)
        run_at = task.run_after.astimezone(UTC) if task.run_after else None
        payload: Any = normalize_json({
            "args": args,
            "kwargs": kwargs,
            "backend": self.alias,
            "priority": task.priority,
            "run_after": run_at.isoformat() if run_at else None,
        })
        options = self._job_options_for(task, args, kwargs) | {"run_at": run_at}
        alias = alias_awaiting_commit() if self._option_of(task, "wait_for_commit", True) else None
        if alias is None:
            id = Prepared(task.module_path, encode(payload, is_exact=False), options).enqueue_now()
        else:
            id = new_task_key(alias)
            payload["id"] = id
            options["idempotency_key"] = id
            add_on_commit(Prepared(task.module_path, encode(payload, is_exact=False), options), alias)

        result = result_of(task, {"id": id, "queue": task.queue_name, "payload": payload, "enqueuedAt": _now()})
        signals.task_enqueued.send(type(self), task_result=result)
        return result

    def get_result(self, result_id: str) -> TaskResult[..., Any]:
        """Takes a task's id or its job's. A result exists for as long as its queue keeps the job."""
        found = find_job(str(result_id))
        if found and found["type"] not in _declared_tasks:
            autodiscover_modules("tasks", "jobs")
        if not found or found["type"] not in _declared_tasks:
            raise TaskResultDoesNotExist(result_id)
        return result_of(_declared_tasks[found["type"]], found)

    def _option_of(self, task: Task[..., Any], name: str, default: object = None) -> Any:
        return declared_options(task).get(name, self.options.get(name, default))

    def _job_options_for(self, task: Task[..., Any], args: list[Any], kwargs: dict[str, Any]) -> dict[str, Any]:
        options = {"max_attempts": 1, **self.options, **options_for_call(task, args, kwargs)}
        for name in ("timeout", "wait_for_commit"):
            options.pop(name, None)
        return options | {"queue": task.queue_name, "priority": _priority_of(task)}

    def _declare_job(self, task: Task[..., Any]) -> None:
        # The job of a schedule has no payload.
        def run_blocking(payload: Any = None, /) -> Any:
            return finish(self._run_task(BLOCKING, task, payload))

        async def run_async(payload: Any = None, /) -> Any:
            return await self._run_task(ASYNC, task, payload)

        _check_values(declared_options(task))
        find_templates(declared_options(task), signature_of(task.func).parameters)
        options: dict[str, Any] = {"queue": task.queue_name}
        if (cron := getattr(task, "cron", None)) is not None:
            _check_takes_no_arguments(task)
            options = self._job_options_for(task, [], {})

        declare = job(
            name=task.module_path, timeout=self._option_of(task, "timeout"), keep_result=True, cron=cron,
            time_zone=getattr(task, "time_zone", None),
            also_in_other_queues=getattr(task, "also_in_other_queues", False), **options)
        if task.module_path in _declared_tasks:  # Its module was loaded again.
            registry.pop(task.module_path, None)
        declare(run_async if inspect.iscoroutinefunction(task.func) else run_blocking)
        _declared_tasks[task.module_path] = task

    async def _run_task(self, io: IO, task: Task[..., Any], payload: Any) -> Any:
        """Sends `task_started` for each run, and `task_finished` once the task has succeeded or failed for good."""
        run = current_job()
        # A node knows a worker by the id of its supervisor.
        attempt = {"outcome": "running", "startedAt": _now(), "worker": f"{socket.gethostname()}-{os.getppid()}"}
        running = {**run.leased, "payload": payload, "state": "leased", "attempts": [attempt]}
        started = result_of(task, running)
        await self._send_signal(io, signals.task_started, started)

        try:
            context = [TaskContext(task_result=started)] if task.takes_context else []
            returned = await io.call(task.func, *context, *started.args, **started.kwargs)
            if failure := returned_failure(returned):
                raise failure
            value = normalize_json(returned)
        except BaseException as error:
            run.fail(error)
            if _has_failed_for_good(run):
                failed = attempt | {"error": describe(run.error or error)}
                dead = running | {"state": "dead", "finishedAt": _now(), "attempts": [failed]}
                await self._send_signal(io, signals.task_finished, result_of(task, dead))
            raise

        if not run.ending:
            completed = running | {"state": "completed", "finishedAt": _now(), "result": value}
            await self._send_signal(io, signals.task_finished, result_of(task, completed))
        return value

    async def _send_signal(self, io: IO, signal: Signal, result: TaskResult[..., Any]) -> None:
        """Django logs a receiver's exception, which must not change how the task ends."""
        send = sync_to_async(signal.send_robust) if io is ASYNC else signal.send_robust
        await io.call(send, type(self), task_result=result)


def _finish_lost_task(lost: Mapping[str, Any]) -> None:
    """Sends `task_finished` for a process that has died. Only a node knows if a saved step has renewed the attempts."""
    task = _declared_tasks.get(lost["type"])
    if task is None or lost["attempt"] < lost["maxAttempts"]:
        return
    found = get_job(lost["id"], wait=_LOST_TASK_SECONDS)
    if found and found["state"] == "dead":
        try:
            signals.task_finished.send_robust(type(task.get_backend()), task_result=result_of(task, found))
        finally:
            connections.close_all()  # This thread ends now.


lost_run_hooks.append(_finish_lost_task)


def _check_takes_no_arguments(task: Task[..., Any]) -> None:
    try:
        bind_call(task, [], {})
    except TypeError as error:
        raise TypeError(f"it has cron=, so each parameter needs a default ({error})") from None


def _check_backend_options(options: Mapping[str, Any]) -> None:
    for name in options:
        if name not in _OPTION_NAMES:
            raise TypeError(f"'{name}' is not an option here; there are {', '.join(_OPTION_NAMES)}")
    _check_values(options)
    try:
        find_templates(options, ())
    except ValueError:
        raise ValueError(
            "braces in a key or tag are not filled in here, so all tasks would share it. Give it to @task") from None


def _check_values(options: Mapping[str, Any]) -> None:
    if not isinstance(options.get("wait_for_commit", True), bool):
        raise TypeError("wait_for_commit: expected True or False")
    check_options({name: value for name, value in options.items() if name != "wait_for_commit"}, EnqueueOptions)


def _priority_of(task: Task[..., Any]) -> int:
    """Maps Django's -100 to 100 onto a node's 0 to 9. Only 0 becomes the default, so 1 goes before it and -1 after."""
    if task.priority > 0:
        return _PRIORITY_DEFAULT + math.ceil(task.priority / 25)
    return _PRIORITY_DEFAULT + math.floor(task.priority / 20)


def _has_failed_for_good(run: Run) -> bool:
    """A run also ends with an exception when it begins to wait between steps."""
    if not run.ending or run.ending["outcome"] != "fail":
        return False
    return run.ending.get("retry") is False or run.counted_attempt >= run.max_attempts


def _now() -> str:
    return datetime.now(UTC).isoformat()
