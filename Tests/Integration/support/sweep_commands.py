"""Well-formed calls of every row of a node's command table, for test_sweep.py.

A row that needs no words, or only keys of its own data type, gets its call from what COMMAND says about it. Every other
row needs a line in `CALLS`. There `$list` is a key that holds a list, `$list2` is another one, and `$new` is a key that
does not exist. `$script` and `$digest` are `SCRIPT` and its name.
"""
import hashlib
from dataclasses import dataclass

SCRIPT = "return redis.call('GET', KEYS[1])"
WORDS = {"$script": SCRIPT, "$digest": hashlib.sha1(SCRIPT.encode()).hexdigest()}

# What makes a key of each kind. The kinds are named as COMMAND DOCS names its groups.
SEEDS = {
    "new": [],
    "string": ["SET $ 10 EX 3600"],
    "list": ["RPUSH $ 1 2 3"],
    "hash": ["HSET $ a 1 b 2", "HEXPIRE $ 3600 FIELDS 1 a"],
    "set": ["SADD $ a b c"],
    "sorted-set": ["ZADD $ 1 a 1 b 1 c"],
    "geo": ["GEOADD $ 13.4 52.5 a 13.5 52.6 b"],
    "json": ['JSON.SET $ . {"number":1,"flag":true,"text":"a","list":[1,2]}'],
    "hyperloglog": ["PFADD $ a b"],
    "stream": ["XADD $ 1-1 a 1", "XADD $ 2-1 a 2", "XGROUP CREATE $ group 0",
               "XREADGROUP GROUP group reader COUNT 1 STREAMS $ >"],
}

