"""Lists are pushed to and popped with BRPOP at every node while their primary is killed, stopped or cut off.

Durable database 8 and the cache in database 16 each have a short list, on which pops block, and a long one, which a new
copy of the cache has to pull in parts. All four have the same primary, so each fault hits them all. The cluster repairs
itself before the next fault.
"""
import itertools
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from functools import partial

import placement
from cluster import ClusterMember
from network import Network
from report import Target
from resp_client import CACHE, OK, BrokenReply, RESPConnection, Word

from chaos import results, view
from chaos.jobs import Fault, cut_off, kill, sleep_until, stop
from chaos.list_ledger import ListLedger, Outcome, outcome_of
from chaos.results import Check, NotShown
from chaos.stage import REPLICAS, Stage, network_fault, say

GROUP = 8
ELEMENT_BYTES = 100
LONG_LENGTH = 2_000
# Longer than a fault and the deadline of a request together.
ANSWER_SECONDS = 20
RETRY_SECONDS = 0.05
CALM_SECONDS = 1
END_SECONDS = 60
# A silent node is replaced after 4 s.
AWAY_SECONDS = {"killed": 1.0, "stopped": 6.0, "cut off": 6.0}


@dataclass(frozen=True)
class Form:
    """Faults go on, in rounds of one of each kind, until so many pushes were acknowledged."""

    pushes: int
    pushes_per_second: int
    rounds_max: int


FULL = Form(100_000, pushes_per_second=1_500, rounds_max=30)
SHORT = Form(1_000, pushes_per_second=600, rounds_max=1)


@dataclass
class Queue:
    database: int
    key: str
    partition: int
    # Consumers leave so many elements in the list until the end.
    length: int
    ledger: ListLedger = field(default_factory=ListLedger)


class Client:
    """A connection to one node, made again after it broke. It never repeats a command."""

    def __init__(self, node: ClusterMember, database: int, wrong: list[str]) -> None:
        self.node, self.database, self.wrong = node, database, wrong
        self.connection: RESPConnection | None = None

    def call(self, *words: Word) -> tuple[Outcome, object]:
        outcome, reply = Outcome.REFUSED, None
        try:
            if self.connection is None:
                self.connection = RESPConnection(self.node.resp_port, str(self.node.entry["host"]), ANSWER_SECONDS)
                if self.connection.call("SELECT", self.database) != OK:
                    raise ConnectionError
            outcome = Outcome.UNKNOWN
            reply = self.connection.call(*words)
            outcome = outcome_of(reply)
        except (OSError, BrokenReply):
            self.close()
        if outcome is Outcome.WRONG:
            self.wrong.append(f"{words[0]!r} at {self.node.id}: {reply}")
        if outcome is not Outcome.DONE:
            time.sleep(RETRY_SECONDS)
        return outcome, reply

    def close(self) -> None:
        if self.connection is not None:
            self.connection.close()
        self.connection = None


class Traffic:
    """One producer and one consumer for each list at each node."""

    def __init__(self, nodes: list[ClusterMember], queues: list[Queue], form: Form) -> None:
        self.nodes, self.queues = nodes, queues
        self.interval = len(nodes) * len(queues) / form.pushes_per_second
        self.serials = itertools.count()
        self.wrong: list[str] = []
        self.pushes_end, self.pops_end = threading.Event(), threading.Event()

    def element(self) -> bytes:
        return b"%0*d" % (ELEMENT_BYTES, next(self.serials))

    def fill(self, queue: Queue) -> None:
        client = Client(self.nodes[0], queue.database, self.wrong)
        elements = [self.element() for _ in range(queue.length)]
        if elements and (answer := client.call("LPUSH", queue.key, *elements)) != (Outcome.DONE, len(elements)):
            raise RuntimeError(f"filling {queue.key}: {answer}")
        queue.ledger.acknowledged += elements
        client.close()

    def produce(self, node: ClusterMember, queue: Queue) -> None:
        client = Client(node, queue.database, self.wrong)
        while not self.pushes_end.is_set():
            began, element = time.monotonic(), self.element()
            queue.ledger.note_push(element, client.call("LPUSH", queue.key, element)[0])
            sleep_until(began + self.interval)
        client.close()

    def consume(self, node: ClusterMember, queue: Queue) -> None:
        client = Client(node, queue.database, self.wrong)
        while not self.pops_end.is_set():
            if queue.length > 0 and queue.ledger.backlog <= queue.length and not self.pushes_end.is_set():
                time.sleep(self.interval)
                continue
            outcome, reply = client.call("BRPOP", queue.key, 1)
            if outcome is Outcome.UNKNOWN:
                queue.ledger.unknown_pops.append(f"at {node.id}: {reply or 'no answer'}")
            elif isinstance(reply, list):
                queue.ledger.popped.append(reply[1])
        client.close()

    def pushed_count(self) -> int:
        return sum(len(queue.ledger.acknowledged) - queue.length for queue in self.queues)

    def are_lists_empty(self) -> bool:
        def is_empty(queue: Queue) -> bool:
            client = Client(self.nodes[0], queue.database, self.wrong)
            answer = client.call("LLEN", queue.key)
            client.close()
            return answer == (Outcome.DONE, 0)

        return all(map(is_empty, self.queues))


