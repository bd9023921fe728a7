"""tribe backup and tribe restore, and the procedure of docs/backup.md as it is written."""
import json
import os
import re
import subprocess
from pathlib import Path

import pytest
import tokens
from cluster import tribe
from durable_groups import ask
from expectations import expect_problem, put
from http_client import Connection
from job_clusters import (
    QUEUES,
    all_jobs,
    count,
    data,
    fill,
    planned,
    running,
    try_to_fill,
    wait_until_all_is_well,
)
from job_groups import groups, wait_until_settled
from node_jobs import complete, lease, post
from node_requests import request, run, succeed
from receiver import Receiver, Reply
from resp_client import RESPConnection
from servers import TRIBE, Tribe
from waiting import wait_until

ROOT = Path(__file__).parents[2]
MIB = 1 << 20


class Origin:
    """Three nodes with jobs in all states, settings and cache entries, and their backup."""

    def __init__(self, cluster, file: Path):
        self.cluster, self.node, self.file = cluster, cluster["n1"], file
        fill(self.node, each=20, payload="x" * 10_000)
        fill(self.node, delay="1h")
        done, dead, retrying, self.leased = lease(self.node, "q0", count=4)
        assert complete(self.node, done) == 200
        for job, members in ((dead, {"retry": False}), (retrying, {"retryIn": "1h"})):
            failure = {"token": job["token"], "error": {"message": "no"}, **members}
            assert post(self.node, f"/v1/jobs/{job['id']}/fail", failure).status == 200
        self.unique = self.enqueue_unique(self.node).json()["id"]
        assert request(self.node, "PUT", "/v1/breakers/payments", b'{"minimumCalls": 77}').status == 200
        with Connection(self.node.port) as client:
            for number in range(200):
                put(client, f"/v1/cache/key-{number}?ttl=1h", b"%d" % number)
            put(client, "/v1/cache/tagged?tags=rooms", bytes(600_000))
        with RESPConnection(self.node.resp_port) as redis:
            redis.pipeline([("SELECT", "18"), ("SET", "other", "database")])
        self.jobs = all_jobs(self.node)
        self.summary = succeed(self.node, "backup", file, "--cache")
        (self.later,) = lease(self.node, "q0", count=1)

    @staticmethod
    def enqueue_unique(node):
        return post(node, "/v1/jobs", {"type": "t", "queue": "q1", "unique": {"key": "once"}})


@pytest.fixture(scope="module")
def origin(tmp_path_factory):
    with running() as cluster:
        yield Origin(cluster, tmp_path_factory.mktemp("backup") / "shop.backup")


def test_a_backup_is_private_and_lists_its_contents(origin):
    assert origin.file.stat().st_mode & 0o777 == 0o600 and list(origin.file.parent.iterdir()) == [origin.file]
    summary = json.loads(tribe("backup", "--check", str(origin.file), "--json").stdout)
    assert summary == origin.summary and summary["bytes"] == origin.file.stat().st_size
    assert (summary["jobs"], summary["queues"]) == (len(origin.jobs), len(QUEUES))
    assert (summary["settings"], summary["cacheEntries"]) == (1, 202)
    assert "1 dead, 1 leased" in tribe("backup", "--check", str(origin.file)).stdout


@pytest.mark.parametrize("nodes, name", [(1, "test"), (4, "other")])
def test_a_cluster_of_any_size_and_name_gets_everything(origin, nodes, name):
    with running(nodes, cluster=name) as cluster:
        node = cluster.nodes[-1]
        answer = succeed(node, "restore", origin.file)
        assert (answer["jobs"], answer["cacheEntriesSkipped"]) == (len(origin.jobs), 0 if name == "test" else 1)
        assert all_jobs(cluster["n1"]) == origin.jobs
        wait_until_all_is_well(node)
        assert {len(group["copies"]) for group in groups(node)} == {min(nodes, 3)}
        assert node.get("/v1/breakers/payments")["settings"]["minimumCalls"] == 77
        cached = request(node, "GET", "/v1/cache/key-7")
        assert cached.body == b"7" and 3_000 < int(cached["cache-status"].partition("ttl=")[2]) <= 3_600
        assert request(node, "GET", "/v1/cache/tagged").status == (200 if name == "test" else 404)
        with RESPConnection(node.resp_port) as redis:
            assert redis.pipeline([("SELECT", "18"), ("GET", "other")])[1] == b"database"
        node.kill()
        if nodes == 1:
            node.start()
        node = cluster["n1"]
        assert Origin.enqueue_unique(node).json()["id"] == origin.unique
        assert complete(node, origin.leased) == 200
        (job,) = lease(node, "q0", count=1)
        assert job["id"] == origin.later["id"] and int(origin.later["token"], 16) < int(job["token"], 16)


