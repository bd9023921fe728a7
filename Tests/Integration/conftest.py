"""Nodes to test: release binaries on free ports, driven from outside and looked at again when they have ended."""
import os
import sys
import uuid
from pathlib import Path

import pytest

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "scripts/lib"))
sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "scripts/lib/harness"))

import tokens  # noqa: E402
from application import Application  # noqa: E402
from cluster import Cluster  # noqa: E402
from cluster_node import ClusterNode  # noqa: E402
from http_client import Connection  # noqa: E402
from servers import Tribe, raise_descriptor_limit  # noqa: E402
from waiting import wait_until  # noqa: E402

raise_descriptor_limit()
# Opening the default of 16 job files on every node would take more processor time than most tests do.
Tribe.file_defaults = {"jobPartitions": 4}
Tribe.checks_invariants = True

THREE_NODES = "3-nodes"
# For tests in database 0: so many nodes, and loops in each.
DURABLE = {"durable-alone": (1, 3), f"durable-{THREE_NODES}": (3, 2)}
# These start first, longest first, so that no worker is left with one when the others have finished.
# `scripts/test --integration` prints the current ten.
LONGEST_FILES = [f"test_{name}.py" for name in (
    "shop_day", "package", "typescript_cache", "jobs_splits", "jobs_redo", "alerts", "page", "bytes_across_protocols",
    "page_jobs", "redis_failover", "page_incident", "typescript_services", "typescript_real_world", "typescript_logic",
    "production_page", "shop", "sweep")]


def pytest_runtest_logreport(report):
    """Names a failure at once, because the whole suite takes an hour. Workers leave that to their controller."""
    if report.failed and "PYTEST_XDIST_WORKER" not in os.environ:
        print(f"\nfailed: {report.nodeid}", flush=True)


def pytest_configure(config):
    config.addinivalue_line("markers", "full: is slow, or needs the packages of `scripts/install full`")
    config.addinivalue_line("markers", "timed: asserts work within a time, so scripts/test runs it alone, at the end")
    config.addinivalue_line("markers", "clustered: these tests run against three nodes too (of a file: pytestmark)")
    config.addinivalue_line("markers", "alone: but not this one, for the reason it gives")
    config.addinivalue_line("markers", "grouped: these tests run with durable groups too")
    config.addinivalue_line("markers", "libraries: this file drives real clients, so its three nodes have two loops")
    config.addinivalue_line("markers", "memory: weighs the node, which means nothing of an instrumented one")
    config.addinivalue_line("markers", "heavy: gives nodes more work than instrumented ones do within their deadlines")
    config.addinivalue_line("markers", "release: looks into the program as it is shipped, which no instrumented one is")


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(items):
    """Three nodes and durable groups are for the tests that say so."""
    items[:] = [item for item in items if asks_for_its_nodes(item)]
    ranks = {name: rank for rank, name in enumerate(LONGEST_FILES)}
    items.sort(key=lambda item: ranks.get(item.path.name, len(ranks)))


def is_clustered(item) -> bool:
    return item.get_closest_marker("clustered") is not None and item.get_closest_marker("alone") is None


def asks_for_its_nodes(item) -> bool:
    nodes = item.callspec.params.get("node") if hasattr(item, "callspec") else None
    if nodes in DURABLE:
        return item.get_closest_marker("grouped") is not None and item.get_closest_marker("alone") is None
    return nodes != THREE_NODES or is_clustered(item)


def finish(server: Tribe):
    """Ends a node as an operator would, unless the test has: it must drain, exit 0, and have logged no error
    and no secret (S14: whatever a test has sent, this is looked for in all that the node said and in its arguments)."""
    if server.process.poll() is None:
        assert tokens.MARKER not in Path(f"/proc/{server.process.pid}/cmdline").read_text()
        assert server.stop() == 0, server.output()
    assert server.process.returncode in (0, 1), f"ended with {server.process.returncode}:\n{server.output()[-5_000:]}"
    for line in server.log():
        assert {"time", "level", "message"} <= line.keys(), line
        assert line["level"] not in ("error", "critical"), line
    for secret in (tokens.MARKER, "PRIVATE KEY"):
        assert secret not in server.output()
    server.discard()


