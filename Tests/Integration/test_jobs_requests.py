"""What the job routes refuse: each answer names everything that is wrong."""
import json

import pytest
from expectations import expect_problem, post_json
from http_client import Connection
from job_client import enqueue, new_queue

ID = "0" * 15 + "1"


def pointers(problem: dict) -> list[str]:
    return [error.get("pointer") or error.get("parameter") or error.get("header") for error in problem["errors"]]


@pytest.mark.parametrize("path, body, wrong", [
    ("/v1/jobs", {}, ["/type"]),
    ("/v1/jobs", {"type": 1, "priority": "high", "delay": "1", "url": "http://a", "concurrencyKey": "a"},
     ["/type", "/priority", "/url", "/concurrencyKey"]),
    ("/v1/jobs", {"type": "a", "delay": "1s", "runAt": "2031-01-01T00:00:00Z", "unique": {"until": "never"}},
     ["/runAt", "/unique/key", "/unique/until"]),
    ("/v1/jobs", {"type": "a", "runAt": "9999-12-31T23:59:59Z"}, ["/runAt"]),
    ("/v1/jobs/batch", {"jobs": []}, ["/jobs"]),
    ("/v1/jobs/batch", {"jobs": [{"type": "a"}, {"type": ""}, {"kind": "a"}]},
     ["/jobs/1/type", "/jobs/2/type", "/jobs/2/kind"]),
    ("/v1/queues/a/lease", {"max": 0, "wait": "2m", "lease": -1, "types": "a", "queues": ["b"]},
     ["/max", "/wait", "/lease", "/types", "/queues"]),
    ("/v1/lease", {"worker": ""}, ["/queues", "/worker"]),
    ("/v1/lease", {"queues": []}, ["/queues"]),
    ("/v1/jobs/settle", {"settlements": [{"outcome": "complete", "retryIn": "1s"}]},
     ["/settlements/0/id", "/settlements/0/token", "/settlements/0/retryIn"]),
    (f"/v1/jobs/{ID}/complete", {"result": "x" * (1 << 20)}, ["/token", "/result"]),
    (f"/v1/jobs/{ID}/fail", {"token": ID, "error": {"type": "a"}}, ["/error/type"]),
    (f"/v1/jobs/{ID}/extend", {"token": "x", "lease": "0s"}, ["/token", "/lease"]),
    (f"/v1/jobs/{ID}/release", {"token": ID, "result": 1}, ["/result"]),
    ("/v1/queues/a/purge", {"states": ["leased"]}, ["/states/0"]),
    ("/v1/queues/a/redrive", {"rate": 100, "max": 0, "force": "yes"}, ["/rate", "/max", "/force"]),
    ("/v1/queues/a/lease", {"types": [f"t{number}" for number in range(1_001)]}, ["/types"]),
    (f"/v1/jobs/{ID}/fail", {"token": ID, "retryAfter": "1s", "retryIn": "1s"}, ["/retryAfter"]),
    (f"/v1/jobs/{ID}/fail", {"token": ID, "retryAfter": "1s", "retry": False}, ["/retryAfter"]),
    (f"/v1/jobs/{ID}/release", {"token": ID, "retryAfter": "1s"}, ["/retryAfter"]),
])
def test_a_body_is_refused_with_all_its_faults(client, path, body, wrong):
    assert sorted(pointers(expect_problem(post_json(client, path, body), 422, "invalid_body"))) == sorted(wrong)


@pytest.mark.parametrize("path, wrong", [
    ("/v1/jobs?state=lost&limit=0&from=today&colour=red", ["state", "limit", "from", "colour"]),
    ("/v1/queues?limit=x", ["limit"]),
    (f"/v1/jobs/{ID}?wait=61s", ["wait"]),
])
def test_a_query_is_refused_with_all_its_faults(client, path, wrong):
    assert sorted(pointers(expect_problem(client.request("GET", path), 422, "invalid_parameter"))) == sorted(wrong)


def test_keeping_a_key_needs_a_key(client):
    expect_problem(post_json(client, "/v1/jobs?keyFor=1h", {"type": "a"}), 422, "invalid_parameter")


@pytest.mark.parametrize("method, path", [
    ("GET", "/v1/jobs/x"), ("GET", f"/v1/jobs/{ID}"), ("POST", "/v1/jobs/x/cancel"), ("GET", "/v1/queues/never-used"),
    ("POST", "/v1/queues/never-used/redrive"), ("POST", "/v1/queues/never-used/pause"),
])
def test_what_is_not_there_is_404(client, method, path):
    expect_problem(client.request(method, path), 404, "not_found")


@pytest.mark.parametrize("path", ["/v1/schedule", "/v1/queues/a/schedules/b/c", "/v1/queues/a/hold"])
def test_unknown_routes_are_404(client, path):
    expect_problem(client.request("GET", path), 404, "no_such_route")


@pytest.mark.parametrize("name", ["%2E%2E", "a%0Ab", "%FF"])
def test_a_queue_needs_a_name_that_can_be_shown(client, name):
    expect_problem(client.request("POST", f"/v1/queues/{name}/lease", {}, b"{}"), 400, "invalid_key")


def test_a_payload_that_is_too_long_is_refused_before_it_is_read(start_node):
    node = start_node(settings={"TRIBE_JOBS_PAYLOADMAX": "1KiB"})
    with Connection(node.port) as client:
        queue = new_queue()
        enqueue(client, queue, payload="x" * 1_000)
        expect_problem(post_json(client, "/v1/jobs", {"type": "a", "payload": "x" * 2_000}), 413, "payload_too_large")
        client.send(b"POST /v1/jobs HTTP/1.1\r\nHost: a\r\nContent-Length: 1000000\r\n\r\n")
        expect_problem(client.read_response(), 413, "payload_too_large")


def test_text_of_users_is_never_markup(client):
    queue = new_queue()
    job_id = enqueue(client, queue, type="<script>alert(1)</script>", tags=["</script>"])
    for path in (f"/v1/jobs/{job_id}", f"/v1/jobs?queue={queue}"):
        answer = client.request("GET", path)
        assert b"<script" not in answer.body and b"</script" not in answer.body
        assert answer["content-type"] == "application/json"
        assert json.loads(answer.body)