def test_a_backup_of_the_cache_has_its_stale_values(tmp_path):
    file = tmp_path / "backup"
    with running(1) as old, running(1) as new:
        request(old["n1"], "PUT", "/v1/cache/price?ttl=50ms&stale=1h", b"12")
        wait_until(lambda: request(old["n1"], "GET", "/v1/cache/price").status == 404, "it is stale")
        assert succeed(old["n1"], "backup", file, "--cache")["cacheEntries"] == 1
        succeed(new["n1"], "restore", file)
        assert request(new["n1"], "GET", "/v1/cache/price").status == 404
        assert request(new["n1"], "GET", "/v1/cache/price?refresh=5s").body == b"12"


@pytest.mark.parametrize("words", [["restore"], ["backup", "--check"]])
def test_input_that_is_no_backup_is_refused_before_it_ends(words, tmp_path):
    with subprocess.Popen([TRIBE, *words, "-"], stdin=subprocess.PIPE, stderr=subprocess.PIPE,
                          env=os.environ | {"TMPDIR": str(tmp_path)}) as command:
        command.stdin.write(b"-- PostgreSQL database dump\n")
        command.stdin.flush()
        assert command.wait(60) == 1 and b"standard input cannot be used: it is not a" in command.stderr.read()
    assert not list(tmp_path.iterdir())


def test_a_backup_may_come_from_a_pipe(origin, tmp_path):
    def piped(contents: bytes, *words: str) -> subprocess.CompletedProcess:
        return subprocess.run([TRIBE, *words, "-", "--json"], input=contents, capture_output=True, check=False,
                              env=os.environ | {"TMPDIR": str(tmp_path)}, timeout=120)

    whole = origin.file.read_bytes()
    assert json.loads(piped(whole, "backup", "--check").stdout) == origin.summary
    with running(1) as cluster:
        assert b"incomplete" in piped(whole[:-1], "restore", "--url", cluster["n1"].url).stderr
        assert piped(whole, "restore", "--url", cluster["n1"].url).returncode == 0
        assert all_jobs(cluster["n1"]) == origin.jobs and not list(tmp_path.iterdir())


@pytest.mark.parametrize("code, tries", [("storage_full", 1), ("storage_failed", 1), ("no_quorum", 4)])
def test_a_restore_starts_over_only_after_a_503_that_may_pass(origin, code, tries):
    calls = []

    def refuse(call) -> Reply:
        calls.append(call)
        return Reply(503, body=json.dumps({"code": code, "detail": "no"}).encode())

    with Receiver(refuse) as node:
        refused = tribe("restore", str(origin.file), "--url", node.url)
    assert refused.returncode == 1 and code in refused.stderr and len(calls) == tries


def test_a_cluster_with_jobs_or_other_partitions_refuses_and_stays_as_it_is(origin):
    with running(1) as used, running(1, jobPartitions=2) as other:
        ids = fill(used["n1"])
        for node, words in ((used["n1"], "holds 16 jobs"), (other["n1"], "Set jobPartitions to 4")):
            refused = run(node, "restore", origin.file)
            assert refused.returncode == 1 and words in refused.stderr
            assert request(node, "GET", "/v1/cache/key-7").status == 404 and not list(data(node).glob("*.restored*"))
        assert set(all_jobs(used["n1"])) == ids
        fill(used["n1"])


def test_a_damaged_or_truncated_file_is_refused_before_anything_changes(origin, tmp_path):
    whole, file = origin.file.read_bytes(), tmp_path / "bad"
    place = len(whole) - 1_000
    cases = {"is damaged": whole[:place] + bytes([whole[place] ^ 1]) + whole[place + 1:], "incomplete": whole[:-1],
             "not a backup": b"", "damaged in": whole + b"\n", "later release": whole[:8] + b"\4" + whole[9:]}
    with running(1) as cluster:
        (node,) = cluster.nodes
        for words, contents in cases.items():
            file.write_bytes(contents)
            for refused in (tribe("backup", "--check", str(file)), run(node, "restore", file)):
                assert refused.returncode == 1 and words in refused.stderr
        assert request(node, "GET", "/v1/cache/key-7").status == 404
        expect_problem(request(node, "POST", "/v1/restore", cases["is damaged"]), 400, "malformed_body")
        assert all_jobs(node) == {}
        fill(node)


