"""The nodes of a walk, their settings and their network."""
import shutil
import subprocess
import time
from pathlib import Path

from cluster import ClusterMember
from network import Network
from servers import TRIBE

from operators.steps import NODES_MAX, Shape

# The limit of every wait. It allows for a busy machine, and for the minute that a standby may take to catch up.
PATIENCE_SECONDS = 180
HOSTS = range(1, NODES_MAX + 1)
PORTS = {"peer": 7400, "http": 8080, "resp": 6380}
SETTINGS = {"insecure": True, "dataDir": "data", "jobPartitions": 4}
# The durable databases that clients write to.
DATABASES = (8, 9, 0)


class Broken(Exception):
    """A fault after which the walk cannot go on."""


class Node(ClusterMember):
    """Begins with an empty disk. Each of its runs adds its log to a file in `evidence`."""

    start_seconds = PATIENCE_SECONDS

    def __init__(self, network: Network, host: int, program: Path, evidence: Path) -> None:
        self.host, self.address = host, network.address(host)
        super().__init__(f"n{host}", {"host": self.address, **PORTS}, network.inside(host))
        self.program, self.evidence = program, evidence

    def require_alive(self) -> None:
        if self.process is not None and self.process.poll() is not None:
            raise Broken(f"{self.id} has died by itself, with {self.process.returncode}:\n{self.output()[-2_000:]}")

    def crash(self) -> None:
        self.require_alive()
        self.end()

    def shut_down(self) -> None:
        self.require_alive()
        assert self.process is not None
        self.process.terminate()
        if code := self.process.wait(PATIENCE_SECONDS):
            raise Broken(f"{self.id} has stopped with {code}:\n{self.output()[-2_000:]}")
        self.end()

    def end(self) -> None:
        if self.process is None:
            return
        if self.process.poll() is None:
            self.kill()
        self.process = None
        with (self.evidence / f"{self.id}.log").open("a") as log:
            log.write(self.output())

    def wipe(self) -> None:
        shutil.rmtree(self.folder / "data")

    def ask(self, *words: str) -> subprocess.CompletedProcess[str]:
        """Runs a `tribe` command of this node's release against it."""
        return subprocess.run([self.program, *words, "--url", self.url], env=self.environment(), capture_output=True,
                              text=True, timeout=2 * PATIENCE_SECONDS, check=False)

    def order(self, *words: str) -> None:
        """Runs a `tribe` command that must succeed."""
        result = self.ask(*words, "--timeout", f"{PATIENCE_SECONDS}s")
        if result.returncode != 0:
            raise Broken(f"`tribe {' '.join(words)}` at {self.id} has failed: {result.stdout}{result.stderr}")


class Fleet:
    def __init__(self, network: Network, previous: Path | None, evidence: Path) -> None:
        self.network, self.previous, self.evidence = network, previous, evidence
        # The roster. Client threads read it, so it is replaced and never changed in place.
        self.nodes: list[Node] = []
        # Removed from the roster, and kept until the others have their data.
        self.leaving: list[Node] = []
        # Generation 1 is left to nodes that run alone.
        self.name, self.generation = "", 1
        self.replicas, self.loops, self.memory = 3, 1, "128MiB"

    @property
    def shape(self) -> Shape:
        return Shape(len(self.nodes), sum(node.program == self.previous for node in self.nodes))

    @property
    def program(self) -> Path:
        """For new nodes. They get the previous release for as long as any node runs it."""
        return self.previous if self.previous and (self.shape.previous or not self.nodes) else TRIBE

    @property
    def running(self) -> list[Node]:
        return [node for node in self.nodes + self.leaving if node.process is not None]

    def settings(self) -> dict[str, object]:
        return SETTINGS | {
            "cluster": self.name, "generation": self.generation, "nodes": [node.entry for node in self.nodes],
            "replicas": self.replicas, "loops": self.loops, "cache": {"memory": self.memory}}

    def write_settings(self) -> None:
        for node in self.nodes:
            node.write(self.settings())

    def new_node(self, host: int) -> Node:
        return Node(self.network, host, self.program, self.evidence)

    def found(self, name: str, count: int) -> None:
        """Starts an empty cluster, in place of the present one."""
        for node in self.nodes:
            node.crash()
            node.discard()
        self.name, self.generation, self.nodes = name, 2, [self.new_node(host) for host in HOSTS[:count]]
        self.write_settings()
        for node in self.nodes:
            node.start()
        self.settle(self.nodes[0])

    def publish_roster(self, at: Node) -> None:
        """The roster spreads from one node. The files of the others follow."""
        self.generation += 1
        at.write(self.settings())
        at.order("reload")
        self.write_settings()

    def settle(self, at: Node) -> None:
        """Waits for `tribe status --wait all` and for nothing else, as the manual tells operators to."""
        deadline = time.monotonic() + PATIENCE_SECONDS
        while (status := at.ask("status", "--wait", "all", "--timeout", "10s")).returncode != 0:
            self.require_alive()
            if time.monotonic() > deadline:
                raise Broken(f"not well within {PATIENCE_SECONDS} s: {status.stdout}{status.stderr}")
        for node in self.leaving:
            node.crash()
            node.discard()
        self.leaving = []

    def require_alive(self) -> None:
        for node in self.running:
            node.require_alive()

    def close(self) -> None:
        """Ends all nodes, and moves their folders to the evidence."""
        for node in self.running:
            node.end()
        for node in self.nodes + self.leaving:
            if node.folder.exists():
                shutil.move(node.folder, self.evidence / node.id)
