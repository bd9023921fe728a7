"""The data of an unfinished upgrade is migrated before any client reaches it (durable rule: first move)."""
import shutil

import pytest
from cluster import Cluster
from data_folders import MIB
from durable_groups import ask, crash_and_restart, primary
from expectations import metrics, total
from http_client import Connection
from job_clusters import (
    data,
    planned,
    set_roster,
    status_says,
    wait_until_all_is_well,
)
from node_requests import connect, request, run
from receiver import send
from recordings import *
from recordings import expect_replies, outside_the_move
from releases import RELEASES, SETTINGS
from resp_client import OK
from test_snapshot import stop_all
from upgraded_clusters import finish
from waiting import wait_until

pytestmark = [pytest.mark.full, pytest.mark.heavy]

MOVING = "the keys of database 0 are moving to disk"
MOVED = "database 0 is durable"


@pytest.fixture
def file():
    return RELEASES / "0.11.0-unfinished/data.tar.xz"


def expect_all_keys(cluster: Cluster, expected: dict):
    wait_until_all_is_well(cluster["n1"])
    finish(cluster["n2"])
    expect_replies(cluster["n2"], expected["redis"])
    assert [item["key"] for item in cluster["n3"].get("/v1/cache")["items"]] == ["user:1"]


def expect_durable_keys(cluster: Cluster, expected: dict):
    wait_until_all_is_well(cluster["n1"])
    expect_replies(cluster["n2"], outside_the_move(expected["redis"]))


def snapshots(cluster: Cluster) -> list[bytes]:
    return [file.read_bytes() for node in cluster.nodes if (file := data(node) / "snapshot").exists()]


def evictions(node) -> float:
    with Connection(node.port) as http:
        return total(metrics(http), "tribe_cache_evictions_total")


def make_old(cluster: Cluster):
    """Stops the nodes, and removes all that tells of a durable database 0."""
    # In turn, the last node would get all keys, and might evict some.
    stop_all(cluster)
    for node in cluster.nodes:
        for file in (data(node) / "zero", data(node) / "seven", *data(node).glob("registry*"),
                     *data(node).glob("finished-*")):
            file.unlink()


def test_an_absent_node_holds_the_migration_up_and_nothing_is_served_or_changed(file, expected, prepared):
    # A handover cannot end while a node is absent.
    with prepared(3, SETTINGS | {"limits": {"drainTimeout": "1s"}}, file) as cluster:
        first, second, third = cluster.nodes
        before = snapshots(cluster)
        first.start()
        status_says(second.start(), "until its old data is migrated: waiting for n3")

        for database in (0, 1, 8, 16):
            with connect(first, database) as redis:
                commands = [("GET", "where"), ("SET", "where", 1), ("MGET", "a", "b"), ("DBSIZE",), ("FLUSHALL",),
                            ("EVAL", "return redis.call('DEL', 'where')", 0)]
                assert [reply.code for reply in redis.pipeline(commands)] == ["LOADING"] * len(commands)
            assert request(first, "GET", f"/db/{database}/get/where").status == 503
        for method, path, body in [
            ("GET", "/readyz", None), ("GET", "/v1/cache/user:1", None), ("PUT", "/v1/cache/where", 1),
            ("DELETE", "/v1/cache?tag=vip", None), ("GET", "/v1/cache", None), ("POST", "/v1/channels/a/events", 1),
            ("POST", "/v1/cache/batch", {"operations": [{"op": "delete", "key": "where"}]}),
            ("POST", "/v1/jobs", {"type": "t"}), ("POST", "/v1/queues/ready/lease", {}),
        ]:
            assert send(first, method, path, body).status == 503, path
        assert [run(first, *words).returncode for words in (["backup", "-"], ["upgrade", "finish", "--yes"])] == [1, 1]

        assert first.stop() == 0 and snapshots(cluster) == before
        first.start()
        third.start()
        expect_all_keys(cluster, expected)


@pytest.mark.parametrize("victims", ["the mover", "all"])
def test_a_crash_during_the_move_loses_nothing(file, expected, prepared, victims):
    with prepared(3, SETTINGS, file) as cluster:
        for node in cluster.nodes:
            node.start()
        mover = wait_until(lambda: next((node for node in cluster.nodes if node.has_logged(MOVING)), None),
                           "the move begins", 60, 0.002)
        log = data(mover) / "jobs-00.sqlite-wal"
        wait_until(lambda: log.stat().st_size > 2 * MIB, "keys move", 30, 0.001)
        killed = [mover] if victims == "the mover" else cluster.nodes
        for node in killed:
            node.kill()
        assert not mover.has_logged(MOVED)
        for node in killed:
            node.start()
        expect_durable_keys(cluster, expected)

        # The snapshots would bring deleted keys back.
        assert ask(mover, ("DEL", "where"), number=0) == [1]
        wait_until(lambda: not snapshots(cluster), "the snapshots are removed", 30)
        crash_and_restart(cluster)
        assert ask(mover, ("EXISTS", "where"), ("LLEN", "long"), number=0) == [0, 4_000]
        assert request(mover, "GET", "/v1/cache/where").status == 404


