"""No slip of an operator pays early or twice: retries of one job, and redrives of a queue."""
import json
import threading
from urllib.parse import quote

import pytest
from expectations import expect_problem, post_json
from http_client import Connection
from job_client import enqueue, lease, look, new_queue, settle, state
from job_commands import start_worker, tribe


def configured_queue(client, **rules):
    queue = new_queue()
    assert client.request("PUT", f"/v1/queues/{queue}", body=json.dumps(rules).encode()).status == 200
    return queue


class Booking:
    """A job that pays its seller after a wait of 14 days."""

    def __init__(self, client, history, is_ordered=False):
        self.client = client
        self.queue = configured_queue(client, ordered=is_ordered)
        self.id = enqueue(client, self.queue)
        self.payouts = 0
        if history in ("failing", "recovered", "dead"):
            (job,) = lease(client, self.queue)
            settle(client, job, "fail", **({"retry": False} if history == "dead" else {"retryIn": "1h"}))
        if history == "recovered":
            client.request("POST", f"/v1/jobs/{self.id}/retry")
        self.work()
        if history == "cancelled":
            client.request("POST", f"/v1/jobs/{self.id}/cancel")
        if history == "completed":
            post_json(client, f"/v1/jobs/{self.id}/notify", {"name": "review"})
            self.work()
            self.payouts = 0

    def work(self):
        for job in lease(self.client, self.queue):
            if settle(self.client, job, "wait", name="review", delay="14d").json()["state"] != "waiting":
                self.payouts += 1
                assert settle(self.client, job).status == 200


CALLERS = {
    "route": lambda node, client, job: client.request("POST", f"/v1/jobs/{job}/retry"),
    "route, safe": lambda node, client, job: client.request("POST", f"/v1/jobs/{job}/retry?safe=true"),
    "route, forced": lambda node, client, job: client.request("POST", f"/v1/jobs/{job}/retry?force=true"),
    "route, unsafe, so forced": lambda node, client, job: client.request("POST", f"/v1/jobs/{job}/retry?safe=false"),
    "command": lambda node, client, job: tribe(node, "jobs", "retry", job),
    "command, forced": lambda node, client, job: tribe(node, "jobs", "retry", "--force", job)}
# The payouts after one forced retry, and after two.
PAYOUTS = {
    "healthy": [1, 2], "recovered": [1, 2], "completed": [1, 2], "failing": [0, 1], "dead": [0, 1], "cancelled": [0, 1]}


@pytest.mark.parametrize("caller", CALLERS)
@pytest.mark.parametrize("is_ordered", [False, True])
def test_only_a_forced_retry_pays_early_or_twice(node, client, caller, is_ordered):
    found, expected = {}, {}
    for history, forced in PAYOUTS.items():
        booking = Booking(client, history, is_ordered)
        found[history] = []
        for _ in range(2):
            CALLERS[caller](node, client, booking.id)
            booking.work()
            found[history].append(booking.payouts)

        is_careful = not caller.endswith("forced")
        expected[history] = [0, 0] if is_careful else forced
        if is_careful and history != "completed":
            assert look(client, booking.id)["attempts"][-1]["outcome"] == "released", f"the {history} job waits"
    assert found == expected


def test_a_retry_says_why_it_spares_a_job(node, client):
    waiting, completed, dead = (Booking(client, history).id for history in ("healthy", "completed", "dead"))
    expect_problem(client.request("POST", f"/v1/jobs/{waiting}/retry"), 409, "job_spared")
    outdated = {"if": {"state": "ready"}}
    expect_problem(post_json(client, f"/v1/jobs/{waiting}/retry", outdated), 409, "conflict")

    done = tribe(node, "jobs", "retry", waiting, completed, dead)
    assert done.returncode == 0 and state(client, dead) == "ready"
    assert done.stderr.splitlines() == [
        f"tribe: left {waiting} alone. The job is in one of its waits, which a retry would end. Add --force to run it.",
        f"tribe: left {completed} alone. The job has completed. Add --force to run it."]
    assert json.loads(tribe(node, "jobs", "retry", "--json", waiting).stdout) == {"spared": waiting}


