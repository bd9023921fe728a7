"""A server that has run alone takes writes among unseen peers only if the cluster begins with its data."""
import json
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import pytest
from cluster import tribe
from durable_groups import ask, group
from http_client import Connection
from job_clusters import QUEUES, all_jobs, data, fill, planned, takes_jobs, try_to_fill
from node_jobs import lease
from node_requests import succeed
from resp_client import BrokenReply, Error
from waiting import wait_until


@pytest.fixture
def cluster():
    with planned(generation=2, loops=2) as cluster:
        yield cluster


def start_alone(cluster, /, **changes):
    node = cluster["n1"]
    node.write(cluster.members([node]) | {"generation": 1} | changes)
    node.start()
    cluster.wait_until_settled()
    return node


def grow(cluster, node):
    cluster.give_settings(node)
    wait_until(lambda: len(node.states()) == 3, "the roster has grown")


def meet_a_peer(cluster):
    """After a start, a node that has kept its jobs alone first asks a peer whether its disk is an old one."""
    cluster.give_settings(cluster["n2"])
    cluster["n2"].start()
    wait_until(lambda: cluster["n1"].states()["n2"] == "alive" and "second node" not in status(cluster["n1"]), "a peer")


def status(node) -> str:
    return tribe("status", "--url", node.url).stdout


def try_to_lock(node) -> list:
    """Has no reply if the connection closes, as it does when the node learns that it has no majority."""
    with suppress(BrokenReply, ConnectionError), group(node) as redis:
        return [redis.call("SET", "lock", "bob", "NX")]
    return []


def assert_refuses(node):
    with ThreadPoolExecutor() as pool:
        lock = pool.submit(wait_until, lambda: try_to_lock(node), "the lock gets a reply", 30)
        (problem,) = try_to_fill(node)
        assert problem["status"] == 503 and "tribe jobs begin --without n2 --without n3" in problem["detail"]
        assert isinstance(lock.result()[0], Error)


def test_a_server_that_was_tried_under_another_name_waits_until_it_is_confirmed(cluster):
    node = start_alone(cluster, cluster="tribe")
    ask(node, ("SET", "hello", 1))
    # The second start no longer finds the foreign roster.
    for _ in range(2):
        node.kill()
        cluster.give_settings(node)
        node.start()
    assert_refuses(node)

    succeed(node, "jobs", "begin", "--without", "n2", "--without", "n3")
    wait_until(lambda: not (data(node) / "renamed").exists(), "the confirmation is kept")
    node.kill()
    node.start()
    meet_a_peer(cluster)
    assert takes_jobs(node) and ask(node, ("GET", "hello")) == [b"1"]


def test_every_request_that_runs_out_of_time_says_why(cluster):
    node = start_alone(cluster)
    grow(cluster, node)
    assert_refuses(node)
    with Connection(node.port) as client:
        # The deadlines fall on all phases of the connections' sweep.
        for time in range(1, 100, 3):
            headers = {"X-Request-Timeout": f"{time}ms", "Content-Type": "application/json"}
            answer = client.request("POST", "/v1/jobs", body=b'{"type": "t"}', headers=headers)
            assert "tribe jobs begin" in answer.json()["detail"]


def test_an_unused_server_whose_roster_grows_by_reload_waits_for_its_peers(cluster):
    node = start_alone(cluster)
    with ThreadPoolExecutor() as pool:
        worker = pool.submit(lease, node, *QUEUES, wait="3s")
        grow(cluster, node)
        assert_refuses(node)
        assert not isinstance(worker.exception(), OSError)
    for other in cluster.nodes[1:]:
        other.start()
    cluster.wait_until_settled()
    assert takes_jobs(node)


def test_a_used_server_keeps_serving_when_it_is_renamed_alone_and_then_grows(cluster):
    node = start_alone(cluster, cluster="tribe")
    ids = fill(node)
    node.stop()
    ids |= fill(start_alone(cluster))
    grow(cluster, node)
    ids |= fill(node)
    node.kill()
    node.start()
    meet_a_peer(cluster)
    assert set(all_jobs(node)) == ids


@pytest.mark.parametrize("joins", [False, True])
def test_init_confirms_the_data_of_the_founding_server_only(cluster, joins, tmp_path):
    folder = tmp_path / "server"
    cluster.settings["dataDir"] = str(folder / "data/n1")
    node = start_alone(cluster, cluster="tribe")
    ids = fill(node)
    node.stop()
    words = ["test", "a.example.com", "b.example.com", "c.example.com"]
    if joins:
        assert tribe("init", *words, "--dir", str(tmp_path / "first")).returncode == 0
        words = ["--join", str(tmp_path / "first/join.json"), "--node", "n1"]
    assert len(json.loads(tribe("init", *words, "--dir", str(folder), "--json").stdout)["nodes"]) == 3

    cluster.give_settings(node)
    node.start()
    if joins:
        assert_refuses(node)
    else:
        wait_until(lambda: "jobs wait for a second node" in status(node), "only the wait for a peer is left")
        succeed(node, "jobs", "begin", "--without", "n2", "--without", "n3")
        assert set(all_jobs(node)) == ids and takes_jobs(node)
