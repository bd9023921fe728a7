"""Fixtures for the tests of jobs. A test file imports those that it wants, and its tests ask for them by `name`.

Each file that imports a node or a cluster gets one of its own.
"""
from collections.abc import Iterator

import pytest
from cluster import Cluster, ClusterMember
from http_client import Connection
from job_client import new_queue
from job_clusters import running
from pushing import pushing
from servers import Tribe


@pytest.fixture(name="queue")
def fresh_queue() -> str:
    return new_queue()


@pytest.fixture(name="cluster", scope="module")
def three_nodes() -> Iterator[Cluster]:
    with running() as cluster:
        yield cluster


@pytest.fixture(name="cluster", scope="module")
def one_partition() -> Iterator[Cluster]:
    with running(3, jobPartitions=1) as cluster:
        yield cluster


@pytest.fixture(name="client")
def cluster_client(cluster: Cluster) -> Iterator[Connection]:
    with Connection(cluster["n1"].port) as connection:
        yield connection


@pytest.fixture(name="node", scope="module")
def single_node() -> Iterator[ClusterMember]:
    with running(1) as cluster:
        yield cluster["n1"]


@pytest.fixture(name="node", scope="module")
def dev_node() -> Iterator[Tribe]:
    with Tribe() as server:
        yield server


@pytest.fixture(name="node", scope="module")
def pushing_node() -> Iterator[ClusterMember]:
    with pushing() as cluster:
        yield cluster.nodes[0]
