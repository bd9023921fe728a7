"""The life of a job over HTTP: enqueued, leased, settled, looked at."""
import json
import threading
import time

import pytest
from expectations import expect_problem, post_json
from http_client import Connection
from job_client import enqueue, lease, look, new_queue, settle, state
from job_fixtures import fresh_queue  # noqa: F401
from waiting import wait_until

pytestmark = pytest.mark.clustered


def test_a_job_is_enqueued_leased_and_completed(client, queue):
    job_id = enqueue(client, queue, tags=["a"], priority=7)
    assert state(client, job_id) == "ready"
    [job] = lease(client, queue, worker="w1")
    assert (job["id"], job["attempt"], job["priority"], job["tags"]) == (job_id, 1, 7, ["a"])
    assert state(client, job_id) == "leased"
    assert settle(client, job, result={"ok": True}).json() == {"id": job_id, "state": "completed"}
    found = look(client, job_id)
    assert (found["state"], found["result"]) == ("completed", {"ok": True})
    [attempt] = found["attempts"]
    assert (attempt["outcome"], attempt["worker"]) == ("completed", "w1")
    assert lease(client, queue) == []


def test_a_payload_comes_back_byte_for_byte(client, queue):
    payload = b'{ "price": 1.10, "big" :12345678901234567890, "text":"\\u003cscript>\xe2\x82\xac" }'
    body = b'{"type":"a","queue":"%b","payload":%b}' % (queue.encode(), payload)
    answer = client.request("POST", "/v1/jobs", {"Content-Type": "application/json"}, body)
    assert answer.status == 202, answer
    leased = client.request("POST", f"/v1/queues/{queue}/lease", {}, b"{}")
    assert b'"payload":' + payload in leased.body
    assert b'"payload":' + payload in client.request("GET", f"/v1/jobs/{answer.json()['id']}").body
    assert leased["x-content-type-options"] == "nosniff"


def test_a_failed_job_waits_and_is_tried_again(client, queue):
    job_id = enqueue(client, queue, maxAttempts=2, backoff={"base": "1ms", "max": "1ms"})
    [job] = lease(client, queue)
    error = {"class": "Timeout", "message": "no answer", "detail": "line 1\nline 2"}
    assert settle(client, job, "fail", error=error).json()["state"] == "retrying"
    assert look(client, job_id)["attempts"][0]["error"] == error
    [again] = lease(client, queue, wait="5s")
    assert again["attempt"] == 2
    assert settle(client, again, "fail").json()["state"] == "dead"
    assert post_json(client, f"/v1/jobs/{job_id}/retry", {}).json()["state"] == "ready"
    [anew] = lease(client, queue)
    assert anew["attempt"] == 1


def test_a_discarded_job_is_dead_at_once(client, queue):
    job_id = enqueue(client, queue)
    [job] = lease(client, queue)
    assert settle(client, job, "fail", retry=False).json()["state"] == "dead"
    assert state(client, job_id) == "dead"


@pytest.mark.parametrize("node", [4], indirect=True)
def test_a_lost_lease_is_409_and_another_worker_has_the_job(client, queue):
    enqueue(client, queue)
    [job] = lease(client, queue, lease="100ms")
    # No lease ends in the first ten seconds of a node that leads jobs.
    [again] = lease(client, queue, wait="15s")
    assert again["token"] > job["token"]
    expect_problem(settle(client, job), 409, "lease_lost")
    assert settle(client, again).status == 200
    assert settle(client, again).status == 200, "the token that settled gets the same answer again"


def test_extending_keeps_the_job_and_shows_progress(client, queue):
    job_id = enqueue(client, queue)
    [job] = lease(client, queue, lease="10s")
    answer = settle(client, job, "extend", lease="1h", progress={"done": 5}).json()
    assert answer["expiresAt"] > job["expiresAt"]
    assert look(client, job_id)["progress"] == {"done": 5}


def test_a_released_job_goes_to_the_next_worker_and_was_no_attempt(client, queue):
    enqueue(client, queue)
    [job] = lease(client, queue)
    assert settle(client, job, "release").json()["state"] == "ready"
    [again] = lease(client, queue)
    assert again["attempt"] == 1


def test_a_worker_learns_that_its_job_was_cancelled(client, queue):
    job_id = enqueue(client, queue)
    [job] = lease(client, queue)
    assert post_json(client, f"/v1/jobs/{job_id}/cancel", {}).json()["state"] == "cancelled"
    expect_problem(settle(client, job, "extend"), 409, "job_cancelled")
    expect_problem(settle(client, job), 409, "job_cancelled")
    expect_problem(post_json(client, "/v1/jobs/" + "0" * 16 + "/cancel", {}), 404, "not_found")


