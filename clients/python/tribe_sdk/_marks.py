"""Marks for what JSON cannot say, which all clients share.

They are `"$date:2026-01-31T00:00:00Z"`, `"$bigint:5"`, `["$set:", 1, 2]` and `["$map:", [1, 2]]`. Text that looks like
a mark gets another `$`.

These functions visit every cell of a value. So they test for the commonest types first, and do without `match`, whose
class patterns take several times as long.
"""
import collections
import math
import re
from collections.abc import Hashable, Iterator
from datetime import datetime
from typing import Any

from pydantic_core import to_jsonable_python

from ._log import warn_once
from ._text import to_json

SAFE_INTEGER_MAX = 2**53 - 1
"""JavaScript would round a greater number."""

_MARK = re.compile(r"\$+(?:date|bigint|map|set):")
_MARK_END = re.compile(r"\$(?:date|bigint|map|set):")
"""For searching long texts, which is quick only if a pattern begins with a fixed character."""
_LIST_MARKS = ("$map:", "$set:")
_NEVER_MARKED = frozenset([int, float, bool, type(None)])


def has_marks(data: Any) -> bool:
    return _MARK_END.search(to_json(data)) is not None


def marked(value: Any, marks_dates: bool) -> Any:
    """Turns Python's own types into JSON data with marks. Raises ValueError for what would be lost."""
    kind = type(value)
    if kind is str:
        if not value.isascii():
            value.encode()  # Half a character is no valid JSON.
        return f"${value}" if "$" in value and _MARK.match(value) else value
    if kind is int:
        return f"$bigint:{value}" if abs(value) > SAFE_INTEGER_MAX else value
    if kind is bool or value is None:
        return value
    if isinstance(value, float):
        if not math.isfinite(value):
            raise ValueError(f"JSON has no {value}")
        return float(value)
    if isinstance(value, dict):
        return {
            key if type(key) is str and key.isascii() else _key_text(key): marked(each, marks_dates)
            for key, each in value.items()}
    if isinstance(value, (list, tuple)):
        return [marked(each, marks_dates) for each in value]
    if isinstance(value, (set, frozenset)):
        # Each process has its own order, and an idempotency key covers the bytes of a request.
        return ["$set:", *sorted((marked(each, marks_dates) for each in value), key=repr)]
    if isinstance(value, datetime) and value.utcoffset() is not None:
        _warn_of_lost_zone(value)
        if marks_dates:
            return f"$date:{value.isoformat()}"

    refuse_lost_value(value)
    simpler = to_jsonable_python(value)
    return simpler if type(simpler) is kind else marked(simpler, marks_dates)


def unmarked(data: Any) -> Any:
    """Undoes `marked`, in a copy. Raises ValueError for a mark that no client writes."""
    if isinstance(data, str):
        return _unmarked_text(data) if "$" in data and _MARK.match(data) else data
    if isinstance(data, dict):
        return {key: each if type(each) in _NEVER_MARKED else unmarked(each) for key, each in data.items()}
    if not isinstance(data, list):
        return data
    if data and data[0] in _LIST_MARKS:
        return _unmarked_collection(data[0], unmarked(data[1:]))
    return [each if type(each) in _NEVER_MARKED else unmarked(each) for each in data]


def unmark_parsed(data: Any, text: str) -> Any:
    """Like `unmarked`, for data that has just been parsed from `text`. It changes that data, and returns it.

    The text tells how many marks there can be, so the search ends after the last one. It goes level by level, because
    a lone mark is usually near the top, as is the date of a page with many rows.
    """
    marks_left = _count_possible_marks(text)
    top = [data]
    containers: collections.deque[Any] = collections.deque([top])
    while marks_left and containers:
        container = containers.popleft()
        for place, each in container.items() if type(container) is dict else enumerate(container):
            kind = type(each)
            if kind is str:
                if "$" in each and _MARK.match(each):
                    container[place] = _unmarked_text(each)
                    marks_left -= 1
            elif kind is list and each and each[0] in _LIST_MARKS:
                container[place] = unmarked(each)
                marks_left -= 1
            elif kind is dict or kind is list:
                containers.append(each)
    return top[0]


def without_marks(data: Any) -> Any:
    """Turns the result of `marked` into plain JSON data, in which a set is a list."""
    if isinstance(data, dict):
        return {key: each if type(each) in _NEVER_MARKED else without_marks(each) for key, each in data.items()}
    if not isinstance(data, list):
        return unmarked(data)
    if data and data[0] == "$set:":
        return without_marks(data[1:])
    return [each if type(each) in _NEVER_MARKED else without_marks(each) for each in data]


def refuse_lost_value(value: Any) -> None:
    """Pydantic would write a secret as asterisks, and would use up an iterator."""
    if hasattr(type(value), "get_secret_value"):
        raise ValueError("a secret would be stored as asterisks")
    if isinstance(value, Iterator):
        raise ValueError("an iterator can be read only once; pass a list")  # noqa: TRY004


def _count_possible_marks(text: str) -> float:
    """Never too few. It also counts what only looks like a mark, such as a key."""
    if "$" not in text or '"$' not in text:  # The search for one character is by far the quicker.
        return 0
    # Another program may have spelled a mark with escapes.
    return math.inf if "\\" in text and "\\u00" in text else len(_MARK_END.findall(text))


def _unmarked_text(text: str) -> Any:
    mark, _, rest = text.partition(":")
    if mark == "$date":
        return datetime.fromisoformat(rest)
    return int(rest) if mark == "$bigint" else text.removeprefix("$")


def _unmarked_collection(mark: str, members: Any) -> Any:
    if mark == "$set:":
        return set(members) if all(isinstance(each, Hashable) for each in members) else members
    try:
        return dict(members)
    except TypeError:  # A key of JavaScript's Map may be an object.
        return members


def _key_text(key: Any) -> str:
    refuse_lost_value(key)
    if isinstance(key, datetime):
        _warn_of_lost_zone(key)
    text = key if type(key) is str else str(to_jsonable_python(key))
    text.encode()
    return text


def _warn_of_lost_zone(time: datetime) -> None:
    if _has_named_zone(time):
        advice = "call astimezone on it before you add days or show it, or send it in UTC"
        warn_once(f"a datetime keeps its offset, but loses its time zone {time.tzinfo}; {advice}", "lost zone")


def _has_named_zone(time: datetime) -> bool:
    """Only a zone whose offset never changes can tell that offset without being given a time."""
    try:
        return time.tzinfo is not None and time.tzinfo.utcoffset(None) is None and time.tzname() != "UTC"
    except Exception:  # noqa: BLE001 (an application's own zone may need a time, or have no `tzname`)
        return True
