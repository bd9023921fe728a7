"""Hashes, lists, sets and sorted sets beside Redis: speed, memory, long lists on three nodes, and BullMQ.

A server has core 0 and its client core 1. Speed is counted per second of the server's CPU, because with pipelines
redis-benchmark is often the limit. Rounds visit both servers in turn, so that a slow minute hits both alike.
"""
import argparse
import subprocess
import sys
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path

import report
from bench_memory import settled_memory
from bench_resp import (
    CLIENT_CORE,
    CONNECTIONS,
    DEPTH,
    SERVER_CORE,
    BenchmarkError,
)
from cluster import Cluster
from deployed import Deployed
from report import Target, median
from resp_client import CACHE, Error, RESPConnection, Word
from servers import REPOSITORY, Redis, Tribe, pinned

Part = tuple[str, list[Target]]
Contestant = Tribe | Redis

DURABLE = 0
# Another durable database. Its partition also names the primary of database 0.
GROUP = 8
MEMBERS = 100_000
VALUE = "x" * 20
# In this order: RPOP takes what LPUSH has added, and ZRANGE reads what ZADD has written.
COMMANDS = {
    "HSET": f"hash field:__rand_int__ {VALUE}", "LPUSH": f"list {VALUE}", "RPOP": "list",
    "SADD": "set member::__rand_int__", "ZADD": "zset __rand_int__ member::__rand_int__", "ZRANGE": "zset 0 9"}
# The command that fills a structure, and the words of one element.
ELEMENTS: dict[str, tuple[str, Callable[[int], Sequence[Word]]]] = {
    "hash": ("HSET", lambda index: (f"{index:012}", VALUE)),
    "set": ("SADD", lambda index: (f"{index:020}",)),
    "sorted set": ("ZADD", lambda index: (index * 7_919 % 1_000_003, f"{index:020}")),
    "list": ("RPUSH", lambda index: (f"{index:020}",))}
FILL_BATCH = 1_000
SHORT_LENGTH = 1_000
# One tick of the kernel's accounting, which a very short run may not reach.
CPU_SECONDS_MIN = 0.01


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--runs", type=int, default=3, help="rounds; the result is their median (3)")
    parser.add_argument("--requests", type=int, default=200_000, help="of a run; 8 times as many pipelined (200000)")
    parser.add_argument("--elements", type=int, default=1_000_000, help="of a large structure (1000000)")
    parser.add_argument("--jobs", type=int, default=10_000, help="of a run of BullMQ (10000)")
    parser.add_argument("--only", choices=PARTS, help="one of the four parts")


def measure(arguments: argparse.Namespace) -> Part:
    return measure_parts(PARTS, arguments)


def measure_parts(parts: Mapping[str, Callable[[argparse.Namespace], Part]], arguments: argparse.Namespace) -> Part:
    results = [part(arguments) for name, part in parts.items() if arguments.only in (None, name)]
    return "\n\n".join(text for text, _ in results), [target for _, targets in results for target in targets]


def call(server: Contestant, *words: Word, database: int = CACHE) -> object:
    with RESPConnection(server.resp_port) as connection:
        replies = connection.pipeline([["SELECT", database], words])
    if any(isinstance(reply, Error) for reply in replies):
        raise BenchmarkError(f"{server.name}, {words[0]!r}: {replies}")
    return replies[1]


def fill(server: Contestant, kind: str, key: str, count: int) -> None:
    command, element = ELEMENTS[kind]
    for start in range(0, count, FILL_BATCH):
        words = [word for index in range(start, min(start + FILL_BATCH, count)) for word in element(index)]
        call(server, command, key, *words)


def cpu_seconds(servers: Sequence[Contestant], command: list[str]) -> tuple[float, str]:
    """The CPU time that the servers spend on a client program, and its output."""
    before = sum(server.cpu_seconds() for server in servers)
    result = subprocess.run(pinned(command, CLIENT_CORE), capture_output=True, text=True, timeout=900, check=False)
    if result.returncode != 0 or "Error" in result.stdout + result.stderr:
        raise BenchmarkError(str(result))
    return max(CPU_SECONDS_MIN, sum(server.cpu_seconds() for server in servers) - before), result.stdout


def benchmark(server: Contestant, requests: int, depth: int, *words: str) -> list[str]:
    return ["redis-benchmark", "-h", "127.0.0.1", "-p", str(server.resp_port), "-c", str(CONNECTIONS), "-n",
            str(requests), "-P", str(depth), "-r", str(MEMBERS), "--dbnum", str(CACHE), "--csv", *words]


