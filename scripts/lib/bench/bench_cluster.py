"""Three nodes of tribe beside Redis Cluster 7 with as many copies and a slot-aware client: commands per CPU second.

Only one cluster runs at a time, because an idle one uses the processor too. Each round starts, fills, loads and ends
first the one and then the other, so that a slow minute of the machine hits both. With fewer than four cores all
processes of a cluster share one, and the load generator has another; else each node of tribe, and each master with its
share of the replicas, has its own.
"""
import argparse
import binascii
import os
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

import report
from cluster import Cluster
from http_client import Connection
from report import Target, median
from resp_client import CACHE, OK, RESPConnection
from servers import Redis, free_port, pinned, take_port
from waiting import wait_until

CONNECTIONS = 150
VALUE_BYTES = 100
KEYS_COUNT = 100_000
BATCH = 1_000
NODES = 3
# What `tribe init` writes for three nodes. The goals are for this number.
REPLICAS = 3
DEPTH = 32
SLOTS = 16_384
SOURCE = Path(__file__).parent / "cluster_load/cluster_load.c"
# The port for other nodes is so much above that for clients.
REDIS_PORT_GAP = 10_000

HAS_CORES = (os.cpu_count() or 1) > NODES
CLIENT_CORE = str(NODES) if HAS_CORES else "1"


class BenchmarkError(Exception):
    """A cluster or the load generator did not do what it should: its figures mean nothing."""


@dataclass
class Load:
    rate: float
    cpu_microseconds: float
    busy: float
    median_ms: float
    p99_ms: float
    # Errors and misses, of which there may be none.
    wrong: int


def add_arguments(parser: argparse.ArgumentParser):
    parser.add_argument("--runs", type=int, default=5, help="rounds; the result is their median (5)")
    parser.add_argument("--seconds", type=float, default=5, help="of each run (5)")
    parser.add_argument("--replicas", type=int, choices=(2, 3), default=REPLICAS,
                        help=f"copies of each key in both clusters, the first included ({REPLICAS})")


def core(number: int) -> str:
    """Of a node's processes."""
    return str(number % NODES) if HAS_CORES else "0"


class TribeCluster:
    name = "tribe"
    database = CACHE
    # A SET waits for its copies without a WAIT.
    wait_replicas = 0

    def __init__(self, loops: int = 1, replicas: int = 2):
        self.replicas = replicas
        self.cluster = Cluster(NODES, {"cache": {"memory": "256MiB"}, "replicas": replicas, "loops": loops})
        for number, node in enumerate(self.cluster.nodes):
            node.cores = core(number)

    def __enter__(self):
        try:
            self.cluster.start()
            self.cluster.wait_until_copied(copies=self.replicas)
        except BaseException:
            self.cluster.end()
            raise
        return self

    def __exit__(self, *_):
        self.cluster.end()

    @property
    def ports(self) -> list[int]:
        return [node.entry["resp"] for node in self.cluster.nodes]

    def cpu_seconds(self) -> float:
        return sum(node.cpu_seconds() for node in self.cluster.nodes)

    def slots(self) -> str:
        return ""

    def port_of(self, key: str) -> int:
        return self.ports[0]


