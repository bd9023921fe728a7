"""The workers of queue libraries, with their default settings, outlive a restart of all three nodes."""
import itertools
import os
import time

import pytest
from durable_groups import ask, durable, settle
from queue_libraries import LIBRARIES, Worker, produce
from waiting import wait_until

pytestmark = pytest.mark.full

# The order in which the nodes stop, and that in which they start. The workers use n1.
ORDERS = [("123", "123"), ("321", "132")]
if os.environ.get("TRIBE_ALL_ORDERS"):
    ORDERS = list(itertools.product(["123", "213", "321"], ["123", "213", "321"]))


@pytest.mark.parametrize(("stops", "starts"), ORDERS)
def test_workers_outlive_a_restart_of_all_nodes(start_cluster, stops, starts):
    cluster = start_cluster(3, settings=durable(replicas=3))
    urls = {name: f"redis://127.0.0.1:{cluster['n1'].entry['resp']}/{number}"
            for number, name in enumerate(["celery", "rq", "sidekiq"])}
    workers = {name: Worker(LIBRARIES[name], url) for name, url in urls.items()}
    try:
        for worker in workers.values():
            worker.start()
        wait_until(lambda: all(has_keys(cluster["n1"], number) for number in range(3)), "the workers are ready", 90, 1)
        for number in stops:
            assert cluster[f"n{number}"].stop() == 0
        for number, pause in zip(starts, [12, 0, 0]):
            cluster[f"n{number}"].start()
            end = time.monotonic() + pause
            wait_until(lambda end=end: time.monotonic() > end, "the next server has booted", pause + 1, 0.1)
        settle(cluster)
        for name, worker in workers.items():
            assert worker.process.poll() is None, worker.output()[-4_000:]
            produce(worker, urls[name])
    finally:
        for worker in workers.values():
            if worker.process:
                worker.kill()
            worker.discard()


def has_keys(node, number: int) -> bool:
    return ask(node, ("DBSIZE",), number=number)[0] > 0
