"""Caches what a function returns, with one load at a time for each key.

A load always runs in its caller, also when it refreshes a stale value. The caller's request, transaction and session
live there, and would be gone or unsafe to use in a background thread.
"""
import dataclasses
import functools
import os
import time
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Protocol, TypeVar, overload

from ._cache import Lifetime, list_of, path_of, remove
from ._cache_memory import SharedLoad, memory
from ._cache_reads import read_together
from ._cache_repairs import (
    LEASE_HEADER,
    STORE_PATIENCE,
    deletion_of,
    give_back_lease,
    give_back_lease_later,
    is_deletion_pending,
)
from ._connection import Request, try_to_ask
from ._failures import is_not_found, returned_error
from ._hidden_work import begin_load
from ._hints import hint_of, signature_of
from ._http import Answer
from ._io import IO, P, T, both, wrap
from ._key_templates import AmbiguousField, KeyTemplate
from ._load_times import LEASE_SECONDS_MAX, WAIT_SECONDS_MAX, LoadTime
from ._log import warn_once
from ._text import to_json
from ._time import Span, span_text
from ._values import decode, encode

JOINS_MAX = 2
"""A caller waits in vain for so many loads of its process, and then loads by itself."""
FULL_WAIT_SHARE = 0.9
"""A wait that ends before this share of its time was ended by the node, because the load has failed."""

_EXAMPLE_FIELDS = {"self": "self.id", "cls": "cls.__name__"}

Result_co = TypeVar("Result_co", covariant=True)


class CachedFunction(Protocol[P, Result_co]):
    """The result of `@cached`. It is an ordinary function, so that frameworks and other decorators take it for one."""

    __name__: str
    __qualname__: str

    def __call__(self, /, *args: P.args, **kwargs: P.kwargs) -> Result_co: ...

    def delete(self, /, *args: P.args, **kwargs: P.kwargs) -> bool:
        """Deletes the value that a call with these arguments has cached. False: no node has confirmed it."""

    async def adelete(self, /, *args: P.args, **kwargs: P.kwargs) -> bool:
        """Like `delete`, for asyncio."""


class _TakesSelf(Protocol):
    def __call__(_, /, self: Any, *args: Any, **kwargs: Any) -> Any: ...


class _TakesClass(Protocol):
    def __call__(self, /, cls: Any, *args: Any, **kwargs: Any) -> Any: ...


Method = TypeVar("Method", bound=_TakesSelf | _TakesClass)


class _Decorator(Protocol):
    """A method keeps its own type, because type checkers bind and override only functions."""

    @overload
    def __call__(self, function: Method, /) -> Method: ...
    @overload
    def __call__(self, function: Callable[P, T], /) -> CachedFunction[P, T]: ...


def cached(
    key: str, *, ttl: Span | None = None, stale: Span = 0, tags: str | Sequence[str] = (),
    ignore: str | Sequence[str] = (), load_time: Span | None = None,
) -> _Decorator:
    """Caches a function, blocking or async. Of all callers that miss a key together, in all processes, one loads.

        @tribe.cached("tour:{id}", ttl="1m")
        def find_tour(id: int) -> Tour: ...

        find_tour.delete(7)

    - `key` and `tags` are format strings over the function's parameters, such as "tour:{id}" or "cart:{user.id}".
    - `ignore` lists the parameters that the result does not depend on. The key must name all others, even `self`.
    - `ttl` is how long the value is fresh. Default: until it is deleted.
    - `stale` is how long after that others still get the old value, while one caller loads a new one.
    - `load_time` is how long a load may take, up to 10 minutes. Default: 20 s. Recent slow loads raise it.

    The value travels as JSON, and comes back as the type that the function is annotated to return.
    """
    lifetime = Lifetime(ttl, stale)
    tag_formats = list_of(tags)
    ignored = list_of(ignore)

    def decorate(function: Callable[..., Any]) -> Any:
        signature = signature_of(function)
        key_template, *tag_templates = (_template_of(each, list(signature.parameters)) for each in (key, *tag_formats))
        _check_names_all(key_template, list(signature.parameters), ignored)
        learned_time = LoadTime(load_time)

        async def call(io: IO, args: tuple[Any, ...], kwargs: Mapping[str, Any]) -> Any:
            bound = signature.bind(*args, **kwargs)
            bound.apply_defaults()
            load = functools.partial(function, *args, **kwargs)
            try:
                full_key = key_template.fill(bound.arguments)
                path = path_of(full_key)
                full_tags = _fill_tags(tag_templates, bound.arguments, are_used=bool(path))
            except AmbiguousField as error:
                warn_once(f"nothing is cached: {error}")
                path = None
            if not path:
                return await io.call(load)

            hint = hint_of(function, "return")
            return await _Lookup(io, full_key, path, load, hint, lifetime, full_tags, key, learned_time).find_or_join()

        async def delete(io: IO, /, *args: Any, **kwargs: Any) -> bool:
            """Deletes the value that a call with these arguments has cached. False: no node has confirmed it."""
            bound = signature.bind(*args, **kwargs)
            bound.apply_defaults()
            return await _delete_call(io, key_template, bound.arguments)

        wrapper = wrap(function, call)
        vars(wrapper).update(zip(("delete", "adelete"), both(delete)))
        return wrapper

    return decorate


