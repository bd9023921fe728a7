"""The Lua libraries `cmsgpack`, `bit` and `struct` beside Redis, and the limits of scripts."""
import random
import time

import pytest
from resp_client import OK, Error, RESPConnection
from servers import Redis

pytestmark = pytest.mark.parametrize("node", [1], indirect=True)

# Shows values without losing nils, fractions or the keys of tables, in an order that does not depend on hashing.
SHOW = """
local function show(value)
    if type(value) == 'number' then return value ~= value and 'nan' or ('%.17g'):format(value) end
    if type(value) == 'string' then return '"' .. value .. '"' end
    if type(value) ~= 'table' then return tostring(value) end
    local pairs_ = {}
    for key, item in pairs(value) do pairs_[#pairs_ + 1] = show(key) .. '=' .. show(item) end
    table.sort(pairs_)
    return '{' .. table.concat(pairs_, ',') .. '}'
end
local function all(...) return select('#', ...) .. show({...}) end
"""

EXPRESSIONS = r"""
cmsgpack.pack()
cmsgpack.pack(nil, {}, 1.5, 0.1, 2^53, -2^63, 2^63, 2^64, 1/0, 1e300, true, false, cjson.null, type)
cmsgpack.pack(127, 128, 255, 256, 65535, 65536, 2^32 - 1, 2^32)
cmsgpack.pack(-1, -32, -33, -128, -129, -32768, -32769, -2^31, -2^31 - 1)
cmsgpack.pack(('x'):rep(31), ('x'):rep(32), ('x'):rep(255), ('x'):rep(256), ('x'):rep(65535), ('x'):rep(65536))
cmsgpack.pack({[1.5] = 1}, {[2] = 1}, {[0] = 1}, {1, nil, 3}, {a = {1, {b = 2}}}, {('x'):rep(16):byte(1, -1)})
cmsgpack.pack((function() local t = {} t[1] = t return t end)())
cmsgpack.unpack(cmsgpack.pack((function() local t = {} for i = 1, 20 do t['k' .. i] = {i} end return t end)()))
#cmsgpack.unpack(cmsgpack.pack((function() local t = {} for i = 1, 7e4 do t[i] = i end return t end)()))
#cmsgpack.unpack('\149\1\192\3\192\5'), #cmsgpack.unpack('\147\1\2\192')
cmsgpack.unpack('\207\255\255\255\255\255\255\255\255')
cmsgpack.unpack('\221\255\255\255\255')
cmsgpack.unpack(('\1'):rep(9000))
cmsgpack.unpack(12), cmsgpack.unpack('')
cmsgpack.unpack({})
cmsgpack.unpack_one('')
cmsgpack.unpack_one('\1\2\3', 1)
cmsgpack.unpack_one('\1\2\3', 2)
cmsgpack.unpack_one('\1\2\3', 4)
cmsgpack.unpack_one('\1\2\3', -1)
cmsgpack.unpack_limit('\1\2\3', 0)
cmsgpack.unpack_limit('\1\2\3', 0, 1)
cmsgpack.unpack_limit('\1\2\3', 2)
cmsgpack.unpack_limit('\1\2\3')
bit.tobit(2^32 + 5), bit.tobit(2.5), bit.tobit(-1.5), bit.tobit(2^60 + 2^20), bit.tobit(1/0), bit.tobit('12')
bit.band(255, 60, -3), bit.bor(1, 2^31), bit.bxor(5, 3, 9), bit.bnot(7), bit.bswap(0x12345678)
bit.lshift(1, 31), bit.lshift(1, 40), bit.rshift(-256, 4), bit.arshift(-256, 4), bit.rol(-7, 0), bit.ror(0x1234, 12)
bit.tohex(255, -4), bit.tohex(255, 0), bit.tohex(255, 20), bit.tohex(-1), bit.rol(0x12345678, 44)
bit.band()
bit.bor(1, 'x')
struct.pack('>i12<i12i0', -2, -2, 1), struct.pack('LLl', 2^63, 2^64, -2^70), struct.pack('>fd', 0.1, 0.1)
struct.pack('c0c2cs', 'ab', 'abc', 'xy', 'a\0b'), struct.pack('!bi3bdbT xl', 1, 2, 3, 4, 5, 6, 7), struct.pack('')
struct.pack('i33', 1)
struct.pack('i99999999999', 1)
struct.pack('!3i', 1)
struct.pack('c5', 'ab')
struct.pack('ii', 1)
struct.unpack('c1c0', '1ab')
struct.unpack('b', 'ab', 0)
struct.unpack('b', 'ab', -1)
struct.unpack('', 'ab', 30)
struct.unpack(('b'):rep(9000), ('b'):rep(9000))
select('#', unpack({}, 1, 7997))
select('#', unpack({}, 1, 7998))
redis.call('EXISTS', unpack((function() local t = {} for i = 1, 7999 do t[i] = '{u}' end return t end)()))
""".strip().splitlines()


@pytest.fixture(scope="module")
def oracle():
    with Redis() as server, RESPConnection(server.resp_port) as connection:
        yield connection


