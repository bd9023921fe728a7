"""Twenty nodes for five minutes: what an idle node costs, and how long the cache and jobs pause when one is killed."""
import argparse
import itertools
import re
import time
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial

from chaos import results
from chaos.job_clients import Client, Crew, longest_gap, wait_until_served
from chaos.job_ledger import Ledger
from chaos.results import Check
from chaos.stage import say
from cluster import Cluster, ClusterMember
from http_client import Connection
from job_groups import groups, partition_of, wait_until_at_rest
from report import Target, median, table
from waiting import wait_until

NODES, MINUTES, KILLS = 20, 5, 5
# docs/promises.md and docs/jobs.md: after a kill, requests wait for less than a second and do not fail.
PAUSE_MS_MAX = 999
KEYS = 2_000
REST_SECONDS, AROUND_KILL_SECONDS = 0.01, 1
SETTLE_SECONDS = 180
SENT = re.compile(rb'^tribe_link_bytes_total\{.*direction="sent".*\} (\d+)$', re.MULTILINE)


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--minutes", type=float, default=MINUTES, help=f"of idling, before the kills ({MINUTES})")
    parser.add_argument("--kills", type=int, default=KILLS, help=f"one after another ({KILLS})")


def prove(arguments: argparse.Namespace) -> tuple[str, bool]:
    cluster = Cluster(NODES, secret=True)
    try:
        wait_until_at_rest(cluster.start(settled=False).nodes, SETTLE_SECONDS)
        cost, calm = idle(cluster, arguments.minutes * 60)
        failovers = Failovers(cluster)
        for number in range(arguments.kills):
            failovers.kill_leader(f"queue-{number}")
        checks = [calm, *failovers.checks()]
    finally:
        cluster.end()
    heading = (f"{NODES} nodes, {arguments.kills} kills. Median pause {median(failovers.cache_ms):.0f} ms for the "
               f"cache and {median(failovers.jobs_ms):.0f} ms for jobs.")
    return results.told(checks, heading, cost)


def idle(cluster: Cluster, seconds: float) -> tuple[str, Check]:
    """The table of costs, which have no promised limit, and the check that all nodes stayed members."""
    def counters() -> list[tuple[float, float, int]]:
        return [(time.monotonic(), node.cpu_seconds(), bytes_sent(node)) for node in cluster.nodes]

    def accusations() -> int:
        return sum(line["message"].endswith("unreachable") for node in cluster.nodes for line in node.log())

    accused, before = accusations(), counters()
    time.sleep(seconds)
    spent = [[end - start for start, end in zip(*pair, strict=True)] for pair in zip(before, counters(), strict=True)]
    figures = {"processor, % of a core": [100 * cpu / span for span, cpu, _ in spent],
               "memory, MiB": [node.resident_bytes() / 2**20 for node in cluster.nodes],
               "sent to other nodes without TLS, KB/s": [sent / 1_000 / span for span, _, sent in spent]}
    rows = [[name, *(f"{pick(values):.1f}" for pick in (min, median, max))] for name, values in figures.items()]
    return (table(["an idle node", "least", "median", "most"], rows),
            Target("running nodes taken for unreachable", accusations() - accused, 0, True))


def bytes_sent(node: ClusterMember) -> int:
    with Connection(node.port) as client:
        links = SENT.findall(client.request("GET", "/metrics").body)
    if len(links) < NODES - 1:
        raise RuntimeError(f"{node.id} reports {len(links)} links")
    return sum(map(int, links))


@dataclass
class Failovers:
    """Each victim leads a queue and is the primary of a key. Two clients write to those through a survivor."""

    cluster: Cluster
    ledger: Ledger = field(default_factory=Ledger)
    serials: Iterator[int] = field(default_factory=itertools.count)
    queues: list[str] = field(default_factory=list)
    cache_ms: list[float] = field(default_factory=list)
    jobs_ms: list[float] = field(default_factory=list)
    failed_writes: int = 0
    lost_keys: int = 0

    def kill_leader(self, queue: str) -> None:
        nodes = self.cluster.nodes
        self.queues.append(queue)
        written: list[float] = []
        enqueued: list[float] = []
        with Crew(self.ledger) as crew:
            job_id = crew.start(lambda client: client.enqueue(queue, next(self.serials)), nodes).result(SETTLE_SECONDS)
            victim = self.cluster[str(groups(nodes[0])[partition_of(job_id)]["leader"])]
            survivor = self.cluster.others(victim)[0]
            hot, *resting = victim.own_keys(queue, KEYS)
            with Connection(survivor.port) as client:
                self.failed_writes += sum(not put(client, key) for key in resting)
            crew.start(partial(self._write, hot, written), [survivor])
            crew.start(partial(self._enqueue, queue, enqueued), [survivor])
            wait_until_served([written, enqueued])
            time.sleep(AROUND_KILL_SECONDS)
            killed = time.monotonic()
            victim.kill()
            time.sleep(AROUND_KILL_SECONDS)
            wait_until_served([written, enqueued])
        with Connection(survivor.port) as client:
            self.lost_keys += sum(client.request("GET", f"/v1/cache/{key}").body != key.encode() for key in resting)
        self.cache_ms.append(longest_gap(written, killed) * 1_000)
        self.jobs_ms.append(longest_gap(enqueued, killed) * 1_000)
        say(f"kill of {victim.id}: the cache paused for {self.cache_ms[-1]:.0f} ms, jobs for {self.jobs_ms[-1]:.0f} ms")
        victim.start()
        self.cluster.wait_until_well(SETTLE_SECONDS)
        wait_until_at_rest(nodes, SETTLE_SECONDS)

    def checks(self) -> list[Check]:
        """Works off the jobs first. Those that are still missing then fail their check."""
        with Crew(self.ledger) as crew, suppress(TimeoutError):
            crew.start(lambda client: client.work(self.queues), self.cluster.nodes)
            wait_until(lambda: not self.ledger.missing(), "all jobs are completed", SETTLE_SECONDS, 0.1)
        return [Target("longest pause of the cache", max(self.cache_ms), PAUSE_MS_MAX, True, " ms"),
                Target("longest pause of enqueues", max(self.jobs_ms), PAUSE_MS_MAX, True, " ms"),
                Target("failed writes to the cache", self.failed_writes, 0, True),
                Target("keys lost", self.lost_keys, 0, True), *self.ledger.checks()]

    def _write(self, key: str, times: list[float], client: Client) -> None:
        with Connection(client.node.port) as connection:
            while not client.end.wait(REST_SECONDS):
                if put(connection, key):
                    times.append(time.monotonic())
                else:
                    self.failed_writes += 1

    def _enqueue(self, queue: str, times: list[float], client: Client) -> None:
        while not client.end.wait(REST_SECONDS):
            client.enqueue(queue, next(self.serials))
            times.append(time.monotonic())


def put(client: Connection, key: str) -> bool:
    return client.request("PUT", f"/v1/cache/{key}", body=key.encode()).status in (201, 204)
