"""Lists with payloads, cancelling and keeping a family, and what must not start a job or spend its rate by mistake."""
import json
import socket
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta

import pytest
from application import Application
from cluster import Cluster
from expectations import expect_problem, post_json
from http_client import Connection
from job_client import enqueue, lease, look, new_queue, pages, settle, state
from job_clusters import running
from job_commands import start_worker, tribe
from job_fixtures import cluster_client, fresh_queue, three_nodes  # noqa: F401
from job_groups import groups, partition_of
from pushing import pushing
from waiting import wait_until

CHILD = {"type": "child"}
UNFINISHED = ["ready", "scheduled", "retrying", "held"]


def start(client: Connection, queue: str, kind: str = "parent", **members: object) -> dict:
    enqueue(client, queue, kind, **members)
    return lease(client, queue, types=[kind], lease="10m")[0]


def spawn(client: Connection, parent: dict, *jobs: dict, name: str = "pay") -> None:
    assert settle(client, parent, "children", name=name, jobs=jobs).status == 200


def listed(client: Connection, query: str, member: str = "type") -> list:
    return [job[member] for page in pages(client, f"/v1/jobs?{query}") for job in page]


def cancel_family(client: Connection, job: str, query: str = "") -> tuple[str, int]:
    answer = post_json(client, f"/v1/jobs/{job}/cancel{query}", {})
    assert answer.status == 200, answer
    return answer.json()["state"], answer.json()["cancelledChildren"]


def waiting_workers(cluster: Cluster, queue: str) -> int:
    prefix = f'tribe_jobs_waiting_workers{{queue="{queue}"}} '
    lines = []
    for node in cluster.running():
        with Connection(node.port) as client:
            lines += client.request("GET", "/metrics").body.decode().splitlines()
    return sum(int(line.removeprefix(prefix)) for line in lines if line.startswith(prefix))


def test_a_list_has_only_the_members_that_were_asked_for(client, queue):
    settle(client, start(client, queue, payload={"id": 2**63 + 1}), result=[7])
    settle(client, start(client, queue), "fail", error={"message": "no"}, retry=False)

    def extras(words: str) -> list[dict]:
        names = ("payload", "result", "lastError", "payloadStart")
        page = pages(client, f"/v1/jobs?queue={queue}{words}")[0]
        return [{name: job[name] for name in names if name in job} for job in page]

    assert extras("") == [{}, {}]
    assert extras("&with=result") == [{}, {"result": [7]}]
    dead, completed = extras("&with=payload,result,lastError")
    assert (dead["payload"], dead["lastError"]["message"]) == (None, "no")
    assert completed == {"payload": {"id": 2**63 + 1}, "result": [7], "lastError": None}
    for query in ("with=payload,steps", "parent=nobody"):
        expect_problem(client.request("GET", f"/v1/jobs?{query}"), 422)


def test_a_list_keeps_a_redacted_payload_hidden():
    with pushing(1) as alone, Connection(alone.nodes[0].port) as client, socket.socket() as target:
        target.bind(("127.0.0.1", 0))
        path = f"/v2/publish/http://127.0.0.1:{target.getsockname()[1]}/"
        headers = {"Upstash-Redact-Fields": "body", "Upstash-Delay": "1h"}
        assert client.request("POST", path, headers, b"hunter2").status < 300
        assert listed(client, "with=payload,result", "payload") == ["REDACTED"]


@pytest.mark.parametrize("query", ["queue={}", "queue={}&state=ready", "type={}"])
def test_pages_end_early_by_their_bytes_and_leave_no_gap(client, queue, query):
    ids = [enqueue(client, queue, queue, payload="x" * 900_000, priority=number % 3) for number in range(7)]
    found = pages(client, f"/v1/jobs?{query.format(queue)}&with=payload")
    assert [len(page) for page in found if page] == [5, 2]
    assert sorted(job["id"] for page in found for job in page) == sorted(ids)
    assert {len(job["payload"]) for page in found for job in page} == {900_000}


