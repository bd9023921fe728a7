"""Small commands that ask for much: what replies, open transactions and watched keys cost is bounded."""
import contextlib
import os
import re
from pathlib import Path

import pytest

from resp_client import OK, QUEUED, Error, RESPConnection, encode
from waiting import wait_until

MIB = 1 << 20
# Just short enough not to be sent by reference.
SHORT = b"v" * 16_000
COPIED_MAX = 256 * MIB
TOO_LARGE = Error(b"ERR the strings of a reply have at most 268435456 bytes: ask for less at once")
SKIPPED = Error(b"ERR skipped because an earlier command failed")
FITTING = COPIED_MAX // len(SHORT)


@pytest.fixture(params=[1, 2], ids=["1-loop", "2-loops"])
def roomy(request, start_node):
    return start_node(memory="1GiB", loops=request.param)


@pytest.fixture(params=[1, 2], ids=["1-loop", "2-loops"])
def small(request, start_node):
    return start_node(memory="64MiB", loops=request.param)


def growth(node, act) -> int:
    """By how much resident memory is larger after `act` than before."""
    before = node.resident_bytes()
    act()
    return node.resident_bytes() - before


def memory_used(client: RESPConnection) -> int:
    return int(re.search(rb"used_memory:(\d+)", client.call("INFO", "memory"))[1])


def test_a_part_of_a_large_value_is_the_right_one(roomy):
    value = os.urandom(MIB)
    with RESPConnection(roomy.resp_port, database=16) as client:
        for key in "abcd":
            assert client.call("SET", key, value) == OK
            for start, end in [(0, -2), (1, -1), (5, 5 + 16_383), (5, 5 + 16_384), (-20_000, -1), (MIB - 1, MIB)]:
                stop = end % MIB + 1 if end < MIB else MIB
                assert client.call("GETRANGE", key, start, end) == value[start % MIB:stop]
            part = client.call("GETRANGE", key, 1, -1)
            assert client.call("SETRANGE", key, 1, b"X" * 100) == MIB
            assert part == value[1:]
            client.send(encode("MULTI") + encode("GETRANGE", key, 1, -2) + encode("EXEC"))
            assert [client.read(), client.read(), client.read()] == [
                OK, QUEUED, [b"X" * 100 + value[101:-1]]]


@pytest.mark.parametrize("key", "abcd")
def test_parts_of_a_large_value_that_nobody_reads_cost_no_memory(start_node, key):
    """All of them are made on the loop of the key, whether or not that is the client's."""
    node = start_node(memory="64MiB", loops=2)
    with RESPConnection(node.resp_port, database=16) as client, RESPConnection(node.resp_port, database=16) as other:
        assert client.call("SET", key, b"v" * MIB) == OK

        def ask():
            client.send(encode("GETRANGE", key, 0, -2) * 800)
            wait_until(lambda: b"cmd=getrange" in other.call("CLIENT", "LIST"), "they are begun")
            for _ in range(20):
                assert other.call("MGET", *"abcdefgh")

        assert growth(node, ask) < 32 * MIB


def test_many_copies_of_short_values_are_an_error(roomy):
    with RESPConnection(roomy.resp_port, database=16) as client:
        assert client.call("SET", "k", SHORT) == OK
        assert client.call("MGET", *["k"] * (FITTING + 1)) == TOO_LARGE
        assert client.call("MGET", *["k"] * 1_000) == [SHORT] * 1_000
        reply = client.call("MGET", *["k"] * FITTING)
        assert len(reply) == FITTING and set(reply) == {SHORT}


def test_a_stall_does_not_lower_the_limit_of_a_reply(start_node):
    node, count = start_node(memory="1GiB", loops=2), 65 * MIB // len(SHORT)
    with RESPConnection(node.resp_port, database=16) as client:
        for key in "abcd":
            assert client.call("SET", key, SHORT) == OK
            with node.stalled(0.6):
                client.send(encode("MGET", *[key] * count))
            reply = client.read()
            assert not isinstance(reply, Error)
            assert len(reply) == count and set(reply) == {SHORT}


