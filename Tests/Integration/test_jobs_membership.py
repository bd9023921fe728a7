"""Copies of jobs follow the roster, and leadership leaves a node before the node does."""
import shutil
import sqlite3
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from pathlib import Path
from threading import Event

from cluster import ClusterMember, tribe
from job_clusters import set_roster
from job_groups import groups, wait_until_settled
from node_jobs import QUEUES, enqueue, lease, post
from waiting import wait_until

# Data directories of n1 to n3 from before jobs were replicated, with the jobs that they hold. Their clock was set to
# 2090, so that nothing in them grows old.


def leaders(node) -> set:
    return {group["leader"] for group in groups(node)}


def files(node) -> list[Path]:
    return sorted((node.folder / "data").glob("jobs-*.sqlite"))


@contextmanager
def enqueuing(node):
    """No enqueue may fail meanwhile. Afterwards each job must be delivered once."""
    ids, is_over = [], Event()

    def produce():
        while not is_over.wait(0.01):
            ids.append(enqueue(node, QUEUES[len(ids) % len(QUEUES)], "x" * 2_000))

    with ThreadPoolExecutor(1) as pool:
        producer = pool.submit(produce)
        try:
            wait_until(lambda: len(ids) >= len(QUEUES) or producer.done(), "every queue has a job", 30)
            yield
        finally:
            is_over.set()
        producer.result()
    assert sorted(job["id"] for queue in QUEUES for job in lease(node, queue, count=1_000)) == sorted(ids)


def test_a_cluster_grows_from_one_node_to_four_and_shrinks_again_while_it_serves(start_cluster):
    cluster = start_cluster(1)
    first, added = cluster["n1"], [ClusterMember(f"n{number}") for number in (2, 3, 4)]
    try:
        with enqueuing(first):
            for count, node in enumerate(added, 2):
                set_roster(cluster, [*cluster.nodes, node])
                node.start()
                wait_until(lambda node=node: node.id in leaders(first), "the new node takes partitions over", 60)
                wait_until_settled(cluster.nodes)
                votes = {tuple(copy["voter"] for copy in group["copies"]) for group in groups(node)}
                assert votes == ({(True, False)} if count == 2 else {(True, True, True)})
            wait_until(lambda: sum(len(files(node)) for node in cluster.nodes) == 3 * 4, "moved files are removed")
            set_roster(cluster, [first])
            for node in added:
                wait_until(lambda node=node: "all data has been handed over" in node.output(), "it may go", 60)
                node.kill()
            wait_until_settled([first])
    finally:
        cluster.nodes = [first, *added]


def test_a_drained_node_leads_nothing_until_it_is_taken_back(start_cluster):
    cluster = start_cluster()
    first = cluster["n1"]
    wait_until_settled(cluster.nodes)
    with enqueuing(first):
        assert tribe("drain", "n3", "--url", first.url).returncode == 0
        assert leaders(cluster["n3"]) == {"n1", "n2"}
        assert tribe("undrain", "n3", "--url", first.url).returncode == 0
        wait_until(lambda: "n3" in leaders(first), "it leads again", 30)


def test_one_of_two_nodes_hands_its_queues_over_before_it_stops(start_cluster):
    first, second = start_cluster(2).nodes
    wait_until_settled([first, second])
    with enqueuing(first):
        assert second.stop() == 0
    assert post(first, "/v1/jobs", {"type": "t"}).json()["copies"] == 1


def test_a_wiped_node_gets_new_copies_and_then_counts_again(start_cluster):
    cluster = start_cluster()
    first, second, wiped = cluster.nodes
    wait_until_settled(cluster.nodes)
    with enqueuing(first):
        wiped.kill()
        shutil.rmtree(wiped.folder / "data")
        wiped.start()
        wait_until_settled(cluster.nodes)
        second.kill()


def count_jobs(file: Path) -> int:
    with closing(sqlite3.connect(file)) as database:
        return database.execute("SELECT count(*) FROM jobs").fetchone()[0]
