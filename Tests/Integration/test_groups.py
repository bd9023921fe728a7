"""Databases 0 and 8 to 15 lose nothing that they have answered (docs/durable-databases.md)."""
import json

import pytest
from background import repeating
from data_folders import MIB, size
from durable_groups import (
    READS,
    WRITES,
    ask,
    crash_and_restart,
    durable,
    group,
    primary,
)
from expectations import metrics, total
from http_client import Connection
from resp_client import OK, BrokenReply, Error, NullArray, RESPConnection, encode
from servers import REPOSITORY
from test_snapshot import folder
from waiting import wait_until


@pytest.fixture
def three(start_cluster):
    cluster = start_cluster(3, settings=durable())
    ask(cluster["n1"])
    return cluster


@pytest.mark.parametrize("nodes, loops", [(1, 1), (1, 3), (3, 2)])
def test_every_type_survives_a_crash_of_all_nodes(start_cluster, nodes, loops):
    cluster = start_cluster(nodes, settings=durable(loops=loops))
    first, last = cluster.nodes[0], cluster.nodes[-1]
    before = {number: ask(first, *WRITES, *READS, number=number)[len(WRITES):] for number in (0, 8, 15)}
    ask(first, ("SET", "flushed", 1), ("FLUSHDB",), ("SET", "later", 1), number=9)
    ask(first, ("SET", "moved", 1), ("MOVE", "moved", 9), number=16)
    crash_and_restart(cluster)
    assert {number: ask(last, *READS, number=number) for number in before} == before
    assert sorted(ask(last, ("KEYS", "*"), number=9)[0]) == [b"later", b"moved"]
    ask(last, ("MULTI",), ("FLUSHALL",), ("EXEC",), number=16)
    crash_and_restart(cluster)
    assert ask(first, ("DBSIZE",)) == ask(first, ("DBSIZE",), number=0) == [0]


@pytest.mark.parametrize("loops", [1, 4])
def test_a_single_node_reaches_all_cache_keys_in_a_transaction_with_a_durable_write(start_cluster, loops):
    node = start_cluster(1, settings=durable(loops=loops))["n1"]
    weights = [word for number in range(20) for word in (f"weight{number}", -number)]
    total_weight = "local sum = 0 for n = 0, 19 do sum = sum + redis.call('GET', 'weight' .. n) end return sum"
    for reader, expected in [(("SORT_RO", "list", "BY", "weight*", "LIMIT", 0, 2), [b"19", b"18"]),
                             (("EVAL", total_weight, 0), -190)]:
        ask(node, ("FLUSHALL",))
        replies = ask(node, ("MULTI",), ("INCR", "count"), ("SELECT", 20), ("RPUSH", "list", *range(20)),
                      ("MSET", *weights), reader, ("EXEC",))
        assert replies[-1] == [1, OK, 20, OK, expected]


def test_such_a_transaction_keeps_the_order_of_writes_to_one_cache_key(start_cluster):
    node = start_cluster(1, settings=durable(loops=4))["n1"]
    ask(node)
    with group(node, 16) as redis:
        for key in (f"key{number}" for number in range(200)):
            replies = redis.pipeline([
                ("MULTI",), ("RPUSH", key, "first"), ("EVAL", "return 1", 0), ("SELECT", 8), ("RPUSH", "log", key),
                ("SELECT", 16), ("RPUSH", key, "second"), ("EXEC",), ("LRANGE", key, 0, -1)])
            assert replies[-1] == [b"first", b"second"]


@pytest.mark.heavy
def test_such_a_transaction_keeps_its_order_and_its_replies_in_full_memory(start_cluster):
    node = start_cluster(1, settings=durable(loops=2, cache={"memory": "32MiB", "eviction": "refuse"}))["n1"]
    ask(node, ("SELECT", 16), ("SET", "lock", 1), ("RPUSH", "big", *["x" * 1_000] * 1_000))
    with group(node) as redis:
        def transact(*commands) -> list:
            return redis.pipeline([("SELECT", 8), ("MULTI",), *commands, ("EXEC",)])[-1]

        def failures(first: tuple, reads: int) -> list:
            replies = transact(first, ("SELECT", 16), ("SORT_RO", "none", "BY", "weight*"),
                               *[("LRANGE", "big", 0, -1)] * reads)
            return [reply for reply in replies if isinstance(reply, Error)]

        assert failures(("GET", "count"), reads=18) == []
        assert failures(("INCR", "count"), reads=40) == []
        *_, refused, _, unlocked = transact(
            ("SELECT", 16), ("INCR", "tries"), ("SELECT", 8), ("SETRANGE", "result", 40 * MIB, "x"),
            ("SELECT", 16), ("EVAL", "return redis.call('DEL', KEYS[1])", 1, "lock"))
        assert (refused.code, unlocked.code, redis.call("EXISTS", "lock")) == ("OOM", "OOM", 1)


