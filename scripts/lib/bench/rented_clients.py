"""The clients of `scripts/bench rented`. Each `Timer` is the client that waits, and `Others` are the load beside it."""
import functools
import itertools
import json
import multiprocessing
import os
import queue
import random
import secrets
import select
import socket
import subprocess
import time
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from multiprocessing.synchronize import Event
from typing import Any

from bench_channels import granted_path
from cluster import ClusterMember
from cost_loads import HERE, PYTHON
from event_stream import EventStream
from http_client import BrokenAnswer, Connection, Response, render_request
from measuring import BenchmarkError
from outbox_processes import Shop
from paced import JOB_PAUSE, WARM_UP_COUNT, time_calls
from replicated_queue import running
from resp_client import Error, RESPConnection, Word, encode
from servers import Redis, Server

VALUE = "x" * 100
OTHER_CLIENTS = 8
OTHER_KEYS = 10_000
WORKERS = 4
STEPS = 10
# Of the shared connection: a burst has up to so many commands, and one command in so many is a SET.
BURSTS_PER_SECOND = 500
BURST_MAX = 7
COMMANDS_PER_WRITE = 100
PATIENCE_SECONDS = 20
LOAD_SECONDS_MAX = 120

Words = Sequence[Word]
FILL: list[Words] = [["SET", "page", VALUE], ["HSET", "session", "user", 7], ["ZADD", "later", 9e12, "job"]]


@dataclass(frozen=True)
class Entrance:
    """The server that a client talks to."""

    server: ClusterMember | Redis
    # The server that orders the measured writes. It is `server` itself, or another node of its cluster.
    primary: ClusterMember | Redis
    # Commands that follow a write, so that Redis answers only once a replica has synced it too.
    confirmation: Sequence[Words] = ()
    shop: Shop | None = None


# Returns the seconds that each request took, for about so many seconds.
Timer = Callable[[Entrance, float], list[float]]


def ask(connection: RESPConnection, commands: Sequence[Words]) -> None:
    replies = connection.pipeline(commands)
    if any(isinstance(reply, Error) for reply in replies):
        raise BenchmarkError(f"{commands}: {replies}")


def request(connection: Connection, method: str, path: str, body: bytes | None = None) -> Response:
    response = connection.request(method, path, body=body)
    if response.status >= 300:
        raise BenchmarkError(f"{method} {path}: {response}")
    return response


def post(connection: Connection, path: str, content: object) -> Response:
    return request(connection, "POST", path, json.dumps(content).encode())


def fill(server: ClusterMember | Redis) -> None:
    with RESPConnection(server.resp_port) as connection:
        ask(connection, FILL)


# The Redis protocol


def commands(*pipeline: Words, writes: bool = False, connections: int = 1) -> Timer:
    """Several connections take turns. A node deals them out to its loops."""
    def timer(entrance: Entrance, seconds: float) -> list[float]:
        sent = [*pipeline, *(entrance.confirmation if writes else ())]
        with ExitStack() as stack:
            turns = itertools.cycle(
                [stack.enter_context(RESPConnection(entrance.server.resp_port)) for _ in range(connections)])
            return time_calls(lambda: ask(next(turns), sent), seconds)
    return timer


def shared_connection(entrance: Entrance, seconds: float) -> list[float]:
    """Sends bursts without waiting for earlier replies, as the requests of a Node.js process do. Times the GETs."""
    times: list[float] = []
    # When each unanswered GET was sent, or None for a SET.
    in_flight: deque[float | None] = deque()
    numbers = itertools.count(1)
    with RESPConnection(entrance.server.resp_port) as connection:
        ask(connection, [["PING"]])
        due = time.monotonic()
        end = due + seconds
        while due < end or in_flight:
            wait = max(0, due - time.monotonic())
            if due >= end or connection.place < len(connection.buffer) or (
                    select.select([connection.socket], [], [], wait)[0]):
                if isinstance(reply := connection.read(), Error):
                    raise BenchmarkError(f"a shared connection: {reply}")
                if (sent_at := in_flight.popleft()) is not None:
                    times.append(time.monotonic() - sent_at)
                continue

            are_writes = [next(numbers) % COMMANDS_PER_WRITE == 0 for _ in range(random.randint(1, BURST_MAX))]
            burst = b"".join(encode("SET", "mine", VALUE) if each else encode("GET", "page") for each in are_writes)
            in_flight.extend(None if each else time.monotonic() for each in are_writes)
            connection.send(burst)
            due += random.expovariate(BURSTS_PER_SECOND)
    return times


