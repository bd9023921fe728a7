"""A single node runs durable commands at once, and shows no change that a crash could take back
(durable rule: direct commands)."""
import select
import socket
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress

import pytest
from cluster import ClusterMember, tribe
from durable_groups import (
    ask,
    crash_and_restart,
    durable,
    group,
    settle,
    with_failing_disks,
)
from http_client import Connection, render_request
from job_clusters import running
from redis_contents import contents
from resp_client import OK, QUEUED, BrokenReply, Error, encode
from sweep_commands import every_call
from waiting import wait_until

LOOPS = pytest.mark.parametrize("loops", [1, 2])
# Each would show the key `count`.
READS = [[("GET", "count")], [("STRLEN", "count")], [("MGET", "count", "other")], [("DBSIZE",)],
         [("EVAL", "return redis.call('GET', 'count')", 0)], [("SET", "count", 5, "NX")],
         [("MULTI",), ("GET", "count"), ("EXEC",)]]
# Each adds one to `count`, and its last reply ends with the new value.
INCREMENTS = [[("INCR", "count")], [("EVAL", "return redis.call('INCR', 'count')", 0)], [("INCR", "count")] * 20,
              [("MULTI",), ("INCR", "count"), ("EXEC",)]]


@contextmanager
def faulty(node, *faults: str):
    for name in faults:
        (node.folder / name).touch()
    try:
        yield
    finally:
        for name in faults:
            (node.folder / name).unlink()


def hanging(node):
    return faulty(node, "hang", "ring-hang")


def answered(*connections, seconds: float = 0.5) -> list:
    return select.select([each.socket for each in connections], [], [], seconds)[0]


def send(redis, commands):
    redis.send(b"".join(encode(*words) for words in commands))


