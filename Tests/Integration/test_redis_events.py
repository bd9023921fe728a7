"""Keyspace events, beside Redis, and across nodes."""
import pytest
from keyspace_events import Listener, configure
from resp_client import OK, Error, RESPConnection
from servers import Redis
from waiting import wait_until

# One command per semicolon. Many change nothing, or fail, and so must announce nothing.
COMMANDS = """
SET s 1; SET s 2 NX; SET s 3 XX GET; SET s 4 EX 100; SET s 5 KEEPTTL; SETEX t 100 a; PSETEX t 100000 b; SETNX t c
GETSET t d; MSET a 1 b 2 a 3; MSETNX a 1 c 2; MSETNX c 1 d 2; APPEND t x; SETRANGE t 1 y; INCR n; DECRBY n 0; INCR t
INCRBYFLOAT n 1.5; SETBIT bits 7 1; SETBIT bits 7 1; BITFIELD bits SET u8 8 3; BITFIELD bits GET u8 0; BITOP OR o a b
BITOP OR o no; GETEX s PERSIST; GETEX s PERSIST; GETEX s EX 50; GETEX s; GETDEL d; GETDEL d; PFADD p a; PFADD p a
PFCOUNT p; PFMERGE q p; PFMERGE q p
EXPIRE a 100; EXPIRE a 50 GT; PERSIST a; PERSIST a; PEXPIREAT a 1; EXPIRE no 1; RENAME b e; RENAME e c; RENAME c c
RENAMENX c s; COPY c f; COPY c f; COPY c f REPLACE; COPY c f DB 17; MOVE f 18; MOVE c 18; DEL s no t; UNLINK n
RPUSH l a b c d e f g h; LPUSH l z; LPUSHX no a; RPUSHX l y; LPOP l; RPOP l 2; LPOP l 0; LSET l 0 a; LSET l 99 a
LINSERT l AFTER b x; LINSERT l AFTER no x; LREM l 0 x; LREM l 0 x; LTRIM l 0 -1; LTRIM no 0 1; LMOVE l m LEFT RIGHT
LMOVE m m LEFT LEFT; RPOPLPUSH m l; RPOPLPUSH m l; LMPOP 2 no l LEFT; LMPOP 1 l RIGHT COUNT 1; BLPOP no l 1; BRPOP l 1
BLMOVE l m RIGHT LEFT 1; BRPOPLPUSH m l 1; BLMPOP 1 1 l RIGHT; SORT l ALPHA STORE sorted; SORT no STORE sorted
LTRIM l 1 0
HSET h a 1 b 2; HSET h a 1; HMSET h c 3; HSETNX h a 9; HSETNX h d 4; HINCRBY h a 0; HINCRBYFLOAT h b 0.5; HDEL h no
HDEL h a b c d
SADD x a b c; SADD x a; SREM x no; SREM x c; SADD y a; SMOVE x y a; SMOVE x w b; SMOVE y y a; SUNIONSTORE u y w
SINTERSTORE u y w; SINTERSTORE u y w; SDIFFSTORE u y w; SPOP u; SPOP y 5; SPOP no; LPUSH w wrong
ZADD z 1 a 2 b 3 c 4 d 5 e 6 f 7 g 8 h 9 i 10 j; ZADD z 1 a; ZADD z 0 a; ZADD z GT -1 a; ZADD z XX INCR 1 a
ZADD z 11 incr; ZINCRBY z 1 b; ZINCRBY z 0 b; ZREM z incr; ZREM z no; ZREMRANGEBYRANK z 0 0; ZREMRANGEBYSCORE z 4 4
ZRANGESTORE r z 0 0; ZREMRANGEBYLEX r - +; ZUNIONSTORE r 2 z w; ZINTERSTORE r 1 z; ZDIFFSTORE r 2 z z; ZPOPMIN z
ZPOPMAX z; ZMPOP 1 z MIN; BZPOPMIN z 1; BZPOPMAX z 1; BZMPOP 1 1 z MAX COUNT 9
GEOADD g 13 38 a; GEOADD g 13 38 a; GEOSEARCHSTORE near g FROMMEMBER a BYRADIUS 1 km
GEORADIUS g 13 38 1 km STORE near; GEORADIUS g 0 0 1 km STORE near; GEORADIUSBYMEMBER g a 1 km
XADD st 1 a 1; XADD st 2 a 1; XADD st MAXLEN 2 3 a 1; XADD st 3 a 1; XADD no NOMKSTREAM * a 1; XTRIM st MAXLEN 9
XTRIM st MAXLEN 1; XSETID st 3; XGROUP CREATE st g 0; XGROUP CREATE new g 0 MKSTREAM; XGROUP SETID st g 0
XGROUP CREATECONSUMER st g c; XGROUP CREATECONSUMER st g c; XREADGROUP GROUP g c STREAMS st >; XACK st g 3
XGROUP DELCONSUMER st g c; XGROUP DELCONSUMER st g c; XGROUP DESTROY st g; XDEL st 9; XDEL st 3
""".strip().replace("\n", ";").split(";")
# Out of a durable database, these cause the events of Redis' MIGRATE.
TRANSFERS = ("COPY c f DB 17", "MOVE f 18", "MOVE c 18")


