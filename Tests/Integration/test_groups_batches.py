"""Pipelines for a durable database travel in batches, which never hold up their primary for long."""
import contextlib
import hashlib

import pytest
from durable_groups import ask, durable, figure, group, primary
from http_client import Connection
from job_clusters import running
from node_requests import run
from resp_client import OK, Error, encode
from upstash import post
from waiting import wait_until

pytestmark = pytest.mark.heavy


def busy_for(milliseconds: int) -> str:
    """The start of a script."""
    return ("local function clock() local time = redis.call('TIME') return time[1] * 1e3 + time[2] / 1e3 end "
            f"local deadline = clock() + {milliseconds} repeat until clock() >= deadline ")


def digest(script: str) -> str:
    return hashlib.sha1(script.encode()).hexdigest()


@pytest.fixture(scope="module")
def cluster():
    with running(3, **durable(loops=2, replicas=3, cache={"memory": "512MiB"})) as cluster:
        ask(cluster["n1"])
        yield cluster


@pytest.fixture
def remote(cluster):
    return cluster.others(primary(cluster))[0]


def test_reads_and_writes_of_many_parts_answer_in_order(cluster):
    commands, expected = [("DEL", "list", "set")], []
    for number in range(40):
        item = f"{number:05}" * 1_500
        commands += [*[("RPUSH", "list", item)] * 3, ("LRANGE", "list", 0, -1), ("SUNIONSTORE", "set", "none"),
                     ("XREAD", "STREAMS", "none", 0), ("LPOP", "list", 3), ("MGET", "list")]
        expected += [1, 2, 3, [item] * 3, 0, None, [item] * 3, [None]]

    def plain(reply):
        if isinstance(reply, list):
            return [plain(each) for each in reply]
        return reply.decode() if isinstance(reply, bytes) else reply if isinstance(reply, int | Error) else None

    for node in cluster.nodes:
        with group(node) as redis:
            assert plain(redis.pipeline(commands)[1:]) == expected
        with Connection(node.port) as client:
            assert post(client, "/db/8/pipeline", commands).json()[1:] == [{"result": each} for each in expected]


# A loop ends its turn after a millisecond, also one that it spent waiting for a core.
@pytest.mark.timed
@pytest.mark.parametrize("front", ["resp", "rest"])
@pytest.mark.parametrize("commands, appends_max", [
    ([("LPUSH", "recent", "a"), ("LTRIM", "recent", 0, 9)], 1),
    ([("LPUSH", "recent", "a"), ("LTRIM", "recent", 0, 9)] * 200, 2),
    ([("MSET", "a", 1, "b", 2), ("MGET", "a", "b"), ("DEL", "a", "b")] * 100, 1),
], ids=["pair", "pairs", "several keys"])
def test_a_pipeline_shares_its_syncs(cluster, front, commands, appends_max):
    owner = primary(cluster)
    counts = []
    with group(owner) as redis, Connection(owner.port) as client:
        # A loop may end its turn between two commands, so the best of several tries counts.
        for _ in range(5):
            before = figure(owner, "tribe_group_appends_total")
            if front == "resp":
                assert not any(isinstance(reply, Error) for reply in redis.pipeline(commands))
            else:
                assert all("result" in reply for reply in post(client, "/db/8/pipeline", commands).json())
            counts.append(figure(owner, "tribe_group_appends_total") - before)
    assert 1 <= min(counts) <= appends_max


@pytest.mark.parametrize("front", ["resp", "rest"])
def test_pairs_of_a_read_and_a_write_share_their_syncs_at_any_node(cluster, front):
    owner = primary(cluster)
    commands = [words for n in range(500) for words in (("TTL", f"session{n}"), ("EXPIRE", f"session{n}", 3_600))]
    for node in cluster.nodes:
        with group(node) as redis, Connection(node.port) as client:
            redis.pipeline([("SET", f"session{n}", 1) for n in range(500)])
            before = figure(owner, "tribe_group_appends_total")
            if front == "resp":
                replies = redis.pipeline(commands)
            else:
                replies = [reply.get("result") for reply in post(client, "/db/8/pipeline", commands).json()]
        assert replies == [-1, 1] * 500 and figure(owner, "tribe_group_appends_total") - before < 20


@pytest.mark.timed
def test_a_woken_pop_shares_its_sync_with_the_push(cluster):
    owner = primary(cluster)
    counts = []
    # The pop misses the sync if the worker is connected to another loop than the database's, or if the turn ends early.
    # So the best of several connections counts.
    for _ in range(20):
        with group(owner) as worker, group(owner) as producer:
            worker.send(encode("BRPOP", "woken", 0))
            wait_until(lambda: b"blocked_clients:1" in producer.call("INFO", "clients"), "the worker waits")
            before = figure(owner, "tribe_group_appends_total")
            assert producer.pipeline([("SADD", "queues", len(counts)), ("LPUSH", "woken", "job")]) == [1, 1]
            assert worker.read() == [b"woken", b"job"]
            counts.append(figure(owner, "tribe_group_appends_total") - before)
    assert min(counts) == 1


