"""Commands that frameworks send in ordinary work need no admin token."""
import json

import pytest
import tokens
from cluster_node import ClusterNode
from conftest import finish
from http_client import Connection
from resp_client import OK, Error, RESPConnection
from servers import Tribe
from waiting import wait_until

ENTRIES = [
    tokens.entry("app", ["read", "write"]), tokens.entry("default", ["read"]), tokens.entry("writer", ["write"]),
    tokens.entry("bound", ["read", "write"], keys=["app:*"]), tokens.entry("admin", ["admin"])]
EVENTS = "notify-keyspace-events"
SENTINEL_EVENTS = ["+switch-master", "+sdown", "-sdown", "+odown", "-odown", "+slave", "+sentinel", "+reboot",
                   "+elected-leader", "+reset-master", "+slave-reconf-done", "+replica-reconf-done"]
NODE_REDIS_PATTERNS = ["switch-master", "[-+]sdown", "+slave", "+sentinel", "[-+]odown", "+slave-reconf-done"]


@pytest.fixture(scope="module")
def guarded(tmp_path_factory):
    with Tribe(tokens=tokens.write(tmp_path_factory.mktemp("tokens") / "tokens.json", ENTRIES)) as node:
        yield node


def log_in(node, name: str) -> RESPConnection:
    connection = RESPConnection(node.resp_port)
    assert connection.call("AUTH", tokens.text(name)) == OK
    return connection


def codes(node, name: str, *commands) -> list[str | None]:
    with log_in(node, name) as redis:
        return [reply.code if isinstance(reply, Error) else None for reply in redis.pipeline(commands)]


def test_flushdb_empties_a_cache_database_for_a_token_that_may_read_and_write_all_keys(guarded):
    with log_in(guarded, "app") as redis:
        assert redis.pipeline([("SELECT", 22), ("SET", "a", 1), ("FLUSHDB",), ("EXISTS", "a")]) == [OK, OK, OK, 0]
        assert redis.pipeline([("SELECT", 9), ("SET", "a", 1), ("FLUSHDB",), ("EXISTS", "a")]) == [OK, OK, OK, 0]
        assert b"databases 16 to 22" in redis.pipeline([("SELECT", 8), ("FLUSHDB",)])[1].text
    for name in ("default", "writer", "bound"):
        assert codes(guarded, name, ("FLUSHDB",)) == ["NOPERM"]
    assert codes(guarded, "app", ("FLUSHALL",)) == ["NOPERM"]
    assert codes(guarded, "admin", ("SELECT", 8), ("FLUSHDB",)) == [None, None]


def test_flushdb_in_a_durable_database_0_needs_admin(request, tmp_path):
    node = ClusterNode({"jobPartitions": 1, "tokensFile": str(tokens.write(tmp_path / "tokens.json", ENTRIES))}).start()
    request.addfinalizer(lambda: finish(node))
    with log_in(node, "app") as redis, Connection(node.port) as client:
        wait_until(lambda: redis.call("SET", "kept", 1) == OK, "database 0 is served", 60)
        refusal = redis.call("FLUSHDB")
        assert refusal.code == "NOPERM" and refusal.text.endswith(b"Give a cache one of the databases 16 to 22")
        assert codes(node, "app", ("SELECT", 16), ("FLUSHDB",), ("SELECT", 0), ("FLUSHDB",)) == [None] * 3 + ["NOPERM"]
        assert codes(node, "app", ("SELECT", 16), ("MULTI",), ("SELECT", 0), ("FLUSHDB",))[-1] == "NOPERM"
        for base in ("", "/db/0"):
            for path, words in (("/", ["FLUSHDB"]), ("/pipeline", [["FLUSHDB"]]), ("/multi-exec", [["FLUSHDB"]])):
                assert b"NOPERM" in client.request(
                    "POST", base + path, tokens.bearer("app"), json.dumps(words).encode()).body
        assert redis.call("GET", "kept") == b"1"
        assert codes(node, "admin", ("FLUSHDB",)) == [None] and redis.call("GET", "kept") is None


