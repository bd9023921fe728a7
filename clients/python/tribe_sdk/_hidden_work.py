"""Reports work whose errors the application may never see.

A fallback, a stale value and `step.attempt` all hide errors. For the alert `only-failing`, an operation fails by an
error event under its name, which has to follow the operation's own event.
"""
import math
import re
import time

from . import track
from ._connection import all_nodes
from ._failures import is_breaker_open
from ._log import warn_once
from ._process import per_process

ERROR_INTERVAL = 17
"""Nodes count failures that are 15 s apart. More errors would add nothing, and would fire the alert `errors`."""
NAMES_MAX = 50
"""For refreshes and steps together. Each name takes series on the nodes."""
REFRESH_NAMES_MAX = 40
"""Keys that begin with random letters must leave some names for steps."""
NAME_LENGTH_MAX = 80

_names = per_process(set[str])
_last_error_times = per_process(dict[str, float])


class HiddenCall:
    """One call that has begun. It is reported only if it is told how it has ended."""

    def __init__(self, name: str, names_max: int) -> None:
        self._name = name[:NAME_LENGTH_MAX].strip()
        self._names_max = names_max
        self._began = time.monotonic()

    def note_success(self) -> None:
        if self._admit_name():
            track.operation(self._name, True, time.monotonic() - self._began)

    def note_failure(self, error: BaseException) -> None:
        if not is_breaker_open(error) and self._admit_name():
            track.operation(self._name, False, time.monotonic() - self._began)
            maybe_report_error(self._name, error)

    def _admit_name(self) -> bool:
        if not all_nodes():
            return False
        names = _names()
        if len(names) < self._names_max:
            names.add(self._name)
        if self._name not in names:
            reason = "this process has too many names of refreshes and steps"
            warn_once(f"'{self._name}' raises no alerts: {reason}", f"names {self._names_max}")
        return self._name in names


def begin_load(key: str) -> HiddenCall:
    first_word = re.split("[^a-zA-Z]", key, maxsplit=1)[0]
    return HiddenCall(f"refresh {first_word}", REFRESH_NAMES_MAX)


def begin_step(job_type: str, name: str) -> HiddenCall:
    first_word = re.split(r"[\W\d_]", name, maxsplit=1)[0]
    return HiddenCall(f"step {job_type} {first_word}", NAMES_MAX)


def maybe_report_error(name: str, error: BaseException) -> None:
    """For an operation whose failure has just been tracked."""
    now = time.monotonic()
    times = _last_error_times()
    if now - times.get(name, -math.inf) >= ERROR_INTERVAL:
        times[name] = now
        track.error(error, name)
