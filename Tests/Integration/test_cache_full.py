"""With full memory, a transaction or script that moves or replaces data does not lose it."""
import random
import reprlib

import pytest
from cluster import Cluster
from full_memory import MEMORY, Front, Model, script_call, small_cluster
from resp_client import Error, RESPConnection
from waiting import wait_until

VALUE = bytes(30_000)


@pytest.fixture(scope="module", params=[1, 3], ids=["alone", "3-nodes"])
def redis(request):
    cluster = Cluster(request.param, settings={"jobPartitions": 1, "loops": 2, "cache": {"memory": "32MiB"}})
    try:
        cluster.start()
        if request.param > 1:
            cluster.wait_until_copied()
        with RESPConnection(cluster["n1"].resp_port, database=8) as connection:
            for key in ("{shop}job", "{shop}cart", "{shop}session"):
                assert connection.call("HSET", key, "items", "old") == 1
            for size in (200_000, 10_000):
                assert any(code(connection.call("RPUSH", "{shop}backlog", bytes(size))) == "OOM" for _ in range(200))
            yield connection
    finally:
        cluster.end()


def code(reply):
    return reply.code if isinstance(reply, Error) else reply


def transaction(redis, *commands) -> list:
    return [code(reply) for reply in redis.pipeline([("MULTI",), *commands, ("EXEC",)])[-1]]


@pytest.mark.parametrize("push", [("RPUSH",), ("EVAL", "return redis.call('RPUSH', KEYS[1], ARGV[1])", 1)])
def test_commands_behind_the_first_refusal_do_not_run(redis, push):
    assert transaction(redis, (*push, "{shop}ready", VALUE), ("HDEL", "{shop}job", "items")) == ["OOM", "OOM"]
    assert redis.call("HGET", "{shop}job", "items") == b"old"


def test_a_deleted_hash_can_be_written_again(redis):
    assert transaction(redis, ("DEL", "{shop}cart"), ("HSET", "{shop}cart", "items", VALUE)) == [1, 1]
    script = "redis.call('DEL', KEYS[1]) return redis.call('HSET', KEYS[1], 'items', ARGV[1])"
    assert redis.call("EVAL", script, 1, "{shop}session", VALUE) == 1
    assert [redis.call("HGET", key, "items") for key in ("{shop}cart", "{shop}session")] == [VALUE] * 2


def test_deleting_nothing_makes_no_room(redis):
    assert transaction(redis, ("DEL", "{shop}new"), ("HSET", "{shop}new", "items", VALUE)) == [0, "OOM"]


COUNT = ("INCR", "{m}count")
MOVE = ("LMOVE", "{m}ready", "{m}active", "LEFT", "RIGHT")
TAKE_ALL = [("LRANGE", "{m}active", 0, -1), ("DEL", "{m}active")]
# Its reply exceeds the overdraft.
LOOK = ("LRANGE", "{m}ready", 0, -1)


def run_somehow(generator, front, commands):
    """As a command, a transaction, a script, or a transaction that begins with a script."""
    way = generator.randrange(3)
    if way == 0:
        return front.script(commands)
    if len(commands) == 1:
        return [front(*commands[0])]
    if way == 1 or front.database == 16:
        return front.transaction(commands)
    first, *rest = front.transaction([script_call(commands[:1]), *commands[1:]])
    return [first[0] if isinstance(first, list) else first, *rest]


def fill_to_the_budget(cluster, eviction):
    """Other primaries can fill a node past the ceiling, where it gives up its copies. This stays below it."""
    def fullest():
        return max(Front(node).figure("used_memory") for node in cluster.nodes) / MEMORY

    for start in range(0, 1_000, 20):
        Front(cluster["n1"]).fill_cache(20, start)
        if eviction == "evict":
            wait_until(lambda: fullest() < 1.02, "eviction has caught up", 10, 0.01)
        elif fullest() > 1:
            return


def wait_until_the_primary_stays(cluster):
    """A full primary hands its durable database to any node that does not know yet how large it is. A write that is
    under way then loses a reply of over 1 MiB, such as that of LOOK."""
    def all_know():
        warnings = cluster["n1"].get("/v1/cluster/status")["warnings"]
        return sum("of its memory for never-evicted entries" in warning for warning in warnings) == len(cluster.nodes)

    wait_until(all_know, "all nodes know that they are nearly full", 30, 0.1)


@pytest.mark.parametrize("eviction, database", [("evict", 8), ("refuse", 8), ("refuse", 16)])
@pytest.mark.parametrize("count", [1, 3])
def test_random_work_is_refused_whole_or_done_whole(count, eviction, database):
    generator = random.Random(f"{count} {eviction} {database}")
    model = Model()
    with small_cluster(count, eviction) as cluster:
        first = Front(cluster["n1"], database)
        for command in [("RPUSH", "{m}ready", f"{number:08000}") for number in range(250)]:
            assert first(*command) == model.apply(*command)
        first.fill_kept()
        fill_to_the_budget(cluster, eviction)
        if database == 8:
            wait_until_the_primary_stays(cluster)

        refused = 0
        for step in range(300):
            add = ("RPUSH", "{m}ready", f"{step:0{generator.choice([10, 2_000, 12_000])}}")
            commands = generator.choice([
                [add], [COUNT, add], [COUNT, add], [COUNT, add, add], [add, COUNT], [MOVE], [("LPOP", "{m}active")],
                TAKE_ALL, [LOOK, MOVE], [MOVE, COUNT]])
            front = Front(generator.choice(cluster.nodes), database, is_rest=generator.random() < 0.5)
            replies = run_somehow(generator, front, commands)
            if replies in ("OOM", ["OOM"] * len(commands)):
                assert add in commands, f"step {step}: taking or moving was refused"
                refused += 1
            else:
                is_right = replies == [model.apply(*command) for command in commands]
                assert is_right, f"step {step}: {[command[0] for command in commands]} gave {reprlib.repr(replies)}"
            found = first.pipeline([("GET", "{m}count"), *(("LLEN", key) for key in model.lists)])
            assert [int(figure or 0) for figure in found] == [model.counter, *map(len, model.lists.values())], step
        assert 0 < refused < 150

        # Producers pass the kept share by one batch at most.
        first.fill_kept()
        produce = [COUNT, ("RPUSH", "{m}ready", "x" * 12_000)]
        replies = [run_somehow(generator, first, produce) for _ in range(10)]
        assert sum(reply not in ("OOM", ["OOM", "OOM"]) for reply in replies) <= 1
        if eviction == "evict":
            cache = Front(cluster["n1"])
            work = [("SET", "{m}page", "p" * 5_000), ("APPEND", "{m}page", "p")]
            assert cache.transaction(work) == cache.script(work) == ["OK", 5_001]
