"""Finds out whether the text of a key's field identifies its value.

An object without `__str__` prints its address, which the next object reuses. Every secret prints as the same asterisks,
and a web request prints without its user. Text is never at fault, however deep it lies in a value: otherwise a visitor
could switch off a cache, or make an enqueue fail.
"""
import collections
import dataclasses
import enum
import functools
import re
from collections.abc import Iterable
from typing import Any

import pydantic

_ADDRESS = re.compile(r" at 0x[0-9a-fA-F]+")
_HIDDEN_SECRET = "**********"
_REQUEST_CLASSES = {
    "django.http.request.HttpRequest", "rest_framework.request.Request", "werkzeug.sansio.request.Request"}
_CLASSES_MAX = 1000


class _Role(enum.Enum):
    TEXT = enum.auto()
    SECRET = enum.auto()
    REQUEST = enum.auto()
    ROW = enum.auto()
    CONTAINER = enum.auto()
    OTHER = enum.auto()


class FieldContents:
    """The leaves of a value's containers, dataclasses and models."""

    def __init__(self, value: object) -> None:
        self._value = value
        self._leaves: dict[_Role, list[Any]] = collections.defaultdict(list)
        seen: dict[int, object] = {}
        waiting = [value]
        while waiting:
            part = waiting.pop()
            role = _role_of(part)
            if role is not _Role.CONTAINER:
                self._leaves[role].append(part)
            elif id(part) not in seen:
                seen[id(part)] = part
                waiting += _parts_of(part)

    @property
    def has_row(self) -> bool:
        return bool(self._leaves[_Role.ROW])

    def find_ambiguity(self, text: str) -> str | None:
        """Why other values may print as this text too. A leaf that the text does not show does no harm."""
        if not all(map(self._is_in_own_text, _ADDRESS.findall(text))):
            return "prints a memory address, which other objects reuse"
        if _role_of(self._value) is _Role.SECRET or (_HIDDEN_SECRET in text and self._hides_secret()):
            return "hides a secret, so different values print alike"
        if any(each is self._value or repr(each) in text for each in self._leaves[_Role.REQUEST]):
            return "prints a web request, which looks the same for all users"
        return None

    def _hides_secret(self) -> bool:
        if self._leaves[_Role.SECRET] or not self._is_in_own_text(_HIDDEN_SECRET):
            return True
        return any(_HIDDEN_SECRET in repr(each) for each in self._leaves[_Role.OTHER])

    def _is_in_own_text(self, piece: str) -> bool:
        # Unlike `getattr`, `vars` makes no query.
        columns = [each for row in self._leaves[_Role.ROW] for each in vars(row).values() if type(each) is str]
        texts = (*self._leaves[_Role.TEXT], *columns)
        return any(piece in each if isinstance(each, str) else piece.encode() in each for each in texts)


def _role_of(value: object) -> _Role:
    # Unlike `type`, this looks through a lazy object, such as Django's `request.user`.
    kind: Any = value.__class__
    return _role_of_class(kind)


@functools.lru_cache(_CLASSES_MAX)
def _role_of_class(kind: type) -> _Role:
    if hasattr(kind, "get_secret_value"):
        return _Role.SECRET
    if issubclass(kind, str | bytes):
        return _Role.TEXT
    if hasattr(kind, "_sa_class_manager") or (hasattr(kind, "_meta") and hasattr(kind, "save")):
        return _Role.ROW
    if any(f"{base.__module__}.{base.__name__}" in _REQUEST_CLASSES for base in kind.__mro__):
        return _Role.REQUEST
    is_collection = issubclass(kind, dict | list | tuple | set | frozenset | collections.deque)
    if is_collection or issubclass(kind, pydantic.BaseModel) or dataclasses.is_dataclass(kind):
        return _Role.CONTAINER
    return _Role.OTHER


def _parts_of(container: Any) -> Iterable[object]:
    if isinstance(container, dict):
        # A form's `values` would give only one value for each name.
        values = dict.values(container) if issubclass(type(container), dict) else container.values()
        return [*container, *values]
    if isinstance(container, pydantic.BaseModel):
        return [*vars(container).values(), *(container.model_extra or {}).values()]
    if dataclasses.is_dataclass(container):
        return [getattr(container, field.name, None) for field in dataclasses.fields(container)]
    return list(container)
