"""Cluster-wide figures of queues while their leaders change. Alerts begin and end on a single reading of them."""
import re
import threading
from concurrent.futures import ThreadPoolExecutor

from http_client import Connection
from job_client import settle
from job_clusters import QUEUES, fill, running
from job_groups import wait_until_settled
from node_jobs import lease, post
from waiting import wait_until


def dead_counts(node, stop: threading.Event) -> set[int]:
    """Every number of dead jobs that the node gives for any queue, until `stop`."""
    seen = set()
    with Connection(node.port) as client:
        while not stop.wait(0.002):
            page = client.request("GET", "/metrics?scope=cluster").body.decode()
            seen.update(map(int, re.findall(r"^tribe_jobs_dead_recently\S* (\d+)$", page, re.MULTILINE)))
    return seen


def test_a_queue_is_neither_counted_twice_nor_from_an_old_state_when_its_leader_changes():
    with running() as cluster, ThreadPoolExecutor(1) as pool:
        for deaths, victim in enumerate(cluster.nodes, 1):
            witness, stop = cluster.others(victim)[0], threading.Event()
            fill(witness)
            jobs = [job for queue in QUEUES for job in lease(witness, queue)]
            with Connection(witness.port) as client:
                assert [settle(client, job, "fail", retry=False).status for job in jobs] == [200] * len(QUEUES)
            # Followers have yet to apply the last of these.
            victim.kill()
            seen = pool.submit(dead_counts, witness, stop)
            try:
                victim.start()
                wait_until_settled(cluster.nodes)
            finally:
                stop.set()
            assert seen.result() == {deaths}


def test_queues_beyond_those_with_a_label_add_up_over_nodes_in_one_family():
    def page(node, query: str = "") -> str:
        with Connection(node.port) as client:
            return client.request("GET", f"/metrics{query}").body.decode()

    def ready(text: str) -> int:
        return sum(map(int, re.findall(r'^tribe_jobs\{.*state="ready"\} (\d+)$', text, re.MULTILINE)))

    with running() as cluster:
        jobs = [{"type": "t", "queue": f"many-{number}"} for number in range(600)]
        results = post(cluster["n1"], "/v1/jobs/batch", {"jobs": jobs}).json()["results"]
        assert {result["status"] for result in results} == {202}
        wait_until(lambda: sum('"(others)"' in page(node) for node in cluster.nodes) > 1, "nodes have other queues", 30)
        assert [page(node).count("# TYPE tribe_jobs gauge") for node in cluster.nodes] == [1, 1, 1]
        wait_until(lambda: ready(page(cluster["n1"], "?scope=cluster")) == len(jobs), "each job counts once", 30)
