"""Three nodes asked through one of them: HTTP, and 32 Redis commands at once, with one loop and with two.

Two of three requests are for another node's key. The nodes share core 0 and the client has core 1, so the processor
time of all three nodes is the figure to compare. Large single requests are timed too, against the node's own limits.
"""
import argparse
import json
import math
import time
from collections.abc import Callable, Sequence

import bench_http
import report
import wrk
from bench_cluster import TribeCluster, fill
from bench_http import CLIENT_CORE, KEYS_COUNT, VALUE, Contestant
from cost_loads import DEPTH, redis_benchmark
from cost_rows import GET, SET
from http_client import Connection
from report import Target, median
from resp_client import CACHE, RESPConnection
from servers import Server

IDLE_SECONDS = 20
IDLE_PERCENT_MAX = 2
PIPELINED_REQUESTS = 300_000
LARGE_COUNT = 20_000
# Each value of this size makes the other commands of its pipeline wait.
LONG_BYTES = 40_000
LONG_COUNT = 200
# The defaults of `limits.requestTimeout` and `lua-time-limit`.
REQUEST_SECONDS_MAX = 5
SCRIPT_SECONDS_MAX = 2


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
            targets += large_requests(node, loops, arguments.runs)
    return report.table(["", "loops", "requests/s", "CPU µs/request", "p99 ms"], rows), targets


def idle_percent(node: FirstNode) -> float:
    before = node.cpu_seconds()
    time.sleep(IDLE_SECONDS)
    return 100 * (node.cpu_seconds() - before) / IDLE_SECONDS


def large_requests(node: FirstNode, loops: int, runs: int) -> list[Target]:
    def target(what: str, is_answered: Callable[[], bool], limit: float) -> Target:
        seconds = median([timed(is_answered) for _ in range(runs)])
        return Target(f"{what}, loops: {loops}", seconds, limit, True, " s")

    many = [["SET", f"many:{number}", str(number)] for number in range(LARGE_COUNT)]
    long = [command for number in range(LONG_COUNT)
            for command in (["SET", f"long:{number}", "v" * LONG_BYTES], ["GETDEL", f"long:{number}"])]
    return [
        target(f"HTTP pipeline of {LARGE_COUNT:,} SET", lambda: run_pipeline(node, many), REQUEST_SECONDS_MAX),
        target(f"HTTP pipeline of {LONG_COUNT} SET and GETDEL of {LONG_BYTES:,} bytes",
               lambda: run_pipeline(node, long), REQUEST_SECONDS_MAX),
        target(f"script with {LARGE_COUNT:,} declared keys", lambda: run_script(node), SCRIPT_SECONDS_MAX)]


def timed(is_answered: Callable[[], bool]) -> float:
    """Seconds; a request that fails misses every target."""
    began = time.monotonic()
    return time.monotonic() - began if is_answered() else math.inf


def run_pipeline(node: FirstNode, commands: Sequence[Sequence[str]]) -> bool:
    with Connection(node.port) as client:
        answer = client.request("POST", f"/db/{CACHE}/pipeline", body=json.dumps(commands).encode())
    return answer.status == 200 and all("result" in reply for reply in answer.json())


def run_script(node: FirstNode) -> bool:
    script = "for _, key in ipairs(KEYS) do redis.call('EXISTS', key) end return 1"
    keys = [f"{{script}}session:{number:08}" for number in range(LARGE_COUNT)]
    with RESPConnection(node.resp_port, database=CACHE) as client:
        return bool(client.call("EVAL", script, len(keys), *keys) == 1)


def run_pipelines(node: FirstNode, command: str) -> tuple[float, float, float]:
    """The rate, the microseconds of CPU for one command, and p99."""
    before = node.cpu_seconds()
    run = redis_benchmark(node.resp_port, CACHE, PIPELINED_REQUESTS, command)
    return run.requests / run.seconds, (node.cpu_seconds() - before) / run.requests * 1e6, run.p99


def measure_node(node: FirstNode, arguments: argparse.Namespace) -> dict[str, list[str]]:
    bench_http.store_keys(node)
    contestants = [
        Contestant("HTTP GET", node, "/", wrk.many_keys_script("/v1/cache/bench:", KEYS_COUNT)),
        Contestant("HTTP PUT", node, "/", wrk.many_keys_script("/v1/cache/bench:", KEYS_COUNT, "PUT", VALUE))]
    loads = {name: [(load.rate, load.cpu_microseconds, load.p99_ms) for load in runs]
             for name, runs in bench_http.run_rounds(contestants, arguments, CLIENT_CORE, threads=1).items()}
    for command in (GET, SET):
        loads[f"{command.split()[0]}, depth {DEPTH}"] = [run_pipelines(node, command) for _ in range(arguments.runs)]
    return {name: [format(median(column), form) for column, form in zip(zip(*runs), (",.0f", ".2f", ".2f"))]
            for name, runs in loads.items()}
