"""Seeing and steering one limit key, over HTTP and on the command line. The Key…Tests have the rules of the tables."""
import json
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from datetime import datetime
from urllib.parse import quote

import pytest
from expectations import expect_problem, post_json
from http_client import BrokenAnswer, Connection
from job_client import enqueue, lease, look, pages, settle
from job_clusters import running, wait_until_all_is_well
from job_commands import tribe
from job_fixtures import fresh_queue, single_node  # noqa: F401
from job_groups import groups
from receiver import send
from waiting import wait_until

ODD = "llm:</script>/é?%"


def route(queue, key) -> str:
    return f"/v1/queues/{queue}/limits/{quote(key, safe='')}"


def fill(client, queue, key, count, **limit) -> list[str]:
    return [enqueue(client, queue, limit={"key": key, **(limit or {"concurrency": 2})}) for _ in range(count)]


def test_a_key_shows_its_numbers_who_set_them_and_what_holds_it(node, client, queue):
    fill(client, queue, ODD, 5, concurrency=2, rate={"count": 50, "per": "1h"}, cost=10)
    assert len(lease(client, queue, max=9)) == 2
    shown = node.get(route(queue, ODD))
    assert [shown[name] for name in ("key", "running", "held", "spent", "heldBy")] == [ODD, 2, 3, 20, "concurrency"]

    shown = send(node, "PUT", route(queue, ODD), {"concurrency": 9, "rate": {"count": 25, "per": "1h"}}).json()
    assert (shown["concurrency"], shown["fromJobs"]["concurrency"], shown["heldBy"]) == (9, 2, "rate")
    assert shown["heldUntil"] > shown["lastStartAt"]
    assert send(node, "PUT", route(queue, ODD), {"rate": None}).json()["ready"] == 3
    assert [item["key"] for item in node.get(f"/v1/queues/{queue}/limits?search=SCRIPT")["items"]] == [ODD]

    assert send(node, "DELETE", route(queue, ODD)).status == 204
    assert node.get(route(queue, ODD))["held"] == 3
    changes = [item["value"] for item in node.get("/v1/audit")["items"] if item["key"] == f"queues/{queue}"]
    assert [change["key"] for change in changes] == [ODD] * 3


@pytest.mark.parametrize("key, body, status, code", [
    ("tribe:serial:1", {"paused": True}, 400, "invalid_key"), ("a\n", {"paused": True}, 400, "invalid_key"),
    ("k", {}, 422, "invalid_body"), ("k", {"concurrency": 0}, 422, "invalid_body"),
    ("k", {"pause": True}, 422, "invalid_body"), ("k", {"paused": False}, 404, "not_found")], ids=str)
def test_a_bad_override_is_refused_and_creates_no_queue(node, client, queue, key, body, status, code):
    expect_problem(send(node, "PUT", route(queue, key), body), status, code)
    assert client.request("GET", f"/v1/queues/{queue}").status == 404


def test_only_a_cost_above_the_jobs_own_rate_is_refused(node, client, queue):
    limit = {"key": "k", "rate": {"count": 100, "per": "1m"}}
    refused = post_json(client, "/v1/jobs", {"type": "t", "queue": queue, "limit": limit | {"cost": 101}})
    assert expect_problem(refused, 422)["errors"][0]["pointer"] == "/limit/cost"
    send(node, "PUT", route(queue, "k"), {"rate": {"count": 10, "per": "1m"}})
    assert look(client, enqueue(client, queue, limit=limit | {"cost": 100}))["limit"]["cost"] == 100

    (job,) = lease(client, queue)
    assert job["accepts"] == ["log", "refund"] and settle(client, job, "release", refund=True).status == 200
    assert [again["id"] for again in lease(client, queue)] == [job["id"]]


def test_overridden_keys_and_the_jobs_of_a_key_come_page_by_page(node, client, queue):
    keys = [f"shop-{number}" for number in range(7)]
    for key in keys:
        send(node, "PUT", route(queue, key), {"concurrency": 1})
    ids = fill(client, queue, "shop-1", 5)
    fill(client, queue, "other", 1)
    settle(client, lease(client, queue)[0])

    assert [item["key"] for page in pages(client, f"/v1/queues/{queue}/limits?overridden&limit=3")
            for item in page] == keys
    assert [job["id"] for page in pages(client, f"/v1/jobs?queue={queue}&key=shop-1&limit=2")
            for job in page] == ids[1:] + ids[:1]
    expect_problem(client.request("GET", "/v1/jobs?key=shop-1"), 422)


