"""Work keeps moving: past jobs that can never start, past a busy customer, and after a crash loop."""
import json
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta
from typing import Any

import pytest
from cluster import Cluster
from expectations import metrics, post_json, total
from http_client import Connection
from job_client import (
    enqueue,
    lease,
    look,
    pause_after_failure,
    settle,
    state,
)
from job_clusters import QUEUES
from job_commands import tribe
from job_fixtures import cluster_client, fresh_queue, three_nodes  # noqa: F401
from job_groups import partition_of
from pushing import configure
from waiting import wait_until

Job = dict[str, Any]

HOURLY = {"kind": "fixed", "base": "1h", "max": "1h", "jitter": 0}


def start(client: Connection, queue: str, **members: object) -> Job:
    enqueue(client, queue, **members)
    return lease(client, queue)[0]


def wait_for_workers(cluster: Cluster, queue: str, count: int) -> None:
    def waiting() -> float:
        with Connection(cluster["n1"].port) as client:
            return total(metrics(client, "/metrics?scope=cluster"), "tribe_jobs_waiting_workers", queue)

    wait_until(lambda: waiting() >= count, f"{count} workers wait", interval=0.05)


@pytest.mark.parametrize("word, members", [
    ("fail", {}), ("fail", {"retryIn": "1h"}), ("fail", {"retryAfter": "2h"}), ("release", {"retryIn": "1h"})], ids=str)
def test_a_job_that_cannot_start_again_in_time_expires_at_once(cluster, client, queue, word, members):
    configure(cluster["n1"], queue, ordered=True)
    job = start(client, queue, expiresIn="10m", backoff=HOURLY, unique={"key": "k"}, onDead={"type": "mourn"})
    assert settle(client, job, word, **members).json()["state"] == "cancelled"
    assert settle(client, job, word, **members).json()["state"] == "cancelled", "a repeat gets the same answer"

    (listed,) = client.request("GET", f"/v1/jobs?queue={queue}").json()["items"]
    for shown in listed, look(client, job["id"]):
        assert shown["expired"] and "replaced" not in shown
    assert start(client, queue, unique={"key": "k"})["id"] != job["id"]


def test_the_command_says_that_a_job_has_expired_and_a_retry_runs_it(cluster, client, queue):
    job = start(client, queue, expiresIn="10m")
    settle(client, job, "fail", retryIn="1h")
    for words in ("show", job["id"]), ("list", "--queue", queue):
        assert "expired" in tribe(cluster["n2"], "jobs", *words).stdout.lower()
    assert tribe(cluster["n2"], "jobs", "retry", job["id"]).returncode == 0
    assert [again["id"] for again in lease(client, queue)] == [job["id"]]
    assert "expired" not in client.request("POST", f"/v1/jobs/{job['id']}/cancel").json()


def test_a_job_with_steps_or_with_time_left_does_not_expire(client, queue):
    in_time, half_done = (start(client, queue, expiresIn="10m") for _ in range(2))
    settle(client, half_done, "step", name="charge")
    assert settle(client, in_time, "fail", retryIn="5m").json()["state"] == "retrying"
    assert settle(client, half_done, "fail", retryIn="1h").json()["state"] == "retrying"


@pytest.mark.parametrize("asked, hours", [("1s", 1), ("2h", 2)])
def test_retry_after_never_shortens_the_backoff(client, queue, asked, hours):
    alone, batched = (start(client, queue, backoff=HOURLY) for _ in range(2))
    settle(client, alone, "fail", retryAfter=asked)
    settlement = {"id": batched["id"], "token": batched["token"], "outcome": "fail", "retryAfter": asked}
    post_json(client, "/v1/jobs/settle", {"settlements": [settlement]})
    assert [pause_after_failure(client, job["id"]) for job in (alone, batched)] == [timedelta(hours=hours)] * 2


@pytest.mark.parametrize("given, change, is_default", [
    ({}, {}, True), ({}, {"timeout": "2m"}, False), ({"timeout": "1m"}, {}, False)])
def test_a_schedule_that_is_sent_back_gains_no_timeout(client, queue, given, change, is_default):
    def store(job: dict) -> dict:
        path = f"/v1/queues/{queue}/schedules/{queue}"
        client.request("PUT", path, body=json.dumps({"cron": "@yearly", "job": job}).encode())
        return client.request("GET", path).json()["job"]

    shown = store(store({"type": "t"} | given) | change)
    assert (shown["timeout"], "defaultTimeout" in shown) == (change.get("timeout", "1m"), is_default)


