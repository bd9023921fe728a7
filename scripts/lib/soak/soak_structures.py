"""A list and a hash of ten million elements are read in ranges, copied, replicated, saved and deleted: no failover."""
import argparse
import sys
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import placement
import report
from cluster import NAME, Cluster, ClusterMember
from resp_client import CACHE, OK, PONG, RESPConnection
from waiting import wait_until

# The hash tag keeps the structures and their copies in one partition.
LIST = "{large}:list"
HASH = "{large}:hash"
PARTITION = placement.xxh3(b"large", placement.xxh3(NAME.encode())) % placement.PARTITIONS
PAGE = 5_000
STEP_SECONDS = 600
# Per element of both structures and their copies, which may take two thirds of the memory.
MEMORY_BYTES = 360
PROBE_SECONDS = 0.005


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--elements", type=int, default=10_000_000, help="of each structure (10000000)")


def element(index: int) -> bytes:
    return b"%012d" % index


def expect(found: object, wanted: object, what: str) -> None:
    if found != wanted:
        raise RuntimeError(f"{what}: {str(found)[:200]} instead of {str(wanted)[:200]}")


def connect(node: ClusterMember) -> RESPConnection:
    return RESPConnection(node.resp_port, timeout=STEP_SECONDS, database=CACHE)


class Trial:
    """Commands go to the node that holds no copy, so that they cross the cluster."""

    def __init__(self, cluster: Cluster, count: int) -> None:
        self.cluster, self.count = cluster, count
        partition = self.partition(cluster.nodes[0])
        self.primary = cluster[str(partition["primary"])]
        self.follower, self.third = sorted(
            cluster.others(self.primary), key=lambda node: node.id not in self.holders(self.primary))
        self.follower.start_seconds = STEP_SECONDS
        self.client = connect(self.third)

    def partition(self, node: ClusterMember) -> dict[str, object]:
        found: dict[str, object] = next(
            each for each in node.get("/v1/cluster/partitions")["partitions"] if each["id"] == PARTITION)
        return found

    def holders(self, node: ClusterMember) -> list[str]:
        complete = self.partition(node)["complete"]
        assert isinstance(complete, list)
        return complete

    def pages(self) -> list[range]:
        return [range(start, min(start + PAGE, self.count)) for start in range(0, self.count, PAGE)]

    def fill(self) -> None:
        for page in self.pages():
            elements = [element(index) for index in page]
            expect(self.client.call("RPUSH", LIST, *elements), page.stop, "RPUSH")
            expect(self.client.call("HSET", HASH, *[word for word in elements for _ in range(2)]), len(page), "HSET")

    def read(self) -> None:
        for page in self.pages():
            expect(self.client.call("LRANGE", LIST, page.start, page.stop - 1), list(map(element, page)), "LRANGE")
        cursor, found = None, 0
        while cursor != b"0":
            cursor, words = self.client.call("HSCAN", HASH, cursor or 0, "COUNT", PAGE)
            expect(words[::2], words[1::2], "HSCAN")
            found += len(words) // 2
        expect(found, self.count, "fields that HSCAN returned")

    def copy(self) -> None:
        for key in (LIST, HASH):
            expect(self.client.call("COPY", key, f"{key}:copy"), 1, "COPY")
        expect(self.client.call("LPOP", f"{LIST}:copy"), element(0), "LPOP")
        expect(self.client.call("HDEL", f"{HASH}:copy", element(0)), 1, "HDEL")

    def replicate(self) -> None:
        """The third node stands in for the follower, which returns empty. Both pull all four structures."""
        self.follower.kill()
        wait_until(lambda: self.third.id in self.holders(self.primary), "a stand-in has a copy", STEP_SECONDS, 0.5)
        self.restart_follower()

    def restart_follower(self) -> None:
        self.follower.start()
        self.cluster.wait_until_well()
        wait_until(lambda: self.follower.id in self.holders(self.primary), "the follower has a copy", STEP_SECONDS, 0.5)
        self.cluster.wait_until_copied(STEP_SECONDS)
        with connect(self.follower) as local:
            lengths = local.pipeline([["READONLY"], ["LLEN", LIST], ["HLEN", HASH], ["LLEN", f"{LIST}:copy"],
                                      ["HLEN", f"{HASH}:copy"]])
        expect(lengths, [OK, self.count, self.count, self.count - 1, self.count - 1], "the follower's copies")

    def save(self) -> None:
        """The follower saves its copies at a clean stop, and loads them at its next start."""
        assert self.follower.process is not None
        self.follower.process.terminate()
        expect(self.follower.process.wait(STEP_SECONDS), 0, "the follower's exit code")
        saved = next(line for line in self.follower.log() if line["message"] == "cache written to disk")
        expect(int(saved["bytes"]) > self.count * len(element(0)), True, "the snapshot has the structures")
        self.restart_follower()
        expect(self.follower.has_logged("cache read from disk"), True, "the follower has loaded its snapshot")

    def delete(self) -> None:
        expect(self.client.call("DEL", LIST, HASH, f"{LIST}:copy", f"{HASH}:copy"), 4, "DEL")
        self.cluster.wait_until_copied(STEP_SECONDS)

    def suspicions(self, is_follower_excused: bool) -> int:
        return sum(line["message"] in ("member is suspect", "member is unreachable")
                   and not (is_follower_excused and self.follower.id in (node.id, line["member"]))
                   for node in self.cluster.nodes for line in node.log())

    def play(self, step: Callable[[], None]) -> tuple[float, float, int]:
        """The step's seconds, the longest PING at the primary, and how often a running node was suspected."""
        print(step.__name__, file=sys.stderr)
        is_follower_excused = step in (self.replicate, self.save)
        began, before, ended = time.monotonic(), self.suspicions(is_follower_excused), threading.Event()
        with ThreadPoolExecutor(1) as threads:
            longest = threads.submit(self.probe, ended)
            try:
                step()
            finally:
                ended.set()
        return time.monotonic() - began, longest.result(), self.suspicions(is_follower_excused) - before

    def probe(self, ended: threading.Event) -> float:
        longest = 0.0
        with connect(self.primary) as connection:
            while not ended.wait(PROBE_SECONDS):
                began = time.monotonic()
                expect(connection.call("PING"), PONG, "PING")
                longest = max(longest, time.monotonic() - began)
        return longest


def prove(arguments: argparse.Namespace) -> tuple[str, bool]:
    cluster = Cluster(3, {"cache": {"memory": max(64 << 20, arguments.elements * MEMORY_BYTES)}})
    try:
        cluster.start().wait_until_copied()
        trial = Trial(cluster, arguments.elements)
        reign = trial.partition(trial.primary)["reign"]
        steps = {"filled": trial.fill, "read in ranges": trial.read, "copied": trial.copy,
                 "replicated to a restarted node": trial.replicate, "saved and loaded": trial.save,
                 "deleted": trial.delete}
        figures = {name: trial.play(step) for name, step in steps.items()}
        has_kept_primary = all(trial.partition(node)["reign"] == reign for node in cluster.nodes)
    finally:
        cluster.end()
    rows = [[name, f"{seconds:.1f}", f"{ping * 1e3:.0f}", str(suspicions)]
            for name, (seconds, ping, suspicions) in figures.items()]
    table = report.table(["", "seconds", "longest PING at the primary, ms", "running nodes suspected"], rows)
    heading = (f"A list and a hash of {arguments.elements:,} elements on three nodes. Their primary "
               f"{'stayed the same' if has_kept_primary else 'CHANGED'}.")
    return f"{heading}\n\n{table}", has_kept_primary and not any(figure[2] for figure in figures.values())
