"""Finds, cancels, retries, notifies and schedules jobs."""
from collections.abc import AsyncIterator, Iterator, Mapping
from datetime import datetime
from typing import Any, Literal, TypedDict, Unpack

from ._connection import insist
from ._errors import TribeError, Unavailable
from ._io import ASYNC, BLOCKING, IO, both, finish
from ._jobs import Prepared, payload_of
from ._key_templates import refuse_addresses
from ._results import guard_result
from ._text import is_name, segment
from ._time import Span, seconds_of, span_text, time_text
from ._values import encode

LIST_PAGE_JOBS = 200
FAMILY_CANCEL_SECONDS = 240
"""How long a node may take to cancel a family."""
FAMILY_REPEAT_SECONDS = 15
"""How long that request is repeated: enough for a new leader to take over."""

_DUE_STATES = ("ready", "held")
_TIME_FILTERS = {"ended_after": "endedAfter", "ended_before": "endedBefore"}


class JobFilter(TypedDict, total=False):
    """A job has to match every member that is not None."""

    queue: str | None
    type: str | None
    state: str | None
    tag: str | None
    sequence: str | None
    """With `queue`: the unfinished jobs of this sequence in their order, and a dead one that blocks it."""
    key: str | None
    """With `queue`, and no `sequence`: the jobs with this limit key, running ones first."""
    parent: str | None
    """The id of a job. Its direct children match, and its follow-ups do not."""
    ended_after: datetime | None
    """The jobs that ended at or after this time, which needs a time zone."""
    ended_before: datetime | None
    """The jobs that ended before this time."""


async def _get_job(io: IO, id: str, *, wait: Span = 0) -> dict[str, Any] | None:
    """The job as the node describes it, or None. `wait`: for up to a minute, until the job has ended.

        job = tribe.get_job(id, wait="30s")

    If its result could not be kept, reading `job["result"]` raises `ResultDropped`.
    """
    seconds = max(seconds_of(wait), 0)
    job = await _ask_about_job(io, "GET", id, f"?wait={span_text(seconds)}" if seconds else "", wait=seconds)
    return job and _decode_job(job)


async def _get_job_log(io: IO, id: str, *, start: int = 0) -> dict[str, Any] | None:
    """The job's `lines`, oldest first, with `next`, `dropped` and its `state`. None: there is no such job.

        for line in tribe.get_job_log(id)["lines"]:
            print(line["time"], line["level"], line["text"])

    For only the new lines, pass the last `next` as `start`.
    """
    return await _ask_about_job(io, "GET", id, f"/log?from={start:d}")


def list_jobs(**filter: Unpack[JobFilter]) -> Iterator[dict[str, Any]]:
    """Yields the matching jobs with their payloads, results and last errors, and fetches them page by page.

        for job in tribe.list_jobs(queue="mail", state="dead"):
            print(job["id"], job["lastError"])

    It raises `Unavailable` if a part of the job store does not answer, so a loop that ends has seen the whole list.
    """
    pages = _whole_job_pages(filter)
    while pages.has_more:
        yield from _listed_jobs(finish(pages.fetch_next(BLOCKING)), pages)


async def alist_jobs(**filter: Unpack[JobFilter]) -> AsyncIterator[dict[str, Any]]:
    """Like `list_jobs`, for `async for`."""
    pages = _whole_job_pages(filter)
    while pages.has_more:
        for job in _listed_jobs(await pages.fetch_next(ASYNC), pages):
            yield job


