"""The cache on disk: writing ten million entries at a stop, and reading them at a start."""
import argparse
import itertools
import sys
import time

import report
from cluster import Cluster, ClusterMember
from report import Target
from resp_client import CACHE, OK, RESPConnection

VALUE = b"x" * 100
BATCH_COUNT = 500
SAMPLE_COUNT = 1_000
WRITE_SECONDS = 600


def add_arguments(parser: argparse.ArgumentParser):
    parser.add_argument("--entries", type=int, default=10_000_000, help="how many, of 100 bytes each (10000000)")
    parser.add_argument("--loops", type=int, default=2, help="event loops (2)")


def settings(arguments: argparse.Namespace) -> dict:
    memory = max(64 << 20, arguments.entries * 320)
    return {"loops": arguments.loops, "cache": {"memory": memory}}


def measure(arguments: argparse.Namespace) -> tuple[str, list[Target]]:
    cluster = Cluster(1, settings=settings(arguments))
    node = cluster.nodes[0]
    try:
        cluster.start()
        print("filling", file=sys.stderr)
        fill(node, arguments.entries)
        node.process.send_signal(15)
        assert node.process.wait(WRITE_SECONDS) == 0
        last = said(node, "cache written to disk")
        node.start_seconds = WRITE_SECONDS
        began = time.monotonic()
        node.start()
        start = time.monotonic() - began
        read = said(node, "cache read from disk")
        check(node, arguments.entries)
    finally:
        cluster.end()
    rows = [
        ["written at SIGTERM", seconds(last), rate(last, arguments.entries)],
        ["read at the start", seconds(read), rate(read, arguments.entries)],
        ["from the start of the process to its first request", f"{start:.1f}", ""]]
    table = report.table(["", "seconds", "million entries a second"], rows)
    size = int(last["bytes"])
    text = f"{arguments.entries:,} entries, {size / 1e9:.2f} GB on disk."
    return f"{text}\n\n{table}", [Target("entries that were read again", int(read["entries"]), arguments.entries)]


def key(index: int) -> bytes:
    return b"key:%012d" % index


def fill(node: ClusterMember, count: int):
    with RESPConnection(node.entry["resp"], timeout=60, database=CACHE) as connection:
        for start in range(0, count, BATCH_COUNT):
            pairs = ((key(index), VALUE) for index in range(start, min(start + BATCH_COUNT, count)))
            answer = connection.call("MSET", *itertools.chain.from_iterable(pairs))
            assert answer == OK, answer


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
