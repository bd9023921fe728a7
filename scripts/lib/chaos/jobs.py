"""Jobs are enqueued and done at random nodes while one node after another is killed, stopped or cut off.

Every acknowledged job is completed, none is delivered after that, and only the victim answers with errors. There is one
victim at a time: if the job partitions have not settled when the next fault is due, it waits for them.
"""
import itertools
import random
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial

from cluster import ClusterMember
from job_groups import wait_until_settled
from network import Network
from report import Target

from chaos import results
from chaos.job_clients import Client, Crew
from chaos.job_ledger import Ledger, Outage
from chaos.results import Check, NotShown
from chaos.stage import Stage, network_fault, say

BATCH = 20
QUEUES = [f"chaos-{number}" for number in range(12)]
WARM_UP_SECONDS = 0.5
# Leases that were lost with a node have to run out first.
END_SECONDS = 90

# Takes a node away for so many seconds, and brings it back.
Fault = Callable[[ClusterMember, float], None]


@dataclass(frozen=True)
class Form:
    """The load goes on until there have been both so many jobs and so many faults."""

    jobs: int
    jobs_per_second: int
    faults_min: int
    faults_max: int
    period_seconds: float
    # How long a victim is away: always long enough for an election.
    away_seconds: tuple[float, float]


FULL = Form(100_000, jobs_per_second=1_000, faults_min=15, faults_max=120, period_seconds=5, away_seconds=(1.0, 3.0))
SHORT = Form(2_000, jobs_per_second=300, faults_min=3, faults_max=3, period_seconds=3, away_seconds=(1.0, 1.3))


class Supply:
    """Batches at a steady pace, each for whichever producer is free."""

    def __init__(self, form: Form) -> None:
        self.form = form
        self.began = time.monotonic()
        self.serials = itertools.count(0, BATCH)
        self.faults_are_over = threading.Event()

    def produce(self, client: Client) -> None:
        for first in self.serials:
            if first >= self.form.jobs and self.faults_are_over.is_set():
                return
            sleep_until(self.began + first / self.form.jobs_per_second)
            client.enqueue_batch(random.choice(QUEUES), range(first, first + BATCH))


def run(is_short: bool) -> tuple[str, bool]:
    form = SHORT if is_short else FULL
    faults: dict[str, Fault] = {"killed": kill, "stopped": stop}
    if (obstacle := network_fault()) is not None:
        with Stage() as stage:
            return play(stage, form, faults, NotShown("nodes that are cut off", obstacle))
    with Network(3) as network, Stage(network) as stage:
        return play(stage, form, faults | {"cut off": partial(cut_off, network, stage.nodes)})


def play(stage: Stage, form: Form, faults: dict[str, Fault], *not_shown: NotShown) -> tuple[str, bool]:
    wait_until_settled(stage.nodes)
    ledger, supply = Ledger(), Supply(form)
    # Clients that pick nodes at random soon all hang at a stopped one. Those with a home keep the survivors busy.
    homes = [*stage.nodes, None, None, None]
    with Crew(ledger) as crew:
        producers = [crew.start(supply.produce, stage.nodes, home) for home in homes]
        for home in homes:
            crew.start(lambda client: client.work(QUEUES), stage.nodes, home)
        kinds = inflict(stage, crew, form, faults)
        supply.faults_are_over.set()
        finished = stage.until(
            lambda: all(task.done() for task in producers) and not ledger.missing() and are_queues_empty(stage),
            "all queues empty after the last fault", END_SECONDS)
    checks: list[Check] = [
        Target("jobs acknowledged", len(ledger.acknowledged), form.jobs), *ledger.checks(), finished, *not_shown]
    period = (ledger.outages[-1].began - ledger.outages[0].began) / (kinds.total() - 1)
    counts = ", ".join(f"{kinds[kind]} {kind}" for kind in faults)
    heading = (f"{len(ledger.acknowledged):,} jobs, {len(ledger.deliveries):,} deliveries; {kinds.total()} faults, one "
               f"every {period:.1f} s (nodes: {counts}).")
    return results.told(checks, heading)


def inflict(stage: Stage, crew: Crew, form: Form, faults: dict[str, Fault]) -> Counter[str]:
    """Returns how many faults of each kind there were."""
    ledger, chance = crew.ledger, random.Random(1)
    kinds: Counter[str] = Counter()
    due = time.monotonic() + WARM_UP_SECONDS
    for kind in itertools.islice(shuffled_rounds(list(faults), chance), form.faults_max):
        sleep_until(due)
        victim, seconds = chance.choice(stage.nodes), chance.uniform(*form.away_seconds)
        outage = Outage(victim.id, time.monotonic())
        ledger.outages.append(outage)
        faults[kind](victim, seconds)
        wait_until_settled(stage.nodes)
        outage.ended = time.monotonic()
        kinds[kind] += 1
        say(f"{victim.id} {kind} for {seconds:.1f} s, settled after {outage.ended - outage.began:.1f} s; so far "
            f"{len(ledger.acknowledged):,} jobs and {len(ledger.errors_at_survivors())} errors at survivors")
        crew.raise_failure()
        if kinds.total() >= form.faults_min and len(ledger.acknowledged) >= form.jobs:
            break
        due = outage.began + form.period_seconds
    return kinds


def shuffled_rounds(kinds: list[str], chance: random.Random) -> Iterator[str]:
    """In random order, but each kind once before any comes again."""
    while True:
        yield from chance.sample(kinds, len(kinds))


def kill(victim: ClusterMember, seconds: float) -> None:
    victim.kill()
    time.sleep(seconds)
    victim.start()


def stop(victim: ClusterMember, seconds: float) -> None:
    victim.pause()
    time.sleep(seconds)
    victim.resume()


def cut_off(network: Network, nodes: list[ClusterMember], victim: ClusterMember, seconds: float) -> None:
    """From the other nodes: clients still reach it."""
    host = nodes.index(victim) + 1
    others = [other for other in range(1, len(nodes) + 1) if other != host]
    for other in others:
        network.cut(host, other)
    time.sleep(seconds)
    for other in others:
        network.heal(host, other)


def are_queues_empty(stage: Stage) -> bool:
    """A job whose completion was forgotten still counts as leased: the workers stay until it comes back."""
    queues = stage.nodes[0].get("/v1/queues")["items"]
    return not any(queue["counts"][state] for queue in queues for state in ("ready", "leased", "retrying"))


def sleep_until(moment: float) -> None:
    time.sleep(max(0, moment - time.monotonic()))