class Pages:
    """Follows the cursor of a list, or of a request that works in steps. A page may be empty before the end."""

    def __init__(self, path: str, query: Mapping[str, object]) -> None:
        self._path = path
        self._query = dict(query)
        self._seen_ids: set[str] | None = set() if query.get("state") else None
        """A list by state is in the order of a time that changes, so a job that is retried can join its end again."""
        self.has_more = True
        self.is_partial = False
        """A partition has not answered for one of the pages."""

    async def ask_for_next(self, io: IO, method: str, content: object = None) -> dict[str, Any]:
        query = "&".join(f"{name}={segment(str(value))}" for name, value in self._query.items() if value is not None)
        page = await insist(io, method, f"{self._path}?{query}", content)
        self._query["cursor"] = page.get("next")
        self.has_more = page.get("next") is not None
        self.is_partial |= bool(page.get("missing"))
        return page

    async def fetch_next(self, io: IO) -> list[dict[str, Any]]:
        page = await self.ask_for_next(io, "GET")
        if self._seen_ids is None:
            return list(page["items"])

        unseen = {item["id"]: item for item in page["items"] if item["id"] not in self._seen_ids}
        self._seen_ids.update(unseen)
        return list(unseen.values())

    async def fetch_all(self, io: IO) -> list[dict[str, Any]]:
        items = []
        while self.has_more:
            items += await self.fetch_next(io)
        return items


def _whole_job_pages(filter: Mapping[str, Any]) -> Pages:
    # A filter that was ignored would list jobs that the caller may go on to cancel.
    for name in filter.keys() - JobFilter.__annotations__.keys():
        raise TypeError(f"'{name}' is not a filter; there are {', '.join(JobFilter.__annotations__)}")
    query = dict(filter)
    for name, parameter in _TIME_FILTERS.items():
        if (time := query.pop(name, None)) is not None:
            query[parameter] = time_text(time)
    return Pages("/v1/jobs", {**query, "with": "lastError,payload,result", "limit": LIST_PAGE_JOBS})


def _listed_jobs(jobs: list[dict[str, Any]], pages: Pages) -> list[dict[str, Any]]:
    if pages.is_partial:
        raise Unavailable("The list would miss some jobs, because their partition does not answer", 503, "no_quorum")
    return [_decode_job(job) for job in jobs]


def _decode_job(job: dict[str, Any]) -> dict[str, Any]:
    return guard_result(job | {"payload": payload_of(job)})


async def _cancel_job(io: IO, id: str, *, children: bool = True, force: bool = False) -> bool:
    """Cancels a job and its unfinished descendants. False: they have all ended already, or the job is unknown.

        tribe.cancel_job(id)

    If it raises, repeat it. `children=False` lets the descendants run. A dead job that blocks its sequence can be
    cancelled too.

    The next job of its sequence, schedule or debounce key waits until the cancelled handler has stopped. `force` lets
    that job start at once, also if this one is already cancelled.
    """
    parameters = ([] if children else ["children=false"]) + (["force=true"] if force else [])
    query = f"?{'&'.join(parameters)}" if parameters else ""
    if children and await _has_children(io, id):
        return await _cancel_family(io, id, query)
    return await _ask_about_job(io, "POST", id, f"/cancel{query}", {}) is not None


async def _has_children(io: IO, id: str) -> bool:
    return "children" in (await _ask_about_job(io, "GET", id, "") or {})


async def _cancel_family(io: IO, id: str, query: str = "") -> bool:
    """Only a job with children gets this time limit, or a silent node would hold up every call for minutes."""
    path = f"/v1/jobs/{segment(id)}/cancel{query}"
    try:
        await insist(io, "POST", path, {}, seconds=FAMILY_REPEAT_SECONDS, wait=FAMILY_CANCEL_SECONDS)
    except TribeError as error:
        if error.status in (404, 409):
            return False
        raise
    return True


async def _cancel_jobs(io: IO, *, tag: str, queue: str | None = None, children: bool = True) -> int:
    """Does `cancel_job` for each job with a tag, and returns the number of those that were unfinished.

        tribe.cancel_jobs(tag=f"booking:{booking.id}")

    If some queues cannot be searched, it cancels the jobs of the others, and then raises `Unavailable`.
    """
    if not is_name(tag):
        raise ValueError(f"{tag!r} is not a tag")
    refuse_addresses("cancel_jobs", [tag])
    steps = Pages("/v1/jobs/cancel", {"tag": tag, "queue": queue, "children": None if children else "false"})
    count: int = 0
    while steps.has_more:
        step = await steps.ask_for_next(io, "POST", {})
        count += step["jobs"]
        # The node has not got through the descendants of these jobs in the time of one step.
        for id in step["parents"]:
            await _cancel_family(io, id)

    _check_all_searched(steps, tag)
    return count


