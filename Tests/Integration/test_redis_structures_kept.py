"""Structures survive failovers, restarts, backups and a full memory, and change only on the majority's side."""
import json
import signal

import placement
import pytest
from cluster import NAME, tribe
from http_client import Connection
from resp_client import OK, Error, RESPConnection, encode
from waiting import wait_until

ITEM = b"x" * 200
# Of the keys with the hash tag {q}.
PARTITION = placement.xxh3(b"q", placement.xxh3(NAME.encode())) % placement.PARTITIONS


def client(node, database: int = 16) -> RESPConnection:
    return RESPConnection(node.entry["resp"], database=database)


def primary_id(node) -> str:
    return node.get("/v1/cluster/partitions")["partitions"][PARTITION]["primary"]


def primary(cluster):
    """The primary of PARTITION, and the node that has its other copy."""
    partition = cluster.running()[0].get("/v1/cluster/partitions")["partitions"][PARTITION]
    return cluster[partition["primary"]], cluster[next(iter(set(partition["complete"]) - {partition["primary"]}))]


def tree_bytes(node) -> float:
    with Connection(node.port) as http:
        lines = http.request("GET", "/metrics").body.decode().splitlines()
    return next(float(line.split()[-1]) for line in lines if 'use="trees"' in line)


def fill(redis):
    """Every type, once flat and once long enough to travel in parts."""
    for size, count in (("short", 2), ("long", 8_000)):
        for start in range(0, count, 1_000):
            names = [b"%d-%s" % (number, ITEM) for number in range(start, min(count, start + 1_000))]
            pairs = [word for number, name in enumerate(names) for word in (number, name)]
            replies = [redis.call("RPUSH", f"{{q}}list-{size}", *names), redis.call("SADD", f"{{q}}set-{size}", *names),
                       redis.call("HSET", f"{{q}}hash-{size}", *reversed(pairs)),
                       redis.call("ZADD", f"{{q}}zset-{size}", *pairs)]
            assert not [reply for reply in replies if isinstance(reply, Error)]
        for number in range(min(count, 400)):
            redis.call("XADD", f"{{q}}stream-{size}", f"1-{number + 1}", "item", ITEM)
    assert redis.call("EXPIRE", "{q}hash-long", 10_000) == 1


def contents(redis) -> dict:
    readers = {b"list": ("LRANGE", 0, -1), b"set": ("SMEMBERS",), b"hash": ("HGETALL",),
               b"zset": ("ZRANGE", 0, -1, "WITHSCORES"), b"stream": ("XRANGE", "-", "+"), b"string": ("GET",)}
    found = {}
    for key in redis.call("KEYS", "*"):
        name, *words = readers[redis.call("TYPE", key).text]
        found[key] = (redis.call(name, key, *words), redis.call("PEXPIRETIME", key))
    return found


def test_every_kind_of_change_reaches_the_copy(start_cluster):
    cluster = start_cluster(settings={"cache": {"memory": "128MiB"}})
    cluster.wait_until_copied()
    first, second = primary(cluster)
    with client(second) as redis:
        fill(redis)
        for command in (("RENAME", "{q}list-long", "{q}renamed"), ("COPY", "{q}renamed", "{q}copied"),
                        ("LPOP", "{q}copied", 7), ("LMOVE", "{q}renamed", "{q}copied", "LEFT", "RIGHT"),
                        ("PERSIST", "{q}hash-long"), ("EXPIRE", "{q}zset-long", 5_000),
                        ("SUNIONSTORE", "{q}union", "{q}set-long", "{q}set-short"),
                        ("ZREMRANGEBYRANK", "{q}zset-long", 10, 7_000), ("COPY", "{q}copied", "{q}shrunk"),
                        ("LTRIM", "{q}shrunk", 0, 1), ("SET", "{q}set-long", "a string now")):
            assert not isinstance(redis.call(*command), Error), command
        undone = "redis.call('LPOP', '{q}copied', 100) redis.call('DEL', '{q}renamed') while true do end"
        assert redis.call("CONFIG", "SET", "lua-time-limit", 50) == OK
        with client(first) as direct:
            assert direct.call("CONFIG", "SET", "lua-time-limit", 50) == OK
        assert isinstance(redis.call("EVAL", undone, 1, "{q}"), Error)
        assert redis.call("LLEN", "{q}copied") == 7_994
        before = contents(redis)
        cluster.wait_until_copied()
        first.kill()
        assert contents(redis) == before