def test_a_delayed_job_waits_and_retry_runs_it_now(client, queue):
    job_id = enqueue(client, queue, delay="1h")
    assert state(client, job_id) == "scheduled"
    assert lease(client, queue) == []
    post_json(client, f"/v1/jobs/{job_id}/retry", {})
    assert [job["id"] for job in lease(client, queue)] == [job_id]


def test_a_waiting_worker_gets_a_job_as_soon_as_there_is_one(node, client, queue):
    found = []

    def work():
        with Connection(node.port) as other:
            found.extend(lease(other, queue, wait="20s"))

    worker = threading.Thread(target=work)
    worker.start()
    job_id = enqueue(client, queue)
    worker.join(10)
    assert [job["id"] for job in found] == [job_id]


def test_a_lease_over_several_queues_takes_the_first_that_has_jobs(client, queue):
    others = [new_queue() for _ in range(5)]
    job_id = enqueue(client, others[3])
    answer = post_json(client, "/v1/lease", {"queues": [queue, *others]})
    assert [job["id"] for job in answer.json()["jobs"]] == [job_id]
    assert post_json(client, "/v1/lease", {"queues": [queue, *others], "wait": "50ms"}).json() == {"jobs": []}


def test_waiting_for_a_job_answers_when_it_has_ended(node, client, queue):
    job_id = enqueue(client, queue)
    [job] = lease(client, queue)
    found = []

    def wait():
        with Connection(node.port) as other:
            found.append(look(other, job_id, "?wait=20s")["state"])

    waiter = threading.Thread(target=wait)
    waiter.start()
    settle(client, job)
    waiter.join(10)
    assert found == ["completed"]
    began = time.monotonic()
    other = enqueue(client, queue)
    assert look(client, other, "?wait=200ms")["state"] == "ready"
    assert time.monotonic() - began > 0.19


def test_a_batch_over_several_queues_answers_in_order(client, queue):
    queues = [queue, new_queue(), queue, new_queue()]
    jobs = [{"type": f"t{number}", "queue": name} for number, name in enumerate(queues)]
    answer = post_json(client, "/v1/jobs/batch", {"jobs": jobs})
    assert answer.status == 202, answer
    results = answer.json()["results"]
    assert [result["status"] for result in results] == [202] * 4
    assert [look(client, result["id"])["type"] for result in results] == ["t0", "t1", "t2", "t3"]


def test_settlements_of_several_queues_answer_in_order(client, queue):
    jobs = []
    for name in [queue, new_queue(), new_queue(), new_queue()]:
        enqueue(client, name)
        jobs += lease(client, name)
    settlements = [{"id": job["id"], "token": job["token"], "outcome": "complete"} for job in jobs]
    settlements[1]["token"] = "0" * 15 + "1"
    settlements.append({"id": "0" * 16, "token": "0" * 15 + "1", "outcome": "release"})
    results = post_json(client, "/v1/jobs/settle", {"settlements": settlements}).json()["results"]
    assert [result["id"] for result in results] == [settlement["id"] for settlement in settlements]
    assert [result["status"] for result in results] == [200, 409, 200, 200, 404]
    assert results[1]["problem"]["code"] == "lease_lost"


def test_the_same_idempotency_key_enqueues_once(client, queue):
    def send(body: dict, query: str = ""):
        return client.request("POST", "/v1/jobs" + query, {"Idempotency-Key": "k1"}, json.dumps(body).encode())

    body = {"type": "a", "queue": queue}
    first = send(body, "?keyFor=10m")
    assert first.status == 202
    assert send(body, "?keyFor=10m").json() == first.json()
    expect_problem(send(body | {"priority": 1}), 422, "idempotency_key_reused")
    assert len(lease(client, queue, max=10)) == 1


def test_a_held_unique_key_answers_with_the_job_that_has_it(client, queue):
    job_id = enqueue(client, queue, unique={"key": "user:1"})
    second = post_json(client, "/v1/jobs", {"type": "work", "queue": queue, "unique": {"key": "user:1"}})
    assert (second.status, second.json()) == (200, {"id": job_id, "duplicate": True})
    [job] = lease(client, queue, max=10)
    settle(client, job)
    assert enqueue(client, queue, unique={"key": "user:1"}) != job_id


def test_a_job_whose_worker_has_gone_while_it_waited_goes_to_another(node, client, queue):
    with Connection(node.port) as gone:
        gone.send(b"POST /v1/queues/%b/lease HTTP/1.1\r\nHost: a\r\nContent-Length: 14\r\n\r\n{\"wait\":\"20s\"}"
                  % queue.encode())
        wait_until(lambda: client.request("GET", "/livez").status == 200, "the node answers")
    job_id = enqueue(client, queue)
    assert [job["id"] for job in lease(client, queue, wait="5s")] == [job_id]
