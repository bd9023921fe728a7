"""The cache on disk: writing ten million entries while requests are served, and reading them at a start."""
import argparse
import itertools
import sys
import time

import report
from bench_resp import CACHE
from cluster import Cluster, ClusterMember
from report import Target
from resp_client import OK, RESPConnection
from waiting import wait_until

VALUE = b"x" * 100
BATCH_COUNT = 500
SAMPLE_COUNT = 1_000
WRITE_SECONDS = 600
LAG_MAX = 0.05


def add_arguments(parser: argparse.ArgumentParser):
    parser.add_argument("--entries", type=int, default=10_000_000, help="how many, of 100 bytes each (10000000)")
    parser.add_argument("--loops", type=int, default=2, help="event loops (2)")


def settings(arguments: argparse.Namespace, **cache) -> dict:
    memory = max(64 << 20, arguments.entries * 320)
    return {"loops": arguments.loops, "cache": {"memory": memory, **cache}}


def measure(arguments: argparse.Namespace) -> tuple[str, list[Target]]:
    cluster = Cluster(1, settings=settings(arguments))
    node = cluster.nodes[0]
    try:
        cluster.start()
        print("filling", file=sys.stderr)
        fill(node, arguments.entries)
        idle = latencies(node, itertools.repeat(False, 5_000))
        # The first snapshot is written as soon as the setting is there.
        cluster.settings, cluster.generation = settings(arguments, snapshot={"every": "1d"}), 2
        cluster.give_settings(node)
        wait_until(lambda: node.has_logged("settings reloaded"), "the setting is in force")
        deadline = time.monotonic() + WRITE_SECONDS
        busy = latencies(node, iter(lambda: node.has_logged("cache written to disk") or time.monotonic() > deadline,
                                    True))
        served = said(node, "cache written to disk")
        node.process.send_signal(15)
        assert node.process.wait(WRITE_SECONDS) == 0
        last = said(node, "cache written to disk")
        began = time.monotonic()
        node.start()
        start = time.monotonic() - began
        read = said(node, "cache read from disk")
        check(node, arguments.entries)
    finally:
        cluster.end()
    rows = [
        ["written while requests were served", seconds(served), rate(served, arguments.entries)],
        ["written at SIGTERM", seconds(last), rate(last, arguments.entries)],
        ["read at the start", seconds(read), rate(read, arguments.entries)],
        ["from the start of the process to its first request", f"{start:.1f}", ""]]
    table = report.table(["", "seconds", "million entries a second"], rows)
    gets = report.table(["GET on one connection", "median, ms", "p99, ms", "longest, ms"],
                        [["before", *percentiles(idle)], ["while the snapshot is written", *percentiles(busy)]])
    size = int(last["bytes"])
    text = f"{arguments.entries:,} entries, {size / 1e9:.2f} GB on disk."
    return "\n\n".join([text, table, gets]), [
        Target("entries that were read again", int(read["entries"]), arguments.entries),
        Target("longest GET while the snapshot is written", max(busy) * 1e3, LAG_MAX * 1e3, True, " ms")]


def key(index: int) -> bytes:
    return b"key:%012d" % index


def fill(node: ClusterMember, count: int):
    with RESPConnection(node.entry["resp"], timeout=60, database=CACHE) as connection:
        for start in range(0, count, BATCH_COUNT):
            pairs = ((key(index), VALUE) for index in range(start, min(start + BATCH_COUNT, count)))
            answer = connection.call("MSET", *itertools.chain.from_iterable(pairs))
            assert answer == OK, answer


def latencies(node: ClusterMember, turns) -> list[float]:
    """Seconds that each GET took, one for each turn."""
    times = []
    with RESPConnection(node.entry["resp"], database=CACHE) as connection:
        for _ in turns:
            for _ in range(20):
                began = time.perf_counter()
                assert connection.call("GET", key(1)) == VALUE
                times.append(time.perf_counter() - began)
    return times


def percentiles(times: list[float]) -> list[str]:
    ordered = sorted(times)
    return [f"{ordered[min(len(ordered) - 1, int(len(ordered) * part))] * 1e3:.2f}" for part in (0.5, 0.99, 1)]


def check(node: ClusterMember, count: int):
    with RESPConnection(node.entry["resp"], database=CACHE) as redis:
        for index in range(0, count, max(1, count // SAMPLE_COUNT)):
            assert redis.call("GET", key(index)) == VALUE, index


def said(node: ClusterMember, message: str) -> dict:
    return [line for line in node.log() if line["message"] == message][-1]


def seconds(line: dict) -> str:
    return f"{int(line['ms']) / 1e3:.1f}"


def rate(line: dict, count: int) -> str:
    return f"{count / max(int(line['ms']), 1) / 1e3:.1f}"