@pytest.mark.parametrize("kills", [False, True], ids=["client", "node"])
def test_an_interrupted_restore_changes_no_job_and_can_be_run_again(origin, kills):
    with running() as cluster:
        node, other, _ = cluster.nodes
        part = origin.file.read_bytes()[:3 * MIB]
        assert request(node, "POST", "/v1/restore", part).json()["done"] is False
        expect_problem(request(node, "POST", "/v1/restore?offset=5", part), 409, "conflict")
        assert "being restored" in try_to_fill(other)[0]["detail"] and all_jobs(other) == {}
        if kills:
            node.kill()
            node.start()
            wait_until_settled(cluster.nodes)
        succeed(node, "restore", origin.file)
        assert all_jobs(other) == origin.jobs
        wait_until_all_is_well(other)
        assert not [file for member in cluster.nodes for file in data(member).glob("*.restored*")]


def test_a_backup_survives_the_death_of_a_leader_and_a_failed_one_leaves_the_old_file(tmp_path):
    file = tmp_path / "shop.backup"
    with running(jobPartitions=1) as cluster, running(1, jobPartitions=1) as target:
        leader = cluster[groups(cluster["n1"])[0]["leader"]]
        node, other = cluster.others(leader)
        ids = {job_id for _ in range(12) for job_id in fill(node, payload="x" * 200_000)}
        # The node reads the partition no faster than its client reads the answer.
        with subprocess.Popen(["curl", "-sf", f"{node.url}/v1/backup"], stdout=subprocess.PIPE) as curl:
            start = curl.stdout.read(MIB)
            leader.kill()
            fill(node)
            file.write_bytes(start + curl.stdout.read())
        succeed(target["n1"], "restore", file)
        assert ids < set(all_jobs(target["n1"])), "the partition was read again, from its new leader"
        before = file.read_bytes()
        other.kill()
        failed = run(node, "backup", file)
        assert failed.returncode == 1 and "no backup was written" in failed.stderr
        assert "cannot be reached" in failed.stderr
        assert file.read_bytes() == before and list(tmp_path.iterdir()) == [file]


def test_only_an_unbound_admin_may_and_only_where_there_is_a_disk(tmp_path):
    entries = [tokens.entry("admin", ["admin"]), tokens.entry("app", ["read", "write"]),
               tokens.entry("bound", ["admin"], queues=["mail"])]
    with Tribe(tokens=tokens.write(tmp_path / "tokens.json", entries)) as node:
        for method, path in (("GET", "/v1/backup"), ("POST", "/v1/restore")):
            for name in ("app", "bound"):
                expect_problem(request(node, method, path, **tokens.bearer(name)), 403, "forbidden")
            assert "in memory" in expect_problem(request(node, method, path, **tokens.bearer("admin")), 409)["detail"]


def test_the_procedure_of_the_manual(tmp_path):
    folder = re.search(r"install -d -m 700 (\S+)", (ROOT / "scripts/deploy/backup").read_text())[1]
    # test_production_page.py follows the sections before these.
    page = (ROOT / "docs/backup.md").read_text().partition("\n## Every night\n")[2]
    page += (ROOT / "docs/restore.md").read_text().partition("\n## A drill\n")[2]
    blocks = re.findall(r"```\w+\n(.*?)```", page, re.DOTALL)
    assert [folder in block for block in blocks] == [True, False, True, True]
    nightly, settings, drill, real = (block.replace(folder, "backups") for block in blocks)
    (tmp_path / "drill.json").write_text(settings)
    assert tribe("config", "check", str(tmp_path / "drill.json"), "--node", "n1").returncode == 0
    drill_url = "http://{host}:{http}".format(**json.loads(settings)["nodes"][0])
    assert drill_url in drill

    def follow(steps: str, node):
        environment = os.environ | {"PATH": f"{TRIBE.parent}:{os.environ['PATH']}", "TRIBE_URL": node.url}
        done = subprocess.run(["sh", "-ec", steps], cwd=tmp_path, env=environment, capture_output=True, text=True,
                              timeout=100, check=False)
        assert done.returncode == 0, done.stdout + done.stderr

    with running() as cluster:
        ready = len(fill(cluster["n1"]))
        ask(cluster["n1"], ("SET", "session", "ada"), number=0)
        follow(nightly, cluster["n1"])
    with planned(1, cluster="drill") as cluster:
        node = cluster["n1"].start()
        follow(drill.replace(drill_url, node.url), node)
        assert count(cluster["n1"], "ready") == ready and lease(cluster["n1"], *QUEUES) == []
        assert ask(cluster["n1"], ("GET", "session"), number=0) == [b"ada"]
    with planned(jobs={"awaitRestore": True}) as cluster:
        follow(real, cluster.start()["n2"])
        assert ask(cluster["n3"], ("GET", "session"), number=0) == [b"ada"]
        assert wait_until(lambda: lease(cluster["n1"], "q5"), "workers get jobs")