def test_parent_lists_direct_children_and_combines_with_other_filters(client, queue):
    parent = start(client, queue, onComplete={"type": "refund"})
    spawn(client, parent, {"type": "a", "tags": ["vip"]}, {"type": "b", "payload": {"parent": parent["id"]}})
    settle(client, parent)
    spawn(client, lease(client, queue, types=["a"])[0], {"type": "grandchild"})

    assert listed(client, f"tag=parent:{parent['id']}") == ["refund", "b", "a"]
    for more, types in [("limit=1", "ba"), ("tag=vip", "a"), ("state=ready", "b"), ("type=refund", ""),
                        (f"queue={queue}&type=b", "b"), ("queue=another", "")]:
        assert listed(client, f"parent={parent['id']}&{more}") == list(types), more


def test_a_family_is_cancelled_through_finished_children_and_without_follow_ups(client, queue):
    parent = start(client, queue, onDead={"type": "refund"})
    spawn(client, parent, {"type": "done", "onComplete": {"type": "refund"}}, {"type": "busy"}, CHILD)
    [done], [busy] = lease(client, queue, types=["done"]), lease(client, queue, types=["busy"])
    spawn(client, done, CHILD | {"delay": "1h"})
    settle(client, done)
    settle(client, parent, "fail", retry=False)

    assert cancel_family(client, parent["id"]) == ("dead", 3)
    expect_problem(post_json(client, f"/v1/jobs/{parent['id']}/cancel", {}), 409, "conflict")
    assert cancel_family(client, parent["id"], "?children=true") == ("dead", 0)
    expect_problem(settle(client, busy), 409, "job_cancelled")
    assert [job["type"] for job in lease(client, queue, max=10)] == ["refund"] * 2
    assert listed(client, f"queue={queue}&state=scheduled") == []


def test_the_children_of_a_deleted_job_are_cancelled(client, queue):
    parent = start(client, queue)
    spawn(client, parent, CHILD)
    settle(client, parent, "fail", retry=False)
    assert client.request("DELETE", f"/v1/jobs/{parent['id']}").status == 204
    expect_problem(post_json(client, f"/v1/jobs/{parent['id']}/cancel", {}), 404)
    assert listed(client, f"parent={parent['id']}", "state") == ["cancelled"]


def test_children_run_on_only_if_the_caller_asks_for_it(client, queue):
    assert cancel_family(client, enqueue(client, new_queue())) == ("cancelled", 0)
    parent = start(client, queue)
    spawn(client, parent, CHILD, CHILD)
    assert post_json(client, f"/v1/jobs/{parent['id']}/cancel?children=false", {}).json()["state"] == "cancelled"
    assert listed(client, f"parent={parent['id']}", "state") == ["ready"] * 2
    assert cancel_family(client, parent["id"]) == ("cancelled", 2)


@pytest.mark.parametrize("options, children", [
    ([], "cancelled"), (["--children"], "cancelled"), (["--keep-children"], "ready")])
def test_the_command_cancels_children_unless_it_is_told_to_keep_them(cluster, client, queue, options, children):
    parent = start(client, queue)
    spawn(client, parent, CHILD, CHILD)
    done = tribe(cluster["n2"], "jobs", "cancel", parent["id"], *options)
    assert done.returncode == 0 and ("2" in (done.stdout + done.stderr).split()) == (children == "cancelled")
    assert listed(client, f"queue={queue}", "state") == [children, children, "cancelled"]


def test_retention_spares_the_children_of_an_unfinished_or_dead_parent(client, queue):
    def run_others() -> None:
        others = [start(client, queue, "mail") for _ in range(4)]
        for job in others:
            settle(client, job)
        kept = [job["id"] for job in others[:1:-1]]
        wait_until(lambda: listed(client, f"queue={queue}&type=mail", "id") == kept, "only the last two are kept")

    assert client.request("PUT", f"/v1/queues/{queue}", body=b'{"retention": {"count": 2}}').status == 200
    parent = start(client, queue)
    spawn(client, parent, *[CHILD] * 3)
    for child in lease(client, queue, max=3):
        settle(client, child, result=10)
    results = f"parent={parent['id']}&with=result"
    run_others()
    assert listed(client, results, "result") == [10] * 3

    settle(client, parent, "fail", retry=False)
    run_others()
    assert listed(client, results, "result") == [10] * 3

    post_json(client, f"/v1/jobs/{parent['id']}/retry", {})
    settle(client, lease(client, queue)[0])
    run_others()
    wait_until(lambda: not listed(client, results), "the children have gone with their parent")


