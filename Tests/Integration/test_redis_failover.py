"""Real workers that found their node through Sentinel go on when that node is killed, cut off or frozen."""
import re
import subprocess
import time
from contextlib import contextmanager

import pytest
from job_clusters import planned, set_roster, wait_until_all_is_well
from network import Network
from queue_libraries import LIBRARIES, PROGRAMS, Worker, produce
from sentinels import DURABLE, connect, find_master
from waiting import wait_until

pytestmark = pytest.mark.full

FAULT_SECONDS = 10


@contextmanager
def working(name: str, cluster, monkeypatch):
    addresses = [f"{node.entry['host']}:{node.entry['resp']}" for node in cluster.nodes]
    monkeypatch.setenv("SENTINELS", " ".join(addresses))
    monkeypatch.setenv("SENTINEL_MASTER", cluster.members()["cluster"])
    worker = Worker(LIBRARIES[name], "").start()
    try:
        yield worker
    finally:
        worker.kill()
        worker.discard()


def call(node, *words):
    with connect(node) as redis:
        return redis.call(*words)


def has_waiting_worker(node) -> bool:
    return re.search(rb"cmd=(brpop|bzpopmin)", call(node, "CLIENT", "LIST")) is not None


def run_a_job(worker: Worker, node):
    before = call(node, "LLEN", "results")
    subprocess.run([worker.interpreter, PROGRAMS / worker.library.program, "enqueue", "1"], env=worker.environment(),
                   timeout=90, check=True)
    wait_until(lambda: call(node, "LLEN", "results") > before, "the worker has run the job", 60, 0.2)
    assert worker.process.poll() is None, worker.output()[-4_000:]


def wait_out(began: float):
    wait_until(lambda: time.monotonic() > began + FAULT_SECONDS, "the fault has lasted", 2 * FAULT_SECONDS, 0.1)


@pytest.mark.parametrize("name", ["celery", "sidekiq", "bullmq"])
def test_a_worker_goes_on_when_the_master_is_killed(start_cluster, monkeypatch, name):
    cluster = start_cluster(3, settings=DURABLE)
    cluster.wait_until_copied()
    master = find_master(cluster.nodes)
    with working(name, cluster, monkeypatch) as worker:
        wait_until(lambda: has_waiting_worker(master), "the worker waits at the master", 60)
        master.kill()
        wait_until(lambda: any(map(has_waiting_worker, cluster.running())), "the worker has moved", 90)
        produce(worker, "")


@pytest.mark.parametrize("name", ["celery", "sidekiq"])
def test_a_worker_goes_on_when_the_master_is_cut_off_and_then_frozen(monkeypatch, name):
    with Network(3) as network, planned(insecure=True, **DURABLE) as cluster:
        hosts = {node: number for number, node in enumerate(cluster.nodes, 1)}
        for node, number in hosts.items():
            node.entry["host"], node.prefix = network.address(number), network.inside(number)
        set_roster(cluster, cluster.nodes)
        wait_until_all_is_well(cluster.start()["n1"])
        with working(name, cluster, monkeypatch) as worker:
            master = find_master(cluster.nodes)
            others = cluster.others(master)
            wait_until(lambda: has_waiting_worker(master), "the worker waits at the master", 60)
            began = time.monotonic()
            for other in others:
                network.cut(hosts[master], hosts[other])
            wait_until(lambda: any(map(has_waiting_worker, others)), "the worker has moved", 60, 0.2)
            print(f"{name} waits at another node {time.monotonic() - began:.1f} s after the cut")
            run_a_job(worker, others[0])
            wait_out(began)
            for other in others:
                network.heal(hosts[master], hosts[other])
            wait_until_all_is_well(others[0])

            frozen = wait_until(lambda: next(filter(has_waiting_worker, cluster.nodes), None), "the worker waits", 60)
            frozen.pause()
            wait_out(time.monotonic())
            frozen.resume()
            wait_until_all_is_well(frozen)
            run_a_job(worker, frozen)
