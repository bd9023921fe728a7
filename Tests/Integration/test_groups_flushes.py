"""A flush drops the keys of a durable database in slices, yet nobody sees a part of it (durable rule: flushes)."""
from contextlib import ExitStack

import pytest
from background import repeating
from data_folders import MIB, size
from durable_groups import (
    ask,
    crash_and_restart,
    durable,
    figure,
    group,
    primary,
    settle,
)
from job_clusters import data, running
from resp_client import OK
from stalled_logs import Request, count_of_keys
from waiting import wait_until

pytestmark = pytest.mark.heavy

# About a dozen slices.
KEYS = 200_000
BATCH = 2_000
# So many bytes in each value make a log that is compacted at once, because its tail exceeds 64 MiB.
LONG = 360
# Keys of the first, a middle and the last batch.
SAMPLE = ["MGET", "page:0", f"page:{KEYS // 2}", f"page:{KEYS - 1}"]


def nodes(count: int):
    return running(count, **durable(replicas=count, loops=2, cache={"memory": "512MiB"}))


def fill(node, database: int = 0, value: str = "x"):
    ask(node, *(("MSET", *(word for number in range(first, first + BATCH) for word in (f"page:{number}", value)))
                for first in range(0, KEYS, BATCH)), number=database)


def keys(node, database: int = 0) -> list[bytes]:
    (count,) = ask(node, ("DBSIZE",), number=database)
    assert count < 10, "flushed keys are back"
    return sorted(ask(node, ("KEYS", "*"), number=database)[0])


def wait_for_standbys(cluster):
    settle(cluster)
    others = cluster.others(primary(cluster, 0))
    wait_until(lambda: all(figure(node, "tribe_group_standbys", 0) for node in others), "the standbys keep up", 60, 0.1)


@pytest.mark.parametrize("count", [1, 3])
def test_a_flush_of_many_keys_is_one_step_for_its_clients_and_survives_a_crash(count):
    with nodes(count) as cluster:
        home = primary(cluster, 0)
        node = (cluster.others(home) or [home])[0]
        for flush in (["FLUSHDB"], ["FLUSHDB", "ASYNC"], ["FLUSHALL"]):
            ask(node, ("DEL", "after"), number=0)
            fill(node)
            ask(node, ("SET", "other", 1), number=1)
            with group(node, 0) as redis, group(home, 0) as counter, group(home, 0) as reader:
                def count_keys():
                    assert counter.call("DBSIZE") in (KEYS, 0, 1)

                def read_keys():
                    assert reader.call(*SAMPLE) in ([b"x"] * 3, [None] * 3)

                with repeating(count_keys, read_keys):
                    assert redis.pipeline([flush, ["SET", "after", 1], SAMPLE]) == [OK, OK, [None] * 3]
            assert keys(node) == [b"after"]
            assert keys(node, 1) == ([] if flush == ["FLUSHALL"] else [b"other"])
        crash_and_restart(cluster)
        assert (keys(node), keys(node, 1)) == ([b"after"], [])


def test_standbys_follow_a_flush_and_keep_what_came_after_it():
    with nodes(3) as cluster:
        fill(cluster["n1"])
        wait_for_standbys(cluster)
        home = primary(cluster, 0)
        with group(home, 0) as redis:
            assert redis.pipeline([["FLUSHDB"], ["SET", "page:7", "new"], ["SET", "after", 1]]) == [OK] * 3
        # The first takeover finds the flush still to be replayed. The second follows a load of the whole log.
        for _ in range(2):
            home.kill()
            assert keys(cluster.running()[0]) == [b"after", b"page:7"]
            home, killed = primary(cluster, 0), home
            killed.start()
            wait_for_standbys(cluster)
        assert ask(home, ("GET", "page:7"), number=0) == [b"new"]


@pytest.mark.parametrize("count", [1, 3])
def test_a_kill_in_the_middle_of_a_flush_leaves_all_keys_or_none(count):
    with nodes(count) as cluster, ExitStack() as stack:
        fill(cluster["n1"])
        wait_for_standbys(cluster)
        home = primary(cluster, 0)
        node = (cluster.others(home) or [home])[0]
        full = count_of_keys(home)
        flush = stack.enter_context(Request(node, [["FLUSHDB"]]))
        wait_until(lambda: count_of_keys(home) != full, "the flush has begun", 30, 0)
        home.kill()
        if node is home:
            home.start()
        else:
            assert flush.finish() == [OK], "the next primary ends it"
        (left,) = ask(node, ("DBSIZE",), number=0)
        assert left in ((0, KEYS) if node is home else (0,))
        ask(node, ("SET", "after", 1), number=0)
        crash_and_restart(cluster)
        assert ask(node, ("DBSIZE",), number=0) == [left + 1]


@pytest.mark.parametrize("count, fills", [(1, 1), (1, 2), (3, 1)], ids=["begun-by-it", "under-way", "3-nodes"])
def test_no_compaction_brings_flushed_keys_back(count, fills):
    """The flush makes the log wasteful, so a compaction is due while keys are left. So does a second fill."""
    with nodes(count) as cluster:
        home = primary(cluster, 0)
        for _ in range(fills):
            fill(home, value="x" * LONG)
        assert size(data(home)) > 64 * MIB
        ask(home, ("FLUSHDB",), ("SET", "after", 1), number=0)
        # Only a seal lets the old chunks go.
        wait_until(lambda: size(data(home), "jobs-*.sqlite") < 32 * MIB, "the new base is sealed", 90, 0.2)
        crash_and_restart(cluster)
        assert keys(home) == [b"after"]
