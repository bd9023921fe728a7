"""Status, health and the operator's commands tell the truth about durable databases."""
import ctypes
import json
import sqlite3
import threading
from contextlib import closing

import pytest
from cluster import tribe
from data_folders import small_disk
from durable_groups import ask, durable, group
from job_clusters import (
    data,
    planned,
    remove_page_checksums,
    running,
    status_says,
    wait_until_all_is_well,
)
from node_requests import request, run, succeed
from placement import xxh3
from resp_client import OK, Error
from waiting import wait_until

FILL = "for i = ARGV[1], ARGV[1] + 999 do redis.call('SET', 'session:' .. i, string.rep('x', ARGV[2])) end"
UNKNOWN_RECORD = bytes([1, 0, 0, 0, 9])


def fill(node, keys: int, size: int):
    ask(node, *[("EVAL", FILL, 0, first, size) for first in range(0, keys, 1_000)])


def served_keys(node) -> int:
    lines = request(node, "GET", "/metrics").body.decode().splitlines()
    return sum(int(line.split()[-1]) for line in lines if line.startswith("tribe_group_keys{"))


@pytest.mark.heavy
def test_the_wait_for_all_ends_only_once_a_database_is_loaded():
    with running(1, **durable(cache={"memory": "128MiB"})) as cluster:
        (node,) = cluster.nodes
        fill(node, 200_000, 10)
        node.kill()
        wait_until_all_is_well(node.start())
        assert served_keys(node) == 200_000


def test_a_database_that_cannot_be_loaded_fails_status_and_health_and_is_logged_once():
    with running(1, **durable(jobPartitions=1)) as cluster:
        (node,) = cluster.nodes
        ask(node, ("SET", "session", "ada"))
        assert node.stop() == 0
        remove_page_checksums(data(node) / "jobs-00.sqlite")
        with closing(sqlite3.connect(data(node) / "jobs-00.sqlite")) as file, file:
            number, epoch = file.execute("SELECT id, epoch FROM chunks ORDER BY id DESC").fetchone()
            checksum = ctypes.c_int64(xxh3(UNKNOWN_RECORD, number ^ epoch)).value
            file.execute("UPDATE chunks SET bytes = ?, checksum = ? WHERE id = ?", (UNKNOWN_RECORD, checksum, number))
        status_says(node.start(), "n1 cannot load database 8, whose log has a record that this release cannot read")
        # Every node that starts says `filling` for a moment, and may have reported the database by then.
        wait_until(node.takes_traffic, "it is ready")
        wait_until(lambda: request(node, "GET", "/api/health").status == 503, "health fails")
        assert node.takes_traffic()
        assert ask(node, ("SET", "a", 1), number=9) == [OK]
        assert sum("cannot load database 8" in line["message"] for line in node.log()) == 1


def test_a_queue_that_has_filled_the_disk_can_be_emptied():
    settings = durable(jobPartitions=1, jobs={"diskReserve": "8MiB"}, cache={"memory": "256MiB"})
    with planned(1, **settings) as cluster, small_disk(cluster["n1"], "40m"):
        (node,) = cluster.start().nodes
        ask(node)
        with group(node) as redis:
            while not isinstance(reply := redis.call("RPUSH", "queue", *["x" * 2_000] * 50), Error):
                length = reply
        assert reply.code == "OOM" and length > 1_000
        assert sum(map(len, ask(node, *[("LPOP", "queue", 50)] * (length // 50)))) == length


def test_reads_go_on_when_the_cluster_shrinks_to_one_node():
    with running(**durable()) as cluster:
        node, end = cluster["n1"], threading.Event()
        ask(node, ("SET", "key", "value"))

        def keep_reading():
            with group(node) as redis:
                while not end.is_set():
                    redis.call("GET", "key")

        reader = threading.Thread(target=keep_reading, daemon=True)
        reader.start()
        cluster.give_settings(node, generation=2, nodes=[node.entry])
        assert tribe("reload", "--url", node.url).returncode == 0
        wait_until(lambda: "generation 2" in run(node, "status").stdout, "the roster has changed", 30, 0.2)
        wait_until_all_is_well(node)
        end.set()
        reader.join()
        assert ask(node, ("GET", "key")) == [b"value"] and run(node, "queues").returncode == 0


def test_a_recovery_names_the_databases_that_lose_writes():
    with running(**durable()) as cluster:
        node = cluster["n1"]
        assert ask(node, ("SET", "session", "ada")) == [OK]
        for other in cluster.others(node):
            other.kill()
        assert "writes to durable databases" in run(node, "jobs", "recover", "n2", "n3").stderr
        status_says(node, "2 job partitions have lost their majority")
        answer = wait_until(lambda: run(node, "jobs", "recover", "n2", "n3", "--accept-loss").stdout, "recovery", 30, 1)
        assert answer.splitlines()[1:] == [
            f"database {number} may lack its latest writes" for number in range(16)]


def test_the_check_of_a_backup_counts_the_keys_of_each_database(tmp_path):
    file, scratch = str(tmp_path / "backup"), tmp_path / "scratch"
    with running(1, **durable()) as cluster:
        (node,) = cluster.nodes
        fill(node, 2_000, 1_000)
        ask(node, ("MSET", "a", 1, "b", 2), number=9)
        succeed(node, "backup", file)
    unfinished = tribe("backup", "--check", file, TMPDIR=str(scratch))
    assert unfinished.returncode == 0 and f"not counted: {scratch}" in unfinished.stdout
    scratch.mkdir()
    text = tribe("backup", "--check", file, TMPDIR=str(scratch)).stdout
    assert "2000 keys in database 8, 2 keys in database 9" in text and not list(scratch.iterdir())
    assert json.loads(tribe("backup", "--check", file, "--json").stdout)["databaseKeys"] == {"8": 2_000, "9": 2}