def test_the_command_line_pauses_widens_and_resumes_a_key(node, client, queue):
    def succeed(*words):
        done = tribe(node, *words)
        assert done.returncode == 0, done.stderr
        return done

    fill(client, queue, ODD, 4)
    fill(client, queue, "other", 1)
    succeed("queues", "pause", queue, "--key", ODD)
    succeed("worker", "--queue", queue, "--until-empty", "--exec", "true")
    succeed("queues", "limit", queue, "--key", ODD, "--concurrency", "3", "--rate", "600/1m")
    row = succeed("queues", "keys", queue).stdout.splitlines()[1].split()
    assert row[:4] + row[5:] == [ODD, "0", "0", "4", "3*", "600/1m*", "pause"]
    assert "its jobs say 2" in succeed("queues", "keys", queue, ODD).stdout
    assert len(succeed("jobs", "list", "--queue", queue, "--key", ODD, "--json").stdout.splitlines()) == 4

    succeed("queues", "resume", queue, "--key", ODD)
    assert len(lease(client, queue, max=9)) == 3
    succeed("queues", "limit", queue, "--key", ODD, "--reset")
    assert "override" not in json.loads(succeed("queues", "keys", queue, ODD, "--json").stdout)
    assert "has no unfinished job" in succeed("queues", "pause", queue, "--key", "misspelled").stderr
    assert tribe(node, "queues", "pause", "misspelled", "--key", ODD).returncode != 0


def test_a_key_that_stands_still_raises_an_alert_that_names_it_until_it_is_paused():
    with running(1) as cluster, Connection(cluster["n1"].port) as client:
        node = cluster["n1"]
        assert send(node, "PUT", "/api/admin/alerts/rules/jobs-late", {"threshold": 1, "endsAt": 0.5}).status < 300
        fill(client, "docs", "globex", 3)
        assert len(lease(client, "docs", max=9, lease="10m")) == 2
        wait_until(lambda: "the key globex stands still" in tribe(node, "alerts", "--json").stdout, "an alert", 40, 0.5)
        send(node, "PUT", route("docs", "globex"), {"paused": True})
        assert 'tribe_jobs_stalled_key_seconds{queue="docs"} 0' in client.request("GET", "/metrics").body.decode()


def test_two_workers_keep_to_a_rate_of_tokens_through_a_failover_and_an_override_outlasts_it_and_a_backup(tmp_path):
    costs = [90, 5, 5, 30, 100, 5, 60, 5, 5, 45] * 2
    starts: list[tuple[float, int]] = []
    done: set[str] = set()

    def work(node):
        deadline = time.monotonic() + 60
        while len(done) < len(costs) and time.monotonic() < deadline:
            with suppress(OSError, BrokenAnswer), Connection(node.port) as client:
                answer = post_json(client, "/v1/queues/docs/lease", {"wait": "1s", "lease": "2s"})
                for job in answer.json().get("jobs", []):
                    # By the log's clock, which a busy machine does not distort.
                    starts.append((datetime.fromisoformat(job["expiresAt"]).timestamp(), job["payload"]))
                    if settle(client, job).status == 200:
                        done.add(job["id"])

    with running(3, jobPartitions=1) as cluster, ThreadPoolExecutor() as pool:
        wait_until_all_is_well(cluster["n1"])
        leader = cluster[groups(cluster["n1"])[0]["leader"]]
        others = cluster.others(leader)
        send(leader, "PUT", route("docs", "llm"), {"rate": {"count": 100, "per": "500ms"}})
        with Connection(leader.port) as client:
            for cost in costs:
                enqueue(client, "docs", payload=cost,
                        limit={"key": "llm", "rate": {"count": 9_000, "per": "1s"}, "cost": cost})

        workers = [pool.submit(work, node) for node in others]
        wait_until(lambda: len(done) >= 6, "some jobs are done", 30)
        leader.kill()
        for worker in workers:
            worker.result()
        assert tribe(others[0], "backup", str(tmp_path / "backup")).returncode == 0

    assert len(done) == len(costs)
    assert max(sum(cost for at, cost in starts if begin <= at < begin + 0.499) for begin, _ in starts) <= 100
    with running(1, jobPartitions=1) as cluster:
        assert tribe(cluster["n1"], "restore", str(tmp_path / "backup")).returncode == 0
        assert cluster["n1"].get(route("docs", "llm"))["rate"]["count"] == 100
