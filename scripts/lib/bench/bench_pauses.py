"""The longest wait under a light load: at rest, and through a rush, a crowd, a backup, kills and a rolling restart.

Each scene troubles one node at a time. The load goes to a key and a queue that this node leads, and to a durable
database. Clients are connected to all nodes that stay up. Servers and clients share all cores and one disk.
"""
import argparse
import socket
import ssl
import sys
import time
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

import report
from cluster import HOST
from job_groups import groups, partition_of
from measuring import GROUP, VALUE, BenchmarkError, Part
from pause_probes import (
    WAIT_SECONDS_MAX,
    CacheProbe,
    DurableProbe,
    JobProbe,
    Probe,
    probing,
)
from production_cluster import ProductionMember, production_cluster
from report import Target, median
from servers import TRIBE
from timed_client import percentile
from waiting import wait_until

# Writes a second of each kind, over all nodes. A pause can be up to one interval longer than the wait that it causes.
RATE = 100
KINDS = (CacheProbe, JobProbe, DurableProbe)
# A partition makes its ring after 64 writes. The load's own rings must be ready before a scene begins.
WARM_SECONDS = 1.5
AFTER_SECONDS = 1
REST_SECONDS = 5
QUEUES = [f"queue-{number}" for number in range(40)]
RUSH_RATE = 150
RUSH_SECONDS = 15
CROWD = 400
BACKUP_KEYS = 10_000
KILL_MEDIAN = "`kill -9`, median"
KILL_PERCENTILE = "`kill -9`, 90th percentile"
KILL_LONGEST = "`kill -9`, longest"
RUSH = "a rush of jobs"
GOALS_MS = [(KILL_MEDIAN, JobProbe.title, 120), (KILL_LONGEST, JobProbe.title, 200),
            (KILL_MEDIAN, DurableProbe.title, 250)]

# Milliseconds, by the title of a kind of probe.
Waits = dict[str, float]
Rows = dict[str, Waits]


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--previous", type=Path, help="another program to play first; its figures appear in brackets")
    parser.add_argument("--only", nargs="+", choices=SCENES, default=list(SCENES), help="the scenes to play (all)")
    parser.add_argument("--kills", type=int, choices=range(1, 101), default=50, metavar="N",
                        help="kills for the median, the 90th percentile and the longest wait: 1 to 100 (50)")


def measure(arguments: argparse.Namespace) -> Part:
    previous = play(arguments.previous.resolve(), arguments) if arguments.previous else {}
    found = play(TRIBE, arguments)

    def cell(row: str, title: str) -> str:
        return f"{found[row][title]:,.0f}" + (f" ({previous[row][title]:,.0f})" if previous else "")

    titles = [kind.title for kind in KINDS]
    heading = "longest wait in ms" + (" (previous program)" if previous else "")
    table = report.table([heading, *titles], [[row, *(cell(row, title) for title in titles)] for row in found])

    targets = [Target(f"{title} after {row}", found[row][title], goal, True, " ms")
               for row, title, goal in GOALS_MS if row in found]
    if RUSH in previous:
        ratio = found[RUSH][JobProbe.title] / previous[RUSH][JobProbe.title]
        targets.append(Target("longest enqueue in a rush, vs previous", ratio, 0.5, True))
    return table, targets


def play(program: Path, arguments: argparse.Namespace) -> Rows:
    rows: Rows = {}
    say(f"starting {program}")
    with production_cluster(program) as nodes:
        stage = Stage(nodes, {queue: find_partition(nodes[0], queue) for queue in QUEUES}, arguments.kills)
        for name, scene in SCENES.items():
            if name in arguments.only:
                # The last scene may have caused a failover.
                nodes[0].wait_until_whole()
                say(name)
                rows |= scene(stage)
    return rows


