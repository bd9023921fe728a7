"""Allocations per request, held to committed numbers. Lower a limit when a change saves some.

One client at a time makes the count independent of timing: each request then pays for whole turns and frames.
"""
import pytest
from counted_cluster import KEYS_COUNT, CountedCluster

# The quick build does not optimise the fronts.
pytestmark = pytest.mark.full

# By nodes, request, and requests sent at once. For all nodes together. An enqueue has more slack, because the disk
# threads batch their work by timing.
LIMITS = {
    1: {("GET", 1): 1.5, ("GET", 32): 0.5, ("SET", 1): 1.5, ("SET", 32): 0.5, ("HTTP GET", 1): 1.5,
        ("HTTP PUT", 1): 4.5, ("enqueue", 1): 115},
    3: {("GET", 1): 10, ("GET", 32): 3, ("SET", 1): 52, ("SET", 32): 19, ("HTTP GET", 1): 10.5,
        ("HTTP PUT", 1): 64, ("enqueue", 1): 410},
}


def count(nodes, name, depth):
    rounds = 200 if name == "enqueue" else KEYS_COUNT // depth
    with nodes.load(name, clients=1, depth=depth) as run:
        run(rounds)
        before = nodes.allocations
        requests = run(rounds)
        return round((nodes.allocations - before) / requests, 1)


@pytest.mark.parametrize("size", LIMITS)
def test_requests_allocate_no_more_than_is_committed(size):
    with CountedCluster(size) as nodes:
        found = {kind: count(nodes, *kind) for kind in LIMITS[size]}
        # A timer that fires during a count adds to it, and nothing can take away from it.
        found |= {kind: count(nodes, *kind) for kind, limit in LIMITS[size].items() if found[kind] > limit}
    assert {kind: found[kind] for kind, limit in LIMITS[size].items() if found[kind] > limit} == {}
    # The probe counts at all.
    assert found["enqueue", 1] > 10
