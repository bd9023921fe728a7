"""On a single node, scripts work the same with any number of loops, and the node notes what a cluster would refuse."""
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest
from cluster import Cluster, ClusterMember
from http_client import Connection
from resp_client import OK, Error, NullArray, RESPConnection, encode
from servers import Tribe
from upstash import post, run
from waiting import wait_until

# Each key depends on the value of the one before, so no attempt can foresee them.
CHAIN = """
local name, sum = ARGV[1], 0
for i = 1, 30 do
    local _, value = pcall(redis.call, 'INCR', name)
    name, sum = ARGV[1] .. ':' .. i .. ':' .. value % 1, sum + value
end
return sum"""
MOVE = "redis.call('DECR', ARGV[1]) return redis.call('INCR', ARGV[2])"


@pytest.fixture(scope="module", params=[("dev", 4), ("start", 1), ("start", 3)], ids=str)
def ports(request):
    """The HTTP and the RESP port of a single node."""
    kind, loops = request.param
    if kind == "dev":
        with Tribe(loops=loops) as server:
            yield server.port, server.resp_port
        return
    cluster = Cluster(1, settings={"loops": loops}).start()
    yield cluster["n1"].port, cluster["n1"].entry["resp"]
    cluster.end()


@pytest.fixture
def db(ports):
    with RESPConnection(ports[1], database=16) as connection:
        yield connection


@pytest.mark.parametrize("database", [0, 20, 8])
def test_a_script_makes_up_keys_and_takes_effect_once(ports, db, key, database):
    assert db.pipeline([["SELECT", database], ["CONFIG", "RESETSTAT"]]) == [OK, OK]
    # New texts, which the node first tries on one loop.
    for turn, declared in enumerate([[], [key], [f"{key}{number}" for number in range(9)]], 1):
        assert db.call("EVAL", f"{CHAIN} -- {key} {turn}", len(declared), *declared, key) == 30 * turn
    assert b"cmdstat_incr:calls=90," in db.call("INFO", "commandstats")
    with Connection(ports[0]) as client:
        words = ["EVAL", f"{CHAIN} -- {key}", 0, key]
        assert post(client, f"/db/{database}", words).json() == {"result": 120}
        assert post(client, f"/db/{database}/multi-exec", [words]).json() == [{"result": 150}]


@pytest.mark.parametrize("database", [16, 0])
@pytest.mark.parametrize("other, answer", [(["ECHO", "a"], b"a"), (["PUBLISH", "a", "b"], 0), (["KEYS", "none"], [])])
def test_a_script_makes_up_keys_within_a_transaction(db, key, database, other, answer):
    commands = [["SET", key, 10], ["EVAL", CHAIN, 0, key], other, ["MGET", key, f"{key}:7:0"]]
    replies = db.pipeline([["SELECT", database], ["MULTI"], *commands, ["EXEC"]])
    assert replies[-1] == [OK, 40, answer, [b"11", b"1"]]


def test_a_watched_key_stops_a_script(ports, db, key):
    with RESPConnection(ports[1], database=16) as other:
        assert (db.call("WATCH", key), other.call("SET", key, 1)) == (OK, OK)
    assert db.pipeline([["MULTI"], ["EVAL", CHAIN, 0, key], ["EXEC"], ["GET", key]])[2:] == [NullArray, b"1"]


def test_a_script_sees_all_keys(ports, db):
    text = """
        for i = 1, 50 do redis.call('MSET', 'a' .. i, 1, 'b' .. i, 2) end
        local cursor, found = '0', 0
        repeat
            local step = redis.call('SCAN', cursor, 'COUNT', 7)
            cursor, found = step[1], found + #step[2]
        until cursor == '0'
        return {found, #redis.call('KEYS', 'a*'), redis.call('DBSIZE')}"""
    assert db.pipeline([["SELECT", 21], ["EVAL", text, 0]]) == [OK, [100, 50, 100]]
    with Connection(ports[0]) as client:
        assert run(client, "EVAL", "return redis.call('KEYS', 'a1')", 0) == []


