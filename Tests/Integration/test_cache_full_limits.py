"""Full memory: commands that hand data over, replies that are owed, and eviction among unequal nodes."""
import contextlib
import time

import pytest
from channels import Listener, grant
from full_memory import MEMORY, MIB, Front, script_call, small_cluster
from receiver import send
from resp_client import RESPConnection, encode
from waiting import wait_until


@pytest.fixture
def alone():
    with small_cluster(1) as cluster:
        yield cluster["n1"]


def test_workers_read_and_claim_in_a_full_database(alone):
    db = Front(alone, 8)
    assert db("XGROUP", "CREATE", "orders", "workers", "$", "MKSTREAM") == "OK"
    ids = db.pipeline([("XADD", "orders", "*", "n", number) for number in range(1_000)])
    db.fill_kept()
    read = []
    while found := db("XREADGROUP", "GROUP", "workers", "ann", "STREAMS", "orders", ">"):
        read += [entry[0] for entry in found[0][1]]
    assert read == ids
    assert db("XCLAIM", "orders", "workers", "bob", 0, *ids, "JUSTID") == ids
    assert db("XCLAIM", "orders", "workers", "b" * 1_000, 0, *ids, "JUSTID") == "OOM"
    cursor, claimed, _ = db("XAUTOCLAIM", "orders", "workers", "cat", 0, 0, "COUNT", 1_000, "JUSTID")
    assert claimed and [*claimed, cursor] == ids[:len(claimed) + 1]


def test_moves_between_loops_need_no_room(alone):
    cache = Front(alone)
    assert cache.pipeline([("RPUSH", "l", *"abcdefghij"), ("SADD", "s", *"abcdefghij")]) == [10, 10]
    assert cache("CONFIG", "SET", "maxmemory-policy", "noeviction") == "OK"
    cache.fill_kept("k")
    cache.fill_cache(700)
    for length, item in enumerate("abcdefghij", 1):
        moves = [("LMOVE", "l", f"l{item}", "LEFT", "LEFT"), ("SMOVE", "s", f"s{item}", item),
                 ("RENAME", "k" * length, "k" * (length + 1))]
        assert cache.pipeline(moves) == [item, 1, "OK"]


def test_a_refused_transaction_publishes_nothing(alone):
    db = Front(alone, 8)
    db.fill_kept()
    assert db.transaction([("RPUSH", "orders", "o" * 5_000), ("PUBLISH", "orders", "new")]) == ["OOM", "OOM"]


def test_allow_oom_stops_at_the_ceiling_and_revokes_grants(alone):
    given = grant(alone, "news")
    db = Front(alone, 8)
    db.fill_kept()
    assert send(alone, "POST", "/v1/channels/news/revoke").status == 200
    with contextlib.closing(Listener(alone, given)) as listener:
        assert listener.opening == 401
    push = [("RPUSH", "more", "m" * 10_000)]
    assert db.script(push) == "OOM"
    assert any(db.script(push, "#!lua flags=allow-oom\n") == "OOM" for _ in range(1_000))
    assert 1.05 < db.figure("used_memory") / MEMORY < 1.11


def test_past_the_share_refused_work_leaves_no_trace(alone):
    cache, db = Front(alone), Front(alone, 8)
    assert cache.pipeline([("RPUSH", "{a}list", 1), ("EXPIRE", "{a}list", 600)]) == [1, 1]
    db.fill_kept("queue")
    count, push = ("INCR", "{a}n"), ("RPUSH", "queue", "q" * 9_000)
    header = "#!lua flags=allow-oom\n"
    assert db.script([count, push], header)[0] == 1
    assert cache.transaction([count, ("PERSIST", "{a}list")]) == [1, 1]
    assert db.transaction([script_call([count], header), push]) == ["OOM", "OOM"]
    with RESPConnection(alone.resp_port) as worker:
        worker.pipeline([("SELECT", 8), ("WATCH", "queue")])
        assert db.script([count, push]) == "OOM"
        assert worker.pipeline([("MULTI",), ("GET", "{a}n"), ("EXEC",)])[-1] == [b"1"]


def test_a_warm_cache_copies_a_large_list_to_any_loop(alone):
    cache = Front(alone)
    cache.pipeline([("RPUSH", "big", "b" * 10_000)] * 150)
    for name in "abcd":
        cache.fill_cache()
        assert cache.pipeline([("COPY", "big", name), ("DEL", name)]) == [1, 1]


def test_mset_follows_a_changed_policy(alone):
    cache = Front(alone)
    assert cache("CONFIG", "SET", "maxmemory-policy", "noeviction") == "OK"
    cache.fill_cache()
    assert "OOM" in [cache("MSET", f"{{m}}a{number}", "v" * 8_000, f"{{m}}b{number}", 1) for number in range(40)]


