"""dramatiq with Redis as its broker and result store: a message, a delay, a retry, a pipeline and a group."""
import json
import os

import dramatiq
from dramatiq.brokers.redis import RedisBroker
from dramatiq.results import Results
from dramatiq.results.backends import RedisBackend

broker = RedisBroker(url=os.environ["REDIS_URL"])
broker.add_middleware(Results(backend=RedisBackend(url=os.environ["REDIS_URL"])))
dramatiq.set_broker(broker)
WAIT = {"block": True, "timeout": 30_000}


@dramatiq.actor(store_results=True)
def add(left, right):
    return left + right


@dramatiq.actor(store_results=True, min_backoff=10, max_backoff=50)
def fail_once():
    attempts = broker.client.incr("dramatiq-attempts")
    if attempts == 1:
        raise RuntimeError("the first attempt fails")
    return attempts


if __name__ == "__main__":
    results = {
        "sum": add.send(2, 3),
        "delayed": add.send_with_options(args=(3, 4), delay=100),
        "attempts": fail_once.send(),
        "pipeline": (add.message(1, 1) | add.message(10)).run(),
    }
    group = dramatiq.group(add.message(number, number) for number in range(10)).run()
    values = {name: result.get_result(**WAIT) for name, result in results.items()}
    print(json.dumps(values | {"group": sum(group.get_results(**WAIT))}))
