"""Durable groups at their limits, in backups, and in a damaged file."""

import pytest
from cluster import tribe
from durable_groups import (
    READS,
    WRITES,
    ask,
    crash_and_restart,
    durable,
    group,
    primary,
)
from job_clusters import data, remove_page_checksums, running
from node_requests import run, succeed
from node_status import condition
from resp_client import OK, Error
from waiting import wait_until

ELEMENT = b"x" * 50_000
GROUPS = range(8, 16)


def is_refused(node, number: int = 8) -> bool:
    with group(node, number) as redis:
        reply = redis.call("RPUSH", "queue", ELEMENT)
    assert not isinstance(reply, Error) or reply.code == "OOM"
    return isinstance(reply, Error)


def wait_for_warning(node, words: str):
    wait_until(lambda: words in " ".join(run(node, "status").stdout.split()), f"status says '{words}'", 30, 0.2)


@pytest.mark.heavy
def test_memory_counts_groups_of_other_nodes_and_a_full_queue_can_be_drained_after_a_failover():
    with running(**durable(cache={"memory": "16MiB"})) as cluster:
        cluster.wait_until_copied()
        victim = primary(cluster)
        node = cluster.others(victim)[0]
        elsewhere = next(number for number in GROUPS if primary(cluster, number) is not victim)
        ask(node, ("SET", "a", 1), number=elsewhere)
        length = next(count for count in range(1_000) if is_refused(node))
        wait_until(lambda: all(condition(each, "kept_memory_full") for each in cluster.nodes), "all nodes know", 30)
        wait_until(lambda: is_refused(node, elsewhere), "another primary refuses too", 10, 0.5)
        wait_for_warning(node, "raise cache.memory")
        victim.kill()
        assert ask(node, *[("LPOP", "queue")] * (length + 1)) == [ELEMENT] * length + [None]
        assert not is_refused(node)


def test_a_disk_below_its_reserve_refuses_additions_but_not_pops():
    with running(1, **durable()) as cluster:
        node = cluster["n1"]
        ask(node, ("RPUSH", "queue", "first", "second"))
        cluster.give_settings(node, generation=2, jobs={"diskReserve": 1 << 49})
        assert tribe("reload", "--url", node.url).returncode == 0
        wait_for_warning(node, "refuses additions to database 8")
        assert is_refused(node) and condition(node, "group_refuses") == 1
        assert ask(node, ("LPOP", "queue"), ("LLEN", "queue")) == [b"first", 1]
        cluster.give_settings(node, generation=3)
        assert tribe("reload", "--url", node.url).returncode == 0
        wait_until(lambda: not is_refused(node), "additions work again", 30, 0.2)


@pytest.mark.heavy
def test_a_backup_fills_empty_groups(tmp_path):
    file = tmp_path / "backup"
    with running(1, **durable()) as origin:
        before = ask(origin["n1"], *WRITES, *READS)[len(WRITES):]
        succeed(origin["n1"], "backup", file)
    with running(**durable()) as cluster:
        node = cluster["n2"]
        ask(node, ("SET", "in the way", 1))
        assert "1 keys in durable databases" in run(node, "restore", file).stderr
        ask(node, ("FLUSHDB",))
        assert succeed(node, "restore", file)["groupKeys"] == before[-1]
        assert ask(node, *READS) == before
        crash_and_restart(cluster)
        assert ask(node, *READS) == before
        other, line = cluster.others(primary(cluster))[0], b"db8:keys=%d," % before[-1]
        wait_until(lambda: line in ask(other, ("INFO", "keyspace"))[0], "INFO counts the keys at another node", 30)



def test_a_salvage_keeps_a_group_whole_or_reports_it_lost():
    with running(1, **durable(jobPartitions=1)) as cluster:
        node = cluster["n1"]
        ask(node, ("SET", "a", 1), ("SET", "b", "the damaged value"), ("SET", "c", 3))
        ask(node, ("SET", "a", "sound"), number=9)
        assert node.stop() == 0
        [file] = data(node).glob("jobs-*.sqlite")
        remove_page_checksums(file)
        file.write_bytes(file.read_bytes().replace(b"the damaged value", b"the DAMAGED value"))
        node.start()
        with group(node) as redis:
            assert redis.call("GET", "a").code == "LOADING"
        wait_for_warning(node, "cannot serve database 0, 1, 2, 3, 4, 5, 6, 7, 8")
        assert "database 8 is lost" in run(node, "jobs", "salvage").stdout
        assert ask(node, ("DBSIZE",), ("SET", "a", 2)) == [0, OK]
        assert ask(node, ("GET", "a"), number=9) == [b"sound"]
