"""Nodes that save their cache, and lists that show what a restart has kept."""
from test_snapshot import client

# Enough for every pair of nodes to own some.
COUNT = 60


def saving(memory: str = "32MiB", **more) -> dict:
    return {"jobPartitions": 1, "cache": {"memory": memory}} | more


def ask_each_list(node, command: str, *words) -> list:
    with client(node) as redis:
        return redis.pipeline((command, f"list-{number}", *words) for number in range(COUNT))
