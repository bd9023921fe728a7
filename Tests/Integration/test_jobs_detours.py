"""Jobs go on while nodes leave, a link is cut, or one job is as large as it may be."""
import sqlite3
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest
from cluster import tribe
from expectations import metrics, total
from http_client import Connection
from job_clusters import (
    QUEUES,
    all_jobs,
    data,
    fill,
    planned,
    remove_page_checksums,
    running,
    set_roster,
    status_says,
    takes_jobs,
    try_to_fill,
    wait_until_all_is_well,
    wait_until_copied,
)
from job_groups import groups, wait_until_settled
from network import Network
from node_jobs import enqueue, lease, post
from waiting import wait_until

pytestmark = pytest.mark.full


@pytest.mark.parametrize("restarted, late", [
    ("n1", None), ("n2+n3", None), ("n2+n3", "n3"), ("n1+n2+n3", None), ("n1+n2+n3", "n3")])
def test_a_cluster_goes_on_shrinking_after_restarts(restarted, late):
    with running() as cluster:
        first, *removed = everybody = list(cluster.nodes)
        ids = fill(first, each=10, payload="x" * 10_000)
        # A node starts only with a file that names it, so the others keep theirs.
        cluster.generation += 1
        first.write(cluster.members([first]))
        wait_until(lambda: all('"generation":2' in (data(node) / "roster").read_text() for node in everybody),
                   "all have the new roster", interval=0.001)
        victims = [node for node in everybody if node.id in restarted]
        for node in victims:
            node.kill()
        for node in victims:
            if node.id == late:
                wait_until(lambda: all(copy["node"] != "n2" for group in groups(first) for copy in group["copies"]),
                           "the other two have changed members without it", 30)
            node.start()
        wait_until_settled([first])
        for node in removed:
            node.kill()
        assert set(all_jobs(first)) == ids and takes_jobs(first)


def test_new_leaders_shrink_a_cluster_whose_third_node_stays_dead():
    """A new leader that removed the live voter first would be left with the dead one, and no majority."""
    with running() as cluster:
        first, second, _ = everybody = list(cluster.nodes)
        ids = fill(first)
        for node in everybody:
            node.kill()
        cluster.generation += 1
        first.write(cluster.members([first]))
        first.start()
        second.start()
        wait_until_settled([first])
        second.kill()
        assert set(all_jobs(first)) == ids and takes_jobs(first)


def test_a_node_with_the_only_copies_is_not_drained_but_can_be_removed():
    with running(jobReplicas=1) as cluster:
        ids = fill(cluster["n1"])
        holder = cluster[groups(cluster["n1"])[0]["leader"]]
        others = cluster.others(holder)
        refused = tribe("drain", holder.id, "--url", others[0].url)
        assert refused.returncode == 1 and "Remove it from the roster while it runs" in refused.stderr
        set_roster(cluster, others)
        wait_until(lambda: others[0].get("/v1/cluster/status")["generation"] == 2, "the roster is in force")
        wait_until_all_is_well(others[0])
        holder.kill()
        assert set(all_jobs(others[0])) == ids


def test_a_drain_waits_while_the_node_is_needed_for_a_majority():
    with running() as cluster:
        first, _, dead = cluster.nodes
        dead.kill()
        waiting = tribe("drain", "n2", "--timeout", "4s", "--url", first.url)
        assert waiting.returncode == 1 and "partitions still need n2" in waiting.stderr
        dead.start()
        assert tribe("drain", "n2", "--timeout", "50s", "--url", first.url).returncode == 0


def test_a_job_wakes_another_worker_if_the_first_takes_a_more_urgent_one():
    with running(1) as cluster, ThreadPoolExecutor(2) as pool:
        (node,) = cluster.nodes
        enqueue(node, "work", "makes the file")
        lease(node, "work")

        def waiting() -> float:
            with Connection(node.port) as client:
                return total(metrics(client), "tribe_jobs_waiting_workers")

        workers = []
        for request in ({}, {"types": ["mail"]}):
            workers.append(pool.submit(post, node, "/v1/queues/work/lease", {"wait": "15s", **request}))
            wait_until(lambda: waiting() == len(workers), "the worker waits")
        post(node, "/v1/jobs/batch", {"jobs": [{"type": "mail", "queue": "work"},
                                               {"type": "report", "queue": "work", "priority": 9}]})
        assert [[job["type"] for job in worker.result().json()["jobs"]] for worker in workers] == [["report"], ["mail"]]


def test_with_one_link_cut_jobs_go_through_the_third_node():
    with Network(3) as network, planned(insecure=True) as cluster:
        for number, node in enumerate(cluster.nodes, 1):
            node.entry["host"], node.prefix = network.address(number), network.inside(number)
        set_roster(cluster, cluster.nodes)
        first, second, _ = cluster.start().nodes
        wait_until_settled(cluster.nodes)
        network.cut(1, 2)
        for node in (first, second):
            wait_until(lambda node=node: takes_jobs(node), "all queues take jobs", 30)
        wait_until(lambda: "n2" in first.get("/v1/cluster/status")["missing"], "the link is down", 30)
        wait_until_copied(cluster)
        ids = fill(first, payload="x" * 100_000) | fill(second)
        assert ids <= {job["id"] for queue in QUEUES for job in lease(second, queue)}
        network.heal(1, 2)
        wait_until_all_is_well(first)
        assert takes_jobs(first) and takes_jobs(second)


@pytest.mark.heavy
def test_the_largest_job_causes_no_election():
    with running(jobs={"payloadMax": "64MiB"}, cache={"memory": "1GiB"}, limits={"requestTimeout": "20s"}) as cluster:
        first = cluster["n1"]
        wait_until_all_is_well(first)
        terms = [group["term"] for group in groups(first)]
        payload = "x" * ((64 << 20) - 2)
        for node in cluster.nodes[:2]:
            job_id = enqueue(node, "large", payload)
            (job,) = lease(cluster["n3"], "large")
            assert job["id"] == job_id and len(job["payload"]) == len(payload)
        assert [group["term"] for group in groups(first)] == terms


def test_a_file_of_a_later_release_calls_for_that_release():
    with running(1, jobPartitions=1) as cluster:
        (node,) = cluster.nodes
        fill(node)
        assert node.stop() == 0
        remove_page_checksums(data(node) / "jobs-00.sqlite")
        with closing(sqlite3.connect(data(node) / "jobs-00.sqlite")) as database:
            database.execute("PRAGMA user_version = 99")
        node.start()
        status = status_says(node, "n1: a later release of Tribe wrote it")
        assert "run that release or a newer one" in status and "repair" not in status + node.output()
        assert "--accept-loss" not in try_to_fill(node)[0]["detail"]