def test_a_lease_has_the_limit_key_and_the_timeout_that_the_caller_gave(client, queue):
    job = start(client, queue, limit={"key": "shop:7", "concurrency": 1}, timeout="90s")
    assert (job["limitKey"], job["timeout"]) == ("shop:7", "90s")
    assert not start(client, queue).keys() & {"limitKey", "timeout"}


@pytest.mark.parametrize("own, jobs", [("1h", "300ms"), ("300ms", "1h")])
def test_the_worker_command_keeps_to_the_shorter_timeout(cluster, client, queue, own, jobs):
    job = enqueue(client, queue, timeout=jobs)
    tribe(cluster["n2"], "worker", "--queue", queue, "--exec", "exec sleep 60", "--until-empty", "--timeout", own)
    assert "within 300ms" in look(client, job)["attempts"][0]["error"]["message"]


def test_a_lease_names_up_to_a_thousand_types(client, queue):
    jobs = [enqueue(client, queue, kind) for kind in ("t999", "another service", "t0")]
    types = [f"t{number}" for number in range(1_000)]
    assert [job["id"] for job in lease(client, queue, types=types, max=10)] == jobs[::2]


def test_the_room_of_a_queue_goes_to_the_type_whose_key_has_the_turn(cluster, client, queue):
    def wait_for(kind: str) -> list[Job]:
        with Connection(cluster["n1"].port) as own:
            return lease(own, queue, types=[kind], wait="20s")

    configure(cluster["n1"], queue, concurrency=1)
    backlog = {"type": "newsletter", "queue": queue, "limit": {"key": "busy", "concurrency": 2}}
    post_json(client, "/v1/jobs/batch", {"jobs": [backlog] * 20})
    (current,) = lease(client, queue)
    enqueue(client, queue, "receipt", limit={"key": "quiet", "concurrency": 2})

    with ThreadPoolExecutor() as pool:
        workers = {kind: pool.submit(wait_for, kind) for kind in ("newsletter", "receipt")}
        started: list[str] = []
        while "receipt" not in started:
            wait_for_workers(cluster, queue, 2)
            settle(client, current)
            kind = wait_until(lambda: next((kind for kind in workers if workers[kind].done()), None), "a job starts")
            (current,) = workers[kind].result()
            started.append(kind)
            if kind == "newsletter":
                workers[kind] = pool.submit(wait_for, kind)
        settle(client, current)
    assert len(started) <= 5, "two rounds of the two newsletters that are ready"


def test_a_worker_runs_one_suspect_at_a_time_in_all_partitions_and_the_next_one_at_once(cluster, client):
    def ask(worker: str, node: str = "n1", **members: object) -> list[Job]:
        with Connection(cluster[node].port) as own:
            request = {"queues": QUEUES, "max": 100, "worker": worker, **members}
            return post_json(own, "/v1/lease", request).json()["jobs"]

    suspects = {enqueue(client, queue) for queue in QUEUES}
    assert len(set(map(partition_of, suspects))) > 1
    for life in range(2):
        for queue in QUEUES:
            assert lease(client, queue, lease="100ms", worker=f"crashed-{life}")
        # No lease ends in the first ten seconds of a node that leads jobs.
        wait_until(lambda: {state(client, job) for job in suspects} == {"ready"}, "the leases are lost", 30, 0.1)

    (current,) = ask("sound")
    sound = enqueue(client, current["queue"])
    assert [job["id"] for job in ask("sound")] == [sound]
    assert ask("sound", "n2") == [job for queue in QUEUES for job in lease(client, queue, worker="sound")] == []
    assert {state(client, job) for job in suspects - {current["id"]}} == {"ready"}
    (other,) = ask("another")

    with ThreadPoolExecutor() as pool:
        done = {other["id"], current["id"]}
        while done != suspects:
            waiting = pool.submit(ask, "sound", wait="20s")
            settle(client, current)
            (current,) = waiting.result()
            done.add(current["id"])
            assert sum(state(client, job) == "leased" for job in suspects) == 2
