"""Scripts with slow commands, with many keys, and during a pause."""
from resp_client import OK, RESPConnection


def test_a_script_of_few_slow_commands_meets_its_time_limit(start_node):
    with RESPConnection(start_node().resp_port) as redis:
        assert redis.call("ZADD", "day", *[word for number in range(5_000) for word in (number, number)]) == 5_000
        assert redis.call("CONFIG", "SET", "lua-time-limit", 10) == OK
        script = "for i = 1, 20 do redis.call('ZINTERCARD', #KEYS, unpack(KEYS)) end return 1"
        assert redis.call("EVAL", script, 30, *["day"] * 30) == redis.call("EVAL", "while true do end", 0)
