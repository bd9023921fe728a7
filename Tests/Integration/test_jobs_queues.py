"""Lists of jobs, and whole queues: figures, settings, pause, purge and redrive."""
import pytest
from expectations import expect_problem, post_json
from job_client import enqueue, lease, look, new_queue, pages, settle, state
from job_fixtures import fresh_queue  # noqa: F401

pytestmark = pytest.mark.clustered


def put_json(client, path: str, body: bytes):
    return client.request("PUT", path, {"Content-Type": "application/json"}, body)


def test_a_list_over_all_queues_has_each_job_once_and_the_latest_first(client):
    tag = new_queue()
    ids = [enqueue(client, new_queue(), tags=[tag]) for _ in range(25)]
    found = pages(client, f"/v1/jobs?tag={tag}&limit=10")
    assert [len(page) for page in found if page] == [10, 10, 5]
    listed = [job["id"] for page in found for job in page]
    assert listed == sorted(ids, reverse=True)


def test_a_state_is_listed_in_the_order_in_which_its_jobs_run(client, queue):
    ids = [enqueue(client, queue, priority=priority) for priority in (1, 9, 5, 9)]
    listed = [job["id"] for page in pages(client, f"/v1/jobs?queue={queue}&state=ready&limit=3") for job in page]
    assert listed == [ids[1], ids[3], ids[2], ids[0]]
    assert [job["id"] for job in lease(client, queue, max=4)] == listed


def test_a_cursor_is_good_for_its_own_list_alone(client, queue):
    for _ in range(3):
        enqueue(client, queue)
    cursor = client.request("GET", f"/v1/jobs?queue={queue}&limit=1").json()["next"]
    forged = ("0" if cursor[0] != "0" else "1") + cursor[1:]
    for path in (f"/v1/jobs?limit=1&cursor={cursor}", f"/v1/jobs?queue={queue}&cursor={forged}",
                 "/v1/queues?cursor=00"):
        expect_problem(client.request("GET", path), 400, "bad_cursor")


def test_a_queue_shows_its_jobs_by_state(client, queue):
    expect_problem(client.request("GET", f"/v1/queues/{queue}"), 404, "not_found")
    enqueue(client, queue, delay="1h")
    enqueue(client, queue)
    enqueue(client, queue)
    [job] = lease(client, queue)
    settle(client, job)
    found = client.request("GET", f"/v1/queues/{queue}").json()
    counts = {name: count for name, count in found["counts"].items() if count}
    assert counts == {"scheduled": 1, "ready": 1, "completed": 1}
    assert found["totals"] == {"enqueued": 3, "completed": 1, "failed": 0}
    assert found["oldestAge"] is not None and not found["paused"]
    listed = [item for page in pages(client, "/v1/queues?limit=2") for item in page]
    assert [item["name"] for item in listed] == sorted(item["name"] for item in listed)
    assert queue in [item["name"] for item in listed]


def test_a_paused_queue_hands_out_nothing(client, queue):
    enqueue(client, queue)
    assert post_json(client, f"/v1/queues/{queue}/pause", {}).json()["paused"]
    assert lease(client, queue) == []
    assert not post_json(client, f"/v1/queues/{queue}/resume", {}).json()["paused"]
    assert len(lease(client, queue)) == 1


def test_retention_keeps_what_the_body_leaves_out(client, queue):
    first = put_json(client, f"/v1/queues/{queue}", b'{"retention":{"count":5,"age":"1h","bytes":"1MiB"}}')
    assert first.json()["retention"] == {"count": 5, "age": "1h", "bytes": 1 << 20}
    second = put_json(client, f"/v1/queues/{queue}", b'{"retention":{"age":"2h"}}')
    assert second.json()["retention"] == {"count": 5, "age": "2h", "bytes": 1 << 20}
    expect_problem(put_json(client, f"/v1/queues/{queue}", b'{"concurrency":5,"push":{}}'), 422, "invalid_body")


def test_purge_deletes_what_waits_and_nothing_else(client, queue):
    ids = [enqueue(client, queue) for _ in range(3)]
    [job] = lease(client, queue)
    unfinished = {"states": ["scheduled", "ready", "held", "retrying"]}
    assert post_json(client, f"/v1/queues/{queue}/purge", unfinished).json() == {"jobs": 2, "more": False}
    assert settle(client, job).status == 200
    assert state(client, ids[0]) == "completed"
    assert client.request("GET", f"/v1/jobs/{ids[1]}").status == 404


def test_redrive_gives_dead_jobs_of_a_type_another_chance(client, queue):
    for type in ("a", "a", "b"):
        enqueue(client, queue, type=type)
    for job in lease(client, queue, max=3):
        settle(client, job, "fail", retry=False)
    path = f"/v1/queues/{queue}/redrive"
    assert post_json(client, path, {"dryRun": True}).json() == {"jobs": 3, "more": False, "dryRun": True}
    assert post_json(client, path, {"filter": {"type": "a"}}).json() == {"jobs": 2, "superseded": 0, "more": False}
    jobs = lease(client, queue, max=3)
    assert [job["type"] for job in jobs] == ["a", "a"]
    assert look(client, jobs[0]["id"])["attempts"][0]["outcome"] == "failed"


def test_workers_of_the_last_minute_are_listed(client, queue):
    enqueue(client, queue)
    lease(client, queue, worker=queue)
    workers = client.request("GET", "/v1/workers").json()
    [worker] = [worker for worker in workers["items"] if worker["name"] == queue]
    assert (worker["queues"], worker["jobs"]) == ([queue], 1)
    assert "missing" not in workers
