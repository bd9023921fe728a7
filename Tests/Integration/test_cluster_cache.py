"""One cache on three nodes: what is written at one is read at each other, by every way in."""
import collections
import hashlib
import json
import os
import random
import threading
import urllib.parse

import pytest

from cluster import Cluster
from http_client import Connection
from resp_client import OK, Error, RESPConnection, encode
from waiting import wait_until

SIZES = [0, 1, 100, 4_000, 70_000, 1_200_000]


@pytest.fixture(scope="module")
def cluster():
    cluster = Cluster(3, settings={"loops": 2, "cache": {"memory": "128MiB"}})
    try:
        yield cluster.start()
    finally:
        cluster.end()


def http(node, method: str, path: str, body: bytes | None = None, headers: dict[str, str] | None = None):
    with Connection(node.port, node.entry["host"]) as client:
        return client.request(method, path, headers, body)


def put_on_two_nodes(node, key: str, value: bytes):
    """Stores a new key. On a busy machine the second copy may be too late for the answer; then it tries again."""
    answers = []

    def has_two_copies() -> bool:
        answers.append(http(node, "PUT", f"/v1/cache/{key}", value))
        assert answers[-1].status == (201 if len(answers) == 1 else 204)
        return answers[-1].headers["x-tribe-copies"] == "2/2"

    wait_until(has_two_copies, f"two nodes have {key}", 30)
    return answers[-1]


def upstash(node, *words):
    response = http(node, "POST", "/db/16", json.dumps(words).encode())
    answer = response.json()
    assert response.status == 200, answer
    return answer["result"]


def resp(node) -> RESPConnection:
    return RESPConnection(node.entry["resp"], database=16)


@pytest.mark.parametrize("size", SIZES)
@pytest.mark.parametrize("writer", range(3))
def test_a_key_put_at_one_node_is_read_at_each_other(cluster, writer, size):
    value = bytes(index % 251 for index in range(size))
    for number in range(4):
        key = f"put-{writer}-{size}-{number}"
        put = put_on_two_nodes(cluster.nodes[writer], key, value)
        with resp(cluster.nodes[writer]) as client:
            assert client.call("SET", key, value) == OK
        for node in cluster.nodes:
            got = http(node, "GET", f"/v1/cache/{key}")
            assert got.status == 200 and got.body == value
            assert got.headers["etag"] == put.headers["etag"]
            with resp(node) as client:
                assert client.call("GET", key) == value
            assert upstash(node, "STRLEN", key) == size


def test_every_byte_of_a_key_and_value_is_the_same_at_each_node(cluster):
    every = bytes(range(256))
    path = "/v1/cache/" + urllib.parse.quote(every, safe="")
    assert http(cluster.nodes[0], "PUT", path, every).status == 201
    with resp(cluster.nodes[0]) as client:
        assert client.call("SET", every, every) == OK
    for node in cluster.nodes:
        assert http(node, "GET", path).body == every
        with resp(node) as client:
            assert client.call("GET", every) == every


def test_writes_by_each_redis_front_are_seen_by_the_other(cluster):
    for turn, node in enumerate(cluster.nodes):
        others = [other for other in cluster.nodes if other is not node]
        with resp(node) as client:
            assert client.call("SET", f"resp-{turn}", "v") == OK
        assert upstash(node, "SET", f"upstash-{turn}", "v") == "OK"
        for other in others:
            assert upstash(other, "GET", f"resp-{turn}") == "v"
            with resp(other) as client:
                assert client.call("GET", f"upstash-{turn}") == b"v"
                assert client.call("DEL", f"resp-{turn}", f"upstash-{turn}") == 2
            assert upstash(node, "GET", f"resp-{turn}") is None
            with resp(node) as client:
                assert client.call("MSET", f"resp-{turn}", "v", f"upstash-{turn}", "v") == OK


