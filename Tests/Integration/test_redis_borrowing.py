"""Commands over keys in different partitions: the same answers on one loop, on four, and on three nodes."""
import pytest
from resp_client import OK, Error, RESPConnection
from servers import Redis
from waiting import wait_until

pytestmark = pytest.mark.clustered

SETUP = """
SADD s1 1 2 3 4; SADD s2 3 4 5; SADD s3 4 9; ZADD z1 1 a 2 b 3 c; ZADD z2 10 b 20 c 30 d; SET text v; RPUSH list a b
PFADD h1 a b c; PFADD h2 c d; PFADD h3 e; GEOADD places 13.36 38.11 palermo 15.08 37.5 catania
XADD x1 1-1 a 1; XADD x2 2-1 b 2; XGROUP CREATE x1 g 0; XGROUP CREATE x2 g 0
"""
CALLS = """
SINTER s1 s2 s3; SUNION s1 none s2; SDIFF s1 s2; SINTERCARD 2 s1 s2 LIMIT 1; SINTER s1 text; SUNION text s1
SINTERSTORE out s1 s2; SMEMBERS out; SUNIONSTORE out out s3 s3; SMEMBERS out; SDIFFSTORE out s3 s3; EXISTS out
ZUNION 2 z1 z2 WEIGHTS 2 1 WITHSCORES; ZINTER 2 z1 z2 AGGREGATE MAX WITHSCORES; ZDIFF 2 z1 z2; ZINTERCARD 2 z1 z2
ZUNIONSTORE out 2 z1 s1; ZRANGE out 0 -1 WITHSCORES; ZINTERSTORE out 2 z1 z2; ZDIFFSTORE out 2 z2 out; ZRANGE out 0 -1
ZRANGESTORE out z2 1 -1; ZRANGE out 0 -1; ZUNION 2 z1 z2 WEIGHTS 1; ZUNIONSTORE out 2 z1 list; ZCARD out
GEOSEARCHSTORE out places FROMLONLAT 15 37 BYRADIUS 100 km; ZRANGE out 0 -1
PFCOUNT h1 h2 none; EXPIRE h3 1000; PFMERGE h3 h1 h2; PFCOUNT h3; PERSIST h3; PFCOUNT h1 text
EXPIRE list 1000; RENAME list text; EXISTS list; LRANGE text 0 -1; PERSIST text; RENAME none text; RENAMENX none text
RENAMENX text s1; RENAMENX text fresh; COPY fresh s1; COPY fresh s1 REPLACE; LRANGE s1 0 -1; COPY none s1; COPY s1 s2 X
XREAD STREAMS x2 none x1 0 0 0; XREAD STREAMS x1 x2 $ 2-1; XREAD STREAMS x1 z1 0 0
XREADGROUP GROUP g c STREAMS x1 x2 > >; XREADGROUP GROUP g c STREAMS x1 x2 > 0; XREADGROUP GROUP h c STREAMS x1 x2 > >
"""


def commands(text: str) -> list[list[str]]:
    return [call.split() for line in text.strip().splitlines() for call in line.split(";")]


@pytest.fixture
def resp(node):
    with RESPConnection(node.resp_port, database=node.database) as connection:
        wait_until(lambda: connection.call("FLUSHALL") == OK, "all partitions are served", 60)
        yield connection


@pytest.mark.parametrize("database", [0, 20])
def test_answers_are_those_of_redis(resp, database):
    with Redis() as redis, RESPConnection(redis.resp_port) as oracle:
        for words in [["SELECT", database], *commands(SETUP), *commands(CALLS)]:
            ours, theirs = resp.call(*words), oracle.call(*words)
            if words[0] in ("SINTER", "SUNION", "SDIFF", "SMEMBERS") and isinstance(theirs, list):
                ours, theirs = sorted(ours), sorted(theirs)
            assert ours == theirs, words


def test_structures_that_are_trees_are_borrowed_and_renamed_whole(resp):
    assert resp.call("SADD", "evens", *range(0, 6_000, 2)) == 3_000
    assert resp.call("SADD", "thirds", *range(0, 6_000, 3)) == 2_000
    assert resp.pipeline([["SINTERSTORE", "sixths", "evens", "thirds"], ["RENAME", "sixths", "result"]]) == [1_000, OK]
    assert sorted(map(int, resp.call("SMEMBERS", "result"))) == list(range(0, 6_000, 6))


def test_a_cluster_refuses_to_copy_too_much_and_changes_nothing(node, resp):
    for number in range(90):
        assert resp.call("SADD", "big", b"%02d" % number * 50_000) == 1
    resp.call("SADD", "out", "kept")
    # The first key stays where it is, so its size does not count.
    assert resp.call("SINTERCARD", 2, "big", "out") == 0
    replies = [resp.call("SUNION", *[f"none:{number}" for number in range(1_026)]),
               resp.call("SINTERSTORE", "out", "out", "big"), resp.call("RENAME", "big", "new")]
    if not hasattr(node, "cluster"):
        assert replies == [[], 0, OK]
        return
    for reply in replies:
        assert isinstance(reply, Error) and reply.text.startswith(b"CROSSSLOT A command copies at most 1024 keys")
    assert resp.pipeline([["SMEMBERS", "out"], ["SCARD", "big"], ["EXISTS", "new"]]) == [[b"kept"], 90, 0]
