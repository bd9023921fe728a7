"""What is about all keys answers for the whole cluster, whichever node is asked."""
import json
import threading

import pytest

from cluster import Cluster
from http_client import Connection
from resp_client import OK
from test_cluster_cache import http, resp, upstash
from waiting import wait_until


@pytest.fixture(scope="module")
def cluster():
    cluster = Cluster(3, settings={"loops": 2, "cache": {"memory": "128MiB"}})
    try:
        yield cluster.start()
    finally:
        cluster.end()


def fill(cluster, names: list[str]):
    """Nothing but these, written at all nodes: in database 16, and in /v1/cache."""
    with resp(cluster.nodes[0]) as client:
        assert client.call("FLUSHALL") == OK
    for turn, node in enumerate(cluster.nodes):
        with resp(node) as client:
            for start in range(turn * 500, len(names), 1_500):
                assert client.call("MSET", *(word for name in names[start:start + 500] for word in (name, "v"))) == OK
                puts = [{"op": "put", "key": name, "value": "dg=="} for name in names[start:start + 500]]
                stored = http(node, "POST", "/v1/cache/batch", json.dumps({"operations": puts}).encode()).json()
                assert {result["status"] for result in stored["results"]} == {201}


def scan(nodes, *words, between=lambda turn: None) -> list[bytes]:
    """Each step at the next node."""
    clients = [resp(node) for node in nodes]
    cursor, found, turn = b"0", [], 0
    while True:
        cursor, keys = clients[turn % len(clients)].call("SCAN", cursor, *words)
        found += keys
        if cursor == b"0":
            break
        between(turn)
        turn += 1
    for client in clients:
        client.close()
    return found


def listing(nodes, query: str, between=lambda turn: None) -> list[str]:
    cursor, found, turn = "", [], 0
    while True:
        page = http(nodes[turn % len(nodes)], "GET", f"/v1/cache?{query}{cursor}")
        assert page.status == 200, page
        page = page.json()
        found += [item["key"] for item in page["items"]]
        if page["next"] is None:
            return found
        cursor = f"&cursor={page['next']}"
        between(turn)
        turn += 1


@pytest.mark.parametrize("count", [0, 3, 5_000])
def test_every_node_tells_the_same_keys(cluster, count):
    names = [f"key-{number}" for number in range(count)]
    fill(cluster, names)
    for node in cluster.nodes:
        with resp(node) as client:
            assert client.call("DBSIZE") == count
            assert sorted(client.call("KEYS", "*")) == sorted(name.encode() for name in names)
            assert sorted(client.call("KEYS", "key-*99")) == sorted(n.encode() for n in names if n.endswith("99"))
            assert (client.call("RANDOMKEY") or b"").decode() in (names or [""])
        assert upstash(node, "DBSIZE") == count
        assert sorted(upstash(node, "KEYS", "*")) == sorted(names)
        assert sorted(listing([node], "limit=1000")) == sorted(names)


def test_a_scan_and_a_listing_go_on_at_another_node(cluster):
    names = [f"walk-{number}" for number in range(3_000)]
    fill(cluster, names)
    assert sorted(scan(cluster.nodes, "COUNT", 100)) == sorted(name.encode() for name in names)
    assert sorted(listing(cluster.nodes, "prefix=walk-&limit=200")) == sorted(names)
    assert http(cluster.nodes[0], "GET", "/v1/cache?cursor=" + "0" * 32).status == 400


def test_a_prefix_is_removed_everywhere(cluster):
    fill(cluster, [f"{'gone' if number % 2 else 'kept'}:{number}" for number in range(4_000)])
    answer = http(cluster.nodes[1], "DELETE", "/v1/cache?prefix=gone:")
    assert answer.status == 200 and answer.json() == {"pending": []}
    for node in cluster.nodes:
        assert len(listing([node], "limit=1000")) == 2_000
        assert listing([node], "prefix=gone:") == []


def test_a_flush_takes_what_was_written_before_while_another_node_writes(cluster):
    old = [f"old-{number}" for number in range(3_000)]
    fill(cluster, old)
    written, is_over = [], threading.Event()

    def write():
        with resp(cluster.nodes[1]) as client:
            while not is_over.is_set():
                assert client.call("SET", f"new-{len(written)}", "v") == OK
                written.append(len(written))

    writer = threading.Thread(target=write)
    writer.start()
    wait_until(lambda: len(written) > 50, "the writer has begun")
    with resp(cluster.nodes[0]) as client:
        assert client.call("FLUSHALL") == OK
        after = len(written) + 1
        wait_until(lambda: len(written) > after + 50, "the writer goes on")
        is_over.set()
        writer.join()
        keys = set(client.call("KEYS", "*"))
    assert not {name.encode() for name in old} & keys
    assert {f"new-{number}".encode() for number in written if number >= after} <= keys


def test_commands_about_all_keys_take_their_turn_in_a_transaction(cluster):
    with resp(cluster.nodes[0]) as client:
        def transact(*commands):
            return client.pipeline([("MULTI",), *commands, ("EXEC",)])[-1]

        assert transact(("SET", "turn-1", "a"), ("FLUSHDB",), ("SET", "turn-2", "a")) == [OK] * 3
        assert transact(("SET", "turn-3", "a"), ("KEYS", "turn-*")).code == "CROSSSLOT"
        assert transact(("GET", "turn-2"), ("KEYS", "turn-*")) == [b"a", [b"turn-2"]]


def test_a_scan_goes_on_while_a_node_dies_and_finds_all(start_cluster):
    cluster = start_cluster()
    names = [f"walk-{number}" for number in range(2_000)]
    fill(cluster, names)

    def kill(turn: int):
        if turn == 3:
            cluster.nodes[2].kill()

    survivors = cluster.nodes[:2]
    found = scan(survivors, "COUNT", 100, between=kill)
    assert set(found) == {name.encode() for name in names}
    assert sorted(listing(survivors, "limit=500")) == sorted(names)
    with resp(survivors[0]) as client:
        assert client.call("DBSIZE") == len(names)


def test_what_was_flushed_does_not_come_back_with_a_node_that_slept(start_cluster):
    """FAILURES, Olric: without tombstones what was deleted comes back."""
    cluster = start_cluster()
    names = [f"gone-{number}" for number in range(1_000)]
    fill(cluster, names)
    sleeper, others = cluster.nodes[2], cluster.nodes[:2]
    sleeper.pause()
    cluster.wait_until_seen(sleeper.id, "unreachable", others)
    with resp(others[0]) as client:
        assert client.call("FLUSHALL") == OK
        assert client.call("SET", "kept", "v") == OK
    sleeper.resume()
    cluster.wait_until_well()

    def keys() -> list[list[bytes]]:
        return [resp(node).call("KEYS", "*") for node in cluster.nodes]

    wait_until(lambda: keys() == [[b"kept"]] * 3, "all nodes have the one key", 15)
    with Connection(sleeper.port) as client:
        assert client.request("GET", f"/v1/cache/{names[0]}?consistency=local").status == 404
