"""The application that `scripts/bench python` measures, written once for each library. It runs in .build-python.

    python_load.py get COUNT ROUNDS       prints the microseconds of processor time for each read, as JSON
    python_load.py cached COUNT           prints the same for a cached function of tribe_sdk, as a number
    python_load.py large COUNT            prints the same for a miss and a hit of each large value, as JSON
    python_load.py enqueue COUNT          enqueues empty jobs

LIBRARY says whose job this module declares. Each job adds one byte to the file that TALLY names.
"""
import asyncio
import json
import os
import statistics
import sys
import time
from collections.abc import Awaitable, Callable
from datetime import UTC, datetime
from decimal import Decimal
from importlib import import_module
from typing import Any

LIBRARY = os.environ["LIBRARY"]
REDIS_URL = os.environ["REDIS_URL"]
VALUE = {"id": 7, "name": "Across the Alps", "price": "19.90", "tags": ["hiking", "mountains"], "seats": 12}
ROW_COUNT = 1000

tally = os.open(os.environ["TALLY"], os.O_WRONLY | os.O_APPEND)


def count_job() -> None:
    os.write(tally, b".")


if LIBRARY == "tribe":
    import tribe_sdk

    tribe_job = tribe_sdk.job(count_job)
elif LIBRARY == "celery":
    app = import_module("celery").Celery(broker=REDIS_URL)
    enqueue_one = app.task(name="count_job", ignore_result=True)(count_job).delay
else:
    dramatiq = import_module("dramatiq")
    dramatiq.set_broker(import_module("dramatiq.brokers.redis").RedisBroker(url=REDIS_URL))
    enqueue_one = dramatiq.actor(count_job).send


def enqueue(count: int) -> None:
    if LIBRARY == "tribe":
        tribe_sdk.enqueue_many([tribe_job.prepare()] * count)
        return
    for _ in range(count):
        enqueue_one()


def time_blocking(read: Callable[[str], Any], count: int) -> float:
    began = time.process_time()
    for _ in range(count):
        assert read("tour")
    return (time.process_time() - began) / count * 1e6


async def time_async(read: Callable[[str], Awaitable[Any]], count: int) -> float:
    began = time.process_time()
    for _ in range(count):
        assert await read("tour")
    return (time.process_time() - began) / count * 1e6


async def time_reads(count: int, round_count: int) -> dict[str, float]:
    """The libraries take turns, so that a busy moment costs them alike. Only tribe_sdk also decodes the JSON."""
    blocking = import_module("redis").Redis.from_url(REDIS_URL)
    awaitable = import_module("redis.asyncio").Redis.from_url(REDIS_URL)
    blocking.set("tour", json.dumps(VALUE))
    assert tribe_sdk.set("tour", VALUE)

    rounds = []
    for _ in range(round_count):
        rounds.append({
            "tribe blocking": time_blocking(tribe_sdk.get, count),
            "redis blocking": time_blocking(blocking.get, count),
            "tribe async": await time_async(tribe_sdk.aget, count),
            "redis async": await time_async(awaitable.get, count),
        })
    await awaitable.aclose()
    return {name: statistics.median(each[name] for each in rounds) for name in rounds[0]}


def time_cached_function(count: int) -> float:
    @tribe_sdk.cached("tours:{id}", ttl="1h", tags="shop:{shop}", ignore="shop")
    def find_tour(id: str, shop: int = 3) -> dict[str, Any]:
        return VALUE

    find_tour("tour")
    return time_blocking(find_tour, count)


def time_large_values(count: int) -> dict[str, float]:
    """Each value has about 100 KB of JSON."""
    # Imported here, so that it adds nothing to the memory of the peers' workers.
    from pydantic import BaseModel

    class Tour(BaseModel):
        id: int
        name: str
        price: Decimal
        tags: list[str]
        seats: int

    rows = [VALUE | {"id": id} for id in range(ROW_COUNT)]
    return {
        **time_large_value("rows", rows, list[dict[str, Any]], count),
        **time_large_value("rows and a date", {"rows": rows, "at": datetime.now(UTC)}, dict[str, Any], count),
        **time_large_value("models", [Tour.model_validate(row) for row in rows], list[Tour], count),
    }


def time_large_value(name: str, value: object, hint: object, count: int) -> dict[str, float]:
    def load(key: str) -> object:
        return value

    load.__annotations__["return"] = hint
    find = tribe_sdk.cached("large:{key}", ttl="1h")(load)
    misses = []
    hits = []
    for _ in range(count):
        misses.append(time_blocking(find, 1))
        hits.append(time_blocking(find, 1))
        assert tribe_sdk.get("large:tour") and find.delete("tour")
    return {f"{kind} of {ROW_COUNT:,} {name}": statistics.median(times)
            for kind, times in (("a miss", misses), ("a hit", hits))}


if __name__ == "__main__":
    if sys.argv[1] == "get":
        print(json.dumps(asyncio.run(time_reads(int(sys.argv[2]), int(sys.argv[3])))))
    elif sys.argv[1] == "cached":
        print(time_cached_function(int(sys.argv[2])))
    elif sys.argv[1] == "large":
        print(json.dumps(time_large_values(int(sys.argv[2]))))
    else:
        enqueue(int(sys.argv[2]))
