"""Databases 0 to 22: on one loop, on four, and on three nodes."""
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from urllib.parse import quote

import pytest
from resp_client import OK, Error, NullArray, RESPConnection, encode
from upstash import command, error, run
from waiting import wait_until

pytestmark = pytest.mark.grouped

PAIRS = [(0, 16), (16, 17), (16, 8), (8, 0), (9, 15), (1, 16), (7, 2)]
# How database 16 stores the name "a".
RESERVED = bytes.fromhex("f9c19df5c0b7fb01") + b"a"
VALUE = b"x" * 8_000


@pytest.fixture
def select():
    """Opens connections to a database, closed when the test ends."""
    with ExitStack() as stack:

        def connect(server, number: int) -> RESPConnection:
            connection = stack.enter_context(RESPConnection(server.resp_port))
            assert connection.call("SELECT", number) == OK
            return connection

        yield connect


@pytest.fixture
def db(node, select):
    """A connection to each database. All of them are empty."""
    connections = [select(node, number) for number in range(23)]
    wait_until(lambda: connections[0].call("FLUSHALL") == OK, "all partitions are served", 60)
    return connections


def fill(connection: RESPConnection, numbers: range, value) -> list[bytes]:
    names = [b"key:%d" % number for number in numbers]
    assert set(connection.pipeline(["SET", name, value] for name in names)) == {OK}
    return sorted(names)


def scan(connection: RESPConnection, *options) -> list[bytes]:
    cursor, names = connection.call("SCAN", 0, *options)
    while cursor != b"0":
        cursor, more = connection.call("SCAN", cursor, *options)
        names += more
    return sorted(names)


@pytest.mark.parametrize("name", [b"a", b"", b"\xf9\x01", b"k" * 32_768], ids=["short", "empty", "binary", "longest"])
def test_each_database_has_its_own_keys(db, name):
    for number, connection in enumerate(db):
        assert connection.call("SET", name, number, "NX") == OK
    for number, connection in enumerate(db):
        assert connection.call("MGET", name, "other") == [b"%d" % number, None]


@pytest.mark.parametrize("flushed, kept", PAIRS)
def test_commands_on_all_keys_stay_in_their_database(db, flushed, kept):
    names = {flushed: fill(db[flushed], range(30), "a"), kept: fill(db[kept], range(20, 60), "b")}
    for number, expected in names.items():
        assert db[number].call("DBSIZE") == len(expected)
        assert sorted(db[number].call("KEYS", "key:*")) == scan(db[number]) == expected
        assert db[number].call("RANDOMKEY") in expected
    assert db[flushed].call("FLUSHDB") == OK
    assert db[flushed].pipeline([["DBSIZE"], ["RANDOMKEY"], ["GET", "key:25"], ["INCR", "key:1"]]) == [0, None, None, 1]
    assert db[kept].call("MGET", *names[kept]) == [b"b"] * 40
    assert db[flushed].call("FLUSHALL") == OK
    assert db[kept].call("DBSIZE") == 0


@pytest.mark.parametrize("here, there", PAIRS)
def test_move_and_copy_take_the_time_to_live_along(db, here, there):
    source, target = db[here], db[there]
    assert source.call("MOVE", "a", there) == 0
    source.call("SET", "a", VALUE * 10, "EXAT", 4102444800)
    assert source.call("MOVE", "a", here) == Error(b"ERR source and destination objects are the same")
    assert source.call("MOVE", "a", 23) == Error(b"ERR DB index is out of range")
    assert source.pipeline([["COPY", "a", "b", "DB", there], ["MOVE", "a", there], ["EXISTS", "a", "b"]]) == [1, 1, 0]
    for name in "ab":
        assert target.pipeline([["GET", name], ["EXPIRETIME", name]]) == [VALUE * 10, 4102444800]
    source.call("SET", "a", "new")
    assert source.pipeline([["MOVE", "a", there], ["COPY", "a", "a", "DB", there]]) == [0, 0]
    assert source.call("COPY", "a", "a", "DB", there, "REPLACE") == 1
    assert target.pipeline([["GET", "a"], ["TTL", "a"]]) == [b"new", -1]


