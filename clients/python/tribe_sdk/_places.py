"""Limits the requests that one event loop has under way, because each needs a file descriptor.

Blocking code needs no such limit: it has one request for each of its threads.
"""
import asyncio

from ._errors import Unavailable
from ._process import per_loop

PLACES_MAX = 64
HOLD_SECONDS_MAX = 1
WAITERS_MAX = 50_000
WAIT_SECONDS_MAX = 30


class _Places:
    def __init__(self) -> None:
        self.free = asyncio.Semaphore(PLACES_MAX)
        self.waiter_count = 0

    async def acquire(self) -> None:
        if not self.free.locked():
            await self.free.acquire()
            return
        if self.waiter_count >= WAITERS_MAX:
            raise Unavailable(f"{WAITERS_MAX} requests to Tribe already wait in this event loop")

        self.waiter_count += 1
        try:
            async with asyncio.timeout(WAIT_SECONDS_MAX):
                await self.free.acquire()
        except TimeoutError:
            raise Unavailable(f"This request to Tribe has waited {WAIT_SECONDS_MAX} s behind others") from None
        finally:
            self.waiter_count -= 1


_places = per_loop(_Places)


class Place:
    """One request's turn. A request that may be slow gives it up after a while, so that quick ones can pass."""

    def __init__(self, patience: float) -> None:
        self._patience = patience
        self._held: _Places | None = None
        self._timer: asyncio.TimerHandle | None = None

    async def __aenter__(self) -> None:
        places = _places()
        await places.acquire()
        self._held = places
        if self._patience > HOLD_SECONDS_MAX:
            self._timer = asyncio.get_running_loop().call_later(HOLD_SECONDS_MAX, self._release)

    async def __aexit__(self, *_: object) -> None:
        if self._timer:
            self._timer.cancel()
        self._release()

    def _release(self) -> None:
        if self._held:
            self._held.free.release()
        self._held = None
