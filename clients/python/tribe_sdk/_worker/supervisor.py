"""Keeps the runners alive, gives them jobs, and ends the runs that must stop."""
import asyncio
import contextlib
import itertools
import math
import os
import signal
import socket
import time
from collections.abc import Awaitable
from typing import Any

from .._connection import all_nodes, insist
from .._errors import TribeError
from .._io import ASYNC
from .._log import log
from .._runs import LEASE_TYPES_MAX, Ending, time_limit_of
from .._settings import configure
from .._time import span_text
from .failure_relay import FailureRelay
from .options import QUEUES_MAX, START_FAILED_CODE, WorkerOptions
from .removed_cron import is_tick_of_cron, maybe_refuse_tick
from .runner_process import KILL_SECONDS, Assignment, RunnerProcess
from .schedules import ScheduleKeeper
from .settler import Settler
from .source_files import SourceWatch

POLL_SECONDS = 5
LEASE_JOBS_MAX = 1000
REPEAT_PAUSE = 1
HOLD_SECONDS = 0.05
"""While all types are paused or reports are backed up, the worker checks this often whether that is over."""
UNWIND_SECONDS = 0.5
"""A run that begins a wait also loses its lease. It gets this long to end before it is taken for cancelled."""
IMPORT_SECONDS_MAX = 300
"""For the import and the start hooks together."""
FAILED_START_PAUSE = 3
WATCH_SECONDS = 0.25
LAST_POLL_SECONDS = 0.5
"""At the end, even an idle poll's answer may be on its way with jobs. Dropping it would strand them for a lease."""
SIGNAL_ECHO_SECONDS = 0.5
"""A wrapper may pass on a signal that has already reached this process. That is no second signal."""
HURRIED_REPORT_SECONDS = 2

_RELEASE: Ending = {"outcome": "release"}
_LEASE_LOST: Ending = {
    "outcome": "fail", "error": {"class": "LeaseLost", "message": "The job was cancelled, or has another worker"},
}


