"""Job queues and other libraries, unmodified and with their real workers.

Each program in libraries/ defines jobs for a worker. Run by itself, it enqueues them and prints their results as JSON.
"""
import subprocess

import pytest
import upstash_redis
from cluster import Cluster
from durable_groups import ask, crash_and_restart
from queue_libraries import LIBRARIES, PROGRAMS, Library, Worker, produce
from resp_client import OK, RESPConnection
from upstash_ratelimit import FixedWindow, Ratelimit, SlidingWindow, TokenBucket
from waiting import wait_until

pytestmark = pytest.mark.full


class DefaultCluster(Cluster):
    """Its settings name the nodes, and have nothing else that the test does not give."""

    def members(self, nodes=None) -> dict:
        members = {name: value for name, value in super().members(nodes).items() if name not in ("loops", "cache")}
        return members | self.settings


def running(cluster: Cluster):
    try:
        yield cluster.start()
        for node in cluster.nodes:
            assert node.process.poll() is None, node.output()[-5_000:]
            assert "Tribe lacks" not in str(node.get("/v1/cluster/status").get("warnings"))
            assert not [line for line in node.log() if line["level"] in ("error", "critical")], node.id
    finally:
        cluster.end()


@pytest.fixture(scope="module")
def one_node():
    yield from running(DefaultCluster(1))


@pytest.fixture(scope="module")
def three_nodes():
    yield from running(DefaultCluster(3, {"loops": 2}))


def check(library: Library, cluster: Cluster, path: str):
    """The worker and the program that enqueues use different nodes, if there are several."""
    first, last = cluster.nodes[0].resp_port, cluster.nodes[-1].resp_port
    with RESPConnection(first) as connection:
        assert connection.call("FLUSHALL") == OK
    worker = Worker(library, f"redis://127.0.0.1:{last}{path}").start()
    try:
        output = produce(worker, f"redis://127.0.0.1:{first}{path}")
        # Workers log the errors of their housekeeping and carry on.
        for error in ("ResponseError", "CommandError", "CROSSSLOT"):
            assert error not in worker.output(), output
    finally:
        worker.kill()
        worker.discard()


@pytest.mark.parametrize("name", LIBRARIES)
def test_a_library_works_on_one_node_with_default_settings(one_node, name):
    check(LIBRARIES[name], one_node, "")


@pytest.mark.parametrize("name", LIBRARIES)
def test_a_library_works_on_three_nodes_with_the_plain_url(three_nodes, name):
    check(LIBRARIES[name], three_nodes, "")


@pytest.mark.parametrize("name", ["celery", "bullmq"])
def test_a_library_works_on_three_nodes_in_database_8(three_nodes, name):
    check(LIBRARIES[name], three_nodes, "/8")


@pytest.mark.parametrize("name, done", [
    ("sidekiq", ("LRANGE", "results", 0, -1)), ("bullmq", ("ZRANGE", "bull:sums:completed", 0, -1))])
def test_a_library_runs_every_job_after_a_crash_of_all_nodes(three_nodes, name, done):
    library, node, count = LIBRARIES[name], three_nodes["n1"], 300
    ask(node, ("FLUSHDB",), number=0)
    worker = Worker(library, f"redis://127.0.0.1:{node.resp_port}")
    subprocess.run([worker.interpreter, PROGRAMS / library.program, "enqueue", str(count)], env=worker.environment(),
                   timeout=90, check=True)
    crash_and_restart(three_nodes)
    worker.start()
    try:
        wait_until(lambda: len(set(ask(node, done, number=0)[0])) == count, "every job has run", 90, 0.2)
        assert len(ask(node, done, number=0)[0]) == count
    finally:
        worker.kill()
        worker.discard()


def test_a_library_that_uses_its_keys_one_by_one_works_on_three_nodes_in_a_cache(three_nodes):
    check(LIBRARIES["huey"], three_nodes, "/16")


@pytest.mark.parametrize("limiter", [FixedWindow(3, 1_000, "d"), SlidingWindow(3, 1_000, "d"),
                                     TokenBucket(3, 1, 1_000, "d")], ids=lambda limiter: type(limiter).__name__)
@pytest.mark.parametrize("nodes", ["one_node", "three_nodes"])
def test_every_limiter_of_upstash_ratelimit_limits(request, nodes, limiter, key):
    clients = [upstash_redis.Redis(url=node.url, token="any", rest_retries=0)
               for node in request.getfixturevalue(nodes).nodes]
    limits = [Ratelimit(client, limiter, prefix=key) for client in clients]
    # With several users, the keys of one of them are sure to fall on different loops and nodes.
    for user in map(str, range(8)):
        answers = [limits[turn % len(limits)].limit(user) for turn in range(4)]
        assert [(answer.allowed, answer.remaining) for answer in answers] == [
            (True, 2), (True, 1), (True, 0), (False, 0)]
        assert limits[0].get_remaining(user) == 0
    assert limits[-1].get_remaining("another") == 3
    for client in clients:
        client.close()
