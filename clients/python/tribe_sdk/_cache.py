"""Reads and changes values of the cache.

Nothing here raises because of Tribe. Without TRIBE_URL, nothing is cached.
"""
import math
from collections.abc import Iterable, Sequence
from typing import Any, Protocol, TypeVar, cast, overload

from ._cache_memory import memory
from ._cache_reads import read_many, read_together
from ._cache_repairs import (
    STORE_PATIENCE,
    deletion_of,
    is_deletion_pending,
    path_of_group,
    send_change,
)
from ._connection import Request, all_nodes, try_to_ask
from ._http import Answer
from ._io import IO, T, both
from ._key_templates import warn_of_addresses
from ._log import warn_once
from ._text import segment, to_json
from ._time import Span, seconds_of, span_text
from ._values import decode, encode

STALE_SECONDS_MAX = 3650 * 86_400

Default = TypeVar("Default")


class Lifetime:
    """How long a value is fresh, and then stale. Raises ValueError for a span that is invalid or over at once."""

    def __init__(self, ttl: Span | None, stale: Span) -> None:
        self.fresh_seconds = math.inf if ttl is None else seconds_of(ttl)
        self.stale_seconds = min(seconds_of(stale), STALE_SECONDS_MAX)
        if self.fresh_seconds <= 0:
            raise ValueError(f"ttl: {ttl!r} is over at once; for a value that stays, pass None")

    def query_with(self, tags: Sequence[str]) -> str:
        """The query of a PUT."""
        parts = []
        if self.fresh_seconds < math.inf:
            parts.append(f"ttl={span_text(self.fresh_seconds)}")
            if self.stale_seconds > 0:
                parts.append(f"stale={span_text(self.stale_seconds)}")
        if tags:
            parts.append(f"tags={','.join(map(segment, tags))}")
        return "&".join(parts)


def path_of(key: str) -> str | None:
    """None: nothing is cached under this key."""
    if not isinstance(key, str):
        raise TypeError(f"a cache key is text, not {type(key).__name__}")
    if not key:
        warn_once("nothing is cached under the empty key")
    return f"/v1/cache/{segment(key)}" if key and all_nodes() else None


def list_of(tags: str | Sequence[str]) -> list[str]:
    return [tags] if isinstance(tags, str) else list(tags)


async def _get(io: IO, key: str, type: Any = Any, *, default: Any = None) -> Any:
    """The cached value, converted to `type`. Returns `default` if there is none, or if it does not fit.

        visits = tribe.get("visits", int, default=0)
    """
    warn_of_addresses("get", [key])
    if not (path := path_of(key)):
        return default
    change_count = memory().change_count
    answer = None
    if not is_deletion_pending(path):
        answer = await read_together(io, key) or await try_to_ask(io, Request("GET", path))
    return _value_of(_text_of(key, answer, change_count), type, default)


async def _get_many(io: IO, keys: Iterable[str], type: Any = Any, *, default: Any = None) -> list[Any]:
    """What `get` returns for each key, in the same order. One request reads up to 100 keys.

        tours = tribe.get_many([f"tour:{id}" for id in ids], Tour)
    """
    if isinstance(keys, str):
        raise TypeError("get_many takes a list of keys, not one text")
    asked = list(keys)
    warn_of_addresses("get_many", asked)
    paths = {key: path for key in asked if (path := path_of(key))}
    change_count = memory().change_count
    texts = {key: memory().recall(key) for key, path in paths.items() if is_deletion_pending(path)}
    paths = {key: path for key, path in paths.items() if key not in texts}
    answers = await read_many(io, paths)

    for key, path in paths.items():
        answer = answers.get(key)
        if answer and answer.status >= 500:
            answer = None  # Asking again would wait for the failing partition once for each of its keys.
        elif not answer or answer.status not in (200, 404):
            answer = await try_to_ask(io, Request("GET", path))
        texts[key] = _text_of(key, answer, change_count)
    return [_value_of(texts.get(key), type, default) for key in asked]


def _text_of(key: str, answer: Answer | None, change_count: int) -> str | None:
    """None for a miss. Without an answer, it is the text that this process remembers."""
    known = memory()
    if answer is None:
        return known.recall(key)
    if answer.status == 200:
        return known.remember_answer(key, answer, change_count)
    known.forget(key)
    return None


