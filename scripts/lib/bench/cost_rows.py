"""The main rows of `scripts/bench costs`, and their aims. command_rows.py has the others."""
from cost_loads import (
    Row,
    Setup,
    Visit,
    commands,
    library,
    limiter_transactions,
    lone_enqueues,
    pipeline,
    rest,
    script,
    upstash,
)
from measuring import DURABLE, VALUE
from resp_client import CACHE

# Reads, decides and writes, as locks and rate limiters do.
SCRIPT = "if redis.call('GET', KEYS[1]) then return redis.call('SET', KEYS[1], ARGV[1]) end"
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
SET = f"SET key:# {VALUE * 5}"
GET = "GET key:#"
LOCK = f"key:# {VALUE * 5}"
SMALL_HASH = f"HSET session field:# {VALUE}"


def fill_strings(visit: Visit) -> None:
    pipeline(visit, [["SCRIPT", "LOAD", text] for text in (SCRIPT, LIMITER)])
    commands(400_000, SET)(visit)


def fill_lists(visit: Visit) -> None:
    for key in ["short", *["long"] * 1_000]:
        pipeline(visit, [["RPUSH", key, *[VALUE] * 1_000]])


CACHE_NODE = Setup("cache", CACHE, fill_strings)
CACHE_CLUSTER = Setup("cache", CACHE, fill_strings, nodes=3)
LISTS = Setup("cache", CACHE, fill_lists, nodes=3)
DURABLE_NODE = Setup("durable", DURABLE, fill_strings)
TWO_LOOPS = Setup("durable", DURABLE, fill_strings, loops=2)
DURABLE_CLUSTER = Setup("durable", DURABLE, fill_strings, nodes=3)

ROWS = [
    Row("an idle second", CACHE_NODE, rest),
    Row("GET, no pipeline", CACHE_NODE, commands(100_000, GET, depth=1), 1),
    Row("SET, no pipeline", CACHE_NODE, commands(100_000, SET, depth=1), 1),
    Row("EVALSHA, no pipeline", CACHE_NODE, script(80_000, SCRIPT, LOCK, depth=1), 1.3),
    Row("SET", CACHE_NODE, commands(600_000, SET), 1),
    Row("GET", CACHE_NODE, commands(600_000, GET), 1),
    Row("EVALSHA", CACHE_NODE, script(150_000, SCRIPT, LOCK), 1.1),
    Row("HSET", CACHE_NODE, commands(500_000, f"HSET hash field:# {VALUE}"), 1.1),
    Row("LPUSH", CACHE_NODE, commands(500_000, f"LPUSH list {VALUE}"), 1.1, prepares="RPOP"),
    Row("RPOP", CACHE_NODE, commands(500_000, "RPOP list"), 1.1),
    Row("SADD", CACHE_NODE, commands(500_000, "SADD set member:#"), 1.1),
    Row("ZADD", CACHE_NODE, commands(250_000, "ZADD zset # member:#"), 1.15, prepares="ZRANGE"),
    Row("ZRANGE of ten", CACHE_NODE, commands(300_000, "ZRANGE zset 0 9"), 1.1),
    Row("HSET, 10,000 fields", CACHE_NODE, commands(500_000, SMALL_HASH, names=10_000)),
    Row("a rate limiter's script", CACHE_NODE, script(80_000, LIMITER, "limit:# # #", names=1_000)),
    Row("a BullMQ job", CACHE_NODE, library(2_000, "bullmq_load.py"), 1.2),
    Row("a Sidekiq job", CACHE_NODE, library(4_000, "sidekiq_load.rb")),
    Row("durable GET, no pipeline", DURABLE_NODE, commands(100_000, GET, depth=1), 0.95, 1.1),
    Row("durable GET", DURABLE_NODE, commands(1_000_000, GET), 0.9, 1.1),
    Row("durable SET, no pipeline", DURABLE_NODE, commands(60_000, SET, depth=1), 1.1, 1.2),
    Row("durable SET", DURABLE_NODE, commands(500_000, SET), 1.15, 1.0),
    Row("durable SET, one client", DURABLE_NODE, commands(4_000, SET, depth=1, clients=1), 1.1, 1.1),
    Row("durable EVALSHA, no pipeline", DURABLE_NODE, script(50_000, SCRIPT, LOCK, depth=1), 1.05, 1.2),
    Row("a durable BullMQ job", DURABLE_NODE, library(2_000, "bullmq_load.py"), 1.15, 1.0),
    Row("a durable Sidekiq job", DURABLE_NODE, library(3_000, "sidekiq_load.rb")),
    Row("a durable Celery task", DURABLE_NODE, library(1_000, "celery_load.py")),
    Row("an enqueue, one client", DURABLE_NODE, lone_enqueues, rate_aim=0.85),
    Row("durable HSET, 10,000 fields", DURABLE_NODE, commands(300_000, SMALL_HASH, names=10_000)),
    Row("a durable rate limiter's script", DURABLE_NODE, script(60_000, LIMITER, "limit:# # #", names=1_000)),
    Row("a durable rate limiter in MULTI, no pipeline", DURABLE_NODE, limiter_transactions),
    Row("durable SET over REST, no pipeline", DURABLE_NODE, upstash("SET", "page", VALUE * 5)),
    Row("durable SET of 10 KB, no pipeline", DURABLE_NODE,
        commands(15_000, f"SET large:# {VALUE * 500}", depth=1, names=2_000)),
    Row("two loops: durable GET, no pipeline", TWO_LOOPS, commands(100_000, GET, depth=1)),
    Row("two loops: durable SET, no pipeline", TWO_LOOPS, commands(60_000, SET, depth=1)),
    Row("two loops: durable SET", TWO_LOOPS, commands(300_000, SET)),
    Row("three nodes: durable GET, no pipeline", DURABLE_CLUSTER, commands(60_000, GET, depth=1)),
    Row("three nodes: durable SET, no pipeline", DURABLE_CLUSTER, commands(40_000, SET, depth=1)),
    Row("three nodes: durable SET, one client", DURABLE_CLUSTER, commands(2_000, SET, depth=1, clients=1)),
    Row("three nodes: a durable BullMQ job", DURABLE_CLUSTER, library(1_500, "bullmq_load.py")),
    Row("three nodes: an idle second", CACHE_CLUSTER, rest),
    Row("three nodes: SET, no pipeline", CACHE_CLUSTER, commands(40_000, SET, depth=1)),
    Row("three nodes: HSET of a new key, no pipeline", CACHE_CLUSTER,
        commands(40_000, f"HSET new:# field {VALUE}", depth=1, names=1 << 30)),
    # Plain pushes would make the short list long, so each comes with a pop from the other end.
    Row("three nodes: RPOPLPUSH, 1,000 items", LISTS, commands(40_000, "RPOPLPUSH short short", depth=1)),
    Row("three nodes: RPOPLPUSH, a million items", LISTS, commands(40_000, "RPOPLPUSH long long", depth=1)),
]
