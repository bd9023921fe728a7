"""Alerts notice a broken worker and a rising counter, and say when a rule or a silence matches nothing."""
import json

import pytest
from cluster import tribe
from expectations import metrics, total
from http_client import Connection
from job_client import enqueue, lease, new_queue, settle
from job_clusters import running
from receiver import send
from waiting import wait_until

ALERTS = "/api/admin/alerts"
ERROR = {"class": "TypeError", "message": "mailer is\nundefined"}


@pytest.fixture(scope="module")
def node():
    with running(1) as cluster:
        yield cluster["n1"]


def failing(client, queue: str) -> float:
    return total(metrics(client), "tribe_jobs_failing", queue)


def firing(node, rule: str) -> list[dict]:
    """Rules are evaluated every ten seconds, and whenever a silence is added."""
    send(node, "POST", f"{ALERTS}/silences", {"rule": "disk", "for": "1s"})
    return [alert for alert in node.get(ALERTS)["alerts"] if alert["rule"] == rule]


def report(node, **event):
    assert send(node, "POST", "/v1/metrics/events", {"events": [event]}).status < 300


@pytest.mark.parametrize("endings, is_failing", [
    ("fail fail", 1), ("fail release give-up fail", 1), ("fail", 0), ("fail complete fail", 0),
    ("fail fail complete", 0), ("fail give-up release", 0)])
def test_a_broken_worker_is_told_from_a_failing_job(node, endings, is_failing):
    calls = {"fail": ("fail", {"error": ERROR, "retryIn": "1h"}), "give-up": ("fail", {"error": ERROR, "retry": False}),
             "release": ("release", {"retryIn": "1h"}), "complete": ("complete", {})}
    with Connection(node.port) as client:
        queue, jobs = new_queue(), []
        for word, members in map(calls.get, endings.split()):
            jobs.append(enqueue(client, queue))
            assert settle(client, lease(client, queue)[0], word, **members).status == 200
        assert failing(client, queue) == is_failing
        for job in jobs:
            client.request("POST", f"/v1/jobs/{job}/cancel")
        assert not failing(client, queue)


def test_the_retries_of_one_job_do_not_make_its_queue_failing(node):
    with Connection(node.port) as client:
        enqueue(client, queue := new_queue())
        for _ in range(3):
            assert settle(client, lease(client, queue, wait="10s")[0], "fail", error=ERROR, retryIn="1ms").status == 200
        assert not failing(client, queue)


@pytest.mark.parametrize("attempts, is_failing", [(2, 0), (1, 1)])
def test_a_job_that_asks_for_a_retry_has_failed_only_in_its_last_attempt(node, attempts, is_failing):
    with Connection(node.port) as client:
        queue, jobs = new_queue(), []
        for error, members in (ERROR, {}), ({"class": "Retry"}, {"maxAttempts": attempts}):
            jobs.append(enqueue(client, queue, **members))
            assert settle(client, lease(client, queue)[0], "fail", error=error, retryIn="1h").status == 200
        assert failing(client, queue) == is_failing
        for job in jobs:
            client.request("POST", f"/v1/jobs/{job}/cancel")


def test_expired_jobs_are_counted_and_raise_a_warning_unless_they_are_a_schedules(node):
    codes, ticks = new_queue(), new_queue()
    schedule = f"/v1/queues/{ticks}/schedules/sweep"
    assert send(node, "PUT", schedule, {"cron": "@yearly", "job": {"type": "t", "expiresIn": "1m"}}).status == 200
    with Connection(node.port) as client:
        assert client.request("POST", f"{schedule}/run").status < 300
        for _ in range(2):
            enqueue(client, codes, expiresIn="1m")
        for job in lease(client, codes, max=2) + lease(client, ticks):
            assert settle(client, job, "release", retryIn="1h").json()["state"] == "cancelled"
        samples = metrics(client)
    assert [total(samples, "tribe_jobs_expired_total", queue) for queue in (codes, ticks)] == [2, 1]
    assert [total(samples, "tribe_jobs_expiring", queue) for queue in (codes, ticks)] == [1, 0]
    (alert,) = wait_until(lambda: firing(node, "jobs-expired"), "it fires", 30, 0.2)
    assert (alert["labels"], alert["severity"]) == ({"queue": codes}, "warning")
    wait_until(lambda: "jobsExpired" in node.get("/v1/metrics/timeline")["lines"], "the timeline has it", 30, 0.2)


def test_a_restart_is_no_all_clear():
    with running(1, loops=2) as cluster:
        node = cluster["n1"]
        with Connection(node.port) as client:
            for _ in range(2):
                enqueue(client, "mail")
                settle(client, lease(client, "mail")[0], "fail", error=ERROR, retryIn="1h")
        node.kill()
        with Connection(node.start().port) as client:
            wait_until(lambda: failing(client, "mail"), "the queue is still failing")