class AsOneNode:
    """A cluster that is used as one node: HTTP is spoken with one of them, the Redis protocol with another."""

    def __init__(self, count: int = 3, **settings):
        self.cluster = Cluster(count, settings={"cache": {"memory": "256MiB"}} | settings)
        self.cluster.start()
        self.port = self.cluster["n1"].port
        self.resp_port = self.cluster.nodes[count // 2].entry["resp"]

    def end(self):
        try:
            for member in self.cluster.nodes:
                assert member.process.poll() is None, f"{member.id} has ended:\n{member.output()[-5_000:]}"
                assert not [line for line in member.log() if line["level"] in ("error", "critical")], member.id
        finally:
            self.cluster.end()


@pytest.fixture(scope="module", params=[1, 4, THREE_NODES, *DURABLE], ids=["1-loop", "4-loops", THREE_NODES, *DURABLE])
def node(request):
    """A node under `tribe start`, shared by the tests of a file: each takes keys of its own. Its `database` is the
    number that Redis clients should select: 0, which is durable, for the variants of DURABLE, else 16, a cache."""
    if request.param in (THREE_NODES, *DURABLE):
        count, loops = DURABLE.get(request.param, (3, 2 if request.node.get_closest_marker("libraries") else 1))
        nodes = AsOneNode(count, loops=loops)
        nodes.database = 0 if request.param in DURABLE else 16
        yield nodes
        nodes.end()
    else:
        server = ClusterNode({"loops": request.param, "cache": {"memory": "256MiB"}})
        server.start()
        server.database = 16
        with Connection(server.port) as probe:
            wait_until(lambda: probe.request("GET", "/readyz").status == 200, "the node is ready")
        yield server
        finish(server)


@pytest.fixture
def start_node():
    """Starts nodes with settings of the test's choice."""
    servers = []

    def start(**options) -> Tribe:
        servers.append(Tribe(**options))
        return servers[-1].start()

    yield start
    for server in servers:
        finish(server)


@pytest.fixture
def start_cluster():
    """Starts clusters with settings of the test's choice."""
    clusters = []

    def start(count: int = 3, settled: bool = True, **options) -> Cluster:
        clusters.append(Cluster(count, **options))
        return clusters[-1].start(settled)

    yield start
    for cluster in clusters:
        cluster.end()


@pytest.fixture(scope="module")
def shared_cluster():
    """Three nodes for those tests of a file that harm no node, and leave nothing that another would see."""
    nodes = AsOneNode(loops=2)
    yield nodes.cluster
    nodes.end()


@pytest.fixture(scope="session")
def run_folder(request, tmp_path_factory) -> Path:
    """A temporary folder that all worker processes of this run share."""
    own = tmp_path_factory.getbasetemp()
    return own.parent if hasattr(request.config, "workerinput") else own


@pytest.fixture
def client(node):
    with Connection(node.port) as connection:
        yield connection


@pytest.fixture
def connect(node):
    """Opens further connections to the node, closed when the test ends."""
    connections = []

    def open_connection() -> Connection:
        connections.append(Connection(node.port))
        return connections[-1]

    yield open_connection
    for connection in connections:
        connection.close()


@pytest.fixture
def key() -> str:
    return f"test:{uuid.uuid4().hex}"


@pytest.fixture
def path(key) -> str:
    return f"/v1/cache/{key}"


@pytest.fixture(params=["near", "far"])
def way(request, monkeypatch):
    """How an `Application` gets to its nodes: directly, or with 100 ms of delay each way."""
    if request.param == "far":
        monkeypatch.setattr(Application, "delay", 0.1)
