"""A node is restarted, replaced and added over a narrow link, while clients use the other nodes.

A link cannot tell whose bytes it carries. So one cluster holds the cache and the jobs, and a second one database 8.
The last phase has all three. A first phase on the empty cluster shows what a start costs by itself.
"""
import time
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass

import report
from network import Network
from report import Target
from resp_client import CACHE

from chaos import results
from chaos.narrow_load import DURABLE, Contents
from chaos.narrow_stage import LOOK_SECONDS, Host, Hosts, hosts_on
from chaos.results import Check, Failed, NotShown
from chaos.stage import network_fault, say

MEGABITS = 50
FACTOR_MAX = 1.5
DURABLE_FACTOR_MAX = 1.3
MEGABYTE = 1_000_000
CACHE_BYTES = 12 * MEGABYTE
# Several seconds of the link, so that the last partition waits longer than a leader does for an answer.
JOB_BYTES = 48 * MEGABYTE
DURABLE_BYTES = 12 * MEGABYTE
PHASE_SECONDS_MAX = 60
# A cluster can look settled between two moves.
SETTLED_LOOKS = 3


@dataclass
class Phase:
    name: str
    seconds: float
    received: int
    sent: int
    # What the node had to get.
    needed: int
    # What crosses the link even if the cluster is empty.
    overhead: int
    is_settled: bool

    @property
    def factor(self) -> float:
        return (self.received + self.sent - self.overhead) / self.needed

    def row(self) -> list[str]:
        sizes = [f"{size / MEGABYTE:.1f}" for size in (self.needed, self.received, self.sent)]
        over = "" if self.is_settled else "over "
        return [self.name, f"{over}{self.seconds:.0f}", *sizes, f"{over}{self.factor:.2f}"]


@dataclass
class Play:
    """One cluster, and what has been stored in it."""

    network: Network
    hosts: Hosts
    contents: Contents
    overhead: int = 0

    def measure_overhead(self) -> None:
        phase = self.replace("empty", self.hosts.members[-1])
        self.overhead = phase.received + phase.sent

    def fill_cache_and_jobs(self, host: Host) -> None:
        self.contents.fill_keys(host, CACHE, CACHE_BYTES)
        self.contents.fill_jobs(host, JOB_BYTES)

    def fill_database(self, host: Host) -> None:
        self.contents.fill_keys(host, DURABLE, DURABLE_BYTES)

    def others(self, host: Host) -> list[Host]:
        return [other for other in self.hosts.members if other is not host]

    def three_phases(self, label: str, fill: Callable[[Host], None]) -> list[Phase]:
        """The restarted node is the primary of database 8, and misses all that `fill` stores."""
        primary = self.hosts.members[0].get("/v1/cluster/partitions")["partitions"][DURABLE]["primary"]
        host = next(member for member in self.hosts.members if member.id == primary)
        self.stop(host)
        fill(self.others(host)[0])
        return [self.measure(f"{label}: restart", host, host.start),
                self.replace(label, host),
                self.measure(f"{label}: add", self.hosts.spare, self.hosts.add_spare)]

    def stop(self, host: Host) -> None:
        with self.network.narrowed(host.number, MEGABITS), self.contents.light_clients(self.others(host)):
            assert host.stop() == 0, host.output()

    def replace(self, label: str, host: Host) -> Phase:
        self.stop(host)
        host.wipe()
        return self.measure(f"{label}: replace", host, host.start)

    def measure(self, name: str, host: Host, start: Callable[[], object]) -> Phase:
        """From the node's start until the cluster has settled. If that takes too long, it settles on a fast link."""
        others = self.others(host)
        with self.network.narrowed(host.number, MEGABITS), self.contents.light_clients(others):
            before = self.network.traffic(host.number)
            began = time.monotonic()
            start()
            looks = 0
            while looks < SETTLED_LOOKS and time.monotonic() < began + PHASE_SECONDS_MAX:
                time.sleep(LOOK_SECONDS)
                looks = looks + 1 if self.hosts.is_settled(others[0]) else 0
            seconds = time.monotonic() - began
            after = self.network.traffic(host.number)
        self.hosts.settle()

        needed = self.contents.share_of(host) + self.contents.durable_bytes()
        phase = Phase(name, seconds, after[0] - before[0], after[1] - before[1], needed, self.overhead,
                      looks == SETTLED_LOOKS)
        say(f"{name} {host.id}: {seconds:.0f} s, {(phase.received + phase.sent) / MEGABYTE:.0f} MB, "
            f"{self.contents.failures.total()} failed requests in this cluster so far")
        return phase


def run(is_short: bool) -> tuple[str, bool]:
    """The short form has only the cache and the jobs."""
    if (obstacle := network_fault()) is not None:
        return results.told([NotShown("a node behind a narrow link", obstacle)])
    with Network(4) as network:
        with hosts_on(network) as hosts:
            play = Play(network, hosts, Contents())
            play.measure_overhead()
            phases = play.three_phases("cache and jobs", play.fill_cache_and_jobs)
            lost = play.contents.lost_count(hosts.spare)
        limits = {phase.name: FACTOR_MAX for phase in phases}
        stored = [play.contents]

        if not is_short:
            with hosts_on(network) as hosts:
                play = Play(network, hosts, Contents(), play.overhead)
                durable = play.three_phases("database 8", play.fill_database)
                limits |= {phase.name: DURABLE_FACTOR_MAX for phase in durable}
                phases += durable
                play.fill_cache_and_jobs(hosts.members[0])
                phases.append(play.replace("all three", hosts.members[0]))
                lost += play.contents.lost_count(hosts.members[0])
            stored.append(play.contents)
    return tell(phases, limits, stored, lost)


def tell(phases: list[Phase], limits: dict[str, float], stored: list[Contents], lost: int) -> tuple[str, bool]:
    """`limits` has the highest factor for each phase that is judged."""
    judged = [phase for phase in phases if phase.name in limits]
    failures = sum((contents.failures for contents in stored), Counter[str]())
    for text, count in failures.most_common(results.FINDINGS_TOLD_MAX):
        say(f"  failed {count} times {text}")
    checks: list[Check] = [
        Target("requests to the other nodes", sum(contents.client_requests for contents in stored), 100),
        Target("of which failed", failures.total(), 0, True),
        Target("acknowledged keys and jobs that are lost", lost, 0, True),
        *(Target(f"{phase.name}: factor", phase.factor, limits[phase.name], True) for phase in judged),
        *(Failed(f"{phase.name}: settled", f"not within {PHASE_SECONDS_MAX} s")
          for phase in phases if not phase.is_settled)]
    heading = (f"At {MEGABITS} Mbit/s, the data crossed the link up to "
               f"{max(phase.factor for phase in judged):.2f} times. "
               f"The factors leave out {phases[0].overhead / MEGABYTE:.1f} MB, which an empty cluster sends too.")
    table = report.table(["phase", "seconds", "MB needed", "MB to the node", "MB from it", "factor"],
                         [phase.row() for phase in phases])
    return results.told(checks, heading, table)
