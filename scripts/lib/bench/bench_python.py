"""The Python client beside redis-py, Celery and Dramatiq: processor time for a read and for a job, and memory.

Each worker has two processes, and finds its empty jobs waiting. Its figures are those of all its processes, from the
first tenth of the jobs to the last job, and leave out the server. One node keeps Tribe's jobs on disk. The peers have
their default settings, and a Redis that keeps nothing on disk.
"""
import argparse
import json
import os
import statistics
import subprocess
import time
from dataclasses import dataclass
from pathlib import Path

import procfs
import report
from cluster_node import ClusterNode
from http_client import Connection
from report import Target
from servers import REPOSITORY, Redis, Server
from waiting import wait_until

PYTHON = str(REPOSITORY / ".build-python/bin/python")
LOAD = Path(__file__).with_name("python_load.py")
CLIENT = REPOSITORY / "clients/python"
READ_ROUNDS = 7
LARGE_ROUNDS = 21
RELEASE_ROUNDS = 5
WORK_SECONDS_MAX = 900
MIB = 1 << 20
COMMANDS = {
    "tribe": "tribe_sdk worker python_load --processes 2 --concurrency {concurrency}",
    "celery": "celery --app python_load worker --concurrency 2",
    "dramatiq": "dramatiq python_load --processes 2 --threads {concurrency}",
}


@dataclass
class Work:
    job_microseconds: float
    jobs_per_second: float
    early_mib: float
    late_mib: float


class Worker(Server):
    name = "worker"

    def __init__(self, library: str, concurrency: int, node: ClusterNode, redis: Redis, client: Path = CLIENT) -> None:
        super().__init__()
        self.words = COMMANDS[library].format(concurrency=concurrency).split()
        self.tally = self.folder / "tally"
        self.tally.touch()
        self.variables = {
            "LIBRARY": library, "TALLY": str(self.tally), "TRIBE_URL": f"http://127.0.0.1:{node.port}",
            "REDIS_URL": f"redis://127.0.0.1:{redis.port}",
            "PYTHONPATH": os.pathsep.join([str(LOAD.parent), str(client)]),
        }

    def command(self) -> list[str]:
        return [PYTHON, "-m", *self.words]

    def environment(self) -> dict[str, str]:
        return {name: value for name, value in os.environ.items() if not name.startswith("TRIBE_")} | self.variables

    def is_ready(self) -> bool:
        return True

    @property
    def pids(self) -> list[int]:
        assert self.process
        return [self.process.pid, *procfs.children(self.process.pid)]

    def run_load(self, *words: object) -> str:
        return subprocess.run([PYTHON, str(LOAD), *map(str, words)], env=self.environment(), stdout=subprocess.PIPE,
                              text=True, timeout=WORK_SECONDS_MAX, check=True).stdout

    def wait_for_jobs(self, count: int) -> int:
        """Returns how many are done by then."""
        wait_until(lambda: self.tally.stat().st_size >= count, f"{count} jobs are done", WORK_SECONDS_MAX)
        return self.tally.stat().st_size


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--reads", type=int, default=3000, help=f"in each of {READ_ROUNDS} rounds (3000)")
    parser.add_argument("--jobs", type=int, default=10_000, help="for each worker (10000)")
    parser.add_argument("--memory-jobs", type=int, default=100_000, help="for the run that weighs a worker (100000)")
    parser.add_argument("--previous", type=Path, metavar="WHEEL", help="compare only with this wheel of tribe_sdk")


