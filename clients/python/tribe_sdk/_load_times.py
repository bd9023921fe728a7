"""How long the lease of a cached function lasts.

A node refuses a value that comes after its lease. A lease cannot be renewed: asking again would also succeed after a
deletion, and old data would be stored. So a function that turns out to be slow asks for a longer lease next time.
Only recent loads count, because callers wait for the whole lease of a loader that has crashed.
"""
from ._time import Span, seconds_of, span_text

LEASE_SECONDS_DEFAULT = 20
LEASE_SECONDS_MAX = 600
WAIT_SECONDS_MAX = 60
"""A node grants no longer lease, and lets no request wait for longer."""
RECENT_LOADS_MAX = 5


class LoadTime:
    """How long one function's loads may take, and so how long other callers wait for them."""

    def __init__(self, least: Span | None) -> None:
        self.seconds = LEASE_SECONDS_DEFAULT if least is None else seconds_of(least)
        if not 0 < self.seconds <= LEASE_SECONDS_MAX:
            raise ValueError(f"load_time: expected more than 0 and up to 10 minutes, got {least!r}")
        self.text = span_text(self.seconds)
        self._least_seconds = self.seconds
        self._recent_seconds: tuple[float, ...] = ()
        """Replaced as a whole, because threads share it."""

    def note_load(self, seconds: float) -> None:
        """For a load that has succeeded. One that hangs until it fails must not make callers wait longer."""
        self._recent_seconds = (*self._recent_seconds, seconds)[-RECENT_LOADS_MAX:]
        self.seconds = min(max(2 * max(self._recent_seconds), self._least_seconds), LEASE_SECONDS_MAX)
        self.text = span_text(self.seconds)
