"""arq: a job, a delay, a retry, and a job that is not enqueued twice."""
import asyncio
import json
import os
from typing import ClassVar

from arq import Retry, create_pool
from arq.connections import RedisSettings
from arq.jobs import JobStatus
from arq.utils import poll


async def add(_context, left, right):
    return left + right


async def fail_once(context):
    if context["job_try"] == 1:
        raise Retry
    return context["job_try"]


class Settings:
    functions: ClassVar = [add, fail_once]
    redis_settings = RedisSettings.from_dsn(os.environ["REDIS_URL"])


async def result(job):
    """`Job.result` reads two keys without a transaction, and raises if the job ends between them. `status` has one."""
    async for waited in poll(0.05):
        if await job.status() == JobStatus.complete or waited > 30:
            return await job.result(timeout=0)


async def produce():
    pool = await create_pool(Settings.redis_settings)
    jobs = {
        "sum": await pool.enqueue_job("add", 2, 3, _job_id="once"),
        "delayed": await pool.enqueue_job("add", 3, 4, _defer_by=0.1),
        "attempts": await pool.enqueue_job("fail_once"),
    }
    again = await pool.enqueue_job("add", 2, 3, _job_id="once")
    values = {name: await result(job) for name, job in jobs.items()}
    print(json.dumps(values | {"again": again}))
    await pool.aclose()


if __name__ == "__main__":
    asyncio.run(produce())
