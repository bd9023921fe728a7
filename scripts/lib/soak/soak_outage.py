"""A mail service is down for an hour behind its breaker, and no pushed job dies of it."""
import argparse
import time

import receiver
from cluster import Cluster, ClusterMember
from receiver import Call, Receiver, Reply, send
from waiting import wait_until

JOB_SECONDS = 2
# They would be used up within the first minute.
JOB = {"type": "mail", "queue": "mail", "maxAttempts": 8, "backoff": {"kind": "fixed", "base": "5s"}}


class Mailer:
    """Handles a job as an application does: asks the breaker, calls the service, and reports."""

    def __init__(self, node: ClusterMember) -> None:
        self.node = node
        self.is_down = True

    def answer(self, _: Call) -> Reply:
        permit = send(self.node, "POST", "/v1/breakers/email/acquire").json()
        if not permit["allow"]:
            return Reply(500)
        outcome = {"token": permit["token"], "outcome": "failure" if self.is_down else "success", "duration": "20ms"}
        if send(self.node, "POST", "/v1/breakers/email/report", {"reports": [outcome]}).status >= 300:
            raise RuntimeError("the breaker refuses the report")
        return Reply(500 if self.is_down else 200)


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--minutes", type=float, default=60, help="of the outage (60)")


def prove(arguments: argparse.Namespace) -> tuple[str, bool]:
    cluster = Cluster(3, receiver.SETTINGS)
    receiver.give_keys(cluster, receiver.new_key())
    try:
        cluster.start()
        node, jobs = cluster.nodes[0], int(arguments.minutes * 60 / JOB_SECONDS)
        mailer = Mailer(cluster.nodes[1])
        with Receiver(mailer.answer) as target:
            send(node, "PUT", "/v1/queues/mail", {"push": {"url": target.url}, "breaker": "email"})
            for _ in range(jobs):
                send(node, "POST", "/v1/jobs", JOB)
                time.sleep(JOB_SECONDS)
            calls, recovered, mailer.is_down = len(target.calls), time.monotonic(), False

            def counts() -> dict[str, int]:
                found: dict[str, int] = node.get("/v1/queues/mail")["counts"]
                return found

            wait_until(lambda: counts()["completed"] + counts()["dead"] == jobs, "all jobs have ended", 900, 0.5)
            dead = counts()["dead"]
    finally:
        cluster.end()
    return (f"{jobs:,} jobs, {dead} dead. {calls:,} calls during the outage; all jobs had ended "
            f"{time.monotonic() - recovered:.0f} s after it."), dead == 0
