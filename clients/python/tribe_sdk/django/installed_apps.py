"""Imports every app's `tasks` and `jobs` in each runner of `tribe_worker`, and treats runs like requests.

Only a worker has these hooks. In a test, they would close the connection that holds the test's transaction.
"""
import contextlib
import json
import os
import sys
from collections.abc import AsyncIterator, Iterator

import django
from asgiref.sync import ThreadSensitiveContext, sync_to_async
from django.apps import apps
from django.core.cache import BaseCache, caches
from django.db import close_old_connections, connections, reset_queries
from django.utils.module_loading import autodiscover_modules

from .._runs import Run, around_job
from .._worker_hooks import start_cleanups
from .management.commands.tribe_worker import SYS_PATH_VARIABLE

_idle_caches: list[dict[str, BaseCache]] = []
"""The backends of runs that have ended, by alias. Not every backend can serve two runs at once."""


@around_job
def _renew_connections(run: Run) -> Iterator[None]:
    """Treats a run as Django treats a request: a connection that is broken, or past CONN_MAX_AGE, is closed."""
    reset_queries()
    close_old_connections()
    try:
        yield
    finally:
        close_old_connections()


@around_job
def _reuse_caches(run: Run) -> Iterator[None]:
    """Django makes new backends for each context, and each `RedisCache` would open a connection of its own."""
    try:
        backends = _idle_caches.pop()
    except IndexError:
        backends = _create_caches()
    for alias, backend in backends.items():
        caches[alias] = backend
    try:
        yield
    finally:
        caches.close_all()
        _idle_caches.append(backends)


def _create_caches() -> dict[str, BaseCache]:
    backends = {}
    for alias in caches:
        # A backend that cannot be made fails only the jobs that use it.
        with contextlib.suppress(Exception):
            backends[alias] = caches[alias]
    return backends


@around_job
async def _give_own_thread(run: Run) -> AsyncIterator[None]:
    """The async ORM works on a thread. Without a context of its own, every job would wait for the same one."""
    async with ThreadSensitiveContext():
        try:
            yield
        finally:
            # The thread ends with the run, so its connections cannot be used again.
            await sync_to_async(connections.close_all)()


# No run may ever use the threads of the start hooks, whose connections would then stay out of Django's pool.
start_cleanups.extend([connections.close_all, sync_to_async(connections.close_all)])

if SYS_PATH_VARIABLE in os.environ:
    sys.path[:] = json.loads(os.environ.pop(SYS_PATH_VARIABLE))
if not apps.ready:
    django.setup()
autodiscover_modules("tasks", "jobs")
