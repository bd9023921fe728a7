"""Stores a little of everything, and keeps the data directories, a backup and the answers in Tests/Releases/VERSION."""
import argparse
import json
import lzma
import shutil
import sqlite3
import sys
import tarfile
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Any

import report
from cluster import Cluster, ClusterMember, tribe
from receiver import send
from releases import (
    CRASHED_SETTINGS,
    CRASHED_WRITES,
    LARGE_ABBREVIATION,
    LARGE_PAYLOAD,
    RELEASES,
    SETTINGS,
    redis_output,
)
from resp_client import CACHE
from waiting import wait_until

LAST_CACHE = 22
YEAR_2100 = 4_102_444_800
FAR = "3000d"
# Nodes compact a durable database, and move writes from a redo file into SQLite, without telling their clients.
COMPACTION_SECONDS = 12
COMMIT_SECONDS = 3
# So many of the crashed node's jobs and elements come after that pause.
LATE_WRITES = 50
BUSY_WRITES = 170
BUSY_LATE_WRITES = 20
TRACE = {"traceparent": "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01", "baggage": "shop=7"}

STRUCTURE_READS = [
    "JSON.GET tour", "TYPE tour", "BITCOUNT bits", "GETRANGE bits 100 105", "STRLEN bits", "EXPIRETIME bits",
    "HGETALL hash", "EXPIRETIME hash", "SORT set ALPHA", "ZRANGE ranks 0 -1 WITHSCORES", "PFCOUNT seen",
    "GEOHASH places Brussels", "LLEN long", "LRANGE long 1995 2005", "LINDEX long -1", "XRANGE events - +",
    "XPENDING events mailers", "HEXPIRETIME codes FIELDS 3 a b c"]