def _value_of(text: str | None, type: Any, default: Any) -> Any:
    try:
        return default if text is None else decode(text, type)
    except ValueError:
        warn_once(f"get ignores a cached value that is no {type}")
        return default


async def _set(
    io: IO, key: str, value: Any, *, ttl: Span | None = None, stale: Span = 0, tags: str | Sequence[str] = (),
) -> bool:
    """Caches a value, by default until it is deleted. Raises TypeError if JSON cannot hold it.

        tribe.set("rates", rates, ttl="1h")

    False: no node has confirmed it. In an outage, the key is then deleted as by `delete`.
    """
    text = to_json(encode(value, is_exact=False))
    lifetime = Lifetime(ttl, stale)
    warn_of_addresses("set", [key])
    if not (path := path_of(key)):
        return False

    request = Request("PUT", f"{path}?{lifetime.query_with(list_of(tags))}", text, patience=STORE_PATIENCE)
    try:
        is_stored = await send_change(io, path, request)
    finally:
        change_count = memory().note_change(key)
    memory().remember(key, text, lifetime.fresh_seconds, change_count)
    return is_stored


async def _delete(io: IO, key: str) -> bool:
    """Deletes a cached value. False: no node has confirmed it.

        tribe.delete("rates")

    After silence or a 5xx, this process goes on trying in the background until a node answers. Meanwhile it does not
    return the old value, but other processes may.
    """
    warn_of_addresses("delete", [key])
    path = path_of(key)
    return path is None or await remove(io, path, key)


async def _invalidate(io: IO, *, tag: str | Sequence[str] | None = None, prefix: str | None = None) -> bool:
    """Deletes every cached value with a tag, or whose key has a prefix. With a list of tags, one of them is enough.

        tribe.invalidate(tag="tours")

    False: no node has confirmed it, for one tag at least. It is then tried again like `delete`.
    """
    if (tag is None) == (prefix is None):
        raise TypeError("invalidate takes either tag= or prefix=")
    warn_of_addresses("invalidate", [tag, prefix])
    if prefix is not None:
        paths = [path_of_group("prefix", prefix)]
    else:
        paths = [path_of_group("tag", each) for each in dict.fromkeys(list_of(() if tag is None else tag))]
    if not all_nodes():
        return True
    # A node takes one tag in a request.
    results = [await remove(io, path, None) for path in paths]
    return all(results)


async def remove(io: IO, path: str, key: str | None) -> bool:
    """`key` is None if `path` names a tag or prefix."""
    try:
        return await send_change(io, path, deletion_of(path))
    finally:
        memory().note_change(key)


class _Get(Protocol):
    """The last form is for a union and the like, which are no classes."""

    @overload
    def __call__(self, key: str, type: type[T]) -> T | None: ...
    @overload
    def __call__(self, key: str, type: type[T], *, default: Default) -> T | Default: ...
    @overload
    def __call__(self, key: str, type: object = ..., *, default: object = ...) -> Any: ...


class _AsyncGet(Protocol):
    @overload
    async def __call__(self, key: str, type: type[T]) -> T | None: ...
    @overload
    async def __call__(self, key: str, type: type[T], *, default: Default) -> T | Default: ...
    @overload
    async def __call__(self, key: str, type: object = ..., *, default: object = ...) -> Any: ...


class _GetMany(Protocol):
    @overload
    def __call__(self, keys: Iterable[str], type: type[T]) -> list[T | None]: ...
    @overload
    def __call__(self, keys: Iterable[str], type: type[T], *, default: Default) -> list[T | Default]: ...
    @overload
    def __call__(self, keys: Iterable[str], type: object = ..., *, default: object = ...) -> list[Any]: ...


class _AsyncGetMany(Protocol):
    @overload
    async def __call__(self, keys: Iterable[str], type: type[T]) -> list[T | None]: ...
    @overload
    async def __call__(self, keys: Iterable[str], type: type[T], *, default: Default) -> list[T | Default]: ...
    @overload
    async def __call__(self, keys: Iterable[str], type: object = ..., *, default: object = ...) -> list[Any]: ...


get, aget = cast(tuple[_Get, _AsyncGet], both(_get))
get_many, aget_many = cast(tuple[_GetMany, _AsyncGetMany], both(_get_many))
set, aset = both(_set)
delete, adelete = both(_delete)
invalidate, ainvalidate = both(_invalidate)
