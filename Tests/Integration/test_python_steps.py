"""Runs and steps of the Python client, under its helpers for tests and against scripted nodes."""
import asyncio
import contextlib
import sys
from dataclasses import dataclass
from datetime import datetime
from decimal import Decimal
from unittest.mock import ANY

import pytest
import tribe_sdk as tribe
from python_client import *
from python_client import problem, reply
from tribe_sdk import step, testing
from tribe_sdk._io import BLOCKING, finish
from tribe_sdk._time import seconds_of


@dataclass
class Receipt:
    total: Decimal


class Unstorable:
    pass


def fail():
    raise OSError("the hotel is down")


def rehearse(handler, events=None, **options):
    return testing.run(tribe.job(**options)(handler).prepare(), events)


def test_each_step_runs_once_and_every_run_gets_its_typed_result():
    keys = []
    receipts = []

    def charge(total) -> Receipt:
        keys.append(tribe.current_job().key.removeprefix(tribe.current_job().id))
        return Receipt(total)

    def booking():
        receipts.append(step.run("pay now", charge, Decimal(5)))
        assert tribe.current_job().key == tribe.current_job().id
        step.wait_for("pay now", "1d")
        step.run("tip", charge, total=Decimal(1))

    assert rehearse(booking) == ["pay now", "pay now", "tip"]
    assert keys == [":pay%20now", ":tip"]
    assert receipts == [Receipt(Decimal(5))] * 2


def test_a_wait_runs_finally_blocks_and_a_bare_except_changes_nothing():
    seen = []

    def booking():
        with contextlib.suppress(BaseException):
            try:
                step.wait_for("night", "8h")
                seen.append("morning")
            finally:
                seen.append("finally")
        step.run("ship", seen.append, "ship")

    assert rehearse(booking) == ["night", "ship"]
    assert seen == ["finally", "morning", "finally", "ship"]


def test_an_error_in_a_step_fails_the_attempt_even_if_it_is_caught():
    def booking():
        with contextlib.suppress(OSError):
            step.run("confirm", fail)
        step.run("ship", pytest.fail, "a step ran after a failure")

    with pytest.raises(OSError, match="hotel"):
        rehearse(booking)


def test_the_saved_failure_of_an_attempt_can_be_caught():
    failures = []

    def booking():
        try:
            step.attempt("confirm", 3, fail)
        except tribe.StepFailed as failure:
            failures.append((failure.step, failure.kind, failure.message))
            step.run("refund", dict)

    assert rehearse(booking) == ["confirm", "refund"]
    assert failures == [("confirm", "OSError", "the hotel is down")] * 2


def test_waits_return_their_events():
    seen = []

    async def booking():
        seen[:] = [
            await step.await_for("paid", "1h", Receipt), await step.await_for("review", "1h"),
            await step.await_for_any("decision", ["approved", "rejected"], "1h")]

    rehearse(booking, {"rejected": None, "approved": 1, "paid": Receipt(Decimal(2))})
    assert seen == [step.Notification("paid", Receipt(Decimal(2))), None, step.Notification("rejected", None)]


def test_children_are_listed_once_and_have_ended_before_their_join():
    seen = []

    @tribe.job
    async def mail(to: str):
        await step.arun("send", seen.append, to)

    def list_mails():
        seen.append("listed")
        return map(mail.prepare, "ab")

    def parent():
        count = step.spawn("mails", list_mails)
        seen.append((count, step.join("sent", "1d")))

    rehearse(parent)
    assert seen == ["listed", "a", "b", (2, step.ChildCounts(completed=2, dead=0, cancelled=0))]


def never_run() -> Unstorable:
    pytest.fail("the work ran although its result could not be saved")


async def overlap():
    await asyncio.gather(step.arun("a", dict), step.arun("b", dict))


