"""Primaries evict for a full follower, even if nobody writes to the cache."""
import pytest
from full_memory import MEMORY, Front
from job_clusters import planned
from waiting import wait_until

pytestmark = pytest.mark.heavy


def test_a_follower_with_fewer_loops_gets_room_without_writes():
    with planned(3, loops=3, replicas=3, cache={"memory": "64MiB"}) as cluster:
        cluster.give_settings(cluster["n3"], loops=1)
        cluster.start()
        small = Front(cluster["n3"])
        small.fill_cache(2 * MEMORY // 8_000)
        cluster.wait_until_copied(copies=3)
        pages = small("DBSIZE")

        # Each step stays within the 3 % that a node leaves to the other primaries.
        budget = small.figure("used_memory")
        for _ in range(10):
            budget = budget * 100 // 103
            assert small("CONFIG", "SET", "maxmemory", budget) == "OK"
            wait_until(lambda: small.figure("used_memory") < small.figure("maxmemory") * 1.015, "it has room", 20)
        for node in cluster.others(cluster["n3"]):
            assert Front(node).figure("evicted_keys") > pages // 30
