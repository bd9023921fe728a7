"""Durable database 0 beside Redis with `appendfsync always`: writes, the pause of a failover, and space over time.

Servers and client share all cores and one disk. Rounds visit both sides in turn, so that a slow minute hits both alike.
"""
import argparse
import select
import socket
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

import report
from bench_memory import settled_memory
from cluster import Cluster, ClusterMember, tribe
from job_groups import wait_until_settled
from measuring import DURABLE, GROUP, VALUE, BenchmarkError, Part, call, measure_parts
from replicated_queue import running
from report import Target, median
from resp_client import Error, RESPConnection, encode
from servers import TRIBE, Redis
from waiting import wait_until

SYNCING = {"appendonly": "yes", "appendfsync": "always", "repl-diskless-sync-delay": "0"}
# Keys, and the seconds that their failover aims at.
PAUSES = {100_000: 0.5, 1_000_000: 0.5}
# Of SET on three nodes, by connections. Other writes aim at half of Redis.
WRITE_GOALS = {1: 0.85, 50: 1.0}
MIB = 1 << 20
PAUSE_HEADING = "longest pause between two writes"


def sections(result: str) -> dict[str, str]:
    """The tables by their markers in docs/benchmarks.md, which keeps all pauses together."""
    tables: dict[str, list[str]] = {}
    for table in result.split("\n\n"):
        tables.setdefault("group-pauses" if PAUSE_HEADING in table else "groups", []).append(table)
    return {name: "\n\n".join(found) for name, found in tables.items()}


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--runs", type=int, default=3, help="rounds; the result is their median (3)")
    parser.add_argument("--seconds", type=float, default=2, help="of one run of writes (2)")
    parser.add_argument("--only", choices=PARTS, help="one of the three parts")


def measure(arguments: argparse.Namespace) -> Part:
    return measure_parts(PARTS, arguments)


@contextmanager
def durable(count: int, program: Path = TRIBE, cores: str | None = None, loops: int = 1) -> Iterator[Cluster]:
    cluster = Cluster(count, {"replicas": 3, "loops": loops, "cache": {"memory": "1GiB"}})
    for node in cluster.nodes:
        node.program = program
        node.cores = cores
    try:
        settle(cluster.start())
        yield cluster
    finally:
        cluster.end()


def settle(cluster: Cluster) -> None:
    cluster.wait_until_well()
    if len(cluster.nodes) > 1:
        cluster.wait_until_copied(copies=3)
    wait_until_settled(cluster.nodes)
    for database in (DURABLE, GROUP):
        call(cluster.nodes[0], "DBSIZE", database=database)


def primary(cluster: Cluster) -> ClusterMember:
    return cluster[wait_until(lambda: cluster.nodes[0].get("/v1/cluster/partitions")["partitions"][GROUP]["primary"],
                              "the group has a primary", 60)]


def rate(port: int, database: int, requests: list[bytes], lines: int, connections: int, seconds: float) -> float:
    """Each connection waits for so many lines of reply before its next request. redis-benchmark cannot add WAIT."""
    with ExitStack() as stack:
        poll = stack.enter_context(select.epoll())
        sockets = {each.fileno(): each for each in (
            stack.enter_context(socket.create_connection(("127.0.0.1", port))) for _ in range(connections))}
        missing = dict.fromkeys(sockets, 1)
        for each in sockets.values():
            each.send(encode("SELECT", database))
            poll.register(each, select.EPOLLIN)
        count, end = -connections, time.monotonic() + seconds
        while time.monotonic() < end:
            for number, _ in poll.poll(1):
                reply = sockets[number].recv(256)
                if not reply or b"-" in reply:
                    raise BenchmarkError(f"port {port} answered {reply!r}")
                missing[number] -= reply.count(b"\n")
                if missing[number] == 0:
                    count, missing[number] = count + 1, lines
                    sockets[number].send(requests[count % len(requests)])
    return count / seconds


def replicate(source: Redis, replicas: list[Redis]) -> None:
    for replica in replicas:
        call(replica, "REPLICAOF", "127.0.0.1", source.resp_port)
    wait_until(lambda: str(call(source, "INFO")).count("=online") == len(replicas), "the replicas follow", 30)


def writes(arguments: argparse.Namespace) -> Part:
    commands = {"SET": [encode("SET", f"key:{number}", VALUE) for number in range(10_000)],
                "LPUSH": [encode("LPUSH", "list", VALUE)]}
    rows, targets = [], []
    for count in (1, 3):
        servers = [Redis(options=SYNCING) for _ in range(count)]
        with durable(count) as cluster, running(servers):
            replicate(servers[0], servers[1:])
            wait, lines = (encode("WAIT", 1, 0), 2) if count > 1 else (b"", 1)
            for (name, requests), connections in ((item, many) for item in commands.items() for many in (1, 50)):
                waiting = [request + wait for request in requests]
                runs = [(rate(primary(cluster).resp_port, DURABLE, requests, 1, connections, arguments.seconds),
                         rate(servers[0].resp_port, DURABLE, waiting, lines, connections, arguments.seconds))
                        for _ in range(arguments.runs)]
                ours, theirs = (median(side) for side in zip(*runs, strict=True))
                case = f"{name}, {'one node' if count == 1 else 'three nodes'}, {connections} at a time"
                rows.append([case, f"{ours:,.0f}", f"{theirs:,.0f}"])
                goal = WRITE_GOALS[connections] if (name, count) == ("SET", 3) else 0.5
                targets.append(Target(f"{case} vs redis", ours / theirs, goal))
    return report.table(["writes/s", "tribe", "redis"], rows), targets


