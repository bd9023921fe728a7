"""Tribe for Python: jobs, steps, a cache, circuit breakers and metrics, for blocking code and for asyncio.

The variables TRIBE_URL, TRIBE_TOKEN and TRIBE_CA_FILE say where the nodes are. Importing this package starts nothing.
Each call that waits has a twin for asyncio, whose name begins with `a`.

The cache, breakers and metrics never raise because of Tribe. `enqueue` raises unless the job is stored.
"""
from . import step, track
from ._background import flush
from ._breakers import Breaker, breaker
from ._cache import (
    adelete,
    aget,
    aget_many,
    ainvalidate,
    aset,
    delete,
    get,
    get_many,
    invalidate,
    set,
)
from ._cached import CachedFunction, cached
from ._channels import agrant, apublish, arevoke_grants, grant, publish, revoke_grants
from ._errors import (
    BreakerOpen,
    Discard,
    ResultDropped,
    Retry,
    StepFailed,
    TribeError,
    Unavailable,
)
from ._failures import FailedResponse
from ._job_edits import aedit_job, edit_job
from ._job_options import Options
from ._job_requests import (
    acancel_job,
    acancel_jobs,
    aget_job,
    aget_job_log,
    alist_jobs,
    anotify,
    anotify_tagged,
    aretry_job,
    aschedule,
    aunschedule,
    cancel_job,
    cancel_jobs,
    get_job,
    get_job_log,
    list_jobs,
    notify,
    notify_tagged,
    retry_job,
    schedule,
    unschedule,
)
from ._jobs import Job, Prepared, aenqueue, aenqueue_many, enqueue, enqueue_many, job
from ._limits import aget_limit, aset_limit, get_limit, set_limit
from ._log_handler import JobLogHandler
from ._remote_jobs import remote_job
from ._runs import LogFilter, Run, around_job, current_job
from ._settings import configure
from ._worker_hooks import on_worker_start, on_worker_stop

__version__ = "0.13.0"

__all__ = [
    "Breaker", "BreakerOpen", "CachedFunction", "Discard", "FailedResponse", "Job", "JobLogHandler", "LogFilter",
    "Options", "Prepared", "ResultDropped", "Retry", "Run", "StepFailed", "TribeError", "Unavailable", "acancel_job",
    "acancel_jobs", "adelete", "aedit_job", "aenqueue", "aenqueue_many", "aget", "aget_job", "aget_job_log",
    "aget_limit", "aget_many", "agrant", "ainvalidate", "alist_jobs", "anotify", "anotify_tagged", "apublish",
    "aretry_job", "arevoke_grants", "around_job", "aschedule", "aset", "aset_limit", "aunschedule", "breaker", "cached",
    "cancel_job", "cancel_jobs", "configure", "current_job", "delete", "edit_job", "enqueue", "enqueue_many", "flush",
    "get", "get_job", "get_job_log", "get_limit", "get_many", "grant", "invalidate", "job", "list_jobs", "notify",
    "notify_tagged", "on_worker_start", "on_worker_stop", "publish", "remote_job", "retry_job", "revoke_grants",
    "schedule", "set", "set_limit", "step", "track", "unschedule",
]
