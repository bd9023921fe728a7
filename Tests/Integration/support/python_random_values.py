"""Random Python values with annotations, of which many fit and travel, and many do not.

Tests/Integration/recorded has the texts of these very values, so a change to the lists or the draws fails the tests.
"""
import collections
import enum
import functools
import math
import random
import re
from collections.abc import Callable
from dataclasses import dataclass, field, is_dataclass
from datetime import UTC, date, datetime, time, timedelta, timezone
from decimal import Decimal
from pathlib import PurePosixPath
from typing import Annotated, Any, Literal, NamedTuple
from uuid import UUID
from zoneinfo import ZoneInfo

import pydantic
from typing_extensions import TypedDict

TEXTS = [
    "", "a", "7", "1.5", "é€😀", "a\n\x01", "\\u0024", "$", "$5 off", "$$", "$date", "$date:soon", "$bigint:5",
    "$set:", "$map:", "$$set:", "$$$date:x", "$date:2026-01-31T12:00:00Z", 'say "$set:"', "a$map:",
    "__proto__", "2026-01-31",
]
NOON = datetime(2026, 1, 31, 12, tzinfo=UTC)


class Colour(enum.Enum):
    RED = "red"
    MARK = "$set:"


class Level(enum.IntEnum):
    LOW = 1


class Word(str):
    pass


class Count(int):
    pass


class Share(float):
    pass


class Point(NamedTuple):
    x: Any
    y: Any


class Row(TypedDict):
    a: Any


@dataclass
class Line:
    item: Any
    price: Decimal = Decimal(1)
    notes: list[Any] = field(default_factory=list)


class Order(pydantic.BaseModel):
    kind: Literal["order"] = "order"
    item: Any = None
    count: int = pydantic.Field(1, alias="howMany")
    at: datetime = NOON
    parts: list["Order"] = pydantic.Field(default_factory=list)
    hidden: Any = pydantic.Field(0, exclude=True)


class Open(pydantic.BaseModel, extra="allow"):
    item: Any = None
    _private: Any = 0

    @functools.cached_property
    def known(self) -> int:
        return 1

    @functools.cached_property
    def _known(self) -> int:
        return 1


class Backwards(pydantic.BaseModel):
    item: Any = None
    other: int = 0

    def __iter__(self) -> Any:
        return reversed(vars(self).items())


def _spoil(data: Any) -> Any:
    """A validator that changes its input must not change what is sent."""
    if isinstance(data, dict) and isinstance(data.get("a"), str):
        data["a"] = data["a"].upper()
    return data


Roots = pydantic.RootModel[list[Any]]
Spoiling = Annotated[Any, pydantic.BeforeValidator(_spoil)]

PLAIN = [None, True, False, 0, 1, -7, 0.0, -0.0, 1.0, 2.5, 1e300, 2**53 - 1, 2**53, -(2**53), 10**30, *TEXTS]
RICH = [
    NOON, NOON.replace(tzinfo=None), NOON.replace(hour=0), NOON.astimezone(timezone(timedelta(hours=-3))),
    datetime(2026, 10, 25, 2, 30, fold=1, tzinfo=ZoneInfo("Europe/Brussels")), date(2026, 1, 31), time(8, 30),
    timedelta(days=1), Decimal("19.90"), Decimal(1), UUID(int=7), b"$set:", b"a", Colour.RED, Colour.MARK, Level.LOW,
    Word("a"), Word("$set:"), Count(3), Count(2**60), Share(0.5), PurePosixPath("/a"),
]
UNFIT = [math.nan, math.inf, Decimal("NaN"), "\ud800", "é\udfff", b"\xff", pydantic.SecretStr("a"), 1j, len, ...]
OTHER_HINTS = [
    Any, Any, Any, str, int, float, bool, bytes, Decimal, datetime, list, dict, set, tuple, date | datetime,
    float | Decimal, list[float], list[int], dict[str, Any], dict[int, Any], Row, Line, Order, Spoiling,
]

Typed = tuple[Any, Any]
"""A value and its annotation."""


def typed_leaf(value: Any) -> Typed:
    return value, Any if isinstance(value, Word | Count | Share) or callable(value) else type(value)


def _is_unordered(value: Any) -> bool:
    """Such a value must not get an annotation that makes a list of it, whose order would differ in each process."""
    return isinstance(value, set | frozenset) and len(value) > 1


