"""Pushes to an application that is misconfigured, overloaded or dying."""
import json

import pytest
from cluster import tribe
from expectations import metrics, total
from http_client import Connection
from job_fixtures import pushing_node  # noqa: F401
from pushing import enqueue, job_in, pushed
from receiver import Receiver, Reply, send
from waiting import wait_until


def failing(node, queue: str) -> float:
    with Connection(node.port) as client:
        return total(metrics(client), "tribe_push_failing", queue)


@pytest.mark.parametrize("statuses, is_failing", [
    ([401], 1), ([403], 1), ([404], 1), ([307], 1), ([500, 0], 1),
    ([500], 0), ([500, 200, 500], 0), ([401, 200], 0), ([500, 410], 0)])
def test_a_broken_route_is_told_from_a_failing_job(node, statuses, is_failing):
    with Receiver(lambda call: Reply(call.json()["payload"])) as target:
        queue, states = pushed(node, target.url), {200: "completed", 410: "dead"}
        jobs = [job_in(node, enqueue(node, queue, payload=each), states.get(each, "retrying")) for each in statuses]
        assert failing(node, queue) == is_failing
        for job in jobs:
            send(node, "POST", f"/v1/jobs/{job['id']}/cancel")
        wait_until(lambda: not failing(node, queue), "an idle queue is not failing")


def test_the_retries_of_one_job_do_not_make_its_queue_failing(node):
    with Receiver(lambda call: Reply(500, after=60 * (call.json()["attempt"] == 4))) as target:
        queue = pushed(node, target.url)
        enqueue(node, queue, backoff={"base": "10ms"})
        wait_until(lambda: len(target.calls) == 4, "three failures")
        assert not failing(node, queue)


@pytest.mark.parametrize("error, message, detail", [
    ({"detail": "€" * 6_000, "class": "RangeError", "message": "mailbox is full"}, "mailbox is full", "€" * 5_461),
    ("no such user", "no such user", '{"error": "no such user"}'),
    ({"message": 7}, "The target answered 500.", '{"error": {"message": 7}}')], ids=["object", "text", "neither"])
def test_a_pushed_job_has_the_error_of_its_handler(node, error, message, detail):
    with Receiver(lambda _: Reply(500, json.dumps({"error": error}).encode())) as target:
        job = job_in(node, enqueue(node, pushed(node, target.url), maxAttempts=1), "dead")
    assert job["attempts"][0]["error"] == {"class": "http_500", "message": message, "detail": detail}


def test_a_test_call_prints_the_answer_and_leaves_no_job_behind(node):
    def push(*words):
        return tribe("queues", "push", "trial", *words, "--url", node.url)

    with Receiver(lambda _: Reply(401, b"Log in first")) as target:
        refused = push(target.url, "--test")
        assert refused.returncode == 1 and "401" in refused.stderr and "Log in first" in refused.stderr
        assert [(job["type"], job["state"]) for job in node.get("/v1/jobs?queue=trial")["items"]] == [
            ("tribe.test", "cancelled")]
        target.answer = lambda _: Reply(after=1.5)
        assert json.loads(push(target.url, "--test", "--json").stdout)["outcome"] == "completed"
    assert [push(*words).returncode for words in ([], ["off", "--test"], ["off"])] == [2, 2, 0]
    assert "no URL" in push("--test").stderr


def test_a_redirect_names_its_location_without_the_query(node):
    with Receiver(lambda _: Reply(307, headers={"Location": "/login?next=hunter2"})) as target:
        job = job_in(node, enqueue(node, pushed(node, target.url)), "retrying")
    assert "/login," in job["attempts"][0]["error"]["message"] and "hunter2" not in str(job)


def test_a_handler_that_dies_is_not_called_on_every_open_connection(node):
    with Receiver(lambda call: Reply(0) if call.json()["payload"] else Reply(after=2)) as target:
        queue = pushed(node, target.url)
        for job_id in [enqueue(node, queue) for _ in range(8)]:
            job_in(node, job_id, "completed")
        assert target.connections > 2
        job = job_in(node, enqueue(node, queue, payload="fatal", maxAttempts=1), "dead")
    assert len(target.calls) == 8 + 2 and "closed without a response" in job["attempts"][0]["error"]["message"]


@pytest.mark.parametrize("body, is_page", [
    (b"<!DOCTYPE html><html>", True), (b"\xef\xbb\xbf\r\n <HTML lang=en>" + b"x" * 200_000, True),
    (b"ok <html>", False), (b"", False)], ids=["doctype", "long", "text", "empty"])
def test_a_web_page_fails_the_test_and_the_attempt(node, body, is_page):
    with Receiver(lambda call: Reply(body=body, headers={"Content-Type": "text/html"})) as target:
        queue = pushed(node, target.url)
        trial = tribe("queues", "push", queue, "--test", "--url", node.url)
        assert (trial.returncode, "web page" in trial.stderr) == (is_page, is_page)
        job = job_in(node, enqueue(node, queue), "retrying" if is_page else "completed")
        assert failing(node, queue) == is_page
    assert job["attempts"][0].get("error", {}).get("class") == ("web_page" if is_page else None)


def test_a_web_page_still_delivers_a_qstash_message(node):
    with Receiver(lambda _: Reply(body=b"<!DOCTYPE html><html>", headers={"Content-Type": "text/html"})) as target:
        message = send(node, "POST", f"/v2/publish/{target.url}/", {}).json()["messageId"]
        job_in(node, message.removeprefix("msg_"), "completed")
