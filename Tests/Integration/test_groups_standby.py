"""The other owners of a durable database follow its log, and take over without loading it (durable rule: standbys)."""
import os
import random

import pytest
from durable_groups import ask, durable, figure, primary, settle
from redis_contents import contents
from waiting import wait_until

ROUNDS = int(os.environ.get("TRIBE_STANDBY_ROUNDS", "2"))


def changes(rng: random.Random):
    """About 6 MB, which begins a compaction."""
    for _ in range(1_500):
        number, word = rng.randrange(12), rng.randbytes(rng.choice([4, 40, 400]))
        yield from rng.choice([
            [("SET", f"text:{number}", word * 200)], [("INCR", f"count:{number}")],
            [("RPUSH", f"list:{number}", word, word)], [("LPOP", f"list:{number}")],
            [("HSET", f"hash:{number}", word[:1], word)], [("HDEL", f"hash:{number}", word[:1])],
            [("SADD", f"set:{number}", word)], [("SPOP", f"set:{number}")],
            [("ZADD", f"zset:{number}", rng.random(), word[:1])], [("ZPOPMIN", f"zset:{number}")],
            [("XADD", f"stream:{number}", "MAXLEN", 50, "*", "field", word)],
            [("COPY", f"list:{number}", f"list:{rng.randrange(12, 15)}", "REPLACE")],
            [("SET", f"brief:{number}", word, "PX", rng.randrange(1, 3_000))],
            # A standby that expired keys by itself would lose this one, and skip the edit.
            [("RPUSH", f"saved:{number}", word * 9), ("PEXPIRE", f"saved:{number}", 200),
             ("PERSIST", f"saved:{number}")]])


def dump(node) -> dict:
    ask(node)
    return contents(node, 8, pattern="[^b]*")


@pytest.mark.full
def test_a_standby_has_what_the_killed_primary_had(start_cluster):
    cluster, rng = start_cluster(3, settings=durable(replicas=3, cache={"memory": "128MiB"})), random.Random(1)
    settle(cluster)
    for _ in range(ROUNDS):
        victim = primary(cluster)
        others = cluster.others(victim)
        ask(victim, *changes(rng))
        wait_until(lambda others=others: all(figure(node, "tribe_group_standbys") for node in others), "standbys", 60)
        ask(victim, *changes(rng))
        before = dump(victim)
        victim.kill()
        assert dump(others[0]) == before and len(before) > 80
        victim.start()
        settle(cluster)
        assert dump(victim) == before


@pytest.mark.full
def test_a_restarted_node_takes_its_database_back_only_with_a_standby(start_cluster):
    cluster = start_cluster(3, settings=durable(cache={"memory": "256MiB"}))
    settle(cluster)
    home = primary(cluster)
    ask(home, *(("MSET", *(word for number in range(start, start + 1_000) for word in (number, "x" * 100)))
                for start in range(0, 100_000, 1_000)))
    settle(cluster)
    home.kill()
    other = cluster.others(home)[0]
    assert ask(other, ["DBSIZE"]) == [100_000]
    home.start()
    seen = set()

    def is_back() -> bool:
        seen.update(issue for issue in other.get("/v1/cluster/status")["issues"] if "database 8" in issue)
        return figure(home, "tribe_group_keys") == 100_000

    wait_until(is_back, "the database is back", 120)
    settle(cluster)
    assert f"{home.id} is still loading its standby of database 8" in seen
    assert sum(figure(node, "tribe_group_standbys") for node in cluster.nodes) == 1, "with two copies"
    assert sum(node["figures"]["keys"] for node in other.get("/v1/cluster/status")["nodes"]) == 100_000
