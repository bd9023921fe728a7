"""A passing outage of a durable database says LOADING, where a client may safely send its pipeline again
(durable rule: passing outages)."""
import time
from contextlib import suppress

import pytest
from durable_groups import ask, durable
from job_clusters import planned
from resp_client import OK, BrokenReply, Error, RESPConnection, Status, encode
from waiting import wait_until

QUEUED = Status(b"QUEUED")


@pytest.fixture(scope="module")
def node():
    """Its cache works, and its durable databases wait for a restore."""
    with planned(1, **durable(loops=2, jobs={"awaitRestore": True}, limits={"requestTimeout": "1s"})) as cluster:
        yield cluster.start(settled=False)["n1"]


@pytest.fixture
def redis(node):
    with RESPConnection(node.entry["resp"]) as connection:
        yield connection


def codes(replies: list) -> list:
    return [reply.code if isinstance(reply, Error) else reply for reply in replies]


@pytest.mark.parametrize("commands", [
    [("GET", "a")], [("INCR", "a")], [("INCR", "a")] * 200, [("SET", "a", 1), ("GET", "b")], [("DBSIZE",)],
    [("KEYS", "*")], [("EVAL", "return 1", 0)], [("WATCH", "a")], [("SET", "a", "x" * 20_000)]],
    ids=lambda commands: f"{len(commands)}-{commands[0][0]}")
def test_every_way_to_the_database_says_loading(redis, commands):
    for _ in range(2):
        replies = redis.pipeline(commands)
        assert codes(replies) == ["LOADING"] * len(commands)


def test_the_error_names_its_cause(redis):
    wait_until(lambda: b"Database 0 is not served: its log" in redis.call("GET", "a").text, "the node knows why")


@pytest.mark.parametrize("last", [("INCR", "b"), ("PUBLISH", "b", "c"), ("FLUSHDB",)])
def test_a_transaction_is_refused_as_a_whole(redis, last):
    replies = redis.pipeline([("MULTI",), ("INCR", "a"), last, ("EXEC",)] * 2)
    assert codes(replies) == [OK, QUEUED, QUEUED, "LOADING"] * 2


@pytest.mark.parametrize("first", [[("SELECT", 16), ("INCR", "ran"), ("SELECT", 0)], [("PUBLISH", "sent", "once")]])
def test_a_pipeline_that_has_written_keeps_clusterdown(redis, first):
    assert codes(redis.pipeline([*first, ("INCR", "a")]))[-1] == "CLUSTERDOWN"
    assert redis.call("INCR", "a").code == "LOADING"


def test_no_write_of_the_pipeline_runs_after_loading(redis, key):
    rest = [("SELECT", 16), ("INCR", key), ("MULTI",), ("INCR", key), ("EXEC",), ("EXISTS", key)]
    replies = redis.pipeline([("EVAL", "return 1", 0), *rest])
    assert codes(replies) == ["LOADING", OK, "LOADING", OK, QUEUED, "LOADING", 0]
    assert redis.call("INCR", key) == 1


def test_the_rest_of_a_long_pipeline_never_runs(node, redis, key):
    redis.send(encode("EVAL", "return 1", 0) + encode("SELECT", 16) + encode("INCR", key) * 2_000)
    assert set(codes([redis.read() for _ in range(2_002)])) == {"LOADING", OK}
    assert redis.is_closed_by_server()
    assert ask(node, ("EXISTS", key), number=16) == [0]


def send_apart(redis, *commands, seconds: float):
    for words in commands:
        redis.send(encode(*words))
        end = time.monotonic() + seconds
        wait_until(lambda end=end: time.monotonic() > end, "the next command is due")


def test_a_command_that_waits_behind_an_outage_holds_up_nobody_else(node, redis):
    send_apart(redis, ("SET", "a", 1), ("SET", "b", 1), ("MGET", "a", "b"), seconds=0.3)
    assert codes([redis.read() for _ in range(3)]) == ["LOADING"] * 3
    assert ask(node, ("ECHO", "alive"), number=16) == [b"alive"]


def test_a_connection_that_never_runs_dry_is_not_refused_for_ever(redis):
    """Each piece ends within a command."""
    incr = encode("INCR", "a")
    redis.send(encode("EVAL", "return 1", 0) + incr[:5])
    assert redis.read().code == "LOADING"

    def is_closed() -> bool:
        with suppress(OSError, BrokenReply):
            redis.send(incr[5:] + incr[:5])
            assert redis.read().code == "LOADING"
            return False
        return True

    wait_until(is_closed, "the node hangs up", 5, 0.05)


@pytest.mark.parametrize("first", [[("INCR", "ran")], [("PUBLISH", "sent", "once")]])
def test_a_write_counts_although_the_node_caught_up_with_its_pipeline(redis, first):
    """redis-py sends a pipeline in such pieces."""
    padding = [("ECHO", "x" * 100)] * 60
    for piece in [("SELECT", 16), *first, ("SELECT", 0), *padding], padding:
        redis.pipeline(piece)
    assert redis.call("INCR", "a").code == "CLUSTERDOWN"
    assert redis.call("INCR", "a").code == "LOADING"


@pytest.mark.parametrize("question", ["SLOTS", "SHARDS"])
def test_a_cluster_client_keeps_clusterdown(redis, question):
    assert codes(redis.pipeline([("CLUSTER", question), ("INCR", "a")]))[1] == "CLUSTERDOWN"


def test_a_node_that_starts_before_the_others_names_them_and_lets_sentinel_clients_leave(start_cluster):
    cluster = start_cluster(3, settings=durable(limits={"requestTimeout": "1s"}))
    ask(cluster["n1"], ("SET", "a", 1), number=0)
    for node in cluster.nodes:
        assert node.stop() == 0
    first = cluster["n1"].start()
    for command in ("INCR", "a"), ("BRPOP", "tasks", 1):
        with RESPConnection(first.entry["resp"]) as redis:
            assert b"loading:0" in redis.call("INFO", "persistence"), "ioredis would send nothing"
            reply = redis.call(*command)
            assert reply.code == "LOADING" and b"most nodes are away (n2, n3)" in reply.text
            assert redis.is_closed_by_server()
