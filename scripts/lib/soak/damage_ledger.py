"""The data of a trial of `scripts/soak damage`, and the audit that compares a node's answers with it."""
import random
from collections import Counter
from dataclasses import dataclass, field
from typing import Any

from cluster import ClusterMember
from receiver import send
from resp_client import CACHE, OK, Error, RESPConnection

QUEUES = [f"q{number}" for number in range(8)]
RULED_QUEUES = QUEUES[::2]
# Above the number of jobs, so that no rule or limit holds one back.
CONCURRENCY = 500
SCHEDULE_PATH = "/v1/queues/q0/schedules/leap-day"
CRON = "0 3 29 2 *"
SCHEDULED_PAYLOAD = "from the schedule"
STEP_NAMES = ("charge", "ship")

Document = dict[str, Any]


class Refused(Exception):
    pass


def change(node: ClusterMember, method: str, path: str, body: Document | None = None) -> Document:
    answer = send(node, method, path, body)
    assert answer.status < 300, (path, answer)
    return dict(answer.json())


@dataclass
class Ledger:
    """The acknowledged writes. Each value is the payload of a job, and is set in databases 8 and 16 under its id."""

    values: dict[str, str] = field(default_factory=dict)
    # Results, by job and by the name of the step.
    steps: dict[str, dict[str, str]] = field(default_factory=dict)
    completed: set[str] = field(default_factory=set)

    @staticmethod
    def configure(node: ClusterMember) -> None:
        change(node, "PUT", "/v1/breakers/mail", {"minimumCalls": 7})
        for queue in RULED_QUEUES:
            change(node, "PUT", f"/v1/queues/{queue}", {"concurrency": CONCURRENCY})
        change(node, "PUT", SCHEDULE_PATH, {"cron": CRON, "job": {"type": "t", "payload": SCHEDULED_PAYLOAD}})

    def write(self, node: ClusterMember, rng: random.Random, rounds: int) -> None:
        with RESPConnection(node.resp_port) as redis:
            for number in range(rounds):
                value = rng.randbytes(rng.choice([8, 100])).hex()
                body: Document = {"type": "t", "queue": QUEUES[number % len(QUEUES)], "payload": value}
                if number % 5 == 0:
                    body["limit"] = {"key": f"customer{number}", "concurrency": CONCURRENCY}
                job = change(node, "POST", "/v1/jobs", body)
                for database in (8, CACHE):
                    replies = redis.pipeline([("SELECT", database), ("SET", job["id"], value)])
                    assert replies == [OK, OK], replies
                self.values[job["id"]] = value

    def work(self, node: ClusterMember, rng: random.Random, step: str) -> None:
        """Saves a step of one job in each queue. Most of these jobs then wait for a worker again."""
        for queue in QUEUES:
            (job,) = change(node, "POST", f"/v1/queues/{queue}/lease", {"max": 1})["jobs"]
            path = f"/v1/jobs/{job['id']}"
            result = rng.randbytes(20).hex()
            change(node, "POST", f"{path}/step", {"token": job["token"], "name": step, "result": result})
            self.steps.setdefault(job["id"], {})[step] = result

            ending = "complete" if queue in QUEUES[:2] else "release"
            change(node, "POST", f"{path}/{ending}", {"token": job["token"]})
            if ending == "complete":
                self.completed.add(job["id"])


