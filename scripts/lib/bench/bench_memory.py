"""Memory of a million entries of 16 + 64 bytes beside memcached and Redis, and of structures with as many elements."""
import argparse
import random
import sys
import time
from deployed import Deployed
from typing import Callable, Sequence

import loader
import report
from http_client import Connection
from measuring import VALUE, Contestant, Part, call
from report import Target
from resp_client import Word
from servers import Memcached, Redis, Server
from waiting import wait_until

GROWTH_MAX = 150_000_000
SAMPLE_COUNT = 1_000
SETTLE_SECONDS = 10
# The command that fills a structure, and the words of one element.
ELEMENTS: dict[str, tuple[str, Callable[[int], Sequence[Word]]]] = {
    "hash": ("HSET", lambda index: (f"{index:012}", VALUE)),
    "set": ("SADD", lambda index: (f"{index:020}",)),
    "sorted set": ("ZADD", lambda index: (index * 7_919 % 1_000_003, f"{index:020}")),
    "list": ("RPUSH", lambda index: (f"{index:020}",))}
FILL_BATCH = 1_000


def add_arguments(parser: argparse.ArgumentParser):
    parser.add_argument("--entries", type=int, default=1_000_000, help="how many (1000000)")


def measure(arguments: argparse.Namespace) -> tuple[str, list[Target]]:
    contestants: list[tuple[Server, Callable[[int], bytes]]] = [
        (Deployed("0", memory="1GiB"), loader.http_put), (Memcached("0"), loader.memcached_set),
        (Redis("0"), loader.redis_set)]
    rows = []
    growths = {}
    for server, write in contestants:
        with server:
            growth, seconds = fill(server, arguments.entries, write)
            if isinstance(server, Deployed):
                check_sample(server, arguments.entries)
        growths[server.name] = growth
        payload = loader.KEY_LENGTH + loader.VALUE_LENGTH
        rows.append([server.name, f"{growth / 1e6:.1f}", f"{growth / arguments.entries - payload:.1f}",
                     f"{seconds:.1f}"])
    result = report.table(["", "RSS growth, MB", "bytes per entry beyond key and value", "seconds to fill"], rows)
    limit = GROWTH_MAX * arguments.entries / 1_000_000
    target = Target(f"RSS growth with {arguments.entries:,} entries", growths["tribe"] / 1e6, limit / 1e6, True, " MB")
    structures, targets = measure_structures(arguments.entries)
    return f"{result}\n\n{structures}", [target, *targets]


def measure_structures(count: int) -> Part:
    sizes = {kind: (element_bytes(Deployed("0", memory="1GiB"), kind, count), element_bytes(Redis("0"), kind, count))
             for kind in ELEMENTS}
    table = report.table([f"resident bytes per element, of {count:,}", "tribe", "redis"],
                         [[kind, f"{ours:.0f}", f"{theirs:.0f}"] for kind, (ours, theirs) in sizes.items()])
    return table, [Target(f"memory of a {kind}, tribe / redis", ours / theirs, 0.6, True)
                   for kind, (ours, theirs) in sizes.items() if kind != "list"]


def element_bytes(server: Contestant, kind: str, count: int) -> float:
    command, element = ELEMENTS[kind]
    with server:
        call(server, command, "first", *element(0))
        before = settled_memory(server)
        for start in range(0, count, FILL_BATCH):
            indexes = range(start, min(start + FILL_BATCH, count))
            call(server, command, "large", *(word for index in indexes for word in element(index)))
        return max(1, settled_memory(server) - before) / count


def fill(server: Server, count: int, write: Callable[[int], bytes]) -> tuple[int, float]:
    """Bytes by which `server` grew, and the seconds that filling took."""
    # A first write, so that what a server sets up once is not counted against its entries.
    loader.fill(server.port, range(1), write)
    before = server.resident_bytes()
    started = time.monotonic()
    print(f"{server.name}: filling", file=sys.stderr)
    loader.fill(server.port, range(1, count), write)
    seconds = time.monotonic() - started
    return settled_memory(server) - before, seconds


def settled_memory(server: Server) -> int:
    """Resident bytes once they no longer change: tables may still be growing into place."""
    previous = 0

    def is_settled() -> bool:
        nonlocal previous
        last, previous = previous, server.resident_bytes()
        return last == previous

    try:
        wait_until(is_settled, "memory settles", SETTLE_SECONDS, interval=1)
    except TimeoutError:
        pass
    return previous


def check_sample(server: Server, count: int):
    """Nothing was evicted or mixed up: random keys have their values."""
    with Connection(server.port) as connection:
        for index in random.Random(1).sample(range(count), min(SAMPLE_COUNT, count)):
            answer = connection.request("GET", "/v1/cache/" + loader.key(index).decode())
            if answer.status != 200 or answer.body != loader.value(index):
                raise loader.LoaderError(f"key {index}: {answer.status} {answer.body!r}")
