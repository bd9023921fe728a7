"""Libraries drop the errors that database 0 would avoid, so `tribe status` tells of them."""
import json
import re
from collections import Counter

import pytest
import tokens
from cluster import tribe
from durable_groups import ask, durable, group
from node_requests import request
from node_status import condition, status
from receiver import send
from resp_client import OK, Error, RESPConnection
from waiting import wait_until

SCRIPT = "EVAL or EVALSHA"
ADVICE = "use database 0, which keeps its keys together"
CATCHING = "redis.pcall('GET', 'undeclared') redis.pcall('KEYS', '*') return 1"


@pytest.fixture
def cluster(start_cluster):
    cluster = start_cluster(3, settings=durable(loops=2))
    cluster.wait_until_copied()
    # Copied partitions may still be on their way home, and the durable databases may not be served yet.
    wait_until(lambda: all(node.get("/v1/cluster/status")["status"] == "ok" for node in cluster.nodes),
               "no issue", 60, 0.2)
    return cluster


def refusals(node) -> dict:
    """Of all nodes, by command and database."""
    counts, text = Counter(), status(node, "--wait", "all")
    for name, database, count in re.findall(rf"({SCRIPT}|[A-Z_]+) in database (\d+) \((\d+)\)", text):
        counts[name, int(database)] += int(count)
    return dict(counts)


def wait_for(node, expected: dict):
    try:
        wait_until(lambda: refusals(node) == expected, "status has counted the refusals", 20, 0.2)
    except TimeoutError:
        assert refusals(node) == expected


def test_each_refusal_counts_once_under_its_command_and_database(cluster):
    node = cluster["n1"]
    ask(node, ("LMOVE", "a", "b", "LEFT", "LEFT"), ("EVAL", CATCHING, 0), number=0)
    with group(node, 16) as redis, group(node, 18) as other:
        assert isinstance(redis.call("LMOVE", "a"), Error) and not condition(node, "commands_refused")
        for words in [("LMOVE", "a", "b", "LEFT", "LEFT"), ("BLMOVE", "a", "b", "LEFT", "LEFT", 1), ("WATCH", "a", "b"),
                      ("SORT", "a", "BY", "weight:*"), ("EVAL", "return 1", 2, "a", "b"),
                      ("EVAL", "return redis.call('GET', 'b')", 1, "a"), ("EVAL", "return redis.pcall('DBSIZE')", 0)]:
            assert ADVICE.encode() in redis.call(*words).text, words
        assert [other.call("EVAL", CATCHING, 1, f"key:{number}") for number in range(10)] == [1] * 10
        # Celery gives a task back in this way.
        redis.pipeline([("WATCH", "unacked"), ["MULTI"], ("RPUSH", "celery", 1), ("RPUSH", "more", 1), ["EXEC"]])
        redis.pipeline([["MULTI"], ("LMOVE", "a", "b", "LEFT", "LEFT"), ["EXEC"]])
        redis.pipeline([["MULTI"], ("SELECT", 18), ("SORT", "a", "BY", "weight:*"), ["EXEC"]])
    wait_for(cluster["n2"], {("LMOVE", 16): 2, ("BLMOVE", 16): 1, ("WATCH", 16): 2, ("SORT", 16): 1, ("SORT", 18): 1,
                             ("EVAL", 16): 1, (SCRIPT, 16): 2, (SCRIPT, 18): 10})
    assert condition(node, "commands_refused") == 1
    text = status(node, "--wait", "all")
    assert ADVICE in text and "all is well" not in text


def test_a_probe_does_not_count_two_refusals_only_warn_and_those_over_http_count_too(cluster):
    node, move = cluster["n1"], ["SMOVE", "a", "b", "x"]
    with group(node, 16) as redis, group(node, 17) as other:
        probe = ("EVAL", "for _, key in ipairs(KEYS) do redis.call('get', key) end", 2, "test1", "test2")
        assert [each.call(*probe).code for each in (redis, other) * 2] == ["CROSSSLOT"] * 4
        assert [other.call(*move).code for _ in range(2)] == ["CROSSSLOT"] * 2
    wait_for(node, {("SMOVE", 17): 2})
    assert condition(node, "commands_refused") == 0
    for path, body in [("", move), ("/pipeline", [move]), ("/multi-exec", [["GET", "a"], move]),
                       ("/multi-exec", [["SORT", "a", "BY", "weight:*"]])]:
        assert ADVICE.encode() in request(node, "POST", "/db/17" + path, json.dumps(body).encode()).body
    wait_for(node, {("SMOVE", 17): 5, ("SORT", 17): 1})


def test_a_subscriber_that_its_token_has_moved_is_warned_of_without_a_condition(start_node, tmp_path):
    entries = [tokens.entry("redis", database=8), tokens.entry("app")]
    node = start_node(tokens=tokens.write(tmp_path / "tokens.json", entries), loops=2)

    def subscribe(token, *commands):
        with RESPConnection(node.resp_port) as redis:
            redis.pipeline([("AUTH", tokens.text(token)), *commands])

    def get(path):
        return send(node, "GET", path, **tokens.bearer("app"))

    def named():
        return set(re.findall(r"subscriber to (\S+)", " ".join(get("/v1/cluster/status").json().get("warnings", []))))

    subscribe("app", ("SELECT", 8), ("SUBSCRIBE", "__keyevent@0__:del"))
    subscribe("redis", ("SELECT", 0), ("SUBSCRIBE", "__keyevent@0__:set"))
    subscribe("redis", ("SUBSCRIBE", "__keyevent@8__:expired"))
    subscribe("redis", ("SUBSCRIBE", "__keyevent@0__:expired"), ("PSUBSCRIBE", "__keyspace@0__:*"))
    wait_until(lambda: len(named()) >= 2, "the warnings")
    assert named() == {"__keyevent@0__:expired", "__keyspace@0__:*"}
    assert b'tribe_condition{name="commands_refused"} 0' in get("/metrics").body


def test_status_names_the_missing_commands_that_libraries_need_and_no_typing_mistakes(start_node):
    node = start_node()
    with RESPConnection(node.resp_port) as redis:
        for words in [("GTE", "a"), ("CLIENT", "MAINT_NOTIFICATIONS", "ON"), ("MEMORY", "STATS"), ("LASTSAVE",)]:
            assert isinstance(redis.call(*words), Error)
        assert "all is well" in tribe("status", "--url", f"http://127.0.0.1:{node.port}").stdout

        for words in [("ft.create", "tours"), ("FT.CREATE", "users"), ("BF.ADD", "seen", 1), ("BF.EXISTS", "seen", 1)]:
            assert b"unknown command" in redis.call(*words).text
        assert b"unknown subcommand" in redis.call("FUNCTION", "LOAD", "code").text
        assert isinstance(redis.call("EVAL", "return redis.call('DUMP', KEYS[1])", 1, "a"), Error)
        assert redis.call("CLIENT", "TRACKING", "OFF") == OK and redis.call("CLIENT", "TRACKING", "ON").code == "ERR"
    assert send(node, "POST", "/db/17/pipeline", [["FCALL", "f", 0]]).status == 200

    told = tribe("status", "--url", f"http://127.0.0.1:{node.port}")
    assert told.returncode == 0 and not condition(node, "commands_refused")
    assert ("Tribe lacks: BF.* in database 0 (2), FT.CREATE in database 0 (2), CLIENT TRACKING in database 0 (1), "
            "DUMP in database 0 (1), FCALL in database 17 (1), FUNCTION LOAD in database 0 (1). "
            ) in " ".join(told.stdout.split())
