"""bullmq_load.py URL JOBS: adds so many empty jobs while a worker does them, and prints the seconds that it took."""
import asyncio
import sys
import time

from bullmq import Queue, Worker  # type: ignore[import-untyped, unused-ignore]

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


if __name__ == "__main__":
    asyncio.run(asyncio.wait_for(main(sys.argv[1], int(sys.argv[2])), SECONDS_MAX))