class Audit:
    """Reads everything in the ledger, and leases all jobs. A changed value has no excuse, and fails an assertion."""

    def __init__(self, node: ClusterMember, ledger: Ledger) -> None:
        self.node = node
        self.ledger = ledger
        # By kind: the data that an answer lacked without saying so.
        self.lost: Counter[str] = Counter()
        # The kinds of data for which the node answered with an error.
        self.refused: list[str] = []
        # Jobs whose own answers name their damage.
        self.corrupt: set[str] = set()
        self.jobs: dict[str, Document] = {}

        checks = {"jobs": self.read_jobs, "steps": self.read_steps, "rules": self.read_rules,
                  "durable keys": lambda: self.read_keys(8), "cache keys": lambda: self.read_keys(CACHE),
                  "leases": self.lease_jobs}
        for kind, check in checks.items():
            try:
                check()
            except Refused:
                self.refused.append(kind)
        if send(node, "GET", "/v1/breakers/mail").json().get("settings", {}).get("minimumCalls") != 7:
            if "registry" in str(node.issues()):
                self.refused.append("settings")
            else:
                self.lost["settings"] += 1

    def ask(self, method: str, path: str, body: Document | None = None) -> Document:
        answer = send(self.node, method, path, body)
        if answer.status >= 500:
            raise Refused
        return dict(answer.json())

    def read_jobs(self) -> None:
        for job, value in self.ledger.values.items():
            found = self.ask("GET", f"/v1/jobs/{job}")
            assert found.get("payload") in (value, None), f"a changed payload: {found}"
            if "state" in found:
                self.jobs[job] = found
            else:
                self.lost["jobs"] += 1

    def read_steps(self) -> None:
        for job in sorted(self.ledger.steps.keys() & self.jobs.keys()):
            answer = self.ask("GET", f"/v1/jobs/{job}/steps")
            if "damaged" in answer.get("detail", ""):
                self.corrupt.add(job)
                continue
            found = {step["name"]: step.get("result") for step in answer.get("steps", [])}
            assert found.items() <= self.ledger.steps[job].items(), f"a changed step of job {job}: {found}"
            # A job without its payload never runs again, so it cannot repeat a step.
            if self.jobs[job].get("payload") is not None:
                self.lost["steps"] += len(self.ledger.steps[job]) - len(found)

    def read_rules(self) -> None:
        for queue in RULED_QUEUES:
            self.lost["rules"] += self.ask("GET", f"/v1/queues/{queue}").get("concurrency") != CONCURRENCY
        schedule = self.ask("GET", SCHEDULE_PATH)
        self.lost["schedules"] += schedule.get("cron") != CRON or schedule["job"].get("payload") != SCHEDULED_PAYLOAD

    def read_keys(self, database: int) -> None:
        """The cache may lose a key, but must not change it."""
        with RESPConnection(self.node.resp_port, timeout=60) as redis:
            _, found = redis.pipeline([("SELECT", database), ("MGET", *self.ledger.values)])
        if isinstance(found, Error):
            raise Refused
        for reply, (key, value) in zip(found, self.ledger.values.items(), strict=True):
            assert reply in (value.encode(), None), f"a changed key in database {database}: {key} is {reply!r}"
        if database == 8:
            self.lost["durable keys"] += found.count(None)

    def lease_jobs(self) -> None:
        leased = set()
        for queue in self.ask("GET", "/v1/queues")["items"]:
            body = {"queues": [queue["name"]], "max": 100, "lease": "1h"}
            while jobs := self.ask("POST", "/v1/lease", body).get("jobs"):
                for job in jobs:
                    expected = self.ledger.values.get(job["id"], SCHEDULED_PAYLOAD)
                    assert job.get("payload") == expected, f"a worker got a wrong payload: {job}"
                    assert job["id"] not in leased, f"leased twice: {job}"
                    leased.add(job["id"])

        for job, before in self.jobs.items():
            if job not in leased:
                self.explain_idle(job)
            elif before.get("payload") is None:
                self.lost["payloads"] += 1

    def explain_idle(self, job: str) -> None:
        """No worker got this job. It must be completed, dead of its damage, or still leased from an earlier audit."""
        found = self.ask("GET", f"/v1/jobs/{job}")
        is_completed = job in self.ledger.completed
        if found.get("state") == "dead" and "corrupt" in str(found):
            self.corrupt.add(job)
        elif found.get("payload") is None:
            self.lost["finished payloads" if is_completed else "payloads"] += 1
        elif found["state"] != ("completed" if is_completed else "leased"):
            self.lost["job states"] += 1
