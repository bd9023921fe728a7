"""The ways that a backup takes: through pipes, links and load balancers, and into a cluster that waits for it."""
import json
import os
import subprocess
from contextlib import contextmanager

import pytest
from durable_groups import ask, crash_and_restart
from job_clusters import running
from job_groups import wait_until_settled
from node_requests import request, run, succeed
from pushing import enqueue
from receiver import Receiver, Reply, send
from resp_client import OK, RESPConnection
from servers import TRIBE
from waiting import wait_until

JOBS = 10


@pytest.fixture(scope="module")
def origin():
    """Its backup has two pieces."""
    with running(1) as cluster:
        for _ in range(JOBS):
            enqueue(cluster["n1"], "mail", payload=os.urandom(250_000).hex())
        yield cluster["n1"]


def test_a_backup_goes_into_a_pipe_and_fails_with_its_output(origin, tmp_path):
    words = [TRIBE, "backup", "-", "--json", "--url", origin.url]
    piped = subprocess.run(words, capture_output=True, cwd=tmp_path, timeout=60, check=True)
    assert not list(tmp_path.iterdir())
    (tmp_path / "piped").write_bytes(piped.stdout)
    checked = succeed(origin, "backup", "--check", tmp_path / "piped")
    assert checked["verified"] and json.loads(piped.stderr) == checked | {"verified": False}
    with open("/dev/full", "wb") as full:
        failed = subprocess.run(words, stdout=full, stderr=subprocess.PIPE, timeout=60, check=False)
    assert failed.returncode == 1 and b"no whole backup" in failed.stderr


def test_a_backup_reaches_the_end_of_symbolic_links(origin, tmp_path):
    for name, target in [("first", tmp_path / "second"), ("second", "file"), ("loop", "loop")]:
        (tmp_path / name).symlink_to(target)
    for _ in ("new", "replaced"):
        assert succeed(origin, "backup", tmp_path / "first") == succeed(origin, "backup", "--check", tmp_path / "file")
    assert "too many" in run(origin, "backup", tmp_path / "loop").stderr


@pytest.fixture(scope="module")
def backup(origin, tmp_path_factory):
    file = tmp_path_factory.mktemp("backups") / "backup"
    succeed(origin, "backup", file)
    return file


@contextmanager
def balancer(*turns):
    """Gives each piece to the next of `turns`: a node, or a status to answer with."""
    rest = list(turns)

    def answer(call) -> Reply:
        if isinstance(turn := rest.pop(0), int):
            return Reply(turn)
        passed = request(turn, call.method, call.target, call.body, **{"Content-Type": call.headers["content-type"]})
        return Reply(passed.status, passed.body)

    with Receiver(answer) as proxy:
        yield proxy
    assert not rest


def test_a_restore_through_a_balancer_asks_for_one_node_and_starts_over_after_a_503(backup):
    with running(3) as cluster:
        first, second, _ = cluster.nodes
        for turns, words in [((first, second), "name one node"), ((413,), "name one node"), ((503,) * 4, "503")]:
            with balancer(*turns) as proxy:
                refused = run(proxy, "restore", backup)
            assert refused.returncode == 1 and words in refused.stderr
        with balancer(first, 503, first, first) as proxy:
            assert succeed(proxy, "restore", backup)["jobs"] == JOBS


def enqueue_status(node) -> int:
    return send(node, "POST", "/v1/jobs", {"type": "t"}).status


def test_a_cluster_that_awaits_its_restore_takes_data_only_afterwards(origin, tmp_path):
    assert ask(origin, ("SET", "old", 1)) == [OK]
    succeed(origin, "backup", tmp_path / "first", "--cache")
    with running(3, jobs={"awaitRestore": True}) as cluster:
        node = cluster["n1"]
        status = run(node, "status", "--wait", "all")
        assert status.returncode == 0 and "jobs.awaitRestore" in status.stdout and "all is well" not in status.stdout
        assert [enqueue_status(each) for each in cluster.nodes] == [503] * 3
        with RESPConnection(node.resp_port, timeout=30) as early:
            replies = early.pipeline([("SELECT", 8), ("SET", "early", 1), ("GET", "old")])
        assert [reply.code for reply in replies[1:]] == ["LOADING"] * 2
        status = run(node, "status")
        assert status.returncode == 0 and "cannot serve" not in status.stdout
        assert succeed(node, "restore", tmp_path / "first")["jobs"] == JOBS
        assert ask(node, ("SET", "late", 1), ("GET", "old")) == [OK, b"1"]
        wait_until_settled(cluster.nodes)
        assert succeed(node, "backup", tmp_path / "second")["settings"] == 0
        crash_and_restart(cluster)
        wait_until(lambda: enqueue_status(node) == 202, "the hold does not come back", 30)
        assert "awaitRestore" not in run(node, "status").stdout


def test_a_reload_ends_the_wait_for_a_restore():
    with running(1, jobs={"awaitRestore": True}) as cluster:
        (node,) = cluster.nodes
        assert enqueue_status(node) == 503
        cluster.give_settings(node, generation=2, jobs={"awaitRestore": False})
        assert run(node, "reload").returncode == 0 and enqueue_status(node) == 202
