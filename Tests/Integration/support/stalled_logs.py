"""Clusters whose disks stall, changes that their logs have not confirmed, and requests that may get no reply yet."""
import json
import re
import select
import time
from collections.abc import Callable
from contextlib import contextmanager
from dataclasses import dataclass

from cluster import NAME
from durable_groups import ask, primary, with_failing_disks
from http_client import Connection, render_request
from placement import xxh3
from resp_client import Error, RESPConnection, encode
from waiting import wait_until

# So many nodes, and loops in each.
SHAPES = {"1-loop": (1, 1), "3-loops": (1, 3), "3-nodes": (3, 2)}
# A reply that does not wait for the disk comes sooner than this after the one before it.
QUIET_SECONDS = 0.25
# Well over the second after which a stalled log is silent.
SILENCE_SECONDS = 1.6
# As in `DirtyKeys`.
SLOTS = 4_096


def slot(key: str) -> int:
    """A key of database 0 counts as dirty whenever another of its slot is."""
    return xxh3(key.encode(), xxh3(NAME.encode())) % SLOTS


@contextmanager
def stallable(shape: str, folder):
    """Database 0 is served, and REST requests outlast a stall."""
    count, loops = SHAPES[shape]
    with with_failing_disks(count, folder, loops=loops, limits={"requestTimeout": "30s"}) as cluster:
        ask(cluster["n1"], ("SET", "resident", 1), number=0)
        yield cluster


@contextmanager
def stalled(nodes):
    """No write to their disks ends before the block does."""
    files = [node.folder / name for node in nodes for name in ("hang", "ring-hang")]
    for file in files:
        file.touch()
    try:
        yield
    finally:
        for file in files:
            file.unlink()


def let_last(seconds: float):
    """Makes a fault last."""
    end = time.monotonic() + seconds
    wait_until(lambda: time.monotonic() > end, "the fault has lasted long enough", seconds + 1)


def store(node, commands: list):
    """Runs the commands in database 0, of which none may fail."""
    with RESPConnection(node.resp_port, timeout=60) as redis:
        assert [reply for reply in redis.pipeline(commands) if isinstance(reply, Error)] == []


def transaction(*commands) -> list:
    return [["MULTI"], *commands, ["EXEC"]]


class Request:
    """Commands for database 0, sent at once on a connection of their own. With a `route`, they go over REST."""

    def __init__(self, node, commands: list, route: str | None = None):
        self.replies = []
        self.count = 1 if route else len(commands)
        kind, port = (Connection, node.port) if route else (RESPConnection, node.resp_port)
        self.connection = kind(port, node.entry["host"], timeout=60)
        if route:
            body = json.dumps(commands[0] if route == "/db/0" else commands).encode()
            self.text = render_request("POST", route, self.connection.host, {}, body)
        else:
            self.text = b"".join(encode(*words) for words in commands)
        self.connection.send(self.text)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        # Thousands of closed connections would keep their ports for a minute.
        self.connection.reset()

    def again(self) -> "Request":
        """Sends it once more on the same connection, after all its replies."""
        self.replies = []
        self.connection.send(self.text)
        return self

    def arrived(self) -> list:
        """The replies so far."""
        while len(self.replies) < self.count and self._has_input():
            self._read()
        return list(self.replies)

    def is_answered(self) -> bool:
        return len(self.arrived()) == self.count

    def finish(self) -> list:
        """Waits for all replies."""
        while len(self.replies) < self.count:
            self._read()
        return self.replies

    def _has_input(self) -> bool:
        poll = select.poll()
        poll.register(self.connection.socket, select.POLLIN)
        return self.connection.place < len(self.connection.buffer) or bool(poll.poll(0))

    def _read(self):
        is_rest = isinstance(self.connection, Connection)
        self.replies.append(self.connection.read_response().json() if is_rest else self.connection.read())


def let_replies_arrive(requests: list[Request]) -> list[list]:
    """Makes a stall last until no more replies come, and returns those of each request."""
    arrived, latest = None, 0

    def is_quiet() -> bool:
        nonlocal arrived, latest
        if (now := [request.arrived() for request in requests]) != arrived:
            arrived, latest = now, time.monotonic()
        return time.monotonic() > latest + QUIET_SECONDS

    wait_until(is_quiet, "no more replies come", 30, 0.05)
    return arrived


def count_of_keys(node) -> list[bytes]:
    """Of database 0. These statistics count unconfirmed keys too."""
    with RESPConnection(node.resp_port) as redis:
        return re.findall(rb"db0:keys=(\d+)", redis.call("INFO", "keyspace"))


@contextmanager
def unconfirmed(cluster, commands: list):
    """Stalls every disk, and has the primary of database 0 run the commands. They must change its number of keys,
    which is all that tells that they have run."""
    home = primary(cluster, 0)
    keys = count_of_keys(home)
    with stalled(cluster.nodes):
        writer = Request(home, commands)
        wait_until(lambda: count_of_keys(home) != keys, "the primary has made the change", 30)
        yield
        assert not writer.is_answered(), "the log has not stalled"
    with writer:
        assert not isinstance(writer.finish()[-1], Error), writer.replies[-1]


@contextmanager
def silent(cluster):
    """The log of database 0 has stalled for so long that no change begins (durable rule: silence)."""
    store(cluster["n1"], [["DEL", "unconfirmed"]])
    with unconfirmed(cluster, [["SET", "unconfirmed", 1]]):
        let_last(SILENCE_SECONDS)
        yield


@dataclass(frozen=True)
class Way:
    """How a command is sent."""

    wrap: Callable[[list], list]
    route: str | None = None

    def send(self, node, words: list) -> Request:
        return Request(node, self.wrap(words), self.route)


def amid_reads(words: list) -> list:
    """So that the command's lookups are neither the first nor the last of their request."""
    return [["GET", "resident"], words, ["GET", "resident"]]


def scripted(name: str) -> Callable[[list], list]:
    script = """redis.call('GET', 'resident') local reply = redis.pcall(unpack(ARGV)) redis.call('GET', 'resident')
        return reply"""
    return lambda words: [[name, script, 0, *words]]


WAYS = {
    "plain": Way(lambda words: [words]),
    "pipeline": Way(amid_reads),
    "transaction": Way(lambda words: transaction(*amid_reads(words))),
    "script": Way(scripted("EVAL")),
    "read-only-script": Way(scripted("EVAL_RO")),
    "rest": Way(lambda words: [words], "/db/0"),
    "rest-pipeline": Way(amid_reads, "/db/0/pipeline"),
    "rest-transaction": Way(amid_reads, "/db/0/multi-exec"),
}
