"""The commands of one data type, with all that the comparison has to know about them. See families.py."""
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from resp_client import Double, Map, RESPConnection

from differential.words import Words

Call = list[bytes]
# Gets the call, Tribe's reply and Redis' reply. They are not identical, neither is an error, and their types agree.
Comparison = Callable[[Call, Any, Any], bool]
# Sends a call whose reply is random or comes in parts. Returns the facts about it that must be the same everywhere.
Probe = Callable[[RESPConnection, Call], list[Any]]


@dataclass(frozen=True)
class Family:
    # In the notation of grammar.py. The calls also run inside MULTI and inside scripts.
    grammar: str
    # Words of the grammar beside those of words.py. They never spoil other calls, so a type's keys keep their type.
    pools: Mapping[str, Callable[[Words], bytes]] = field(default_factory=dict)
    # By the name of a command. Other commands must answer identically.
    comparisons: Mapping[str, Comparison] = field(default_factory=dict)
    # False for a call, of any family, after which two correct servers may differ. Another call is drawn instead.
    is_comparable: Callable[[Call], bool] = lambda call: True
    # Calls that make a value large at once.
    fills: Sequence[Callable[[Words], Call]] = ()
    # By a line of the grammar.
    probes: Mapping[str, Probe] = field(default_factory=dict)


def leaves(reply: Any) -> list[Any]:
    """The strings and numbers of a reply, however they are nested."""
    return [leaf for item in reply for leaf in leaves(item)] if isinstance(reply, (list, tuple)) else [reply]


def shape(reply: Any) -> Any:
    return (type(reply), [shape(item) for item in reply]) if isinstance(reply, (list, tuple)) else type(reply)


def has_word(call: Call, *words: bytes) -> bool:
    return any(word.upper() in words for word in call[2:])


def number(leaf: Any) -> float | None:
    text = leaf.text if isinstance(leaf, Double) else leaf
    try:
        return float(text) if isinstance(text, bytes) else None
    except ValueError:
        return None


def same_type(call: Call, ours: Any, theirs: Any) -> bool:
    return True


def same_shape(call: Call, ours: Any, theirs: Any) -> bool:
    return bool(shape(ours) == shape(theirs))


def same_in_any_order(call: Call, ours: Any, theirs: Any) -> bool:
    return isinstance(ours, list) and sorted(map(repr, ours)) == sorted(map(repr, theirs))


def same_pairs_in_any_order(call: Call, ours: Any, theirs: Any) -> bool:
    if isinstance(ours, Map):
        return same_in_any_order(call, ours, theirs)
    return len(ours) == len(theirs) and sorted(zip(ours[::2], ours[1::2])) == sorted(zip(theirs[::2], theirs[1::2]))


def as_redis_prints(leaf: Any) -> Any:
    """Tribe prints the shortest text that reads back as a score, and Redis 7.0 prints 17 digits."""
    value = number(leaf)
    if value is None:
        return leaf
    text = b"%.17g" % value
    return Double(text) if isinstance(leaf, Double) else text


def same_scores(call: Call, ours: Any, theirs: Any) -> bool:
    """Tribe also has no negative zero."""
    zeros = [(b"0", b"-0"), (Double(b"0"), Double(b"-0"))]
    return same_shape(call, ours, theirs) and all(
        mine == other or as_redis_prints(mine) == other or (mine, other) in zeros
        for mine, other in zip(leaves(ours), leaves(theirs)))
