"""Streams and consumer groups beside Redis: on one loop, on four, and on three nodes."""
import time

import pytest
from resp_client import OK, Map, RESPConnection
from servers import Redis
from waiting import wait_until

pytestmark = [pytest.mark.clustered, pytest.mark.grouped]

TOP = 2**64 - 1
ENTRIES = f"""
XADD s NOMKSTREAM 1-1 a 1; EXISTS s; XADD s 0-0 a 1; XADD s 0-* a 1; XADD s 5 a 1 b 2; XADD s 5-* a 2; XADD s 5-1 a 3
XADD s 4-* a 1; XADD s 7-x a 1; XADD s 7 a 1 b; XADD s 9-{TOP} a 1; XADD s 12-3 a 1; TYPE s; XLEN s
XRANGE s - +; XRANGE s 5 5; XRANGE s (5-0 (12-3; XREVRANGE s + - COUNT 2; XRANGE s - + COUNT 0; XRANGE s + -
XRANGE s (- +; XRANGE s - (0-0; XRANGE none - +; XREAD COUNT 2 STREAMS s 5; XREAD STREAMS s $; XREAD STREAMS s >
XDEL s 5-1 5-1 6; XDEL s 5 x; XINFO STREAM s; XTRIM s MINID 5; XTRIM s MAXLEN = 2; XTRIM s MAXLEN 1 LIMIT 1
XADD s MAXLEN 0 13-0 a 1; EXISTS s; XINFO STREAM s; XSETID s 1; XSETID s 20 ENTRIESADDED 50 MAXDELETEDID 19
XADD s 20 a 1; XADD s MINID ~ 1 LIMIT 5 {TOP}-{TOP} a 1; XADD s * a 1; XSETID s 30; XSETID none 1; XINFO STREAM none
SET text v; XADD text * a 1; XLEN text; XREAD STREAMS text 0; GET s
"""
GROUPS = """
XGROUP CREATE s g $; XGROUP CREATE s g $ MKSTREAM; XGROUP CREATE s g 0; XADD s 1 a 1; XADD s 2 a 2; XADD s 3 a 3
XADD s 4 a 4; XGROUP CREATE s early 2 ENTRIESREAD 2; XINFO GROUPS s; XREADGROUP GROUP g bob COUNT 2 STREAMS s >
XREADGROUP GROUP g alice COUNT 1 STREAMS s >; XREADGROUP GROUP g carol NOACK STREAMS s >; XPENDING s g
XREADGROUP GROUP g dave STREAMS s >; XINFO CONSUMERS s g; XREADGROUP GROUP none bob STREAMS s >
XREADGROUP GROUP g bob STREAMS s $; XDEL s 2; XREADGROUP GROUP g bob STREAMS s 0; XPENDING s g - + 10
XPENDING s g (1 + 10 bob; XPENDING s g IDLE 100000 - + 10; XINFO GROUPS s; XCLAIM s g alice 100000 1
XCLAIM s g alice 0 1 4 RETRYCOUNT 7; XCLAIM s g erin 0 4 9 FORCE JUSTID LASTID 6; XCLAIM s g erin 0 1 X
XINFO STREAM s FULL; XAUTOCLAIM s g bob 0 0 COUNT 2; XAUTOCLAIM s g bob 0 3 JUSTID; XAUTOCLAIM s g bob 0 0 COUNT 0
XACK s g 1 1 8; XACK s none 1; XPENDING s g - + 10; XGROUP SETID s g 0; XREADGROUP GROUP g alice COUNT 2 STREAMS s >
XGROUP CREATECONSUMER s g bob; XGROUP CREATECONSUMER s g frank; XINFO STREAM s FULL COUNT 1
XGROUP DELCONSUMER s g alice; XPENDING s g; XGROUP DESTROY s g; XGROUP DESTROY s g; XPENDING s g
XINFO CONSUMERS s g; XINFO STREAM s
"""
# Times, and the fields about Redis' own data structure.
INCOMPARABLE = (b"idle", b"radix-tree-keys", b"radix-tree-nodes")


@pytest.fixture
def resp(node):
    with RESPConnection(node.resp_port, database=node.database) as connection:
        wait_until(lambda: connection.call("FLUSHALL") == OK, "all partitions are served", 60)
        yield connection


def comparable(reply, command: str):
    """The reply with None in place of the values that may differ."""
    if isinstance(reply, Map):
        return Map(comparable(list(pair), command) for pair in reply)
    if not isinstance(reply, list):
        return None if isinstance(reply, int) and reply > 10**12 else reply
    if command == "XPENDING" and len(reply) == 4 and isinstance(reply[3], int):
        return [reply[0], reply[1], None, reply[3]]
    return [None if name in INCOMPARABLE else comparable(item, command) for name, item in zip([None, *reply], reply)]