class Recorder:
    """Fills a cluster through one node, and notes what to read once all is written."""

    def __init__(self, node: ClusterMember) -> None:
        self.node = node
        # Paths, each with the members of its answer that stay the same. No members means all.
        self.paths: dict[str, tuple[str, ...]] = {}
        self.commands: list[list[str]] = []

    def record(self) -> dict[str, object]:
        """Returns the contents of expected.json."""
        order = self.store_jobs()
        dead = f"/v1/jobs/{self.store_dead_job()}"
        self.store_dropped_jobs()
        self.store_queues()
        self.store_steps()
        replaced = self.store_replaced_job()
        turns = self.store_turns()
        sequence = self.store_sequence()
        self.store_blocked_sequence()
        gated = self.store_gated_schedule()
        self.store_joined_ticks()
        self.store_edits()
        parent = self.store_family()
        self.store_rules()
        self.store_entries()
        for database in (0, 1, 7, 8, CACHE, LAST_CACHE):
            self.store_structures(database)
        self.store_compacted_database()
        events = self.store_events()

        return {
            "recorded": int(time.time()),
            "answers": {path: self.read(path, members) for path, members in self.paths.items()},
            "dead": {dead: self.read(dead)},
            "redis": [[words, redis_output(self.node, words)] for words in self.commands],
            "order": order, "events": events, "parent": parent, "replaced": replaced, "turns": turns,
            "sequence": sequence, "gated": gated}

    def store_jobs(self) -> list[str]:
        """Returns the jobs of the queue `ready`, in the order in which they are leased."""
        ready = {priority: self.enqueue("ready", priority=priority, tags=["shop", f"p{priority}"])
                 for priority in (1, 9, 5)}
        self.enqueue("later", delay=FAR)
        self.enqueue("unique", unique={"key": "user:1", "until": "finished"})
        self.enqueue("large", payload=LARGE_PAYLOAD)
        self.enqueue("done")
        self.settle("done", "complete", result={"sent": True})
        self.enqueue("retrying")
        self.settle("retrying", "fail", error={"class": "Timeout", "message": "no answer"}, retryIn=FAR)
        self.ask("POST", f"/v1/jobs/{self.enqueue('cancelled')}/cancel")
        traced = self.ask("POST", "/v1/jobs", {"type": "mail", "queue": "traced", "tags": ["shop"]},
                          **{"Tribe-Trace": json.dumps(TRACE)})
        self.paths[f"/v1/jobs/{traced['id']}"] = ()

        # These two change their state within a day.
        leased = self.enqueue("leased")
        self.lease("leased")
        debounced = [self.enqueue("debounced", payload=n, debounce={"key": "tour:1", "for": "1h"}) for n in range(2)]
        for job in (leased, debounced[-1]):
            self.paths[f"/v1/jobs/{job}"] = ("id", "payload")

        # Enqueues that arrive together share an entry of the log.
        with ThreadPoolExecutor(16) as pool:
            list(pool.map(lambda number: self.enqueue("together", payload=number), range(48)))
        return [ready[9], ready[5], ready[1]]

    def store_dead_job(self) -> str:
        job = self.enqueue("dead")
        self.settle("dead", "fail", error={"message": "no such user"}, retry=False)
        del self.paths[f"/v1/jobs/{job}"]
        return job

    def store_dropped_jobs(self) -> None:
        """One job expires, and one is replaced. Each stores that reason."""
        self.enqueue("expired", expiresIn="1h", timeout="90s")
        self.settle("expired", "fail", retryIn=FAR)

        self.enqueue("outdated", replace="tour:1")
        self.settle("outdated", "fail", retry=False)
        self.enqueue("outdated", replace="tour:1", delay=FAR)
        self.ask("POST", "/v1/queues/outdated/redrive", {})

    def store_queues(self) -> None:
        self.enqueue("paused")
        self.ask("POST", "/v1/queues/paused/pause")
        self.ask("PUT", "/v1/queues/done", {"retention": {"age": FAR, "count": 77}})
        many = [f"many{number}" for number in range(20)]
        for queue in many:
            jobs = [{"type": "t", "queue": queue, "payload": number} for number in range(25)]
            self.ask("POST", "/v1/jobs/batch", {"jobs": jobs})
        for queue in ("paused", "done", *many):
            self.paths[f"/v1/queues/{queue}"] = ("paused", "counts", "totals", "retention")

        limits = {"concurrency": 3, "rate": {"count": 2, "per": "1s"}, "ordered": True, "breaker": "email"}
        self.ask("PUT", "/v1/queues/limited", limits)
        self.enqueue("limited", limit={"key": "shop-7", "concurrency": 2}, onDead={"type": "tell"})
        self.paths["/v1/queues/limited"] = tuple(limits)

        path = "/v1/queues/later/schedules/leap"
        schedule = {"cron": "0 3 29 2 *", "timeZone": "Europe/Brussels", "job": {"type": "report", "payload": [1]}}
        self.ask("PUT", path, schedule)
        self.ask("POST", f"{path}/pause")
        self.paths[path] = (*schedule, "paused")

        self.ask("POST", "/v1/queues/mistyped/pause?create")
        self.ask("DELETE", "/v1/queues/mistyped")

    def store_steps(self) -> None:
        path = f"/v1/jobs/{self.enqueue('steps')}"
        lease = {"token": self.lease("steps")["token"]}
        self.ask("POST", f"{path}/step", lease | {"name": "charge", "result": {"id": "ch_1", "name": "Zoë"}})
        self.ask("POST", f"{path}/notify", {"name": "early", "result": [1]})
        self.ask("POST", f"{path}/wait", lease | {"name": "past", "runAt": "2020-01-01T00:00:00Z"})
        self.ask("POST", f"{path}/wait", lease | {"name": "review", "delay": FAR, "on": ["accepted", "declined"]})
        self.paths[f"{path}/steps"] = ()

    def store_replaced_job(self) -> str:
        self.enqueue("replaced", payload="first", delay=FAR, replace="booking:7")
        return self.enqueue("replaced", payload="second", delay=FAR, replace="booking:7", expiresIn="10m")

    def store_turns(self) -> list[str]:
        """Returns the jobs of the queue `turns`, in the order in which their keys take turns."""
        busy = [self.enqueue("turns", limit={"key": "busy", "concurrency": 1}) for _ in range(3)]
        quiet = self.enqueue("turns", limit={"key": "quiet", "concurrency": 1})
        return [busy[0], quiet, *busy[1:]]

    def store_sequence(self) -> list[str]:
        """Returns the jobs of one sequence in their order, which their priorities would reverse."""
        return [self.enqueue("sequence", sequence="order:7", priority=priority) for priority in (1, 5, 9)]

    def store_blocked_sequence(self) -> None:
        dead, _ = (self.enqueue("blocked", sequence="order:8") for _ in range(2))
        self.settle("blocked", "fail", error={"message": "no such order"}, retry=False)
        self.paths[f"/v1/jobs/{dead}"] = ("state", "sequence")

    def store_gated_schedule(self) -> list[str]:
        """Returns the jobs of a schedule that runs them one at a time, although their limit allows more."""
        path = "/v1/queues/gated/schedules/gated"
        job = {"type": "report", "limit": {"key": "shop-7", "concurrency": 5}}
        self.ask("PUT", path, {"cron": "0 3 29 2 *", "job": job, "overlap": False, "paused": True})
        self.paths[path] = ("job", "overlap", "storedAt")
        jobs = [self.ask("POST", f"{path}/run", {})["id"] for _ in range(3)]
        self.paths |= {f"/v1/jobs/{job_id}": () for job_id in jobs}
        return jobs

    def store_joined_ticks(self) -> None:
        """A schedule's job sleeps, and the later ticks share one job behind it."""
        path = "/v1/queues/ticks/schedules/ticks"
        self.ask("PUT", path, {"cron": "@every 1s", "job": {"type": "tick"}})
        job = self.lease("ticks", wait="5s")
        self.ask("POST", f"/v1/jobs/{job['id']}/wait", {"token": job["token"], "name": "rest", "delay": FAR})
        wait_until(lambda: self.ask("GET", path).get("joinedTicks"), "a tick has joined another", 20, 0.1)
        self.ask("POST", f"{path}/pause")
        self.paths[path] = ("joinedTicks", "paused")
        self.paths["/v1/queues/ticks"] = ("counts",)

    def store_edits(self) -> None:
        """A job gets another payload, one of its steps another result, and one step is forgotten."""
        path = f"/v1/jobs/{self.enqueue('edited')}"
        lease = {"token": self.lease("edited")["token"]}
        for name in ("price", "charge"):
            self.ask("POST", f"{path}/step", lease | {"name": name, "result": 52})
        self.ask("POST", f"{path}/wait", lease | {"name": "rest", "delay": FAR})
        for edit in ({"payload": {"to": "Ada"}}, {"step": "price", "result": 520}, {"step": "charge"}):
            self.ask("POST", f"{path}/edit", edit)
        self.paths[f"{path}/steps"] = ()

    def store_fence(self, key: str) -> str:
        """Returns a cancellation by tag, whose repeats spare newer jobs for a day."""
        path = f"/v1/jobs/cancel?queue=fenced&tag=shop&once={key}"
        self.ask("POST", path, {})
        return path

    def store_running_jobs(self) -> dict[str, str]:
        """Makes entries whose effect depends on the version of the rules. Returns the tokens of the open leases."""
        self.store_turns()
        self.settle("turns", "complete")
        running = [self.lease("turns", lease="1h")]

        debounce = {"key": "tour:1", "for": "1ms"}
        self.enqueue("debounced", debounce=debounce)
        first = self.lease("debounced", wait="1s")
        self.enqueue("debounced", debounce=debounce | {"for": "1h"})
        self.ask("POST", f"/v1/jobs/{first['id']}/fail",
                 {"token": first["token"], "error": {"message": "no answer"}, "retryIn": "1ms"})
        # Version 9 leases the first job again, and version 10 cancels it.
        running += self.ask("POST", "/v1/queues/debounced/lease", {"lease": "1h", "wait": "100ms"})["jobs"]

        self.ask("PUT", "/v1/queues/ordered", {"ordered": True})
        path = f"/v1/jobs/{self.enqueue('ordered')}"
        self.enqueue("ordered")
        lease = {"token": self.lease("ordered")["token"]}
        self.ask("POST", f"{path}/step", lease | {"name": "charge"})
        self.ask("POST", f"{path}/release", lease)
        running.append(self.lease("ordered", lease="1h"))
        return {job["id"]: job["token"] for job in running}

    def store_family(self) -> str:
        """Returns a parent that waits for one last child."""
        parent = self.enqueue("family")
        lease = {"token": self.lease("family")["token"]}
        children = [{"type": "child", "payload": number} for number in range(2)]
        self.ask("POST", f"/v1/jobs/{parent}/children", lease | {"name": "all", "jobs": children})
        self.ask("POST", f"/v1/jobs/{parent}/wait", lease | {"name": "join", "delay": FAR, "children": True})
        self.settle("family", "complete")
        return parent

    def store_rules(self) -> None:
        self.ask("PUT", "/v1/breakers/stripe", {"minimumCalls": 55, "fallback": {"queued": True}})
        self.ask("POST", "/v1/breakers/legacy/open?create", {"reason": "retired"})
        self.ask("PUT", "/api/admin/alerts/rules/checkout-slow", {
            "summary": "Slow", "severity": "critical", "for": "2m", "series": "tribe_app_response_seconds",
            "threshold": 3})
        self.paths["/v1/breakers/stripe"] = ("settings",)
        self.paths["/v1/breakers/legacy"] = ("state", "override")
        self.paths["/v1/audit"] = ("items",)

    def store_entries(self) -> None:
        self.ask("PUT", "/v1/cache/user:1?tags=vip", {"name": "Ada"}, **{"Content-Type": "application/json"})
        self.paths["/v1/cache/user:1"] = ()
        for database in (*range(8), 9, *range(CACHE, LAST_CACHE + 1)):
            self.write(database, ["SET", "where", f"database {database}", "EXAT", YEAR_2100])
            self.note_reads(database, "GET where", "EXPIRETIME where")
        for database in (1, CACHE):
            self.note_reads(database, "DBSIZE")

    def store_structures(self, database: int) -> None:
        self.write(
            database, ["HSET", "hash", "name", "Zoë", "n", 1], ["EXPIREAT", "hash", YEAR_2100],
            ["HSET", "codes", "a", 1, "b", 2, "c", 3], ["HEXPIREAT", "codes", YEAR_2100, "FIELDS", 2, "a", "c"],
            ["SADD", "set", "a", "b", 7], ["ZADD", "ranks", 1.5, "a", "-inf", "b"], ["PFADD", "seen", *range(300)],
            ["GEOADD", "places", 4.35, 50.85, "Brussels"],
            ["JSON.SET", "tour", "$", '{"name":"Zoë","seats":[1,2.5],"open":true}'],
            ["JSON.ARRAPPEND", "tour", "$.seats", 7])
        for part in range(8):
            self.write(database, ["RPUSH", "long", *(f"element {part} {n} " + "." * 30 for n in range(500))])
        for number in (1, 2, 3):
            self.write(database, ["XADD", "events", f"{number}-1", "n", number])
        self.write(database, ["XGROUP", "CREATE", "events", "mailers", 0],
                   ["XREADGROUP", "GROUP", "mailers", "one", "COUNT", 2, "STREAMS", "events", ">"])
        # A durable database logs small changes of a large string as edits.
        self.write(database, ["SETBIT", "bits", 2_000_000, 1], ["SETRANGE", "bits", 100, "edited"],
                   ["APPEND", "bits", "end"], ["EXPIREAT", "bits", YEAR_2100])
        self.note_reads(database, *STRUCTURE_READS)

    def store_compacted_database(self) -> None:
        """Database 10 is compacted, and then has changes to keys from before that."""
        self.write(10, ["RPUSH", "queue", *["x" * 100] * 50], ["SET", "gone", 1], ["HSET", "session", "name", "Zoë"])
        for number in range(12):
            self.write(10, ["SET", "large", str(number % 10) * 500_000])
        time.sleep(COMPACTION_SECONDS)
        self.write(10, ["LPOP", "queue"], ["RPUSH", "queue", "last"], ["DEL", "gone"], ["HSET", "session", "cart", 3])
        self.note_reads(10, "LLEN queue", "LINDEX queue -1", "EXISTS gone", "HGETALL session", "STRLEN large",
                        "GETRANGE large 0 3", "DBSIZE")

    def store_events(self) -> list[str]:
        path = "/v1/channels/news/events"
        return [self.ask("POST", path, {"n": number, "name": "Zoë"}, **{"Idempotency-Key": f"event-{number}"})["id"]
                for number in range(3)]

    def enqueue(self, queue: str, **members: object) -> str:
        job = {"type": "mail", "queue": queue, "payload": {"to": "Zoë 🐾", "n": 1.5}} | members
        job_id: str = self.ask("POST", "/v1/jobs", job)["id"]
        self.paths[f"/v1/jobs/{job_id}"] = ()
        return job_id

    def lease(self, queue: str, **members: object) -> Any:
        return self.ask("POST", f"/v1/queues/{queue}/lease", {"max": 1} | members)["jobs"][0]

    def settle(self, queue: str, outcome: str, **members: object) -> None:
        job = self.lease(queue)
        self.ask("POST", f"/v1/jobs/{job['id']}/{outcome}", {"token": job["token"]} | members)

    def write(self, database: int, *commands: list[object]) -> None:
        for command in commands:
            self.ask("POST", f"/db/{database}", command)

    def note_reads(self, database: int, *commands: str) -> None:
        self.commands += [["-n", str(database), *command.split()] for command in commands]

    def read(self, path: str, members: tuple[str, ...] = ()) -> object:
        answer = self.ask("GET", path)
        return {member: answer[member] for member in members} if members else answer

    def ask(self, method: str, path: str, body: object = None, **headers: str) -> Any:
        answer = send(self.node, method, path, body, **headers)
        assert answer.status < 300, (path, answer)
        return answer.json() if answer.body else None


