"""No write removes another key that has the same hash (docs/security.md, "Tenants that do not trust each other")."""
from collections.abc import Iterator
from urllib.parse import quote_from_bytes

import placement
import pytest
from cluster import NAME, Cluster, ClusterMember
from durable_groups import ask, group
from job_clusters import running
from receiver import send
from resp_client import OK, Error, Word
from waiting import wait_until

# In a cluster called NAME, XXH3 ignores the eight bytes that follow this, whatever a database puts before it.
STEM = b"{t}".ljust(34, b"-") + bytes.fromhex("1ed1eb761588617a")
HELD, TWIN = STEM + b"resident", STEM + b"newcomer"
TAKEN = "same hash"
# The cache, and a durable database.
DATABASES = [16, 0]
# These lead to the twins' partition, and to others.
TAGS = ["{t}", "{a}", "{b}", "{c}"]
Command = tuple[Word, ...]


@pytest.fixture(scope="module", params=[1, 3], ids=["alone", "3-nodes"])
def cluster(request: pytest.FixtureRequest) -> Iterator[Cluster]:
    seed = placement.xxh3(NAME.encode())
    assert placement.xxh3(HELD, seed) == placement.xxh3(TWIN, seed)
    with running(request.param, jobPartitions=1, loops=2) as cluster:
        yield cluster


def path(key: bytes) -> str:
    return "/v1/cache/" + quote_from_bytes(key, safe="")


def fill(node: ClusterMember, number: int) -> None:
    ask(node, ("FLUSHDB",), ("SET", HELD, "kept"), number=number)
    for tag in TAGS:
        ask(node, ("SET", f"{tag}text", "a"), ("RPUSH", f"{tag}list", "a"), ("SADD", f"{tag}set", "a"), number=number)


def expect_nothing_lost(node: ClusterMember, number: int) -> None:
    assert ask(node, ("GET", HELD), ("EXISTS", TWIN), number=number) == [b"kept", 0]
    for tag in TAGS:
        reads = ("GET", f"{tag}text"), ("LRANGE", f"{tag}list", 0, -1), ("SMEMBERS", f"{tag}set")
        assert ask(node, *reads, number=number) == [b"a", [b"a"], [b"a"]], tag


def writes(tag: str) -> list[Command]:
    return [("MSET", f"{tag}text", "a", TWIN, "x"), ("RENAME", f"{tag}text", TWIN), ("RENAMENX", f"{tag}list", TWIN),
            ("COPY", f"{tag}set", TWIN), ("LMOVE", f"{tag}list", TWIN, "LEFT", "LEFT"),
            ("SMOVE", f"{tag}set", TWIN, "a"), ("SUNIONSTORE", TWIN, f"{tag}set")]


PLAIN: list[Command] = [
    ("SET", TWIN, "x"), ("SET", TWIN, "x" * 100_000), ("INCR", TWIN), ("APPEND", TWIN, "x"), ("RPUSH", TWIN, "x"),
    ("HSET", TWIN, "a", "x"), ("ZADD", TWIN, 1, "x"), ("XADD", TWIN, "*", "a", "x"), ("JSON.SET", TWIN, "$", "1"),
    ("COPY", HELD, TWIN), *writes("{t}")]
# A copy must not take these for a deletion of the other key.
DELETIONS: list[Command] = [
    ("DEL", TWIN), ("UNLINK", TWIN), ("GETDEL", TWIN), ("EXPIRE", TWIN, -1), ("SET", TWIN, "x", "PXAT", 1),
    ("SINTERSTORE", TWIN, "{t}none")]


