"""A busy partition syncs its writes to a redo file: kills, backups, damage and a full disk (docs/job-store.md)."""
import subprocess
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

import pytest
from data_folders import stored
from durable_groups import ask
from http_client import BrokenAnswer
from job_clusters import all_jobs, data, planned, running, status_says
from job_groups import wait_until_settled
from node_jobs import post
from node_requests import run
from node_status import wait_for_complaint
from resp_client import BrokenReply, RESPConnection
from support_files import SUPPORT
from waiting import wait_until

SETTINGS = {"jobPartitions": 1, "loops": 2}
BLOCK = 4_096


def ring(node) -> Path:
    return data(node) / "jobs-00.sqlite-redo"


class Load:
    """Enqueues and pushes through one node, and remembers what was acknowledged."""

    def __init__(self, node):
        self.node, self.jobs, self.elements, self.is_over = node, [], [], threading.Event()
        self.threads = [threading.Thread(target=self.repeat, args=[work]) for work in (self.enqueue, self.push)]

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.is_over.set()
        for thread in self.threads:
            thread.join()

    def repeat(self, work: Callable[[int], None]):
        for number in range(200_000):
            if self.is_over.wait(0.002):
                return
            with suppress(OSError, BrokenAnswer, BrokenReply):
                work(number)

    def enqueue(self, _: int):
        if (answer := post(self.node, "/v1/jobs", {"type": "t"})).status == 202:
            self.jobs.append(answer.json()["id"])

    def push(self, number: int):
        with RESPConnection(self.node.entry["resp"]) as redis:
            if isinstance(redis.pipeline([("SELECT", 8), ("RPUSH", "list", number)])[1], int):
                self.elements.append(b"%d" % number)

    def wait_for_rings(self, nodes):
        for _ in range(2):
            jobs, elements = len(self.jobs) + 15, len(self.elements) + 15
            wait_until(lambda jobs=jobs, elements=elements: len(self.jobs) > jobs and len(self.elements) > elements
                       and all(ring(node).exists() for node in nodes), "writes go through the rings", 60)

    def check(self):
        [found] = ask(self.node, ("LRANGE", "list", 0, -1))
        assert len(found) == len(set(found)) and set(self.elements) <= set(found)
        assert set(self.jobs) <= all_jobs(self.node).keys()


@pytest.mark.parametrize("count, kills", [(1, 20), (3, 3), pytest.param(3, 20, marks=pytest.mark.full)])
def test_killing_all_nodes_under_load_loses_nothing(count, kills, tmp_path):
    with running(count, **SETTINGS) as cluster, ThreadPoolExecutor() as pool:
        first = cluster["n1"]
        with Load(first) as load:
            for number in range(kills):
                load.wait_for_rings(cluster.nodes)
                if number % 3 == 2:
                    pool.submit(run, first, "backup", tmp_path / f"backup-{number}")
                    wait_until(lambda: not all(ring(node).exists() for node in cluster.nodes), "a freeze", 30, 0.001)
                for node in cluster.nodes:
                    node.kill()
                list(pool.map(lambda node: node.start(), cluster.nodes))
        wait_until_settled(cluster.nodes)
        load.check()
        assert not [file for node in cluster.nodes for file in data(node).glob("*.d*ed*")]


def test_a_backup_and_a_closed_file_have_no_mark(tmp_path):
    with running(1, **SETTINGS) as cluster:
        node = cluster["n1"]
        with Load(node) as load:
            load.wait_for_rings([node])
            before = set(load.jobs)
            assert run(node, "backup", tmp_path / "backup").returncode == 0
            load.wait_for_rings([node])
        assert node.stop() == 0 and not ring(node).exists() and stored(node, "PRAGMA user_version") == 13
    with running(1, **SETTINGS) as target:
        wait_until(lambda: run(target["n1"], "restore", tmp_path / "backup").returncode == 0, "the restore", 30)
        assert before <= all_jobs(target["n1"]).keys()


