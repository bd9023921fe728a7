"""The breaker by which one process decides while no node answers. It has the nodes' default settings."""
import collections

CALLS_MIN = 20
WINDOW_SECONDS = 30
FAILURES_IN_A_ROW = 5
OPEN_SECONDS = 5


class LocalBreaker:
    """Its owner passes the time, and holds a lock."""

    def __init__(self) -> None:
        self._calls: collections.deque[tuple[float, bool]] = collections.deque(maxlen=CALLS_MIN)
        """When each ended, and whether it failed."""
        self._streak_length = 0
        self._streak_began = 0.0
        self.open_until = 0.0
        """0: it is closed."""

    def allows_call(self, now: float) -> bool:
        if now < self.open_until:
            return False
        # After a break, one call goes first, and the others wait for how it ends.
        if self.open_until:
            self.open_until = now + OPEN_SECONDS
        return True

    def note_call(self, now: float, has_failed: bool) -> None:
        if not has_failed and self.open_until:
            self.open_until = 0
            self._calls.clear()
        self._calls.append((now, has_failed))
        if not has_failed:
            self._streak_length = 0
            return

        if not self._streak_length:
            self._streak_began = now
        self._streak_length += 1
        recent = [failed for at, failed in self._calls if now - at < WINDOW_SECONDS]
        is_frequent = len(recent) == CALLS_MIN and sum(recent) * 2 >= CALLS_MIN
        is_lasting = self._streak_length >= FAILURES_IN_A_ROW and now - self._streak_began > WINDOW_SECONDS
        if is_frequent or is_lasting:
            self.open_until = now + OPEN_SECONDS
