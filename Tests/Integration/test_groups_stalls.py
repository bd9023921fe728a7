"""Workers that pop from a durable list lose nothing to a stalled disk or a clean stop
(durable rules: patience, long responses)."""
import os
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import pytest
from durable_groups import (
    ask,
    durable,
    figure,
    group,
    primary,
    settle,
    with_failing_disks,
)
from receiver import send
from resp_client import OK, Error
from waiting import wait_until

# Longer than a request's deadline, and than two calls to the log.
STALL_SECONDS = int(os.environ.get("TRIBE_STALL", "12"))
STOPS = int(os.environ.get("TRIBE_STOPS", "2"))
POPS = [("BLPOP", "tasks", 1), ("LPOP", "tasks"), ("EVAL", "return redis.call('LPOP', 'tasks')", 0)]


@contextmanager
def stalled(nodes):
    files = [node.folder / name for node in nodes for name in ("hang", "ring-hang")]
    end = time.monotonic() + STALL_SECONDS
    for file in files:
        file.touch()
    try:
        yield
        wait_until(lambda: time.monotonic() > end, "the stall is over", STALL_SECONDS + 1, 0.1)
    finally:
        for file in files:
            file.unlink()


def work(node, pop, taken: list, pace: float = 0.02):
    """Pops until the list is empty. Any error is a fault."""
    with group(node, 0) as redis:
        def is_drained() -> bool:
            reply = redis.call(*pop)
            assert not isinstance(reply, Error), reply
            if not reply:
                return redis.call("LLEN", "tasks") == 0
            taken.append(int((reply[1] if isinstance(reply, list) else reply)[:6]))
            return False

        wait_until(is_drained, "the list is empty", STALL_SECONDS + 90, pace)


@pytest.mark.parametrize(("count", "spared"), [(1, None), (3, "primary"), (3, "other")])
def test_a_stalled_disk_only_delays_the_pops(count, spared, tmp_path):
    with with_failing_disks(count, tmp_path) as cluster, ThreadPoolExecutor(9) as pool:
        ask(cluster["n1"], ("RPUSH", "tasks", *range(1_000)), number=0)
        settle(cluster)
        home = primary(cluster, 0)
        healthy = {None: [], "primary": [home], "other": cluster.others(home)[:1]}[spared]
        taken = []
        workers = [pool.submit(work, node, pop, taken) for node in cluster.nodes for pop in POPS]
        wait_until(lambda: len(taken) > 30, "the workers are busy")
        with stalled([node for node in cluster.nodes if node not in healthy]):
            answer = send(home, "POST", "/db/0", ["SET", "over", "REST"])
            assert b"may have taken effect" in answer.body, "HTTP keeps its deadline"
        for worker in workers:
            worker.result()
        assert sorted(taken) == list(range(1_000))
        assert count > 1 or figure(home, "tribe_group_loads_total", 0) == 1


def test_a_clean_stop_of_the_primary_loses_no_long_message(start_cluster):
    cluster = start_cluster(3, settings=durable(replicas=3, cache={"memory": "256MiB"}))
    for _ in range(STOPS):
        settle(cluster)
        home = primary(cluster, 0)
        others = cluster.others(home)
        ask(others[0], *[("RPUSH", "tasks", f"{number:06}" + "x" * 1_100_000) for number in range(40)], number=0)
        taken = []
        with ThreadPoolExecutor(8) as pool:
            workers = [pool.submit(work, node, POPS[0], taken, 0.1) for node in others * 4]
            wait_until(lambda taken=taken: len(taken) >= 8, "the workers are busy")
            assert home.stop() == 0
        for worker in workers:
            worker.result()
        assert sorted(taken) == list(range(40))
        home.start()


def test_a_primary_whose_disk_stalls_hands_over_without_losing_a_write(tmp_path):
    with with_failing_disks(3, tmp_path) as cluster, ThreadPoolExecutor(2) as pool:
        ask(cluster["n1"], ("RPUSH", "tasks", "only"), number=0)
        settle(cluster)
        home = primary(cluster, 0)
        other = cluster.others(home)[0]
        files = [node.folder / name for node in cluster.others(home) for name in ("hang", "ring-hang")]
        with group(other, 0) as redis:
            for file in files:
                file.touch()
            popped = pool.submit(redis.call, "LPOP", "tasks")
            stopped = pool.submit(home.stop)
            end = time.monotonic() + 6
            wait_until(lambda: time.monotonic() > end, "the deadline has passed", 7, 0.1)
            assert not popped.done() and not stopped.done()
            for file in files:
                file.unlink()
            assert popped.result() == b"only" and stopped.result() == 0
            assert redis.call("SET", "after", 1) == OK