def test_a_retry_names_each_refused_job_and_goes_on(node, client):
    queue = new_queue()
    running = [enqueue(client, queue) for _ in range(2)]
    assert len(lease(client, queue, max=2)) == 2
    dead = Booking(client, "dead").id

    done = tribe(node, "jobs", "retry", *running, dead)
    assert done.returncode == 1 and state(client, dead) == "ready"
    for job, line in zip(running, done.stderr.splitlines(), strict=True):
        assert line.startswith("tribe: 409") and line.endswith(f"(job {job})")


def test_a_misspelled_safeguard_is_refused(client):
    job = look(client, enqueue(client, new_queue(), delay="1h"))
    path = f"/v1/jobs/{job['id']}/retry"
    for body in {"If": {"state": "scheduled", "at": job["runAt"]}}, {"when": {"state": "dead"}}, {"force": True}:
        expect_problem(post_json(client, path, body), 422)
    for query in "force=yes", "force", "safe=true&safe=false", "forced=true", "safe=true&force=true":
        expect_problem(client.request("POST", f"{path}?{query}"), 422)
    assert state(client, job["id"]) == "scheduled"


def bury(client, queue, count):
    for first in range(0, count, 1_000):
        post_json(client, "/v1/jobs/batch", {"jobs": [{"type": "work", "queue": queue}] * min(1_000, count - first)})
        fail_all(client, queue)


def fail_all(client, queue, **members):
    jobs = lease(client, queue, max=1_000, **members)
    settlements = [{"id": job["id"], "token": job["token"], "outcome": "fail", "retry": False} for job in jobs]
    assert not jobs or post_json(client, "/v1/jobs/settle", {"settlements": settlements}).status == 200
    return [job["id"] for job in jobs]


def test_a_redrive_of_two_requests_leaves_out_the_jobs_that_die_again(client):
    queue = new_queue()
    bury(client, queue, 5)
    path = f"/v1/queues/{queue}/redrive"
    first = post_json(client, path, {"max": 3}).json()
    assert (first["jobs"], first["more"]) == (3, True)
    assert lease(client, new_queue(), wait="20ms") == []
    again = fail_all(client, queue)

    path += f"?diedBy={quote(first['diedBy'])}"
    assert post_json(client, path, {"dryRun": True}).json()["jobs"] == 2
    assert post_json(client, path, {}).json() == {"jobs": 2, "superseded": 0, "more": False}
    assert len(set(again + fail_all(client, queue))) == 5
    expect_problem(post_json(client, f"/v1/queues/{queue}/redrive?diedBy=yesterday", {}), 422)
    expect_problem(post_json(client, f"/v1/queues/{new_queue()}/redrive", {}), 404)


def test_the_command_redrives_each_job_once_beside_a_failing_worker(node, client):
    queue = new_queue()
    bury(client, queue, 4_000)
    runs = []
    is_over = threading.Event()

    def work():
        with Connection(node.port) as own:
            while (failed := fail_all(own, queue, wait="200ms")) or not is_over.is_set():
                runs.extend(failed)

    worker = threading.Thread(target=work)
    worker.start()
    try:
        said = tribe(node, "queues", "redrive", queue).stdout
    finally:
        is_over.set()
        worker.join()
    assert said == "4000 jobs ready again\n" and len(runs) == len(set(runs))


def test_a_worker_until_empty_ends_behind_a_job_that_nobody_takes(node, client):
    queue = configured_queue(client, ordered=True, concurrency=2)
    enqueue(client, queue)
    assert settle(client, lease(client, queue)[0], "wait", name="review", delay="14d").status == 200
    first, charge, last = (enqueue(client, queue, type=type) for type in ("refund", "charge", "refund"))
    done = tribe(node, "worker", "--queue", queue, "--type", "refund", "--exec", "true", "--until-empty")
    assert done.returncode == 0 and done.stderr.count(f"wait for job {charge}, and no worker takes 'charge'") == 1
    assert [state(client, job) for job in (first, charge, last)] == ["completed", "ready", "ready"]


def test_workers_until_empty_do_not_take_a_rate_for_a_missing_worker(node, client):
    queue = configured_queue(client, ordered=True, rate={"count": 2, "per": "8s"})
    jobs = [enqueue(client, queue, type=type) for type in "abab"]
    workers = [start_worker(node, "--queue", queue, "--type", type, "--exec", "true", "--until-empty") for type in "ab"]
    assert not any("no worker" in worker.communicate(timeout=60)[1] for worker in workers)
    assert {state(client, job) for job in jobs} == {"completed"}