class LoadProcess(Server):
    """A library's load. It gets a process group, so that no process that it has started outlives it."""

    name = "load"

    def __init__(self, words: list[str], url: str) -> None:
        super().__init__()
        self._words = words
        self._url = url

    def command(self) -> list[str]:
        return self._words

    def environment(self) -> dict[str, str]:
        return os.environ | {"REDIS_URL": self._url}

    def is_ready(self) -> bool:
        return True


def library(name: str, *words: str) -> Timer:
    """A load that takes the seconds as its last argument, and prints its times on its last line."""
    def timer(entrance: Entrance, seconds: float) -> list[float]:
        url = f"redis://127.0.0.1:{entrance.server.resp_port}/0"
        program = ["ruby", str(HERE / name)] if name.endswith(".rb") else [PYTHON, str(HERE / name), url]
        load = LoadProcess([*program, *words, str(seconds)], url)
        with running([load]):
            assert load.process
            with suppress(subprocess.TimeoutExpired):
                load.process.wait(seconds + LOAD_SECONDS_MAX)
            load.kill()
            if load.process.returncode != 0:
                raise BenchmarkError(f"{name} ended with {load.process.returncode}: {load.output()}")
            return [float(word) for word in load.output_file.read_text().splitlines()[-1].split()]
    return timer


# HTTP


def posts(path: str, content: object) -> Timer:
    def timer(entrance: Entrance, seconds: float) -> list[float]:
        with Connection(entrance.server.port) as connection:
            return time_calls(lambda: post(connection, path, content), seconds)
    return timer


def cache(method: str) -> Timer:
    def timer(entrance: Entrance, seconds: float) -> list[float]:
        assert isinstance(entrance.primary, ClusterMember)
        path = f"/v1/cache/{entrance.primary.own_keys('page', 100)[0]}"
        body = VALUE.encode() if method == "PUT" else None
        with Connection(entrance.server.port) as connection:
            request(connection, "PUT", path, VALUE.encode())
            return time_calls(lambda: request(connection, method, path, body), seconds)
    return timer


class Listener(EventStream):
    def wait_for(self, data: bytes) -> None:
        """Published events have no name, so `next_event` cannot read them."""
        deadline = time.monotonic() + PATIENCE_SECONDS
        while data not in self.text:
            if time.monotonic() > deadline:
                raise TimeoutError(f"no event within {PATIENCE_SECONDS} s: {self.text!r}")
            self.text += self._read_chunk()
        self.text = self.text.partition(data)[2]


def channel(entrance: Entrance, seconds: float) -> list[float]:
    """The publisher and the listener use the same node. The time ends with the event, not with the response."""
    port = entrance.server.port
    with Listener(port, granted_path([port])) as listener, Connection(port) as publisher:
        publication = render_request("POST", "/v1/channels/news/events", publisher.host, body=b'"headline"')
        sent_count = 0

        def publish_and_hear() -> None:
            nonlocal sent_count
            publisher.send(publication)
            sent_count += 1
            listener.wait_for(b'"headline"')

        listener.next_event()
        times = time_calls(publish_and_hear, seconds)
        if refusals := [each for each in (publisher.read_response() for _ in range(sent_count)) if each.status >= 300]:
            raise BenchmarkError(f"a publication: {refusals[0]}")
        return times


# Jobs


def lease(connection: Connection, kind: str) -> list[dict[str, Any]]:
    return list(post(connection, "/v1/queues/default/lease", {"types": [kind], "wait": "10s"}).json()["jobs"])


def complete(connection: Connection, job: dict[str, Any]) -> None:
    post(connection, f"/v1/jobs/{job['id']}/complete", {"token": job["token"]})


@contextmanager
def waiting_workers(port: int, kind: str) -> Iterator[Callable[[], tuple[Any, float]]]:
    """Gives a function that waits for the next completed job, and returns its payload and the time of its start."""
    done: queue.SimpleQueue[tuple[Any, float] | Exception] = queue.SimpleQueue()

    def work(connection: Connection) -> None:
        try:
            while True:
                for job in lease(connection, kind):
                    started_at = time.monotonic()
                    complete(connection, job)
                    done.put((job["payload"], started_at))
        except (OSError, BrokenAnswer, BenchmarkError) as error:
            done.put(error)

    def next_done() -> tuple[Any, float]:
        if isinstance(outcome := done.get(timeout=PATIENCE_SECONDS), Exception):
            raise outcome
        return outcome

    def hang_up(connection: Connection) -> None:
        with suppress(OSError):
            connection.socket.shutdown(socket.SHUT_RDWR)

    with ExitStack() as stack:
        connections = [stack.enter_context(Connection(port)) for _ in range(WORKERS)]
        pool = stack.enter_context(ThreadPoolExecutor(WORKERS))
        for connection in connections:
            stack.callback(hang_up, connection)
            pool.submit(work, connection)
        yield next_done


