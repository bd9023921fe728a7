"""Tribe beside Redis: random commands of the whole table, and every reply the same but for the listed differences.

scripts/soak differential is the long form.
"""
import random
import re
from pathlib import Path

import pytest

from differential import runner, shrinking
from differential.commands import CONTAINERS, FAMILY_LINES, FORMS, GRAMMAR, IN_BLOCKS, LEFT_OUT
from differential.replies import Leeway, are_same
from resp_client import OK, Error, NullArray, Push
from servers import Redis

CALLS = 4_000
# The same calls every time: new ones are the business of the soak, whose seeds are random and which may take its time
# over what it finds.
SEEDS = {2: 20_261_124, 3: 20_261_125}


@pytest.fixture(scope="module")
def redis():
    with runner.reference_server() as server:
        yield server


@pytest.fixture(scope="module", params=[1, 4], ids=["1-loop", "4-loops"])
def tribe(request):
    with runner.tested_server(request.param) as server:
        yield server


@pytest.mark.parametrize("protocol", [2, 3], ids=["RESP2", "RESP3"])
def test_replies_are_those_of_redis(tribe, redis, protocol):
    seed = SEEDS[protocol]
    result = runner.compare(tribe, redis, protocol, seed, CALLS)
    told = [shrinking.describe(finding, shrinking.shrink(finding, tribe, redis)) for finding in result.findings]
    assert not told, "\n".join(told)
    assert 0.3 < result.valid / (result.valid + result.invalid) < 0.8


def test_the_grammar_knows_every_command_of_the_table(tribe):
    assert runner.listed_names(tribe) <= runner.KNOWN_NAMES
    assert runner.names_of(tribe)


def test_every_command_that_is_answered_is_listed_and_the_other_way_round(tribe):
    listed = runner.listed_names(tribe)
    assert runner.answered_names(tribe) <= listed
    assert listed - runner.answered_names(tribe) <= LEFT_OUT.keys() | CONTAINERS


def test_the_table_has_every_command_of_the_grammar(tribe):
    """So that nothing goes untested because it is missing."""
    missing = ({form.name for form in FORMS} | IN_BLOCKS) - runner.answered_names(tribe)
    assert not missing, sorted(missing)


def test_a_call_by_the_grammar_is_one_that_redis_has(redis):
    with runner.RESPConnection(redis.resp_port) as connection:
        names = {name.decode() for name in connection.call("COMMAND", "LIST")}
    absent = {form.name for form in FORMS} - names
    assert not absent, absent
    assert not (IN_BLOCKS | CONTAINERS) - names


def test_every_line_of_the_grammar_is_read():
    assert len(FORMS) == sum(1 for line in GRAMMAR.splitlines() if line.strip())
    assert not {form.name for form in FORMS} & LEFT_OUT.keys()


LOOKUPS = """
GET s; GET none; GETEX s EX 100; GETDEL none; GETSET s v; SET s v GET; SET s v NX; SET s v XX; SETNX s v
SETEX s 100 v; MGET s none s; MSET s 1 t 2; MSETNX s 1 t 2; APPEND s x; APPEND new1 x; STRLEN s; STRLEN none
GETRANGE s 0 1; GETRANGE s 0 -1; GETRANGE s -1 -3; GETRANGE none 0 1; SUBSTR s 0 1; SETRANGE s 0 x; INCR n; INCR new2
INCRBYFLOAT n 1.5; INCRBYFLOAT new3 1; LCS s t; LCS s none; SETBIT s 1 1; GETBIT s 1; GETBIT none 1; BITCOUNT s
BITCOUNT none; BITPOS s 1; BITPOS none 1; BITOP AND d s none; BITOP NOT d none; BITFIELD s GET u8 0 GET u8 8
BITFIELD s SET u8 0 1 GET u8 0; BITFIELD none GET u8 0; BITFIELD_RO s GET u8 0; EXISTS s none s; TOUCH s none; TYPE s
TYPE none; TTL s; TTL none; PTTL s; EXPIRETIME s; EXPIRE s 100; EXPIRE none 100; PERSIST s; PERSIST none; RENAME s s2
RENAME s2 s; RENAMENX s t; COPY s t; COPY s t REPLACE; COPY none t; OBJECT ENCODING s; OBJECT ENCODING none
OBJECT REFCOUNT s; OBJECT FREQ none; MEMORY USAGE s; DEL t none; UNLINK t; DBSIZE; KEYS *; RANDOMKEY; GETDEL s
RPUSH l 1 2 3; LPOP l; LPOP none; LLEN l; LLEN none; LRANGE l 0 1; LMOVE l l2 LEFT LEFT; LPOS l 1; SORT l; HSET h a 1
HGET h a; HGET h b; HGETALL none; HINCRBY h a 1; HDEL h b; HSCAN h 0; OBJECT ENCODING h; SADD m a b; SISMEMBER m a
SINTER m none; SUNIONSTORE m2 m none; SMOVE m m2 a; SPOP m; ZADD z 1 a 2 b; ZSCORE z a; ZRANGE none 0 1; ZUNION 2 z none
ZUNIONSTORE z2 2 z m2; ZRANGESTORE z2 z 0 1; ZPOPMIN z; GEOADD g 1 1 a; GEOPOS g a; PFADD p a; PFCOUNT p none
PFMERGE q p
"""


