"""The shop's pages, and the worker that sends its receipts. The database, the bank and the mail are stand-ins."""
import time
from pathlib import Path
from typing import Any

from flask import Flask, Response, g, jsonify, request

from . import tribe

app = Flask(__name__)


@app.get("/products/<name>")
def product(name: str) -> Response:
    return jsonify(tribe.cached(f"product:{name}", lambda: find_product(name), ttl="1m", stale="1h", tags="products"))


@app.get("/rates")
def rates() -> Response:
    try:
        return jsonify(tribe.guarded("bank", fetch_rates))
    except (tribe.BreakerOpen, ConnectionError) as error:
        return jsonify(USD=1.0, fallback=type(error).__name__)


@app.put("/orders/<int:number>")
def order(number: int) -> tuple[Response, int]:
    try:
        job = tribe.enqueue("receipt", {"order": number}, key=f"order-{number}", queue="receipts")
    except tribe.Unavailable:
        return jsonify(error="Please send your order again."), 503
    return jsonify(job=job), 202


@app.cli.command()
def worker() -> None:
    """Send receipts."""
    tribe.work("receipts", {"receipt": send_receipt})


@app.before_request
def start_timer() -> None:
    g.began = time.monotonic()


@app.after_request
def count_request(response: Response) -> Response:
    tribe.track("request", route=route(), status=response.status_code, duration=round(time.monotonic() - g.began, 3))
    return response


@app.teardown_request
def report_error(error: BaseException | None) -> None:
    if error:
        tribe.track("error", route=route(), **tribe.describe(error))


def route() -> str:
    return request.url_rule.rule if request.url_rule else "unknown"


def find_product(name: str) -> dict[str, Any]:
    print("loading", name, flush=True)
    time.sleep(0.1)
    return {"name": name, "price": 12}


def fetch_rates() -> dict[str, float]:
    if Path("bank-is-down").exists():
        raise ConnectionError("the bank is down")
    return {"USD": 1.1}


def send_receipt(receipt: dict[str, int], job_id: str) -> None:
    # A job can run twice, so give a real mail service the job's id as its idempotency key.
    print(f"receipt for order {receipt['order']}, job {job_id}", flush=True)
