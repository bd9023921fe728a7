"""Bits that flip in a job file reach neither a good backup nor a new node unnoticed."""
import fcntl
import http.client
import json
import os
import re
import socket

import pytest
from cluster import ClusterMember, tribe
from durable_groups import ask
from job_clusters import data, running, set_roster, status_says
from node_jobs import enqueue, lease
from node_requests import run, succeed

SETTINGS = {"jobPartitions": 1, "loops": 2}
PAGE_BYTES = 4_096


@pytest.fixture
def origin(tmp_path):
    """A cluster of one, whose first backup has moved all data into the database file."""
    with running(1, **SETTINGS) as cluster:
        (node,) = cluster.nodes
        ask(node, ("SET", "name", "frail value"))
        ask(node, ("SET", "name", "sound value"), number=9)
        cluster.jobs = [enqueue(node, "mail", payload) for payload in ("frail payload", "sound payload")]
        assert succeed(node, "backup", tmp_path / "backup")["verified"]
        yield cluster


def flip(node, text: bytes):
    """Also takes the pages' checksums away, as in a large old file, or the node itself would find the damage."""
    with (data(node) / "jobs-00.sqlite").open("r+b") as file:
        places = [match.start() for match in re.finditer(text, file.read())]
        assert places
        for place in places:
            os.pwrite(file.fileno(), bytes([text[0] ^ 1]), place)
            os.pwrite(file.fileno(), bytes(8), place - place % PAGE_BYTES + PAGE_BYTES - 8)


def test_a_damaged_backup_replaces_nothing_and_a_restore_keeps_the_rest(origin, tmp_path):
    good, damaged = tmp_path / "backup", tmp_path / "backup.damaged"
    before = good.read_bytes()
    flip(origin["n1"], b"frail")
    with running(1, **SETTINGS) as target:
        (node,) = target.nodes
        saved = run(origin["n1"], "backup", good)
        checked = tribe("backup", "--check", str(damaged))
        restored = run(node, "restore", damaged, "--json")
        for done in (saved, checked, restored):
            assert done.returncode == 1 and f"database 8, the payload of job {origin.jobs[0]}" in done.stderr, done
        assert good.read_bytes() == before and str(damaged) in saved.stderr
        assert json.loads(restored.stdout)["losses"]["databases"] == [8]

        assert ask(node, ("DBSIZE",)) == [0] and ask(node, ("GET", "name"), number=9) == [b"sound value"]
        assert succeed(node, "backup", good)["verified"], "a known loss is no new damage"
        assert [job["payload"] for job in lease(node, "mail")] == ["sound payload"]


def test_without_room_to_verify_both_checks_say_so_and_pass(origin, tmp_path):
    for words in (["--url", origin["n1"].url], ["--check"]):
        done = tribe("backup", str(tmp_path / "other"), "--json", *words, TMPDIR=str(tmp_path / "missing"))
        assert done.returncode == 0 and "could not verify" in done.stderr
        assert json.loads(done.stdout)["verified"] is False


def test_a_new_node_refuses_a_copy_with_a_damaged_database(origin):
    first, second = origin["n1"], ClusterMember("n2")
    flip(first, b"frail value")
    set_roster(origin, [first, second])
    second.start()
    status_says(first, "another node found this replica damaged")
    assert not (data(second) / "jobs-00.sqlite").exists()


def test_a_damaged_finished_job_only_warns_and_is_restored_as_lost(origin, tmp_path):
    succeed(origin["n1"], "jobs", "cancel", origin.jobs[0])
    flip(origin["n1"], b"frail payload")
    with running(1, **SETTINGS, jobs={"awaitRestore": True}) as target:
        (node,) = target.nodes
        saved = run(origin["n1"], "backup", tmp_path / "backup")
        early = run(node, "backup", tmp_path / "backup")
        assert early.returncode == 1 and "awaitRestore" in early.stderr
        for done in (saved, run(node, "restore", tmp_path / "backup")):
            assert done.returncode == 0 and f"finished job {origin.jobs[0]}" in done.stderr, done
        assert [job["payload"] for job in lease(node, "mail")] == ["sound payload"]
        assert run(node, "backup", tmp_path / "backup").stderr == ""


def test_a_backup_with_a_broken_definition_is_rebuilt(origin, tmp_path):
    flip(origin["n1"], b"ever_enqueued")
    saved = run(origin["n1"], "backup", tmp_path / "backup")
    assert saved.returncode == 1 and "backup.damaged" in saved.stderr, saved
    with running(1, **SETTINGS) as target:
        (node,) = target.nodes
        restored = run(node, "restore", tmp_path / "backup.damaged")
        assert restored.returncode == 0 and "has been rebuilt" in restored.stderr, restored
        assert len(lease(node, "mail")) == 2 and ask(node, ("GET", "name")) == [b"frail value"]


def test_two_backups_share_no_draft_and_an_empty_one_says_so_at_its_restore(tmp_path):
    with running(1, **SETTINGS) as cluster:
        (node,) = cluster.nodes
        with (tmp_path / "backup.new").open("w") as draft:
            fcntl.flock(draft, fcntl.LOCK_EX)
            assert "another process" in run(node, "backup", tmp_path / "backup").stderr
        succeed(node, "backup", tmp_path / "backup")
        assert "no jobs and no durable keys" in run(node, "restore", tmp_path / "backup").stderr


@pytest.mark.heavy
def test_a_long_list_is_read_again_after_a_failover_and_restored_once(tmp_path):
    settings = {"jobPartitions": 1, "cache": {"memory": "256MiB"}}
    with running(3, **settings, replicas=3) as cluster:
        victim = cluster["n3"]
        feed = victim.own_keys("feed", 100)[0]
        ask(cluster["n1"], *[("RPUSH", feed, *["x" * 10_000] * 50)] * 40, number=16)
        cluster.wait_until_copied(copies=3)
        connection = http.client.HTTPConnection("127.0.0.1", cluster.others(victim)[0].port, timeout=60)
        connection.connect()
        connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 17)
        connection.request("GET", "/v1/backup?cache=true")
        with connection.getresponse() as answer:
            start = answer.read(2 << 20)
            victim.kill()
            assert (tmp_path / "backup").write_bytes(start + answer.read()) > 21_000_000
    with running(1, **settings) as target:
        restored = succeed(target["n1"], "restore", tmp_path / "backup")
        assert (restored["cacheEntries"], restored["cacheEntriesSkipped"]) == (1, 0)
        assert ask(target["n1"], ("LLEN", feed), number=16) == [2_000]