@pytest.mark.heavy
def test_a_pipeline_over_http_keeps_the_order_of_each_key(cluster):
    """Its commands are at several nodes at the same time; a long one and one over many keys wait for the others."""
    # A request for each turn, with four long values, so that a slow machine keeps each within its deadline.
    for turn in range(10):
        commands, expected = [], []
        for number in range(20):
            key, text = f"piped-{number}", "v" * (40_000 if (number + turn) % 5 == 0 else 40)
            commands += [["SET", key, turn], ["INCRBY", key, 100], ["GET", key], ["SET", key, text], ["STRLEN", key],
                         ["GETDEL", key], ["EXISTS", key]]
            expected += ["OK", turn + 100, str(turn + 100), "OK", len(text), text, 0]
        commands += [["SET", "piped-0", "a"], ["MGET", "piped-0", "piped-1"], ["DEL", "piped-0", "piped-1"], ["NOSUCH"]]
        expected += ["OK", ["a", None], 1, None]
        for node in cluster.nodes:
            answers = http(node, "POST", "/db/16/pipeline", json.dumps(commands).encode()).json()
            assert [answer.get("result") for answer in answers] == expected


@pytest.mark.heavy
def test_a_pipeline_over_http_of_many_commands_answers_each_of_them(cluster):
    commands = [["SET", f"many-{number}", number] for number in range(4_000)]
    for node in cluster.nodes:
        answer = http(node, "POST", "/db/16/pipeline", json.dumps(commands).encode())
        assert answer.status == 200 and answer.json() == [{"result": "OK"}] * len(commands)


def test_nodes_count_together(cluster):
    def count(node):
        with resp(node) as client:
            for _ in range(200):
                for key in range(10):
                    client.call("INCR", f"count-{key}")

    threads = [threading.Thread(target=count, args=(node,)) for node in cluster.nodes]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    with resp(cluster.nodes[0]) as client:
        assert client.call("MGET", *(f"count-{key}" for key in range(10))) == [b"600"] * 10


