"""Helps to test an application. Nothing here imitates a queue.

`capture` and `run` need no node. For a queue's rules, such as `unique` and retries, `drain` uses `tribe dev`.
"""
import asyncio
import contextlib
import contextvars
import dataclasses
import itertools
import json
from collections.abc import Callable, Iterator, Mapping
from datetime import UTC, datetime
from typing import Any

from ._connection import insist
from ._errors import BreakerOpen, TribeError
from ._io import ASYNC, BLOCKING, IO, both, finish
from ._job_requests import Pages, ask_if_there
from ._jobs import Prepared, captures, registry
from ._outbox.calls import Call, Captured
from ._outbox.table import outboxes
from ._remote_jobs import remote_types
from ._runs import LEASE_TYPES_MAX, Ending, Run
from ._text import to_json
from ._values import encode

__all__ = ["Call", "Captured", "Drained", "Rehearsed", "adrain", "arun", "capture", "drain", "run"]

_DRAIN_RUNS_MAX = 10_000
_LEASE_QUEUES_MAX = 100
_LEASE_OFFERS = {"accepts": ["log"], "resultMax": 1 << 20}

_job_numbers = itertools.count(1)


@contextlib.contextmanager
def capture() -> Iterator[Captured]:
    """Yields a list that gets every job which any thread enqueues meanwhile. None of them reaches a node.

        with testing.capture() as jobs:
            sign_up("ada")
        assert jobs == [welcome.prepare("ada")]

    Its `calls` gets the calls that follow a transaction, such as `Call("cancel", "reminder:7", queue="default")`.
    """
    jobs = Captured()
    captures.append(jobs)
    try:
        yield jobs
    finally:
        captures[:] = [each for each in captures if each is not jobs]


class Rehearsed(list[str]):
    """The names of a job's steps and waits. It equals a plain list of them."""

    result: Any = None
    """The handler's return value, with or without `keep_result`."""
    log: list[dict[str, Any]]
    """The lines that the job has logged, each with `time`, `level` and `text`, and maybe `fields`, `step` and `cut`."""


async def _run(
    io: IO, job: Prepared, events: Mapping[str, Any] | None = None, *,
    on_progress: Callable[[Any], object] = lambda value: None,
) -> Rehearsed:
    """Runs a prepared job and its children to their end, and returns the names of the job's steps and waits.

        ran = testing.run(booking.prepare(order), events={"cancelled": None})
        assert ran == ["charge", "cancelled", "refund"] and ran.result == "refunded"

    The handler starts again after each step, which shows code that cannot be replayed. `events` has the data of the
    notifications, by name; all other waits run out at once. Each job has one attempt, and its failure is raised.
    `on_progress` gets each value that a handler reports, as a node would keep it.
    """
    if not isinstance(job, Prepared):
        raise TypeError("run takes a prepared job, such as booking.prepare(order)")
    with contextlib.closing(asyncio.Runner()) as loop:
        return await _Rehearsal(job.body(), events or {}, on_progress).run_to_end(io, loop)


