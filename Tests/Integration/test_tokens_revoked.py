"""A client whose token was revoked cannot report its own failures, so the node does."""
import json

import tokens
from cluster import tribe
from receiver import send
from resp_client import OK, RESPConnection
from upstash import Events
from waiting import wait_until

ROOT = tokens.bearer("root")


def test_only_revoked_tokens_that_keep_coming_raise_an_alert_which_can_be_silenced(start_node, tmp_path):
    names = ["shop", "worker", "replaced"]
    node = start_node(tokens=tokens.write(tmp_path / "tokens.json", [tokens.entry(name) for name in ["root", *names]]))

    def run(*words):
        return tribe(*words, "--url", f"http://127.0.0.1:{node.port}", TRIBE_TOKEN=tokens.text("root")).stdout

    def use(name):
        assert send(node, "GET", "/v1/cache/price", **tokens.bearer(name)).status in (401, 429)

    def alerted():
        send(node, "PUT", "/api/admin/alerts/rules/needs-attention", {"for": "0s"}, **ROOT)
        alerts = json.loads(send(node, "GET", "/api/admin/alerts", **ROOT).body)["alerts"]
        return {alert["labels"]["token"] for alert in alerts if alert["labels"].get("name") == "revoked_token_used"}

    def try_again():
        use("shop")
        use("scanner")
        assert worker.call("GET", "price").code == "NOAUTH"
        return len(alerted()) >= 2

    with RESPConnection(node.resp_port) as worker:
        assert worker.call("AUTH", tokens.text("worker")) == OK
        for name in names:
            run("token", "revoke", name)
        for _ in range(5):
            use("replaced")
        wait_until(try_again, "the alerts", 90, 1)
    assert alerted() == {"shop", "worker"}
    assert "keeps refusing a client that has the revoked token shop" in " ".join(run("status").split())

    silence = {"rule": "needs-attention", "labels": {"token": "shop"}, "for": "30d", "reason": "leaked"}
    assert send(node, "POST", "/api/admin/alerts/silences", silence, **ROOT).status < 300

    def issues():
        return " ".join(json.loads(send(node, "GET", "/api/health", **ROOT).body)["issues"])

    wait_until(lambda: "shop" not in issues() and "worker" in issues(), "only the leaked token is silenced")


def test_a_rest_subscriber_is_told_that_its_revoked_token_ends_the_subscription(start_node, tmp_path):
    node = start_node(tokens=tokens.write(tmp_path / "tokens.json", [tokens.entry("root"), tokens.entry("shop")]))
    with Events(node.port, f"/subscribe/news?_token={tokens.text('shop')}") as events:
        assert events.next() == b"subscribe,news,1"
        tribe("token", "revoke", "shop", "--url", f"http://127.0.0.1:{node.port}", TRIBE_TOKEN=tokens.text("root"))
        assert events.next() == b"unsubscribe,news,0" and events.is_ended()
