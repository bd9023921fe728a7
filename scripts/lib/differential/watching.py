"""Recognises the one EXEC that Tribe aborts and Redis runs: a watched key is absent, and another key of its partition
has come and gone (docs/redis-differences.md). All evidence comes from Redis, so Tribe cannot excuse itself.
"""
import re
from collections.abc import Callable
from typing import Any

from resp_client import CACHE, Null, NullArray, Verbatim

from differential.blocks import Call, Step
from differential.grammar import KEY_MAX

# A database and a name.
Key = tuple[int, bytes]


def partition(key: Key) -> int | bytes:
    """What decides it. Keys that share a partition by chance are not recognised."""
    database, name = key
    tag = re.match(rb"[^{]*\{([^}]+)\}", name)
    return database if database < CACHE else tag[1] if tag else name


class Witness:
    """Runs the steps of one block with WATCH on Redis, and notes which keys come and go before the transaction."""

    def __init__(self, send: Callable[[Step], list[Any]]) -> None:
        self.send = send
        self.watched_absent: set[Key] = set()
        self.created: set[Key] = set()
        self.passed: set[Key] = set()

    def run(self, step: Step) -> list[Any]:
        if step.calls[0] == [b"MULTI"]:
            return self.send(step)
        return [reply for call in step.calls for reply in self._run_call(call, step.connection)]

    def explains(self, step: Step, ours: list[Any], theirs: list[Any]) -> bool:
        """Whether only Tribe has aborted the transaction in `step`, and for the documented reason."""
        if step.calls[-1] != [b"EXEC"] or ours[:-1] != theirs[:-1] or not ours or not theirs:
            return False
        return ours[-1] in (Null, NullArray) and type(theirs[-1]) is list and any(
            other != key and partition(other) == partition(key) for key in self.watched_absent for other in self.passed)

    def _run_call(self, call: Call, connection: int) -> list[Any]:
        database = self._database(connection)
        keys = {(database, word) for word in call[1:] if len(word) <= KEY_MAX}
        before = self._present(keys, connection)
        replies = self.send(Step([call], connection))
        if call[0] == b"WATCH":
            self.watched_absent |= keys - before
        elif call == [b"UNWATCH"] and connection == 0:
            self.watched_absent.clear()
        elif call[0].upper() != b"SELECT":
            after = self._present(keys, connection)
            self.passed |= self.created & (before - after)
            self.created |= after - before
        return replies

    def _database(self, connection: int) -> int:
        [info] = self.send(Step([[b"CLIENT", b"INFO"]], connection))
        text = info.text if isinstance(info, Verbatim) else info
        return int(text.partition(b" db=")[2].split()[0])

    def _present(self, keys: set[Key], connection: int) -> set[Key]:
        replies = self.send(Step([[b"EXISTS", name] for _, name in keys], connection))
        return {key for key, reply in zip(keys, replies, strict=True) if reply == 1}
