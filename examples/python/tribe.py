"""Tribe's cache, jobs, breakers and metrics over HTTP, with failover. Copy this file into your application."""
import logging
import os
import queue
import socket
import threading
import time
import traceback
import uuid
from collections.abc import Callable
from typing import Any, TypeVar
from urllib.parse import quote

import httpx

Result = TypeVar("Result")
Handler = Callable[[Any, str], Any]

URLS = os.environ.get("TRIBE_URL", "http://localhost:8080,http://localhost:8081,http://localhost:8082").split(",")
NAME = f"{socket.gethostname()}-{os.getpid()}"

# A node that is silent for NODE_SECONDS is asked last for the next SKIP_SECONDS.
NODE_SECONDS = 1
SKIP_SECONDS = 10
# The limit for a call that has a fallback. It leaves time to ask a second node.
PAGE_SECONDS = 1.5
# The limit for a call that has none. It outlasts a failover.
FAILOVER_SECONDS = 10
LEASE_SECONDS = 30
POLL_SECONDS = 5

log = logging.getLogger("tribe")
http = httpx.Client(headers={"X-Tribe-Client": NAME})
if "TRIBE_TOKEN" in os.environ:
    http.headers["Authorization"] = "Bearer " + os.environ["TRIBE_TOKEN"]
skipped_until: dict[str, float] = {}
events: queue.Queue[dict[str, Any]] = queue.Queue(10_000)


class Unavailable(Exception):
    """No node answered in time. The request may still have taken effect."""


class Refused(Exception):
    """A node rejected the request. The message is its explanation."""


class BreakerOpen(Exception):
    """The guarded call was not made."""


def cached(key: str, load: Callable[[], Any], **options: str) -> Any:
    """Returns the key's JSON value, which only one caller loads. The options are `ttl`, `stale` and `tags`."""
    path = "/v1/cache/" + quote(key, safe="")
    try:
        answer = read_or_lease(path)
    except Unavailable:
        return load()
    token = answer.headers.get("X-Tribe-Refresh")

    def reload() -> Any:
        lease = {"X-Tribe-Refresh": token}
        try:
            value = load()
        except Exception:
            in_background(tell, "DELETE", path + "/refresh", headers=lease)
            raise
        in_background(tell, "PUT", path, params=options, json=value, headers=lease)
        return value

    if answer.status_code == 404:
        return reload() if token else load()
    if token:
        in_background(reload)
    return content_of(answer)


def read_or_lease(path: str) -> httpx.Response:
    deadline = time.monotonic() + PAGE_SECONDS
    # With this name, a repeated request does not wait for its own lease.
    name = {"X-Tribe-Refresh": uuid.uuid4().hex}
    query = {"refresh": LEASE_SECONDS}
    answer = call("GET", path, seconds=PAGE_SECONDS, params=query, headers=name)
    if answer.status_code != 404 or "X-Tribe-Refresh" in answer.headers:
        return answer

    # Another caller is loading the value.
    return call("GET", path, seconds=deadline - time.monotonic(), wait=1, params=query | {"wait": 1}, headers=name)


def enqueue(job_type: str, payload: Any, key: str | None = None, **options: Any) -> str:
    """Returns the job's id once it is on disk. Calls with the same `key` add only one job."""
    job = {"type": job_type, "payload": payload, **options}
    answer = call("POST", "/v1/jobs", json=job, headers={"Idempotency-Key": quote(key or uuid.uuid4().hex)})
    return str(content_of(answer)["id"])


def work(queue_name: str, handlers: dict[str, Handler]) -> None:
    """Runs jobs forever. A handler gets the payload and the job's id, and returns a JSON value."""
    wanted = {"max": 1, "lease": LEASE_SECONDS, "wait": POLL_SECONDS, "types": list(handlers), "worker": NAME}
    while True:
        try:
            answer = call("POST", f"/v1/queues/{queue_name}/lease", wait=POLL_SECONDS, json=wanted)
        except Unavailable as error:
            log.warning("%s", error)
            continue
        for job in content_of(answer)["jobs"]:
            run(job, handlers[job["type"]])


