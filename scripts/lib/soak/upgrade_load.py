"""The clients of `scripts/soak upgrade`, and the ledger of what the cluster has acknowledged to them.

No request is repeated. Clients use only nodes that are in rotation, as behind a load balancer, so every failure counts.
"""
import json
from collections import defaultdict
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass, field
from random import Random
from threading import Event, Lock, Thread
from typing import Any, Self

from http_client import BrokenAnswer, Connection, Response
from production_cluster import ProductionMember
from resp_client import CACHE
from waiting import wait_until

CLIENTS = 6
PAUSE_SECONDS = 0.005
PATIENCE_SECONDS = 120
QUEUES = 20
DURABLE = 8
# A cache loses nothing either while one node restarts at a time.
DATABASES = (0, 1, DURABLE, CACHE)
# No lease runs out during a test.
LEASE = "1h"
FAMILY_QUEUE = "family"
CHILDREN = 3


class Refused(Exception):
    """A node has answered with an error."""


@dataclass
class Ledger:
    """Values by key, job id, or job id and step name. Each list and document has one writer."""

    entries: dict[str, str] = field(default_factory=dict)
    lists: defaultdict[str, list[str]] = field(default_factory=lambda: defaultdict(list))
    # Both by database and key.
    strings: dict[tuple[int, str], str] = field(default_factory=dict)
    documents: dict[tuple[int, str], dict[str, list[str]]] = field(default_factory=dict)
    jobs: dict[str, str] = field(default_factory=dict)
    completed: set[str] = field(default_factory=set)
    steps: dict[tuple[str, str], str] = field(default_factory=dict)
    parents: set[str] = field(default_factory=set)
    # The counts of children that each parent has seen when it woke.
    woken: dict[str, object] = field(default_factory=dict)

    def summary(self) -> str:
        elements = sum(map(len, self.lists.values()))
        edits = sum(len(document["items"]) for document in self.documents.values())
        return (f"{len(self.entries):,} entries, {len(self.strings):,} strings, {elements:,} list elements, "
                f"{edits:,} writes of JSON documents, {len(self.jobs):,} jobs, {len(self.steps):,} steps and "
                f"{len(self.parents):,} parents")


class Session:
    """One connection to a node. What it writes goes into the ledger once it is acknowledged."""

    def __init__(self, node: ProductionMember, ledger: Ledger) -> None:
        self.node = node
        self.ledger = ledger
        self.connection = Connection(node.port, tls=node.context)

    def close(self) -> None:
        self.connection.close()

    def put_entry(self, key: str, value: str) -> None:
        self.ask("PUT", f"/v1/cache/{key}", value)
        self.ledger.entries[key] = json.dumps(value)

    def set_string(self, database: int, key: str, value: str) -> None:
        self.command(database, "SET", key, value)
        self.ledger.strings[database, key] = value

    def push_element(self, key: str, value: str) -> None:
        self.command(DURABLE, "RPUSH", key, value)
        self.ledger.lists[key].append(value)

    def extend_document(self, database: int, key: str, value: str) -> None:
        if document := self.ledger.documents.get((database, key)):
            self.command(database, "JSON.ARRAPPEND", key, "$.items", json.dumps(value))
            document["items"].append(value)
        else:
            self.command(database, "JSON.SET", key, "$", json.dumps({"items": [value]}))
            self.ledger.documents[database, key] = {"items": [value]}

    def enqueue_job(self, queue: str, payload: str) -> None:
        job = self.ask("POST", "/v1/jobs", {"type": "t", "queue": queue, "payload": payload})
        self.ledger.jobs[job["id"]] = payload

    def run_step(self, queue: str, name: str, result: str, random: Random) -> None:
        """Saves a step, and then completes the job, returns it or lets it wait."""
        for job in self.lease(queue, "t", 1):
            self.report(job, "step", name=name, result=result)
            self.ledger.steps[job["id"], name] = result
            match random.randrange(3):
                case 0:
                    self.report(job, "complete")
                    self.ledger.completed.add(job["id"])
                case 1:
                    self.report(job, "release")
                case _:
                    self.report(job, "wait", name=f"after {name}", delay="2s")

    def start_family(self) -> None:
        self.ledger.parents.add(self.ask("POST", "/v1/jobs", {"type": "parent", "queue": FAMILY_QUEUE})["id"])
        self.run_parents(2)

    def run_parents(self, count: int) -> None:
        """As in a real handler, each run begins at the top, and a repeated spawn adds nothing."""
        for parent in self.lease(FAMILY_QUEUE, "parent", count):
            self.report(parent, "children", name="spawn", jobs=[{"type": "child"}] * CHILDREN)
            join = self.report(parent, "wait", name="join", children=True, delay="1d")
            if join["state"] != "waiting":
                self.report(parent, "complete")
                self.ledger.woken[parent["id"]] = join.get("result")

    def run_children(self, count: int) -> None:
        for child in self.lease(FAMILY_QUEUE, "child", count):
            self.report(child, "complete")

    def lease(self, queue: str, job_type: str, count: int) -> Any:
        request = {"types": [job_type], "max": count, "lease": LEASE}
        return self.ask("POST", f"/v1/queues/{queue}/lease", request)["jobs"]

    def report(self, job: dict[str, str], word: str, **members: object) -> Any:
        return self.ask("POST", f"/v1/jobs/{job['id']}/{word}", {"token": job["token"]} | members)

    def command(self, database: int, *words: object) -> Any:
        return self.ask("POST", f"/db/{database}", words)["result"]

    def ask(self, method: str, path: str, body: object = None) -> Any:
        answer = self.send(method, path, body)
        if answer.status >= 300:
            raise Refused(f"{method} {path}: {answer.status} {answer.body[:300]!r}")
        return answer.json() if answer.body else None

    def send(self, method: str, path: str, body: object = None, token: str | None = None) -> Response:
        headers = {"Authorization": f"Bearer {token or self.node.admin_token}"}
        return self.connection.request(method, path, headers, None if body is None else json.dumps(body).encode())


