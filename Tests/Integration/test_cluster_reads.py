"""Complete copies answer reads under a lease, and still see every answered write."""
import contextlib
import json
import re
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from cluster import Cluster
from http_client import Connection
from resp_client import OK, RESPConnection
from waiting import wait_until

KEYS = [f"key:{number}" for number in range(60)]


@contextlib.contextmanager
def running(replicas: int, **settings):
    cluster = Cluster(3, settings={"replicas": replicas, "loops": 2, **settings})
    try:
        cluster.start().wait_until_copied(copies=replicas)
        with RESPConnection(cluster.nodes[0].resp_port, database=16) as redis:
            assert redis.pipeline([("SET", key, 1) for key in KEYS]) == [OK] * len(KEYS)
        with Connection(cluster.nodes[0].port) as client:
            assert {client.request("PUT", f"/v1/cache/{key}", None, b"1").status for key in KEYS} == {201}
        yield cluster
    finally:
        cluster.end()


@pytest.fixture(scope="module")
def cluster():
    with running(3) as cluster:
        yield cluster


def lookups(cluster, kind: str = "hits") -> list[int]:
    """The count of each node."""
    def count(node) -> int:
        with Connection(node.port) as client:
            text = client.request("GET", "/metrics").body.decode()
        return int(re.search(rf"^tribe_cache_{kind}_total\S* (\d+)", text, re.MULTILINE)[1])
    return [count(node) for node in cluster.nodes]


def local_share(cluster, read) -> float:
    """The share of the hits of `read` that the first node has answered itself."""
    before = lookups(cluster)
    read()
    hits = [now - then for now, then in zip(lookups(cluster), before, strict=True)]
    return hits[0] / sum(hits)


@contextlib.contextmanager
def stuttering(node, pause: float):
    is_over = threading.Event()

    def stutter():
        while not is_over.wait(0.15):
            node.pause()
            is_over.wait(pause)
            node.resume()

    with ThreadPoolExecutor() as pool:
        pool.submit(stutter)
        try:
            yield
        finally:
            is_over.set()


@pytest.mark.parametrize("way", ["GET", "MGET", "plain", "refresh", "batch", "REST"])
def test_a_node_with_all_copies_answers_reads_itself(cluster, way):
    node = cluster.nodes[0]
    with RESPConnection(node.resp_port, database=16) as redis, Connection(node.port) as client:
        def read_one(key: str):
            batch = json.dumps({"operations": [{"op": "get", "key": key}]}).encode()
            match way:
                case "GET" | "MGET": assert redis.call(way, key) in (b"1", [b"1"])
                case "plain": assert client.request("GET", f"/v1/cache/{key}").body == b"1"
                case "refresh": assert client.request("GET", f"/v1/cache/{key}?refresh=5s").body == b"1"
                case "REST": assert client.request("GET", f"/db/16/get/{key}").json() == {"result": "1"}
                case "batch":
                    answer = client.request("POST", "/v1/cache/batch", {"Content-Type": "application/json"}, batch)
                    assert answer.json()["results"][0]["status"] == 200

        wait_until(lambda: local_share(cluster, lambda: [read_one(key) for key in KEYS * 3]) > 0.9, "local reads", 10)


def test_a_connection_that_watches_reads_at_the_primary(cluster):
    with RESPConnection(cluster.nodes[0].resp_port, database=16) as redis:
        def read():
            for key in KEYS * 3:
                assert redis.pipeline([("GET", key), ("MGET", key)]) == [b"1", [b"1"]]

        wait_until(lambda: local_share(cluster, read) > 0.9, "local reads", 10)
        assert redis.call("WATCH", "other") == OK
        assert local_share(cluster, read) < 0.6


@pytest.mark.parametrize("pause", [0.03, 0.35])
@pytest.mark.timed
def test_a_slow_copy_never_shows_a_value_older_than_an_answered_write(cluster, pause):
    slow, stale = cluster.nodes[2], []
    with (RESPConnection(cluster.nodes[0].resp_port, database=16) as writer,
          RESPConnection(slow.resp_port, database=16) as reader, stuttering(slow, pause)):
        end, value = time.monotonic() + 2.5, 0
        while time.monotonic() < end:
            value += 1
            key = f"slow:{pause}:{value % 20}"
            if writer.call("SET", key, value) == OK and reader.call("GET", key) != b"%d" % value:
                stale.append(value)
    assert value > 20 and stale == []
    cluster.wait_until_copied(copies=3)


