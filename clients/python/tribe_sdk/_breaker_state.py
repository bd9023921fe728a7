"""One process's view of a circuit breaker, and its reports to the nodes."""
import dataclasses
import math
import threading
import time
from collections.abc import Mapping
from typing import Any

from ._background import run_later
from ._connection import Request, json_object_of, try_to_ask
from ._http import Answer
from ._io import BLOCKING, IO, finish
from ._local_breaker import LocalBreaker
from ._process import per_process
from ._reports import Batches
from ._text import segment
from ._time import seconds_of, span_text

VERDICT_SECONDS = 5
"""A verdict of the cluster counts this long. Every report of a call brings a new one."""
DOUBT_SECONDS = 0.2
"""Nodes answer a report before they have weighed it. After a failure, "closed" therefore counts only this long."""
REPORT_INTERVAL = 0.2
REFUSALS_INTERVAL = 1
DURATION_MAX = 86_400


@dataclasses.dataclass(eq=False)
class Call:
    """A call that was allowed."""

    token: str | None = None
    """From the node that has allowed it. None: this process has."""
    is_probe: bool = False
    began: float = dataclasses.field(default_factory=time.monotonic)
    was_reported_slow: bool = False
    has_ended: bool = False


@dataclasses.dataclass(frozen=True)
class _Verdict:
    state: str = ""
    heard_at: float = -math.inf
    denied_until: float = 0


class BreakerState:
    def __init__(self, name: str) -> None:
        self._path = f"/v1/breakers/{segment(name)}"
        self._reports = Batches(f"{self._path}/report", "reports", REPORT_INTERVAL, self._note_verdict)
        self._verdict = _Verdict()
        self._failed_at = -math.inf
        self._slow_after: float | None = None
        """None: the node takes no reports of running calls."""
        self._lock = threading.Lock()
        """Guards what follows."""
        self._local = LocalBreaker()
        self._watched_calls: dict[Call, None] = {}
        """Those that are running and not yet slow, oldest first."""
        self._refusal_count = 0

    async def begin_call(self, io: IO, is_nested: bool) -> Call | None:
        """None: the breaker is open. A call inside another passes, or a probe that makes one could never succeed."""
        call = Call() if is_nested else await self._ask_permission(io)
        if call and self._slow_after:
            with self._lock:
                self._watched_calls[call] = None
            run_later(self._report_slow_calls, self._slow_after, is_flushable=False)
        return call

    def end_call(self, call: Call, report: Mapping[str, Any] | None, has_failed: bool | None) -> None:
        """`report` is None if the call says nothing about the service. So is `has_failed`, for the local breaker."""
        with self._lock:
            call.has_ended = True
            self._watched_calls.pop(call, None)
            if has_failed is not None:
                self._local.note_call(time.monotonic(), has_failed)
        # Unreported, a probe or a slow call would count as failed.
        if report is None and (call.is_probe or call.was_reported_slow):
            report = {"outcome": "ignored"}
        if report is not None:
            self._add_report(call, {**report, "wasRunning": True} if call.was_reported_slow else report)

    def find_time_left(self) -> float:
        """After a refusal: the seconds until a call may pass, by the nodes' recent verdict or this process's own."""
        now = time.monotonic()
        verdict = self._verdict
        is_by_nodes = now - verdict.heard_at < VERDICT_SECONDS and now < verdict.denied_until
        return max((verdict.denied_until if is_by_nodes else self._local.open_until) - now, 0)

    async def _ask_permission(self, io: IO) -> Call | None:
        """Asks a node only if there is no recent verdict, or if the breaker is about to let single calls through."""
        now = time.monotonic()
        verdict = self._verdict
        age = now - verdict.heard_at
        if age < VERDICT_SECONDS and now < verdict.denied_until:
            self._count_refusal()
            return None
        trusted_seconds = DOUBT_SECONDS if verdict.heard_at < self._failed_at + 1 else VERDICT_SECONDS
        if age < trusted_seconds and verdict.state in ("closed", "disabled", "observe"):
            return Call()

        said = self._note_verdict(await try_to_ask(io, Request("POST", f"{self._path}/acquire")))
        if said:
            return Call(said.get("token"), said["state"] == "half_open") if said.get("allow") else None

        with self._lock:
            is_allowed = self._local.allows_call(time.monotonic())
        if not is_allowed:
            self._count_refusal()
        return Call() if is_allowed else None

    def _note_verdict(self, answer: Answer | None) -> dict[str, Any] | None:
        said = json_object_of(answer) if answer and answer.status == 200 else {}
        if "state" not in said:
            return None
        now = time.monotonic()
        is_open = said["state"] in ("open", "forced_open") or said.get("allow") is False
        denied_until = now + seconds_of(said.get("retryAfter", VERDICT_SECONDS)) if is_open else 0
        self._verdict = _Verdict(said["state"], now, denied_until)
        self._slow_after = seconds_of(said.get("slowAfter") or 0) or None
        return said

    def _add_report(self, call: Call, report: Mapping[str, Any]) -> None:
        now = time.monotonic()
        if report["outcome"] in ("failure", "running"):
            self._failed_at = now
        origin = {"token": call.token} if call.token else {"local": True}
        self._reports.add({**report, **origin, "duration": span_text(min(now - call.began, DURATION_MAX))})

    def _report_slow_calls(self) -> None:
        """A service that hangs must open the breaker before its calls end."""
        while slow_after := self._slow_after:
            with self._lock:
                call = next(iter(self._watched_calls), None)
                if call is None:
                    return
                seconds_left = call.began + slow_after - time.monotonic()
                if seconds_left <= 0:
                    del self._watched_calls[call]
                    call.was_reported_slow = True
                    self._add_report(call, {"outcome": "running"})
            if seconds_left > 0:
                run_later(self._report_slow_calls, seconds_left, is_flushable=False)
                return

    def _count_refusal(self) -> None:
        """A node counts only the refusals that it gives itself."""
        with self._lock:
            self._refusal_count += 1
        run_later(self._report_refusals, REFUSALS_INTERVAL)

    def _report_refusals(self) -> None:
        with self._lock:
            count = self._refusal_count
            self._refusal_count = 0
        # The answer is dropped. As a verdict, it would change when this process next asks for permission.
        if count:
            request = Request("POST", f"{self._path}/report", '{"reports":[]}', {"X-Tribe-Refused": str(count)})
            finish(try_to_ask(BLOCKING, request))


_states = per_process(dict[str, BreakerState])


def state_of(name: str) -> BreakerState:
    states = _states()
    return states.get(name) or states.setdefault(name, BreakerState(name))