@pytest.mark.parametrize(("handler", "words"), [
    (lambda: [step.run("a", dict), step.run("a", dict)], "used twice"),
    (lambda: step.run("a", step.run, "b", dict), "overlaps"),
    (lambda: step.attempt("a", 1, step.sleep, "b", 1), "overlaps"),
    (overlap, "overlaps"),
    (lambda: step.run("", dict), "no name"),
    (lambda: step.run("a", never_run), "was not run"),
    (lambda: step.run("a", Unstorable), "cannot be encoded"),
    (lambda: step.run("a", lambda: "é" * 530_000), " KiB"),
    (lambda: step.run("a", lambda: {"$tribe.failure": 1}), "reserved"),
    (lambda: step.attempt("a", 0, dict), "whole number"),
    (lambda: step.wait_for("a", datetime(2030, 1, 1)), "time zone"),
    (lambda: step.wait_for("a", "soon"), "time span"),
    (lambda: step.wait_for_any("a", ["a", "b"], 1), "1 to 16 events"),
    (lambda: step.wait_for_any("a", "paid", 1), "1 to 16 events"),
    (lambda: step.spawn("a", [7]), "prepared jobs"),
    (lambda: step.spawn("a", [tribe.Prepared("x", 1)] * 1001), "in pages"),
    (lambda: step.spawn("a", [tribe.Prepared("x", 1, {"queue": "other"})]), "their parent's"),
    (lambda: step.spawn("a", [tribe.Prepared("x", 1, {"idempotency_key": 1})]), "children cannot have"),
])
def test_a_mistake_that_every_attempt_would_repeat_makes_the_job_dead(handler, words):
    with pytest.raises(tribe.Discard, match=words):
        rehearse(handler)


def test_a_result_that_changes_is_saved_with_a_warning(caplog):
    seen = []

    def wrongly_annotated() -> int:
        return "text"

    rehearse(lambda: seen.append((step.run("a", lambda: Decimal(1)), step.run("b", wrongly_annotated))))
    assert seen == [("1", "text")]
    assert ["Decimal" in caplog.messages[0], "step 'b'" in caplog.messages[1], len(caplog.messages)] == [True, True, 2]


def test_async_work_in_a_blocking_step_is_an_error():
    with pytest.raises(TypeError, match="step.arun"):
        rehearse(lambda: step.run("a", overlap))


def test_a_step_outside_a_job_says_what_to_do():
    with pytest.raises(LookupError, match="testing.run"):
        step.run("a", dict)


def test_hooks_see_failures_but_no_waits_and_cannot_hide_them():
    seen = []

    @tribe.around_job
    def watch(job):
        try:
            yield
            seen.append(job.type)
        except OSError as error:
            seen.append(str(error))

    def booking():
        step.wait_for("night", 1)
        with contextlib.suppress(OSError):
            step.run("confirm", fail)

    with pytest.raises(OSError):
        rehearse(booking)
    assert seen == ["booking", "the hotel is down"]


def test_capture_lists_jobs_and_the_async_helper_runs_both_kinds_of_handler():
    @tribe.job
    async def mail(to: str):
        await step.asleep("later", 1)

    @tribe.job
    def booking():
        mail.enqueue("ada")
        tribe.enqueue_many([mail.using(delay=1).prepare("bob")])

    with testing.capture() as jobs:
        asyncio.run(testing.arun(booking.prepare()))
    assert jobs == [mail.prepare("ada"), mail.using(delay=1).prepare("bob")]
    assert asyncio.run(testing.arun(jobs[0])) == ["later"]


def perform(handler, attempt=1, **options):
    declared = tribe.job(**options)(handler)
    leased = {"id": "01", "token": "02", "type": declared.name, "queue": "a", "attempt": attempt, "maxAttempts": 9}
    return finish(tribe.Run(leased).perform(BLOCKING))


def saving(steps=(), on_save=lambda request: reply(200, {"state": "done", **request.json()})):
    return lambda request: reply(200, {"steps": steps}) if request.method == "GET" else on_save(request)


def test_a_save_is_repeated_and_the_handler_gets_the_result_that_stands(scripted):
    answers = [problem(503, "no_quorum"), reply(200, {"state": "done", "result": "earlier"})]
    node = scripted(saving(on_save=lambda _: answers.pop(0)))
    assert perform(lambda: step.run("a", str), keep_result=True) == {"outcome": "complete", "result": "earlier"}
    assert node.lines() == ["GET /v1/jobs/01/steps", "POST /v1/jobs/01/step", "POST /v1/jobs/01/step"]


@pytest.mark.parametrize(("refusal", "ending"), [
    (problem(503, "upgrade_pending"), {"outcome": "release", "retryIn": "1m"}),
    (problem(409, "conflict"), {"outcome": "fail", "retry": False}),
    (problem(409, "lease_lost"), {"outcome": "fail"})])
def test_a_refused_save_ends_the_run(scripted, refusal, ending):
    node = scripted(saving(on_save=lambda _: refusal))
    result = perform(lambda: [step.run("a", str), step.run("b", pytest.fail)])
    assert {name: value for name, value in result.items() if name != "error"} == ending
    assert len(node.requests) == 2


