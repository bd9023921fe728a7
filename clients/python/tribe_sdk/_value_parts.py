"""Looks into a value's parts: which fields of its models need not travel, and what its way through JSON has changed.

Most parts are leaves of a few well-known types, which the loops here pass over without a call.
"""
import dataclasses
import functools
import typing
from collections.abc import Iterable
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from enum import Enum
from typing import Any
from uuid import UUID

import pydantic

MODELS_MAX = 4096

_LEAVES = frozenset([str, int, float, bool, type(None), bytes, Decimal, UUID, datetime, date, time, timedelta])
"""A value of exactly such a type has no parts, and is unchanged if an equal one of the same type comes back."""


def find_unset_fields(value: Any) -> dict[Any, Any] | None:
    """The fields that their defaults restore, in all of a value's models, in the form of Pydantic's `exclude`."""
    unset: dict[Any, Any] = {}
    parts: Iterable[tuple[Any, Any]]
    if type(value) is dict:
        parts = value.items()
    elif type(value) is list:
        parts = enumerate(value)
    elif isinstance(value, pydantic.BaseModel):
        if isinstance(value, pydantic.RootModel):
            return find_unset_fields(value.root)
        parts = _attributes_of(value)
        fields = type(value).model_fields
        for name in fields.keys() - value.model_fields_set:
            if _is_restored_by_default(getattr(value, name), fields[name]):
                unset[name] = True
    elif isinstance(value, dict):
        parts = value.items()
    elif isinstance(value, (list, tuple)):
        parts = enumerate(value)
    elif dataclasses.is_dataclass(value):
        parts = [(field.name, getattr(value, field.name, None)) for field in dataclasses.fields(value)]
    else:
        return None

    for key, part in parts:
        if type(part) not in _LEAVES and (inner := find_unset_fields(part)):
            unset.setdefault(key, inner)
    return unset or None


def _attributes_of(model: pydantic.BaseModel) -> Iterable[tuple[str, Any]]:
    """What iterating over a model yields. For most models that is their `__dict__`, which is much quicker to read."""
    attributes = vars(model)
    is_ordinary = attributes.keys() == _iterated_fields_of(type(model)) and not model.__pydantic_extra__
    return attributes.items() if is_ordinary else model


@functools.lru_cache(MODELS_MAX)
def _iterated_fields_of(kind: type[pydantic.BaseModel]) -> frozenset[str] | None:
    """None if the class has its own way to iterate."""
    return frozenset(kind.model_fields) if kind.__iter__ is pydantic.BaseModel.__iter__ else None


def _is_restored_by_default(value: Any, field: "pydantic.fields.FieldInfo") -> bool:
    """A literal may tell the members of a union apart, and a factory such as `uuid4` would give another value."""
    if typing.get_origin(field.annotation) is typing.Literal:
        return False
    if field.default_factory in (list, dict, set):
        return not value
    return type(value) is type(field.default) and bool(value == field.default)


def find_change(sent: Any, restored: Any) -> str | None:
    """Says how a value has changed on its way through JSON. A tuple that has become a list does not count."""
    kind = type(sent)
    if kind is not dict and kind is not list and kind is type(restored) and isinstance(sent, pydantic.BaseModel):
        private = sent.__pydantic_private__, restored.__pydantic_private__
        if private != (None, None) and find_change(*private):
            return f"a private attribute of {kind.__name__} would be lost; make it a field"
    pairs = _pair_parts(sent, restored)
    if pairs is None:
        return _describe_change(sent, restored)

    for before, after in pairs:
        is_same_leaf = type(before) is type(after) and type(before) in _LEAVES and before == after
        if not is_same_leaf and (change := find_change(before, after)):
            return change
    return None


def _pair_parts(sent: Any, restored: Any) -> Iterable[tuple[Any, Any]] | None:
    """The corresponding parts of two containers of the same kind and size. None for anything else."""
    if isinstance(sent, dict) and isinstance(restored, dict) and len(sent) == len(restored):
        if sent.keys() == restored.keys():
            return zip(sent.values(), map(restored.__getitem__, sent))
        return zip(sent.items(), restored.items())
    if isinstance(sent, (list, tuple)) and isinstance(restored, (list, tuple)) and len(sent) == len(restored):
        has_lost_names = type(sent) is not type(restored) and hasattr(sent, "_fields")
        return None if has_lost_names else zip(sent, restored)
    if type(sent) is not type(restored):
        return None
    if isinstance(sent, pydantic.BaseModel):
        return [(dict(_attributes_of(sent)), dict(_attributes_of(restored)))]
    if dataclasses.is_dataclass(sent):
        names = [field.name for field in dataclasses.fields(sent)]
        return [(getattr(sent, name, None), getattr(restored, name, None)) for name in names]
    return None


def _describe_change(sent: Any, restored: Any) -> str | None:
    """For two values whose parts cannot be paired."""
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


def _is_aware(moment: datetime) -> bool:
    return moment.utcoffset() is not None
