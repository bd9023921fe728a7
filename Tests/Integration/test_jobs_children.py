"""Children, debounce and deleting a queue, over HTTP and with the `tribe` commands."""
import json
from datetime import datetime, timedelta

import pytest
from expectations import expect_problem, post_json
from http_client import Connection
from job_client import enqueue, lease, look, settle, state
from job_clusters import running
from job_commands import tribe
from job_fixtures import fresh_queue  # noqa: F401
from job_groups import groups, partition_of
from node_requests import succeed
from waiting import wait_until

pytestmark = pytest.mark.clustered

CHILD = {"type": "child"}
DEBOUNCE = {"key": "tour:7", "for": "1h"}


def start_parent(client, queue: str) -> dict:
    enqueue(client, queue, "parent")
    return lease(client, queue)[0]


def spawn(client, parent: dict, *jobs: dict):
    return settle(client, parent, "children", name="pay", jobs=jobs)


def join(client, parent: dict, **members):
    return settle(client, parent, "wait", name="paid", children=True, delay="1h", **members)


def waiting_parent(client, queue: str, children: int) -> str:
    parent = start_parent(client, queue)
    assert spawn(client, parent, *[CHILD] * children).status == 200
    assert join(client, parent).json()["state"] == "waiting"
    return parent["id"]


def counts_at_waking(client, queue: str) -> dict:
    (parent,) = lease(client, queue, types=["parent"], wait="5s")
    step = join(client, parent).json()
    assert (step["state"], step["children"]) == ("notified", True)
    return step["result"]


def put_json(client, path: str, body: dict) -> None:
    assert client.request("PUT", path, {}, json.dumps(body).encode()).status in (200, 201)


def test_a_repeated_spawn_adds_nothing(client, queue):
    parent = start_parent(client, queue)
    step = spawn(client, parent, CHILD | {"queue": queue}, CHILD | {"tags": list("123456789")}).json()
    assert (step["name"], step["state"], step["result"]) == ("pay", "done", {"count": 2})
    assert spawn(client, parent, CHILD).json() == step
    assert len(client.request("GET", f"/v1/jobs?tag=parent:{parent['id']}").json()["items"]) == 2


def test_a_parent_shows_its_counts_and_wakes_after_its_last_child(node, client, queue):
    parent = waiting_parent(client, queue, 3)
    first, second, last = lease(client, queue, max=3)
    settle(client, first)
    settle(client, second, "fail", error={"message": "no"}, retry=False)
    expect_problem(post_json(client, f"/v1/jobs/{parent}/notify", {"name": "paid"}), 409, "conflict")
    assert state(client, parent) == "scheduled"
    assert look(client, parent)["children"] == {"unfinished": 1, "completed": 1, "dead": 1, "cancelled": 0}
    assert "1 unfinished" in tribe(node, "jobs", "show", parent).stdout
    post_json(client, f"/v1/jobs/{last['id']}/cancel", {})
    assert counts_at_waking(client, queue) == {"completed": 1, "dead": 1, "cancelled": 1}


def test_purged_children_count_as_cancelled(client, queue):
    waiting_parent(client, queue, 2)
    assert post_json(client, f"/v1/queues/{queue}/purge", {"states": ["ready"]}).status == 200
    assert counts_at_waking(client, queue) == {"completed": 0, "dead": 0, "cancelled": 2}


def test_refused_requests_leave_the_parent_as_it_was(client, queue):
    parent = start_parent(client, queue)
    for name, value in [("unique", {"key": "a"}), ("debounce", DEBOUNCE), ("tags", list("0123456789"))]:
        problem = expect_problem(spawn(client, parent, CHILD, CHILD | {name: value}), 422)
        assert [fault["pointer"] for fault in problem["errors"]] == [f"/jobs/1/{name}"]
    expect_problem(spawn(client, parent, *[CHILD] * 1001), 422)
    expect_problem(spawn(client, parent, CHILD, CHILD | {"queue": "default"}), 409, "conflict")
    expect_problem(spawn(client, parent | {"token": "7" * 16}, CHILD), 409, "lease_lost")
    expect_problem(join(client, parent, on=["a"]), 422)
    assert lease(client, queue) == []
    assert settle(client, parent).status == 200


def test_an_ordered_queue_has_no_children(client, queue):
    put_json(client, f"/v1/queues/{queue}", {"ordered": True})
    parent = start_parent(client, queue)
    for answer in (spawn(client, parent, CHILD), join(client, parent)):
        assert "ordered" in expect_problem(answer, 409, "conflict")["detail"]


