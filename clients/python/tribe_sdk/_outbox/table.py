"""The table `tribe_outbox` of one database, and when its rows are sent."""
import abc
import contextlib
import time
from collections.abc import Callable
from datetime import datetime
from typing import NamedTuple

from .._io import BLOCKING, IO, HurriedIO, T
from .._log import log
from .order import FIRST_SEQ
from .statements import Dialect, Execute, Page, list_small_table
from .sweep import Sweep, Swept

TRY_SECONDS = 0.25
"""How long a commit waits for Tribe."""
TRY_PAUSE_FACTOR = 4
"""A failed try is followed by no other for this many times its length, so a silent node slows down few requests."""
LARGE_TABLE_SECONDS = 10
"""How long a table that was not small is taken to stay so."""

outboxes: dict[object, "OutboxTable"] = {}
"""Those that a worker relays."""


class Backlog(NamedTuple):
    waiting: int
    parked: int
    oldest_at: datetime | None
    """Of the waiting rows."""


class OutboxTable(abc.ABC):
    """Its methods block. With an async driver they run inside `perform`, where `io` and the driver can suspend them."""

    io: IO = BLOCKING
    is_async = False

    def __init__(self, database_name: str) -> None:
        self.database_name = database_name
        self.has_left_rows = False
        """This process has tried in vain to send some."""
        self._next_try_from: int | None = FIRST_SEQ
        """In case no relay runs, a try takes along what this process, or one before it, has left."""
        self._paused_until = 0.0
        self._large_until = 0.0

    @abc.abstractmethod
    def open_page(self, first_seq: int) -> contextlib.AbstractContextManager[Page]:
        """Where the database can, the page has locked its rows until it is closed, apart from those of others."""

    @abc.abstractmethod
    def read_backlog(self) -> Backlog:
        """In one query."""

    def read_page(self, dialect: Dialect, execute: Execute, first_seq: int) -> Page:
        if time.monotonic() >= self._large_until:
            if (listed := list_small_table(dialect, execute, first_seq)) is not None:
                return Page(dialect, execute, first_seq, listed)
            self._large_until = time.monotonic() + LARGE_TABLE_SECONDS
        return Page(dialect, execute, first_seq)

    def for_relay(self) -> "OutboxTable":
        return self

    def end_round(self, has_failed: bool) -> None:
        """A relay calls this before each pause."""

    async def perform(self, work: Callable[[], T]) -> T:
        return work()

    def try_after_commit(self, own_seq: int) -> None:
        """Only logs a failure: an exception would look like a commit that has failed."""
        began = time.monotonic()
        earlier = self._next_try_from
        first_seq = own_seq if earlier is None else min(own_seq, earlier)
        if began < self._paused_until:
            self._next_try_from = first_seq
            self.has_left_rows = True
            return

        io = HurriedIO(self.io, began + TRY_SECONDS)
        try:
            problem = Sweep(self.open_page, self.database_name, io, first_seq, own_seq).run().problem
        except Exception as error:  # noqa: BLE001
            problem = error
        if problem:
            now = time.monotonic()
            self._paused_until = now + min(now - began, TRY_SECONDS) * TRY_PAUSE_FACTOR
            if not self.has_left_rows:
                log.warning("jobs wait in the outbox of %s for a worker to send them: %s", self.database_name, problem)
        self._next_try_from = first_seq if problem else None
        self.has_left_rows = problem is not None

    def flush(self, after_page: Callable[[], None] = lambda: None, io: IO | None = None) -> Swept:
        """Gives each waiting row one try. Raises only the database's errors."""
        swept = Sweep(self.open_page, self.database_name, io or self.io, FIRST_SEQ).run(after_page)
        if not swept.problem:
            self._next_try_from = None
            self.has_left_rows = False
        return swept
