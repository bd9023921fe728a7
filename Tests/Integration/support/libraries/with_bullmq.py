"""BullMQ: a job, a delay, a priority, a retry and a flow, each awaited through the queue's stream of events."""
import asyncio
import json
import os
import sys

from bullmq import FlowProducer, Job, Queue, QueueEvents, Worker
from redis.asyncio import Sentinel
from redis.asyncio.retry import Retry
from redis.backoff import NoBackoff

OPTIONS = {"connection": os.environ["REDIS_URL"]}
if addresses := os.environ.get("SENTINELS"):
    finder = Sentinel([(host, int(port)) for host, port in (address.split(":") for address in addresses.split())],
                      sentinel_kwargs={"retry": Retry(NoBackoff(), 0)})
    # QueueEvents blocks for 10 s, and ends at its first timeout. The default is 5 s.
    master = finder.master_for(os.environ["SENTINEL_MASTER"], decode_responses=True, socket_timeout=30)
    OPTIONS = {"connection": master}


async def process(job, _token):
    if job.name == "fail-once":
        if job.attemptsMade == 0:
            raise RuntimeError("the first attempt fails")
        return job.attemptsMade + 1
    if job.name == "total":
        return sum((await job.getChildrenValues()).values())
    return sum(job.data)


async def work():
    worker = Worker("sums", process, OPTIONS | {"concurrency": 4})
    worker.on("error", lambda *error: print(*error, file=sys.stderr))
    await asyncio.Event().wait()


async def produce():
    queue, flows, completed = Queue("sums", OPTIONS), FlowProducer(OPTIONS), asyncio.Queue()
    events = QueueEvents("sums", OPTIONS | {"lastEventId": "0-0"})
    events.on("completed", lambda event, *_: completed.put_nowait(event["jobId"]))
    events.on("error", lambda *error: print(*error, file=sys.stderr))
    children = [{"name": "add", "queueName": "sums", "data": [number, number]} for number in range(10)]
    jobs = {
        "sum": await queue.add("add", [2, 3]),
        "delayed": await queue.add("add", [3, 4], {"delay": 100}),
        "urgent": await queue.add("add", [4, 5], {"priority": 1}),
        "attempts": await queue.add("fail-once", [], {"attempts": 2, "backoff": 50}),
        "flow": (await flows.add({"name": "total", "queueName": "sums", "data": [], "children": children}))["job"],
    }
    waiting = {job.id for job in jobs.values()}
    while waiting:
        waiting.discard(await asyncio.wait_for(completed.get(), 30))
    values = {name: (await Job.fromId(queue, job.id)).returnvalue for name, job in jobs.items()}
    print(json.dumps(values | await queue.getJobCounts("completed", "failed")))
    for part in (events, flows, queue):
        await part.close()


async def enqueue(count):
    queue = Queue("sums", OPTIONS)
    for number in range(count):
        await queue.add("add", [number], {"delay": 100 * (number % 2)})
    await queue.close()


if sys.argv[1:2] == ["enqueue"]:
    asyncio.run(enqueue(int(sys.argv[2])))
else:
    asyncio.run(work() if sys.argv[1:] == ["worker"] else produce())
