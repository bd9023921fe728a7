"""The lines that a run has logged, until a node has them.

Lines are numbered within their lease, and a node ignores the numbers that it has. So every request may carry all lines
that no answer has confirmed yet. The oldest make way for new ones, and a node counts the gap as dropped.
"""
import collections
import json
import math
import os
import threading
import time
from collections.abc import Callable, Mapping
from datetime import UTC, datetime
from typing import Any, Literal, NamedTuple, get_args

from ._text import head_of, to_json

LOG_BYTES_MAX = 65_536
"""Of the lines that a run buffers, and that a node takes at once."""
PART_BYTES_MAX = 4096
"""Of a line's text, and of its fields."""
LINE_OVERHEAD_BYTES = 16
FIELDS_DEPTH_MAX = 32
"""A node refuses a whole body that has more than 64 levels."""

Level = Literal["debug", "info", "warning", "error"]
_LEVELS = get_args(Level)


class _Line(NamedTuple):
    time: float
    level: str
    text: str
    fields: Any
    step: str | None
    is_cut: bool
    size: int
    """In bytes, as a node counts them."""

    def as_sent(self) -> dict[str, Any]:
        members = {
            "time": datetime.fromtimestamp(self.time, UTC).isoformat(timespec="milliseconds"),
            "level": self.level, "text": self.text, "fields": self.fields, "step": self.step,
            "cut": self.is_cut or None,
        }
        return {name: value for name, value in members.items() if value is not None}


class RunLog:
    """Any thread may use it. Unless its lease accepts a log, a run keeps no line."""

    def __init__(self, is_accepted: bool) -> None:
        self.on_waiting: Callable[[], None] = lambda: None
        """Called when `waiting_since` may have got a value."""
        self.is_open = is_accepted
        self._pid = os.getpid()
        self._lock = threading.RLock()
        """Guards all that follows. A signal's handler may log while its thread holds the lock."""
        self._lines: collections.deque[_Line] = collections.deque()
        self._first = 0
        """The number of the oldest line."""
        self._first_unsent = 0
        """No request has carried a line from this number on."""
        self._size = 0
        self._since = 0.0
        self._replays_left = 0
        """The saved steps that the handler has yet to pass."""

    def add(self, text: object, fields: Any, level: str, step: str | None) -> None:
        # A forked child would use the same numbers as its parent.
        if not self.is_open or os.getpid() != self._pid:
            return
        try:
            line = _line_of(str(text), fields, level, step)
        except Exception:  # noqa: BLE001 (`__str__` may raise anything)
            return

        with self._lock:
            was_empty = not self._lines
            if was_empty:
                self._since = time.monotonic()
            self._size += line.size
            self._lines.append(line)
            while self._size > LOG_BYTES_MAX and self._lines:
                self._drop_first()
        if was_empty:
            self.on_waiting()

    @property
    def waiting_since(self) -> float:
        """Since when lines have waited for a request. Infinite: there are none, or a replay may yet take them back."""
        return self._since if self._lines and not self._replays_left else math.inf

    def member(self) -> dict[str, Any]:
        """The member for a request, if there are lines."""
        if os.getpid() != self._pid:
            return {}
        with self._lock:
            first = self._first
            lines = list(self._lines)
            self._first_unsent = first + len(lines)
        return {"log": {"from": first, "lines": [line.as_sent() for line in lines]}} if lines else {}

    def confirm(self, content: Mapping[str, Any]) -> None:
        """A node has answered the request with this content."""
        if batch := content.get("log"):
            with self._lock:
                while self._lines and self._first < batch["from"] + len(batch["lines"]):
                    self._drop_first()
                self._since = time.monotonic()

    def expect_replays(self, count: int) -> None:
        """The handler is going to pass this many steps that earlier runs have saved."""
        self._replays_left = count
        self.on_waiting()

    def note_replay(self) -> None:
        """An earlier run has sent the lines so far. Their numbers are used again, so that they leave no gap."""
        with self._lock:
            if self._replays_left:
                self._replays_left -= 1
                self._lines.clear()
                self._size = 0
                self._first = self._first_unsent

    def _drop_first(self) -> None:
        self._size -= self._lines.popleft().size
        self._first += 1


def _line_of(whole: str, given_fields: Any, level: str, step: str | None) -> _Line:
    text = head_of(whole, PART_BYTES_MAX)
    fields, fields_size = (None, 0) if given_fields is None else _copy_fields(given_fields)
    is_cut = len(text) < len(whole) or (given_fields is not None and fields is None)
    size = LINE_OVERHEAD_BYTES + len(text.encode()) + fields_size + len((step or "").encode())
    return _Line(time.time(), level if level in _LEVELS else "info", text, fields, step, is_cut, size)


def _copy_fields(fields: Any) -> tuple[Any, int]:
    """Plain JSON and its size, with text for what JSON lacks. None: a node would not keep it, or refuse the request."""
    try:
        copy = json.loads(json.dumps(fields, default=str), parse_constant=str)
        size = len(to_json(copy).encode())
    except Exception:  # noqa: BLE001 (a circle, half a character, or any error of `__str__`)
        return None, 0
    return (None, 0) if size > PART_BYTES_MAX or _is_deeper_than(FIELDS_DEPTH_MAX, copy) else (copy, size)


def _is_deeper_than(levels: int, data: Any) -> bool:
    if not isinstance(data, dict | list):
        return False
    members = data.values() if isinstance(data, dict) else data
    return levels == 0 or any(_is_deeper_than(levels - 1, member) for member in members)