def test_flushdb_is_checked_against_the_database_that_it_will_run_in(guarded):
    assert codes(guarded, "app", ("SELECT", 8), ("SET", "kept", 1), ("FLUSHDB",)) == [None, None, "NOPERM"]
    assert codes(guarded, "app", ("MULTI",), ("SELECT", 8), ("FLUSHDB",), ("EXEC",))[2:] == ["NOPERM", "EXECABORT"]
    assert codes(guarded, "app", ("SELECT", 8), ("MULTI",), ("SELECT", 16), ("FLUSHDB",), ("EXEC",)) == [None] * 5
    with Connection(guarded.port) as client:
        def post(path: str, words):
            return client.request("POST", path, tokens.bearer("app"), json.dumps(words).encode())
        for path, words in (("", ["FLUSHDB"]), ("/pipeline", [["FLUSHDB"]]), ("/multi-exec", [["FLUSHDB"]])):
            assert b"NOPERM" in post("/db/8" + path, words).body and b"OK" in post("/db/16" + path, words).body
        assert post("/db/8", ["GET", "kept"]).json() == {"result": "1"}


def test_any_token_reads_the_parameters_that_libraries_ask_for(guarded):
    with log_in(guarded, "writer") as redis, log_in(guarded, "admin") as admin:
        assert redis.call("CONFIG", "GET", "databases") == [b"databases", b"23"]
        assert redis.call("CONFIG", "GET", "*")[::2] == [
            b"databases", b"maxmemory-policy", b"notify-keyspace-events", b"timeout"]
        assert redis.call("CONFIG", "GET", "timeout", "maxmemory").code == "NOPERM"
        assert b"maxmemory" in admin.call("CONFIG", "GET", "*")


def test_client_list_shows_a_token_without_admin_only_its_own_connections(guarded):
    with (log_in(guarded, "default") as reader, log_in(guarded, "default"), log_in(guarded, "admin") as admin,
          RESPConnection(guarded.resp_port) as stranger):
        assert stranger.call("PING").code == "NOAUTH"
        assert len(reader.call("CLIENT", "LIST").splitlines()) == 2
        assert reader.call("CLIENT", "LIST", "ID", admin.call("CLIENT", "ID")) == b""
        assert len(admin.call("CLIENT", "LIST").splitlines()) >= 4
    assert codes(guarded, "writer", ("CLIENT", "LIST")) == codes(guarded, "bound", ("CLIENT", "LIST")) == ["NOPERM"]


def test_config_get_takes_a_limited_number_of_patterns(guarded):
    for name in ("writer", "admin"):
        assert codes(guarded, name, *[("CONFIG", "GET", *["*a*"] * count) for count in (256, 257)]) == [None, "ERR"]


def test_a_token_for_all_keys_can_only_add_keyspace_events(guarded):
    with log_in(guarded, "app") as app, log_in(guarded, "admin") as admin:
        assert admin.call("CONFIG", "SET", EVENTS, "Ex") == app.call("CONFIG", "SET", EVENTS.upper(), "Kg") == OK
        assert app.call("CONFIG", "SET", EVENTS, "") == OK
        assert app.pipeline([["MULTI"], ("CONFIG", "SET", EVENTS, "l"), ["EXEC"]])[2] == [OK]
        for words in [(EVENTS, "h", "timeout", 1), ("timeout", 1, EVENTS, "h")]:
            refusal = app.call("CONFIG", "SET", *words)
            assert refusal.code == "NOPERM" and b"cache.keyspaceEvents" in refusal.text
        assert app.call("CONFIG", "SET", "timeout", 1).text.endswith(b"needs the role admin")
        for name in ("default", "writer", "bound"):
            assert codes(guarded, name, ("CONFIG", "SET", EVENTS, "h")) == ["NOPERM"]
        assert app.call("CONFIG", "GET", EVENTS, "timeout")[1::2] == [b"glxKE", b"0"]
        assert admin.call("CONFIG", "SET", EVENTS, "") == OK and app.call("CONFIG", "GET", EVENTS)[1] == b""


def test_any_token_may_subscribe_to_the_events_of_sentinels_and_none_may_publish_them(guarded):
    for name in ("writer", "bound"):
        for command, names in [("SUBSCRIBE", SENTINEL_EVENTS), ("PSUBSCRIBE", NODE_REDIS_PATTERNS)]:
            with log_in(guarded, name) as redis:
                replies = [redis.call(command, *names)] + [redis.read() for _ in names[1:]]
                assert [reply[1].decode() for reply in replies] == names
            assert codes(guarded, name, (command, names[0], "other"), (command, "+*")) == ["NOPERM"] * 2
    channels = [*SENTINEL_EVENTS, "switch-master"]
    assert set(codes(guarded, "app", *[("PUBLISH", channel, "x") for channel in channels])) == {"ERR"}
    with RESPConnection(guarded.resp_port) as stranger:
        assert stranger.call("SUBSCRIBE", "+switch-master").code == "NOAUTH"
