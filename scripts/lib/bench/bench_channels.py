"""Listeners of one channel at tribe and at nchan: memory, processor time, and what a killed node costs them.

Each server has one core. An event is published once the one before has reached everybody, so no server can put two
into one write. Memory is the growth of RSS from one listener to all, read after the events; it leaves out the
connections that nginx allocates at its start. Then three nodes share the listeners, and the log's primary is killed.
"""
import argparse
import itertools
import json
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

import report
from cluster import Cluster
from cluster_node import ClusterNode
from http_client import BrokenAnswer, Connection, Response
from listeners import Listener, Listeners
from report import Target
from servers import Nginx, Server
from waiting import wait_until

CORE = "0"
EVENTS = "/v1/channels/news/events"
EVENT_BYTES = 200
LOG_DATABASE = 15
# Between two events of the run with a kill.
PAUSE_SECONDS = 0.1


class Nchan(Nginx):
    name = "nchan"
    configuration = "load_module /usr/lib/nginx/modules/ngx_nchan_module.so;" + Nginx.configuration.replace(
        "location /files/", """location /v1/channels/ {{ nchan_publisher; nchan_channel_id news; }}
        location /v1/listen {{
            nchan_subscriber eventsource;
            nchan_channel_id news;
            nchan_subscriber_first_message newest;
            nchan_eventsource_ping_interval 10;
        }}
        location /files/""")


@dataclass
class Cost:
    listener_kib: float
    delivery_microseconds: float


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--count", type=int, default=10_000, help="listeners (10000)")
    parser.add_argument("--events", type=int, default=100, help="that each listener hears (100)")


def measure(arguments: argparse.Namespace) -> tuple[str, list[Target]]:
    # Listeners get three quarters of the connections.
    settings = {"loops": 1, "cache": {"memory": "256MiB"},
                "limits": {"connections": arguments.count * 4 // 3 + 100}}
    with Nchan(CORE) as nginx:
        theirs = cost_at(nginx, "/v1/listen", arguments)

    node = ClusterNode(settings)
    node.cores = CORE
    with node:
        ours = cost_at(node, granted_path([node.port]), arguments)

    cluster = Cluster(3, settings | {"replicas": 3}, secret=True)
    try:
        listeners = hear_through_a_kill(cluster.start(), arguments)
    finally:
        cluster.end()

    rows = [[name, f"{cost.listener_kib:.2f}", f"{cost.delivery_microseconds:.1f}"]
            for name, cost in (("tribe", ours), ("nchan", theirs))]
    parts = [
        f"{arguments.count:,} listeners of one channel hear {arguments.events} events of {EVENT_BYTES} bytes:",
        report.table(["", "RSS per listener, KiB", "CPU per delivery, µs"], rows),
        f"With one of three nodes killed, {sum(each.has_moved for each in listeners):,} listeners moved to another."]
    return "\n\n".join(parts), [
        Target("RSS per listener, tribe / nchan", ours.listener_kib / theirs.listener_kib, 1, True),
        Target("CPU per delivery, tribe / nchan", ours.delivery_microseconds / theirs.delivery_microseconds, 1.2, True),
        *faults_of(listeners, arguments.events)]


def cost_at(server: Server, path: str, arguments: argparse.Namespace) -> Cost:
    with Listeners([server.port], path) as listeners:
        def deliver(number: int) -> None:
            publish([server.port], number)
            if not listeners.hear(number):
                raise TimeoutError(f"{server.name}: event {number} has not reached every listener")

        listeners.add(1)
        deliver(0)
        bytes_before = server.resident_bytes()
        listeners.add(arguments.count - 1)
        deliver(1)

        seconds_before = server.cpu_seconds()
        for number in range(arguments.events):
            deliver(2 + number)
        return Cost((server.resident_bytes() - bytes_before) / 1024 / (arguments.count - 1),
                    (server.cpu_seconds() - seconds_before) * 1e6 / (arguments.count * arguments.events))


def hear_through_a_kill(cluster: Cluster, arguments: argparse.Namespace) -> list[Listener]:
    ports = [node.port for node in cluster.nodes]
    partitions = cluster.nodes[0].get("/v1/cluster/partitions")["partitions"]
    primary = next(cluster[each["primary"]] for each in partitions if each["id"] == LOG_DATABASE)

    def publish_all() -> None:
        for number in range(arguments.events):
            publish(ports, number)
            if number == arguments.events // 3:
                primary.kill()
            time.sleep(PAUSE_SECONDS)

    with Listeners(ports, granted_path(ports)) as listeners, ThreadPoolExecutor(1) as pool:
        listeners.add(arguments.count)
        publishing = pool.submit(publish_all)
        while not publishing.done():
            listeners.take_turn()
        publishing.result()
        listeners.hear(arguments.events - 1)
        return listeners.all


def faults_of(listeners: list[Listener], events: int) -> list[Target]:
    heard = [listener.numbers for listener in listeners]
    counts = {
        "events lost": sum(events - len(set(numbers)) for numbers in heard),
        "events repeated": sum(len(numbers) - len(set(numbers)) for numbers in heard),
        "events out of order": sum(later < first for numbers in heard for first, later in itertools.pairwise(numbers)),
        "gaps": sum(listener.gaps for listener in listeners)}
    return [Target(f"{what} through a kill", count, 0, True) for what, count in counts.items()]


def granted_path(ports: list[int]) -> str:
    return f"/v1/listen?grant={post(ports, '/v1/grants', {'channels': ['news']}, {}).json()['grant']}"


def publish(ports: list[int], number: int) -> None:
    padding = EVENT_BYTES - len(json.dumps({"number": number, "text": ""}))
    post(ports, EVENTS, {"number": number, "text": "x" * padding}, {"Idempotency-Key": str(number)})


def post(ports: list[int], path: str, content: object, headers: dict[str, str]) -> Response:
    """Tries the servers in turn, as an application does."""
    turns = itertools.cycle(ports)

    def ask_next() -> Response | None:
        try:
            with Connection(next(turns)) as client:
                response: Response = client.request(
                    "POST", path, headers | {"Content-Type": "application/json"}, json.dumps(content).encode())
        except (OSError, BrokenAnswer):
            return None
        return None if response.status == 503 else response

    answer = wait_until(ask_next, f"a server takes POST {path}", 60, 0.05)
    if answer is None or answer.status >= 300:
        raise RuntimeError(f"POST {path}: {answer}")
    return answer