@pytest.mark.parametrize("way", ["event", "script", "pipeline", "transaction", "REST pipeline"])
def test_a_message_does_not_overtake_its_value(cluster, way):
    first, slow = cluster.nodes[0], cluster.nodes[2]
    script = "redis.call('SET', KEYS[1], 1) return redis.call('PUBLISH', 'changed', KEYS[1])"
    keys = [f"{way}:{number}" for number in range(400)]

    def listen(news, node) -> list[bytes]:
        with RESPConnection(node.resp_port, database=16) as reader:
            return [key for key in (news.read()[2] for _ in keys) if reader.call("GET", key) is None]

    with contextlib.ExitStack() as stack:
        writer = stack.enter_context(RESPConnection(first.resp_port, database=16))
        client = stack.enter_context(Connection(first.port))
        assert writer.call("CONFIG", "SET", "notify-keyspace-events", "E$" if way == "event" else "") == OK
        pool, listeners = stack.enter_context(ThreadPoolExecutor()), []
        for node in cluster.nodes:
            news = stack.enter_context(RESPConnection(node.resp_port, database=16))
            news.call("SUBSCRIBE", "__keyevent@16__:set" if way == "event" else "changed")
            listeners.append(pool.submit(listen, news, node))
        stack.enter_context(stuttering(slow, 0.03))
        for key in keys:
            both = [("SET", key, 1), ("PUBLISH", "changed", key)]
            match way:
                case "event": writer.call(*both[0])
                case "script": writer.call("EVAL", script, 1, key)
                case "pipeline": writer.pipeline(both)
                case "transaction": writer.pipeline([("MULTI",), *both, ("EXEC",)])
                case "REST pipeline": client.request("POST", "/db/16/pipeline", None, json.dumps(both).encode())
        assert [listener.result(30) for listener in listeners] == [[], [], []]


def test_a_refresh_that_misses_counts_once_and_gets_one_lease():
    with running(2) as cluster:
        before = sum(lookups(cluster, "misses"))
        for key in KEYS[:20]:
            leases = []
            for node in cluster.nodes:
                with Connection(node.port) as client:
                    miss, hit = (client.request("GET", f"/v1/cache/{name}?refresh=9s") for name in (f"no-{key}", key))
                assert (miss.status, hit.status, hit.headers["cache-control"]) == (404, 200, "no-store")
                assert "x-tribe-refresh" not in hit.headers
                leases.append("x-tribe-refresh" in miss.headers)
            assert leases == [True, False, False]
        assert sum(lookups(cluster, "misses")) - before == 60


def test_a_nearly_full_cache_shows_some_reads_to_the_primary():
    with (running(3, cache={"memory": "16MiB"}) as cluster,
          RESPConnection(cluster.nodes[0].resp_port, database=16) as redis):
        for start in range(0, 24_000, 100):
            redis.pipeline([("SET", f"filler:{number}", "x" * 1_000) for number in range(start, start + 100)])
        redis.pipeline([("SET", key, 1) for key in KEYS])
        # Two keys in three have their primary elsewhere, and an eighth of their reads go there.
        wait_until(
            lambda: 0.87 < local_share(cluster, lambda: [redis.call("GET", key) for key in KEYS * 30]) < 0.96,
            "one read in twelve is forwarded", 15)


def test_the_events_of_a_large_write_wait_together_and_keep_their_order(cluster):
    keys = [b"{large}:%d" % number for number in range(10_000)]
    node = cluster.nodes[0]
    with RESPConnection(node.resp_port, database=16) as writer, RESPConnection(node.resp_port) as news:
        assert writer.call("CONFIG", "SET", "notify-keyspace-events", "E$") == OK
        news.call("SUBSCRIBE", "__keyevent@16__:set")
        assert writer.call("MSET", *(word for key in keys for word in (key, 1))) == OK
        assert [news.read()[2] for _ in keys] == keys
