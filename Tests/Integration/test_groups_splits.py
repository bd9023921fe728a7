"""A standby that is cut off takes over the home of a durable database, but not its log (durable rule: rivals)."""
import pytest
from cluster import tribe
from durable_groups import durable, primary
from expectations import metrics, total
from http_client import Connection
from job_clusters import planned, set_roster
from job_groups import wait_until_settled
from network import Network
from node_requests import connect
from placement import PARTITIONS, xxh3
from resp_client import OK, Error
from waiting import wait_until


def figure(node, name: str) -> float:
    with Connection(node.port, node.entry["host"]) as client:
        return total(metrics(client), name, 'database="8"')


def call(node, *words, number: int = 8):
    with connect(node) as redis:
        assert redis.call("SELECT", number) == OK
        return redis.call(*words)


def key_of_the_home() -> str:
    """A key of the cache in partition 8."""
    keys = (f"page:{number}" for number in range(100_000))
    return next(key for key in keys if xxh3(key.encode(), xxh3(b"test")) % PARTITIONS == 8)


def home(node) -> dict:
    return node.get("/v1/cluster/partitions")["partitions"][8]


@pytest.fixture
def split():
    """The cluster, the primary of database 8, a standby that has taken over the home alone, and the cure."""
    with Network(3) as network, planned(**durable(jobPartitions=1, replicas=3, loops=2, insecure=True)) as cluster:
        for number, node in enumerate(cluster.nodes, 1):
            node.entry["host"], node.prefix = network.address(number), network.inside(number)
        set_roster(cluster, cluster.nodes)
        cluster.start().wait_until_copied(copies=3)
        wait_until_settled(cluster.nodes)
        first = primary(cluster)
        standby = cluster.others(first)[0]
        wait_until(lambda: call(first, "SET", "session", "ada") == OK, "database 8 is served", 60)
        wait_until(lambda: figure(standby, "tribe_group_standbys"), "the standby has caught up", 60)
        links = [(cluster.nodes.index(standby) + 1, cluster.nodes.index(node) + 1) for node in cluster.others(standby)]
        for link in links:
            network.cut(*link)
        wait_until(lambda: home(standby)["primary"] == standby.id, "the standby has taken over the home", 60)

        def heal():
            for link in links:
                network.heal(*link)

        yield cluster, first, standby, heal


@pytest.mark.timed
def test_the_standby_refuses_cache_keys_and_its_return_makes_no_node_load(split):
    """A primary that has stalled in the last second yields to the rival (cache rule: overruling), and then loads
    again."""
    cluster, first, standby, heal = split
    page = key_of_the_home()
    assert call(standby, "SET", page, "written alone", number=16).code == "CLUSTERDOWN"
    wait_until(lambda: call(first, "SET", page, "agreed", number=16) == OK, "the majority serves the home's keys", 30)
    wait_until(lambda: call(first, "SET", "session", "grace") == OK, "the majority serves the database", 60)
    loads = [figure(node, "tribe_group_loads_total") for node in cluster.nodes]
    heal()
    cluster.wait_until_well(60)
    cluster.wait_until_copied(copies=3)
    wait_until_settled(cluster.nodes)
    for node in cluster.nodes:
        assert call(node, "GET", "session") == b"grace" and call(node, "GET", page, number=16) == b"agreed"
    assert [figure(node, "tribe_group_loads_total") for node in cluster.nodes] == loads


def test_the_standby_serves_the_database_after_a_recovery(split):
    cluster, _, standby, _ = split
    lost = cluster.others(standby)
    for node in lost:
        node.kill()
    words = ["jobs", "recover", *(node.id for node in lost), "--accept-loss", "--url", standby.url]
    wait_until(lambda: tribe(*words).returncode == 0, "the recovery", 60, 1)
    wait_until(lambda: not isinstance(call(standby, "GET", "session"), Error), "database 8 is served", 60)
    assert call(standby, "GETSET", "session", "grace") == b"ada"
