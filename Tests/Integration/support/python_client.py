"""Fixtures and helpers for the tests of clients/python. A test file loads the fixtures with `import *`."""
import contextlib
import json
import os
import signal
import socket
import socketserver
import subprocess
import sys
import threading
import time
from dataclasses import dataclass
from pathlib import Path

import procfs
import pytest
import tribe_sdk as tribe
from http_client import Connection
from servers import REPOSITORY, Tribe
from tribe_sdk import _http, _jobs, _runs
from tribe_sdk._outbox import table as outbox_table
from waiting import wait_until

__all__ = ["dev", "dev_node", "fresh_client", "patient_tries", "scripted", "skip_time", "start_worker"]

PACKAGE = REPOSITORY / "clients/python"
SILENCE = "silence"
CUT = "cut"


@pytest.fixture(autouse=True)
def fresh_client(monkeypatch):
    """Each test begins without nodes, jobs, hooks or outboxes."""
    for name in ("TRIBE_URL", "TRIBE_TOKEN", "TRIBE_CA_FILE"):
        monkeypatch.delenv(name, raising=False)
    collections = [_jobs.registry, _runs.hooks, _runs.async_hooks, _runs.step_checks, outbox_table.outboxes]
    if sqlalchemy := sys.modules.get("tribe_sdk.sqlalchemy"):
        collections.append(sqlalchemy._declared)
    copies = [each.copy() for each in collections]
    for each in collections:
        each.clear()
    tribe.configure()

    yield
    tribe.configure()
    for each, copy in zip(collections, copies):
        each.clear()
        (each.update if isinstance(each, dict) else each.extend)(copy)


@pytest.fixture
def skip_time(monkeypatch):
    """Returns a function that moves `time.monotonic` ahead."""
    real = time.monotonic
    skipped = []
    monkeypatch.setattr(time, "monotonic", lambda: real() + sum(skipped))
    return skipped.append


def allow_for_a_busy_machine(monkeypatch):
    """For tests that are not about time limits: the client would take a node for dead after 250 ms."""
    exchange = _http.Pool.exchange

    def exchange_patiently(pool, io, link, request, seconds):
        return exchange(pool, io, link, request, seconds + 20)

    monkeypatch.setattr(_http.Pool, "exchange", exchange_patiently)


@pytest.fixture
def patient_tries(monkeypatch):
    """For tests that expect a job right after its commit, even on a busy machine."""
    monkeypatch.setattr(outbox_table, "TRY_SECONDS", 30)


class DevNode(Tribe):
    @property
    def url(self):
        return f"http://127.0.0.1:{self.port}"

    def request(self, method, path, content=None, headers=None):
        body = content if isinstance(content, bytes | None) else json.dumps(content).encode()
        with Connection(self.port) as connection:
            return connection.request(method, path, {"Content-Type": "application/json", **(headers or {})}, body)

    def get(self, path):
        return self.request("GET", path).json()


@pytest.fixture(scope="module")
def dev_node():
    with DevNode(memory="64MiB") as node:
        yield node


@pytest.fixture
def dev(dev_node, fresh_client, monkeypatch):
    """The file's `tribe dev`, which the client is set up to use."""
    allow_for_a_busy_machine(monkeypatch)
    tribe.configure(url=dev_node.url)
    return dev_node


@dataclass
class Received:
    method: str
    path: str
    headers: dict
    body: bytes

    @property
    def line(self):
        return f"{self.method} {self.path}"

    def json(self):
        return json.loads(self.body)


def reply(status, content=None, **headers):
    """An answer with JSON, or with the given bytes. `_` in a header's name stands for `-`."""
    body = content if isinstance(content, bytes) else b"" if content is None else json.dumps(content).encode()
    fields = {"Content_Type": "application/json", "Content_Length": len(body), **headers}
    lines = "".join(f"{name.replace('_', '-')}: {value}\r\n" for name, value in fields.items())
    return f"HTTP/1.1 {status} Scripted\r\n{lines}\r\n".encode() + body


def problem(status, code):
    return reply(status, {"title": "Scripted", "detail": "as the test wants", "code": code})


