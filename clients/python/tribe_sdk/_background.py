"""The one background thread of a process. It starts with the first chore: a report, a repair or a probe.

The thread blocks, and has no event loop. Under gevent it is a greenlet, whose loop every other greenlet would see.
"""
import atexit
import math
import os
import threading
import time
from collections.abc import Callable

from ._log import warn_once
from ._process import may_start_threads, per_process

FLUSH_SECONDS_MAX = 5

Chore = Callable[[], None]


class _Background:
    def __init__(self) -> None:
        self._pid = os.getpid()
        self._lock = threading.RLock()
        """Guards `_due_times`, `_flushable` and `_has_thread`."""
        self._due_times: dict[Chore, float] = {}
        self._flushable: set[Chore] = set()
        self._has_thread = False
        self._has_news = threading.Event()
        self._running = threading.Lock()
        """Held while chores run, so that a flush also waits for what is being sent."""

    def schedule(self, chore: Chore, delay: float, is_flushable: bool) -> None:
        due_at = time.monotonic() + delay
        with self._lock:
            if self._due_times.get(chore, math.inf) <= due_at:
                return
            self._due_times[chore] = due_at
            if is_flushable:
                self._flushable.add(chore)
            needs_thread = not self._has_thread and may_start_threads()
            self._has_thread |= needs_thread

        if needs_thread:
            self._start_thread()
        if self._has_thread:
            self._has_news.set()
        else:
            self._run_without_thread()

    def flush(self) -> None:
        # A forked child inherits what its parent has registered with atexit.
        if self._pid != os.getpid() or not self._running.acquire(timeout=FLUSH_SECONDS_MAX):
            return
        try:
            self._run_chores(is_flush=True)
        finally:
            self._running.release()

    def _start_thread(self) -> None:
        try:
            threading.Thread(target=self._serve, name="tribe", daemon=True).start()
        except RuntimeError:  # The interpreter is shutting down, or the system has no thread to spare.
            self._has_thread = False
        else:
            atexit.register(self.flush)

    def _run_without_thread(self) -> None:
        # A chore that schedules another must not run it.
        if self._running.acquire(blocking=False):
            try:
                self._run_chores(is_flush=True)
                self._run_chores(is_flush=False)
            finally:
                self._running.release()

    def _serve(self) -> None:
        while True:
            with self._lock:
                next_at = min(self._due_times.values(), default=None)
            self._has_news.wait(None if next_at is None else max(next_at - time.monotonic(), 0))
            self._has_news.clear()
            if self._pid != os.getpid():  # A greenlet survives a fork.
                return
            with self._running:
                self._run_chores(is_flush=False)

    def _run_chores(self, is_flush: bool) -> None:
        began = time.monotonic()
        with self._lock:
            due = [chore for chore, due_at in self._due_times.items() if due_at <= began]
            chores = list(self._flushable) if is_flush else due

        for chore in chores:
            if is_flush and time.monotonic() > began + FLUSH_SECONDS_MAX:
                return
            with self._lock:
                del self._due_times[chore]
                self._flushable.discard(chore)
            try:
                chore()
            except Exception as error:  # noqa: BLE001
                warn_once("work in the background has failed", f"background {type(error)}", error)


_background = per_process(_Background, survives_reset=True)


def run_later(chore: Chore, delay: float, *, is_flushable: bool = True) -> None:
    """Runs a chore once in the background, after `delay` seconds or at the earlier time for which it is scheduled."""
    _background().schedule(chore, delay, is_flushable)


def flush() -> None:
    """Sends pending metrics, breaker reports and cache repairs now, and blocks until that is done or has failed.

    A process does this by itself when it exits. Call it before one is frozen, or ends with `os._exit`.
    """
    _background().flush()
