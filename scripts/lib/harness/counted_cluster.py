"""Nodes whose allocations are counted while their clocks all but stand still, and the requests to count them for."""
import contextlib
import hashlib
import itertools
import json
import mmap
import random
import struct
import subprocess
import time
import uuid
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Self

from cluster import Cluster, ClusterMember
from deployed import FETCH_HEADERS
from http_client import Connection, render_request
from resp_client import CACHE, OK, Error, RESPConnection, encode
from waiting import wait_until

PROBE = Path(__file__).parent / "counting/probe.c"
# `Shared` in probe.c.
SHARED = struct.Struct("qq")
KEYS_COUNT = 2_000
KEYS = [f"key:{number:012}" for number in range(KEYS_COUNT)]
DURABLE = 8
VALUE = b"x" * 100
JOB = b'{"type":"work","payload":"%b"}' % (b"x" * 1_022)
# Its queue is free of the backlog that the row `enqueue` leaves.
OWN_QUEUE_JOB = b'{"queue":"lives",' + JOB[1:]
# Mixes reads and writes of several types, as the scripts of queue libraries do. The data does not grow.
SCRIPT = b"""
local value = redis.call('GET', KEYS[1])
redis.call('SET', KEYS[1], value)
redis.call('HSET', KEYS[2], KEYS[1], ARGV[1])
redis.call('INCR', KEYS[3])
return redis.call('HGET', KEYS[2], KEYS[1])
"""
SCRIPT_DIGEST = hashlib.sha1(SCRIPT).hexdigest()
FILL_HASH = encode("HSET", "hash", *(word for key in KEYS for word in (key, VALUE[:20])))
# About 1 KiB, in 33 members. The JSON rows read and write the last one.
DOCUMENT = json.dumps({f"member{number:02}": "x" * 18 for number in range(32)} | {"seats": 1}, separators=(",", ":"))
FILL_DOCUMENT = encode("JSON.SET", "document", "$", DOCUMENT)


class CountError(Exception):
    """A request was not answered as it should be, so its figures mean nothing."""


@dataclass(frozen=True)
class Workload:
    render: Callable[[str], bytes]
    # An HTTP status, or a reply of the Redis protocol.
    expected: object
    is_durable: bool = False
    # Encoded commands that run once, before the load.
    setup: tuple[bytes, ...] = ()

    @property
    def is_http(self) -> bool:
        return isinstance(self.expected, int) and self.expected >= 200


def http(method: str, path: str, body: bytes | None = None) -> bytes:
    content = {"content-type": "application/json"} if body else {}
    if method == "POST":
        # Like the keys of Tribe's clients, it begins with the time.
        content["idempotency-key"] = f"{time.time_ns() // 10**6 % 2**32:08x}-{uuid.uuid4()}"
    return render_request(method, path, "localhost", FETCH_HEADERS | content, body)


WORKLOADS = {
    "GET": Workload(lambda key: encode("GET", key), VALUE),
    "SET": Workload(lambda key: encode("SET", key, VALUE), OK),
    "HTTP GET": Workload(lambda key: http("GET", f"/v1/cache/{key}"), 200),
    # The first question of the client's `cacheWithRefresh`. The value is fresh, so no lease is granted.
    "refresh hit": Workload(lambda key: http("GET", f"/v1/cache/{key}?refresh=20s"), 200),
    "HTTP PUT": Workload(lambda key: http("PUT", f"/v1/cache/{key}", VALUE), 204),
    "enqueue": Workload(lambda _: http("POST", "/v1/jobs", JOB), 202),
    # In one structure that has all the keys as members.
    "HSET": Workload(lambda key: encode("HSET", "hash", key, VALUE[:20]), 0),
    "HGET": Workload(lambda key: encode("HGET", "hash", key), VALUE[:20]),
    "ZADD": Workload(lambda key: encode("ZADD", "ranking", random.randrange(10**6), key), 0),
    "JSON.GET": Workload(lambda _: encode("JSON.GET", "document", "$.seats"), b"[1]", setup=(FILL_DOCUMENT,)),
    "JSON.SET": Workload(lambda _: encode("JSON.SET", "document", "$.seats", random.randrange(10**6)), OK,
                         setup=(FILL_DOCUMENT,)),
    "durable GET": Workload(lambda key: encode("GET", key), VALUE, is_durable=True),
    "durable SET": Workload(lambda key: encode("SET", key, VALUE), OK, is_durable=True),
    "durable HSET": Workload(lambda key: encode("HSET", "hash", key, VALUE[:20]), 0, is_durable=True,
                             setup=(FILL_HASH,)),
    "durable script": Workload(lambda key: encode("EVALSHA", SCRIPT_DIGEST, 3, key, "hash", "counter", VALUE[:20]),
                               VALUE[:20], is_durable=True, setup=(FILL_HASH, encode("SCRIPT", "LOAD", SCRIPT))),
}


