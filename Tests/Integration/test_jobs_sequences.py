"""Sequences and a retry from a step, over HTTP and on the command line. SequenceTests has the rules of the tables."""
import json
import os
import random
import threading
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor

import pytest
from expectations import expect_problem, post_json
from http_client import BrokenAnswer, Connection
from job_client import enqueue, lease, look, settle, state
from job_clusters import count, running, wait_until_all_is_well
from job_commands import tribe
from job_fixtures import fresh_queue, single_node  # noqa: F401
from job_groups import groups
from waiting import wait_until

# The default keeps the test short; it is meant to pass with 1,000 too.
KEYS = int(os.environ.get("TRIBE_SEQUENCES", "100"))
FOR_GOOD = {"error": {"class": "Timeout", "message": "no answer"}, "retry": False}


def listed(node, queue, key, limit=100):
    ids, cursor = [], ""
    while cursor is not None:
        page = node.get(f"/v1/jobs?queue={queue}&sequence={key}&limit={limit}" + (cursor and f"&cursor={cursor}"))
        ids += [job["id"] for job in page["items"]]
        cursor = page["next"]
    return ids


def test_an_operator_finds_a_blocked_sequence_and_lets_it_go_on(node, client, queue):
    first = tribe(node, "jobs", "enqueue", "paid", "--queue", queue, "--sequence", "o:1", "--block-sequence", "--json")
    ids = [json.loads(first.stdout)["id"], *(enqueue(client, queue, sequence="o:1") for _ in range(4))]
    settle(client, *lease(client, queue, max=9), "fail", **FOR_GOOD)

    last = look(client, ids[-1])
    assert (last["state"], last["behind"], last["sequence"]) == ("held", ids[0], {"key": "o:1", "onDead": "block"})
    assert listed(node, queue, "o:1", limit=2) == ids
    shown = tribe(node, "jobs", "list", "--queue", queue, "--sequence", "o:1", "--json").stdout
    assert [json.loads(line)["id"] for line in shown.splitlines()] == ids
    assert ids[0] in post_json(client, f"/v1/jobs/{ids[1]}/retry?force=true", {}).json()["detail"]
    overview = node.get(f"/v1/queues/{queue}/sequences")
    (stuck,) = overview["items"]
    assert (overview["waiting"], stuck["key"], stuck["first"]["lastError"]["class"]) == (4, "o:1", "Timeout")
    wait_until(lambda: "sequence-stuck" in tribe(node, "alerts").stdout, "the alert fires", 30, 0.3)
    metrics = client.request("GET", "/metrics").body.decode()
    (age,) = [line for line in metrics.splitlines() if "oldest_sequence_seconds" in line and queue in line]
    assert float(age.split()[-1]) > 0
    assert tribe(node, "worker", "--queue", queue, "--until-empty", "--exec", "true").returncode == 0

    assert tribe(node, "jobs", "retry", ids[0]).returncode == 0
    assert [job["id"] for job in lease(client, queue, max=9)] == ids[:1]


def test_a_dead_job_that_was_overtaken_runs_again_only_by_force(node, client, queue):
    words = ("jobs", "enqueue", "work", "--queue", queue, "--sequence", "k", "--no-block-sequence")
    ids = [tribe(node, *words).stdout.strip() for _ in range(2)]
    settle(client, *lease(client, queue), "fail", **FOR_GOOD)
    plain = enqueue(client, queue, "plain")
    settle(client, *lease(client, queue, types=["plain"]), "fail", **FOR_GOOD)

    expect_problem(post_json(client, f"/v1/jobs/{ids[0]}/retry", {}), 409, "job_spared")
    assert "1 job left dead" in tribe(node, "queues", "redrive", queue, "--dry-run").stdout
    redriven = post_json(client, f"/v1/queues/{queue}/redrive", {}).json()
    assert (redriven["overtaken"], redriven["more"]) == (1, False)
    assert (state(client, ids[0]), state(client, plain)) == ("dead", "ready")
    post_json(client, f"/v1/queues/{queue}/redrive", {"force": True})
    assert listed(node, queue, "k") == ids[::-1]


