"""Fills a call's arguments into the keys and tags that `@job` declares, as in `unique="tour:{id}"`."""
from collections.abc import Collection, Mapping
from typing import Any

from ._key_templates import KeyTemplate

_TEXT_NAMES = ("unique", "replace", "sequence", "idempotency_key", "key", "tags")
_GROUP_NAMES = ("unique", "debounce", "sequence", "limit", "on_complete", "on_dead")


def find_templates(options: Mapping[str, Any], parameters: Collection[str]) -> dict[str, Any]:
    """The options that have a placeholder, with a `KeyTemplate` in place of each such text."""
    found: dict[str, Any] = {}
    for name, value in options.items():
        if name in _GROUP_NAMES and isinstance(value, Mapping):
            if members := find_templates(value, parameters):
                found[name] = _Group({**value, **members})
        elif name in _TEXT_NAMES and isinstance(value, str):
            if template := KeyTemplate.from_any_text(value, parameters):
                found[name] = template
        elif name == "tags" and value:
            tags = sorted(value) if isinstance(value, set | frozenset) else value
            templates = [KeyTemplate.from_any_text(str(tag), parameters) for tag in tags]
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


def _filled(value: Any, arguments: Mapping[str, Any]) -> Any:
    match value:
        case KeyTemplate():
            return value.fill(arguments)
        case _Group():
            return fill_templates(value, arguments)
        case _Tags():
            return [_filled(each, arguments) for each in value]
    return value
