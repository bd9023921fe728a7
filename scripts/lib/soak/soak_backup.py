"""A million jobs are backed up under load while a leader is killed, and restored into one node and into five."""
import argparse
import json
import os
import subprocess
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from threading import Event

import report
from cluster import Cluster, ClusterMember
from http_client import Connection
from job_groups import wait_until_settled
from servers import TRIBE
from waiting import wait_until

QUEUES = 64
BATCH = 1_000
PAYLOAD = "x" * 200
MIB = 1 << 20
# A node may grow by this much: the pages that SQLite caches (jobs.memory), and what is under way.
GROWTH_MAX_MIB = 160
COMMAND_MAX_MIB = 80


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--jobs", type=int, default=1_000_000, help="jobs before the backup (default: a million)")


@contextmanager
def started(count: int) -> Iterator[Cluster]:
    cluster = Cluster(count, settings={"jobs": {"memory": "64MiB"}})
    try:
        cluster.start()
        yield cluster
    finally:
        cluster.end()


def enqueue(client: Connection, number: int, count: int) -> list[str]:
    jobs = [{"type": "t", "queue": f"q{number % QUEUES}", "payload": PAYLOAD}] * count
    answer = client.request("POST", "/v1/jobs/batch", body=json.dumps({"jobs": jobs}).encode())
    assert answer.status == 202, answer
    return [result["id"] for result in answer.json()["results"]]


def all_ids(node: ClusterMember) -> set[str]:
    ids: set[str] = set()
    with Connection(node.port) as client:
        for queue in range(QUEUES):
            cursor: str | None = ""
            while cursor is not None:
                path = f"/v1/jobs?queue=q{queue}&state=ready&limit=1000" + (f"&cursor={cursor}" if cursor else "")
                page = client.request("GET", path).json()
                ids.update(job["id"] for job in page["items"])
                cursor = page["next"]
    return ids


@dataclass
class Sample:
    """One enqueue of the load."""
    ended: float
    seconds: float
    job: str


def produce(node: ClusterMember, samples: list[Sample], is_over: Event) -> None:
    with Connection(node.port) as client:
        while not is_over.wait(0.002):
            began = time.monotonic()
            (job,) = enqueue(client, len(samples), 1)
            samples.append(Sample(time.monotonic(), time.monotonic() - began, job))


def latency(samples: list[Sample]) -> str:
    times = sorted(sample.seconds * 1_000 for sample in samples)
    median, p99 = times[len(times) // 2], times[len(times) * 99 // 100]
    return f"median {median:.1f} ms, p99 {p99:.1f} ms, most {times[-1]:.0f} ms"


def peak_mib(pid: int) -> float:
    """Since the process began, or since `reset_peak`."""
    fields = dict(line.split(":", 1) for line in Path(f"/proc/{pid}/status").read_text().splitlines())
    return int(fields.get("VmHWM", "0").split()[0]) / 1_024


def reset_peak(pid: int) -> float:
    Path(f"/proc/{pid}/clear_refs").write_text("5")
    return peak_mib(pid)


@dataclass
class Cost:
    seconds: float
    command_mib: float
    node_growth_mib: float

    def targets(self, name: str) -> list[report.Target]:
        return [report.Target(f"{name}: memory of the command", self.command_mib, COMMAND_MAX_MIB, True, " MiB"),
                report.Target(f"{name}: growth of the node", self.node_growth_mib, GROWTH_MAX_MIB, True, " MiB")]


def run(node: ClusterMember, word: str, file: Path, victim: ClusterMember | None = None) -> Cost:
    """`victim` is killed once the file has begun to grow."""
    assert node.process is not None
    began, before, command_peak = time.monotonic(), reset_peak(node.process.pid), 0.0
    draft = file.with_name(file.name + ".new")
    with subprocess.Popen([TRIBE, word, file, "--url", node.url], stdout=subprocess.DEVNULL) as command:
        def has_ended() -> bool:
            nonlocal victim, command_peak
            command_peak = max(command_peak, peak_mib(command.pid))
            if victim is not None and os.path.exists(draft) and os.path.getsize(draft) > 4 * MIB:
                victim.kill()
                victim = None
            return command.poll() is not None

        wait_until(has_ended, f"tribe {word} ends", 1_800)
    assert command.returncode == 0 and victim is None, f"tribe {word} failed, or ended before the kill"
    return Cost(time.monotonic() - began, command_peak, peak_mib(node.process.pid) - before)


def back_up(jobs: int, file: Path) -> tuple[set[str], list[str], list[report.Target]]:
    """Returns the jobs that were acknowledged before the last backup began."""
    with started(3) as cluster, ThreadPoolExecutor(1) as pool:
        victim = cluster[cluster["n1"].get("/v1/cluster/partitions")["jobs"][0]["leader"]]
        node, other = cluster.others(victim)
        with Connection(node.port) as client:
            ids = {job for number in range(jobs // BATCH) for job in enqueue(client, number, BATCH)}
        samples: list[Sample] = []
        is_over = Event()
        producer = pool.submit(produce, other, samples, is_over)
        try:
            wait_until(lambda: len(samples) > 2_000 or producer.done(), "the load has settled", 120)
            first = len(samples)
            calm = run(node, "backup", file)
            second = len(samples)
            cost = run(node, "backup", file, victim)
        finally:
            is_over.set()
        producer.result()
    lines = [f"{len(ids):,} jobs of {len(PAYLOAD)} bytes; the file has {file.stat().st_size / MIB:.0f} MiB.",
             f"Enqueues before: {latency(samples[:first])}.",
             f"Backup: {calm.seconds:.1f} s; enqueues: {latency(samples[first:second])}.",
             f"Backup with a leader killed: {cost.seconds:.1f} s; enqueues: {latency(samples[second:])}."]
    return ids | {sample.job for sample in samples[:second]}, lines, cost.targets("backup")


def prove(arguments: argparse.Namespace) -> tuple[str, bool]:
    with tempfile.TemporaryDirectory() as folder:
        file = Path(folder) / "shop.backup"
        ids, lines, targets = back_up(arguments.jobs, file)
        for count in (1, 5):
            with started(count) as cluster:
                began = time.monotonic()
                cost = run(cluster["n1"], "restore", file)
                wait_until_settled(cluster.nodes, 600)
                lines.append(f"Restore into {count}: {cost.seconds:.1f} s, all copies after "
                             f"{time.monotonic() - began:.1f} s.")
                missing = len(ids - all_ids(cluster.nodes[-1]))
                targets += [*cost.targets(f"restore into {count}"),
                            report.Target(f"restore into {count}: jobs missing", missing, 0, True)]
    return "\n".join(lines) + "\n\n" + report.verdicts(targets), all(target.is_met for target in targets)
