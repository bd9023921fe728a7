"""A process that runs handlers. Only the supervisor starts it.

Blocking handlers use threads, and async handlers share one event loop. At concurrency 1, a blocking handler has the
main thread, which a signal can interrupt.
"""
import asyncio
import contextlib
import contextvars
import ctypes
import dataclasses
import importlib
import inspect
import itertools
import json
import logging
import os
import queue
import signal
import socket
import sys
import threading
import time
import traceback
from collections.abc import Awaitable
from types import FrameType
from typing import Any

from .._errors import Interrupted, TribeError, WorkerLost
from .._failures import DETAIL_BYTES_MAX, is_rate_limit, retry_after_of
from .._io import ASYNC, BLOCKING, IO, finish
from .._jobs import further_queues, registry
from .._log import log
from .._outbox.relay import Relay
from .._outbox.table import outboxes
from .._runs import FAILURE_LINE, Ending, Run, Supervision, current_run
from .._sentry import BriefFlush, error_scope, flush_events, job_scope, report_failure
from .._settings import read_settings
from .._text import tail_of
from .._worker_hooks import (
    WorkerHook,
    lost_run_hooks,
    start_cleanups,
    start_hooks,
    start_preparations,
    stop_hooks,
)
from .options import RUNNER_VARIABLE, START_FAILED_CODE, WorkerOptions, set_up_logging
from .run_context import RunContext, adopt_variables
from .schedules import declared_schedules
from .source_files import LoadedFiles

PAUSE_SECONDS_DEFAULT = 1
PAUSE_SECONDS_MAX = 10
"""After a 429, no job of that type is started for as long as the service asks, up to this time."""
INTERRUPT_SIGNAL = signal.SIGUSR2
STOP_SIGNALS = (signal.SIGTERM, signal.SIGINT)
PR_SET_PDEATHSIG = 1


class Link:
    """The runner's end of the socket to its supervisor. Any thread may send."""

    def __init__(self, descriptor: int, options: WorkerOptions) -> None:
        self.socket = socket.socket(fileno=descriptor)
        self.socket.settimeout(None)  # The application may have set a default.
        self._sending = threading.Lock()
        self._files = LoadedFiles() if options.reload else None

    def send(self, message: dict[str, Any]) -> None:
        line = json.dumps(message).encode() + b"\n"
        with self._sending:
            self.socket.sendall(line)

    def maybe_send_files(self, error: BaseException | None = None) -> None:
        if self._files and (paths := self._files.list_new(error)):
            self.send({"kind": "files", "paths": paths})


