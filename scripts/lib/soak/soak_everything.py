"""Everything at once on three nodes for an hour, with kills: no job is lost, and memory, files and disk stay flat."""
import argparse
import itertools
import os
import time
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from threading import Event

from chaos import results
from chaos.job_ledger import Outage
from chaos.results import Check
from chaos.stage import say
from cluster import Cluster, ClusterMember
from everything import cache, growth, operations
from everything.activity import Activity
from everything.jobs import Jobs
from everything.nodes import Authorized, deployed_cluster
from job_groups import wait_until_at_rest
from receiver import Receiver
from report import Target, table
from waiting import wait_until

MINUTES, MINUTES_MIN = 60, 3
# A shorter run is mostly warm-up, so its growth is shown and not judged.
JUDGED_MINUTES_MIN = 20
SAMPLE_SECONDS = 5
KILL_SECONDS, KILLS_MIN = 180, 2
# A dead node's partitions get new copies after 30 s: some kills are shorter than that, and some longer.
DOWN_SECONDS = [40, 2, 2]
# No time is promised for moving partitions back. The next kill waits for it, or it would be a second failure.
SETTLE_SECONDS = 300
STALL_SECONDS_MAX = 30
DRAIN_SECONDS = 60


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--minutes", type=minutes, default=MINUTES, help=f"of the load ({MINUTES})")


def minutes(text: str) -> int:
    if int(text) < MINUTES_MIN:
        raise argparse.ArgumentTypeError(f"a backup and the breaker's recovery need at least {MINUTES_MIN} minutes")
    return int(text)


class Run:
    """Kills the second and the third node in turn, and samples all three."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.outages: list[Outage] = []
        self.samples: dict[str, list[growth.Sample]] = {node.id: [] for node in cluster.nodes}
        self.at_kills: dict[str, list[growth.Sample]] = {node.id: [] for node in cluster.nodes[1:]}

    def play(self, seconds: float) -> None:
        began, interval = time.monotonic(), min(KILL_SECONDS, seconds / (KILLS_MIN + 1))
        turns = zip(itertools.cycle(self.cluster.nodes[1:]), itertools.cycle(DOWN_SECONDS))
        for number, (victim, down) in enumerate(itertools.islice(turns, round(seconds / interval) - 1), 1):
            self._sample_until(began + number * interval)
            state = "; ".join(f"{node} {series[-1]}" for node, series in self.samples.items())
            say(f"{(time.monotonic() - began) / 60:.0f} min: {state}. Killing {victim.id} for {down} s")
            self._kill(victim, down)
        self._sample_until(began + seconds)

    def _sample_until(self, deadline: float) -> None:
        while (left := deadline - time.monotonic()) > 0:
            time.sleep(min(left, SAMPLE_SECONDS))
            for node in self.cluster.nodes:
                if node not in self.cluster.running():
                    raise RuntimeError(f"{node.id} has ended by itself:\n{node.output()[-4_000:]}")
                self.samples[node.id].append(growth.sample(node))

    def _kill(self, victim: ClusterMember, down: float) -> None:
        self.at_kills[victim.id].append(self.samples[victim.id][-1])
        self.outages.append(Outage(victim.id, time.monotonic()))
        victim.kill()
        time.sleep(down)
        victim.start()
        self.cluster.wait_until_well()
        wait_until(lambda: not any(node.get("/v1/cluster/status")["missing"] for node in self.cluster.nodes),
                   "all nodes answer each other", 15, 0.1)
        self.outages[-1].ended = time.monotonic()
        try:
            wait_until_at_rest(self.cluster.nodes, SETTLE_SECONDS)
        except TimeoutError:
            for node in self.cluster.nodes:
                moving = [each for each in node.get("/v1/cluster/partitions")["partitions"] if each["moving"]]
                say(f"{node.id} sees {len(moving)} partitions move: {moving[:5]}\n{node.output()[-2_000:]}")
            raise
        say(f"  at rest {time.monotonic() - self.outages[-1].ended:.0f} s after its return")


@contextmanager
def running(activities: list[Activity], cluster: Cluster) -> Iterator[None]:
    end = Event()
    with ThreadPoolExecutor(len(activities)) as threads:
        tasks = [threads.submit(activity.run, cluster.nodes, end) for activity in activities]
        try:
            yield
        finally:
            end.set()
    for task in tasks:
        task.result()


def prove(arguments: argparse.Namespace) -> tuple[str, bool]:
    cluster, jobs, breaker = deployed_cluster(), Jobs(), operations.Breaker()
    run, spared, worker = Run(cluster), cluster.nodes[0], jobs.worker()
    load = [*cache.activities(), *jobs.producers(), *operations.activities(breaker, spared.folder / "backup")]
    try:
        cluster.start()
        with Receiver(jobs.answer_push) as target, running([worker], cluster):
            with Authorized(spared.port) as client:
                jobs.begin(client, target.url)
            with running(load, cluster):
                run.play(arguments.minutes * 60)
            with Authorized(spared.port) as client:
                jobs.end_schedule(client)
            # Jobs that are still missing then fail their check.
            with suppress(TimeoutError):
                wait_until(lambda: not jobs.ledger.missing(), "all jobs have ended", DRAIN_SECONDS, 0.5)
    finally:
        cluster.end()
    activities, is_short = [*load, worker], arguments.minutes < JUDGED_MINUTES_MIN
    checks = [*jobs.checks(), *activity_checks(activities, run.outages),
              Target("times that the breaker opened and closed again", breaker.recoveries, 1),
              *(results.speed(each, is_short) for each in growth.targets(run.samples, run.at_kills))]
    heading = (f"{len(run.outages)} kills, {len(jobs.ledger.acknowledged):,} jobs. Nodes and clients together took "
               f"{sum(os.times()[:4]) / (arguments.minutes * 60):.0%} of a core.")
    rounds = table(["activity", "good rounds", "failed"],
                   [[each.name, f"{each.rounds:,}", str(len(each.failures))] for each in activities])
    return results.told(checks, heading, rounds, growth.course(run.samples))


def activity_checks(activities: list[Activity], outages: list[Outage]) -> list[Check]:
    unexplained: Counter[str] = Counter()
    for activity in activities:
        for failure in activity.failures:
            if not any(map(failure.is_explained_by, outages)):
                kill = min(outages, key=lambda outage: abs(failure.began - outage.began))
                unexplained[f"{activity.name} at {', '.join(sorted(failure.nodes))}, from "
                            f"{failure.began - kill.began:+.1f} s to {failure.ended - kill.began:+.1f} s of a kill of "
                            f"{kill.node}: {failure.cause!r}"] += 1
    for cause, count in unexplained.most_common(results.FINDINGS_TOLD_MAX):
        say(f"  {count} times: {cause}")
    slowest = max(activities, key=lambda activity: activity.stall)
    return [Target("errors that no kill explains", unexplained.total(), 0, True),
            Target(f"longest stall of an activity ({slowest.name})", slowest.stall, STALL_SECONDS_MAX, True, " s")]
