"""RQ: jobs with results, a dependency, a retry and a job that fails."""
import json
import os

from redis import Redis
from rq import Queue, Retry, Worker, get_current_job
from waiting import wait_until


def add(left, right):
    return left + right


def double_the_dependency():
    return 2 * get_current_job().dependency.return_value()


def fail_once():
    attempts = get_current_job().connection.incr("rq-attempts")
    if attempts == 1:
        raise RuntimeError("the first attempt fails")
    return attempts


def fail():
    raise RuntimeError("every attempt fails")


if __name__ == "__main__":
    queue = Queue(connection=Redis.from_url(os.environ["REDIS_URL"]))
    first = queue.enqueue("with_rq.add", 2, 3)
    jobs = {
        "sum": first,
        "dependent": queue.enqueue("with_rq.double_the_dependency", depends_on=first),
        "attempts": queue.enqueue("with_rq.fail_once", retry=Retry(max=1)),
    }
    failing = queue.enqueue("with_rq.fail")
    wait_until(lambda: failing.is_failed and all(job.is_finished for job in jobs.values()), "all jobs end", 30, 0.05)
    values = {name: job.return_value(refresh=True) for name, job in jobs.items()}
    print(json.dumps(values | {"failed": queue.failed_job_registry.count, "workers": Worker.count(queue=queue)}))
