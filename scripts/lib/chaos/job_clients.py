"""Producers and workers of the job scenarios. They write every answer into a ledger, and retry what has failed."""
import itertools
import json
import random
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import closing
from typing import Any, Self

from cluster import ClusterMember
from http_client import BrokenAnswer, Connection
from waiting import wait_until

from chaos.job_ledger import Delivery, Error, Ledger

LEASE_SECONDS = 10
LEASED_MAX = 50
RETRY_SECONDS = 0.05
SERVED_SECONDS = 60
THREADS_MAX = 32


class Ended(Exception):
    """The scenario is over: a client gives up what it was doing."""


class Client:
    """Asks its home node first, if it has one, and otherwise any of `nodes` at random."""

    def __init__(self, crew: "Crew", nodes: Sequence[ClusterMember], home: ClusterMember | None) -> None:
        self.ledger, self.end = crew.ledger, crew.end
        self.nodes, self.home = nodes, home
        # By process, so that a connection to a killed node is not held against its successor.
        self.connections: dict[object, Connection] = {}
        # Where and when the last request was sent.
        self.node, self.asked = nodes[0], 0.0

    def enqueue(self, queue: str, serial: int) -> str:
        """Returns the job's id."""
        answer = next(self._answers("/v1/jobs", job(queue, serial), f"job-{serial}"))
        self.ledger.note_enqueued(serial, answer["id"], answer.get("copies"))
        return str(answer["id"])

    def enqueue_batch(self, queue: str, serials: range) -> None:
        body = {"jobs": [job(queue, serial) for serial in serials]}
        for answer in self._answers("/v1/jobs/batch", body, f"batch-{serials.start}"):
            is_whole = True
            for serial, result in zip(serials, answer["results"], strict=True):
                if result["status"] in (200, 202):
                    self.ledger.note_enqueued(serial, result["id"], result.get("copies"))
                else:
                    self._note_error(f"an item of /v1/jobs/batch: {result}")
                    is_whole = False
            if is_whole:
                return

    def work(self, queues: Sequence[str]) -> None:
        """Leases and completes jobs until the scenario ends."""
        while True:
            # The first queue with jobs is served: a fixed order would starve the last.
            body = {"queues": random.sample(queues, len(queues)), "max": LEASED_MAX, "wait": "1s"}
            leased = next(self._answers("/v1/lease", body))["jobs"]
            deliveries = [Delivery(each["payload"], each["id"], each["token"], self.asked) for each in leased]
            for delivery in deliveries:
                self.ledger.note_delivered(delivery)
            if deliveries:
                self._complete(deliveries)

    def close(self) -> None:
        for connection in self.connections.values():
            connection.close()
        self.connections.clear()

    def _complete(self, deliveries: list[Delivery]) -> None:
        body = {"settlements": [{"id": each.job_id, "token": each.token, "outcome": "complete"} for each in deliveries]}
        for answer in self._answers("/v1/jobs/settle", body):
            now = time.monotonic()
            for delivery, result in zip(deliveries, answer["results"], strict=True):
                has_expired = result["status"] == 409 and now - delivery.asked >= LEASE_SECONDS
                if result["status"] == 200:
                    self.ledger.note_completed(delivery, now)
                elif not has_expired:
                    self._note_error(f"an item of /v1/jobs/settle: {result}")
            if all(result["status"] < 500 for result in answer["results"]):
                return

    def _answers(self, path: str, body: dict[str, Any], key: str | None = None) -> Iterator[Any]:
        """Sends the same request again and again, for as long as the caller wants another successful answer."""
        headers = {"content-type": "application/json"} | ({"idempotency-key": key} if key else {})
        self.node = self.home or random.choice(self.nodes)
        while not self.end.is_set():
            self.asked = time.monotonic()
            try:
                response = self._connection().request("POST", path, headers, json.dumps(body).encode())
            except (OSError, BrokenAnswer) as error:
                self._note_error(f"{path}: {error!r}")
            else:
                if response.status in (200, 202):
                    yield response.json()
                elif response.status >= 500:
                    self._note_error(f"{path}: {response.status} {response.json().get('detail')}")
                else:
                    raise AssertionError(f"{path} at {self.node.id}: {response.status} {response.body[:300]!r}")
            self.close()
            self.end.wait(RETRY_SECONDS)
            self.node = random.choice(self.nodes)
        raise Ended

    def _connection(self) -> Connection:
        process = self.node.process
        entry: dict[str, Any] = self.node.entry
        if process not in self.connections:
            self.connections[process] = Connection(entry["http"], entry["host"])
        return self.connections[process]

    def _note_error(self, cause: str) -> None:
        self.ledger.note_error(Error(self.node.id, self.asked, time.monotonic(), cause))


class Crew:
    """`with Crew(ledger) as crew`: clients on threads of their own. Leaving ends them and raises what one raised."""

    def __init__(self, ledger: Ledger) -> None:
        self.ledger = ledger
        self.end = threading.Event()
        self.threads = ThreadPoolExecutor(THREADS_MAX)
        self.tasks: list[Future[Any]] = []

    def start(self, task: Callable[[Client], Any], nodes: Sequence[ClusterMember],
              home: ClusterMember | None = None) -> Future[Any]:
        def run() -> Any:
            with closing(Client(self, nodes, home)) as client:
                return task(client)

        self.tasks.append(self.threads.submit(run))
        return self.tasks[-1]

    def raise_failure(self) -> None:
        for task in self.tasks:
            if task.done() and not isinstance(task.exception(), Ended):
                task.result()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.end.set()
        self.threads.shutdown()
        self.raise_failure()


def job(queue: str, serial: int) -> dict[str, Any]:
    return {"type": "count", "queue": queue, "payload": serial, "timeout": f"{LEASE_SECONDS}s"}


def wait_until_served(acknowledged: list[list[float]]) -> None:
    """Until each client has had two more acknowledgements: the first may have been on its way already."""
    now = time.monotonic()
    wait_until(lambda: all(len(times) > 1 and times[-2] > now for times in acknowledged),
               "all clients are served", SERVED_SECONDS)


def longest_gap(times: list[float], since: float) -> float:
    return max(later - earlier for earlier, later in itertools.pairwise(times) if later > since)