def test_values_deleted_by_tag_give_their_memory_back(alone):
    for number in range(80):
        assert send(alone, "PUT", f"/v1/cache/page:{number}?tags=t{number % 8 == 0}", "p" * 100_000).status == 201
    assert send(alone, "DELETE", "/v1/cache?tag=tFalse").status == 200
    wait_until(lambda: Front(alone).figure("used_memory") < 2 * MIB, "the memory is free")
    assert len(alone.get("/v1/cache?prefix=page:")["items"]) == 10


def test_tiny_kept_keys_leave_room_for_the_cache(alone):
    fill = "for n = tonumber(ARGV[1]), ARGV[1] + 999 do redis.call('SET', 'seen:' .. n, 1) end"
    assert any(Front(alone, 8)("EVAL", fill, 0, start) == "OOM" for start in range(0, 500_000, 1_000))
    Front(alone).fill_cache(100)
    assert Front(alone)("DBSIZE") == 100


def test_a_node_that_owes_too_much_begins_no_work_with_long_replies(alone):
    resp, rest = Front(alone), Front(alone, is_rest=True)
    count = [("INCR", "n")]
    with RESPConnection(alone.resp_port, database=16) as slow:
        slow.send(encode("EVAL", "local s = ('x'):rep(2^20) local t = {} for i = 1, 40 do t[i] = s end return t", 0))
        assert slow.socket.recv(1) == b"*"
        assert resp.figure("used_memory") < MEMORY
        for front in (resp, rest):
            assert front.script(count) == front.transaction(count) == front("SORT", "l") == "OOM"
            assert front("XAUTOCLAIM", "s", "g", "c", 0, 0) == "OOM"
        assert rest.pipeline(count) == "OOM"
        assert resp("INCR", "n") == resp("EVAL_RO", "return 1", 0) == 1
        assert grant(alone, "news")
    wait_until(lambda: resp.script(count) == [2], "the closed connection owes nothing")


def complete_copies(node) -> int:
    return min(len(each["complete"]) for each in node.get("/v1/cluster/partitions")["partitions"])


def stays(condition, seconds):
    """For several of the looks at memory, which come once a second."""
    end = time.monotonic() + seconds
    wait_until(lambda: not condition() or time.monotonic() > end, "the time is over", seconds + 30, 0.2)
    return condition()


def test_renaming_a_list_that_fills_a_durable_database_costs_no_copies():
    with small_cluster(3) as cluster:
        db = Front(cluster["n1"], 8)
        db.fill_kept("list:0")
        Front(cluster["n1"]).fill_cache(600)
        length = db("LLEN", "list:0")
        for number in range(3):
            # Each writes the whole list to three disks, which a busy machine may not confirm in time.
            assert db("RENAME", f"list:{number}", f"list:{number + 1}") in ("OK", "ERR")
            wait_until(lambda key=f"list:{number + 1}": db("LLEN", key) == length, "the list is renamed", 30)
        assert stays(lambda: complete_copies(cluster["n1"]) == 3, 3)
        assert Front(cluster["n1"])("DBSIZE") > 200


def test_all_primaries_evict_for_the_smallest_node_unless_that_cannot_help():
    with small_cluster(3) as cluster:
        small, cache = Front(cluster["n1"]), Front(cluster["n2"])
        for node in cluster.nodes[1:]:
            assert Front(node)("CONFIG", "SET", "maxmemory", 4 * MEMORY) == "OK"
        # Primaries evict at most a whole cache a second for a follower, and a pipeline fills this one faster.
        for start in range(0, 5_000, 20):
            cache.fill_cache(20, start)
            wait_until(lambda: small.figure("used_memory") < 1.015 * MEMORY, "n1 has room", 10, 0.005)
        own = cluster["n1"].own_keys("page", 5_000)
        assert cache("EXISTS", *own) > cache("DBSIZE") / 5

        # Never-evicted entries alone overfill n1.
        assert small("CONFIG", "SET", "maxmemory", 4 * MEMORY) == "OK"
        assert [Front(cluster["n2"], 8)("RPUSH", "list", "x" * 100_000) for _ in range(180)][-1] == 180
        others = cluster["n2"].own_keys("page", 5_000)
        before = cache("EXISTS", *others)
        assert small("CONFIG", "SET", "maxmemory", MEMORY) == "OK"
        assert stays(lambda: cache("SET", others[-1], 1) and cache("EXISTS", *others) >= before, 1)
