"""A passing outage of a durable database says LOADING, where a client may safely send its pipeline again (Durable
rule 16)."""
import pytest
from durable_groups import ask, durable
from job_clusters import planned
from resp_client import OK, Error, RESPConnection, Status, encode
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