class _Rehearsal:
    """One job, whose steps are kept in a list."""

    def __init__(
        self, body: Mapping[str, Any], events: Mapping[str, Any], on_progress: Callable[[Any], object],
    ) -> None:
        if body["type"] not in registry:
            raise LookupError(f"No job '{body['type']}' is declared; import its module")
        self._leased = {
            "id": f"{next(_job_numbers):016x}", "queue": "default", **body, "attempt": 1, "maxAttempts": 1,
            "enqueuedAt": datetime.now(UTC).isoformat(), **_LEASE_OFFERS,
        }
        self.on_progress = on_progress
        self.log: list[dict[str, Any]] = []
        self._events = events
        self._steps: list[dict[str, Any]] = []
        self._new_children: list[dict[str, Any]] = []
        self._child_count = 0

    async def run_to_end(self, io: IO, loop: asyncio.Runner) -> Rehearsed:
        while True:
            one = _RehearsedRun(_copy_of(self._leased), self)
            ending = await _perform(io, loop, one)
            if one.error is not None:
                raise one.error
            if "retryIn" in ending:
                raise BreakerOpen(f"The job '{one.type}' would wait for a breaker", 503, "breaker_open")

            while self._new_children:
                child = _Rehearsal({**self._new_children.pop(0), "queue": one.queue}, self._events, self.on_progress)
                await child.run_to_end(io, loop)
            if ending["outcome"] == "complete":
                rehearsed = Rehearsed(step["name"] for step in self._steps)
                rehearsed.result = one.returned
                rehearsed.log = self.log
                return rehearsed

    def answer(self, route: str, content: Mapping[str, Any]) -> dict[str, Any]:
        if route == "steps":
            return {"steps": _copy_of(self._steps)}
        if route == "wait":
            self._steps.append({**content, "runAt": self._leased["enqueuedAt"], **self._end_of_wait(content)})
            return {"state": "waiting"}

        result = content.get("result")
        if route == "children":
            elsewhere = remote_types - registry.keys()
            self._new_children += [child for child in content["jobs"] if child["type"] not in elsewhere]
            self._child_count += len(content["jobs"])
            result = {"count": len(content["jobs"])}
        self._steps.append({"name": content["name"], "state": "done", "result": result})
        return dict(_copy_of(self._steps[-1]))

    def _end_of_wait(self, wait: Mapping[str, Any]) -> dict[str, Any]:
        if wait.get("children"):
            counts = {"completed": self._child_count, "dead": 0, "cancelled": 0}
            return {"state": "notified", "result": counts | dict(self._events.get(wait["name"], {}))}
        for event, data in self._events.items():
            if event in wait.get("on", [wait["name"]]):
                return {"state": "notified", "event": event, "result": encode(data, is_exact=False)}
        return {"state": "elapsed"}


class _RehearsedRun(Run):
    def __init__(self, leased: Mapping[str, Any], rehearsal: _Rehearsal) -> None:
        super().__init__(leased)
        self._rehearsal = rehearsal
        self.returned: Any = None
        self.lines.on_waiting = lambda: None  # There is no node to send them to.

    def progress(self, value: Any) -> None:
        if text := self._reports.text_of(value):
            self._rehearsal.on_progress(json.loads(text))

    async def ask_node(
        self, io: IO, route: str, content: Mapping[str, Any] | None = None, headers: Mapping[str, str] | None = None,
    ) -> dict[str, Any]:
        await io.sleep(0)  # As with a node, other tasks get a turn, so steps that overlap are noticed.
        if content:
            self._hand_over_lines()
        return self._rehearsal.answer(route, content or {})

    async def _call_handler(self, io: IO) -> Any:
        self.returned = await super()._call_handler(io)
        return self.returned

    async def _end_reports(self, io: IO) -> None:
        self._hand_over_lines()

    def _hand_over_lines(self) -> None:
        if member := self.lines.member():
            self._rehearsal.log += member["log"]["lines"]
            self.lines.confirm(member)


def _copy_of(data: Any) -> Any:
    return json.loads(to_json(data))


async def _perform(io: IO, loop: asyncio.Runner, one: Run) -> Ending:
    """Runs a handler on the caller's thread, which has the test's transaction and mocks.

    For a blocking caller, all async runs share `loop`, as they do in a worker: a connection outlives its step.
    """
    one.step_state.late_at = 0
    if not one.job.is_async:
        return finish(one.perform(BLOCKING))
    return await one.perform(ASYNC) if io is ASYNC else loop.run(one.perform(ASYNC), context=contextvars.copy_context())


@dataclasses.dataclass
class Drained:
    """How the runs of a `drain` have ended."""

    completed: int = 0
    errors: list[BaseException] = dataclasses.field(default_factory=list)
    """One for each failed attempt."""


