"""A node whose clock is an hour ahead starts no job early, and a month later it still has the right dead jobs."""
import subprocess
import time
from datetime import UTC, datetime, timedelta

import pytest
from job_clusters import (
    QUEUES,
    all_jobs,
    count,
    fill,
    planned,
    running,
    status_says,
    wait_until_all_is_well,
)
from node_jobs import enqueue, lease, post
from node_requests import succeed
from receiver import send
from support_files import SUPPORT
from waiting import wait_until

pytestmark = pytest.mark.full


@pytest.fixture(scope="module")
def ahead(tmp_path_factory):
    """Goes before the command of a node."""
    library = tmp_path_factory.mktemp("clock") / "wrong_clock.so"
    subprocess.run(["clang", "-shared", "-fPIC", "-o", library, SUPPORT / "wrong_clock.c"], check=True)
    return ("env", f"LD_PRELOAD={library}")


def in_half_an_hour() -> str:
    return (datetime.now(UTC) + timedelta(minutes=30)).strftime("%Y-%m-%dT%H:%M:%SZ")


def seconds_until(text: str) -> float:
    return datetime.fromisoformat(text).timestamp() - time.time()


def restart(node, prefix=()):
    node.kill()
    node.prefix = prefix
    node.start()


@pytest.mark.parametrize("nodes", [2, 3])
def test_after_all_nodes_restart_the_one_with_the_wrong_clock_first(ahead, nodes):
    with running(nodes) as cluster:
        wrong, *others = cluster.nodes
        fill(wrong, delay="30m")
        for node in others:
            node.kill()
        restart(wrong, ahead)
        if nodes == 2:
            status_says(wrong, "jobs wait for a second node")
            succeed(wrong, "jobs", "begin", "--without", "n2")
            wait_until(lambda: lease(wrong, *QUEUES) == [], "it leads its partitions alone")
        for node in others:
            node.start()
        status_says(others[0], "from the clocks of most others")
        fill(others[0], runAt=in_half_an_hour())
        assert lease(others[0], *QUEUES) == []
        restart(wrong)
        wait_until_all_is_well(others[0])
        fill(others[0], runAt=in_half_an_hour())
        assert (count(wrong, "ready"), count(wrong, "scheduled")) == (0, 3 * len(QUEUES))


@pytest.mark.parametrize("nodes", [1, 3])
def test_partitions_whose_time_is_ahead_say_so_and_are_set_back(ahead, nodes):
    with planned(nodes) as cluster:
        first = cluster["n1"]
        for node in cluster.nodes:
            node.prefix = ahead
        cluster.start()
        fill(first)
        leased = {job["id"] for job in lease(first, *QUEUES, count=1)}
        for node in cluster.nodes:
            node.kill()
        for node in cluster.nodes:
            node.prefix = ()
            node.start()
        status_says(first, "moved the time of")
        dated, delayed = fill(first, runAt=in_half_an_hour()), fill(first, delay="1s")
        wait_until_all_is_well(first)
        dated |= fill(first, runAt=in_half_an_hour())
        wait_until(lambda: all(all_jobs(first)[job_id]["state"] == "ready" for job_id in delayed), "they are due", 30)
        jobs = all_jobs(first)
        assert all(1_700 < seconds_until(jobs[job_id]["runAt"]) < 1_830 for job_id in dated)
        assert all(seconds_until(jobs[job_id]["expiresAt"]) <= 60 for job_id in leased)


def test_a_dead_job_is_kept_as_long_as_its_queue_keeps_jobs_and_its_deletion_is_logged(ahead):
    with running(1, jobPartitions=1) as cluster:
        node = cluster["n1"]
        assert send(node, "PUT", "/v1/queues/payouts", {"retention": {"age": "365d"}}).status == 200
        kept, dropped = (enqueue(node, queue, None) for queue in ("payouts", "mail"))
        for job in lease(node, "payouts") + lease(node, "mail"):
            assert post(node, f"/v1/jobs/{job['id']}/fail", {"token": job["token"], "retry": False}).status == 200

        restart(node, (*ahead, f"WRONG_BY={31 * 86_400}"))
        (line,) = wait_until(lambda: [line for line in node.log() if line["message"] == "a dead job was deleted"],
                             "the deletion is logged", 30, 0.1)
        assert (line["job"], line["queue"], line["type"]) == (dropped, "mail", "t")
        assert list(all_jobs(node)) == [kept]
