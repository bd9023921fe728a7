"""An ended script is undone on disk and on other nodes too. ScriptUndoTests covers the undo itself."""
import pytest
from durable_groups import ask, crash_and_restart, durable, group, primary
from redis_contents import contents
from resp_client import Error

FILL = """for n = 1, 600 do
    redis.call('RPUSH', 'list', n) redis.call('HSET', 'hash', n, n) redis.call('ZADD', 'zset', n, n)
    redis.call('SADD', 'set', n) redis.call('XADD', 'stream', n .. '-1', 'n', n)
end"""
EDIT = """for n = 1, tonumber(ARGV[1]) do
    redis.call('LSET', 'list', n, ARGV[2]) redis.call('LPUSH', 'list', ARGV[2]) redis.call('HDEL', 'hash', n)
    redis.call('HSET', 'hash', ARGV[2] .. n, n) redis.call('ZINCRBY', 'zset', 700, n) redis.call('SREM', 'set', n)
    redis.call('XADD', 'stream', 'MAXLEN', 600, '*', 'n', ARGV[2])
end
if ARGV[2] == 'moved' then redis.call('RENAME', 'list', 'hash') redis.call('DEL', 'zset') end
if ARGV[2] ~= 'kept' then local s = string.rep('x', 2^24) return s .. s .. s .. s .. s end"""


@pytest.mark.parametrize("nodes, number", [(1, 8), (3, 8), (3, 9)])
def test_edits_before_and_after_an_ended_script_reach_the_copies(start_cluster, nodes, number):
    cluster = start_cluster(nodes, settings=durable() if number == 8 else {})
    asked = cluster.others(primary(cluster, number))[0] if nodes > 1 else cluster["n1"]
    ask(asked, ("EVAL", FILL, 0), number=number)
    with group(asked, number) as redis:
        for count, word in [(2, "ended"), (300, "ended"), (5, "moved")]:
            replies = redis.pipeline([("EVAL", EDIT, 0, *words) for words in [(1, "kept"), (count, word), (2, "kept")]])
            assert [isinstance(reply, Error) for reply in replies] == [False, True, False], replies
    expected = contents(asked, number)
    assert len(expected[b"list"]) == 609 and not {b"ended", b"moved"} & set(expected[b"list"])

    if number == 8:
        crash_and_restart(cluster)
    else:
        ask(asked, ("SET", "last", 1), ("DEL", "last"), number=number)
        primary(cluster, number).kill()
    ask(asked, number=number)
    assert contents(asked, number) == expected
