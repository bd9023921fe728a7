"""Jobs before `tribe upgrade finish` follow the rules that the previous release knows, and keep their keys after it."""
from collections.abc import Iterator
from datetime import timedelta
from typing import Any

import pytest
from cluster import Cluster
from expectations import expect_problem, post_json
from http_client import Connection
from job_client import (
    enqueue,
    lease,
    look,
    new_queue,
    pause_after_failure,
    settle,
    state,
)
from job_clusters import planned
from job_commands import tribe
from waiting import wait_until

Job = dict[str, Any]

LONG_AGO = "2020-01-01T00:00:00Z"


@pytest.fixture(scope="module")
def unfinished() -> Iterator[Cluster]:
    with planned(jobPartitions=1) as cluster:
        yield cluster.as_upgraded().start()


@pytest.fixture
def client(unfinished: Cluster) -> Iterator[Connection]:
    with Connection(unfinished["n1"].port) as connection:
        yield connection


@pytest.fixture
def queue() -> str:
    return new_queue()


def start(client: Connection, queue: str, **members: object) -> Job:
    enqueue(client, queue, **members)
    return lease(client, queue)[0]


def offer(client: Connection, queue: str, kind: str = "work", **members: object) -> str:
    """Returns the id of the new job, or of the one that has the key."""
    return post_json(client, "/v1/jobs", {"type": kind, "queue": queue, **members}).json()["id"]


def verdict_on_late_notification(client: Connection, job: Job) -> str:
    post_json(client, f"/v1/jobs/{job['id']}/notify", {"name": "cancelled"})
    return settle(client, job, "wait", name="cancelled", runAt=LONG_AGO).json()["state"]


def test_a_duplicate_meets_the_old_rules(client, queue):
    holder = look(client, enqueue(client, queue, "booking", unique={"key": "k"}, expiresIn="1h"))
    assert offer(client, queue, "invoice", unique={"key": "k"}) == holder["id"]
    assert look(client, holder["id"])["startBy"] == holder["startBy"]

    enqueue(client, queue, payload=1, tags=["first"], replace="k")
    replaced = look(client, offer(client, queue, payload=2, tags=["second"], replace="k"))
    assert (replaced["payload"], replaced["tags"]) == (2, ["first"])


def test_a_redrive_runs_every_dead_job(client, queue):
    for _ in range(2):
        settle(client, start(client, queue, replace="k"), "fail", retry=False)
    assert post_json(client, f"/v1/queues/{queue}/redrive", {}).json() == {"jobs": 2, "superseded": 0, "more": False}


def test_a_run_meets_the_old_rules(client, queue):
    job = start(client, queue, expiresIn="10m", timeout="90s", limit={"key": "shop", "concurrency": 1})
    assert not job.keys() & {"limitKey", "timeout"}
    assert settle(client, job, "fail", retryIn="1h").json()["state"] == "retrying"
    assert verdict_on_late_notification(client, start(client, queue)) == "notified"


def test_retry_and_cancel_have_their_safe_defaults(client, queue):
    parent = start(client, queue)
    settle(client, parent, "children", name="pay", jobs=[{"type": "child"}] * 2)
    settle(client, parent)
    expect_problem(client.request("POST", f"/v1/jobs/{parent['id']}/retry"), 409, "job_spared")
    assert client.request("POST", f"/v1/jobs/{parent['id']}/cancel").json()["cancelledChildren"] == 2
    assert client.request("POST", f"/v1/jobs/{parent['id']}/retry?force=true").json()["state"] == "ready"


def test_the_jobs_of_a_key_run_one_at_a_time(client, queue):
    start(client, queue, replace="k")
    second = enqueue(client, queue, replace="k")
    assert lease(client, queue) == [] and state(client, second) == "held"


@pytest.mark.parametrize("asked, hours", [("1s", 1), ("2h", 2)])
def test_retry_after_never_shortens_the_backoff(client, queue, asked, hours):
    job = start(client, queue, backoff={"kind": "fixed", "base": "1h", "max": "1h", "jitter": 0})
    assert settle(client, job, "fail", retryAfter=asked).json()["state"] == "retrying"
    assert pause_after_failure(client, job["id"]) == timedelta(hours=hours)


def test_a_lease_names_up_to_a_thousand_types(client, queue):
    jobs = [enqueue(client, queue, kind) for kind in ("t999", "another service", "t0")]
    types = [f"t{number}" for number in range(1_000)]
    leased = [job["id"] for _ in range(3) for job in lease(client, queue, types=types, max=10)]
    assert sorted(leased) == jobs[::2]


def test_keys_and_verdicts_outlast_the_finish(queue):
    def has_new_rules() -> bool:
        return "timeout" in start(client, new_queue(), timeout="90s")

    keys = [{"key": "finished"}, {"key": "started", "until": "started"},
            {"key": "window", "until": "window", "window": "1h"}]
    with planned(1, jobPartitions=1) as cluster, Connection(cluster.as_upgraded().start()["n1"].port) as client:
        under_way = start(client, new_queue())
        holders = [enqueue(client, queue, "booking", unique=key) for key in keys]
        assert not has_new_rules()
        assert tribe(cluster["n1"], "upgrade", "finish", "--yes").returncode == 0
        wait_until(has_new_rules, "the tables are migrated", 30, 0.1)

        assert [offer(client, queue, "booking", unique=key) for key in keys] == holders
        for key in keys:
            enqueue(client, queue, "invoice", unique=key)
        for job in lease(client, queue, types=["booking"], max=3):
            settle(client, job)
        assert [offer(client, queue, "booking", unique=key) in holders for key in keys] == [False, False, True]

        assert verdict_on_late_notification(client, under_way) == "notified"
        assert verdict_on_late_notification(client, start(client, new_queue())) == "elapsed"
