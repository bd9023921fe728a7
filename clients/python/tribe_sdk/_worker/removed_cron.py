"""Keeps a worker from running the ticks of a schedule whose job has no `cron=` in this worker's code.

Either `cron=` was removed, or a newer release has added it. Workers that have it store the schedule each minute, so the
schedule's `storedAt` tells whether one of them is still there to take the tick.
"""
from collections.abc import Mapping
from datetime import datetime, timedelta
from typing import Any

from .._connection import insist
from .._errors import TribeError
from .._io import ASYNC
from .._job_requests import ask_if_there, schedule_path
from .._jobs import SCHEDULE_PREFIX
from .._log import log, warn_once
from .._runs import Ending
from .._text import segment
from .schedules import delete_command, is_kept_up

_RELEASE: Ending = {"outcome": "release", "retryIn": "5s"}


def is_tick_of_cron(job: Mapping[str, Any]) -> bool:
    """A job from `tribe schedules run` is no tick: an operator has asked for it."""
    tags = job.get("tags", ())
    return f"schedule:{SCHEDULE_PREFIX}{job['type']}" in tags and any(tag.startswith("tick:") for tag in tags)


async def maybe_refuse_tick(job: Mapping[str, Any], lease_seconds: float) -> Ending | None:
    """Returns the ending to report, or None if the tick is to run. A cancelled tick is reported too, as any job is."""
    try:
        return await _judge_tick(job, lease_seconds)
    except TribeError as error:
        warn_once(f"a tick of '{job['type']}', which has no cron=, is put off: {error}", f"tick {error.code}")
        return _RELEASE


async def _judge_tick(job: Mapping[str, Any], lease_seconds: float) -> Ending | None:
    id = SCHEDULE_PREFIX + job["type"]
    job_path = f"/v1/jobs/{segment(job['id'])}"
    # A job that has saved steps must not be left half done.
    if (await insist(ASYNC, "GET", f"{job_path}/steps"))["steps"]:
        return None

    schedule = await ask_if_there(ASYNC, "GET", schedule_path(id, job["queue"]))
    if schedule is None:
        await ask_if_there(ASYNC, "POST", f"{job_path}/cancel", {})
        log.info("job %s (%s) is cancelled: it has no cron=, and its schedule is deleted", job["id"], job["type"])
        return _RELEASE

    advice = f"to delete the schedule, run: {delete_command(id, job['queue'])}"
    if "storedAt" not in schedule:  # It was last stored before the cluster's upgrade was finished.
        warn_once(f"the job '{job['type']}' has no cron=, but its ticks still run; {advice}")
        return None

    # The lease tells the node's time, so this machine's clock cannot cancel a tick.
    if is_kept_up(schedule, datetime.fromisoformat(job["expiresAt"]) - timedelta(seconds=lease_seconds)):
        warn_once(f"the job '{job['type']}' has no cron= here, so its ticks are left to other workers")
        return _RELEASE

    # No handler runs, so the next tick has nothing to wait for.
    await ask_if_there(ASYNC, "POST", f"{job_path}/cancel?force=true", {})
    log.warning("job %s (%s) is cancelled, because it has no cron= any more; %s", job["id"], job["type"], advice)
    return _RELEASE