def _check_all_searched(steps: Pages, tag: str) -> None:
    if steps.is_partial:
        raise Unavailable(f"Some queues could not be searched for the tag '{tag}'", 503, "no_quorum")


async def _retry_job(
    io: IO, id: str, *, from_step: str | None = None, completed: bool = False, force: bool = False,
    safe: bool | None = None,
) -> bool:
    """Runs a job now that is dead, cancelled or delayed. False: it is running, is unknown, or was spared.

        tribe.retry_job(id)

    It spares a job that has completed, is in a wait, whose key a newer job has taken, or whose sequence has gone on.
    `force` runs those too, and ends a wait as if its time were up. Nothing lets a job pass others of its sequence. A
    retry removes the deadline of `expires_in`, also from a job that is due.

    `completed` also runs a job that has completed, and spares the others. Such a job only replays its saved steps,
    unless you give `from_step`, which runs that step and all later ones again.
    """
    if safe and force:
        raise ValueError("safe is the opposite of force; leave out safe")
    force = force or safe is False

    job = await _ask_about_job(io, "GET", id, "")
    if job is None or job["state"] == "leased" or "behind" in job:
        return False
    if from_step is not None and job["state"] == "completed" and not (force or completed):
        return False

    # Without the condition, a request that is sent again would also end the job's next wait.
    condition = _condition_of(job)
    content = {"if": condition} if from_step is None else {"if": condition, "from": from_step}
    query = "?force=true" if force else "?completed=true" if completed else ""
    try:
        await insist(io, "POST", f"/v1/jobs/{segment(id)}/retry{query}", content)
    except TribeError as error:
        if error.status not in (404, 409):
            raise
        if error.status == 404 or error.code == "job_spared":
            return False
        # A conflict may come from this call's own first try, whose answer was lost.
        return await _has_gone_ahead(io, id, None if from_step is None else condition)
    return True


def _condition_of(job: Mapping[str, Any]) -> dict[str, Any]:
    since = job.get("runAt") or job.get("readyAt") or job.get("finishedAt")
    return {"state": job["state"]} | ({"at": since} if since else {})


async def _has_gone_ahead(io: IO, id: str, before_rerun: Mapping[str, Any] | None) -> bool:
    """After a conflict. False: the job was cancelled, as expired or replaced, may yet expire, or was not rerun."""
    job = await _ask_about_job(io, "GET", id, "")
    if job is None or _condition_of(job) == before_rerun:
        return False
    return job["state"] != "cancelled" and not (job["state"] in _DUE_STATES and "startBy" in job)


async def _notify(io: IO, id: str, name: str, data: Any = None) -> bool:
    """Ends a job's wait for this name. False: it came too late, or there is no such job.

        tribe.notify(id, "paid", {"total": 40})

    A job that is not waiting yet keeps the notification, and the first one stands.
    """
    refuse_addresses("notify", [name])
    step = await _ask_about_job(io, "POST", id, "/notify", {"name": name, "result": encode(data, is_exact=False)})
    return step is not None and step["state"] == "notified"


async def _notify_tagged(io: IO, tag: str, name: str, data: Any = None, *, queue: str | None = None) -> bool:
    """Like `notify`, for all jobs with a tag. If some of them are unfinished, only those decide the answer.

        tribe.notify_tagged(f"order:{order.id}", "paid")

    If some queues cannot be searched, it notifies the jobs of the others, and then raises `Unavailable`.
    """
    if not is_name(tag):
        raise ValueError(f"{tag!r} is not a tag")
    refuse_addresses("notify_tagged", [tag, name])
    content = {"name": name, "result": encode(data, is_exact=False)}
    steps = Pages("/v1/jobs/notify", {"tag": tag, "queue": queue})
    answers = []
    while steps.has_more:
        answers.append(await steps.ask_for_next(io, "POST", content))

    _check_all_searched(steps, tag)
    # A job that ended long ago may have had the same tag and the same notification.
    deciding = "notified" if any(each["unfinished"] for each in answers) else "notifiedFinished"
    return any(each[deciding] for each in answers)


