"""No reply shows a change that the log has not stored (durable rule: clean requests).

Each command is sent twice: once to stored keys, and once while all disks stall and one of its keys has an unconfirmed
change. A reply that arrives during the stall must be the one from before the change. Those that arrive after the stall
show that the change does alter the replies, so that a leak would be seen.
"""
import itertools
import re
from contextlib import ExitStack
from dataclasses import dataclass

import pytest
from durable_groups import primary
from resp_client import RESPConnection
from stalled_logs import (
    SHAPES,
    WAYS,
    let_replies_arrive,
    slot,
    stallable,
    store,
    transaction,
    unconfirmed,
)
from sweep_commands import SCRIPT, SEEDS, Call, every_call, rows
from waiting import wait_until

# What changes a key of each kind in place.
EDITS = {
    "string": ["SETBIT $ 3 0", "APPEND $ 5", "PERSIST $"],
    "list": ["LPUSH $ 2 7"],
    "hash": ["HSET $ a 22 c 3", "HDEL $ b"],
    "set": ["SREM $ a", "SADD $ d e"],
    "sorted-set": ["ZREM $ a", "ZADD $ 0 d 5 b 0 e"],
    "geo": ["GEOADD $ 13.45 52.55 a 13 52 c"],
    "json": ["JSON.ARRINSERT $ .list 0 7", 'JSON.MERGE $ . {"number":2,"flag":false,"text":"bc","more":1}'],
    "hyperloglog": ["PFADD $ c d"],
    "stream": ["XADD $ 4-1 a 4", "XACK $ group 1-1"],
}
# Calls beyond those of the sweep: three keys, so that one is in the middle, and writes that change nothing.
MORE_CALLS = """
MGET $string $string2 $string22; EXISTS $string $list $hash; TOUCH $string $list $hash; DEL $new $new2 $new22
SUNION $set $set2 $set22; SINTER $set $set2 $set22; ZINTER 3 $sorted-set $set $sorted-set2 WITHSCORES
XREAD STREAMS $stream $stream2 $stream22 0 0 0; JSON.MGET $json $json2 $json22 .list
SET $string 1 NX; SET $new 1 XX; SETNX $string 1; MSETNX $string 1 $new 2; RENAMENX $list $string; COPY $list $string
HSETNX $hash a 3; SADD $set a; ZADD $sorted-set NX 2 a; EXPIRE $string 7200 NX
"""
# The stored keys, their change, and a command that shows it. `@` stands for a prefix of the case's own.
SPECIAL_CASES = [
    ("RPUSH @list 1", "LPOP @list", "RPOP @list"),
    ("RPUSH @list 1", "LPOP @list", "BLPOP @list 0.01"),
    ("SADD @set a", "SREM @set a", "SPOP @set"),
    ("ZADD @zset 1 a", "ZPOPMIN @zset", "ZPOPMAX @zset"),
    ("HSET @hash a 1", "HDEL @hash a", "HGETALL @hash"),
    ("SET @text 1", "EXPIREAT @text 4000000000", "EXPIRETIME @text"),
    ("SET @text 1", "GETEX @text EXAT 4000000000", "EXPIRETIME @text"),
    ("SET @text 1", "EXPIREAT @text 1", "GET @text"),
    ("HSET @hash a 1", "HEXPIREAT @hash 4000000000 FIELDS 1 a", "HEXPIRETIME @hash FIELDS 1 a"),
    ("SET @text 1", "SET @text 2", "GET @text"),
    ("SET @text 1", "INCR @text", "GET @text"),
    ("SETRANGE @text 100000 a", "SETRANGE @text 7 b", "GETRANGE @text 7 7"),
    ("RPUSH @list 1", "RENAME @list @other", "LLEN @list"),
    ("RPUSH @list 1", "RENAME @list @other", "LLEN @other"),
    ("RPUSH @list 1", "COPY @list @other", "LLEN @other"),
    ("RPUSH @list 1 2", "LMOVE @list @other LEFT LEFT", "LLEN @other"),
    ("XADD @log 1-1 a 1; XGROUP CREATE @log g 0", "XREADGROUP GROUP g c STREAMS @log >", "XPENDING @log g"),
    *(("RPUSH @list a b c; MSET @a 1 @b 2 @c 3", change, f"{sort} @list {option} @*")
      for change in ("SET @b 7", "DEL @b") for sort in ("SORT", "SORT_RO") for option in ("BY", "ALPHA GET")),
    ("RPUSH @list a b; HSET @a w 1; HSET @b w 2", "HSET @a w 3", "SORT_RO @list BY @*->w"),
]
WALKS = ["KEYS *", "KEYS key*", "SCAN 0", "SCAN 0 MATCH key*", "SCAN 0 TYPE list", "DBSIZE", "RANDOMKEY"]
# These name no key, and reply OK whatever the database holds.
EMPTYING = {"flushdb", "flushall", "swapdb", "function|flush"}
# A call of each of these has the same reply whatever its keys hold.
BLIND = {"set", "setex", "psetex", "mset", "hmset", "hsetex", "ltrim", "pfmerge", "json.merge", "watch"}


