"""Replacing, expiry, cancelling by tag and progress in the Python client."""
import asyncio
import time
from datetime import UTC, datetime, timedelta

import pytest
import tribe_sdk as tribe
from python_client import *
from python_client import Received, problem, reply, wait_for_end
from tribe_sdk import step, testing
from waiting import wait_until

TOMORROW = datetime.now(UTC).replace(microsecond=0) + timedelta(days=1)


def test_a_replacement_moves_the_job_of_its_key(dev, key) -> None:
    seen = []

    @tribe.job(name=key, replace="booking:{id}")
    def remind(id: int, guests: set[str] | None = None) -> None:
        seen.append((id, guests))

    first = remind.enqueue(7)
    assert remind.using(run_at=TOMORROW).enqueue(7) == first
    assert remind.using(run_at=TOMORROW).enqueue(8) != first
    assert datetime.fromisoformat(tribe.get_job(first)["runAt"]) == TOMORROW
    assert testing.drain().completed == 0

    assert remind.enqueue(7, {"Ada"}) == first
    testing.drain()
    assert seen == [(7, {"Ada"})]


@pytest.mark.parametrize("wrong", [{"replace": True}, {"replace": {"key": "k"}}, {"expires_in": "soon"}])
def test_an_option_of_the_wrong_form_is_refused(wrong: dict[str, object]) -> None:
    with pytest.raises((TypeError, ValueError), match=next(iter(wrong))):
        tribe.enqueue("a", **wrong)


def test_a_child_cannot_replace_a_job() -> None:
    @tribe.job
    def parent() -> None:
        step.spawn("all", [parent.using(replace="k").prepare()])

    with pytest.raises(tribe.Discard, match="replace"):
        testing.run(parent.prepare())


def test_expired_jobs_children_and_follow_ups_do_not_run(dev, key) -> None:
    late = tribe.job(name=f"{key}-late", expires_in="1ms")(lambda: None).prepare()

    @tribe.job(name=key, expires_in=timedelta(hours=1), on_complete={"type": late.type, "expires_in": "1ms"})
    def parent() -> None:
        step.spawn("all", [late])

    # Until then the late jobs have no handler, so they cannot start within their millisecond.
    declared = tribe._jobs.registry.pop(late.type)
    late.enqueue()
    id = parent.enqueue()
    assert testing.drain().completed == 1
    deadlines = [tribe.get_job(job["id"])["startBy"] for job in tribe.list_jobs(type=late.type)]
    wait_until(lambda: time.time() > datetime.fromisoformat(max(deadlines)).timestamp() + 0.1, "they expire", 10)

    tribe._jobs.registry[late.type] = declared
    assert testing.drain().completed == 0
    jobs = [tribe.get_job(job["id"]) for job in tribe.list_jobs(type=late.type)]
    assert [(job["state"], job["expired"]) for job in jobs] == [("cancelled", True)] * 3
    assert "expired" not in tribe.get_job(id)
    assert len(tribe.schedule(key, "0 3 * * *", late)) == 5


@pytest.mark.parametrize("force", [False, True])
def test_a_retry_saves_a_ready_job_whose_deadline_has_passed(dev, key, force: bool) -> None:
    id = tribe.job(name=key, expires_in="1ms")(lambda: None).enqueue()
    deadline = datetime.fromisoformat(tribe.get_job(id)["startBy"])
    wait_until(lambda: time.time() > deadline.timestamp() + 0.1, "it expires", 10)
    assert tribe.retry_job(id, force=force)
    assert testing.drain().completed == 1


@pytest.mark.parametrize("after, result", [
    ({"state": "cancelled", "startBy": "then", "expired": True}, False), ({"state": "held", "startBy": "then"}, False),
    ({"state": "cancelled", "replaced": True}, False), ({"state": "leased", "startBy": "then"}, True),
    ({"state": "ready"}, True)])
