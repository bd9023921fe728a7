"""Gives up a relay whose database has gone silent, and starts another.

Drivers have no common time limit, and a call that blocks cannot be interrupted. So the relay runs on a thread or in a
task of its own. It waits for nodes and pauses only through its `IO`, so any other long silence is the database's.
"""
import asyncio
import contextlib
import contextvars
import os
import socket
import threading
from collections.abc import Callable, Coroutine, Iterator
from concurrent import futures
from typing import Any

from .._io import IO, T, finish
from .._log import log
from .table import OutboxTable

TICK_SECONDS = 1.0
SILENT_TICKS_MAX = 10
"""Ticks are counted, and not seconds, so that a frozen process or a blocked event loop blames no database."""
GIVEN_UP_MAX = 16
"""The most relays that may hang at once. With this many, the next one starts only when one of them has ended."""

_current: contextvars.ContextVar["_WatchedRelay"] = contextvars.ContextVar("tribe.relay")


class _GivenUp(BaseException):
    """Ends a relay that has been replaced."""


class _WatchedRelay(IO):
    def __init__(self, table: OutboxTable, work: Callable[[IO], None]) -> None:
        self._table = table
        self._work = work
        self._is_waiting = False
        self._is_given_up = False
        self.silent_ticks = 0
        self.connection: Any = None
        """The driver's own, while it is in use."""
        self.has_ended = False
        self._task = asyncio.ensure_future(table.perform(self._run)) if table.is_async else None
        if not self._task:
            threading.Thread(target=self._run, name="tribe-relay-rounds", daemon=True).start()

    def _run(self) -> None:
        _current.set(self)
        try:
            with contextlib.suppress(_GivenUp):
                self._work(self)
        finally:
            self.has_ended = True

    async def wait_for_socket(self, descriptor: int, is_writing: bool, seconds: float) -> bool:
        return await self._wait(self._table.io.wait_for_socket(descriptor, is_writing, seconds))

    async def wait_for_future(self, future: futures.Future[Any], seconds: float) -> bool:
        return await self._wait(self._table.io.wait_for_future(future, seconds))

    async def sleep(self, seconds: float) -> None:
        await self._wait(self._table.io.sleep(seconds))

    async def _wait(self, waiting: Coroutine[Any, Any, T]) -> T:
        if self._is_given_up:
            waiting.close()
            raise _GivenUp
        self._is_waiting = True
        try:
            return await waiting
        finally:
            self.silent_ticks = 0
            self._is_waiting = False

    def note_tick(self) -> bool:
        """Returns whether the database has been silent for too long."""
        self.silent_ticks += not self._is_waiting
        return self.silent_ticks > SILENT_TICKS_MAX

    def give_up(self) -> None:
        """Shutting the socket down makes the driver fail, which frees its place in the pool."""
        self._is_given_up = True
        with contextlib.suppress(Exception):  # The driver may still be connecting, or have no socket.
            holder = getattr(self.connection, "_sock", self.connection)  # PyMySQL has no `fileno`.
            with socket.socket(fileno=os.dup(holder.fileno())) as link:
                link.shutdown(socket.SHUT_RDWR)
        if self._task:
            self._task.cancel()


@contextlib.contextmanager
def using_connection(connection: object) -> Iterator[None]:
    """Tells the watch which connection of the driver the caller waits for, if the caller is a relay."""
    relay = _current.get(None)
    if relay:
        relay.connection = connection
    try:
        yield
    finally:
        if relay:
            relay.connection = None


def note_response() -> None:
    """The time limit is for each statement, and not for all those of a page."""
    if relay := _current.get(None):
        relay.silent_ticks = 0


def run_watched(table: OutboxTable, work: Callable[[IO], None]) -> None:
    """Never returns. `work` is to wait only through the `IO` that it gets."""
    hanging: list[_WatchedRelay] = []
    while True:
        relay = _WatchedRelay(table, work)
        try:
            while not relay.note_tick():
                finish(table.io.sleep(TICK_SECONDS))
        finally:
            relay.give_up()
        log.warning("the database %s has not answered the outbox's relay for %d s, so the relay connects again",
                    table.database_name, SILENT_TICKS_MAX * TICK_SECONDS)

        hanging.append(relay)
        while len(hanging := [each for each in hanging if not each.has_ended]) >= GIVEN_UP_MAX:
            finish(table.io.sleep(TICK_SECONDS))
