"""Deadlines of hash fields, which the Redis 7.0 of the differential tests lacks."""
import pytest
from cluster import Cluster, tribe
from durable_groups import ask, durable, primary
from keyspace_events import Listener, configure
from node_requests import succeed
from redis_contents import pairs, run, run_import, url
from resp_client import OK, Error, RESPConnection
from waiting import wait_until

pytestmark = pytest.mark.clustered


def allow_deadlines(node):
    """Waits until a new cluster serves hashes."""
    with RESPConnection(node.resp_port, database=16) as db:
        wait_until(lambda: db.call("HEXPIRE", "absent", 9, "FIELDS", 1, "a") == [-2], "fields can expire")


@pytest.fixture(params=[1, 0], ids=["cache", "durable"])
def call(node, request, key):
    """Runs a line in which K stands for the test's key."""
    allow_deadlines(node)
    with RESPConnection(node.resp_port) as db:
        assert db.call("SELECT", request.param) == OK
        yield lambda line, *more: db.call(*[word.replace("K", key) if word[0] == "K" and len(word) < 3 else word
                                            for word in line.split()], *more)


def test_conditions_decide_for_each_field(call):
    call("HSET K a 1 b 2 c 3")
    for line, expected in [
            ("HEXPIRE K 100 FIELDS 2 a no", [1, -2]), ("HEXPIRE K 200 NX FIELDS 2 a b", [0, 1]),
            ("HEXPIRE K 150 GT FIELDS 3 a b c", [1, 0, 0]), ("HEXPIRE K 170 LT FIELDS 3 a b c", [0, 1, 1]),
            ("HPERSIST K FIELDS 3 c c no", [1, -1, -2]), ("HPEXPIREAT K 4000000000001 XX FIELDS 2 b c", [1, 0]),
            ("HEXPIRETIME K FIELDS 3 b c no", [4_000_000_001, -1, -2]), ("HEXPIREAT K 1 FIELDS 1 c", [2]),
            ("HPEXPIRETIME K FIELDS 1 b", [4_000_000_000_001]), ("TTL K", -1), ("HINCRBY K b 1", 3),
            ("HSETEX K FXX KEEPTTL FIELDS 1 b 4", 1), ("HEXPIRETIME K FIELDS 1 b", [4_000_000_001]),
            ("HSETEX K FNX EX 9 FIELDS 2 d 1 b 5", 0), ("HGETEX K PERSIST FIELDS 2 b d", [b"4", None]),
            ("HSET K a 1", 0), ("HTTL K FIELDS 2 a b", [-1, -1]), ("HGETEX K PXAT 1 FIELDS 2 a b", [b"1", b"4"]),
            ("EXISTS K", 0), ("HPTTL K FIELDS 1 a", [-2])]:
        assert call(line) == expected, line


def test_a_bad_time_or_count_changes_nothing(call):
    call("HSET K a 1")
    for line in ["HEXPIRE K -1 FIELDS 1 a", "HEXPIRE K soon FIELDS 1 a", f"HPEXPIREAT K {1 << 46} FIELDS 1 a",
                 f"HEXPIRE K {(1 << 63) - 1} FIELDS 1 a", "HEXPIRE K 9 NX XX FIELDS 1 a", "HEXPIRE K 9 FIELDS 2 a",
                 "HEXPIRE K 9 FIELDS 0 a", "HGETEX K EX 9 PERSIST FIELDS 1 a", "HSETEX K EX 9 FIELDS 2 a 2 b",
                 "HSETEX K EX 9 KEEPTTL FIELDS 1 a 2", "HSETEX K FNX FXX FIELDS 1 a 2", "HTTL K FIELDS -1 a"]:
        assert isinstance(call(line), Error), line
    assert [call("HGETALL K"), call("HTTL K FIELDS 1 a")] == [[b"a", b"1"], [-1]]


