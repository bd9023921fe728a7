"""A node that is cut off refuses the cache. Before the finish, it only starts nothing from nothing (Cache rule 37)."""
import pytest
from expectations import post_json
from http_client import Connection
from job_clusters import planned, set_roster
from network import Network
from node_requests import connect
from resp_client import OK, Error
from waiting import wait_until

COUNTER, LIST, PAGE = "{shop}counter", "{shop}list", "{shop}page"
TIDY = "if redis.call('LLEN', KEYS[1]) == 0 then return redis.call('DEL', KEYS[1]) end"
REFUSED = [
    ("INCR", COUNTER), ("APPEND", COUNTER, 0), ("SETNX", COUNTER, 0), ("SET", COUNTER, 0, "PX", 60_000, "nx"),
    ("SETBIT", COUNTER, 0, 1), ("PFADD", COUNTER, "x"), ("EVAL", TIDY, 1, LIST), ("EVAL_RO", "return 1", 1, LIST),
    ("LLEN", LIST), ("LRANGE", LIST, 0, -1), ("SORT_RO", LIST), ("SUNION", LIST, "elsewhere"), ("RPUSH", LIST, 1)]


@pytest.fixture
def hosts(request):
    with Network(3) as network, planned(insecure=True, loops=2) as cluster:
        for number, node in enumerate(cluster.nodes, 1):
            node.entry["host"], node.prefix = network.address(number), network.inside(number)
        set_roster(cluster, cluster.nodes)
        if request.param == "unfinished":
            cluster.as_upgraded()
        cluster.start().wait_until_copied()
        yield network, cluster


def is_refusal(reply) -> bool:
    return isinstance(reply, Error) and reply.code == "CLUSTERDOWN"


def post(node, path: str, body: dict):
    with Connection(node.port, node.entry["host"]) as client:
        return post_json(client, path, body)


def node_without_keys(cluster):
    members = cluster["n1"].get("/v1/cluster/status")["nodes"]
    empty = [member["id"] for member in members if member["figures"] and member["figures"]["keys"] == 0]
    return cluster[empty[0]] if len(empty) == 1 else None


@pytest.mark.parametrize("hosts", ["new"], indirect=True)
def test_a_node_that_is_cut_off_gives_no_old_value_and_no_lock(hosts):
    network, cluster = hosts
    keys = [f"session-{number}" for number in range(60)]
    with connect(cluster["n1"], database=1) as inside, connect(cluster["n3"], database=1) as outside:
        assert set(inside.pipeline(("SET", key, "old") for key in keys)) == {OK}
        assert set(outside.pipeline(("GET", key) for key in keys)) == {b"old"}
        for host in (1, 2):
            network.cut(host, 3)
        wait_until(lambda: set(inside.pipeline(("SET", key, "new") for key in keys)) == {OK}, "two nodes go on", 30)
        assert all(map(is_refusal, outside.pipeline(("GET", key) for key in keys)))
        assert b"most nodes" in outside.call("SET", "lock", "n3", "NX").text
        assert post(cluster["n3"], "/v1/cache/sold/increment", {}).status == 503

        for host in (1, 2):
            network.heal(host, 3)
        cluster.wait_until_well(60)
        wait_until(lambda: set(outside.pipeline(("GET", key) for key in keys)) == {b"new"}, "it serves again", 30)


@pytest.mark.parametrize("hosts", ["unfinished"], indirect=True)
def test_a_node_that_is_cut_off_without_a_copy_refuses_to_build_on_it(hosts):
    network, cluster = hosts
    with connect(cluster["n1"], database=1) as redis:
        assert redis.pipeline([("INCRBY", COUNTER, 10_000), ("RPUSH", LIST, 1, 2, 3)]) == [10_000, 3]
    third = wait_until(lambda: node_without_keys(cluster), "one node has no copy", 30)
    links = [(cluster.nodes.index(third) + 1, cluster.nodes.index(other) + 1) for other in cluster.others(third)]
    for link in links:
        network.cut(*link)
    wait_until(lambda: {row["primary"] for row in third.get("/v1/cluster/partitions")["partitions"]} == {third.id},
               "it has taken everything over", 60, interval=0.3)

    with connect(third, database=1) as redis:
        assert [command for command in REFUSED if not is_refusal(redis.call(*command))] == []
        assert is_refusal(redis.pipeline([("MULTI",), ("SET", PAGE, "half"), ("INCR", COUNTER), ("EXEC",)])[-1])
        assert redis.pipeline([("GET", PAGE), ("EXISTS", LIST), ("SET", PAGE, "nx", "EX", 600)]) == [None, 0, OK]
    assert post(third, "/v1/cache/%7Bshop%7Dcounter/increment", {}).status == 503
    batch = post(third, "/v1/cache/batch", {"operations": [{"op": "increment", "key": COUNTER}]})
    assert batch.json()["results"][0]["status"] == 503

    for link in links:
        network.heal(*link)
    cluster.wait_until_well(60)
    cluster.wait_until_copied()
    with connect(third, database=1) as redis:
        wait_until(lambda: redis.pipeline([("GET", PAGE), ("LLEN", LIST)]) == [b"nx", 3], "both sides are merged", 30)
        assert redis.call("INCR", COUNTER) == 10_001
