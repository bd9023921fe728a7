"""The rows of `scripts/bench costs` that look for slow commands: one short pipeline of each everyday command.

Keys named `big:…` have 50,000 elements, or a MiB.
"""
import time
from dataclasses import dataclass

from cost_loads import Row, Run, Setup, Visit, pipeline
from measuring import DURABLE
from resp_client import CACHE

CPU_RATIO_MAX = 10
# Background work after the large values were written must not count for the first rows.
REST_SECONDS = 3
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
class Command:
    # `#` stands for a running number, and the name of a script for its text.
    text: str
    # Commands in one pipeline.
    count: int = 200
    # Later rows that mention this name need this row's data.
    creates: str = ""
    # Exempt from the target: it asks every loop.
    is_known_slow: bool = False

    def send(self, visit: Visit) -> Run:
        numbers = range(visit.round * self.count, (visit.round + 1) * self.count)
        return pipeline(visit, [[SCRIPTS.get(word, word) for word in self.text.replace("#", str(number)).split()]
                                for number in numbers])


COMMANDS = [
    Command("SET string:# v EX 900", creates="string:"),
    Command("GET string:#"),
    Command("MGET string:# string:1# string:2#"),
    Command("MSET pair:a# 1 pair:b# 2", creates="pair:"),
    Command("INCR counter:#"),
    Command("EXPIRE string:# 900"),
    Command("TTL string:#"),
    Command("EXISTS string:#"),
    Command("TYPE string:#"),
    Command("GETEX string:# EX 900"),
    Command("SET string:# v NX PX 900"),
    Command("RENAME pair:a# renamed:#", creates="renamed:"),
    Command("DEL renamed:#"),
    Command("UNLINK pair:b#"),

    Command("HSET hash:# name Ada cart 3", creates="hash:"),
    Command("HGETALL hash:#"),
    Command("HMGET hash:# name cart"),
    Command("HINCRBY hash:# cart 1"),
    Command("HKEYS hash:#"),
    Command("HDEL hash:# cart"),
    Command("HGET big:hash m#"),
    Command("HSET big:hash m# w"),
    Command("HLEN big:hash"),
    Command("HSCAN big:hash 0 COUNT 10"),
    Command("HRANDFIELD big:hash"),

    Command("RPUSH list:# a b c", creates="list:"),
    Command("LRANGE list:# 0 -1"),
    Command("LTRIM list:# 0 1"),
    Command("LREM list:# 1 a"),
    Command("LPOP list:#"),
    Command("LMOVE big:list big:list LEFT RIGHT"),
    Command("LRANGE big:list 0 9"),
    Command("LINDEX big:list -1"),
    Command("LTRIM big:list 0 -2"),
    Command("LLEN big:list"),
    Command("LREM big:list 1 absent", count=5),
    Command("LPOS big:list absent", count=5),

    Command("SADD set:# a b c", creates="set:"),
    Command("SMEMBERS set:#"),
    Command("SISMEMBER big:set m#"),
    Command("SRANDMEMBER big:set"),
    Command("SPOP big:set"),
    Command("SINTER set:# big:set"),
    Command("SDIFF set:# big:set"),
    Command("SSCAN big:set 0 COUNT 10"),
    Command("SUNIONSTORE big:union big:set set:1", count=2, creates="big:union"),
    Command("SINTERCARD 2 big:set big:union", count=2),
    Command("SMEMBERS big:set", count=2),

    Command("ZADD sorted:# 1 a 2 b", creates="sorted:"),
    Command("ZRANGE sorted:# 0 -1 WITHSCORES"),
    Command("ZREMRANGEBYSCORE sorted:# 0 1"),
    Command("ZINCRBY big:sorted 1 m#"),
    Command("ZRANK big:sorted m#"),
    Command("ZCOUNT big:sorted 0 +inf"),
    Command("ZRANGEBYSCORE big:sorted # +inf LIMIT 0 1"),
    Command("ZREVRANGE big:sorted 0 9"),
    Command("ZPOPMIN big:sorted"),
    Command("ZINTERSTORE common:# 2 sorted:# big:sorted"),
    Command("ZUNIONSTORE big:ranking 2 big:sorted sorted:1", count=2),

    Command("XADD big:stream MAXLEN ~ 50000 * a #"),
    Command("XLEN big:stream"),
    Command("XREVRANGE big:stream + - COUNT 10"),
    Command("XREADGROUP GROUP readers ada COUNT 1 STREAMS big:stream >", creates="readers"),
    Command("XPENDING big:stream readers"),
    Command("XACK big:stream readers #-1"),
    Command("XAUTOCLAIM big:stream readers bob 9999999 0 COUNT 10"),
    Command("XINFO GROUPS big:stream"),

    Command("PFADD hll:# a", creates="hll:"),
    Command("PFADD big:hll new#"),
    Command("PFCOUNT big:hll"),
    Command("PFCOUNT big:hll hll:1", count=20),
    Command("PFMERGE big:merged big:hll hll:1", count=20),

    Command("SETBIT big:string # 1", count=5),
    Command("GETBIT big:string #"),
    Command("BITCOUNT big:string", count=5),
    Command("APPEND big:string x", count=5),
    Command("SETRANGE big:string # x", count=5),
    Command("GETRANGE big:string # #"),
    Command("STRLEN big:string"),
    Command("EXPIRE big:string 9#", count=5),
    Command("BITFIELD big:string INCRBY u8 # 1", count=5),

    Command("GEOADD places 4.# 50.# p#", creates="places"),
    Command("GEOSEARCH places FROMLONLAT 4.5 50.5 BYRADIUS 5 km ASC COUNT 10", count=20),
    Command("SCAN 0 COUNT 100", count=20),
    Command("KEYS absent*", count=3),
    Command("DBSIZE", is_known_slow=True),
    Command("PUBLISH channel m"),
    Command("INFO", count=5, is_known_slow=True),
    Command("EVAL clean-up 0 job#:", count=3),
]


def fill_large_keys(visit: Visit) -> None:
    for first in range(0, ELEMENTS, ELEMENTS_AT_ONCE):
        scores = {f"m{number}": str(number) for number in range(first, first + ELEMENTS_AT_ONCE)}
        pipeline(visit, [
            ["HSET", "big:hash", *(word for member in scores for word in (member, "v"))],
            ["RPUSH", "big:list", *scores],
            ["SADD", "big:set", *scores],
            ["PFADD", "big:hll", *scores],
            ["ZADD", "big:sorted", *(word for member, score in scores.items() for word in (score, member))],
        ])
        pipeline(visit, [["XADD", "big:stream", f"{score}-1", "a", score] for score in scores.values()])
    pipeline(visit, [
        ["XGROUP", "CREATE", "big:stream", "readers", "0"], ["SETBIT", "big:string", str(STRING_BITS), "1"]])
    time.sleep(REST_SECONDS)


SETUPS = [
    Setup("everyday commands in the cache", CACHE, fill_large_keys),
    Setup("everyday durable commands", DURABLE, fill_large_keys),
]
ROWS = [Row(f"`{command.text}`", setup, command.send, None if command.is_known_slow else CPU_RATIO_MAX,
            prepares=command.creates) for setup in SETUPS for command in COMMANDS]
