"""The trials around the gates 13 and 14 (Job rule 88). Each takes the previous release, and yields faults.

Gate 13 opens by itself and raises the job files to version 10, which the previous release reads. Gate 14 opens with
`tribe upgrade finish`, locks that release out, raises the files to version 11, and moves Redis database 0 to disk.
"""
import json
import sqlite3
import subprocess
import tarfile
import time
from collections import Counter
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager, suppress
from itertools import count
from pathlib import Path
from tempfile import TemporaryDirectory
from threading import Event
from typing import Any

import releases
from cluster import Cluster, ClusterMember, tribe
from http_client import BrokenAnswer, Connection
from job_groups import groups
from resp_client import BrokenReply, RESPConnection
from servers import REPOSITORY, TRIBE
from waiting import wait_until

SETTINGS: dict[str, object] = {"jobPartitions": 4, "loops": 2}
QUEUES = [f"q{number}" for number in range(8)]
# The versions of job files before gate 13, after it, and after gate 14.
OLD_VERSION = 9
NEW_VERSION = 10
FINISHED_VERSION = 11
# The last release that wrote OLD_VERSION.
RECORDING = releases.RELEASES / "0.9.0"
DAY_SECONDS = 86_400
# A redo checkpoint adds this to the version in a file's header.
CHECKPOINT_OFFSET = 100
PATIENCE_SECONDS = 120
# It needs NEW_VERSION.
REPLACING_JOB = {"type": "t", "queue": "replaced", "replace": "k"}


class Member(ClusterMember):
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

    def finish(self) -> subprocess.CompletedProcess[str]:
        return tribe("upgrade", "finish", "--yes", "--url", self.url)

    def is_unfinished(self) -> bool:
        return "tribe upgrade finish" in str(self.get("/v1/cluster/status").get("notes"))

    def has_durable_zero(self) -> bool:
        """False while its keys are moving."""
        with suppress(OSError, BrokenReply), RESPConnection(self.resp_port) as redis:
            size, persistence = redis.pipeline([["DBSIZE"], ["INFO", "persistence"]])
            return isinstance(size, int) and "aof_enabled:1" in str(persistence)
        return False

    def file_versions(self) -> set[int]:
        """Empty if a file has changed too much while it was copied."""
        try:
            return set(map(read_version, self.folder.glob("data/jobs-*.sqlite")))
        except sqlite3.DatabaseError:
            return set()


def read_version(file: Path) -> int:
    # The node holds a lock, and its latest pages may be in the write-ahead log.
    with TemporaryDirectory() as folder:
        for suffix in ("", "-wal"):
            with suppress(FileNotFoundError):
                Path(folder, f"copy{suffix}").write_bytes(Path(f"{file}{suffix}").read_bytes())
        with closing(sqlite3.connect(Path(folder, "copy"))) as database:
            return int(database.execute("PRAGMA user_version").fetchone()[0]) % CHECKPOINT_OFFSET


@contextmanager
def prepared(programs: list[Path], settings: dict[str, object]) -> Iterator[tuple[Cluster, list[Member]]]:
    """A cluster with one node for each program, which has yet to start."""
    cluster = Cluster(0, settings)
    nodes = [Member(f"n{number + 1}") for number in range(len(programs))]
    try:
        for node, program in zip(nodes, programs, strict=True):
            node.program = program
            cluster.add(node)
        for node in nodes:
            cluster.give_settings(node)
        yield cluster, nodes
    finally:
        cluster.end()


@contextmanager
def founded_by(program: Path, size: int) -> Iterator[tuple[Cluster, list[Member]]]:
    with prepared([program] * size, SETTINGS) as (cluster, nodes):
        cluster.start()
        yield cluster, nodes


def comes_true(condition: Callable[[], object], seconds: float = 30) -> bool:
    try:
        wait_until(condition, "the condition holds", seconds, 0.2)
    except TimeoutError:
        return False
    return True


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


