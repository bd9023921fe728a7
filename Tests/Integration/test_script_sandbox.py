"""Regression tests of the Lua sandbox: the published holes in Redis' Lua, and scripts that are hard to stop."""
import pytest
import tokens
from resp_client import OK, Error, RESPConnection, encode
from waiting import wait_until

one_loop = pytest.mark.parametrize("node", [1], indirect=True)

# The feature that each hole depends on, and what a script gets here when it tries to use it.
HOLES = {
    "CVE-2014-5461 varargs": (
        ("local f = loadstring('return function(' .. ('a,'):rep(150) .. '...) return [[intact]] end')() "
         "return coroutine.wrap(function() return (f()) end)()"), b"intact"),
    "CVE-2015-4335 bytecode": ("return select(2, loadstring('\\27Lua'))", b"binary chunk"),
    "CVE-2015-4335 bytecode as the script": ("\x1bLua", b"binary chunk"),
    "CVE-2015-8080 CVE-2020-14147 struct sizes": ("return struct.pack('>I2147483648', 1)", b"size overflow"),
    "CVE-2018-11218 cmsgpack": ("return #cmsgpack.pack(unpack({}, 1, 300))", b"300"),
    "CVE-2018-11219 struct offsets": ("return struct.unpack('b', 'a', -2^31)", b"data string too short"),
    "CVE-2021-32626 nested replies": ("local t = {} for i = 1, 1e4 do t = {t} end return t", b"lua stack limit"),
    "CVE-2021-32672 debugger": ("return redis.breakpoint()", b"a nil value"),
    "CVE-2022-0543 package": ("return package.loadlib", b"variable 'package'"),
    "CVE-2022-24735 shared globals": ("rawset(_G, 'type', 1) redis.call = 1", b"readonly table"),
    "rawset names itself in errors": ("rawset(1, 2, 3)", b"user_script:1: bad argument #1 to 'rawset'"),
    "CVE-2022-24736 metatable of globals": ("setmetatable(_G, nil)", b"protected metatable"),
    "CVE-2022-24834 cjson sizes": (
        "local s, t = ('x'):rep(2^22), {} for i = 1, 20 do t[i] = s end return cjson.encode(t)", b"ERR"),
    "CVE-2024-31449 bit": ("return bit.tohex(1, -2^31)", b"00000001"),
    "CVE-2024-46981 finalizers": ("return newproxy(true)", b"variable 'newproxy'"),
    "CVE-2025-46817 unpack": ("return unpack({}, -2^31, 2^31 - 1)", b"too many results"),
    "CVE-2025-46818 metatable of strings": ("getmetatable('').__index = {}", b"attempt to index"),
    "CVE-2025-46818 environments": ("return getfenv(0)", b"variable 'getfenv'"),
    "CVE-2025-46819 long brackets": ("return loadstring('return [' .. ('='):rep(2^31) .. '[')", b"too large"),
    "CVE-2025-49844 collecting while parsing": (
        ("local parts = {'[[intact]]', 'return '} "
         "return load(function() collectgarbage() return table.remove(parts) end)()"), b"intact"),
}

UNBOUNDED = {
    "error handler": "local function spin() while true do end end xpcall(spin, spin)",
    "short coroutines": "local function f(n) if n > 0 then coroutine.wrap(f)(n - 1) coroutine.wrap(f)(n - 1) end end "
                        "f(60)",
    "sort": "local s, t = ('x'):rep(2^23), {} for i = 1, 1e5 do t[i] = s end table.sort(t)",
    "gfind": "('a'):rep(50):gfind(('a?'):rep(50) .. ('a'):rep(50) .. 'b')()",
    "insert": "table.insert({}, -2^31, 1)",
    "cmsgpack": "local t = {} for i = 1, 99 do t[i] = t end for i = 1, 1e9 do pcall(cmsgpack.pack, t) end",
    "cyclic map": "local t = {} t.map = {t, t, t} return t",
    "long command": "local s, t = ('x'):rep(2^23), {} for i = 1, 99 do t[i] = s end redis.call('ECHO', unpack(t))",
}


@one_loop
@pytest.mark.parametrize("hole", HOLES)
def test_a_published_hole_is_closed(node, hole):
    text, expected = HOLES[hole]
    with RESPConnection(node.resp_port) as db:
        assert expected.decode() in repr(db.call("EVAL", text, 0)).replace("\\'", "'")
        assert db.call("EVAL", "return type(redis.call('PING').ok:lower())", 0) == b"string"


@one_loop
@pytest.mark.parametrize("way", UNBOUNDED)
def test_work_outside_the_interpreter_has_limits_too(node, way):
    with RESPConnection(node.resp_port) as db:
        reply = db.call("EVAL", UNBOUNDED[way], 0)
        assert isinstance(reply, Error)
        assert any(reason in reply.text for reason in (b"was ended", b"out of bounds", b"too long")), reply
        assert db.call("EVAL", "return 1", 0) == 1


@one_loop
@pytest.mark.parametrize("text", [
    "return redis.error_reply(ARGV[1])", "return redis.status_reply(ARGV[1])", "error(ARGV[1])", "error{err = ARGV[1]}",
    "return {{err = ARGV[1]}, {ok = ARGV[1]}}", "return _G[ARGV[1]]"])
def test_a_line_break_in_a_reply_adds_no_reply(node, text):
    """CVE-2025-67733."""
    with RESPConnection(node.resp_port) as db:
        for protocol in (2, 3):
            db.call("HELLO", protocol)
            db.send(encode("EVAL", text, 0, "1\r\n+forged"))
            db.send(encode("ECHO", "end"))
            received = b""
            while not received.endswith(b"end\r\n"):
                received += db.socket.recv(1_000) or pytest.fail("the connection has ended")
            assert b"forged" in received and b"\n+forged" not in received


@one_loop
def test_the_interpreter_is_not_freed_under_a_running_script(node):
    """CVE-2026-23631: in Redis, work that is done while a script runs could free it."""
    with RESPConnection(node.resp_port) as db, RESPConnection(node.resp_port) as other:
        db.send(encode("EVAL", "redis.log(redis.LOG_WARNING, 'running') while true do local t = {} end", 0))
        wait_until(lambda: node.has_logged("a script says: running"), "the script runs")
        assert other.call("SCRIPT", "FLUSH") == OK
        assert b"was ended" in db.read().text
        assert db.call("EVAL", "return 1", 0) == 1


def test_a_script_has_only_the_rights_of_its_caller(start_node, tmp_path):
    node = start_node(tokens=tokens.write(tmp_path / "tokens.json", [
        tokens.entry("writer", ["read", "write"]), tokens.entry("reader", ["read", "scripts"]),
        tokens.entry("app", ["read", "write", "scripts"], keys=["app:*"])]))
    text = "return redis.call(unpack(ARGV))"
    with RESPConnection(node.resp_port) as db:

        def call(name: str, *words):
            assert db.call("AUTH", tokens.text(name)) == OK
            return db.call("EVAL", text, 1, "app:{a}", *words)

        for number in (0, 8):
            assert db.pipeline([["AUTH", tokens.text("app")], ["SELECT", number]]) == [OK, OK]
            assert call("app", "SET", "app:{a}", 1) == OK
            assert call("reader", "GET", "app:{a}") == b"1"
            for refused in (["writer", "PING"], ["reader", "DEL", "app:{a}"], ["app", "GET", "other:{a}"],
                            ["app", "PUBLISH", "other", "x"]):
                assert call(*refused).code == "NOPERM", refused
            assert isinstance(call("app", "KEYS", "*"), Error)
