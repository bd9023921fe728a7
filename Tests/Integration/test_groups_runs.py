"""Runs of plain reads or writes for a durable database travel as one batch, which no client can tell."""
import contextlib

import pytest
from durable_groups import ask, durable, figure, group, primary
from expectations import metrics, total
from http_client import Connection
from job_clusters import running
from resp_client import OK, PONG, Error, Map, Null, NullArray, Status, encode
from waiting import wait_until

pytestmark = pytest.mark.heavy

INCR = ("INCR", "count")
GET = ("GET", "count")
PING = ("PING",)


@pytest.fixture(scope="module")
def cluster():
    with running(3, **durable(loops=2, replicas=3)) as cluster:
        cluster.wait_until_copied(copies=3)
        for number in (8, 9):
            ask(cluster["n1"], number=number)
        yield cluster


@pytest.fixture
def each_route(cluster):
    """Yields connections to an empty database: at each node, one of the connection's loop and one of the other."""
    def connections():
        for node in cluster.nodes:
            with group(node) as redis:
                for number in (8, 9):
                    assert redis.pipeline([("SELECT", number), ("FLUSHDB",)]) == [OK, OK]
                    yield redis

    with contextlib.closing(connections()) as routes:
        yield routes


def counted(commands: list[tuple]) -> list:
    """The replies to INCR, GET and PING, if they run in order."""
    count, replies = 0, []
    for command in commands:
        count += command == INCR
        replies.append({INCR: count, GET: b"%d" % count if count else None, PING: PONG}[command])
    return replies


def codes(replies: list) -> list:
    return [reply.code if isinstance(reply, Error) else reply for reply in replies]


@pytest.mark.parametrize("commands", [
    [INCR] * 2, [INCR] * 3, [GET] * 3, [INCR] * 1_500 + [GET] * 1_500 + [INCR], [GET, INCR] * 40,
    ([INCR] * 20 + [GET] * 20) * 3, [INCR] * 5 + [PING] + [GET] * 5 + [PING, INCR],
], ids=["short", "writes", "reads", "several batches", "pairs", "mixed", "pings"])
def test_commands_run_once_and_in_order(each_route, commands):
    for redis in each_route:
        assert [*redis.pipeline(commands), redis.call(*GET)] == counted([*commands, GET])


@pytest.mark.parametrize("length", [5, 600])
def test_a_run_is_answered_while_its_next_command_is_still_arriving(each_route, length):
    for redis in each_route:
        redis.send(encode(*INCR) * length + encode(*INCR)[:9])
        assert [redis.read() for _ in range(length)] == counted([INCR] * length)
        redis.send(encode(*INCR)[9:])
        assert redis.read() == length + 1


@pytest.mark.parametrize("command, reply, count_after", [
    (("DEL", "count"), 1, 0), (("SETRANGE", "count", 0, 7), 1, 7), (("SET", "long", "x" * 20_000), OK, 4),
    (("EVAL", "return redis.call('INCR', 'count')", 0), 5, 5),
], ids=["deletion", "edit", "long", "script"])
def test_another_kind_of_command_keeps_its_place_in_a_run(each_route, command, reply, count_after):
    for redis in each_route:
        assert redis.pipeline([*[INCR] * 4, command, INCR]) == [1, 2, 3, 4, reply, count_after + 1]


@pytest.mark.parametrize("commands, appends_max", [
    ([("SET", "a", 1)] * 2, 1),
    ([("SET", f"key{number}", 1) for number in range(500)], 2),
    ([("GET", "large")] * 100, 0),
    ([("SET", "a", 1), ("GET", "large")] * 100, 4),
    ([("SET", "a", 1)] * 5 + [("GET", "large"), ("SET", "a", 1)] * 100, 4),
    ([("SET", f"key{number}", "x" * 5_000) for number in range(200)], 10),
    ([("SET", f"key{number}", "x" * 400) for number in range(5_000)], 20),
], ids=["short", "writes", "reads", "long reads between writes", "the same behind a run", "cut", "bulk load"])
def test_plain_commands_share_their_syncs(cluster, commands, appends_max):
    owner = primary(cluster)
    with group(owner) as redis:
        assert redis.call("SET", "large", "x" * 20_000) == OK

        def appends() -> float:
            before = figure(owner, "tribe_group_appends_total")
            assert set(redis.pipeline(commands)) <= {OK, b"x" * 20_000}
            return figure(owner, "tribe_group_appends_total") - before

        # A loop may end its turn between two commands, so the best try counts.
        wait_until(lambda: appends() <= appends_max, f"at most {appends_max} appends")


def test_an_error_within_a_run_affects_only_its_command(each_route):
    for redis in each_route:
        writes = [INCR, ("LPUSH", "count", 1), INCR, ("INCR",), INCR, ("NOSUCH",), ("INCRBY", "count", "x"), INCR]
        assert codes(redis.pipeline(writes)) == [1, "WRONGTYPE", 2, "ERR", 3, "ERR", "ERR", 4]
        reads = [GET, ("LLEN", "count"), ("GET",), GET, GET]
        assert codes(redis.pipeline(reads)) == [b"4", "WRONGTYPE", "ERR", b"4", b"4"]


@pytest.mark.parametrize("protocol, null", [(2, None), (3, Null)])
def test_a_run_has_the_same_replies_as_single_commands(each_route, protocol, null):
    reads = [("GET", "none"), ("TTL", "none"), ("TYPE", "hash"), ("GET", "empty"), ("ZSCORE", "zset", "a"),
             ("HMGET", "hash", "a", "b"), *[("GET", "large")] * 4, ("HGETALL", "hash")]
    for redis in each_route:
        redis.pipeline([("HELLO", protocol), ("SET", "empty", ""), ("SET", "large", "x" * 100_000),
                        ("ZADD", "zset", 1.5, "a"), ("HSET", "hash", "a", 1)])
        replies = redis.pipeline(reads)
        assert replies == [redis.call(*read) for read in reads]
        assert replies[:3] == [null, -2, Status(b"hash")] and isinstance(replies[-1], Map) == (protocol == 3)


def test_a_run_of_reads_after_watch_is_current_and_keeps_the_watch(cluster):
    transaction = [("MULTI",), INCR, ("EXEC",)]
    for node in cluster.nodes:
        with group(node) as redis, group(cluster.others(node)[0]) as rival:
            assert rival.call("SET", "count", 1) == OK
            assert redis.pipeline([("WATCH", "count"), *[GET] * 5]) == [OK, *[b"1"] * 5]
            assert rival.pipeline([INCR] * 3) == [2, 3, 4]
            assert redis.pipeline([GET] * 5) == [b"4"] * 5
            assert redis.pipeline(transaction)[-1] == NullArray
            assert redis.pipeline([("WATCH", "count"), *[GET] * 5, *transaction])[-1] == [5]


def test_a_follower_answers_pipelined_reads_of_the_cache_itself_unless_they_follow_watch(cluster):
    keys = [f"key{number}" for number in range(120)]
    with group(cluster["n1"], 16) as redis, Connection(cluster["n1"].port) as client:
        def local_share() -> float:
            before = total(metrics(client), "tribe_cache_hits_total")
            assert redis.pipeline(("GET", key) for key in keys) == [b"1"] * len(keys)
            return (total(metrics(client), "tribe_cache_hits_total") - before) / len(keys)

        redis.pipeline(("SET", key, 1) for key in keys)
        wait_until(lambda: local_share() == 1, "local reads")
        assert redis.call("WATCH", "other") == OK
        assert local_share() < 0.6
