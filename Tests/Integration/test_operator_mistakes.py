"""A mistake is not an order: what is misspelt, left out or only partly done does not pass as a success."""
import json
import re
from unittest.mock import ANY

import pytest
from cluster import tribe
from expectations import expect_problem
from job_client import new_queue
from job_clusters import QUEUES, all_jobs, running
from node_jobs import enqueue, lease, post
from node_requests import request, run, succeed
from waiting import wait_until


@pytest.fixture(scope="module")
def node():
    with running(1) as cluster:
        yield cluster["n1"]


@pytest.mark.parametrize("body", [None, b"{}", b'{"states":[]}', b'{"states":null}'])
def test_a_purge_over_http_needs_its_states(node, body):
    job = enqueue(node, queue := new_queue(), 1)
    problem = expect_problem(request(node, "POST", f"/v1/queues/{queue}/purge", body), 422, "invalid_body")
    assert [fault["pointer"] for fault in problem["errors"]] == ["/states"]
    assert node.get(f"/v1/jobs/{job}")["state"] == "ready"
    assert succeed(node, "queues", "purge", queue, "--yes")["jobs"] == 1


def test_a_batch_of_which_some_jobs_fail_is_an_error_and_can_be_repeated_with_its_key():
    body = json.dumps({"jobs": [{"type": "invoice", "queue": queue} for queue in QUEUES]}).encode()
    headers = {"Idempotency-Key": "invoices", "X-Request-Timeout": "2s"}
    with running(2, jobPartitions=8) as cluster:
        node = cluster["n1"]
        cluster["n2"].kill()
        problem = expect_problem(request(node, "POST", "/v1/jobs/batch", body, **headers), 503, "no_quorum")
        stored = {index: result["id"] for index, result in enumerate(problem["results"]) if result["status"] == 202}
        assert 0 < len(stored) < len(QUEUES) == len(problem["results"])
        assert f"{len(stored)} of the {len(QUEUES)} jobs are stored" in problem["detail"]

        cluster["n2"].start()
        whole = wait_until(
            lambda: (answer := request(node, "POST", "/v1/jobs/batch", body, **headers)).status == 202 and answer,
            "all queues take jobs", 30)
        ids = [result["id"] for result in whole.json()["results"]]
        assert stored.items() <= dict(enumerate(ids)).items() and set(all_jobs(node)) == set(ids)


def test_a_partly_stored_batch_without_a_key_invites_no_retry():
    body = json.dumps({"jobs": [{"type": "invoice", "queue": queue} for queue in QUEUES]}).encode()
    with running(2, jobPartitions=8) as cluster:
        cluster["n2"].kill()
        answer = request(cluster["n1"], "POST", "/v1/jobs/batch", body, **{"X-Request-Timeout": "2s"})
        problem = expect_problem(answer, 409, "conflict")
        assert "retry-after" not in map(str.lower, answer.headers)
        assert {result["status"] for result in problem["results"]} == {202, 503}


@pytest.mark.parametrize("action", ["pause", "resume"])
def test_an_unknown_queue_is_created_only_on_request(node, action):
    enqueue(node, queue := new_queue(), 1)
    refused = run(node, "queues", action, queue + "s")
    assert refused.returncode == 1 and f"Did you mean '{queue}'?" in refused.stderr and "--create" in refused.stderr
    assert request(node, "GET", f"/v1/queues/{queue}s").status == 404
    assert succeed(node, "queues", action, queue + "s", "--create")["paused"] == (action == "pause")


@pytest.mark.parametrize("action", ["open", "close", "reset", "disable", "observe"])
def test_an_unknown_breaker_is_created_only_on_request(node, action):
    request(node, "POST", f"/v1/breakers/{action}-stripe/acquire")
    refused = run(node, "breakers", action, f"{action}-strip")
    assert refused.returncode == 1 and f"Did you mean '{action}-stripe'?" in refused.stderr
    expect_problem(post(node, "/api/admin/circuit-breakers", {"action": "reset", "name": f"{action}-strip"}), 404)
    assert request(node, "GET", f"/v1/breakers/{action}-strip").status == 404
    assert "new" not in succeed(node, "breakers", action, f"{action}-stripe")
    assert succeed(node, "breakers", action, f"{action}-strip", "--create")["new"]