@contextmanager
def started(count: int, settings: dict[str, object]) -> Iterator[Cluster]:
    cluster = Cluster(count, settings)
    try:
        yield cluster.start()
    finally:
        cluster.end()


def pack_data(cluster: Cluster, file: Path) -> None:
    with tarfile.open(file, "w:xz") as archive:
        for node in cluster.nodes:
            archive.add(node.folder / "data", f"data/{node.id}")


def record_cluster(folder: Path) -> None:
    with started(3, SETTINGS) as cluster:
        first, second, third = cluster.nodes
        expected = json.dumps(Recorder(second).record())
        (folder / "expected.json").write_text(expected.replace(LARGE_PAYLOAD, LARGE_ABBREVIATION))

        backup = first.folder / "backup"
        tribe("backup", str(backup), "--cache", "--url", first.url).check_returncode()
        (folder / "backup.xz").write_bytes(lzma.compress(backup.read_bytes()))

        # The latest changes of a killed node are still in its write-ahead logs.
        third.kill()
        processes = [node.process for node in (first, second) if node.process]
        for process in processes:
            process.terminate()
        assert [process.wait(90) for process in processes] == [0, 0]
        pack_data(cluster, folder / "data.tar.xz")


def record_crash(folder: Path) -> None:
    """A lone node is killed while it is busy, so that its last writes are only in a redo file."""
    with started(1, CRASHED_SETTINGS) as cluster:
        (node,) = cluster.nodes
        recorder = Recorder(node)
        for number in range(CRASHED_WRITES):
            if number == CRASHED_WRITES - LATE_WRITES:
                time.sleep(COMMIT_SECONDS)
            recorder.enqueue("default", payload=number)
            recorder.write(8, ["RPUSH", "list", number])
        node.kill()
        assert list(node.folder.glob("data/*-redo")), "the node made no redo file"
        pack_data(cluster, folder / "crashed.tar.xz")


