"""A read of stored keys waits for no disk (durable rule: clean requests).

test_groups_unconfirmed.py has the other half: a read of a key that is not stored yet does wait.
"""
from contextlib import ExitStack

import pytest
from node_requests import connect
from resp_client import OK, QUEUED
from stalled_logs import (
    SHAPES,
    Request,
    let_replies_arrive,
    slot,
    stallable,
    stalled,
    store,
    transaction,
    unconfirmed,
)
from waiting import wait_until

STORED = [["FLUSHDB"], ["SET", "text", "a"], ["HSET", "hash", "field", "b"]]
CHANGE = [["SET", "dirty", "new"]]
GET = "return redis.call('GET', KEYS[1])"
# The commands of a request, its REST route if it has one, and its replies.
READS = [
    ([["GET", "text"]], None, [b"a"]),
    ([["GET", "absent"]], None, [None]),
    ([["HGETALL", "hash"]], None, [[b"field", b"b"]]),
    ([["MGET", "text", "absent", "text"]], None, [[b"a", None, b"a"]]),
    ([["EVAL_RO", GET, 1, "text"]], None, [b"a"]),
    (transaction(["GET", "text"], ["HLEN", "hash"]), None, [OK, QUEUED, QUEUED, [b"a", 1]]),
    ([["GET", "text"], ["HLEN", "hash"]] * 20, None, [b"a", 1] * 20),
    ([["GET", "text"], ["MGET", "text", "absent"], ["EVAL_RO", GET, 1, "text"]], None, [b"a", [b"a", None], b"a"]),
    ([["GET", "text"]], "/db/0", [{"result": "a"}]),
    ([["MGET", "text", "absent"]], "/db/0", [{"result": ["a", None]}]),
    ([["GET", "text"], ["HLEN", "hash"]], "/db/0/pipeline", [[{"result": "a"}, {"result": 1}]]),
    ([["GET", "text"], ["HLEN", "hash"]], "/db/0/multi-exec", [[{"result": "a"}, {"result": 1}]]),
]
# These could write, so they begin only until the log is silent.
SCRIPTS_THAT_ONLY_READ = [
    ([["EVAL", GET, 1, "text"]], None, [b"a"]),
    ([["EVAL", GET, 1, "text"]], "/db/0", [{"result": "a"}]),
]
# So do these. A cluster logs them, for the sake of their retries.
WRITES_WITHOUT_A_CHANGE = [
    ([["RPOP", "absent"]], None, [None]),
    ([["SET", "text", "b", "NX"]], None, [None]),
    ([["RPOP", "absent"]], "/db/0", [{"result": None}]),
]

assert slot("dirty") not in map(slot, ["text", "hash", "absent"])


@pytest.fixture(scope="module", params=SHAPES)
def shared(request, tmp_path_factory):
    with stallable(request.param, tmp_path_factory.mktemp("disks")) as cluster:
        yield cluster


@pytest.fixture
def cluster(shared):
    store(shared["n1"], STORED)
    return shared


def expect_answers(cluster, may_be_silent: bool = False):
    """Connections take the loops in turn, so each request is sent three times."""
    could_write = SCRIPTS_THAT_ONLY_READ + WRITES_WITHOUT_A_CHANGE * (len(cluster.nodes) == 1)
    reads = READS if may_be_silent else could_write + READS
    with ExitStack() as stack:
        sent = [((str(commands[:3]), route, node.id), stack.enter_context(Request(node, commands, route)), replies)
                for commands, route, replies in reads for node in cluster.nodes for _ in range(3)]
        try:
            wait_until(lambda: all(request.is_answered() for _, request, _ in sent), "all are answered", 10)
        finally:
            assert {name: request.replies for name, request, replies in sent if request.replies != replies} == {}


def test_reads_of_other_keys_are_answered_while_every_disk_stalls(cluster):
    with unconfirmed(cluster, CHANGE):
        expect_answers(cluster)


def test_a_key_is_clean_again_once_it_is_stored(cluster):
    with unconfirmed(cluster, [["DEL", "text"]]):
        pass
    store(cluster["n1"], STORED[1:])
    with unconfirmed(cluster, CHANGE):
        expect_answers(cluster)


def test_a_read_behind_its_own_connections_write_waits_and_keeps_its_place(cluster):
    with ExitStack() as stack:
        with stalled(cluster.nodes):
            requests = [stack.enter_context(Request(node, [["INCR", key], ["GET", "text"], ["GET", key]]))
                        for node in cluster.nodes for key in (f"{node.id}:{number}" for number in range(3))]
            assert not any(let_replies_arrive(requests))
        assert [request.finish() for request in requests] == [[1, b"a", b"1"]] * len(requests)


def test_a_connection_that_has_written_reads_without_the_disk_again(cluster):
    with ExitStack() as stack:
        connections = [stack.enter_context(connect(node)) for node in cluster.nodes for _ in range(3)]
        for redis in connections:
            assert redis.pipeline([["HSET", "hash", "field", "b"], ["GET", "text"]]) == [0, b"a"]
        with unconfirmed(cluster, CHANGE):
            assert [redis.call("GET", "text") for redis in connections] == [b"a"] * len(connections)


def test_a_clean_read_behind_a_dirty_one_keeps_its_place(cluster):
    with ExitStack() as stack:
        with unconfirmed(cluster, CHANGE):
            requests = [stack.enter_context(Request(node, [["GET", "dirty"], ["GET", "text"]]))
                        for node in cluster.nodes for _ in range(3)]
            assert not any(let_replies_arrive(requests))
        assert [request.finish() for request in requests] == [[b"new", b"a"]] * len(requests)


@pytest.mark.parametrize("words, reply", [
    (["WATCH", "text"], OK), (["EVAL", f"redis.call('PUBLISH', 'news', 1) {GET}", 1, "text"], b"a")],
    ids=["WATCH", "EVAL"])
def test_a_watch_and_a_script_that_has_published_wait(cluster, words, reply):
    with ExitStack() as stack:
        with unconfirmed(cluster, CHANGE):
            requests = [stack.enter_context(Request(node, [words])) for node in cluster.nodes for _ in range(3)]
            assert not any(let_replies_arrive(requests))
        assert [request.finish() for request in requests] == [[reply]] * len(requests)