def run(job: dict[str, Any], handler: Handler) -> None:
    path = f"/v1/jobs/{job['id']}"
    token = {"token": job["token"]}
    done = threading.Event()

    def renew() -> None:
        while not done.wait(LEASE_SECONDS / 3):
            tell("POST", path + "/extend", json=token | {"lease": LEASE_SECONDS})

    in_background(renew)
    try:
        tell("POST", path + "/complete", json=token | {"result": handler(job["payload"], job["id"])})
    except Exception as error:
        log.exception("job %s failed", job["id"])
        tell("POST", path + "/fail", json=token | {"error": describe(error) | {"detail": traceback.format_exc()}})
    finally:
        done.set()


def guarded(name: str, action: Callable[[], Result]) -> Result:
    """Calls `action` through the named circuit breaker, or raises `BreakerOpen`."""
    path = "/v1/breakers/" + quote(name, safe="")
    try:
        permit = content_of(call("POST", path + "/acquire", seconds=PAGE_SECONDS))
    except Unavailable:
        return action()
    if not permit["allow"]:
        raise BreakerOpen(name)

    report = {"token": permit["token"], "outcome": "success"}
    began = time.monotonic()
    try:
        return action()
    except Exception as error:
        report |= {"outcome": "failure", "class": type(error).__name__}
        if isinstance(error, httpx.HTTPStatusError):
            report["status"] = error.response.status_code
        raise
    finally:
        report["duration"] = round(time.monotonic() - began, 3)
        in_background(tell, "POST", path + "/report", repeat=False, json={"reports": [report]})
        track("operation", name=name, outcome=report["outcome"], duration=report["duration"])


def track(kind: str, **fields: Any) -> None:
    """Queues an event for the metrics. It never blocks."""
    try:
        events.put_nowait({"kind": kind, **fields})
    except queue.Full:
        log.warning("too many events are waiting, so one was dropped")


def describe(error: BaseException) -> dict[str, str]:
    return {"class": type(error).__name__, "message": str(error)}


def send_events() -> None:
    while True:
        time.sleep(1)
        while batch := [events.get() for _ in range(min(events.qsize(), 1000))]:
            tell("POST", "/v1/metrics/events", repeat=False, json={"events": batch})


def call(method: str, path: str, *, seconds: float = FAILOVER_SECONDS, wait: float = 0, repeat: bool = True,
         **request: Any) -> httpx.Response:
    """Asks the nodes in turn, for `seconds` in all. `wait` is the time that the request tells a node to wait."""
    deadline = time.monotonic() + seconds
    while (now := time.monotonic()) < deadline:
        url = min(URLS, key=lambda node: max(skipped_until.get(node, now), now))
        try:
            answer = http.request(method, url + path, timeout=min(NODE_SECONDS + wait, deadline - now), **request)
            if answer.status_code != 503:
                skipped_until.pop(url, None)
                return answer
        except httpx.TransportError as error:
            log.info("%s: %r", url, error)

        skipped_until[url] = time.monotonic() + SKIP_SECONDS
        if not repeat:
            break
        # Without a pause, nodes that refuse at once would be asked in a tight loop.
        time.sleep(0.05)
    raise Unavailable(f"no node answered {method} {path}")


def tell(method: str, path: str, **options: Any) -> None:
    """Makes a call whose failure is only worth logging."""
    try:
        content_of(call(method, path, **options))
    except (Unavailable, Refused) as error:
        log.warning("%s", error)


def content_of(answer: httpx.Response) -> Any:
    if answer.is_error:
        raise Refused(answer.text)
    return answer.json() if answer.content else None


def in_background(action: Callable[..., object], *arguments: Any, **options: Any) -> None:
    threading.Thread(target=action, args=arguments, kwargs=options, daemon=True).start()


in_background(send_events)
