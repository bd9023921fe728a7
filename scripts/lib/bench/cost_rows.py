"""The rows of `scripts/bench costs`: their loads, and their aims."""
import csv
import hashlib
import io
import os
import subprocess
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import wrk
from bench_groups import rate
from bench_resp import CLIENT_CORE, CONNECTIONS, DEPTH, SCRIPT, BenchmarkError
from bench_types import DURABLE, VALUE, Contestant
from bench_upstash import post_script
from resp_client import CACHE, encode
from servers import REPOSITORY, pinned

HERE = Path(__file__).parent
PYTHON = str(REPOSITORY / ".build-python/bin/python")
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


@dataclass(frozen=True)
class Run:
    requests: float
    seconds: float
    # In milliseconds, or 0 if the client does not measure it.
    p99: float = 0


# Loads a database of a server.
Load = Callable[[Contestant, int], Run]


def output_of(command: list[str], **variables: str) -> str:
    done = subprocess.run(pinned(command, CLIENT_CORE), env=os.environ | variables, capture_output=True, text=True,
                          timeout=600, check=False)
    if done.returncode != 0 or "Error" in done.stdout + done.stderr:
        raise BenchmarkError(str(done))
    return done.stdout


def commands(count: int, text: str, depth: int = DEPTH, names: int = 100_000, clients: int = CONNECTIONS) -> Load:
    """In `text`, # is one of so many `names`, at random."""
    def load(server: Contestant, database: int) -> Run:
        output = output_of([
            "redis-benchmark", "-p", str(server.resp_port), "--dbnum", str(database), "-c", str(clients),
            "-n", str(count), "-P", str(depth), "-r", str(names), "--csv", *text.replace("#", "__rand_int__").split()])
        row = next(csv.DictReader(io.StringIO(output[output.index('"test"'):])))
        return Run(count, count / float(row["rps"]), float(row["p99_latency_ms"]))
    return load


def script(count: int, text: str, words: str, depth: int = DEPTH, names: int = 100_000) -> Load:
    return commands(count, f"EVALSHA {hashlib.sha1(text.encode()).hexdigest()} 1 {words}", depth, names)


def library(count: int, name: str) -> Load:
    """So many jobs of a queue library. The time includes the start of its process."""
    def load(server: Contestant, database: int) -> Run:
        url, began = f"redis://127.0.0.1:{server.resp_port}/{database}", time.monotonic()
        command = ["ruby", str(HERE / name)] if name.endswith(".rb") else [PYTHON, str(HERE / name), url]
        output_of([*command, str(count)], REDIS_URL=url)
        return Run(count, time.monotonic() - began)
    return load


def limiter_transactions(server: Contestant, database: int) -> Run:
    """redis-benchmark cannot send a transaction."""
    seconds = 2
    requests = [encode("MULTI") + encode("INCR", key) + encode("EXPIRE", key, 60) + encode("EXEC")
                for key in (f"window:{number}" for number in range(1_000))]
    return Run(seconds * rate(server.resp_port, database, requests, 6, CONNECTIONS, seconds), seconds)


def upstash(*words: str) -> Load:
    """Only Tribe speaks this. The other servers get the same command over their own protocol."""
    def load(server: Contestant, database: int) -> Run:
        if server.port == server.resp_port:
            return commands(50_000, " ".join(words), depth=1, clients=wrk.CONNECTIONS)(server, database)
        found = wrk.run(server, f"/db/{database}", 2, CLIENT_CORE, post_script(list(words)))
        return Run(found.requests, found.seconds, found.p99_ms)
    return load


def rest(_server: Contestant, _database: int) -> Run:
    time.sleep(10)
    return Run(10, 10)


@dataclass(frozen=True)
class Row:
    name: str
    database: int
    load: Load
    # The most CPU and the lowest rate that it aims at, as multiples of the peer's.
    aim: float | None = None
    rate_aim: float | None = None
    nodes: int = 1
    loops: int = 1


SET = f"SET key:# {VALUE * 5}"
GET = "GET key:#"
LOCK = f"key:# {VALUE * 5}"
SMALL_HASH = f"HSET session field:# {VALUE}"
FILL = commands(400_000, SET)
# A row may use the keys that `FILL` or an earlier row has written.
ROWS = [
    Row("an idle second", CACHE, rest),
    Row("SET", CACHE, commands(600_000, SET), 1),
    Row("GET", CACHE, commands(600_000, GET), 1),
    Row("EVALSHA", CACHE, script(150_000, SCRIPT, LOCK), 1.1),
    Row("HSET", CACHE, commands(500_000, f"HSET hash field:# {VALUE}"), 1.1),
    Row("LPUSH", CACHE, commands(500_000, f"LPUSH list {VALUE}"), 1.1),
    Row("ZADD", CACHE, commands(250_000, "ZADD zset # member:#"), 1.15),
    Row("HSET, 10,000 fields", CACHE, commands(500_000, SMALL_HASH, names=10_000)),
    Row("a rate limiter's script", CACHE, script(80_000, LIMITER, "limit:# # #", names=1_000)),
    Row("a BullMQ job", CACHE, library(2_000, "bullmq_load.py"), 1.2),
    Row("a Sidekiq job", CACHE, library(4_000, "sidekiq_load.rb")),
    Row("durable GET, no pipeline", DURABLE, commands(100_000, GET, depth=1), 0.95, 1.1),
    Row("durable GET", DURABLE, commands(1_000_000, GET), 0.9, 1.1),
    Row("durable SET, no pipeline", DURABLE, commands(60_000, SET, depth=1), 1.1, 1.2),
    Row("durable SET", DURABLE, commands(500_000, SET), 1.15, 1.0),
    Row("durable SET, one client", DURABLE, commands(4_000, SET, depth=1, clients=1), 1.1, 1.1),
    Row("durable EVALSHA, no pipeline", DURABLE, script(50_000, SCRIPT, LOCK, depth=1), 1.05, 1.2),
    Row("a durable BullMQ job", DURABLE, library(2_000, "bullmq_load.py"), 1.15, 1.0),
    Row("a durable Sidekiq job", DURABLE, library(3_000, "sidekiq_load.rb")),
    Row("a durable Celery task", DURABLE, library(1_000, "celery_load.py")),
    Row("durable HSET, 10,000 fields", DURABLE, commands(300_000, SMALL_HASH, names=10_000)),
    Row("a durable rate limiter's script", DURABLE, script(60_000, LIMITER, "limit:# # #", names=1_000)),
    Row("a durable rate limiter in MULTI, no pipeline", DURABLE, limiter_transactions),
    Row("durable SET over REST, no pipeline", DURABLE, upstash("SET", "page", VALUE * 5)),
    Row("durable SET of 10 KB, no pipeline", DURABLE,
        commands(15_000, f"SET large:# {VALUE * 500}", depth=1, names=2_000)),
    Row("two loops: durable GET, no pipeline", DURABLE, commands(100_000, GET, depth=1), loops=2),
    Row("two loops: durable SET, no pipeline", DURABLE, commands(60_000, SET, depth=1), loops=2),
    Row("two loops: durable SET", DURABLE, commands(300_000, SET), loops=2),
    Row("three nodes: durable GET, no pipeline", DURABLE, commands(60_000, GET, depth=1), nodes=3),
    Row("three nodes: durable SET, no pipeline", DURABLE, commands(40_000, SET, depth=1), nodes=3),
    Row("three nodes: a durable BullMQ job", DURABLE, library(1_500, "bullmq_load.py"), nodes=3),
    Row("three nodes: an idle second", CACHE, rest, nodes=3),
]
