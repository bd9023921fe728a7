"""The cache on disk, and what of it is there after a restart."""
import os
import resource
import signal
import subprocess
from pathlib import Path

import pytest

from cluster import Cluster, ClusterMember
from http_client import Connection
from privileges import require_root
from resp_client import RESPConnection
from waiting import wait_until

SETTINGS = {"cache": {"memory": "64MiB"}}
KEYS = 3_000


def settings(**more) -> dict:
    cache = SETTINGS["cache"] | more
    return {"cache": cache}


def folder(node: ClusterMember) -> Path:
    return node.folder / "data"


def files(node: ClusterMember) -> list[str]:
    return sorted(path.name for path in folder(node).iterdir() if path.name.startswith("snapshot"))


def client(node: ClusterMember) -> RESPConnection:
    """In database 16, which is a cache."""
    return RESPConnection(node.entry["resp"], database=16)


def fill(node: ClusterMember, count: int = KEYS, value: str = "value"):
    with client(node) as redis:
        for number in range(count):
            redis.call("SET", f"key-{number}", f"{value}-{number}")


def held(node: ClusterMember, count: int = KEYS, value: str = "value") -> int:
    """Of the keys that `fill` has written."""
    with client(node) as redis:
        return sum(redis.call("GET", f"key-{number}") == f"{value}-{number}".encode() for number in range(count))


def said(node: ClusterMember, message: str) -> dict:
    return next(line for line in node.log() if line["message"] == message)


def metric(node: ClusterMember, name: str) -> float:
    with Connection(node.port) as connection:
        text = connection.request("GET", "/metrics").body.decode()
    return next(float(line.rpartition(" ")[2]) for line in text.splitlines() if line.startswith(name + " "))


def stop_all(cluster: Cluster):
    """As a supervisor does: SIGTERM to all, then their ends."""
    for node in cluster.nodes:
        node.process.send_signal(signal.SIGTERM)
    assert [node.process.wait(60) for node in cluster.nodes] == [0] * len(cluster.nodes)


@pytest.fixture
def node(start_cluster):
    return start_cluster(1, settings=SETTINGS).nodes[0]


def test_a_node_that_was_stopped_has_all_again(node):
    fill(node)
    with client(node) as redis:
        redis.call("DEL", "key-7")
        redis.call("SET", "short", "value", "PX", "50")
        redis.call("SET", "long", "value", "EX", "1000")
        redis.call("SET", "count", "41")
    with Connection(node.port) as connection:
        put = connection.request("PUT", "/v1/cache/tagged?tags=a&ttl=1h", {"Content-Type": "text/x-mine"}, b"value")
    assert node.stop() == 0
    assert files(node) == ["snapshot"]
    assert (folder(node) / "snapshot").stat().st_mode & 0o777 == 0o600
    node.start()
    assert said(node, "cache read from disk")["entries"] == str(KEYS - 1 + 3)
    assert held(node) == KEYS - 1
    with client(node) as redis:
        assert redis.call("GET", "short") is None
        assert 900 < redis.call("TTL", "long") <= 1_000
        assert redis.call("INCR", "count") == 42
    with Connection(node.port) as connection:
        got = connection.request("GET", "/v1/cache/tagged")
        assert (got.body, got["etag"], got["content-type"]) == (b"value", put["etag"], "text/x-mine")
        assert connection.request("DELETE", "/v1/cache?tag=a").status == 200
        assert connection.request("GET", "/v1/cache/tagged").status == 404


def test_a_node_that_is_killed_while_it_writes_brings_no_old_value_back(node):
    fill(node, 100, "old")
    assert node.stop() == 0
    node.start()
    fill(node, 100, "new")
    with client(node) as redis:
        for number in range(400):
            redis.call("SET", f"large-{number}", "x" * 100_000)
    node.process.send_signal(signal.SIGTERM)
    wait_until(lambda: "snapshot.new" in files(node) or node.process.poll() is not None, "it writes", interval=0.0001)
    node.kill()
    node.start()
    assert held(node, 100, "old") == 0 and "snapshot.new" not in files(node)


