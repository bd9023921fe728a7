"""Requests that an outbox's relay or a worker repeats. RepeatedRequestTests has the rules of the tables."""
import pytest
from expectations import expect_problem, post_json
from http_client import Connection
from job_client import enqueue, lease, state
from job_clusters import running
from job_fixtures import fresh_queue  # noqa: F401
from receiver import send
from waiting import wait_until


@pytest.fixture(scope="module")
def node():
    with running() as cluster:
        yield cluster["n1"]


def cancel(client, queue, query="&once=k") -> dict:
    return post_json(client, f"/v1/jobs/cancel?queue={queue}&tag=t{query}", {}).json()


def test_a_repeated_cancellation_spares_newer_jobs_even_if_nothing_matched(node, client, queue):
    assert cancel(client, queue, "&once=early")["jobs"] == 0
    assert send(node, "GET", f"/v1/queues/{queue}").status == 404
    old = enqueue(client, queue, tags=["t"])
    assert cancel(client, queue)["jobs"] == 1
    new = enqueue(client, queue, tags=["t"])
    assert [cancel(client, queue, query)["jobs"] for query in ("&once=k", "&once=early")] == [0, 0]
    assert (state(client, old), state(client, new)) == ("cancelled", "ready")


def test_a_repeat_spares_an_old_job_that_has_got_the_tag_since(client, queue):
    job_id = enqueue(client, queue, replace="7", delay="1h")
    cancel(client, queue)
    assert post_json(client, "/v1/jobs", {"type": "work", "queue": queue, "replace": "7", "tags": ["t"]}).status == 200
    assert cancel(client, queue)["jobs"] == 0 and state(client, job_id) == "ready"


def test_a_call_that_broke_off_goes_on_below_its_fence(node, client, queue):
    for _ in range(2):
        jobs = [{"type": "work", "queue": queue, "tags": ["t"]}] * 600
        assert post_json(client, "/v1/jobs/batch", {"jobs": jobs}).status == 202
    assert cancel(client, queue)["next"]
    new = enqueue(client, queue, tags=["t"])
    page = cancel(client, queue)
    while page["next"]:
        page = cancel(client, queue, f"&once=k&cursor={page['next']}")
    assert node.get(f"/v1/queues/{queue}")["counts"]["cancelled"] == 1_200 and state(client, new) == "ready"
    retried = node.get(f"/v1/jobs?queue={queue}&state=cancelled&limit=1")["items"][0]["id"]
    assert post_json(client, f"/v1/jobs/{retried}/retry", {}).status == 200 and cancel(client, queue)["jobs"] == 0


def test_one_key_serves_different_calls(node, client, queue):
    def notify(name):
        return post_json(client, f"/v1/jobs/notify?queue={queue}&tag=t&once=k", {"name": name}).json()["notified"]

    enqueue(client, queue, tags=["t"])
    assert (notify("paid"), notify("shipped")) == (1, 1)
    new = enqueue(client, queue, tags=["t"])
    assert notify("paid") == 0 and node.get(f"/v1/jobs/{new}/steps")["steps"] == []
    assert cancel(client, queue)["jobs"] == 2
    assert "queue" in expect_problem(post_json(client, "/v1/jobs/cancel?tag=t&once=k", {}), 422)["errors"][0]["detail"]


def test_jobs_of_different_types_may_share_an_idempotency_key(node, client, queue):
    jobs = [{"type": type, "queue": queue} for type in ("welcome", "booking")]
    results = post_json(client, "/v1/jobs/batch", {"jobs": jobs, "keys": ["17"] * 2}).json()["results"]
    ids = [result["id"] for result in results]
    assert [send(node, "POST", "/v1/jobs", job, **{"Idempotency-Key": "17"}).json()["id"] for job in jobs] == ids
    assert len(set(ids)) == 2
    changed = send(node, "POST", "/v1/jobs", jobs[0] | {"payload": 1}, **{"Idempotency-Key": "17"})
    expect_problem(changed, 422, "idempotency_key_reused")


def test_a_cut_off_node_fails_a_whole_batch_of_settlements():
    with running(jobPartitions=1) as cluster, Connection(cluster["n1"].port) as client:
        enqueue(client, "q")
        (job,) = lease(client, "q")
        body = {"settlements": [{"id": job["id"], "token": job["token"], "outcome": "extend"}]}
        for other in cluster.others(cluster["n1"]):
            other.kill()
        answer = post_json(client, "/v1/jobs/settle", body)
        assert answer.status >= 500
        wait_until(lambda: post_json(client, "/v1/jobs/settle", body).status == 503, "it knows of the outage", 30)
