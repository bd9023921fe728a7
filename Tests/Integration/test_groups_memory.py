"""A node with too little memory leaves a durable database to the others (durable rule: fitness)."""
import time

import pytest
from cluster import tribe
from durable_groups import ask, durable, primary
from job_clusters import running
from waiting import wait_until

pytestmark = [pytest.mark.full, pytest.mark.heavy]

# Long enough for the primary to repeat its offer.
OFFER_SECONDS = 3


def test_a_node_with_too_little_memory_declines_the_database_and_status_names_it():
    with running(**durable(jobPartitions=1, replicas=3, cache={"memory": "128MiB"})) as cluster:
        small = primary(cluster)
        sound = cluster.others(small)[0]
        ask(small, *[("SET", f"filler:{number}", "x" * 100_000) for number in range(140)])
        assert small.stop() == 0
        cluster.give_settings(small, cache={"memory": "16MiB"})
        small.start()

        def is_named() -> bool:
            text = " ".join(tribe("status", "--url", sound.url).stdout.split())
            return f"{small.id} has too little memory to take over database 8" in text

        wait_until(is_named, "status names the node", 30, 0.2)

        def stays_writable() -> bool:
            ask(sound, ("SET", f"session:{time.monotonic()}", "ada"))
            return time.monotonic() > end

        end = time.monotonic() + OFFER_SECONDS
        wait_until(stays_writable, "the offers are declined", interval=0.2)
        assert primary(cluster) is not small