class Runner:
    def __init__(self, link: Link, options: WorkerOptions) -> None:
        self._link = link
        self._options = options
        self._pid = os.getpid()
        self._context: RunContext
        """Made after the start hooks, so that runs begin with what those have set."""
        self._flush = BriefFlush()
        self._supervision = Supervision(options.lease, self._note_lease_end)
        self._runs: dict[int, Run] = {}
        self._blocking_numbers: queue.SimpleQueue[int | None] = queue.SimpleQueue()
        """The runs that wait for a thread. None ends a thread."""
        self._loop = asyncio.new_event_loop()
        self._loop_thread = threading.Thread(target=self._run_event_loop, name="tribe-runner", daemon=True)
        self._tasks: dict[int, asyncio.Task[None]] = {}
        self._relays: list[object] = []
        """A loop keeps no task alive."""

    def serve(self) -> None:
        """Returns when the supervisor says so."""
        for prepare in start_preparations:
            prepare()
        self._call_start_hooks()
        self._link.maybe_send_files()
        self._context = RunContext()
        _ignore_stop_signals()  # A hook may have set its own.
        signal.signal(INTERRUPT_SIGNAL, _interrupt_handler)

        if any(job.is_async for job in registry.values()):
            self._maybe_start_loop()
        targets = [self._read_messages]
        if not all(job.is_async for job in registry.values()):
            targets += [self._run_blocking_handlers] * (self._options.concurrency - 1)
        for target in targets:
            threading.Thread(target=target, name="tribe-runner", daemon=True).start()

        types: dict[str, dict[str, Any]] = {
            name: {"timeout": job.timeout, "queue": job.options.get("queue") or "default"}
            for name, job in registry.items()}
        self._link.send({
            "kind": "hello",
            "types": types,
            "queues": sorted({each["queue"] for each in types.values()} | further_queues),
            "schedules": declared_schedules(),
            "settings": dataclasses.asdict(read_settings()),
        })
        self._run_blocking_handlers()
        self._call_stop_hooks()

    def _call_start_hooks(self) -> None:
        if start_hooks and not all(map(self._call_hook, itertools.chain(start_hooks, start_cleanups))):
            flush_events()
            logging.shutdown()
            # An ordinary exit would wait for the threads of a pool that an earlier hook has opened.
            os._exit(START_FAILED_CODE)

    def _call_stop_hooks(self) -> None:
        for hook in reversed(stop_hooks):
            self._call_hook(hook)

    def _call_hook(self, hook: WorkerHook) -> bool:
        """Returns False if the hook has failed, which is logged."""
        try:
            self._run_hook(hook)
        except BaseException as error:  # noqa: BLE001 (also sys.exit)
            self._link.maybe_send_files(error)
            with error_scope():
                report_failure(error, "the worker's hook %s has failed", getattr(hook, "__qualname__", hook))
            return False
        return True

    def _run_hook(self, hook: WorkerHook) -> None:
        try:
            if inspect.isawaitable(outcome := hook()):
                self._maybe_start_loop()
                adopt_variables(asyncio.run_coroutine_threadsafe(_await_outcome(outcome), self._loop).result())
        finally:
            set_up_logging(self._options.log_level)  # The hook may have called `dictConfig`.

    def _maybe_start_loop(self) -> None:
        if self._loop_thread.ident is None:
            self._loop_thread.start()

    def _read_messages(self) -> None:
        try:
            for line in self._link.socket.makefile("rb"):
                self._handle_message(json.loads(line))
        except OSError:
            pass
        except Exception:  # noqa: BLE001
            log.exception("a runner cannot follow its supervisor")
        # The supervisor is gone, so no lease is renewed any more.
        os.killpg(self._pid, signal.SIGKILL)

    def _handle_message(self, message: dict[str, Any]) -> None:
        match message["kind"]:
            case "run":
                self._start_run(message["number"], Run(message["job"], self._supervision))
            case "abort":
                self._abort_run(message["number"], message["ending"])
            case "log":
                # A log's handler may be slow. This thread is no daemon, so that an exit waits for it.
                threading.Thread(target=self._log_lost_run, args=[message], name="tribe-log", daemon=False).start()
            case "relay":
                self._start_relays()
            case "wind_down":
                for run in list(self._runs.values()):
                    run.is_worker_ending = True
            case "exit":
                for _ in range(self._options.concurrency):
                    self._blocking_numbers.put(None)

    def _start_relays(self) -> None:
        for table in [each.for_relay() for each in list(outboxes.values())]:
            if table.is_async:
                self._maybe_start_loop()
                self._relays.append(asyncio.run_coroutine_threadsafe(table.perform(Relay(table).run), self._loop))
            else:
                threading.Thread(target=Relay(table).run, name="tribe-relay", daemon=True).start()

    def _start_run(self, number: int, run: Run) -> None:
        self._runs[number] = run
        if run.job.is_async:
            self._loop.call_soon_threadsafe(self._start_task, number)
        else:
            self._blocking_numbers.put(number)

    def _abort_run(self, number: int, ending: Ending) -> None:
        run = self._runs.get(number)
        if run is None:
            return
        if not run.abort(ending) and run.ending:
            # A run that has begun to wait has given up its lease, and is only unwinding.
            if run.ending["outcome"] != "fail":
                return
            self._link.send({"kind": "failed", "number": number, "ending": run.ending})
        if run.job.is_async:
            self._loop.call_soon_threadsafe(self._cancel_task, number)
        elif self._options.concurrency == 1:
            signal.pthread_kill(threading.main_thread().ident or 0, INTERRUPT_SIGNAL)

    def _note_lease_end(self, run: Run, refusal: TribeError) -> None:
        for number, each in list(self._runs.items()):
            if each is run:
                self._link.send({"kind": "lost", "number": number, "is_cancelled": refusal.code == "job_cancelled"})

    def _log_lost_run(self, message: dict[str, Any]) -> None:
        """For a run whose own runner has died."""
        job, words = message["job"], message["error"]
        kind = TimeoutError if words["class"] == "TimeoutError" else WorkerLost
        try:
            self._context.make_copy().run(_report_lost_run, job, kind(words["message"]))
        finally:
            self._link.send({"kind": "logged", "number": message["number"]})

    def _run_blocking_handlers(self) -> None:
        while (number := self._blocking_numbers.get()) is not None:
            self._context.make_copy().run(finish, self._perform(BLOCKING, number))

    def _run_event_loop(self) -> None:
        asyncio.set_event_loop(self._loop)
        while True:
            # Raised in a task that a handler has started, these would end the loop for all.
            with contextlib.suppress(SystemExit, KeyboardInterrupt):
                self._loop.run_forever()

    def _start_task(self, number: int) -> None:
        self._tasks[number] = self._loop.create_task(self._perform(ASYNC, number), context=self._context.make_copy())

    def _cancel_task(self, number: int) -> None:
        run = self._runs.get(number)
        # Outside its handler, a run sees its ending by itself.
        if run and run.is_in_handler:
            run.was_interrupted = True
            self._tasks[number].cancel()

    async def _perform(self, io: IO, number: int) -> None:
        run = self._runs[number]
        began = time.monotonic()
        try:
            ending = await run.perform(io)
        except BaseException:  # noqa: BLE001
            # Without an ending, the supervisor would renew this job's lease for ever.
            log.exception("job %s (%s) cannot be ended, so its runner exits", run.id, run.type)
            os._exit(os.EX_SOFTWARE)
        if os.getpid() != self._pid:  # The handler has forked, and its child has left it by `return` or `sys.exit`.
            os._exit(_exit_code_of(run.error))

        self._link.maybe_send_files(run.error)
        del self._runs[number]
        self._tasks.pop(number, None)
        log.debug("job %s (%s): %s after %.3f s", run.id, run.type, ending["outcome"], time.monotonic() - began)
        message = {"kind": "ended", "number": number, "ending": ending, "pause": _pause_after(run)}
        if run.error is None or not self._flush.is_wanted():
            self._link.send(message)
        elif io is BLOCKING:
            self._flush_and_end(message)
        else:
            arguments = [self._flush_and_end, message]
            threading.Thread(target=contextvars.copy_context().run, args=arguments, name="tribe-flush").start()

    def _flush_and_end(self, message: dict[str, Any]) -> None:
        """The run keeps its place during the flush, because the next job may crash."""
        self._link.send(message | {"kind": "failed"})
        try:
            self._flush.send_events()
        finally:
            self._link.send(message)


