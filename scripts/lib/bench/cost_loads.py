"""The loads of `scripts/bench costs`, and what a row is."""
import csv
import hashlib
import io
import os
import subprocess
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path

import job_runs
import wrk
from bench_groups import rate
from bench_jobs import recorded_enqueue
from bench_upstash import post_script
from measuring import CLIENT_CORE, BenchmarkError, Contestant
from resp_client import Error, RESPConnection, encode
from servers import REPOSITORY, Redis, pinned

HERE = Path(__file__).parent
PYTHON = str(REPOSITORY / ".build-python/bin/python")
CONNECTIONS = 50
DEPTH = 32


@dataclass(frozen=True)
class Visit:
    """One round of a row at one server."""

    server: Contestant
    database: int
    # It has selected the database. Opening one would cost the server more than a short pipeline does.
    connection: RESPConnection
    round: int = 0


@dataclass(frozen=True)
class Run:
    requests: float
    seconds: float
    # In milliseconds, or 0 if the client does not measure it.
    p99: float = 0


Load = Callable[[Visit], Run]


@dataclass(frozen=True)
class Setup:
    """Rows with the same set-up share their servers and keys, and a table if `table` is the same."""

    table: str
    database: int
    # Writes the keys that the rows begin with.
    fill: Callable[[Visit], object]
    nodes: int = 1
    loops: int = 1


@dataclass(frozen=True)
class Row:
    name: str
    setup: Setup
    load: Load
    # The most CPU and the lowest rate that it aims at, as multiples of the peer's.
    aim: float | None = None
    rate_aim: float | None = None
    # Later rows with these words in their names use this row's keys.
    prepares: str = ""


def output_of(command: list[str], **variables: str) -> str:
    done = subprocess.run(pinned(command, CLIENT_CORE), env=os.environ | variables, capture_output=True, text=True,
                          timeout=600, check=False)
    if done.returncode != 0 or "Error" in done.stdout + done.stderr:
        raise BenchmarkError(str(done))
    return done.stdout


def redis_benchmark(port: int, database: int, count: int, text: str, depth: int = DEPTH, names: int = 100_000,
                    clients: int = CONNECTIONS) -> Run:
    """In `text`, # is one of so many `names`, at random."""
    output = output_of([
        "redis-benchmark", "-p", str(port), "--dbnum", str(database), "-c", str(clients), "-n", str(count),
        "-P", str(depth), "-r", str(names), "--csv", *text.replace("#", "__rand_int__").split()])
    row = next(csv.DictReader(io.StringIO(output[output.index('"test"'):])))
    return Run(count, count / float(row["rps"]), float(row["p99_latency_ms"]))


def commands(count: int, text: str, **options: int) -> Load:
    return lambda visit: redis_benchmark(visit.server.resp_port, visit.database, count, text, **options)


def script(count: int, text: str, words: str, **options: int) -> Load:
    return commands(count, f"EVALSHA {hashlib.sha1(text.encode()).hexdigest()} 1 {words}", **options)


def pipeline(visit: Visit, calls: Sequence[Sequence[str]]) -> Run:
    began = time.monotonic()
    for call, reply in zip(calls, visit.connection.pipeline(calls), strict=True):
        if isinstance(reply, Error):
            raise BenchmarkError(f"{visit.server.name}: {call[:2]} got {reply}")
    return Run(len(calls), time.monotonic() - began)


def library(count: int, name: str) -> Load:
    """So many jobs of a queue library. The time includes the start of its process."""
    def load(visit: Visit) -> Run:
        url, began = f"redis://127.0.0.1:{visit.server.resp_port}/{visit.database}", time.monotonic()
        command = ["ruby", str(HERE / name)] if name.endswith(".rb") else [PYTHON, str(HERE / name), url]
        output_of([*command, str(count)], REDIS_URL=url)
        return Run(count, time.monotonic() - began)
    return load


def limiter_transactions(visit: Visit) -> Run:
    """redis-benchmark cannot send a transaction."""
    seconds = 2
    requests = [encode("MULTI") + encode("INCR", key) + encode("EXPIRE", key, 60) + encode("EXEC")
                for key in (f"window:{number}" for number in range(1_000))]
    return Run(seconds * rate(visit.server.resp_port, visit.database, requests, 6, CONNECTIONS, seconds), seconds)


def upstash(*words: str) -> Load:
    """Only Tribe speaks this. The other servers get the same command over their own protocol."""
    def load(visit: Visit) -> Run:
        if isinstance(visit.server, Redis):
            return commands(50_000, " ".join(words), depth=1, clients=wrk.CONNECTIONS)(visit)
        found = wrk.run(visit.server, f"/db/{visit.database}", 2, CLIENT_CORE, post_script(list(words)))
        return Run(found.requests, found.seconds, found.p99_ms)
    return load


def lone_enqueues(visit: Visit) -> Run:
    """Tribe's own jobs. The other servers get the commands of RQ."""
    server = visit.server
    name, content = ("rq", recorded_enqueue(server.port)) if isinstance(server, Redis) else (
        "tribe", job_runs.payload())
    found = job_runs.run([server], name, "put", content, seconds=1, clients=1)
    return Run(found.jobs, found.jobs / found.rate, found.p99_ms)


def rest(_visit: Visit) -> Run:
    time.sleep(10)
    return Run(10, 10)
