"""Alerts: each arrives once and its end too, whatever becomes of the node that sends them."""
import time
from collections import Counter

import pytest
import tokens
from alerting import ALERTS, Recorder, ask, put_rule
from cluster import Cluster
from http_client import Connection
from job_client import enqueue, lease, new_queue, settle
from waiting import wait_until

pytestmark = pytest.mark.full


@pytest.fixture
def recorder():
    recorder = Recorder()
    yield recorder
    recorder.shutdown()
    recorder.server_close()


@pytest.fixture
def cluster(recorder):
    cluster = Cluster(3, settings={"alerts": {
        "webhooks": [{"url": recorder.url(f"/hook?{tokens.MARKER}")}], "heartbeatURL": recorder.url("/heartbeat")}})
    for node in cluster.nodes:
        node.settings["TRIBE_SLACK_WEBHOOK_URL"] = recorder.url(f"/slack?{tokens.MARKER}")
    cluster.start()
    yield cluster
    for node in cluster.nodes:
        assert tokens.MARKER not in node.output(), "the URL of a webhook is in the log"
    cluster.end()


def wait_for(recorder: Recorder, beginning: str, count: int = 1):
    wait_until(lambda: sum(line.startswith(beginning) for line in recorder.lines()) == count, beginning, 30)


def test_an_alert_and_its_end_arrive_once_though_the_node_that_sent_it_is_killed(cluster, recorder):
    rule = {"series": "tribe_cache_memory_budget_bytes", "summary": "The cache has a budget", "for": "0s",
            "severity": "critical"}
    put_rule(cluster["n2"], "budget", threshold=0, **rule)
    wait_for(recorder, "🔴 The cache has a budget")
    put_rule(cluster["n2"], "member-unreachable", **{"for": "0s"})
    assert ask(cluster["n3"], "GET", ALERTS)["evaluator"] == "n1"
    cluster["n1"].kill()
    wait_for(recorder, "🔴 A node of the cluster is unreachable (member: n1)")
    put_rule(cluster["n3"], "budget", threshold=1e15, **rule)
    wait_for(recorder, "✅ Over")
    cluster["n1"].start()
    wait_for(recorder, "✅ Over", 2)
    wait_until(lambda: ask(cluster["n1"], "GET", ALERTS)["alerts"] == [], "nothing is owed any more")
    assert len(recorder.lines()) == 4, recorder.lines()
    hooks = [(alert["labels"]["alertname"], alert["status"])
             for name, _, body in recorder.requests if name == "/hook" for alert in body["alerts"]]
    assert sorted(set(hooks)) == [("budget", "firing"), ("budget", "resolved"),
                                  ("member-unreachable", "firing"), ("member-unreachable", "resolved")]
    assert any(name == "/heartbeat" for name, _, _ in recorder.requests)


def test_a_failing_route_is_still_known_after_the_only_node_that_heard_of_it_is_killed(cluster, recorder):
    witness = cluster["n3"]

    def fail():
        event = {"kind": "request", "route": "/bookings", "status": 500, "duration": "20ms"}
        ask(witness, "POST", "/v1/metrics/events", {"events": [event]}, status=202)
        # A change of any rule makes the cluster check all rules at once.
        put_rule(witness, "errors", enabled=False)
        return any("fails every time" in line for line in recorder.lines())

    def read(path):
        with Connection(cluster["n2"].port) as client:
            return client.request("GET", path).body

    wait_until(fail, "the alert", 90, 1)
    # n2 neither got the failures nor checks the rules.
    wait_until(lambda: b'route="/bookings"' in read("/metrics"), "n2 has copied the failures", 30, 0.5)
    witness.kill()
    cluster["n1"].kill()
    assert b'tribe_app_failing{route="/bookings"} 1' in read("/metrics?scope=cluster")


def told(recorder: Recorder, status: str) -> Counter:
    """How often each rule's alert was sent with that status; a message that came twice counts once."""
    messages = {message_id: body for name, message_id, body in recorder.requests if name == "/hook"}
    return Counter(alert["labels"]["alertname"] for body in messages.values() for alert in body["alerts"]
                   if alert["status"] == status)