CALLS = """
GETRANGE $string 0 1; SUBSTR $string 0 1; SETRANGE $string 1 2; APPEND $string 1; GETSET $string 1
SET $string 1; SET $string 1 XX GET PX 3600000; SETNX $new 1; SETEX $string 3600 1; PSETEX $string 3600000 1
MSET $string 1 $new 2; MSETNX $new 1 $new2 2; MGET $string $string2; GETEX $string PERSIST; DELEX $string IFEQ 10
INCRBY $string 2; DECRBY $string 2; INCRBYFLOAT $string 0.5
SETBIT $string 3 1; GETBIT $string 3; BITPOS $string 1; BITOP AND $new $string $string2
BITFIELD $string INCRBY u8 0 1; BITFIELD_RO $string GET u8 0

DEL $string $list; UNLINK $string $list; EXISTS $string $list; TOUCH $string $list
RENAME $list $new; RENAMENX $list $new; COPY $list $new; COPY $list $new DB 9; MOVE $list 2; MOVE $list 9
EXPIRE $list 3600; PEXPIRE $list 3600000; EXPIREAT $list 4000000000; PEXPIREAT $list 4000000000000
SORT $list DESC; SORT $list STORE $new; SORT_RO $list
KEYS *7}list; SCAN 0; SCAN 0 TYPE list; SWAPDB 0 1; SWAPDB 8 9; SELECT 9

LPUSH $list 0; RPUSH $list 4; LPUSHX $list 0; RPUSHX $list 4; LMPOP 2 $list $list2 LEFT; LMOVE $list $list2 LEFT RIGHT
LINDEX $list 0; LRANGE $list 0 -1; LPOS $list 2; LSET $list 0 4; LINSERT $list BEFORE 2 4; LTRIM $list 0 1
LREM $list 0 2

HSET $hash c 3; HMSET $hash c 3; HSETNX $hash c 3; HDEL $hash a; HINCRBY $hash a 1; HINCRBYFLOAT $hash a 0.5
HGET $hash a; HMGET $hash a b; HEXISTS $hash a; HSTRLEN $hash a; HSCAN $hash 0; HGETDEL $hash FIELDS 1 a
HEXPIRE $hash 3600 FIELDS 1 b; HPEXPIRE $hash 3600000 FIELDS 1 b; HPERSIST $hash FIELDS 1 a
HEXPIREAT $hash 4000000000 FIELDS 1 b; HPEXPIREAT $hash 4000000000000 FIELDS 1 b
HGETEX $hash EX 3600 FIELDS 1 b; HSETEX $hash EX 3600 FIELDS 1 c 3
HTTL $hash FIELDS 1 a; HPTTL $hash FIELDS 1 a; HEXPIRETIME $hash FIELDS 1 a; HPEXPIRETIME $hash FIELDS 1 a

SADD $set d; SREM $set a; SMOVE $set $set2 a; SISMEMBER $set a; SMISMEMBER $set a d; SSCAN $set 0
SUNION $set $set2; SINTER $set $set2; SDIFF $set $set2; SINTERCARD 2 $set $set2

ZADD $sorted-set 2 d; ZINCRBY $sorted-set 1 a; ZREM $sorted-set a; ZMPOP 2 $sorted-set $sorted-set2 MIN
ZREMRANGEBYRANK $sorted-set 0 1; ZREMRANGEBYSCORE $sorted-set 0 1; ZREMRANGEBYLEX $sorted-set [a [b
ZCOUNT $sorted-set 0 1; ZLEXCOUNT $sorted-set - +; ZSCORE $sorted-set a; ZMSCORE $sorted-set a b
ZRANK $sorted-set a; ZREVRANK $sorted-set a; ZSCAN $sorted-set 0; ZRANGESTORE $new $sorted-set 0 -1
ZRANGE $sorted-set 0 -1; ZRANGEBYSCORE $sorted-set 0 1; ZRANGEBYLEX $sorted-set - +
ZREVRANGE $sorted-set 0 -1; ZREVRANGEBYSCORE $sorted-set 1 0; ZREVRANGEBYLEX $sorted-set + -
ZUNION 2 $sorted-set $set; ZINTER 2 $sorted-set $set; ZDIFF 2 $sorted-set $geo; ZINTERCARD 2 $sorted-set $set
ZUNIONSTORE $new 2 $sorted-set $set; ZINTERSTORE $new 2 $sorted-set $set; ZDIFFSTORE $new 2 $sorted-set $geo

GEOADD $geo 13 52 c; GEOPOS $geo a; GEOHASH $geo a; GEODIST $geo a b
GEOSEARCH $geo FROMMEMBER a BYRADIUS 50 km; GEOSEARCHSTORE $new $geo FROMLONLAT 13.4 52.5 BYBOX 50 50 km
GEORADIUS $geo 13.4 52.5 50 km; GEORADIUS_RO $geo 13.4 52.5 50 km
GEORADIUSBYMEMBER $geo a 50 km; GEORADIUSBYMEMBER_RO $geo a 50 km
PFADD $hyperloglog c; PFCOUNT $hyperloglog $hyperloglog2; PFMERGE $hyperloglog $hyperloglog2

XADD $stream * a 3; XRANGE $stream - +; XREVRANGE $stream + -; XDEL $stream 1-1; XTRIM $stream MAXLEN 1
XSETID $stream 3-1; XREAD STREAMS $stream 0; XREAD BLOCK 1 STREAMS $new 0
XREADGROUP GROUP group reader STREAMS $stream >; XACK $stream group 1-1; XPENDING $stream group
XCLAIM $stream group other 0 1-1; XAUTOCLAIM $stream group other 0 0
XGROUP CREATE $stream other 0; XGROUP SETID $stream group 0; XGROUP DESTROY $stream group
XGROUP CREATECONSUMER $stream group other; XGROUP DELCONSUMER $stream group reader; XINFO CONSUMERS $stream group

JSON.SET $new . {}; JSON.SET $json .number 2; JSON.MSET $json .number 2 $new . 1; JSON.MERGE $json . {"flag":null}
JSON.MGET $json $json2 .list; JSON.TOGGLE $json .flag; JSON.NUMINCRBY $json .number 1; JSON.NUMMULTBY $json .number 2
JSON.STRAPPEND $json .text "b"; JSON.STRLEN $json .text; JSON.ARRAPPEND $json .list 3; JSON.ARRINSERT $json .list 0 3
JSON.ARRINDEX $json .list 2; JSON.ARRLEN $json .list; JSON.ARRPOP $json .list; JSON.ARRTRIM $json .list 0 0

BLPOP $list $list2 1; BLPOP $new 0.001; BRPOP $list $list2 1; BLMPOP 1 2 $list $list2 LEFT
BLMOVE $list $list2 LEFT RIGHT 1; BRPOPLPUSH $list $list2 1; WAIT 1 1
BZPOPMIN $sorted-set $sorted-set2 1; BZPOPMAX $sorted-set $sorted-set2 1; BZMPOP 1 2 $sorted-set $sorted-set2 MIN

EVAL $script 1 $string; EVAL_RO $script 1 $string; EVALSHA $digest 1 $string; EVALSHA_RO $digest 1 $string
SCRIPT LOAD $script; SCRIPT EXISTS $digest

PUBLISH news a; SPUBLISH news a; SUBSCRIBE news; PSUBSCRIBE news*; SSUBSCRIBE news
PUBSUB NUMSUB news; PUBSUB SHARDNUMSUB news

ECHO a; AUTH default any; HELLO 2; HELLO 3
CLIENT SETNAME sweep; CLIENT SETINFO LIB-NAME sweep; CLIENT REPLY ON; CLIENT TRACKING OFF; CLIENT NO-EVICT ON
CLIENT NO-TOUCH ON; CLIENT KILL ID 4000000000; CLIENT UNBLOCK 4000000000; CLIENT PAUSE 1 WRITE

INFO; INFO everything; CONFIG GET *; CONFIG SET slowlog-max-len 100; LATENCY HISTORY event-loop; CLUSTER KEYSLOT a
COMMAND GETKEYS GET a; COMMAND GETKEYSANDFLAGS GET a
SENTINEL GET-MASTER-ADDR-BY-NAME test; SENTINEL MASTER test; SENTINEL REPLICAS test; SENTINEL SLAVES test
SENTINEL SENTINELS test
"""


