"""Turns values into JSON and back, without ever pickling.

Pydantic does the work, guided by annotations. On top come marks for what JSON cannot say, which all clients share:
`"$date:2026-01-31T00:00:00Z"`, `"$bigint:5"`, `["$set:", 1, 2]` and `["$map:", [1, 2]]`. Text that looks like a mark
gets another `$`.
"""
import dataclasses
import functools
import json
import math
import re
import typing
from collections.abc import Hashable, Iterable, Iterator
from datetime import datetime
from decimal import Decimal
from enum import Enum
from typing import Any

import pydantic
from pydantic_core import to_jsonable_python

from ._log import warn_once
from ._text import to_json

MARK = re.compile(r"\$+(date|bigint|map|set):")
ADAPTERS_MAX = 4096
SAFE_INTEGER_MAX = 2**53 - 1
"""JavaScript would round a greater number."""


def encode(value: Any, hint: Any = Any, *, marks_dates: bool = True, is_exact: bool = True) -> Any:
    """Returns the value as JSON data with marks. Raises TypeError if JSON cannot hold it, or if it does not fit `hint`.

    With `is_exact`, it also raises TypeError if `typed(unmarked(data), hint)` would give something else. A model's
    unset fields are then left out, since its annotation restores them.
    """
    try:
        _refuse_lost_value(value)
        fitted = typed(value, hint)
        unset = _find_unset_fields(fitted) if is_exact and hint is not Any else None
        dumped = _adapter_of(hint).dump_python(fitted, exclude=unset, by_alias=True, round_trip=True, warnings=False)
        data = marked(dumped, marks_dates)
        restored = typed(unmarked(data), hint)
        change = _find_change(value, restored) if is_exact else None
    except Exception as error:  # A model's own code may raise anything.
        target = "JSON" if hint is Any else _name_of(hint)
        raise TypeError(f"this {type(value).__name__} cannot travel as {target}: {_reason_of(error)}") from error

    if change:
        raise TypeError(change)
    return data


def encode_plain(value: Any, hint: Any = Any) -> Any:
    """JSON data without marks, for a job's result and a follow-up's payload. Raises TypeError like `encode`."""
    return _without_marks(encode(value, hint, marks_dates=False, is_exact=False))


def decode(text: str, hint: Any = Any) -> Any:
    """Reads a cached value. Raises ValueError if it does not fit `hint`."""
    try:
        data = json.loads(text)
    except (ValueError, RecursionError):
        data = text  # Something other than a client has stored it.
    else:
        data = unmarked(data) if '"$' in text else data
    return typed(data, hint)


def typed(data: Any, hint: Any) -> Any:
    """Converts data to the type `hint`. Raises ValueError if it does not fit."""
    if hint is Any:
        return data
    try:
        return _adapter_of(hint).validate_python(data, strict=False)
    except ValueError:
        raise
    except Exception as error:  # Pydantic passes on whatever else a validator raises.
        raise ValueError(_reason_of(error)) from error


def check_hint(hint: Any) -> None:
    """Raises TypeError if no value of this type can be stored."""
    try:
        is_complete = getattr(_adapter_of(hint), "pydantic_complete", True)
    except (pydantic.PydanticUserError, NameError) as error:
        raise TypeError(f"{_name_of(hint)} cannot travel as JSON: {_reason_of(error)}") from error
    if not is_complete:
        raise TypeError(f"{_name_of(hint)} cannot travel as JSON: one of its annotations cannot be resolved")


def has_marks(data: Any) -> bool:
    return MARK.search(to_json(data)) is not None


