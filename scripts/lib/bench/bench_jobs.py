"""Jobs on one node beside beanstalkd and RQ, what a long queue costs, and on three nodes beside RabbitMQ and NATS.

This is the part about one node; bench_jobs_cluster.py has the other.

The server has core 0 with all its threads, the load generator core 1. Every server syncs what it acknowledges: tribe as
it always does, beanstalkd with `-b DIR -f 0`, Redis with `appendfsync always`. For RQ the load generator repeats the
commands that its own client sends for a job, so that Python is not what is measured.
"""
import argparse
import json
from typing import Any

import bench_jobs_cluster
from bench_cluster import BenchmarkError
from bench_http import SERVER_CORE
from cluster_node import ClusterNode
from http_client import Connection
from job_runs import CLIENTS, Load, payload, result_table, run
from report import Target, median
from servers import Redis, Server

BATCH = 1_000
FEW, MANY = 1_000, 1_000_000
# What job_load puts another id in the place of.
ID_MARK = "JOB_ID__JOB_ID__JOB_ID__JOB_ID__JOB_"

ENQUEUES_MIN = 10_000
RATIO_MIN = 10 / 6
COST_MAX = 1.5


class Beanstalkd(Server):
    name = "beanstalkd"

    def command(self) -> list[str]:
        return ["beanstalkd", "-l", "127.0.0.1", "-p", str(self.port), "-b", str(self.folder), "-f", "0"]


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--runs", type=int, default=3, help="rounds; the result is their median (3)")
    parser.add_argument("--seconds", type=float, default=5, help="of each run (5)")
    parser.add_argument("--many", type=int, default=MANY, help=f"jobs of the long queue ({MANY:,})")
    parser.add_argument("--nodes", type=int, choices=(1, 3), help="only the part with so many nodes (both)")


def measure(arguments: argparse.Namespace) -> tuple[str, list[Target]]:
    parts = {1: measure_one_node, 3: bench_jobs_cluster.measure}
    results = [part(arguments) for nodes, part in parts.items() if arguments.nodes in (None, nodes)]
    return "\n\n".join(text for text, _ in results), [target for _, targets in results for target in targets]


def measure_one_node(arguments: argparse.Namespace) -> tuple[str, list[Target]]:
    beside = measure_beside_others(arguments)
    lengths = measure_lengths(arguments)
    rates = {name: median([load.rate for load in loads]) for name, loads in beside.items()}
    few, many = (median([load.cpu_microseconds for load in loads]) for loads in lengths.values())
    targets = [
        Target("tribe, enqueues/s", rates["tribe, enqueue"], ENQUEUES_MIN),
        Target("enqueues, tribe / beanstalkd", rates["tribe, enqueue"] / rates["beanstalkd, enqueue"], RATIO_MIN),
        Target("enqueues, tribe / RQ", rates["tribe, enqueue"] / rates["rq, enqueue"], 1),
        Target("CPU per job, long queue / short", many / few, COST_MAX, True),
    ]
    text = (f"{CLIENTS} clients with one request under way each, payloads of 1 KiB, all synced. A life is three "
            f"requests: enqueue, lease and complete.\n\n{result_table(beside)}\n\n"
            f"The lives of jobs in tribe while others wait:\n\n{result_table(lengths)}")
    return text, targets


def measure_beside_others(arguments: argparse.Namespace) -> dict[str, list[Load]]:
    loads: dict[str, list[Load]] = {}
    servers = {"tribe": make_tribe, "beanstalkd": lambda: Beanstalkd(SERVER_CORE), "rq": make_redis}
    for _ in range(arguments.runs):
        for name, make in servers.items():
            with make() as server:
                content = recorded_enqueue(server.port) if name == "rq" else payload()
                loads.setdefault(f"{name}, enqueue", []).append(run([server], name, "put", content, arguments.seconds))
            # RQ's workers start a process for each job: their rate says nothing of the store.
            if name == "rq":
                continue
            with make() as server:
                loads.setdefault(f"{name}, life", []).append(run([server], name, "life", content, arguments.seconds))
    return loads


def measure_lengths(arguments: argparse.Namespace) -> dict[str, list[Load]]:
    """What jobs that come and go cost while few or many others wait."""
    loads: dict[str, list[Load]] = {}
    for count in (FEW, arguments.many):
        with make_tribe() as tribe:
            fill(tribe, count)
            loads[f"{count:,} waiting"] = [
                run([tribe], "tribe", "life", payload(), arguments.seconds) for _ in range(arguments.runs)]
    return loads


def make_tribe() -> ClusterNode:
    node = ClusterNode({"loops": 1})
    node.cores = SERVER_CORE
    return node


def make_redis() -> Redis:
    return Redis(SERVER_CORE, {"appendonly": "yes", "appendfsync": "always"})


def recorded_enqueue(port: int) -> bytes:
    """What RQ's client sends for one job."""
    import redis
    import rq  # type: ignore[import-not-found, import-untyped, unused-ignore]

    sent: list[bytes] = []

    class Recorder(redis.Connection):
        def send_packed_command(self, command: Any, check_health: bool = True) -> None:
            sent.extend([command] if isinstance(command, bytes) else command)
            super().send_packed_command(command, check_health)

    pool = redis.ConnectionPool(connection_class=Recorder, host="127.0.0.1", port=port)
    rq.Queue(connection=redis.Redis(connection_pool=pool)).enqueue(
        "work.run", json.loads(payload()), job_id=ID_MARK, result_ttl=500)
    pool.disconnect()
    return b"".join(sent)


def fill(tribe: ClusterNode, count: int) -> None:
    job = {"type": "work", "payload": json.loads(payload())}
    with Connection(tribe.port) as client:
        for start in range(0, count, BATCH):
            body = json.dumps({"jobs": [job] * min(BATCH, count - start)}).encode()
            answer = client.request("POST", "/v1/jobs/batch", {"Content-Type": "application/json"}, body)
            if answer.status != 202:
                raise BenchmarkError(f"a batch is answered with {answer.status} {answer.body[:500]!r}")