@LOOPS
def test_nobody_sees_a_change_that_the_disk_lacks(loops, tmp_path):
    with with_failing_disks(1, tmp_path, loops=loops) as cluster, ExitStack() as stack:
        node = cluster["n1"]
        for number in (0, 1):
            ask(node, ("SET", "other", number), number=number)
        # Connections take the loops in turn.
        writer, apart, *readers = (stack.enter_context(group(node, 0)) for _ in range(2 + 2 * len(READS)))
        http = stack.enter_context(Connection(node.port))
        with hanging(node):
            assert writer.call("GET", "other") == b"0", "a stored value needs no disk"
            send(writer, [("SET", "count", 1), ("PING",)])
            assert not answered(writer)
            for index, reader in enumerate(readers):
                *first, last = READS[index // 2]
                assert reader.pipeline(first) == [OK, QUEUED][:len(first)]
                send(reader, [last])
            http.send(render_request("GET", "/db/0/get/count", http.host, {}))
            assert not answered(writer, http, *readers)
            assert apart.pipeline([("SELECT", 1), ("GET", "other"), ("SELECT", 16), ("INCR", "a")]) == [OK, b"1", OK, 1]
        assert writer.read() == OK
        assert [reader.read() or None for reader in readers[::2]] == [b"1", 1, [b"1", b"0"], 2, b"1", None, [b"1"]]
        assert http.read_response().json() == {"result": "1"}


@LOOPS
def test_each_database_confirms_its_own_writes(loops, tmp_path):
    with with_failing_disks(1, tmp_path, loops=loops) as cluster:
        node = cluster["n1"]
        for number in (0, 1):
            ask(node, ("SET", "key", "old"), number=number)
        with group(node, 0) as redis:
            with hanging(node):
                # The first write changes nothing, so its log has nothing to wait for.
                send(redis, [("SETNX", "key", "never"), ("SELECT", 1)])
                assert [redis.read(), redis.read()] == [0, OK]
                send(redis, [("SELECT", 0), ("SETNX", "key", "never"), ("SELECT", 1), ("SET", "key", "new")])
                assert [redis.read() for _ in range(3)] == [OK, 0, OK] and not answered(redis)
            assert redis.read() == OK
        crash_and_restart(cluster)
        assert [ask(node, ("GET", "key"), number=number) for number in (0, 1)] == [[b"old"], [b"new"]]


@LOOPS
def test_the_acknowledgements_of_a_transaction_wait_briefly_for_its_reply(loops, tmp_path):
    transaction = [("MULTI",), ("SET", "key", 1), ("EXEC",)]
    with with_failing_disks(1, tmp_path, loops=loops) as cluster:
        node = cluster["n1"]
        ask(node, ("SET", "other", 1), number=0)
        with group(node, 0) as redis:
            def is_answered_in_one_piece() -> bool:
                send(redis, transaction)
                assert answered(redis, seconds=10)
                first = redis.socket.recv(100, socket.MSG_PEEK)
                assert [redis.read() for _ in transaction] == [OK, QUEUED, [OK]]
                return b"*1" in first
            assert sum(is_answered_in_one_piece() for _ in range(20)) >= 10

            # Otherwise the node would take the client for one that does not read, and drop it.
            with hanging(node):
                send(redis, transaction)
                assert [redis.read(), redis.read()] == [OK, QUEUED] and not answered(redis)
            assert redis.read() == [OK]


def test_a_read_that_finds_its_key_expired_waits_for_the_removal(tmp_path):
    with with_failing_disks(1, tmp_path) as cluster, group(cluster["n1"], 0) as redis:
        ask(cluster["n1"], ("SET", "other", 1), number=0)
        assert redis.call("SET", "brief", 1, "PX", 500) == OK

        def is_kept_waiting() -> bool:
            send(redis, [("GET", "brief")])
            if not answered(redis, seconds=1):
                return True
            assert redis.read() == b"1"
            return False

        with hanging(cluster["n1"]):
            wait_until(is_kept_waiting, "the key has expired", 5, 0)
        assert not redis.read()


def test_replies_that_wait_for_a_hanging_disk_take_bounded_memory(tmp_path):
    with with_failing_disks(1, tmp_path, cache={"memory": "64MiB"}) as cluster, ExitStack() as stack:
        node = cluster["n1"]
        ask(node, ("SET", "page", "x" * 4_000), number=0)
        clients = [stack.enter_context(group(node, 0)) for _ in range(4)]
        before = node.resident_bytes()
        with hanging(node):
            for client in clients:
                send(client, [("INCR", "count"), *[("GETRANGE", "page", 0, -1)] * 2_000] * 2)
            assert not answered(*clients, seconds=1)
            assert node.resident_bytes() - before < 24 << 20
        for client in clients:
            assert sum(client.read() == b"x" * 4_000 for _ in range(4_002)) == 4_000


def test_commands_that_arrive_one_by_one_take_bounded_memory_too(tmp_path):
    with with_failing_disks(1, tmp_path) as cluster, ExitStack() as stack:
        node = cluster["n1"]
        ask(node, ("SET", "other", 1), number=0)
        clients = [stack.enter_context(group(node, 0)) for _ in range(40)]
        cache = stack.enter_context(group(node, 16))
        before = node.resident_bytes()
        with hanging(node):
            send(clients[0], [("SETNX", "unstored", 1)])
            for _ in range(500):
                for client in clients:
                    send(client, [("GET", "unstored")])
                cache.call("PING")
            assert node.resident_bytes() - before < 48 << 20


@LOOPS
def test_a_rest_read_keeps_its_deadline_and_says_that_nothing_was_done(loops, tmp_path):
    with with_failing_disks(1, tmp_path, loops=loops, limits={"requestTimeout": "1s"}) as cluster:
        node = cluster["n1"]
        ask(node, ("SET", "other", 1), number=0)
        with group(node, 0) as writer, hanging(node), Connection(node.port) as http:
            send(writer, [("INCR", "count")])
            assert not answered(writer)
            assert b"Nothing was done" in http.request("GET", "/db/0/get/count").body


@LOOPS
def test_a_scripts_message_waits_for_earlier_writes_and_keeps_its_place(loops, tmp_path):
    def script(text) -> tuple:
        return "EVAL", "redis.call('PUBLISH', 'news', ARGV[1])", 0, text

    with with_failing_disks(1, tmp_path, loops=loops) as cluster, ExitStack() as stack:
        node = cluster["n1"]
        for number in (0, 1):
            ask(node, ("SET", "other", 1), number=number)
        subscriber, *writers = (stack.enter_context(group(node, 0)) for _ in range(3))
        subscriber.call("SUBSCRIBE", "news")
        for writer in writers:
            writer.pipeline([script("first"), ("PUBLISH", "news", "second")] * 100)
            assert [subscriber.read()[2] for _ in range(200)] == [b"first", b"second"] * 100
        with hanging(node):
            for writer in writers:
                send(writer, [("INCR", "count"), ("SELECT", 1), script("paid")])
            assert not answered(subscriber)
        assert subscriber.read()[2] == b"paid"


def watch_count(node, commands: list, seen: list[int], is_over: threading.Event):
    """Notes each value of `count` that a reply shows."""
    while not is_over.wait(0.05):
        with suppress(OSError, BrokenReply), group(node, 0) as redis:
            while not is_over.is_set():
                reply = redis.pipeline(commands)[-1]
                if not isinstance(reply, Error):
                    seen.append(int(reply[0] if isinstance(reply, list) else reply))


@contextmanager
def counting(node):
    """Yields the values that writers were told, and those that readers saw."""
    written, read, is_over = [], [], threading.Event()
    ask(node, ("INCRBY", "count", 0), number=0)
    with ThreadPoolExecutor(16) as pool:
        work = [pool.submit(watch_count, node, commands, seen, is_over)
                for kinds, seen in ((INCREMENTS, written), ([READS[0], READS[2], READS[4]], read))
                for commands in kinds * 2]
        try:
            wait_until(lambda: len(written) > 100 and len(read) > 100, "the clients are busy")
            yield written, read
        finally:
            is_over.set()
    for each in work:
        each.result()
    assert len(set(written)) == len(written)


@LOOPS
@pytest.mark.parametrize("faults", [("hang", "ring-hang"), ("sync", "ring-fail"), ()], ids=["hang", "fail", "kill"])
def test_a_crash_takes_back_nothing_that_was_shown(loops, faults, tmp_path):
    with with_failing_disks(1, tmp_path, loops=loops) as cluster:
        node = cluster["n1"]
        for _ in range(2):
            with counting(node) as (written, read), faulty(node, *faults):
                if faults:
                    with group(node, 0) as redis:
                        send(redis, [("INCR", "count")])
                        answered(redis)
                node.kill()
            node.start()
            assert int(ask(node, ("GET", "count"), number=0)[0]) >= max(written + read)


@LOOPS
def test_a_node_that_joins_takes_nothing_back(loops):
    with running(1, **durable(loops=loops, replicas=3)) as cluster:
        first = cluster["n1"]
        with counting(first) as (written, read):
            for name in ("n2", "n3"):
                cluster.add(ClusterMember(name))
            for node in cluster.nodes:
                cluster.give_settings(node)
            for node in cluster.nodes[1:]:
                node.start()
            assert tribe("reload", "--url", first.url).returncode == 0
            cluster.wait_until_settled()
            settle(cluster)
            count = len(written)
            wait_until(lambda: len(written) > count + 100, "the writers go on")
            first.kill()
        assert int(ask(cluster["n2"], ("GET", "count"), number=0)[0]) >= max(written + read)


@LOOPS
def test_every_command_is_answered_as_in_the_cache_and_is_stored(loops):
    with running(1, **durable(loops=loops)) as cluster:
        node = cluster["n1"]
        ask(node, ("SET", "resident", 1), number=0)
        with group(node, 0) as redis:
            calls = [call for call in every_call(redis) if call.keys]
        differences = []
        for index, call in enumerate(calls):
            for in_multi in (False, True):
                names = {key: f"{{{index}{in_multi}}}{key[1:]}" for key in call.keys}
                kinds = []
                for number in (0, 16):
                    with group(node, number) as redis:
                        redis.pipeline(call.seeds(names))
                        words = call.spelled(names)
                        reply = redis.pipeline([["MULTI"], words, ["EXEC"]] if in_multi else [words])[-1]
                    reply = reply[0] if in_multi and reply and isinstance(reply, list) else reply
                    kinds.append(reply.code if isinstance(reply, Error) else type(reply))
                # These name a second database, which has the key after the first call.
                if kinds[0] != kinds[1] and call.name not in ("move", "copy"):
                    differences.append((str(call), in_multi, *kinds))
        assert differences == []
        before = contents(node)
        crash_and_restart(cluster)
        ask(node, number=0)
        assert contents(node) == before


@pytest.mark.parametrize("number", [0, 16])
def test_pipelines_are_right_in_a_table_that_is_large_enough_to_be_prefetched(number):
    with running(1, **durable()) as cluster, group(cluster["n1"], number) as redis:
        # The index grows meanwhile, and the values are of every small size.
        values = {f"key:{index}": b"x" * (index % 300) for index in range(40_000)}
        assert set(redis.pipeline(("SET", key, value) for key, value in values.items())) == {OK}
        assert redis.pipeline(("GET", key) for key in values) == list(values.values())
        odd = [("PING",), ("ECHO", ""), ("EXISTS", "k" * 999), ("DBSIZE",), ("EXISTS", "{}"), ("EXISTS", "k" * 1_000)]
        assert redis.pipeline(odd * 20)[-4:] == [0, 40_000, 0, 0]
