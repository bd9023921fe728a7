"""`tribe upgrade finish` moves the keys of Redis database 0 from the cache to the disk (Durable rule 12)."""
import itertools
from contextlib import contextmanager, suppress

import pytest
from background import repeating
from cache_snapshots import saving
from data_folders import MIB, size
from durable_groups import READS, WRITES, ask, crash_and_restart, primary
from job_clusters import (
    data,
    planned,
    running,
    set_roster,
    status_says,
    wait_until_all_is_well,
)
from node_requests import connect, request, run, succeed
from node_status import status
from resp_client import OK, BrokenReply, Error
from waiting import wait_until

pytestmark = pytest.mark.heavy

MOVED = "database 0 is durable"
STRINGS = 100_000
DEADLINE = 4_000_000_000_000
JSON = {"Content-Type": "application/json"}
# Each of these shows that /v1/cache wrote the entry.
CACHED = [("typed", "", JSON), ("tagged", "?tags=pages", {}), ("stale", "?ttl=1h&stale=1h", {})]


@contextmanager
def upgraded(count: int, **settings):
    with planned(count, **settings) as cluster:
        yield cluster.as_upgraded().start()


def finish(node):
    """Databases 8 to 15 may still be switching."""
    wait_until(lambda: run(node, "upgrade", "finish", "--yes").returncode == 0, "the upgrade is finished", 30, 0.2)


def wait_until_moved(cluster):
    wait_until(lambda: all(node.has_logged(MOVED) for node in cluster.running()), "database 0 has moved", 90, 0.05)


def fill_http_cache(node):
    for key, query, headers in CACHED:
        assert request(node, "PUT", f"/v1/cache/{key}{query}", b"1", **headers).status == 201


def http_keys(node) -> set[str]:
    return {item["key"] for item in node.get("/v1/cache?limit=100")["items"]}


def write_strings(node):
    with connect(node) as redis:
        for first in range(0, STRINGS, 1_000):
            assert set(redis.pipeline(
                ("SET", f"s{number}", f"{number:0100}", *(("PXAT", DEADLINE + number) if number % 3 else ()))
                for number in range(first, first + 1_000))) == {OK}


def check_strings(node):
    with connect(node) as redis:
        for first in range(0, STRINGS, 1_000):
            numbers = range(first, first + 1_000)
            assert redis.call("MGET", *(f"s{number}" for number in numbers)) == [b"%0100d" % each for each in numbers]
        numbers = range(0, STRINGS, 101)
        assert redis.pipeline(("PEXPIRETIME", f"s{number}") for number in numbers) == [
            DEADLINE + number if number % 3 else -1 for number in numbers]


class Producer:
    """Pushes each number once, and remembers the confirmed ones."""

    def __init__(self) -> None:
        self.serials = itertools.count()
        self.confirmed: list[bytes] = []
        self.errors: set[str] = set()

    def push(self, node):
        with suppress(BrokenReply, OSError), connect(node) as redis:
            for serial in itertools.islice(self.serials, 50):
                if isinstance(reply := redis.call("RPUSH", "queue", serial), Error):
                    self.errors.add(reply.code)
                    wait_until(lambda: isinstance(redis.call("LLEN", "queue"), int), "it is served", 120, 0.05)
                else:
                    self.confirmed.append(b"%d" % serial)
        with suppress(TimeoutError):
            wait_until(lambda: node.process.poll() is None, "the node runs", 0.2)

    def wait_for_more(self):
        goal = len(self.confirmed) + 100
        wait_until(lambda: len(self.confirmed) > goal, "pushes are confirmed", 60)


@pytest.mark.parametrize("count", [1, 5])
def test_a_move_under_load_loses_and_doubles_nothing_when_its_primary_dies(count):
    # No snapshots are configured, so only the move's own protect the keys.
    with upgraded(count, jobPartitions=1, loops=2, cache={"memory": "128MiB"}) as cluster:
        mover, last = primary(cluster), cluster.nodes[-1]
        asked = (cluster.others(mover) or [mover])[0]
        write_strings(asked)
        ask(asked, ("RPUSH", "backlog", *range(30_000)), ("HSET", "session", "a", 1),
            ("PEXPIREAT", "session", DEADLINE), number=0)
        fill_http_cache(last)
        assert "Redis database 0 is still a cache" in status(asked)

        producer = Producer()
        with connect(asked) as idle, connect(asked, 1) as cache, \
                repeating(*(lambda node=node: producer.push(node) for node in cluster.nodes)):
            producer.wait_for_more()
            finish(asked)
            with pytest.raises(BrokenReply):
                idle.read()
            assert request(asked, "PUT", "/v1/cache/late", b"1").status == 201
            assert cache.call("SET", "page", 1) == OK and cache.call("FLUSHALL").code == "LOADING"
            assert run(asked, "backup", "-").returncode == 1
            refused = request(asked, "GET", "/get/s0")
            assert (refused.status, refused.json()["error"].split()[0]) == (503, "LOADING")

            wait_until(lambda: max(size(data(node)) for node in cluster.nodes) > 2 * MIB, "keys move", 90, 0.002)
            mover.kill()
            if count == 1:
                mover.start()
            wait_until_moved(cluster)
            producer.wait_for_more()

        assert "LOADING" in producer.errors
        check_strings(asked)
        queue, backlog, deadline = ask(asked, ("LRANGE", "queue", 0, -1), ("LRANGE", "backlog", 0, -1),
                                       ("PEXPIRETIME", "session"), number=0)
        assert len(set(queue)) == len(queue) and set(producer.confirmed) <= set(queue)
        assert (backlog, deadline) == ([b"%d" % number for number in range(30_000)], DEADLINE)
        # The cache is cleared if a node misses the end of the move, because the first term needs every vote.
        cached = {key for key, _, _ in CACHED} if count == 1 else set()
        wait_until(lambda: http_keys(asked) - {"late"} == cached, "the HTTP cache has only its own keys", 30)

        # The dead primary still has the old keys in its snapshot.
        assert ask(asked, ("DEL", "backlog", "s0", "s1"), number=0) == [3]
        if count > 1:
            wait_until_all_is_well(mover.start())
        wait_until(lambda: not any((data(node) / "snapshot").exists() for node in cluster.nodes), "no snapshots", 60)
        assert http_keys(mover) - {"late"} == cached
        crash_and_restart(cluster)
        assert ask(mover, ("EXISTS", "backlog", "s0", "s1"), ("LRANGE", "queue", 0, -1), number=0) == [0, queue]