def test_a_single_node_needs_no_sync_for_a_write_that_changes_nothing():
    with running(1, **durable()) as alone, group(node := alone["n1"]) as redis:
        assert ask(node, ("SET", "lock", "mine")) == [OK]
        before = figure(node, "tribe_group_appends_total")
        for _ in range(20):
            assert redis.call("SET", "lock", "yours", "NX") is None
            assert redis.call("RPOP", "empty") is None
        assert figure(node, "tribe_group_appends_total") == before


def test_a_batch_of_large_changes_is_logged_in_several_records(cluster, remote):
    ask(remote, ("SET", "original", "x" * 10**6))
    owner = primary(cluster)
    before = figure(owner, "tribe_group_appends_total")
    with group(remote) as redis:
        assert redis.pipeline([("COPY", "original", f"copy{number}") for number in range(40)]) == [1] * 40
        # A part stops after 4 MiB of changes, which is five copies.
        assert figure(owner, "tribe_group_appends_total") - before >= 8
        assert redis.call("DEL", *(f"copy{number}" for number in range(40))) == 40


def test_a_batch_waits_for_a_slow_reader_and_ends_with_its_connection(remote):
    ask(remote, ("SET", "large", "x" * 500_000))
    with group(remote) as leaving, group(remote) as staying:
        for redis in (leaving, staying):
            redis.send(encode("MGET", "large") * 100 + encode("INCR", "last"))
            assert len(redis.read()[0]) == 500_000
        assert ask(remote, ("GET", "last")) == [None]
        leaving.reset()
        assert [len(staying.read()) for _ in range(99)] == [1] * 99
        assert staying.read() == 1 and staying.call("GET", "last") == b"1"


def test_thirty_pipelines_of_slow_scripts_keep_their_primary(cluster, remote):
    before = primary(cluster)
    call = encode("EVAL", busy_for(5) + "return redis.call('INCR', 'runs')", 0)
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(group(remote)) for _ in range(30)]
        for redis in clients:
            redis.send(call * 40)
        assert {redis.read() for redis in clients for _ in range(40)} == set(range(1, 1_201))
    assert primary(cluster) is before


def test_the_slow_log_has_each_commands_own_time(remote):
    with group(remote) as redis:
        redis.pipeline([("SLOWLOG", "RESET"), ("EVAL", busy_for(50), 0), *[("DEL", "absent")] * 20])
        names = [entry[3][0] for entry in redis.call("SLOWLOG", "GET", 100) if entry[1] >= 49_000]
    assert b"EVAL" in names and names.count(b"DEL") <= 1


def test_a_text_travels_once_even_if_its_first_call_is_refused(remote):
    script = "--" + "x" * 700_000 + "\nreturn 7"
    with group(remote) as redis:
        calls = [("EVAL", script, 0), *[("EVALSHA", digest(script), 0)] * 200]
        assert redis.pipeline([("MULTI",), *calls, ("EXEC",)])[-1] == [7] * 201
        script = "#!lua\nreturn 8"
        refused, ran = redis.pipeline([("EVAL_RO", script, 0), ("EVALSHA", digest(script), 0)])
    assert isinstance(refused, Error) and ran == 8


def test_scripts_that_run_once_push_out_neither_a_busy_script_nor_tribes_error_codes(remote):
    with group(remote) as redis:
        redis.call("EVAL", "return 'busy'", 0)
        for first in range(0, 700, 100):
            redis.pipeline([("EVAL", f"return {{err = 'item{first + n} is gone'}}", 0) for n in range(100)])
            assert redis.call("EVALSHA", digest("return 'busy'"), 0) == b"busy"
        assert redis.call("EVALSHA", digest("return {err = 'item0 is gone'}"), 0).code == "NOSCRIPT"
        codes = redis.call("INFO", "errorstats")
    assert codes.count(b"errorstat_item") == 128 and b"errorstat_NOSCRIPT" in codes


def test_a_script_that_holds_too_much_is_undone_and_status_says_so(remote):
    script = ("redis.call('SET', 'mark', 'new') "
              "for n = 1, 80 do redis.pcall('PUBLISH', 'news', ARGV[1]) end return 'swallowed'")
    with group(remote) as redis:
        stored, ended, mark = redis.pipeline([
            ("SET", "mark", "old"), ("EVAL", script, 0, "x" * 10**6), ("GET", "mark")])
    assert (stored, mark) == (OK, b"old") and b"was undone" in ended.text
    wait_until(lambda: "has ended and undone scripts" in " ".join(run(remote, "status").stdout.split()), "a warning")
