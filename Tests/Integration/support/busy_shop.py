"""What a shop does to a node, so that every view of its page has something to show. Names and texts carry markup, as
whoever writes them may."""
import json
import random
from typing import Any

from http_client import Connection, Response
from waiting import wait_until

MARKUP = "<img src=x onerror=alert(1)>"
ROUTES = ["/", "/products/{id}", "/cart", "/checkout", "/search", "/account/orders"]


def ask(client: Connection, method: str, path: str, kind: str, body: bytes) -> Response:
    """A node that has just joined, or stood still, answers 503 and changes nothing: ask again, as clients do."""
    def attempt() -> Response | None:
        answer = client.request(method, path, {"Content-Type": kind}, body)
        return None if answer.status == 503 else answer

    answer = wait_until(attempt, f"{method} {path} is answered")
    assert answer is not None and answer.status < 300, answer
    return answer


def post(client: Connection, path: str, body: Any) -> Any:
    return ask(client, "POST", path, "application/json", json.dumps(body).encode()).json()


def report_requests(client: Connection, count: int = 300, failing: float = 0.08) -> None:
    chance = random.Random(4)
    events: list[dict[str, Any]] = []
    for number in range(count):
        duration = round(chance.lognormvariate(4, 0.7) / 1_000, 5)
        status = 500 if chance.random() < failing else 200
        events.append({"kind": "request", "route": chance.choice(ROUTES), "status": status, "duration": duration})
        events.append({"kind": "query", "duration": round(chance.lognormvariate(1.5, 0.8) / 1_000, 5)})
        events.append({"kind": "user", "id": number % 90})
    for name, calls, failed in (("stripe", 40, 23), ("mail", 60, 1), ("search", 120, 0)):
        for number in range(calls):
            outcome = "failure" if number < failed else "success"
            events.append({"kind": "operation", "name": name, "outcome": outcome, "duration": "180ms"})
    for times, kind, route, message in (
            (14, "CardError", "/checkout", "Your card was declined by stripe: try_again_later"),
            (3, "TypeError", "/products/{id}", "Cannot read properties of undefined (reading 'price')"),
            (1, MARKUP, "/search", f"Unexpected token {MARKUP}")):
        events += [{"kind": "error", "class": kind, "route": route, "message": message}] * times
    for start in range(0, len(events), 1_000):
        post(client, "/v1/metrics/events", {"events": events[start:start + 1_000]})


def work_on_jobs(client: Connection) -> None:
    """Some wait, some are done, some have failed for good, one is under way."""
    def enqueue(queue: str, type: str, count: int, **members: Any) -> None:
        jobs = [{"queue": queue, "type": type, "payload": {"order": 1_000 + number, "to": "ada@example.com"}} | members
                for number in range(count)]
        post(client, "/v1/jobs/batch", {"jobs": jobs})

    def lease(queue: str, count: int) -> list[dict[str, Any]]:
        return post(client, f"/v1/queues/{queue}/lease", {"worker": "worker-1", "max": count})["jobs"]

    enqueue("mail", "send_receipt", 6, tags=["receipt"])
    enqueue("mail", "send_newsletter", 2, maxAttempts=1, payload={"subject": MARKUP, "to": ["ada", "grace"]})
    for job in lease("mail", 8):
        if job["type"] == "send_newsletter":
            error = {"class": "SMTPError", "message": f"550 mailbox unavailable {MARKUP}",
                     "detail": "at deliver (mail.ts:41:11)\nat run (worker.ts:12:5)"}
            post(client, f"/v1/jobs/{job['id']}/fail", {"token": job["token"], "error": error})
        else:
            post(client, f"/v1/jobs/{job['id']}/complete", {"token": job["token"], "result": {"delivered": True}})
    enqueue("mail", "send_receipt", 4)
    enqueue("reports", "monthly_report", 3, tags=["finance", MARKUP])
    lease("reports", 1)
    enqueue("images", "resize", 9, priority=3)
    enqueue("images", "cleanup", 2, delay="2h")


def use_breakers(client: Connection) -> None:
    """One has opened, one is closed, one was opened by hand."""
    def report(name: str, outcome: str, count: int) -> None:
        post(client, f"/v1/breakers/{name}/report", {"reports": [{"outcome": outcome, "duration": "90ms"}] * count})

    report("stripe", "success", 12)
    report("stripe", "failure", 30)
    report("mail", "success", 40)
    report("search", "success", 80)
    report("search", "failure", 2)
    override = {"reason": f"moving to the new API {MARKUP}", "for": "30m"}
    post(client, "/v1/breakers/recommendations/open?create", override)


def fill_cache(client: Connection) -> None:
    def put(key: str, body: bytes, kind: str, ttl: str = "1h") -> None:
        ask(client, "PUT", f"/v1/cache/{key}?ttl={ttl}&tags=shop", kind, body)

    for number in range(60):
        product = {"id": number, "name": f"Chair {number}", "price": 49.5, "stock": number % 7, "tags": ["home", None]}
        put(f"product:{number}", json.dumps([product] * (1 + number % 9)).encode(), "application/json")
    for number in range(25):
        put(f"session:{number:04x}", json.dumps({"user": number, "cart": [3, 5]}).encode(), "application/json", "20m")
    put("page:home", b"<!doctype html><h1>Chairs</h1><script>alert(1)</script>" * 90, "text/html")
    put("image:logo", bytes(range(256)) * 40, "image/png", "7d")
    put("%3Cimg%20src%3Dx%20onerror%3Dalert(1)%3E", MARKUP.encode(), "text/html")
    for number in range(200):
        client.request("GET", f"/v1/cache/product:{number % 70}")


def open_shop(port: int) -> None:
    with Connection(port) as client:
        for step in (fill_cache, work_on_jobs, use_breakers, report_requests):
            step(client)