@pytest.mark.parametrize("count", [2, 400])
def test_a_half_expired_hash_answers_as_one_without_those_fields(call, count):
    live, gone = ([f"{word}{number}" for number in range(count)] for word in ("live", "gone"))
    call("HSET K2", *[word for name in live for word in (name, 1)])
    call("COPY K2 K")
    for line in ["HLEN K", "HGETALL K", "HKEYS K", "HVALS K", "HMGET K gone0 live0", "HGET K gone0", "HEXISTS K gone0",
                 "HSTRLEN K gone0", "HRANDFIELD K 9999", "HSCAN K 0 COUNT 9999", "HTTL K FIELDS 1 gone0",
                 "HDEL K gone0", "HINCRBY K gone0 5", "HDEL K gone0", "HSETNX K gone1 7", "HSET K gone0 7",
                 "HGETALL K"]:
        if not call("HEXISTS K2 gone0") and not call("HEXISTS K2 gone1"):
            call(f"HSETEX K PX 1 FIELDS {count}", *[word for name in gone for word in (name, 1)])
            wait_until(lambda: call("HEXISTS K gone0") == 0, "the fields expire")
        found, expected = call(line), call(line.replace(" K", " K2", 1))
        if line.startswith("HSCAN"):
            found, expected = found[1], expected[1]
        assert found == expected or sorted(found) == sorted(expected), line


def test_the_key_ends_with_its_last_field(call):
    call("HSETEX K PX 30 FIELDS 2 a 1 b 2")
    wait_until(lambda: call("EXISTS K") == 0, "the key ends")
    assert [call("TTL K"), call("SET K text NX")] == [-2, OK]


def test_a_script_that_is_undone_restores_deadlines(call):
    call("HSETEX K EXAT 4000000000 FIELDS 2 a 1 b 2")
    text = ("redis.call('HPERSIST', KEYS[1], 'FIELDS', 1, 'a') redis.call('HEXPIRE', KEYS[1], 0, 'FIELDS', 1, 'b')"
            "while true do end")
    assert call("CONFIG SET lua-time-limit 50") == OK
    refusal = call("EVAL", text, 1, call("ECHO K"))
    assert call("CONFIG SET lua-time-limit 2000") == OK and b"undone" in refusal.text
    assert call("HEXPIRETIME K FIELDS 2 a b") == [4_000_000_000] * 2


@pytest.mark.parametrize(("line", "aborts"), [("HEXPIRE K 99 FIELDS 1 a", True), ("HTTL K FIELDS 1 a", False),
                                              ("HEXPIRE K 99 XX FIELDS 1 a", False)])
def test_only_a_changed_deadline_aborts_a_watch(call, line, aborts):
    for each in ("HSET K a 1", "WATCH K", line, "MULTI", "HLEN K"):
        assert not isinstance(call(each), Error)
    assert (call("EXEC") != [1]) == aborts


def test_deadlines_announce_their_events(start_node):
    node = start_node()
    allow_deadlines(node)
    with RESPConnection(node.resp_port) as db, Listener(node.resp_port) as listener:
        configure(db, "Khx")
        for line in ["HSETEX h FIELDS 2 a 1 b 2", "HEXPIRE h 99 FIELDS 1 a", "HEXPIRE h 99 FIELDS 1 no",
                     "HPERSIST h FIELDS 1 a", "HGETEX h EX 99 FIELDS 1 a", "HGETEX h PERSIST FIELDS 1 a",
                     "HGETEX h FIELDS 1 a", "HPEXPIRE h 20 FIELDS 1 a"]:
            db.call(*line.split())
        assert b" ".join(name for _, name in listener.take(7)) == (
            b"hset hexpire hpersist hexpire hpersist hexpire hexpired")
        db.call("HPEXPIRE", "h", 20, "FIELDS", 1, "b")
        assert [name for _, name in listener.take(2)] == [b"hexpire", b"expired"]


