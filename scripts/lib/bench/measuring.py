"""What several benchmarks share: their cores and databases, a checked command, and a server's exact CPU time."""
import argparse
import time
from collections.abc import Callable, Mapping
from pathlib import Path

from report import Target
from resp_client import CACHE, Error, RESPConnection, Word
from servers import Redis, Tribe

Part = tuple[str, list[Target]]
Contestant = Tribe | Redis

SERVER_CORE, CLIENT_CORE = "0", "1"
DURABLE = 0
# Another durable database. Its partition also names the primary of database 0.
GROUP = 8
VALUE = "x" * 20
# Linux adds a thread's time to its total when the thread goes to sleep.
ACCOUNTING_SECONDS = 0.01
# A server that takes less than this in ACCOUNTING_SECONDS is idle.
IDLE_NANOSECONDS = 1_000_000
IDLE_CHECKS_MAX = 100


class BenchmarkError(Exception):
    """A client program failed, or a command was answered with an error."""


def measure_parts(parts: Mapping[str, Callable[[argparse.Namespace], Part]], arguments: argparse.Namespace) -> Part:
    results = [part(arguments) for name, part in parts.items() if arguments.only in (None, name)]
    return "\n\n".join(text for text, _ in results), [target for _, targets in results for target in targets]


def call(server: Contestant, *words: Word, database: int = CACHE) -> object:
    with RESPConnection(server.resp_port) as connection:
        replies = connection.pipeline([["SELECT", database], words])
    if any(isinstance(reply, Error) for reply in replies):
        raise BenchmarkError(f"{server.name}, {words[0]!r}: {replies}")
    return replies[1]


def wait_until_idle(pid: int) -> None:
    """A snapshot that an earlier row began can outlast all rounds of a cheap row, which would be charged for it."""
    for _ in range(IDLE_CHECKS_MAX):
        before = cpu_nanoseconds(pid)
        time.sleep(ACCOUNTING_SECONDS)
        if cpu_nanoseconds(pid) - before < IDLE_NANOSECONDS:
            return


def cpu_nanoseconds(pid: int) -> int:
    """`Server.cpu_seconds` counts in ticks, which are longer than a short pipeline."""
    return sum(int(file.read_text().split()[0]) for file in Path(f"/proc/{pid}/task").glob("*/schedstat"))