def test_a_reply_that_is_too_large_for_a_peer_names_that_limit(start_cluster):
    cluster = start_cluster(2, settings={"cache": {"memory": "1GiB"}})
    cluster.wait_until_copied()
    errors = set()
    for node in cluster.running():
        with RESPConnection(node.resp_port, database=16) as client:
            assert client.call("SET", "k", SHORT) == OK
            reply = client.call("MGET", *["k"] * (65 * MIB // len(SHORT)))
            if isinstance(reply, Error):
                errors.add(reply)
    assert errors == {Error(b"ERR the strings of a reply have at most 67141632 bytes: ask for less at once")}


@pytest.mark.memory
@pytest.mark.parametrize("command", ["EXISTS", "TOUCH"])
def test_counting_keys_of_several_loops_copies_no_values(start_node, command):
    node, keys = start_node(memory="256MiB", loops=2), range(4_000)

    def peak() -> int:
        return int(re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{node.process.pid}/status").read_text())[1]) << 10

    with RESPConnection(node.resp_port, database=16) as client:
        assert all(client.call("SET", key, SHORT) == OK for key in keys)
        before = peak()
        assert client.call(command, *keys) == len(keys)
    assert peak() - before < len(keys) * len(SHORT) / 4


def test_a_thing_is_not_named_as_often_as_a_client_likes(roomy):
    with RESPConnection(roomy.resp_port, database=16) as client:
        assert client.call("SETBIT", "long", 8 * 4 * MIB - 1, 1) == 0
        refused = client.call("BITOP", "OR", "all", *["long"] * 257)
        assert refused == Error(b"ERR BITOP takes sources of 1024 MB together at most")
        assert client.call("BITOP", "OR", "all", *["long"] * 2) == 4 * MIB
        for question in ("INFO", "DOCS"):
            refused = client.call("COMMAND", question, *["get"] * 10_000)
            assert refused == Error(b"ERR more names than there are commands")


@pytest.mark.parametrize("first, last, count", [("INCR", 2, b"2"), ("EXISTS", SKIPPED, None)])
def test_a_transaction_with_too_large_a_reply_finishes_only_if_it_has_written(roomy, first, last, count):
    with RESPConnection(roomy.resp_port, database=16) as client:
        assert client.call("SET", "k", SHORT) == OK
        client.send(encode("MULTI") + encode(first, "n") + encode("GET", "k") * (FITTING + 1) + encode("INCR", "n")
                    + encode("EXEC"))
        assert [client.read() for _ in range(FITTING + 4)] == [OK] + [QUEUED] * (FITTING + 3)
        reply = client.read()
        assert reply[-2:] == [TOO_LARGE, last] and set(reply[1:-2]) == {SHORT}
        assert client.call("GET", "n") == count


def test_a_large_reply_that_nobody_reads_is_charged(small):
    """32 MiB for each, in a node of 64 MiB: some get an error instead, or what is left of the cache: nothing."""
    count = 32 * MIB // len(SHORT)
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(RESPConnection(small.resp_port, database=16)) for _ in range(8)]
        assert clients[0].call("SET", "k", SHORT) == OK

        def ask():
            for client in clients:
                client.send(encode("MGET", *["k"] * count))
                assert client.socket.recv(1) in (b"*", b"-")

        assert growth(small, ask) < 200 * MIB
        for client in clients:
            client.close()
        with RESPConnection(small.resp_port, database=16) as client:
            wait_until(lambda: memory_used(client) < 8 * MIB, "the memory is given back")
            assert client.call("SET", "k", SHORT) == OK
            assert client.call("MGET", *["k"] * count) == [SHORT] * count
            wait_until(lambda: memory_used(client) < 8 * MIB, "the memory is given back again")


def test_short_replies_that_nobody_reads_are_charged(small):
    """A mebibyte for each of many clients is too much to be had for nothing."""
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(RESPConnection(small.resp_port, database=16)) for _ in range(30)]
        assert clients[0].call("SET", "k", SHORT) == OK
        before = memory_used(clients[0])
        for client in clients[1:]:
            client.send(encode("GET", "k") * 800)
        wait_until(lambda: memory_used(clients[0]) > before + 20 * MIB, "what is unread is charged")
        for client in clients[1:]:
            client.close()
        wait_until(lambda: memory_used(clients[0]) < before + MIB, "the memory is given back")


def test_a_key_that_is_watched_again_costs_nothing(small):
    with RESPConnection(small.resp_port, database=16) as client:
        key = b"k" * 30_000

        def watch():
            for _ in range(40):
                assert client.pipeline([("WATCH", key)] * 50) == [OK] * 50

        assert growth(small, watch) < 16 * MIB
        assert client.call("SET", key, 1) == OK
        assert client.call("MULTI") == OK
        assert not client.call("EXEC")


def test_more_keys_than_a_client_may_watch_are_an_error(small):
    with RESPConnection(small.resp_port, database=16) as client:
        assert client.call("WATCH", *range(1 << 16)) == OK
        assert client.call("WATCH", "one more").text == b"ERR a client watches at most 65536 keys of 8388608 bytes"
        assert client.call("WATCH", 0, 1) == OK
        assert client.call("UNWATCH") == OK
        assert client.call("WATCH", "one more") == OK
        assert client.call("WATCH", *(b"%030000d" % number for number in range(300))).code == "ERR"


def test_watched_keys_are_charged(small):
    """Some 20 MiB for each, in a node of 64 MiB."""
    names = [b"%0117d" % number for number in range(65_000)]
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(RESPConnection(small.resp_port, database=16)) for _ in range(20)]
        replies = []
        assert growth(small, lambda: replies.extend(client.call("WATCH", *names) for client in clients)) < 320 * MIB
        assert replies[0] == OK and {reply.code for reply in replies if reply != OK} == {"OOM"}