@dataclass(frozen=True)
class Case:
    # As COMMAND LIST names it.
    command: str
    # The call, and which of its keys changes.
    subject: str
    # How that key changes.
    kind: str
    stored: list[list[str]]
    change: list[list[str]]
    words: list[str]

    @property
    def name(self) -> str:
        return f"{self.subject}: {self.kind}"


class Prefixes:
    """Gives each key a slot of its own. A key that counted as dirty because of another could hide a leak."""

    def __init__(self):
        self.numbers = itertools.count()
        self.taken = {slot("resident"), slot("one more")}

    def take(self, keys: set[str]) -> str:
        for number in self.numbers:
            slots = {slot(f"{number}:{key}") for key in keys}
            if len(slots - self.taken) == len(keys):
                self.taken |= slots
                return f"{number}:"


def spelled(lines: list[str], key: str) -> list[list[str]]:
    return [[key if word == "$" else word for word in line.split()] for line in lines]


def cases_of(call: Call, prefixes: Prefixes):
    """Each of its keys is in turn created, changed and deleted, while the others stay as they are."""
    for key in call.keys:
        kind = key.strip("$2").replace("new", "string")
        for name, stored, change in [("created", [], SEEDS[kind]), ("changed", SEEDS[kind], EDITS[kind]),
                                     ("deleted", SEEDS[kind], ["DEL $"])]:
            prefix = prefixes.take(set(call.keys))
            names = {each: prefix + each for each in call.keys}
            others = [words for each in call.keys if each != key
                      for words in spelled(SEEDS[each.strip("$2")], names[each])]
            yield Case(call.name, f"{key} of {call}", name, others + spelled(stored, names[key]),
                       spelled(change, names[key]), call.spelled(names))


def special_case(texts: tuple[str, str, str], prefixes: Prefixes) -> Case:
    prefix = prefixes.take(set(re.findall(r"@(\w+)", " ".join(texts))))
    stored, change, (words,) = ([line.split() for line in text.replace("@", prefix).split(";")] for text in texts)
    return Case(words[0].lower(), f"{texts[2]} after {texts[1]}", "special", stored, change, words)


@pytest.fixture(scope="module", params=SHAPES)
def cluster(request, tmp_path_factory):
    with stallable(request.param, tmp_path_factory.mktemp("disks")) as cluster:
        yield cluster


@pytest.fixture(scope="module")
def flags(cluster) -> dict[str, set[str]]:
    """The flags and categories of each command, and `keyed` if it has a first key."""
    with RESPConnection(cluster["n1"].resp_port) as redis:
        return {row[0].decode(): {flag.text.decode() for flag in row[2] + row[6]} | ({"keyed"} if row[3] else set())
                for row in rows(redis.call("COMMAND"))}


@pytest.fixture(scope="module")
def cases(cluster, flags) -> list[Case]:
    """Fails for a command of the table that uses keys and has no case."""
    with RESPConnection(cluster["n1"].resp_port) as redis:
        calls = [call for call in every_call(redis) if call.keys]
    more = [line.split() for line in MORE_CALLS.replace("\n", ";").split(";") if line.strip()]
    calls += [Call(words[0].lower(), tuple(words), False) for words in more]
    covered = {call.name for call in calls} | {walk.split()[0].lower() for walk in WALKS} | EMPTYING
    uses_keys = {"keyed", "movablekeys", "readonly", "write", "@keyspace"}
    assert [name for name in flags.keys() - covered if flags[name] & uses_keys and "|help" not in name] == []

    def with_short_timeout(call: Call) -> Call:
        is_pop = {"blocking", "write"} <= flags[call.name]
        return Call(call.name, tuple("0.01" if is_pop and word == "1" else word for word in call.words), False)

    prefixes = Prefixes()
    return [*(case for call in calls for case in cases_of(with_short_timeout(call), prefixes)),
            *(special_case(texts, prefixes) for texts in SPECIAL_CASES)]


