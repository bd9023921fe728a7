"""Enqueues into one queue with three copies: tribe beside a RabbitMQ quorum queue and NATS JetStream.

Each run has a new cluster, and only one cluster runs at a time. All get the same cores and the same load generator,
whose clients take the nodes in turn, so that a third of them are at the queue's leader.
"""
import argparse
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager
from functools import partial

import nats_cluster
import rabbitmq_cluster
from bench_cluster import CLIENT_CORE, HAS_CORES, NODES, core
from cluster import Cluster
from job_groups import wait_until_at_rest
from job_runs import CLIENTS, Load, payload, result_table, run
from replicated_queue import ReplicatedQueue, running
from report import Target, median
from waiting import wait_until

# Starts a cluster with a node on each of these cores.
Contender = Callable[[Sequence[str]], AbstractContextManager[ReplicatedQueue]]


def measure(arguments: argparse.Namespace) -> tuple[str, list[Target]]:
    contenders: list[Contender] = [tribe_queue, rabbitmq_cluster.quorum_queue, nats_cluster.stream]
    if nats_cluster.can_sync_always():
        contenders.append(partial(nats_cluster.stream, syncs_always=True))
    loads: dict[str, list[Load]] = {}
    for _ in range(arguments.runs):
        for start in contenders:
            with start([core(number) for number in range(NODES)]) as queue:
                loads.setdefault(queue.label, []).append(enqueue(queue, arguments.seconds))
    tribe, rabbitmq, nats, *_ = loads.values()
    targets = [
        Target("three nodes, enqueues, tribe / RabbitMQ",
               median([load.rate for load in tribe]) / median([load.rate for load in rabbitmq]), 2),
        Target("three nodes, enqueues, tribe / NATS without syncs",
               median([load.rate for load in tribe]) / median([load.rate for load in nats]), 0.9),
        Target("three nodes, median latency, tribe / RabbitMQ",
               median([load.median_ms for load in tribe]) / median([load.median_ms for load in rabbitmq]), 1, True),
    ]
    cores = "Each node has its own core" if HAS_CORES else "The nodes share one core"
    text = (f"One queue on three nodes: {CLIENTS} clients, spread evenly over the nodes, with one enqueue of 1 KiB "
            f"under way each. {cores}; CPU is that of all three.\n\n{result_table(loads)}")
    return text, targets


def enqueue(queue: ReplicatedQueue, seconds: float) -> Load:
    load = run(queue.servers, queue.servers[0].name, "put", payload(), seconds, CLIENT_CORE)
    # A broker also confirms a message that it has no queue for.
    wait_until(lambda: queue.length() == load.jobs, f"{queue.label}: the queue has all {load.jobs} jobs", interval=0.2)
    return load


@contextmanager
def tribe_queue(cores: Sequence[str]) -> Iterator[ReplicatedQueue]:
    nodes = Cluster(len(cores)).nodes
    for node, own in zip(nodes, cores, strict=True):
        node.cores = own
    with running(nodes):
        wait_until_at_rest(nodes)
        yield ReplicatedQueue("tribe, syncs before it answers", nodes,
                              lambda: nodes[0].get("/v1/queues/default")["counts"]["ready"])
