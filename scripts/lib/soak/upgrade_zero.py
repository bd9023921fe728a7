"""`tribe upgrade finish` moves Redis database 0 from the cache to disk, while clients count in it."""
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from threading import Event

from chaos.list_ledger import Outcome, outcome_of
from http_client import Connection
from resp_client import PONG, BrokenReply, Error, RESPConnection, Word
from servers import TRIBE
from upgrade_finish import SETTINGS, Member, check_moved, comes_true, prepared

YEAR_2100 = 4_102_444_800
STRINGS = 500
PAUSE_SECONDS = 0.02
# A database, a write, and a read with its reply.
KEYS: list[tuple[int, list[Word], list[Word], object]] = [
    (0, ["SET", "plain", "moves"], ["GET", "plain"], b"moves"),
    (0, ["SET", "timed", 1, "EXAT", YEAR_2100], ["EXPIRETIME", "timed"], YEAR_2100),
    (0, ["RPUSH", "queue", "a", "b"], ["LRANGE", "queue", 0, -1], [b"a", b"b"]),
    (0, ["HSET", "session", "name", "Ada"], ["HGET", "session", "name"], b"Ada"),
    (1, ["SET", "plain", "cached"], ["GET", "plain"], b"cached"),
    (8, ["SET", "plain", "durable"], ["GET", "plain"], b"durable"),
]
# These lie on all nodes.
KEYS += [(0, ["SET", f"key:{number}", number], ["GET", f"key:{number}"], b"%d" % number) for number in range(STRINGS)]


class Tally:
    """A client that increments its own key in database 0 at one node. It never repeats a command."""

    def __init__(self, node: Member) -> None:
        self.node = node
        self.key = f"tally:{node.id}"
        self.value = 0
        # Increments since the last answer that may have taken effect.
        self.unknown_count = 0
        self.has_seen_loading = False
        self.faults: list[str] = []

    def run(self, end: Event) -> None:
        while not end.is_set():
            try:
                with RESPConnection(self.node.resp_port) as redis:
                    while not end.wait(PAUSE_SECONDS):
                        self.note(redis.call("INCR", self.key))
            except (OSError, BrokenReply):
                self.unknown_count += 1
                end.wait(PAUSE_SECONDS)

    def note(self, reply: object) -> None:
        if isinstance(reply, int):
            if not self.value < reply <= self.value + self.unknown_count + 1:
                self.faults.append(f"{self.key} went from {self.value} to {reply}")
            self.value, self.unknown_count = reply, 0
        elif isinstance(reply, Error) and reply.code == "LOADING":
            self.has_seen_loading = True
        elif outcome_of(reply) is Outcome.UNKNOWN:
            self.unknown_count += 1
        else:
            self.faults.append(f"{self.node.id} answers INCR with {reply}")

    def check(self) -> Iterator[str]:
        """Increments once more, which must continue the count."""
        with RESPConnection(self.node.resp_port) as redis:
            if isinstance(reply := redis.call("INCR", self.key), Error):
                yield f"{self.node.id} still answers INCR with {reply}"
            else:
                self.note(reply)
        yield from dict.fromkeys(self.faults)
        if not self.has_seen_loading:
            yield f"{self.node.id} never answered LOADING"


def database_zero_moves(previous: Path) -> Iterator[str]:
    # The previous release needs `groups.durable`.
    with prepared([previous] * 3, SETTINGS | {"groups": {"durable": True}}) as (cluster, nodes):
        cluster.start()
        fill(nodes[0])
        for node in nodes:
            node.restart_on(TRIBE)
            cluster.wait_until_settled()
        yield from (f"before the finish: {fault}" for fault in check_keys(nodes, (0, 1, 8)))
        yield from (f"before the finish: {fault}" for fault in check_sharing(nodes[0], is_shared=True))

        with ExitStack() as stack, counting(nodes) as tallies:
            idle = {(node.id, database): stack.enter_context(RESPConnection(node.resp_port, database=database))
                    for node in nodes for database in (0, 1, 8)}
            if not comes_true(lambda: all(tally.value for tally in tallies)):
                yield "the clients cannot count"
            if (finish := nodes[0].finish()).returncode:
                yield f"the finish was refused: {finish.stderr}"
            yield from check_moved(cluster, nodes)
            for (node_id, database), redis in idle.items():
                if is_open(redis) != (database != 0):
                    yield f"{node_id} has {'closed' if database else 'kept'} a connection in database {database}"
        yield from (f"after the finish: {fault}" for fault in check_keys(nodes, (0, 1, 8)))
        yield from (f"after the finish: {fault}" for fault in check_sharing(nodes[0], is_shared=False))

        for node in nodes:
            node.kill()
        cluster.start()
        yield from (f"after a crash of all nodes: {fault}" for fault in check_keys(nodes, (0, 8)))
        for tally in tallies:
            yield from tally.check()


@contextmanager
def counting(nodes: list[Member]) -> Iterator[list[Tally]]:
    tallies, end = [Tally(node) for node in nodes], Event()
    with ThreadPoolExecutor(len(tallies)) as threads:
        runs = [threads.submit(tally.run, end) for tally in tallies]
        try:
            yield tallies
        finally:
            end.set()
    for run in runs:
        run.result()


def fill(node: Member) -> None:
    with RESPConnection(node.resp_port) as redis, Connection(node.port) as client:
        for database, write, _, _ in KEYS:
            redis.pipeline([["SELECT", database], write])
        client.request("PUT", "/v1/cache/page", {"Content-Type": "text/html"}, b"stays")


def check_keys(nodes: list[Member], databases: tuple[int, ...]) -> Iterator[str]:
    for node in nodes:
        with RESPConnection(node.resp_port) as redis:
            for database, _, read, reply in KEYS:
                if database in databases and (found := redis.pipeline([["SELECT", database], read])[1]) != reply:
                    yield f"{node.id} answers {read} in database {database} with {found!r}, not {reply!r}"


def check_sharing(node: Member, is_shared: bool) -> Iterator[str]:
    """A string with a content type stays in /v1/cache, and a plain one leaves it."""
    with RESPConnection(node.resp_port) as redis, Connection(node.port) as client:
        if (body := client.request("GET", "/v1/cache/page").body) != b"stays":
            yield f"/v1/cache has lost its own key: {body!r}"
        if (status := client.request("GET", "/v1/cache/plain").status) != (200 if is_shared else 404):
            yield f"/v1/cache answers {status} for a key of database 0"
        if (reply := redis.call("EXISTS", "page")) != int(is_shared):
            yield f"database 0 answers EXISTS with {reply} for a key of /v1/cache"


def is_open(redis: RESPConnection) -> bool:
    with suppress(OSError, BrokenReply):
        return bool(redis.call("PING") == PONG)
    return False
