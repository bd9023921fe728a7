"""The names and figures in alerts."""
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