def test_the_move_waits_for_a_node_that_dies_before_it_is_quiet():
    with upgraded(3, **saving()) as cluster:
        mover = primary(cluster)
        victim = cluster.others(mover)[0]
        ask(victim, ("RPUSH", "queue", 1, 2), number=0)
        finish(mover)
        victim.kill()
        status_says(mover, f"database 0 is moving to disk: waiting for {victim.id}")
        victim.start()
        wait_until_moved(cluster)
        assert ask(victim, ("LRANGE", "queue", 0, -1), number=0) == [[b"1", b"2"]]


def test_the_move_waits_for_a_node_that_dies_with_the_only_copy():
    with upgraded(3, jobPartitions=1, replicas=1, cache={"memory": "128MiB"}) as cluster:
        mover = primary(cluster)
        victim = cluster.others(mover)[0]
        write_strings(mover)
        finish(mover)
        wait_until(lambda: mover.has_logged("the keys of database 0 are moving to disk"), "the move begins", 60, 0.002)
        victim.kill()
        status_says(mover, "waiting for the nodes that may have its newest keys")
        victim.start()
        wait_until_moved(cluster)
        check_strings(victim)
        assert http_keys(mover) == set()


def test_the_finish_is_refused_while_the_keys_do_not_fit_one_node():
    with upgraded(3, jobPartitions=1, replicas=1) as cluster, connect(node := cluster["n1"]) as redis:
        # The values alone would fit, but not the blocks that hold them.
        for first in range(0, 2_600, 100):
            assert set(redis.pipeline(("SET", first + number, "x" * 8_200) for number in range(100))) == {OK}
        wait_until(lambda: "switching" not in run(node, "upgrade", "finish", "--yes").stderr, "8 to 15 switch", 30, 0.2)
        refused = run(node, "upgrade", "finish", "--yes")
        assert refused.returncode == 1 and "end its URL with /1 and empty database 0" in refused.stderr
        assert redis.pipeline([("DBSIZE",), ("FLUSHDB",)]) == [2_600, OK]
        succeed(node, "upgrade", "finish", "--yes")


def test_backups_cross_the_finish_only_forwards(tmp_path):
    with upgraded(1, **saving()) as cluster:
        node = cluster["n1"]
        expected = ask(node, *WRITES, *READS[:-1], number=0)[len(WRITES):]
        fill_http_cache(node)
        succeed(node, "backup", tmp_path / "before", "--cache")
        finish(node)
        wait_until_moved(cluster)
        assert ask(node, *READS[:-1], number=0) == expected
        succeed(node, "backup", tmp_path / "after")
        # The old snapshot would bring the moved keys back into the HTTP cache.
        wait_until(lambda: (data(node) / "zero").read_text().startswith("3 "), "the node has saved its stage")
        assert http_keys(node) == {key for key, _, _ in CACHED}
        crash_and_restart(cluster)
        assert http_keys(node) == set()
    assert [(tmp_path / name).read_bytes()[8] for name in ("before", "after")] == [1, 2]

    with running(1, jobPartitions=1) as cluster:
        succeed(cluster["n1"], "restore", tmp_path / "before")
        assert ask(cluster["n1"], *READS[:-1], number=0) == expected
        assert http_keys(cluster["n1"]) == {key for key, _, _ in CACHED}
    with upgraded(1, jobPartitions=1) as cluster:
        refused = run(cluster["n1"], "restore", tmp_path / "after")
        assert refused.returncode == 1 and "tribe upgrade finish" in refused.stderr


@pytest.mark.parametrize("was_tried", [False, True])
def test_a_server_that_has_run_alone_does_not_finish_the_cluster_that_it_joins(was_tried):
    """The cluster has never had a job, and the joiner has the lowest id."""
    with planned(3 if was_tried else 2, jobPartitions=1) as cluster:
        joiner, *members = cluster.nodes
        set_roster(cluster, [joiner])
        cluster.start()
        if was_tried:
            ask(joiner, ("SET", "hello", 1), number=0)
        assert joiner.has_logged(MOVED) and joiner.stop() == 0
        set_roster(cluster, members)
        cluster.as_upgraded().start()
        assert ask(members[0], ("SET", "a", 1), number=0) == [OK]

        set_roster(cluster, [joiner, *members])
        joiner.start()
        if was_tried:
            status_says(joiner, "takes no jobs")
        else:
            wait_until(lambda: "database 0 is still a cache" in run(joiner, "status").stdout, "it has joined", 60, 0.2)
            assert ask(joiner, ("GET", "a"), number=0) == [b"1"]
        assert ask(members[0], ("GET", "a"), number=0) == [b"1"] and not members[0].has_logged(MOVED)