def marked(value: Any, marks_dates: bool) -> Any:
    """Turns Python's own types into JSON data with marks. Raises ValueError for what would be lost."""
    match value:
        case None | bool():
            return value
        case str() if type(value) is str:
            value.encode()  # Half a character is no valid JSON.
            return f"${value}" if MARK.match(value) else value
        case int() if type(value) is int:
            return f"$bigint:{value}" if abs(value) > SAFE_INTEGER_MAX else value
        case float():
            if not math.isfinite(value):
                raise ValueError(f"JSON has no {value}")
            return float(value)
        case datetime() if value.utcoffset() is not None:
            _warn_of_lost_zone(value)
            if marks_dates:
                return f"$date:{value.isoformat()}"
        case dict():
            return {_key_text(key): marked(each, marks_dates) for key, each in value.items()}
        case list() | tuple():
            return [marked(each, marks_dates) for each in value]
        case set() | frozenset():
            # Each process has its own order, and an idempotency key covers the bytes of a request.
            return ["$set:", *sorted((marked(each, marks_dates) for each in value), key=repr)]

    _refuse_lost_value(value)
    simpler = to_jsonable_python(value)
    if type(simpler) is type(value):
        return simpler
    return marked(simpler, marks_dates)


def unmarked(data: Any) -> Any:
    """Undoes `marked`. Raises ValueError for a mark that no client writes."""
    match data:
        case str() if MARK.match(data):
            mark, _, rest = data.partition(":")
            if mark == "$date":
                return datetime.fromisoformat(rest)
            return int(rest) if mark == "$bigint" else data.removeprefix("$")
        case ["$map:", *pairs]:
            entries = unmarked(pairs)
            try:
                return dict(entries)
            except TypeError:  # A key of JavaScript's Map may be an object.
                return entries
        case ["$set:", *members]:
            members = unmarked(members)
            return set(members) if all(isinstance(each, Hashable) for each in members) else members
        case list():
            return [unmarked(each) for each in data]
        case dict():
            return {key: unmarked(each) for key, each in data.items()}
    return data


def _without_marks(data: Any) -> Any:
    match data:
        case ["$set:", *members]:
            return _without_marks(members)
        case list():
            return [_without_marks(each) for each in data]
        case dict():
            return {key: _without_marks(each) for key, each in data.items()}
    return unmarked(data)


def _key_text(key: Any) -> str:
    _refuse_lost_value(key)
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


def _refuse_lost_value(value: Any) -> None:
    """Pydantic would write a secret as asterisks, and would use up an iterator."""
    if hasattr(type(value), "get_secret_value"):
        raise ValueError("a secret would be stored as asterisks")
    if isinstance(value, Iterator):
        raise ValueError("an iterator can be read only once; pass a list")  # noqa: TRY004


def _find_unset_fields(value: Any) -> dict[Any, Any] | None:
    """The fields that their defaults restore, in all of a value's models, in the form of Pydantic's `exclude`."""
    unset: dict[Any, Any] = {}
    parts: Iterable[tuple[Any, Any]]
    if isinstance(value, pydantic.RootModel):
        return _find_unset_fields(value.root)
    if isinstance(value, pydantic.BaseModel):
        parts = value
        unset = {name: True for name in type(value).model_fields if _is_restored_by_default(value, name)}
    elif isinstance(value, dict):
        parts = value.items()
    elif isinstance(value, list | tuple):
        parts = enumerate(value)
    elif dataclasses.is_dataclass(value):
        parts = [(field.name, getattr(value, field.name, None)) for field in dataclasses.fields(value)]
    else:
        return None
    return {key: inner for key, part in parts if (inner := _find_unset_fields(part))} | unset or None


def _is_restored_by_default(model: pydantic.BaseModel, name: str) -> bool:
    """A literal may tell the members of a union apart, and a factory such as `uuid4` would give another value."""
    field = type(model).model_fields[name]
    if name in model.model_fields_set or typing.get_origin(field.annotation) is typing.Literal:
        return False
    value = getattr(model, name)
    if field.default_factory in (list, dict, set):
        return not value
    return type(value) is type(field.default) and bool(value == field.default)