def test_a_node_that_is_ended_while_it_writes_ends_at_once(start_cluster):
    """Its loops had work for the threads that were taken apart meanwhile, and it aborted now and then."""
    node = start_cluster(1, settings=settings(memory="256MiB")).nodes[0]
    script = "for number = 1, 1000 do redis.call('SET', KEYS[1] .. number, string.rep('x', 200)) end"

    def fill_quickly():
        with client(node) as redis:
            assert redis.pipeline(("EVAL", script, 1, f"{{{tag}}}") for tag in range(200)) == [None] * 200

    fill_quickly()
    assert node.stop() == 0
    size = (folder(node) / "snapshot").stat().st_size
    draft = folder(node) / "snapshot.new"
    for part in range(8):
        node.start()
        fill_quickly()
        node.process.send_signal(signal.SIGTERM)
        wait_until(lambda: draft.exists() and draft.stat().st_size >= part * size // 8, "it writes", interval=0.0001)
        node.process.send_signal(signal.SIGTERM)
        assert node.process.wait(20) == 1


@pytest.mark.parametrize("contents", [b"", b"\0" * 1_000, os.urandom(100_000)], ids=["nothing", "zeros", "noise"])
def test_what_is_no_snapshot_keeps_no_node_from_starting(node, contents):
    assert node.stop() == 0
    (folder(node) / "snapshot").write_bytes(contents)
    node.start()
    assert any(name.startswith("snapshot.damaged-") for name in files(node))


def test_a_full_disk_costs_the_snapshot_and_not_the_stop(start_cluster, tmp_path):
    small = tmp_path / "small"
    small.mkdir()
    require_root("a mount")
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=2m", "tmpfs", small], check=True)
    try:
        node = start_cluster(1, settled=False, settings=SETTINGS | {"dataDir": str(small / "data")}).nodes[0]
        with client(node) as redis:
            redis.call("SET", "large", "x" * 3_000_000)
        assert node.stop() == 0 and "the cache could not be saved" in node.output()
        assert not list((small / "data").glob("snapshot*"))
    finally:
        subprocess.run(["umount", "-l", small], check=True)


def test_a_file_that_may_not_grow_costs_the_snapshot_and_not_the_stop(node):
    resource.prlimit(node.process.pid, resource.RLIMIT_FSIZE, (1 << 20, 1 << 20))
    with client(node) as redis:
        redis.call("SET", "long", "x" * (2 << 20))
    assert node.stop() == 0 and "the cache could not be saved" in node.output()


def test_a_cluster_that_was_stopped_has_all_again(start_cluster):
    cluster = start_cluster(3, settings=SETTINGS)
    fill(cluster.nodes[0])
    with client(cluster.nodes[1]) as redis:
        assert redis.call("DEL", "key-7") == 1
        redis.call("SET", "short", "value", "PX", "200")
    stop_all(cluster)
    cluster.start(settled=False)
    for node in cluster.nodes:
        wait_until(lambda node=node: held(node) == KEYS - 1, f"{node.id} has all", 20)
        with client(node) as redis:
            assert redis.call("MGET", "key-7", "short") == [None, None]


def test_a_node_that_crashed_alone_brings_nothing_old_back(start_cluster):
    cluster = start_cluster(3, settings=SETTINGS)
    first = cluster.nodes[0]
    fill(first, 500, "old")
    assert first.stop() == 0
    first.start()
    cluster.wait_until_settled()
    others = cluster.others(first)
    wait_until(lambda: held(first, 500, "old") == 500, "it has all")
    fill(others[0], 250, "new")
    with client(others[1]) as redis:
        for number in range(250, 500):
            redis.call("DEL", f"key-{number}")
    first.kill()
    first.start()
    assert first.has_logged("the cache starts empty, because the node did not stop cleanly")
    cluster.wait_until_well()
    for node in cluster.nodes:
        wait_until(lambda node=node: held(node, 250, "new") == 250, f"{node.id} has the new values")
        with client(node) as redis:
            assert redis.call("EXISTS", *(f"key-{number}" for number in range(250, 500))) == 0
