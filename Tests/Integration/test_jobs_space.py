"""Job files give disk space back, and a node on a full disk still starts."""
import sqlite3
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, suppress

import pytest
from data_folders import MIB, size, small_disk
from expectations import put
from http_client import Connection
from job_clusters import (
    QUEUES,
    all_jobs,
    count,
    data,
    fill,
    planned,
    remove_page_checksums,
    running,
    status_says,
    takes_jobs,
    try_to_fill,
)
from job_groups import wait_until_settled
from node_jobs import complete, enqueue, lease, post
from waiting import wait_until


def test_a_purged_queue_makes_room_for_the_others():
    with planned(1, jobs={"diskReserve": "32MiB"}) as cluster, small_disk(cluster["n1"], "64m") as disk:
        (node,) = cluster.start().nodes
        while post(node, "/v1/jobs", {"type": "t", "queue": "burst", "payload": "x" * 1_000_000}).status == 202:
            pass
        assert "free disk space, or purge queues" in status_says(node, "n1: the disk has less than 32MiB free")
        assert post(node, "/v1/queues/burst/purge", {"states": ["ready"]}).status == 200
        wait_until(lambda: takes_jobs(node), "all queues take jobs", 20, 0.2)
        wait_until(lambda: size(disk) < 10 * MIB, "the files have shrunk", 20)


def test_an_idle_file_gives_back_a_few_megabytes_too():
    with running(1, jobPartitions=1) as cluster:
        (node,) = cluster.nodes
        for _ in range(3):
            enqueue(node, "burst", "x" * 1_000_000)
        assert size(data(node)) > 2 * MIB
        assert post(node, "/v1/queues/burst/purge", {"states": ["ready"]}).status == 200
        wait_until(lambda: size(data(node)) < 2 * MIB, "the file has shrunk", 30, 0.2)


def test_workers_can_finish_their_jobs_within_the_reserve():
    with planned(jobs={"diskReserve": "8MiB"}) as cluster, ExitStack() as stack:
        disks = [stack.enter_context(small_disk(node, "12m")) for node in cluster.nodes]
        first = cluster.start()["n1"]
        wait_until_settled(cluster.nodes)
        while any(result["status"] == 202 for result in try_to_fill(first, each=4, payload="x" * 2_000)):
            pass
        accepted = count(first, "ready")

        def work(queue):
            while jobs := lease(first, queue, count=1):
                assert complete(first, jobs[0]) == 200

        with ThreadPoolExecutor(4) as pool:
            list(pool.map(work, QUEUES))
        assert count(first, "completed") == accepted > 500
        assert all(size(disk, "jobs-*-wal") < 3 * MIB for disk in disks)


def test_a_node_on_a_full_disk_starts_serves_its_cache_and_opens_its_jobs():
    with planned(1, jobs={"diskReserve": "1MiB"}) as cluster, small_disk(cluster["n1"], "16m") as disk:
        (node,) = cluster.start().nodes
        ids = fill(node)
        node.kill()
        with suppress(OSError):
            (disk / "ballast").write_bytes(bytes(16 * MIB))
        for _ in range(2):
            node.start()
            with Connection(node.port) as client:
                assert put(client, "/v1/cache/key").status == 201
            assert set(all_jobs(node)) == ids
            node.kill()
        node.start()
        (disk / "ballast").unlink()
        wait_until(lambda: takes_jobs(node), "all queues take jobs", 20, 0.2)


def test_a_file_that_cannot_shrink_is_rewritten_and_idle_logs_are_emptied():
    with running(1, jobPartitions=1) as cluster:
        (node,) = cluster.nodes
        ids = fill(node, payload="kept")
        for _ in range(30):
            enqueue(node, "burst", "x" * 1_000_000)
        assert node.stop() == 0
        remove_page_checksums(data(node) / "jobs-00.sqlite")
        with closing(sqlite3.connect(data(node) / "jobs-00.sqlite", isolation_level=None)) as database:
            database.executescript("PRAGMA auto_vacuum = NONE; VACUUM;")
            assert database.execute("PRAGMA auto_vacuum").fetchone() == (0,), "as e5bb77d wrote its files"
        node.start()
        assert post(node, "/v1/queues/burst/purge", {"states": ["ready"]}).status == 200
        wait_until(lambda: size(data(node)) < 2 * MIB, "the file is rewritten", 20)
        ids |= {enqueue(node, "burst", "x" * 1_000_000) for _ in range(3)}
        wait_until(lambda: size(data(node), "jobs-*-wal") == 0, "the log is emptied", 20)
        node.kill()
        node.start()
        assert set(all_jobs(node)) == ids
        assert (data(node) / "jobs-00.sqlite").stat().st_mode & 0o777 == 0o600


@pytest.mark.parametrize("sizes", [("40m", "48m", "120m"), ("120m", "48m", "40m")])
def test_unequal_disks_refuse_jobs_once_no_majority_has_room(sizes):
    with planned(jobPartitions=1, jobs={"diskReserve": "32MiB"}) as cluster, ExitStack() as stack:
        for node, each in zip(cluster.nodes, sizes):
            stack.enter_context(small_disk(node, each))
        first = cluster.start()["n1"]
        wait_until_settled(cluster.nodes)
        job = {"type": "t", "queue": "burst", "payload": "x" * 50_000}

        def is_refused():
            answer = post(first, "/v1/jobs", job)
            return answer.status == 503 and answer.json()["code"] == "storage_full"

        wait_until(is_refused, "the second disk is short", 120, 0.005)
        # The smallest disk has 8 MiB above its reserve, and the second 16.
        assert 9 * MIB < count(first, "ready") * 50_000 < 24 * MIB
        assert complete(first, lease(first, "burst", count=1)[0]) == 200
        assert post(first, "/v1/queues/burst/purge", {"states": ["ready"]}).status == 200
        wait_until(lambda: takes_jobs(first), "all queues take jobs", 60, 0.2)