def test_a_waiting_parent_and_a_debounce_key_survive_a_backup(queue, tmp_path):
    with running(1) as old, Connection(old["n1"].port) as client:
        waiting_parent(client, queue, 2)
        settle(client, lease(client, queue)[0])
        debounced = enqueue(client, queue, debounce=DEBOUNCE)
        succeed(old["n1"], "backup", tmp_path / "backup")
        assert tribe(old["n1"], "backup", "--check", tmp_path / "backup").returncode == 0
    with running(1) as new, Connection(new["n1"].port) as client:
        succeed(new["n1"], "restore", tmp_path / "backup")
        (child,) = lease(client, queue, max=10)
        settle(client, child)
        assert counts_at_waking(client, queue) == {"completed": 2, "dead": 0, "cancelled": 0}
        again = post_json(client, "/v1/jobs", {"type": "work", "queue": queue, "debounce": DEBOUNCE})
        assert again.json()["id"] == debounced


def test_a_new_leader_adds_no_child_again_and_keeps_counts_and_debounce_keys(queue):
    with running() as cluster:
        with Connection(cluster["n1"].port) as client:
            parent = start_parent(client, queue)
            step = spawn(client, parent, *[CHILD] * 20).json()
            settle(client, lease(client, queue)[0])
            debounced = enqueue(client, queue, payload=1, debounce=DEBOUNCE)
        cluster[groups(cluster["n1"])[partition_of(debounced)]["leader"]].kill()

        with Connection(cluster.running()[0].port) as client:
            edit = {"type": "work", "queue": queue, "payload": 2, "debounce": DEBOUNCE}
            wait_until(lambda: post_json(client, "/v1/jobs", edit).status == 200, "a new leader takes the edit", 30)
            assert look(client, debounced)["payload"] == 2
            assert spawn(client, parent, *[CHILD] * 20).json() == step
            assert join(client, parent).json()["state"] == "waiting"
            for child in lease(client, queue, max=100):
                settle(client, child)
            assert counts_at_waking(client, queue) == {"completed": 20, "dead": 0, "cancelled": 0}


def test_the_last_payload_of_a_batch_stands_against_a_repeated_request(client, queue):
    jobs = [{"type": "a", "queue": queue, "payload": "x" * size, "debounce": DEBOUNCE} for size in (1, 9000, 2, 3)]
    repeated = ("POST", "/v1/jobs", {"Idempotency-Key": "once"}, json.dumps(jobs[1]).encode())
    job = post_json(client, "/v1/jobs", jobs[0]).json()["id"]
    assert client.request(*repeated).json()["id"] == job
    results = post_json(client, "/v1/jobs/batch", {"jobs": jobs[2:]}).json()["results"]
    assert [(result["id"], result["duplicate"]) for result in results] == [(job, True)] * 2
    assert client.request(*repeated).json()["id"] == job
    assert look(client, job)["payload"] == "xxx"


def test_the_command_debounces_up_to_the_maximum(node, client, queue):
    def add(payload: str, *words: str) -> int:
        return tribe(node, "jobs", "enqueue", "index", payload, "--queue", queue, *words).returncode

    for payload in "12":
        assert add(payload, "--debounce", "a", "--debounce-for", "5m", "--debounce-max", "5m") == 0
    assert [add("3", option, "5m") for option in ("--debounce", "--debounce-for", "--debounce-max")] == [2] * 3
    (listed,) = client.request("GET", f"/v1/jobs?queue={queue}").json()["items"]
    job = look(client, listed["id"])
    assert job["payload"] == 2
    assert datetime.fromisoformat(job["runAt"]) - datetime.fromisoformat(job["enqueuedAt"]) == timedelta(minutes=5)


def test_an_empty_queue_is_deleted_with_its_rules(node, client, queue):
    path = f"/v1/queues/{queue}"
    put_json(client, path, {"concurrency": 1})
    assert tribe(node, "queues", "delete", queue).returncode == 0
    assert queue not in [item["name"] for item in client.request("GET", "/v1/queues").json()["items"]]
    expect_problem(client.request("DELETE", path), 404)
    ids = [enqueue(client, queue) for _ in range(2)]
    assert [job["id"] for job in lease(client, queue, max=2)] == ids


def test_a_queue_stays_while_it_has_a_job_or_a_schedule(node, client, queue):
    path = f"/v1/queues/{queue}"
    settle(client, start_parent(client, queue))
    refused = tribe(node, "queues", "delete", queue)
    assert refused.returncode == 1 and "job" in refused.stderr
    post_json(client, f"{path}/purge", {"states": ["completed"]})
    put_json(client, f"{path}/schedules/yearly", {"cron": "0 3 1 1 *", "job": CHILD})
    assert "schedule" in expect_problem(client.request("DELETE", path), 409)["detail"]
    client.request("DELETE", f"{path}/schedules/yearly")
    assert client.request("DELETE", path).status == 204
