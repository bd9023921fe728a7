"""In a new cluster, the plain Redis URL leads to a durable database."""
import subprocess

import pytest
import upstash
from cache_snapshots import saving
from cluster import tribe
from durable_groups import ask, crash_and_restart, primary
from http_client import Connection
from job_clusters import planned, running, set_roster, wait_until_all_is_well
from node_requests import connect, request, run, succeed
from node_status import condition, status
from queue_libraries import LIBRARIES, PROGRAMS, Worker
from resp_client import OK, Error
from waiting import wait_until

ADVICE = "If database 0 is a cache, end its URL with /16"
JOBS = 40
ENQUEUE_WITH_RQ = f"""import os, redis, rq
queue = rq.Queue(connection=redis.Redis.from_url(os.environ["REDIS_URL"]))
for number in range({JOBS}): queue.enqueue("with_rq.add", number, 1)"""
# Each library's queue, and the command that enqueues JOBS jobs with the library's defaults.
PRODUCERS = {
    "celery": ("celery", [PROGRAMS / "with_celery.py", "enqueue", str(JOBS)]),
    "sidekiq": ("queue:default", [PROGRAMS / "with_sidekiq.rb", "enqueue", str(JOBS)]),
    "rq": ("rq:queue:default", ["-c", ENQUEUE_WITH_RQ]),
}


@pytest.mark.full
def test_jobs_and_upstash_keys_survive_the_crash_of_all_nodes_and_are_in_the_backup(tmp_path):
    reads = [("LLEN", queue) for queue, _ in PRODUCERS.values()] + [("GET", "cart")]
    with running(3, replicas=3, loops=2) as cluster:
        for node, (name, (_, arguments)) in zip(cluster.nodes, PRODUCERS.items(), strict=True):
            producer = Worker(LIBRARIES[name], f"redis://127.0.0.1:{node.resp_port}")
            subprocess.run([producer.interpreter, *arguments], env=producer.environment(), check=True, timeout=60)
            producer.discard()
        with Connection(cluster["n2"].port) as http:
            assert upstash.run(http, "SET", "cart", "full") == "OK"
        crash_and_restart(cluster)
        assert ask(cluster["n3"], *reads, number=0) == [JOBS] * 3 + [b"full"]
        succeed(cluster["n1"], "backup", tmp_path / "backup")
    with running(1) as cluster:
        succeed(cluster["n1"], "restore", tmp_path / "backup")
        assert ask(cluster["n1"], *reads, number=0) == [JOBS] * 3 + [b"full"]


def test_databases_0_and_8_and_the_http_cache_have_their_own_keys():
    with running(1, loops=3) as cluster, connect(node := cluster["n1"]) as zero, connect(node, 8) as eight:
        assert request(node, "PUT", "/v1/cache/key", b"cached").status == 201
        assert zero.call("GET", "key") is None
        assert zero.call("SET", "key", 0) == eight.call("SET", "key", 8) == OK
        assert eight.pipeline([("RESET",), ("GET", "key"), ("FLUSHDB",), ("SELECT", 8), ("GET", "key")])[1::3] == [
            b"0", b"8"]
        assert request(node, "GET", "/v1/cache/key").body == b"cached"

        zero.pipeline([("SET", number, 1) for number in range(3_000)])
        cursor, keys = None, []
        while cursor != b"0":
            cursor, page = zero.call("SCAN", cursor or 0, "COUNT", 100)
            keys += page
        assert sorted(map(int, keys)) == list(range(3_000))
        assert zero.pipeline([("FLUSHALL",), ("DBSIZE",)]) == [OK, 0]


def test_the_http_cache_causes_no_keyspace_events():
    with running(1) as cluster, connect(node := cluster["n1"]) as redis, connect(node) as listener:
        assert redis.call("CONFIG", "SET", "notify-keyspace-events", "Ex") == OK
        listener.call("SUBSCRIBE", "__keyevent@0__:expired")
        assert request(node, "PUT", "/v1/cache/page?ttl=1ms", b"page").status == 201
        wait_until(lambda: request(node, "GET", "/v1/cache/page").status == 404, "the page expires")
        assert redis.call("SET", "session", 1, "PX", 200) == OK
        assert listener.read()[2] == b"session"


