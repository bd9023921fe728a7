"""Jobs on three nodes: enqueued at any node, leased at any other, and still there when a node is killed."""
from concurrent.futures import ThreadPoolExecutor

import pytest
from cluster import Cluster, tribe
from http_client import Connection
from job_groups import groups
from node_jobs import QUEUES, complete, enqueue, lease, post
from waiting import wait_until


@pytest.fixture
def cluster():
    cluster = Cluster(3, settings={"loops": 1})
    try:
        cluster.start()
        yield cluster
    finally:
        cluster.end()


def test_a_job_enqueued_at_one_node_is_leased_at_another_and_settled_at_a_third(shared_cluster):
    first, second, third = shared_cluster.nodes
    for queue in QUEUES:
        job_id = enqueue(first, queue, {"queue": queue})
        (job,) = lease(second, queue)
        assert job["id"] == job_id and job["payload"] == {"queue": queue}
        assert complete(third, job) == 200
        assert lease(first, queue) == []


def test_a_worker_that_waits_at_any_node_gets_a_job_as_soon_as_there_is_one(shared_cluster):
    with ThreadPoolExecutor(3) as pool:
        for queue in QUEUES[:4]:
            waiting = pool.submit(lease, shared_cluster.nodes[1], *QUEUES, wait="10s")
            # A worker that has not asked yet finds the job at once, which is as good.
            enqueue(shared_cluster.nodes[2], queue, 1)
            (job,) = waiting.result()
            assert complete(shared_cluster.nodes[0], job) == 200


def test_what_was_acknowledged_survives_a_killed_leader_and_what_was_settled_stays_so(cluster):
    first, victim, _ = cluster.nodes
    done = [enqueue(first, queue, "done") for queue in QUEUES]
    for job in (job for queue in QUEUES for job in lease(first, queue)):
        assert complete(first, job) == 200
    kept = {enqueue(first, queue, "kept") for queue in QUEUES}
    victim.kill()
    missed = {enqueue(first, queue, "new") for queue in QUEUES}
    assert {job["id"] for queue in QUEUES for job in lease(first, queue)} == kept | missed
    assert {first.get(f"/v1/jobs/{job}")["state"] for job in done} == {"completed"}
    table = tribe("partitions", "--url", first.url).stdout
    assert table.count("at-risk") == 4 and "n1,n2,n3" in table and "n2: it can't be reached" in table
    assert "4 job partitions have too few undamaged replicas" in first.get("/v1/cluster/status")["issues"]
    # A leader elected after the kill cannot know how far behind the victim is, but none may call it current.
    written = {int(job[-2:], 16) for job in missed}
    wait_until(lambda: all(copy["behind"] != 0 for group in groups(first) if group["id"] in written
                           for copy in group["copies"] if copy["node"] == victim.id), "the victim is not current")


def test_waiting_workers_get_their_jobs_from_the_next_leader(cluster):
    first, victim, _ = cluster.nodes
    wanted = [[queue] for queue in QUEUES] + [[f"{queue}-{part}" for part in "abcd"] for queue in QUEUES]
    with ThreadPoolExecutor(len(wanted)) as pool:
        workers = [pool.submit(lease, first, *queues, wait="30s") for queues in wanted]
        wait_until(lambda: sum(map(waiting_workers, cluster.nodes)) == 5 * len(QUEUES), "all workers wait")
        victim.kill()
        ids = [[enqueue(first, queues[-1], 1)] for queues in wanted]
        assert [[job["id"] for job in worker.result()] for worker in workers] == ids


def waiting_workers(node) -> int:
    with Connection(node.port) as client:
        lines = client.request("GET", "/metrics").body.decode().splitlines()
    return sum(int(line.split()[-1]) for line in lines if line.startswith("tribe_jobs_waiting_workers"))


def test_without_a_majority_queues_wait_and_say_for_whom(cluster):
    first, second, third = cluster.nodes
    kept = {enqueue(first, queue, "kept") for queue in QUEUES}
    second.kill()
    third.kill()
    wait_until(lambda: {group["state"] for group in groups(first)} == {"no-quorum"}, "the outage is known", 30)
    problem = post(first, "/v1/jobs", {"type": "t"}).json()
    assert problem["code"] == "no_quorum" and "n2, n3 cannot be reached" in problem["detail"]
    third.start()
    wait_until(lambda: all(group["leader"] for group in groups(first)), "two nodes elect leaders", 30)
    assert {job["id"] for queue in QUEUES for job in lease(first, queue)} == kept
