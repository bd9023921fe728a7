"""Each failed attempt reaches the application's log and Sentry exactly once, however it has failed."""
import gzip
import json
import os
import subprocess
import sys
import threading
from types import SimpleNamespace

import pytest
import tribe_sdk as tribe
from python_client import *
from python_client import (
    DevNode,
    ScriptedNode,
    environment_for,
    is_running,
    reply,
    wait_for_end,
)
from python_frameworks import DJANGO_6_PYTHON, django_shop, needs_django_6
from servers import REPOSITORY
from tribe_sdk._sentry import BriefFlush
from waiting import wait_until

pytestmark = pytest.mark.full

REQUEST = """
import json, sys, sentry_sdk, tribe_sdk
from opentelemetry import baggage, context, trace

sentry_sdk.init(auto_enabling_integrations=False, traces_sample_rate=0)
context.attach(baggage.set_baggage("shop", "alps"))
ids = {type: tribe_sdk.enqueue(type, max_attempts=1) for type in sys.argv[1:]}
print(json.dumps([sentry_sdk.get_traceparent().partition("-")[0], ids]))
"""


@pytest.fixture
def dev_node():
    """A node for each test, because all of them use the default queue."""
    with DevNode(memory="64MiB") as node:
        yield node


@pytest.fixture
def sentry():
    server = ScriptedNode(lambda _: reply(200, {}))
    yield server
    server.end()


def variables_for(sentry, version):
    path = os.pathsep.join([str(REPOSITORY / ".build-sentry" / version), environment_for("")["PYTHONPATH"]])
    return {"PYTHONPATH": path, "SENTRY_DSN": sentry.url.replace("//", "//key@") + "/1", "SENTRY_AGENT_HINTS": "0"}


def events_at(sentry):
    events = []
    for request in sentry.requests:
        is_zipped = request.headers.get("Content-Encoding") == "gzip"
        lines = (gzip.decompress(request.body) if is_zipped else request.body).split(b"\n")[1:]
        events += [json.loads(item) for head, item in zip(lines[::2], lines[1::2]) if b'"event"' in head]
    return events


def run_job(type):
    return wait_for_end(tribe.enqueue(type, max_attempts=1))["id"]


def test_the_applications_log_has_each_failure_once(dev, start_worker):
    worker = start_worker(dev.url, "python_reported", "--processes", "1")
    types = ["fail", "hang", "hang_async", "hang_until_killed", "crash", "crash", "fail_async"]
    lines = [f"ERROR job {run_job(type)} ({type}) failed in attempt 1" for type in types]
    assert worker.stop() == 0

    assert sorted(line for line in worker.notes() if line.startswith("ERROR")) == sorted(lines)
    assert worker.notes().count("TimeoutError: No result within 0.2 s") == 3
    assert any(line.endswith("in hang") for line in worker.notes())
    assert "ERROR" not in worker.log()


def test_a_failure_whose_cleanup_hangs_past_the_time_out_is_logged_once(dev, start_worker):
    worker = start_worker(dev.url, "python_reported", "--processes", "1")
    job = wait_for_end(tribe.enqueue("fail_and_hang_in_cleanup", max_attempts=1))
    run_job("fail")  # The next runner logs what it was handed before it takes a job.
    assert worker.stop() == 0

    assert sum(line.startswith(f"ERROR job {job['id']}") for line in worker.notes()) == 1
    assert job["attempts"][-1]["error"]["class"] == "LookupError"


def test_a_cancellation_is_no_error_and_the_supervisor_logs_the_last_crash(dev, start_worker):
    worker = start_worker(dev.url, "python_reported", "--processes", "1", "--lease", "1s")
    cancelled = tribe.enqueue("await_cancellation")
    worker.wait_for_note("WARNING waiting")
    tribe.cancel_job(cancelled)
    crashed = tribe.enqueue("crash_at_shutdown", max_attempts=1)
    wait_until(lambda: len(worker.notes()) == 2, "the second job runs", 60)
    runners = worker.runners()
    assert worker.stop() == 0

    assert worker.notes() == ["WARNING waiting"] * 2
    (line,) = [line for line in worker.log().splitlines() if "ERROR" in line]
    assert f"job {crashed} (crash_at_shutdown) failed in attempt 1: the process was ended by signal 9" in line
    assert not any(map(is_running, runners))


