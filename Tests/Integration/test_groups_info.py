"""INFO about durable databases, on nodes with several loops."""
import re

from durable_groups import ask, durable, primary
from waiting import wait_until


def keyspace(node) -> dict:
    (page,) = ask(node, ["INFO", "keyspace"])
    return {int(number): (int(keys), int(expiring))
            for number, keys, expiring in re.findall(rb"db(\d+):keys=(\d+),expires=(\d+)", page)}


def test_info_is_answered_for_databases_on_different_loops(start_cluster):
    (node,) = start_cluster(1, settings=durable(loops=2)).nodes
    ask(node, ["SET", "session", "ada", "EX", 3_600])
    ask(node, ["SET", "count", 1], number=9)
    assert keyspace(node) == {8: (1, 1), 9: (1, 0)}


def test_standbys_count_the_keys_that_expire(start_cluster):
    cluster = start_cluster(3, settings=durable(loops=2, replicas=3))
    first = primary(cluster)

    def wait_for(counts: tuple):
        wait_until(lambda: all(keyspace(node) == {8: counts} for node in cluster.nodes), f"all say {counts}", 60, 0.2)

    ask(first, ["SET", "count", 1], *[("SET", f"session:{number}", "ada", "EX", 3_600) for number in range(5)])
    wait_for((6, 5))
    ask(first, ["PERSIST", "session:0"], ["PEXPIRE", "session:1", 1])
    wait_for((5, 3))