def _find_change(sent: Any, restored: Any) -> str | None:
    """Says how a value has changed on its way through JSON. A tuple that has become a list does not count."""
    is_same_model = isinstance(sent, pydantic.BaseModel) and type(sent) is type(restored)
    if is_same_model and _find_change(sent.__pydantic_private__, restored.__pydantic_private__):
        return f"a private attribute of {type(sent).__name__} would be lost; make it a field"
    pairs = _pair_parts(sent, restored)
    if pairs is not None:
        return next(filter(None, (_find_change(*pair) for pair in pairs)), None)

    if isinstance(sent, set | frozenset) and isinstance(restored, set | frozenset):
        is_same = sent == restored or set(map(type, sent)) == set(map(type, restored))
    elif isinstance(sent, int):
        is_same = sent == restored  # Python lets an int stand for a float.
    elif isinstance(sent, str | bytes | float | Decimal):
        is_same = isinstance(sent, type(restored)) and sent == restored
    elif isinstance(sent, dict | list | tuple | pydantic.BaseModel) or dataclasses.is_dataclass(sent):
        is_same = False
    elif isinstance(sent, datetime):
        # `==` is false for a time in the hour that autumn repeats, but subtraction is right.
        is_same = isinstance(restored, datetime) and _is_aware(sent) == _is_aware(restored) and not sent - restored
    else:
        has_equality = isinstance(sent, Enum) or any("__eq__" in vars(kind) for kind in type(sent).__mro__[:-1])
        is_same = isinstance(sent, type(restored)) and (not has_equality or sent == restored)
    if is_same:
        return None
    article = "another" if type(sent) is type(restored) else "a"
    change = f"a value of type {type(sent).__name__} would come back as {article} {type(restored).__name__}"
    return f"{change}; annotate its exact type, or convert it first"


def _is_aware(time: datetime) -> bool:
    return time.utcoffset() is not None


def _pair_parts(sent: Any, restored: Any) -> list[tuple[Any, Any]] | None:
    """The corresponding parts of two containers of the same kind and size. None for anything else."""
    if isinstance(sent, dict) and isinstance(restored, dict) and len(sent) == len(restored):
        if sent.keys() == restored.keys():
            return [(each, restored[key]) for key, each in sent.items()]
        return list(zip(sent.items(), restored.items()))
    if isinstance(sent, list | tuple) and isinstance(restored, list | tuple) and len(sent) == len(restored):
        has_lost_names = hasattr(sent, "_fields") and type(sent) is not type(restored)
        return None if has_lost_names else list(zip(sent, restored))
    if type(sent) is not type(restored):
        return None
    if isinstance(sent, pydantic.BaseModel):
        return [(dict(sent), dict(restored))]
    if dataclasses.is_dataclass(sent):
        names = [field.name for field in dataclasses.fields(sent)]
        return [(getattr(sent, name, None), getattr(restored, name, None)) for name in names]
    return None


def _adapter_of(hint: Any) -> "pydantic.TypeAdapter[Any]":
    try:
        hash(hint)
    except TypeError:
        return pydantic.TypeAdapter(hint)
    return _adapter_by_identity(hint, id(hint))


@functools.lru_cache(ADAPTERS_MAX)
def _adapter_by_identity(hint: Any, identity: int) -> "pydantic.TypeAdapter[Any]":
    """Spares an annotation its slow `repr` at each use. The cache keeps the hint alive, so its id is not reused."""
    return _adapter_by_spelling(hint, repr(hint))


@functools.lru_cache(ADAPTERS_MAX)
def _adapter_by_spelling(hint: Any, spelling: str) -> "pydantic.TypeAdapter[Any]":
    """`A | B` equals `B | A`, but Pydantic prefers the first member. Their spellings keep them apart."""
    return pydantic.TypeAdapter(hint)


def _name_of(hint: Any) -> str:
    return hint.__name__ if isinstance(hint, type) else str(hint)


def _reason_of(error: Exception) -> str:
    """One line that quotes no value, since values may be customers' data."""
    if isinstance(error, pydantic.ValidationError):
        first = error.errors()[0]
        return " ".join([*map(str, first["loc"]), first["msg"]])
    if isinstance(error, pydantic.PydanticSchemaGenerationError):
        return "Pydantic does not know the type; use an id, a dataclass or a model"
    if isinstance(error, ValueError | TypeError | NameError | RuntimeError):
        return str(error).partition("\n")[0]
    return f"its own code has raised {type(error).__name__}"
