"""The log that is kept for an absent node yields to a short disk (job rule: log compaction)."""
from contextlib import ExitStack

import pytest
from data_folders import small_disk
from durable_groups import ask, group, primary, settle
from job_clusters import planned, takes_jobs
from resp_client import OK
from waiting import wait_until

pytestmark = pytest.mark.heavy

WRITES = 130


def report(number: int) -> bytes:
    return b"%06d" % number + b"x" * 1_000_000


def test_two_nodes_with_small_disks_take_writes_until_the_third_returns():
    """One key is overwritten with more bytes than a disk has beyond its reserve."""
    settings = {"replicas": 3, "jobPartitions": 1, "jobs": {"diskReserve": "64MiB"}, "cache": {"memory": "64MiB"}}
    with planned(3, **settings) as cluster, ExitStack() as stack:
        for node in cluster.nodes:
            stack.enter_context(small_disk(node, "184m"))
        cluster.start()
        ask(cluster["n1"], ("SET", "report", report(0)), number=0)
        settle(cluster)
        home = primary(cluster, 0)
        other, absent = cluster.others(home)
        absent.kill()
        with group(home, 0) as redis:
            for number in range(1, WRITES + 1):
                # Old chunks go only 7 s after a compaction begins, so the disk can be short for a while.
                wait_until(lambda number=number: redis.call("SET", "report", report(number)) == OK,
                           f"write {number} is taken", 40, 0.5)
        wait_until(lambda: takes_jobs(other), "jobs are taken", 40, 0.5)

        absent.start()
        cluster.wait_until_settled()
        # Without the primary, a majority needs the copy of the node that was away.
        home.kill()
        assert ask(absent, ("GET", "report"), ("SET", "after", 1), number=0) == [report(WRITES), OK]