@pytest.mark.parametrize("members", [
    {"sequence": ""}, {"sequence": "é" * 129}, {"sequence": 7}, {"sequence": {"key": "k", "onDead": "wait"}},
    {"sequence": "k", "replace": "k"}, {"sequence": "k", "debounce": {"key": "k", "for": "1s"}},
    {"onDead": {"type": "t", "sequence": "k"}},
], ids=str)
def test_what_cannot_keep_an_order_is_refused(client, queue, members):
    answer = post_json(client, "/v1/jobs", {"type": "t", "queue": queue, **members})
    assert answer.status == 422 and b"sequence" in answer.body


def test_a_retry_from_a_step_forgets_it_and_the_later_ones(node, client, queue):
    id = enqueue(client, queue)
    (job,) = lease(client, queue)
    for name in ("charge", "label", "ship"):
        assert settle(client, job, "step", name=name, result=1).status == 200
    expect_problem(post_json(client, f"/v1/jobs/{id}/retry", {"from": "label"}), 409, "conflict")
    settle(client, job, "fail", **FOR_GOOD)

    assert post_json(client, f"/v1/jobs/{id}/retry", {"from": "typo"}).status == 422
    assert tribe(node, "jobs", "retry", id, "--from", "label").returncode == 0
    assert [step["name"] for step in node.get(f"/v1/jobs/{id}/steps")["steps"]] == ["charge"]
    assert state(client, id) == "ready"


class Workers:
    """A fifth of their runs fail, and a few are abandoned as in a crash. They note each start."""

    def __init__(self, queue):
        self.queue = queue
        self.starts = defaultdict(list)
        self.is_over = threading.Event()

    def work(self, ports):
        while not self.is_over.is_set():
            try:
                with Connection(random.choice(ports)) as client:
                    self.run_some(client)
            except (OSError, BrokenAnswer):
                self.is_over.wait(0.05)

    def run_some(self, client):
        answer = post_json(client, f"/v1/queues/{self.queue}/lease", {"max": 100, "wait": "200ms", "lease": "2s"})
        for job in answer.json().get("jobs", []):
            key, place = job["payload"]
            self.starts[key].append((int(job["token"], 16), place))
            if random.random() < 0.002:
                continue
            if random.random() < 0.2:
                settle(client, job, "fail", error={"class": "Timeout"}, retryIn="10ms")
            else:
                settle(client, job)

    def run_until(self, cluster, start_count, meanwhile=lambda: None):
        self.is_over.clear()
        with ThreadPoolExecutor() as pool:
            workers = [pool.submit(self.work, [node.port for node in cluster.nodes]) for _ in range(4)]
            try:
                wait_until(lambda: self.count_started() >= start_count // 2, "half have started", 120, 0.05)
                meanwhile()
                wait_until(lambda: self.count_started() >= start_count, "all have started", 120, 0.05)
            finally:
                self.is_over.set()
            for worker in workers:
                worker.result()

    def count_started(self):
        return sum(len({place for _, place in each}) for each in list(self.starts.values()))


@pytest.mark.full
def test_the_order_outlasts_a_killed_leader_and_a_restore(queue, tmp_path):
    keys, places = range(KEYS), range(20)
    workers = Workers(queue)
    with running(jobPartitions=1) as cluster:
        with Connection(cluster["n1"].port) as client:
            for place in places:
                jobs = [{"type": "t", "queue": queue, "payload": [key, place], "sequence": str(key)} for key in keys]
                assert post_json(client, "/v1/jobs/batch", {"jobs": jobs}).status == 202

        def kill_leader():
            leader = cluster[groups(cluster["n1"])[0]["leader"]]
            leader.kill()
            leader.start()

        workers.run_until(cluster, len(keys) * len(places) // 2, kill_leader)
        wait_until_all_is_well(cluster["n1"])
        assert tribe(cluster["n1"], "backup", str(tmp_path / "backup")).returncode == 0

    with running(1, jobPartitions=1) as cluster:
        assert tribe(cluster["n1"], "restore", str(tmp_path / "backup")).returncode == 0
        workers.run_until(cluster, len(keys) * len(places))
        assert count(cluster["n1"], "held") == 0

    # Tokens rise with each lease.
    for starts in workers.starts.values():
        started = [place for _, place in sorted(starts)]
        assert started == sorted(started) and set(started) == set(places)