def show(value: Any) -> str:
    """Like `repr`, it tells 1 from 1.0 and True, and shows the order of keys. But it is the same in every process."""
    name = type(value).__name__
    if isinstance(value, pydantic.BaseModel):
        members = vars(value) | (value.model_extra or {}) | (value.__pydantic_private__ or {})
        return f"{name}({', '.join(f'{key}={show(each)}' for key, each in members.items())})"
    if is_dataclass(value):
        return f"{name}({', '.join(map(show, vars(value).values()))})"
    if isinstance(value, set | frozenset):
        return f"{name}({', '.join(sorted(map(show, value)))})"

    if isinstance(value, dict):
        text = "{" + ", ".join(f"{show(key)}: {show(each)}" for key, each in value.items()) + "}"
    elif isinstance(value, list | tuple | collections.deque):
        text = f"[{', '.join(map(show, value))}]"
    elif isinstance(value, date | time):
        text = f"({value.isoformat()})"
    elif isinstance(value, Word | Count | Share):
        text = f"({value!r})"
    else:
        return re.sub(" at 0x[0-9a-f]+", "", repr(value))
    return text if type(value) in (dict, list) else name + text


def show_hint(hint: Any) -> str:
    text = hint.__name__ if isinstance(hint, type) else str(hint)
    return re.sub(r"\b(?:[a-z_]+\.)+", "", text.replace(str(Spoiling), "Spoiling"))


class Values:
    """The same seed gives equal values, which share no part that could be changed."""

    def __init__(self, seed: str) -> None:
        self._dice = random.Random(seed)

    def draw(self, depth: int = 3) -> Typed:
        dice = self._dice
        makers: list[Callable[[int], Typed]] = [self._sequence, self._mapping, self._set, self._instance]
        value, hint = dice.choice(makers)(depth - 1) if depth and dice.random() < 0.7 else self._leaf()
        return value, dice.choice(OTHER_HINTS) if dice.random() < 0.1 and not _is_unordered(value) else hint

    def _leaf(self) -> Typed:
        return typed_leaf(self._dice.choice(self._dice.choices([PLAIN, RICH, UNFIT], [80, 18, 2])[0]))

    def _several(self, draw: Callable[[], Typed]) -> tuple[list[Any], Any]:
        """Some values, and an annotation for all of them."""
        drawn = [draw() for _ in range(self._dice.randrange(4))]
        hints = tuple(hint for _, hint in drawn)
        is_loose = not hints or Any in hints or self._dice.random() < 0.3
        is_loose |= len(drawn) > 1 and any(_is_unordered(value) for value, _ in drawn)
        return [value for value, _ in drawn], Any if is_loose else functools.reduce(lambda a, b: a | b, hints)

    def _sequence(self, depth: int) -> Typed:
        values, hint = self._several(lambda: self.draw(depth))
        # Pydantic writes a set inside a deque as a list, whose order would differ in each process.
        deque = collections.deque(each for each in values if "set(" not in show(each))
        return self._dice.choices([
            (values, list[hint]), (tuple(values), tuple[hint, ...]), (deque, Any),
            (iter(values), list[hint]), (bytearray(b"a"), bytes),
        ], [80, 16, 2, 1, 1])[0]

    def _mapping(self, depth: int) -> Typed:
        values, hint = self._several(lambda: self.draw(depth))
        key, key_hint = self._leaf()
        if self._dice.random() < 0.2:
            return dict(zip([key, "1", "a"], values)), dict[key_hint | str, hint]
        kind = self._dice.choice([dict, dict, dict, collections.OrderedDict])
        return kind(zip(self._dice.sample(["a"] * 9 + TEXTS, 3), values)), dict[str, hint]

    def _set(self, _: int) -> Typed:
        values, hint = self._several(self._leaf)
        kind = self._dice.choice([set, frozenset])
        return kind(values), kind[hint]

    def _instance(self, depth: int) -> Typed:
        item, _ = self.draw(depth)
        value = self._dice.choice([
            lambda: Point(item, 1), lambda: Line(item), lambda: Line(1, notes=[item]), lambda: Roots([item]),
            lambda: Backwards(item=item), lambda: self._open(item), *[lambda: self._order(item)] * 2,
        ])()
        return value, type(value)

    def _order(self, item: Any) -> Order:
        members = {"item": item, "howMany": 1, "at": NOON, "parts": [Order(), Order(item=item)], "hidden": 1}
        order = Order(**{name: each for name, each in members.items() if self._dice.random() < 0.35})
        if self._dice.random() < 0.2:
            order.parts.append(Order(howMany=2))
        return order

    def _open(self, item: Any) -> Open:
        model = Open(**{self._dice.choice(["item", "extra"]): item})
        if self._dice.random() < 0.2:
            model._private = item
        getattr(model, self._dice.choice(["item", "item", "known", "_known"]))
        return model
