"""With `cache.snapshot`, a clean restart keeps the data (Cache rules 34 to 36)."""
import pytest
from cluster import tribe
from test_snapshot import client, folder
from waiting import wait_until

# Enough for every pair of nodes to own some.
COUNT = 60
LENGTH = 500


def saving(memory: str = "32MiB", **more) -> dict:
    return {"jobPartitions": 1, "cache": {"memory": memory, "snapshot": {"every": "1h"}}} | more


def ask_each_list(node, command: str, *words) -> list:
    with client(node) as redis:
        return redis.pipeline((command, f"list-{number}", *words) for number in range(COUNT))


def saved_lists(node) -> int:
    return (folder(node) / "snapshot").read_bytes().count(b"list-")


@pytest.fixture
def cluster(start_cluster):
    cluster = start_cluster(3, settings=saving())
    cluster.wait_until_copied()
    assert ask_each_list(cluster["n1"], "RPUSH", *range(LENGTH)) == [LENGTH] * COUNT
    return cluster


def test_nodes_that_stop_in_turn_keep_their_lists(cluster):
    for node in cluster.nodes:
        assert node.stop() == 0
        assert "the drain took too long" not in node.output()
    first, second, last = cluster.nodes
    assert saved_lists(first) > COUNT / 3 and saved_lists(second) == saved_lists(last) == COUNT
    first.start()
    second.start()
    wait_until(lambda: ask_each_list(first, "LLEN") == [LENGTH] * COUNT, "two nodes have every list", 20)
    pushes = ask_each_list(first, "RPUSH", "new")
    last.start()
    cluster.wait_until_well()
    cluster.wait_until_copied()
    # A push is appended or refused.
    assert ask_each_list(last, "LLEN") == [LENGTH + isinstance(reply, int) for reply in pushes]


def test_the_copy_of_a_stopped_node_brings_no_deleted_list_back(cluster):
    node = cluster["n1"]
    assert node.stop() == 0 and saved_lists(node) > 0
    assert ask_each_list(cluster["n2"], "DEL") == [1] * COUNT
    node.start()
    cluster.wait_until_well()
    cluster.wait_until_copied()
    assert ask_each_list(node, "EXISTS") == [0] * COUNT


def test_a_drained_node_saves_once_it_is_filled_again(cluster):
    for node in cluster.nodes:
        assert tribe("drain", node.id, "--url", node.url).returncode == 0
        assert node.stop() == 0 and saved_lists(node) == 0
        node.start()
        wait_until(lambda node=node: saved_lists(node) > COUNT / 3, f"{node.id} has saved its lists", 30)
        cluster.wait_until_copied()
    assert cluster["n1"].output().count("cache written to disk") == 1
    for node in cluster.nodes:
        node.kill()
    cluster.start().wait_until_copied()
    assert ask_each_list(cluster["n2"], "LLEN") == [LENGTH] * COUNT
