"""Synced writes beside Redis with `appendfsync always`, and with `--previous` beside an earlier program of Tribe.

SET is measured as in bench_groups.py, but in database 8. Enqueues are measured as in bench_jobs.py. Rounds visit all
sides in turn.
"""
import argparse
from collections import defaultdict
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import report
from bench_groups import SYNCING, durable, primary, rate, replicate
from bench_http import SERVER_CORE
from bench_jobs import make_redis, recorded_enqueue
from bench_types import GROUP, VALUE, Part
from cluster import Cluster, ClusterMember
from job_groups import wait_until_at_rest
from job_runs import CLIENTS, payload, run
from replicated_queue import running
from report import Target, median
from resp_client import encode
from servers import TRIBE, Redis, Server

SETS = [encode("SET", f"key:{number}", VALUE) for number in range(10_000)]
WRITTEN = "KB written for a lone SET, 1 node"
TAIL = f"p99 in ms of {CLIENTS} enqueuers, 1 node"
# By row: the side that it is compared with, and the ratio that it aims at.
GOALS = {
    "SET/s, 1 at a time, 3 nodes": ("redis", 0.9), "SET/s, 50 at a time, 3 nodes": ("redis", 1.2),
    "SET/s, 1 at a time, 1 node": ("redis", 0.8), "SET/s, 50 at a time, 1 node": ("redis", 0.75),
    "enqueues/s, 1 at a time, 1 node": ("redis", 0.85), "enqueues/s, 64 at a time, 1 node": ("redis", 0.8),
    "enqueues/s, 64 at a time, 3 nodes": ("previous", 1.35), TAIL: ("previous", 1.1),
}
KILOBYTES_MAX = 7
# The manual has the other rows under `groups`, `jobs` and `tails`.
PUBLISHED = (WRITTEN, "enqueues/s, 1 at a time, 1 node")

# A row, a side and one measurement.
Figures = Iterator[tuple[str, str, float]]


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--previous", type=Path, help="an earlier program of Tribe to compare with")
    parser.add_argument("--runs", type=int, default=3, help="rounds; the result is their median (3)")
    parser.add_argument("--seconds", type=float, default=2, help="of one run (2)")


def measure(arguments: argparse.Namespace) -> Part:
    programs = {"tribe": TRIBE} | ({"previous": arguments.previous.resolve()} if arguments.previous else {})
    columns = [*programs, "redis"]
    runs: dict[str, dict[str, list[float]]] = defaultdict(lambda: defaultdict(list))
    for part, count in [(part, count) for part in (sets, enqueues) for count in (1, 3)] * arguments.runs:
        for row, side, figure in part(programs, count, arguments.seconds):
            runs[row][side].append(figure)
    found = {row: {side: median(figures) for side, figures in sides.items()} for row, sides in runs.items()}
    rows = [[row, *(f"{sides[side]:,.{1 if row in (WRITTEN, TAIL) else 0}f}" if side in sides else ""
                    for side in columns)] for row, sides in found.items()]
    targets = [Target(f"{row}, vs {side}", found[row]["tribe"] / found[row][side], goal, row == TAIL)
               for row, (side, goal) in GOALS.items() if side in columns]
    targets.append(Target(WRITTEN, found[WRITTEN]["tribe"], KILOBYTES_MAX, True))
    return report.table(["", *columns], rows), targets


def sections(result: str) -> dict[str, str]:
    """The part of the table that docs/internals/measurements.md keeps, by its marker."""
    header, rule, *rows = result.splitlines()
    return {"writes": "\n".join([header, rule, *(row for row in rows if row.split("|")[1].strip() in PUBLISHED)])}


def name(what: str, clients: int, count: int) -> str:
    return f"{what}/s, {clients} at a time, {count} {'node' if count == 1 else 'nodes'}"


def written(server: Server) -> int:
    words = Path(f"/proc/{server.pids[0]}/io").read_text().split()
    return int(words[words.index("write_bytes:") + 1])


def sets(programs: dict[str, Path], count: int, seconds: float) -> Figures:
    def visit(side: str, server: ClusterMember | Redis, requests: list[bytes], lines: int) -> Figures:
        rate(server.resp_port, GROUP, requests, lines, 1, seconds / 4)
        for clients in (1, 50):
            before = written(server)
            speed = rate(server.resp_port, GROUP, requests, lines, clients, seconds)
            yield name("SET", clients, count), side, speed
            if clients == count == 1:
                yield WRITTEN, side, (written(server) - before) / (speed * seconds) / 1_000

    for side, program in programs.items():
        with durable(count, program) as cluster:
            yield from visit(side, primary(cluster), SETS, 1)
    servers = [Redis(options=SYNCING) for _ in range(count)]
    with running(servers):
        replicate(servers[0], servers[1:])
        wait, lines = (encode("WAIT", 1, 0), 2) if count > 1 else (b"", 1)
        yield from visit("redis", servers[0], [request + wait for request in SETS], lines)


@contextmanager
def queue(program: Path, count: int) -> Iterator[list[ClusterMember]]:
    nodes = Cluster(count).nodes
    for node in nodes:
        node.program, node.cores = program, SERVER_CORE
    with running(nodes):
        wait_until_at_rest(nodes)
        yield nodes


def enqueues(programs: dict[str, Path], count: int, seconds: float) -> Figures:
    for clients in (1, CLIENTS) if count == 1 else (CLIENTS,):
        loads = {}
        for side, program in programs.items():
            with queue(program, count) as nodes:
                loads[side] = run(nodes, "tribe", "put", payload(), seconds, clients=clients)
        if count == 1:
            with make_redis() as redis:
                loads["redis"] = run([redis], "rq", "put", recorded_enqueue(redis.port), seconds, clients=clients)
        for side, load in loads.items():
            yield name("enqueues", clients, count), side, load.rate
            if (clients, count) == (CLIENTS, 1):
                yield TAIL, side, load.p99_ms
