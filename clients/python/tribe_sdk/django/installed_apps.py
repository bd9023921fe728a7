"""Sets Django up in each runner of `manage.py tribe_worker`, and imports every app's `tasks` and `jobs`.

Only a worker has these hooks. In a test, they would close the connection that holds the test's transaction.
"""
import json
import os
import sys
from collections.abc import AsyncIterator, Iterator

import django
from asgiref.sync import ThreadSensitiveContext, sync_to_async
from django.db import close_old_connections, connections, reset_queries
from django.utils.module_loading import autodiscover_modules

from .._runs import Run, around_job
from .management.commands.tribe_worker import SYS_PATH_VARIABLE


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
async def _give_own_thread(run: Run) -> AsyncIterator[None]:
    """The async ORM works on a thread. Without a context of its own, every job would wait for the same one."""
    async with ThreadSensitiveContext():
        try:
            yield
        finally:
            # The thread ends with the run, so its connections cannot be used again.
            await sync_to_async(connections.close_all)()


if SYS_PATH_VARIABLE in os.environ:
    sys.path[:] = json.loads(os.environ.pop(SYS_PATH_VARIABLE))
django.setup()
autodiscover_modules("tasks", "jobs")
