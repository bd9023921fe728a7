"""The Python client beside real web servers, the TypeScript client and OpenTelemetry."""
import collections
import contextlib
import json
import os
import signal
import subprocess
import sys
from datetime import UTC, datetime
from decimal import Decimal

import pytest
import tribe_sdk as tribe
from application import Application
from cluster import is_listening
from http_client import Connection, render_request
from python_client import *
from python_client import environment_for, wait_for_end
from servers import free_port
from tribe_sdk import step, testing
from waiting import wait_until

NOON = datetime(2026, 1, 31, 12, tzinfo=UTC)
SERVERS = {
    "gunicorn": "--preload --workers 3 --threads 100 --bind 127.0.0.1:{port} python_site:wsgi",
    "uvicorn": "--workers 3 --lifespan off --port {port} python_site:asgi",
}


@pytest.mark.timed
@pytest.mark.parametrize("name", SERVERS)
def test_300_callers_cause_one_load_and_every_process_reports(dev, tmp_path, name):
    port = free_port()
    notes = tmp_path / "notes"
    notes.touch()
    server = subprocess.Popen(
        [sys.executable, "-m", name, *SERVERS[name].format(port=port).split()], cwd=tmp_path, start_new_session=True,
        env=environment_for(dev.url, NOTES=str(notes), HOME=str(tmp_path)))
    try:
        imports = 1 if name == "gunicorn" else 3
        wait_until(lambda: notes.read_text().count("imported") == imports and is_listening(port), "it serves", 60)
        with contextlib.ExitStack() as stack:
            callers = [stack.enter_context(Connection(port)) for _ in range(300)]
            for caller in callers:
                caller.send(render_request("GET", f"/{name}", caller.host, None, None))
            pages = {caller.read_response().body for caller in callers}

        assert [len(pages), notes.read_text().count("load")] == [1, 1]
        counted = f'server="{name}"}} 300'.encode()
        wait_until(lambda: counted in dev.request("GET", "/metrics").body, "all pages are counted")
    finally:
        os.killpg(server.pid, signal.SIGKILL)
        server.wait()


def test_cached_values_pass_both_ways_with_typescript(dev):
    with Application(dev.url) as script:
        wait_until(lambda: script.run("""return tribe.set('from script/é', {
            at: new Date('2026-01-31T12:00:00Z'), big: 2n ** 70n, seats: new Set([1]), prices: new Map([[1, 'a']]),
            text: '$date:soon' })"""), "the value is stored")
        assert tribe.get("from script/é") == {
            "at": NOON, "big": 2**70, "seats": {1}, "prices": {1: "a"}, "text": "$date:soon"}

        tribe.set("from python/é", [NOON, 2**70, {1}, "$date:soon", Decimal("1.50")])
        read = """
            const values = await tribe.get('from python/é')
            return values?.map(each => `${each.constructor.name} ${each.toJSON?.() ?? each.size ?? each}`)"""
        assert wait_until(lambda: script.run(read), "the value is read") == [
            "Date 2026-01-31T12:00:00.000Z", f"BigInt {2**70}", "Set 1", "String $date:soon", "String 1.50"]


def test_jobs_and_notifications_pass_both_ways_with_typescript(dev):
    seen = []

    @tribe.job
    def for_python(at: datetime, seats: set[int], text: str):
        seen.append((at, seats, text, step.wait_for("paid", "1h").data))

    @tribe.job(queue="script")
    def for_script(at: datetime, big: int, text: str):
        pytest.fail("this job is for TypeScript")

    with Application(dev.url) as script:
        script.run("""
            const at = new Date('2026-01-31T12:00:00Z')
            const { id } = await tribe.enqueue('for_python', { at, seats: new Set([1]), text: '$set:' })
            await tribe.notifyJob(id, 'paid', at)
            const plain = await tribe.enqueue('for_python', { at, seats: [2], text: '$$set:' })
            await tribe.notifyJob(plain.id, 'paid')""")
        assert testing.drain().completed == 2
        assert sorted(seen, key=lambda each: min(each[1])) == [(NOON, {1}, "$set:", NOON), (NOON, {2}, "$$set:", None)]

        id = for_script.enqueue(NOON, 2**70, "$set:")
        tribe.notify(id, "paid", NOON)
        script.run("""await tribe.processQueue('for_script', async ({ at, big, text }, { step }) =>
            [at, typeof big, text, (await step.waitFor('paid', '1h')).data.getTime()],
            { queue: 'script', keepResult: true })""")
    assert tribe.get_job(id)["result"] == ["2026-01-31T12:00:00Z", "bigint", "$set:", NOON.timestamp() * 1000]


def test_a_trace_runs_from_enqueue_through_a_retry_steps_and_a_child(dev, start_worker):
    worker = start_worker(dev.url, "python_traced", "--processes", "1")
    id = subprocess.run(
        [sys.executable, "-m", "python_traced"], env=environment_for(dev.url, NOTES=str(worker.notes_file)), text=True,
        capture_output=True, timeout=60, check=True).stdout.strip()
    assert wait_for_end(id)["state"] == "completed"
    assert worker.stop() == 0

    spans = [json.loads(line) for line in worker.notes()]
    names = {span["context"]["span_id"]: span["name"] for span in spans}
    tree = collections.Counter(
        (names.get(span["parent_id"]), span["name"], span["status"]["status_code"] == "ERROR") for span in spans)
    assert tree == {
        (None, "request", False): 1, ("request", "send apart", False): 1, (None, "process apart", False): 1,
        ("request", "send booking", False): 1, ("send booking", "process booking", True): 1,
        ("send booking", "process booking", False): 2, ("process booking", "step charge", True): 1,
        ("process booking", "step charge", False): 1, ("process booking", "process mail", False): 1}
    kinds = [span["attributes"]["error.type"] for span in spans if "error.type" in span["attributes"]]
    assert kinds == ["AssertionError"] * 2
    assert len({span["context"]["trace_id"] for span in spans}) == 2
    assert {span["attributes"]["messaging.message.id"] for span in spans if span["name"].endswith("booking")} == {id}
