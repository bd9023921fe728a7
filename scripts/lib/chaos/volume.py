"""Ten million keys on three nodes, one of which is killed: what they take, and what making copies again costs."""
import random
import re
import time

from chaos import results
from chaos.results import Check
from chaos.stage import Stage, say
from cluster import ClusterMember
from http_client import Connection
from report import Target, table
from resp_client import CACHE, RESPConnection

KEYS, VALUE_BYTES = 10_000_000, 100
MEMORY = "4GiB"
BATCH = 2_000
SAMPLE = 100_000
WHOLE_SECONDS_MAX = 600
CONFIRMATION = b"+OK\r\n"


def run(is_short: bool) -> tuple[str, bool]:
    count = KEYS // 50 if is_short else KEYS
    with Stage(settings={"cache": {"memory": MEMORY}}) as stage:
        first = stage.until_home("every partition at home at the start", 30)
        began = time.monotonic()
        fill(stage.nodes, count)
        filled = time.monotonic() - began
        whole = stage.until_whole("all copies complete after the writes", WHOLE_SECONDS_MAX)
        before = figures(stage.nodes)
        say(f"{count:,} keys in {filled:.0f} s")
        victim, survivors = stage.nodes[-1], stage.nodes[:-1]
        sent = sum(bytes_sent(node) for node in survivors)
        victim.kill()
        again = stage.until_whole("a full set of copies again", WHOLE_SECONDS_MAX, time.monotonic())
        moved = sum(bytes_sent(node) for node in survivors) - sent
        after = figures(survivors)
        missing = misses(survivors, count)
    checks: list[Check] = [first, whole, again, Target(f"keys missing, of {SAMPLE:,} drawn", missing, 0, True)]
    heading = (f"{count:,} keys of 16 bytes with values of {VALUE_BYTES}, written in {filled:.0f} s; two copies of "
               f"each. After the kill the two nodes left have sent each other {moved / 2**20:,.0f} MiB.")
    rows = [[node, f"{entries:,}", f"{resident / 2**20:,.0f}", f"{resident / max(entries, 1):.0f}"]
            for node, entries, resident in before + [(f"{node}, after", *more) for node, *more in after]]
    header = ["node", "entries", "resident, MiB", "bytes an entry"]
    return results.told(checks, heading, table(header, rows))


def key(index: int) -> bytes:
    return b"key:%012d" % index


def fill(nodes: list[ClusterMember], count: int):
    """A batch to each node at a time: while one answers the next is written."""
    clients = [RESPConnection(node.entry["resp"], node.entry["host"], timeout=60, database=CACHE) for node in nodes]
    waiting = [0] * len(nodes)
    for number, start in enumerate(range(0, count, BATCH)):
        place = number % len(nodes)
        confirm(clients[place], waiting[place])
        indices = range(start, min(start + BATCH, count))
        clients[place].send(b"".join(
            b"*3\r\n$3\r\nSET\r\n$16\r\n%b\r\n$%d\r\n%0*d\r\n" % (key(index), VALUE_BYTES, VALUE_BYTES, index)
            for index in indices))
        waiting[place] = len(indices)
    for client, count in zip(clients, waiting):
        confirm(client, count)
        client.close()


def confirm(client: RESPConnection, count: int):
    answers = bytearray()
    while len(answers) < count * len(CONFIRMATION) and (data := client.socket.recv(1 << 20)):
        answers += data
    if answers != CONFIRMATION * count:
        raise RuntimeError(f"not every write was confirmed: {answers[:200]!r}")


def figures(nodes: list[ClusterMember]) -> list[tuple[str, int, int]]:
    """Of each: entries that it holds, its own and copies, and resident bytes."""
    return [(node.id, metric(node, "tribe_cache_entries"), node.resident_bytes()) for node in nodes]


def metric(node: ClusterMember, name: str, label: str = "") -> int:
    """The sum of a metric's samples that have this label."""
    with Connection(node.port, node.entry["host"]) as client:
        lines = client.request("GET", "/metrics").body.decode().splitlines()
    found = re.compile(rf"{name}(?:\{{[^}}]*{label}[^}}]*\}})? (\S+)")
    return sum(int(float(match[1])) for match in map(found.fullmatch, lines) if match)


def bytes_sent(node: ClusterMember) -> int:
    return metric(node, "tribe_link_bytes_total", 'direction="sent"')


def misses(nodes: list[ClusterMember], count: int) -> int:
    drawn = random.Random(7)
    missing = 0
    for start in range(0, SAMPLE, BATCH):
        node = nodes[start // BATCH % len(nodes)]
        indices = [drawn.randrange(count) for _ in range(BATCH)]
        with RESPConnection(node.entry["resp"], node.entry["host"], timeout=60, database=CACHE) as client:
            replies = client.pipeline(["GET", key(index)] for index in indices)
        missing += sum(reply != b"%0*d" % (VALUE_BYTES, index) for index, reply in zip(indices, replies))
    return missing
