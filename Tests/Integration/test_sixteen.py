"""In a new cluster, databases 1 to 7 are as durable as 0, and the caches begin at 16."""
import json
import subprocess

import pytest
from durable_groups import ask, crash_and_restart, primary
from http_client import Connection
from job_clusters import running
from node_requests import connect, succeed
from node_status import status
from queue_libraries import LIBRARIES, Worker
from resp_client import OK, Error, NullArray, RESPConnection
from test_database_zero import JOBS, PRODUCERS
from waiting import wait_until

VALUE = "x" * 20_000
BUDGET = 32 << 20
CELERY_WITH_RESULTS = """import celery, os
url = os.environ["REDIS_URL"][:-1]
app = celery.Celery(broker=url + "1", backend=url + "2")
app.backend.store_result("done", 5, "SUCCESS")"""


@pytest.mark.full
def test_jobs_in_1_to_4_survive_the_crash_of_all_nodes_and_are_in_the_backup(tmp_path):
    numbers = {"celery": 1, "rq": 3, "sidekiq": 4}

    def expect_all(node):
        for name, number in numbers.items():
            assert ask(node, ("LLEN", PRODUCERS[name][0]), number=number) == [JOBS]
        assert ask(node, ("KEYS", "*"), number=2) == [[b"celery-task-meta-done"]]

    with running(3, replicas=3, loops=2) as cluster:
        for node, (name, number) in zip(cluster.nodes, numbers.items(), strict=True):
            producer = Worker(LIBRARIES[name], f"redis://127.0.0.1:{node.resp_port}/{number}")
            programs = [PRODUCERS[name][1]] + [["-c", CELERY_WITH_RESULTS]] * (name == "celery")
            for arguments in programs:
                subprocess.run([producer.interpreter, *arguments], env=producer.environment(), check=True, timeout=60)
            producer.discard()
        crash_and_restart(cluster)
        expect_all(cluster["n3"])
        succeed(cluster["n1"], "backup", tmp_path / "backup")
    with running(1) as cluster:
        succeed(cluster["n1"], "restore", tmp_path / "backup")
        expect_all(cluster["n1"])


def test_each_number_has_its_own_keys_and_only_those_from_16_are_lost_in_a_crash():
    with running(1, loops=3) as cluster:
        node = cluster["n1"]
        for number in range(23):
            ask(node, ("SET", "where", number), number=number)
        with connect(node) as redis:
            assert redis.call("SELECT", 23).text == b"ERR DB index is out of range"
            assert redis.call("SELECT", 0) == OK and redis.call("INFO", "keyspace").count(b":keys=1,") == 23
        assert [ask(node, ("GET", "where"), number=number)[0] for number in range(23)] == [b"%d" % n for n in range(23)]
        crash_and_restart(cluster)
        assert [ask(node, ("DBSIZE",), number=number)[0] for number in range(23)] == [1] * 16 + [0] * 7
        ask(node, ("FLUSHALL",), number=16)
        assert [ask(node, ("DBSIZE",), number=number)[0] for number in range(16)] == [0] * 16


def test_1_to_7_have_the_primary_of_0_and_a_cache_refuses_a_blocking_pop_over_several_partitions():
    with running(3, replicas=3) as cluster:
        owner = primary(cluster)
        other = cluster.others(owner)[0]
        for number in range(1, 8):
            ask(other, ("MULTI",), ("RPUSH", "a", 1), ("RPUSH", "b", number), ("EXEC",), number=number)
        with Connection(owner.port) as http:
            metrics = http.request("GET", "/metrics").body.decode()
        assert all(f'tribe_group_keys{{database="{number}"}} 2' in metrics for number in range(1, 8))

        with connect(other, 16) as cache:
            assert cache.pipeline([("RPUSH", "a", 1), ("BRPOP", "a", "b", 1)])[1].code == "CROSSSLOT"
            assert cache.pipeline([("LLEN", "a"), ("BRPOP", "{q}a", "{q}b", 0.01)]) == [1, NullArray]
            assert b"cluster_enabled:0" in cache.call("INFO", "cluster")
        owner.kill()
        assert ask(other, ("BRPOP", "none", "b", 1), number=7) == [[b"b", b"7"]]


def test_tribe_dev_holds_as_much_in_a_durable_database_as_its_memory_allows(start_node):
    node = start_node(memory="256MiB")
    with RESPConnection(node.resp_port, database=1) as redis, Connection(node.port) as http:
        for _ in range(2):
            assert [redis.call("SET", number, "x" * (1 << 20)) for number in range(150)] == [OK] * 150
        assert redis.call("SET", "large", "x" * (30 << 20)).code == "OOM" and redis.call("DBSIZE") == 150
        assert 'tribe_group_loads_total{database="1"} 1\n' in http.request("GET", "/metrics").body.decode()


def test_tribe_dev_refuses_jobs_beyond_64_mib_in_a_partition(start_node):
    job = json.dumps({"type": "t", "payload": "x" * 1_000_000}).encode()
    with Connection(start_node(settings={"TRIBE_JOBPARTITIONS": "1"}).port) as http:
        statuses = [http.request("POST", "/v1/jobs", {"Content-Type": "application/json"}, job).status
                    for _ in range(80)]
    assert 60 < statuses.count(202) < 70 and statuses[-1] == 503


def fill_with_hashes(redis) -> tuple[int, Error]:
    """Returns the bytes that were stored, and the refusal."""
    for count in range(BUDGET // len(VALUE)):
        if isinstance(reply := redis.call("HSET", f"entry:{count}", "html", VALUE), Error):
            return count * len(VALUE), reply
    raise AssertionError("nothing was refused")


def test_a_cache_evicts_structures_without_a_deadline_and_leaves_database_0_its_room():
    with running(1, loops=2) as cluster, connect(node := cluster["n1"], 16) as cache:
        for number in range(3 * BUDGET // len(VALUE)):
            assert cache.pipeline([("HSET", f"entry:{number}", "html", VALUE), ("SADD", "busy", number)]) == [1, 1]
        assert cache.call("SCARD", "busy") == number + 1 and cache.call("DBSIZE") < number / 2
        with connect(node) as redis:
            assert fill_with_hashes(redis)[0] / BUDGET > 0.6
        assert cache.pipeline([("MULTI",), ("HSET", "new", "html", VALUE), ("EXEC",)])[2] == [1]


def test_a_large_database_stops_first_and_is_named():
    large, advice = 3, "If database 3 is a cache, end its URL with /18"
    with running(1, loops=2) as cluster, connect(node := cluster["n1"], large) as first:
        stored, refusal = fill_with_hashes(first)
        assert 0.6 < stored / BUDGET < 2 / 3 and refusal.code == "OOM" and advice in refusal.text.decode()
        wait_until(lambda: advice in status(node), "the status names it", 15, 0.2)

        # The queues of 0 have room up to 70 %, and those of 8 up to 75 %.
        for number, share in ((0, 0.7 - 2 / 3), (8, 0.05)):
            with connect(node, number) as redis:
                stored, refusal = fill_with_hashes(redis)
            assert stored / BUDGET == pytest.approx(share, abs=0.005) and advice in refusal.text.decode()
        assert ask(node, ("SET", "page", VALUE), number=17) == [OK]
