"""A durable database whose disk is short refuses every command that adds data, and can still be emptied."""
import pytest
from cluster import tribe
from durable_groups import ask, durable, group
from job_clusters import running
from node_requests import request
from resp_client import OK, Error
from waiting import wait_until

KEYS = [("SET", "text", "aaaa"), ("SET", "count", 1), ("HSET", "hash", "field", "a"), ("ZADD", "zset", 1, "a"),
        ("SADD", "set", "a"), ("RPUSH", "queue", *range(9)), ("XADD", "stream", "1-1", "a", "b")]
# None of these needs more memory.
OVERWRITES = [
    ("SET", "text", "bbbb"), ("SET", "text", "b", "EX", 100), ("GETSET", "text", "b"), ("MSET", "text", "b"),
    ("SETRANGE", "text", 0, "b"), ("SETBIT", "text", 0, 1), ("INCR", "count"), ("HSET", "hash", "field", "b"),
    ("LSET", "queue", 0, 1), ("ZINCRBY", "zset", 1, "a"), ("SUNIONSTORE", "set", "set"), ("XSETID", "stream", "2-1"),
    ("COPY", "count", "text", "REPLACE"), ("BITOP", "NOT", "text", "text"),
    ("EVAL", "return redis.call('SET', KEYS[1], 'bbbb')", 1, "text")]
MOVES = [("LMOVE", "queue", "taken", "LEFT", "RIGHT"), ("BLMOVE", "queue", "taken", "LEFT", "RIGHT", 1),
         ("RPOPLPUSH", "queue", "taken"), ("BRPOPLPUSH", "queue", "taken", 1)]


def names_the_disk(reply) -> bool:
    return isinstance(reply, Error) and reply.text.startswith(b"OOM the disk")


@pytest.mark.parametrize("count, loops", [(1, 1), (1, 2), (3, 2)])
def test_a_short_disk_refuses_overwrites_but_no_work_that_has_begun(count, loops):
    with running(count, **durable(loops=loops)) as cluster:
        node = cluster["n1"]
        ask(node, *KEYS)
        cluster.give_settings(node, generation=2, jobs={"diskReserve": 1 << 49})
        for other in cluster.others(node):
            cluster.give_settings(other, generation=2, jobs={"diskReserve": 1 << 49})
        for each in cluster.nodes:
            assert tribe("reload", "--url", each.url).returncode == 0
        with group(node) as redis, group(node, 16) as cache:
            wait_until(lambda: names_the_disk(redis.call("SET", "text", "aaaa")), "the disk is short", 30, 0.2)
            assert [words for words in OVERWRITES if not names_the_disk(redis.call(*words))] == []
            assert names_the_disk(redis.pipeline([["MULTI"], OVERWRITES[0], ["EXEC"]])[2][0])
            assert cache.call("SET", "text", "b") == OK
            assert names_the_disk(cache.call("COPY", "text", "text", "DB", 8, "REPLACE"))
            assert b"OOM the disk" in request(node, "POST", "/db/8/set/text/b").body
            assert redis.call("MGET", "text", "count") == [b"aaaa", b"1"]
            assert redis.pipeline([*MOVES, ("LPOP", "queue"), ("DEL", "set")]) == [b"0", b"1", b"8", b"7", b"2", 1]
            for first in ("'LPOP', 'queue'", "'EXPIRE', 'text', 100"):
                assert redis.call("EVAL", f"redis.call({first}) return redis.call('SET', 'lock', 1)", 0) == OK
            assert redis.pipeline([["MULTI"], ["DEL", "hash"], ["INCR", "count"], ["EXEC"]])[3] == [1, 2]
            assert names_the_disk(redis.call("INCR", "count")) and redis.call("FLUSHDB") == OK
