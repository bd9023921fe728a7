"""Push on three nodes: how soon the application is called, how many calls a second, and what hanging targets cost.

Nodes, client and receivers share all cores. The last row has 10,000 schedules that are due in the same second.
"""
import argparse
import datetime
import json
import statistics
import subprocess
import time

import receiver
import report
from cluster import Cluster, ClusterMember
from http_client import Connection
from receiver import Receiver, Reply, send
from report import Target, median
from servers import Nginx
from waiting import wait_until

CALLS = 20_000
CONCURRENCY = 100
HANGING_QUEUES = 50
SCHEDULES = 10_000
PAYLOAD = "x" * 1_000


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--jobs", type=int, default=2_000, help="for each measurement of latency (2000)")


def measure(arguments: argparse.Namespace) -> tuple[str, list[Target]]:
    cluster = Cluster(3, receiver.SETTINGS)
    receiver.give_keys(cluster, receiver.new_key())
    try:
        cluster.start()
        node = cluster.nodes[0]
        plain, _ = latencies(cluster.nodes, None, arguments.jobs)
        with Receiver() as quick, Receiver(lambda _: Reply(after=3_600)) as hanging, Nginx() as nginx:
            _, usual = latencies(cluster.nodes, quick, arguments.jobs)
            rates = calls_per_second(node, f"http://127.0.0.1:{nginx.port}/")
            hang(node, hanging)
            _, crowded = latencies(cluster.nodes, quick, arguments.jobs)
        late = last_tick(node)
    finally:
        cluster.end()
    times = {"enqueue, to its answer": plain, "enqueue, to the receiver's first byte": usual,
             f"the same beside {HANGING_QUEUES} queues whose calls hang": crowded}
    rows = [[name, f"{median(each):.2f}", f"{p99(each):.2f}"] for name, each in times.items()]
    text = (f"One job at a time, of 1 KiB:\n\n{report.table(['', 'median ms', 'p99 ms'], rows)}\n\n"
            f"{CALLS:,} waiting jobs to nginx, {CONCURRENCY} at once: {rates[0]:,.0f} calls/s, each with its lease and "
            f"its settlement on three disks. `curl --parallel` alone does {rates[1]:,.0f}.")
    return text, [
        Target("median to the first byte / median of an enqueue", median(usual) / median(plain), 2, True),
        Target("p99 beside hanging queues / usual p99", p99(crowded) / p99(usual), 2, True),
        Target(f"last job of {SCHEDULES:,} schedules, after their tick", late, 5, True, " s")]


def p99(times: list[float]) -> float:
    return statistics.quantiles(times, n=100)[-1]


def configure(node: ClusterMember, queue: str, **rules: object) -> None:
    answer = send(node, "PUT", f"/v1/queues/{queue}", rules)
    if answer.status != 200:
        raise RuntimeError(f"{queue} cannot be set up: {answer}")


def latencies(nodes: list[ClusterMember], target: Receiver | None, count: int) -> tuple[list[float], list[float]]:
    """Milliseconds to the answer and to the call, at each node in turn."""
    configure(nodes[0], "timed", push=target and {"url": target.url})
    body = json.dumps({"type": "t", "queue": "timed", "payload": PAYLOAD}).encode()
    answers, calls = [], []
    for node in nodes:
        with Connection(node.port) as client:
            for _ in range(count // len(nodes)):
                seen, began = len(target.calls) if target else 0, time.monotonic()
                if client.request("POST", "/v1/jobs", {}, body).status != 202:
                    raise RuntimeError("a job was refused")
                answers.append((time.monotonic() - began) * 1e3)
                if target:
                    calls.append((arrival(target, seen) - began) * 1e3)
                # Lets the settlement finish, which is not part of the next job.
                time.sleep(0.003)
    send(nodes[0], "POST", "/v1/queues/timed/purge", {"states": ["scheduled", "ready", "retrying"]})
    return answers, calls


def arrival(target: Receiver, place: int) -> float:
    wait_until(lambda: len(target.calls) > place, "the call", interval=0.001)
    return target.calls[place].at


def fill(node: ClusterMember, queue: str, count: int) -> None:
    for first in range(0, count, 1_000):
        job = {"type": "t", "queue": queue, "payload": PAYLOAD, "timeout": "1h"}
        send(node, "POST", "/v1/jobs/batch", {"jobs": [job] * min(1_000, count - first)})


def calls_per_second(node: ClusterMember, url: str) -> tuple[float, float]:
    """Tribe's, and those of a bare libcurl loop."""
    fill(node, "bulk", CALLS)
    began = time.monotonic()
    configure(node, "bulk", push={"url": url}, concurrency=CONCURRENCY)
    wait_until(lambda: node.get("/v1/queues/bulk")["counts"]["completed"] == CALLS, "all are pushed", 120, 0.02)
    between = time.monotonic()
    subprocess.run(["curl", "--silent", "--fail", "--noproxy", "*", "--parallel", "--parallel-immediate",
                    "--parallel-max", str(CONCURRENCY), "--data", PAYLOAD, f"{url}[1-{CALLS}]"],
                   check=True, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, timeout=120)
    return CALLS / (between - began), CALLS / (time.monotonic() - between)


def hang(node: ClusterMember, target: Receiver) -> None:
    for number in range(HANGING_QUEUES):
        configure(node, f"hanging-{number}", push={"url": target.url})
        fill(node, f"hanging-{number}", 20)
    wait_until(lambda: len(target.calls) == 10 * HANGING_QUEUES, "all slots of these queues are taken")


def last_tick(node: ClusterMember) -> float:
    """All in one queue, and so in one partition. Seconds until the jobs can be seen."""
    tick = datetime.datetime.now(datetime.UTC).replace(second=0, microsecond=0) + datetime.timedelta(minutes=2)
    body = json.dumps({"cron": f"{tick.minute} {tick.hour} * * *", "job": {"type": "t"}}).encode()
    with Connection(node.port) as client:
        for number in range(SCHEDULES):
            client.request("PUT", f"/v1/queues/ticks/schedules/{number}", {}, body)
    time.sleep(max(0, tick.timestamp() - time.time()))
    wait_until(lambda: node.get("/v1/queues/ticks")["counts"]["ready"] == SCHEDULES, "all have fired", 60)
    return time.time() - tick.timestamp()
