"""The context variables with which each run begins: those that the application's import has left.

A copy of a context shares its mutable values, so what one job changes could reach the next. Plain containers and
`decimal`'s context are therefore copied for each run, and Sentry forks its own scopes.

asgiref's variables, in which Django keeps its state, are left out. They count only on the thread that has set them, and
hold connections that threads cannot share. Django's script prefix, language and time zone are set anew instead.
"""
import contextvars
import decimal
import functools
import sys
from collections.abc import Callable
from typing import Any

_COPIED_TYPES = (dict, list, set, decimal.Context)


class RunContext:
    """Make it on the thread that has imported the application."""

    def __init__(self) -> None:
        self._shared = contextvars.Context()
        self._copied: list[tuple[contextvars.ContextVar[Any], Any]] = []
        for variable, value in contextvars.copy_context().items():
            if variable.name == "asgiref.local":
                continue
            if type(value) in _COPIED_TYPES:
                self._copied.append((variable, value.copy()))
            else:
                self._shared.run(variable.set, value)
        self._django_setters = _find_django_setters()

    def make_copy(self) -> contextvars.Context:
        """Call it on the thread that will use the copy."""
        context = self._shared.copy()
        if self._copied or self._django_setters:
            context.run(self._set_own_values)
        return context

    def _set_own_values(self) -> None:
        for variable, value in self._copied:
            variable.set(value.copy())
        for setter in self._django_setters:
            setter()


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
