"""What a process keeps of the cache: recent values for outages, and the loads that it has under way."""
import collections
import dataclasses
import math
import re
import threading
import time
from concurrent.futures import Future

from ._http import Answer
from ._io import IO
from ._process import per_process

MEMORY_CHARACTERS_MAX = 8_000_000
ENTRY_CHARACTERS = 200
"""What an entry counts besides its key and its text."""
MEMORY_SECONDS_MAX = 60
"""A change made elsewhere goes unheard during an outage, so a remembered value counts for no longer."""

_TTL = re.compile(r"ttl=(-?\d+)")


@dataclasses.dataclass
class SharedLoad:
    """One caller's search for a value, whose outcome other callers of this process wait for."""

    until: float
    outcome: Future[str | Exception | None] = dataclasses.field(default_factory=Future)
    """The value's JSON, or the failure. The empty text: the value cannot be shared. None: the caller has left."""


class Memory:
    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._entries: collections.OrderedDict[str, tuple[str, float]] = collections.OrderedDict()
        """The text and its deadline by key, oldest first."""
        self._size = 0
        self._loads: dict[str, dict[IO, SharedLoad]] = {}
        """A blocking caller joins no async load, which may need the very thread that it would block."""
        self.change_count = 0
        """Rises with each change by this process, so that what was read before a change is not remembered."""

    def remember(self, key: str, text: str, seconds: float, change_count: int) -> None:
        """`change_count` is the count from before the value was read or loaded."""
        with self._lock:
            if change_count != self.change_count:
                return
            self._forget(key)
            self._entries[key] = (text, time.monotonic() + min(seconds, MEMORY_SECONDS_MAX))
            self._size += len(key) + len(text) + ENTRY_CHARACTERS
            while self._size > MEMORY_CHARACTERS_MAX:
                self._forget(next(iter(self._entries)))

    def remember_answer(self, key: str, answer: Answer, change_count: int) -> str:
        """Returns the text of a hit."""
        text = answer.body.decode(errors="replace")
        ttl = _TTL.search(answer.header(b"cache-status"))
        self.remember(key, text, int(ttl[1]) if ttl else math.inf, change_count)
        return text

    def recall(self, key: str) -> str | None:
        entry = self._entries.get(key)
        return entry[0] if entry and entry[1] > time.monotonic() else None

    def forget(self, key: str) -> None:
        with self._lock:
            self._forget(key)

    def note_change(self, key: str | None) -> int:
        """After a change, nobody joins a load that began before it. None: any key. Returns the new count."""
        with self._lock:
            self.change_count += 1
            if key is None:
                self._entries.clear()
                self._size = 0
                self._loads.clear()
            else:
                self._forget(key)
                self._loads.pop(key, None)
            return self.change_count

    def join_or_begin_load(self, io: IO, key: str, seconds: float) -> tuple[SharedLoad, bool]:
        """Returns the key's load, and whether it is a new one, which the caller has to end."""
        now = time.monotonic()
        with self._lock:
            loads = self._loads.setdefault(key, {})
            is_new = io not in loads or loads[io].until <= now
            if is_new:
                loads[io] = SharedLoad(until=now + seconds)
            return loads[io], is_new

    def end_load(self, io: IO, key: str, load: SharedLoad, outcome: str | Exception | None) -> None:
        """The first outcome stands."""
        with self._lock:
            loads = self._loads.get(key, {})
            if loads.get(io) is load:
                del loads[io]
                if not loads:
                    del self._loads[key]
        if not load.outcome.done():
            load.outcome.set_result(outcome)

    def _forget(self, key: str) -> None:
        if entry := self._entries.pop(key, None):
            self._size -= len(key) + len(entry[0]) + ENTRY_CHARACTERS


memory = per_process(Memory)