def test_a_retry_is_false_if_the_job_changes_and_is_cancelled_or_may_expire(scripted, after, result: bool) -> None:
    seen = {"state": "ready", "readyAt": "first", "startBy": "then"}
    answers = [reply(200, seen), problem(409, "conflict"), reply(200, after)]
    node = scripted(lambda _: answers.pop(0))
    assert tribe.retry_job("1") is result
    assert node.requests[1].json() == {"if": {"state": "ready", "at": "first"}}


@pytest.mark.parametrize("call", [
    lambda: tribe.enqueue("a", replace="k"),
    lambda: tribe.enqueue_many([tribe.Prepared("a", 1, {"expires_in": 60})] * 2),
    lambda: tribe.schedule("id", "0 3 * * *", tribe.Prepared("a", 1, {"expires_in": 60})),
    lambda: tribe.cancel_job("1")])
def test_a_call_that_needs_an_upgrade_fails_at_once_with_the_nodes_message(scripted, call) -> None:
    node = scripted(problem(503, "upgrade_pending"))
    with pytest.raises(tribe.Unavailable, match="as the test wants") as caught:
        call()
    assert (caught.value.code, len(node.requests)) == ("upgrade_pending", 1)


def test_a_step_that_needs_an_upgrade_gives_its_job_back_and_logs_the_nodes_message(scripted, caplog, key) -> None:
    tribe.job(name=key)(lambda: step.spawn("all", [tribe.Prepared("a", 1, {"expires_in": 60})]))
    jobs = [{"id": "1", "token": "t", "type": key, "queue": "default", "attempt": 1, "maxAttempts": 1}]

    def answer(request: Received) -> bytes:
        if request.path.endswith("/children"):
            return problem(503, "upgrade_pending")
        leased = [jobs.pop()] if jobs and request.path == "/v1/lease" else []
        items = [{"name": "default"}] if request.path.startswith("/v1/queues") else []
        return reply(200, {"items": items, "jobs": leased, "steps": []})

    node = scripted(answer)
    testing.drain()
    sent = [each.path for each in node.requests if each.method == "POST" and each.path.startswith("/v1/jobs/")]
    assert sent == ["/v1/jobs/1/children", "/v1/jobs/1/release"]
    assert "as the test wants" in caplog.text


def test_an_empty_queue_name_cancels_nothing(dev, key) -> None:
    id = tribe.enqueue(key, tags=[key])
    with pytest.raises(tribe.TribeError, match="queue"):
        tribe.cancel_jobs(tag=key, queue="")
    assert tribe.get_job(id)["state"] == "ready"


def test_cancel_jobs_counts_the_unfinished_jobs_with_a_tag(dev, key) -> None:
    done = tribe.job(name=key, tags=[key])(lambda: None).enqueue()
    testing.drain()
    tribe.enqueue_many([tribe.Prepared("a", 1, {"tags": [key], "queue": "tagged"})] * 250)
    tribe.enqueue("a", tags=[key], delay="1h")
    untagged = tribe.enqueue("a")

    assert tribe.cancel_jobs(tag=key, queue="tagged") == 250
    assert [asyncio.run(tribe.acancel_jobs(tag=key)), tribe.cancel_jobs(tag=key)] == [1, 0]
    assert [tribe.get_job(id)["state"] for id in (done, untagged)] == ["completed", "ready"]
    with pytest.raises(ValueError, match="not a tag"):
        tribe.cancel_jobs(tag=None)


def test_cancel_jobs_raises_if_a_queue_cannot_be_searched(scripted) -> None:
    node = scripted(reply(200, {"jobs": 1, "next": None, "parents": [], "missing": [3]}))
    with pytest.raises(tribe.Unavailable, match="could not be searched"):
        tribe.cancel_jobs(tag="a")
    assert node.lines("cancel") == ["POST /v1/jobs/cancel?tag=a"]


