"""Lists, hashes, sets, sorted sets, SORT and HyperLogLog."""
from collections.abc import Callable
from itertools import pairwise
from typing import Any

from resp_client import Error, RESPConnection

from differential.family import (
    Call,
    Family,
    as_redis_prints,
    has_word,
    leaves,
    same_in_any_order,
    same_pairs_in_any_order,
    same_scores,
    same_shape,
    same_type,
    shape,
)
from differential.words import NO_FLOATS, NO_INTEGERS, Words

# Some are the names of keys, for the patterns of SORT.
MEMBERS = [b"a", b"b", b"c", b"d", b"", b"1", b"2", b"-1", b"01", b"1.5", b"ab", b"\xff\x00\r\n", b"m" * 65, b"n" * 300,
           b"9223372036854775807", b"-9223372036854775808", b"-129", b"65536"]
# None underflows: that would leave errno set in Redis, and make its next SORT fail.
SCORES = [b"0", b"1", b"1", b"2", b"-1", b"0.1", b"2.5", b"-0", b"1e17", b"1e300", b"inf", b"-inf", b"+inf", b"0x1p3",
          b"1e-307", b"9007199254740993", b"1700000000.123456"]
# All scores under these keys are zero. Ranges of names mean nothing otherwise.
LEX_KEYS = [b"x1", b"{tag}x"]
ORDERED_KEYS = [b"l1", b"l2", b"{tag}l", b"z1", b"z2", b"{tag}z"]
# More than any set here has.
EVERYTHING = b"100000"
SCAN_CALLS_MAX = 10_000


def keys(letter: bytes) -> Callable[[Words], bytes]:
    """Now and then a key that all commands use, which may have any type."""
    own = [letter + b"1", letter + b"2", b"{tag}" + letter]
    return lambda words: words.random.choice(own) if words.random.random() < 0.8 else words.key()


def one_of(common: list[bytes], nonsense: list[bytes]) -> Callable[[Words], bytes]:
    return lambda words: words.random.choice(common if words.random.random() < 0.96 else nonsense)


def numbers(*common: int) -> Callable[[Words], bytes]:
    return one_of([b"%d" % number for number in common], [*NO_INTEGERS, b"-9223372036854775808"])


def member(words: Words) -> bytes:
    if words.random.random() < 0.6:
        return words.random.choice(MEMBERS)
    return words.random.choice([b"%d", b"%d", b"m%d"]) % words.random.randrange(-20, 200)


def score(words: Words) -> bytes:
    if words.random.random() < 0.5:
        return b"%d" % words.random.randrange(-20, 100)
    return one_of(SCORES, [*NO_FLOATS, b"1e-400", b"1e400"])(words)


def many(words: Words) -> list[bytes]:
    """About as many members as make a structure change its layout, in Tribe or in Redis."""
    form = words.random.choice([b"%d", b"%d", b"m%d", b"%040d"])
    count = words.random.choice([20, 120, 128, 129, 505, 513])
    return [form % number for number in words.random.sample(range(-100, 600), count)]


def scanned(width: int) -> Callable[[RESPConnection, Call], list[Any]]:
    """A whole scan finds the same members, whatever its cursors."""

    def probe(connection: RESPConnection, call: Call) -> list[Any]:
        found: set[tuple[bytes, ...]] = set()
        cursor = b"0"
        for _ in range(SCAN_CALLS_MAX):
            reply = connection.call(*call[:2], cursor, *call[3:])
            if isinstance(reply, Error):
                return [reply]
            cursor, items = reply
            if call[0].upper() == b"ZSCAN":
                items[1::2] = [as_redis_prints(b"0" if text == b"-0" else text) for text in items[1::2]]
            found |= {tuple(items[start:start + width]) for start in range(0, len(items), width)}
            if cursor == b"0":
                return [sorted(found)]
        return [Error(b"a scan without end")]

    return probe