class RedisCluster:
    """Masters first, then their replicas. `replicas` counts the master too, as tribe's setting does."""

    name = "redis"
    # Redis Cluster has no other.
    database = 0

    def __init__(self, replicas: int):
        self.wait_replicas = replicas - 1
        options = {"cluster-enabled": "yes", "cluster-config-file": "nodes.conf", "maxmemory": "256mb",
                   "repl-diskless-sync-delay": "0"}
        self.servers = [Redis(core(number + number // NODES), options) for number in range(replicas * NODES)]
        for server in self.servers:
            while server.port + REDIS_PORT_GAP > 65_535 or not take_port(server.port + REDIS_PORT_GAP):
                server.port = free_port()
        self.owners = [0] * SLOTS

    def __enter__(self):
        try:
            for server in self.servers:
                server.start()
            self._join()
        except BaseException:
            self.__exit__()
            raise
        return self

    def _join(self):
        addresses = [f"127.0.0.1:{server.port}" for server in self.servers]
        command = ["redis-cli", "--cluster", "create", *addresses, "--cluster-replicas", str(self.wait_replicas),
                   "--cluster-yes"]
        result = subprocess.run(command, capture_output=True, text=True, timeout=60)
        if result.returncode != 0:
            raise BenchmarkError(f"redis-cli --cluster create: {result.stdout[-1_000:]}{result.stderr}")
        wait_until(self._is_well, "the Redis cluster is well", 30)
        with RESPConnection(self.servers[0].port) as client:
            self.ranges = [(first, last, master[1]) for first, last, master, *_ in client.call("CLUSTER", "SLOTS")]
        for first, last, port in self.ranges:
            self.owners[first:last + 1] = [port] * (last + 1 - first)
        self.masters = sorted({port for _, _, port in self.ranges})

    def _is_well(self) -> bool:
        for server in self.servers:
            with RESPConnection(server.port) as client:
                if b"cluster_state:ok" not in client.call("CLUSTER", "INFO"):
                    return False
                replication = client.call("INFO", "replication")
                if (replication.count(b"state=online") != self.wait_replicas
                        and b"master_link_status:up" not in replication):
                    return False
        return True

    def __exit__(self, *_):
        for server in self.servers:
            if server.process is not None and server.process.poll() is None:
                server.kill()
            server.discard()

    @property
    def ports(self) -> list[int]:
        return self.masters

    def cpu_seconds(self) -> float:
        return sum(server.cpu_seconds() for server in self.servers)

    def slots(self) -> str:
        return "".join(f"{first} {last} {port}\n" for first, last, port in self.ranges)

    def port_of(self, key: str) -> int:
        return self.owners[binascii.crc_hqx(key.encode(), 0) % SLOTS]


@dataclass(frozen=True)
class Work:
    name: str
    depth: int = 1
    write_percent: int = 0
    # The least for tribe / redis, in commands per CPU second.
    goal: float | None = None


GET = Work("GET", goal=1.0)
WORKS = [GET, Work(f"GET, depth {DEPTH}", depth=DEPTH, goal=1.1), Work("9 GET to 1 SET", write_percent=10),
         Work("SET", write_percent=100, goal=0.7)]
# By cluster: name in the table, client of the load generator, work.
KINDS = {
    "tribe": [("tribe GET, READONLY", "readonly", GET), *((f"tribe {work.name}", "any", work) for work in WORKS)],
    "redis": [(f"redis {work.name}", "slots", work) for work in WORKS],
}


def measure(arguments: argparse.Namespace) -> tuple[str, list[Target]]:
    loads: dict[str, list[Load]] = {name: [] for kinds in KINDS.values() for name, _, _ in kinds}
    replicas = copies = arguments.replicas

    def visit(each: TribeCluster | RedisCluster, number: int):
        fill(each)
        for name, client, work in KINDS[each.name]:
            load = run(generator, each, client, work, arguments.seconds, number)
            loads[name].append(load)
            print(f"round {number}: {name} {load.rate:,.0f}/s, {load.cpu_microseconds:.2f} µs, "
                  f"{load.busy:.2f} cores, {load.wrong} wrong", file=sys.stderr)

    with tempfile.TemporaryDirectory(prefix="tribe-load-") as folder:
        generator = build(Path(folder))
        for number in range(1, arguments.runs + 1):
            with TribeCluster(replicas=replicas) as tribe:
                visit(tribe, number)
                copies = min(copies, copies_of_a_write(tribe))
            with RedisCluster(replicas) as redis:
                visit(redis, number)
    place = "each node on a core of its own" if HAS_CORES else "all of a cluster's processes on core 0"
    heading = (f"{replicas} copies, {CONNECTIONS} connections, values of {VALUE_BYTES} bytes, {KEYS_COUNT:,} keys at "
               f"random; {place}, the load generator on core {CLIENT_CORE}. Tribe is asked at any node. Redis' client "
               f"knows the slots, and sends `WAIT {replicas - 1}` with each SET:")
    return f"{heading}\n\n{result_table(loads)}\n\n{ratio_table(loads)}", targets(loads, copies, replicas)


def build(folder: Path) -> Path:
    program = folder / "cluster_load"
    subprocess.run(["clang", "-O2", "-Wall", "-Wextra", "-Werror", "-o", program, SOURCE], check=True)
    return program


def fill(each: TribeCluster | RedisCluster):
    by_port: dict[int, list[str]] = {}
    for number in range(KEYS_COUNT):
        key = f"key:{number:012}"
        by_port.setdefault(each.port_of(key), []).append(key)
    for port, keys in by_port.items():
        with RESPConnection(port, database=each.database) as client:
            for start in range(0, len(keys), BATCH):
                replies = client.pipeline(["SET", key, "x" * VALUE_BYTES] for key in keys[start:start + BATCH])
                if wrong := [reply for reply in replies if reply != OK]:
                    raise BenchmarkError(f"{each.name} answers SET with {wrong[0]}")


def copies_of_a_write(tribe: TribeCluster) -> int:
    """The fewest that an answer at any node names: RESP does not say, and takes the same default."""
    named = []
    for node in tribe.cluster.nodes:
        with Connection(node.port) as client:
            for number in range(20):
                answer = client.request("PUT", f"/v1/cache/held:{number}", {}, b"x" * VALUE_BYTES)
                named.append(int((answer.get("X-Tribe-Copies") or "0").partition("/")[0]))
    return min(named)


def run(generator: Path, each: TribeCluster | RedisCluster, client: str, work: Work, seconds: float, seed: int) -> Load:
    command = [generator, client, each.database, work.depth, work.write_percent, each.wait_replicas, CONNECTIONS,
               seconds, KEYS_COUNT, VALUE_BYTES, seed, *each.ports]
    before = each.cpu_seconds()
    result = subprocess.run(pinned(list(map(str, command)), CLIENT_CORE), input=each.slots(),
                            capture_output=True, text=True, timeout=seconds + 60)
    cpu = each.cpu_seconds() - before
    if result.returncode != 0:
        raise BenchmarkError(f"{each.name}, {work.name}: {result.stderr}")
    counted, measured, total, errors, misses, middle, p99 = map(float, result.stdout.split())
    rate = counted / measured
    return Load(rate, cpu / total * 1e6, cpu / (total / rate), middle / 1_000, p99 / 1_000, int(errors + misses))


def per_cpu_second(runs: list[Load]) -> float:
    return 1e6 / median([load.cpu_microseconds for load in runs])


def ratio(loads: dict[str, list[Load]], work: Work) -> float:
    return per_cpu_second(loads[f"tribe {work.name}"]) / per_cpu_second(loads[f"redis {work.name}"])


def targets(loads: dict[str, list[Load]], copies: int, replicas: int) -> list[Target]:
    wrong = sum(load.wrong for runs in loads.values() for load in runs)
    return [
        *(Target(f"{work.name}, tribe / redis per CPU second", ratio(loads, work), work.goal)
          for work in WORKS if work.goal is not None and replicas == REPLICAS),
        Target("copies of a write at tribe", copies, replicas),
        Target("errors and misses", wrong, 0, True),
    ]


def ratio_table(loads: dict[str, list[Load]]) -> str:
    rows = [[work.name, *(f"{per_cpu_second(loads[f'{name} {work.name}']):,.0f}" for name in KINDS),
             f"{ratio(loads, work):.2f}"] for work in WORKS]
    return report.table(["commands per CPU second", *KINDS, "tribe / redis"], rows)


def result_table(loads: dict[str, list[Load]]) -> str:
    rows = []
    for name, runs in loads.items():
        rates = [load.rate for load in runs]
        rows.append([
            name, f"{median(rates):,.0f}", f"{min(rates):,.0f} to {max(rates):,.0f}",
            f"{median([load.cpu_microseconds for load in runs]):.2f}", f"{median([load.busy for load in runs]):.2f}",
            f"{median([load.median_ms for load in runs]):.2f}", f"{median([load.p99_ms for load in runs]):.2f}"])
    head = ["", "commands/s", "range", "CPU µs/command", "cores busy", "median ms", "p99 ms"]
    return report.table(head, rows)