async def _await_outcome(outcome: Awaitable[object]) -> contextvars.Context:
    await outcome
    return contextvars.copy_context()


def _report_lost_run(job: dict[str, Any], error: Exception) -> None:
    with job_scope(job):
        report_failure(error, FAILURE_LINE, job["id"], job["type"], job["attempt"])
        for hook in lost_run_hooks:
            try:
                hook(job)
            except Exception:  # noqa: BLE001
                log.exception("the application cannot be told that job %s (%s) has failed", job["id"], job["type"])
    flush_events()


def _interrupt_handler(_: int, frame: FrameType | None) -> None:
    """Raises inside the handler on the main thread, and notes where it was."""
    run = current_run.get(None)
    if run and run.is_in_handler and run.ending and "error" in run.ending:
        run.was_interrupted = True
        run.ending["error"].setdefault("detail", tail_of("".join(traceback.format_stack(frame)), DETAIL_BYTES_MAX))
        raise Interrupted


def _pause_after(run: Run) -> float:
    """Without a pause, every waiting job would spend an attempt on the same rate limit.

    A job with a limit key is taken to have met that key's own limit, which must not hold up the other keys.
    """
    error = run.error
    if error is None or "limitKey" in run.leased or not is_rate_limit(error):
        return 0
    return min(retry_after_of(error) or PAUSE_SECONDS_DEFAULT, PAUSE_SECONDS_MAX)


def _exit_code_of(error: BaseException | None) -> int:
    code = error.code if isinstance(error, SystemExit) else error
    return code if isinstance(code, int) else int(code is not None)


def _ignore_stop_signals() -> None:
    """systemd signals every process, but only the supervisor may act. Subprocesses would inherit SIG_IGN."""
    for number in STOP_SIGNALS:
        signal.signal(number, lambda *_: None)


def _let_signals_end_forks() -> None:
    """`multiprocessing.Pool` ends its processes by SIGTERM, and would wait for ever. It may come right after a fork."""

    def unblock_signals() -> None:
        signal.pthread_sigmask(signal.SIG_UNBLOCK, STOP_SIGNALS)

    def restore_signals() -> None:
        for number in STOP_SIGNALS:
            signal.signal(number, signal.SIG_DFL)
        unblock_signals()

    os.register_at_fork(
        before=lambda: signal.pthread_sigmask(signal.SIG_BLOCK, STOP_SIGNALS),
        after_in_parent=unblock_signals, after_in_child=restore_signals)


def _import_application(modules: list[str]) -> None:
    for module in modules:
        try:
            importlib.import_module(module)
        except ModuleNotFoundError as error:
            if not f"{module}.".startswith(f"{error.name}."):
                raise
            sys.exit(f"There is no module '{module}'. Give its name as for `import`, from the folder {os.getcwd()}.")


def main() -> None:
    if RUNNER_VARIABLE not in os.environ or os.getpgrp() != os.getpid():
        sys.exit("Only the supervisor starts a runner. Use: python -m tribe_sdk worker MODULE")
    descriptor, fields = json.loads(os.environ.pop(RUNNER_VARIABLE))
    options = WorkerOptions(**fields)

    _ignore_stop_signals()
    _let_signals_end_forks()
    if sys.platform == "linux":
        # The kernel ends this process with its supervisor, even while a handler holds the GIL.
        ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGKILL)
    os.set_inheritable(descriptor, False)
    # What a handler has printed must not be lost when its runner is killed.
    if reconfigure := getattr(sys.stdout, "reconfigure", None):
        reconfigure(line_buffering=True)

    try:
        _import_application(options.modules)
    except BaseException as error:
        Link(descriptor, options).maybe_send_files(error)
        raise
    _ignore_stop_signals()  # A library may have set its own.
    set_up_logging(options.log_level)
    link = Link(descriptor, options)
    Runner(link, options).serve()


if __name__ == "__main__":
    main()
