"""An operator upgrades a node before the previous upgrade was finished, and then does what its status says."""
import json
import uuid
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from itertools import count
from pathlib import Path
from threading import Event

from chaos.list_ledger import Outcome, outcome_of
from resp_client import BrokenReply, Error, RESPConnection, Word
from servers import TRIBE
from upgrade_finish import (
    PATIENCE_SECONDS,
    SETTINGS,
    Member,
    Shop,
    check_files,
    prepared,
)
from waiting import wait_until

DATABASES = (0, 8)
PAUSE_SECONDS = 0.02
# Each writer at a serving node has so many writes acknowledged between two steps, and so many jobs run.
PROGRESS = 100
ADVICE = "run `tribe upgrade finish`, and upgrade again"


class Writer:
    """Counts, sets keys and deletes some, in one database at one node. It never repeats a command."""

    def __init__(self, node: Member, database: int) -> None:
        self.node = node
        self.database = database
        self.counter = f"counter:{node.id}"
        self.value = 0
        # Increments since the last answered one that may have taken effect.
        self.unknown_count = 0
        # The keys whose last write was acknowledged. A deleted one has None.
        self.keys: dict[str, bytes | None] = {}
        self.acknowledged_count = 0
        self.faults: list[str] = []

    def run(self, end: Event) -> None:
        for number in count():
            if end.wait(PAUSE_SECONDS):
                return
            try:
                with RESPConnection(self.node.resp_port, database=self.database) as redis:
                    self.increment(redis)
                    self.write(redis, number, b"%d" % number)
                    if number % 4 == 3:
                        self.write(redis, number // 2, None)
            except (OSError, BrokenReply):
                continue

    def increment(self, redis: RESPConnection) -> None:
        self.unknown_count += 1
        outcome, reply = self.call(redis, "INCR", self.counter)
        if isinstance(reply, int):
            if not self.value < reply <= self.value + self.unknown_count:
                self.faults.append(f"{self.counter} went from {self.value} to {reply}")
            self.value, self.unknown_count = reply, 0
        elif outcome is Outcome.REFUSED:
            self.unknown_count -= 1

    def write(self, redis: RESPConnection, number: int, value: bytes | None) -> None:
        key = f"key:{self.node.id}:{number}"
        # A SET without an answer could still overtake the DEL.
        if value is None and self.keys.pop(key, None) is None:
            return
        outcome, _ = self.call(redis, "DEL", key) if value is None else self.call(redis, "SET", key, value)
        if outcome is Outcome.DONE:
            self.keys[key] = value

    def call(self, redis: RESPConnection, *words: Word) -> tuple[Outcome, object]:
        reply = redis.call(*words)
        outcome = Outcome.REFUSED if isinstance(reply, Error) and reply.code == "LOADING" else outcome_of(reply)
        if outcome is Outcome.WRONG:
            self.faults.append(f"{self.node.id} answers {words[0]!s} with {reply}")
        self.acknowledged_count += outcome is Outcome.DONE
        return outcome, reply

    def check(self) -> Iterator[str]:
        """Call it after `run`. It increments once more, which must continue the count."""
        before = self.value
        with RESPConnection(self.node.resp_port, database=self.database) as redis:
            self.increment(redis)
            found = redis.call("MGET", *self.keys)
        yield from dict.fromkeys(self.faults)
        if self.value == before:
            yield f"{self.counter} has stopped at {before}"
        if isinstance(found, Error):
            yield f"{self.node.id} answers MGET with {found}"
            return
        for (key, value), reply in zip(self.keys.items(), found, strict=True):
            if reply != value:
                yield f"{key} is {reply!r}, not {value!r}"


@contextmanager
def writing(nodes: list[Member]) -> Iterator[list[Writer]]:
    writers, end = [Writer(node, database) for node in nodes for database in DATABASES], Event()
    with ThreadPoolExecutor(len(writers)) as threads:
        runs = [threads.submit(writer.run, end) for writer in writers]
        try:
            yield writers
        finally:
            end.set()
    for run in runs:
        run.result()


def wait_for_progress(writers: list[Writer], shop: Shop) -> None:
    goals = {writer: writer.acknowledged_count + PROGRESS for writer in writers}
    shop.wait_for_runs(PROGRESS)
    wait_until(lambda: all(writer.acknowledged_count >= goal for writer, goal in goals.items()),
               f"each writer has {PROGRESS} more writes acknowledged", PATIENCE_SECONDS)


def leave_used_directory(node: Member) -> None:
    """The previous release takes this for the directory of an earlier one, and waits for `tribe upgrade finish`."""
    folder = node.folder / "data"
    folder.mkdir(mode=0o700)
    record = {"format": 1, "id": node.id, "uid": str(uuid.uuid4()), "boot": 1, "joined": 1, "fixed": {}}
    (folder / "node.json").write_text(json.dumps(record))


def old_data_is_sent_back(previous: Path, logs: Path) -> Iterator[str]:
    with prepared([previous] * 3, SETTINGS, logs) as (cluster, nodes):
        for node in nodes:
            leave_used_directory(node)
        cluster.start()
        visitor = nodes[0]
        if not visitor.is_unfinished():
            raise RuntimeError("the previous release has no upgrade to finish")

        shop = Shop(nodes)
        with shop.running(), writing(nodes) as writers:
            wait_for_progress(writers, shop)
            visitor.restart_on(TRIBE)
            yield from check_visit(visitor, writers, shop)

            visitor.restart_on(previous)
            visitor.wait_until_whole()
            wait_for_progress(writers, shop)
            if (finish := visitor.finish()).returncode or visitor.is_unfinished():
                raise RuntimeError(f"the previous release does not finish: {finish.stdout}{finish.stderr}")
            visitor.wait_until_whole()

            for node in nodes:
                node.restart_on(TRIBE)
                node.wait_until_whole()
                wait_for_progress(writers, shop)

        yield from shop.check_runs()
        yield from check_files(nodes)
        for writer in writers:
            yield from (f"database {writer.database}: {fault}" for fault in writer.check())


def check_visit(visitor: Member, writers: list[Writer], shop: Shop) -> Iterator[str]:
    """The node with old data stops the operator and serves nothing, while the others go on."""
    own = [writer for writer in writers if writer.node is visitor]
    before = [writer.acknowledged_count for writer in own]
    status = visitor.run("status", "--wait", "all", "--timeout", "5s")
    if status.returncode == 0 or ADVICE not in " ".join((status.stdout + status.stderr).split()):
        yield f"the status does not say to finish first, and exits with {status.returncode}: {status.stdout}"

    wait_for_progress([writer for writer in writers if writer not in own], shop)
    if [writer.acknowledged_count for writer in own] != before:
        yield f"{visitor.id} has acknowledged writes to its old data"