def record_busy(folder: Path) -> None:
    """A lone node is killed with leases that are only in its redo file, so that they must be replayed."""
    with started(1, CRASHED_SETTINGS) as cluster:
        (node,) = cluster.nodes
        recorder = Recorder(node)
        fences = [recorder.store_fence("in-the-tables")]
        for number in range(BUSY_WRITES):
            if number == BUSY_WRITES - BUSY_LATE_WRITES:
                time.sleep(COMMIT_SECONDS)
            recorder.enqueue("default", payload=number)

        recorder.paths.clear()
        tokens = recorder.store_running_jobs()
        fences.append(recorder.store_fence("in-the-redo-file"))
        edited = recorder.enqueue("fenced", tags=["shop"])
        recorder.ask("POST", f"/v1/jobs/{edited}/edit", {"payload": "edited"})
        answers = {path: recorder.read(path, ("state", "attempt", "payload")) for path in recorder.paths}
        node.kill()

        assert stored_queues(node) == {"default"}, "the leases have reached SQLite already; try again"
        pack_data(cluster, folder / "busy.tar.xz")
        (folder / "busy.json").write_text(
            json.dumps({"recorded": int(time.time()), "answers": answers, "tokens": tokens, "fences": fences}))


def stored_queues(node: ClusterMember) -> set[str]:
    """Reads a copy, because SQLite changes a file whose write-ahead log it recovers."""
    with tempfile.TemporaryDirectory() as scratch:
        (file,) = Path(shutil.copytree(node.folder / "data", f"{scratch}/data")).glob("jobs*.sqlite")
        with closing(sqlite3.connect(file)) as database:
            return {name for (name,) in database.execute("SELECT name FROM queues")}


def main() -> None:
    parser = argparse.ArgumentParser(prog="scripts/record", description=__doc__)
    parser.add_argument("--busy", action="store_true", help="only add busy.tar.xz and busy.json to the existing folder")
    only_busy = parser.parse_args().busy
    folder = RELEASES / report.version()
    if (folder / "busy.json" if only_busy else folder).exists():
        sys.exit(f"scripts/record: {folder} has this recording, and a recording never changes")

    with tempfile.TemporaryDirectory() as scratch:
        if not only_busy:
            record_cluster(Path(scratch))
            record_crash(Path(scratch))
        record_busy(Path(scratch))
        shutil.copytree(scratch, folder, dirs_exist_ok=only_busy)
    folder.chmod(0o755)
    print(f"recorded {folder}")


if __name__ == "__main__":
    main()
