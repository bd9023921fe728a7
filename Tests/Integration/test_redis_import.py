"""`tribe import`, from real Redis servers. The tests read both sides themselves instead of trusting its comparison."""
import json
import os
import pty
import socket
import subprocess

import pytest
import tokens
from certificates import Certificate
from cluster import tribe
from redis_contents import contents, run, run_import, url
from resp_client import OK, RESPConnection
from servers import TRIBE, Redis, free_port
from waiting import wait_until

BINARY = bytes(range(256))
PASSWORD = "p@ss:word/of the source"
ENCODED_PASSWORD = "p%40ss%3Aword%2Fof%20the%20source"


@pytest.fixture
def source():
    with Redis() as server:
        yield server


def fill(source, database: int = 0):
    """Every type, small and with several pages."""
    many = range(2_100)
    run(source, ["SET", BINARY, BINARY], ["SET", "", ""], ["SET", "large", BINARY * 8_000],
        ["MSET", *[word for number in range(600) for word in (f"key:{number}", number)]],
        ["RPUSH", "list", "b", "a", "b", "", BINARY], ["RPUSH", "long list", *many],
        ["RPUSH", "wide list", *[BINARY * 400] * 20],
        ["SADD", "set", 1, 2, 3], ["SADD", "large set", *[f"m{number}" for number in many]],
        ["HSET", "hash", BINARY, "", "b", BINARY], ["HSET", "large hash", *range(4_200)],
        ["ZADD", "zset", "-inf", "low", 0.1, "tenth", 1e300, "high", "inf", "top"],
        ["ZADD", "large zset", *[word for number in many for word in (number // 7, f"m{number}")]],
        ["PFADD", "visitors", *range(500)], ["GEOADD", "places", 13.361389, 38.115556, "Palermo"], database=database)


@pytest.mark.parametrize(("nodes", "database"), [(1, 16), (3, 0)])
def test_all_types_arrive_in_the_chosen_database(source, start_cluster, nodes, database):
    cluster = start_cluster(nodes, settings={"cache": {"memory": "128MiB"}})
    fill(source, database=3)
    run(source, ["SET", "elsewhere", 1])
    result = run_import(url(source, "/3"), cluster["n1"], "--database", str(database))
    assert result.returncode == 0, result
    assert "614 (604 string, 3 list, 2 set, 2 hash, 3 zset)" in result.stdout
    assert "Other databases of the source have keys too: 0." in result.stdout
    assert contents(cluster.nodes[-1], database) == contents(source, 3)
    assert run(cluster["n1"], ["PFCOUNT", "visitors"], database=database) == run(
        source, ["PFCOUNT", "visitors"], database=3)


def test_streams_keep_their_ids_groups_and_pending_entries(source, start_node):
    node = start_node()
    run(source, *[["XADD", "events", f"7-{number}", "n", number, BINARY, ""] for number in range(1_100)],
        ["XDEL", "events", "7-1099"], ["XGROUP", "CREATE", "events", "mail", 0],
        ["XGROUP", "CREATE", "events", "late", "$"], ["XGROUP", "CREATECONSUMER", "events", "mail", "idle"],
        ["XREADGROUP", "GROUP", "mail", "ada", "COUNT", 1_050, "STREAMS", "events", ">"],
        ["XACK", "events", "mail", "7-0"],
        ["XCLAIM", "events", "mail", "bob", 0, "7-5", "IDLE", 90_000, "RETRYCOUNT", 4],
        ["XGROUP", "CREATE", "new", "waiting", "$", "MKSTREAM"], ["XADD", "trimmed", "MAXLEN", 0, "9-9", "a", 1])
    result = run_import(url(source), node)
    assert result.returncode == 0, result
    assert contents(node) == contents(source)


def test_times_to_live_are_kept_and_a_second_run_replaces_what_has_changed(source, start_node):
    node = start_node()
    run(node, ["SET", "only here", 1], ["SET", "list", "another type"])
    run(source, ["SET", "string", 1, "EX", 1_000], ["RPUSH", "list", 1, 2], ["EXPIRE", "list", 2_000],
        ["HSET", "hash", "a", 1, "b", 2], ["EXPIRE", "hash", 3_000])
    assert run_import(url(source), node, "--keep-extra").returncode == 0
    lives = run(node, ["TTL", "string"], ["TTL", "list"], ["TTL", "hash"])
    assert lives == pytest.approx([1_000, 2_000, 3_000], abs=20)
    run(source, ["PERSIST", "hash"], ["HDEL", "hash", "a"], ["RPUSH", "list", 3])
    result = run_import(url(source), node, "--json")
    assert json.loads(result.stdout) == {
        "source": url(source, "/0"), "target": url(node, "/0"), "equal": 3, "different": 0, "keysInTarget": 4,
        "differences": [], "extra": 1, "extraKeys": ['"only here"'], "deleted": 0, "notes": []}
    assert contents(node) == contents(source) | {b"only here": b"1"}
    assert run(node, ["TTL", "hash"]) == [-1]


def test_it_names_what_it_could_not_copy_and_leaves_no_half_key(source, start_node):
    node = start_node(settings={"TRIBE_CACHE_VALUEMAX": "1MiB"})
    large = b"x" * (2 << 20)
    run(source, ["SET", "fine", 1], ["SET", b"large\x1b", large], ["RPUSH", "list", *range(1_500), large],
        ["SET", "k" * 40_000, 1], ["XADD", "stream", "1-1", "a", 1], ["XGROUP", "CREATE", "stream", "group", 0],
        ["XREADGROUP", "GROUP", "group", "ada", "STREAMS", "stream", ">"], ["XDEL", "stream", "1-1"],
        ["FUNCTION", "LOAD", "#!lua name=library\nredis.register_function('one', function() return 1 end)"])
    result = run_import(url(source), node)
    assert result.returncode == 1, result
    for line in ['"large\\x1b": it has a value of over 1.0MiB', '"list": it has a value of over 1.0MiB',
                 'kkk"…: the target refused it', '"stream": copied without the pending entries', "has functions"]:
        assert line in result.stdout
    assert contents(node).keys() == {b"fine", b"stream"}


def test_the_comparison_finds_keys_that_differ(source):
    """This target's DEL deletes nothing, so that the copies mix with older keys."""
    with Redis() as target:
        run(source, ["RPUSH", "list", "a"], ["SADD", "set", "a"], ["HSET", "hash", "a", 1], ["ZADD", "zset", 1, "a"],
            ["SADD", "mortal", "a"], ["SADD", "equal", "a"])
        run(target, ["RPUSH", "list", "a"], ["SADD", "set", "b"], ["HSET", "hash", "b", 1], ["ZADD", "zset", 1, "b"],
            ["SADD", "mortal", "a"], ["EXPIRE", "mortal", 1_000], ["SAVE"])
        target.stop()
        command = [*target.command(), "--rename-command", "DEL", "", "--rename-command", "TOUCH", "DEL"]
        target.command = lambda: command
        target.start()
        result = tribe("import", url(source), "--to", url(target), "--json")
    report = json.loads(result.stdout)
    assert (result.returncode, report["equal"]) == (1, 1)
    assert {difference["key"]: difference["reason"] for difference in report["differences"]} == {
        '"mortal"': "its time to live differs",
        **{f'"{key}"': "its contents differ" for key in ("list", "set", "hash", "zset")}}


def test_it_refuses_to_import_a_cluster_into_itself(start_cluster):
    cluster = start_cluster(3)
    run(cluster["n1"], ["SET", "key", "value"])
    for source_url, options in [(url(cluster["n1"]), []), (url(cluster["n2"]), ["--database", "8"])]:
        result = run_import(source_url, cluster["n1"], *options)
        assert (result.returncode, result.stderr) == (2, "tribe: the source and the target are the same server\n")
    assert (contents(cluster["n3"]), contents(cluster["n3"], 8)) == ({b"key": b"value"}, {})


def test_both_sides_may_have_tls_and_passwords_which_are_never_printed(start_node, tmp_path):
    certificate, port = Certificate(tmp_path), free_port()
    node = start_node(tls=certificate,
                      tokens=tokens.write(tmp_path / "tokens.json", [tokens.entry("mover", ["read", "write"])]))
    options = {"tls-port": str(port), "tls-cert-file": str(certificate.certificate), "requirepass": PASSWORD,
               "tls-key-file": str(certificate.key), "tls-auth-clients": "no", "bind": "127.0.0.2"}

    def attempt(source_url: str, *words: str, **environment: str) -> tuple[int, str]:
        result = tribe("import", source_url, *words, "--database", "0", **{
            "TRIBE_URL": f"https://127.0.0.1:{node.port}", "TRIBE_TOKEN": tokens.text("mover"),
            "TRIBE_CA_FILE": str(certificate.authority)} | environment)
        for secret in (PASSWORD, ENCODED_PASSWORD, "mistaken", tokens.MARKER):
            assert secret not in result.stdout + result.stderr
        return result.returncode, result.stderr

    class TwoAddresses(Redis):
        def command(self) -> list[str]:
            return [*super().command(), "127.0.0.1"]

    with TwoAddresses(options=options) as source, RESPConnection(source.port) as connection:
        assert connection.pipeline([["AUTH", PASSWORD], ["SET", "key", BINARY * 4_000]]) == [OK, OK]
        trust = ("--source-ca", str(certificate.authority))
        secure = f"rediss://default:{ENCODED_PASSWORD}@127.0.0.1:{port}"
        assert attempt(secure, *trust) == (0, "")
        assert attempt(f"rediss://127.0.0.1:{port}", *trust, REDISCLI_AUTH=PASSWORD) == (0, "")
        for arguments, code, message in [
            ([secure], 3, "certificate verify failed"),
            ([secure.replace("127.0.0.1", "127.0.0.2"), *trust], 3, "mismatch"),
            ([f"rediss://:mistaken@127.0.0.1:{port}", *trust], 4, "did not accept the password"),
            ([secure.replace("127.0.0.1", "127.0.0.2") + "/0?ssl_cert_reqs=none"], 0, "is not checked"),
            ([secure + "?ssl_cert_reqs=CERT_REQUIRED"], 3, "certificate verify failed"),
            ([secure + "?ssl_cert_reqs=none", *trust], 2, "either"),
            ([secure + "?password=mistaken"], 2, "only option"),
            ([url(source)], 4, "NOAUTH"),
            ([f"redis://:mistaken@127.0.0.1:{port}"], 3, "closed"),
            (["redis://:mistaken"], 2, "not a URL"),
            ([f"{secure}/first"], 2, "not a URL"),
            ([secure, secure], 2, "name one source"),
        ]:
            outcome = attempt(*arguments)
            assert outcome[0] == code and message in outcome[1], outcome
    with RESPConnection(node.resp_port, tls=certificate.client()) as connection:
        assert connection.pipeline([["AUTH", tokens.text("mover")], ["GET", "key"]]) == [OK, BINARY * 4_000]


def test_a_source_that_is_silent_or_no_redis_ends_the_import(start_node):
    node = start_node()
    with socket.create_server(("127.0.0.1", 0)) as silent:
        result = run_import(f"redis://127.0.0.1:{silent.getsockname()[1]}", node, "--timeout", "500ms")
    assert result.returncode == 3 and "no reply within 500ms" in result.stderr, result
    result = run_import(f"redis://127.0.0.1:{node.port}", node)
    assert result.returncode == 3 and "not in the Redis protocol" in result.stderr, result


def test_a_terminal_shows_a_progress_bar(source, start_node):
    node = start_node()
    run(source, ["RPUSH", "key", *range(20_000)])
    # The bar appears once an import has taken a while, here before the list's second page.
    assert run(node, ["CLIENT", "PAUSE", 1_000, "WRITE"]) == [OK]
    screen, terminal = pty.openpty()
    try:
        subprocess.run([TRIBE, "import", url(source), "--to", url(node, "/0")], stdout=subprocess.DEVNULL,
                       stderr=terminal, timeout=60, check=True)
        shown = os.read(screen, 4_096)
    finally:
        os.close(screen)
        os.close(terminal)
    assert shown.startswith(b"\rcopying [" + b"-" * 24 + b"] 0 of 1 keys") and shown.endswith(b"\r\x1b[K")


def test_database_0_is_not_the_one_where_the_token_starts(source, start_node, tmp_path):
    node = start_node(tokens=tokens.write(tmp_path / "tokens.json", [tokens.entry("app", database=8)]))
    run(source, ["SET", "key", "imported"])
    assert run_import(url(source), node, TRIBE_TOKEN=tokens.text("app")).returncode == 0
    with RESPConnection(node.resp_port) as connection:
        assert connection.pipeline([["AUTH", tokens.text("app")], ["GET", "key"], ["SELECT", 0], ["GET", "key"]]) == [
            OK, None, OK, b"imported"]


@pytest.fixture(scope="module")
def primary():
    """One of a Redis Cluster's two primaries. It has only the slot of `key`. Its user `reader` may not call INFO."""
    buses = [free_port(), free_port()]
    first, second = (Redis(options={"cluster-enabled": "yes", "cluster-port": str(bus)}) for bus in buses)
    with first, second:
        run(second, ["CLUSTER", "ADDSLOTSRANGE", 0, 12_538, 12_540, 16_383])
        run(first, ["CLUSTER", "ADDSLOTS", 12_539], ["CLUSTER", "MEET", "127.0.0.1", second.port, buses[1]])
        wait_until(lambda: b"cluster_state:ok" in run(first, ["CLUSTER", "INFO"])[0], "a whole cluster", 30)
        run(first, ["SET", "key", 1], ["ACL", "SETUSER", "reader", "on", ">word", "~*", "+@read", "+@connection"])
        yield first


@pytest.mark.parametrize("user", ["", "reader:word@"])
def test_one_primary_of_a_redis_cluster_is_imported(primary, start_node, user):
    node = start_node()
    result = run_import(f"redis://{user}127.0.0.1:{primary.port}", node)
    assert result.returncode == 0 and run(node, ["KEYS", "*"]) == [[b"key"]], result
    assert ("refuses INFO" if user else "one node of a Redis Cluster") in result.stdout


def test_delete_extra_spares_the_keys_of_other_primaries(primary, start_node):
    node = start_node()
    run(node, ["MSET", "of the other primary", 1, "{key}ended", 1])
    assert run_import(url(primary), node, "--delete-extra", "--yes").returncode == 0
    assert contents(node).keys() == {b"key", b"of the other primary"}


def test_a_user_of_some_keys_needs_info_and_the_marker_is_deleted(source, start_node):
    node, limited = start_node(), f"redis://app:word@127.0.0.1:{source.port}"
    run(source, ["SET", "app:1", 1], ["ACL", "SETUSER", "app", "on", ">word", "~app:*", "+@read", "+@connection"])
    refused = run_import(limited, node)
    assert refused.returncode == 4 and "INFO" in refused.stderr and run(node, ["DBSIZE"]) == [0]
    run(source, ["ACL", "SETUSER", "app", "+info"])
    assert run_import(limited, node).returncode == 0


@pytest.mark.parametrize("database", [16, 0])
def test_an_export_copies_all_types_into_a_redis(start_cluster, database):
    node = start_cluster(3, settings={"cache": {"memory": "128MiB"}})["n1"]
    fill(node, database)
    run(node, ["XADD", "events", "1-1", "n", BINARY], ["XGROUP", "CREATE", "events", "mail", 0],
        ["XREADGROUP", "GROUP", "mail", "ada", "STREAMS", "events", ">"], ["SET", "brief", 1, "EX", 900],
        database=database)
    with Redis() as target:
        result = tribe("export", url(target, "/2"), "--database", str(database), "--url", node.url)
        assert result.returncode == 0 and "2 set, 2 hash, 1 stream, 3 zset" in result.stdout, result
        assert contents(target, 2) == contents(node, database)
        assert 800 < run(target, ["TTL", "brief"], database=2)[0] <= 900


def test_an_export_never_shows_the_token_to_its_target(start_node, tmp_path):
    node = start_node(tokens=tokens.write(tmp_path / "tokens.json", [tokens.entry("viewer", ["read"])]))
    token = tokens.text("viewer")
    with Redis(options={"requirepass": token}) as target:
        words = ("export", url(target), "--url", f"http://127.0.0.1:{node.port}")
        refused = tribe(*words, TRIBE_TOKEN=token)
        assert refused.returncode == 4 and "NOAUTH" in refused.stderr
        assert tribe(*words, TRIBE_TOKEN=token, REDISCLI_AUTH=token).returncode == 0


def test_an_export_refuses_a_redis_cluster_and_its_own_cluster(primary, start_node):
    node = start_node()
    run(node, ["RPUSH", "key", 2])
    for target, words in [(primary, "Redis Cluster"), (node, "same server")]:
        refused = tribe("export", url(target), "--url", f"http://127.0.0.1:{node.port}")
        assert refused.returncode == 2 and words in refused.stderr
    assert run(primary, ["GET", "key"]) + run(node, ["LLEN", "key"]) == [b"1", 1]


def test_an_export_waits_at_the_rate_limit_and_says_which_part_its_token_sees(start_node, tmp_path):
    entries = [tokens.entry("root"), tokens.entry("web", ["read"], keys=["web:*"], rate={"perSecond": 400, "burst": 5})]
    node = start_node(tokens=tokens.write(tmp_path / "tokens.json", entries))
    writes = [["SET", f"{prefix}:{number}", number, "EX", 900] for prefix in ("web", "cart") for number in range(50)]
    with RESPConnection(node.resp_port) as redis, Redis() as target:
        redis.pipeline([["AUTH", tokens.text("root")], *writes])
        done = tribe("export", url(target), "--url", f"127.0.0.1:{node.port}", TRIBE_TOKEN=tokens.text("web"))
        assert done.returncode == 0 and "sees only 50 of its 100 keys" in done.stdout, done
        assert run(target, ["DBSIZE"], ["GET", "web:7"]) == [50, b"7"]


@pytest.mark.parametrize("database", [0, 18, 8])
def test_memory_usage_keeps_its_place_in_a_pipeline(start_cluster, database):
    cluster = start_cluster(3)
    commands = [command for number in range(100) for key in [f"key:{number}"] for command in (
        ["MEMORY", "USAGE", key], ["SET", key, "x" * 1_000], ["MEMORY", "USAGE", key], ["DEL", key])]
    replies = run(cluster["n2"], *commands, database=database)
    assert replies[::4] == [None] * 100 and all(size > 1_000 for size in replies[2::4])