def finish_under_load(previous: Path) -> Iterator[str]:
    with founded_by(previous, 3) as (cluster, nodes):
        shop = Shop(nodes)
        with shop.running():
            for node in nodes:
                if node is not nodes[0] and node.id not in (refusal := nodes[0].finish().stderr):
                    yield f"the finish does not name the older node: {refusal}"
                node.restart_on(TRIBE)
                cluster.wait_until_settled()
                shop.wait_for_runs(100)
            yield from (f"{node.id} has finished by itself" for node in nodes if not node.is_unfinished())

            leader = cluster[str(groups(nodes[0])[0]["leader"])]
            survivor = next(node for node in nodes if node is not leader)
            if not survivor.post("/v1/cluster/upgrade/finish", {"confirm": True}):
                yield "the finish was refused"
            leader.kill()
            shop.wait_for_runs(300)
            leader.start()
            cluster.wait_until_settled()

        yield from shop.check_runs()
        yield from check_files(nodes, FINISHED_VERSION)
        yield from check_moved(cluster, nodes)
        yield from (f"{node.id} has missed the finish" for node in nodes if node.is_unfinished())
        yield from check_refusal(nodes, previous)


def check_files(nodes: list[Member], version: int) -> Iterator[str]:
    if not comes_true(lambda: all(node.file_versions() == {version} for node in nodes)):
        yield f"the job files have the versions {[node.file_versions() for node in nodes]}, not {version}"
    yield from (f"{node.id} has set aside {file.name}" for node in nodes
                for pattern in ("data/*.diverged", "data/*.damaged") for file in node.folder.glob(pattern))


def check_moved(cluster: Cluster, nodes: list[Member]) -> Iterator[str]:
    def has_moved(node: Member) -> bool:
        if node not in cluster.running():
            raise RuntimeError(f"{node.id} has died:\n{node.output()[-2_000:]}")
        return node.has_durable_zero()

    if comes_true(lambda: all(map(has_moved, nodes)), PATIENCE_SECONDS):
        cluster.wait_until_settled()
    else:
        yield f"database 0 has not moved to disk: {nodes[0].issues()}"


def check_refusal(nodes: list[Member], previous: Path) -> Iterator[str]:
    first, _, older = nodes
    older.restart_on(previous)
    if not comes_true(lambda: any(older.id in issue and "an older release" in issue for issue in first.issues())):
        yield f"the status does not explain the older node: {first.issues()}"
    if not comes_true(lambda: "the two releases are too far apart" in older.output()):
        yield "the older node does not log why it is refused"


def unfinished_cluster_goes_back(previous: Path) -> Iterator[str]:
    """The previous release runs on the recording's data, and nobody has finished that upgrade."""
    expected = json.loads((RECORDING / "expected.json").read_text())
    # The stored roster names other ports, and a higher generation replaces it.
    settings = releases.SETTINGS | expected["settings"] | {"generation": 10}
    with prepared([previous] * 3, settings) as (cluster, nodes):
        unpack_recording(nodes, expected["recorded"] + DAY_SECONDS)
        cluster.start()
        yield from (f"with a node down: {fault}" for fault in visit_while_one_is_down(cluster, nodes, previous))
        yield from check_recorded(nodes[0], expected)
        yield from (f"with all nodes up: {fault}" for fault in visit_while_all_are_up(cluster, nodes, previous))
        yield from check_recorded(nodes[0], expected)
        yield from upgrade_and_finish(cluster, nodes)
        yield from (f"after the finish: {fault}" for fault in check_recorded(nodes[0], expected))
        yield from check_refusal(nodes, previous)


def unpack_recording(nodes: list[Member], now: int) -> None:
    """Also sets the nodes' clocks to `now`, so that nothing has expired."""
    scratch = nodes[0].folder / "recording"
    with tarfile.open(RECORDING / "data.tar.xz") as files:
        files.extractall(scratch)
    library = scratch / "wrong_clock.so"
    source = REPOSITORY / "Tests/Integration/support/wrong_clock.c"
    subprocess.run(["clang", "-shared", "-fPIC", "-o", library, source], check=True)

    offset = now - int(time.time())
    for node in nodes:
        (scratch / "data" / node.id).rename(node.folder / "data")
        node.prefix = ("env", f"LD_PRELOAD={library}", f"WRONG_BY={offset}")


def visit_while_one_is_down(cluster: Cluster, nodes: list[Member], previous: Path) -> Iterator[str]:
    """The absent node could run any release, so gate 13 stays shut."""
    visitor, _, absent = nodes
    shop = Shop([visitor])
    absent.stop()
    visitor.restart_on(TRIBE)
    jobs = [shop.insist("/v1/jobs", {"type": "t", "queue": f"visit-{queue}"}, queue)["id"] for queue in QUEUES]
    if visitor.post("/v1/jobs", REPLACING_JOB):
        yield "gate 13 has opened"

    visitor.restart_on(previous)
    absent.start()
    cluster.wait_until_settled()
    yield from check_files(nodes, OLD_VERSION)
    yield from (f"job {job} is not ready" for job in jobs if visitor.get(f"/v1/jobs/{job}")["state"] != "ready")


