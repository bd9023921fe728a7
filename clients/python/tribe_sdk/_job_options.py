"""The options of a job, and their form in a request."""
import math
import numbers
from collections.abc import Callable, Iterator, Mapping, Sequence
from datetime import datetime
from typing import Any, Literal, NotRequired, Required, TypedDict

from ._time import Span, span_text, time_text
from ._values import encode_plain


class Backoff(TypedDict, total=False):
    kind: Literal["fixed", "linear", "exponential"]
    base: Span
    max: Span
    jitter: float


class Unique(TypedDict):
    key: str
    until: NotRequired[Span]
    """Frees the key when the job has "finished" (the default), has "started", or a time after it was enqueued."""


Debounce = TypedDict("Debounce", {"key": str, "for": Span, "max": NotRequired[Span]})


class JobSequence(TypedDict):
    key: str
    on_dead: NotRequired[Literal["continue", "block"]]
    """By default, a dead job blocks the later ones until it is retried, cancelled or deleted."""


class Rate(TypedDict):
    count: int
    per: Span


class Limit(TypedDict, total=False):
    key: Required[str]
    concurrency: int
    rate: Rate
    cost: float | Callable[..., float]
    """How much of the key's rate each start spends. It is rounded up. Default: 1.

    In a declared job, it may be a function of some of the job's parameters, such as `lambda text: len(text) / 4`.
    """


class FollowUp(TypedDict, total=False):
    """A job for the same queue. Its handler has the parameters `payload` and `parent`."""

    type: Required[str]
    payload: Any
    priority: int
    max_attempts: int
    backoff: Backoff
    timeout: Span
    limit: Limit
    expires_in: Span


class Options(TypedDict, total=False):
    """How a job is enqueued. None stands for the default."""

    queue: str | None
    delay: Span | None
    run_at: datetime | None
    priority: int | None
    """9 goes first, and 0 last. Default: 5."""
    max_attempts: int | None
    """The first attempt included. Default: 20."""
    backoff: Backoff | None
    tags: Sequence[str] | None
    unique: str | Unique | None
    """While a job has this key, its queue takes no other of its type with it; `enqueue` returns the first id."""
    debounce: Debounce | None
    """Runs the job once no other of its type has come with this key `for` some time, and as the newest call says."""
    replace: str | None
    """If a job of this type has this key and has not started, it gets this payload and these options instead."""
    sequence: str | JobSequence | None
    """The job starts only once all earlier jobs of its queue with this key have ended."""
    expires_in: Span | None
    """No attempt starts later than this after the job was first due. The job is cancelled instead."""
    limit: Limit | None
    """Limits all jobs of the queue with this key together."""
    on_complete: FollowUp | None
    on_dead: FollowUp | None
    idempotency_key: object
    """Of all calls with the same job type and key within 24 hours, one adds a job. It is turned into text."""
    trace: bool | None
    """False: the job begins a trace of its own."""


class EnqueueOptions(Options, total=False):
    timeout: Span | None
    """Ends an attempt that takes longer, at a worker or in a push."""


_CLIENT_OPTIONS = ("idempotency_key", "trace")
_COST_HOLDERS = ("limit", "on_complete", "on_dead")
_WIRE_NAMES = {
    "run_at": "runAt", "max_attempts": "maxAttempts", "expires_in": "expiresIn", "on_complete": "onComplete",
    "on_dead": "onDead",
}


def check_options(options: Mapping[str, Any], known: type = Options) -> None:
    """Raises TypeError or ValueError for an unknown option, or one of the wrong form. Ranges are left to the node."""
    names = known.__annotations__.keys()
    for name in options.keys() - names:
        raise TypeError(f"'{name}' is not an option here; there are {', '.join(names)}")
    members_of(_without_cost_functions(options))


def _without_cost_functions(options: Mapping[str, Any]) -> dict[str, Any]:
    return {
        name: _without_cost_functions(value) if name in _COST_HOLDERS and isinstance(value, Mapping) else value
        for name, value in options.items() if not (name == "cost" and callable(value))
    }


def members_of(options: Mapping[str, Any]) -> dict[str, Any]:
    """Options as a node takes them. They are sorted, because an idempotency key covers the bytes of a request."""
    members = {}
    for name, value in sorted(options.items()):
        if value is None or name in _CLIENT_OPTIONS:
            continue
        try:
            members[_WIRE_NAMES.get(name, name)] = _FORMS[name](value) if name in _FORMS else value
        except (TypeError, ValueError) as error:
            kind = TypeError if isinstance(error, TypeError) else ValueError
            raise kind(f"{name}: {error}") from None
    return members


def _group_of(options: object) -> dict[str, Any]:
    if not isinstance(options, Mapping):
        raise TypeError(f"expected a dict, got {type(options).__name__}")
    return members_of(options)


def _unique_of(unique: object) -> dict[str, Any]:
    members = _group_of(unique if isinstance(unique, Mapping) else {"key": unique})
    until = members.setdefault("until", "finished")
    if until in ("finished", "started"):
        return members
    return members | {"until": "window", "window": span_text(until)}


def _sequence_of(sequence: object) -> dict[str, Any]:
    members = dict(sequence) if isinstance(sequence, Mapping) else {"key": sequence}
    on_dead = members.pop("on_dead", None)
    if members.keys() != {"key"} or on_dead not in (None, "continue", "block"):
        raise ValueError('expected a key, or {"key": ..., "on_dead": "continue" or "block"}')
    return {"key": _key_of(members["key"])} | ({"onDead": on_dead} if on_dead else {})


def _key_of(key: object) -> str:
    # `replace=True` would make all jobs of the type replace each other.
    if key is None or isinstance(key, bool | Mapping):
        raise TypeError(f"expected a key, got {type(key).__name__}")
    return str(key)


def whole_cost_of(cost: object) -> int:
    """Rounds an estimate up, as a node takes whole numbers."""
    if callable(cost):
        raise TypeError("expected a number; only the declaration of a job takes a function")
    if isinstance(cost, bool) or not isinstance(cost, numbers.Real):
        raise TypeError(f"expected a number, got {type(cost).__name__}")
    if not 0 <= float(cost) < math.inf:
        raise ValueError(f"expected a number from 0, got {cost}")
    return math.ceil(float(cost))


def _tags_of(tags: Sequence[str]) -> list[str]:
    if isinstance(tags, str):
        raise TypeError("expected a list, got text")
    if isinstance(tags, Iterator):
        raise TypeError("expected a list, got an iterator, which can be read only once")
    return sorted(tags) if isinstance(tags, set | frozenset) else list(tags)


# By the name of an option, or of a member of one.
_FORMS: dict[str, Callable[[Any], Any]] = {
    **dict.fromkeys(["delay", "expires_in", "timeout", "base", "max", "for", "per"], span_text),
    **dict.fromkeys(["backoff", "debounce", "limit", "rate", "on_complete", "on_dead"], _group_of),
    "run_at": time_text,
    "unique": _unique_of,
    "tags": _tags_of,
    "key": str,
    "cost": whole_cost_of,
    "replace": _key_of,
    "sequence": _sequence_of,
    "payload": encode_plain,
}
