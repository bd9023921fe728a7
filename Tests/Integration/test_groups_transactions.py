"""Transactions in a durable database: atomic with commands on all keys, and sharing a sync in a pipeline."""
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from durable_groups import ask, crash_and_restart, durable, figure, group, primary
from job_clusters import planned
from resp_client import OK, Error, NullArray, Status

QUEUED = Status(b"QUEUED")


@pytest.fixture(scope="module", params=[1, 3])
def cluster(request):
    with planned(request.param, **durable(loops=2, replicas=request.param)) as cluster:
        yield cluster.start()


@pytest.fixture
def node(cluster):
    """Not the primary, if there is another node."""
    home = primary(cluster, 0)
    ask(home, ("FLUSHDB",), number=0)
    return (cluster.others(home) or [home])[0]


@pytest.fixture
def redis(node):
    with group(node, 0) as connection:
        yield connection


def transaction(*commands) -> list:
    return [("MULTI",), *commands, ("EXEC",)]


def test_no_reader_gets_between_a_flush_and_the_next_write(node, redis):
    assert redis.call("SET", "prices", "first") == OK
    is_over = threading.Event()

    def read() -> set:
        with group(node, 0) as reader:
            return {reader.call("EXISTS", "prices") for _ in iter(is_over.is_set, True)}

    with ThreadPoolExecutor(1) as pool:
        seen = pool.submit(read)
        replies = [redis.pipeline(transaction(("FLUSHDB",), ("SET", "prices", n)))[-1] for n in range(100)]
        is_over.set()
    assert replies == [[OK, OK]] * 100 and seen.result() == {1}


@pytest.mark.parametrize("is_changed", [False, True])
def test_commands_on_all_keys_see_their_transaction_also_after_watch(node, redis, is_changed):
    assert redis.pipeline([("SET", "old", 1), ("WATCH", "old")]) == [OK, OK]
    if is_changed:
        ask(node, ("SET", "old", 2), number=0)
    replies = redis.pipeline(transaction(
        ("DBSIZE",), ("FLUSHDB", "async"), ("RANDOMKEY",), ("RPUSH", "new", 1), ("DBSIZE",), ("KEYS", "n*"),
        ("SCAN", 0, "TYPE", "list"), ("RANDOMKEY",), ("SCAN", 0, "COUNT"), ("FLUSHDB", "now")))
    assert replies[1:-1] == [QUEUED] * 10
    syntax = Error(b"ERR syntax error")
    expected = [1, OK, None, 1, 1, [b"new"], [b"0", [b"new"]], b"new", syntax, syntax]
    assert replies[-1] == (NullArray if is_changed else expected)


def test_a_cursor_is_valid_inside_and_outside_transactions(redis):
    redis.pipeline([("SET", f"key:{number}", 1) for number in range(1_000)])
    cursor = None
    found = []
    while cursor != b"0":
        scan = ("SCAN", cursor or 0, "COUNT", 37)
        cursor, keys = redis.pipeline(transaction(scan))[-1][0] if len(found) % 2 else redis.call(*scan)
        found.append(keys)
    assert len(found) > 10
    assert sorted(key for keys in found for key in keys) == sorted(f"key:{n}".encode() for n in range(1_000))


def test_pipelined_transactions_share_syncs_and_keep_their_order(cluster, redis):
    home = primary(cluster, 0)
    before = figure(home, "tribe_group_appends_total", 0)
    commands = [c for _ in range(1_000) for c in transaction(("INCR", "rate"), ("EXPIRE", "rate", 60))]
    replies = redis.pipeline(commands)
    assert replies == [reply for n in range(1_000) for reply in (OK, QUEUED, QUEUED, [n + 1, 1])]
    assert figure(home, "tribe_group_appends_total", 0) - before < 100


def test_every_kind_of_transaction_keeps_its_place_in_a_pipeline(redis):
    script = "return redis.call('INCR', 'count')"
    digest = redis.call("SCRIPT", "LOAD", script)
    wrong_type = Error(b"WRONGTYPE Operation against a key holding the wrong kind of value")
    steps = [
        ([("SET", "count", 0)] * 3, OK),
        (transaction(("INCR", "count"), ("LPOP", "count"), ("DBSIZE",)), [1, wrong_type, 1]),
        (transaction(("GET", "count")), [b"1"]),
        (transaction(("EVALSHA", digest, 0), ("EVAL", script, 0)), [2, 3]),
        (transaction(("INCR", "count"), ("NOSUCH",)),
         Error(b"EXECABORT Transaction discarded because of previous errors.")),
        (transaction(), []),
        ([("MULTI",), ("INCR", "count"), ("DISCARD",)], OK),
        (transaction(("INCR", "count"), ("PUBLISH", "nobody", "x")), [4, 0]),
        (transaction(("SET", "long", "x" * 2_000_000), ("INCR", "count")), [OK, 5]),
        ([("WATCH", "count"), ("INCR", "count"), *transaction(("INCR", "count"))], NullArray),
        (transaction(*[("INCR", "count")] * 3_000), list(range(7, 3_007))),
        ([("GET", "count")], b"3006")]
    replies = iter(redis.pipeline([command for commands, _ in steps for command in commands]))
    assert [[next(replies) for _ in commands][-1] for commands, _ in steps] == [last for _, last in steps]


def test_a_flush_and_its_transaction_survive_a_crash(cluster, node):
    replies = ask(node, ("SET", "old", 1), *transaction(
        ("SET", "before", 1), ("SET", "both", 1), ("FLUSHDB",), ("SET", "both", 2), ("RPUSH", "after", 3)), number=0)
    assert replies[-1] == [OK, OK, OK, OK, 1]
    crash_and_restart(cluster)
    keys, both = ask(node, ("KEYS", "*"), ("GET", "both"), number=0)
    assert sorted(keys) == [b"after", b"both"] and both == b"2"