class Load:
    """Clients that write for as long as a `with` block runs."""

    def __init__(self, nodes: list[ProductionMember], ledger: Ledger) -> None:
        self.ledger = ledger
        self.failures: list[str] = []
        self.is_over = Event()
        self.clients = [Thread(target=self.run_client, args=(number,)) for number in range(CLIENTS)]
        # Guards the three members below.
        self.lock = Lock()
        self.rotation = list(nodes)
        # One item for each action under way.
        self.busy: list[ProductionMember] = []
        self.action_count = 0

    def __enter__(self) -> Self:
        for client in self.clients:
            client.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.is_over.set()
        for client in self.clients:
            client.join()

    def wait_for_actions(self, count: int) -> None:
        goal = self.action_count + count
        wait_until(lambda: self.action_count >= goal, f"clients finish {count} actions", PATIENCE_SECONDS)

    @contextmanager
    def avoiding(self, *nodes: ProductionMember) -> Iterator[None]:
        """Takes the nodes out of rotation. The block begins once their clients have finished."""
        with self.lock:
            self.rotation = [node for node in self.rotation if node not in nodes]
        wait_until(lambda: not set(nodes) & set(self.busy), "clients leave the nodes", PATIENCE_SECONDS)
        yield
        with self.lock:
            self.rotation += nodes

    def run_client(self, number: int) -> None:
        random = Random(number)
        while not self.is_over.wait(PAUSE_SECONDS):
            with self.lock:
                if not self.rotation:
                    continue
                node = random.choice(self.rotation)
                self.busy.append(node)
            try:
                with closing(Session(node, self.ledger)) as session:
                    act(session, f"client{number}", random)
            except (Refused, BrokenAnswer, OSError) as error:
                self.failures.append(f"a request to {node.id} failed: {error!r}")
            with self.lock:
                self.busy.remove(node)
                self.action_count += 1


def act(session: Session, client: str, random: Random) -> None:
    value = random.randbytes(8).hex()
    queue = f"q{random.randrange(QUEUES)}"
    database = random.choice(DATABASES)
    random.choice([
        lambda: session.put_entry(f"entry:{value}", value),
        lambda: session.set_string(database, f"string:{value}", value),
        lambda: session.push_element(f"list:{client}", value),
        lambda: session.extend_document(database, f"document:{client}:{random.randrange(10)}", value),
        lambda: session.enqueue_job(queue, value),
        lambda: session.run_step(queue, f"step:{value}", value, random),
        session.start_family,
        # Fewer children finish than begin, so that parents wait across restarts and in the backup.
        lambda: session.run_children(CHILDREN - 1),
    ])()
