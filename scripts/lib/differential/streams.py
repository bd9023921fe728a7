"""Streams and consumer groups, and the conditions under which blocking commands can be compared."""
import re
from typing import Any

from resp_client import Map

from differential.family import Call, Family, has_word, same_scores
from differential.structures import one_of
from differential.words import Words

TOP = b"%d" % (2**64 - 1)
ODD_IDS = [b"", b"x", b"-", b"+", b"$", b">", b"1-", b"-1", b"1-2-3", b"1-*", b"(1", b"+3-01", b" 2", TOP, TOP + b"0",
           TOP + b"-" + TOP]
# Times since 1970 are above this, and counters are below.
EPOCH_MIN = 10**12
# Idle times below this would depend on when a call arrives.
IDLE_MIN = 1_000_000
UNTRIMMED = b"100000"
TIMEOUTS = [b"0.001", b"0.001", b"0.001", b"1e-3", b"-1", b"x", b""]
# Times, and the fields that describe Redis' own data structure.
OWN_FIELDS = (b"idle", b"radix-tree-keys", b"radix-tree-nodes")
PROGRESS = (b"entries-read", b"lag")
NUMBER = re.compile(rb"[0-9]+")
FILL = b"""
for number = 1, tonumber(ARGV[1]) do redis.pcall('XADD', KEYS[1], math.ceil(number / 4) .. '-*', 'n', number) end
redis.pcall('XGROUP', 'CREATE', KEYS[1], 'g', '0')
redis.pcall('XREADGROUP', 'GROUP', 'g', 'alice', 'COUNT', 9, 'STREAMS', KEYS[1], '>')
"""


def entry_id(words: Words) -> bytes:
    roll = words.random.random()
    if roll < 0.05:
        return words.random.choice(ODD_IDS)
    time = b"%d" % words.random.randrange(5 if roll < 0.8 else 40)
    return time if words.random.random() < 0.2 else time + b"-%d" % words.random.randrange(4)


def read_id(words: Words) -> bytes:
    """Redis 7.0 lacks XREAD's `+`."""
    return b"-" if (found := entry_id(words)) == b"+" else found


def new_id(words: Words) -> bytes:
    return b"%d-*" % words.random.randrange(40) if words.random.random() < 0.7 else entry_id(words)


def bound(open_end: bytes, words: Words) -> bytes:
    return words.random.choice([open_end, open_end, entry_id(words), b"(" + entry_id(words)])


def without_times(reply: Any) -> Any:
    if isinstance(reply, Map):
        return Map(without_times(list(pair)) for pair in reply)
    if isinstance(reply, list):
        return [None if name in OWN_FIELDS else without_times(item) for name, item in zip([None, *reply], reply)]
    return None if isinstance(reply, int) and reply > EPOCH_MIN else reply


def same_information(call: Call, ours: Any, theirs: Any) -> bool:
    return bool(without_times(ours) == without_times(theirs))


def fields(reply: Any) -> dict[bytes, Any]:
    return dict(reply if isinstance(reply, Map) else zip(reply[::2], reply[1::2]))


def same_fields(ours: Any, theirs: Any, besides: tuple[bytes, ...]) -> bool:
    mine, other = (fields(without_times(reply)) for reply in (ours, theirs))
    return type(ours) is type(theirs) and list(mine) == list(other) and all(
        mine[name] == other[name] for name in mine if name not in besides)


def same_groups(call: Call, ours: Any, theirs: Any) -> bool:
    """Like Redis 8, Tribe counts anew when a group is behind the first entry, and an empty stream has no lag.

    The counts then differ from those of Redis 7.0 for good, but both servers still agree on which are unknown.
    """
    def knows_the_same(mine: dict[bytes, Any], other: dict[bytes, Any]) -> bool:
        return all(type(mine[name]) is type(other[name]) or (name, mine[name]) == (b"lag", 0) for name in PROGRESS)

    return len(ours) == len(theirs) and all(
        same_fields(mine, other, besides=PROGRESS) and knows_the_same(fields(mine), fields(other))
        for mine, other in zip(ours, theirs))


def expected_lag(stream: dict[bytes, Any], ours: dict[bytes, Any], theirs: dict[bytes, Any]) -> Any:
    delivered, deleted, first = ([int(part) for part in text.split(b"-")] for text in (
        ours[b"last-delivered-id"], stream[b"max-deleted-entry-id"], stream[b"recorded-first-entry-id"]))
    if stream[b"length"] == 0 or max(delivered, deleted) < first:
        return stream[b"length"]
    is_counted = isinstance(ours[b"entries-read"], int) and deleted < max(delivered, first)
    return stream[b"entries-added"] - ours[b"entries-read"] if is_counted else theirs[b"lag"]


def same_stream(call: Call, ours: Any, theirs: Any) -> bool:
    """With FULL, the reply has enough facts to check each group's lag."""
    if not isinstance(ours, list) or not isinstance(fields(ours).get(b"groups"), list):
        return same_information(call, ours, theirs)
    groups = fields(ours)[b"groups"], fields(theirs)[b"groups"]
    return same_fields(ours, theirs, besides=(b"groups",)) and same_groups(call, *groups) and all(
        fields(mine)[b"lag"] == expected_lag(fields(ours), fields(mine), fields(other)) for mine, other in zip(*groups))


