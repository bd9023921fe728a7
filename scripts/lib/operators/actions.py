"""What each step does to the fleet. A step returns after the operator's last command, before the cluster recovers."""
import time
from collections.abc import Sequence
from random import Random
from typing import TypeVar

from chaos.stage import say
from servers import TRIBE

from operators.fleet import DATABASES, HOSTS, PORTS, Fleet, Node
from operators.steps import NODES_MAX, Step
from operators.traffic import Traffic

Choice = TypeVar("Choice")

DEAD_SECONDS = (0, 1, 6)
# A silent node is suspect after 1 s and replaced after 4 s. Requests time out after 5 s.
SILENT_SECONDS = (1.5, 3.5, 7)
# A running node can at most double its memory.
MEMORIES = ("96MiB", "128MiB", "160MiB")
LONE_PORTS = {name: port + 1 for name, port in PORTS.items()}


class Operator:
    """Has a method for each name in `steps.KINDS`."""

    def __init__(self, fleet: Fleet, traffic: Traffic) -> None:
        self.fleet, self.traffic = fleet, traffic
        self.random = Random()
        # The nodes that the step has taken out of service, however briefly.
        self.victims: set[Node] = set()

    def perform(self, step: Step) -> None:
        self.random.seed(step.number)
        getattr(self, step.name.replace("-", "_"))()
        if step.sequel:
            self.perform(step.sequel)

    def any_node(self) -> Node:
        return self.random.choice(self.fleet.nodes)

    # Faults

    def kill(self, count: int = 1) -> None:
        victims = self._victims(count)
        for node in victims:
            node.crash()
        time.sleep(self._choose("seconds", DEAD_SECONDS))
        for node in self.random.sample(victims, count):
            node.start()

    def kill_two(self) -> None:
        self.kill(2)

    def kill_all(self) -> None:
        self.kill(len(self.fleet.nodes))

    def freeze(self) -> None:
        (node,) = self._victims()
        node.pause()
        time.sleep(self._choose("seconds", SILENT_SECONDS))
        node.resume()

    def cut(self, directions: Sequence[str] = ("in", "out")) -> None:
        """Clients still reach the node."""
        (node,) = self._victims()
        links = [(node.host, other.host) if direction == "in" else (other.host, node.host)
                 for other in self.fleet.running if other is not node for direction in directions]
        for link in links:
            self.fleet.network.drop(*link)
        time.sleep(self._choose("seconds", SILENT_SECONDS))
        for link in links:
            self.fleet.network.admit(*link)

    def cut_one_way(self) -> None:
        self.cut([self._choose("direction", ("in", "out"))])

    # One node

    def restart(self) -> None:
        (node,) = self._victims()
        node.shut_down()
        node.start()

    def upgrade(self) -> None:
        (node,) = self._victims(among=[node for node in self.fleet.nodes if node.program == self.fleet.previous])
        node.shut_down()
        node.program = TRIBE
        node.start()

    def drain(self) -> None:
        (node,) = self._victims()
        self.any_node().order("drain", node.id)
        self.any_node().order("undrain", node.id)

    def replace_empty(self) -> None:
        (node,) = self._victims()
        node.crash()
        node.wipe()
        node.start()

    def replace_lone(self) -> None:
        """The new disk has run as a cluster of one, on ports that neither the clients nor the other nodes know."""
        (node,) = self._victims()
        node.crash()
        node.wipe()
        node.entry |= LONE_PORTS
        node.write(self.fleet.settings() | {"generation": 1, "nodes": [node.entry]})
        node.start()
        self.fleet.settle(node)
        node.shut_down()
        node.entry |= PORTS
        node.write(self.fleet.settings())
        node.start()

    # The roster

    def add(self, count: int = 1) -> None:
        free = sorted(set(HOSTS) - {node.host for node in self.fleet.nodes})
        at, added = self.any_node(), [self.fleet.new_node(host) for host in self.random.sample(free, count)]
        say(f"    new: {' '.join(node.id for node in added)}")
        self.fleet.nodes = sorted(self.fleet.nodes + added, key=lambda node: node.host)
        self.fleet.publish_roster(at)
        for node in added:
            node.start()

    def remove_drained(self) -> None:
        (node,) = self._victims()
        self.any_node().order("drain", node.id)
        node.shut_down()
        self._remove(node)

    def remove_living(self) -> None:
        self._remove(*self._victims())

    def remove_dead(self) -> None:
        (node,) = self._victims()
        node.crash()
        self._remove(node)

    def to_one(self) -> None:
        while len(self.fleet.nodes) > 1:
            self.fleet.settle(self.any_node())
            self.random.choice([self.remove_drained, self.remove_living])()

    def to_five(self) -> None:
        self.add(NODES_MAX - len(self.fleet.nodes))

    # Settings

    def replicas(self) -> None:
        self.fleet.replicas = self._choose("replicas", (1, 2, 3), but=self.fleet.replicas)
        self.fleet.publish_roster(self.any_node())

    def loops(self) -> None:
        self.fleet.loops = self._choose("loops", (1, 2, 3), but=self.fleet.loops)
        for node in self._victims(len(self.fleet.nodes)):
            self.fleet.settle(self.any_node())
            node.shut_down()
            node.write(self.fleet.settings())
            node.start()

    def memory(self) -> None:
        self.fleet.memory = self._choose("memory", MEMORIES, but=self.fleet.memory)
        self.fleet.write_settings()
        for node in self.fleet.nodes:
            node.order("reload")

    # Data

    def restore(self) -> None:
        file = str(self.fleet.evidence / "backup")
        with self.traffic.until_backed_up():
            self.any_node().order("backup", file, *self.random.choice([[], ["--cache"]]))
        name = self._choose("cluster", [f"walk-{number}" for number in range(100)], but=self.fleet.name)
        self.fleet.found(name, self._choose("nodes", HOSTS))
        node = self.any_node()
        node.order("restore", file)
        node.order("jobs", "resume")
        self.traffic.start()

    def flush(self) -> None:
        self.traffic.stop()
        self.traffic.flush(self.any_node(), self._choose("database", DATABASES))
        self.traffic.start()

    def _victims(self, count: int = 1, among: Sequence[Node] = ()) -> list[Node]:
        victims = self.random.sample(among or self.fleet.running, count)
        say(f"    at: {' '.join(node.id for node in victims)}")
        self.victims.update(victims)
        return victims

    def _choose(self, what: str, choices: Sequence[Choice], but: Choice | None = None) -> Choice:
        choice = self.random.choice([choice for choice in choices if choice != but])
        say(f"    {what}: {choice}")
        return choice

    def _remove(self, node: Node) -> None:
        self.fleet.nodes = [other for other in self.fleet.nodes if other is not node]
        self.fleet.leaving.append(node)
        self.fleet.publish_roster(self.any_node())
