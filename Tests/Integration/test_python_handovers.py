"""What the Python client must not lose between itself and a node: leases, jobs, pauses and traces."""
import json
import signal
import subprocess
import sys
import threading
import time
from datetime import datetime

import pytest
import tribe_sdk as tribe
from python_client import *
from python_client import Received, environment_for, problem, reply
from tribe_sdk import testing
from waiting import wait_until


def test_after_a_5xx_the_lease_is_given_back_by_its_name(scripted) -> None:
    answers = [problem(503, "deadline"), problem(503, "deadline"), reply(404, {}, X_Tribe_Refresh="token")]
    node = scripted(lambda request: answers.pop(0) if request.method == "GET" else reply(204))
    assert tribe.cached("key")(lambda: "own")() == "own"
    wait_until(lambda: node.lines("DELETE"), "the lease is given back", 20)

    names = [request.headers["X-Tribe-Refresh"] for request in node.requests if "/cache/" in request.path]
    assert names == [names[0]] * 3 + ["token"]


def test_a_request_that_no_node_has_taken_needs_no_repair(scripted) -> None:
    node = scripted(reply(503, b'{"code":"draining"}'))
    assert tribe.cached("key")(lambda: "own")() == "own"
    tribe.flush()
    assert len(node.lines("/cache/")) == 1


def test_leases_that_cannot_be_given_back_do_not_hold_up_a_deletion(scripted, caplog) -> None:
    def answer(request: Received) -> bytes:
        return reply(204) if len(node.lines("DELETE")) == 2 and request.method == "DELETE" else problem(503, "deadline")

    node = scripted(answer)
    load = tribe.cached("key:{id}")(lambda id: id)
    for id in range(1001):
        load(id)
    assert tribe.delete("old") is False
    wait_until(lambda: len(node.lines("DELETE")) == 2, "the deletion is repeated", 10)
    assert "dropped" not in caplog.text


def test_a_cache_key_with_a_memory_address_is_told_once_for_each_call(dev, key, caplog) -> None:
    text = f"{key}:{object()}"
    for _ in range(2):
        assert [tribe.set(text, 1), tribe.get(text), tribe.delete(text), tribe.invalidate(tag=text)] == [True, 1] * 2
    assert [message.partition(":")[0] for message in caplog.messages] == ["set", "get", "delete", "invalidate"]


class Busy(Exception):
    def __init__(self, seconds: int) -> None:
        self.headers = {"Retry-After": str(seconds)}


@pytest.mark.parametrize("asked, waited", [(3600, 3600), (16, 600)])
def test_retry_after_is_obeyed_unless_the_jobs_own_backoff_is_longer(dev, key, asked: int, waited: int) -> None:
    @tribe.job(name=key, backoff={"base": "10m", "jitter": 0})
    def send() -> None:
        raise Busy(asked)

    id = send.enqueue()
    began = time.time()
    assert len(testing.drain().errors) == 1
    assert datetime.fromisoformat(tribe.get_job(id)["runAt"]).timestamp() - began == pytest.approx(waited, abs=10)


def test_a_busy_worker_that_is_stopped_strands_no_job_that_is_on_its_way(scripted, start_worker) -> None:
    may_answer = threading.Event()

    def answer(request: Received) -> bytes:
        if request.path.startswith("/v1/schedules"):
            return reply(200, {"items": []})
        if request.path != "/v1/lease":
            return reply(200, {"results": [{"status": 200}] * len(request.json()["settlements"])})
        number = len(node.lines("/lease"))
        if number > 1:
            may_answer.wait(60)
        job = {"id": str(number), "token": "t", "type": "identify", "queue": "q", "attempt": 1, "maxAttempts": 1}
        return reply(200, {"jobs": [job]})

    node = scripted(answer)
    worker = start_worker(node.url, "python_handlers", "--processes", "1", "--queue", "q")
    wait_until(lambda: len(node.lines("/lease")) == 2, "the worker asks again", 60)
    worker.process.send_signal(signal.SIGTERM)
    with pytest.raises(subprocess.TimeoutExpired):
        worker.process.wait(1.5)
    may_answer.set()
    assert worker.process.wait(60) == 0

    bodies = [request.json() for request in node.requests if request.body]
    assert [body["wait"] for body in bodies if "wait" in body] == [5, 0]
    endings = [(each["id"], each["outcome"]) for body in bodies for each in body.get("settlements", [])]
    assert endings == [("1", "complete"), ("2", "release")]


def test_a_list_by_state_yields_each_job_once(scripted) -> None:
    pages = [{"items": [{"id": "1"}, {"id": "2"}], "next": "on"}, {"items": [{"id": "3"}, {"id": "1"}]}]
    scripted(lambda request: reply(200, pages["cursor" in request.path]))
    assert [job["id"] for job in tribe.list_jobs(state="retrying")] == ["1", "2", "3"]


PLATFORM = """
import json, sys
from opentelemetry import baggage, propagate, trace
from opentelemetry.propagators.composite import CompositePropagator
from opentelemetry.sdk.trace import TracerProvider
from tribe_sdk._tracing import process_span

class Platform(CompositePropagator):
    def extract(self, carrier, context=None, **_):
        return trace.set_span_in_context(trace.NonRecordingSpan(trace.SpanContext(7, 7, True)), context)

trace.set_tracer_provider(TracerProvider())
propagate.set_global_textmap(CompositePropagator([propagate.get_global_textmap(), Platform([])]))
for context in json.loads(sys.argv[1]):
    with process_span({"id": "1", "queue": "q", "type": "mail", "attempt": 1, "trace": context}):
        span = trace.get_current_span()
        state = span.get_span_context().trace_state.to_header()
        print(json.dumps([span.parent and f"{span.parent.trace_id:032x}", state, baggage.get_baggage("plan")]))
"""


def test_a_run_stays_in_its_trace_if_a_propagator_puts_the_platforms_span_there() -> None:
    trace_id = "0af7651916cd43dd8448eb211c80319c"
    context = {"traceparent": f"00-{trace_id}-b7ad6b7169203331-01", "tracestate": "a=1", "baggage": "plan=pro"}
    output = subprocess.check_output(
        [sys.executable, "-c", PLATFORM, json.dumps([context, None])], env=environment_for(""), text=True, timeout=60)
    assert [json.loads(line) for line in output.splitlines()] == [[trace_id, "a=1", "pro"], [None, "", None]]
