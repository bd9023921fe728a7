"""Text for paths, headers and bodies."""
import json
import re
from typing import Any
from urllib.parse import quote

NAME_BYTES_MAX = 512

_NAME = re.compile(r"[^\x00-\x1f\x7f-\x9f\ud800-\udfff]+")
_SURROGATE = re.compile(r"[\ud800-\udfff]")
_PRINTABLE_ASCII = bytes(range(32, 127))
_encoder = json.JSONEncoder(separators=(",", ":"), ensure_ascii=False, allow_nan=False)


def to_json(data: Any) -> str:
    return _encoder.encode(data)


def segment(text: str) -> str:
    """One segment of a path, or one value of a query. It is the same text that the TypeScript client sends."""
    if not text.isascii():
        text = _SURROGATE.sub(lambda match: f"%{ord(match[0]):x}", text)
    return quote(text, safe="!'()*")


def has_surrogates(text: str) -> bool:
    """Whether a text has half a character, which UTF-8 cannot hold."""
    return not text.isascii() and _SURROGATE.search(text) is not None


def header_text(text: str) -> str:
    """Percent-encodes what a header cannot hold, such as line breaks."""
    return quote(text, safe=_PRINTABLE_ASCII, errors="backslashreplace")


def is_name(text: object, bytes_max: int = NAME_BYTES_MAX) -> bool:
    """Whether a node takes this as the name of a type, queue, tag or step."""
    return isinstance(text, str) and bool(_NAME.fullmatch(text)) and len(text.encode()) <= bytes_max


def head_of(text: str, bytes_max: int) -> str:
    """The beginning of a text, as valid UTF-8."""
    return text[:bytes_max].encode(errors="replace")[:bytes_max].decode(errors="ignore")


def tail_of(text: str, bytes_max: int) -> str:
    """The end of a text, as valid UTF-8."""
    return text[-bytes_max:].encode(errors="replace")[-bytes_max:].decode(errors="ignore")