def test_a_new_cluster_takes_deadlines_while_a_node_is_missing(request):
    cluster = Cluster(3)
    request.addfinalizer(cluster.end)
    for node in cluster.nodes[:2]:
        node.start()
    with RESPConnection(cluster["n1"].resp_port, database=16) as db:
        wait_until(lambda: isinstance(db.call("HSET", "h", "a", 1), int), "two nodes serve", 60)
        assert db.call("HEXPIRE", "h", 99, "FIELDS", 1, "a") == [1]


def test_a_restore_keeps_deadlines(start_cluster, tmp_path):
    origin, target = (start_cluster(count, settings=durable())["n1"] for count in (1, 3))
    for node in (origin, target):
        allow_deadlines(node)
    for number in (0, 16, 8):
        ask(origin, ["HSET", "h", "b", 2], ["HSETEX", "h", "EXAT", 4_000_000_000, "FIELDS", 1, "a", 1], number=number)
    succeed(origin, "backup", tmp_path / "file", "--cache")
    succeed(target, "restore", tmp_path / "file")
    for number in (0, 16, 8):
        assert ask(target, ["HEXPIRETIME", "h", "FIELDS", 2, "a", "b"], number=number) == [[4_000_000_000, -1]]


def test_a_sweep_and_the_remaining_deadlines_outlive_the_primary(start_cluster):
    cluster = start_cluster(3, settings=durable())
    victim = primary(cluster)
    allow_deadlines(victim)
    fields = [word for number in range(2_000) for word in (number, "x" * 100)]
    ask(victim, ["HSETEX", "h", "EXAT", 4_000_000_000, "FIELDS", 1, "kept", 1],
        ["HSETEX", "h", "PX", 300, "FIELDS", 2_000, *fields])
    wait_until(lambda: ask(victim, ["MEMORY", "USAGE", "h"])[0] < 5_000, "the sweep")
    assert ask(victim, ["HLEN", "h"]) == [1]
    victim.kill()
    heir = cluster.others(victim)[0]
    size, deadlines = ask(heir, ["MEMORY", "USAGE", "h"], ["HEXPIRETIME", "h", "FIELDS", 1, "kept"])
    assert size < 5_000 and deadlines == [4_000_000_000]


def test_an_import_keeps_the_deadlines_of_fields(start_node):
    source, target = start_node(), start_node()
    for node in (source, target):
        allow_deadlines(node)
    names = range(3_001)
    run(source, ["HSET", "h", 3_000, "lasting"],
        *[["HSETEX", "h", "EX", 1_000 + 20 * name, "FIELDS", 1, name, name] for name in names[:-1]])
    result = run_import(url(source), target)
    assert result.returncode == 0, result
    found, expected = (run(node, ["HGETALL", "h"], ["HPEXPIRETIME", "h", "FIELDS", len(names), *names])
                       for node in (target, source))
    assert pairs(found[0]) == pairs(expected[0]) and found[1] == pytest.approx(expected[1], abs=5_000)


def test_an_import_does_not_miss_hashes_that_end_meanwhile(start_node):
    source, target = start_node(), start_node()
    for node in (source, target):
        allow_deadlines(node)
    run(source, *[["HSETEX", number, "PX", 1 + number // 2, "FIELDS", 1, "a", 1] for number in range(6_000)])
    result = run_import(url(source), target)
    assert result.returncode == 0, result


def test_a_backup_keeps_the_deadlines_of_fields(start_cluster, tmp_path):
    source, target, file = start_cluster(1)["n1"], start_cluster(3)["n1"], str(tmp_path / "backup")
    for node in (source, target):
        allow_deadlines(node)
    run(source, ["HSETEX", "h", "EXAT", 4_000_000_000, "FIELDS", 1, "a", 1], database=16)
    assert tribe("backup", file, "--cache", "--url", source.url).returncode == 0
    result = tribe("restore", file, "--url", target.url)
    assert result.returncode == 0, result
    assert run(target, ["HEXPIRETIME", "h", "FIELDS", 1, "a"], database=16) == [[4_000_000_000]]
