"""The plain form of each call of the Python client is the harmless one, and no failure passes for a success."""
import asyncio
import contextlib
import logging
from datetime import UTC, datetime, timedelta

import httpx
import pytest
import tribe_sdk as tribe
from python_client import *
from python_client import Received, problem, reply
from tribe_sdk import _http, step, testing
from tribe_sdk._io import BLOCKING, finish
from tribe_sdk._runs import Supervision
from tribe_sdk._worker.schedules import declared_schedules
from tribe_sdk.asgi import Metrics
from waiting import wait_until


def state_of(id: str) -> str:
    return tribe.get_job(id)["state"]


def test_only_a_forced_retry_ends_a_wait(dev, key) -> None:
    id = tribe.job(name=key)(lambda: step.wait_for("night", "8h")).enqueue()
    testing.drain()
    assert [tribe.retry_job(id), testing.drain().completed] == [False, 0]
    assert [tribe.retry_job(id, force=True), testing.drain().completed] == [True, 1]


def test_only_a_forced_retry_runs_a_job_that_a_newer_one_has_taken_over(dev, key) -> None:
    seen = []

    @tribe.job(name=key, replace="tour", max_attempts=1)
    def index(version: int) -> None:
        seen.append(version)
        assert len(seen) > 1

    old = index.enqueue(1)
    testing.drain()
    index.enqueue(2)
    assert [testing.drain().completed, tribe.retry_job(old), state_of(old)] == [1, False, "dead"]
    assert [tribe.retry_job(old, force=True), testing.drain().completed, seen] == [True, 1, [1, 2, 1]]


def test_a_retry_takes_safe_as_the_opposite_of_force(scripted) -> None:
    node = scripted(reply(200, {"state": "dead"}))
    assert tribe.retry_job("1") and tribe.retry_job("1", safe=True) and tribe.retry_job("1", safe=False)
    with pytest.raises(ValueError, match="leave out safe"):
        tribe.retry_job("1", safe=True, force=True)
    assert node.lines("retry") == ["POST /v1/jobs/1/retry"] * 2 + ["POST /v1/jobs/1/retry?force=true"]


def test_a_retry_asks_the_node_about_a_job_that_is_due(dev, key) -> None:
    old = tribe.enqueue(key, 1, queue="due", replace="tour")
    (leased,) = dev.request("POST", "/v1/queues/due/lease", {}).json()["jobs"]
    new = tribe.enqueue(key, 2, queue="due", replace="tour")
    assert [state_of(new), tribe.retry_job(new)] == ["held", False]
    dev.request("POST", f"/v1/jobs/{old}/release", {"token": leased["token"]})
    assert state_of(old) in ("ready", "held")
    assert tribe.retry_job(old) is False

    tribe.job(name=key)(lambda payload, /: None)
    assert testing.drain().completed == 1
    assert [job["id"] for job in tribe.list_jobs(queue="due") if job.get("replaced")] == [old]


@pytest.mark.parametrize("options, state", [({}, "cancelled"), ({"children": False}, "ready")])
def test_cancelling_by_id_or_tag_includes_children_unless_they_are_kept(dev, key, options, state: str) -> None:
    @tribe.job(name=key)
    def booking(waits: bool) -> None:
        step.spawn("payouts", [tribe.Prepared("payout", None)])
        if waits:
            step.join("paid", "1d")

    ids = [booking.enqueue(True), *(booking.using(tags=[key]).enqueue(waits) for waits in (True, False, True))]
    testing.drain()
    tribe.cancel_job(ids[3], children=False)
    assert [tribe.cancel_job(ids[0], **options), tribe.cancel_jobs(tag=key, **options)] == [True, 1]
    assert [job["state"] for id in ids for job in tribe.list_jobs(parent=id)] == [state] * 4


@pytest.mark.parametrize("job, is_long", [({}, False), ({"children": {"unfinished": 1}}, True)])
def test_only_a_family_gives_a_silent_node_minutes_to_cancel_it(scripted, monkeypatch, job, is_long: bool) -> None:
    scripted(reply(200, {"state": "ready", **job}))
    exchange, limits = _http.Pool.exchange, []
    monkeypatch.setattr(_http.Pool, "exchange", lambda *args: limits.append(args[-1]) or exchange(*args))
    assert tribe.cancel_job("1")
    assert (max(limits) > 60) is is_long


