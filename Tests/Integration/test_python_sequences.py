"""The option `sequence`, cancelling in a sequence, and `retry_job` from a step."""
import logging
import time
import uuid

import pytest
import tribe_sdk as tribe
from python_client import *
from python_client import problem, reply, wait_for_end
from tribe_sdk import step, testing
from waiting import wait_until

SLOW_TO_STOP = """
import tribe_sdk as tribe
from python_handlers import note, wait_for_file

@tribe.job
def stubborn() -> None:
    note("began")
    wait_for_file("go")
    note("stopped")

@tribe.job
def successor() -> None:
    note("next")
"""


def test_the_events_of_an_order_wait_for_a_dead_one(dev):
    queue, applied, broken = uuid.uuid4().hex, [], {"paid"}

    @tribe.job(queue=queue, sequence="order:{id}", max_attempts=1)
    def apply_event(id: int, event: str) -> None:
        if event in broken:
            raise TimeoutError
        applied.append(event)

    paid, shipped, _ = tribe.enqueue_many(
        [apply_event.prepare(1, "paid"), apply_event.prepare(1, "shipped"), apply_event.prepare(2, "other")])
    testing.drain()
    assert [job["id"] for job in tribe.list_jobs(queue=queue, sequence="order:1")] == [paid, shipped]
    assert (applied, tribe.retry_job(shipped, force=True)) == (["other"], False)

    broken.clear()
    assert tribe.retry_job(paid)
    testing.drain()
    assert applied == ["other", "paid", "shipped"]


def test_on_dead_is_sent_only_if_it_is_given() -> None:
    sequences = ["k", {"key": "k"}, {"key": "k", "on_dead": "continue"}, {"key": "k", "on_dead": "block"}]
    assert [tribe.Prepared("a", 1, {"sequence": each}).body()["sequence"] for each in sequences] == [
        {"key": "k"}, {"key": "k"}, {"key": "k", "onDead": "continue"}, {"key": "k", "onDead": "block"}]


@pytest.mark.parametrize("on_dead", [None, "continue"])
def test_a_sequence_goes_on_after_a_death_if_it_says_so_or_the_dead_job_is_cancelled(dev, on_dead: str | None) -> None:
    @tribe.job(queue=uuid.uuid4().hex, sequence={"key": "k", "on_dead": on_dead}, max_attempts=1)
    def divide(by: int) -> float:
        return 1 / by

    dead, _ = divide.enqueue(0), divide.enqueue(1)
    blocks = on_dead is None
    assert testing.drain().completed == (0 if blocks else 1)
    assert tribe.cancel_job(dead) is blocks
    assert testing.drain().completed == (1 if blocks else 0)


def test_force_lets_the_job_behind_a_cancelled_one_start(dev) -> None:
    queue = uuid.uuid4().hex
    first, second = (tribe.enqueue("a", queue=queue, sequence="k") for _ in range(2))
    assert dev.request("POST", "/v1/lease", {"queues": [queue], "lease": "1h"}).json()["jobs"]
    assert tribe.cancel_job(first)
    assert tribe.get_job(second)["behind"] == first
    assert tribe.cancel_job(first, force=True)
    assert tribe.get_job(second)["state"] == "ready"


@pytest.mark.parametrize("job", [{"id": "1"}, {"id": "1", "children": {}}], ids=["alone", "family"])
def test_force_is_sent_only_if_it_is_given(scripted, job: dict[str, object]) -> None:
    node = scripted(reply(200, job))
    for options in ({}, {"force": True}, {"force": True, "children": False}):
        tribe.cancel_job("1", **options)
    assert [line.partition("/cancel")[2] for line in node.lines("POST")] == [
        "", "?force=true", "?children=false&force=true"]


