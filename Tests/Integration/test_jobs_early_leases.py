"""A waiting worker's lease follows an enqueue into the log before that is stored (job rule: early leases). Whether the
guess is right or wrong, jobs go to the workers in the order in which those began to wait."""
from concurrent.futures import Future, ThreadPoolExecutor

import pytest
from expectations import metrics, total
from http_client import Connection
from job_client import new_queue
from job_clusters import running
from node_jobs import complete, enqueue, lease, post
from receiver import send
from waiting import wait_until


@pytest.fixture(scope="module", params=[1, 3], ids=["1-node", "3-nodes"])
def cluster(request):
    with running(request.param, jobPartitions=2) as cluster:
        yield cluster


class Line:
    """A new queue, and workers that wait for it at the nodes in turn."""

    def __init__(self, cluster, pool: ThreadPoolExecutor):
        self.cluster = cluster
        self.pool = pool
        self.node = cluster["n1"]
        self.queue = new_queue()
        # The first job makes the partition's file, and the queue's name in the metrics.
        enqueue(self.node, self.queue, "first")
        assert complete(self.node, *lease(self.node, self.queue)) == 200

    def waiting(self) -> float:
        def at(node) -> float:
            with Connection(node.port) as client:
                return total(metrics(client), "tribe_jobs_waiting_workers", f'queue="{self.queue}"')

        return sum(map(at, self.cluster.nodes))

    def join(self, count: int, **members) -> list[Future]:
        workers, before = [], self.waiting()
        for number in range(count):
            node = self.cluster.nodes[number % len(self.cluster.nodes)]
            workers.append(self.pool.submit(post, node, f"/v1/queues/{self.queue}/lease", {"wait": "15s", **members}))
            wait_until(lambda: self.waiting() == before + len(workers), "the worker waits")
        return workers

    def expect_in_turn(self, workers: list[Future]):
        for worker in workers:
            job_id = enqueue(self.node, self.queue, "next")
            job = job_of(worker)
            assert (job["id"], job["attempt"]) == (job_id, 1)
            assert complete(self.node, job) == 200


def job_of(worker: Future) -> dict:
    (job,) = worker.result().json()["jobs"]
    return job


@pytest.fixture
def line(cluster):
    with ThreadPoolExecutor(12) as pool:
        yield Line(cluster, pool)


def test_each_job_goes_to_the_worker_that_has_waited_longest(line):
    line.expect_in_turn(line.join(5))


def test_a_worker_that_waits_for_another_type_is_passed_over_and_keeps_its_place(line):
    (choosy,), (first, second) = line.join(1, types=["mail"]), line.join(2)
    line.expect_in_turn([first])
    assert post(line.node, "/v1/jobs", {"type": "mail", "queue": line.queue}).json()["id"] == job_of(choosy)["id"]
    line.expect_in_turn([second])


def test_a_job_for_a_paused_queue_leaves_the_workers_in_their_places(line):
    first, *others = line.join(3)
    assert post(line.node, f"/v1/queues/{line.queue}/pause", {}).status == 200
    job_id = enqueue(line.node, line.queue, "paused")
    assert lease(line.node, line.queue) == [] and not first.done()
    assert post(line.node, f"/v1/queues/{line.queue}/resume", {}).status == 200
    assert job_of(first)["id"] == job_id
    line.expect_in_turn(others)


def test_a_job_beyond_the_concurrency_leaves_the_workers_in_their_places(line):
    assert send(line.node, "PUT", f"/v1/queues/{line.queue}", {"concurrency": 1}).status == 200
    enqueue(line.node, line.queue, "runs")
    (job,) = lease(line.node, line.queue)
    workers = line.join(3)
    ids = [enqueue(line.node, line.queue, "waits") for _ in workers]
    for worker, job_id in zip(workers, ids, strict=True):
        assert lease(line.node, line.queue) == [] and not worker.done()
        assert complete(line.node, job) == 200
        job = job_of(worker)
        assert job["id"] == job_id


def test_a_repeated_and_a_refused_enqueue_leave_the_workers_in_their_places(line):
    def add(payload: int):
        body = {"type": "t", "queue": line.queue, "payload": payload}
        return send(line.node, "POST", "/v1/jobs", body, **{"Idempotency-Key": line.queue})

    first, *others = line.join(4)
    job_id = add(1).json()["id"]
    assert job_of(first)["id"] == job_id
    assert add(1).json()["id"] == job_id
    assert add(2).json()["code"] == "idempotency_key_reused"
    line.expect_in_turn(others)


@pytest.mark.parametrize("is_batch", [False, True], ids=["apart", "batch"])
def test_a_burst_of_jobs_reaches_every_idle_worker(line, is_batch):
    """No job is left ready while a worker waits: a worker that nobody woke would come back with nothing."""
    for count in (2, 6, 6):
        workers = line.join(count)
        if is_batch:
            answer = post(line.node, "/v1/jobs/batch", {"jobs": [{"type": "t", "queue": line.queue}] * count})
            ids = [result["id"] for result in answer.json()["results"]]
        else:
            ids = list(line.pool.map(lambda node: enqueue(node, line.queue, 1), (line.cluster.nodes * count)[:count]))
        assert sorted(job_of(worker)["id"] for worker in workers) == sorted(ids)
