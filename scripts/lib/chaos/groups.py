"""A counter, a lock, a list and a script in durable databases 0 and 8, at every node, under one fault after another."""
import itertools
import random
import re
import threading
import time
from collections import Counter
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial

from cluster import ClusterMember
from http_client import Connection
from job_groups import wait_until_settled
from network import Network
from report import Target
from resp_client import OK

from chaos import growth, results, view
from chaos.group_ledger import CounterLedger, Sight, overlap_count
from chaos.jobs import Fault, cut_off, kill, stop
from chaos.list_ledger import ListLedger, Outcome
from chaos.results import Check, NotShown
from chaos.stage import Stage, network_fault, say
from chaos.structures import AWAY_SECONDS, GROUP, Client

SETTINGS = {"jobPartitions": 1, "loops": 2}
# They share a primary. Both get the same key names, so a write that reaches the wrong one shows.
DATABASES = (0, GROUP)
ROUNDS = 2
PAUSE_SECONDS = 0.01
HOLD_SECONDS = 0.05
# In each database, after each fault.
RECOVERY_PUSHES = 150
RELEASE = "if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('DEL', KEYS[1]) end return 0"
# Its result differs from zero if any run was applied in part. The ballast keeps compactions going.
TAKE = """redis.call('SET', 'ballast', string.rep('x', 4000))
    if redis.call('LMOVE', 'waiting', 'taken', 'LEFT', 'RIGHT') then redis.call('INCR', 'takings') end
    return redis.call('LLEN', 'taken') - (redis.call('GET', 'takings') or 0)"""


class Traffic:
    def __init__(self, database: int) -> None:
        self.database = database
        self.counter, self.queue = CounterLedger(), ListLedger()
        self.holds: list[tuple[float, float]] = []
        self.differences: list[object] = []
        self.serials = itertools.count()
        self.wrong: list[str] = []
        self.end = threading.Event()

    def steps(self) -> list[Callable[[Client], None]]:
        return [partial(self.count, "INCR"), partial(self.count, "GET"), self.lock, self.push, self.take]

    def repeat(self, node: ClusterMember, step: Callable[[Client], None]) -> None:
        client = Client(node, self.database, self.wrong)
        while not self.end.wait(PAUSE_SECONDS):
            step(client)
        client.close()

    def count(self, command: str, client: Client) -> None:
        began = time.monotonic()
        outcome, reply = client.call(command, "counter")
        if outcome is Outcome.DONE:
            value = int(reply) if isinstance(reply, int | bytes) else 0
            self.counter.sights.append(Sight(began, time.monotonic(), value, command == "INCR"))
        elif outcome is Outcome.UNKNOWN and command == "INCR":
            self.counter.unknown.append(began)

    def lock(self, client: Client) -> None:
        """The lock never expires. A client releases any earlier token of its own that it finds."""
        token = f"{client.node.id} {next(self.serials)}"
        if client.call("SET", "lock", token, "NX")[1] == OK:
            granted = time.monotonic()
            # The reply comes late if a fault begins, so the lock is held through the failover.
            time.sleep(HOLD_SECONDS)
            outcome, holder = client.call("GET", "lock")
            if outcome is Outcome.DONE and holder != token.encode():
                self.wrong.append(f"{token} has lost the lock to {holder!r}")
            self.holds.append((granted, time.monotonic()))
        holder = client.call("GET", "lock")[1]
        if isinstance(holder, bytes) and holder.startswith(client.node.id.encode()):
            client.call("EVAL", RELEASE, 1, "lock", holder)

    def push(self, client: Client) -> None:
        element = b"%d" % next(self.serials)
        self.queue.note_push(element, client.call("RPUSH", "waiting", element)[0])

    def take(self, client: Client) -> None:
        outcome, difference = client.call("EVAL", TAKE, 0)
        if outcome is Outcome.DONE:
            self.differences.append(difference)

    def read_back(self, node: ClusterMember) -> None:
        client = Client(node, self.database, self.wrong)
        for key in ("waiting", "taken"):
            elements = client.call("LRANGE", key, 0, -1)[1]
            self.queue.popped += elements if isinstance(elements, list) else []
        self.count("GET", client)
        client.close()


def run(is_short: bool) -> tuple[str, bool]:
    rounds = 1 if is_short else ROUNDS
    faults: dict[str, Fault] = {"killed": kill, "stopped": stop}
    if (obstacle := network_fault()) is not None:
        with Stage(settings=SETTINGS) as stage:
            return play(stage, rounds, faults, None, NotShown("a node that is cut off", obstacle))
    with Network(4) as network, Stage(network, SETTINGS) as stage:
        return play(stage, rounds, faults | {"cut off": partial(cut_off, network, stage.nodes)}, network)