@dataclass(frozen=True)
class Call:
    # As COMMAND LIST names the row: `get`, `client|id`.
    name: str
    words: tuple[str, ...]
    # It writes without naming a key, so it may empty a database.
    is_sweeping: bool

    def __str__(self) -> str:
        return " ".join(self.words)

    @property
    def keys(self) -> list[str]:
        return [word for word in self.words if word.startswith("$") and word not in WORDS]

    def spelled(self, names: dict[str, str]) -> list[str]:
        return [(WORDS | names).get(word, word) for word in self.words]

    def seeds(self, names: dict[str, str]) -> list[list[str]]:
        """The commands that make its keys under these names, and load its script."""
        seeds = [[names[key] if word == "$" else word for word in line.split()]
                 for key in self.keys for line in SEEDS[key.strip("$2")]]
        return seeds + [["SCRIPT", "LOAD", SCRIPT]] * ("$digest" in self.words)


def rows(table: list):
    for row in table:
        yield row
        yield from rows(row[9])


def derived(redis, row: list) -> list[str] | None:
    """The shortest call of a row, if it takes nothing but keys."""
    name, arity, _, first, last, step = row[:6]
    words = name.decode().upper().split("|")
    places = list(range(len(words), abs(arity)))
    if not places:
        return words
    if not first or places != list(range(first, last + 1 if last > 0 else abs(arity) + last + 1, step)):
        return None
    docs = redis.call("COMMAND", "DOCS", name)[1]
    group = docs[docs.index(b"group") + 1].decode()
    kind = group if group in SEEDS else "string"
    return words + [f"${kind}", f"${kind}2"][:len(places)]


def every_call(redis) -> list[Call]:
    """Of the table that this connection's node has. Fails for a row without a call, and for a call without a row."""
    table = list(rows(redis.call("COMMAND")))
    assert sorted(row[0] for row in table) == sorted(redis.call("COMMAND", "LIST"))
    written = [line.split() for line in CALLS.replace("\n", ";").split(";") if line.strip()]
    calls, unknown = [], []
    for row in table:
        name, arity, flags, first = row[0].decode(), *row[1:4]
        # A row that only holds subcommands is sent with each of them.
        if row[9] and arity < -1:
            continue
        start = name.upper().split("|")
        lines = [words for words in written if words[:len(start)] == start] or [derived(redis, row)]
        if row[9]:
            lines = [start]
        if lines == [None]:
            unknown.append(name)
            continue
        is_sweeping = not first and b"write" in [flag.text for flag in flags]
        calls += [Call(name, tuple(words), is_sweeping and not any("$" in word for word in words)) for words in lines]
    assert not unknown, f"add well-formed calls of {unknown} to CALLS in sweep_commands.py"
    assert [words for words in written if tuple(words) not in {call.words for call in calls}] == []
    return calls
