"""What sequences cost one node: jobs that wait in turn, and other jobs beside a blocked sequence.

One client enqueues, leases and completes batches. The queues take turns, so that other load meets them alike.
"""
import argparse
import json
import time
from typing import Any

import report
from cluster_node import ClusterNode
from http_client import Connection
from report import Target, median
from waiting import wait_until

BATCH_JOBS = 100
BATCHES = 50
BLOCKED_JOBS = 100_000


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--runs", type=int, default=7, help="rounds; the result is their median (7)")


def measure(arguments: argparse.Namespace) -> tuple[str, list[Target]]:
    with ClusterNode({"loops": 1, "jobPartitions": 1}) as node, Connection(node.port) as client:
        wait_until(lambda: client.request("GET", "/readyz").status == 200, "the node is ready")
        block(client, "blocked")
        rounds = [[time_jobs(client, "plain"), time_jobs(client, "blocked"), time_jobs(client, "turns", True)]
                  for _ in range(arguments.runs)]

    plain, beside, in_turn = (median(each) for each in zip(*rounds))
    rows = [[name, f"{time:.0f}", f"{time / plain:.2f}"] for name, time in (
        ("without a sequence", plain), (f"the same, beside {BLOCKED_JOBS:,} behind a dead job", beside),
        (f"in {BATCH_JOBS} sequences", in_turn))]
    target = Target("beside a blocked sequence", beside / plain, 1.1, True, "×")
    return report.table(["jobs", "µs for each", "ratio"], rows), [target]


def post(client: Connection, path: str, content: object) -> Any:
    answer = client.request("POST", path, {"Content-Type": "application/json"}, json.dumps(content).encode())
    if answer.status >= 300:
        raise RuntimeError(f"{path}: {answer}")
    return answer.json()


def block(client: Connection, queue: str) -> None:
    job = {"type": "work", "queue": queue, "sequence": {"key": "stuck", "onDead": "block"}}
    for _ in range(BLOCKED_JOBS // 1000):
        post(client, "/v1/jobs/batch", {"jobs": [job] * 1000})
    (first,) = post(client, f"/v1/queues/{queue}/lease", {})["jobs"]
    post(client, f"/v1/jobs/{first['id']}/fail", {"token": first["token"], "error": {"class": "E"}, "retry": False})


def time_jobs(client: Connection, queue: str, has_sequences: bool = False) -> float:
    """Microseconds for a job's whole life."""
    jobs = [{"type": "work", "queue": queue} | ({"sequence": f"order:{number}"} if has_sequences else {})
            for number in range(BATCH_JOBS)]
    began = time.perf_counter()
    for _ in range(BATCHES):
        post(client, "/v1/jobs/batch", {"jobs": jobs})
    for _ in range(BATCHES):
        leased = post(client, f"/v1/queues/{queue}/lease", {"max": BATCH_JOBS})["jobs"]
        if len(leased) != BATCH_JOBS:
            raise RuntimeError(f"a lease has brought {len(leased)} jobs")
        outcomes = [{"id": job["id"], "token": job["token"], "outcome": "complete"} for job in leased]
        post(client, "/v1/jobs/settle", {"settlements": outcomes})
    return (time.perf_counter() - began) / (BATCHES * BATCH_JOBS) * 1e6