def play(stage: Stage, rounds: int, faults: dict[str, Fault], network: Network | None,
         *not_shown: NotShown) -> tuple[str, bool]:
    traffics, needless_loads = [Traffic(database) for database in DATABASES], 0
    places = [(traffic, node, step) for traffic in traffics for node in stage.nodes for step in traffic.steps()]
    with ThreadPoolExecutor(len(places)) as threads:
        clients = [threads.submit(Traffic.repeat, *place) for place in places]
        try:
            repairs = [recover(stage, traffics)]
            for _ in range(rounds):
                for (kind, fault), victim in itertools.product(faults.items(), stage.nodes):
                    primary = stage.cluster[view.look(stage.nodes[0]).primaries[GROUP]]
                    loads = load_count(primary)
                    say(f"{victim.id} {kind}, with {primary.id} as the primary")
                    fault(victim, AWAY_SECONDS[kind])
                    repairs.append(recover(stage, traffics))
                    if victim is not primary and (added := load_count(primary) - loads):
                        say(f"  {primary.id} has loaded a database {added} times")
                        needless_loads += added
                kill_all(stage)
                repairs.append(recover(stage, traffics))
            replace_primary(stage, network)
            repairs.append(recover(stage, traffics))
        finally:
            for traffic in traffics:
                traffic.end.set()
    for client in clients:
        client.result()
    for traffic in traffics:
        traffic.read_back(stage.nodes[0])
    heading = (f"{len(repairs) - 1} faults; "
               f"{sum(len(each.counter.sights) for each in traffics):,} increments and reads, "
               f"{sum(len(each.holds) for each in traffics):,} locks, "
               f"{sum(len(each.queue.acknowledged) for each in traffics):,} pushes and "
               f"{sum(len(each.differences) for each in traffics):,} scripts.")
    undisturbed = Target("loads at the primary after another node's fault", needless_loads, 0, True)
    verdicts = [check for traffic in traffics for check in judge(traffic)]
    return results.told([results.worst(repairs), undisturbed, *verdicts, *not_shown], heading)


def load_count(node: ClusterMember) -> int:
    with Connection(node.port, str(node.entry["host"])) as client:
        page = client.request("GET", "/metrics").body.decode()
    total = 0
    for database in DATABASES:
        (count,) = re.findall(rf'^tribe_group_loads_total{{.*database="{database}".*}} (\d+)$', page, re.MULTILINE)
        total += int(count)
    return total


def recover(stage: Stage, traffics: list[Traffic]) -> Check:
    stage.cluster.wait_until_well(30)
    wait_until_settled(stage.nodes)
    if not (home := stage.until_home("every partition at home after a fault")).is_met:
        return home
    goals = {traffic: len(traffic.queue.acknowledged) + RECOVERY_PUSHES for traffic in traffics}
    return stage.until(lambda: all(len(traffic.queue.acknowledged) > goal for traffic, goal in goals.items()),
                       f"{RECOVERY_PUSHES} more pushes in each database after a fault", 30)


def kill_all(stage: Stage) -> None:
    say("all killed")
    for node in stage.nodes:
        node.kill()
    for node in random.sample(stage.nodes, len(stage.nodes)):
        node.start()


def replace_primary(stage: Stage, network: Network | None) -> None:
    """A fourth node joins, and the one that has served the group leaves."""
    old = stage.cluster[view.look(stage.nodes[0]).primaries[GROUP]]
    say(f"{old.id} replaced")
    growth.add_node(stage, ClusterMember("n4", {"host": network.address(4)}, network.inside(4)) if network else None)
    stage.until_home("four nodes")
    try:
        growth.remove_node(stage, old)
        stage.until_home("three nodes")
        wait_until_settled(stage.nodes)
    finally:
        old.kill()
        old.discard()


def judge(traffic: Traffic) -> list[Check]:
    name = f"database {traffic.database}"
    for text, count in Counter(traffic.wrong).most_common(results.FINDINGS_TOLD_MAX):
        say(f"  {count} times in {name}: {text}")
    counter, queue = traffic.counter, traffic.queue
    findings = {
        "stale reads and lost increments": len(counter.stale()) + counter.repeated_count(),
        "values above the increments sent": len(counter.excess()),
        "locks with two holders": overlap_count(traffic.holds),
        "elements lost or doubled": len(queue.lost()) + len(queue.doubled()),
        "elements there although their push was refused": len(queue.invented()),
        "scripts that saw another one half applied": sum(difference != 0 for difference in traffic.differences),
        "answers that no fault explains": len(traffic.wrong)}
    return [Target(f"{name}: locks granted", len(traffic.holds), 10),
            *(Target(f"{name}: {what}", count, 0, True) for what, count in findings.items())]
