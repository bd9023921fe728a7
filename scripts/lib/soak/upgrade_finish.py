"""The trials around `tribe upgrade finish`. Each takes the previous release, and yields faults."""
import json
import sqlite3
import subprocess
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager, suppress
from itertools import count
from pathlib import Path
from threading import Event
from typing import Any

from cluster import Cluster, ClusterMember, tribe
from http_client import BrokenAnswer, Connection
from job_groups import groups
from servers import TRIBE
from waiting import wait_until

SETTINGS = {"jobPartitions": 4, "loops": 2}
QUEUES = [f"q{number}" for number in range(8)]
OLD_TABLES = 9
NEW_TABLES = 10
# A redo checkpoint adds this to the version in a file's header.
CHECKPOINT_OFFSET = 100
PATIENCE_SECONDS = 120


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

    def table_versions(self) -> set[int]:
        versions = set()
        for file in self.folder.glob("data/jobs-*.sqlite"):
            # The node holds a lock, and its latest pages may be in the write-ahead log.
            for suffix in ("", "-wal"):
                with suppress(FileNotFoundError):
                    (self.folder / f"copy{suffix}").write_bytes(Path(f"{file}{suffix}").read_bytes())
            with closing(sqlite3.connect(self.folder / "copy")) as database:
                versions.add(database.execute("PRAGMA user_version").fetchone()[0] % CHECKPOINT_OFFSET)
        return versions


@contextmanager
def founded_by(program: Path, size: int) -> Iterator[tuple[Cluster, list[Member]]]:
    cluster = Cluster(0, SETTINGS)
    nodes = [Member(f"n{number + 1}") for number in range(size)]
    try:
        for node in nodes:
            node.program = program
            cluster.add(node)
        for node in nodes:
            cluster.give_settings(node)
        cluster.start()
        yield cluster, nodes
    finally:
        cluster.end()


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
    with founded_by(previous, 3) as (cluster, nodes), ThreadPoolExecutor() as threads:
        shop = Shop(nodes)
        clients = [threads.submit(task) for task in (shop.produce, shop.work, shop.work)]
        try:
            for node in nodes:
                if "n3" not in (refusal := nodes[0].finish().stderr) and node is not nodes[0]:
                    yield f"the finish does not name the older node: {refusal}"
                node.restart_on(TRIBE)
                cluster.wait_until_settled()
                shop.wait_for_runs(100)
            if nodes[0].table_versions() != {OLD_TABLES}:
                yield "the tables were raised before the finish"

            leader = cluster[str(groups(nodes[0])[0]["leader"])]
            survivor = next(node for node in nodes if node is not leader)
            if not survivor.post("/v1/cluster/upgrade/finish", {"confirm": True}):
                yield "the finish was refused"
            leader.kill()
            shop.wait_for_runs(300)
            leader.start()
            cluster.wait_until_settled()
            shop.stops_enqueuing.set()
            clients[0].result()
            with suppress(TimeoutError):
                wait_until(lambda: shop.enqueued <= shop.runs.keys(), "all jobs run", PATIENCE_SECONDS)
        finally:
            shop.stops_enqueuing.set()
            shop.stops_working.set()
        for client in clients:
            client.result()

        yield from (f"job {job} ran {shop.runs[job]} times" for job in shop.enqueued if shop.runs[job] != 1)
        for node in nodes:
            if node.table_versions() != {NEW_TABLES} or list(node.folder.glob("data/*.diverged")):
                yield f"{node.id} has the tables {node.table_versions()}, or has set a copy aside"
        yield from check_refusal(nodes, previous)


def check_refusal(nodes: list[Member], previous: Path) -> Iterator[str]:
    nodes[2].restart_on(previous)
    try:
        wait_until(lambda: "cannot go back" in str(nodes[0].issues()), "the status names the older node", 30, 0.2)
    except TimeoutError:
        yield f"the status does not explain the older node: {nodes[0].issues()}"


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
    with suppress(TimeoutError):
        wait_until(lambda: not are_all_linked(), "a node is refused", 8, 0.2)
        yield "the joiner has locked a node out"
    if any(node.table_versions() != {OLD_TABLES} for node in nodes):
        yield "the joiner has raised the cluster's tables"
    if not nodes[0].get("/v1/cluster/status").get("notes"):
        yield "the status takes the upgrade for finished"


FINISH_TRIALS = (finish_under_load, single_server_goes_back, lone_server_joins)
