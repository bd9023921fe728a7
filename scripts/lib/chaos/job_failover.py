"""The leader of a queue is killed while jobs are enqueued at the other two nodes: they pause briefly and lose nothing.

Each survivor has a client that enqueues one job after another. The pause of a kill is the longest time that either went
without an acknowledgement, from the last one before the kill until a while after both are served again.
"""
import itertools
import time
from collections.abc import Iterator
from functools import partial

from cluster import ClusterMember
from job_groups import groups, partition_of, wait_until_at_rest
from report import Target, median
from waiting import wait_until

from chaos import results
from chaos.job_clients import Client, Crew
from chaos.job_ledger import Ledger
from chaos.results import Check
from chaos.stage import Stage, say

KILLS, SHORT_KILLS = 20, 3
QUEUES = [f"failover-{number}" for number in range(10)]
BEFORE_SECONDS, AFTER_SECONDS = 0.5, 1.0
# Between an acknowledgement and the next job, so that the clients leave the processor to the nodes.
REST_SECONDS = 0.002
MEDIAN_MS_MAX, WORST_MS_MAX = 150, 999
WAIT_SECONDS = 60


def run(is_short: bool) -> tuple[str, bool]:
    ledger, serials = Ledger(), itertools.count()
    pauses: list[float] = []
    with Stage() as stage:
        wait_until_at_rest(stage.nodes)
        for queue in itertools.islice(itertools.cycle(QUEUES), SHORT_KILLS if is_short else KILLS):
            victim, seconds = kill_leader(stage, ledger, queue, serials)
            pauses.append(seconds * 1_000)
            say(f"kill {len(pauses)}, of {victim.id}, which led {queue}: pause {pauses[-1]:.0f} ms")
            victim.start()
            wait_until_at_rest(stage.nodes)
        # Only now, so that each job has to outlive all later kills too.
        with Crew(ledger) as crew:
            for node in stage.nodes:
                crew.start(lambda client: client.work(QUEUES), [node])
            finished = stage.until(lambda: not ledger.missing(), "every acknowledged job completed", WAIT_SECONDS)
    checks: list[Check] = [
        results.speed(Target("pause of enqueues, median", median(pauses), MEDIAN_MS_MAX, True, " ms"), is_short),
        results.speed(Target("pause of enqueues, worst", max(pauses), WORST_MS_MAX, True, " ms"), is_short),
        *ledger.checks(), finished]
    heading = (f"{len(pauses)} leaders killed, {len(ledger.acknowledged):,} jobs. Median pause "
               f"{median(pauses):.0f} ms, longest {max(pauses):.0f} ms.")
    return results.told(checks, heading)


def kill_leader(stage: Stage, ledger: Ledger, queue: str, serials: Iterator[int]) -> tuple[ClusterMember, float]:
    """Returns the node that led the queue, and the pause in seconds."""
    def produce(times: list[float], client: Client) -> None:
        for serial in serials:
            client.enqueue(queue, serial)
            times.append(time.monotonic())
            time.sleep(REST_SECONDS)

    with Crew(ledger) as crew:
        job_id = crew.start(lambda client: client.enqueue(queue, next(serials)), stage.nodes).result(WAIT_SECONDS)
        victim = leader_of(stage, job_id)
        acknowledged: list[list[float]] = []
        for survivor in stage.cluster.others(victim):
            acknowledged.append([])
            crew.start(partial(produce, acknowledged[-1]), [survivor])
        wait_until_served(acknowledged)
        time.sleep(BEFORE_SECONDS)
        if leader_of(stage, job_id) is not victim:
            raise AssertionError(f"{victim.id} stopped leading {queue} in a settled cluster")
        killed = time.monotonic()
        victim.kill()
        wait_until_served(acknowledged)
        time.sleep(AFTER_SECONDS)
        wait_until_served(acknowledged)
    return victim, max(longest_gap(times, killed) for times in acknowledged)


def leader_of(stage: Stage, job_id: str) -> ClusterMember:
    leader = groups(stage.nodes[0])[partition_of(job_id)]["leader"]
    if leader is None:
        raise AssertionError(f"partition {partition_of(job_id)} has no leader in a settled cluster")
    return stage.cluster[leader]


def wait_until_served(acknowledged: list[list[float]]) -> None:
    """Until each client has had two more acknowledgements: the first may have been on its way already."""
    now = time.monotonic()
    wait_until(lambda: all(len(times) > 1 and times[-2] > now for times in acknowledged),
               "both survivors acknowledge jobs", WAIT_SECONDS)


def longest_gap(times: list[float], since: float) -> float:
    return max(later - earlier for earlier, later in itertools.pairwise(times) if later > since)
