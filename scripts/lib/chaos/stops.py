"""All three nodes are stopped and started in random order while clients push to lists and count."""
import itertools
import random
import threading
import time
from collections import Counter
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field

from cluster import ClusterMember
from report import Target
from resp_client import CACHE

from chaos import results
from chaos.list_ledger import ListLedger, Outcome
from chaos.results import Check
from chaos.stage import Stage, say
from chaos.structures import GROUP, Client

# Enough for each node to be the primary of some.
DATABASES = (*[CACHE] * 6, 0, GROUP, GROUP + 1)
PAUSE_SECONDS = 0.05
CALM_SECONDS = 1


@dataclass(frozen=True)
class Form:
    rounds: int
    gap_seconds_max: float


FULL = Form(rounds=10, gap_seconds_max=20)
SHORT = Form(rounds=1, gap_seconds_max=4)


@dataclass
class Pair:
    """A list and a counter."""

    database: int
    name: str
    ledger: ListLedger = field(default_factory=ListLedger)
    values: list[int] = field(default_factory=list)
    # Answers that were no higher than a value acknowledged before the request was sent.
    setbacks: list[str] = field(default_factory=list)

    def count(self, client: Client) -> bool:
        highest = max(self.values, default=0)
        value = client.call("INCR", f"counter:{self.name}")[1]
        if not isinstance(value, int):
            return False
        if value <= highest:
            self.setbacks.append(f"counter:{self.name} at {client.node.id}: {value} after {highest}")
        self.values.append(value)
        return True


class Traffic:
    """One client for each pair at each node."""

    def __init__(self) -> None:
        self.pairs = [Pair(database, str(number)) for number, database in enumerate(DATABASES)]
        self.serials = itertools.count()
        self.wrong: list[str] = []
        self.end = threading.Event()

    def write(self, node: ClusterMember, pair: Pair) -> None:
        client = Client(node, pair.database, self.wrong)
        while not self.end.wait(PAUSE_SECONDS):
            element = b"%d" % next(self.serials)
            pair.ledger.note_push(element, client.call("RPUSH", f"list:{pair.name}", element)[0])
            pair.count(client)
        client.close()

    def read_back(self, node: ClusterMember, pair: Pair) -> bool:
        client = Client(node, pair.database, self.wrong)
        outcome, elements = client.call("LRANGE", f"list:{pair.name}", 0, -1)
        if isinstance(elements, list):
            pair.ledger.popped = elements
        is_read = outcome is Outcome.DONE and pair.count(client)
        client.close()
        return is_read


def run(is_short: bool) -> tuple[str, bool]:
    form, traffic = SHORT if is_short else FULL, Traffic()
    with Stage() as stage, ThreadPoolExecutor(3 * len(DATABASES)) as threads:
        first = stage.until_home("every partition at home at the start", 30)
        try:
            writers = [threads.submit(traffic.write, *place) for place in itertools.product(stage.nodes, traffic.pairs)]
            repairs = [restart_all(stage, form) for _ in range(form.rounds)]
        finally:
            traffic.end.set()
        for writer in writers:
            writer.result()
        read = stage.until(lambda: all(traffic.read_back(stage.nodes[0], pair) for pair in traffic.pairs),
                           "all lists and counters read at the end", 30)
    pushes = sum(len(pair.ledger.acknowledged) for pair in traffic.pairs)
    increments = sum(len(pair.values) for pair in traffic.pairs)
    return results.told([first, results.worst(repairs), read, *judge(traffic)],
                        f"{form.rounds} stops of all nodes, {pushes:,} pushes and {increments:,} increments.")


def restart_all(stage: Stage, form: Form) -> Check:
    time.sleep(CALM_SECONDS)
    if any(codes := in_turn(stage.nodes, form, "stop", lambda node: node.stop())):
        raise RuntimeError(f"the nodes exited with {codes}")
    in_turn(stage.nodes, form, "start", lambda node: node.start())
    stage.cluster.wait_until_well(30)
    return stage.until_home("every partition at home again after a restart")


def in_turn(nodes: list[ClusterMember], form: Form, verb: str, act: Callable[[ClusterMember], object]) -> list[object]:
    """Short gaps are the likeliest, so that one node often begins before the other has finished."""
    with ThreadPoolExecutor(len(nodes)) as threads:
        tasks = []
        for place, node in enumerate(random.sample(nodes, len(nodes))):
            gap = form.gap_seconds_max * random.random() ** 3 if place > 0 else 0
            time.sleep(gap)
            say(f"after {gap:.1f} s: {verb} {node.id}")
            tasks.append(threads.submit(act, node))
        return [task.result() for task in tasks]


def judge(traffic: Traffic) -> list[Check]:
    ledgers = [pair.ledger for pair in traffic.pairs]
    setbacks = [text for pair in traffic.pairs for text in pair.setbacks]
    for text, count in Counter(traffic.wrong + setbacks).most_common(results.FINDINGS_TOLD_MAX):
        say(f"  {count} times: {text}")
    return [
        Target("pushes acknowledged for each list", min(len(ledger.acknowledged) for ledger in ledgers), 1),
        Target("elements lost or doubled", sum(ledger.unexplained_count() for ledger in ledgers), 0, True),
        Target("elements there although their push was refused",
               sum(len(ledger.invented()) for ledger in ledgers), 0, True),
        Target("counters that went back", len(setbacks), 0, True),
        Target("values handed out twice",
               sum(len(pair.values) - len(set(pair.values)) for pair in traffic.pairs), 0, True),
        Target("errors that no fault explains", len(traffic.wrong), 0, True)]
