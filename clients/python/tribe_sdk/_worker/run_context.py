"""The context variables with which each run begins: those that the application's import has left.

A copy of a context shares its values: a connection or Flask's `g` would pass between jobs and threads. So runs
share only immutable values and the objects of tracers, which fork their own. Plain containers of such values, and
`decimal`'s context, are copied for each run. A variable that holds anything else begins unset.

asgiref's variables, in which Django keeps its state, are left out. They count only on the thread that has set them, and
hold connections that threads cannot share. Django's script prefix, language and time zone are set anew instead.
"""
import contextvars
import dataclasses
import datetime
import decimal
import enum
import functools
import numbers
import pathlib
import sys
import uuid
from collections.abc import Callable
from typing import Any

_IMMUTABLE_TYPES = (
    type(None), str, bytes, numbers.Number, enum.Enum, uuid.UUID, pathlib.PurePath, datetime.date, datetime.time,
    datetime.timedelta, datetime.tzinfo)
_TRACER_PACKAGES = ("sentry_sdk", "opentelemetry")
_ASGIREF_VARIABLE = "asgiref.local"


class _NotCopyable(Exception):
    """A value holds an object that runs can neither share nor copy."""


class RunContext:
    """Make it on the thread that has imported the application."""

    def __init__(self) -> None:
        self._shared = contextvars.Context()
        self._copied: list[tuple[contextvars.ContextVar[Any], Any]] = []
        for variable, value in contextvars.copy_context().items():
            if variable.name == _ASGIREF_VARIABLE:
                continue
            try:
                copy = _copy_value(value)
            except (_NotCopyable, RecursionError):
                continue
            if copy is value:
                self._shared.run(variable.set, value)
            else:
                self._copied.append((variable, copy))
        self._django_setters = _find_django_setters()

    def make_copy(self) -> contextvars.Context:
        """Call it on the thread that will use the copy."""
        context = self._shared.copy()
        if self._copied or self._django_setters:
            context.run(self._set_own_values)
        return context

    def _set_own_values(self) -> None:
        for variable, value in self._copied:
            variable.set(_copy_value(value))
        for setter in self._django_setters:
            setter()


def adopt_variables(context: contextvars.Context) -> None:
    """Sets here what a task has set in its own context."""
    for variable, value in context.items():
        if variable.name != _ASGIREF_VARIABLE:
            variable.set(value)


def _copy_value(value: Any) -> Any:
    """Returns the value itself if runs can share it."""
    kind = type(value)
    if kind is decimal.Context:
        return value.copy()
    if kind is dict:
        return {_copy_value(key): _copy_value(each) for key, each in value.items()}
    if kind is list or kind is set:
        return kind(map(_copy_value, value))
    if _can_share(value):
        return value
    raise _NotCopyable


def _can_share(value: Any) -> bool:
    # `isinstance` would evaluate a lazy object.
    kind = type(value)
    if issubclass(kind, _IMMUTABLE_TYPES) or kind.__module__.partition(".")[0] in _TRACER_PACKAGES:
        return True
    if issubclass(kind, tuple | frozenset):
        return all(map(_can_share, value))
    if dataclasses.is_dataclass(kind) and value.__dataclass_params__.frozen:
        return all(_can_share(getattr(value, field.name, None)) for field in dataclasses.fields(value))
    return False


def _find_django_setters() -> list[Callable[[], None]]:
    if "django.apps" not in sys.modules or not sys.modules["django.apps"].apps.ready:
        return []
    from django.conf import settings
    from django.urls import get_script_prefix, set_script_prefix
    from django.utils import timezone, translation

    setters: list[Callable[[], None]] = [functools.partial(set_script_prefix, get_script_prefix())]
    language = translation.get_language()
    if language != settings.LANGUAGE_CODE:
        setters.append(functools.partial(translation.activate, language) if language else translation.deactivate_all)
    if settings.TIME_ZONE and (zone := timezone.get_current_timezone()) is not timezone.get_default_timezone():
        setters.append(functools.partial(timezone.activate, zone))
    return setters