def entrances(cluster) -> list:
    """The primary, and another node if there is one."""
    home = primary(cluster, 0)
    return [home, *cluster.others(home)[:1]]


def fill(cluster, commands: list):
    store(primary(cluster, 0), [["FLUSHALL"], ["SCRIPT", "LOAD", SCRIPT], *commands])


def compare(cluster, stored: list, change: list, probes: list[tuple], clean: str = "") -> tuple[dict, set]:
    """A probe is a name, a node, a way and a command. Returns the leaks by name, and the names of the probes whose
    replies the change alters. A read of the key `clean` shows that the node does not simply hold every reply.

    A probe that may write does not begin once the log is silent, and so could not leak. If a script behind the probes
    shows that they came too late, each half of them gets a stall of its own."""
    def send_all(stack: ExitStack) -> list:
        return [stack.enter_context(WAYS[way].send(node, words)) for _, node, way, words in probes]

    fill(cluster, stored)
    with ExitStack() as stack:
        before = [request.finish() for request in send_all(stack)]

    fill(cluster, stored)
    with ExitStack() as stack:
        with unconfirmed(cluster, change):
            requests = send_all(stack)
            scripts = [stack.enter_context(WAYS["plain"].send(node, ["EVAL", "return 1", 0]))
                       for node in {node for _, node, *_ in probes}]
            if clean:
                witness = stack.enter_context(WAYS["plain"].send(probes[-1][1], ["GET", clean]))
                wait_until(witness.is_answered, "a clean read is answered after all probes were sent", 20)
            during = let_replies_arrive(requests)
            have_begun = all(script.is_answered() for script in scripts)
        after = [request.finish() for request in requests]

    names = [name for name, *_ in probes]
    leaks = {name: f"{early} instead of {old}" for name, old, early in zip(names, before, during, strict=True)
             if early != old[:len(early)]}
    if not have_begun:
        assert len(probes) > 1, "no script is answered during a stall"
        for half in (probes[::2], probes[1::2]):
            leaks |= compare(cluster, stored, change, half, clean)[0]
    return leaks, {name for name, old, new in zip(names, before, after, strict=True) if old != new}


@pytest.mark.parametrize("way", WAYS)
def test_no_command_shows_an_unconfirmed_change_of_one_of_its_keys(cluster, flags, cases, way):
    # A script cannot call another.
    reads = [case for case in cases if "readonly" in flags[case.command] and "@scripting" not in flags[case.command]]
    cases = reads if way == "read-only-script" else cases
    stored = [["SET", "resident", 1], *(words for case in cases for words in case.stored)]
    # As many keys are created as deleted, but their number has to change.
    change = transaction(["SET", "one more", 1], *(words for case in cases for words in case.change))
    for node in entrances(cluster):
        probes = [(case.name, node, way, case.words) for case in cases]
        leaks, altered = compare(cluster, stored, change, probes, clean="resident")
        assert leaks == {}, node.id
        shown = [case for case in cases if case.name in altered]
        assert {case.subject for case in reads} - {case.subject for case in shown} == set()
        if way == "plain":
            assert {case.command for case in cases} - {case.command for case in shown} <= BLIND


@pytest.mark.parametrize("change, way", [("FLUSHDB", "plain"), ("FLUSHDB", "transaction"), ("FLUSHALL", "rest")])
def test_no_command_shows_an_unconfirmed_flush(cluster, cases, change, way):
    cases = [case for case in cases if case.kind == "deleted"]
    stored = [words for case in cases for words in case.stored]
    for node in entrances(cluster):
        leaks, altered = compare(cluster, stored, [[change]], [(case.name, node, way, case.words) for case in cases])
        assert leaks == {}, node.id
        assert len(altered) > len(cases) * 0.8


@pytest.mark.parametrize("stored, change", [
    ("PING", "RPUSH key 1"), ("RPUSH key 1", "DEL key"), ("RPUSH key 1", "FLUSHDB"),
    ("SELECT 1; RPUSH key 1", "SWAPDB 0 1")])
def test_no_walk_or_count_shows_an_unconfirmed_change(cluster, stored, change):
    """A walk that meets no dirty key must wait too. A swap goes key by key, and stalls after its first write."""
    probes = [((words, way, node.id), node, way, words.split())
              for words in [*WALKS, "LLEN key"] for way in WAYS for node in entrances(cluster)
              if not (words == "RANDOMKEY" and "script" in way)]
    leaks, altered = compare(cluster, [line.split() for line in stored.split(";")], [change.split()], probes)
    assert leaks == {}
    assert altered == {name for name, *_ in probes}