async def _drain(io: IO, *, skip_waits: bool = False) -> Drained:
    """Runs the due jobs of the node at TRIBE_URL on this thread, until none is left. Never use it on real data.

        assert testing.drain(skip_waits=True).errors == []

    `skip_waits` also ends delays and waits, the earliest first. A job that has failed waits for its next attempt.
    A job does not wait for a cancelled one before it, as it would for a worker.
    """
    with contextlib.closing(asyncio.Runner()) as loop:
        return await _run_due_jobs(io, loop, skip_waits)


async def _run_due_jobs(io: IO, loop: asyncio.Runner, skip_waits: bool) -> Drained:
    drained = Drained()
    for _ in range(_DRAIN_RUNS_MAX):
        await _send_left_rows(io)
        leased = await _lease_job(io)
        if leased is None:
            if await _end_holds(io) or (skip_waits and await _end_earliest_wait(io)):
                continue
            return drained

        one = Run(leased)
        ending = await _perform(io, loop, one)
        if await _report_ending(io, leased, ending) and ending["outcome"] == "complete":
            drained.completed += 1
        if one.error is not None:
            drained.errors.append(one.error)
    raise RuntimeError(f"Jobs are still left after {_DRAIN_RUNS_MAX} runs; does one enqueue itself?")


async def _report_ending(io: IO, leased: Mapping[str, Any], ending: Ending) -> bool:
    """False: the job was cancelled while it ran."""
    report = dict(ending)
    outcome = report.pop("outcome")
    try:
        if outcome != "wait":
            await insist(io, "POST", f"/v1/jobs/{leased['id']}/{outcome}", {"token": leased["token"], **report})
    except TribeError as error:
        if error.code != "job_cancelled":
            raise
        return False
    return True


async def _send_left_rows(io: IO) -> None:
    """On a busy machine, the brief try after a commit may have failed, and a test has no relay."""
    for table in list(outboxes.values()):
        if table.has_left_rows and table.is_async == (io is ASYNC):
            await table.perform(table.flush)


async def _lease_job(io: IO) -> dict[str, Any] | None:
    queues = [queue["name"] for queue in await Pages("/v1/queues", {}).fetch_all(io)]
    for some_queues in _split(queues, _LEASE_QUEUES_MAX):
        for some_types in _split(list(registry), LEASE_TYPES_MAX):
            wanted = {"queues": some_queues, "types": some_types, "lease": "1h", "worker": "drain"}
            if jobs := (await insist(io, "POST", "/v1/lease", wanted))["jobs"]:
                return dict(jobs[0])
    return None


def _split(names: list[str], length: int) -> list[list[str]]:
    return [names[start:start + length] for start in range(0, len(names), length)]


async def _end_holds(io: IO) -> bool:
    """A cancelled job holds the next one back for two seconds, which no test should wait for. False: there is none."""
    held = await Pages("/v1/jobs", {"state": "held"}).fetch_all(io)
    has_ended_one = False
    for id in {job["behind"] for job in held if "behind" in job and job["type"] in registry}:
        first = await ask_if_there(io, "GET", f"/v1/jobs/{id}")
        # A hold outlives the deletion of its job.
        if first is None or first["state"] == "cancelled":
            await ask_if_there(io, "POST", f"/v1/jobs/{id}/cancel?children=false&force=true", {})
            has_ended_one = True
    return has_ended_one


async def _end_earliest_wait(io: IO) -> bool:
    """False: no job is waiting."""
    scheduled = await Pages("/v1/jobs", {"state": "scheduled"}).fetch_all(io)
    waiting = [job for job in scheduled if job["type"] in registry]
    if waiting:
        earliest = min(waiting, key=lambda job: job["runAt"])
        await insist(io, "POST", f"/v1/jobs/{earliest['id']}/retry?force=true", {})
    return bool(waiting)


run, arun = both(_run)
drain, adrain = both(_drain)
