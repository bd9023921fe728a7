"""`cache.snapshot`: the cache on disk, and what of it is there after a restart."""
import os
import resource
import signal
import subprocess
import time
from pathlib import Path

import pytest

import earlier_release
from cluster import Cluster, ClusterMember
from http_client import Connection
from privileges import require_root
from resp_client import RESPConnection
from waiting import wait_until

SETTINGS = {"cache": {"memory": "64MiB", "snapshot": {"every": "1h"}}}
KEYS = 3_000


def settings(**more) -> dict:
    cache = SETTINGS["cache"] | more
    return {"cache": cache}


def folder(node: ClusterMember) -> Path:
    return node.folder / "data"


def files(node: ClusterMember) -> list[str]:
    return sorted(path.name for path in folder(node).iterdir() if path.name.startswith("snapshot"))


def client(node: ClusterMember) -> RESPConnection:
    """In database 1, which is a cache."""
    return RESPConnection(node.entry["resp"], database=1)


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


def wait_until_saved(node: ClusterMember):
    """Waits for the snapshot that follows a start, so that its draft is not mistaken for the next one."""
    wait_until(lambda: "cache written to disk" in node.output(), "the first snapshot is written", 30)


def stop_all(cluster: Cluster):
    """As a supervisor does: SIGTERM to all, then their ends."""
    for node in cluster.nodes:
        node.process.send_signal(signal.SIGTERM)
    assert [node.process.wait(60) for node in cluster.nodes] == [0] * len(cluster.nodes)


@pytest.fixture
def node(start_cluster):
    return start_cluster(1, settings=SETTINGS).nodes[0]


@pytest.fixture
def unfinished(start_cluster):
    """Until its upgrade is finished, a node also saves while it runs, and loads what it can."""
    return start_cluster(1, upgraded=True, settings=SETTINGS).nodes[0]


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


def test_a_node_that_crashed_has_its_last_snapshot(start_cluster):
    node = start_cluster(1, upgraded=True, settings=settings(snapshot={"every": "1s"})).nodes[0]
    fill(node, 100)
    written = time.time()
    wait_until(lambda: "tribe_snapshot_time_seconds" in text_of_metrics(node), "there is a snapshot")
    wait_until(lambda: metric(node, "tribe_snapshot_time_seconds") > written, "there is one of afterwards")
    assert metric(node, "tribe_snapshot_failures_total") == 0
    node.kill()
    node.start()
    assert held(node, 100) == 100


def text_of_metrics(node: ClusterMember) -> str:
    with Connection(node.port) as connection:
        return connection.request("GET", "/metrics").body.decode()


def test_a_node_that_is_killed_while_it_writes_has_the_snapshot_before(unfinished):
    node = unfinished
    fill(node, 100, "old")
    assert node.stop() == 0
    node.start()
    wait_until_saved(node)
    with client(node) as redis:
        for number in range(400):
            redis.call("SET", f"large-{number}", "x" * 100_000)
    node.process.send_signal(signal.SIGTERM)
    wait_until(lambda: "snapshot.new" in files(node) or node.process.poll() is not None, "it writes", interval=0.0001)
    node.kill()
    node.start()
    assert held(node, 100, "old") == 100
    wait_until_saved(node)
    assert files(node) == ["snapshot"]


