"""In the cache of a cluster, a transaction across partitions is refused unless it only reads or only writes plainly."""
import pytest
from http_client import Connection
from resp_client import OK, QUEUED, Error, RESPConnection
from upstash import error, post

ADVICE = "use database 0, which keeps its keys together"
# So many keys are sure to lie in several partitions and on several nodes.
COUNT = 12


def for_each_key(key: str, *lines: str) -> list[list[str]]:
    """K stands for the key."""
    return [[f"{key}:{number}" if word == "K" else word for word in line.split()]
            for number in range(COUNT) for line in lines]


def transact(redis: RESPConnection, commands: list):
    *queued, replies = redis.pipeline([["MULTI"], *commands, ["EXEC"]])
    assert queued == [OK] + [QUEUED] * len(commands)
    return replies


def has_run(replies, commands: list) -> bool:
    return isinstance(replies, list) and len(replies) == len(commands) and not any(
        isinstance(reply, Error) for reply in replies)


@pytest.fixture
def cache(shared_cluster):
    with RESPConnection(shared_cluster["n1"].resp_port, database=16) as redis:
        yield redis


@pytest.mark.parametrize("lines", [
    ["INCR K"], ["SET K 1 NX"], ["SET K 1 XX"], ["SET K 1 EX 60 GET"], ["SET K 1 IFNE 2"], ["SET K 1", "GET K"],
    ["RPUSH K 1", "EXPIRE K 60"], ["GETDEL K"]], ids=" ".join)
def test_a_transaction_that_needs_to_be_atomic_is_refused_whole_and_runs_in_database_0(
        shared_cluster, cache, key, lines):
    commands = for_each_key(key, *lines)
    refusal = transact(cache, commands)
    assert refusal.code == "CROSSSLOT" and ADVICE.encode() in refusal.text
    with Connection(shared_cluster["n2"].port) as http:
        assert error(post(http, "/db/16/multi-exec", commands)).endswith(refusal.text.decode())
    assert cache.call("EXISTS", *[command[1] for command in commands]) == 0

    tagged = for_each_key(f"{{{key}}}", *lines)
    assert has_run(transact(cache, tagged), tagged)
    assert cache.call("SELECT", 0) == OK
    assert has_run(transact(cache, commands), commands)


@pytest.mark.parametrize("lines", [
    ["GET K", "TTL K", "HGETALL K"], ["SET K 1", "SET K 2 PX 60000"], ["SETEX K 60 1", "PSETEX K 60000 1"],
    ["MSET K 1 other 2", "EXPIRE K 60"], ["DEL K", "UNLINK K"],
    ["PEXPIRE K 60000", "EXPIREAT K 4000000000", "PEXPIREAT K 4000000000000", "PERSIST K"]], ids=" ".join)
def test_the_bulk_work_of_cache_libraries_runs(shared_cluster, cache, key, lines):
    commands = for_each_key(key, *lines)
    assert has_run(transact(cache, commands), commands)
    with Connection(shared_cluster["n2"].port) as http:
        answers = post(http, "/db/16/multi-exec", commands).json()
    assert [list(answer) for answer in answers] == [["result"]] * len(commands)
