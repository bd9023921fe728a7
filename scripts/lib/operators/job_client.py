"""A client that enqueues jobs in bursts, and lists them afterwards."""
import itertools
import json
from contextlib import ExitStack, suppress
from random import Random

from chaos.list_ledger import Outcome
from http_client import BrokenAnswer, Connection, Response, render_request

from operators.fleet import PORTS, Node
from operators.key_clients import ANSWER_SECONDS, Journal
from operators.model import JobModel

QUEUES = 8
BURST_MAX = 12


class Producer:
    """Every other job has an idempotency key, and is sent again until it is acknowledged."""

    def __init__(self, seed: int, journal: Journal) -> None:
        self.random, self.journal = Random(seed), journal
        self.model = JobModel()
        self.serials = itertools.count()
        self.retries: list[int] = []

    def act(self, node: Node) -> None:
        count = max(0, self.random.randint(1, BURST_MAX) - len(self.retries))
        outcomes = self._enqueue(node, [*self.retries, *itertools.islice(self.serials, count)])
        for serial, outcome in outcomes.items():
            self.model.note(serial, self.journal.lasting(outcome))
        self.retries = [serial for serial in outcomes if has_key(serial) and outcomes[serial] is not Outcome.DONE]

    def read_back(self, node: Node) -> bool:
        """Checks all jobs. Returns False if the node does not list them."""
        serials: list[int] = []
        cursor: str | None = ""
        while cursor is not None:
            with connect(node) as connection:
                response = connection.request("GET", "/v1/jobs?limit=1000" + (f"&cursor={cursor}" if cursor else ""))
            if response.status != 200:
                return False
            page = response.json()
            serials += [int(job["tags"][0]) for job in page["items"]]
            cursor = page["next"]
        self.journal.faults.extend(self.model.judge(serials))
        return True

    def close(self) -> None:
        """No connection outlives its burst."""

    def _enqueue(self, node: Node, serials: list[int]) -> dict[int, Outcome]:
        """The requests arrive together, so that the node bundles them (job rule: batching)."""
        outcomes = dict.fromkeys(serials, Outcome.REFUSED)
        with suppress(OSError, BrokenAnswer), ExitStack() as stack:
            connections = {serial: stack.enter_context(connect(node)) for serial in serials}
            for serial, connection in connections.items():
                outcomes[serial] = Outcome.UNKNOWN
                connection.send(request(serial, connection.host))
            for serial, connection in connections.items():
                outcomes[serial] = self._outcome(node, connection.read_response())
        return outcomes

    def _outcome(self, node: Node, response: Response) -> Outcome:
        if response.status in (200, 202):
            return Outcome.DONE
        if response.status in (503, 504):
            return Outcome.REFUSED if b"Nothing was" in response.body else Outcome.UNKNOWN
        self.journal.faults.append(f"no fault explains the answer of {node.id} to an enqueue: {response.body!r}")
        return Outcome.WRONG


def connect(node: Node) -> Connection:
    return Connection(PORTS["http"], node.address, ANSWER_SECONDS)


def has_key(serial: int) -> bool:
    return serial % 2 == 0


def request(serial: int, host: str) -> bytes:
    job = {"type": "count", "queue": f"q{serial // 4 % QUEUES}", "payload": serial, "tags": [str(serial)]}
    headers = {"content-type": "application/json"} | ({"idempotency-key": f"job-{serial}"} if has_key(serial) else {})
    return render_request("POST", "/v1/jobs", host, headers, json.dumps(job).encode())