@pytest.mark.memory
def test_open_transactions_are_charged(small):
    """20 MiB in each of a dozen, in a node of 64 MiB."""
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(RESPConnection(small.resp_port, timeout=60, database=16)) for _ in range(12)]
        replies = []

        def queue():
            for client in clients:
                assert client.call("MULTI") == OK
                # What arrives at once is short enough not to be charged by itself.
                for _ in range(400):
                    replies.extend(client.pipeline([("SET", "k", b"x" * 10_000)] * 5))

        assert growth(small, queue) < 96 * MIB
        refused = [reply for reply in replies if reply != QUEUED]
        assert len(replies) - len(refused) > 1_000 and {reply.code for reply in refused} == {"OOM"}
        outcomes = [client.call("EXEC") for client in clients]
        aborted = [outcome for outcome in outcomes if isinstance(outcome, Error)]
        assert len(aborted) > 6 and {outcome.code for outcome in aborted} == {"EXECABORT"}
        assert clients[0].call("MULTI") == OK
        for _ in range(100):
            assert clients[0].pipeline([("SET", "k", b"x" * 10_000)] * 5) == [QUEUED] * 5
        assert clients[0].call("EXEC") == [OK] * 500


def test_repeated_data_is_limited_by_the_size_of_the_cache(start_node):
    count = 16 * MIB // len(SHORT) + 1
    with RESPConnection(start_node(memory="16MiB", loops=1).resp_port, database=16) as client:
        client.pipeline([("SET", "k", SHORT), ("HSET", "h", "f", SHORT), ("SADD", "s", SHORT), ("ZADD", "z", 1, SHORT),
                         ("XADD", "x", "*", "f", SHORT)])
        for command in [("MGET", *["k"] * count), ("HMGET", "h", *["f"] * count), ("SRANDMEMBER", "s", -count),
                        ("HRANDFIELD", "h", -count, "WITHVALUES"), ("ZRANDMEMBER", "z", -count),
                        ("XREAD", "STREAMS", *["x"] * count, *[0] * count)]:
            assert b"at most %d bytes" % (16 * MIB) in client.call(*command).text, command[0]
        assert b"at most 16 MiB" in client.call("SORT", "s", "ALPHA", *["GET", "#"] * count).text
