"""Turns values into JSON and back, without ever pickling.

Pydantic does the work, guided by annotations. On top come the marks of `_marks`, for what JSON cannot say.
"""
import functools
import json
from typing import Any

import pydantic

from ._marks import marked, refuse_lost_value, unmark_parsed, unmarked, without_marks
from ._value_parts import find_change, find_unset_fields

ADAPTERS_MAX = 4096


def encode(value: Any, hint: Any = Any, *, marks_dates: bool = True, is_exact: bool = True) -> Any:
    """Returns the value as JSON data with marks. Raises TypeError if JSON cannot hold it, or if it does not fit `hint`.

    With `is_exact`, it also raises TypeError if `typed(unmarked(data), hint)` would give something else. A model's
    unset fields are then left out, since its annotation restores them.
    """
    try:
        refuse_lost_value(value)
        fitted = typed(value, hint)
        unset = find_unset_fields(fitted) if is_exact and hint is not Any else None
        dumped = _adapter_of(hint).dump_python(fitted, exclude=unset, by_alias=True, round_trip=True, warnings=False)
        data = marked(dumped, marks_dates)
        restored = typed(unmarked(data), hint)
        change = find_change(value, restored) if is_exact else None
    except Exception as error:  # A model's own code may raise anything.
        target = "JSON" if hint is Any else _name_of(hint)
        raise TypeError(f"this {type(value).__name__} cannot travel as {target}: {_reason_of(error)}") from error

    if change:
        raise TypeError(change)
    return data


def encode_plain(value: Any, hint: Any = Any) -> Any:
    """JSON data without marks, for a job's result and a follow-up's payload. Raises TypeError like `encode`."""
    return without_marks(encode(value, hint, marks_dates=False, is_exact=False))


def decode(text: str, hint: Any = Any) -> Any:
    """Reads a cached value. Raises ValueError if it does not fit `hint`."""
    try:
        data = json.loads(text)
    except (ValueError, RecursionError):
        data = text  # Something other than a client has stored it.
    else:
        data = unmark_parsed(data, text)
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
