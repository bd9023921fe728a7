"""celery_load.py URL JOBS: adds so many empty tasks, one by one, while a worker in this process does them.

celery_load.py URL JOBS SECONDS: runs so many at once for that long, in Celery's default pool of processes, and prints
the seconds that each took until its result arrived. The caller must end the pool's processes.
"""
import os
import sys
import threading
import traceback
from concurrent.futures import ThreadPoolExecutor

from celery import Celery, signals  # type: ignore[import-untyped, unused-ignore]
from paced import pause_between_jobs, time_calls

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


def time_tasks() -> None:
    def run_task() -> None:
        # Celery takes every thread of a worker for a task, which should not wait for another.
        task.apply_async([0]).get(timeout=30, disable_sync_subtasks=False)

    def time_producer(_number: int) -> list[float]:
        return time_calls(run_task, float(sys.argv[3]), pause_between_jobs(COUNT))

    # The worker has replaced sys.stdout and sys.stderr with its log.
    try:
        with ThreadPoolExecutor(COUNT) as pool:
            times = [each for found in pool.map(time_producer, range(COUNT)) for each in found]
    except Exception:  # noqa: BLE001
        traceback.print_exc(file=sys.__stderr__)
        os._exit(1)
    print(*times, file=sys.__stdout__, flush=True)
    os._exit(0)


if __name__ == "__main__":
    if sys.argv[3:]:
        signals.worker_ready.connect(lambda **_: threading.Thread(target=time_tasks, daemon=True).start(), weak=False)
        options = ["--concurrency", str(COUNT)]
    else:
        threading.Thread(target=produce, daemon=True).start()
        options = ["--pool", "solo"]
    app.worker_main(["--quiet", "worker", *options, "--without-mingle", "--without-gossip"])