@pytest.mark.parametrize("version", ["2", "3"])
def test_sentry_gets_one_event_for_each_failure_in_the_trace_of_its_request(dev, start_worker, sentry, version):
    variables = variables_for(sentry, version)
    kinds = {"crash": "WorkerLost", "hang": "TimeoutError", "hang_async": "TimeoutError", "sign_in": None,
             "fail": "LookupError", "fail_async": "ValueError", "survive_step": "LookupError"}
    trace, ids = json.loads(subprocess.run(
        [sys.executable, "-c", REQUEST, *kinds], env=environment_for(dev.url, **variables), stdout=subprocess.PIPE,
        timeout=60, check=True).stdout)
    baggage = tribe.get_job(ids["fail"])["trace"]["baggage"].split(",")
    assert {"shop=alps", f"sentry-trace_id={trace}"} <= set(baggage)

    worker = start_worker(dev.url, "python_reported", "--processes", "1", **variables)
    for id in ids.values():
        wait_for_end(id)
    untraced = [run_job("fail"), run_job("fail")]
    assert worker.stop() == 0

    events = {event["contexts"]["job"]["id"]: event for event in events_at(sentry)}
    assert len(events) == len(events_at(sentry))
    assert len({trace, *(events.pop(id)["contexts"]["trace"]["trace_id"] for id in untraced)}) == 3
    heard = {event["tags"]["job"]: event["exception"]["values"][-1]["type"] for event in events.values()}
    assert heard == {type: kind for type, kind in kinds.items() if kind}
    for event in events.values():
        assert event["sdk"]["version"].startswith(f"{version}.")
        assert (event["contexts"]["trace"]["trace_id"], event["tags"]["shop"]) == (trace, "alps")
        assert "user" not in event


@pytest.mark.parametrize("version", ["2", "3"])
@pytest.mark.parametrize("type", ["fail", "fail_async"])
def test_a_crash_loses_no_event_of_earlier_failures(dev, start_worker, version, type):
    # A Sentry that is some way off, so that events queue up.
    sentry = ScriptedNode(lambda _: threading.Event().wait(0.1) or reply(200, {}))
    try:
        ids = [tribe.enqueue(each, max_attempts=1) for each in (type, type, type, "crash")]
        worker = start_worker(dev.url, "python_reported", "--processes", "1", **variables_for(sentry, version))
        for id in ids:
            wait_for_end(id)
        ids.append(run_job(type))
        assert worker.stop() == 0
        assert sorted(event["contexts"]["job"]["id"] for event in events_at(sentry)) == sorted(ids)
    finally:
        sentry.end()


def test_a_sentry_that_does_not_answer_delays_one_failure_a_minute(monkeypatch, skip_time):
    monkeypatch.setitem(sys.modules, "sentry_sdk", SimpleNamespace(isolation_scope=None, flush=skip_time))
    flush = BriefFlush()
    assert flush.is_wanted()
    flush.send_events()
    assert not flush.is_wanted()
    skip_time(60)
    assert flush.is_wanted()


@needs_django_6
def test_djangos_own_line_about_a_failed_task_makes_no_second_event(dev, sentry, tmp_path):
    shop = django_shop(tmp_path, dev.url, DJANGO_6_PYTHON)
    (tmp_path / "reporting.py").write_text("import sentry_sdk\nsentry_sdk.init()\n")
    with shop.start("manage.py", "tribe_worker", "reporting", "--processes=1", **variables_for(sentry, "2")) as worker:
        for name in ("hang", "fail_async", "sell_out"):
            run_job(f"django_shop.declared_tasks.{name}")
        assert worker.stop() == 0
    # The shop's receivers of signals fail too.
    events = [event for event in events_at(sentry) if event.get("logger") != "django.dispatch"]
    assert sorted(event["exception"]["values"][-1]["type"] for event in events) == [
        "KeyError", "SoldOut", "TimeoutError"]


@pytest.mark.parametrize("version", ["2", "3"])
def test_sentry_hears_once_of_a_failed_hook_and_only_of_the_last_retry(dev, start_worker, sentry, tmp_path, version):
    (tmp_path / "retrying.py").write_text("""if True:
        import python_reported, tribe_sdk as tribe

        tribe.on_worker_stop(python_reported.fail)

        @tribe.job
        def poll():
            raise tribe.Retry(after=0)""")
    worker = start_worker(dev.url, "retrying", "--processes", "1", **variables_for(sentry, version))
    assert len(wait_for_end(tribe.enqueue("poll", max_attempts=3))["attempts"]) == 3
    assert worker.stop() == 0
    assert [event["exception"]["values"][-1]["type"] for event in events_at(sentry)] == ["Retry", "LookupError"]