def test_the_last_node_learns_that_the_move_has_ended_without_it(file, expected, prepared):
    with prepared(3, SETTINGS, file) as cluster:
        for node in cluster.nodes:
            node.start()
        wait_until(lambda: any(node.has_logged(MOVING) for node in cluster.nodes), "the move begins", 60, 0.002)
        victim = cluster.others(primary(cluster))[0]
        victim.kill()
        victim.start()
        expect_durable_keys(cluster, expected)
        assert request(victim, "GET", "/v1/cache/where").status == 404


def test_a_node_with_a_new_directory_takes_part(file, expected, prepared):
    with prepared(3, SETTINGS, file) as cluster:
        shutil.rmtree(data(cluster["n1"]))
        for node in cluster.nodes:
            node.start()
        expect_all_keys(cluster, expected)


@pytest.mark.parametrize("short, remedy", [
    ({"cache": {"memory": "32MiB"}}, "Raise cache.memory, or go back to the release that wrote them"),
    ({"jobs": SETTINGS["jobs"] | {"diskReserve": "1TiB"}},
     "Free disk space, or go back to the release that wrote them")])
def test_keys_that_do_not_fit_keep_the_gate_shut(file, expected, prepared, short, remedy):
    with prepared(3, SETTINGS | short, file) as cluster:
        before = snapshots(cluster)
        for node in cluster.nodes:
            node.start()
        status_says(cluster["n1"], remedy)
        assert snapshots(cluster) == before and not any((data(node) / "zero").exists() for node in cluster.nodes)

        cluster.settings |= SETTINGS
        for node in cluster.nodes:
            cluster.give_settings(node)
        expect_all_keys(cluster, expected)


@pytest.mark.parametrize("database", [0, 16])
def test_a_snapshot_that_does_not_fit_keeps_the_gate_shut(database):
    with planned(1, cache={"memory": "128MiB"}) as cluster:
        (node,) = cluster.start().nodes
        for number in range(120):
            if database == 0:
                assert request(node, "PUT", f"/v1/cache/{number}", b"x" * 500_000).status == 201
            else:
                ask(node, ("RPUSH", number, "x" * 500_000), number=16)
        make_old(cluster)
        cluster.give_settings(node, cache={"memory": "32MiB"})
        status_says(node.start(), "its snapshot does not fit")

        assert node.stop() == 0
        cluster.give_settings(node)
        wait_until_all_is_well(node.start())
        finish(node, "--cache", 1)
        assert ask(node, ("DBSIZE",), number=database) == [120]


def test_nodes_that_take_over_the_share_of_a_lost_one_evict_no_key_that_has_to_move():
    value = b"x" * 10_000
    with planned(3) as cluster:
        first, second, _ = cluster.start().nodes
        with Connection(first.port) as http:
            assert {http.request("PUT", f"/v1/cache/{number}", {}, value).status for number in range(900)} == {201}
        ask(first, *(("SET", number, value) for number in range(2_600)), number=16)
        assert [evictions(node) for node in cluster.nodes] == [0] * 3
        make_old(cluster)

        cluster.settings["jobs"] = {"diskReserve": "1TiB"}
        set_roster(cluster, [first, second])
        first.start()
        status_says(second.start(), "Free disk space")
        wait_until(lambda: evictions(first) + evictions(second) > 300, "the two nodes evict", 30, 0.2)

        del cluster.settings["jobs"]
        for node in cluster.nodes:
            cluster.give_settings(node)
        assert ask(first, ("DBSIZE",), number=0) == [900]


def test_what_is_readable_of_a_damaged_snapshot_moves_and_the_file_is_kept():
    with planned(1) as cluster:
        (node,) = cluster.start().nodes
        for number in range(500):
            assert request(node, "PUT", f"/v1/cache/{number}", b"value").status == 201
        make_old(cluster)
        file = data(node) / "snapshot"
        damaged = bytearray(file.read_bytes())
        damaged[damaged.index(b"value", len(damaged) // 2)] ^= 1
        file.write_bytes(damaged)

        wait_until_all_is_well(node.start())
        assert 480 < ask(node, ("DBSIZE",), number=0)[0] < 500
        (kept,) = wait_until(lambda: list(data(node).glob("snapshot.damaged-*")), "the file is set aside")
        assert kept.read_bytes() == damaged


@pytest.mark.parametrize("was_tried", [False, True])
def test_a_server_that_has_run_alone_does_not_pass_its_stage_to_the_cluster_that_it_joins(was_tried):
    """The cluster has never had a job, and the joiner has the lowest id."""
    with planned(3, jobPartitions=1) as cluster:
        joiner, *members = cluster.nodes
        set_roster(cluster, [joiner])
        cluster.start()
        if was_tried:
            assert ask(joiner, ("SET", "hello", 1), number=0) == [OK]
        assert joiner.has_logged(MOVED) and joiner.stop() == 0
        set_roster(cluster, members)
        cluster.start()
        assert request(members[0], "PUT", "/v1/cache/a", b"1").status == 201
        make_old(cluster)

        set_roster(cluster, [joiner, *members])
        for node in cluster.nodes:
            node.start()
        if was_tried:
            status_says(joiner, "takes no jobs")
            assert joiner.stop() == 0
            shutil.rmtree(data(joiner))
            joiner.start()
        wait_until_all_is_well(joiner)
        assert ask(joiner, ("GET", "a"), number=0) == [b"1"]
