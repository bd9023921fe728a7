"""Fills a call's arguments into keys and tags, and refuses the fields whose text does not identify their value."""
import dataclasses
import re
import string
from collections.abc import Collection, Iterable, Mapping
from typing import Any

from ._key_fields import FieldContents
from ._log import warn_once

_PLACEHOLDER = re.compile(r"\{\{+|\{(?P<name>\w+)(?:\.\w+|\[[^][{}]+\])*(?:![rsa])?(?::[^{}]*)?\}")
"""Finds a field in text that need not be a valid format string. The first branch passes over doubled braces."""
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


def refuse_placeholders(text: str, parameters: Collection[str]) -> None:
    """For text that is never filled in. It may be a visitor's, so any other braces pass."""
    for match in _PLACEHOLDER.finditer(text):
        if match["name"] in parameters:
            raise ValueError(f"using() does not fill in {{{match['name']}}}; write an f-string, or declare the key")


@dataclasses.dataclass(frozen=True)
class _Field:
    path: str
    """A parameter's name, which attributes and indexes may follow."""
    conversion: str | None
    spec: str


class KeyTemplate:
    """A format string over a function's parameters. Raises ValueError for braces that name none of them."""

    def __init__(self, text: str, parameters: Collection[str], *, keeps_doubled_braces: bool = False) -> None:
        """A job's key keeps doubled braces, and the cache's makes them single. Stored keys depend on both."""
        self.text = text
        self.names: set[str] = set()
        """The parameters that it names."""
        self._parts: list[str | _Field] = []
        for literal, field in self._parse(text, parameters):
            self._parts.append(literal.replace("{", "{{").replace("}", "}}") if keeps_doubled_braces else literal)
            if field:
                self._parse(field.spec, parameters)  # As in {id:0{width}}.
                self._parts.append(field)

    def _parse(self, text: str, parameters: Collection[str]) -> list[tuple[str, _Field | None]]:
        """Returns each piece of plain text with the field after it, and notes the fields' names."""
        try:
            pieces = list(_formatter.parse(text))
        except ValueError as error:
            raise ValueError(f"'{self.text}' is no valid key or tag: {error}") from None

        for path in (path for _, path, _, _ in pieces if path is not None):
            name = re.split(r"[.\[]", path)[0]
            if name not in parameters:
                known = ", ".join(parameters) or "the function has none"
                raise ValueError(f"{{{path}}} in '{self.text}' is none of the parameters: {known}")
            self.names.add(name)
        return [
            (literal, None if path is None else _Field(path, conversion, spec or ""))
            for literal, path, spec, conversion in pieces]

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
