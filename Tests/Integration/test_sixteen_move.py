"""`tribe upgrade finish` moves databases 1 to 7 to disk, and clients see only a pause (durable rule: second move)."""
import json
import shutil
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import pytest
import tokens
from background import repeating
from data_folders import MIB
from durable_groups import READS, WRITES, ask, crash_and_restart, primary
from http_client import Connection
from job_clusters import (
    copy_data,
    data,
    planned,
    running,
    set_roster,
    status_says,
    wait_until_all_is_well,
)
from keyspace_events import Listener, configure
from node_requests import connect, request, run, succeed
from node_status import status
from receiver import send
from resp_client import OK, QUEUED, Error, NullArray, encode
from upgraded_clusters import (
    FINISH,
    MOVED,
    MOVING,
    finish,
    is_durable,
    make_upgraded,
    refusal_of_finish,
    upgraded,
    write,
)
from waiting import wait_until

pytestmark = pytest.mark.heavy

DEADLINE = 4_000_000_000_000
# For each kind of key, the commands that write one and those that read it.
KINDS = [
    lambda key: ([("SET", key, key)], ("GET", key)),
    lambda key: ([("SET", key, 1, "PXAT", DEADLINE)], ("PEXPIRETIME", key)),
    lambda key: ([("RPUSH", key, key, 2)], ("LRANGE", key, 0, -1)),
    lambda key: ([("HSET", key, "f", key), ("HPEXPIREAT", key, DEADLINE, "FIELDS", 1, "f")],
                 ("HPEXPIRETIME", key, "FIELDS", 1, "f")),
    lambda key: ([("SADD", key, key), ("PEXPIREAT", key, DEADLINE)], ("SMEMBERS", key)),
    lambda key: ([("ZADD", key, 1.5, key)], ("ZRANGE", key, 0, -1, "WITHSCORES")),
    lambda key: ([("XADD", key, "1-1", "f", key)], ("XRANGE", key, "-", "+")),
    lambda key: ([("JSON.SET", key, "$", json.dumps({"key": key}))], ("JSON.GET", key)),
]


def fill(node, database: int, count: int) -> list:
    """Returns commands that read all keys."""
    made = [KINDS[number % len(KINDS)](f"{database}:{number}") for number in range(count)]
    write(node, database, [command for writes, _ in made for command in writes])
    return [read for _, read in made]


def read(node, database: int, commands: list) -> list:
    with connect(node, database) as redis:
        return [reply for first in range(0, len(commands), 500)
                for reply in redis.pipeline(commands[first:first + 500])]


class Traffic:
    """A producer, a blocked consumer and a REST counter, none of which may get an error or lose its connection."""

    def __init__(self, node, database: int):
        self.producer, self.consumer = connect(node, database), connect(node, database)
        self.http = Connection(node.port, timeout=60)
        self.database = database
        self.pushed = 0
        self.popped: list[int] = []
        self.count = 0
        self.pause = 0.0

    @property
    def steps(self):
        return self.push, self.pop, self.increment

    def push(self):
        began = time.monotonic()
        count = 3 if self.pushed < len(self.popped) + 100 else 0
        pushes = [("RPUSH", "queue", self.pushed + number) for number in range(count)]
        replies = self.producer.pipeline([*pushes, ("LLEN", "queue")])
        self.pushed += count
        assert all(isinstance(reply, int) for reply in replies), replies
        self.pause = max(self.pause, time.monotonic() - began)

    def pop(self) -> bool:
        reply = self.consumer.call("BLPOP", "queue", 0.2)
        assert not isinstance(reply, Error), reply
        self.popped += [int(reply[1])] if reply else []
        return bool(reply)

    def increment(self):
        self.count += 1
        assert self.http.request("POST", f"/db/{self.database}/incr/counter").json() == {"result": self.count}

    def expect_all_once(self):
        while self.pop():
            pass
        assert self.popped == list(range(self.pushed))
        self.increment()
        for connection in (self.producer, self.consumer, self.http):
            connection.close()


