"""The trials around gate 16, which opens with `tribe upgrade finish` and locks the previous release out
(job rule: upgrade gates).

Each takes that release and a folder for the nodes' logs, and yields faults.
"""
import json
import subprocess
from collections import Counter
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from itertools import count
from pathlib import Path
from threading import Event
from typing import Any

from cluster import Cluster, ClusterMember
from http_client import BrokenAnswer, Connection
from job_groups import groups
from resp_client import OK, RESPConnection
from servers import TRIBE
from waiting import wait_until

SETTINGS: dict[str, object] = {"jobPartitions": 4, "loops": 2}
QUEUES = [f"q{number}" for number in range(8)]
PATIENCE_SECONDS = 120
# The finish moves its keys to disk in a cluster that has skipped the last finish, and leaves them alone in others.
MOVING = 1
OLD_KEYS = [f"old:{number}" for number in range(10_000)]


class Member(ClusterMember):
    """Each of its runs adds its output to a file in `logs`."""

    def __init__(self, node_id: str, program: Path, logs: Path) -> None:
        super().__init__(node_id)
        self.program = program
        self.logs = logs

    def start(self) -> None:
        self.keep_log()
        super().start()

    def discard(self) -> None:
        self.keep_log()
        super().discard()

    def keep_log(self) -> None:
        if self.process is not None:
            with (self.logs / f"{self.id}.log").open("a") as log:
                log.write(self.output())

    def restart_on(self, program: Path) -> None:
        if code := self.stop():
            raise RuntimeError(f"{self.id} stopped with exit code {code}")
        self.program = program
        self.start()

    def post(self, path: str, body: object, key: str | None = None) -> Any:
        """Returns None if the node is down or refuses."""
        headers = {"Idempotency-Key": key} if key else {}
        with suppress(OSError, BrokenAnswer), Connection(self.port) as client:
            answer = client.request("POST", path, headers, json.dumps(body).encode())
            return answer.json() if answer.status < 300 else None
        return None

    def run(self, *words: str) -> subprocess.CompletedProcess[str]:
        """Runs a `tribe` command of this node's release against it."""
        return subprocess.run([self.program, *words, "--url", self.url], env=self.environment(), capture_output=True,
                              text=True, timeout=2 * PATIENCE_SECONDS, check=False)

    def wait_until_whole(self) -> None:
        """As an operator does before the next step."""
        if (status := self.run("status", "--wait", "all", "--timeout", f"{PATIENCE_SECONDS}s")).returncode:
            raise RuntimeError(f"{self.id} does not become whole: {status.stdout}{status.stderr}")

    def finish(self, *options: str) -> subprocess.CompletedProcess[str]:
        return self.run("upgrade", "finish", "--yes", *options)

    def is_unfinished(self) -> bool:
        return "tribe upgrade finish" in str(self.get("/v1/cluster/status").get("notes"))


@contextmanager
def prepared(programs: list[Path], settings: dict[str, object], logs: Path) -> Iterator[tuple[Cluster, list[Member]]]:
    """A cluster with one node for each program, which has yet to start."""
    cluster = Cluster(0, settings)
    nodes = [Member(f"n{number}", program, logs) for number, program in enumerate(programs, 1)]
    try:
        for node in nodes:
            cluster.add(node)
        for node in nodes:
            cluster.give_settings(node)
        yield cluster, nodes
    finally:
        cluster.end()


@contextmanager
def founded_by(program: Path, size: int, logs: Path) -> Iterator[tuple[Cluster, list[Member]]]:
    with prepared([program] * size, SETTINGS, logs) as (cluster, nodes):
        cluster.start()
        yield cluster, nodes


def comes_true(condition: Callable[[], object], seconds: float = 30) -> bool:
    try:
        wait_until(condition, "the condition holds", seconds, 0.2)
    except TimeoutError:
        return False
    return True


def store_old_keys(node: Member, database: int) -> None:
    """Each has its name as its value."""
    with RESPConnection(node.resp_port, database=database) as redis:
        reply = redis.call("MSET", *(word for key in OLD_KEYS for word in (key, key)))
    assert reply == OK, reply