async def _schedule(
    io: IO, id: str, cron: str, job: Prepared, *, time_zone: str | None = None,
    misfire: Literal["fire_once", "skip"] | None = None, overlap: bool | None = None,
    also_in_other_queues: bool = False,
) -> list[datetime]:
    """Has Tribe enqueue a prepared job at each tick of `cron`, and returns the next five ticks.

        tribe.schedule(f"report-{shop.id}", "0 3 * * *", report.prepare(shop.id))

    Calling it again with the same `id` replaces the schedule and loses no tick. `time_zone` is a name such as
    "Europe/Brussels"; the default is UTC. `misfire` says whether ticks that were missed get one job, or none.
    The jobs run one at a time, unless `overlap` is true, which is the default for a job with a `limit`.

    It raises a `TribeError` with status 409 if another queue has a schedule with this id and job type, because both
    would fire. `also_in_other_queues` permits that.
    """
    if not isinstance(job, Prepared):
        raise TypeError("schedule takes a prepared job, such as report.prepare()")
    refuse_addresses("schedule", [id])
    content = schedule_content(cron, job, time_zone, overlap)
    if misfire is not None:
        content["misfire"] = misfire
    answer = await insist(io, "PUT", schedule_path(id, job.queue, also_in_other_queues), content)
    return [datetime.fromisoformat(tick) for tick in answer["next"]]


def schedule_content(cron: str, job: Prepared, time_zone: str | None, overlap: bool | None) -> dict[str, Any]:
    """A schedule as a node takes it. It has no member `paused`, so an operator's pause stays."""
    if job.idempotency_key:
        raise ValueError("A scheduled job cannot have an idempotency_key")
    body = job.body()
    body.pop("queue", None)

    content: dict[str, Any] = {"cron": cron, "job": body}
    if overlap is not None:
        content["overlap"] = bool(overlap)
    if time_zone is not None:
        content["timeZone"] = str(time_zone)
    return content


async def _unschedule(io: IO, id: str, *, queue: str = "default") -> bool:
    """Deletes a schedule. False: there was none.

        tribe.unschedule(f"report-{shop.id}")
    """
    return await ask_if_there(io, "DELETE", schedule_path(id, queue)) is not None


def schedule_path(id: str, queue: str, also_in_other_queues: bool = False) -> str:
    if not is_name(id):
        raise ValueError(f"{id!r} is no id for a schedule: it needs 1 to 512 bytes without control characters")
    query = "?alsoInOtherQueues=true" if also_in_other_queues else ""
    return f"/v1/queues/{segment(queue)}/schedules/{segment(id)}{query}"


async def _ask_about_job(
    io: IO, method: str, id: str, rest: str, content: object = None, wait: float = 0,
) -> dict[str, Any] | None:
    # Without an id, the path would name the list of all jobs.
    return await ask_if_there(io, method, f"/v1/jobs/{segment(id)}{rest}", content, wait) if id else None


async def ask_if_there(
    io: IO, method: str, path: str, content: object = None, wait: float = 0,
) -> dict[str, Any] | None:
    """None: it is unknown, or not in a state for this."""
    try:
        return await insist(io, method, path, content, wait=wait)
    except TribeError as error:
        if error.status in (404, 409):
            return None
        raise


get_job, aget_job = both(_get_job)
get_job_log, aget_job_log = both(_get_job_log)
cancel_job, acancel_job = both(_cancel_job)
cancel_jobs, acancel_jobs = both(_cancel_jobs)
retry_job, aretry_job = both(_retry_job)
notify, anotify = both(_notify)
notify_tagged, anotify_tagged = both(_notify_tagged)
schedule, aschedule = both(_schedule)
unschedule, aunschedule = both(_unschedule)
