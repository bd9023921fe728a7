"""Scripts with slow commands, with many keys, and during a pause."""
from resp_client import OK, RESPConnection, encode
from waiting import wait_until


def test_a_script_of_few_slow_commands_meets_its_time_limit(start_node):
    with RESPConnection(start_node().resp_port) as redis:
        assert redis.call("ZADD", "day", *[word for number in range(5_000) for word in (number, number)]) == 5_000
        assert redis.call("CONFIG", "SET", "lua-time-limit", 10) == OK
        script = "for i = 1, 20 do redis.call('ZINTERCARD', #KEYS, unpack(KEYS)) end return 1"
        assert redis.call("EVAL", script, 30, *["day"] * 30) == redis.call("EVAL", "while true do end", 0)


def test_many_declared_keys_allow_the_same_as_few(start_cluster):
    script = "for _, key in ipairs(KEYS) do redis.call('EXISTS', key) end return redis.call('EXISTS', ARGV[1])"
    cluster = start_cluster(2, settings={"jobPartitions": 1})
    with RESPConnection(cluster["n1"].resp_port, database=16) as redis:
        for count in (4_000, 17, 16):
            keys = [f"{{{count}}}session:{number:08}" for number in range(count)]
            assert redis.call("EVAL", script, count, *keys, f"{{{count}}}other") == 0
            assert b"declare" in redis.call("EVAL", script, count, *keys, f"{{{count + 1}}}session:00000000").text


def test_a_pause_of_writes_holds_scripts(start_node):
    port, script = start_node().resp_port, "return redis.call('INCR', KEYS[1])"
    with RESPConnection(port) as admin, RESPConnection(port) as by_text, RESPConnection(port) as by_name:
        name = admin.call("SCRIPT", "LOAD", script)
        assert admin.call("CLIENT", "PAUSE", 60_000, "WRITE") == OK
        by_text.send(encode("EVAL", script, 1, "count"))
        by_name.send(encode("EVALSHA", name, 1, "count"))
        wait_until(lambda: b"blocked_clients:2" in admin.call("INFO", "clients"), "both scripts are held")
        assert admin.call("EVAL_RO", "return redis.call('EXISTS', KEYS[1])", 1, "count") == 0
        assert admin.call("CLIENT", "UNPAUSE") == OK
        assert {by_text.read(), by_name.read()} == {1, 2}