def new_type() -> str:
    """No lease of an earlier round can take a job of this type."""
    return f"timed-{secrets.token_hex(4)}"


def job(entrance: Entrance, seconds: float) -> list[float]:
    kind = new_type()
    with waiting_workers(entrance.server.port, kind) as next_done, Connection(entrance.server.port) as producer:
        def enqueue_and_wait() -> None:
            post(producer, "/v1/jobs", {"type": kind, "payload": VALUE})
            next_done()

        return time_calls(enqueue_and_wait, seconds, JOB_PAUSE)


def steps(entrance: Entrance, seconds: float) -> list[float]:
    """Like Tribe's clients, it saves each step with one request."""
    kind = new_type()
    times: list[float] = []
    end = time.monotonic() + seconds
    with Connection(entrance.server.port) as worker:
        while not times or time.monotonic() < end:
            post(worker, "/v1/jobs", {"type": kind})
            [leased] = lease(worker, kind)
            for number in range(STEPS):
                step = {"name": f"step {number}", "token": leased["token"], "result": VALUE}
                began = time.monotonic()
                post(worker, f"/v1/jobs/{leased['id']}/step", step)
                times.append(time.monotonic() - began)
            complete(worker, leased)
    return times


def outbox(entrance: Entrance, seconds: float) -> list[float]:
    """The shop reads the same monotonic clock as this process."""
    assert entrance.shop
    port = entrance.server.port
    with waiting_workers(port, "confirm") as next_done:
        output = entrance.shop.run("stamp", str(seconds), TRIBE_URL=f"http://127.0.0.1:{port}")
        commits = [float(word) for word in output.split()]
        starts = {payload["number"]: started_at for payload, started_at in (next_done() for _ in commits)}
    return [starts[number] - committed_at for number, committed_at in enumerate(commits)][WARM_UP_COUNT:]


# The other clients


@dataclass(frozen=True)
class Others:
    """Clients that are spread over the nodes. Each waits for its replies, so a slow server gets fewer requests."""

    per_second: int
    # Connects, and returns a function that makes one request.
    connect: Callable[[Entrance], Callable[[], object]]

    @contextmanager
    def running(self, entrances: Sequence[Entrance]) -> Iterator[None]:
        """They get a process of their own, so that the timed client does not wait for Python's global lock."""
        context = multiprocessing.get_context("fork")
        stop = context.Event()
        process = context.Process(target=self._run, args=(entrances, stop), daemon=True)
        process.start()
        try:
            yield
        finally:
            stop.set()
            process.join(2 * PATIENCE_SECONDS)
            process.kill()
        if process.exitcode != 0:
            raise BenchmarkError("one of the other clients has failed")

    def _run(self, entrances: Sequence[Entrance], stop: Event) -> None:
        with ThreadPoolExecutor(OTHER_CLIENTS) as pool:
            clients = itertools.islice(itertools.cycle(entrances), OTHER_CLIENTS)
            list(pool.map(functools.partial(self._run_client, stop, os.getppid()), clients))

    def _run_client(self, stop: Event, parent: int, entrance: Entrance) -> None:
        send = self.connect(entrance)
        due = time.monotonic()
        while not stop.is_set() and os.getppid() == parent:
            send()
            # After a stall it catches up by 50 ms at most.
            due = max(due + random.expovariate(self.per_second / OTHER_CLIENTS), time.monotonic() - 0.05)
            time.sleep(max(0, due - time.monotonic()))


def other_key() -> str:
    return f"other:{random.randrange(OTHER_KEYS)}"


def key_writer(entrance: Entrance) -> Callable[[], object]:
    connection = RESPConnection(entrance.server.resp_port)
    return lambda: ask(connection, [["SET", other_key(), VALUE], *entrance.confirmation])


def cache_writer(entrance: Entrance) -> Callable[[], object]:
    connection = Connection(entrance.server.port)
    return lambda: request(connection, "PUT", f"/v1/cache/{other_key()}", VALUE.encode())


def poster(path: str, content: object) -> Callable[[Entrance], Callable[[], object]]:
    return lambda entrance: functools.partial(post, Connection(entrance.server.port), path, content)