def test_only_one_of_several_moves_gets_the_key(node, db, select):
    names = fill(db[17], range(30), "a")
    movers = {number: select(node, 17) for number in (0, 16, 8, 9)}
    with ThreadPoolExecutor() as pool:
        moved = list(pool.map(lambda to: movers[to].pipeline(["MOVE", name, to] for name in names), movers))
    assert [sum(replies) for replies in zip(*moved, strict=True)] == [1] * 30
    assert [db[number].pipeline(["EXISTS", name] for name in names) for number in movers] == moved


@pytest.mark.parametrize("write", ["SET", "RPUSH"])
def test_renames_that_lose_a_race_leave_no_copy(node, db, select, write):
    movers = [select(node, 16) for _ in range(3)]
    for number in range(60):
        source, targets = f"source:{number}", [f"target:{number}:{place}" for place in range(3)]
        db[16].call(write, source, "a")
        for mover, target in zip(movers, targets, strict=True):
            mover.send(encode("RENAME", source, target))
        replies = [mover.read() for mover in movers]
        assert sorted(replies, key=lambda reply: reply != OK) == [OK] + [Error(b"ERR no such key")] * 2
        assert db[16].pipeline(["EXISTS", name] for name in targets) == [int(reply == OK) for reply in replies]


@pytest.mark.parametrize("first, second", PAIRS)
def test_swapdb_swaps_for_every_connection(db, first, second):
    ones, twos = fill(db[first], range(30), 1), fill(db[second], range(20, 60), 2)
    assert db[3].call("SWAPDB", first, second) == OK
    for number, names, value in [(first, twos, b"2"), (second, ones, b"1")]:
        assert db[number].pipeline([["DBSIZE"], ["MGET", *names]]) == [len(names), [value] * len(names)]


@pytest.mark.alone("several nodes refuse a transaction across databases")
def test_select_in_a_transaction_counts_once_it_is_executed(db):
    calls = [["SET", "a", 0], ["SELECT", 16], ["SET", "a", 1], ["MOVE", "a", 8], ["DBSIZE"], ["SELECT", 8], ["DBSIZE"]]
    db[0].pipeline([["MULTI"], *calls, ["DISCARD"]])
    assert b" db=0 " in db[0].call("CLIENT", "INFO")
    assert db[0].pipeline([["MULTI"], *calls, ["EXEC"]])[-1] == [OK, OK, OK, 1, 0, OK, 1]
    assert b" db=8 " in db[0].call("CLIENT", "INFO")
    assert db[0].pipeline([["GET", "a"], ["RESET"], ["GET", "a"]])[::2] == [b"1", b"0"]


def test_a_group_needs_no_hash_tags_and_watch_stays_in_it(node, db, select):
    transaction = [["MULTI"], ["MSETNX", "a", 1, "b", 2], ["RENAME", "a", "c"], ["EXEC"]]
    for writer, outcome in [(db[9], [1, OK]), (select(node, 8), NullArray)]:
        assert db[8].call("WATCH", "a", "b") == OK
        writer.call("SET", "a", "changed")
        assert db[8].pipeline(transaction)[-1] == outcome


def test_upstash_sees_only_database_0_and_http_only_its_own_keys(db, client):
    db[16].call("SET", "a", "hidden")
    db[0].call("SET", "b", "shown")
    assert client.request("PUT", "/v1/cache/c", None, b"own").status == 201
    assert [client.request("GET", f"/v1/cache/{name}").status for name in "ab"] == [404, 404]
    assert run(client, "KEYS", "*") == ["b"]
    assert client.request("GET", "/v1/cache").body.count(b'"size"') == 1
    assert "out of range" in error(command(client, "COPY", "b", "a", "DB", 1, "REPLACE"))
    assert client.request("GET", f"/v1/cache/{quote(RESERVED)}").status == 400
    assert client.request("GET", f"/get/{quote(RESERVED)}").status == 400
    for query in ("prefix=a", "prefix=%F9", "all=true"):
        assert client.request("DELETE", f"/v1/cache?{query}").status == 200
    assert client.request("GET", "/v1/cache/c").status == 404
    assert (db[0].call("GET", "b"), db[16].call("GET", "a")) == (b"shown", b"hidden")


