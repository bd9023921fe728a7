"""Reads several keys of the cache in one request.

A batch only saves requests. Whatever it does not answer, the caller reads by itself, and that single read also brings
the warnings. A node that is silent is marked as failing by the batch, so the single reads do not wait for it again.
"""
import asyncio
import binascii
import json
import math
import time
from collections.abc import Iterable, Mapping
from typing import Any

from ._cache_memory import memory
from ._connection import Request, ask
from ._errors import Unavailable
from ._http import Answer
from ._io import ASYNC, IO
from ._process import per_loop, per_process
from ._text import has_surrogates, to_json
from ._time import seconds_of

BATCH_KEYS_MAX = 100
"""A node takes 1,000, but all of them wait for the slowest."""
KEY_BYTES_MAX = 512
"""A node refuses the whole batch if one key is longer."""
VALUE_CHARACTERS_MAX = 16_000
"""A batch carries values as base64. For a longer value, that costs more than a request of its own."""
SHARED_BATCH_TIME = "50ms"
"""How long a node may wait for other nodes during the batch of unrelated callers. A single read lets it wait for 200 of
the 250 ms that it has, so a batch that fails and the read after it fit into one time-out together."""
PAUSE_SECONDS = 10
"""After a node has failed a batch, keys are read singly for this long."""


class _Pause:
    until = 0.0


_pause = per_process(_Pause)


async def read_many(io: IO, keys: Iterable[str]) -> dict[str, Answer]:
    """What a single read would get, for those of the keys that a batch has answered."""
    fitting = list(filter(_fits_batch, keys))
    answers: dict[str, Answer] = {}
    for start in range(0, len(fitting), BATCH_KEYS_MAX):
        answers |= await _read_batch(io, fitting[start:start + BATCH_KEYS_MAX])
    return answers


async def read_together(io: IO, key: str) -> Answer | None:
    """A hit or a miss, read with the other keys of this turn of the event loop. None: the caller reads by itself."""
    if io is not ASYNC or not _fits_batch(key):
        return None
    answer = await _gatherings().add(key)
    return answer if answer and answer.status in (200, 404) else None


_Reads = list[tuple[str, asyncio.Future[Answer | None]]]
"""Each read has a future of its own, so a task that is cancelled takes no other read with it."""


class _Gathering:
    """Collects the reads of one event loop. It closes before it sends, so no read joins a request older than itself."""

    def __init__(self) -> None:
        self._reads: _Reads = []
        self._tasks: set[asyncio.Task[dict[str, Answer]]] = set()
        """A loop keeps only weak references to its tasks."""

    def add(self, key: str) -> asyncio.Future[Answer | None]:
        loop = asyncio.get_running_loop()
        if not self._reads:
            loop.call_soon(self._close)
        future: asyncio.Future[Answer | None] = loop.create_future()
        self._reads.append((key, future))
        return future

    def _close(self) -> None:
        reads = self._reads
        self._reads = []
        if len(reads) == 1:
            _hand_out(reads, {})
            return
        for start in range(0, len(reads), BATCH_KEYS_MAX):
            self._send(reads[start:start + BATCH_KEYS_MAX])

    def _send(self, reads: _Reads) -> None:
        def end(task: asyncio.Task[dict[str, Answer]]) -> None:
            self._tasks.discard(task)
            _hand_out(reads, {} if task.cancelled() or task.exception() else task.result())

        keys = [key for key, _ in reads]
        task = asyncio.create_task(_read_batch(ASYNC, keys, {"X-Request-Timeout": SHARED_BATCH_TIME}))
        self._tasks.add(task)
        task.add_done_callback(end)


_gatherings = per_loop(_Gathering)


def _hand_out(reads: _Reads, answers: Mapping[str, Answer]) -> None:
    for key, future in reads:
        if not future.done():
            future.set_result(answers.get(key))


def _fits_batch(key: str) -> bool:
    """False for a key that a node would refuse or read differently in a path, or whose last value was long."""
    if key in (".", "..") or has_surrogates(key) or len(key.encode()) > KEY_BYTES_MAX:
        return False
    return len(memory().recall(key) or "") <= VALUE_CHARACTERS_MAX


async def _read_batch(io: IO, keys: list[str], headers: Mapping[str, str] | None = None) -> dict[str, Answer]:
    if len(keys) < 2 or time.monotonic() < _pause().until:
        return {}
    distinct = list(dict.fromkeys(keys))
    body = to_json({"operations": [{"op": "get", "key": key} for key in distinct]})
    try:
        answer = await ask(io, Request("POST", "/v1/cache/batch", body, headers))
        results = zip(distinct, json.loads(answer.body)["results"], strict=True)
        return {key: _answer_of(result) for key, result in results if not _is_too_large(result)}
    except Unavailable:
        return {}
    except (ValueError, LookupError, TypeError, AttributeError):  # It is a problem, or no answer of a node.
        _pause().until = time.monotonic() + PAUSE_SECONDS
        return {}


def _is_too_large(result: Mapping[str, Any]) -> bool:
    """Whether the batch's answer had no room left for this value."""
    return bool(result.get("problem", {}).get("code") == "answer_too_large")


def _answer_of(result: Mapping[str, Any]) -> Answer:
    answer = Answer()
    answer.status = int(result["status"])
    if answer.status == 200:
        answer.on_body(binascii.a2b_base64(result["value"]))
        if result["ttl"] is not None:
            answer.on_header(b"cache-status", b"tribe; hit; ttl=%d" % math.floor(seconds_of(result["ttl"])))
    return answer
