"""Durable groups: their settings, their primaries, and commands that fill and read them."""
import subprocess
from contextlib import contextmanager

from cluster import tribe
from expectations import metrics, total
from http_client import Connection
from job_clusters import planned
from resp_client import OK, Error, RESPConnection
from support_files import SUPPORT
from waiting import wait_until

WRITES = [
    ("SET", "text", "a" * 700_000), ("SET", "timed", 1, "PXAT", 4_000_000_000_000), ("SET", "gone", 1), ("DEL", "gone"),
    ("RPUSH", "draft", *range(30_000)), ("LPOP", "draft", 7), ("RENAME", "draft", "list"), ("LSET", "list", 9, "x"),
    ("HSET", "hash", *range(2_000)), ("HDEL", "hash", 2), ("SADD", "set", 1, 2), ("ZADD", "zset", *range(2_000)),
    ("XADD", "stream", "1-1", "a", "b"), ("XGROUP", "CREATE", "stream", "g", 0), ("PFADD", "hll", "a", "b"),
    ("XREADGROUP", "GROUP", "g", "c", "STREAMS", "stream", ">"), ("COPY", "zset", "copy"), ("ZPOPMIN", "copy"),
    ("EVAL", "redis.call('RPUSH', 'list', 'lua') return redis.call('INCR', 'count')", 0),
    ("MULTI",), ("INCR", "count"), ("LMOVE", "list", "list", "LEFT", "RIGHT"), ("EXEC",)]
READS = [
    ("MGET", "text", "gone", "count"), ("PEXPIRETIME", "timed"), ("LRANGE", "list", 0, -1), ("HGETALL", "hash"),
    ("SMEMBERS", "set"), ("ZRANGE", "zset", 0, -1, "WITHSCORES"), ("ZCARD", "copy"), ("XRANGE", "stream", "-", "+"),
    ("XPENDING", "stream", "g"), ("PFCOUNT", "hll"), ("DBSIZE",)]


def durable(**more) -> dict:
    return {"jobPartitions": 2} | more


@contextmanager
def with_failing_disks(count: int, folder, **settings):
    """A cluster whose disks fail as failing_disk.c says."""
    library = folder / "failing_disk.so"
    subprocess.run(["clang", "-shared", "-fPIC", "-o", library, SUPPORT / "failing_disk.c"], check=True)
    with planned(count, **durable(replicas=count) | settings) as cluster:
        for node in cluster.nodes:
            node.prefix = ("env", f"LD_PRELOAD={library}", f"DISK_FAULTS={node.folder}")
        yield cluster.start()


def group(node, number: int = 8) -> RESPConnection:
    connection = RESPConnection(node.entry["resp"], timeout=60)
    assert connection.call("SELECT", number) == OK
    return connection


def ask(node, *commands, number: int = 8) -> list:
    """Once the group is served. No reply is an error."""
    with group(node, number) as redis:
        wait_until(lambda: isinstance(redis.call("DBSIZE"), int), f"database {number} is served", 60)
        replies = [redis.call(*command) for command in commands]
    assert not [reply for reply in replies if isinstance(reply, Error)]
    return replies


def primary(cluster, number: int = 8):
    """Of a durable database. Database 0 has the primary of database 8."""
    asked = cluster.running()[0]
    return cluster[wait_until(lambda: asked.get("/v1/cluster/partitions")["partitions"][number or 8]["primary"],
                              f"database {number} has a primary", 60)]


def crash_and_restart(cluster):
    for node in cluster.nodes:
        node.kill()
    cluster.start(settled=False)


def figure(node, name: str, number: int = 8) -> float:
    with Connection(node.port) as client:
        return total(metrics(client), name, f'database="{number}"')


def settle(cluster):
    assert tribe("status", "--wait", "all", "--timeout", "2m", "--url", cluster["n1"].url).returncode == 0
