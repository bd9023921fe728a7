"""What producers and workers were told, and which promises that breaks. All times are of one monotonic clock."""
import math
import threading
from collections import Counter, defaultdict
from dataclasses import dataclass

from report import Target

from chaos.results import FINDINGS_TOLD_MAX, Check
from chaos.stage import say

COPIES_MIN = 2


@dataclass(frozen=True)
class Delivery:
    """A job in the answer to a lease that was requested at `asked`. The serial number is its payload."""

    serial: int
    job_id: str
    token: str
    asked: float


@dataclass(frozen=True)
class Error:
    """A request that failed, or one item of it."""

    node: str
    began: float
    ended: float
    cause: str


@dataclass
class Outage:
    """From a fault until its victim has recovered."""

    node: str
    began: float
    ended: float = math.inf

    def excuses(self, error: Error) -> bool:
        return error.node == self.node and error.began <= self.ended and error.ended >= self.began


class Ledger:
    """Written by all client threads, and judged once they have ended."""

    def __init__(self) -> None:
        self.lock = threading.Lock()
        # By serial number: on how many disks the job was said to be (a duplicate does not say), and all its ids.
        self.acknowledged: dict[int, int | None] = {}
        self.ids: dict[int, set[str]] = defaultdict(set)
        # By serial number: the token of each acknowledged completion, and when that was.
        self.completions: dict[int, list[tuple[str, float]]] = {}
        self.deliveries: list[Delivery] = []
        self.errors: list[Error] = []
        self.outages: list[Outage] = []

    def note_enqueued(self, serial: int, job_id: str, copies: int | None) -> None:
        with self.lock:
            self.acknowledged.setdefault(serial, copies)
            self.ids[serial].add(job_id)

    def note_delivered(self, delivery: Delivery) -> None:
        with self.lock:
            self.deliveries.append(delivery)
            self.ids[delivery.serial].add(delivery.job_id)

    def note_completed(self, delivery: Delivery, now: float) -> None:
        with self.lock:
            self.completions.setdefault(delivery.serial, []).append((delivery.token, now))

    def note_error(self, error: Error) -> None:
        with self.lock:
            self.errors.append(error)

    def missing(self) -> set[int]:
        with self.lock:
            return self.acknowledged.keys() - self.completions.keys()

    def late_deliveries(self) -> list[Delivery]:
        """Tokens rise with each lease, so they also give away a lease that was already waiting when the job ended."""
        return [delivery for delivery in self.deliveries
                if any(delivery.asked > completed or delivery.token > token
                       for token, completed in self.completions.get(delivery.serial, []))]

    def errors_at_survivors(self) -> list[Error]:
        return [error for error in self.errors if not any(outage.excuses(error) for outage in self.outages)]

    def checks(self) -> list[Check]:
        """A row for each promise. Examples of what broke it go to standard error."""
        findings = {
            "acknowledged jobs never completed": [", ".join(self.ids[serial]) for serial in sorted(self.missing())],
            "jobs delivered after they were settled": [str(delivery) for delivery in self.late_deliveries()],
            "jobs enqueued twice": [", ".join(ids) for ids in self.ids.values() if len(ids) > 1],
            f"jobs acknowledged with fewer than {COPIES_MIN} copies": [
                f"copies: {copies}" for copies in self.acknowledged.values() if copies in range(COPIES_MIN)],
            "errors at survivors": [f"{error.node}: {error.cause}" for error in self.errors_at_survivors()],
        }
        for what, found in findings.items():
            for example, count in Counter(found).most_common(FINDINGS_TOLD_MAX):
                say(f"  {what} ({count}): {example}")
        return [Target(what, len(found), 0, True) for what, found in findings.items()]
