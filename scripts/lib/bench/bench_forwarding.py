"""Three nodes asked through one of them: HTTP, and 32 Redis commands at once, with one loop and with two.

Two of three requests are for another node's key. The nodes share core 0 and the client has core 1, so the processor
time of all three nodes is the figure to compare.
"""
import argparse
import time

import bench_http
import bench_resp
import report
import wrk
from bench_cluster import TribeCluster, fill
from bench_http import CLIENT_CORE, KEYS_COUNT, VALUE, Contestant
from report import Target, median
from servers import Server

IDLE_SECONDS = 20
IDLE_PERCENT_MAX = 2
PIPELINED_REQUESTS = 300_000


class FirstNode(Server):
    """The ports of a cluster's first node, and the processor time of all its nodes."""

    name = "tribe"

    def __init__(self, tribe: TribeCluster) -> None:
        self.nodes = tribe.cluster.nodes
        self.port, self.resp_port, self.folder = self.nodes[0].port, self.nodes[0].resp_port, self.nodes[0].folder

    @property
    def pids(self) -> list[int]:
        return [pid for node in self.nodes for pid in node.pids]


def add_arguments(parser: argparse.ArgumentParser) -> None:
    bench_http.add_arguments(parser)


def measure(arguments: argparse.Namespace) -> tuple[str, list[Target]]:
    rows: list[list[str]] = []
    targets: list[Target] = []
    for loops in (1, 2):
        with TribeCluster(loops) as tribe:
            node = FirstNode(tribe)
            if loops == 1:
                targets.append(Target("three idle nodes, of a core", idle_percent(node), IDLE_PERCENT_MAX, True, " %"))
            fill(tribe)
            rows += [[name, str(loops), *figures] for name, figures in measure_node(node, arguments).items()]
    return report.table(["", "loops", "requests/s", "CPU µs/request", "p99 ms"], rows), targets


def idle_percent(node: FirstNode) -> float:
    before = node.cpu_seconds()
    time.sleep(IDLE_SECONDS)
    return 100 * (node.cpu_seconds() - before) / IDLE_SECONDS


def measure_node(node: FirstNode, arguments: argparse.Namespace) -> dict[str, list[str]]:
    bench_http.store_keys(node)
    contestants = [
        Contestant("HTTP GET", node, "/", wrk.many_keys_script("/v1/cache/bench:", KEYS_COUNT)),
        Contestant("HTTP PUT", node, "/", wrk.many_keys_script("/v1/cache/bench:", KEYS_COUNT, "PUT", VALUE))]
    loads = {name: [(load.rate, load.cpu_microseconds, load.p99_ms) for load in runs]
             for name, runs in bench_http.run_rounds(contestants, arguments, CLIENT_CORE, threads=1).items()}
    for command in ("GET", "SET"):
        runs = [bench_resp.run(node, command, bench_resp.DEPTH, PIPELINED_REQUESTS, ()) for _ in range(arguments.runs)]
        loads[f"{command}, depth {bench_resp.DEPTH}"] = [(run.rate, run.cpu_microseconds, run.p99_ms) for run in runs]
    return {name: [format(median(column), form) for column, form in zip(zip(*runs), (",.0f", ".2f", ".2f"))]
            for name, runs in loads.items()}
