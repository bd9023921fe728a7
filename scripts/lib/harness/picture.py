"""Takes a picture of the dashboard while a made-up shop uses a cluster of three nodes."""
import argparse
import json
import math
import random
import subprocess
import tempfile
import time
from pathlib import Path
from typing import Any

from browser import Browser
from cluster import Cluster
from http_client import Connection
from job_groups import wait_until_at_rest
from resp_client import RESPConnection

WIDTH, HEIGHT = 1280, 1024
# The page needs this many seconds of figures for its rates.
WATCH_SECONDS = 30
COLOURS = 64
# Route: its share of all requests, and its usual time in seconds.
ROUTES = {"/": (30, 0.018), "/products/:id": (40, 0.035), "/search": (15, 0.09), "/cart": (10, 0.04),
          "/checkout": (5, 0.32)}
ERRORS = {"/search": ("TimeoutError", "The search service took too long"), "/cart": ("TypeError", "price is undefined"),
          "/checkout": ("CardError", "The card was declined")}
SERVICES = {"stripe": 0.24, "mail": 0.11, "search": 0.03}
QUEUES = {"mail": 4, "images": 2, "invoices": 1}


class Shop:
    def __init__(self, client: Connection, redis: RESPConnection):
        self.client = client
        self.redis = redis
        self.chance = random.Random(1)

    def post(self, path: str, body: object) -> Any:
        answer = self.client.request("POST", path, {"Content-Type": "application/json"}, json.dumps(body).encode())
        if answer.status >= 300:
            raise SystemExit(f"POST {path}: {answer}")
        return answer.json()

    def serve(self, second: int) -> None:
        """One second of business, which comes in waves."""
        load = 1 + 0.35 * math.sin(second / 31) + 0.15 * math.sin(second / 11)
        self.report(round(60 * load), slowdown=load)
        self.read_products(round(12 * load))
        self.run_jobs(load)
        self.redis.pipeline([["INCR", f"views:{product}"] for product in range(round(110 * load))])

    def report(self, requests: int, slowdown: float) -> None:
        chance = self.chance
        events: list[dict[str, object]] = []
        for route in chance.choices(list(ROUTES), [share for share, _ in ROUTES.values()], k=requests):
            has_failed = route in ERRORS and chance.random() < 0.003
            events.append({"kind": "request", "route": route, "status": 500 if has_failed else 200,
                           "duration": round(ROUTES[route][1] * slowdown * chance.lognormvariate(0, 0.4), 5)})
            events.append({"kind": "user", "id": chance.randrange(900)})
            if has_failed:
                kind, message = ERRORS[route]
                events.append({"kind": "error", "class": kind, "message": message, "route": route})
        for name, seconds in SERVICES.items():
            events += [{"kind": "operation", "name": name, "outcome": "success", "duration": seconds}] * round(
                chance.uniform(1, 4))
            self.post(f"/v1/breakers/{name}/report", {"reports": [{"outcome": "success", "duration": "90ms"}]})
        self.post("/v1/metrics/events", {"events": events})

    def read_products(self, count: int) -> None:
        for _ in range(count):
            path = f"/v1/cache/product:{int(self.chance.paretovariate(0.9))}"
            if self.client.request("GET", path).status == 404:
                self.client.request("PUT", f"{path}?ttl=1m", {"Content-Type": "application/json"}, b'{"price": 49}')

    def run_jobs(self, load: float) -> None:
        """Workers keep an even pace, so a few jobs wait while the shop is busy."""
        for queue, pace in QUEUES.items():
            jobs = [{"queue": queue, "type": queue, "payload": {}}] * max(1, round(pace * load))
            self.post("/v1/jobs/batch", {"jobs": jobs})
            for job in self.post(f"/v1/queues/{queue}/lease", {"worker": "shop", "max": pace})["jobs"]:
                self.post(f"/v1/jobs/{job['id']}/complete", {"token": job["token"]})


def take(cluster: Cluster, seconds: int, file: Path) -> None:
    node = cluster["n1"]
    with Browser() as browser, Connection(node.port) as client, RESPConnection(node.resp_port) as redis:
        shop, began = Shop(client, redis), time.monotonic()
        page = browser.open("about:blank", WIDTH, HEIGHT)
        for second in range(seconds):
            time.sleep(max(0.0, began + second - time.monotonic()))
            shop.serve(second)
            if second == max(0, seconds - WATCH_SECONDS):
                page.go(node.url)
        page.wait("""document.querySelector('h1').textContent === 'All is well' && document.querySelector('.plot')
            && [...document.querySelectorAll('.value')].every((value) => /^\\d/.test(value.textContent))""",
                  "all is well, and every figure is there", 60)
        page.screenshot(file, whole=False)


def main() -> None:
    parser = argparse.ArgumentParser(prog="scripts/picture", description=__doc__)
    parser.add_argument("--seconds", type=int, default=480, help="how long the shop runs first (default: 480)")
    parser.add_argument("--output", type=Path, default=Path("docs/dashboard.png"), help="the PNG to write")
    options = parser.parse_args()
    cluster = Cluster(3, settings={"cluster": "shop"})
    try:
        wait_until_at_rest(cluster.start(settled=False).nodes, 180)
        with tempfile.TemporaryDirectory() as folder:
            original = Path(folder) / "original.png"
            take(cluster, options.seconds, original)
            subprocess.run(["pngquant", "--force", "--nofs", "--strip", "--speed", "1", "--output", options.output,
                            str(COLOURS), original], check=True)
    finally:
        cluster.end()
    print(f"{options.output}: {options.output.stat().st_size:,} bytes")


if __name__ == "__main__":
    main()