def test_emptying_a_queue_does_not_run_a_waiting_parent(cluster, client, queue):
    parent = start(client, queue)
    spawn(client, parent, *[CHILD] * 20)
    settle(client, parent, "wait", name="paid", children=True, delay="1h")
    for _ in range(4):
        assert post_json(client, "/v1/jobs/batch", {"jobs": [{"type": "mail", "queue": queue}] * 1000}).status < 300

    with Connection(cluster["n2"].port) as worker, ThreadPoolExecutor() as pool:
        leased = pool.submit(lease, worker, queue, types=["parent"], wait="15s")
        wait_until(lambda: waiting_workers(cluster, queue), "the worker waits")
        purge = (f"/v1/queues/{queue}/purge", {"states": UNFINISHED})
        wait_until(lambda: not post_json(client, *purge).json()["more"], "the queue is empty")
        later = enqueue(client, queue, "parent")
        assert [job["id"] for job in leased.result()] == [later]
    expect_problem(client.request("GET", f"/v1/jobs/{parent['id']}"), 404)


def test_a_copy_keeps_the_date_of_its_follow_up(client, queue):
    date = datetime.now(UTC).replace(microsecond=0) + timedelta(days=30)
    original = enqueue(client, queue, onComplete={"type": "pay", "runAt": date.isoformat()})
    copy = start(client, queue, "copy", onComplete=look(client, original)["onComplete"])
    settle(client, copy)
    assert [datetime.fromisoformat(time) for time in listed(client, f"tag=parent:{copy['id']}", "runAt")] == [date]


def test_a_worker_of_several_queues_spends_no_rate_on_jobs_that_it_does_not_start(cluster, client):
    queues = [new_queue() for _ in range(12)]
    rules = json.dumps({"rate": {"count": 1, "per": "1h"}}).encode()
    for queue in queues:
        assert client.request("PUT", f"/v1/queues/{queue}", {}, rules).status < 300
    worker = start_worker(cluster["n1"], "--exec", "true", *[f"--queue={queue}" for queue in queues])
    try:
        wait_until(lambda: all(waiting_workers(cluster, queue) for queue in queues), "the worker waits everywhere")
        batch = post_json(client, "/v1/jobs/batch", {"jobs": [{"type": "sync", "queue": queue} for queue in queues]})
        ids = [result["id"] for result in batch.json()["results"]]
        wait_until(lambda: {state(client, job) for job in ids} == {"completed"}, "all jobs have run", 15, 0.1)
    finally:
        worker.kill()
        worker.communicate()


@pytest.mark.heavy
def test_a_large_family_is_cancelled_through_a_kill_of_its_leader(queue):
    with running() as cluster:
        with Connection(cluster["n1"].port) as client:
            parent = start(client, queue)
            spawn(client, parent, *[{"type": "branch"}] * 50, name="branches")
            for page in range(3):
                spawn(client, parent, *[CHILD] * 900, name=f"page {page}")
            for number, branch in enumerate(lease(client, queue, types=["branch"], max=50)):
                spawn(client, branch, *[CHILD] * 46)
                settle(client, branch, *(["release"] if number % 2 else []))
        leader = cluster[groups(cluster["n1"])[partition_of(parent["id"])]["leader"]]
        other = cluster.others(leader)[0]

        with Application(other.url) as application, Connection(other.port) as client:
            call = application.begin("return tribe.cancelJob(id)", id=parent["id"])
            wait_until(lambda: look(client, parent["id"])["children"]["cancelled"], "it has begun", 20, 0.001)
            leader.kill()
            assert application.finish(call) is True
            counts = client.request("GET", f"/v1/queues/{queue}").json()["counts"]
            assert {name: count for name, count in counts.items() if count} == {"completed": 25, "cancelled": 5026}
