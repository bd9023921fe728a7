"""Server CPU for scripts, structures and queue libraries, beside Redis and an earlier program of Tribe, in one run.

Each node has one loop. The cache's rows use database 16. The durable rows use database 0, where Redis syncs each write
too. Servers have one core and clients the other. Rounds visit all sides in turn, so that a slow minute hits them alike.
"""
import argparse
import csv
import hashlib
import io
import os
import subprocess
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path

import report
from bench_commands import cpu_nanoseconds, wait_until_idle
from bench_groups import SYNCING, durable, primary, replicate
from bench_resp import (
    CLIENT_CORE,
    CONNECTIONS,
    DEPTH,
    SCRIPT,
    SERVER_CORE,
    BenchmarkError,
)
from bench_types import DURABLE, VALUE, Contestant, Part, call
from replicated_queue import running
from report import Target, median
from resp_client import CACHE, cache_database
from servers import REPOSITORY, TRIBE, Redis, pinned

HERE = Path(__file__).parent
# A sliding window, as many rate limiters keep it.
LIMITER = """
local now = tonumber(ARGV[1])
redis.call('ZREMRANGEBYSCORE', KEYS[1], 0, now - 50)
local used = redis.call('ZCARD', KEYS[1])
if used >= 20 then return {0, used} end
redis.call('ZADD', KEYS[1], now, ARGV[2])
redis.call('PEXPIRE', KEYS[1], 60000)
return {1, used + 1}
"""

# Runs so many requests against a port and a database. Returns the p99 in milliseconds, if the client measures it.
Load = Callable[[int, int, int], float | None]


def output_of(command: list[str], **variables: str) -> str:
    done = subprocess.run(pinned(command, CLIENT_CORE), env=os.environ | variables, capture_output=True, text=True,
                          timeout=600, check=False)
    if done.returncode != 0 or "Error" in done.stdout + done.stderr:
        raise BenchmarkError(str(done))
    return done.stdout


def commands(text: str, depth: int = DEPTH, names: int = 100_000, clients: int = CONNECTIONS) -> Load:
    """In `text`, # is one of so many `names`, at random."""
    def load(port: int, database: int, count: int) -> float:
        output = output_of([
            "redis-benchmark", "-p", str(port), "--dbnum", str(database), "-c", str(clients), "-n", str(count),
            "-P", str(depth), "-r", str(names), "--csv", *text.replace("#", "__rand_int__").split()])
        return float(next(csv.DictReader(io.StringIO(output[output.index('"test"'):])))["p99_latency_ms"])
    return load


def script(text: str, words: str, names: int = 100_000) -> Load:
    return commands(f"EVALSHA {hashlib.sha1(text.encode()).hexdigest()} 1 {words}", names=names)


def bullmq(port: int, database: int, count: int) -> None:
    python = REPOSITORY / ".build-python/bin/python"
    output_of([str(python), str(HERE / "bullmq_load.py"), f"redis://127.0.0.1:{port}/{database}", str(count)])


def sidekiq(port: int, database: int, count: int) -> None:
    output_of(["ruby", str(HERE / "sidekiq_load.rb"), str(count)], REDIS_URL=f"redis://127.0.0.1:{port}/{database}")


def rest(_port: int, _database: int, seconds: int) -> None:
    time.sleep(seconds)


@dataclass(frozen=True)
class Row:
    name: str
    database: int
    load: Load
    count: int
    # The most CPU that it aims at, as a multiple of Redis'.
    aim: float | None = None
    nodes: int = 1
    shows_p99: bool = False


