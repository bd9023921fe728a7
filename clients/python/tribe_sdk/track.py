"""Reports what the application does. No call waits or raises: events go out once a second, and are lost in an outage.

Times are in seconds, or a `timedelta`. Each route, and each combination of labels, is a series of its own on the nodes,
so put no ids into them.
"""
import math
import re
from collections.abc import Mapping
from datetime import timedelta
from typing import Any

from ._failures import describe
from ._log import warn_once
from ._process import per_process
from ._reports import Batches
from ._text import head_of

__all__ = ["count", "error", "gauge", "operation", "query", "request", "timing", "user"]

# A node refuses a batch as a whole, so no event may pass its limits.
_NAME_BYTES_MAX = 256
_LABELS_MAX = 10
_LABEL_NAME = re.compile(r"(?!__|metric$)[a-zA-Z_][a-zA-Z0-9_]{0,63}")
_METHODS = {"GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"}
"""A visitor can make up any number of others."""
_FIGURE_MAX = 1e15
_SECONDS_MAX = 86_400

_events = per_process(lambda: Batches("/v1/metrics/events", "events", interval=1))


def request(route: str, status: int, seconds: float | timedelta, method: str | None = None) -> None:
    """A request that was answered. `route` is a pattern, such as `/tours/{id}`.

        track.request("/tours/{id}", 200, seconds, "GET")

    With `method`, an alert notices a POST that always fails, even while the route's GET works.
    """
    number = _number(status)
    status = int(number) if 100 <= number < 600 else 500
    event = {"kind": "request", "route": _name(route), "status": status, "duration": _duration(seconds)}
    if (name := str(method).upper()) in _METHODS:
        event["method"] = name
    _events().add(event)


def query(seconds: float | timedelta) -> None:
    """A database query.

        track.query(time.monotonic() - began)
    """
    _events().add({"kind": "query", "duration": _duration(seconds)})


def user(id: object) -> None:
    """A user who is active now. Nodes keep only a hash of the id.

        track.user(request.user.id)
    """
    _events().add({"kind": "user", "id": _name(id)})


def error(error: BaseException, route: str | None = None) -> None:
    """An exception, with the route or operation in which it happened.

        track.error(error, "/checkout")
    """
    if not isinstance(error, BaseException):
        error = Exception(error)
    words = describe(error)
    event = {"kind": "error", "class": _name(words["class"]), "message": words["message"]}
    if route:
        event["route"] = _name(route)
    _events().add(event)


def operation(name: str, is_ok: bool, seconds: float | timedelta) -> None:
    """A call to another service. Calls through a breaker are counted without this.

        track.operation("geocoder", response.is_success, response.elapsed)
    """
    outcome = "success" if is_ok else "failure"
    _events().add({"kind": "operation", "name": _name(name), "outcome": outcome, "duration": _duration(seconds)})


def count(name: str, /, by: float = 1, **labels: object) -> None:
    """Adds to a counter of your own. `by` is not negative.

        track.count("orders", country="BE")
    """
    _add_own_metric("counter", name, by, labels)


def gauge(name: str, /, value: float, **labels: object) -> None:
    """Sets a gauge of your own, which keeps its latest value.

        track.gauge("free_seats", 12, tour="alps")
    """
    _add_own_metric("gauge", name, value, labels)


def timing(name: str, /, seconds: float | timedelta, **labels: object) -> None:
    """Records how long something of your own took.

        track.timing("invoice_pdf", seconds)
    """
    _add_own_metric("timing", name, _duration(seconds), labels)


def _add_own_metric(kind: str, name: str, value: object, labels: Mapping[str, object]) -> None:
    """Leaves out, with a warning, a value or a label that a node would refuse."""
    subject = f"the {kind} '{_name(name)}'"
    number = _number(value)
    if not abs(number) <= _FIGURE_MAX or (kind == "counter" and number < 0):
        warn_once(f"{subject} ignores the value {number}", f"{subject} value")
        return

    valid: dict[str, str] = {}
    for label, text in labels.items():
        if text is None:
            continue
        if _LABEL_NAME.fullmatch(label) and len(valid) < _LABELS_MAX:
            valid[label] = _name(str(text).lower() if isinstance(text, bool) else text)
        else:
            rule = f"it takes {_LABELS_MAX} names of letters, digits and _, except 'metric'"
            warn_once(f"{subject} ignores the label '{label}': {rule}", f"{subject} label")
    _events().add({"kind": kind, "name": _name(name), "value": number, "labels": valid})


def _name(text: object) -> str:
    return head_of(str(text), _NAME_BYTES_MAX) or "unknown"


def _number(value: Any) -> float:
    try:
        return value.total_seconds() if isinstance(value, timedelta) else float(value)
    except (TypeError, ValueError, OverflowError):
        return math.nan


def _duration(seconds: object) -> float:
    number = _number(seconds)
    return round(min(number, _SECONDS_MAX), 6) if number > 0 else 0
