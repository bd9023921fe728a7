"""A replaced node gets a durable database as a snapshot without entries and free pages (job rule: snapshots)."""
import os
import shutil

from durable_groups import ask, durable, group, settle
from job_groups import groups
from resp_client import OK
from waiting import wait_until

KEYS = 400
VALUE_BYTES = 100_000


def incoming(node) -> list:
    return list((node.folder / "data").rglob("*.incoming*"))


def test_a_refill_survives_the_death_of_its_sender(start_cluster):
    cluster = start_cluster(3, settings=durable(jobPartitions=1, cache={"memory": "512MiB"}))
    settle(cluster)
    replaced = cluster["n3"]
    replaced.stop()
    values = {f"key:{number}": os.urandom(VALUE_BYTES) for number in range(KEYS)}
    ask(cluster["n1"])
    with group(cluster["n1"]) as redis:
        assert {redis.call("SET", key, value) for key, value in values.items()} == {OK}

    shutil.rmtree(replaced.folder / "data")
    sender = cluster[groups(cluster["n1"])[0]["leader"]]
    replaced.start()
    wait_until(lambda: incoming(replaced), "the snapshot arrives", 60, 0.001)
    sender.kill()
    sender.start()
    settle(cluster)

    # Without the sender, the refilled copy is half of the majority.
    sender.kill()
    assert ask(replaced, ("SET", "after", 1), ("MGET", *values)) == [OK, list(values.values())]
    assert not incoming(replaced) and "damaged" not in replaced.output()
