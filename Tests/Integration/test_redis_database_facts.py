"""What DBSIZE and INFO say of the selected database."""
import pytest
import tokens
from durable_groups import ask, durable
from job_clusters import running
from redis_contents import run
from resp_client import OK, Error, RESPConnection
from waiting import wait_until


@pytest.fixture(scope="module", params=[(1, 1), (3, 2)], ids=["1-loop", "3-nodes"])
def cluster(request):
    count, loops = request.param
    with running(count, **durable(loops=loops)) as nodes:
        for number in (16, 9):
            ask(nodes["n1"], ("SET", "elsewhere", 1), number=number)
        yield nodes


@pytest.mark.parametrize("database", [0, 3, 18, 8])
def test_dbsize_keeps_its_place_in_a_pipeline(cluster, database):
    writes = [("SET", number, 1) for number in range(40)] + [("DEL", number) for number in range(40)]
    commands = [command for write in writes for command in (write, ("DBSIZE",))]
    for node in cluster.nodes:
        assert ask(node, ("DBSIZE",), number=database) == [0]
        assert run(node, *commands, database=database)[1::2] == [*range(1, 41), *range(39, -1, -1)]
        assert run(node, ("DBSIZE",), ("SELECT", 9), ("DBSIZE",), database=database) == [0, OK, 1]
        transaction = [("MULTI",), ("SET", "k", 1), ("DBSIZE",), ("DEL", "k"), ("EXEC",)]
        with RESPConnection(node.resp_port, database=database) as redis:
            replies = redis.pipeline(transaction)[-1]
        # In the cache of a cluster it would run in parts.
        assert replies.code == "CROSSSLOT" if database == 18 and len(cluster.nodes) > 1 else replies == [OK, 1, 1]


def test_dbsize_of_the_cache_never_leaves_out_the_keys_of_a_dead_node(start_cluster):
    cluster = start_cluster(3, settings={"jobPartitions": 1})
    run(cluster["n1"], *[("SET", number, 1) for number in range(500)], database=16)
    cluster.wait_until_copied()
    cluster["n3"].kill()
    with RESPConnection(cluster["n1"].resp_port, database=16) as redis:
        def is_counted() -> bool:
            reply = redis.call("DBSIZE")
            assert reply == 500 if isinstance(reply, int) else reply.code == "CLUSTERDOWN"
            return reply == 500

        wait_until(is_counted, "the keys are counted", 30)


def test_info_and_cluster_info_deny_a_cluster_only_after_a_select_of_any_database_but_0(start_cluster, tmp_path):
    cluster = start_cluster(2, settings={"jobPartitions": 1}, secret=True)
    node = cluster["n1"]
    node.stop()
    file = tokens.write(tmp_path / "tokens.json", [tokens.entry("app", database=8)])
    cluster.give_settings(node, tokensFile=str(file))
    node.start()

    with RESPConnection(node.resp_port) as redis:
        assert redis.call("AUTH", tokens.text("app")) == OK
        assert b"cluster_enabled:1" in redis.call("INFO")
        assert b"cluster_state:ok" in redis.call("CLUSTER", "INFO")
        for database, is_cluster in [(8, False), (0, True), (7, False), (15, False), (16, False)]:
            assert redis.call("SELECT", database) == OK
            assert b"cluster_enabled:%d" % is_cluster in redis.call("INFO"), database
            state = redis.call("CLUSTER", "INFO")
            if is_cluster:
                assert b"cluster_state:ok" in state, database
            else:
                assert state == Error(b"ERR This instance has cluster support disabled"), database
            assert redis.call("CLUSTER", "SLOTS")[0][:2] == [0, 16_383]


def test_config_agrees_with_info_and_a_durable_database_leaves_the_cache_alone(start_cluster):
    def settings(redis) -> list:
        return [redis.call("CONFIG", "GET", name)[1] for name in ("maxmemory-policy", "appendonly", "appendfsync")]

    port = start_cluster(1)["n1"].entry["resp"]
    with RESPConnection(port) as durable, RESPConnection(port, database=16) as cache:
        assert settings(durable) == [b"noeviction", b"yes", b"always"]
        assert b"maxmemory_policy:noeviction" in (info := durable.call("INFO")) and b"aof_enabled:1" in info
        wanted = ("maxmemory-policy", "noeviction", "appendonly", "yes", "appendfsync", "always")
        assert durable.call("CONFIG", "SET", *wanted) == OK
        assert durable.call("CONFIG", "SET", "appendonly", "no").code == "ERR"
        queued = [("MULTI",), ("SELECT", 16), ("CONFIG", "GET", "appendonly"), ("SELECT", 0), ("EXEC",)]
        assert durable.pipeline(queued)[-1] == [OK, [b"appendonly", b"no"], OK]
        assert settings(cache) == [b"allkeys-s3fifo", b"no", b"everysec"]
