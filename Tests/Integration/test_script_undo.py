"""An ended script is undone on disk and on other nodes too. ScriptUndoTests covers the undo itself."""
import placement
import pytest
from cluster import NAME
from durable_groups import ask, crash_and_restart, durable, group, primary
from redis_contents import contents
from resp_client import Error

FILL = """for n = 1, 600 do
    redis.call('RPUSH', '{q}list', n) redis.call('HSET', '{q}hash', n, n) redis.call('ZADD', '{q}zset', n, n)
    redis.call('SADD', '{q}set', n) redis.call('XADD', '{q}stream', n .. '-1', 'n', n)
end"""
EDIT = """for n = 1, tonumber(ARGV[1]) do
    redis.call('LSET', '{q}list', n, ARGV[2]) redis.call('LPUSH', '{q}list', ARGV[2])
    redis.call('HDEL', '{q}hash', n) redis.call('HSET', '{q}hash', ARGV[2] .. n, n)
    redis.call('ZINCRBY', '{q}zset', 700, n) redis.call('SREM', '{q}set', n)
    redis.call('XADD', '{q}stream', 'MAXLEN', 600, '*', 'n', ARGV[2])
end
if ARGV[2] == 'moved' then redis.call('RENAME', '{q}list', '{q}hash') redis.call('DEL', '{q}zset') end
if ARGV[2] ~= 'kept' then local s = string.rep('x', 2^24) return s .. s .. s .. s .. s end"""


def owner(cluster, number: int):
    """The primary of the keys with the hash tag {q}."""
    if number == 0:
        return primary(cluster, 0)
    partition = placement.xxh3(b"q", placement.xxh3(NAME.encode())) % placement.PARTITIONS
    return cluster[cluster["n1"].get("/v1/cluster/partitions")["partitions"][partition]["primary"]]


@pytest.mark.parametrize("nodes, number", [(1, 0), (3, 0), (3, 16)])
def test_edits_before_and_after_an_ended_script_reach_the_copies(start_cluster, nodes, number):
    cluster = start_cluster(nodes, settings=durable())
    asked = cluster.others(owner(cluster, number))[0] if nodes > 1 else cluster["n1"]
    ask(asked, ("EVAL", FILL, 1, "{q}"), number=number)
    with group(asked, number) as redis:
        for count, word in [(2, "ended"), (300, "ended"), (5, "moved")]:
            replies = redis.pipeline(
                [("EVAL", EDIT, 1, "{q}", *words) for words in [(1, "kept"), (count, word), (2, "kept")]])
            assert [isinstance(reply, Error) for reply in replies] == [False, True, False], replies
    expected = contents(asked, number)
    assert len(expected[b"{q}list"]) == 609 and not {b"ended", b"moved"} & set(expected[b"{q}list"])

    if number == 0:
        crash_and_restart(cluster)
    else:
        ask(asked, ("SET", "{q}last", 1), ("DEL", "{q}last"), number=number)
        owner(cluster, number).kill()
    ask(asked, number=number)
    assert contents(asked, number) == expected