def measure(arguments: argparse.Namespace) -> tuple[str, list[Target]]:
    with ClusterNode({"loops": 1}) as node, Redis() as redis:
        with Connection(node.port) as probe:
            wait_until(lambda: probe.request("GET", "/readyz").status == 200, "the node is ready")
        if arguments.previous:
            return compare_releases(arguments, node, redis)
        reads = time_reads(Worker("tribe", 1, node, redis), "get", arguments.reads, READ_ROUNDS)
        large_reads = time_reads(Worker("tribe", 1, node, redis), "large", LARGE_ROUNDS)
        work = {
            (library, concurrency): time_work(Worker(library, concurrency, node, redis), arguments.jobs)
            for library, concurrency in (("tribe", 1), ("celery", 1), ("tribe", 8), ("dramatiq", 8))
        }
        long_run = time_work(Worker("tribe", 8, node, redis), arguments.memory_jobs)

    read_rows = [[name, f"{reads[f'{library} blocking']:.0f}", f"{reads[f'{library} async']:.0f}"]
                 for name, library in (("tribe_sdk", "tribe"), ("redis-py", "redis"))]
    work_rows = [
        [library, str(concurrency), f"{each.job_microseconds:,.0f}", f"{each.jobs_per_second:,.0f}",
         f"{each.late_mib:.0f}"]
        for (library, concurrency), each in work.items()]
    parts = [
        report.table(["processor time for a read, µs", "blocking", "async"], read_rows),
        report.table(["a cached function with a large value", "processor time, µs"],
                     [[name, f"{microseconds:,.0f}"] for name, microseconds in large_reads.items()]),
        report.table(["worker", "jobs at once in a process", "µs for a job", "jobs/s", "MiB"], work_rows),
        (f"Over {arguments.memory_jobs:,} jobs, Tribe's worker had {long_run.early_mib:.1f} MiB after the first tenth, "
         f"and {long_run.late_mib:.1f} MiB at the end."),
    ]
    return "\n\n".join(parts), targets_of(reads, work, long_run)


def targets_of(reads: dict[str, float], work: dict[tuple[str, int], Work], long_run: Work) -> list[Target]:
    def job_ratio(peer: str, concurrency: int) -> float:
        return work["tribe", concurrency].job_microseconds / work[peer, concurrency].job_microseconds

    return [
        *(Target(f"{kind} read, against redis-py", reads[f"tribe {kind}"] / reads[f"redis {kind}"], 1.5, True, "×")
          for kind in ("blocking", "async")),
        Target("a job, against Celery", job_ratio("celery", 1), 1, True, "×"),
        Target("a job at concurrency 8, against Dramatiq", job_ratio("dramatiq", 8), 1.25, True, "×"),
        Target("growth of the worker's memory", long_run.late_mib - long_run.early_mib, 2, True, " MiB"),
    ]


def compare_releases(arguments: argparse.Namespace, node: ClusterNode, redis: Redis) -> tuple[str, list[Target]]:
    """The two clients take turns, so that a busy moment costs them alike."""
    clients = [arguments.previous.resolve(strict=True), CLIENT]
    rounds = [[time_client(client, arguments, node, redis) for client in clients] for _ in range(RELEASE_ROUNDS)]
    medians = {
        name: [statistics.median(each[side][name] for each in rounds) for side in (0, 1)] for name in rounds[0][0]}

    rows = [[name, f"{before:.0f}", f"{now:.0f}"] for name, (before, now) in medians.items()]
    targets = [Target(f"{name}, against the wheel", now / before, 1.1, True, "×")
               for name, (before, now) in medians.items()]
    return report.table(["processor time, µs", clients[0].name, "this client"], rows), targets


def time_client(client: Path, arguments: argparse.Namespace, node: ClusterNode, redis: Redis) -> dict[str, float]:
    application = Worker("tribe", 1, node, redis, client)
    try:
        times = {"a cached read": float(application.run_load("cached", arguments.reads * READ_ROUNDS))}
    finally:
        application.discard()
    times |= time_reads(Worker("tribe", 1, node, redis, client), "large", LARGE_ROUNDS)
    for concurrency in (1, 8):
        work = time_work(Worker("tribe", concurrency, node, redis, client), arguments.jobs)
        times[f"a job at concurrency {concurrency}"] = work.job_microseconds
    return times


def time_reads(application: Worker, *words: object) -> dict[str, float]:
    try:
        return dict(json.loads(application.run_load(*words)))
    finally:
        application.discard()


def time_work(worker: Worker, count: int) -> Work:
    worker.run_load("enqueue", count)
    with worker:
        early_count = worker.wait_for_jobs(count // 10)
        began = time.monotonic()
        early_cpu = worker.cpu_seconds()
        early_bytes = worker.resident_bytes()

        done = worker.wait_for_jobs(count) - early_count
        seconds = time.monotonic() - began
        cpu_seconds = worker.cpu_seconds() - early_cpu
        return Work(cpu_seconds / done * 1e6, done / seconds, early_bytes / MIB, worker.resident_bytes() / MIB)
