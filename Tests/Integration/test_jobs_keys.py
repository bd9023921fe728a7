"""What unique, debounce and replace keys promise: against a retry by hand, another type, and a second run at once."""
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest
from expectations import expect_problem, post_json
from http_client import Connection, Response
from job_client import (
    enqueue,
    lease,
    look,
    new_queue,
    pause_after_failure,
    settle,
    state,
)
from job_commands import tribe
from job_fixtures import cluster_client, fresh_queue, three_nodes  # noqa: F401
from receiver import send
from waiting import wait_until

Members = dict[str, Any]

REPLACE: Members = {"replace": "tour:7"}
DEBOUNCE: Members = {"debounce": {"key": "tour:7", "for": "1ms"}}
UNIQUE: Members = {"unique": {"key": "tour:7"}}
KEYS = {"replace": REPLACE, "debounce": DEBOUNCE, "unique": UNIQUE}


def start(client: Connection, queue: str, kind: str = "work", **members: object) -> Members:
    enqueue(client, queue, kind, **members)
    return lease(client, queue, types=[kind], wait="10s")[0]


def bury(client: Connection, queue: str, kind: str = "work", **members: object) -> str:
    job = start(client, queue, kind, **members)
    assert settle(client, job, "fail", retry=False).json()["state"] == "dead"
    return job["id"]


def retry(client: Connection, job: str, query: str = "") -> Response:
    return client.request("POST", f"/v1/jobs/{job}/retry{query}")


def duplicate(client: Connection, queue: str, **members: object) -> Members:
    answer = post_json(client, "/v1/jobs", {"type": "work", "queue": queue, **members}).json()
    assert answer.get("duplicate"), answer
    return look(client, answer["id"])


@pytest.mark.parametrize("key", KEYS)
def test_only_a_forced_retry_runs_a_job_that_a_newer_one_has_taken_over(cluster, client, queue, key):
    old = bury(client, queue, **KEYS[key])
    newer = start(client, queue, **KEYS[key])
    expect_problem(retry(client, old), 409, "job_spared")
    said = tribe(cluster["n2"], "jobs", "retry", old)
    assert said.returncode == 0 and "newer job" in said.stderr and state(client, old) == "dead"

    assert retry(client, old, "?force=true").status == settle(client, newer).status == 200
    assert [job["id"] for job in lease(client, queue, wait="10s")] == [old]


@pytest.mark.parametrize("key, status", [("replace", 409), ("debounce", 409), ("unique", 200)])
def test_a_successor_that_has_finished_frees_only_a_unique_key(client, queue, key, status):
    old = bury(client, queue, **KEYS[key])
    settle(client, start(client, queue, **KEYS[key]))
    assert retry(client, old).status == status


@pytest.mark.parametrize("key", KEYS)
def test_a_dead_or_cancelled_job_without_a_successor_runs_again(client, queue, key):
    job = bury(client, queue, **KEYS[key])
    assert retry(client, job).status == client.request("POST", f"/v1/jobs/{job}/cancel").status == 200
    assert retry(client, job).status == 200
    assert [again["id"] for again in lease(client, queue, wait="5s")] == [job]


@pytest.mark.parametrize("has_steps", [False, True])
def test_a_failed_job_gives_way_to_its_successor_unless_it_has_saved_steps(client, queue, has_steps):
    old = start(client, queue, **REPLACE)
    if has_steps:
        settle(client, old, "step", name="charge")
    settle(client, old, "fail", retryIn="1h")
    enqueue(client, queue, delay="1h", **REPLACE)
    assert retry(client, old["id"]).status == (200 if has_steps else 409)