def speed(arguments: argparse.Namespace) -> Part:
    costs: dict[tuple[str, int], dict[str, list[float]]] = {
        (command, depth): {"tribe": [], "redis": []} for depth in (1, DEPTH) for command in COMMANDS}
    with Deployed(SERVER_CORE, memory="1GiB") as tribe, Redis(SERVER_CORE) as redis:
        for run in range(arguments.runs):
            for (command, depth), runs in costs.items():
                requests = arguments.requests * (1 if depth == 1 else 8)
                for server in (tribe, redis):
                    words = benchmark(server, requests, depth, command, *COMMANDS[command].split())
                    runs[server.name].append(cpu_seconds([server], words)[0] / requests * 1e6)
                    print(f"round {run + 1}: {server.name} {command}, depth {depth}: {runs[server.name][-1]:.2f} µs",
                          file=sys.stderr)
    medians = {kind: (median(runs["tribe"]), median(runs["redis"])) for kind, runs in costs.items()}
    rows = [[command, *[f"{cost:.2f}" for depth in (1, DEPTH) for cost in medians[command, depth]]]
            for command in COMMANDS]
    table = report.table(["CPU µs/command", "tribe", "redis", f"tribe, depth {DEPTH}", f"redis, depth {DEPTH}"], rows)
    heading = f"One core, {CONNECTIONS} connections, one key of up to {MEMBERS:,} members; ZRANGE returns ten:"
    return f"{heading}\n\n{table}", [
        Target(f"{command}, depth {depth} vs redis", theirs / ours, 0.9)
        for (command, depth), (ours, theirs) in medians.items()]


def memory(arguments: argparse.Namespace) -> Part:
    def growth(server: Contestant, kind: str) -> float:
        with server:
            fill(server, kind, "first", 1)
            before = settled_memory(server)
            fill(server, kind, "large", arguments.elements)
            return float(max(1, settled_memory(server) - before) / arguments.elements)

    sizes = {kind: (growth(Deployed(SERVER_CORE, memory="1GiB"), kind), growth(Redis(SERVER_CORE), kind))
             for kind in ELEMENTS}
    table = report.table([f"resident bytes per element, of {arguments.elements:,}", "tribe", "redis"],
                         [[kind, f"{ours:.0f}", f"{theirs:.0f}"] for kind, (ours, theirs) in sizes.items()])
    return table, [Target(f"memory of a {kind}, tribe / redis", ours / theirs, 0.6, True)
                   for kind, (ours, theirs) in sizes.items() if kind != "list"]


def long_lists(arguments: argparse.Namespace) -> Part:
    """A run of plain pushes would make the short list long, so each push comes with a pop from the other end."""
    cluster = Cluster(3, {"cache": {"memory": "1GiB"}})
    lengths = {"short": SHORT_LENGTH, "long": arguments.elements}
    costs: dict[str, list[float]] = {key: [] for key in lengths}
    try:
        cluster.start().wait_until_copied()
        node = cluster.nodes[0]
        for key, length in lengths.items():
            fill(node, "list", key, length)
        for _ in range(arguments.runs):
            for key, length in lengths.items():
                words = benchmark(node, arguments.requests, 1, "RPOPLPUSH", key, key)
                costs[key].append(cpu_seconds(cluster.nodes, words)[0] / arguments.requests * 1e6)
                if call(node, "LLEN", key) != length:
                    raise BenchmarkError(f"the {key} list has changed its length")
    finally:
        cluster.end()
    short, long = median(costs["short"]), median(costs["long"])
    text = (f"On three nodes, a pop and push (RPOPLPUSH) takes {short:.1f} µs of their CPU in a list of "
            f"{SHORT_LENGTH:,}, and {long:.1f} µs in one of {arguments.elements:,}.")
    return text, [Target("a push on three nodes, long list / short list", long / short, 1.5, True)]


def bullmq(arguments: argparse.Namespace) -> Part:
    """On several nodes, BullMQ needs a durable database. Only that row syncs its writes."""
    program = [str(REPOSITORY / ".build-python/bin/python"), str(Path(__file__).with_name("bullmq_load.py"))]
    cluster = Cluster(3, {"cache": {"memory": "256MiB"}})
    try:
        cluster.start().wait_until_copied()
        with Deployed(SERVER_CORE) as tribe, Redis(SERVER_CORE) as redis:
            setups: dict[str, Sequence[Contestant]] = {
                "tribe": [tribe], "redis": [redis], "tribe, durable, three nodes on the same two cores": cluster.nodes}
            runs: dict[str, list[tuple[float, str]]] = {name: [] for name in setups}
            for _ in range(arguments.runs):
                for name, servers in setups.items():
                    url = f"redis://127.0.0.1:{servers[0].resp_port}/{DURABLE if len(servers) > 1 else CACHE}"
                    runs[name].append(cpu_seconds(servers, [*program, url, str(arguments.jobs)]))
    finally:
        cluster.end()
    rows = [[name, f"{arguments.jobs / median([float(seconds) for _, seconds in found]):,.0f}",
             f"{median([cpu for cpu, _ in found]) / arguments.jobs * 1e6:.0f}"] for name, found in runs.items()]
    return report.table(["BullMQ for Python, added and completed", "jobs/s", "server CPU µs/job"], rows), []


PARTS = {"speed": speed, "memory": memory, "lists": long_lists, "bullmq": bullmq}