def hits_and_misses(server) -> dict[str, tuple[int, int]]:
    """What each of `LOOKUPS` adds to keyspace_hits and keyspace_misses."""
    counts = {}
    with runner.RESPConnection(server.resp_port, database=16) as connection:
        for words in (["FLUSHALL"], ["SET", "s", "abc"], ["SET", "t", "bcd"], ["SET", "n", "5"]):
            assert connection.call(*words) == OK
        for call in LOOKUPS.replace("\n", ";").split(";"):
            if call.strip():
                connection.call("CONFIG", "RESETSTAT")
                connection.call(*call.split())
                stats = dict(line.split(b":") for line in connection.call("INFO", "stats").split() if b":" in line)
                counts[call.strip()] = int(stats[b"keyspace_hits"]), int(stats[b"keyspace_misses"])
    return counts


def test_lookups_are_counted_as_redis_counts_them(tribe, redis):
    assert hits_and_misses(tribe) == hits_and_misses(redis)


def test_commands_for_structures_are_described_as_in_redis(tribe, redis):
    """Their arity, flags, key positions and categories. The two ranks have the arity of Redis 7.2."""
    names = sorted({form.name for form in FORMS if form.line in FAMILY_LINES} - {"zrank", "zrevrank"})
    descriptions = []
    for server in (tribe, redis):
        with runner.RESPConnection(server.resp_port) as connection:
            descriptions.append([description[:7] for description in connection.call("COMMAND", "INFO", *names)])
    assert [ours for ours, theirs in zip(*descriptions) if ours != theirs] == []


MISSING = re.compile(r"^## What is missing\n(.*?)^So are these", re.MULTILINE | re.DOTALL)


def test_the_manual_names_every_command_that_is_missing(tribe, redis):
    def names(server) -> set[str]:
        with runner.RESPConnection(server.resp_port) as connection:
            return {name.decode().upper() for name in connection.call("COMMAND", "LIST") if b"|" not in name}

    manual = (Path(__file__).resolve().parents[2] / "docs/redis-differences.md").read_text()
    listed = set(re.findall(r"`([A-Z_-]+)`", MISSING.search(manual)[1]))
    assert listed == names(redis) - names(tribe)


def test_every_parameter_of_redis_has_a_value(tribe, redis):
    with runner.RESPConnection(redis.resp_port) as connection:
        names = connection.call("CONFIG", "GET", "*")[::2]
    with runner.RESPConnection(tribe.resp_port) as connection:
        assert not [name for name in names if not connection.call("CONFIG", "GET", name)]


@pytest.mark.parametrize("name, ours, theirs, is_same", [
    ("get", b"a", b"a", True), ("get", b"a", b"b", False), ("get", None, NullArray, False),
    ("get", [1], [True], False), ("get", [b"a"], Push([b"a"]), False), ("get", OK, b"OK", False),
    ("ttl", 100, 101, True), ("ttl", 100, 110, False), ("ttl", -1, -2, False), ("pttl", 5_000, 5_900, True),
    ("keys", [b"a", b"b"], [b"b", b"a"], True), ("keys", [b"a"], [b"b"], False), ("mget", [b"a"], [b"b"], False),
    ("info", b"a", b"b", True), ("info", b"a", Error(b"ERR"), False), ("info", Error(b"a"), Error(b"b"), False),
])
def test_replies_are_the_same_if(name, ours, theirs, is_same):
    assert are_same(name, ours, theirs, Leeway()) is is_same


def test_a_difference_is_found_and_shrunk(redis):
    """Against another Redis with a different limit: the harness finds what it should."""
    with Redis(options=runner.REDIS_SETTINGS | {"proto-max-bulk-len": "2mb"}) as other:
        other.loops = 1
        with runner.RESPConnection(redis.resp_port) as connection:
            names = {name.decode() for name in connection.call("COMMAND", "LIST")} & {"set", "setrange", "del", "get"}
        result = runner.compare(other, redis, 2, 1, 20_000, names=names)
        assert [finding.difference.name for finding in result.findings] == ["setrange"]
        blocks = shrinking.shrink(result.findings[0], other, redis)
        assert [block.call_count() for block in blocks] == [1]
        assert "string exceeds maximum allowed size" in shrinking.describe(result.findings[0], blocks)


def test_two_servers_that_are_alike_do_not_differ(redis):
    with runner.reference_server() as other:
        other.loops = 1
        names = runner.KNOWN_NAMES - LEFT_OUT.keys()
        for protocol in (2, 3):
            result = runner.compare(other, redis, protocol, random.randrange(2**32), 3_000, names=names)
            assert not result.findings, shrinking.describe(result.findings[0], None)