def test_a_full_database_0_leaves_room_for_8_and_the_cache_and_frees_expired_keys():
    value = "x" * 20_000
    with running(1) as cluster, connect(node := cluster["n1"]) as zero, connect(node, 8) as eight:
        replies = [reply for first in range(0, 1_400, 50)
                   for reply in zero.pipeline([("SET", number, value) for number in range(first, first + 50)])]
        stored = replies.count(OK)
        assert 0.6 < stored * len(value) / (32 << 20) < 2 / 3
        # These use up the room that is too small for a long value.
        zero.pipeline([("SET", f"small{number}", "x" * 100) for number in range(300)])
        refusals = [replies[-1], zero.call("EVAL", "return redis.call('SET', 'new', ARGV[1])", 0, value),
                    zero.pipeline([("MULTI",), ("RPUSH", "list", value), ("EXEC",)])[2][0]]
        for refusal in refusals:
            assert refusal.code == "OOM" and ADVICE in refusal.text.decode()
        assert eight.pipeline([("RPUSH", "queue", value)] * 50) == list(range(1, 51))
        assert request(node, "PUT", "/v1/cache/page", value.encode()).status == 201
        assert ADVICE in status(node) and condition(node, "kept_memory_full") == 1

        zero.pipeline([("PEXPIRE", number, 100) for number in range(stored)])
        wait_until(lambda: zero.call("SET", "new", value) == OK, "expired keys free their room", 30, 0.1)
        wait_until(lambda: ADVICE not in status(node), "the warning ends", 30, 0.2)


def test_commands_wait_until_a_new_cluster_has_begun_and_never_reach_the_cache():
    with planned(3, limits={"requestTimeout": "1s"}) as cluster:
        first, second, late = cluster.nodes
        first.start()
        second.start()
        # A starting node closes the connections of durable databases when it finds that it has no majority yet.
        wait_until(lambda: first.states()["n2"] == "alive", "the two have joined", 15)
        with connect(first) as redis:
            assert isinstance(redis.call("SET", "early", 1), Error)
            assert "databases 0 to 15 are not served" in status(first, code=1)
        wait_until(lambda: run(first, "jobs", "begin", "--without", "n3").returncode == 0, "jobs begin", 30, 0.2)
        assert ask(second, ("SET", "a", 1), number=0) == [OK]
        wait_until(late.start().takes_traffic, "the late node is ready", 30)
        assert ask(late, ("MGET", "a", "early"), number=0) == [[b"1", None]]


def test_the_primary_of_database_8_serves_0_and_both_fail_over():
    with running(3, **saving(replicas=3, loops=2, jobPartitions=4)) as cluster:
        owner = primary(cluster)
        other = cluster.others(owner)[0]
        assert ask(other, ("SET", "a", 0), number=0) == ask(other, ("SET", "a", 8)) == [OK]
        with Connection(owner.port) as http:
            assert 'tribe_group_keys{database="0"} 1' in http.request("GET", "/metrics").body.decode()
        owner.kill()
        assert ask(other, ("GET", "a"), number=0) + ask(other, ("GET", "a")) == [b"0", b"8"]
        # A node whose stage is unreadable learns it again.
        (owner.folder / "data/zero").write_text("?")
        wait_until_all_is_well(owner.start())
        assert ask(owner, ("GET", "a"), number=0) == [b"0"]


def test_a_node_that_has_lost_its_registry_still_tells_joiners_that_0_is_durable():
    with planned(2) as cluster:
        first, second = cluster.nodes
        set_roster(cluster, [first])
        cluster.start()
        assert ask(first, ("SET", "a", 1), number=0) == [OK] and first.stop() == 0
        (first.folder / "data/registry").unlink()
        assert ask(first.start(), ("GET", "a"), number=0) == [b"1"]
        set_roster(cluster, [first, second])
        assert ask(second.start(), ("GET", "a"), number=0) == [b"1"]


def test_without_a_data_directory_0_is_apart_from_the_cache_and_no_node_can_be_added():
    with planned(2, dataDir=None) as cluster:
        first, _ = cluster.nodes
        refused = tribe("config", "check", str(first.settings_file), "--node", "n1")
        assert refused.returncode == 2 and "dataDir is required" in refused.stderr

        set_roster(cluster, [first])
        assert ask(first.start(), ("SET", "a", 1), number=0) == [OK]
        assert request(first, "GET", "/v1/cache/a").status == 404
        assert "not saved to disk: it has no dataDir" in status(first, "--wait", "all")