def test_a_ready_job_that_is_outdated_is_spared_and_then_cancelled_as_replaced(cluster, client, queue):
    old = start(client, queue, **REPLACE)
    newer = enqueue(client, queue, delay="1h", **REPLACE)
    settle(client, old, "release")
    expect_problem(retry(client, old["id"]), 409, "job_spared")
    assert lease(client, queue) == []

    by_hand = client.request("POST", f"/v1/jobs/{newer}/cancel").json()
    listed = {job["id"]: job for job in client.request("GET", f"/v1/jobs?queue={queue}").json()["items"]}
    for job in look(client, old["id"]), listed[old["id"]]:
        assert (job["state"], job["replaced"], "expired" in job) == ("cancelled", True, False)
    for job in by_hand, look(client, newer), listed[newer]:
        assert job["state"] == "cancelled" and not job.keys() & {"replaced", "expired"}
    for words in ("show", old["id"]), ("list", "--queue", queue):
        assert tribe(cluster["n3"], "jobs", *words).stdout.lower().count("replaced") == 1


def test_a_redrive_cancels_the_jobs_that_were_taken_over(client, queue):
    outdated = [bury(client, queue, key, **KEYS[key]) for key in KEYS]
    for key, members in KEYS.items():
        start(client, queue, key, **members)
    sound = bury(client, queue, **REPLACE)

    path = f"/v1/queues/{queue}/redrive"
    assert post_json(client, path, {"dryRun": True}).json() == {"jobs": 4, "more": False, "dryRun": True}
    assert post_json(client, path, {}).json() == {"jobs": 1, "superseded": 3, "more": False}
    assert [look(client, job).get("replaced") for job in outdated] == [True] * 3
    assert [job["id"] for job in lease(client, queue, max=10)] == [sound]


@pytest.mark.parametrize("options, lines, runs", [([], 2, 1), (["--force"], 1, 2)])
def test_the_command_redrives_an_outdated_job_only_by_force(cluster, client, queue, options, lines, runs):
    for _ in range(2):
        bury(client, queue, **REPLACE)
    first, *more = tribe(cluster["n2"], "queues", "redrive", queue, *options).stdout.splitlines()
    assert first.startswith(f"{runs} job") and [line[:5] for line in more] == ["1 job"] * (lines - 1)
    for _ in range(runs):
        assert settle(client, lease(client, queue, wait="10s")[0]).status == 200
    assert lease(client, queue) == []


@pytest.mark.parametrize("until", [{}, {"until": "started"}, {"until": "window", "window": "1h"}], ids=str)
def test_a_unique_key_applies_to_one_type(client, queue, until):
    unique = {"key": "booking:7"} | until
    jobs = {kind: enqueue(client, queue, kind, unique=unique) for kind in ("booking", "invoice")}
    assert {kind: duplicate(client, queue, type=kind, unique=unique)["id"] for kind in jobs} == jobs


def test_a_duplicate_only_puts_off_the_deadline_of_a_unique_job(client, queue):
    first = look(client, enqueue(client, queue, payload=1, expiresIn="1m", **UNIQUE))
    moved = duplicate(client, queue, payload=2, expiresIn="1h", **UNIQUE)
    assert datetime.fromisoformat(moved["startBy"]) - datetime.fromisoformat(first["startBy"]) >= timedelta(minutes=59)
    assert moved["payload"] == 1 and duplicate(client, queue, expiresIn="1m", **UNIQUE) == moved
    for members in {}, {"expiresIn": "1m"}:
        assert "startBy" not in duplicate(client, queue, **members, **UNIQUE)


@pytest.mark.parametrize("key", ["replace", "debounce"])
def test_a_duplicate_replaces_every_option(client, queue, key):
    options = {
        "payload": 1, "tags": ["a"], "priority": 8, "maxAttempts": 2, "onComplete": {"type": "tell"},
        "onDead": {"type": "mourn"}, "limit": {"key": "shop", "concurrency": 2}}

    def shown(job: Members) -> Members:
        return {name: job.get(name) for name in (*options, "oneAtATime")} | {"expires": "startBy" in job}

    plain, full = (look(client, enqueue(client, new_queue(), **members, **KEYS[key]))
                   for members in ({}, options | {"expiresIn": "1h"}))
    enqueue(client, queue, **KEYS[key])
    assert shown(duplicate(client, queue, expiresIn="1h", **options, **KEYS[key])) == shown(full)
    assert shown(duplicate(client, queue, **KEYS[key])) == shown(plain)
    assert client.request("GET", f"/v1/jobs?queue={queue}&tag=a").json()["items"] == []
    settle(client, lease(client, queue, wait="10s")[0])
    assert lease(client, queue) == []


