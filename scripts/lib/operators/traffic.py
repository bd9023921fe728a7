"""All clients of a walk, each on a thread that paces it."""
import threading
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import closing, contextmanager
from functools import partial

from chaos.group_ledger import CounterLedger
from chaos.list_ledger import Outcome
from waiting import wait_until

from operators.fleet import DATABASES, PATIENCE_SECONDS, Broken, Fleet, Node
from operators.job_client import Producer
from operators.key_clients import Journal, Session, Watcher, Writer
from operators.model import KeyModel
from operators.steps import NODES_MAX

Client = Writer | Watcher | Producer

WRITERS_PER_DATABASE = 3
PAUSE_SECONDS = {Writer: 0.12, Watcher: 0.4, Producer: 0.8}
WRITES_BEFORE_STEP = 50


class Traffic:
    def __init__(self, fleet: Fleet, seed: int) -> None:
        self.fleet = fleet
        self.journal = Journal()
        self.writers = [Writer(database, number, seed, self.journal)
                        for database in DATABASES for number in range(WRITERS_PER_DATABASE)]
        self.producer = Producer(seed, self.journal)
        # Each start moves the clients on to the next node, and gives the watchers a new counter.
        self.starts = 0
        self.counter = CounterLedger()
        self.end = threading.Event()
        self.threads = ThreadPoolExecutor(len(self.writers) + NODES_MAX + 1)
        self.tasks: list[Future[None]] = []

    @property
    def acknowledged(self) -> int:
        return sum(writer.acknowledged for writer in self.writers)

    def start(self) -> None:
        self.starts += 1
        self.counter = CounterLedger()
        self.end.clear()
        watchers = [Watcher(f"shared:{self.starts}", self.counter, self.journal) for _ in range(NODES_MAX)]
        clients: list[Client] = [*self.writers, *watchers, self.producer]
        self.tasks = [self.threads.submit(self._run, *placed) for placed in enumerate(clients, self.starts)]

    def wait_for_writes(self) -> None:
        goal = self.acknowledged + WRITES_BEFORE_STEP
        wait_until(lambda: self.acknowledged >= goal, "writes are acknowledged", PATIENCE_SECONDS, 0.1)

    def stop(self) -> None:
        """Waits for the requests that are under way, and checks the shared counter."""
        self.end.set()
        for task in self.tasks:
            task.result()
        counts = {"stale": len(self.counter.stale()), "repeated": self.counter.repeated_count(),
                  "too high": len(self.counter.excess())}
        self.journal.faults += [f"values of the shared counter are {what}: {count}"
                                for what, count in counts.items() if count]

    @contextmanager
    def until_backed_up(self) -> Iterator[None]:
        """The clients run through a backup, and then stop."""
        self.journal.is_backing_up = True
        yield
        self.stop()
        self.journal.is_backing_up = False

    def flush(self, node: Node, database: int) -> None:
        """Call it while the clients are stopped."""
        with closing(Session(database, self.journal)) as session:
            outcome, replies = session.send(node, [("FLUSHDB",)])
        if outcome is not Outcome.DONE:
            raise Broken(f"FLUSHDB at {node.id} has failed: {replies}")
        for writer in self.writers:
            if writer.database == database:
                writer.model = KeyModel()

    def read_back(self) -> None:
        """Checks all keys and jobs. Call it while the clients are stopped."""
        clients: list[Writer | Producer] = [*self.writers, self.producer]
        for place, client in enumerate(clients, self.starts + 1):
            node = self._node(place)
            wait_until(partial(client.read_back, node), f"{node.id} serves keys and jobs", PATIENCE_SECONDS, 0.5)

    def close(self) -> None:
        self.end.set()
        self.threads.shutdown(wait=False)

    def _run(self, place: int, client: Client) -> None:
        """A client stays with its node. If it moved on, all clients would soon wait at the one that is frozen."""
        with closing(client):
            while not self.end.wait(PAUSE_SECONDS[type(client)]):
                client.act(self._node(place))

    def _node(self, place: int) -> Node:
        nodes = self.fleet.nodes
        return nodes[place % len(nodes)]