class ScriptedNode(socketserver.ThreadingTCPServer):
    """An HTTP server on loopback. `answer` takes a request, and returns bytes, SILENCE, CUT or a list of those."""

    daemon_threads = True
    request_queue_size = 256

    def __init__(self, answer):
        super().__init__(("127.0.0.1", 0), ScriptedConnection)
        self.answer = answer
        self.requests = []
        self.links = []
        self.url = f"http://127.0.0.1:{self.server_address[1]}"
        threading.Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()

    def lines(self, part=""):
        return [request.line for request in self.requests if part in request.line]

    def cut_connections(self):
        for link in self.links:
            with contextlib.suppress(OSError):
                link.shutdown(socket.SHUT_RDWR)

    def end(self):
        self.shutdown()
        self.server_close()
        self.cut_connections()


class ScriptedConnection(socketserver.StreamRequestHandler):
    def handle(self):
        self.server.links.append(self.connection)
        with contextlib.suppress(OSError):
            while first := self.rfile.readline():
                answer = self.server.answer(self.read_request(first))
                for part in answer if isinstance(answer, list) else [answer]:
                    if part is CUT:
                        return
                    if part is not SILENCE:
                        self.wfile.write(part)

    def read_request(self, first):
        method, path, _ = first.decode().split(" ")
        headers = {}
        while line := self.rfile.readline().decode().strip():
            name, _, value = line.partition(": ")
            headers[name] = value
        request = Received(method, path, headers, self.rfile.read(int(headers.get("Content-Length", 0))))
        self.server.requests.append(request)
        return request


@pytest.fixture
def scripted(fresh_client, monkeypatch):
    """Starts a scripted node for each function or fixed answer, and sets the client up to use them in that order."""
    nodes = []

    def start(*answers, is_patient=True):
        if is_patient:
            allow_for_a_busy_machine(monkeypatch)
        nodes.extend(ScriptedNode(each if callable(each) else lambda _, fixed=each: fixed) for each in answers)
        tribe.configure(url=[node.url for node in nodes])
        return nodes[0] if len(nodes) == 1 else nodes

    yield start
    for node in nodes:
        node.end()


def environment_for(url, **variables):
    """For a process that imports the client and the applications in this folder."""
    inherited = {name: value for name, value in os.environ.items() if not name.startswith("TRIBE_")}
    path = os.pathsep.join(map(str, [PACKAGE, Path(__file__).parent, REPOSITORY / "scripts/lib/harness"]))
    return inherited | {"TRIBE_URL": url, "PYTHONPATH": path} | variables


def is_running(pid):
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] != "Z"
    except OSError:
        return False


class Worker:
    """`python -m tribe_sdk worker`. Its handlers write notes into the file that NOTES names."""

    def __init__(self, folder, url, *arguments, **variables):
        self.notes_file = folder / "notes"
        self.notes_file.touch()
        self.log_file = folder / f"worker-{time.monotonic_ns()}.log"
        with self.log_file.open("wb") as log:
            self.process = subprocess.Popen(
                [sys.executable, "-m", "tribe_sdk", "worker", *arguments], cwd=folder, stdin=subprocess.DEVNULL,
                stdout=log, stderr=log, env=environment_for(url, NOTES=str(self.notes_file), **variables))

    def log(self):
        return self.log_file.read_text()

    def notes(self):
        return self.notes_file.read_text().splitlines()

    def wait_for_note(self, start):
        """Returns the first note that begins so."""
        return wait_until(lambda: next((each for each in self.notes() if each.startswith(start)), None), start, 60)

    def runners(self):
        return procfs.children(self.process.pid)

    def stop(self):
        self.process.send_signal(signal.SIGTERM)
        return self.process.wait(60)

    def kill(self):
        self.process.kill()
        self.process.wait()


@pytest.fixture
def start_worker(tmp_path):
    workers = []

    def start(url, *arguments, **variables):
        workers.append(Worker(tmp_path, url, *arguments, **variables))
        return workers[-1]

    yield start
    for worker in workers:
        worker.kill()
        print(worker.log()[-5000:])


def wait_for_end(id):
    job = tribe.get_job(id, wait="60s")
    assert job["state"] in ("completed", "dead", "cancelled"), job
    return job
