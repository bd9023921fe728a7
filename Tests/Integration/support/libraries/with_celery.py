"""Celery with Redis as its broker and result store: a task, a retry, a chain, a chord and a broadcast."""
import json
import os
import sys

from celery import Celery, chord
from redis.backoff import NoBackoff
from redis.retry import Retry

app = Celery("with_celery", broker=os.environ["REDIS_URL"], backend=os.environ["REDIS_URL"])
if addresses := os.environ.get("SENTINELS"):
    urls = ";".join(f"sentinel://{address}" for address in addresses.split())
    master = {"master_name": os.environ["SENTINEL_MASTER"], "sentinel_kwargs": {"retry": Retry(NoBackoff(), 0)}}
    app.conf.update(broker_url=urls, result_backend=urls, broker_transport_options=master,
                    result_backend_transport_options=master)


@app.task
def add(left, right):
    return left + right


@app.task
def total(numbers):
    return sum(numbers)


@app.task(bind=True)
def fail_once(task):
    if task.request.retries == 0:
        raise task.retry(countdown=0.1)
    return task.request.retries + 1


@app.task
def note(number):
    app.backend.client.rpush("results", number)


if __name__ == "__main__" and sys.argv[1:2] == ["enqueue"]:
    for number in range(int(sys.argv[2])):
        note.apply_async([number], ignore_result=True)
elif __name__ == "__main__":
    results = {
        "sum": add.delay(2, 3),
        "attempts": fail_once.delay(),
        "chain": (add.s(1, 1) | add.s(10)).delay(),
        "chord": chord(add.s(number, number) for number in range(10))(total.s()),
    }
    values = {name: result.get(timeout=30) for name, result in results.items()}
    print(json.dumps(values | {"workers": len(app.control.ping(timeout=10, limit=1))}))
