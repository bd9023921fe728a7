"""Breakers and metrics: how soon three nodes notice trouble, and what it costs to ask a breaker."""
import argparse
import json
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from typing import Any

import bench_http
from bench_http import CLIENT_CORE, SERVER_CORE, TRIBE_PATH, Contestant
from browser import Browser
from cluster import Cluster, ClusterMember
from deployed import Deployed
from http_client import Connection
from report import Target, median
from waiting import wait_until


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--runs", type=int, default=5, help="rounds (5)")
    parser.add_argument("--seconds", type=int, default=3, help="of each run under load (3)")


def measure(arguments: argparse.Namespace) -> tuple[str, list[Target]]:
    def worst(trial: Callable[[Cluster], float]) -> float:
        times = []
        for _ in range(arguments.runs):
            with settled_cluster() as cluster:
                times.append(trial(cluster))
        return max(times)

    return f"Times are the worst of {arguments.runs} new clusters.", [
        Target("a breaker is open at all nodes", worst(open_breaker), 500, True, " ms"),
        Target("metrics name a killed node", worst(partial(miss, ClusterMember.kill)), 400, True, " ms"),
        Target("metrics name a hung node", worst(partial(miss, ClusterMember.pause)), 400, True, " ms"),
        Target("the dashboard names a killed node", worst(miss_on_page), 3_000, True, " ms"),
        Target("CPU of `acquire` / cache hit", acquire_cost(arguments), 1, True)]


@contextmanager
def settled_cluster() -> Iterator[Cluster]:
    cluster = Cluster(3)
    try:
        cluster.start()
        yield cluster
    finally:
        cluster.end()


def milliseconds_until(condition: Callable[[], object], what: str) -> float:
    began = time.monotonic()
    wait_until(condition, what)
    return (time.monotonic() - began) * 1_000


def open_breaker(cluster: Cluster) -> float:
    """No node sees enough failures by itself."""
    def post(node: ClusterMember, action: str, body: bytes | None = None) -> Any:
        with Connection(node.port) as client:
            return client.request("POST", f"/v1/breakers/bench/{action}", {"X-Tribe-Client": node.id}, body).json()

    for node in cluster.nodes:
        post(node, "report", json.dumps({"reports": [{"outcome": "failure"}] * 7}).encode())
    return milliseconds_until(lambda: not any(post(node, "acquire")["allow"] for node in cluster.nodes), "it is open")


def miss(fault: Callable[[ClusterMember], object], cluster: Cluster) -> float:
    fault(cluster["n3"])
    return milliseconds_until(lambda: cluster["n1"].get("/api/admin/metrics")["missing"] == ["n3"], "n3 is named")


def miss_on_page(cluster: Cluster) -> float:
    with Browser() as browser:
        page = browser.open(cluster["n1"].url)
        page.wait("document.querySelector('h1').textContent === 'All is well'", "all is well", 20)
        cluster["n3"].kill()
        verdict = "document.querySelector('.verdict').textContent"
        return milliseconds_until(lambda: "n3 does not answer" in page.evaluate(verdict), "n3 is named")


def acquire_cost(arguments: argparse.Namespace) -> float:
    with Deployed(SERVER_CORE) as tribe:
        bench_http.check_keeps_bodies_apart(tribe, TRIBE_PATH, TRIBE_PATH)
        contestants = [Contestant("acquire", tribe, "/v1/breakers/bench/acquire", 'wrk.method = "POST"'),
                       Contestant("hit", tribe, TRIBE_PATH)]
        loads = bench_http.run_rounds(contestants, arguments, CLIENT_CORE, threads=1)
    acquire, hit = (median([load.cpu_microseconds for load in runs]) for runs in loads.values())
    return acquire / hit