class CountedCluster:
    """Use with `with`. `prefix` goes before each node's command, and `{folder}` in it stands for the node's folder."""

    def __init__(self, count: int, loops: int = 1, prefix: tuple[str, ...] = (), patience: float = 120,
                 replicas: int = 2) -> None:
        # The nodes may run an earlier release, which needs `groups.durable`.
        self.cluster = Cluster(count, {"loops": loops, "replicas": replicas, "cache": {"memory": "64MiB"},
                                       "groups": {"durable": True}})
        self.replicas = replicas
        self.prefix = prefix
        self.patience = patience
        self.keys = itertools.cycle(KEYS)
        self.stack = contextlib.ExitStack()

    def __enter__(self) -> Self:
        with contextlib.ExitStack() as stack:
            stack.callback(self.cluster.end)
            folder = self.cluster.nodes[0].folder
            subprocess.run(["clang", "-O2", "-Wall", "-Werror", "-shared", "-fPIC", "-o", folder / "probe.so", PROBE],
                           check=True)
            (folder / "probe").write_bytes(bytes(SHARED.size))
            self.shared = mmap.mmap(stack.enter_context((folder / "probe").open("r+b")).fileno(), SHARED.size)
            for node in self.cluster.nodes:
                node.prefix = tuple(word.format(folder=node.folder) for word in self.prefix)
                node.settings = {"LD_PRELOAD": str(folder / "probe.so"), "PROBE_FILE": str(folder / "probe")}
                node.start_seconds = int(self.patience)
                node.start()
            wait_until(self._is_settled, "all partitions have their copies", self.patience, interval=0.5)
            wait_until(self._serves_durable_keys, "the durable database is served", self.patience, interval=0.5)
            self._fill()
            # The first job creates its partition's file, which takes an election.
            self.run("enqueue", clients=1, rounds=1)
            wait_until(self._is_settled, "the job has its copies", self.patience, interval=0.5)
            struct.pack_into("q", self.shared, 0, time.monotonic_ns())
            self.stack = stack.pop_all()
        return self

    def __exit__(self, *_: object) -> None:
        self.stack.close()

    def _is_settled(self) -> bool:
        copies = min(self.replicas, len(self.cluster.nodes))
        return all(
            all(len(each["complete"]) == copies and not each["moving"] for each in seen["partitions"])
            and seen["jobs"] and all(each["state"] == "ok" and not each["moving"] for each in seen["jobs"])
            for seen in (node.get("/v1/cluster/partitions") for node in self.cluster.nodes))

    def _serves_durable_keys(self) -> bool:
        with RESPConnection(self.cluster.nodes[0].resp_port, timeout=self.patience) as connection:
            replies = connection.pipeline([["SELECT", DURABLE], ["INFO", "persistence"], ["SET", "first", 1]])
        return "aof_enabled:1" in str(replies[1]) and replies[2] == OK

    def durable_node(self, is_follower: bool) -> ClusterMember:
        """The primary of the durable database, or another node with a complete copy."""
        partition = self.cluster.nodes[0].get("/v1/cluster/partitions")["partitions"][DURABLE]
        followers = set(partition["complete"]) - {partition["primary"]}
        return self.cluster[min(followers) if is_follower else partition["primary"]]

    def _fill(self) -> None:
        first = self.cluster.nodes[0]
        with (RESPConnection(first.resp_port, timeout=self.patience) as connection,
              Connection(first.port, timeout=self.patience) as client):
            for _ in range(KEYS_COUNT // 100):
                keys = list(itertools.islice(self.keys, 100))
                strings = [["SET", key, VALUE] for key in keys]
                members = [["HSET", "hash", *(word for key in keys for word in (key, VALUE[:20]))],
                           ["ZADD", "ranking", *(word for key in keys for word in (0, key))]]
                connection.pipeline([["SELECT", CACHE], *strings, *members, ["SELECT", DURABLE], *strings])

                # /v1/cache has its own keys.
                client.send(b"".join(render_request("PUT", f"/v1/cache/{key}", "localhost", {}, VALUE) for key in keys))
                for _ in keys:
                    client.read_response()

    @property
    def allocations(self) -> int:
        """Of all nodes since their start."""
        return int(SHARED.unpack_from(self.shared)[1])

    @contextlib.contextmanager
    def load(self, name: str, clients: int, depth: int = 1,
             through_follower: bool = False) -> Iterator[Callable[[int], int]]:
        """Connects clients to all nodes in turn. Yields a function that runs so many rounds, and counts the requests.

        In a round each client sends `depth` requests, and then all read their answers. Clients of the durable
        database all go to its primary, or all to one follower.
        """
        workload = WORKLOADS[name]
        database = DURABLE if workload.is_durable else CACHE
        nodes = [self.durable_node(through_follower)] if workload.is_durable else self.cluster.nodes
        if workload.setup:
            self._set_up(workload, nodes[0], database)

        with contextlib.ExitStack() as stack:
            connections: list[Connection | RESPConnection] = [
                stack.enter_context(
                    Connection(node.port, timeout=self.patience) if workload.is_http
                    else RESPConnection(node.resp_port, timeout=self.patience))
                for node in itertools.islice(itertools.cycle(nodes), clients)]
            for connection in connections:
                if isinstance(connection, RESPConnection):
                    connection.call("SELECT", database)

            def run(rounds: int) -> int:
                for _ in range(rounds):
                    for connection in connections:
                        connection.send(b"".join(map(workload.render, itertools.islice(self.keys, depth))))
                    for connection, _ in itertools.product(connections, range(depth)):
                        found = (connection.read_response().status if isinstance(connection, Connection)
                                 else connection.read())
                        if found != workload.expected:
                            raise CountError(f"{name} is answered with {found!r}")
                return rounds * clients * depth

            yield run

    @contextlib.contextmanager
    def job_lives(self, clients: int, replaces: bool = False) -> Iterator[Callable[[int], int]]:
        """Like `load`, but counts jobs. In a round each client enqueues one, leases one, and completes it."""
        jobs = [json.dumps(json.loads(OWN_QUEUE_JOB) | {"replace": f"key:{client}"}).encode() if replaces
                else OWN_QUEUE_JOB for client in range(clients)]
        with contextlib.ExitStack() as stack:
            connections = [stack.enter_context(Connection(node.port, timeout=self.patience))
                           for node in itertools.islice(itertools.cycle(self.cluster.nodes), clients)]

            def post(requests: list[tuple[str, bytes]]) -> list[bytes]:
                for connection, (path, body) in zip(connections, requests, strict=True):
                    connection.send(http("POST", path, body))
                answers = [connection.read_response() for connection in connections]
                if refused := [answer for answer in answers if answer.status >= 300]:
                    raise CountError(f"{requests[0][0]} is answered with {refused[0]!r}")
                return [answer.body for answer in answers]

            def run(rounds: int) -> int:
                for _ in range(rounds):
                    post([("/v1/jobs", job) for job in jobs])
                    leases = post([("/v1/queues/lives/lease", b'{"max":1}')] * clients)
                    post([(f"/v1/jobs/{job['id']}/complete", json.dumps({"token": job["token"]}).encode())
                          for lease in leases for job in json.loads(lease)["jobs"]])
                return rounds * clients

            yield run

    def _set_up(self, workload: Workload, node: ClusterMember, database: int) -> None:
        with RESPConnection(node.resp_port, timeout=self.patience) as connection:
            for command in (encode("SELECT", database), *workload.setup):
                connection.send(command)
                if isinstance(reply := connection.read(), Error):
                    raise CountError(f"the setup is answered with {reply!r}")

    def run(self, name: str, clients: int, rounds: int) -> None:
        with self.load(name, clients) as run:
            run(rounds)