def test_an_unknown_rule_is_silenced_only_on_request(node):
    refused = run(node, "alerts", "silence", "job-late")
    assert (refused.returncode, refused.stdout) == (1, "") and "Did you mean 'jobs-late'?" in refused.stderr
    assert node.get("/api/admin/alerts/silences")["items"] == []
    assert "no rule job-late yet" in run(node, "alerts", "silence", "job-late", "--for", "1h30m", "--create").stderr
    assert [silence["rule"] for silence in node.get("/api/admin/alerts/silences")["items"]] == ["job-late"]


def test_setting_a_schedule_keeps_all_that_is_not_given(node):
    path = "/v1/queues/default/schedules/nightly"
    job = {
        "type": "payouts", "payload": {"max": 500, "sum": 1.10, "note": "\ud83d"}, "priority": 8, "maxAttempts": 2,
        "delay": "5s", "timeout": "2m", "expiresIn": "1h", "backoff": {"kind": "linear", "jitter": 0.2895},
        "unique": {"key": "payouts", "until": "window", "window": "1h"}, "tags": ["money"],
        "limit": {"key": "bank", "rate": {"count": 2, "per": "1s"}}, "onDead": {"type": "tell"}}
    schedule = {"cron": "0 3 * * *", "timeZone": "Europe/Brussels", "misfire": "skip", "paused": True, "job": job}
    expected = request(node, "PUT", path, json.dumps(schedule).encode()).json()

    def check(words, **changes):
        done = run(node, "schedules", "set", "nightly", *words)
        assert done.returncode == 0, done.stderr
        expected.update(changes | {"cron": words[0].removeprefix("TZ=Asia/Tokyo ")})
        assert node.get(path) == expected | {"storedAt": ANY}

    check(["0 4 * * *"])
    check(["0 5 * * *", "refunds"], job=expected["job"] | {"type": "refunds"})
    check(["0 5 * * *", "refunds", "null", "--expires-in", "2h"],
          job=expected["job"] | {"payload": None, "expiresIn": "2h"})
    check(["TZ=Asia/Tokyo 0 6 * * *"], timeZone="Asia/Tokyo")
    check(["0 6 * * *", "--zone", "UTC", "--no-skip-missed"], timeZone="UTC", misfire="fire_once")


def test_a_new_schedule_needs_a_type(node):
    refused = run(node, "schedules", "set", "nihgtly", "0 4 * * *")
    assert refused.returncode == 1 and "no schedule 'nihgtly'" in refused.stderr


@pytest.mark.parametrize("words", [
    ["-n", "9", "lock"], ["lock", "-n9"], ["lock", "-n=9"], ["lock", "-n", "9", "--json"], ["lock", "--json"],
    ["--database=9", "lock"], ["lock", "--timeout", "1s"], ["lock", "--help"]])
def test_an_option_behind_a_redis_command_deletes_nothing(node, words):
    def redis(*words):
        return tribe("redis", *words, TRIBE_URL=node.url)

    redis("SET", "lock", "held")
    refused = redis("DEL", *words)
    assert refused.returncode == 2 and "before the command" in refused.stderr
    assert redis("GET", "lock").stdout == "held\n"
    assert redis("-n3", "--", "RPUSH", list_key := new_queue(), *words).stdout == f"{len(words)}\n"
    assert redis("-n", "3", "LRANGE", list_key, "0", "-1").stdout.splitlines() == words


def test_a_line_break_in_a_value_adds_no_row_to_a_job(node):
    enqueue(node, queue := new_queue(), "one\nstate  dead")
    [job] = lease(node, queue)
    post(node, f"/v1/jobs/{job['id']}/extend", {"token": job["token"], "progress": "tours.csv\r\nstate  completed"})
    shown = run(node, "jobs", "show", job["id"]).stdout
    assert re.findall(r"(?m)^state +(\w+)", shown) == ["leased"]
    label, indent = re.search(r"(?m)^(progress +)tours.csv\\r\n( +)state  completed$", shown).groups()
    assert len(label) == len(indent)
