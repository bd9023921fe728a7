"""INFO about durable databases, on nodes with several loops."""
import re

from test_groups import ask, durable


def keyspace(node) -> dict:
    (page,) = ask(node, ["INFO", "keyspace"])
    return {int(number): (int(keys), int(expiring))
            for number, keys, expiring in re.findall(rb"db(\d+):keys=(\d+),expires=(\d+)", page)}


def test_info_is_answered_for_databases_on_different_loops(start_cluster):
    (node,) = start_cluster(1, settings=durable(loops=2)).nodes
    ask(node, ["SET", "session", "ada", "EX", 3_600])
    ask(node, ["SET", "count", 1], number=9)
    assert keyspace(node) == {8: (1, 1), 9: (1, 0)}