@pytest.mark.heavy
def test_one_counter_is_raised_through_all_nodes_as_fast_as_it_goes(cluster):
    """Pipelines to one partition, whose memory of outcomes must reach back further than clocks may differ."""
    replies = []

    def count(node):
        with resp(node) as client:
            for _ in range(60):
                replies.extend(client.pipeline([["INCR", "one-counter"]] * 500))

    threads = [threading.Thread(target=count, args=(node,)) for node in cluster.nodes for _ in range(2)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert [reply for reply in replies if isinstance(reply, Error)][:3] == []
    assert sorted(replies) == list(range(1, 6 * 60 * 500 + 1))


def test_commands_that_need_one_partition_say_so(cluster):
    with resp(cluster.nodes[1]) as client:
        client.call("MSET", "cross-1", "1", "cross-2", "2")
        assert client.call("MSETNX", "cross-1", "1", "cross-2", "2") == Error(
            b"CROSSSLOT Keys in request don't hash to the same slot: give them the same {hash tag}, or use "
            b"database 0, which keeps its keys together")
        client.call("SET", "{one}a", "1")
        assert client.call("RENAME", "{one}a", "{one}b") == OK
        client.call("MULTI")
        client.call("INCR", "{one}b")
        client.call("INCR", "{one}b")
        assert client.call("EXEC") == [2, 3]


def test_a_killed_node_takes_nothing_with_it(start_cluster):
    cluster = start_cluster()
    survivors = cluster.nodes[1:]
    keys = [f"kept-{number}" for number in range(300)]
    for number, key in enumerate(keys):
        put_on_two_nodes(cluster.nodes[number % 3], key, key.encode())
    cluster.nodes[0].kill()
    for number, key in enumerate(keys):
        got = http(survivors[number % 2], "GET", f"/v1/cache/{key}")
        assert got.status == 200 and got.body == key.encode()
        assert http(survivors[number % 2], "PUT", f"/v1/cache/{key}", b"new").status == 204


class PipeliningClient(threading.Thread):
    """Writes its keys alone, and so knows what each reply has to be: pipelined reads before and behind writes."""

    def __init__(self, node, name: str, is_over: threading.Event):
        super().__init__()
        self.node, self.is_over = node, is_over
        self.keys = [f"{name}-{number}" for number in range(40)]
        self.counts: dict[str, int] = {}
        self.random = random.Random(name)
        self.rounds = 0
        self.fault: str | None = None

    def run(self):
        with resp(self.node) as client:
            while not self.is_over.is_set() and self.fault is None:
                commands, expected = self._next()
                replies = client.pipeline(commands)
                self.rounds += 1
                if replies != expected:
                    self.fault = next(f"{command}: {reply}, not {wanted}" for command, reply, wanted
                                      in zip(commands, replies, expected) if reply != wanted)

    def _next(self) -> tuple[list, list]:
        commands, expected = [], []
        for _ in range(self.random.randint(1, 30)):
            key = self.random.choice(self.keys)
            if self.random.random() < 0.8:
                commands.append(["GET", key])
                expected.append(b"%d" % self.counts[key] if key in self.counts else None)
            else:
                self.counts[key] = self.counts.get(key, 0) + 1
                commands.append(["INCR", key])
                expected.append(self.counts[key])
        return commands, expected


def test_redis_clients_notice_nothing_while_another_node_dies_and_comes_back(start_cluster):
    cluster = start_cluster()
    dead, *survivors = cluster.nodes
    is_over = threading.Event()
    clients = [PipeliningClient(node, f"{node.id}-{number}", is_over) for node in survivors for number in range(3)]
    for client in clients:
        client.start()

    def let_work():
        goals = [client.rounds + 100 for client in clients]
        wait_until(lambda: all(client.fault or client.rounds >= goal for client, goal in zip(clients, goals)),
                   "all clients have gone on", 60)

    try:
        let_work()
        dead.kill()
        let_work()
        cluster.wait_until_seen(dead.id, "unreachable", by=survivors)
        dead.start()
        let_work()
        cluster.wait_until_well()
        let_work()
    finally:
        is_over.set()
        for client in clients:
            client.join()
    assert [client.fault for client in clients if client.fault] == []
    counts = {key: count for client in clients for key, count in client.counts.items()}
    for node in cluster.nodes:
        with resp(node) as client:
            assert dict(zip(counts, client.pipeline([["GET", key] for key in counts]))) == {
                key: b"%d" % count for key, count in counts.items()}


def test_a_node_may_be_asked_for_more_than_it_keeps_for_another(cluster):
    """400 MB in one go, of which each node keeps 256 for all others. What does not come in time, or finds no memory, is
    an error; nothing hangs, and nobody else notices."""
    value = os.urandom(1 << 20)
    with resp(cluster.nodes[0]) as client:
        assert client.call("SET", "large", value) == OK
    for node in cluster.nodes:
        with resp(node) as client:
            client.send(encode("GET", "large") * 400)
            replies = [client.read() for _ in range(400)]
            assert all(reply == value or isinstance(reply, Error) for reply in replies) and value in replies
            assert client.call("GET", "large") == value


def test_more_answers_than_a_link_has_room_for_come_all_the_same(cluster):
    """Each node is asked for all its partitions at once, and has 7 MB of names: a link keeps 4."""
    keys = [b"long-%d" % number + b"k" * 32_000 for number in range(700)]
    with resp(cluster.nodes[0]) as client:
        assert client.pipeline([["SET", key, "v"] for key in keys]) == [OK] * len(keys)
        assert sorted(client.call("KEYS", "long-*")) == sorted(keys)
        client.call("DEL", *keys)


@pytest.mark.parametrize("database", ["", "/db/18", "/db/8"])
def test_scripts_in_a_pipeline_keep_their_order_for_keys_that_they_do_not_declare(cluster, database):
    for node in cluster.nodes:
        # Only this node learns the text, so calls for other nodes are sent a second time.
        text = f"return #KEYS > 0 and redis.call('INCR', ARGV[1]) -- {node.id}{database}"
        digest = hashlib.sha1(text.encode()).hexdigest()
        commands, expected, counts = [["EVAL", text, 0]], [None], collections.Counter()
        draw = random.Random(1)
        for number in range(120):
            key = f"{{scripts-{node.id}-{draw.randrange(20)}}}"
            commands.append(["EVALSHA", digest, 1, f"{key}:{number}", key] if number % 20 else ["INCR", key])
            counts[key] += 1
            expected.append(counts[key])
        answers = http(node, "POST", f"{database}/pipeline", json.dumps(commands).encode()).json()
        assert answers == [{"result": result} for result in expected]


def test_a_script_that_is_out_of_memory_cancels_no_other_of_its_pipeline(cluster):
    commands = [["EVAL", "return redis.error_reply('OOM x')", 0], ["EVAL", "return 1", 0]] * 20
    for node in cluster.nodes:
        answers = http(node, "POST", "/db/8/pipeline", json.dumps(commands).encode()).json()
        assert [answer.get("result") for answer in answers] == [None, 1] * 20


@pytest.mark.parametrize("query, headers, status", [
    ("", {}, 201), ("?ttl=1h&stale=1h", {"Content-Type": "text/x-odd"}, 201), ("?%74tl=1h&%74ags=a", {}, 201),
    ("?ttl=1h&%61cks=1", {"Content-Encoding": "br"}, 201), ("?stale=1h", {}, 422), ("?tll=1h", {}, 422),
    ("", {"Content-Type": "x" * 2_000}, 422), ("", {"If-Match": "*"}, 412)])
def test_a_put_means_the_same_at_its_primary_and_at_other_nodes(cluster, query, headers, status):
    key = os.urandom(8).hex()
    for node in cluster.nodes:
        put = http(node, "PUT", f"/v1/cache/{key}{query}", b"value", headers)
        got = http(node, "GET", f"/v1/cache/{key}")
        assert (put.status, got.status) == (status, 200 if status == 201 else 404)
        if status == 201:
            assert (got.body, got.headers["etag"]) == (b"value", put.headers["etag"])
            assert {name: got.headers[name.lower()] for name in headers} == headers
            _, _, ttl = got.headers["cache-status"].partition("ttl=")
            assert int(ttl or -1) in (range(3_500, 3_601) if query else [-1])
            assert http(node, "PUT", f"/v1/cache/{key}{query}", b"", headers).status == 204
            assert http(node, "GET", f"/v1/cache/{key}").body == b""
            assert http(node, "DELETE", f"/v1/cache/{key}").status == 204


def test_a_forwarded_put_keeps_its_stale_time(cluster):
    for node in cluster.nodes:
        assert http(node, "PUT", "/v1/cache/soon-stale?ttl=1ms&stale=1h", node.id.encode()).status in (201, 204)
        wait_until(lambda: http(cluster.nodes[0], "GET", "/v1/cache/soon-stale").status == 404, "it has expired", 10)
        assert http(node, "GET", "/v1/cache/soon-stale?refresh=1s").body == node.id.encode()


def test_a_lease_that_a_stalled_primary_grants_late_is_given_back(cluster):
    asked, primary = cluster["n1"], cluster["n2"]
    for key in primary.own_keys("late-lease", 50)[:3]:
        # With `wait`, the node asks for the lease at once, without looking for a fresh value first.
        path = f"/v1/cache/{key}?refresh=1m&wait="
        primary.pause()
        try:
            refused = http(asked, "GET", path + "1ms", None, {"X-Tribe-Refresh": "lost", "X-Request-Timeout": "100ms"})
        finally:
            primary.resume()
        assert refused.status == 503
        assert "x-tribe-refresh" in http(asked, "GET", path + "5s").headers