@pytest.mark.heavy
@pytest.mark.parametrize("fault", ["kill", "stop", "pause"])
def test_a_failover_loses_doubles_and_reorders_nothing(three, fault):
    victim = primary(three)
    replies = {node.id: [] for node in three.others(victim)}

    def count(name: str):
        with group(three[name]) as redis:
            replies[name] += redis.pipeline(([("INCR", name)] * 9 + [("GET", name)]) * 3)

    def wait_for_more():
        goals = {name: len(each) + 600 for name, each in replies.items()}
        wait_until(lambda: all(len(replies[name]) > goal for name, goal in goals.items()), "more replies", 60)

    with repeating(*(lambda name=name: count(name) for name in replies)):
        wait_for_more()
        getattr(victim, fault)()
        wait_for_more()
        victim.resume() if fault == "pause" else victim.start()
        wait_until(lambda: primary(three) is victim, "the group is back home", 60, interval=0.3)
        wait_for_more()
    for name, each in replies.items():
        value, unknown = 0, 0
        for place, reply in enumerate(each):
            step = int(place % 10 < 9)
            if isinstance(reply, Error):
                unknown += step * (reply.code not in ("CLUSTERDOWN", "LOADING"))
            else:
                assert value + step <= int(reply) <= value + step + unknown, each[max(0, place - 30):place + 30]
                value, unknown = int(reply), unknown - (int(reply) - value - step)
        assert ask(victim, ("GET", name)) == [b"%d" % value]


@pytest.mark.heavy
def test_a_failover_keeps_blocked_clients_and_breaks_a_watch(three):
    victim = primary(three)
    node = three.others(victim)[0]
    with group(node) as worker, group(node) as watcher:
        worker.send(encode("BLPOP", "queue", 0))
        assert watcher.call("WATCH", "lock") == OK
        ask(node, ("SET", "lock", 1), ("DEL", "lock"))
        victim.kill()
        ask(node, ("RPUSH", "queue", "job"))
        assert worker.read() == [b"queue", b"job"]
        assert watcher.pipeline([("MULTI",), ("SET", "lock", 2), ("EXEC",)])[-1] == NullArray


@pytest.mark.heavy
def test_a_script_that_stalls_its_node_runs_at_most_once(three):
    script = """local function now() local time = redis.call('TIME') return time[1] + time[2] / 1e6 end
        local start = now() while now() < start + 1.8 do end return redis.call('INCR', 'runs')"""
    node = three.others(primary(three))[0]
    with group(node) as redis:
        reply = redis.call("EVAL", script, 0)
    assert reply == 1 or b"may have taken effect" in reply.text
    assert ask(node, ("GET", "runs"))[0] in ([b"1"] if reply == 1 else [b"1", None])


@pytest.mark.heavy
def test_a_primary_without_a_majority_answers_and_announces_nothing(three):
    node = primary(three)
    announce = "redis.call('SET', ARGV[1], 1) redis.call('PUBLISH', 'news', ARGV[1])"
    with group(node) as redis, group(node) as listener:
        assert redis.call("CONFIG", "SET", "notify-keyspace-events", "E$") == OK
        listener.call("PSUBSCRIBE", "*")
        ask(node, ("EVAL", announce, 0, "stored"))
        assert dict(listener.read()[2:] for _ in range(2)) == {b"news": b"stored", b"__keyevent@8__:set": b"stored"}
        for other in three.others(node):
            other.pause()
        # Both connections are closed without a response or a message.
        for step in (lambda: redis.call("EVAL", announce, 0, "unsure"), listener.read):
            with pytest.raises(BrokenReply, match="closed after b''"):
                step()
    for command in (("GET", "stored"), ("SETNX", "stored", 2)):
        with RESPConnection(node.resp_port) as late:
            assert late.pipeline([("SELECT", 8), command])[1].code == "LOADING"
    for other in three.others(node):
        other.resume()
    assert ask(node, ("GET", "stored")) == [b"1"]


@pytest.mark.heavy
def test_the_log_of_a_small_queue_is_compacted(start_cluster):
    cluster = start_cluster(1, settings=durable())
    node = cluster["n1"]
    before = ask(node, *WRITES, *READS)[len(WRITES):]
    turn = [("RPUSH", "queue", "x" * 200_000), ("RENAME", "list", "to"), ("LPOP", "queue"), ("RENAME", "to", "list")]
    ask(node, *turn * 80)
    wait_until(lambda: 0 < size(folder(node)) < 16 * MIB, "the 60 MB of changes are gone", 90, interval=0.5)
    crash_and_restart(cluster)
    assert ask(node, *READS) == before


@pytest.mark.heavy
def test_pipelined_scripts_share_a_sync_and_keep_their_order(three):
    owner = primary(three)

    def appends() -> float:
        with Connection(owner.port) as http:
            return total(metrics(http), "tribe_group_appends_total")

    for node in three.nodes:
        with group(node) as redis:
            text = f"return redis.call('INCR', KEYS[1]) -- {node.id}"
            count = ("EVALSHA", redis.call("SCRIPT", "LOAD", text), 1, node.id)
            before = appends()
            assert redis.pipeline([count] * 50) == list(range(1, 51))
            assert 0 < appends() - before < 5
            replies = redis.pipeline([
                count, ("EVALSHA", "0" * 40, 0), count, ("EVAL", text, 9), count, ("SET", node.id, 0), *[count] * 100,
                ("SELECT", 9), count, ("GET", node.id)])
            assert [getattr(reply, "code", reply) for reply in replies] == [
                51, "NOSCRIPT", 52, "ERR", 53, OK, *range(1, 101), OK, 1, b"1"]


@pytest.mark.parametrize("file", ["cluster.json", "scripts/deploy/debian/cluster.json"])
def test_the_shipped_settings_keep_databases_0_and_8_through_a_crash(start_cluster, file):
    shipped = json.loads((REPOSITORY / file).read_text())
    cluster = start_cluster(len(shipped.pop("nodes")), settings=shipped)
    for number in (0, 8):
        ask(cluster["n1"], ("SET", "session", "kept"), number=number)
    crash_and_restart(cluster)
    for number in (0, 8):
        assert ask(cluster["n1"], ("GET", "session"), number=number) == [b"kept"]
