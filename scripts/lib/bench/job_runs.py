"""Runs of the load generator job_load against one server or a cluster, and their figures."""
import json
import random
import subprocess
import sys
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import report
from bench_cluster import BenchmarkError
from bench_http import CLIENT_CORE, SERVER_CORE
from cluster import Cluster, ClusterMember
from job_groups import wait_until_at_rest
from replicated_queue import running
from report import median
from servers import Server, pinned

CLIENTS = 64
PAYLOAD_BYTES = 1_024
SOURCES = sorted((Path(__file__).parent / "job_load").glob("*.c"))


@dataclass
class Load:
    rate: float
    cpu_microseconds: float
    busy: float
    median_ms: float
    p99_ms: float
    p999_ms: float
    # All that were acknowledged, those of the warm-up too.
    jobs: int


@contextmanager
def queue(program: Path, count: int) -> Iterator[list[ClusterMember]]:
    """So many nodes on the server's core, ready for jobs."""
    nodes = Cluster(count).nodes
    for node in nodes:
        node.program, node.cores = program, SERVER_CORE
    with running(nodes):
        wait_until_at_rest(nodes)
        yield nodes


def payload(size: int = PAYLOAD_BYTES) -> bytes:
    """JSON text that compresses as little as real payloads do: RQ's client compresses them."""
    letters = random.Random(1)
    return json.dumps("".join(letters.choices("abcdefghijklmnopqrstuvwxyz0123456789", k=size - 2))).encode()


def run(servers: Sequence[Server], name: str, work: str, content: bytes, seconds: float,
        client_core: str = CLIENT_CORE, clients: int = CLIENTS, keys: str = "timed", fixed_rate: float = 0) -> Load:
    """The clients are spread evenly over the servers; the processor time is that of all servers together.

    job_load.c explains `keys` and `fixed_rate`.
    """
    program, file = servers[0].folder / "job_load", servers[0].folder / "payload"
    if not program.exists():
        subprocess.run(["clang", "-O2", "-Wall", "-Wextra", "-Werror", "-o", program, *SOURCES], check=True)
    file.write_bytes(content)
    ports = ",".join(str(server.port) for server in servers)
    command = [str(program), name, work, str(clients), str(seconds), ports, str(file), keys, str(fixed_rate)]
    before = sum(server.cpu_seconds() for server in servers)
    result = subprocess.run(
        pinned(command, client_core), check=False, capture_output=True, text=True, timeout=seconds + 60)
    cpu = sum(server.cpu_seconds() for server in servers) - before
    if result.returncode != 0:
        raise BenchmarkError(f"{name}, {work}: {result.stderr}")
    counted, measured, total, wrong, middle, p99, p999 = map(float, result.stdout.split())
    if wrong or not counted:
        raise BenchmarkError(f"{name}, {work}: {wrong:.0f} wrong answers of {total:.0f}")
    rate = counted / measured
    load = Load(rate, cpu / total * 1e6, cpu / (total / rate), middle / 1_000, p99 / 1_000, p999 / 1_000, int(total))
    print(f"{name} {work}: {load.rate:,.0f}/s, {load.cpu_microseconds:.1f} µs, {load.busy:.2f} cores", file=sys.stderr)
    return load


def result_table(loads: dict[str, list[Load]]) -> str:
    rows = []
    for name, runs in loads.items():
        rates = [load.rate for load in runs]
        rows.append([
            name, f"{median(rates):,.0f}", f"{min(rates):,.0f} to {max(rates):,.0f}",
            f"{median([load.cpu_microseconds for load in runs]):.1f}", f"{median([load.busy for load in runs]):.2f}",
            f"{median([load.median_ms for load in runs]):.2f}", f"{median([load.p99_ms for load in runs]):.2f}",
            f"{median([load.p999_ms for load in runs]):.2f}"])
    return report.table(["", "jobs/s", "range", "CPU µs/job", "cores busy", "median ms", "p99 ms", "p99.9 ms"], rows)
