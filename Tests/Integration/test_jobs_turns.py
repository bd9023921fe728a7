"""Conditional retries, late workers, and settings that read back as they were given."""
import json

from expectations import expect_problem, post_json
from job_client import enqueue, lease, look, new_queue, settle, state
from job_fixtures import cluster_client, one_partition  # noqa: F401
from node_requests import run
from waiting import wait_until


def put(client, path, body):
    answer = client.request("PUT", path, body=json.dumps(body).encode())
    assert answer.status == 200, answer
    return answer.json()


def test_a_repeated_retry_does_not_skip_the_next_wait(client):
    queue = new_queue()
    job = enqueue(client, queue, delay="1h")
    path, seen = f"/v1/jobs/{job}/retry?force=true", {"state": "scheduled", "at": look(client, job)["runAt"]}
    assert post_json(client, path, {"if": seen}).status == 200
    assert settle(client, lease(client, queue)[0], "wait", name="week", delay="7d").status == 200
    expect_problem(post_json(client, path, {"if": seen}), 409, "conflict")
    for wrong in {"state": "scheduled"}, seen | {"state": "asleep"}, "scheduled":
        expect_problem(post_json(client, path, {"if": wrong}), 422)
    assert state(client, job) == "scheduled"
    assert client.request("POST", path).json()["state"] == "ready"


def test_a_late_worker_does_not_get_past_the_concurrency(client):
    queue = new_queue()
    put(client, f"/v1/queues/{queue}", {"concurrency": 1})
    for _ in range(2):
        enqueue(client, queue)
    slow = lease(client, queue, lease="100ms")[0]
    other = wait_until(lambda: lease(client, queue, wait="5s"), "the lease expires", 40)[0]
    assert settle(client, slow, "extend").json()["code"] == "lease_lost"
    assert settle(client, other).status == settle(client, slow, "extend").status == 200


def test_retention_follows_a_reload_and_null_copies_it(cluster, client):
    cluster.give_settings(cluster["n1"], jobs={"retention": {"age": "90d"}})
    assert run(cluster["n1"], "reload").returncode == 0
    path = f"/v1/queues/{new_queue()}"
    changes = [{"count": 5}, {"age": "2d"}, None]
    ages = [put(client, path, {"retention": given})["retention"]["age"] for given in changes]
    assert ages == ["90d", "2d", "90d"]


def test_a_schedule_can_be_put_back_as_it_was_shown(client):
    job = {"type": "report", "delay": "5m", "unique": {"key": "k", "until": "window", "window": "2h"},
           "backoff": {"kind": "linear", "base": "3s", "max": "10m", "jitter": 0.25}}
    path = f"/v1/queues/{new_queue()}/schedules/nightly"
    shown = put(client, path, {"cron": "@yearly", "job": job})["job"]
    assert shown | job == shown == put(client, path, {"cron": "@yearly", "job": shown})["job"]


def test_a_list_says_when_its_limit_has_cut_it(cluster, client):
    queue = new_queue()
    for _ in range(3):
        enqueue(client, queue)
    cut, whole = (run(cluster["n1"], "jobs", "list", "--queue", queue, "--limit", limit) for limit in "24")
    assert (cut.returncode, cut.stderr, whole.stderr) == (0, "more may match; raise --limit\n", "")
