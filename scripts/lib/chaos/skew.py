"""Reads with a Zipf distribution over three times what fits, then a kill: copies have kept what is read often."""
import bisect
import itertools
import random
import time

from chaos import results
from chaos.results import Check
from chaos.stage import REPLICAS, Stage, say
from cluster import ClusterMember
from report import Target
from resp_client import CACHE, RESPConnection

MEMORY_MIB = 24
VALUE_BYTES = 1_000
# Bytes of an entry with what it takes beside its value, about.
ENTRY_BYTES = 1_100
EXPONENT = 1.1
BATCH = 250
WARM_PASSES = 2
WINDOW_SECONDS = 10
POINTS_MAX = 2


def run(is_short: bool) -> tuple[str, bool]:
    # What three nodes hold of different entries, three times.
    count = 3 * MEMORY_MIB * 2**20 * 3 // REPLICAS // ENTRY_BYTES
    reads = Reads(count)
    with Stage(settings={"cache": {"memory": f"{MEMORY_MIB}MiB"}}) as stage:
        first = stage.until_home("every partition at home at the start", 30)
        survivors = stage.nodes[:-1]
        for _ in range(WARM_PASSES * count // BATCH // (4 if is_short else 1)):
            reads.step(stage.nodes)
        before = reads.rate(survivors, WINDOW_SECONDS)
        stage.nodes[-1].kill()
        killed = time.monotonic()
        takeover = reads.rate(survivors, WINDOW_SECONDS)
        after = reads.rate(survivors, WINDOW_SECONDS)
        say(f"hit rate {before:.3f}, in the {WINDOW_SECONDS} s after the kill {takeover:.3f}, then {after:.3f}")
        whole = stage.until_whole("a full set of copies again", 60, killed)
    checks: list[Check] = [
        first, Target(f"points of hit rate lost in the {WINDOW_SECONDS} s after the kill", 100 * (before - takeover),
                      POINTS_MAX, True), whole]
    heading = (
        f"{count:,} keys with values of {VALUE_BYTES} bytes, three times what three nodes of {MEMORY_MIB} MiB hold of "
        f"different ones; drawn by Zipf's law with exponent {EXPONENT}, stored after each miss. Hit rate {before:.3f} "
        f"before, {takeover:.3f} in the {WINDOW_SECONDS} s after the kill, {after:.3f} in the next.")
    return results.told(checks, heading)


class Reads:
    """A client that reads and stores what it misses, with connections that last as long as their node."""

    def __init__(self, count: int):
        self.sums = list(itertools.accumulate(rank ** -EXPONENT for rank in range(1, count + 1)))
        self.random = random.Random(11)
        self.clients: dict[str, RESPConnection] = {}
        self.turn = 0

    def draw(self) -> bytes:
        return b"key:%012d" % bisect.bisect_left(self.sums, self.random.random() * self.sums[-1])

    def step(self, nodes: list[ClusterMember]) -> int:
        """Hits of a batch at the next node."""
        self.turn += 1
        node = nodes[self.turn % len(nodes)]
        if node.id not in self.clients:
            self.clients[node.id] = RESPConnection(node.entry["resp"], node.entry["host"], timeout=60, database=CACHE)
        client = self.clients[node.id]
        keys = [self.draw() for _ in range(BATCH)]
        replies = client.pipeline(["GET", key] for key in keys)
        missed = {key for key, reply in zip(keys, replies) if reply is None}
        if missed:
            client.pipeline(["SET", key, key.ljust(VALUE_BYTES, b".")] for key in missed)
        return sum(isinstance(reply, bytes) for reply in replies)

    def rate(self, nodes: list[ClusterMember], seconds: float) -> float:
        end, hits, steps = time.monotonic() + seconds, 0, 0
        while time.monotonic() < end:
            hits += self.step(nodes)
            steps += 1
        return hits / (steps * BATCH)