@dataclass
class Stage:
    nodes: list[ProductionMember]
    # The job partition of each queue.
    partitions: dict[str, int]
    kill_count: int

    def rest(self) -> Rows:
        with self.load(self.primary()) as waits:
            time.sleep(REST_SECONDS)
        return {"at rest": waits}

    def rush(self) -> Rows:
        producers = [JobProbe(self.nodes[index % len(self.nodes)], queue, RUSH_RATE / len(QUEUES))
                     for index, queue in enumerate(QUEUES)]
        with self.load(self.primary()) as waits:
            rings = self.rings()
            with probing(producers):
                time.sleep(RUSH_SECONDS)

        made = self.rings() - rings
        if not made:
            raise BenchmarkError("no redo ring was made during the rush")
        say(f"  {sum(len(each.waits) for each in producers):,} more jobs, {len(made)} new rings")
        waits[JobProbe.title] = max(waits[JobProbe.title], *(each.longest(0) * 1_000 for each in producers))
        return {RUSH: waits}

    def crowd(self) -> Rows:
        """The crowd only begins its handshakes. That is the costly part for the node, and costs this process little."""
        node = self.primary()
        hellos = [client_hello(node.context) for _ in range(CROWD)]
        with ExitStack() as stack, self.load(node) as waits:
            clients = [stack.enter_context(socket.create_connection((HOST, node.port), WAIT_SECONDS_MAX))
                       for _ in hellos]
            for client, hello in zip(clients, hellos, strict=True):
                client.sendall(hello)
            if not all(client.recv(1) for client in clients):
                raise BenchmarkError(f"{node.id} dropped a new connection")
        return {f"{CROWD} new TLS connections": waits}

    def backup(self) -> Rows:
        node = self.primary()
        with closing(DurableProbe(node, "")) as redis:
            redis.call("MSET", *(word for number in range(BACKUP_KEYS) for word in (f"key:{number}", VALUE)))

        with self.load(node) as waits:
            node.operate("backup", str(node.folder / "backup"), "--timeout", "1m")
        return {"a backup": waits}

    def kills(self) -> Rows:
        rounds = []
        for _ in range(self.kill_count):
            node = self.primary()
            with self.load(node, stays_up=False) as waits:
                node.kill()
            rounds.append(waits)
            node.start()
            node.wait_until_whole()

        medians = {kind.title: median([waits[kind.title] for waits in rounds]) for kind in KINDS}
        tails = {kind.title: percentile([waits[kind.title] for waits in rounds], 0.9) for kind in KINDS}
        return {KILL_MEDIAN: medians, KILL_PERCENTILE: tails, KILL_LONGEST: longest(rounds)}

    def rolling(self) -> Rows:
        rounds = []
        for node in self.nodes:
            with self.load(node, stays_up=False) as waits:
                if node.stop() != 0:
                    raise BenchmarkError(f"{node.id} did not stop cleanly:\n{node.output()}")
                node.start()
                node.wait_until_whole()
            rounds.append(waits)
        return {"a rolling restart": longest(rounds)}

    @contextmanager
    def load(self, leader: ProductionMember, stays_up: bool = True) -> Iterator[Waits]:
        """Holds the load around a block. The result is filled in when the block has ended."""
        key = leader.own_keys("probe", 100)[0]
        queue = wait_until(lambda: self.queues_led_by(leader), f"{leader.id} leads a queue", 60, 0.1)[0]
        nodes = [node for node in self.nodes if stays_up or node is not leader]
        probes: list[Probe] = [kind(node, queue if kind is JobProbe else key, RATE / len(nodes))
                               for node in nodes for kind in KINDS]

        waits: Waits = {}
        with probing(probes):
            time.sleep(WARM_SECONDS)
            began = time.monotonic()
            yield waits
            time.sleep(AFTER_SECONDS)

        for kind in KINDS:
            waits[kind.title] = max(probe.longest(began) for probe in probes if isinstance(probe, kind)) * 1_000
        figures = ", ".join(f"{title} {wait:.0f} ms" for title, wait in waits.items())
        say(f"  {leader.id}: {figures}, {sum(probe.retries for probe in probes)} retries")

    def primary(self) -> ProductionMember:
        """The node that serves the durable database."""
        primary = self.nodes[0].get("/v1/cluster/partitions")["partitions"][GROUP]["primary"]
        return next(node for node in self.nodes if node.id == primary)

    def queues_led_by(self, node: ProductionMember) -> list[str]:
        reported = groups(node)
        return [queue for queue, partition in self.partitions.items() if reported[partition]["leader"] == node.id]

    def rings(self) -> set[Path]:
        return {file for node in self.nodes for file in (node.folder / "data").glob("*-redo")}


def find_partition(node: ProductionMember, queue: str) -> int:
    with closing(JobProbe(node, queue)) as probe:
        probe.write()
    return partition_of(probe.last_id)


def client_hello(context: ssl.SSLContext) -> bytes:
    output = ssl.MemoryBIO()
    with suppress(ssl.SSLWantReadError):
        context.wrap_bio(ssl.MemoryBIO(), output, server_hostname=HOST).do_handshake()
    return output.read()


def longest(rounds: list[Waits]) -> Waits:
    return {kind.title: max(waits[kind.title] for waits in rounds) for kind in KINDS}


def say(text: str) -> None:
    print(time.strftime("%H:%M:%S"), text, file=sys.stderr)


# They play in this order on one cluster. The rush comes early, while most partitions have no ring.
SCENES = {"rest": Stage.rest, "rush": Stage.rush, "crowd": Stage.crowd, "backup": Stage.backup, "kills": Stage.kills,
          "rolling": Stage.rolling}
