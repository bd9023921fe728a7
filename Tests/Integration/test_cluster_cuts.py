"""Requests survive a link that breaks at one end, and their late copies do no harm
(job rules: request ids, repeated leases)."""
import json
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import pytest
from durable_groups import durable, primary
from expectations import metrics, total
from http_client import Connection, render_request
from job_clusters import planned, set_roster
from job_groups import groups
from network import Network, run
from node_jobs import complete, enqueue, lease
from resp_client import OK, RESPConnection, encode
from waiting import wait_until

pytestmark = [pytest.mark.full, pytest.mark.heavy]

# With a slow heartbeat, no node gives up a silent link by itself.
SETTINGS = durable(jobPartitions=1, insecure=True, membership={"heartbeat": "2s"}, limits={"requestTimeout": "10s"})


@pytest.fixture(scope="module")
def network():
    with Network(3) as network:
        yield network


@pytest.fixture(scope="module")
def shared_cluster(network):
    with planned(**SETTINGS) as cluster:
        for node in cluster.nodes:
            node.entry["host"], node.prefix = network.address(host(node)), network.inside(host(node))
        set_roster(cluster, cluster.nodes)
        yield cluster.start()


@pytest.fixture
def cluster(shared_cluster):
    shared_cluster.wait_until_settled()
    return shared_cluster


def host(node) -> int:
    return int(node.id.removeprefix("n"))


def job_leader(cluster):
    return cluster[groups(cluster["n1"])[0]["leader"]]


def connections(node, peer) -> list[tuple[int, str]]:
    """The unacknowledged bytes of each connection, and its two ports as nftables joins them."""
    listing = run(*node.prefix, "ss", "-Htn", "state", "established", "dst", peer.entry["host"]).stdout
    return [(int(unacknowledged), f"{near.rpartition(':')[2]} . {far.rpartition(':')[2]}")
            for _, unacknowledged, near, far in map(str.split, listing.splitlines())]


@contextmanager
def link_breaking_at(node, peer):
    """Loses all that `node` sends to `peer`, and then resets its end. The peer only sees new connections."""
    ports = ", ".join(ports for _, ports in connections(node, peer))
    old = f"ip daddr {peer.entry['host']} tcp sport . tcp dport {{ {ports} }}"
    run(*node.prefix, "nft", f"table ip broken {{ chain out {{ type filter hook output priority 0; {old} drop; }}; }}")
    yield
    run(*node.prefix, "nft", f"insert rule ip broken out {old} reject with tcp reset")


def waiting_workers(node) -> float:
    with Connection(node.port, node.entry["host"]) as client:
        return total(metrics(client), "tribe_jobs_waiting_workers")


def test_a_late_copy_of_a_lease_request_keeps_no_job_from_a_worker(network, cluster):
    leader = job_leader(cluster)
    asker = cluster.others(leader)[0]
    enqueue(leader, "late", "first")

    # The request stays in the cut link, and its second copy goes through the third node.
    network.cut(host(leader), host(asker))
    try:
        (job,) = lease(asker, "late", wait="15s")
        assert complete(leader, job) == 200
    finally:
        network.heal(host(leader), host(asker))
    wait_until(lambda: not any(count for count, _ in connections(asker, leader)), "the first copy arrives", 30, 0.1)
    assert lease(asker, "late") == [] and waiting_workers(leader) == 0

    with ThreadPoolExecutor(1) as pool:
        worker = pool.submit(lease, leader, "late", wait="10s")
        wait_until(lambda: waiting_workers(leader) == 1, "the worker waits")
        second = enqueue(leader, "late", "second")
        assert [job["id"] for job in worker.result()] == [second]


def test_a_grant_is_repeated_if_only_the_leader_sees_the_link_break(cluster):
    leader = job_leader(cluster)
    asker = cluster.others(leader)[-1]
    job_id = enqueue(leader, "broken", "only")
    body = json.dumps({"wait": "10s"}).encode()

    with Connection(asker.port, asker.entry["host"]) as worker:
        with link_breaking_at(leader, asker):
            worker.send(render_request("POST", "/v1/queues/broken/lease", worker.host, body=body))
            wait_until(lambda: leader.get(f"/v1/jobs/{job_id}")["state"] == "leased", "the job is granted")
        assert [job["id"] for job in worker.read_response().json()["jobs"]] == [job_id]


@pytest.mark.parametrize("database", [16, 8])
def test_a_write_runs_once_if_only_the_primary_sees_the_link_break(cluster, database):
    holder = primary(cluster)
    asker = next(node for node in cluster.others(holder) if node is not job_leader(cluster))
    key = holder.own_keys("count", 100)[0]

    with RESPConnection(asker.entry["resp"], asker.entry["host"]) as redis:
        assert redis.pipeline([("SELECT", database), ("INCR", key)]) == [OK, 1]
        with link_breaking_at(holder, asker):
            redis.send(encode("INCR", key))
        assert redis.read() == 2
        assert redis.call("INCR", key) == 3
