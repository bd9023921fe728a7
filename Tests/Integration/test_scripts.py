"""Scripts in Lua, and the libraries that send them, unmodified: on one loop, on four, and on three nodes."""
import hashlib
import threading
from contextlib import ExitStack

import pytest
import redis
import upstash_redis
from redis.lock import Lock
from resp_client import OK, RESPConnection, encode
from upstash import command, error, run
from upstash_database import DatabaseConnection
from upstash_ratelimit import FixedWindow, Ratelimit, SlidingWindow
from waiting import wait_until

pytestmark = pytest.mark.clustered

DECLARED_ONLY = "#!lua flags=allow-key-locking\n"
ENDLESS = "redis.call('SET', KEYS[1], 'half') while true do end"


@pytest.fixture(params=[2, 3], ids=["RESP2", "RESP3"])
def db(node, request):
    with redis.Redis(port=node.resp_port, protocol=request.param, db=node.database) as client:
        client.script_flush()
        yield client


@pytest.fixture
def client(node):
    with DatabaseConnection(node) as connection:
        yield connection


def digest(text: str) -> str:
    return hashlib.sha1(text.encode()).hexdigest()


def test_the_lock_of_redis_py_is_taken_extended_and_given_back(db, key):
    lock = db.lock(key, timeout=30)
    assert lock.acquire(blocking=False)
    assert not db.lock(key, timeout=30).acquire(blocking=False)
    assert lock.extend(100) and db.ttl(key) > 100
    assert lock.reacquire() and db.ttl(key) <= 30
    stranger = Lock(db, key, timeout=30)
    stranger.local.token = b"another"
    with pytest.raises(redis.exceptions.LockNotOwnedError):
        stranger.release()
    lock.release()
    assert not db.exists(key)


