"""Lists, hashes, sets, sorted sets, geo, HyperLogLog and SORT: all that test_differential.py cannot compare."""
import random
from collections import Counter
from contextlib import suppress

import pytest
import tokens
from resp_client import OK, BrokenReply, Double, Error, RESPConnection
from servers import Redis
from upstash import run
from upstash_database import DatabaseConnection
from waiting import wait_until

pytestmark = [pytest.mark.clustered, pytest.mark.grouped]

# By type: how a member is added and removed, how many there are, and the words of one member in a scan.
TYPES = {
    "hash": (lambda name: ["HSET", "k", name, "value"], "HDEL", "HLEN", "HSCAN", 2),
    "set": (lambda name: ["SADD", "k", name], "SREM", "SCARD", "SSCAN", 1),
    "zset": (lambda name: ["ZADD", "k", int(name[1:]) // 3 * 0.1, name], "ZREM", "ZCARD", "ZSCAN", 2),
}


@pytest.fixture
def db(node):
    """The node's database, empty."""
    with RESPConnection(node.resp_port, database=node.database) as connection:
        wait_until(lambda: connection.call("FLUSHDB") == OK, "the database is served", 60)
        wait_until(lambda: connection.call("RPUSH", "ready", "x") == 1, "structures are served", 60)
        assert connection.call("DEL", "ready") == 1
        yield connection


def names(count: int) -> list[bytes]:
    return [b"m%d" % number for number in range(count)]


def test_a_small_hash_keeps_the_order_of_its_fields(db):
    fields = random.sample(names(128), 128)
    assert db.call("HSET", "k", *(word for field in fields for word in (field, "v" * 100))) == 128
    assert db.call("HSET", "k", fields[5], "new") == 0
    assert db.call("HKEYS", "k") == fields


def test_a_small_set_of_integers_is_sorted(db):
    numbers = [0, -1, 255, 256, -256, -257, 2**63 - 1, -2**63, *random.sample(range(300, 10**12), 504)]
    assert db.call("SADD", "k", *numbers) == 512
    assert db.call("SMEMBERS", "k") == [b"%d" % number for number in sorted(numbers)]
    assert db.pipeline([["OBJECT", "ENCODING", "k"], ["SADD", "k", 1], ["OBJECT", "ENCODING", "k"]]) == [
        b"intset", 1, b"hashtable"]
    assert db.call("SMISMEMBER", "k", *numbers, 1, 2) == [1] * 513 + [0]


@pytest.mark.parametrize("kind", TYPES)
def test_a_scan_that_deletes_skips_nothing(db, kind):
    add, remove, count, scan, width = TYPES[kind]
    assert set(db.pipeline(add(name) for name in names(1_000))) == {1}
    assert db.call("SCAN", 0, "TYPE", kind, "COUNT", 10_000)[1] == [b"k"]
    cursor, calls = 0, 0
    while cursor != b"0":
        cursor, found = db.call(scan, "k", cursor, "COUNT", 50)
        # Clients in JavaScript and Lua keep cursors in doubles.
        assert int(cursor) < 2**53
        assert 0 < len(found) <= 53 * width
        assert db.call(remove, "k", *found[::width]) == len(found) // width
        calls += 1
    assert calls >= 19
    assert db.pipeline([[count, "k"], ["EXISTS", "k"]]) == [0, 0]


@pytest.mark.parametrize("kind, command", [("hash", "HRANDFIELD"), ("set", "SRANDMEMBER"), ("zset", "ZRANDMEMBER")])
def test_random_members_are_distinct_or_repeat_evenly(db, kind, command):
    db.pipeline(TYPES[kind][0](name) for name in names(200))
    for count in (1, 100, 199, 200):
        drawn = db.call(command, "k", count)
        assert len(set(drawn)) == len(drawn) == count and set(drawn) <= set(names(200))
    times = Counter(db.call(command, "k", -20_000))
    assert set(times) == set(names(200)) and 35 < min(times.values()) and max(times.values()) < 180
    assert db.call(command, "k", -2**20 - 1) == Error(b"ERR value is out of range")


def test_a_reply_past_the_limit_is_refused(node, db):
    assert db.call("SADD", "k", "x" * 500_000) == 1

    def refusal():
        """On a busy machine the primary may take longer to reach the limit than another node waits for it. That
        node then reports an outage, or closes the connection if it was frozen itself."""
        with suppress(BrokenReply), RESPConnection(node.resp_port) as connection:
            text = connection.pipeline([["SELECT", node.database], ["SRANDMEMBER", "k", -1_000]])[1].text
            return not text.startswith((b"CLUSTERDOWN", b"LOADING")) and text

    assert wait_until(refusal, "the primary answers", 60).startswith(b"ERR the strings of a reply have at most")


def test_replies_name_keys_without_their_database(db):
    db.pipeline([["RPUSH", "list", "a", "b"], ["ZADD", "zset", 1.5, "a"]])
    assert db.call("LMPOP", 2, "none", "list", "RIGHT") == [b"list", [b"b"]]
    assert db.call("ZMPOP", 2, "none", "zset", "MIN") == [b"zset", [[b"a", b"1.5"]]]


def test_pairs_are_nested_in_resp3_only(db, node, key):
    with RESPConnection(node.resp_port, protocol=3, database=node.database) as connection:
        wait_until(lambda: connection.call("ZADD", key, 0.1, "a", 2, "b") == 2, "structures are served", 60)
        assert connection.call("ZRANGE", key, 0, -1, "WITHSCORES") == [[b"a", Double(b"0.1")], [b"b", Double(b"2")]]
        assert connection.call("EVAL", "return redis.call('ZRANGE', KEYS[1], 0, 0, 'WITHSCORES')", 1, key) == [
            b"a", b"0.1"]
    with DatabaseConnection(node) as client:
        assert run(client, "ZRANGE", key, 0, -1, "WITHSCORES") == ["a", "0.1", "b", "2"]


def test_sort_reads_patterns_in_its_own_database(node, db):
    if hasattr(node, "cluster"):
        # A cluster's cache refuses patterns.
        assert db.pipeline([["SELECT", 0], ["FLUSHDB"]]) == [OK, OK]
    db.pipeline([["RPUSH", "ids", 1, 2, 3], ["MSET", "w1", 30, "w2", 10, "w3", 20], ["HSET", "user:2", "name", "b"]])
    assert db.call("SORT", "ids", "BY", "w*", "GET", "#", "GET", "user:*->name") == [b"2", b"b", b"3", None, b"1", None]
    assert db.call("SORT", "ids", "BY", "w*", "DESC", "STORE", "sorted") == 3
    assert db.call("LRANGE", "sorted", 0, -1) == [b"1", b"3", b"2"]


@pytest.mark.parametrize("loops", [1, 4])
def test_sort_does_not_reach_into_another_database(start_node, loops):
    with RESPConnection(start_node(loops=loops).resp_port) as connection:
        stored_in_database_1 = bytes.fromhex("f9c19df5c0b7fb01") + b"a"
        connection.pipeline([["SELECT", 16], ["SET", "a", "one"], ["SELECT", 0], ["SET", "a", "zero"]])
        assert connection.call("RPUSH", "k", "a", stored_in_database_1) == 2
        assert connection.call("SORT_RO", "k", "BY", "nosort", "GET", "*") == [b"zero", None]


def test_a_cluster_names_the_way_out_for_patterns_of_sort(start_cluster):
    with RESPConnection(start_cluster().nodes[0].resp_port, database=16) as connection:
        wait_until(lambda: connection.call("RPUSH", "k", 2, 1) == 2, "structures are served", 60)
        assert connection.call("SORT", "k", "GET", "#") == [b"1", b"2"]
        refusal = connection.call("SORT", "k", "BY", "w*")
        assert refusal.text.startswith(b"ERR in a cluster, patterns of SORT") and b"use database 0" in refusal.text


def test_a_token_for_some_keys_is_held_to_them(start_node, tmp_path):
    entry = tokens.entry("app", ["read", "write", "scripts"], keys=["app:*"])
    with RESPConnection(start_node(tokens=tokens.write(tmp_path / "tokens.json", [entry])).resp_port) as connection:
        assert connection.call("AUTH", tokens.text("app")) == OK
        assert connection.call("RPUSH", "app:k", 1) == 1
        assert connection.call("SORT", "app:k", "GET", "#", "STORE", "app:sorted") == 1
        for call in ["SORT app:k GET other*", "SORT_RO app:k BY app:*", "SORT app:k STORE app:a STORE other",
                     "ZUNIONSTORE other 1 app:z", "ZUNIONSTORE app:z 2 app:z other", "LMPOP 2 app:k other LEFT",
                     "GEORADIUS app:g 1 1 1 km STORE app:z STOREDIST other", "SINTERCARD 1 other"]:
            assert connection.call(*call.split()).code == "NOPERM", call
        script = "return redis.pcall('SORT', KEYS[1], 'GET', 'other*')"
        assert connection.call("EVAL", script, 1, "app:k").code == "NOPERM"


def test_a_move_without_room_loses_nothing(start_node):
    with RESPConnection(start_node(memory="16MiB").resp_port, database=8) as connection:
        item = b"x" * 200_000
        assert connection.pipeline([["RPUSH", "{a}list", item], ["SADD", "{a}set", item]]) == [1, 1]
        for size in (100_000, 1_000):
            refusal = next(reply for _ in range(2_000)
                           if isinstance(reply := connection.call("RPUSH", "filler", b"y" * size), Error))
            assert refusal.code == "OOM"
        # Workers drain a full queue with LMOVE, so it needs no room.
        assert connection.call("LMOVE", "{a}list", "{a}moved", "LEFT", "LEFT") == item
        assert connection.call("SMOVE", "{a}set", "{a}to", item) == 1
        assert connection.call("RENAME", "{a}to", "{a}renamed") == OK
        assert connection.pipeline([["LPOP", "{a}moved"], ["SPOP", "{a}renamed"]]) == [item, item]
        assert connection.call("EXISTS", "{a}list", "{a}set", "{a}to") == 0


@pytest.mark.parametrize("count", [0, 3, 1_000, 5_000])
def test_a_hyperloglog_can_be_copied_to_redis_and_back(db, count):
    with Redis() as server, RESPConnection(server.resp_port) as redis:
        for connection in (db, redis):
            assert connection.call("PFADD", "own", *names(count)) == 1
        ours, theirs = db.call("GET", "own"), redis.call("GET", "own")
        assert ours[:5] == theirs[:5] == (b"HYLL\x01" if count <= 1_000 else b"HYLL\x00")
        assert db.call("SET", "copy", theirs) == redis.call("SET", "copy", ours) == OK
        assert db.call("PFCOUNT", "copy") == redis.call("PFCOUNT", "copy") == redis.call("PFCOUNT", "own")
        assert db.call("PFADD", "copy", *names(count)) == redis.call("PFADD", "copy", *names(count)) == 0


def test_a_damaged_hyperloglog_is_refused(db):
    for registers in (b"", b"\x7f", b"\x7f\xff\x80", b"\x7f\xfe\x83", b"\x7f\xff" * 9):
        assert db.call("SET", "k", b"HYLL\x01" + bytes(11) + registers) == OK
        assert db.call("PFCOUNT", "k").code == db.call("PFADD", "k", "a").code == "INVALIDOBJ"


def test_a_search_finds_what_is_near_at_the_edges_of_the_map(db):
    generator = random.Random(33)
    points = [(180, 0), (-180, 0), (0, 85.05112878), (0, -85.05112878)]
    points += [(generator.uniform(-180, 180), generator.choice([-1, 1]) * generator.uniform(0, 9.2)**2)
               for _ in range(150)]
    points += [(generator.uniform(-180, 180), generator.uniform(80, 85)) for _ in range(50)]
    members = names(len(points))
    db.call("GEOADD", "k", *(word for point, name in zip(points, members) for word in (*point, name)))
    for centre in members[:5] + members[-2:]:
        distances = db.pipeline(["GEODIST", "k", centre, name, "km"] for name in members)
        for radius in (1, 900, 4_000, 30_000):
            near = {name for name, distance in zip(members, distances) if float(distance) <= radius}
            found = db.call("GEOSEARCH", "k", "FROMMEMBER", centre, "BYRADIUS", radius, "km")
            assert sorted(found) == sorted(near)
