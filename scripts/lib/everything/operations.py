"""Activities around the data: breakers, an application's metrics, Prometheus, an open dashboard, and backups."""
import random
import time
from functools import partial
from pathlib import Path

from cluster import tribe
from deployed import TOKEN

from everything.activity import Activity, Session, expect, port
from everything.nodes import AuthorizedStream, Refused

ROUTES = 20
# The service behind the breaker is down for the first part of each period.
PERIOD_SECONDS, DOWN_SECONDS = 90, 30
EVENTS_PER_VISIT = 10


class Breaker:
    def __init__(self) -> None:
        self.state = "closed"
        self.recoveries = 0

    def call(self, session: Session, _: int) -> None:
        client = session.http()
        permit = client.ask("POST", "/v1/breakers/payments/acquire")
        self.recoveries += self.state != "closed" and permit["state"] == "closed"
        self.state = permit["state"]
        if permit["allow"]:
            outcome = "failure" if time.monotonic() % PERIOD_SECONDS < DOWN_SECONDS else "success"
            reports = [{"token": permit["token"], "outcome": outcome, "duration": "20ms"}]
            client.ask("POST", "/v1/breakers/payments/report", {"reports": reports})


def activities(breaker: Breaker, backup_file: Path) -> list[Activity]:
    return [Activity("breaker", 0.5, breaker.call), Activity("metrics", 0.5, report_metrics),
            Activity("Prometheus", 15, scrape), Activity("dashboard", EVENTS_PER_VISIT, watch_dashboard),
            Activity("backups", 100, partial(back_up, backup_file))]


def report_metrics(session: Session, number: int) -> None:
    route, duration = f"/page/{number % ROUTES}", f"{random.randint(1, 300)}ms"
    session.http().ask("POST", "/v1/metrics/events", {"events": [
        {"kind": "request", "route": route, "status": 200, "duration": duration},
        {"kind": "query", "duration": duration},
        {"kind": "error", "class": "TypeError", "message": f"number {number}", "route": route},
        {"kind": "user", "id": number},
        {"kind": "operation", "name": "payments", "outcome": "success", "duration": duration},
        {"kind": "counter", "name": "orders", "value": 1, "labels": {"plan": "pro"}},
        {"kind": "gauge", "name": "carts", "value": number % 100},
        {"kind": "timing", "name": "invoice", "value": duration}]})


def scrape(session: Session, _: int) -> None:
    page = session.http().request("GET", "/metrics?scope=cluster")
    expect((page.status, b"orders" in page.body), (200, True), "/metrics, and whether it has the application's counter")


def watch_dashboard(session: Session, _: int) -> None:
    with AuthorizedStream(port(session.node(), "http"), "/v1/metrics/stream") as stream:
        expect(stream.status, 200, "the dashboard's stream")
        for _ in range(EVENTS_PER_VISIT):
            stream.next_event()


def back_up(file: Path, session: Session, _: int) -> None:
    made = tribe("backup", str(file), "--cache", TRIBE_URL=session.node().url, TRIBE_TOKEN=TOKEN)
    if made.returncode != 0:
        raise Refused(made.stderr.strip())
    expect(tribe("backup", "--check", str(file)).returncode, 0, "the exit code of `tribe backup --check`")
