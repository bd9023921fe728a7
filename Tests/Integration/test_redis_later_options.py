"""Options that are newer than the Redis 7.0 of the differential tests."""
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis
from resp_client import OK, BrokenReply, NullArray, RESPConnection, encode
from waiting import wait_until

pytestmark = [pytest.mark.clustered, pytest.mark.filterwarnings("ignore:.*experimental")]


@pytest.fixture(params=[(1, 2), (0, 3)], ids=["cache", "durable"])
def db(node, request):
    with redis.Redis(port=node.resp_port, db=request.param[0], protocol=request.param[1]) as client:
        yield client


def refusal(db, *words) -> str:
    with pytest.raises(redis.ResponseError) as error:
        db.execute_command(*words)
    return str(error.value)


def test_a_rank_comes_with_its_score(db, key):
    db.zadd(key, {"a": 1.5, "b": 2})
    assert [rank(key, "a", withscore=True) for rank in (db.zrank, db.zrevrank)] == [[0, 1.5], [1, 1.5]]
    assert db.zrank(key, "c", withscore=True) is None
    assert "syntax" in refusal(db, "ZRANK", key, "a", "WITHSCORES")
    assert "number of arguments" in refusal(db, "ZRANK", key, "a", "WITHSCORE", "x")


@pytest.mark.parametrize("count", [3, 600])
def test_a_hash_is_scanned_without_its_values(db, key, count):
    fields = {b"f%d" % number: "value" for number in range(count)}
    db.hset(key, mapping=fields | {"other": 1})
    assert sorted(db.hscan_iter(key, match="f*", count=50, no_values=True)) == sorted(fields)
    db.zadd(key + "z", {"a": 1})
    assert "syntax" in refusal(db, "ZSCAN", key + "z", 0, "NOVALUES")


def test_scan_follows_each_key_with_its_type(db, key):
    db.set(key + "s", 1)
    db.rpush(key + "l", 1)
    cursor, found = None, []
    while cursor != 0:
        cursor, page = db.execute_command("SCAN", cursor or 0, "WITHTYPE", "MATCH", key + "?", "COUNT", 1_000)
        found += zip(page[::2], page[1::2], strict=True)
    assert sorted(found) == [(f"{key}l".encode(), b"list"), (f"{key}s".encode(), b"string")]


@pytest.mark.parametrize("value", [b"", b"7", b"x" * 100_000], ids=len)
def test_set_compares_first(db, key, value):
    assert [db.set(key, value, ifeq=value), db.set(key, value, ifne=value)] == [None, True]
    assert [db.set(key, "b", ifne=value), db.set(key, "b", ifeq="other", pxat=1, get=True)] == [None, value]
    assert db.set(key, "b", ifeq=value, ex=100) and db.get(key) == b"b" and db.ttl(key) > 0
    for words in (["NX", "IFEQ", "b"], ["IFNE", "a", "XX"], ["IFEQ"], ["IFEQ", "b", "IFNE", "a"]):
        assert "syntax" in refusal(db, "SET", key, "c", *words)
    assert "IFDEQ" in refusal(db, "SET", key, "c", "IFDEQ", "0")
    db.rpush(key + "l", 1)
    assert "WRONGTYPE" in refusal(db, "SET", key + "l", "c", "IFNE", "a")


def test_one_of_many_concurrent_swaps_wins(db, key):
    db.set(key, "free")
    with ThreadPoolExecutor(8) as pool:
        won = list(pool.map(lambda number: db.set(key, number, ifeq="free"), range(32)))
    assert [number for number, has_won in enumerate(won) if has_won] == [int(db.get(key))]


def test_delex_deletes_only_if_its_condition_holds(db, key):
    for wrong, right in [({"ifeq": "b"}, {"ifeq": "a"}), ({"ifne": "a"}, {"ifne": "b"})]:
        db.set(key, "a")
        assert [db.delex(key, **each) for each in (wrong, right, right)] == [0, 1, 0]
    db.rpush(key, 1)
    for words, error in [(["IFNE", "a"], "WRONGTYPE"), (["IFDNE", "0"], "IFDNE"), (["IF", "a"], "syntax"),
                         (["IFEQ"], "number of arguments")]:
        assert error in refusal(db, "DELEX", key, *words)
    assert db.delex(key) == 1


def test_hgetdel_returns_each_field_once(db, key):
    db.hset(key, mapping={"a": 1, "b": 2})
    for words in (["FIELDS", 2, "a"], ["FIELDS", 1, "a", "b"], ["FIELD", 1, "a"]):
        assert "FIELDS" in refusal(db, "HGETDEL", key, *words)
    assert db.hgetdel(key, "a", "c", "a") == [b"1", None, None]
    assert [db.hgetdel(key, "b"), db.hgetdel(key, "b"), db.exists(key)] == [[b"2"], [None], 0]


@pytest.mark.parametrize("database", [16, 0])
def test_xread_with_a_plus_returns_the_last_entry_or_waits_for_the_first(node, key, database):
    def entry(name: str, id: bytes) -> list:
        return [name.encode(), [[id, [b"field", b"value"]]]]

    empty = key + ":empty"
    with RESPConnection(node.resp_port) as db, RESPConnection(node.resp_port) as reader:
        assert db.call("SELECT", database) == reader.call("SELECT", database) == OK
        db.pipeline([*[("XADD", key, f"{number}-0", "field", "value") for number in (1, 2, 3)], ("XDEL", key, "3-0")])
        for options in [(), ("COUNT", 5), ("BLOCK", 0)]:
            assert db.call("XREAD", *options, "STREAMS", key, empty, "+", "+") == [entry(key, b"2-0")]
        assert db.call("XREAD", "STREAMS", empty, "+") == NullArray
        reader.send(encode("XREAD", "BLOCK", 0, "STREAMS", empty, "+"))
        wait_until(lambda: b"blocked_clients:0" not in db.call("INFO", "clients"), "the reader waits")
        db.call("XADD", empty, "7-0", "field", "value")
        assert reader.read() == [entry(empty, b"7-0")]


def test_client_kill_with_maxage_spares_younger_connections(node):
    with RESPConnection(node.resp_port) as db, RESPConnection(node.resp_port) as old:
        number = old.call("CLIENT", "ID")
        assert db.call("CLIENT", "KILL", "ID", number, "MAXAGE", 3_600) == 0
        assert [db.call("CLIENT", "KILL", "MAXAGE", age).code for age in (0, "x")] == ["ERR"] * 2
        wait_until(lambda: db.call("CLIENT", "KILL", "ID", number, "MAXAGE", 1), "it is a second old", 10, 0.1)
        with pytest.raises((BrokenReply, ConnectionError)):
            old.call("PING")


def test_scripts_have_a_clock_and_the_version(db):
    script = """local start = os.clock() while os.clock() < start + 0.01 do end
        return {redis.REDIS_VERSION, redis.REDIS_VERSION_NUM}"""
    assert db.eval(script, 0) == [db.info("server")["redis_version"].encode(), 0x070400]