def visit_while_all_are_up(cluster: Cluster, nodes: list[Member], previous: Path) -> Iterator[str]:
    """One node of this release opens gate 13 for all, and can still go back."""
    visitor = nodes[0]
    shop = Shop(nodes)
    with shop.running():
        shop.wait_for_runs(100)
        visitor.restart_on(TRIBE)
        cluster.wait_until_settled()
        if not comes_true(lambda: all(node.post("/v1/jobs", REPLACING_JOB) for node in nodes)):
            yield "gate 13 stays shut"
        shop.wait_for_runs(100)

        visitor.restart_on(previous)
        cluster.wait_until_settled()
        shop.wait_for_runs(100)
    yield from shop.check_runs()
    yield from check_files(nodes, NEW_VERSION)


def check_recorded(node: Member, expected: dict[str, Any]) -> Iterator[str]:
    for path, answer in expected["answers"].items():
        if "state" in answer and path.startswith("/v1/jobs/") and node.get(path)["state"] != answer["state"]:
            yield f"{path} is no longer {answer['state']}"
    for words, reply in expected["redis"]:
        if (found := releases.redis_output(node, words)) != reply:
            yield f"{words} gives {found!r}, not {reply!r}"


def upgrade_and_finish(cluster: Cluster, nodes: list[Member]) -> Iterator[str]:
    for node in nodes:
        node.restart_on(TRIBE)
        cluster.wait_until_settled()
    if not nodes[0].is_unfinished():
        yield "the upgrade has finished by itself"
    if (finish := nodes[0].finish()).returncode:
        yield f"the finish was refused: {finish.stderr}"
    yield from check_files(nodes, FINISHED_VERSION)
    yield from check_moved(cluster, nodes)


def mixed_nodes_begin(previous: Path) -> Iterator[str]:
    """The first node drafts the manifest, and every node founds some of the partitions."""
    for programs in ([previous, TRIBE, TRIBE], [TRIBE, previous, previous]):
        founder = "the previous release" if programs[0] == previous else "this release"
        with prepared(programs, SETTINGS | {"jobPartitions": 16}) as (cluster, nodes):
            cluster.start()
            yield from (f"founded by {founder}: {fault}" for fault in try_mixed_nodes(cluster, nodes, previous))


def try_mixed_nodes(cluster: Cluster, nodes: list[Member], previous: Path) -> Iterator[str]:
    yield from check_files(nodes, NEW_VERSION)
    shop = Shop(nodes)
    with shop.running():
        shop.wait_for_runs(100)
        for node in nodes:
            node.restart_on(previous)
            cluster.wait_until_settled()
        shop.wait_for_runs(100)
    yield from shop.check_runs()
    yield from check_files(nodes, NEW_VERSION)
    yield from upgrade_and_finish(cluster, nodes)
    yield from check_refusal(nodes, previous)


def single_server_goes_back(previous: Path) -> Iterator[str]:
    with founded_by(previous, 1) as (_, (node,)):
        shop = Shop([node])
        for program in (TRIBE, TRIBE, previous):
            shop.insist("/v1/jobs", {"type": "t", "limit": {"key": "shop", "concurrency": 9}})
            node.restart_on(program)
        if len(shop.insist("/v1/queues/default/lease", {"max": 9})["jobs"]) != 3:
            yield "the previous release does not find the three jobs"


def lone_server_joins(previous: Path) -> Iterator[str]:
    """A server that has run alone on this release must not finish the upgrade of the cluster that it joins."""
    for has_job in (False, True):
        with founded_by(previous, 3) as (cluster, nodes):
            Shop(nodes).insist("/v1/jobs", {"type": "t"})
            nodes[0].restart_on(TRIBE)
            joiner = Member("n4")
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
    if joiner.has_durable_zero():
        yield "the joiner has a durable database 0, while the others have a cache"


FINISH_TRIALS = (
    finish_under_load, unfinished_cluster_goes_back, mixed_nodes_begin, single_server_goes_back, lone_server_joins)
