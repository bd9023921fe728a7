"""The names, figures and errors in alerts."""
import urllib.parse

from cluster import tribe
from job_clusters import planned
from pushing import enqueue
from receiver import Receiver, send
from waiting import wait_until

QUEUE = "shop \u0600<!channel>\u0301"


def let_a_job_die(node):
    enqueue(node, QUEUE, maxAttempts=1)
    (job,) = send(node, "POST", f"/v1/queues/{urllib.parse.quote(QUEUE)}/lease", {}).json()["jobs"]
    send(node, "POST", f"/v1/jobs/{job['id']}/fail", {"token": job["token"]})


def test_a_name_stays_text_and_the_value_follows_its_figure_without_a_second_message():
    with Receiver() as slack, planned(1) as cluster:
        (node,) = cluster.nodes
        node.settings["TRIBE_SLACK_WEBHOOK_URL"] = slack.url
        cluster.start()
        let_a_job_die(node)
        assert "&lt;!channel&gt;" in wait_until(lambda: slack.calls, "the alert", 60)[0].json()["text"]
        let_a_job_die(node)
        wait_until(lambda: any(line.startswith("dead-jobs") and float(line.split()[2]) == 2
                               for line in tribe("alerts", "--url", node.url).stdout.splitlines()), "2 jobs", 60, 0.5)
        assert len(slack.calls) == 1


def test_a_target_gets_the_text_of_an_error_only_once_a_setting_allows_it():
    def messages_about(queue: str) -> list[str]:
        for _ in range(2):
            enqueue(node, queue, type="invoice")
            (job,) = send(node, "POST", f"/v1/queues/{queue}/lease", {}).json()["jobs"]
            error = {"class": "UniqueViolation", "message": "ann@example.com exists"}
            send(node, "POST", f"/v1/jobs/{job['id']}/fail", {"token": job["token"], "error": error, "retryIn": "1h"})

        def received() -> list[str]:
            # Saving a rule has all rules checked at once.
            send(node, "PUT", "/api/admin/alerts/rules/jobs-failing", {"for": "0s"})
            calls = {call.target: call.body.decode() for call in target.calls if queue.encode() in call.body}
            return list(calls.values()) if len(calls) == 2 else []

        return wait_until(received, "both targets have the alert", 30, 0.2)

    with Receiver() as target:
        alerts = {"webhooks": [{"url": f"{target.url}/hook"}]}
        with planned(1, alerts=alerts) as cluster:
            (node,) = cluster.nodes
            node.settings["TRIBE_SLACK_WEBHOOK_URL"] = f"{target.url}/slack"
            cluster.start()
            for message in messages_about("discreet"):
                assert "type invoice" in message and "UniqueViolation" in message and "ann@" not in message

            cluster.give_settings(node, generation=2, alerts=alerts | {"errorText": True})
            assert tribe("reload", "--url", node.url).returncode == 0
            for message in messages_about("outspoken"):
                assert "UniqueViolation: ann@example.com exists" in message