def test_a_schedule_overlaps_if_it_says_so_and_by_default_with_a_limit(dev) -> None:
    for overlap in (None, False, True):
        report = tribe.job(name=f"report-{overlap}", cron="@yearly", overlap=overlap)(lambda: None)
        for limit, default in ((None, False), ({"key": "reports", "concurrency": 2}, True)):
            tribe.schedule("report", "@yearly", report.using(limit=limit).prepare(), overlap=overlap)
            stored = dev.get("/v1/queues/default/schedules/report")
            assert stored["overlap"] is (default if overlap is None else overlap)
    assert [each["content"].get("overlap") for each in declared_schedules()] == [None, False, True]
    with pytest.raises(TypeError, match="overlap= needs cron="):
        tribe.job(overlap=True)


def test_a_wait_until_a_date_ignores_a_later_notification_that_it_finds(dev, key) -> None:
    @tribe.job(name=key, keep_result=True)
    def booking(date: datetime | None) -> list[bool]:
        until = date or 0
        verdicts = [step.wait_for("cancelled", until), step.wait_for_any("answer", ["declined"], until)]
        step.wait_for("replay", "1h")
        return [verdict is not None for verdict in verdicts]

    now = datetime.now(UTC)
    ids = [booking.enqueue(date) for date in (now - timedelta(hours=1), now + timedelta(hours=1), None)]
    for id in ids:
        assert tribe.notify(id, "cancelled") and tribe.notify(id, "declined")
    assert testing.drain(skip_waits=True).errors == []
    assert [tribe.get_job(id)["result"] for id in ids] == [[False, False], [True, True], [True, True]]


class RequestsResponse:
    """Like that of requests, it is false for a failure."""

    def __init__(self, status_code: int) -> None:
        self.status_code = status_code

    def __bool__(self) -> bool:
        return self.status_code < 400

    def raise_for_status(self) -> None: ...


@pytest.mark.parametrize("respond", [httpx.Response, RequestsResponse])
def test_a_returned_4xx_fails_a_handler_and_a_step(respond) -> None:
    @tribe.job
    def send(status: int) -> object:
        return respond(status)

    @tribe.job
    async def send_in_step(status: int) -> None:
        await step.arun("send", asyncio.to_thread, respond, status)

    testing.run(send.prepare(302))
    for job in (send, send_in_step):
        for status in (400, 401, 404, 503):
            with pytest.raises(tribe.FailedResponse, match=f"The answer was {status}"):
                testing.run(job.prepare(status))


def test_breakers_and_cached_loads_take_a_returned_404_as_an_answer(scripted, monkeypatch) -> None:
    outcomes = []
    monkeypatch.setattr(tribe.track, "operation", lambda name, is_ok, seconds: outcomes.append(is_ok))
    scripted(lambda request: reply(200, {"allow": True, "state": "closed"}) if "/breakers/" in request.path else reply(
        404, {}, X_Tribe_Refresh="token"))
    for guard in (tribe.breaker("tours"), tribe.cached("tour")):
        assert guard(lambda: httpx.Response(404))().status_code == 404
    assert outcomes == [True, True]


def test_a_name_with_a_memory_address_is_refused_before_any_request(scripted) -> None:
    node = scripted(reply(200, {"id": "1"}))
    name = f"user:{object()}"
    limit = {"key": name, "concurrency": 1}
    options = {
        "unique": name, "debounce": {"key": name, "for": 1}, "replace": name, "limit": limit, "tags": [name],
        "idempotency_key": object(), "on_dead": {"type": "a", "limit": limit}}
    calls = [
        *(tribe.Prepared("a", 1, {option: value}).enqueue for option, value in options.items()),
        lambda: tribe.enqueue_many([tribe.Prepared("a", 1), tribe.Prepared("a", 1, {"unique": name})]),
        lambda: tribe.cancel_jobs(tag=name), lambda: tribe.notify_tagged(name, "a"), lambda: tribe.notify("1", name),
        lambda: tribe.schedule(name, "@daily", tribe.Prepared("a", 1)), lambda: tribe.grant(["news", name]),
        lambda: tribe.publish(name, 1), lambda: tribe.publish("news", 1, idempotency_key=name)]
    for call in calls:
        with pytest.raises(TypeError, match="memory address"):
            call()
    in_steps = [lambda: step.run(name, int), lambda: step.spawn("a", [tribe.Prepared("a", 1, {"tags": [name]})])]
    for number, handler in enumerate(in_steps):
        with pytest.raises(tribe.Discard, match="memory address|cannot be enqueued"):
            testing.run(tribe.job(name=str(number))(handler).prepare())
    assert node.requests == []

    tribe.revoke_grants(name)
    tribe.unschedule(name)
    tribe.enqueue("a", unique="found at 0x10")
    assert len(node.requests) == 3