def test_a_node_that_is_ended_while_it_writes_ends_at_once(start_cluster):
    """Its loops had work for the threads that were taken apart meanwhile, and it aborted now and then."""
    node = start_cluster(1, upgraded=True, settings=settings(memory="256MiB")).nodes[0]
    with client(node) as redis:
        for start in range(0, 200_000, 1_000):
            redis.pipeline([("SET", f"key-{number}", b"x" * 200) for number in range(start, start + 1_000)])
    assert node.stop() == 0
    size = (folder(node) / "snapshot").stat().st_size
    draft = folder(node) / "snapshot.new"
    for part in range(8):
        node.start()
        wait_until_saved(node)
        node.process.send_signal(signal.SIGTERM)
        wait_until(lambda: draft.exists() and draft.stat().st_size >= part * size // 8, "it writes", interval=0.0001)
        node.process.send_signal(signal.SIGTERM)
        assert node.process.wait(20) == 1


def test_a_damaged_snapshot_is_kept_and_costs_what_it_hit(unfinished):
    node = unfinished
    fill(node)
    assert node.stop() == 0
    file = folder(node) / "snapshot"
    damaged = bytearray(file.read_bytes())
    damaged[len(damaged) // 2] ^= 1
    file.write_bytes(damaged)
    node.start()
    assert KEYS - 20 < held(node) < KEYS
    kept = next(name for name in files(node) if name.startswith("snapshot.damaged-"))
    assert (folder(node) / kept).read_bytes() == damaged
    assert any(line["level"] == "warning" and "damaged" in line["message"] for line in node.log())
    wait_until(lambda: "snapshot" in files(node), "what is left is on the disk again")
    assert node.stop() == 0


@pytest.mark.parametrize("contents", [b"", b"\0" * 1_000, os.urandom(100_000)], ids=["nothing", "zeros", "noise"])
def test_what_is_no_snapshot_keeps_no_node_from_starting(node, contents):
    assert node.stop() == 0
    (folder(node) / "snapshot").write_bytes(contents)
    node.start()
    assert any(name.startswith("snapshot.damaged-") for name in files(node))


def test_without_the_setting_nothing_is_written_and_an_old_snapshot_is_not_read(start_cluster):
    cluster = start_cluster(1, upgraded=True, settings=SETTINGS)
    node = cluster.nodes[0]
    fill(node, 10)
    assert node.stop() == 0
    cluster.settings, cluster.generation = {"cache": {"memory": "64MiB"}}, 2
    cluster.give_settings(node)
    node.start()
    assert held(node, 10) == 0
    assert node.stop() == 0
    assert [name.partition("-")[0] for name in files(node)] == ["snapshot.unused"]


def test_it_is_switched_on_and_off_while_the_node_runs(start_cluster):
    cluster = start_cluster(1, upgraded=True, settings={"cache": {"memory": "64MiB"}})
    node = cluster.nodes[0]
    fill(node, 10)
    cluster.settings, cluster.generation = SETTINGS, 2
    cluster.give_settings(node)
    wait_until(lambda: files(node) == ["snapshot"], "the first is written at once")
    cluster.settings, cluster.generation = {"cache": {"memory": "64MiB"}}, 3
    cluster.give_settings(node)
    wait_until(lambda: [name.partition("-")[0] for name in files(node)] == ["snapshot.unused"], "it is set aside")


def test_a_full_disk_costs_the_new_snapshot_alone(start_cluster, tmp_path):
    small = tmp_path / "small"
    small.mkdir()
    require_root("a mount")
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=2m", "tmpfs", small], check=True)
    try:
        earlier_release.leave_directory(small / "data", "n1")
        cluster = start_cluster(1, settings=settings(snapshot={"every": "1s"}) | {"dataDir": str(small / "data")})
        node = cluster.nodes[0]
        fill(node, 100)
        written = time.time()
        wait_until(lambda: "tribe_snapshot_time_seconds" in text_of_metrics(node), "there is a snapshot")
        wait_until(lambda: metric(node, "tribe_snapshot_time_seconds") > written, "there is one of afterwards")
        with client(node) as redis:
            redis.call("SET", "large", "x" * 3_000_000)
        wait_until(lambda: metric(node, "tribe_snapshot_failures_total") > 0, "there is no room for the next")
        assert 'tribe_condition{name="snapshot_failed"} 1' in text_of_metrics(node)
        assert [path.name for path in (small / "data").iterdir() if path.name.startswith("snapshot")] == ["snapshot"]
        node.kill()
        node.start()
        assert held(node, 100) == 100
        node.kill()
    finally:
        subprocess.run(["umount", "-l", small], check=True)


def test_a_file_that_may_not_grow_costs_the_snapshot_and_not_the_node(start_cluster):
    node = start_cluster(1, upgraded=True, settings=settings(snapshot={"every": "1s"})).nodes[0]
    fill(node, 100)
    resource.prlimit(node.process.pid, resource.RLIMIT_FSIZE, (1 << 20, 1 << 20))
    with client(node) as redis:
        redis.call("SET", "long", "x" * (2 << 20))
        wait_until(lambda: metric(node, "tribe_snapshot_failures_total") > 0, "a snapshot fails")
    assert held(node, 100) == 100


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


def test_all_nodes_that_crash_have_their_last_snapshots(start_cluster):
    cluster = start_cluster(3, upgraded=True, settings=settings(snapshot={"every": "1s"}))
    fill(cluster.nodes[0], 500)
    written = time.time()
    for node in cluster.nodes:
        wait_until(lambda node=node: "tribe_snapshot_time_seconds" in text_of_metrics(node), "there is a snapshot")
        wait_until(lambda node=node: metric(node, "tribe_snapshot_time_seconds") > written, "one of afterwards")
    for node in cluster.nodes:
        node.kill()
    cluster.start(settled=False)
    for node in cluster.nodes:
        wait_until(lambda node=node: held(node, 500) == 500, f"{node.id} has all", 20)


def test_a_node_that_crashed_alone_brings_nothing_old_back(start_cluster):
    cluster = start_cluster(3, upgraded=True, settings=SETTINGS)
    first = cluster.nodes[0]
    fill(first, 500, "old")
    assert first.stop() == 0
    first.start()
    cluster.wait_until_well()
    others = cluster.others(first)
    wait_until(lambda: held(first, 500, "old") == 500, "it has all")
    fill(others[0], 250, "new")
    with client(others[1]) as redis:
        for number in range(250, 500):
            redis.call("DEL", f"key-{number}")
    first.kill()
    first.start()
    assert said(first, "cache read from disk")
    cluster.wait_until_well()
    for node in cluster.nodes:
        wait_until(lambda node=node: held(node, 250, "new") == 250, f"{node.id} has the new values")
        with client(node) as redis:
            assert redis.call("EXISTS", *(f"key-{number}" for number in range(250, 500))) == 0


def test_a_node_without_a_data_directory_says_that_it_keeps_nothing(start_node):
    node = start_node(settings={"TRIBE_CACHE_SNAPSHOT_EVERY": "1h"})
    assert any("without a dataDir" in line["message"] for line in node.log())