def test_the_alert_names_the_queue_and_the_latest_error_which_only_admins_see(node):
    assert send(node, "PUT", f"{ALERTS}/rules/jobs-failing", {"for": "0s"}).status == 200
    with Connection(node.port) as client:
        queue = new_queue()
        for error in ({"message": "earlier"}, ERROR):
            enqueue(client, queue)
            settle(client, lease(client, queue)[0], "fail", error=error, retryIn="1h")
        (alert,) = wait_until(lambda: firing(node, "jobs-failing"), "it fires", 30, 0.2)
        assert alert["labels"] == {"queue": queue}
        assert "(type " in alert["summary"] and "latest error: TypeError: mailer is undefined" in alert["summary"]
        wait_until(lambda: node.get("/api/health")["score"] <= 85, "the score is lower")
        for path in ("/metrics", "/metrics?scope=cluster", "/api/health", "/v1/metrics/figures"):
            body = client.request("GET", path).body
            assert queue.encode() in body and b"mailer" not in body, path
        enqueue(client, queue)
        settle(client, lease(client, queue)[0])
    wait_until(lambda: not firing(node, "jobs-failing"), "it ends", 30, 0.2)
    ended = wait_until(lambda: node.get(f"{ALERTS}/history")["items"], "it is in the history", 30, 0.2)
    assert [item for item in ended if "mailer is undefined" in item["summary"]]


def test_a_rule_with_over_compares_the_increase(node):
    path = f"{ALERTS}/rules/declines"
    report(node, kind="counter", name="declines", value=100)
    rule = {"series": "tribe_app_counter_total", "labels": {"metric": "declines"}, "threshold": 4, "over": "5m"}
    assert [send(node, "PUT", path, rule | {"over": time}).status for time in ("59s", "61m", "5m")] == [422, 422, 200]
    (alert,) = wait_until(lambda: report(node, kind="counter", name="declines", value=1) or firing(node, "declines"),
                          "it fires", 30, 0.2)
    assert 5 <= alert["value"] < 100
    assert send(node, "PUT", path, {"for": "1s"}).status == 200 and node.get(path)["over"] == "5m"
    assert send(node, "PUT", path, {"over": None}).status == 200 and "over" not in node.get(path)


def test_names_that_match_nothing_get_a_warning_with_those_that_exist(node):
    report(node, kind="gauge", name="stock", value=2)
    for labels, is_warned in [({"name": "stock"}, True), ({"metric": "stock"}, False), ({}, False)]:
        rule = {"series": "tribe_app_gauge", "labels": labels, "threshold": 9}
        warning = send(node, "PUT", f"{ALERTS}/rules/stock", rule).json().get("warning", "")
        assert ('{metric="stock"}' in warning, bool(warning)) == (is_warned, is_warned)


def test_ended_alerts_survive_the_loss_of_a_node_and_a_restart_of_the_others():
    def history(node) -> list[dict]:
        return json.loads(tribe("alerts", "history", "--json", "--url", node.url).stdout)["items"]

    def starts(items: list[dict]) -> list[tuple]:
        """Nodes see an end some milliseconds apart."""
        return [(item["rule"], item["since"]) for item in items]

    def fire_and_end(node, rule: str):
        path = f"{ALERTS}/rules/{rule}"
        send(node, "PUT", path, {"series": "tribe_members_missing", "threshold": -1, "summary": f"About {rule}"})
        wait_until(lambda: firing(node, rule), f"{rule} fires", 30, 0.2)
        send(node, "DELETE", path)
        wait_until(lambda: rule in [item["rule"] for item in history(node)], f"{rule} has ended", 30, 0.2)

    with running() as cluster:
        first, second, third = cluster.nodes
        fire_and_end(second, "earlier")
        assert third.stop() == 0
        fire_and_end(second, "later")
        assert send(second, "PUT", f"{ALERTS}/rules/errors", {"over": "1m"}).status == 200
        before = history(second)
        first.kill()
        assert second.stop() == 0
        second.start()
        third.start()
        wait_until(lambda: starts(history(third))[-2:] == starts(before)[-2:], "the node that was away lists both", 30,
                   0.2)
        assert [(item["summary"], item["since"] <= item["endedAt"]) for item in before[-2:]] == [
            ("About later", True), ("About earlier", True)]
        listed = tribe("alerts", "history", "--range", "1h", "--url", third.url)
        assert "About earlier" in listed.stdout and "n1 did not answer" in listed.stderr
        assert send(third, "PUT", f"{ALERTS}/rules/disk", {"over": "1m"}).status == 200