async def _delete_call(io: IO, template: KeyTemplate, arguments: Mapping[str, Any]) -> bool:
    try:
        key = template.fill(arguments)
    except AmbiguousField as error:
        warn_once(f"nothing is cached: {error}")
        return True
    path = path_of(key)
    return path is None or await remove(io, path, key)


def _template_of(text: str, parameters: list[str]) -> KeyTemplate:
    if not isinstance(text, str):
        raise TypeError('cached takes a key, as in @cached("tour:{id}")')
    return KeyTemplate(text, parameters)


def _check_names_all(key: KeyTemplate, parameters: list[str], ignored: list[str]) -> None:
    """Raises ValueError if calls with different arguments would share a value, unless `ignore` says that they may."""
    for name in ignored:
        if name not in parameters:
            raise ValueError(f"ignore= of the key '{key.text}' has {name!r}, which is no parameter of the function")

    omitted = [name for name in parameters if name not in key.names and name not in ignored]
    if omitted:
        fields = "".join(f":{{{_EXAMPLE_FIELDS.get(name, name)}}}" for name in omitted)
        raise ValueError(
            f"The key '{key.text}' omits {', '.join(omitted)}, so one caller could get another's value. Write a key "
            f"such as '{key.text}{fields}', or, if that makes no difference to the result, ignore={ignored + omitted}")


def _fill_tags(templates: list[KeyTemplate], arguments: Mapping[str, Any], are_used: bool) -> list[str]:
    """Tags that are not used are filled only for their warnings, so a test's stand-in need not have their fields."""
    try:
        return [template.fill(arguments) for template in templates]
    except Exception as error:
        if are_used or isinstance(error, AmbiguousField):
            raise
        return []


@dataclasses.dataclass
class _Found:
    value: Any
    text: str
    """The JSON from which other callers make their copies. Empty if the value has none."""


