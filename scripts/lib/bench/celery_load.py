"""celery_load.py URL JOBS: adds so many empty tasks, one by one, while a worker in this process does them."""
import os
import sys
import threading

from celery import Celery  # type: ignore[import-untyped, unused-ignore]

URL, COUNT = sys.argv[1], int(sys.argv[2])
app = Celery("bench", broker=URL, backend=URL)
done = threading.Semaphore(0)


def empty(number: int) -> int:
    done.release()
    return number


task = app.task(empty, name="empty")


def produce() -> None:
    for number in range(COUNT):
        task.apply_async([number]).forget()
    for _ in range(COUNT):
        done.acquire()
    os._exit(0)


if __name__ == "__main__":
    threading.Thread(target=produce, daemon=True).start()
    app.worker_main(["--quiet", "worker", "--pool", "solo", "--without-mingle", "--without-gossip"])
