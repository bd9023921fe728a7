"""The commands of `scripts/bench commands`, and their data. Keys named `big:…` have 50,000 elements, or a MiB."""
from collections.abc import Iterator
from dataclasses import dataclass

from counted_cluster import DOCUMENT

Call = list[str]

ELEMENTS = 50_000
ELEMENTS_AT_ONCE = 1_000
STRING_BITS = 8 << 20
SCRIPTS = {
    # BullMQ removes old jobs in this way: five of the six keys are missing.
    "clean-up": """
        for number = 1, 300 do
            local job = ARGV[1] .. number
            redis.call('HSET', job, 'data', '{}')
            redis.call('DEL', job, job .. 'a', job .. 'b', job .. 'c', job .. 'd', job .. 'e')
        end""",
}


@dataclass(frozen=True)
class Row:
    # `#` stands for a running number, and the name of a script for its text.
    text: str
    # Commands in one pipeline.
    count: int = 200
    # Later rows that mention this name need this row's data.
    creates: str = ""
    # Exempt from the target: it asks every loop.
    is_known_slow: bool = False
    # For a command that the compared Redis lacks: the row of Tribe's own that it is held against.
    baseline: "Row | None" = None

    @property
    def label(self) -> str:
        return f"`{self.text}`"

    def begins_with(self, start: str) -> bool:
        words = start.lower().split()
        return self.text.lower().split()[:len(words)] == words

    def calls(self, run: int) -> list[Call]:
        return [[SCRIPTS.get(word, word) for word in self.text.replace("#", str(number)).split()]
                for number in range(run * self.count, (run + 1) * self.count)]


SET = Row("SET string:# v EX 900", creates="string:")
GET = Row("GET string:#")
CREATE_DOCUMENT = ["JSON.SET", "document", "$", DOCUMENT]

ROWS = [
    SET,
    GET,
    Row("JSON.SET document $.seats #", baseline=SET),
    Row("JSON.GET document $.seats", baseline=GET),
    Row("MGET string:# string:1# string:2#"),
    Row("MSET pair:a# 1 pair:b# 2", creates="pair:"),
    Row("INCR counter:#"),
    Row("EXPIRE string:# 900"),
    Row("TTL string:#"),
    Row("EXISTS string:#"),
    Row("TYPE string:#"),
    Row("GETEX string:# EX 900"),
    Row("SET string:# v NX PX 900"),
    Row("RENAME pair:a# renamed:#", creates="renamed:"),
    Row("DEL renamed:#"),
    Row("UNLINK pair:b#"),

    Row("HSET hash:# name Ada cart 3", creates="hash:"),
    Row("HGETALL hash:#"),
    Row("HMGET hash:# name cart"),
    Row("HINCRBY hash:# cart 1"),
    Row("HKEYS hash:#"),
    Row("HDEL hash:# cart"),
    Row("HGET big:hash m#"),
    Row("HSET big:hash m# w"),
    Row("HLEN big:hash"),
    Row("HSCAN big:hash 0 COUNT 10"),
    Row("HRANDFIELD big:hash"),

    Row("RPUSH list:# a b c", creates="list:"),
    Row("LRANGE list:# 0 -1"),
    Row("LTRIM list:# 0 1"),
    Row("LREM list:# 1 a"),
    Row("LPOP list:#"),
    Row("LMOVE big:list big:list LEFT RIGHT"),
    Row("LRANGE big:list 0 9"),
    Row("LINDEX big:list -1"),
    Row("LTRIM big:list 0 -2"),
    Row("LLEN big:list"),
    Row("LREM big:list 1 absent", count=5),
    Row("LPOS big:list absent", count=5),

    Row("SADD set:# a b c", creates="set:"),
    Row("SMEMBERS set:#"),
    Row("SISMEMBER big:set m#"),
    Row("SRANDMEMBER big:set"),
    Row("SPOP big:set"),
    Row("SINTER set:# big:set"),
    Row("SDIFF set:# big:set"),
    Row("SSCAN big:set 0 COUNT 10"),
    Row("SUNIONSTORE big:union big:set set:1", count=2, creates="big:union"),
    Row("SINTERCARD 2 big:set big:union", count=2),
    Row("SMEMBERS big:set", count=2),

    Row("ZADD sorted:# 1 a 2 b", creates="sorted:"),
    Row("ZRANGE sorted:# 0 -1 WITHSCORES"),
    Row("ZREMRANGEBYSCORE sorted:# 0 1"),
    Row("ZINCRBY big:sorted 1 m#"),
    Row("ZRANK big:sorted m#"),
    Row("ZCOUNT big:sorted 0 +inf"),
    Row("ZRANGEBYSCORE big:sorted # +inf LIMIT 0 1"),
    Row("ZREVRANGE big:sorted 0 9"),
    Row("ZPOPMIN big:sorted"),
    Row("ZINTERSTORE common:# 2 sorted:# big:sorted"),
    Row("ZUNIONSTORE big:ranking 2 big:sorted sorted:1", count=2),

    Row("XADD big:stream MAXLEN ~ 50000 * a #"),
    Row("XLEN big:stream"),
    Row("XREVRANGE big:stream + - COUNT 10"),
    Row("XREADGROUP GROUP readers ada COUNT 1 STREAMS big:stream >", creates="readers"),
    Row("XPENDING big:stream readers"),
    Row("XACK big:stream readers #-1"),
    Row("XAUTOCLAIM big:stream readers bob 9999999 0 COUNT 10"),
    Row("XINFO GROUPS big:stream"),

    Row("PFADD hll:# a", creates="hll:"),
    Row("PFADD big:hll new#"),
    Row("PFCOUNT big:hll"),
    Row("PFCOUNT big:hll hll:1", count=20),
    Row("PFMERGE big:merged big:hll hll:1", count=20),

    Row("SETBIT big:string # 1", count=5),
    Row("GETBIT big:string #"),
    Row("BITCOUNT big:string", count=5),
    Row("APPEND big:string x", count=5),
    Row("SETRANGE big:string # x", count=5),
    Row("GETRANGE big:string # #"),
    Row("STRLEN big:string"),
    Row("EXPIRE big:string 9#", count=5),
    Row("BITFIELD big:string INCRBY u8 # 1", count=5),

    Row("GEOADD places 4.# 50.# p#", creates="places"),
    Row("GEOSEARCH places FROMLONLAT 4.5 50.5 BYRADIUS 5 km ASC COUNT 10", count=20),
    Row("SCAN 0 COUNT 100", count=20),
    Row("KEYS absent*", count=3),
    Row("DBSIZE", is_known_slow=True),
    Row("PUBLISH channel m"),
    Row("INFO", count=5, is_known_slow=True),
    Row("EVAL clean-up 0 job#:", count=3),
]


def large_values() -> Iterator[list[Call]]:
    """The pipelines that create the large keys."""
    for first in range(0, ELEMENTS, ELEMENTS_AT_ONCE):
        scores = {f"m{number}": str(number) for number in range(first, first + ELEMENTS_AT_ONCE)}
        yield [
            ["HSET", "big:hash", *(word for member in scores for word in (member, "v"))],
            ["RPUSH", "big:list", *scores],
            ["SADD", "big:set", *scores],
            ["PFADD", "big:hll", *scores],
            ["ZADD", "big:sorted", *(word for member, score in scores.items() for word in (score, member))],
        ]
        yield [["XADD", "big:stream", f"{score}-1", "a", score] for score in scores.values()]
    yield [["XGROUP", "CREATE", "big:stream", "readers", "0"], ["SETBIT", "big:string", str(STRING_BITS), "1"]]
