"""An activity is a round of requests that one thread repeats at a steady pace, at nodes chosen at random."""
import itertools
import math
import random
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from threading import Event
from typing import Any

from chaos.job_ledger import Outage
from cluster import ClusterMember
from deployed import TOKEN
from http_client import BrokenAnswer
from resp_client import CACHE, OK, BrokenReply, Error, RESPConnection, Word

from everything.nodes import Authorized, Refused

# Connections come and go too, so that what they leave behind shows.
ROUNDS_PER_CONNECTION = 50
# Slower activities keep no connection: it could reach `limits.idleTimeout` before its node is chosen again.
KEEP_ALIVE_INTERVAL_MAX = 1
# The longest wait for a message or an answer: `limits.requestTimeout`, and as much again.
ANSWER_SECONDS = 10
RETRY_SECONDS = 1


class Wrong(Exception):
    """An answer that no kill explains."""


def expect(found: object, expected: object, what: str) -> None:
    if found != expected:
        raise Wrong(f"{what}: {found!r:.100} instead of {expected!r:.100}")


class Redis(RESPConnection):
    """Raises error replies."""

    def read(self) -> Any:
        reply = super().read()
        if isinstance(reply, Error):
            raise Refused(reply.text.decode())
        return reply

    def do(self, *commands: Sequence[Word]) -> list[Any]:
        return self.pipeline(commands)


class Session:
    """The connections of one activity, and the nodes that its present round has used."""

    def __init__(self, nodes: Sequence[ClusterMember]) -> None:
        self.nodes = nodes
        self.used: set[str] = set()
        # By process, so that a connection to a killed node is not held against its successor.
        self._http: dict[object, Authorized] = {}
        self._redis: dict[tuple[object, int, str], Redis] = {}

    def node(self) -> ClusterMember:
        """Any node that runs, as a load balancer would choose."""
        node = random.choice([node for node in self.nodes if node.port and node.process and not node.process.poll()])
        self.used.add(node.id)
        return node

    def http(self) -> Authorized:
        node = self.node()
        process = node.process
        if process not in self._http:
            self._http[process] = Authorized(port(node, "http"), timeout=ANSWER_SECONDS)
        return self._http[process]

    def redis(self, database: int = CACHE, purpose: str = "") -> Redis:
        """A connection that blocks or subscribes needs a `purpose`, which keeps it apart from the others."""
        node = self.node()
        key = node.process, database, purpose
        if key not in self._redis:
            self._redis[key] = Redis(port(node, "resp"), timeout=ANSWER_SECONDS)
            expect(self._redis[key].do(["AUTH", TOKEN], ["SELECT", database]), [OK, OK], "AUTH and SELECT")
        return self._redis[key]

    def close(self) -> None:
        for connection in (*self._http.values(), *self._redis.values()):
            connection.close()
        self._http.clear()
        self._redis.clear()


def port(node: ClusterMember, protocol: str) -> int:
    entry: dict[str, Any] = node.entry
    return int(entry[protocol])


@dataclass(frozen=True)
class Failure:
    """A round that did not end well. Times are monotonic."""

    nodes: frozenset[str]
    began: float
    ended: float
    cause: Exception

    def is_explained_by(self, outage: Outage) -> bool:
        """Survivors may only fail a change that was under way at the kill, saying that its outcome is unknown."""
        if isinstance(self.cause, Wrong) or self.ended < outage.began or self.began > outage.ended:
            return False
        return outage.node in self.nodes or self.began <= outage.began and "may have taken effect" in str(self.cause)


@dataclass
class Activity:
    """`play` gets the number of the round, and raises if anything is amiss."""

    name: str
    interval: float
    play: Callable[[Session, int], None]
    failures: list[Failure] = field(default_factory=list)
    rounds: int = 0
    # The longest time without a good round, less the interval.
    stall: float = -math.inf

    def run(self, nodes: Sequence[ClusterMember], end: Event) -> None:
        session = Session(nodes)
        began = good = time.monotonic()
        pause = self.interval
        for number in itertools.count():
            # A late round is not made up for, so the pace is an upper bound.
            if end.wait(max(0, began + pause - time.monotonic())):
                break
            began = time.monotonic()
            is_good = self._try(session, number, began)
            pause = self.interval if is_good else min(self.interval, RETRY_SECONDS)
            if is_good:
                self.stall = max(self.stall, time.monotonic() - good - self.interval)
                self.rounds, good = self.rounds + 1, time.monotonic()
            if number % ROUNDS_PER_CONNECTION == 0 or self.interval > KEEP_ALIVE_INTERVAL_MAX:
                session.close()
        self.stall = max(self.stall, time.monotonic() - good - self.interval)
        session.close()

    def _try(self, session: Session, number: int, began: float) -> bool:
        session.used.clear()
        try:
            self.play(session, number)
        except (OSError, BrokenAnswer, BrokenReply, Refused, Wrong) as cause:
            self.failures.append(Failure(frozenset(session.used), began, time.monotonic(), cause))
            session.close()
            return False
        return True
