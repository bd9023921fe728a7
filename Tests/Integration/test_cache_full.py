"""With full memory, a transaction or script that moves or replaces data does not lose it."""
import pytest
from cluster import Cluster
from resp_client import Error
from test_snapshot import client

VALUE = bytes(30_000)


@pytest.fixture(scope="module", params=[1, 3], ids=["alone", "3-nodes"])
def redis(request):
    cluster = Cluster(request.param, settings={"jobPartitions": 1, "loops": 2, "cache": {"memory": "32MiB"}})
    try:
        cluster.start()
        if request.param > 1:
            cluster.wait_until_copied()
        with client(cluster["n1"]) as connection:
            for key in ("{shop}job", "{shop}cart", "{shop}session"):
                assert connection.call("HSET", key, "items", "old") == 1
            for size in (200_000, 10_000):
                assert any(code(connection.call("RPUSH", "{shop}backlog", bytes(size))) == "OOM" for _ in range(200))
            yield connection
    finally:
        cluster.end()


def code(reply):
    return reply.code if isinstance(reply, Error) else reply


def transaction(redis, *commands) -> list:
    return [code(reply) for reply in redis.pipeline([("MULTI",), *commands, ("EXEC",)])[-1]]


@pytest.mark.parametrize("push", [("RPUSH",), ("EVAL", "return redis.call('RPUSH', KEYS[1], ARGV[1])", 1)])
def test_commands_behind_the_first_refusal_do_not_run(redis, push):
    assert transaction(redis, (*push, "{shop}ready", VALUE), ("HDEL", "{shop}job", "items")) == ["OOM", "OOM"]
    assert redis.call("HGET", "{shop}job", "items") == b"old"


def test_a_deleted_hash_can_be_written_again(redis):
    assert transaction(redis, ("DEL", "{shop}cart"), ("HSET", "{shop}cart", "items", VALUE)) == [1, 1]
    script = "redis.call('DEL', KEYS[1]) return redis.call('HSET', KEYS[1], 'items', ARGV[1])"
    assert redis.call("EVAL", script, 1, "{shop}session", VALUE) == 1
    assert [redis.call("HGET", key, "items") for key in ("{shop}cart", "{shop}session")] == [VALUE] * 2


def test_deleting_nothing_makes_no_room(redis):
    assert transaction(redis, ("DEL", "{shop}new"), ("HSET", "{shop}new", "items", VALUE)) == [0, "OOM"]
