"""Sends what a handler reports of its progress.

Only the newest value counts, so a handler may report as often as it likes. The background thread sends it, because a
handler need not pause for that. One request is under way at a time, or an older value could overtake a newer one.

The lines of the log share these requests. They cause one only if no other request has taken them for an interval.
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
from ._run_log import RunLog
from ._text import segment, to_json
from ._values import encode_plain

PROGRESS_BYTES_MAX = 65_536
INTERVAL_SECONDS = 1
"""From the start of one request to that of the next."""
PATIENCE = 2
"""Seconds that a node has for a report. The job's ending waits for the last one."""


class ProgressReports:
    """Those of one run. No report ever fails the job, but its answer may tell that the lease has ended."""

    def __init__(self, leased: Mapping[str, Any], lines: RunLog, on_lease_end: Callable[[TribeError], None]) -> None:
        self._leased = leased
        self._lines = lines
        lines.on_waiting = self._maybe_schedule
        self._on_lease_end = on_lease_end
        self._lock = threading.Lock()
        """Guards `_unsent`, `_sending` and `_sent_at`."""
        self._unsent: str | None = None
        """The JSON of the newest value, unless that has been sent."""
        self._sending: futures.Future[None] | None = None
        self._started_at = time.monotonic()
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

    async def flush(self, io: IO, with_lines: bool = False) -> None:
        """Sends the newest value without waiting for its turn. It gives up if an earlier request hangs."""
        # The background thread may take the value first. Its request is then the one to wait for.
        for _ in range(2):
            sending = self._sending
            if sending and not await io.wait_for_future(sending, PATIENCE):
                return
            if await self._maybe_send(io, with_lines):
                return

    async def end(self, io: IO, with_lines: bool) -> None:
        """Sends the last value, and ignores later values and lines. `with_lines`: no settlement will take the log."""
        self._has_ended = True
        self._lines.is_open = False
        await self.flush(io, with_lines)

    def _seconds_until_due(self) -> float:
        """Infinite: there is nothing to send."""
        waiting_since = self._lines.waiting_since if self._unsent is None else -math.inf
        return max(self._sent_at, waiting_since) + INTERVAL_SECONDS - time.monotonic()

    def _maybe_schedule(self) -> None:
        delay = self._seconds_until_due()
        if delay < math.inf and not self._sending and not self._has_ended:
            run_later(self._send_in_background, max(delay, 0), is_flushable=False)

    def _send_in_background(self) -> None:
        # A run that has just begun may not know yet that it is a replay.
        with_lines = self._lines.waiting_since < math.inf and time.monotonic() >= self._started_at + INTERVAL_SECONDS
        is_due = not self._has_ended and self._seconds_until_due() <= 0
        if not (is_due and finish(self._maybe_send(BLOCKING, with_lines))):
            self._maybe_schedule()

    async def _maybe_send(self, io: IO, with_lines: bool) -> bool:
        """False: there is nothing new, or a request is under way."""
        lines = self._lines.member() if with_lines else {}
        with self._lock:
            text = self._unsent
            if (text is None and not lines) or self._sending:
                return False
            sending: futures.Future[None] = futures.Future()
            self._sending = sending
            self._unsent = None
            self._sent_at = time.monotonic()

        is_settled = False
        try:
            is_settled = await self._send(io, text, lines)
        finally:
            with self._lock:
                self._sending = None
                if not is_settled and self._unsent is None:
                    self._unsent = text
            sending.set_result(None)
        self._maybe_schedule()
        return True

    async def _send(self, io: IO, text: str | None, lines: Mapping[str, Any]) -> bool:
        """False: another try may succeed."""
        content = {"token": self._leased["token"], **({} if text is None else {"progress": json.loads(text)}), **lines}
        path = f"/v1/jobs/{segment(self._leased['id'])}/extend"
        try:
            await insist(io, "POST", path, content, seconds=0, patience=PATIENCE)
        except Unavailable:
            return False
        except TribeError as error:
            if error.status in (404, 409):
                self._on_lease_end(error)
            else:
                self._warn_of_loss(error, "log" if text is None else "progress")
        self._lines.confirm(lines)
        return True

    def _warn_of_loss(self, reason: object, subject: str = "progress") -> None:
        job_type = self._leased["type"]
        warn_once(f"the {subject} of a job '{job_type}' is not kept: {reason}", f"{subject} {job_type}")
