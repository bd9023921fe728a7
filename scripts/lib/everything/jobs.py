"""Jobs that complete, are retried, die, are pushed or come from a schedule. The ledger knows whether each has ended."""
import random
import time
from typing import Any

from chaos.job_ledger import Delivery, Ledger
from chaos.results import Check
from receiver import Call, Reply
from report import Target

from everything.activity import Activity, Session, Wrong, expect
from everything.nodes import Authorized, Refused

WORKED, PUSHED = ["mail", "reports", "imports"], "hooks"
# "flaky" fails its first attempt, "doomed" all of them.
TYPES = ["plain"] * 7 + ["flaky"] * 2 + ["doomed"]
ATTEMPTS = {"plain": 20, "flaky": 20, "doomed": 2}
LEASE_SECONDS = 10
TICK_SECONDS = 2
SCHEDULE = f"/v1/queues/{PUSHED}/schedules/tick"


class Jobs:
    def __init__(self) -> None:
        self.ledger = Ledger()
        self.serial = 0
        # A worker's settlements that have no response yet.
        self.unsettled: list[tuple[Delivery, str, str]] = []
        # The ids of the jobs of each tick.
        self.ticks: dict[str, set[str]] = {}
        self.scheduled_seconds = 0.0

    def begin(self, client: Authorized, push_url: str) -> None:
        client.ask("PUT", f"/v1/queues/{PUSHED}", {"push": {"url": push_url}})
        client.ask("PUT", SCHEDULE, {"cron": f"@every {TICK_SECONDS}s", "job": {"type": "tick"}})
        self.scheduled_seconds = -time.monotonic()

    def end_schedule(self, client: Authorized) -> None:
        client.ask("DELETE", SCHEDULE)
        self.scheduled_seconds += time.monotonic()

    def producers(self) -> list[Activity]:
        return [Activity("enqueues", 0.3, self._enqueue), Activity("purges of dead jobs", 30, self._purge)]

    def worker(self) -> Activity:
        return Activity("worker", 0.5, self._work)

    def answer_push(self, call: Call) -> Reply:
        job = call.json()
        if job["type"] == "tick":
            tick = next(tag for tag in job["tags"] if tag.startswith("tick:"))
            self.ticks.setdefault(tick, set()).add(job["id"])
            return Reply()
        # A push has no lease, and may be repeated after its answer: this delivery never counts as late.
        delivery = Delivery(job["payload"]["serial"], job["id"], "", 0)
        self.ledger.note_delivered(delivery)
        if job["type"] == "flaky" and job["attempt"] == 1:
            return Reply(500)
        self.ledger.note_completed(delivery, call.at)
        return Reply(410 if job["type"] == "doomed" else 200)

    def checks(self) -> list[Check]:
        # A tick at either end may or may not have fallen within the schedule's life.
        due = int(self.scheduled_seconds / TICK_SECONDS) - 1
        doubled = sum(len(ids) > 1 for ids in self.ticks.values())
        # Errors are noted by the activities, not in the ledger.
        promises = [check for check in self.ledger.checks() if check.row()[0] != "errors at survivors"]
        return [*promises, Target("ticks of the schedule that were pushed", len(self.ticks), due),
                Target("ticks with two jobs", doubled, 0, True)]

    def _enqueue(self, session: Session, _: int) -> None:
        """After a failure the next round sends the same job with the same key."""
        chance = random.Random(self.serial)
        kind = chance.choice(TYPES)
        job = {"type": kind, "queue": chance.choice([*WORKED, PUSHED]), "maxAttempts": ATTEMPTS[kind],
               "payload": {"serial": self.serial, "text": "x" * chance.randrange(2_000)},
               "delay": chance.choice(["0s", "0s", "2s"]), "backoff": {"kind": "fixed", "base": "1s"},
               "timeout": f"{LEASE_SECONDS}s"}
        answer = session.http().ask("POST", "/v1/jobs?keyFor=1m", job, {"Idempotency-Key": f"job-{self.serial}"})
        self.ledger.note_enqueued(self.serial, answer["id"], answer.get("copies"))
        self.serial += 1

    def _purge(self, session: Session, _: int) -> None:
        """Dead jobs would stay for 30 days."""
        for queue in [*WORKED, PUSHED]:
            session.http().ask("POST", f"/v1/queues/{queue}/purge", {"states": ["dead"]})

    def _work(self, session: Session, _: int) -> None:
        if not self.unsettled:
            asked, body = time.monotonic(), {"queues": random.sample(WORKED, len(WORKED)), "max": 50, "wait": "1s"}
            for job in session.http().ask("POST", "/v1/lease", body)["jobs"]:
                delivery = Delivery(job["payload"]["serial"], job["id"], job["token"], asked)
                self.ledger.note_delivered(delivery)
                self.unsettled.append((delivery, *outcome_and_state(job)))
        if self.unsettled:
            self._settle(session)

    def _settle(self, session: Session) -> None:
        settlements = [{"id": each.job_id, "token": each.token, "outcome": outcome}
                       for each, outcome, _ in self.unsettled]
        results = session.http().ask("POST", "/v1/jobs/settle", {"settlements": settlements})["results"]
        if failed := [result for result in results if result["status"] >= 500]:
            raise Refused(f"a settlement: {failed[0]}")
        settled, self.unsettled, now = self.unsettled, [], time.monotonic()
        for (delivery, _, state), result in zip(settled, results, strict=True):
            if result["status"] == 200 and state != "retrying":
                expect(result["state"], state, "the state of a settled job")
                self.ledger.note_completed(delivery, now)
            elif result["status"] != 200 and (result["status"] != 409 or now - delivery.asked < LEASE_SECONDS):
                raise Wrong(f"a settlement within its lease: {result}")


def outcome_and_state(job: dict[str, Any]) -> tuple[str, str]:
    """What the worker reports, and the state that this leads to."""
    if job["type"] == "doomed":
        return "fail", "dead" if job["attempt"] == job["maxAttempts"] else "retrying"
    return ("fail", "retrying") if job["type"] == "flaky" and job["attempt"] == 1 else ("complete", "completed")
