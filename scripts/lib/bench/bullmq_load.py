"""bullmq_load.py URL JOBS: adds so many empty jobs while a worker does them, and prints the seconds that it took.

bullmq_load.py URL JOBS SECONDS: runs so many at once for that long, and prints the seconds that each job took.
"""
import asyncio
import random
import sys
import time

from bullmq import Queue, Worker  # type: ignore[import-untyped, unused-ignore]
from paced import WARM_UP_COUNT, pause_between_jobs

BATCH = 100
CONCURRENCY = 16
SECONDS_MAX = 600


async def process(*_: object) -> None:
    pass


async def main(url: str, count: int) -> None:
    queue = Queue("bench", {"connection": url})
    worker = Worker("bench", process, {"connection": url, "concurrency": CONCURRENCY})
    completed: asyncio.Queue[None] = asyncio.Queue()
    worker.on("completed", lambda *_: completed.put_nowait(None))
    began = time.monotonic()
    for start in range(0, count, BATCH):
        await queue.addBulk([{"name": "job", "data": {"number": number}, "opts": {"removeOnComplete": True}}
                             for number in range(start, min(start + BATCH, count))])
    for _ in range(count):
        await completed.get()
    print(time.monotonic() - began)
    await worker.close(force=True)
    await queue.close()


async def time_jobs(url: str, count: int, seconds: float) -> None:
    queue = Queue("timed", {"connection": url})
    worker = Worker("timed", process, {"connection": url, "concurrency": count})
    completions: list[asyncio.Queue[None]] = [asyncio.Queue() for _ in range(count)]
    worker.on("completed", lambda job, _: completions[job.data["producer"]].put_nowait(None))

    async def time_job(producer: int) -> float:
        await asyncio.sleep(random.uniform(*pause_between_jobs(count)))
        began = time.monotonic()
        await queue.add("job", {"producer": producer}, {"removeOnComplete": True})
        await completions[producer].get()
        return time.monotonic() - began

    async def produce(producer: int) -> list[float]:
        for _ in range(WARM_UP_COUNT):
            await time_job(producer)
        end = time.monotonic() + seconds
        times = [await time_job(producer)]
        while time.monotonic() < end:
            times.append(await time_job(producer))
        return times

    print(*(each for times in await asyncio.gather(*map(produce, range(count))) for each in times))
    await worker.close(force=True)
    await queue.close()


if __name__ == "__main__":
    URL, COUNT = sys.argv[1], int(sys.argv[2])
    work = time_jobs(URL, COUNT, float(sys.argv[3])) if sys.argv[3:] else main(URL, COUNT)
    asyncio.run(asyncio.wait_for(work, SECONDS_MAX))