def test_no_name_reaches_into_another_database(db):
    script = "return redis.call('GET', ARGV[1])"
    for call in (["GET", RESERVED], ["DEL", "x", RESERVED], ["WATCH", RESERVED], ["EVAL", script, 0, RESERVED]):
        for number in (0, 16, 8):
            assert b"reserved" in db[number].call(*call).text
    assert b"unknown command" in db[0].call("transfer-read", "a").text


@pytest.mark.alone("INFO counts the keys of one node")
def test_info_and_monitor_name_the_database(db):
    assert db[2].call("MONITOR") == OK
    db[9].pipeline([["SET", "a", 1], ["SET", "b", 1, "EX", 900], ["EXPIRE", "a", 900], ["PERSIST", "b"]])
    line = db[2].read().text
    assert b" [9 " in line and line.endswith(b'"SET" "a" "1"')
    assert db[16].call("INFO", "keyspace").startswith(b"# Keyspace\r\ndb9:keys=2,expires=1,")
    assert [b"policy:noeviction" in db[number].call("INFO", "memory") for number in (7, 22, 8)] == [True, False, True]


@pytest.mark.parametrize("loops", [1, 4])
def test_a_group_pushes_other_keys_out_and_is_never_evicted(start_node, select, loops):
    node = start_node(loops=loops, memory="32MiB")
    cache, group = select(node, 16), select(node, 8)
    flood = [["SET", f"key:{number}", VALUE] for number in range(5_000)]
    cache.pipeline(flood)
    # Other loops make room in the background.
    for number in range(2_700):
        wait_until(lambda number=number: group.call("SET", f"kept:{number}", VALUE) == OK, "room for the group")
    cache.pipeline(flood)
    assert group.call("DBSIZE") == 2_700 and cache.call("DBSIZE") < 1_500
    assert cache.call("FLUSHDB") == OK
    assert group.pipeline(flood[:600])[-1].code == "OOM"
    kept = group.call("DBSIZE")
    assert kept * len(VALUE) <= 24 << 20
    # What a full group refuses stays where it was.
    names = fill(cache, range(9_000, 9_008), VALUE * 2)
    assert {cache.call("MOVE", name, 9).code for name in names} == {"OOM"}
    assert group.call("MSET", "a", VALUE, "b", VALUE).code == "OOM"
    assert group.call("DEL", *(f"kept:{number}" for number in range(6))) == 6
    assert cache.call("SWAPDB", 16, 9).code == "OOM"
    assert (cache.call("EXISTS", *names), select(node, 9).call("DBSIZE"), group.call("DBSIZE")) == (8, 0, kept - 6)


def test_databases_come_back_from_a_snapshot(start_cluster, select):
    node = start_cluster(1, settings={"loops": 2, "cache": {"memory": "32MiB"}})["n1"]
    for number in (0, 16, 17, 18, 8):
        names = fill(select(node, number), range(20), number)
    assert select(node, 17).pipeline([["MULTI"], ["FLUSHDB"], ["SWAPDB", 16, 8], ["EXEC"]])[-1] == [OK, OK]
    assert node.stop() == 0
    node.start()
    for number, value in {0: b"0", 16: b"8", 17: None, 18: b"18", 8: b"16"}.items():
        assert select(node, number).call("MGET", *names) == [value] * 20


def test_a_node_that_missed_a_flush_brings_nothing_back(start_cluster, select):
    cluster = start_cluster(3)
    cluster.wait_until_copied()
    present, absent = cluster["n1"], cluster["n3"]
    db = {number: select(present, number) for number in (0, 16, 17, 8, 9)}
    for connection in db.values():
        names = fill(connection, range(50), "a")
    absent.pause()
    cluster.wait_until_seen(absent.id, "unreachable", cluster.others(absent), 60)
    wait_until(lambda: db[16].call("FLUSHDB") == db[8].call("FLUSHDB") == OK, "the others have taken over", 60)
    absent.resume()
    cluster.wait_until_well(60)
    cluster.wait_until_copied()
    for number, count in {0: 50, 16: 0, 17: 50, 8: 0, 9: 50}.items():
        assert select(absent, number).call("EXISTS", *names) == count
    returned = select(absent, 0)
    wait_until(lambda: b"db16:" not in returned.call("INFO", "keyspace"), "the old copies are gone", 60)