def popped(connection: RESPConnection, call: Call) -> list[Any]:
    """SPOP removes just the members that it returns. They are put back, so that both servers have the same set."""
    before = connection.call("SMEMBERS", call[1])
    reply = connection.call(*call)
    if isinstance(reply, Error):
        return [reply]
    taken = [leaf for leaf in leaves(reply) if isinstance(leaf, bytes)]
    is_partition = sorted([*connection.call("SMEMBERS", call[1]), *taken]) == sorted(before)
    if taken:
        connection.call("SADD", call[1], *taken)
    return [[repr(shape(reply)), is_partition]]


LISTS = Family(
    """
    LPUSH listkey member+
    RPUSH listkey member+
    RPUSH listkey value+
    LPUSHX listkey member+
    RPUSHX listkey member+
    LPOP listkey [few]
    RPOP listkey [few]
    LMPOP 2 listkey listkey (LEFT|RIGHT) [COUNT few]
    LMPOP keycount listkey+ (LEFT|RIGHT)
    LMOVE listkey listkey (LEFT|RIGHT) (LEFT|RIGHT)
    RPOPLPUSH listkey listkey
    LLEN listkey
    LINDEX listkey rank
    LRANGE listkey rank rank
    LRANGE listkey 0 -1
    LPOS listkey member {[RANK rank] [COUNT few] [MAXLEN count]}
    LSET listkey rank member
    LINSERT listkey (BEFORE|AFTER) member member
    LTRIM listkey rank rank
    LREM listkey rank member
    """,
    pools={
        "listkey": keys(b"l"), "member": member, "few": numbers(0, 1, 1, 2, 3, 7, 70, -1, 2**63 - 1),
        "keycount": numbers(1, 1, 2, 2, 3, 0, -1, 2**63 - 1),
        "rank": numbers(0, 0, 1, 2, 5, 70, 300, -1, -1, -2, -3, -70, -300, 2**63 - 1, -2**63 + 1),
    },
    fills=[lambda words: [b"RPUSH", words.draw("listkey"), *many(words)]])

HASHES = Family(
    """
    HSET hashkey (member value)+
    HSET hashkey (member integer)+
    HMSET hashkey (member member)+
    HSETNX hashkey member value
    HDEL hashkey member+
    HINCRBY hashkey member integer
    HINCRBYFLOAT hashkey member float
    HGET hashkey member
    HMGET hashkey member+
    HGETALL hashkey
    HKEYS hashkey
    HVALS hashkey
    HLEN hashkey
    HEXISTS hashkey member
    HSTRLEN hashkey member
    HRANDFIELD hashkey [sample [WITHVALUES]]
    HSCAN hashkey cursor {[MATCH pattern] [COUNT count]}
    """,
    pools={"hashkey": keys(b"h"), "sample": numbers(0, 1, 2, 5, 100, 1000, -1, -3, -200, 2**63 - 1)},
    comparisons={"hgetall": same_pairs_in_any_order, "hkeys": same_in_any_order, "hvals": same_in_any_order,
                 "hrandfield": same_shape, "hscan": same_type},
    fills=[lambda words: [b"HSET", words.draw("hashkey"),
                          *(word for field in many(words) for word in (field, member(words)))]],
    probes={"HSCAN hashkey 0 {[MATCH pattern] [COUNT count]}": scanned(2)})


def is_whole_number(word: bytes) -> bool:
    return word.removeprefix(b"-").isdigit()


def takes_no_random_members(call: Call) -> bool:
    """A huge negative count would keep Redis busy for ever, and Tribe refuses it."""
    name = call[0].upper()
    if name in (b"SRANDMEMBER", b"HRANDFIELD", b"ZRANDMEMBER") and len(call) > 2 and is_whole_number(call[2]):
        return not -2**63 < int(call[2]) < -1_000
    return name != b"SPOP" or len(call) > 3 or len(call) == 3 and (call[2] == EVERYTHING or not call[2].isdigit())


