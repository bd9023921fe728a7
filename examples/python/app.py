"""The shop's pages, and the job that sends its receipts. The database, the bank and the mail are stand-ins."""
import time
from pathlib import Path
from typing import Any

import tribe_sdk as tribe
import tribe_sdk.flask
from flask import Flask, Response, jsonify

app = Flask(__name__)
tribe_sdk.flask.install(app)


@app.get("/products/<name>")
def product(name: str) -> Response:
    return jsonify(find_product(name))


@app.get("/rates")
def rates() -> Response:
    try:
        return jsonify(fetch_rates())
    except (tribe.BreakerOpen, ConnectionError) as error:
        return jsonify(USD=1.0, fallback=type(error).__name__)


@app.put("/orders/<int:number>")
def order(number: int) -> tuple[Response, int]:
    try:
        job = send_receipt.using(idempotency_key=f"order-{number}").enqueue(number)
    except tribe.Unavailable:
        return jsonify(error="Please send your order again."), 503
    return jsonify(job=job), 202


@tribe.cached("product:{name}", ttl="1m", stale="1h", tags=["products"])
def find_product(name: str) -> dict[str, Any]:
    print("loading", name, flush=True)
    time.sleep(0.1)
    return {"name": name, "price": 12}


@tribe.breaker("bank")
def fetch_rates() -> dict[str, float]:
    if Path("bank-is-down").exists():
        raise ConnectionError("the bank is down")
    return {"USD": 1.1}


@tribe.job(queue="receipts")
def send_receipt(order: int) -> None:
    # A job can run twice, so give a real mail service this key as its idempotency key.
    print(f"receipt for order {order}, job {tribe.current_job().key}")
