"""An upgraded cluster switches to durable groups while it runs, and its old keys move in (Durable rules 7 and 8)."""
import itertools
import shutil
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import pytest
from background import repeating
from cache_snapshots import saving
from cluster import tribe
from data_folders import MIB, size
from durable_groups import (
    READS,
    WRITES,
    ask,
    crash_and_restart,
    group,
    unswitched,
)
from job_clusters import data, planned, set_roster, status_says, wait_until_all_is_well
from node_status import status
from resp_client import BrokenReply, Error
from waiting import wait_until

SWITCHED = "databases 8 to 15 are durable"


@pytest.fixture
def cluster():
    with unswitched() as cluster:
        yield cluster


@pytest.mark.heavy
def test_a_switch_under_load_keeps_every_answered_push_once_and_is_for_good(cluster):
    first, second, third = cluster.nodes
    before = ask(first, *WRITES, *READS, number=9)[len(WRITES):]
    serials, answered = itertools.count(), []

    def push(node):
        with suppress(BrokenReply, OSError), group(node) as redis:
            for serial in itertools.islice(serials, 50):
                if isinstance(redis.call("RPUSH", "queue", serial), Error):
                    return
                answered.append(b"%d" % serial)

    with group(second) as idle, repeating(*(lambda node=node: push(node) for node in cluster.nodes)):
        status_says(first, "only in memory until all nodes run this release and have a data directory: waiting for n3")
        wait_until(lambda: answered, "pushes begin", 30)
        third.start()
        with pytest.raises(BrokenReply):
            idle.read()
        wait_until(lambda: all(node.has_logged(SWITCHED) for node in cluster.nodes), "all nodes have switched", 60)
        cluster.wait_until_settled()
        goal = len(answered) + 100
        wait_until(lambda: len(answered) > goal, "pushes go on", 30)
    crash_and_restart(cluster)
    queue = ask(second, ("LRANGE", "queue", 0, -1))[0]
    assert len(set(queue)) == len(queue) and set(answered) <= set(queue)

    wait_until_all_is_well(first)
    third.kill()
    shutil.rmtree(data(third))
    third.start()
    wait_until(lambda: third.has_logged(SWITCHED) and third.takes_traffic(), "it follows", 60)
    assert ask(third, *READS, number=9) == before


@pytest.mark.heavy
def test_a_snapshot_moves_in_whole_despite_a_crash_and_only_once():
    with unswitched(**saving("256MiB", replicas=3)) as cluster:
        node = cluster["n1"]
        bulk = [("SET", number, "x" * 500_000) for number in range(100)]
        before = ask(node, *bulk, *WRITES, *READS)[-len(READS):]
        with ThreadPoolExecutor() as pool:
            assert list(pool.map(lambda each: each.stop(), cluster.running())) == [0, 0]
        snapshot = (data(node) / "snapshot").read_bytes()

        # Alone, the node waits for no other.
        set_roster(cluster, [node])
        node.start()
        wait_until(lambda: size(data(node)) > 2 * MIB, "the keys begin to move", 30, 0.002)
        crash_and_restart(cluster)
        assert ask(node, *READS, ("DEL", "text")) == [*before, 1]
        node.kill()
        (data(node) / "snapshot").write_bytes(snapshot)
        cluster.start(settled=False)
        assert ask(node, ("EXISTS", "text", *range(100))) == [100]


def test_a_new_node_serves_no_group_until_it_has_met_all_others():
    with planned(2) as cluster:
        first, second = cluster.nodes
        status_says(first.start(), "have a data directory: waiting for n2")
        with group(first) as redis:
            assert redis.call("SET", "a", 1).code == "CLUSTERDOWN"
        second.start()
        ask(first, ("SET", "a", 1))
        assert "all is well" in status(first, "--wait", "all")


def test_a_new_node_serves_the_databases_without_waiting_for_its_disk():
    """A node that waited would count as fit meanwhile, and take the role without the keys."""
    with planned(2) as cluster:
        first, second = cluster.nodes
        cluster.start()
        ask(first, ("SET", "a", 1))
        assert second.stop() == 0
        shutil.rmtree(data(second))
        # A folder in its place makes every write of the file fail.
        (data(second) / "groups").mkdir(parents=True, mode=0o700)
        second.start()
        warning = "n2 cannot record that databases 8 to 15 are durable"
        wait_until(lambda: warning in tribe("status", "--url", second.url).stdout, "a warning", 30, 0.2)
        assert ask(second, ("GET", "a")) == [b"1"]
        (data(second) / "groups").rmdir()
        wait_until(lambda: "all is well" in tribe("status", "--url", second.url).stdout, "the warning ends", 30, 0.2)