@pytest.mark.parametrize("script", [ENTRIES, GROUPS], ids=["entries", "groups"])
@pytest.mark.parametrize("protocol", [2, 3])
def test_answers_are_those_of_redis(node, resp, script, protocol):
    with Redis() as redis, RESPConnection(redis.resp_port) as oracle:
        for connection in (resp, oracle):
            assert connection.pipeline([["HELLO", protocol], ["SELECT", node.database]])[1] == OK
        for words in [call.split() for line in script.strip().splitlines() for call in line.split(";")]:
            assert comparable(resp.call(*words), words[0]) == comparable(oracle.call(*words), words[0]), words


def test_automatic_ids_follow_the_clock_and_rise(resp):
    before = time.time() * 1_000
    ids = [tuple(map(int, text.split(b"-"))) for text in resp.pipeline([["XADD", "s", "*", "a", 1]] * 200)]
    assert ids == sorted(set(ids))
    assert before - 1_000 < ids[0][0] <= time.time() * 1_000 + 1


def test_approximate_trimming_removes_whole_batches(resp):
    resp.pipeline(["XADD", "s", "MAXLEN", "~", 300, f"{number}-1", "a", 1] for number in range(1, 651))
    assert resp.call("XLEN", "s") == 350
    assert resp.call("XTRIM", "s", "MINID", "~", 600, "LIMIT", 150) == 100
    assert resp.call("XRANGE", "s", "-", "+", "COUNT", 1) == [[b"401-1", [b"a", b"1"]]]


@pytest.mark.parametrize("kept", [0, 3, 8, 10])
def test_the_lag_of_a_group_leaves_out_trimmed_entries(resp, kept):
    """As in Redis 8. Redis 7.0 counts them for ever."""
    def progress_after(*command) -> list:
        resp.call(*command)
        return resp.call("XINFO", "GROUPS", "s")[0][-3::2]

    read = ["XREADGROUP", "GROUP", "g", "c", "COUNT"]
    resp.pipeline([*(["XADD", "s", number, "a", 1] for number in range(1, 11)), ["XGROUP", "CREATE", "s", "g", 0]])
    assert progress_after(*read, 2, "STREAMS", "s", ">") == [2, 8]
    unread = min(kept, 8)
    assert progress_after("XTRIM", "s", "MAXLEN", kept) == [2, unread]
    assert progress_after("XADD", "s", 11, "a", 1) == [2, unread + 1]
    assert progress_after(*read, 1, "STREAMS", "s", ">") == [11 - unread, unread]
    assert progress_after(*read, 99, "STREAMS", "s", ">") == [11, 0]


def test_a_group_works_through_a_long_stream(resp):
    ids = resp.pipeline(["XADD", "s", f"{number}-1", "body", "x" * 50] for number in range(1, 1_501))
    assert resp.call("XGROUP", "CREATE", "s", "g", 0) == OK
    taken = [resp.call("XREADGROUP", "GROUP", "g", f"c{turn % 3}", "COUNT", 100, "STREAMS", "s", ">")[0][1]
             for turn in range(15)]
    assert [entry[0] for batch in taken for entry in batch] == ids
    assert resp.call("XACK", "s", "g", *ids[:1_000]) == 1_000
    assert resp.call("XAUTOCLAIM", "s", "g", "heir", 0, 0, "COUNT", 400, "JUSTID") == [ids[1_400], ids[1_000:1_400], []]
    assert resp.call("XPENDING", "s", "g") == [500, ids[1_000], ids[-1], [[b"c2", b"100"], [b"heir", b"400"]]]


def test_idle_times_count_from_the_last_delivery(resp):
    resp.pipeline([["XADD", "s", 1, "a", 1], ["XGROUP", "CREATE", "s", "g", 0],
                   ["XCLAIM", "s", "g", "first", 0, 1, "FORCE", "IDLE", 60_000]])
    assert 60_000 <= resp.call("XPENDING", "s", "g", "IDLE", 60_000, "-", "+", 1)[0][2] < 70_000
    assert resp.call("XCLAIM", "s", "g", "second", 70_000, 1, "JUSTID") == []
    assert resp.call("XCLAIM", "s", "g", "second", 60_000, 1, "JUSTID") == [b"1-0"]
    assert resp.call("XPENDING", "s", "g", "IDLE", 10_000, "-", "+", 1) == []
