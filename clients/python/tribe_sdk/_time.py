"""Time spans and deadlines, as callers write them and as nodes take them."""
import math
import re
from datetime import datetime, timedelta

Span = float | str | timedelta
"""Seconds, a `timedelta`, or text with a unit, such as "250ms", "5m" or "3d"."""

_SPAN = re.compile(r"(-?(?:\d+\.?\d*|\.\d+))(ms|s|m|h|d|)")
_UNIT_SECONDS = {"ms": 0.001, "": 1, "s": 1, "m": 60, "h": 3600, "d": 86_400}


def seconds_of(span: Span) -> float:
    """Raises ValueError if `span` is no time span."""
    if isinstance(span, timedelta):
        return span.total_seconds()
    if isinstance(span, int | float) and not isinstance(span, bool) and math.isfinite(span):
        return float(span)
    if isinstance(span, str) and (match := _SPAN.fullmatch(span)):
        return float(match[1]) * _UNIT_SECONDS[match[2]]
    raise ValueError(f"{span!r} is not a time span such as 300, '5m' or timedelta(hours=1)")


def looks_like_span(value: object) -> bool:
    """Text counts only with a unit, because bare digits may be anything, such as a status."""
    if isinstance(value, str):
        return bool((match := _SPAN.fullmatch(value)) and match[2])
    return isinstance(value, int | float | timedelta)


def span_text(span: Span) -> str:
    """Rounds up to whole milliseconds. A negative span means now."""
    milliseconds = math.ceil(round(seconds_of(span) * 1000, 3))
    return f"{max(milliseconds, 0)}ms"


def time_text(time: datetime) -> str:
    """RFC 3339. Raises ValueError without a time zone, because machines would disagree on what the time means."""
    if not isinstance(time, datetime):
        raise TypeError(f"{time!r} is not a datetime")
    if time.utcoffset() is None:
        raise ValueError(f"{time} has no time zone")
    return time.isoformat()
