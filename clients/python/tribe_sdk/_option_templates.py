"""Fills a call's arguments into the keys, tags and costs that `@job` declares, as in `unique="tour:{id}"`."""
import inspect
from collections.abc import Callable, Collection, Mapping
from typing import Any

from ._job_options import whole_cost_of
from ._key_templates import KeyTemplate, refuse_placeholders

_TEXT_NAMES = ("unique", "replace", "sequence", "idempotency_key", "key", "tags")
_GROUP_NAMES = ("unique", "debounce", "sequence", "limit", "on_complete", "on_dead")


def find_templates(options: Mapping[str, Any], parameters: Collection[str]) -> dict[str, Any]:
    """The options that have a placeholder, with a `KeyTemplate` in place of each such text, or a cost function.

    Raises ValueError for braces that name no parameter, because all calls would share that key.
    """

    def parse(text: str) -> KeyTemplate | None:
        template = KeyTemplate(text, parameters, keeps_doubled_braces=True)
        return template if template.names else None

    return _parse_keys(options, parse, parameters)


def refuse_templates(options: Mapping[str, Any], parameters: Collection[str]) -> None:
    """For the options of `using`, which are data. Raises ValueError if one looks as if it were to be filled in."""
    _parse_keys(options, lambda text: refuse_placeholders(text, parameters), parameters)


def _parse_keys(
    options: Mapping[str, Any], parse: Callable[[str], KeyTemplate | None], parameters: Collection[str],
) -> dict[str, Any]:
    """Calls `parse` with each key and tag, and returns the options that have a template or a cost function."""
    found: dict[str, Any] = {}
    for name, value in options.items():
        if name in _GROUP_NAMES and isinstance(value, Mapping):
            if members := _parse_keys(value, parse, parameters):
                found[name] = _Group({**value, **members})
        elif name in _TEXT_NAMES and isinstance(value, str):
            if template := parse(value):
                found[name] = template
        elif name == "cost" and callable(value):
            found[name] = _Cost(value, parameters)
        elif name == "tags" and value:
            tags = sorted(value) if isinstance(value, set | frozenset) else value
            templates = [parse(str(tag)) for tag in tags]
            if any(templates):
                found[name] = _Tags(template or tag for template, tag in zip(templates, tags))
    return found


def fill_templates(options: Mapping[str, Any], arguments: Mapping[str, Any]) -> dict[str, Any]:
    """Raises TypeError if an argument's text does not identify it."""
    return {name: _filled(value, arguments) for name, value in options.items()}


class _Group(dict[str, Any]):
    """An option with members, some of which are templates."""


class _Tags(list[Any]):
    """Tags, some of which are templates."""


class _Cost:
    """A function that gets those of a call's arguments which it names."""

    def __init__(self, function: Callable[..., object], parameters: Collection[str]) -> None:
        self._function = function
        own = inspect.signature(function).parameters
        self._names = [name for name in own if name in parameters]
        for name, parameter in own.items():
            if name not in parameters and parameter.default is parameter.empty:
                raise ValueError(f"The function for cost takes '{name}', which is not a parameter of the job")

    def fill(self, arguments: Mapping[str, Any]) -> int:
        cost = self._function(**{name: arguments[name] for name in self._names})
        try:
            return whole_cost_of(cost)
        except (TypeError, ValueError) as error:
            raise type(error)(f"The function for cost: {error}") from None


def _filled(value: Any, arguments: Mapping[str, Any]) -> Any:
    match value:
        case KeyTemplate() | _Cost():
            return value.fill(arguments)
        case _Group():
            return fill_templates(value, arguments)
        case _Tags():
            return [_filled(each, arguments) for each in value]
    return value