class Supervisor:
    def __init__(self, options: WorkerOptions) -> None:
        self._options = options
        self._loop = asyncio.get_running_loop()
        self._group = asyncio.TaskGroup()
        self._settler = Settler(options.lease)
        self._schedules = ScheduleKeeper()
        self._sources = SourceWatch() if options.reload else None
        self._next_edit = asyncio.Event()
        """Each edit sets it, and puts a new one in its place."""
        self._runners: list[RunnerProcess] = []
        self._exits: set[asyncio.Task[int]] = set()
        self._types: list[str] = []
        self._declared_queues: list[str] = []
        """These two are those of the newest runner."""
        self._paused_until: dict[str, float] = {}
        """By type, after a rate limit."""
        self._expects_jobs = False
        """The last lease had jobs, so the next one probably has too. It has no wait, and is not dropped at the end."""
        self._run_numbers = itertools.count()
        self._has_news = asyncio.Event()
        """There may be room for a job."""
        self._relay = FailureRelay(self._has_news.set)
        self._ending = asyncio.Event()
        self._ending_since = math.inf
        self._hurried = asyncio.Event()
        self._exit_code = 0

    async def run(self) -> int:
        """Works until a signal or a fatal error, and returns the exit code."""
        for number in (signal.SIGTERM, signal.SIGINT):
            self._loop.add_signal_handler(number, self._handle_signal)

        async with self._group as group:
            keepers = [group.create_task(self._keep_runner()) for _ in range(self._options.processes)]
            leasing = group.create_task(self._lease_jobs())
            renewing = group.create_task(self._renew_leases())
            settling = group.create_task(self._settler.run())
            scheduling = group.create_task(self._schedules.run())
            group.create_task(self._watch_sources())
            await self._ending.wait()

            scheduling.cancel()
            grace_timer = self._loop.call_later(self._options.grace, self._kill_runners)
            await asyncio.wait([leasing], timeout=LAST_POLL_SECONDS)
            if self._expects_jobs:
                await _wait_for_first(leasing, self._hurried.wait(), seconds=self._options.grace)
            leasing.cancel()
            await asyncio.wait(keepers)
            await asyncio.gather(*self._exits)
            self._relay.log_rest()
            grace_timer.cancel()
            renewing.cancel()

            await _wait_for_first(self._settler.is_idle.wait(), self._hurried.wait())
            await _wait_for_first(self._settler.is_idle.wait(), seconds=HURRIED_REPORT_SECONDS)
            settling.cancel()
        return self._exit_code

    # Ending

    def _handle_signal(self) -> None:
        if not self._ending.is_set():
            running = self._count_runs()
            log.info("stopping; %d running jobs have %g s, or until a second signal", running, self._options.grace)
            self._begin_ending()
        elif time.monotonic() > self._ending_since + SIGNAL_ECHO_SECONDS:
            self._hurried.set()
            self._kill_runners()

    def _give_up(self, reason: str) -> None:
        if not self._ending.is_set():
            log.error("%s", reason)
            self._exit_code = 1
            self._begin_ending()

    def _begin_ending(self) -> None:
        self._ending.set()
        self._ending_since = time.monotonic()
        self._settler.is_worker_ending = True
        self._has_news.set()
        for runner in self._runners:
            runner.send({"kind": "wind_down"})
            runner.retire()

    def _kill_runners(self) -> None:
        for runner in self._runners:
            runner.kill()

    # Runners

    async def _keep_runner(self) -> None:
        """Starts a runner, and another as soon as that takes no more jobs."""
        while not self._ending.is_set():
            edit = self._next_edit
            runner = RunnerProcess(self._handle_message)
            await runner.start(self._options)
            exit = self._group.create_task(self._watch_exit(runner))
            self._exits.add(exit)
            exit.add_done_callback(self._exits.discard)

            await _wait_for_first(runner.hello, exit, self._ending.wait(), edit.wait(), seconds=IMPORT_SECONDS_MAX)
            if runner.hello.done() and not edit.is_set() and self._admit_runner(runner):
                await runner.retired.wait()
                pause: float | None = 0 if runner.run_count else REPEAT_PAUSE
            else:
                pause = await self._dismiss_runner(runner, exit, edit)
            if pause != 0:
                await _wait_for_first(self._ending.wait(), edit.wait(), seconds=pause)

    def _admit_runner(self, runner: RunnerProcess) -> bool:
        if not runner.types:
            return False
        if not self._types:
            # The application may have called `configure`.
            with contextlib.suppress(ValueError):
                configure(**runner.hello.result()["settings"])
            if not all_nodes():
                self._give_up("TRIBE_URL is not set, or has no valid address")
        if self._ending.is_set() or runner.retired.is_set():
            return False

        hello = runner.hello.result()
        queues = self._options.queues or hello["queues"]
        types = _types_to_lease(runner.types, queues)
        if not 0 < len(types) <= LEASE_TYPES_MAX:
            counts = f"{len(runner.types)} job types are declared, {len(types)} of them in this worker's queues"
            self._give_up(f"{counts}; a worker takes 1 to {LEASE_TYPES_MAX}, so choose its queues with --queue")
            return False
        if set(types) != set(self._types):
            log.info("taking jobs from %s: %s", ", ".join(queues), ", ".join(types))
            if len(types) < len(runner.types):
                log.warning("with over %d job types, only those declared in these queues are taken", LEASE_TYPES_MAX)
        self._types = types
        self._declared_queues = hello["queues"]
        self._schedules.declare(hello["schedules"], queues)
        self._runners.append(runner)
        self._relay.hand_out(self._runners)
        self._choose_outbox_relay()
        self._has_news.set()
        return True

    def _choose_outbox_relay(self) -> None:
        """One runner is enough, and each further one would hold another connection to the application's database."""
        able = [runner for runner in self._runners if not runner.retired.is_set()]
        if able and not any(runner.relays_outboxes for runner in able):
            able[0].relays_outboxes = True
            able[0].send({"kind": "relay"})

    async def _dismiss_runner(
        self, runner: RunnerProcess, exit: asyncio.Task[int], edit: asyncio.Event,
    ) -> float | None:
        """For a runner that has not begun to work. Returns the pause before the next one. None: until an edit."""
        if runner.hello.done():
            runner.retire()
        else:
            runner.kill()
        code = await exit
        # A signal to all processes may reach a runner before it can ignore it.
        if runner.types or edit.is_set() or self._ending.is_set() or code in (-signal.SIGTERM, -signal.SIGINT):
            return REPEAT_PAUSE

        modules = ", ".join(self._options.modules)
        if runner.hello.done():
            reason = f"there is no job in {modules}; declare one with @tribe_sdk.job"
        elif code == START_FAILED_CODE:
            reason = "a hook of on_worker_start has failed"
            # The hook has worked before, so its database is probably down. That must not end the other runners.
            if self._types or self._sources:
                log.warning("%s; another process tries in %d s", reason, FAILED_START_PAUSE)
                return FAILED_START_PAUSE
        else:
            cause = f"it took more than {IMPORT_SECONDS_MAX} s" if runner.was_killed else _describe_exit(code)
            reason = f"cannot import {modules}: {cause}"

        if self._sources:
            self._sources.add_neighbours(runner.started_at)
            log.error("%s; waiting for an edit", reason)
        else:
            self._give_up(reason)
        return None

    async def _watch_sources(self) -> None:
        while self._sources and not self._ending.is_set():
            self._maybe_reload()
            await _wait_for_first(self._ending.wait(), seconds=WATCH_SECONDS)

    def _maybe_reload(self) -> None:
        """After an edit, running jobs finish with the old code, while new runners take the next ones."""
        if self._sources and (changed := self._sources.find_changes()):
            log.info("reloading, because %s has changed", changed[0])
            self._next_edit.set()
            self._next_edit = asyncio.Event()
            for runner in self._runners:
                runner.retire()

    async def _watch_exit(self, runner: RunnerProcess) -> int:
        """A crash fails the runner's attempts. If it was killed for one job's sake, its other jobs are released."""
        code = await runner.wait_for_exit()
        if runner in self._runners:
            self._runners.remove(runner)
            if code and not runner.was_killed and not runner.assignments:
                log.warning("an idle runner is replaced: %s", _describe_exit(code))

        lost = _RELEASE if runner.was_killed else _failure("WorkerLost", _describe_exit(code))
        for number, assignment in list(runner.assignments.items()):
            ending = assignment.logged_ending or assignment.forced_ending or lost
            if not assignment.logged_ending and ending is not _RELEASE and ending is not _LEASE_LOST:
                self._relay.add(assignment, ending)
            self._end_run(runner, number, ending)
        self._relay.take_back(runner)
        self._relay.hand_out(self._runners)
        self._choose_outbox_relay()
        return code

    # Runs

    def _count_runs(self) -> int:
        return sum(len(runner.assignments) for runner in self._runners)

    def _room_in(self, runner: RunnerProcess) -> int:
        if runner.retired.is_set() or self._relay.is_holding(runner):
            return 0
        runs_left = (self._options.max_jobs or math.inf) - runner.run_count
        return int(min(self._options.concurrency - len(runner.assignments), runs_left))

    def _count_room(self) -> int:
        """The jobs of retired runners count too, which also limits how many of those there can be."""
        total = self._options.processes * self._options.concurrency
        return min(sum(map(self._room_in, self._runners)), total - self._count_runs())

    def _start_run(self, job: dict[str, Any]) -> None:
        assignment = Assignment(job["id"], job["token"], job["type"], job)
        able = [runner for runner in self._runners if assignment.type in runner.types and self._room_in(runner)]
        pause = self._paused_until.get(assignment.type, 0) - time.monotonic()
        if pause > 0 or not able:
            self._report(assignment, _RELEASE | {"retryIn": span_text(pause)} if pause > 0 else _RELEASE)
            return

        runner = max(able, key=self._room_in)
        number = next(self._run_numbers)
        runner.assignments[number] = assignment
        runner.run_count += 1
        runner.send({"kind": "run", "number": number, "job": job})
        if limit := time_limit_of(job, runner.types[assignment.type]["timeout"]):
            ending = _failure("TimeoutError", f"No result within {limit:g} s")
            assignment.timer = self._loop.call_later(limit, self._abort_run, runner, number, ending)
        if runner.run_count == self._options.max_jobs:
            runner.retire()

    def _abort_run(self, runner: RunnerProcess, number: int, ending: Ending) -> None:
        """The attempt is reported only once its code has stopped, so that the next one cannot overlap it."""
        assignment = runner.assignments.get(number)
        if assignment is None or assignment.forced_ending:
            return
        # A time-out is a failure, which a runner logs through the application's handlers.
        if ending is _LEASE_LOST:
            log.warning("job %s (%s) is stopped: %s", assignment.id, assignment.type, ending["error"]["message"])
        assignment.forced_ending = ending
        if assignment.timer:
            assignment.timer.cancel()
        assignment.timer = self._loop.call_later(KILL_SECONDS, runner.kill)
        runner.send({"kind": "abort", "number": number, "ending": ending})
        # An interruption may leave a lock held, and a cancelled task leaves its threads and subprocesses running.
        runner.retire()

    def _handle_message(self, runner: RunnerProcess, message: dict[str, Any]) -> None:
        if message["kind"] == "logged":
            self._relay.note_logged(message["number"])
        elif message["kind"] == "files":
            assert self._sources
            self._sources.add_files(message["paths"], runner.started_at)
        elif message["kind"] == "lost":
            pause = 0 if message["is_cancelled"] else UNWIND_SECONDS
            self._loop.call_later(pause, self._abort_run, runner, message["number"], _LEASE_LOST)
        elif message["kind"] == "failed":
            # Another thread of the runner may have ended the run in the meantime.
            if assignment := runner.assignments.get(message["number"]):
                assignment.logged_ending = assignment.logged_ending or message["ending"]
        else:
            self._handle_ended(runner, message)

    def _handle_ended(self, runner: RunnerProcess, message: dict[str, Any]) -> None:
        assignment = runner.assignments[message["number"]]
        if message["pause"]:
            self._paused_until[assignment.type] = time.monotonic() + message["pause"]
        if assignment.forced_ending and len(runner.assignments) == 1:
            # The runner's exit ends what the handler has started, and `_watch_exit` then reports the attempt.
            assignment.logged_ending = message["ending"]
            runner.ask_to_exit()
        else:
            self._end_run(runner, message["number"], message["ending"])
            runner.maybe_exit()

    def _end_run(self, runner: RunnerProcess, number: int, ending: Ending) -> None:
        assignment = runner.assignments.pop(number)
        if assignment.timer:
            assignment.timer.cancel()
        self._report(assignment, ending)
        self._has_news.set()

    def _report(self, assignment: Assignment, ending: Ending) -> None:
        if ending["outcome"] != "wait":
            self._settler.add({"id": assignment.id, "token": assignment.token, **ending})

    # Leases

    async def _lease_jobs(self) -> None:
        """Leases no more jobs than can start at once: a job that waits here could be done elsewhere."""
        # Leases are lost only with this process, so all runners share its name.
        name = f"{socket.gethostname()}-{os.getpid()}"
        last_problem = None
        turn = 0
        while not self._ending.is_set():
            if self._count_room() <= 0:
                self._has_news.clear()
                await self._has_news.wait()
                continue
            wanted = self._next_lease_request(turn)
            if wanted is None:
                await asyncio.sleep(HOLD_SECONDS)
                continue

            turn += 1
            try:
                answer = await insist(ASYNC, "POST", "/v1/lease", wanted | {"worker": name}, wait=wanted["wait"])
            except TribeError as error:
                self._expects_jobs = False
                if error.status in (400, 422):
                    self._give_up(f"a node refuses this worker's request for jobs: {error}")
                elif error.code != last_problem:
                    log.warning("the worker gets no jobs, and goes on trying: %s", error)
                last_problem = error.code
                await asyncio.sleep(REPEAT_PAUSE)
                continue

            if last_problem:
                log.info("the worker gets jobs again")
            last_problem = None
            self._expects_jobs = bool(answer["jobs"])
            if answer["jobs"]:
                self._maybe_reload()  # A job may come sooner after an edit than the next look at the files.
            await self._start_runs(answer["jobs"])

    async def _start_runs(self, jobs: list[dict[str, Any]]) -> None:
        """No further job is leased while a node is asked about a tick, so the tick keeps its room."""
        doubtful = []
        for job in jobs:
            if is_tick_of_cron(job) and not self._schedules.has_cron(job["type"]):
                doubtful.append(job)
            else:
                self._start_run(job)

        for job in doubtful:
            if ending := await maybe_refuse_tick(job, self._options.lease):
                self._settler.add({"id": job["id"], "token": job["token"], **ending})
            else:
                self._start_run(job)

    def _next_lease_request(self, turn: int) -> dict[str, Any] | None:
        """None: no job is wanted for now."""
        now = time.monotonic()
        self._paused_until = {name: until for name, until in self._paused_until.items() if until > now}
        types = [name for name in self._types if name not in self._paused_until]
        if not types or self._settler.is_backed_up:
            return None

        queues = self._options.queues
        if not queues:
            declared = self._declared_queues
            first = turn % len(declared)
            queues = (declared[first:] + declared[:first])[:QUEUES_MAX]
        wait = min([POLL_SECONDS, *(until - now for until in self._paused_until.values())])
        return {
            "queues": queues,
            "types": types,
            "max": min(self._count_room(), LEASE_JOBS_MAX),
            "lease": self._options.lease,
            "wait": 0 if self._expects_jobs else round(wait, 3),
        }

    async def _renew_leases(self) -> None:
        """That includes a cancelled job's: until its handler has stopped, the node then holds back the next job."""
        interval = self._options.lease / 3
        began = time.monotonic()
        while True:
            await asyncio.sleep(began + interval - time.monotonic())
            began = time.monotonic()
            runs = {
                (assignment.id, assignment.token): (runner, number)
                for runner in self._runners for number, assignment in runner.assignments.items()
            }
            for lease in await self._settler.renew(list(runs)):
                self._loop.call_later(UNWIND_SECONDS, self._abort_run, *runs[lease], _LEASE_LOST)


def _types_to_lease(declared: dict[str, dict[str, Any]], queues: list[str]) -> list[str]:
    """All of them if they fit into a request, because `using` can send a job to any queue."""
    if len(declared) <= LEASE_TYPES_MAX:
        return list(declared)
    return [name for name, each in declared.items() if each["queue"] in queues]


def _failure(kind: str, message: str) -> Ending:
    return {"outcome": "fail", "error": {"class": kind, "message": message}}


def _describe_exit(code: int) -> str:
    if code < 0:
        return f"the process was ended by signal {-code} ({signal.strsignal(-code)})"
    return f"the process has exited with {code}"


async def _wait_for_first(*awaitables: Awaitable[Any], seconds: float | None = None) -> None:
    """Coroutines among them are then cancelled. Tasks and futures go on."""
    futures = [asyncio.ensure_future(each) for each in awaitables]
    try:
        await asyncio.wait(futures, timeout=seconds, return_when=asyncio.FIRST_COMPLETED)
    finally:
        for future, given in zip(futures, awaitables):
            if future is not given:
                future.cancel()
