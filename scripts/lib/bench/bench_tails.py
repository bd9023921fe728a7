"""The slowest enqueues, beside RQ and RabbitMQ, and with `--previous` beside an earlier program of Tribe.

Clients that wait for their answers send nothing during a pause, so only a few of their requests see it. Users' requests
keep arriving. The rows with a fixed rate show that: jobs fall due at a quarter of Tribe's highest rate, or of the
earlier program's if there is one. A peer gets a quarter of its own if that is lower.
Each run has a new cluster, and rounds visit all sides in turn.
"""
import argparse
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path

import rabbitmq_cluster
import report
from bench_http import SERVER_CORE
from bench_jobs import make_redis, recorded_enqueue
from job_runs import CLIENTS, Load, payload, queue, run
from measuring import Part
from report import Target, median
from servers import TRIBE

FIXED = "at a fixed rate"
WAITING = f"{CLIENTS} clients"
RANDOM = "random keys"
LARGE = "10 KiB"
PEERS = {1: "RQ", 3: "RabbitMQ"}
# Ratios to the program of commit 03c75853, given as `--previous`.
FIXED_P99_MAX = 0.4
P999_MAX = 0.5
RATE_MIN = 0.85

# A row, a side and one run.
Runs = Iterator[tuple[str, str, Load]]


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--previous", type=Path, help="an earlier program of Tribe to compare with")
    parser.add_argument("--runs", type=int, default=3, help="rounds; the result is their median (3)")
    parser.add_argument("--seconds", type=float, default=4, help="of one run; twice that at a fixed rate (4)")


def measure(arguments: argparse.Namespace) -> Part:
    programs = ({"previous": arguments.previous.resolve()} if arguments.previous else {}) | {"tribe": TRIBE}
    loads: dict[tuple[int, str], dict[str, list[Load]]] = defaultdict(lambda: defaultdict(list))
    for count in list(PEERS) * arguments.runs:
        for row, side, load in run_round(programs, count, arguments.seconds):
            loads[count, row][side].append(load)

    def figure(count: int, row: str, side: str, name: str) -> float:
        return median([getattr(load, name) for load in loads[count, row][side]])

    def ratio(count: int, row: str, name: str) -> float:
        return figure(count, row, "tribe", name) / figure(count, row, "previous", name)

    rows = [[str(count), row, side, f"{figure(count, row, side, 'rate'):,.0f}",
             *(f"{figure(count, row, side, name):.1f}" for name in ("median_ms", "p99_ms", "p999_ms"))]
            for (count, row), sides in loads.items() for side in sides]
    targets = []
    for count in PEERS if arguments.previous else ():
        nodes = "1 node" if count == 1 else f"{count} nodes"
        targets += [
            Target(f"p99 {FIXED}, {nodes}, vs previous", ratio(count, FIXED, "p99_ms"), FIXED_P99_MAX, True),
            Target(f"p99.9 of {WAITING}, {nodes}, vs previous", ratio(count, WAITING, "p999_ms"), P999_MAX, True),
            Target(f"highest rate, {nodes}, vs previous", ratio(count, WAITING, "rate"), RATE_MIN),
        ]
    return report.table(["nodes", "load", "", "jobs/s", "median ms", "p99 ms", "p99.9 ms"], rows), targets


def run_round(programs: dict[str, Path], count: int, seconds: float) -> Runs:
    def enqueue(side: str, size: int = 1_024, keys: str = "timed", rate: float = 0) -> Load:
        with queue(programs[side], count) as nodes:
            return run(nodes, "tribe", "put", payload(size), seconds * (2 if rate else 1), keys=keys, fixed_rate=rate)

    highest = {side: enqueue(side) for side in programs}
    rate = highest.get("previous", highest["tribe"]).rate / 4
    for side in programs:
        yield WAITING, side, highest[side]
        yield FIXED, side, enqueue(side, rate=rate)
        yield RANDOM, side, enqueue(side, keys="random")
        yield LARGE, side, enqueue(side, size=10_240)
    yield from run_peer(count, seconds, rate)


def run_peer(count: int, seconds: float, rate: float) -> Runs:
    def enqueue(length: float, fixed_rate: float) -> Load:
        if count == 1:
            with make_redis() as redis:
                return run([redis], "rq", "put", recorded_enqueue(redis.port), length, fixed_rate=fixed_rate)
        with rabbitmq_cluster.quorum_queue([SERVER_CORE] * count) as rabbitmq:
            return run(rabbitmq.servers, "rabbitmq", "put", payload(), length, fixed_rate=fixed_rate)

    highest = enqueue(seconds, 0)
    yield WAITING, PEERS[count], highest
    yield FIXED, PEERS[count], enqueue(2 * seconds, min(rate, highest.rate / 4))