@pytest.fixture
def db(node):
    with RESPConnection(node.resp_port, database=node.database) as connection:
        yield connection


def evaluate(connection: RESPConnection, expression: str, *arguments: bytes):
    return connection.call("EVAL", f"{SHOW} return all({expression})", 0, *arguments)


def test_the_libraries_answer_as_in_redis(db, oracle):
    for expression in EXPRESSIONS:
        assert evaluate(db, expression) == evaluate(oracle, expression), expression


def test_any_bytes_are_unpacked_as_in_redis(db, oracle):
    chance = random.Random(33)
    # Small bytes make short lengths, so that many inputs are complete.
    alphabet = [*range(256), *list(range(4)) * 60, *range(0xCA, 0xE0)]
    results = set()
    for _ in range(1_500):
        data = bytes(chance.choices(alphabet, k=chance.randint(1, 12)))
        reply = evaluate(db, "cmsgpack.unpack(ARGV[1])", data)
        assert reply == evaluate(oracle, "cmsgpack.unpack(ARGV[1])", data), data
        results.add(isinstance(reply, Error))
    assert results == {True, False}


def test_any_format_of_struct_works_as_in_redis(db, oracle):
    chance = random.Random(33)
    parts = [*"bBhHlLTiIfdxcs<>! q=", "i3", "I5", "c0", "c3", "!2", "!4"]
    for _ in range(500):
        layout = "".join(chance.choices(parts, k=chance.randint(1, 5))).encode()
        data = bytes(chance.choices([0, 1, 2, 49, 127, 128, 255], k=chance.randint(0, 30)))
        for expression in ("struct.unpack(ARGV[1], ARGV[2])", "struct.size(ARGV[1])",
                           "struct.pack(ARGV[1], -2, 300.5, 2^40, 7)"):
            assert evaluate(db, expression, layout, data) == evaluate(oracle, expression, layout, data), (layout, data)


def test_server_is_a_second_name_of_redis_as_in_valkey(db):
    assert db.call("EVAL", "return {server == redis, server.call('INCRBY', KEYS[1], 5)}", 1, "valkey") == [1, 5]
    assert isinstance(db.call("EVAL", "server.call = nil", 0), Error)


def test_deep_nesting_is_refused(db):
    assert b"stack overflow" in evaluate(db, r"cmsgpack.unpack(('\145'):rep(1e6))").text


def test_garbage_does_not_count_against_the_memory_of_a_script(db):
    text = """
        local live, megabyte = {}, ('x'):rep(2^20)
        for i = 1, ARGV[1] + 0 do live[i] = i .. megabyte end
        for i = 1, 100 do local garbage = -i .. megabyte end
        return #live"""
    assert db.call("EVAL", text, 0, 36) == 36
    assert db.call("EVAL", text, 0, 56) == 56
    assert b"more than 64 MiB" in db.call("EVAL", text, 0, 70).text


@pytest.mark.timed
def test_the_time_limit_is_reported_and_can_be_lowered(db):
    assert db.call("CONFIG", "GET", "lua-time-limit") == [b"lua-time-limit", b"2000"]
    assert db.call("CONFIG", "SET", "busy-reply-threshold", 50) == OK
    assert db.call("CONFIG", "GET", "lua-time-limit") == [b"lua-time-limit", b"50"]
    start = time.monotonic()
    assert b"more than 50 ms" in db.call("EVAL", "while true do end", 0).text
    assert time.monotonic() - start < 1.5
    # A higher limit would let a node look dead to its peers, so it counts as the highest.
    assert db.call("CONFIG", "SET", "lua-time-limit", 5000) == OK
    assert db.call("CONFIG", "GET", "busy-reply-threshold") == [b"busy-reply-threshold", b"2000"]


def test_commands_of_scripts_are_monitored_and_counted(node, db):
    assert db.pipeline([["CONFIG", "RESETSTAT"], ["SELECT", 9]]) == [OK, OK]
    with RESPConnection(node.resp_port) as monitor:
        assert monitor.call("MONITOR") == OK
        db.call("EVAL", "redis.call('set', KEYS[1], 'x') redis.pcall('incr', KEYS[1])", 1, "a")
        lines = [monitor.read().text.split(b" ", 1)[1] for _ in range(3)]
    assert b'"EVAL"' in lines[0]
    assert lines[1:] == [b'[9 lua] "set" "a" "x"', b'[9 lua] "incr" "a"']
    counts = dict(line.split(b":") for line in db.call("INFO", "commandstats").splitlines()[1:] if line)
    assert counts[b"cmdstat_set"].startswith(b"calls=1,")
    assert counts[b"cmdstat_incr"].startswith(b"calls=1,") and counts[b"cmdstat_incr"].endswith(b"failed_calls=1")


def test_a_script_counts_keys_and_selects_its_own_database(db):
    assert db.pipeline([["SELECT", 10], ["MSET", "a", 1, "b", 2]]) == [OK, OK]
    assert db.call("EVAL", "redis.call('SELECT', 10) return redis.call('DBSIZE')", 0) == 2
    assert b"cannot leave its database" in db.call("EVAL", "redis.call('SELECT', 0)", 0).text
