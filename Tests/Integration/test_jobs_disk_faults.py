"""A disk that is full, fails or has damaged a file at one of three nodes: jobs go on, and the node says why."""
import subprocess

import pytest
from cluster import Cluster, tribe
from http_client import Connection
from job_clusters import status_says
from job_groups import groups, partition_of, wait_until_settled
from node_jobs import enqueue, lease, post
from node_status import wait_for_complaint
from support_files import SUPPORT
from waiting import wait_until

PAGE = 4_096


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    library = tmp_path_factory.mktemp("disk") / "failing_disk.so"
    subprocess.run(["clang", "-shared", "-fPIC", "-o", library, SUPPORT / "failing_disk.c"], check=True)
    cluster = Cluster(3, settings={"jobPartitions": 2})
    for node in cluster.nodes:
        node.prefix = ("env", f"LD_PRELOAD={library}", f"DISK_FAULTS={node.folder}")
    try:
        yield cluster.start()
    finally:
        cluster.end()


class Queue:
    """With some jobs. Its leader is the victim."""

    def __init__(self, cluster, name: str):
        wait_until_settled(cluster.nodes)
        self.cluster, self.name, self.payloads = cluster, name, {}
        self.add(cluster.nodes[0])
        self.partition = partition_of(next(iter(self.payloads)))
        self.victim = cluster[groups(cluster.nodes[0])[self.partition]["leader"]]
        self.other = cluster.others(self.victim)[0]
        self.file = self.victim.folder / f"data/jobs-{self.partition:02}.sqlite"

    def add(self, node):
        for _ in range(10):
            payload = f"{self.name} {len(self.payloads)} " + "x" * 30_000
            self.payloads[enqueue(node, self.name, payload)] = payload

    def complaint(self, word: str) -> dict:
        return wait_for_complaint(self.victim, word)

    def check_all_are_delivered(self):
        assert {job["id"]: job["payload"] for job in lease(self.other, self.name)} == self.payloads

    def check_victim_leads_again(self):
        wait_until_settled(self.cluster.nodes)
        # The leader follows the primary of the partition's first durable database, which returns a moment later.
        wait_until(lambda: groups(self.other)[self.partition]["leader"] == self.victim.id, "it leads again", 30, 0.1)
        self.cluster.wait_until_copied()
        wait_until_settled(self.cluster.nodes)


@pytest.mark.parametrize("fault, word", [("full", "disk is full"), ("sync", "I/O error")])
def test_jobs_go_on_while_a_disk_refuses(cluster, fault, word):
    queue = Queue(cluster, fault)
    (queue.victim.folder / fault).touch()
    queue.add(queue.other)
    queue.add(queue.victim)
    assert "free disk space or repair the disk" in queue.complaint(word)["remedy"]
    wait_until(lambda: word in tribe("partitions", "--url", queue.other.url).stdout, "other nodes name the fault")
    assert groups(queue.other)[queue.partition]["state"] == "at-risk"
    (queue.victim.folder / fault).unlink()
    queue.check_victim_leads_again()
    queue.check_all_are_delivered()


def test_a_leader_whose_disk_hangs_hands_over(cluster):
    queue = Queue(cluster, "hang")
    (queue.victim.folder / "hang").touch()
    try:
        job = {"type": "t", "queue": "hang", "payload": 1, "unique": {"key": "once"}}
        taken = wait_until(lambda: post(queue.other, "/v1/jobs", job).json().get("id"), "the queue takes a job", 15)
        queue.payloads[taken] = 1
        queue.add(queue.victim)
        assert "check the disk" in status_says(queue.victim, f"{queue.victim.id}: the disk has not answered")
        queue.complaint("has not answered")
        wait_until(lambda: all(group["leader"] != queue.victim.id for group in groups(queue.other)), "it leads nothing")
        with Connection(queue.victim.port) as client:
            assert client.request("GET", "/metrics").status == 200
    finally:
        (queue.victim.folder / "hang").unlink()
    queue.check_victim_leads_again()
    queue.check_all_are_delivered()


def test_a_node_below_its_reserve_lets_others_lead(cluster):
    queue = Queue(cluster, "reserve")
    cluster.generation += 1
    cluster.give_settings(queue.victim, jobs={"diskReserve": 1 << 49})
    assert queue.complaint("jobs.diskReserve")["remedy"] == "free disk space, or purge queues"
    queue.add(queue.victim)
    assert groups(queue.victim)[queue.partition]["leader"] != queue.victim.id
    cluster.generation += 1
    for node in cluster.nodes:
        cluster.give_settings(node)
    queue.check_victim_leads_again()
    queue.check_all_are_delivered()


@pytest.mark.parametrize("damage", ["page", "payload"])
def test_a_damaged_file_is_set_aside_and_replaced(cluster, damage):
    queue = Queue(cluster, damage)
    assert queue.victim.stop() == 0
    before = set(queue.file.parent.glob("*.damaged*"))
    sound = queue.file.read_bytes()
    queue.file.write_bytes(sound[:2 * PAGE] + b"\xee" * PAGE + sound[3 * PAGE:] if damage == "page"
                           else sound.replace(b"payload 3 x", b"payload 3 y"))
    queue.victim.start()
    cluster.wait_until_well()
    queue.check_victim_leads_again()
    queue.check_all_are_delivered()
    assert "check the disk" in queue.complaint("damaged")["remedy"]
    queue.check_victim_leads_again()
    assert set(queue.file.parent.glob("*.damaged*")) > before


@pytest.mark.parametrize("loss", ["missing", "empty"])
def test_a_founder_without_its_file_does_not_begin_anew(cluster, loss):
    queue = Queue(cluster, loss)
    assert queue.victim.stop() == 0
    queue.file.unlink()
    if loss == "empty":
        queue.file.touch()
    queue.victim.start()
    cluster.wait_until_well()
    queue.check_victim_leads_again()
    queue.check_all_are_delivered()