def failover(arguments: argparse.Namespace) -> Part:
    targets = []
    for keys, aim in PAUSES.items():
        with durable(3) as cluster:
            for start in range(0, keys, 1_000):
                pairs = [word for number in range(start, start + 1_000) for word in (f"key:{number}", VALUE)]
                call(cluster.nodes[0], "MSET", *pairs, database=DURABLE)
            wait_for_standbys(cluster)
            runs = [(pause_during(cluster, keys, kill), pause_during(cluster, keys, restart))
                    for _ in range(arguments.runs)]
        for what, pauses in zip(("`kill -9`", "restart"), zip(*runs, strict=True), strict=True):
            targets.append(Target(f"{what} of the primary, {keys:,} keys", median(pauses), aim, True, " s"))
    rows = [[target.what, f"{target.value:.2f}"] for target in targets]
    return report.table([PAUSE_HEADING, "seconds"], rows), targets


def wait_for_standbys(cluster: Cluster) -> None:
    """As an operator would before the next restart."""
    if (status := tribe("status", "--wait", "all", "--timeout", "2m", "--url", cluster.nodes[0].url)).returncode:
        raise BenchmarkError(status.stdout)


def kill(node: ClusterMember) -> None:
    node.kill()
    node.start()


def restart(node: ClusterMember) -> None:
    node.stop()
    node.start()


def pause_during(cluster: Cluster, keys: int, outage: Callable[[ClusterMember], None]) -> float:
    """A client writes at another node until the database is back at its first primary."""
    victim, is_over = primary(cluster), threading.Event()
    port = cluster.others(victim)[0].resp_port

    def write() -> float:
        longest, last = 0.0, time.monotonic()
        while not is_over.is_set():
            with suppress(ConnectionError), RESPConnection(port, timeout=60) as redis:
                redis.call("SELECT", DURABLE)
                while not is_over.wait(0.005):
                    if not isinstance(redis.call("SET", "key:0", VALUE), Error):
                        longest, last = max(longest, time.monotonic() - last), time.monotonic()
        return longest

    with ThreadPoolExecutor() as pool:
        pause = pool.submit(write)
        try:
            outage(victim)
            wait_until(lambda: primary(cluster) is victim, "the group is back home", 90, 0.3)
            wait_for_standbys(cluster)
        finally:
            is_over.set()
    if (found := call(victim, "DBSIZE", database=DURABLE)) != keys:
        raise BenchmarkError(f"{found} keys of {keys} after the failover")
    return pause.result()


def highest_disk_use(node: ClusterMember, changes: int) -> int:
    """Disk use rises and falls as the log is compacted, so a single reading could be anywhere in between."""
    command = ["redis-benchmark", "-p", str(node.resp_port), "--dbnum", str(DURABLE), "-n", str(changes), "-c", "20",
               "RPOPLPUSH", "queue", "queue"]
    highest = 0
    with ThreadPoolExecutor() as pool:
        load = pool.submit(subprocess.run, command, capture_output=True, check=True, timeout=900)
        while not load.done():
            time.sleep(0.02)
            highest = max(highest, sum(file.stat().st_size for file in (node.folder / "data").glob("jobs-*")))
        load.result()
    return highest


def space(_: argparse.Namespace) -> Part:
    """The log holds some seconds of changes, so its level depends on their rate."""
    step, readings = 500_000, []
    with durable(1) as cluster:
        node = cluster.nodes[0]
        call(node, "RPUSH", "queue", *[VALUE] * 100, database=DURABLE)
        for _step in range(6):
            disk = highest_disk_use(node, step)
            readings.append((disk / MIB, settled_memory(node) / MIB))
    series = dict(zip(("disk, at its highest", "memory"), zip(*readings, strict=True), strict=True))
    header = ["MiB after changes to a queue of 100", *(f"{step * number / 1e6:g} M" for number in range(1, 7))]
    table = report.table(header, [[name, *(f"{size:.0f}" for size in sizes)] for name, sizes in series.items()])
    return table, [Target(f"{name}, second half / first half", max(sizes[3:]) / max(sizes[:3]), 1.25, True)
                   for name, sizes in series.items()]


PARTS = {"writes": writes, "failover": failover, "space": space}
