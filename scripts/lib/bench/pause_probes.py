"""Clients that repeat one write at an even pace, and note how long each one waits.

A wait lasts from the first attempt to the acknowledgement, so it includes errors and reconnects. Writes that fall due
during a wait are skipped: catching up would be a rush of its own.
"""
import json
import threading
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager

from http_client import BrokenAnswer, Connection
from measuring import GROUP, VALUE, BenchmarkError
from production_cluster import ProductionMember
from resp_client import BrokenReply, Error, RESPConnection

WAIT_SECONDS_MAX = 30
RETRY_SECONDS = 0.01


class Probe:
    """Writes to the key or queue `name` at one node, `rate` times a second."""

    title: str

    def __init__(self, node: ProductionMember, name: str, rate: float = 1) -> None:
        self.node = node
        self.name = name
        self.interval = 1 / rate
        # When each write began and when it was acknowledged, by the monotonic clock.
        self.waits: list[tuple[float, float]] = []
        self.retries = 0
        self.connect()

    def connect(self) -> None:
        raise NotImplementedError

    def attempt(self) -> None:
        raise NotImplementedError

    def close(self) -> None:
        raise NotImplementedError

    def run(self, phase: float, end: threading.Event) -> None:
        """`phase`, from 0 to 1, says where in each interval this probe writes."""
        with closing(self):
            while not end.wait((phase * self.interval - time.monotonic()) % self.interval):
                self.write()

    def write(self) -> None:
        began = time.monotonic()
        while True:
            try:
                self.attempt()
                break
            except (BenchmarkError, BrokenAnswer, BrokenReply, OSError) as error:
                if time.monotonic() - began > WAIT_SECONDS_MAX:
                    raise
                self.retries += 1
                time.sleep(RETRY_SECONDS)
                if not isinstance(error, BenchmarkError):
                    self.close()
                    self.connect()
        self.waits.append((began, time.monotonic()))

    def longest(self, since: float) -> float:
        """In seconds. A write that was under way at `since` counts in full."""
        return max((ended - began for began, ended in self.waits if ended > since), default=0)


class HTTPProbe(Probe):
    def connect(self) -> None:
        self.connection = Connection(self.node.port, tls=self.node.context)

    def close(self) -> None:
        self.connection.close()

    def request(self, method: str, path: str, body: object) -> bytes:
        headers = {"Authorization": f"Bearer {self.node.application_token}", "Content-Type": "application/json"}
        response = self.connection.request(method, path, headers, json.dumps(body).encode())
        if response.status >= 300:
            raise BenchmarkError(f"{self.node.id} answered {method} {path} with {response}")
        return response.body


class CacheProbe(HTTPProbe):
    title = "cache write"

    def attempt(self) -> None:
        self.request("PUT", f"/v1/cache/{self.name}", VALUE)


class JobProbe(HTTPProbe):
    title = "enqueue"
    last_id = ""

    def attempt(self) -> None:
        answer = self.request("POST", "/v1/jobs", {"type": "probe", "queue": self.name, "payload": VALUE})
        self.last_id = json.loads(answer)["id"]


class DurableProbe(Probe):
    title = "durable write"

    def connect(self) -> None:
        self.connection = RESPConnection(self.node.resp_port, tls=self.node.context)
        self.call("AUTH", self.node.application_token)
        self.call("SELECT", str(GROUP))

    def attempt(self) -> None:
        self.call("SET", self.name, VALUE)

    def close(self) -> None:
        self.connection.close()

    def call(self, *words: str) -> None:
        reply = self.connection.call(*words)
        if isinstance(reply, Error):
            raise BenchmarkError(f"{self.node.id} answered {words[0]} with {reply}")


@contextmanager
def probing(probes: Sequence[Probe]) -> Iterator[None]:
    """The probes take turns while the block runs. Then they finish their last writes and close."""
    end = threading.Event()
    with ThreadPoolExecutor(len(probes)) as pool:
        runs = [pool.submit(probe.run, index / len(probes), end) for index, probe in enumerate(probes)]
        try:
            yield
        finally:
            end.set()
    for run in runs:
        run.result()
