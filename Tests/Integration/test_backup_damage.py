"""Bits that flip in a job file reach neither a good backup nor a new node unnoticed."""
import json
import os
import re

import pytest
from cluster import ClusterMember, tribe
from durable_groups import ask
from job_clusters import data, running, set_roster, status_says
from node_jobs import enqueue, lease
from node_requests import run, succeed

SETTINGS = {"jobPartitions": 1, "loops": 2, "groups": {"durable": True}}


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
    with (data(node) / "jobs-00.sqlite").open("r+b") as file:
        places = [match.start() for match in re.finditer(text, file.read())]
        assert places
        for place in places:
            os.pwrite(file.fileno(), bytes([text[0] ^ 1]), place)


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
    status_says(first, "another node found this copy damaged")
    assert not (data(second) / "jobs-00.sqlite").exists()