def test_a_stand_in_pulls_a_list_that_it_lacks(start_cluster):
    cluster = start_cluster(settings={"cache": {"memory": "128MiB"}})
    cluster.wait_until_copied()
    first, second = primary(cluster)
    (third,) = set(cluster.nodes) - {first, second}
    with client(third) as redis:
        fill(redis)
        second.kill()
        assert tree_bytes(third) == 0
        wait_until(lambda: redis.call("RPOPLPUSH", "{q}list-long", "{q}list-long") and tree_bytes(third), "a pull")
        assert redis.call("LPUSH", "{q}list-long", "last") == 8_001
        assert tree_bytes(third) > 8_000 * len(ITEM)


def test_pipelined_pushes_keep_their_order_through_a_takeover(start_cluster):
    cluster = start_cluster()
    cluster.wait_until_copied()
    first, second = primary(cluster)
    (third,) = set(cluster.nodes) - {first, second}
    with client(third) as redis, client(third) as clock:
        assert redis.call("RPUSH", "{q}queue", 0) == 1
        first.kill()
        wait_until(lambda: primary_id(third) == second.id, "a takeover")
        for number in range(1, 30):
            redis.send(encode("RPUSH", "{q}queue", number))
            # The timeout spreads the pushes over the new primary's election.
            clock.call("XREAD", "BLOCK", 20, "STREAMS", "nothing", 0)
        assert [redis.read() for _ in range(1, 30)] == list(range(2, 31))


def test_a_snapshot_and_a_backup_hold_every_type(start_cluster, tmp_path):
    settings = {"loops": 2, "cache": {"memory": "128MiB"}}
    node = start_cluster(1, settings=settings).nodes[0]
    with client(node, 18) as redis:
        fill(redis)
        before = contents(redis)
    node.process.send_signal(signal.SIGTERM)
    assert node.process.wait(60) == 0
    node.start()
    with client(node, 18) as redis:
        assert contents(redis) == before

    assert tribe("backup", str(tmp_path / "backup"), "--cache", "--url", node.url).returncode == 0
    other = start_cluster(settings={"cache": {"memory": "128MiB"}})
    done = tribe("restore", str(tmp_path / "backup"), "--url", other.nodes[0].url, "--json")
    assert done.returncode == 0, done.stderr
    assert (json.loads(done.stdout)["cacheEntries"], json.loads(done.stdout)["cacheEntriesSkipped"]) == (10, 0)
    with client(other.nodes[1], 18) as redis:
        assert contents(redis) == before


@pytest.mark.parametrize("database", [2, 8])
def test_a_queue_is_never_evicted_and_drains_when_memory_is_full(start_cluster, database):
    node = start_cluster(1, settings={"loops": 2}).nodes[0]
    with client(node, database) as redis, client(node, 16) as cache:
        while not isinstance(reply := redis.call("RPUSH", "queue", *[ITEM * 50] * 20), Error):
            length = reply
        while not isinstance(reply := redis.call("RPUSH", "queue", "small"), Error):
            length = redis.call("RPUSH", "queue", *["small"] * 50)
        assert reply.code == "OOM"
        length = redis.call("LLEN", "queue")
        assert length > 2_000
        for number in range(2_000):
            assert cache.call("SET", number, ITEM * 50) == OK
        assert redis.call("LLEN", "queue") == length
        take = "local job = redis.call('RPOPLPUSH', 'queue', 'active') return redis.call('HSET', 'locks', 1, ARGV[1])"
        assert redis.call("EVAL", take, 0, ITEM) == 1
        assert redis.call("HSET", "locks", 2, ITEM).code == "OOM"
        assert len(redis.call("LPOP", "queue", 100)) == 100
        assert redis.call("HSET", "locks", 2, ITEM) == 1
