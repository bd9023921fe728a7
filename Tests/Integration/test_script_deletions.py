"""Scripts that delete more than they could copy within their own memory, as those of django-cacheops do."""
import pytest
from durable_groups import ask, durable, group
from full_memory import MIB, Front
from job_clusters import running
from resp_client import OK, Error, RESPConnection
from waiting import wait_until

COUNT = 5_000
VALUE = b"v" * 14_000
KEYS = [f"{{page}}{number}" for number in range(COUNT)]
DELETE = "local count = 0 for _, key in ipairs(KEYS) do count = count + redis.call(ARGV[1], key) end "


def fill(redis: RESPConnection, keys: list[str]) -> list:
    return redis.pipeline(("SET", key, VALUE) for key in keys)


@pytest.mark.parametrize(("database", "command"), [(16, "DEL"), (0, "UNLINK")])
def test_a_script_deletes_many_values_or_none(database, command):
    with running(1, **durable(cache={"memory": "256MiB"})) as cluster, group(cluster["n1"], database) as redis:
        ask(cluster["n1"], number=database)
        assert set(fill(redis, KEYS)) == {OK}
        undone = DELETE + "local text = 'x' while true do text = text .. text end"
        assert isinstance(redis.call("EVAL", undone, COUNT, *KEYS, command), Error)
        assert redis.pipeline([("DBSIZE",), ("GET", KEYS[0])]) == [COUNT, VALUE]

        assert redis.call("EVAL", DELETE + "return count", COUNT, *KEYS, command) == COUNT
        assert redis.call("DBSIZE") == 0
        wait_until(lambda: Front(cluster["n1"]).figure("used_memory") < 16 * MIB, "the copies are released")


@pytest.mark.parametrize(("database", "eviction"), [(16, "evict"), (16, "refuse"), (8, "evict")])
def test_a_script_deletes_many_values_in_full_memory(database, eviction):
    settings = durable(cache={"memory": "160MiB", "eviction": eviction})
    with running(1, **settings) as cluster, group(cluster["n1"], database) as redis:
        ask(cluster["n1"], number=database)
        fill(redis, [f"{{page}}{number}" for number in range(12_500)])
        keys = redis.call("KEYS", "*")
        assert COUNT < len(keys) < 12_500

        assert redis.call("EVAL", DELETE + "return count", COUNT, *keys[:COUNT], "DEL") > COUNT * 0.98
        assert redis.call("EXISTS", *keys[:COUNT]) == 0
        assert redis.call("DBSIZE") > (len(keys) - COUNT) * 0.9, "the copies evict no other keys"
        assert redis.call("SET", "after", VALUE) == OK


@pytest.mark.parametrize("database", [16, 0, 8])
def test_a_script_in_full_memory_may_write_as_much_as_it_has_deleted(database):
    rewrite = DELETE + "for _, key in ipairs(KEYS) do redis.call('SET', key, ARGV[2]) end return count"
    settings = durable(cache={"memory": "32MiB", "eviction": "refuse"})
    with running(1, **settings) as cluster, group(cluster["n1"], database) as redis:
        ask(cluster["n1"], number=database)
        assert fill(redis, KEYS[:2_500])[-1].code == "OOM"
        assert redis.call("EVAL", rewrite, 1_000, *KEYS[:1_000], "DEL", VALUE) == 1_000
