"""Jobs are pushed to a receiver that fails in every way, while a node is killed every five seconds."""
import json
import random
import time
from collections import Counter, defaultdict
from concurrent.futures import ThreadPoolExecutor

import receiver
from cluster import ClusterMember
from http_client import BrokenAnswer
from job_groups import wait_until_settled
from receiver import Call, Receiver, Reply, send
from report import Target
from standardwebhooks import Webhook, WebhookVerificationError
from waiting import wait_until

from chaos import results
from chaos.results import Check
from chaos.stage import Stage, say

JOBS, SHORT_JOBS = 100_000, 4_000
QUEUES = [f"push-{number}" for number in range(8)]
BATCH = 250
JOBS_PER_SECOND = 1_000
KILL_SECONDS = 5
WAIT_SECONDS = 300
# By their weights. The stall outlasts the job's timeout.
REPLIES = [(Reply(), 80), (Reply(0), 5), (Reply(after=3), 1), (Reply(500), 7),
           (Reply(429, headers={"Retry-After": "1"}), 5), (Reply(410), 2)]


class Application:
    """Answers at random, and notes what it has seen and said."""

    def __init__(self, key: str) -> None:
        self.webhook = Webhook(key)
        self.random = random.Random(32)
        self.unverified = 0
        self.ids: defaultdict[int, set[str]] = defaultdict(set)
        self.accepted: set[str] = set()

    def answer(self, call: Call) -> Reply:
        try:
            job = self.webhook.verify(call.body, call.headers)
        except WebhookVerificationError:
            self.unverified += 1
            return Reply(401)
        self.ids[job["payload"]] |= {job["id"], call.headers["webhook-id"]}
        reply = self.random.choices([reply for reply, _ in REPLIES], [weight for _, weight in REPLIES])[0]
        if reply.status == 200:
            self.accepted.add(job["id"])
        return reply


def run(is_short: bool) -> tuple[str, bool]:
    count, key = SHORT_JOBS if is_short else JOBS, receiver.new_key()
    application, stage, kills = Application(key), Stage(settings=receiver.SETTINGS), 0
    receiver.give_keys(stage.cluster, key)
    with stage, Receiver(application.answer) as target, ThreadPoolExecutor(1) as pool:
        wait_until_settled(stage.nodes)
        for queue in QUEUES:
            ask(stage.nodes, "PUT", f"/v1/queues/{queue}", {"push": {"url": target.url}, "concurrency": 100})
        producing, deadline = pool.submit(produce, stage.nodes, count), time.monotonic() + WAIT_SECONDS
        while time.monotonic() < deadline and not (producing.done() and unfinished(stage.nodes) == 0):
            began, victim = time.monotonic(), random.choice(stage.nodes)
            victim.kill()
            time.sleep(1)
            victim.start()
            kills += 1
            say(f"kill {kills}, of {victim.id}: {len(target.calls):,} calls so far")
            time.sleep(max(0, began + KILL_SECONDS - time.monotonic()))
        acknowledged = producing.result()
        wait_until_settled(stage.nodes)
        states = states_of_jobs(stage.nodes[0])
    ends = Counter(states.values())
    checks: list[Check] = [
        Target("acknowledged jobs", len(acknowledged), count),
        Target("jobs that are neither completed nor dead",
               sum(states.get(job) not in ("completed", "dead") for job in acknowledged.values()), 0, True),
        Target("jobs that nobody enqueued", len(states.keys() - set(acknowledged.values())), 0, True),
        Target("jobs that were called under another id",
               sum(ids != {acknowledged[serial]} for serial, ids in application.ids.items()), 0, True),
        Target("jobs that are completed without a 200",
               sum(state == "completed" and job not in application.accepted for job, state in states.items()), 0, True),
        Target("calls that standardwebhooks refused", application.unverified, 0, True)]
    return results.told(checks, f"{count:,} jobs, {len(target.calls):,} calls, {kills} kills; "
                                f"{ends['completed']:,} completed, {ends['dead']:,} dead.")


def ask(nodes: list[ClusterMember], method: str, path: str, body: object = None, **headers: str) -> bytes:
    """Until some node has done all of it."""
    def attempt() -> bytes:
        try:
            answer = send(random.choice(nodes), method, path, body, **headers)
        except (OSError, BrokenAnswer):
            return b""
        return answer.body if answer.status < 300 and b'"missing"' not in answer.body else b""

    answer: bytes = wait_until(attempt, f"{method} {path} is answered", 60, 0.05)
    return answer


def produce(nodes: list[ClusterMember], count: int) -> dict[int, str]:
    """The id of each job, by its payload."""
    acknowledged: dict[int, str] = {}
    began = time.monotonic()
    for first in range(0, count, BATCH):
        time.sleep(max(0, began + first / JOBS_PER_SECOND - time.monotonic()))
        job = {"type": "t", "queue": QUEUES[first // BATCH % len(QUEUES)], "timeout": "2s", "maxAttempts": 4,
               "backoff": {"kind": "fixed", "base": "200ms"}}
        batch = {"jobs": [job | {"payload": serial} for serial in range(first, first + BATCH)]}
        answer = json.loads(ask(nodes, "POST", "/v1/jobs/batch", batch, **{"Idempotency-Key": str(first)}))
        acknowledged |= {serial: result["id"] for serial, result in enumerate(answer["results"], first)}
    return acknowledged


def unfinished(nodes: list[ClusterMember]) -> int:
    queues = json.loads(ask(nodes, "GET", "/v1/queues"))["items"]
    return sum(queue["counts"][state] for queue in queues for state in ("ready", "leased", "retrying", "scheduled"))


def states_of_jobs(node: ClusterMember) -> dict[str, str]:
    states: dict[str, str] = {}
    cursor = ""
    while cursor is not None:
        page = node.get("/v1/jobs?limit=1000" + (cursor and f"&cursor={cursor}"))
        states |= {job["id"]: job["state"] for job in page["items"]}
        cursor = page["next"]
    return states
