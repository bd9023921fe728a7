"""How fast a backlog drains after a crash loop, and what fair turns cost beside an earlier program of Tribe.

One node has core 0, and a single worker asks it from this process. Each run has a new node.

Suspects are jobs that have lost two leases in a row. A worker runs one of them at a time, so its backlog is compared
with sound jobs that are taken one at a time too: the node syncs as often for both.
"""
import argparse
import json
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import report
from bench_cluster import BenchmarkError
from cluster import ClusterMember
from http_client import Connection
from job_runs import queue
from measuring import Part
from report import Target, median
from servers import TRIBE
from waiting import wait_until

BATCH = 1_000
SLOTS = 10
TYPES = [f"type-{number}" for number in range(30)]
HELD_PER_KEY = 10
PATIENCE_SECONDS = 300

SLOTS_TIME_MAX = 1
WRITTEN_MAX = 2
TURNS_CPU_MAX = 1.1

Job = dict[str, Any]


@dataclass
class Drain:
    seconds: float
    written_bytes: int


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--previous", type=Path, help="the program to compare turns with; without it, only suspects")
    parser.add_argument("--runs", type=int, default=3, help="rounds; the result is their median (3)")
    parser.add_argument("--suspects", type=int, default=10_000, help="jobs of the crash loop (10,000)")
    parser.add_argument("--keys", type=int, default=5_000, help=f"each has {HELD_PER_KEY} held jobs (5,000)")
    parser.add_argument("--leases", type=int, default=5_000, help="of one run with keys (5,000)")


def measure(arguments: argparse.Namespace) -> Part:
    parts = [measure_suspects(arguments), *([measure_turns(arguments)] if arguments.previous else [])]
    return "\n\n".join(text for text, _ in parts), [target for _, targets in parts for target in targets]


def measure_suspects(arguments: argparse.Namespace) -> Part:
    rows = {f"suspects, {SLOTS} slots": (2, SLOTS), "suspects, 1 slot": (2, 1),
            f"never lost, {SLOTS} slots": (0, SLOTS), "never lost, 1 slot": (0, 1)}
    rounds = [[drain(arguments.suspects, *row) for row in rows.values()] for _ in range(arguments.runs)]
    medians = [
        Drain(median(run.seconds for run in runs), int(median(run.written_bytes for run in runs)))
        for runs in zip(*rounds, strict=True)]
    many, one, _, sound = medians

    cells = [[name, f"{run.seconds:.1f}", f"{run.written_bytes / 1e6:,.1f}"]
             for name, run in zip(rows, medians, strict=True)]
    return f"A worker drains {arguments.suspects:,} jobs:\n\n{report.table(['', 'seconds', 'MB written'], cells)}", [
        Target(f"time for suspects, {SLOTS} slots / 1 slot", many.seconds / one.seconds, SLOTS_TIME_MAX, True),
        Target("bytes written, suspects / never lost", many.written_bytes / sound.written_bytes, WRITTEN_MAX, True)]


def drain(count: int, losses: int, slots: int) -> Drain:
    with served_by(TRIBE) as (node, client):
        enqueue(client, [{"type": "mail", "payload": number} for number in range(count)])
        for life in range(losses):
            lose_leases(node, client, count, f"crashed-{life}")

        began, written, left = time.monotonic(), written_bytes(node), count
        while left:
            if time.monotonic() > began + PATIENCE_SECONDS:
                raise BenchmarkError(f"{left:,} jobs are left after {PATIENCE_SECONDS} s")
            jobs = lease(client, max=slots, wait="2s", worker="sound")
            complete(client, jobs)
            left -= len(jobs)
        result = Drain(time.monotonic() - began, written_bytes(node) - written)
    print(f"{losses} losses, {slots} slots: {result}", file=sys.stderr)
    return result


def lose_leases(node: ClusterMember, client: Connection, count: int, worker: str) -> None:
    """Each job loses one lease. A lost job joins the end of the line, so none comes twice."""
    leased: set[str] = set()
    for first in range(0, count, BATCH):
        leased |= {job["id"] for job in lease(client, max=min(BATCH, count - first), lease="100ms", worker=worker)}
    if len(leased) != count:
        raise BenchmarkError(f"{len(leased):,} of {count:,} jobs were leased")
    wait_until(lambda: counts(node)["ready"] == count, "all leases are lost", PATIENCE_SECONDS, 0.1)


def measure_turns(arguments: argparse.Namespace) -> Part:
    programs = {"previous": arguments.previous.resolve(), "tribe": TRIBE}
    rows = {"all types": [TYPES], "one type at a time": [[name] for name in TYPES]}
    cells, targets = [], []
    for row, requests in rows.items():
        rounds = [[cpu_per_turn(program, arguments.keys, arguments.leases, requests) for program in programs.values()]
                  for _ in range(arguments.runs)]
        previous, tribe = map(median, zip(*rounds, strict=True))
        cells.append([row, f"{previous * 1e6:,.0f}", f"{tribe * 1e6:,.0f}"])
        targets.append(Target(f"CPU per turn, {row}, vs previous", tribe / previous, TURNS_CPU_MAX, True))

    text = (f"CPU µs for a lease and its completion, with {arguments.keys:,} keys, {len(TYPES)} types and "
            f"{arguments.keys * HELD_PER_KEY:,} held jobs:")
    return f"{text}\n\n{report.table(['a lease names', *programs], cells)}", targets


def cpu_per_turn(program: Path, keys: int, leases: int, requests: list[list[str]]) -> float:
    """Each key has one ready job, and held ones behind it. Leases name the types of `requests` in turn."""
    jobs = [{"type": TYPES[key % len(TYPES)], "limit": {"key": f"shop-{key}", "concurrency": 1}} for key in range(keys)]
    with served_by(program) as (node, client):
        enqueue(client, jobs * (HELD_PER_KEY + 1))
        if (held := counts(node)["held"]) != keys * HELD_PER_KEY:
            raise BenchmarkError(f"{held:,} jobs are held")

        before = node.cpu_seconds()
        for number in range(leases):
            if not (leased := lease(client, types=requests[number % len(requests)], worker="sound")):
                raise BenchmarkError(f"lease {number:,} got no job")
            complete(client, leased)
        return float(node.cpu_seconds() - before) / leases


@contextmanager
def served_by(program: Path) -> Iterator[tuple[ClusterMember, Connection]]:
    with queue(program, 1) as (node,), Connection(node.port) as client:
        yield node, client


def post(client: Connection, path: str, body: object) -> Any:
    answer = client.request("POST", path, {}, json.dumps(body).encode())
    if answer.status >= 300:
        raise BenchmarkError(f"{path} is answered with {answer.status} {answer.body[:500]!r}")
    return answer.json()


def enqueue(client: Connection, jobs: list[Job]) -> None:
    for first in range(0, len(jobs), BATCH):
        post(client, "/v1/jobs/batch", {"jobs": jobs[first:first + BATCH]})


def lease(client: Connection, **members: object) -> list[Job]:
    return list(post(client, "/v1/queues/default/lease", members)["jobs"])


def complete(client: Connection, jobs: list[Job]) -> None:
    for job in jobs:
        post(client, f"/v1/jobs/{job['id']}/complete", {"token": job["token"]})


def counts(node: ClusterMember) -> dict[str, int]:
    return dict(node.get("/v1/queues/default")["counts"])


def written_bytes(node: ClusterMember) -> int:
    """What the node has passed to `write` and its kin. Unlike `write_bytes`, it counts on every file system."""
    fields = dict(line.split(": ") for line in Path(f"/proc/{node.pids[0]}/io").read_text().splitlines())
    return int(fields["wchar"])