SET = f"SET key:# {VALUE * 5}"
LOCK = script(SCRIPT, f"key:# {VALUE * 5}")
LIMIT = script(LIMITER, "limit:# # #", names=1_000)
SMALL_HASH = commands(f"HSET session field:# {VALUE}", names=10_000)
# A row may use the keys that an earlier one has written.
ROWS = [
    Row("an idle second", CACHE, rest, 10),
    Row("SET", CACHE, commands(SET), 600_000, 1),
    Row("GET", CACHE, commands("GET key:#"), 600_000, 1),
    Row("EVALSHA", CACHE, LOCK, 150_000, 1.05),
    Row("HSET", CACHE, commands(f"HSET hash field:# {VALUE}"), 500_000, 1.25),
    Row("LPUSH", CACHE, commands(f"LPUSH list {VALUE}"), 500_000, 1.05),
    Row("ZADD", CACHE, commands("ZADD zset # member:#"), 250_000, 1.15),
    Row("HSET, 10,000 fields", CACHE, SMALL_HASH, 500_000),
    Row("a rate limiter's script", CACHE, LIMIT, 80_000),
    Row("a BullMQ job", CACHE, bullmq, 2_000, 1.2),
    Row("a Sidekiq job", CACHE, sidekiq, 4_000),
    Row("durable SET", DURABLE, commands(SET), 300_000, 1.1),
    Row("durable SET, no pipeline", DURABLE, commands(SET, depth=1), 60_000, 1.0, shows_p99=True),
    Row("durable SET, one client", DURABLE, commands(SET, depth=1, clients=1), 4_000, shows_p99=True),
    Row("durable EVALSHA", DURABLE, LOCK, 100_000, 1.15),
    Row("durable HSET, 10,000 fields", DURABLE, SMALL_HASH, 300_000),
    Row("a durable rate limiter's script", DURABLE, LIMIT, 60_000),
    Row("a durable BullMQ job", DURABLE, bullmq, 2_000, 1.25),
    Row("a durable Sidekiq job", DURABLE, sidekiq, 3_000),
    Row("three nodes: durable SET, no pipeline", DURABLE, commands(SET, depth=1), 40_000, nodes=3, shows_p99=True),
    Row("three nodes: a durable BullMQ job", DURABLE, bullmq, 1_500, nodes=3),
    Row("three nodes: an idle second", CACHE, rest, 10, nodes=3),
]


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--previous", type=Path, help="an earlier program of Tribe to compare with")
    parser.add_argument("--runs", type=int, default=5, help="rounds; the result is their median (5)")
    parser.add_argument("--rows", nargs="+", default=[""], metavar="WORDS", help="only rows with such words (all)")


def measure(arguments: argparse.Namespace) -> Part:
    programs = {"tribe": TRIBE} | ({"previous": arguments.previous.resolve()} if arguments.previous else {})
    chosen = [row for row in ROWS if any(words in row.name for words in arguments.rows)]
    costs: list[list[str]] = []
    waits: list[list[str]] = []
    targets: list[Target] = []
    for database, nodes in dict.fromkeys((row.database, row.nodes) for row in chosen):
        with sides(programs, database, nodes) as servers:
            for row in (row for row in chosen if (row.database, row.nodes) == (database, nodes)):
                cpu, p99 = compare(row, servers, arguments.runs)
                ratios = [f"{cpu[side] / cpu['redis']:.2f}" for side in programs]
                costs.append([row.name, *ratios, f"{cpu['tribe']:.2f}", f"{cpu['redis']:.2f}"])
                print(*costs[-1], sep=" | ", file=sys.stderr)
                if row.shows_p99:
                    waits.append([row.name, *(f"{figure:.2f}" for figure in p99.values())])
                if row.aim:
                    targets.append(Target(f"{row.name}, tribe / redis", cpu["tribe"] / cpu["redis"], row.aim, True))

    tables = [report.table(["times Redis' CPU", *programs, "tribe, µs", "redis, µs"], costs)]
    tables += [report.table(["p99 in ms", *programs, "redis"], waits)] if waits else []
    return "\n\n".join(tables), targets


@contextmanager
def sides(programs: dict[str, Path], database: int, nodes: int) -> Iterator[dict[str, Sequence[Contestant]]]:
    """Each side's servers, of which the first takes the requests. Redis does not wait for its replicas."""
    with ExitStack() as stack:
        found: dict[str, Sequence[Contestant]] = {}
        for side, program in programs.items():
            cluster = stack.enter_context(durable(nodes, program, SERVER_CORE))
            first = primary(cluster)
            found[side] = [first, *cluster.others(first)]
        redis = [Redis(SERVER_CORE, SYNCING if database == DURABLE else None) for _ in range(nodes)]
        stack.enter_context(running(redis))
        replicate(redis[0], redis[1:])
        found["redis"] = redis

        for first_server, *_ in found.values():
            for text in (SCRIPT, LIMITER):
                call(first_server, "SCRIPT", "LOAD", text, database=DURABLE)
            commands(SET)(first_server.resp_port, number_at(first_server, database), 400_000)
        yield found


def number_at(server: Contestant, database: int) -> int:
    return cache_database(server.resp_port) if database == CACHE else database


def compare(row: Row, servers: dict[str, Sequence[Contestant]], runs: int) -> tuple[dict[str, float], dict[str, float]]:
    """By side, the microseconds of CPU for one request, and the p99."""
    figures: dict[str, list[tuple[float, float]]] = {side: [] for side in servers}
    for _ in range(runs):
        for side, group in servers.items():
            database = number_at(group[0], row.database)
            pids = [server.pids[0] for server in group]
            for pid in pids:
                wait_until_idle(pid)
            before = sum(map(cpu_nanoseconds, pids))
            p99 = row.load(group[0].resp_port, database, row.count)
            figures[side].append(((sum(map(cpu_nanoseconds, pids)) - before) / 1_000 / row.count, p99 or 0))
    return ({side: median(cpu for cpu, _ in found) for side, found in figures.items()},
            {side: median(p99 for _, p99 in found) for side, found in figures.items()})