def batches_above_mark(node) -> list[int]:
    """Their offsets, in the order of their writes."""
    mark, content = stored(node, "SELECT state FROM vote WHERE id = 2"), ring(node).read_bytes()
    firsts = {int.from_bytes(content[at + 20:at + 28], "little"): at for at in range(BLOCK, len(content), BLOCK)}
    return [at for write, at in sorted(firsts.items()) if write > int.from_bytes(mark[8:], "little")]


@pytest.mark.parametrize("damage", ["deleted", "flipped"])
def test_a_damaged_ring_is_never_taken_for_an_empty_one(damage):
    with running(1, **SETTINGS) as cluster:
        node = cluster["n1"]

        def crash() -> list[int] | None:
            with Load(node) as load:
                load.wait_for_rings([node])
                node.kill()
            if len(batches := batches_above_mark(node)) > 1:
                return batches
            node.start()
            return None

        batches = wait_until(crash, "a crash that leaves several batches", 60)
        assert stored(node, "PRAGMA user_version") == 113
        content = bytearray(ring(node).read_bytes())
        content[batches[-2] + 40] ^= 1
        ring(node).unlink()
        if damage == "flipped":
            ring(node).write_bytes(content)
        node.start()
        assert ("sqlite-redo is missing" in status_says(node, "damaged")) == (damage == "deleted")
        assert post(node, "/v1/jobs", {"type": "t"}).status == 503
        said = run(node, "jobs", "salvage").stdout
        assert "may be lost" in said and "database 8 may lack its latest writes" in said
        assert len(all_jobs(node)) == int(said.split()[0]) > 0


@pytest.fixture
def frail(tmp_path):
    """A node whose disk has the faults that files in `tmp_path` name."""
    library = tmp_path / "failing_disk.so"
    subprocess.run(["clang", "-shared", "-fPIC", "-o", library, SUPPORT / "failing_disk.c"], check=True)
    with planned(1, **SETTINGS) as cluster:
        cluster["n1"].prefix = ("env", f"LD_PRELOAD={library}", f"DISK_FAULTS={tmp_path}")
        yield cluster.start()["n1"]


@pytest.mark.parametrize("fault, words", [("full", "disk is full"), ("sync", "I/O error"), ("hang", "not answered")])
def test_a_disk_that_fails_under_load_loses_nothing(frail, fault, words, tmp_path):
    with Load(frail) as load:
        load.wait_for_rings([frail])
        (tmp_path / fault).touch()
        try:
            wait_for_complaint(frail, words)
        finally:
            (tmp_path / fault).unlink()
        load.wait_for_rings([frail])
    load.check()


@pytest.mark.parametrize("fault, words, is_made", [
    ("ring-fail", "sqlite-redo", False), ("ring-fail", "sqlite-redo", True), ("ring-hang", "a write hangs", True)])
def test_a_ring_that_fails_is_logged_and_gives_way_to_commits(frail, fault, words, is_made, tmp_path):
    if not is_made:
        (tmp_path / fault).touch()
    with Load(frail) as load:
        if is_made:
            load.wait_for_rings([frail])
        (tmp_path / fault).touch()
        wait_for_complaint(frail, words)
        wait_until(lambda: "redo files" in str(frail.get("/v1/cluster/status").get("warnings")), "status warns")
        load.wait_for_rings([])
        frail.kill()
    assert not ring(frail).exists() and stored(frail, "PRAGMA user_version") == 13
    wait_until_settled([frail.start()])
    load.check()


def test_a_ring_works_on_a_file_system_that_refuses_direct_writes(frail, tmp_path):
    (tmp_path / "no-direct").touch()
    with Load(frail) as load:
        load.wait_for_rings([frail])
        frail.kill()
    assert "redo file has failed" not in frail.output() and stored(frail, "PRAGMA user_version") == 113
    wait_until_settled([frail.start()])
    load.check()