@pytest.mark.parametrize("count, loops", [(1, 3), (5, 1)])
def test_a_finish_under_load_loses_and_doubles_nothing_and_leaves_a_full_cache_warm(count, loops):
    with upgraded(count, loops=loops, replicas=min(count, 3), cache={"memory": "96MiB"}) as cluster:
        first, last = cluster.nodes[0], cluster.nodes[-1]
        with connect(first, 16) as cache:
            for batch in range(count * 100 // min(count, 3) // 2):
                cache.pipeline([("SET", f"page:{batch}:{number}", "x" * 50_000) for number in range(44)])
        reads = {database: fill(first, database, 16_667) for database in range(2, 8)}
        before = {database: read(last, database, commands) for database, commands in reads.items()}
        pages = read(last, 16, [("DBSIZE",)])[0]

        traffic = [Traffic(first, 2), Traffic(last, 7)]
        with repeating(*traffic[0].steps, *traffic[1].steps):
            finish(last, "--cache", 1)
            wait_until_all_is_well(first)
        for each in traffic:
            each.expect_all_once()
        print(f"the pause took {max(each.pause for each in traffic):.1f} s")

        assert 500 < 0.8 * pages < read(last, 16, [("DBSIZE",)])[0]
        assert [read(last, database, [("DBSIZE",)]) for database in (1, *range(17, 23))] == [[0]] * 7
        assert {database: read(first, database, commands) for database, commands in reads.items()} == before
        assert ask(first, ("DEL", "3:0"), number=3) == [1]
        crash_and_restart(cluster)
        assert ask(last, ("EXISTS", "3:0"), ("DBSIZE",), number=3) == [0, 16_666]


def test_another_mover_goes_on_after_the_first_has_died_between_two_seals():
    with upgraded(5, replicas=3, cache={"memory": "128MiB"}) as cluster:
        mover = primary(cluster)
        other = cluster.others(mover)[0]
        reads = {database: fill(other, database, 2_000) for database in (1, 2, 7)}
        # Database 7 is sealed first, and its log is in job partition 3. The log of 2 is in partition 2.
        write(other, 2, [("SET", f"large:{number}", "x" * 100_000) for number in range(400)])
        write(other, 18, [("SET", "page", "warm")])
        before = {database: read(other, database, commands) for database, commands in reads.items()}

        def logged_bytes() -> int:
            return max(sum(file.stat().st_size for file in data(node).glob("jobs-02.*")) for node in cluster.nodes)

        start = logged_bytes()
        traffic = Traffic(other, 1)
        with repeating(*traffic.steps):
            assert run(other, "upgrade", "finish", "--yes", "--cache", 3).returncode == 0
            wait_until(lambda: logged_bytes() > start + 4 * MIB, "the keys of database 2 move", 30, 0.002)
            mover.kill()
            assert not mover.has_logged(MOVED)
            wait_until(lambda: other.has_logged(MOVED), "the move has ended", 60)
        traffic.expect_all_once()

        assert {database: read(other, database, commands) for database, commands in reads.items()} == before
        assert ask(other, ("DBSIZE",), ("DEL", "2:0"), number=2) == [2_400, 1]
        assert ask(other, ("GET", "page"), number=18) == [b"warm"]

        # The first mover comes back as closed, with no need to leave these alone but their age.
        assert ask(other, ("HSET", "new", "f", 1), number=17) == [1]
        wait_until_all_is_well(mover.start())
        assert ask(mover, ("EXISTS", "2:0"), number=2) + ask(mover, ("KEYS", "*"), number=17) == [0, [b"new"]]


def test_until_the_finish_1_and_16_are_two_names_for_one_cache():
    with upgraded(1) as cluster, connect(node := cluster["n1"], 1) as old, connect(node, 16) as new:
        configure(old, "E$")
        with (Listener(node.resp_port, "__keyevent@1__:*") as one, Listener(node.resp_port, "__keyevent@16__:*") as two,
              Listener(node.resp_port) as both):
            assert new.call("SET", "a", 1) == old.call("SET", "b", 2) == OK
            assert one.take(2) == both.take(2) == [(b"__keyevent@1__:set", key) for key in (b"a", b"b")]
            assert two.take(2) == [(b"__keyevent@16__:set", key) for key in (b"a", b"b")]
            assert both.take_all() == []
        script = "redis.call('SELECT', 1) return redis.call('GET', 'a')"
        assert old.call("GET", "a") == new.call("EVAL", script, 0) == b"1"
        keyspace = new.call("INFO", "keyspace")
        assert b"db1:keys=2" in keyspace and b"db16" not in keyspace and not is_durable(node, 1)
        assert b" db=16 " in new.call("CLIENT", "INFO") and new.call("CONFIG", "GET", "databases")[1] == b"23"
        wait_until(lambda: "keeps database 1 in the cache until" in status(node), "a warning", 15, 0.2)

        finish(node)
        keyspace = new.pipeline([("SET", "c", 3), ("INFO", "keyspace")])[1]
        assert b"db16:keys=1" in keyspace and old.call("MGET", "a", "c") == [b"1", None] and is_durable(node, 1)
        wait_until(lambda: "all is well" in status(node), "the warning ends", 15, 0.2)


def test_a_token_for_16_waits_for_the_finish_which_shows_those_of_1_to_7(tmp_path):
    file = tokens.write(tmp_path / "tokens.json", [tokens.entry("admin"), tokens.entry("pages", ["read"], database=2)])
    with upgraded(1) as cluster:
        node = cluster["n1"]
        assert node.stop() == 0
        cluster.give_settings(node, tokensFile=str(file))
        node.start()

        def post(path: str, body: dict):
            return request(node, "POST", path, json.dumps(body).encode(), **tokens.bearer("admin"))

        preview = wait_until(lambda: post(FINISH, {"confirm": False}).json().get("databases"), "a preview", 30, 0.1)
        assert [each["tokens"] for each in preview] == [[], ["pages"], [], [], [], [], []]
        entry = tokens.entry("cache", ["read"], database=17)
        assert post("/v1/tokens", entry).json()["code"] == "upgrade_pending"
        assert post(FINISH, {"confirm": True}).json()["finished"]
        assert post("/v1/tokens", entry).status == 200


def test_sessions_follow_their_numbers_and_wait_while_a_node_is_not_quiet():
    with upgraded(3, replicas=3, loops=2) as cluster:
        node = primary(cluster)
        absent = cluster.others(node)[0]
        popper, reader, queuer, watcher, mover, flusher, zero = (connect(node, n) for n in (1, 1, 1, 1, 0, 0, 0))
        queuer.pipeline([("SET", "n", 1), ("XADD", "stream", "1-1", "f", 1)])
        popper.send(encode("BLPOP", "queue", 0))
        reader.send(encode("XREAD", "BLOCK", 0, "STREAMS", "stream", "$"))
        assert queuer.pipeline([("MULTI",), ("INCR", "n")]) == [OK, QUEUED]
        assert watcher.pipeline([("WATCH", "n"), ("MULTI",)]) == [OK, OK]
        assert mover.call("SET", "guest", 1) == OK
        # The other node cannot save that it has closed, so the move cannot begin.
        (data(absent) / "seven").unlink(missing_ok=True)
        (data(absent) / "seven").mkdir()

        with ThreadPoolExecutor() as pool:
            finishing = pool.submit(run, node, "upgrade", "finish", "--yes")
            status_says(node, f"until their keys are on disk: waiting for {absent.id}")
            rest = pool.submit(request, node, "POST", "/db/1/rpush/queue/job", **{"X-Request-Timeout": "1s"})
            mover.send(encode("MOVE", "guest", 2))
            queuer.send(encode("INCR", "n") + encode("EXEC"))
            assert queuer.read() == QUEUED
            flusher.send(encode("SELECT", 17) + encode("SET", "page", 1))
            # Database 0 is served meanwhile. This outlasts the deadline of the REST request.
            assert zero.pipeline([("SET", "a", 1), ("BLPOP", "none", 2), ("SELECT", 1)]) == [OK, NullArray, OK]
            assert run(node, "backup", "-").returncode == 1
            assert not rest.done() and not finishing.done()
            (data(absent) / "seven").rmdir()
            assert finishing.result().returncode == 0 and rest.result().json() == {"result": 1}

        assert [popper.read(), queuer.read(), mover.read()] == [[b"queue", b"job"], [2, 3], 1]
        assert [flusher.read(), flusher.read(), watcher.call("EXEC")] == [OK, OK, NullArray]
        assert zero.call("XADD", "stream", "2-1", "f", 2) == b"2-1"
        assert reader.read() == [[b"stream", [[b"2-1", [b"f", b"2"]]]]]
        assert ask(node, ("KEYS", "*"), number=2) + ask(node, ("KEYS", "*"), number=17) == [[b"guest"], [b"page"]]
        for connection in (popper, reader, queuer, watcher, mover, flusher, zero):
            connection.close()


def test_a_blocking_pop_over_several_partitions_works_until_the_finish_and_waits_on_through_it():
    with upgraded(3, loops=2) as cluster, connect(node := cluster["n1"], 1) as worker:
        names = [f"queue:{number}" for number in range(8)]
        write(node, 1, [("RPUSH", name, "job") for name in reversed(names)])
        assert [worker.call("BRPOP", *names, 1)[0].decode() for _ in names] == names

        worker.send(encode("BRPOP", *names, 0))
        finish(node)
        write(cluster["n2"], 1, [("RPUSH", names[5], "late")])
        assert worker.read() == [b"queue:5", b"late"]


@pytest.mark.parametrize("command, sizes", [(("FLUSHALL",), [0, 0]), (("SWAPDB", 0, 1), [1, 0])])
def test_a_command_from_database_0_that_touches_1_waits_for_the_move(command, sizes):
    with upgraded(1, loops=2) as cluster, connect(node := cluster["n1"]) as redis, ThreadPoolExecutor() as pool:
        write(node, 1, [("SET", "key", 1)])
        (data(node) / "seven").unlink(missing_ok=True)
        (data(node) / "seven").mkdir()
        finishing = pool.submit(finish, node)
        status_says(node, "cannot record the move of databases 1 to 7")
        reply = pool.submit(redis.call, *command)
        assert ask(node, ("BLPOP", "none", 0.5), number=8) == [NullArray] and not reply.done()
        (data(node) / "seven").rmdir()
        finishing.result()
        assert reply.result() == OK
        assert [ask(node, ("DBSIZE",), number=number)[0] for number in (0, 1, 16)] == [*sizes, 0]


def test_a_held_command_does_not_run_once_its_client_has_given_up():
    with upgraded(1) as cluster, ThreadPoolExecutor() as pool:
        write(node := cluster["n1"], 1, [("RPUSH", "queue", *range(200))])
        (data(node) / "seven").unlink(missing_ok=True)
        (data(node) / "seven").mkdir()
        finishing = pool.submit(finish, node)
        status_says(node, "cannot record the move of databases 1 to 7")

        def give_up():
            with connect(node, 1) as redis, Connection(node.port, timeout=0.05) as http:
                redis.send(encode("LPOP", "queue"))
                with suppress(TimeoutError):
                    http.request("POST", "/db/1/lpop/queue")

        give_up()
        (data(node) / "seven").rmdir()
        # The node tries its disk again after some seconds. Its periodic look at held clients misses the last of these.
        while not node.has_logged(MOVING):
            give_up()
        finishing.result()
        # The last pair may not have given up in time.
        assert ask(node, ("LLEN", "queue"), number=1)[0] >= 198


def test_a_node_on_an_image_from_before_the_finish_puts_no_write_into_the_cache(tmp_path):
    with upgraded(3, replicas=3) as cluster:
        first, _, last = cluster.nodes
        copy_data(last, tmp_path / "image")
        finish(first)
        last.kill()
        shutil.rmtree(data(last))
        shutil.copytree(tmp_path / "image", data(last))
        for node in cluster.others(last):
            node.pause()
        with connect(last.start(), 1) as redis:
            redis.send(encode("SET", "job", 1))
            for node in cluster.others(last):
                node.resume()
            assert redis.read() == OK
        assert [ask(first, ("EXISTS", "job"), number=number) for number in (1, 16)] == [[1], [0]]


@pytest.mark.parametrize("is_cluster_finished", [True, False])
def test_an_empty_server_that_has_run_alone_takes_the_stage_of_the_cluster_that_it_joins(is_cluster_finished):
    with planned(4) as cluster:
        *members, joiner = cluster.nodes
        for node in [joiner] if is_cluster_finished else members:
            make_upgraded(node)
        for nodes in ([joiner], members):
            cluster.nodes = nodes
            for node in nodes:
                cluster.give_settings(node)
            cluster.start()
        write(members[0], 16, [("SET", number, 1) for number in range(100)])
        assert joiner.stop() == 0
        set_roster(cluster, [*members, joiner])
        wait_until_all_is_well(joiner.start())
        assert [is_durable(node, 1) for node in cluster.nodes] == [is_cluster_finished] * 4


@pytest.mark.full
def test_a_command_that_has_waited_for_30_seconds_is_refused():
    with upgraded(1) as cluster, connect(node := cluster["n1"], 1) as redis, ThreadPoolExecutor() as pool:
        (data(node) / "seven").unlink(missing_ok=True)
        (data(node) / "seven").mkdir()
        finishing = pool.submit(run, node, "upgrade", "finish", "--yes")
        status_says(node, "cannot record the move of databases 1 to 7")
        with Connection(node.port, timeout=60) as http:
            rest = pool.submit(http.request, "GET", "/db/1/get/a")
            redis.socket.settimeout(60)
            replies = redis.pipeline([("SET", "a", 1), ("MULTI",), ("SET", "a", 1), ("EXEC",)])
            assert [replies[0].code, replies[3].code, rest.result().status] == ["LOADING", "EXECABORT", 503]
        assert "no keys have moved yet" in finishing.result().stderr
        (data(node) / "seven").rmdir()
        assert redis.call("GET", "a") is None


def test_a_cache_that_is_used_under_its_old_number_stays_only_by_force_and_empty():
    with upgraded(3) as cluster:
        first, second, third = cluster.nodes
        write(second, 1, [("SET", "page", 1)])
        assert request(third, "POST", "/db/2/set/page/2").status == 200
        write(first, 18, [("SET", "page", 3)])
        assert "`caches`" in refusal_of_finish(first)
        refusal = refusal_of_finish(first, caches=[1, 2, 3])
        assert "1 was used under that number in the last minute, by 127.0.0.1. End their URL with /16" in refusal
        assert "Database 2" in refusal and "Database 3" not in refusal
        assert run(first, "upgrade", "finish", "--yes", "--cache", 16).returncode == 2

        shown = finish(first, "--cache", 1, "--cache", 3, "--force").stderr
        assert "stay a cache, as 18" in shown and "move to disk" in shown
        found = [ask(second, ("GET", "page"), number=number)[0] for number in (1, 2, 3, 16, 17, 18)]
        assert found == [None, b"2", None, None, None, b"3"]
        assert "already finished" in run(third, "upgrade", "finish").stdout
        for caches in ([2], []):
            assert "kept database 1, 3 as a cache" in refusal_of_finish(third, caches=caches)


def test_of_two_finishes_at_once_one_gets_its_choice_and_the_other_is_told():
    with upgraded(3) as cluster, ThreadPoolExecutor() as pool:
        for cache in (16, 17):
            write(cluster["n1"], cache, [("SET", "key", cache)])
        answers = [pool.submit(send, cluster[f"n{number}"], "POST", FINISH, {"confirm": True, "caches": [number]})
                   for number in (1, 2)]
        statuses = [answer.result().status for answer in answers]
        assert sorted(statuses) == [200, 409]
        kept = statuses.index(200) + 1
        homes = [number for number in (1, 2, 16, 17) if ask(cluster["n3"], ("DBSIZE",), number=number) == [1]]
        assert homes == [3 - kept, kept + 15]


def test_the_finish_is_refused_unless_the_keys_fit_in_memory_and_on_disk():
    with upgraded(1) as cluster:
        node = cluster["n1"]
        write(node, 16, [("SET", number, "x" * 100_000) for number in range(250)])
        refusal = refusal_of_finish(node, caches=[])
        assert "n1 has room for 21.3 MiB in its memory. Raise cache.memory, or keep a database as a cache" in refusal
        shown = run(node, "upgrade", "finish", "--yes").stderr
        assert "1         250   23.9MiB  move to disk" in shown and "Raise cache.memory" in shown

        assert node.stop() == 0
        cluster.give_settings(node, jobs={"diskReserve": "1000TiB"})
        cluster.start(settled=False)
        wait_until(lambda: "Free disk space" in refusal_of_finish(node, caches=[1]), "the disk is checked", 15)
        assert not is_durable(node, 1)


def test_a_crash_of_a_single_node_keeps_the_sealed_databases_and_the_status_names_the_others():
    with upgraded(1, cache={"memory": "256MiB"}) as cluster:
        node = cluster["n1"]
        for database in (1, 7):
            write(node, database, [("SET", "key", database)])
        write(node, 2, [("SET", number, "x" * 100_000) for number in range(1_000)])

        def logged_bytes() -> int:
            return sum(file.stat().st_size for file in data(node).glob("jobs-02.*"))

        start = logged_bytes()
        assert run(node, "upgrade", "finish", "--yes").returncode == 0 and node.has_logged(MOVING)
        wait_until(lambda: logged_bytes() > start + 2 * MIB, "the keys of database 2 move", 30, 0.001)
        crash_and_restart(cluster)
        assert [ask(node, ("DBSIZE",), number=number)[0] for number in (1, 2, 7)] == [0, 0, 1]
        assert "lost the keys of database 1, 2 in a crash" in status(node)


def test_long_structures_move_and_a_node_that_has_lost_its_registry_stays_finished():
    with upgraded(1, loops=2) as cluster:
        node = cluster["n1"]
        ask(node, *WRITES, number=5)
        before = ask(node, *READS, number=5)
        finish(node, "--cache", 1)
        assert node.stop() == 0
        (data(node) / "registry").unlink()
        assert ask(node.start(), *READS, number=5) == before and is_durable(node, 5)
        wait_until(lambda: "notes" not in node.get("/v1/cluster/status"), "no way back is offered", 15)
        assert "kept database 1 as a cache" in refusal_of_finish(node, caches=[2])


def test_an_older_backup_fills_the_durable_databases_and_then_the_caches(tmp_path):
    old, new = tmp_path / "old", tmp_path / "new"
    with upgraded(1, cache={"memory": "64MiB"}) as cluster:
        node = cluster["n1"]
        ask(node, *WRITES, number=2)
        before = ask(node, *READS, number=2)
        write(node, 1, [("SET", number, "x" * 100_000, "EX", 3_600) for number in range(220)])
        succeed(node, "backup", "--cache", old)
    assert old.read_bytes()[8] == 2

    with running(1) as cluster:
        done = run(node := cluster["n1"], "restore", old)
        (durable,), (cached,) = (ask(node, ("DBSIZE",), number=number) for number in (1, 16))
        assert done.returncode == 1
        assert f"{cached} keys of database 1 did not fit there, and are in the cache 16" in done.stderr
        assert durable > 150 and durable + cached == 220 and ask(node, *READS, number=2) == before
    with running(1) as cluster:
        succeed(node := cluster["n1"], "restore", old, "--cache", 1)
        assert [ask(node, ("DBSIZE",), number=number)[0] for number in (1, 16, 17)] == [0, 220, 0]
        succeed(node, "backup", new)
    assert new.read_bytes()[8] == 3

    with upgraded(1, cache={"memory": "64MiB"}) as cluster:
        node = cluster["n1"]
        assert "Run `tribe upgrade finish` first" in run(node, "restore", new).stderr
        succeed(node, "restore", old)
        assert ask(node, *READS, number=2) == before and not is_durable(node, 2)
