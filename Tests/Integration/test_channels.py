"""A listener misses nothing, or is told of the gap (docs/channels.md)."""
import json
from concurrent.futures import ThreadPoolExecutor
from itertools import islice

import pytest
from channels import KEYS, LOG, SETTINGS, Listener, command, grant, post, publish
from expectations import metrics, total
from http_client import Connection
from job_clusters import running
from receiver import send
from waiting import wait_until

LARGE = "x" * 16_000


@pytest.fixture(scope="module")
def cluster():
    with running(**SETTINGS, secret=True, channels={"history": "2MiB"}, limits={"idleTimeout": "10m"}) as cluster:
        yield cluster


@pytest.fixture
def node(cluster):
    command(cluster["n1"], "DEL", LOG, KEYS)
    return cluster["n1"]


def flood(node, channel: str, count: int):
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda _: publish(node, channel, LARGE), range(count)))


def test_all_nodes_give_each_event_once_and_in_one_order(cluster, node):
    both = grant(node, "a", "b")
    listeners = [Listener(each, both) for each in cluster.nodes * 2]
    with ThreadPoolExecutor(8) as pool:
        ids = list(pool.map(
            lambda n: publish(cluster.nodes[n % 3], "abc"[n // 2 % 3], n // 2, f"k{n // 6}"), range(60)))
    assert ids[0::2] == ids[1::2]
    heard = [[(each.next(), each.position) for _ in range(20)] for each in listeners]
    assert heard == [heard[0]] * 6
    assert sorted(heard[0]) == sorted((("abc"[n % 3], n), ids[2 * n]) for n in range(30) if n % 3 != 2)

    resumed = Listener(cluster["n2"], both, after="1-1", headers={"Last-Event-ID": heard[0][9][1]})
    assert resumed.opening == "position" and [(resumed.next(), resumed.position) for _ in range(10)] == heard[0][10:]


def test_a_listener_catches_up_on_the_history_and_no_further(node):
    first = publish(node, "a", 0)
    old = grant(node, "photos")
    quiet = Listener(node, grant(node, "a"))
    flood(node, "photos", 100)
    late = Listener(node, old)
    assert [late.next() for _ in range(100)] == [("photos", LARGE)] * 100

    flood(node, "other", 40)
    assert command(node, "XLEN", LOG) == command(node, "HLEN", KEYS) == 128
    assert Listener(node, old).opening == 401
    lost = [Listener(node, grant(node, "a"), after) for after in (first, "99999999999999-0", "non\nsense")]
    assert [each.opening for each in lost] == ["gap"] * 3
    publish(node, "a", 1)
    assert [each.next() for each in [*lost, quiet]] == [("a", 1)] * 4


def test_a_listener_that_falls_behind_the_history_ends_without_skipping(node):
    slow = Listener(node, grant(node, "photos"))
    positions = (slow.position for _ in iter(slow.next, "expired"))
    ids, heard = [], []
    # It lags by more than the history and the buffers of both sockets. One that read nothing would be disconnected.
    for _ in range(100):
        ids += [publish(node, "photos", LARGE) for _ in range(10)]
        heard += islice(positions, 1)
    heard += positions
    assert heard and heard == ids[:len(heard)]


def test_events_are_kept_for_a_day(node):
    command(node, "XADD", LOG, "1000-0", "previous", "", "total", "256", "key", "", "kind", "start", "channel", "",
            "data", "")
    before = grant(node, "a")
    publish(node, "a", 1)
    assert command(node, "XLEN", LOG) == 1 and Listener(node, before).next() == ("a", 1)


def test_a_revocation_ends_earlier_grants_before_any_later_event(cluster, node):
    revoked = grant(node, "user:7", "all")
    listener = Listener(cluster["n2"], revoked)
    other = Listener(cluster["n2"], grant(node, "user:70", "all"))
    post(node, "/v1/channels/user:7/revoke")
    later = publish(node, "all", 1)
    assert [listener.next(), listener.next(), other.next()] == ["revoked", "closed", ("all", 1)]
    assert {Listener(each, revoked, after).opening for each in cluster.nodes for after in (None, later)} == {401}
    assert Listener(node, grant(node, "user:7", "all"), listener.position).next() == ("all", 1)


def test_a_grant_ends_with_its_time(node):
    short = grant(node, "a", ttl="3s")
    assert Listener(node, short).next() == "expired"
    refusal = Listener(node, short).answer
    assert (refusal.status, refusal.getheader("Access-Control-Allow-Origin"), refusal.will_close) == (401, "*", True)


def test_emptying_the_database_voids_grants_and_listening_writes_nothing(node):
    old = grant(node, "a")
    listener = Listener(node, old)
    command(node, "FLUSHDB")
    assert (listener.next(), Listener(node, old).opening, command(node, "DBSIZE")) == ("expired", 401, 0)
    assert Listener(node, grant(node, "a"), listener.position).opening == "gap"


@pytest.mark.parametrize("words", [
    ("SET", LOG, "x"), ("XADD", LOG, "*", "a", "b"), ("SET", KEYS, "x"), ("HSET", KEYS, "a", "b")], ids=" ".join)
def test_foreign_contents_are_named_and_stay(node, words):
    command(node, *words)
    for path, body in (("/v1/channels/a/events", 1), ("/v1/grants", {"channels": ["a"]})):
        answer = send(node, "POST", path, body)
        assert answer.status == 409 and f"key {words[1]} of" in answer.json()["detail"]
    assert command(node, "KEYS", "*") == [words[1]]


@pytest.mark.parametrize("path, body, headers, status", [
    ("channels/a/events", "hello", {}, 400), ("channels/a/events", "", {}, 400),
    ("channels/a/events", '"a\nb"', {}, 400), ("channels/a/events", f'"{LARGE * 2}"', {}, 413),
    ("channels/a/events", "1", {"Content-Type": "text/plain"}, 415), ("channels/a/events?delay=1s", "1", {}, 422),
    ("channels/a/events", "2", {"Idempotency-Key": "used"}, 422),
    ("channels/a/events", "1", {"Idempotency-Key": "k" * 513}, 422),
    *((f"channels/{name}/events", "1", {}, 422) for name in ("a*", "a%0Ab", "%FF", "x" * 129, "x" * 600)),
    ("channels/a/revoke", '{"user": 7}', {}, 422),
    *(("grants", json.dumps(body), {}, 422) for body in (
        {}, {"channels": []}, {"channels": [""]}, {"channels": ["a"] * 33}, {"channels": ["a"], "ttl": "61m"}))],
    ids=lambda value: str(value)[:30])
def test_bad_input_changes_nothing(node, path, body, headers, status):
    publish(node, "a", 1, "used")
    with Connection(node.port) as client:
        assert client.request("POST", f"/v1/{path}", headers, body.encode()).status == status
    assert command(node, "XLEN", LOG) == 1


def test_a_development_node_has_channels_and_counts_them(start_node):
    node = start_node()
    listener = Listener(node, grant(node, "é/1"), after="1-1")
    with Connection(node.port) as client:
        assert client.request("POST", "/v1/channels/%C3%A9%2F1/events", {}, b'[\r\n\n"\\ud83d"]\n').status == 200
        assert listener.next() == ("é/1", ["\ud83d"])
        names = ("listeners", "events_total", "gaps_total")
        assert [total(metrics(client), f"tribe_channel_{name}") for name in names] == [1, 1, 1]
        listener.close()
        wait_until(lambda: total(metrics(client), "tribe_channel_listeners") == 0, "its place is free")


@pytest.mark.parametrize("after, opening", [(None, "position"), ("1-1", "gap")])
def test_the_first_event_names_the_channels_in_order(node, after, opening):
    listener = Listener(node, grant(node, "b", 'a"', "b"), after)
    assert (listener.opening, listener.data) == (opening, {"channels": ['a"', "b"]})
    listener.close()
