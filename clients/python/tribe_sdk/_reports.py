"""Gathers metrics and the outcomes of guarded calls, and sends them in batches from the background thread."""
import collections
import time
from collections.abc import Callable, Mapping

from ._background import run_later
from ._connection import Request, all_nodes, try_to_ask
from ._http import Answer
from ._io import BLOCKING, finish
from ._text import to_json

PENDING_MAX = 10_000
"""Beyond this, the oldest items are dropped."""
BATCH_ITEMS_MAX = 1000
BATCH_CHARACTERS_MAX = 200_000
"""A node takes 1 MiB at once, and a character has up to 4 bytes."""
REPORT_PATIENCE = 1


class Batches:
    """The items for one route. The first goes at once, and the next ones `interval` seconds later."""

    def __init__(
        self, path: str, member: str, interval: float, on_answer: Callable[[Answer | None], object] | None = None,
    ) -> None:
        self._path = path
        self._member = member
        self._interval = interval
        self._on_answer = on_answer
        self._items: collections.deque[Mapping[str, object]] = collections.deque(maxlen=PENDING_MAX)
        self._sent_at = -interval

    def add(self, item: Mapping[str, object]) -> None:
        if all_nodes():
            self._items.append(item)
            run_later(self._send_all, max(self._sent_at + self._interval - time.monotonic(), 0))

    def _send_all(self) -> None:
        self._sent_at = time.monotonic()
        texts = [to_json(self._items.popleft()) for _ in range(len(self._items))]

        batch: list[str] = []
        length = 0
        for text in texts:
            if len(batch) == BATCH_ITEMS_MAX or length > BATCH_CHARACTERS_MAX:
                self._send(batch)
                batch = []
                length = 0
            batch.append(text)
            length += len(text)
        if batch:
            self._send(batch)

    def _send(self, batch: list[str]) -> None:
        body = f'{{"{self._member}":[{",".join(batch)}]}}'
        answer = finish(try_to_ask(BLOCKING, Request("POST", self._path, body, patience=REPORT_PATIENCE)))
        if self._on_answer:
            self._on_answer(answer)
