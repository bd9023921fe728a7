"""Requests for many jobs at once, and waits for a job's end, at every node of a cluster."""
import json
import socket
from concurrent.futures import ThreadPoolExecutor

import pytest
from expectations import expect_problem, post_json
from http_client import Connection, render_request
from job_client import enqueue, lease, look, new_queue, settle, state
from job_clusters import running, wait_until_copied
from job_commands import tribe
from job_fixtures import cluster_client, fresh_queue, three_nodes  # noqa: F401
from job_groups import groups, partition_of


def batch(client, jobs, **members):
    return post_json(client, "/v1/jobs/batch", {"jobs": jobs, **members})


def ids_of(answer):
    assert answer.status == 202, answer
    return [result["id"] for result in answer.json()["results"]]


def steps(client, path, body, headers=None):
    answers, cursor = [], ""
    while cursor is not None:
        answer = client.request("POST", path + (cursor and f"&cursor={cursor}"), headers, json.dumps(body).encode())
        assert answer.status == 200 and "missing" not in answer.json(), answer
        answers.append(answer.json())
        cursor = answer.json()["next"]
    return answers


@pytest.mark.parametrize("members", [{}, {"limit": {"key": "k", "concurrency": 1}}])
def test_a_key_of_a_batch_finds_its_job_in_any_grouping(client, queue, members):
    jobs = [{"type": "invoice", "queue": queue, "payload": number, **members} for number in range(1000)]
    keys = [f"\u00e9-{number}" for number in range(999)] + ["last"]
    ids = ids_of(batch(client, jobs, keys=keys))
    assert ids == sorted(set(ids))
    assert ids_of(batch(client, jobs[9:4:-1] + jobs[5:6], keys=keys[9:4:-1] + keys[5:6])) == ids[9:4:-1] + ids[5:6]
    alone = client.request("POST", "/v1/jobs", {"Idempotency-Key": "last"}, json.dumps(jobs[-1]).encode())
    assert alone.json()["id"] == ids[-1]
    assert sum(client.request("GET", f"/v1/queues/{queue}").json()["counts"].values()) == 1000


@pytest.mark.parametrize("members", [{}, {"replace": "page"}, {"debounce": {"key": "page", "for": "1ms"}}])
def test_small_jobs_of_a_batch_stay_behind_large_ones_at_every_node(cluster, members):
    for node in cluster.running():
        payloads = ["x" * 100_000] * 10 + ["last"]
        queue = new_queue()
        jobs = [{"type": "a", "queue": queue, "payload": payload, **members} for payload in payloads]
        with Connection(node.port) as client:
            ids = ids_of(batch(client, jobs, keys=[f"key-{number}" for number in range(len(jobs))]))
            assert ids == sorted(ids) and look(client, ids[-1])["payload"] == "last"


def test_a_reused_key_fails_only_its_own_job(client, queue):
    jobs = [{"type": "invoice", "queue": queue, "payload": number} for number in range(3)]
    problem = expect_problem(batch(client, jobs, keys=["a", "a", "b"]), 422, "idempotency_key_reused")
    assert [result["status"] for result in problem["results"]] == [202, 422, 202]
    assert [job["payload"] for job in lease(client, queue, max=9)] == [0, 2]


@pytest.mark.parametrize(("keys", "headers"), [
    (["a"], {}), (["a", "b", "c"], {}), (["a", None], {}), (["a", ""], {}), (["a", "b"], {"Idempotency-Key": "c"})])
def test_keys_that_do_not_fit_the_jobs_store_nothing(client, queue, keys, headers):
    body = json.dumps({"jobs": [{"type": "a", "queue": queue}] * 2, "keys": keys}).encode()
    expect_problem(client.request("POST", "/v1/jobs/batch", headers, body), 422)
    assert lease(client, queue) == []


def test_cancelling_by_tag_takes_steps_through_all_queues(client, queue):
    jobs = [{"type": "a", "queue": f"{queue}-{number % 7}", "tags": [queue]} for number in range(1000)]
    ids = ids_of(batch(client, jobs)) + ids_of(batch(client, jobs[:200]))
    other = enqueue(client, f"{queue}-0", tags=["other"])
    done = lease(client, f"{queue}-1")[0]
    settle(client, done)

    in_one = sum(step["jobs"] for step in steps(client, f"/v1/jobs/cancel?tag={queue}&queue={queue}-2", {}))
    assert in_one == sum(job["queue"] == f"{queue}-2" for job in jobs + jobs[:200])
    rest = steps(client, f"/v1/jobs/cancel?tag={queue}", {})
    assert len(rest) > 1 and sum(step["jobs"] for step in rest) == len(ids) - 1 - in_one
    assert [state(client, id) for id in (ids[0], ids[-1], done["id"], other)] == [
        "cancelled", "cancelled", "completed", "ready"]


@pytest.mark.parametrize(("query", "children"), [("", "cancelled"), ("&children=false", "ready")])
def test_cancelling_by_tag_reaches_the_children_of_finished_jobs_too(client, queue, query, children):
    for _ in range(2):
        enqueue(client, queue, "parent", tags=[queue])
    parents = lease(client, queue, max=2)
    for parent in parents:
        assert settle(client, parent, "children", name="pay", jobs=[{"type": "child"}] * 40).status == 200
    settle(client, parents[0])
    assert sum(step["jobs"] for step in steps(client, f"/v1/jobs/cancel?tag={queue}{query}", {})) == 1
    listed = client.request("GET", f"/v1/jobs?queue={queue}&type=child").json()["items"]
    assert [job["state"] for job in listed] == [children] * 80


