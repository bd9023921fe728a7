"""Clients of the durable databases. They never repeat a write."""
import itertools
import time
from collections.abc import Sequence
from dataclasses import dataclass, field
from random import Random
from typing import Any

from chaos.group_ledger import CounterLedger, Sight
from chaos.list_ledger import Outcome, outcome_of
from resp_client import OK, BrokenReply, Error, RESPConnection

from operators.fleet import PORTS, Node
from operators.model import KeyModel, Value
from operators.writes import NEAR, TYPES, Command, Writes, reads, value_of

# Database 8 grows beyond the 4 MiB from which a node waits for its standby before it takes over. The others do not.
BLOB_BYTES = {8: 200_000, 9: 40_000, 0: 40_000}
WATCHED_DATABASE = 8
KEYS_PER_TYPE = 10
# Longer than any fault and the deadline of a request together.
ANSWER_SECONDS = 60
# A node reads its clock once per turn of its loop.
EXPIRY_MARGIN_SECONDS = 0.5


@dataclass
class Journal:
    """Shared by all clients. They only append, so their threads need no lock."""

    faults: list[str] = field(default_factory=list)
    # The cluster will go back to a backup that is under way, which may lack the writes that are acknowledged now.
    is_backing_up: bool = False

    def lasting(self, outcome: Outcome) -> Outcome:
        return Outcome.UNKNOWN if outcome is Outcome.DONE and self.is_backing_up else outcome


class Session:
    """A connection to one database, made again when it breaks or the node changes."""

    def __init__(self, database: int, journal: Journal) -> None:
        self.database, self.journal = database, journal
        self.node: Node | None = None
        self.connection: RESPConnection | None = None

    def send(self, node: Node, commands: Sequence[Command]) -> tuple[Outcome, list[Any]]:
        """Sends reads, or one atomic write. Returns the replies, or only the errors if there are any."""
        outcome = Outcome.REFUSED
        try:
            connection = self._connect(node)
            outcome = Outcome.UNKNOWN
            replies = connection.pipeline(commands)
        except (OSError, BrokenReply) as error:
            self.close()
            return outcome, [error]
        results = replies[-1] if commands[-1] == ("EXEC",) and isinstance(replies[-1], list) else []
        errors = [reply for reply in replies + results if isinstance(reply, Error)]
        if not errors:
            return Outcome.DONE, replies
        if (outcome := outcome_of(errors[0])) is Outcome.WRONG:
            self.journal.faults.append(f"no fault explains the answer of {node.id} to {commands[0][0]!r}: {errors[0]}")
        return outcome, errors

    def close(self) -> None:
        if self.connection is not None:
            self.connection.close()
        self.connection = None

    def _connect(self, node: Node) -> RESPConnection:
        if self.connection is None or node is not self.node:
            self.close()
            self.node, self.connection = node, RESPConnection(PORTS["resp"], node.address, ANSWER_SECONDS)
            if (reply := self.connection.call("SELECT", self.database)) != OK:
                raise ConnectionError(reply)
        return self.connection


class Writer:
    """Writes keys that no other client touches."""

    def __init__(self, database: int, number: int, seed: int, journal: Journal) -> None:
        self.database, self.journal = database, journal
        self.session = Session(database, journal)
        self.random = Random(f"{seed} {database} {number}")
        self.keys = [f"{kind}:{number}:{index}" for kind in TYPES for index in range(KEYS_PER_TYPE)]
        self.model = KeyModel()
        # A key with a near deadline is left alone until this time.
        self.expired_at = dict.fromkeys(self.keys, 0.0)
        self.serials = itertools.count(1)
        self.acknowledged = self.unanswered = 0

    def act(self, node: Node) -> None:
        free = [key for key in self.keys if self.model.is_certain(key) and self.expired_at[key] < time.time()]
        keys = self.random.sample(free, min(len(free), self.random.choice((1, 1, 2, 3))))
        # Without this read, the next write could hide the loss of the last one.
        if keys and (found := self._read(node, keys)):
            self._report(node, self.model.compare(found))
            self._write(node, keys)

    def read_back(self, node: Node) -> bool:
        """Checks all keys. Returns False if the node does not serve them."""
        time.sleep(max(0, max(self.expired_at.values()) - time.time()))
        if found := self._read(node, self.keys):
            self._report(node, self.model.judge(found))
        return found is not None

    def close(self) -> None:
        self.session.close()

    def _read(self, node: Node, keys: Sequence[str]) -> dict[str, Value] | None:
        outcome, replies = self.session.send(node, [command for key in keys for command in reads(key)])
        if outcome is not Outcome.DONE:
            return None
        rest = iter(replies)
        return {key: value_of(key, [next(rest) for _ in reads(key)]) for key in keys}

    def _write(self, node: Node, keys: Sequence[str]) -> None:
        writes = Writes(self.random, next(self.serials), int(time.time() * 1_000), BLOB_BYTES[self.database])
        edits = {key: writes.edit(key, self.model[key]) for key in keys}
        outcome, _ = self.session.send(node, writes.atomically(edits))
        self.model.note({key: edit.value for key, edit in edits.items()}, self.journal.lasting(outcome))
        expired_at = (writes.now + NEAR) / 1_000 + EXPIRY_MARGIN_SECONDS
        self.expired_at |= {key: expired_at for key, edit in edits.items() if edit.expires}
        self.acknowledged += outcome is Outcome.DONE
        self.unanswered += outcome is Outcome.UNKNOWN

    def _report(self, node: Node, faults: list[str]) -> None:
        self.journal.faults.extend([f"database {self.database} at {node.id}: {fault}" for fault in faults])


class Watcher:
    """Sends INFO, as libraries do, and shares a counter with the watchers at other nodes, which shows stale reads."""

    def __init__(self, key: str, ledger: CounterLedger, journal: Journal) -> None:
        self.key, self.ledger = key, ledger
        self.session = Session(WATCHED_DATABASE, journal)

    def act(self, node: Node) -> None:
        self.session.send(node, [("INFO",)])
        for name in ("GET", "INCR"):
            began = time.monotonic()
            outcome, (reply,) = self.session.send(node, [(name, self.key)])
            if outcome is Outcome.DONE:
                self.ledger.sights.append(Sight(began, time.monotonic(), int(reply or 0), name == "INCR"))
            elif outcome is not Outcome.REFUSED and name == "INCR":
                self.ledger.unknown.append(began)

    def close(self) -> None:
        self.session.close()