def test_a_workers_progress_shows_while_its_job_runs_and_after_it(dev, start_worker, tmp_path) -> None:
    id = tribe.enqueue("report_progress", queue="progress")
    start_worker(dev.url, "python_handlers", "--processes", "1", "--queue", "progress")
    wait_until(lambda: tribe.get_job(id).get("progress") == {"done": 40}, "the newest value shows", 60)
    (tmp_path / "go").touch()
    job = wait_for_end(id)
    assert job["progress"] == {"done": 100}
    assert datetime.fromisoformat(job["result"]) == datetime.fromisoformat(job["enqueuedAt"])


def drain_one(scripted, handler, answers: list[bytes]) -> list[object]:
    """Runs one job. Returns the value of each report, and the last word of the path of each other request about it."""
    tribe.job(name="import")(handler)
    jobs = [{"id": "1", "token": "t", "type": "import", "queue": "q", "attempt": 1, "maxAttempts": 1}]

    def answer(request: Received) -> bytes:
        if answers and request.path.endswith("/extend"):
            return answers.pop(0)
        leased = [jobs.pop()] if jobs and request.path == "/v1/lease" else []
        items = [{"name": "q"}] if request.path.startswith("/v1/queues") else []
        return reply(200, {"items": items, "jobs": leased, "steps": [], "state": "waiting"})

    node = scripted(answer)
    testing.drain()
    sent = [each for each in node.requests if each.method == "POST" and each.path.startswith("/v1/jobs/")]
    return [each.json().get("progress", each.path.rpartition("/")[2]) for each in sent]


def test_a_tight_loop_sends_one_request_a_second(scripted) -> None:
    def report_all_the_time() -> None:
        end = time.monotonic() + 2.5
        while time.monotonic() < end:
            tribe.current_job().progress(time.monotonic())
        tribe.current_job().progress("last")

    *times, last, ending = drain_one(scripted, report_all_the_time, [])
    assert 2 <= len(times) <= 3 and times == sorted(times)
    assert (last, ending) == ("last", "complete")


@pytest.mark.parametrize("ending", ["complete", "fail", "wait"])
def test_the_last_value_is_sent_before_the_run_ends(scripted, ending: str) -> None:
    async def report() -> None:
        for done in range(100):
            tribe.current_job().progress(done)
        if ending == "wait":
            await step.asleep("pause", "1h")
        assert ending == "complete"

    assert drain_one(scripted, report, [])[-2:] == [99, ending]


def test_a_report_that_meets_an_outage_is_sent_again(scripted) -> None:
    answers = [problem(503, "deadline"), reply(200, {"state": "leased"})]

    def report() -> None:
        tribe.current_job().progress(7)
        wait_until(lambda: not answers, "the report is repeated", 20)

    assert drain_one(scripted, report, answers) == [7, 7, "complete"]


@pytest.mark.parametrize("value, status, warning", [
    (1, 409, ""), (1, 503, ""), (1, 422, "422"), (object(), 200, "object"), ("é" * 40_000, 200, "64 KiB")],
    ids=["lost lease", "outage", "refusal", "no JSON", "too long"])
def test_no_report_fails_a_job(scripted, caplog, value: object, status: int, warning: str) -> None:
    sent = drain_one(scripted, lambda: tribe.current_job().progress(value), [problem(status, "scripted")] * 5)
    assert sent[-1] == "complete"
    assert [warning in message for message in caplog.messages] == [True] * bool(warning)


def test_the_test_helpers_know_the_options_and_progress() -> None:
    @tribe.job(replace="file:{name}", expires_in="1h")
    def load(name: str) -> None:
        job = tribe.current_job()
        job.progress({"rows": (1, 2), "is_recent": datetime.now(UTC) - job.enqueued_at < timedelta(minutes=1)})

    with testing.capture() as jobs:
        load.enqueue("a")
    assert jobs[0].options == {"replace": "file:a", "expires_in": "1h"}

    seen = []
    testing.run(jobs[0], on_progress=seen.append)
    assert seen == [{"rows": [1, 2], "is_recent": True}]
