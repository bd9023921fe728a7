"""A site with little traffic hears of its failures, whatever happens to the Slack file or to a disk."""
import os

import pytest
from alerting import ALERTS, Recorder, ask, put_rule
from channels import grant, publish
from cluster import Cluster, tribe, write_secret
from receiver import send
from waiting import wait_until


@pytest.fixture
def slack():
    with Recorder() as recorder:
        yield recorder
        recorder.shutdown()


@pytest.fixture
def cluster(slack):
    cluster = Cluster(2, settings={"loops": 2, "jobPartitions": 1, "breakers": {"max": 16},
                                   "alerts": {"slackWebhookFile": "slack"}}, secret=True)
    for node in cluster.nodes:
        write_secret(node.folder / "slack", f"\ufeff{slack.url('/slack')} \r")
    try:
        yield cluster.start()
    finally:
        cluster.end()


def heard(slack, text, path="/slack"):
    return [line for line in slack.lines(path) if text in line]


def check_rules(node):
    put_rule(node, "errors", enabled=False)


def test_only_an_operation_or_a_method_that_always_fails_is_told_with_the_class_of_its_error(cluster, slack):
    def tell(node, *events):
        ask(cluster[node], "POST", "/v1/metrics/events", {"events": events}, 202)

    def call(name, outcome="failure"):
        return {"kind": "operation", "name": name, "outcome": outcome, "duration": 0.1}

    def error(name):
        return {"kind": "error", "class": "AuthError", "message": "no key for https://u:hunter2@pay", "route": name}

    def request(route, method, status):
        return {"kind": "request", "route": route, "method": method, "status": status, "duration": 0.1}

    def visit():
        tell("n1", request("/flaky", "GET", 200), request("/bookings", "GET", 200))
        tell("n2", call("mail"), error("mail"), call("declined"), request("/flaky", "GET", 500),
             request("/bookings", "POST", 500), error("/bookings"), request("/bookings", "GET", 200))
        check_rules(cluster["n1"])
        return len(lines := heard(slack, "fails every time")) > 1 and lines

    tell("n1", call("one bad job"), error("one bad job"))
    assert sorted(wait_until(visit, "the alerts", 90, 1)) == [
        "🔴 A route or an operation fails every time (latest error: AuthError) (operation: mail)",
        "🔴 A route or an operation fails every time (method POST, latest error: AuthError) (route: /bookings)"]
    summaries = [alert["summary"] for alert in ask(cluster["n1"], "GET", ALERTS)["alerts"]]
    assert sum("latest error: AuthError: no key for https://u:***@pay" in summary for summary in summaries) == 2
    tell("n1", call("mail", "success"), request("/bookings", "POST", 200))
    wait_until(lambda: check_rules(cluster["n1"]) or len(heard(slack, "✅")) == 2, "both all-clears", 90, 1)
    assert not heard(slack, "no key")


def test_alerts_outlive_a_bad_slack_file_and_a_hanging_disk(cluster, slack):
    node = cluster["n1"]
    write_secret(node.folder / "slack", "")
    assert send(node, "POST", "/v1/cluster/reload").status != 200
    put_rule(node, "up", summary="Up", series="tribe_uptime_seconds", labels={"node": "n2"}, threshold=-1)
    wait_until(lambda: heard(slack, "Up (node: n2)"), "a rule on another node's own metric", 30)

    # The cure is in a file that only rejected settings name.
    cluster.give_settings(node, generation=2, alerts={"slackWebhookFile": "new"})
    assert send(node, "POST", "/v1/cluster/reload").status != 200
    write_secret(node.folder / "new", slack.url("/new"))
    wait_until(lambda: check_rules(node) or heard(slack, "Up", "/new"), "the new URL is told", 30, 0.5)

    check_rules(node)
    draft = next(node.folder.rglob("registry")).with_suffix(".new")
    wait_until(lambda: not draft.exists(), "the registry is saved")
    os.mkfifo(draft)
    put_rule(cluster["n2"], "more", summary="More", series="tribe_members_missing", threshold=-1)
    wait_until(lambda: heard(slack, "More", "/new"), "the alert goes out unsaved", 30)
    assert ask(node, "GET", ALERTS)["evaluator"] == "n1"


def test_figures_and_probes_tell_the_truth(cluster):
    node = cluster["n1"]
    for number in range(16):
        ask(node, "POST", f"/v1/breakers/seller.{number}/acquire")
    failures = {"reports": [{"outcome": "failure"}] * 20}
    wait_until(lambda: ask(node, "POST", "/v1/breakers/new/report", failures)["state"] == "open", "it opens", 15, 0.2)
    for count, status in ("7", 200), ("-1", 422):
        answer = send(node, "POST", "/v1/breakers/new/report", {"reports": []}, **{"X-Tribe-Refused": count})
        assert answer.status == status
    publish(node, "news", 1)
    grant(node, "news")
    page = send(node, "GET", "/metrics?scope=cluster").body.decode().splitlines()
    assert {'tribe_breaker_denied_total{name="new"} 7', "tribe_cache_hits_total 0"} <= set(page)

    probes = [send(node, "GET", f"/readyz?{query}", Host="balancer.example") for query in ("majority", "verbose")]
    assert [probe.status for probe in probes] == [200, 403]
    node.settings_file.write_text("{")
    assert "have an error" in tribe("health", "--node", "no-such-node").stderr
