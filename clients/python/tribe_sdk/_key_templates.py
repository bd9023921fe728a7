"""Fills a call's arguments into keys and tags, and refuses the fields whose text does not identify their value."""
import dataclasses
import re
import string
from collections.abc import Collection, Iterable, Mapping
from typing import Any

from ._key_fields import FieldContents
from ._log import warn_once

_PLACEHOLDER = re.compile(r"\{\{+|\{(?P<field>(?P<name>\w+)(?:\.\w+|\[[^][{}]+\])*)(?:!(?P<conversion>[rsa]))?"
                          r"(?::(?P<spec>[^{}]*))?\}")
"""The first branch takes doubled braces, so that they stay as they are."""
_DOUBLED_BRACES = re.compile(r"\{\{[^{}]*\}\}")
_BRACES = re.compile(r"\{[^{}]*\}")
_MEMORY_ADDRESS = re.compile(r" at 0x[0-9a-f]+>")
_formatter = string.Formatter()


class AmbiguousField(TypeError):
    """Different values of a field would give the same text."""


def has_address(key: object) -> bool:
    return bool(key and _MEMORY_ADDRESS.search(str(key)))


def warn_of_addresses(subject: str, keys: Iterable[object]) -> None:
    """For the cache, which never raises. The warning names no key, because a visitor's text may be in it."""
    if any(map(has_address, keys)):
        warn_once(f"{subject}: a key or tag contains a memory address, which other objects reuse; use an id")


def refuse_addresses(subject: str, names: Iterable[object]) -> None:
    """Raises TypeError for a key, tag or channel that the next object at the same address would share."""
    if any(map(has_address, names)):
        raise TypeError(f"{subject}: a key, tag or name has a memory address, which other objects reuse; use an id")


@dataclasses.dataclass(frozen=True)
class _Field:
    path: str
    """A parameter's name, which attributes and indexes may follow."""
    conversion: str | None
    spec: str


class KeyTemplate:
    def __init__(self, text: str, parts: list[str | _Field]) -> None:
        self.text = text
        self._parts = parts

    @classmethod
    def from_format(cls, text: str, parameters: Collection[str]) -> "KeyTemplate":
        """For a format string. Raises ValueError for a field that is no parameter."""
        parts: list[str | _Field] = []
        for literal, path, spec, conversion in _formatter.parse(text):
            parts.append(literal)
            if path is None:
                continue
            if re.split(r"[.\[]", path)[0] not in parameters:
                raise ValueError(f"{{{path}}} in '{text}' is none of the parameters: {', '.join(parameters)}")
            parts.append(_Field(path, conversion, spec or ""))
        return cls(text, parts)

    @classmethod
    def from_any_text(cls, text: str, parameters: Collection[str]) -> "KeyTemplate | None":
        """For text in which only the braces around a parameter are placeholders. None: it has no placeholder."""
        parts: list[str | _Field] = []
        end = 0
        for match in _PLACEHOLDER.finditer(text):
            if match["name"] in parameters:
                parts += [text[end:match.start()], _Field(match["field"], match["conversion"], match["spec"] or "")]
                end = match.end()
        parts.append(text[end:])

        unfilled = "".join(part for part in parts if isinstance(part, str))
        if _BRACES.search(_DOUBLED_BRACES.sub("", unfilled)):
            names = ", ".join(parameters) or "none"
            warn_once(f"'{text}' has braces that name no parameter, so they are not filled in; parameters: {names}")
        return cls(text, parts) if len(parts) > 1 else None

    def fill(self, arguments: Mapping[str, Any]) -> str:
        """Raises `AmbiguousField` if the result could stand for other arguments too."""
        return "".join([part if isinstance(part, str) else self._text_of(part, arguments) for part in self._parts])

    def _text_of(self, field: _Field, arguments: Mapping[str, Any]) -> str:
        value = arguments[field.path] if field.path in arguments else _formatter.get_field(field.path, (), arguments)[0]
        spec = field.spec.format_map(arguments) if "{" in field.spec else field.spec
        text = format(_formatter.convert_field(value, field.conversion) if field.conversion else value, spec)
        if type(value) is not int and not isinstance(value, str):
            self._judge_field(field.path, value, text)
        return text

    def _judge_field(self, path: str, value: object, text: str) -> None:
        contents = FieldContents(value)
        if reason := contents.find_ambiguity(text):
            raise AmbiguousField(f"{{{path}}} in '{self.text}' {reason}; name an id instead, such as {{{path}.id}}")
        if contents.has_row:
            row = f"{{{path}}} in '{self.text}' holds a database row, whose text may not be unique"
            warn_once(f"{row}; name its id, as in {{{path}.id}}")