@pytest.mark.parametrize(("timeout", "seconds", "outcome"), [
    (None, 10, "complete"), (None, 20, "release"), ("30s", 10, "release")])
def test_a_long_run_leaves_its_next_step_to_a_new_run(scripted, skip_time, timeout, seconds, outcome):
    scripted(saving())
    ending = perform(lambda: [skip_time(seconds), step.run("a", str), step.run("b", str)], timeout=timeout)
    assert ending == {"outcome": outcome}


def test_a_step_that_the_job_has_no_room_for_does_not_run(scripted):
    scripted(saving([{"name": str(number), "state": "done"} for number in range(999)]))
    ending = perform(lambda: [step.run("fits", str), step.run("0", pytest.fail), step.run("more", pytest.fail)])
    assert "step 'more' cannot be kept" in ending["error"]["message"]
    assert ending["retry"] is False


@pytest.mark.parametrize(("attempt", "steps_before", "is_saved"), [(2, 0, False), (3, 0, True), (3, 1, False)])
def test_an_attempt_saves_only_its_last_failure(scripted, attempt, steps_before, is_saved):
    scripted(saving())
    error = perform(lambda: [steps_before and step.run("a", str), step.attempt("b", 3, fail)], attempt)["error"]
    assert error["class"] == ("tribe_sdk.StepFailed" if is_saved else "OSError")
    assert is_saved or error["message"] == "the hotel is down (in the step 'b')"


@pytest.mark.parametrize(("attempt", "kind"), [(8, "OSError"), (9, "tribe_sdk.StepFailed")])
def test_an_attempt_without_a_number_has_the_jobs_attempts(scripted, attempt, kind):
    scripted(saving())
    assert perform(lambda: step.attempt("confirm", None, fail), attempt)["error"]["class"] == kind


@pytest.mark.parametrize(("retry_after", "least", "most"), [("0ms", 1, 1.2), ("30s", 25, 36), ("1h", 50, 60)])
def test_a_job_names_its_breaker_and_waits_for_its_time_up_to_a_minute(scripted, retry_after, least, most):
    scripted(reply(200, {"state": "open", "allow": False, "retryAfter": retry_after}))
    send = tribe.breaker("postmark")(lambda: pytest.fail("the call was made"))
    endings = [perform(send, waits_for_breakers=True) for _ in range(10)]

    assert {(each["outcome"], each["reason"]) for each in endings} == {("release", "the breaker postmark is open")}
    waits = {seconds_of(each["retryIn"]) for each in endings}
    assert least <= min(waits) < max(waits) <= most
    assert perform(send)["error"]["class"] == "tribe_sdk.BreakerOpen"


def test_a_job_can_wait_for_a_breaker_without_spending_an_attempt(scripted):
    def call():
        raise tribe.BreakerOpen("open")

    @tribe.around_job
    def roll_back(job):
        with pytest.raises(tribe.BreakerOpen):
            yield
        rolled_back.append(job.type)

    rolled_back = []
    scripted(saving())
    ending = perform(lambda: step.attempt("a", 1, call), waits_for_breakers=True)
    assert ending == {"outcome": "release", "retryIn": ANY, "reason": "a breaker is open"}
    assert rolled_back == ["<lambda>"]
    assert perform(call)["outcome"] == "fail"


@pytest.mark.parametrize(("result", "fields"), [
    (Unstorable(), {"reason": ANY}), ("é" * 35_000, {"bytes": 70_002, "limit": 65_536})], ids=["unstorable", "long"])
def test_a_result_that_cannot_be_kept_becomes_a_mark_and_does_not_fail_its_job(result, fields, caplog):
    mark = {"$tribe": "dropped", **fields}
    assert perform(lambda: result, keep_result=True) == {"outcome": "complete", "result": mark}
    assert "is not kept" in caplog.text


def test_exiting_fails_the_attempt_and_is_logged_with_its_traceback(caplog):
    assert perform(lambda: sys.exit(3))["error"]["class"] == "SystemExit"
    assert caplog.records[0].exc_info[0] is SystemExit


@pytest.mark.parametrize("way", ["run", "drain"])
def test_all_replays_of_a_test_share_one_event_loop(dev, way):
    loops = []

    @tribe.job
    async def use_one_loop():
        loops.append(asyncio.get_running_loop())
        await step.arun("charge", int)
        await step.arun("confirm", int)

    if way == "run":
        testing.run(use_one_loop.prepare())
    else:
        use_one_loop.enqueue()
        testing.drain()
    assert len(loops) > 1
    assert len(set(loops)) == 1
    assert loops[0].is_closed()
