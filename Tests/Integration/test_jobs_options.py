"""`replace` and `expiresIn` on a new cluster, which needs no `tribe upgrade finish`."""
import json
from concurrent.futures import ThreadPoolExecutor

import pytest
from cluster import tribe
from expectations import expect_problem, post_json
from http_client import Connection
from job_client import enqueue, lease, look, new_queue
from job_clusters import planned, running
from job_fixtures import cluster_client, one_partition  # noqa: F401
from job_groups import groups
from waiting import wait_until


def test_a_new_cluster_has_no_upgrade_to_finish(cluster):
    for node in cluster.nodes:
        assert "notes" not in node.get("/v1/cluster/status")
    assert tribe("upgrade", "finish", "--url", cluster["n2"].url).stdout == "the upgrade was already finished\n"


@pytest.mark.parametrize("members", [
    {"replace": "k", "unique": {"key": "k"}}, {"replace": "k", "debounce": {"key": "k", "for": "1s"}}, {"replace": ""},
    {"onDead": {"type": "t", "replace": "k"}}, {"expiresIn": "0s"}, {"expiresIn": "soon"}], ids=str)
def test_bad_options_are_refused(client, members):
    expect_problem(post_json(client, "/v1/jobs", {"type": "t"} | members), 422)


def test_expired_jobs_do_not_hold_up_a_waiting_worker(cluster, client):
    queue = new_queue()
    limit = {"key": "shop", "concurrency": 1}
    late = {"type": "code", "queue": queue, "expiresIn": "1ms"}
    for members in (late, late, late, late | {"limit": limit}, late | {"limit": limit}):
        batch = post_json(client, "/v1/jobs/batch", {"jobs": [members] * 1_000}).json()["results"]
    fresh = [enqueue(client, queue, expiresIn="1h"), enqueue(client, queue, limit=limit)]
    assert {lease(client, queue, wait="20s")[0]["id"] for _ in fresh} == set(fresh)

    for node in cluster.nodes:
        job = node.get(f"/v1/jobs/{batch[-1]['id']}")
        assert job["state"] == "cancelled" and job["expired"] and job["startBy"] <= job["finishedAt"]
    assert "expired" not in look(client, fresh[0])


def test_a_lease_that_does_not_wait_gets_past_expired_jobs(client):
    queue = new_queue()
    late = {"type": "code", "queue": queue, "expiresIn": "1ms"}
    for _ in range(3):
        assert post_json(client, "/v1/jobs/batch", {"jobs": [late] * 1_000}).status < 300
    fresh = enqueue(client, queue)
    assert [job["id"] for job in lease(client, queue)] == [fresh]


def test_the_command_line_has_both_options(cluster, client):
    queue = new_queue()
    url = ("--queue", queue, "--url", cluster["n3"].url)
    ids = {tribe("jobs", "enqueue", "remind", payload, "--replace", "k", "--delay", "1h", "--expires-in", "5m", *url)
           .stdout.strip() for payload in ("1", "2")}
    (job,) = (look(client, job_id) for job_id in ids)
    assert job["payload"] == 2 and job["startBy"] > job["runAt"]

    assert tribe("schedules", "set", "daily", "0 3 * * *", "report", "--expires-in", "5m", *url).returncode == 0
    assert cluster["n1"].get(f"/v1/queues/{queue}/schedules/daily")["job"]["expiresIn"] == "5m"


def test_a_thousand_replacements_through_a_failover_leave_one_job():
    with running(3, jobPartitions=1) as cluster:
        leader = cluster[groups(cluster["n1"])[0]["leader"]]

        def replace(number: int) -> str:
            body = json.dumps({"type": "remind", "payload": number, "runAt": f"2031-01-01T00:00:00.{number:03}Z",
                               "replace": "booking:7"}).encode()
            nodes = cluster.nodes if number < 400 else cluster.others(leader)

            def send():
                with Connection(nodes[number % len(nodes)].port) as client:
                    return client.request("POST", "/v1/jobs", body=body).json().get("id")

            return wait_until(send, "a node takes the job", 30)

        with ThreadPoolExecutor(6) as threads:
            ids = set(threads.map(replace, range(400)))
            rest = threads.map(replace, range(400, 999))
            leader.kill()
            ids |= {*rest, replace(999)}

        survivor = cluster.others(leader)[0]
        (listed,) = survivor.get("/v1/jobs?queue=default")["items"]
        job = survivor.get(f"/v1/jobs/{listed['id']}")
        assert ids == {job["id"]}
        assert (job["state"], job["payload"], job["runAt"]) == ("scheduled", 999, "2031-01-01T00:00:00.999Z")


def test_a_new_cluster_that_began_without_a_node_needs_no_finish_for_a_backup(cluster, client, tmp_path):
    job = enqueue(client, new_queue(), expiresIn="1h")
    backup = str(tmp_path / "backup")
    assert tribe("backup", backup, "--url", cluster["n1"].url).returncode == 0

    with planned(3, jobPartitions=1) as target:
        first, second, late = target.nodes
        first.start()
        second.start()
        url = ("--url", first.url)
        wait_until(lambda: tribe("jobs", "begin", "--without", "n3", *url).returncode == 0, "jobs begin", 30, 0.2)
        late.start()
        target.wait_until_settled()

        assert tribe("restore", backup, *url).returncode == 0
        assert "notes" not in first.get("/v1/cluster/status")
        assert "startBy" in late.get(f"/v1/jobs/{job}")
