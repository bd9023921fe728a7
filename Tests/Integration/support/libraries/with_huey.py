"""huey: a task, a priority, a retry and a pipeline."""
import json
import os

from huey import PriorityRedisHuey

huey = PriorityRedisHuey("sums", url=os.environ["REDIS_URL"], store_intermediate_errors=False)


@huey.task()
def add(left, right):
    return left + right


@huey.task(retries=1)
def fail_once():
    attempts = huey.storage.conn.incr("huey-attempts")
    if attempts == 1:
        raise RuntimeError("the first attempt fails")
    return attempts


def produce():
    results = {"sum": add(2, 3), "urgent": add(4, 5, priority=1), "attempts": fail_once()}
    pipeline = huey.enqueue(add.s(1, 1).then(add, 10))
    values = {name: result.get(blocking=True, timeout=30) for name, result in results.items()}
    print(json.dumps(values | {"pipeline": pipeline.get(blocking=True, timeout=30)}))


if __name__ == "__main__":
    # A task is known by the name of its module, which must be the same as in the worker.
    import with_huey

    with_huey.produce()