def check_old_keys(node: Member, database: int, are_present: bool = True) -> Iterator[str]:
    with RESPConnection(node.resp_port, database=database) as redis:
        found = redis.call("MGET", *OLD_KEYS)
    assert isinstance(found, list), found
    if wrong := sum(value != (key.encode() if are_present else None) for key, value in zip(OLD_KEYS, found)):
        yield f"{node.id} has {wrong:,} wrong answers for the old keys in database {database}"


class Shop:
    """Enqueues waiting, held and debounced jobs, and runs them. It repeats each request until a node takes it."""

    def __init__(self, nodes: list[Member]) -> None:
        self.nodes = nodes
        self.enqueued: set[str] = set()
        self.runs: Counter[str] = Counter()
        self.stops_enqueuing = Event()
        self.stops_working = Event()

    def insist(self, path: str, body: object, key: str | None = None) -> Any:
        def ask() -> Any:
            return next((answer for node in self.nodes if (answer := node.post(path, body, key))), None)

        return wait_until(ask, f"a node takes {path}", PATIENCE_SECONDS, 0.05)

    @contextmanager
    def running(self) -> Iterator[None]:
        """Produces and works during the block, and then until all jobs have run."""
        with ThreadPoolExecutor() as threads:
            producer, *workers = [threads.submit(task) for task in (self.produce, self.work, self.work)]
            try:
                yield
                self.stops_enqueuing.set()
                producer.result()
                comes_true(lambda: self.enqueued <= self.runs.keys(), PATIENCE_SECONDS)
            finally:
                self.stops_enqueuing.set()
                self.stops_working.set()
            for worker in workers:
                worker.result()

    def check_runs(self) -> Iterator[str]:
        yield from (f"job {job} ran {self.runs[job]} times" for job in self.enqueued if self.runs[job] != 1)

    def produce(self) -> None:
        for number in count():
            options: list[dict[str, object]] = [
                {}, {"delay": "1s"}, {"limit": {"key": f"shop-{number % 5}", "concurrency": 1}},
                {"debounce": {"key": f"tour-{number % 3}", "for": "200ms"}}]
            job = {"type": "t", "queue": QUEUES[number // 4 % len(QUEUES)]} | options[number % 4]
            self.enqueued.add(self.insist("/v1/jobs", job, f"job-{number}")["id"])
            if self.stops_enqueuing.wait(0.002):
                return

    def work(self) -> None:
        while not self.stops_working.is_set():
            # A grant that dies with its node comes back after this lease.
            for job in self.insist("/v1/lease", {"queues": QUEUES, "max": 3, "wait": "200ms", "lease": "8s"})["jobs"]:
                self.runs[job["id"]] += 1
                self.insist(f"/v1/jobs/{job['id']}/complete", {"token": job["token"]})

    def wait_for_runs(self, more: int) -> None:
        goal = len(self.runs) + more
        wait_until(lambda: len(self.runs) >= goal, f"{more} more jobs run", PATIENCE_SECONDS)


def finish_under_load(previous: Path, logs: Path) -> Iterator[str]:
    with founded_by(previous, 3, logs) as (cluster, nodes):
        first, _, last = nodes
        store_old_keys(first, MOVING)
        shop = Shop(nodes)
        with shop.running():
            for node in nodes:
                if node is not first:
                    yield from check_finish_is_refused(first, node, "An older release")
                node.restart_on(TRIBE)
                cluster.wait_until_settled()
                shop.wait_for_runs(100)

            last.stop()
            cluster.wait_until_seen(last.id, "left", [first])
            yield from check_finish_is_refused(first, last, "There is no link")
            last.start()
            cluster.wait_until_settled()
            yield from check_unfinished(nodes)

            leader = cluster[str(groups(nodes[0])[0]["leader"])]
            survivor = next(node for node in nodes if node is not leader)
            if not survivor.post("/v1/cluster/upgrade/finish", {"confirm": True, "caches": []}):
                yield "the finish was refused"
            leader.kill()
            shop.wait_for_runs(300)
            leader.start()
            cluster.wait_until_settled()

        yield from shop.check_runs()
        yield from check_old_keys(last, MOVING)
        yield from check_files(nodes)
        yield from check_finished(nodes, previous)


def check_finish_is_refused(node: Member, obstacle: Member, reason: str) -> Iterator[str]:
    finish = node.finish()
    if finish.returncode == 0 or reason not in finish.stderr or obstacle.id not in finish.stderr:
        yield f"the finish is not refused because of {obstacle.id}: {finish.stdout}{finish.stderr}"


def check_unfinished(nodes: list[Member]) -> Iterator[str]:
    """A node of the previous release knows only its own upgrade."""
    for node in nodes:
        if node.program == TRIBE and not comes_true(node.is_unfinished):
            yield f"{node.id} has finished by itself"


def check_files(nodes: list[Member]) -> Iterator[str]:
    yield from (f"{node.id} has set aside {file.name}" for node in nodes
                for pattern in ("data/*.diverged", "data/*.damaged") for file in node.folder.glob(pattern))


def check_finished(nodes: list[Member], previous: Path) -> Iterator[str]:
    """Leaves the last node on the previous release, which the others must refuse."""
    if not comes_true(lambda: not any(node.is_unfinished() for node in nodes)):
        yield "a node has missed the finish"

    first, _, older = nodes
    older.restart_on(previous)
    if not comes_true(lambda: any(older.id in issue and "an older release" in issue for issue in first.issues())):
        yield f"the status does not explain the older node: {first.issues()}"
    if not comes_true(lambda: "the two releases are too far apart" in older.output()):
        yield "the older node does not log why it is refused"


def mixed_nodes_begin(previous: Path, logs: Path) -> Iterator[str]:
    """The first node drafts the manifest, and every node founds some of the partitions."""
    for programs in ([previous, TRIBE, TRIBE], [TRIBE, previous, previous]):
        founder = "the previous release" if programs[0] == previous else "this release"
        with prepared(programs, SETTINGS | {"jobPartitions": 16}, logs) as (cluster, nodes):
            cluster.start()
            yield from (f"founded by {founder}: {fault}" for fault in try_mixed_nodes(cluster, nodes, previous))


def try_mixed_nodes(cluster: Cluster, nodes: list[Member], previous: Path) -> Iterator[str]:
    shop = Shop(nodes)
    with shop.running():
        shop.wait_for_runs(100)
        yield from check_unfinished(nodes)
        for program in (previous, TRIBE):
            for node in nodes:
                if node.program != program:
                    node.restart_on(program)
                    cluster.wait_until_settled()
            shop.wait_for_runs(100)
    yield from shop.check_runs()
    yield from check_files(nodes)
    yield from check_unfinished(nodes)
    if (finish := nodes[0].finish()).returncode:
        yield f"the finish was refused: {finish.stderr}"
    yield from check_finished(nodes, previous)


def single_server_goes_back(previous: Path, logs: Path) -> Iterator[str]:
    with founded_by(previous, 1, logs) as (_, (node,)):
        shop = Shop([node])
        for program in (TRIBE, TRIBE, previous):
            shop.insist("/v1/jobs", {"type": "t", "limit": {"key": "shop", "concurrency": 9}})
            node.restart_on(program)
        if len(shop.insist("/v1/queues/default/lease", {"max": 9})["jobs"]) != 3:
            yield "the previous release does not find the three jobs"


def lone_server_joins(previous: Path, logs: Path) -> Iterator[str]:
    """A server that has run alone on this release must not finish the upgrade of the cluster that it joins."""
    for has_job in (False, True):
        with founded_by(previous, 3, logs) as (cluster, nodes):
            Shop(nodes).insist("/v1/jobs", {"type": "t"})
            nodes[0].restart_on(TRIBE)
            joiner = Member("n4", TRIBE, logs)
            cluster.add(joiner)
            cluster.give_settings(joiner, nodes=[joiner.entry])
            joiner.start()
            if has_job:
                Shop([joiner]).insist("/v1/jobs", {"type": "t"})
            joiner.stop()

            cluster.generation += 1
            for node in cluster.nodes:
                cluster.give_settings(node)
            joiner.start()
            yield from check_mixed(nodes, joiner)


def check_mixed(nodes: list[Member], joiner: Member) -> Iterator[str]:
    def are_all_linked() -> bool:
        return all(list(node.states().values()) == ["alive"] * 4 for node in [*nodes, joiner])

    wait_until(are_all_linked, "the four nodes see each other", 30, 0.2)
    if comes_true(lambda: not are_all_linked(), 8):
        yield "the joiner has locked a node out"
    if not nodes[0].is_unfinished():
        yield "the status takes the upgrade for finished"


FINISH_TRIALS = (finish_under_load, mixed_nodes_begin, single_server_goes_back, lone_server_joins)
