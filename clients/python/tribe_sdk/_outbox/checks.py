"""Judges a job as a node would. A node sees the job only after the commit, when a mistake can no longer undo it."""
from collections.abc import Callable, Mapping
from datetime import UTC, datetime, timedelta
from typing import Any

from .._text import NAME_BYTES_MAX, is_name
from .._time import seconds_of

TAGS_MAX = 9
"""A job has ten, and the tenth is the outbox's own, or a follow-up's `parent:ID`."""
DELAY_DAYS_MAX = 3650
SEQUENCE_KEY_BYTES_MAX = 256
LEVELS_MAX = 64
"""Of lists and dicts inside each other, including the job itself."""

_Check = Callable[[Any], None]
"""Raises ValueError."""


def check_job(body: Mapping[str, Any]) -> None:
    """Raises ValueError with the option's name. `body` is what `Prepared.body` returns."""
    _check_job(body)
    check_levels(body)
    _expect(body.get("queue") not in (".", ".."), "a queue other than . and ..")


def check_levels(body: Mapping[str, Any]) -> None:
    _expect(_count_levels(body) <= LEVELS_MAX, f"a payload of fewer than {LEVELS_MAX} levels")


def _count_levels(body: Mapping[str, Any]) -> int:
    containers: list[Any] = [body]
    count = 0
    while containers:
        count += 1
        containers = [
            value for each in containers for value in (each.values() if isinstance(each, dict) else each)
            if isinstance(value, dict | list | tuple)]
    return count


def _expect(is_met: object, wanted: str) -> None:
    if not is_met:
        raise ValueError(f"expected {wanted}")


def _check_name(text: object, bytes_max: int = NAME_BYTES_MAX) -> None:
    _expect(is_name(text, bytes_max), f"text of 1 to {bytes_max} bytes without control characters, got {text!r:.80}")


def _check_tags(tags: list[object]) -> None:
    _expect(len(tags) <= TAGS_MAX, f"at most {TAGS_MAX}, including tribe:typed; got {len(tags)}")
    for tag in tags:
        _check_name(tag)


def _check_time(text: str) -> None:
    latest = datetime.now(UTC) + timedelta(DELAY_DAYS_MAX)
    _expect(datetime.fromisoformat(text) <= latest, f"a time within {DELAY_DAYS_MAX} days")


def _check_jitter(value: Any) -> None:
    _expect(type(value) in (int, float) and 0 <= value <= 1, f"0 to 1, got {value!r}")


def _integer(least: int, most: int) -> _Check:
    def check(value: object) -> None:
        is_within = isinstance(value, int) and not isinstance(value, bool) and least <= value <= most
        _expect(is_within, f"{least} to {most}, got {value!r}")

    return check


def _span(least: str, most: str) -> _Check:
    shortest = seconds_of(least)
    longest = seconds_of(most)
    return lambda text: _expect(shortest <= seconds_of(text) <= longest, f"{least} to {most}, got {text}")


def _word(*words: str) -> _Check:
    return lambda text: _expect(text in words, f"one of {', '.join(words)}, got {text!r}")


def _group(checks: Mapping[str, _Check], *required: str, rule: _Check = lambda members: None) -> _Check:
    def check(members: Mapping[str, Any]) -> None:
        for name in required:
            _expect(name in members, f"the member '{name}'")
        for name, value in members.items():
            _expect(name in checks, f"only {', '.join(checks)}; got '{name}'")
            try:
                checks[name](value)
            except ValueError as error:
                raise ValueError(f"{name}: {error}") from None
        rule(members)

    return check


def _max_from(least: str) -> _Check:
    def check(members: Mapping[str, Any]) -> None:
        if least in members and "max" in members:
            _expect(seconds_of(members["max"]) >= seconds_of(members[least]), f"a max of at least '{least}'")

    return check


def _check_combination(job: Mapping[str, Any]) -> None:
    for first, second in _EXCLUSIVE_OPTIONS:
        _expect(first not in job or second not in job, f"{first} or {second}, not both")


def _check_limit(limit: Mapping[str, Any]) -> None:
    _expect("concurrency" in limit or "rate" in limit, "concurrency, rate or both")
    _expect("rate" not in limit or limit.get("cost", 1) <= limit["rate"]["count"], "a cost of at most the rate's count")


def _check_window(unique: Mapping[str, Any]) -> None:
    _expect(("window" in unique) == (unique["until"] == "window"), "the window as the value of 'until'")


_EXCLUSIVE_OPTIONS = (
    ("delay", "runAt"), ("debounce", "delay"), ("debounce", "runAt"), ("debounce", "unique"), ("replace", "unique"),
    ("replace", "debounce"), ("sequence", "debounce"), ("sequence", "replace"))
_DELAY = _span("0s", f"{DELAY_DAYS_MAX}d")
_WINDOW = _span("1ms", "365d")
_PAUSE = _span("1ms", "30d")
_SHARED_CHECKS: dict[str, _Check] = {
    "type": _check_name,
    "payload": lambda payload: None,
    "delay": _DELAY,
    "runAt": _check_time,
    "expiresIn": _WINDOW,
    "priority": _integer(0, 9),
    "maxAttempts": _integer(1, 1000),
    "timeout": _span("100ms", "1d"),
    "tags": _check_tags,
    "backoff": _group(
        {"kind": _word("fixed", "linear", "exponential"), "base": _PAUSE, "max": _PAUSE, "jitter": _check_jitter},
        rule=_max_from("base")),
    "unique": _group(
        {"key": _check_name, "until": _word("started", "finished", "window"), "window": _WINDOW}, "key",
        rule=_check_window),
    "limit": _group(
        {"key": _check_name, "concurrency": _integer(1, 10_000),
         "rate": _group({"count": _integer(1, 10**9), "per": _PAUSE}, "count", "per"), "cost": _integer(0, 10**9)},
        "key", rule=_check_limit),
}
"""For a job and its follow-ups."""
_check_job = _group({
    **_SHARED_CHECKS,
    "queue": _check_name,
    "replace": _check_name,
    "debounce": _group({"key": _check_name, "for": _WINDOW, "max": _DELAY}, "key", "for", rule=_max_from("for")),
    "sequence": _group({"key": lambda key: _check_name(key, SEQUENCE_KEY_BYTES_MAX), "onDead": _check_name}),
    "onComplete": _group(_SHARED_CHECKS, "type", rule=_check_combination),
    "onDead": _group(_SHARED_CHECKS, "type", rule=_check_combination),
}, rule=_check_combination)