def test_a_script_that_is_ended_is_undone_on_all_loops(db, key):
    assert db.call("CONFIG", "SET", "lua-time-limit", 100) == OK
    text = "for i = 1, 20 do redis.call('SET', ARGV[1] .. i, 1) end while true do end"
    assert b"was undone" in db.call("EVAL", text, 0, key).text
    assert db.pipeline([["KEYS", f"{key}*"], ["CONFIG", "SET", "lua-time-limit", 2000]]) == [[], OK]


def test_scripts_are_atomic_beside_transactions_and_each_other(ports, key):
    accounts = [f"{key}:{number}" for number in range(7)]

    def work(worker: int):
        with RESPConnection(ports[1], database=16) as db:
            for turn in range(70):
                source, target = accounts[(worker + turn) % 7], accounts[(worker + 3 * turn + 1) % 7]
                steps = [["DECR", source], ["INCR", target]]
                commands = [[["EVAL", MOVE, 0, source, target]], [["MULTI"], *steps, ["EXEC"]],
                            [["MULTI"], steps[0], ["PUBLISH", "a", "b"], steps[1], ["EXEC"]]][worker % 3]
                *replies, values = db.pipeline([*commands, ["EVAL", "return redis.call('MGET', unpack(ARGV))", 0,
                                                            *accounts]])
                assert not any(isinstance(reply, Error) for reply in replies), replies
                assert sum(int(value or 0) for value in values) == 0

    with ThreadPoolExecutor(9) as pool:
        list(pool.map(work, range(9)))


def test_a_script_that_keeps_one_loop_busy_can_be_killed_while_another_waits_for_all(start_node):
    node = start_node(loops=4)
    connections = [RESPConnection(node.resp_port, database=16) for _ in range(12)]
    busy, waiting, *others = connections
    assert waiting.call("EVAL", CHAIN, 0, "a") == 30
    busy.send(encode("EVAL", "redis.log(redis.LOG_WARNING, 'running') while true do end", 0))
    wait_until(lambda: node.has_logged("a script says: running"), "the script runs")
    waiting.send(encode("EVAL", CHAIN, 0, "a"))
    for other in others:
        other.send(encode("SCRIPT", "KILL"))
    assert b"killed" in busy.read().text
    assert waiting.read() == 60
    for connection in connections:
        connection.close()


def test_status_and_reload_name_what_a_cluster_would_refuse(start_cluster):
    cluster = start_cluster(1, settings={"cache": {"memory": "32MiB"}})
    first = cluster["n1"]

    def tribe(command: str) -> str:
        output = subprocess.check_output([first.program, command, "--url", first.url], text=True)
        return " ".join(output.split())

    with RESPConnection(first.entry["resp"], database=16) as db:
        db.pipeline([["MSET", "a", 1, "b", 2], ["MSETNX", "{a}1", 1, "{a}2", 2], ["EVAL", MOVE, 1, "c", "{c}1", "{c}2"],
                     ["SELECT", 0], ["MSETNX", "a", 1, "b", 2], ["EVAL", MOVE, 0, "a", "b"], ["SELECT", 16]])
        db.pipeline([["MULTI"], ["SET", "a", 1], ["SET", "b", 2], ["EXEC"]])
        assert "warning" not in tribe("status") and "would refuse" not in tribe("status")
        db.pipeline([["MSETNX", "a", 1, "b", 2], ["EVAL", MOVE, 0, "a", "b"], ["EVAL", "return 1", 2, "a", "b"],
                     ["WATCH", "a"], ["MULTI"], ["INCR", "b"], ["EXEC"],
                     ["MULTI"], ["INCR", "a"], ["INCR", "b"], ["EXEC"]])
    names = ["MSETNX (1)", "EVAL (2)", "WATCH (1)", "EXEC (1)", "use database 0"]
    status = tribe("status")
    assert "note: a cluster would refuse" in status and all(name in status for name in names), status
    cluster.add(ClusterMember("n2"))
    cluster.give_settings(first)
    reload = tribe("reload")
    assert all(name in reload for name in names), reload