def test_a_lock_is_held_by_one_at_a_time(db, key):
    """Ten threads add to a number by reading and writing it."""
    db.set(key, 0)

    def add():
        for _ in range(5):
            with db.lock(key + ":lock", timeout=60, sleep=0.001):
                db.set(key, int(db.get(key)) + 1)

    threads = [threading.Thread(target=add) for _ in range(10)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert db.get(key) == b"50"


@pytest.mark.parametrize("algorithm", [FixedWindow, SlidingWindow])
def test_upstash_ratelimit_limits(node, key, algorithm):
    with upstash_redis.Redis(url=f"http://127.0.0.1:{node.port}/db/{node.database}", token="any",
                             rest_retries=0) as client:
        limit = Ratelimit(redis=client, limiter=algorithm(max_requests=5, window=1, unit="d"), prefix=key)
        # Windows are keys of their own: the tag keeps them together.
        assert [limit.limit("{alice}").allowed for _ in range(7)] == [True] * 5 + [False] * 2
        assert limit.limit("{bob}").remaining == 4


def test_a_script_is_known_by_its_digest(db, key):
    text = f"return redis.call('INCRBY', KEYS[1], ARGV[1]) -- {key}"
    with pytest.raises(redis.exceptions.NoScriptError):
        db.evalsha(digest(text), 1, key, 2)
    assert db.script_exists(digest(text)) == [False]
    assert db.script_load(text) in (digest(text), digest(text).encode())
    assert db.script_exists(digest(text), digest("")) == [True, False]
    # Keys of all loops and nodes.
    for number in range(20):
        assert db.evalsha(digest(text), 1, f"{key}:{number}", 2) == 2
        assert db.get(f"{key}:{number}") == b"2"


def test_scripts_are_commands_of_transactions(db, key):
    add = db.register_script("return redis.call('INCRBY', KEYS[1], ARGV[1])")
    with db.pipeline() as pipeline:
        pipeline.set(key, 1)
        add([key], [2], client=pipeline)
        pipeline.eval("return 'no key'", 0)
        pipeline.get(key)
        assert pipeline.execute() == [True, 3, b"no key", b"3"]


def test_an_error_leaves_what_was_written_before(db, key):
    with pytest.raises(redis.exceptions.ResponseError, match="user_script:1: stop script: .*, on @user_script:1."):
        db.eval("redis.call('SET', KEYS[1], 'a') error('stop')", 1, key)
    assert db.get(key) == b"a"


def test_an_undeclared_key_needs_the_hash_tag_of_a_declared_one(node, db, key):
    text, tagged = "return redis.call('INCR', ARGV[1])", f"{{{key}}}"
    assert db.eval(text, 1, tagged, tagged + ":other") == 1
    with pytest.raises(redis.exceptions.ResponseError, match="not among its KEYS"):
        db.eval(DECLARED_ONLY + text, 1, tagged, tagged + ":other")
    if not hasattr(node, "cluster"):
        assert db.eval(text, 0, key) == 1
    else:
        with pytest.raises(redis.exceptions.ResponseError, match="hash tag.*use database 0"):
            db.eval(text, 1, key, key + ":other")


@pytest.mark.parametrize("number", [0, 17, 8])
def test_a_script_runs_in_the_database_of_its_connection(node, db, key, number):
    with redis.Redis(port=node.resp_port, db=number) as selected:
        script = selected.register_script("redis.call('SET', KEYS[1], ARGV[1]) return {KEYS, ARGV}")
        assert script([key, ""], ["a"]) == [[key.encode(), b""], [b"a"]]
        assert (selected.get(key), db.get(key)) == (b"a", None)


def test_in_a_group_a_script_may_use_any_key(node):
    with redis.Redis(port=node.resp_port, db=9) as group:
        assert group.eval("return redis.call('MSET', KEYS[1], 1, KEYS[2], 2, 'c', 3)", 2, "a", "b") == b"OK"
        text = "local names = redis.call('SCAN', 0)[2] table.sort(names) return redis.call('MGET', unpack(names))"
        assert group.eval(text, 0) == [b"1", b"2", b"3"]


def test_a_script_publishes(node, db, key):
    with RESPConnection(node.resp_port) as subscriber:
        subscriber.call("SUBSCRIBE", key)
        db.eval("redis.call('PUBLISH', KEYS[1], 'done')", 1, key)
        assert subscriber.read() == [b"message", key.encode(), b"done"]


def test_a_script_counts_the_subscribers_of_all_loops(start_node):
    node = start_node(loops=3)
    with ExitStack() as stack:
        publisher, *listeners = (stack.enter_context(RESPConnection(node.resp_port)) for _ in range(10))
        for listener, word in zip(listeners, ["SUBSCRIBE"] * 5 + ["PSUBSCRIBE"] * 3 + ["SSUBSCRIBE"]):
            listener.call(word, "n*" if word == "PSUBSCRIBE" else "news")
        script = "return redis.call(ARGV[1], ARGV[2], 'x')"
        for words, count in [(("PUBLISH", "news"), 8), (("PUBLISH", "nb"), 3), (("SPUBLISH", "news"), 1),
                             (("PUBLISH", "other"), 0)]:
            assert publisher.call("EVAL", script, 0, *words) == publisher.call(*words, "x") == count
        assert b"a channel has at most" in publisher.call("EVAL", script, 0, "PUBLISH", "x" * 40_000).text


def test_whole_scores_come_back_in_digits_up_to_2_to_the_62(db, key):
    script = "redis.call('ZADD', KEYS[1], ARGV[1], 'a') return redis.call('ZSCORE', KEYS[1], 'a')"
    for score in (1_799_000_000_000_000_000, 2**62, -2**62):
        assert db.eval(script, 1, key, score) == str(score).encode()
    assert b"e+18" in db.eval(script, 1, key, 2**63)


def test_a_script_that_only_reads_cannot_write(db, key):
    db.set(key, "a")
    assert db.eval_ro("return redis.call('GET', KEYS[1])", 1, key) == b"a"
    for text, send in [("return redis.call('DEL', KEYS[1])", db.eval_ro),
                       ("#!lua flags=no-writes\nreturn redis.call('DEL', KEYS[1])", db.eval)]:
        with pytest.raises(redis.exceptions.ResponseError, match="Write commands are not allowed"):
            send(text, 1, key)
    assert db.get(key) == b"a"


def test_by_http(client, key):
    text = "return {redis.call('INCR', KEYS[1]), ARGV[1], redis.call('GET', 'x' .. KEYS[1])}"
    assert "not among its KEYS" in error(command(client, "EVAL", DECLARED_ONLY + text, 1, key, "a"))
    assert run(client, "EVAL", "return {redis.call('INCR', KEYS[1]), ARGV[1]}", 1, key, "a") == [2, "a"]
    loaded = run(client, "SCRIPT", "LOAD", "return KEYS[1]")
    assert run(client, "EVALSHA", loaded, 1, key) == key


def test_keys_of_several_partitions_need_a_hash_tag(node, db, key):
    keys = [f"{key}:{number}" for number in range(20)]
    text = "return redis.call('MSET', KEYS[1], 1, KEYS[2], 2)"
    if hasattr(node, "cluster"):
        with pytest.raises(redis.exceptions.ResponseError, match="hash tag.*use database 0"):
            for other in keys:
                db.eval(text, 2, key, other)
    else:
        assert all(db.eval(text, 2, key, other) == b"OK" for other in keys)
    assert db.eval(text, 2, f"{{{key}}}1", f"{{{key}}}2") == b"OK"


@pytest.mark.parametrize("text, reason", [
    (ENDLESS, "ran for more than 2 s"),
    ("redis.call('SET', KEYS[1], 'half') local t = {} while true do t[#t + 1] = {} end", "more than 64 MiB|2 s"),
])
def test_a_script_without_end_is_ended_and_undone(db, key, text, reason):
    def is_written() -> bool:
        try:
            return db.set(key, "before", ex=1000)
        except redis.exceptions.ClusterDownError:
            return False

    # The script of the test before held up its node, which then makes sure of the others before it goes on.
    wait_until(is_written, "the node serves again")
    with pytest.raises(redis.exceptions.ResponseError, match=reason):
        db.eval(text, 1, key)
    assert db.get(key) == b"before" and 0 < db.ttl(key) <= 1000


def test_script_kill_ends_a_script_on_another_loop(start_node):
    """Of four loops three go on; which one has the key is not known, so one connection on each asks."""
    node = start_node(loops=4)
    with redis.Redis(port=node.resp_port) as db, pytest.raises(redis.ResponseError, match="No scripts in execution"):
        db.script_kill()
    ended = []

    def run_endless():
        with redis.Redis(port=node.resp_port) as db:
            try:
                db.eval(ENDLESS, 1, "key")
            except redis.exceptions.ResponseError as fault:
                ended.append(str(fault))

    def kill() -> bool:
        try:
            with redis.Redis(port=node.resp_port) as db:
                return db.script_kill() is not None
        except redis.exceptions.ResponseError:
            return False

    thread = threading.Thread(target=run_endless)
    thread.start()
    wait_until(lambda: kill() or ended, "SCRIPT KILL found the script")
    thread.join()
    assert "undone" in ended[0]
    with redis.Redis(port=node.resp_port) as db:
        assert not db.exists("key")


def test_a_script_whose_node_dies_leaves_nothing_and_texts_reach_every_node(start_cluster):
    cluster = start_cluster(3, settings={"loops": 2})
    cluster.wait_until_copied()
    # Database 9 is partition 9.
    doomed = cluster[cluster["n1"].get("/v1/cluster/partitions")["partitions"][9]["primary"]]
    # Long enough to travel in several parts.
    add = "return {redis.call('INCR', 'a'), redis.call('INCR', 'b')} --" + "x" * 100_000
    half = "redis.call('INCR', 'a') redis.log(redis.LOG_WARNING, 'half') while true do end"
    with (RESPConnection(doomed.resp_port, database=16) as first,
          RESPConnection(cluster.others(doomed)[0].resp_port) as second):
        # An empty name does not count for routing, so it may belong to another loop or node.
        for number in range(8):
            assert b"not among" in first.call("EVAL", "return redis.call('GET', KEYS[2])", 2, number, "").text
        assert first.call("SELECT", 9) == second.call("SELECT", 9) == OK
        name = first.call("SCRIPT", "LOAD", add)
        assert second.call("EVALSHA", name, 0) == [1, 1]
        first.send(encode("EVAL", half, 0))
        wait_until(lambda: doomed.has_logged("a script says: half"), "the script has written")
        doomed.kill()
        wait_until(lambda: second.call("SET", "c", 1) == OK, "another node has taken over", 60)
        assert second.call("EVALSHA", name, 0) == [2, 2]
        doomed.start()
        with RESPConnection(doomed.resp_port) as restarted:
            wait_until(lambda: restarted.call("SCRIPT", "EXISTS", name) == [1], "the text is back", 60)
            cluster.wait_until_well(60)
            assert second.call("SCRIPT", "FLUSH") == OK
            wait_until(lambda: restarted.call("SCRIPT", "EXISTS", name) == [0], "the text is gone", 60)