def run(is_short: bool) -> tuple[str, bool]:
    form = SHORT if is_short else FULL
    faults: dict[str, Fault] = {"killed": kill, "stopped": stop}
    if (obstacle := network_fault()) is not None:
        with Stage() as stage:
            return play(stage, form, faults, NotShown("a primary that is cut off", obstacle))
    with Network(3) as network, Stage(network) as stage:
        return play(stage, form, faults | {"cut off": partial(cut_off, network, stage.nodes)})


def choose_queues(stage: Stage) -> list[Queue]:
    homes = view.home(stage.nodes, REPLICAS)
    names = (f"list:{number}" for number in itertools.count())
    placed = ((name, placement.xxh3(name.encode(), placement.xxh3(b"test")) % placement.PARTITIONS) for name in names)
    beside_group = (pair for pair in placed if homes[pair[1]][0] == homes[GROUP][0])
    return [Queue(GROUP, "short", GROUP, 0), Queue(GROUP, "long", GROUP, LONG_LENGTH),
            Queue(CACHE, *next(beside_group), 0), Queue(CACHE, *next(beside_group), LONG_LENGTH)]


def play(stage: Stage, form: Form, faults: dict[str, Fault], *not_shown: NotShown) -> tuple[str, bool]:
    first = stage.until_home("every partition at home at the start", 30)
    stage.cluster.wait_until_settled()
    traffic = Traffic(stage.nodes, choose_queues(stage), form)
    for queue in traffic.queues:
        traffic.fill(queue)
    places = list(itertools.product(stage.nodes, traffic.queues))
    with ThreadPoolExecutor(2 * len(places)) as threads:
        try:
            producers = [threads.submit(traffic.produce, *place) for place in places]
            consumers = [threads.submit(traffic.consume, *place) for place in places]
            kinds, repairs = inflict(stage, traffic, form, faults)
            traffic.pushes_end.set()
            drained = stage.until(lambda: all(task.done() for task in producers) and traffic.are_lists_empty(),
                                  "all lists empty after the last fault", END_SECONDS)
        finally:
            traffic.pushes_end.set()
            traffic.pops_end.set()
    for task in producers + consumers:
        task.result()
    ledgers = [queue.ledger for queue in traffic.queues]
    counts = ", ".join(f"{kinds[kind]} {kind}" for kind in faults)
    heading = (f"{traffic.pushed_count():,} pushes; {kinds.total()} faults of the primary ({counts}). "
               f"{sum(len(ledger.lost()) for ledger in ledgers)} elements lost and "
               f"{sum(len(ledger.doubled()) for ledger in ledgers)} doubled, with "
               f"{sum(len(ledger.unknown_pops) for ledger in ledgers)} pops of unknown outcome.")
    pushes = Target("pushes acknowledged", traffic.pushed_count(), form.pushes)
    return results.told([first, pushes, *repairs, drained, *judge(traffic), *not_shown], heading)


def inflict(stage: Stage, traffic: Traffic, form: Form, faults: dict[str, Fault]) -> tuple[Counter[str], list[Check]]:
    kinds: Counter[str] = Counter()
    repairs: list[Check] = []
    unmoved = 0
    for kind in list(faults) * form.rounds_max:
        time.sleep(CALM_SECONDS)
        before = view.look(stage.nodes[0])
        victim = stage.cluster[before.primaries[GROUP]]
        faults[kind](victim, AWAY_SECONDS[kind])
        repairs.append(stage.until_home("every partition at home again after a fault"))
        reigns = view.look(stage.cluster.others(victim)[0]).reigns
        unmoved += any(reigns[queue.partition] == before.reigns[queue.partition] for queue in traffic.queues)
        kinds[kind] += 1
        say(f"{victim.id} {kind}; so far {traffic.pushed_count():,} pushes")
        if not repairs[-1].is_met or (kinds.total() % len(faults) == 0 and traffic.pushed_count() >= form.pushes):
            break
    return kinds, [results.worst(repairs), Target("faults that left a list with its primary", unmoved, 0, True)]


def judge(traffic: Traffic) -> list[Check]:
    unknown = [f"BRPOP {text}" for queue in traffic.queues for text in queue.ledger.unknown_pops]
    for text, count in Counter(traffic.wrong + unknown).most_common(results.FINDINGS_TOLD_MAX):
        say(f"  {count} times: {text}")
    for queue in traffic.queues:
        ledger = queue.ledger
        lost, doubled = (sorted(map(int, found)) for found in (ledger.lost(), ledger.doubled()))
        say(f"database {queue.database}, {queue.key}: {len(ledger.popped):,} popped, {len(ledger.unknown_pops)} pops "
            f"unknown, {len(lost)} lost {lost[:5]}, {len(doubled)} doubled {doubled[:5]}")
    ledgers = [queue.ledger for queue in traffic.queues]
    return [
        Target("elements lost or doubled, beyond their list's pops of unknown outcome",
               sum(ledger.unexplained_count() for ledger in ledgers), 0, True),
        Target("elements popped although their push was refused",
               sum(len(ledger.invented()) for ledger in ledgers), 0, True),
        Target("errors that no fault explains", len(traffic.wrong), 0, True)]
