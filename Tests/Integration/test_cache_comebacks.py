"""A key that a client was told is gone stays gone when the nodes with its old value return."""
import shutil

from cluster import Cluster
from expectations import metrics, total
from http_client import Connection
from job_clusters import data
from node_status import condition
from resp_client import OK
from test_snapshot import client
from waiting import wait_until

KEYS = range(60)


def cleared(node) -> float:
    with Connection(node.port) as http:
        return total(metrics(http), "tribe_cache_partitions_cleared_total")


def test_a_hidden_key_that_a_command_would_have_ended_stays_away(start_cluster):
    ways = {"getdel": ("GETDEL",), "now": ("EXPIRE", 0), "soon": ("PEXPIRE", 1), "getex": ("GETEX", "PX", 1)}
    cluster: Cluster = start_cluster(3, settings={"jobPartitions": 1})
    first, second, third = cluster.nodes
    cluster.wait_until_copied()
    assert first.stop() == 0
    with client(third) as redis, Connection(third.port) as http:
        assert {redis.call("SET", f"{way}:{key}", "old") for way in [*ways, "read"] for key in KEYS} == {OK}
        assert {http.request("PUT", f"/v1/cache/{key}?ttl=1d", body=b"old").status for key in KEYS} == {201}
    assert (second.stop(), third.stop()) == (0, 0)

    first.start()
    second.start()
    wait_until(lambda: condition(first, "copies_away") == 1, "the keys are hidden", 30)
    with client(first) as redis, Connection(first.port) as http:
        wait_until(lambda: all(redis.call("GET", f"read:{key}") in (None, b"old") for key in KEYS), "it serves", 30)
        for way, (name, *rest) in ways.items():
            assert {redis.call(name, f"{way}:{key}", *rest) for key in KEYS} <= {None, 0, 1, b"old"}
        assert {http.request("POST", f"/v1/cache/{key}/touch?ttl=1ms").status for key in KEYS} <= {204, 404}

        third.start()
        wait_until(lambda: {redis.call("GET", f"read:{key}") for key in KEYS} == {b"old"}, "the keys are back", 30)
        assert {redis.call("GET", f"{way}:{key}") for way in ways for key in KEYS} == {None}
        assert {http.request("GET", f"/v1/cache/{key}").status for key in KEYS} == {404}


def test_a_majority_on_empty_disks_takes_no_deleted_key_from_the_third(start_cluster):
    cluster: Cluster = start_cluster(3, settings={"jobPartitions": 1, "replicas": 3})
    *wiped, third = cluster.nodes
    cluster.wait_until_copied()
    with client(third) as redis:
        assert {redis.call("SET", key, "old") for key in KEYS} == {OK}
    assert third.stop() == 0
    with client(wiped[0]) as redis:
        assert {redis.call("DEL", key) for key in KEYS} == {1}
    for node in wiped:
        node.kill()
    for node in wiped:
        shutil.rmtree(data(node))
        node.start()
    cluster.wait_until_seen(wiped[1].id, "alive", wiped[:1])
    with client(wiped[0]) as redis:
        wait_until(lambda: {redis.call("GET", key) for key in KEYS} == {None}, "the two serve", 30)

    def has_ended_well() -> bool:
        with client(third) as redis:
            assert b"old" not in [redis.call("GET", key) for key in KEYS]
        return sum(cleared(node) for node in cluster.nodes) > 0

    third.start()
    wait_until(has_ended_well, "the old entries are cleared", 30)
    assert has_ended_well()
