"""Sends what a handler reports of its progress.

Only the newest value counts, so a handler may report as often as it likes. The background thread sends it, because a
handler need not pause for that. One request is under way at a time, or an older value could overtake a newer one.
"""
import json
import math
import threading
import time
from collections.abc import Callable, Mapping
from concurrent import futures
from typing import Any

from ._background import run_later
from ._connection import insist
from ._errors import TribeError, Unavailable
from ._io import BLOCKING, IO, finish
from ._log import warn_once
from ._text import segment, to_json
from ._values import encode_plain

PROGRESS_BYTES_MAX = 65_536
INTERVAL_SECONDS = 1
"""From the start of one request to that of the next."""
PATIENCE = 2
"""Seconds that a node has for a report. The job's ending waits for the last one."""


class ProgressReports:
    """Those of one run. No report ever fails the job, but its answer may tell that the lease has ended."""

    def __init__(self, leased: Mapping[str, Any], on_lease_end: Callable[[TribeError], None]) -> None:
        self._leased = leased
        self._on_lease_end = on_lease_end
        self._lock = threading.Lock()
        """Guards `_unsent`, `_sending` and `_sent_at`."""
        self._unsent: str | None = None
        """The JSON of the newest value, unless that has been sent."""
        self._sending: futures.Future[None] | None = None
        self._sent_at = -math.inf
        self._has_ended = False

    def report(self, value: Any) -> None:
        text = None if self._has_ended else self.text_of(value)
        if text is not None:
            with self._lock:
                self._unsent = text
            self._maybe_schedule()

    def text_of(self, value: Any) -> str | None:
        """None, after a warning: a node would not keep this value."""
        try:
            text = to_json(encode_plain(value))
        except TypeError as error:
            self._warn_of_loss(error)
            return None
        if len(text.encode(errors="replace")) > PROGRESS_BYTES_MAX:
            self._warn_of_loss("it has more than 64 KiB")
            return None
        return text

    async def flush(self, io: IO) -> None:
        """Sends the newest value without waiting for its turn. It gives up if an earlier request hangs."""
        # The background thread may take the value first. Its request is then the one to wait for.
        for _ in range(2):
            sending = self._sending
            if sending and not await io.wait_for_future(sending, PATIENCE):
                return
            if await self._maybe_send(io, pause=0):
                return

    async def end(self, io: IO) -> None:
        """Sends the last value, and ignores later ones."""
        self._has_ended = True
        await self.flush(io)

    def _maybe_schedule(self) -> None:
        if self._unsent is not None and not self._sending and not self._has_ended:
            delay = max(self._sent_at + INTERVAL_SECONDS - time.monotonic(), 0)
            run_later(self._send_in_background, delay, is_flushable=False)

    def _send_in_background(self) -> None:
        if not self._has_ended and not finish(self._maybe_send(BLOCKING, pause=INTERVAL_SECONDS)):
            self._maybe_schedule()

    async def _maybe_send(self, io: IO, pause: float) -> bool:
        """False: there is no new value, a request is under way, or the last one began less than `pause` ago."""
        with self._lock:
            text = self._unsent
            if text is None or self._sending or time.monotonic() < self._sent_at + pause:
                return False
            sending: futures.Future[None] = futures.Future()
            self._sending = sending
            self._unsent = None
            self._sent_at = time.monotonic()

        is_settled = False
        try:
            is_settled = await self._send(io, text)
        finally:
            with self._lock:
                self._sending = None
                if not is_settled and self._unsent is None:
                    self._unsent = text
            sending.set_result(None)
        self._maybe_schedule()
        return True

    async def _send(self, io: IO, text: str) -> bool:
        """False: another try may succeed."""
        content = {"token": self._leased["token"], "progress": json.loads(text)}
        path = f"/v1/jobs/{segment(self._leased['id'])}/extend"
        try:
            await insist(io, "POST", path, content, seconds=0, patience=PATIENCE)
        except Unavailable:
            return False
        except TribeError as error:
            if error.status in (404, 409):
                self._on_lease_end(error)
            else:
                self._warn_of_loss(error)
        return True

    def _warn_of_loss(self, reason: object) -> None:
        job_type = self._leased["type"]
        warn_once(f"the progress of a job '{job_type}' is not kept: {reason}", f"progress {job_type}")
