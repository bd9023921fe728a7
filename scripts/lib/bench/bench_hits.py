"""Hit rate of a full cache: one node, clusters of equal and unequal nodes, and Redis."""
import argparse
import contextlib
import itertools
import random
import sys
from dataclasses import dataclass

import report
from cluster import Cluster
from report import Target
from resp_client import CACHE, OK, RESPConnection
from servers import Redis

# Five nodes with two copies then have the least memory that a node may have.
MEMORY = 40 << 20
ZIPF = 0.9
BATCH = 100
LOSS_MAX = 0.04
# Copies, and each node's memory as a multiple of the smallest.
CLUSTERS: list[tuple[int, list[float]]] = [
    (3, [1, 1, 1]), (3, [1, 1.005, 1.005]), (3, [1, 2, 2]), (2, [1, 1, 1, 1, 1]), (2, [1, 2, 2, 2, 2])]


@dataclass
class Load:
    value_bytes: int
    keys: int
    reads: int


@dataclass
class Outcome:
    hit_rate: float
    refused: int


# Both have about five times as many keys as fit.
LOADS = [Load(3_000, 66_000, 170_000), Load(100, 1_000_000, 1_500_000)]


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--value-bytes", type=int, choices=[load.value_bytes for load in LOADS], help="only this size")


def measure(arguments: argparse.Namespace) -> tuple[str, list[Target]]:
    loads = [load for load in LOADS if arguments.value_bytes in (None, load.value_bytes)]
    alone = [run_tribe(load, 1, [1]) for load in loads]
    found = {"tribe, one node": alone}
    targets = []
    for copies, shares in CLUSTERS:
        name = f"tribe, {copies} copies on {', '.join(f'{share:g}' for share in shares)}"
        found[name] = [run_tribe(load, copies, shares) for load in loads]
        loss = max(one.hit_rate - outcome.hit_rate for one, outcome in zip(alone, found[name]))
        targets.append(Target(f"{name}: hit rate below one node's", loss, LOSS_MAX, is_max=True))
    refused = sum(outcome.refused for outcomes in found.values() for outcome in outcomes)
    targets.append(Target("refused writes", refused, 0, is_max=True))

    for policy in ("allkeys-lru", "allkeys-lfu"):
        found[f"redis, {policy}"] = [run_redis(load, policy) for load in loads]

    header = ["", *(f"{load.keys:,} keys of {load.value_bytes:,} bytes" for load in loads), "refused writes"]
    rows = [[name, *(f"{each.hit_rate:.3f}" for each in outcomes), str(sum(each.refused for each in outcomes))]
            for name, outcomes in found.items()]
    return report.table(header, rows), targets


def run_tribe(load: Load, copies: int, shares: list[float]) -> Outcome:
    """The cluster would have room for `MEMORY` if all nodes were as small as the smallest."""
    print(f"{load}: {copies} copies on {shares}", file=sys.stderr)
    cluster = Cluster(len(shares), settings={"loops": 2, "replicas": copies})
    try:
        for node, share in zip(cluster.nodes, shares):
            memory = int(MEMORY * copies / len(shares) * share)
            cluster.give_settings(node, cache={"memory": f"{memory >> 10}KiB"})
        cluster.start()
        return run(load, [node.resp_port for node in cluster.nodes])
    finally:
        cluster.end()


def run_redis(load: Load, policy: str) -> Outcome:
    with Redis(options={"maxmemory": str(MEMORY), "maxmemory-policy": policy}) as server:
        return run(load, [server.resp_port])


def run(load: Load, ports: list[int]) -> Outcome:
    """Reads, and writes after a miss, at the nodes in turn. The last 30 % of the reads count."""
    weights = list(itertools.accumulate(rank ** -ZIPF for rank in range(1, load.keys + 1)))
    generator = random.Random(1)
    value = bytes(load.value_bytes)
    misses = []
    refused = 0
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(RESPConnection(port, database=CACHE)) for port in ports]
        for client in itertools.islice(itertools.cycle(clients), load.reads // BATCH):
            keys = generator.choices(range(load.keys), cum_weights=weights, k=BATCH)
            replies = client.pipeline([("GET", key) for key in keys])
            missing = [key for key, reply in zip(keys, replies) if reply != value]
            refused += sum(reply != OK for reply in client.pipeline([("SET", key, value) for key in missing]))
            misses.append(len(missing))

    counted = misses[len(misses) * 7 // 10:]
    return Outcome(1 - sum(counted) / (BATCH * len(counted)), refused)