def test_a_duplicate_replaces_the_options_that_only_a_run_shows(client, queue):
    enqueue(client, queue, timeout="10s", **REPLACE)
    duplicate(client, queue, timeout="90s", backoff={"base": "1h", "max": "1h", "jitter": 0}, **REPLACE)
    (job,) = lease(client, queue)
    settle(client, job, "fail")
    assert (job["timeout"], pause_after_failure(client, job["id"])) == ("90s", timedelta(hours=1))


@pytest.mark.parametrize("key", ["replace", "debounce"])
def test_the_jobs_of_a_type_and_key_run_one_at_a_time(client, queue, key):
    first = start(client, queue, **KEYS[key])
    second = enqueue(client, queue, payload=1, **KEYS[key])
    wait_until(lambda: not lease(client, queue) and state(client, second) == "held", "the second job is held")
    held = duplicate(client, queue, payload=2, **KEYS[key])
    assert (held["id"], held["oneAtATime"], "limit" in held, "limitKey" in first) == (second, True, False, False)
    assert client.request("GET", f"/v1/queues/{queue}").json()["oldestAge"] is not None
    start(client, queue, "another type", **KEYS[key])

    settle(client, first)
    assert [(job["id"], job["payload"]) for job in lease(client, queue, wait="10s")] == [(second, 2)]


@pytest.mark.parametrize("members, overlap, at_once", [
    ({}, False, 1), ({"overlap": True}, True, 3),
    ({"job": {"type": "t", "limit": {"key": "k", "concurrency": 2}}}, True, 2)], ids=["plain", "overlap", "limit"])
def test_the_jobs_of_a_schedule_run_one_at_a_time_unless_it_says_otherwise(cluster, client, members, overlap, at_once):
    queue = new_queue()
    for name in "ab":
        path = f"/v1/queues/{queue}/schedules/{queue}-{name}"
        made = send(cluster["n2"], "PUT", path, {"cron": "@yearly", "job": {"type": "t"}} | members).json()
        assert made["overlap"] == overlap and ("limit" in made["job"]) == ("job" in members)
        for _ in range(3):
            assert client.request("POST", f"{path}/run").status < 300
    # Two schedules share only a key that their caller gave.
    assert len(lease(client, queue, max=10)) == at_once * (1 if "job" in members else 2)


def test_the_command_sets_overlap_and_keeps_it(cluster, queue):
    def set_schedule(*words: str) -> bool:
        assert tribe(cluster["n1"], "schedules", "set", "s", "@yearly", "t", "--queue", queue, *words).returncode == 0
        return cluster["n2"].get(f"/v1/queues/{queue}/schedules/s")["overlap"]

    assert [set_schedule(*words) for words in ([], [], ["--overlap"], [])] == [False, False, True, True]


def test_start_by_is_a_deadline_as_a_time(client, queue):
    now = datetime.now(UTC).replace(microsecond=0)
    hour = timedelta(hours=1)
    deadline = {"startBy": (now + 2 * hour).isoformat()}
    for start in ({}, {"delay": "1h"}, {"runAt": (now + hour).isoformat()}, {"runAt": (now - hour).isoformat()},
                  {"debounce": {"key": "k", "for": "1h"}}):
        shown = datetime.fromisoformat(look(client, enqueue(client, new_queue(), **start, **deadline))["startBy"])
        assert abs(shown - now - 2 * hour) < timedelta(seconds=20), start

    late = enqueue(client, queue, startBy=(now - hour).isoformat())
    assert lease(client, queue) == [] and look(client, late)["expired"]
    for members in (deadline | {"expiresIn": "1h"}, {"onDead": {"type": "t", **deadline}},
                    {"startBy": "9999-01-01T00:00:00Z"}):
        answer = post_json(client, "/v1/jobs", {"type": "t", **members})
        assert answer.status == 422 and answer.json()["errors"][0]["pointer"].endswith("/startBy")
