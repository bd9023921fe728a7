"""Redis clients for the trials of `scripts/soak upgrade`. Each knows what its keys must hold."""
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from itertools import count
from threading import Event

from chaos.list_ledger import Outcome, outcome_of
from resp_client import BrokenReply, Error, RESPConnection, Word
from upgrade_finish import PATIENCE_SECONDS, Member
from waiting import wait_until

PAUSE_SECONDS = 0.02
# Each writer at a serving node has so many writes acknowledged between two steps.
PROGRESS = 100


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
                    self.act(redis, number)
            except (OSError, BrokenReply):
                continue

    def act(self, redis: RESPConnection, number: int) -> None:
        self.increment(redis)
        self.write(redis, number, b"%d" % number)
        if number % 4 == 3:
            self.write(redis, number // 2, None)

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
        outcome = self.judge(reply)
        if outcome is Outcome.WRONG:
            self.faults.append(f"{self.node.id} answers {words[0]!s} with {reply}")
        self.acknowledged_count += outcome is Outcome.DONE
        return outcome, reply

    def judge(self, reply: object) -> Outcome:
        return Outcome.REFUSED if isinstance(reply, Error) and reply.code == "LOADING" else outcome_of(reply)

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


class StrictWriter(Writer):
    """Keeps one connection. Its loss is a fault, and so is any error but LOADING before the first write."""

    def run(self, end: Event) -> None:
        try:
            with RESPConnection(self.node.resp_port, database=self.database) as redis:
                for number in count():
                    if end.wait(PAUSE_SECONDS):
                        return
                    self.act(redis, number)
        except (OSError, BrokenReply) as error:
            raise RuntimeError(f"a client of database {self.database} has lost {self.node.id}") from error

    def judge(self, reply: object) -> Outcome:
        if not isinstance(reply, Error):
            return Outcome.DONE
        return Outcome.REFUSED if reply.code == "LOADING" and not self.acknowledged_count else Outcome.WRONG


@contextmanager
def writing(writers: Sequence[Writer]) -> Iterator[None]:
    end = Event()
    with ThreadPoolExecutor(len(writers)) as threads:
        runs = [threads.submit(writer.run, end) for writer in writers]
        try:
            yield
        finally:
            end.set()
            for run in runs:
                run.result()


def wait_for_writes(writers: Sequence[Writer]) -> None:
    goals = {writer: writer.acknowledged_count + PROGRESS for writer in writers}
    wait_until(lambda: all(writer.acknowledged_count >= goal for writer, goal in goals.items()),
               f"each writer has {PROGRESS} more writes acknowledged", PATIENCE_SECONDS)


def check_writers(writers: Sequence[Writer]) -> Iterator[str]:
    return (f"database {writer.database}: {fault}" for writer in writers for fault in writer.check())