def test_alerts_about_applications_jobs_and_breakers_survive_the_node_that_sends_them(cluster, recorder):
    about_applications, about_jobs = {"breaker-open", "errors", "slow-responses"}, {
        "dead-jobs", "jobs-late", "jobs-without-workers"}
    node = cluster["n2"]
    ask(node, "POST", "/v1/breakers/payments/open?create", {"reason": "they are down"})
    ask(node, "POST", "/v1/metrics/events", {"events": [
        {"kind": "request", "route": "/", "status": 500, "duration": "3s"}] * 20}, status=202)
    late, dead = new_queue(), new_queue()
    with Connection(node.port) as client:
        enqueue(client, dead)
        [job] = lease(client, dead)
        assert settle(client, job, "fail", retry=False).status == 200
        enqueue(client, late)
    # Saving a rule has all rules checked at once, instead of within ten seconds.
    for rule in ("errors", "jobs-without-workers", "slow-responses"):
        put_rule(node, rule, **{"for": "0s"})
    put_rule(node, "jobs-late", threshold=0, endsAt=0)
    wait_until(lambda: told(recorder, "firing").keys() == about_applications | about_jobs, "each rule fires", 90)

    cluster["n1"].kill()
    ask(node, "POST", "/v1/breakers/payments/reset")
    for rule in ("errors", "slow-responses"):
        put_rule(node, rule, threshold=1_000, endsAt=1_000)
    # Two of them stay for 70 s after the loss of a member.
    wait_until(lambda: told(recorder, "resolved").keys() >= about_applications, "another node tells of the end", 160)

    cluster["n1"].start()
    with Connection(node.port) as client:
        [job] = lease(client, late, wait="20s")
        assert settle(client, job).status == 200
    put_rule(node, "dead-jobs", threshold=1)
    wait_until(lambda: told(recorder, "resolved").keys() >= about_jobs, "the other alerts end", 90)
    for status in ("firing", "resolved"):
        counts = told(recorder, status)
        assert [counts[rule] for rule in about_applications | about_jobs] == [1] * 6, counts
    summaries = [rule["summary"] for rule in ask(node, "GET", ALERTS)["rules"]
                 if rule["id"] in about_applications | about_jobs]

    def ends_in_slack() -> list[list[bool]]:
        return [[line.startswith("✅") for line in recorder.lines() if summary in line] for summary in summaries]

    wait_until(lambda: ends_in_slack() == [[False, True]] * 6, "Slack has each alert once, then its end", 30)


def test_alerts_tell_when_jobs_lose_a_copy_and_then_their_majority(cluster, recorder):
    rules = {"jobs-quorum-at-risk": "n1", "jobs-no-quorum": "n2"}
    for rule, victim in rules.items():
        put_rule(cluster["n3"], rule, **{"for": "0s"})
        assert rule not in told(recorder, "firing")
        cluster[victim].kill()
        wait_until(lambda rule=rule: rule in told(recorder, "firing"), rule, 60)
    for victim in rules.values():
        cluster[victim].start()
    wait_until(lambda: told(recorder, "resolved").keys() >= rules.keys(), "both end", 60)


def test_a_target_that_refuses_gets_the_message_when_it_said(cluster, recorder):
    recorder.answers = [(503, {"Retry-After": "2"})] * 2
    began = time.monotonic()
    put_rule(cluster["n1"], "memory", threshold=0, **{"for": "0s"})
    wait_for(recorder, "🔴")
    assert time.monotonic() - began >= 2


def test_silences_keep_alerts_listed_and_untold(cluster, recorder):
    node = cluster["n2"]
    silence = ask(node, "POST", f"{ALERTS}/silences", {"rule": "memory", "for": "1h", "reason": "we know"})
    put_rule(node, "memory", threshold=0, **{"for": "0s"})
    alert = wait_until(lambda: ask(node, "GET", ALERTS)["alerts"], "the alert is listed")[0]
    assert (alert["rule"], alert["silenced"], recorder.lines()) == ("memory", True, [])
    ask(cluster["n3"], "DELETE", f"{ALERTS}/silences?id={silence['id']}")
    wait_for(recorder, "🔴")


def test_a_test_message_says_what_each_target_answers(cluster, recorder):
    recorder.answers = [(404, {})]
    targets = ask(cluster["n3"], "POST", f"{ALERTS}/test")["targets"]
    assert sorted(target["taken"] for target in targets) == [False, True]
    assert [target.get("failure") for target in targets if not target["taken"]] == ["status 404"]


@pytest.mark.parametrize("rule, body, places", [
    ("new", {}, ["/series", "/threshold"]),
    ("memory", {"threshold": "high", "for": "soon", "severity": "bad", "color": 1},
     ["/threshold", "/for", "/severity", "/color"]),
    ("memory", {"threshold": 0.5, "endsAt": 0.7}, ["/endsAt"]),
])
def test_all_faults_of_a_rule_are_named_at_once(start_node, rule, body, places):
    problem = ask(start_node(), "PUT", f"{ALERTS}/rules/{rule}", body, status=422)
    assert sorted(fault["pointer"] for fault in problem["errors"]) == sorted(places)


def test_an_evaluator_that_keeps_dying_raises_an_alert(cluster, recorder):
    for _ in range(4):
        cluster["n1"].kill()
        cluster["n1"].start()
        cluster.wait_until_well(30)
    wait_until(lambda: any("keeps restarting (member: n1)" in line for line in recorder.lines()), "it alerts", 60)