def test_a_finished_step_and_an_ending_outlast_their_lease_in_an_outage(scripted, start_worker) -> None:
    jobs = [{"id": "1", "token": "t", "type": "one_step", "queue": "q", "attempt": 1, "maxAttempts": 1}]
    # So many tries take longer than the lease.
    refusals_left = {"step": 7, "ending": 8}
    endings = []

    def answer(request: Received) -> bytes:
        if request.path == "/v1/lease":
            return reply(200, {"jobs": [jobs.pop()]}) if jobs else problem(503, "no_quorum")
        if request.method == "GET":
            return reply(200, {"items": [], "steps": []})
        settlements = request.json().get("settlements", [])
        if settlements and settlements[0]["outcome"] == "extend":
            return reply(200, {"results": [{"status": 200}]})
        kind = "ending" if settlements else "step"
        if refusals_left[kind]:
            refusals_left[kind] -= 1
            return problem(503, "no_quorum")
        endings.extend(each["outcome"] for each in settlements)
        return reply(200, {"results": [{"status": 200}], "state": "done", "result": "saved", "name": "charge"})

    worker = start_worker(scripted(answer).url, "python_handlers", "--processes", "1", "--queue", "q", "--lease", "1s")
    wait_until(lambda: endings, "the ending is noted", 60)
    assert (endings, worker.notes()) == (["complete"], ["only"])

    refusals_left["ending"] = 10**6
    jobs.append({"id": "2", "token": "t", "type": "identify", "queue": "q", "attempt": 1, "maxAttempts": 1})
    wait_until(lambda: refusals_left["ending"] < 10**6, "the next ending meets the outage", 60)
    assert worker.stop() == 0
    assert "job 2 may run again" in worker.log()


@pytest.mark.parametrize("status, code, is_waited_out", [(504, "deadline", True), (503, "storage_full", False)])
def test_a_step_waits_out_a_time_out_but_frees_its_place_on_a_full_disk(scripted, status, code, is_waited_out) -> None:
    answers = [problem(status, code), reply(200, {"state": "done"})]
    scripted(lambda _: answers.pop(0))
    tribe.job(name="family")(lambda: None)
    leased = {"id": "1", "token": "t", "type": "family", "queue": "q", "attempt": 1, "maxAttempts": 1}
    run = tribe.Run(leased, Supervision(0, lambda *_: None))
    with contextlib.suppress(tribe.Unavailable):
        finish(run.ask_node(BLOCKING, "children", {"name": "all"}))
    assert (not answers) is is_waited_out


def test_the_log_filter_names_the_job_and_leaves_the_applications_own_fields(caplog, monkeypatch) -> None:
    monkeypatch.setattr(caplog.handler, "filters", [tribe.LogFilter()])
    log = logging.getLogger("shop")

    @tribe.job
    def label() -> str:
        log.warning("plain")
        log.warning("own", extra={"job_id": 7})
        return tribe.current_job().id

    id = testing.run(label.prepare()).result
    log.warning("outside")
    assert [(each.job_id, each.job_type, each.attempt) for each in caplog.records] == [
        (id, "label", 1), (7, "label", 1), ("-", "-", "-")]


def test_a_request_is_reported_with_its_method_unless_a_visitor_has_made_that_up(scripted) -> None:
    async def app(scope, receive, send) -> None:
        await send({"type": "http.response.start", "status": 500})

    async def discard(_) -> None:
        pass

    node = scripted(reply(202, {}))
    for method in ("POST", "BREW"):
        asyncio.run(Metrics(app)({"type": "http", "method": method, "path": "/"}, None, discard))
    tribe.flush()
    assert [event.get("method") for request in node.requests for event in request.json()["events"]] == ["POST", None]