@dataclasses.dataclass
class _Lookup:
    """One call of a cached function."""

    io: IO
    key: str
    path: str
    load: Callable[[], Any]
    hint: Any
    lifetime: Lifetime
    tags: list[str]
    template: str
    load_time: LoadTime
    lease_name: str = ""
    lease_token: str = ""
    lease_seconds: float = 0
    load_seconds: float = 0
    may_hold_lease: bool = False
    """A node may count this call as the key's loader."""

    async def find_or_join(self) -> Any:
        """Joins the load that this process has under way, or begins one. If a loader leaves, a waiter takes over."""
        vain_joins = 0
        while vain_joins < JOINS_MAX:
            shared, is_mine = memory().join_or_begin_load(self.io, self.key, self.load_time.seconds)
            if is_mine:
                return await self._find_for_all(shared)
            if not await self.io.wait_for_future(shared.outcome, max(shared.until - time.monotonic(), 0) + 0.01):
                vain_joins += 1
                continue

            outcome = shared.outcome.result()
            if isinstance(outcome, Exception):
                raise outcome
            if outcome is not None:
                found = self._decode(outcome) if outcome else None
                return found.value if found else await self.io.call(self.load)
        return await self.io.call(self.load)

    async def _find_for_all(self, shared: SharedLoad) -> Any:
        known = memory()
        outcome: str | Exception | None = None
        try:
            found = await self._find_or_load(lambda text: known.end_load(self.io, self.key, shared, text))
            outcome = found.text
            return found.value
        except Exception as error:
            outcome = error
            raise
        finally:
            if self.may_hold_lease:
                give_back_lease_later(self.path, self.lease_name)
            known.end_load(self.io, self.key, shared, outcome)

    async def _find_or_load(self, share_stale: Callable[[str], None]) -> _Found:
        known = memory()
        change_count = known.change_count
        if is_deletion_pending(self.path, self.tags):
            return await self._recall_or_load(change_count)

        shared_answer = await read_together(self.io, self.key)
        for is_first_try in (True, False):
            # A batch gives no lease and no stale value, so only its hits count.
            is_hit = is_first_try and shared_answer is not None and shared_answer.status == 200
            answer = shared_answer if is_hit else await self._ask_for_value()
            if answer is None:
                return await self._recall_or_load(change_count)
            if answer.status != 200:
                break

            found = self._decode(known.remember_answer(self.key, answer, change_count))
            if found and self.lease_token:
                share_stale(found.text)
                return await self._refresh(found, change_count)
            if found:
                return found
            # It is from a release with another model. Deleting it also ends a lease.
            if is_first_try:
                await self._delete_value()
        return await self._load_missing(change_count)

    async def _recall_or_load(self, change_count: int) -> _Found:
        """Does without the nodes. What this process remembers is newer than its last change."""
        text = memory().recall(self.key)
        return (self._decode(text) if text else None) or await self._load_missing(change_count)

    async def _ask_for_value(self) -> Answer | None:
        """One caller gets the lease, and the others wait. The first request has no wait, to find a node that hangs."""
        self.lease_name = self.lease_name or os.urandom(12).hex()
        self.lease_seconds = self.load_time.seconds
        path = f"{self.path}?refresh={self.load_time.text}"
        headers = {LEASE_HEADER: self.lease_name}

        self.may_hold_lease = True  # In case this call is cancelled.
        request = Request("GET", path, headers=headers)
        answer = await try_to_ask(self.io, request)
        seconds_left = self.lease_seconds
        while seconds_left > 0 and answer and answer.status == 404 and not answer.header(b"x-tribe-refresh"):
            wait = min(seconds_left, WAIT_SECONDS_MAX)
            began = time.monotonic()
            request = Request("GET", f"{path}&wait={span_text(wait)}", headers=headers, wait=wait)
            answer = await try_to_ask(self.io, request)
            seconds_left = seconds_left - wait if time.monotonic() - began >= wait * FULL_WAIT_SHARE else 0

        self.lease_token = answer.header(b"x-tribe-refresh") if answer else ""
        self.may_hold_lease = bool(self.lease_token) if answer else request.was_given_up
        return answer

    async def _load_missing(self, change_count: int) -> _Found:
        """The caller sees a failure. A success is reported, as it ends the alert for failed refreshes."""
        call = begin_load(self.key)
        try:
            value = await self._load_timed()
        except Exception:
            await self._give_back_lease()
            raise
        if returned_error(value):
            await self._give_back_lease()
            return _Found(value, "")
        call.note_success()
        return await self._store(value, change_count)

    async def _refresh(self, stale: _Found, change_count: int) -> _Found:
        """Replaces a stale value. If the load finds that the thing is gone, deletes it. After a failure it stays."""
        call = begin_load(self.key)
        try:
            value = await self._load_timed()
            if failure := returned_error(value):
                raise failure
        except Exception as error:
            if is_not_found(error):
                call.note_success()
                await self._delete_value()
                raise
            call.note_failure(error)
            text = f"a refresh of '{self.template}' has failed, so callers get the stale value"
            warn_once(text, f"{text} {type(error)}", error)
            await self._give_back_lease()
            return stale
        call.note_success()
        return await self._store(value, change_count)

    async def _load_timed(self) -> Any:
        began = time.monotonic()
        value = await self.io.call(self.load)
        self.load_seconds = time.monotonic() - began
        return value

    async def _store(self, value: Any, change_count: int) -> _Found:
        """Returns the decoded form, so that a miss and a hit give the same."""
        self.load_time.note_load(self.load_seconds)
        try:
            text = to_json(encode(value, self.hint))
        except TypeError as error:
            warn_once(f"nothing is cached under '{self.template}': {error}", f"uncached {self.template}")
            await self._give_back_lease()
            return _Found(value, "")

        memory().remember(self.key, text, self.lifetime.fresh_seconds, change_count)
        if self.lease_token:
            path = f"{self.path}?{self.lifetime.query_with(self.tags)}"
            request = Request("PUT", path, text, {LEASE_HEADER: self.lease_token}, STORE_PATIENCE)
            if answer := await try_to_ask(self.io, request):
                self._forget_lease()
                if answer.status == 409 and self.load_seconds >= self.lease_seconds:
                    self._warn_of_late_value()
            await self._give_back_lease()
        return self._decode(text) or _Found(value, "")

    def _warn_of_late_value(self) -> None:
        can_grow = self.load_seconds < LEASE_SECONDS_MAX
        advice = "set load_time=" if can_grow else "compute it in a job, and store it with set"
        times = f"its load took {self.load_seconds:.1f} s, and had {self.lease_seconds:g} s"
        warn_once(f"a value of '{self.template}' was not cached: {times}; {advice}", f"late {self.template} {can_grow}")

    async def _delete_value(self) -> None:
        memory().forget(self.key)
        if await try_to_ask(self.io, deletion_of(self.path)):
            self._forget_lease()

    async def _give_back_lease(self) -> None:
        if self.lease_token:
            await give_back_lease(self.io, self.path, self.lease_token)
            self._forget_lease()

    def _forget_lease(self) -> None:
        self.lease_token = ""
        self.may_hold_lease = False

    def _decode(self, text: str) -> _Found | None:
        """None: the text does not fit the function's annotation."""
        try:
            return _Found(decode(text, self.hint), text)
        except ValueError:
            return None