@pytest.mark.parametrize(("path", "body"), [
    ("cancel", {}), ("cancel?tag=", {}), ("cancel?queue=q", {}), ("cancel?tag=t&type=a", {}),
    ("cancel?tag=t", {"queue": "q"}), ("notify", {"name": "paid"}), ("notify?tag=t", {})])
def test_a_request_by_tag_ignores_no_filter(client, path, body):
    expect_problem(post_json(client, f"/v1/jobs/{path}", body), 422)


def test_notifying_by_tag_counts_finished_jobs_apart(client, queue):
    ids = ids_of(batch(client, [{"type": "a", "queue": queue, "tags": [queue]}] * 70))
    early, late = lease(client, queue, max=2)
    post_json(client, f"/v1/jobs/{early['id']}/notify", {"name": "paid"})
    for job in (early, late):
        settle(client, job)
    found = steps(client, f"/v1/jobs/notify?tag={queue}", {"name": "paid", "result": 40})
    assert [sum(step[name] for step in found) for name in ("unfinished", "notified")] == [68, 68]
    [step] = client.request("GET", f"/v1/jobs/{ids[-1]}/steps").json()["steps"]
    assert (step["name"], step["result"]) == ("paid", 40)


def test_the_command_line_answers_for_many_ids_in_their_order(cluster, client, queue):
    ids = ids_of(batch(client, [{"type": "a", "queue": queue}] * 100))
    unknown = "0" * 16
    done = tribe(cluster["n2"], "jobs", "cancel", "--json", *ids[:50], unknown, *ids[50:])
    assert done.returncode == 1 and unknown in done.stderr
    assert [(job["id"], job["state"]) for job in map(json.loads, done.stdout.splitlines())] == [
        (id, "cancelled") for id in ids]
    assert tribe(cluster["n3"], "jobs", "retry", *ids).returncode == 0
    assert [job["id"] for job in lease(client, queue, max=1000)] == ids


def test_the_command_line_deletes_many_dead_jobs_and_names_the_one_that_lives(cluster, client, queue):
    ids = ids_of(batch(client, [{"type": "a", "queue": queue}] * 70))
    for job in lease(client, queue, max=69):
        assert settle(client, job, "fail", retry=False).status == 200
    done = tribe(cluster["n2"], "jobs", "delete", "--json", *ids[:40], ids[-1], *ids[40:-1])
    assert done.returncode == 1 and ids[-1] in done.stderr
    assert [json.loads(line)["deleted"] for line in done.stdout.splitlines()] == ids[:-1]
    assert [job["id"] for job in client.request("GET", f"/v1/jobs?queue={queue}").json()["items"]] == ids[-1:]


def test_a_stop_saves_the_audit_entries_of_a_run_of_changes():
    with running(1, jobPartitions=1) as cluster:
        (node,) = cluster.nodes
        schedule = json.dumps({"cron": "0 3 * * *", "job": {"type": "a"}}).encode()
        paths = [f"queues/q/schedules/s{number}" for number in range(5)]
        with Connection(node.port) as client:
            assert {client.request("PUT", f"/v1/{path}", body=schedule).status for path in paths} <= {200, 201}
        assert node.stop() == 0
        assert set(paths) <= {item["key"] for item in node.start().get("/v1/audit")["items"]}


def watch(node, job_id):
    """The second request makes sure that the node has read the first."""
    connection = Connection(node.port, timeout=70)
    connection.send(render_request("GET", f"/v1/jobs/{job_id}?wait=60s", "localhost"))
    node.get(f"/v1/jobs/{job_id}?wait=100ms")
    return connection


@pytest.mark.parametrize("ending", ["completed", "dead", "cancelled", "purged"])
def test_a_wait_at_any_node_ends_with_its_job(cluster, client, queue, ending):
    job_id = enqueue(client, queue)
    watchers = [watch(node, job_id) for node in cluster.running()]
    if ending == "cancelled":
        post_json(client, f"/v1/jobs/{job_id}/cancel", {})
    elif ending == "purged":
        post_json(client, f"/v1/queues/{queue}/purge", {"states": ["ready"]})
    else:
        settle(client, lease(client, queue)[0], *(["fail"] if ending == "dead" else []),
               **({"retry": False} if ending == "dead" else {}))
    for watcher in watchers:
        with watcher:
            answer = watcher.read_response()
            assert answer.status == 404 if ending == "purged" else answer.json()["state"] == ending


def test_a_wait_ends_when_its_client_stops_sending(cluster, client, queue):
    with watch(cluster["n2"], enqueue(client, queue)) as watcher:
        watcher.socket.settimeout(20)
        watcher.socket.shutdown(socket.SHUT_WR)
        assert watcher.read_response().json()["state"] == "ready"


def test_a_wait_outlasts_its_watch_and_the_leader():
    with running() as cluster, ThreadPoolExecutor() as pool:
        with Connection(cluster["n1"].port) as client:
            job_id = enqueue(client, "q")
        wait_until_copied(cluster)
        leader = cluster[groups(cluster["n1"])[partition_of(job_id)]["leader"]]
        other = next(node for node in cluster.running() if node is not leader)
        with watch(other, job_id) as watcher, Connection(other.port) as client:
            assert look(client, job_id, "?wait=6s")["state"] == "ready"
            leader.kill()
            answer = pool.submit(watcher.read_response)
            assert settle(client, lease(client, "q", wait="15s")[0]).status == 200
            assert answer.result().json()["state"] == "completed"