@pytest.mark.parametrize("letters, database", [("KEA", 16), ("EAn", 0), ("Klz", 8)])
def test_commands_cause_the_events_that_they_cause_in_redis(node, letters, database):
    with (Redis() as oracle, RESPConnection(oracle.resp_port) as redis, RESPConnection(node.resp_port) as db,
          Listener(oracle.resp_port) as expected, Listener(node.resp_port) as found):
        for server in (redis, db):
            assert server.pipeline([["FLUSHALL"], ["SELECT", database]]) == [OK, OK]
            configure(server, letters)
        for line in [*COMMANDS, "SET end 1", "RPUSH last 1"]:
            if database != 16 and line.strip() in TRANSFERS:
                continue
            assert isinstance(redis.call(*line.split()), Error) == isinstance(db.call(*line.split()), Error), line
            events = expected.take_all()
            assert found.take(len(events)) == events, line


def test_a_key_that_leaves_a_durable_database_is_announced_as_restored(node, key):
    with RESPConnection(node.resp_port) as db, Listener(node.resp_port) as listener:
        configure(db, "Eg")
        assert db.pipeline([["SET", key, 1], ["COPY", key, key, "DB", 17], ["MOVE", key, 18]]) == [OK, 1, 1]
        assert sorted(listener.take(3)) == [
            (b"__keyevent@%s" % event, key.encode()) for event in (b"0__:del", b"17__:restore", b"18__:restore")]


@pytest.mark.parametrize("database", [0, 16])
def test_events_of_scripts_and_transactions_are_published_unless_undone(node, key, database):
    channel = b"__keyevent@%d__:" % database
    with RESPConnection(node.resp_port, database=database) as db, Listener(node.resp_port) as listener:
        configure(db, "E$")
        assert db.call("CONFIG", "SET", "lua-time-limit", 50) == OK
        assert b"undone" in db.call("EVAL", "redis.call('SET', KEYS[1], 1) while true do end", 1, key).text
        assert db.call("CONFIG", "SET", "lua-time-limit", 2000) == OK
        # With several loops, this script is run twice.
        db.call("EVAL", "for i = 1, 9 do redis.call('INCR', 'n' .. i) end", 0)
        assert listener.take(9) == [(channel + b"incrby", b"n%d" % number) for number in range(1, 10)]
        db.pipeline([["MULTI"], *(["SET", name, 1] for name in "abcde"), ["EXEC"]])
        assert listener.take(5) == [(channel + b"set", name.encode()) for name in "abcde"]


def test_the_setting_is_checked_and_shown_as_in_redis(node):
    with RESPConnection(node.resp_port) as db:
        for letters, shown in (("EKA", b"AKE"), ("Kng", b"gnK"), ("", b"")):
            configure(db, letters)
            assert b"Invalid event class" in db.call("CONFIG", "SET", "notify-keyspace-events", "Kq").text
            assert db.call("CONFIG", "GET", "notify-keyspace-events")[1] == shown


def test_evictions_are_announced_when_the_settings_file_asks(start_cluster):
    port = start_cluster(1, settings={"cache": {"memory": "16MiB", "keyspaceEvents": "Ee"}})["n1"].entry["resp"]
    with RESPConnection(port, database=16) as db, Listener(port) as listener:
        for number in range(300):
            assert db.call("SET", number, b"x" * 100_000) == OK
        gone = {b"%d" % number for number in range(300) if not db.call("EXISTS", number)}
        assert gone and set(listener.take(len(gone))) == {(b"__keyevent@16__:evicted", name) for name in gone}


def test_in_a_cluster_each_event_is_published_once_whichever_node_has_the_key(start_cluster):
    cluster = start_cluster(3)
    cluster.wait_until_copied()
    ports = [member.entry["resp"] for member in cluster.nodes]
    names = [b"key%d" % number for number in range(30)]
    with (RESPConnection(ports[0]) as admin, RESPConnection(ports[1], database=16) as db,
          Listener(ports[2]) as listener):
        configure(admin, "E$x")
        assert db.call("CONFIG", "GET", "notify-keyspace-events")[1] == b"$xE"
        db.pipeline(["SET", name, 1, "PX", 100] for name in names)
        assert sorted(listener.take(60)) == sorted(
            (b"__keyevent@16__:" + event, name) for event in (b"set", b"expired") for name in names)
        wait_until(lambda: all(member.get("/v1/cluster/status")["nodes"][index]["figures"]["keys"] == 0
                               for index, member in enumerate(cluster.nodes)), "the copies have gone too")
        db.pipeline(["INCR", name] for name in names)
        assert sorted(listener.take(30)) == sorted((b"__keyevent@16__:incrby", name) for name in names)