def same_pending(call: Call, ours: Any, theirs: Any) -> bool:
    """The third column is an idle time."""
    return len(call) > 3 and len(ours) == len(theirs) and all(
        mine[:2] + mine[3:] == other[:2] + other[3:] and abs(mine[2] - other[2]) < IDLE_MIN / 10
        for mine, other in zip(ours, theirs))


def is_independent_of_clocks(call: Call) -> bool:
    name = call[0].upper()
    if name in (b"BLPOP", b"BRPOP", b"BLMOVE", b"BRPOPLPUSH", b"BZPOPMIN", b"BZPOPMAX"):
        return call[-1] in TIMEOUTS
    if name in (b"BLMPOP", b"BZMPOP"):
        return len(call) < 2 or call[1] in TIMEOUTS
    if name in (b"XCLAIM", b"XAUTOCLAIM", b"XPENDING") and len(call) > 4:
        is_idle_time = name != b"XPENDING" or call[3].upper() == b"IDLE"
        return not (is_idle_time and NUMBER.fullmatch(call[4]) and 0 < int(call[4]) < IDLE_MIN)
    return name != b"XADD" or not has_word(call, b"*")


def trims_exactly(call: Call) -> bool:
    """With `~`, each server trims by its own layout."""
    return call[0].upper() not in (b"XADD", b"XTRIM") or all(
        following == UNTRIMMED and before.upper() == b"MAXLEN"
        for before, word, following in zip(call, call[1:], call[2:]) if word == b"~")


def fill(words: Words) -> Call:
    return [b"EVAL", FILL, b"1", words.draw("streamkey"), b"%d" % words.random.choice([6, 20, 150])]


THRESHOLD = "(MAXLEN [=] entries|MINID [=] id|MAXLEN ~ 100000 [LIMIT few])"

FAMILY = Family(
    """
    XADD streamkey newid (member value)+
    XADD streamkey {[NOMKSTREAM] [THRESHOLD]} newid (member value)+
    XTRIM streamkey THRESHOLD
    XDEL streamkey id+
    XLEN streamkey
    XRANGE streamkey start end [COUNT few]
    XREVRANGE streamkey end start [COUNT few]
    XSETID streamkey id {[ENTRIESADDED entries] [MAXDELETEDID id]}
    XREAD [COUNT few] STREAMS (streamkey (after|$)|streamkey streamkey after (after|$))
    XGROUP CREATE streamkey group (id|$|0) {[MKSTREAM] [ENTRIESREAD few]}
    XGROUP SETID streamkey group (id|$|0) [ENTRIESREAD few]
    XGROUP DESTROY streamkey group
    XGROUP CREATECONSUMER streamkey group consumer
    XGROUP DELCONSUMER streamkey group consumer
    XREADGROUP {(GROUP group consumer) [COUNT few] [NOACK]} STREAMS streamkey (>|>|0|id)
    XREADGROUP GROUP group consumer [COUNT few] STREAMS streamkey streamkey (>|0) (>|id)
    XACK streamkey group id+
    XPENDING streamkey group [[IDLE idle] start end few [consumer]]
    XPENDING streamkey group start end 100
    XCLAIM streamkey group consumer idle id+ {[IDLE idle] [TIME (1|-1)] [RETRYCOUNT few] [FORCE] [JUSTID] [LASTID id]}
    XAUTOCLAIM streamkey group consumer idle start {[COUNT few] [JUSTID]}
    XINFO STREAM streamkey [FULL [COUNT few]]
    XINFO GROUPS streamkey
    XINFO CONSUMERS streamkey group
    """.replace("THRESHOLD", THRESHOLD),
    pools={
        "streamkey": one_of([b"x1", b"{tag}x"], [b"odd"]), "id": entry_id, "newid": new_id, "after": read_id,
        "start": lambda words: bound(b"-", words), "end": lambda words: bound(b"+", words),
        "group": one_of([b"g", b"g", b"g", b"h"], [b"", b"streams"]),
        "consumer": one_of([b"alice", b"bob", b"c"], [b"", b"\xff\xff"]),
        "entries": one_of([b"0", b"3", b"10", b"50", b"200"], [b"-1", b"x"]),
        "idle": one_of([b"0", b"0", b"0", b"5000000", b"9000000"], [b"-1", b"x"]),
        "timeout": lambda words: words.random.choice(TIMEOUTS),
    },
    comparisons={"xpending": same_pending, **dict.fromkeys(["bzpopmin", "bzpopmax", "bzmpop"], same_scores),
                 "xinfo|stream": same_stream, "xinfo|groups": same_groups, "xinfo|consumers": same_information},
    is_comparable=lambda call: is_independent_of_clocks(call) and trims_exactly(call),
    fills=[fill])

# In Redis these are no change to a client that watches the key. In Tribe they are.
UNSEEN_BY_WATCH = {"xsetid", "xreadgroup", "xack", "xclaim", "xautoclaim", "xgroup|create", "xgroup|setid",
                   "xgroup|destroy", "xgroup|createconsumer", "xgroup|delconsumer"}