def test_the_next_job_waits_until_a_cancelled_handler_has_stopped(dev, start_worker, tmp_path) -> None:
    """The handler has a thread, which cannot be interrupted, and outlasts its lease and the shortest hold."""
    def has_waited_long() -> bool:
        assert tribe.get_job(second)["state"] == "held"
        return time.monotonic() > cancelled_at + 3

    queue = uuid.uuid4().hex
    (tmp_path / "slow.py").write_text(SLOW_TO_STOP)
    first, second = (tribe.enqueue(type, queue=queue, sequence="k") for type in ("stubborn", "successor"))
    worker = start_worker(dev.url, "slow", "--queue", queue, "--processes=2", "--concurrency=2", "--lease=2s")
    worker.wait_for_note("began")
    tribe.cancel_job(first)
    cancelled_at = time.monotonic()
    wait_until(has_waited_long, "the lease would have ended", 30)

    (tmp_path / "go").touch()
    assert wait_for_end(second)["state"] == "completed"
    assert worker.notes() == ["began", "stopped", "next"]
    assert (worker.log().count(first), worker.log().count("The job was cancelled")) == (1, 1)


def test_a_cancelled_handler_that_has_stopped_frees_its_sequence_before_its_lease_ends(dev, start_worker) -> None:
    queue = uuid.uuid4().hex
    first, second = (tribe.enqueue(type, queue=queue, sequence="k") for type in ("report_for_ever", "identify"))
    worker = start_worker(dev.url, "python_handlers", "--queue", queue, "--processes=2", "--lease=1h")
    worker.wait_for_note("reporting")
    tribe.cancel_job(first)
    assert wait_for_end(second)["state"] == "completed"
    assert [each.split()[0] for each in worker.notes()] == ["reporting", "unwound", "ran"]


def test_a_step_that_finds_its_job_cancelled_ends_the_run_and_logs_no_fault(dev, caplog) -> None:
    ran = []

    @tribe.job(queue=uuid.uuid4().hex, sequence="k")
    def give_up(is_first: bool) -> None:
        if is_first:
            step.run("cancel", tribe.cancel_job, tribe.current_job().id)
        ran.append(is_first)

    tribe.enqueue_many([give_up.prepare(True), give_up.prepare(False)])
    assert (testing.drain().completed, ran) == (1, [False])
    assert [record.message for record in caplog.records if record.levelno >= logging.WARNING] == []


def test_a_retry_from_a_step_keeps_the_earlier_ones(dev):
    runs = []

    @tribe.job(queue=uuid.uuid4().hex)
    def checkout() -> None:
        step.run("charge", runs.append, "charge")
        step.run("quote", runs.append, "quote")
        if runs.count("quote") == 1:
            raise tribe.Discard("the quote is wrong")

    id = checkout.enqueue()
    testing.drain()
    with pytest.raises(tribe.TribeError, match="/from"):
        tribe.retry_job(id, from_step="typo")
    assert tribe.retry_job(id, from_step="quote")
    testing.drain()
    assert (runs, tribe.get_job(id)["state"]) == (["charge", "quote", "quote"], "completed")
    assert not tribe.retry_job(id, from_step="quote")


def test_a_waiting_job_runs_again_from_a_step_without_a_cancellation(dev):
    runs = []

    @tribe.job(name="waiting", queue=uuid.uuid4().hex)
    def checkout() -> None:
        step.run("charge", runs.append, "charge")
        step.run("quote", runs.append, "quote")
        step.wait_for("paid", "1h")

    id = checkout.enqueue()
    testing.drain()
    assert tribe.retry_job(id, from_step="quote")
    testing.drain()
    assert (runs, tribe.get_job(id)["state"]) == (["charge", "quote", "quote"], "scheduled")


def test_a_rerun_that_a_node_refuses_is_not_taken_for_done(scripted):
    job = reply(200, {"id": "1", "state": "scheduled", "runAt": "2027-01-01T00:00:00Z"})
    scripted(lambda request: job if request.method == "GET" else problem(409, "conflict"))
    assert not tribe.retry_job("1", from_step="quote")


@pytest.mark.parametrize("options", [
    {"sequence": True}, {"sequence": {"key": None}}, {"sequence": {"key": "k", "onDead": "block"}},
    {"sequence": "k", "cron": "0 3 * * *"},
], ids=str)
def test_a_mistake_is_refused_where_it_is_declared(options):
    with pytest.raises((TypeError, ValueError), match="sequence"):
        tribe.job(name="mistaken", **options)(lambda: None)