SETS = Family(
    f"""
    SADD setkey member+
    SADD setkey integer+
    SREM setkey member+
    SMOVE setkey setkey member
    SPOP setkey {EVERYTHING.decode()}
    SRANDMEMBER setkey [sample]
    SCARD setkey
    SISMEMBER setkey member
    SMISMEMBER setkey member+
    SMEMBERS setkey
    SSCAN setkey cursor {{[MATCH pattern] [COUNT count]}}
    SUNION setkey+
    SINTER setkey+
    SDIFF setkey+
    SUNIONSTORE setkey setkey+
    SINTERSTORE setkey setkey+
    SDIFFSTORE setkey setkey+
    SINTERCARD 2 setkey setkey [LIMIT few]
    SINTERCARD keycount setkey+
    """,
    pools={"setkey": keys(b"s")},
    comparisons={"srandmember": same_shape, "sscan": same_type,
                 **dict.fromkeys(["smembers", "spop", "sunion", "sinter", "sdiff"], same_in_any_order)},
    is_comparable=takes_no_random_members,
    fills=[lambda words: [b"SADD", words.draw("setkey"), *many(words)]],
    probes={"SSCAN setkey 0 {[MATCH pattern] [COUNT count]}": scanned(1), "SPOP setkey [few]": popped})


def has_equal_scores(call: Call) -> bool:
    name = call[0].upper()
    if name == b"ZADD" and len(call) > 1 and call[1] in LEX_KEYS:
        return set(call[2::2]) <= {b"0"}
    if name.startswith(b"Z") and (b"LEX" in name or has_word(call, b"BYLEX")):
        source = 2 if name == b"ZRANGESTORE" else 1
        return len(call) <= source or call[source] in LEX_KEYS
    return True


WEIGHING = "[WEIGHTS score score] [AGGREGATE (SUM|MIN|MAX)]"
WITH_SCORES = ["zadd", "zincrby", "zpopmin", "zpopmax", "zmpop", "zscore", "zmscore", "zrange", "zrevrange",
               "zrangebyscore", "zrevrangebyscore", "zunion", "zinter", "zdiff"]

SORTED_SETS = Family(
    """
    ZADD zsetkey (score member)+
    ZADD zsetkey (score member)+
    ZADD zsetkey {[NX|XX] [GT|LT] [CH]} (score member)+
    ZADD zsetkey {[NX] [XX] [GT|LT] [CH] INCR} score member
    ZADD lexkey (0 member)+
    ZINCRBY zsetkey score member
    ZREM zsetkey member+
    ZREMRANGEBYRANK zsetkey rank rank
    ZREMRANGEBYSCORE zsetkey bound bound
    ZREMRANGEBYLEX lexkey lexbound lexbound
    ZPOPMIN zsetkey [few]
    ZPOPMAX zsetkey [few]
    ZMPOP 2 zsetkey zsetkey (MIN|MAX) [COUNT few]
    ZMPOP keycount zsetkey+ (MIN|MAX)
    ZCARD zsetkey
    ZCOUNT zsetkey bound bound
    ZLEXCOUNT lexkey lexbound lexbound
    ZSCORE zsetkey member
    ZMSCORE zsetkey member+
    ZRANK zsetkey member
    ZREVRANK zsetkey member
    ZRANGE zsetkey 0 -1 WITHSCORES
    ZRANGE zsetkey rank rank {[REV] [WITHSCORES]}
    ZRANGE zsetkey bound bound {BYSCORE [REV] [LIMIT rank rank] [WITHSCORES]}
    ZRANGE lexkey lexbound lexbound {BYLEX [REV] [LIMIT rank rank]}
    ZREVRANGE zsetkey rank rank [WITHSCORES|LIMIT rank rank]
    ZRANGEBYSCORE zsetkey bound bound {[WITHSCORES] [LIMIT rank rank]}
    ZREVRANGEBYSCORE zsetkey bound bound {[WITHSCORES] [LIMIT rank rank]}
    ZRANGEBYLEX lexkey lexbound lexbound [LIMIT rank rank|WITHSCORES]
    ZREVRANGEBYLEX lexkey lexbound lexbound [LIMIT rank rank]
    ZRANGESTORE zsetkey zsetkey rank rank [REV]
    ZRANGESTORE zsetkey zsetkey bound bound {BYSCORE [REV] [LIMIT rank rank]}
    ZRANGESTORE zsetkey lexkey lexbound lexbound {BYLEX [REV] [LIMIT rank rank]}
    ZRANDMEMBER zsetkey [sample [WITHSCORES]]
    ZSCAN zsetkey cursor {[MATCH pattern] [COUNT count]}
    ZUNION 2 zsetkey (zsetkey|setkey) {WEIGHING [WITHSCORES]}
    ZUNION keycount zsetkey+ WITHSCORES
    ZINTER 2 (zsetkey|setkey) zsetkey {WEIGHING [WITHSCORES]}
    ZINTER 3 zsetkey zsetkey zsetkey WITHSCORES
    ZDIFF 2 (zsetkey|setkey) (zsetkey|setkey) [WITHSCORES]
    ZUNIONSTORE zsetkey 2 zsetkey (zsetkey|setkey) {WEIGHING}
    ZINTERSTORE zsetkey 2 (zsetkey|setkey) zsetkey {WEIGHING}
    ZDIFFSTORE zsetkey keycount zsetkey+
    ZINTERCARD 2 zsetkey (zsetkey|setkey) [LIMIT few]
    """.replace("WEIGHING", WEIGHING),
    pools={
        "zsetkey": keys(b"z"), "lexkey": lambda words: words.random.choice(LEX_KEYS), "score": score,
        "bound": lambda words: words.random.choice([b"", b"", b"("]) + score(words),
        "lexbound": lambda words: words.random.choice(
            [b"-", b"+", b"[" + member(words), b"[" + member(words), b"(" + member(words), member(words)]),
    },
    comparisons={"zrandmember": same_shape, "zscan": same_type, **dict.fromkeys(WITH_SCORES, same_scores)},
    is_comparable=has_equal_scores,
    fills=[
        lambda words: [b"ZADD", words.draw("zsetkey"),
                       *(word for name in many(words) for word in (b"%d" % words.random.randrange(-20, 100), name))],
        lambda words: [b"ZADD", words.draw("lexkey"), *(word for name in many(words) for word in (b"0", name))],
    ],
    probes={"ZSCAN zsetkey 0 {[MATCH pattern] [COUNT count]}": scanned(2)})


