"""A node that is cut off refuses the cache (cache rule: majority lease)."""
import pytest
from expectations import post_json
from http_client import Connection
from job_clusters import planned, set_roster
from network import Network
from node_requests import connect
from resp_client import OK, Error
from waiting import wait_until


@pytest.fixture
def hosts():
    with Network(3) as network, planned(insecure=True, loops=2) as cluster:
        for number, node in enumerate(cluster.nodes, 1):
            node.entry["host"], node.prefix = network.address(number), network.inside(number)
        set_roster(cluster, cluster.nodes)
        cluster.start().wait_until_copied()
        yield network, cluster


def is_refusal(reply) -> bool:
    return isinstance(reply, Error) and reply.code == "CLUSTERDOWN"


def post(node, path: str, body: dict):
    with Connection(node.port, node.entry["host"]) as client:
        return post_json(client, path, body)


def test_a_node_that_is_cut_off_gives_no_old_value_and_no_lock(hosts):
    network, cluster = hosts
    keys = [f"session-{number}" for number in range(60)]
    with connect(cluster["n1"], database=16) as inside, connect(cluster["n3"], database=16) as outside:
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
