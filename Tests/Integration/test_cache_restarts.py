"""A clean restart keeps the cache, and a crash brings nothing old back (cache rules: clean stop, snapshots, snapshot
loading, elections, hidden entries)."""
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import pytest
from cache_snapshots import COUNT, ask_each_list, saving
from cluster import tribe
from job_clusters import planned
from receiver import send
from test_snapshot import client, folder, metric
from waiting import wait_until

LENGTH = 500


def saved_lists(node) -> int:
    return (folder(node) / "snapshot").read_bytes().count(b"list-")


@pytest.fixture
def cluster(start_cluster):
    cluster = start_cluster(3, settings=saving())
    cluster.wait_until_copied()
    assert ask_each_list(cluster["n1"], "RPUSH", *range(LENGTH)) == [LENGTH] * COUNT
    return cluster


def test_nodes_that_stop_in_turn_show_nothing_old_and_keep_everything(cluster):
    first, second, last = cluster.nodes
    assert first.stop() == 0
    assert ask_each_list(last, "LPOP") == [b"0"] * COUNT
    assert second.stop() == 0
    wait_until(lambda: "refuses cache requests" in tribe("status", "--url", last.url).stdout, "the last one says why")
    assert {reply.code for reply in ask_each_list(last, "EXISTS")} == {"CLUSTERDOWN"}
    assert last.stop() == 0
    first.start()
    second.start()
    wait_until(lambda: set(ask_each_list(first, "EXISTS")) <= {0, 1}, "two nodes serve", 20)
    assert {getattr(reply, "code", reply) for reply in ask_each_list(first, "LLEN")} <= {"CLUSTERDOWN", LENGTH - 1}
    last.start()
    cluster.wait_until_well()
    cluster.wait_until_copied()
    assert ask_each_list(first, "LLEN") == [LENGTH - 1] * COUNT
    assert [metric(node, "tribe_cache_partitions_cleared_total") for node in cluster.nodes] == [0] * 3


def test_under_a_veil_listings_are_refused_and_a_deletion_sticks(cluster):
    first, second, last = cluster.nodes
    for node in cluster.nodes:
        assert node.stop() == 0
    first.start()
    second.start()
    wait_until(lambda: set(ask_each_list(first, "EXISTS")) <= {0, 1}, "two nodes serve", 20)
    with client(first) as redis:
        for listing in ("SCAN", 0, "COUNT", 1_000), ("KEYS", "*"), ("DBSIZE",), ("RANDOMKEY",):
            refusal = redis.call(*listing)
            assert refusal.code == "CLUSTERDOWN" and b"nodes that are away (n3)" in refusal.text
    listing = send(first, "GET", "/v1/cache")
    assert listing.status == 503 and "(n3)" in listing.json()["detail"]
    target = f"redis://127.0.0.1:{second.entry['resp']}/17"
    exported = tribe("export", target, "--database", "16", "--keep-extra", "--url", first.url)
    assert exported.returncode != 0 and "(n3)" in exported.stderr, exported

    hidden = [number for number, count in enumerate(ask_each_list(first, "EXISTS")) if count == 0]
    with client(first) as redis:
        assert redis.pipeline(("DEL", f"list-{number}") for number in hidden[1:]) == [0] * len(hidden[1:]) != []
    last.start()
    cluster.wait_until_well()
    cluster.wait_until_copied()
    assert ask_each_list(first, "EXISTS") == [int(number not in hidden[1:]) for number in range(COUNT)]


def test_two_nodes_that_have_proven_their_contents_count_at_once(start_cluster):
    cluster = start_cluster(3, settings=saving(replicas=3))
    cluster.wait_until_copied(copies=3)
    assert ask_each_list(cluster["n1"], "INCR") == [1] * COUNT
    with ThreadPoolExecutor(3) as pool:
        assert list(pool.map(lambda node: node.stop(), cluster.nodes)) == [0] * 3
    for node in cluster.nodes[:2]:
        node.start()
    values = wait_until(
        lambda: set(found := ask_each_list(cluster["n1"], "GET")) <= {b"1", None} and found, "two nodes serve", 20)
    counts = ask_each_list(cluster["n1"], "INCR")
    assert {count for value, count in zip(values, counts) if value} == {2}


def test_a_snapshot_is_cleared_if_the_nodes_that_went_on_have_crashed(cluster):
    first, *others = cluster.nodes
    assert first.stop() == 0 and saved_lists(first) > 0
    assert ask_each_list(others[0], "DEL") == [1] * COUNT
    for node in others:
        node.kill()
    cluster.start()
    assert ask_each_list(first, "EXISTS") == [0] * COUNT
    assert sum(metric(node, "tribe_cache_partitions_cleared_total") for node in cluster.nodes) > 0


def test_a_single_node_saves_without_a_setting_and_loads_nothing_after_a_crash(start_cluster):
    node = start_cluster(1, settings={"jobPartitions": 1})["n1"]
    assert ask_each_list(node, "RPUSH", "old") == [1] * COUNT
    assert node.stop() == 0
    assert ask_each_list(node.start(), "DEL") == [1] * COUNT
    node.kill()
    assert ask_each_list(node.start(), "EXISTS") == [0] * COUNT


def test_growing_from_one_node_to_three_refuses_nothing_and_keeps_the_cache():
    with planned(jobPartitions=1) as cluster:
        first, *others = cluster.nodes
        first.write(cluster.members([first]))
        assert ask_each_list(first.start(), "RPUSH", 0) == [1] * COUNT
        wait_until(lambda: (folder(first) / "zero").read_text().startswith("3 "), "the new cluster has begun")
        cluster.generation += 1
        cluster.give_settings(first)
        wait_until(lambda: len(first.states()) == 3, "the roster has grown")
        for length, node in enumerate([None, *others], 2):
            if node:
                cluster.give_settings(node)
                node.start()
            assert ask_each_list(first, "RPUSH", 0) == [length] * COUNT
        cluster.wait_until_copied()
        assert ask_each_list(others[0], "LLEN") == [4] * COUNT


def test_the_copy_of_a_stopped_node_brings_no_deleted_list_back(cluster):
    node = cluster["n1"]
    assert node.stop() == 0 and saved_lists(node) > 0
    assert ask_each_list(cluster["n2"], "DEL") == [1] * COUNT
    node.start()
    cluster.wait_until_well()
    cluster.wait_until_copied()
    assert ask_each_list(node, "EXISTS") == [0] * COUNT


def test_a_drained_node_saves_no_copies(cluster):
    node = cluster["n1"]
    assert tribe("drain", node.id, "--url", node.url).returncode == 0
    # A drain ends once the others have enough copies. The node drops its own a moment later.
    wait_until(lambda: metric(node, "tribe_cache_entries") == 0, "it holds no entries", 20)
    assert node.stop() == 0 and saved_lists(node) == 0
    node.start()
    cluster.wait_until_settled()
    assert ask_each_list(node, "LLEN") == [LENGTH] * COUNT


def test_a_single_node_takes_any_keys_from_its_first_moment(start_cluster):
    node = start_cluster(1, settings=saving(loops=2))["n1"]

    def first_reply():
        with suppress(ConnectionRefusedError), client(node) as redis:
            return redis.call("EVAL", "return redis.call('INCR', 'made-up')", 2, "first", "second")

    for count in range(1, 6):
        assert node.stop() == 0
        with ThreadPoolExecutor(1) as pool:
            reply = pool.submit(wait_until, first_reply, "the port is open", 30, interval=0.0005)
            node.start()
        assert reply.result() == count