def has_one_order(call: Call) -> bool:
    """Redis leaves ties of ALPHA with BY, and an unsorted set, in any order."""
    if not call[0].upper().startswith(b"SORT") or not has_word(call, b"BY", b"GET"):
        return True
    weights = [word for option, word in pairwise(call[2:]) if option.upper() == b"BY"]
    is_unsorted = any(b"*" not in word.partition(b"\x00")[0] for word in weights)
    return not has_word(call, b"ALPHA") and (not is_unsorted or call[1] in ORDERED_KEYS)


SORT = Family(
    """
    SORT (listkey|setkey|zsetkey) {[LIMIT rank rank] [ASC|DESC] [ALPHA] [STORE listkey]}
    SORT (listkey|setkey|zsetkey) {ALPHA [LIMIT rank rank] [DESC]}
    SORT (listkey|zsetkey) {BY NOSORT [LIMIT rank rank] [DESC] [GET #] [STORE listkey]}
    SORT (listkey|setkey|zsetkey) {BY lookup [GET lookup] STORE listkey}
    SORT_RO (listkey|setkey|zsetkey) {BY lookup [GET lookup] [GET lookup] [LIMIT rank rank] [DESC]}
    """,
    pools={"lookup": one_of([b"*", b"{tag}*", b"h*->a", b"h*->1", b"none*", b"#"], [b"x", b"*->", b"", b"**"])},
    is_comparable=has_one_order)

# No other command reads these strings: the same registers can be spelled in several ways.
HYPERLOGLOG = Family(
    """
    PFADD hllkey [member+]
    PFCOUNT hllkey+
    PFMERGE hllkey [hllkey+]
    SET oddkey value
    """,
    pools={"hllkey": one_of([b"p1", b"p2", b"{tag}p"], [b"odd"]), "oddkey": lambda words: b"odd"},
    fills=[lambda words: [b"PFADD", words.draw("hllkey"),
                          *(words.random.randbytes(words.random.randrange(20)) for _ in range(700))]])

FAMILIES = [LISTS, HASHES, SETS, SORTED_SETS, SORT, HYPERLOGLOG]