@pytest.mark.parametrize("number", DATABASES)
def test_no_command_stores_a_twin_or_loses_its_source(cluster: Cluster, number: int) -> None:
    node = cluster.nodes[-1]
    fill(node, number)
    with group(node, number) as redis:
        for words in PLAIN:
            script = ("EVAL", "return redis.call(unpack(ARGV))", 1, TWIN, *words)
            for way in ([words], [("MULTI",), words, ("EXEC",)], [script]):
                assert TAKEN in str(redis.pipeline(way)[-1]), (words[0], way[0][0])
                assert redis.call("GET", HELD) == b"kept"
        for words in (words for tag in TAGS for words in writes(tag)):
            reply = redis.call(*words)
            assert TAKEN in str(reply) or len(cluster.nodes) > 1 and "CROSSSLOT" in str(reply), words
    expect_nothing_lost(node, number)


@pytest.mark.parametrize("number", DATABASES)
def test_a_key_is_not_lost_on_the_way_to_its_twin(cluster: Cluster, number: int) -> None:
    node = cluster.nodes[-1]
    for creation, move in [(("SET", HELD, "a"), ("RENAME", HELD, TWIN)),
                           (("RPUSH", HELD, "a"), ("LMOVE", HELD, TWIN, "LEFT", "LEFT")),
                           (("SADD", HELD, "a"), ("SMOVE", HELD, TWIN, "a"))]:
        ask(node, ("FLUSHDB",), creation, number=number)
        with group(node, number) as redis:
            is_refused = isinstance(redis.call(*move), Error)
            assert redis.call("KEYS", "*") == [HELD if is_refused else TWIN], move[0]


@pytest.mark.parametrize("number", DATABASES)
def test_a_twin_stays_in_its_database_if_it_cannot_move(cluster: Cluster, number: int) -> None:
    node = cluster.nodes[-1]
    fill(node, number)
    ask(node, ("SET", TWIN, "x"), number=17)
    with group(node, 17) as redis:
        for words in ("MOVE", TWIN, number), ("COPY", TWIN, TWIN, "DB", number):
            assert isinstance(redis.call(*words), Error) and redis.call("GET", TWIN) == b"x", words[0]
    expect_nothing_lost(node, number)


@pytest.mark.parametrize("number", DATABASES)
def test_a_name_is_free_once_its_twin_is_gone(cluster: Cluster, number: int) -> None:
    with group(cluster.nodes[-1], number) as redis:
        assert redis.call("FLUSHDB") == OK and TAKEN in str(redis.call("MSET", HELD, 1, TWIN, 2))
        assert redis.call("SET", HELD, "brief", "PX", 50) == OK
        wait_until(lambda: redis.call("SET", TWIN, "next") == OK, "the first has expired")
        assert redis.pipeline([("MULTI",), ("DEL", TWIN), ("SET", HELD, "last"), ("EXEC",)])[-1] == [1, OK]
        assert redis.call("KEYS", "*") == [HELD]


def test_the_copies_and_files_keep_a_key_whose_twin_was_written_and_deleted(cluster: Cluster) -> None:
    node = cluster.nodes[-1]
    assert send(node, "PUT", path(HELD), 7).status == 201
    for method, end, body in [("PUT", "", 1), ("POST", "/increment", {"by": 1})]:
        answer = send(node, method, path(TWIN) + end, body)
        assert answer.json()["code"] == "invalid_key" and TAKEN in answer.json()["detail"]
    assert send(node, "DELETE", path(TWIN)).status < 500
    for number in DATABASES:
        fill(node, number)
        with group(node, number) as redis:
            redis.pipeline([*PLAIN, *DELETIONS])

    def expect_all(node: ClusterMember) -> None:
        for number in DATABASES:
            expect_nothing_lost(node, number)
        assert [send(node, "GET", path(HELD)).body, send(node, "GET", path(TWIN)).status] == [b"7", 404]

    expect_all(node)
    # After a crash, only another copy has the cache.
    for victim in cluster.nodes if len(cluster.nodes) > 1 else []:
        victim.kill()
        victim.start()
        cluster.wait_until_settled()
        expect_all(victim)
    for each in cluster.nodes:
        assert each.stop() == 0
    expect_all(cluster.start().nodes[0])
