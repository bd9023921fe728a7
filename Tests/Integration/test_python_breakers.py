"""Breakers and metrics of the Python client, and whom it blames for a failure."""
import asyncio
import contextlib
import contextvars
import threading
from datetime import timedelta
from types import SimpleNamespace

import pydantic
import pytest
import tribe_sdk as tribe
from python_client import *
from python_client import CUT, reply
from tribe_sdk import _hidden_work
from tribe_sdk._failures import blame_of, describe
from waiting import wait_until


class Response(SimpleNamespace):
    """Like that of requests, which is false for a failure."""

    def __bool__(self):
        return self.status_code < 400

    def raise_for_status(self):
        raise NotImplementedError


def error_of(name="Error", cause=None, **attributes):
    error = type(name, (Exception,), attributes)("it failed")
    error.__cause__ = cause
    return error


def raise_through(guard, error):
    with pytest.raises(type(error)), guard:
        raise error


def invalid_form():
    with pytest.raises(pydantic.ValidationError) as raised:
        pydantic.TypeAdapter(int).validate_python("many")
    return raised.value


@pytest.mark.parametrize(("error", "blame"), [
    (OSError(), "service"), (error_of(status_code=503), "service"), (error_of(status=429), "service"),
    (error_of("RateLimitError", http_status=400), "service"), (error_of(http_status=402), "visitor"),
    (error_of(response=Response(status_code=404)), "request"), (error_of(status="401"), "application"),
    (error_of(response={"ResponseMetadata": {"HTTPStatusCode": 403}}), "application"),
    (error_of(response={"ResponseMetadata": {"HTTPStatusCode": 400}, "Error": {"Code": "Throttling"}}), "service"),
    (error_of("IntegrityError"), "request"), (error_of("ProgrammingError"), "application"),
    (error_of("ProgrammingError", error_of(sqlstate="P0001")), "request"), (error_of(pgcode="42703"), "application"),
    (error_of("OperationalError", sqlstate="40P01"), "request"), (error_of(sqlstate="42000", errno=1226), "service"),
    (error_of(response=property(lambda _: 1 / 0)), "service"),
    (ExceptionGroup("", [error_of(status=404), OSError()]), "service"),
    (error_of(code=404), "service"), (error_of("PermissionDenied"), "service"),
])
def test_a_failure_is_blamed_by_sql_state_then_status_then_class(error, blame):
    assert blame_of(error) == blame


def test_an_outage_while_another_error_is_handled_is_still_an_outage():
    outage = OSError()
    outage.__context__ = error_of("ObjectDoesNotExist")
    assert blame_of(outage) == "service"


def test_a_description_has_the_causes_and_the_end_of_the_traceback_but_no_query_parameters():
    error = ValueError("no row\n[parameters: ('ada@example.com',)]")
    error.__cause__ = OSError("é\ud800" * 20_000)
    words = describe(error)
    assert words["message"].startswith("no row\n: é?")
    assert words["detail"].endswith("ValueError: no row\n\n")
    assert len(words["message"].encode()) <= 1000 < len(words["detail"].encode()) <= 16_000
    assert "cannot be printed" in describe(error_of(__str__=lambda _: 1 / 0))["message"]


def saying(**verdict):
    return lambda request: reply(200, verdict)


def sent(node, member):
    tribe.flush()
    return [item for request in node.requests if request.body for item in request.json().get(member, [])]


@pytest.mark.parametrize(("error", "rule", "report"), [
    (OSError(), None, {"outcome": "failure"}),
    (error_of(status=429, headers={"Retry-After": "2"}), None, {"outcome": "failure", "status": 429,
                                                                "retryAfter": "2000ms"}),
    (error_of(status=402), None, {"outcome": "failure", "status": 402}),
    (error_of(status=424), None, {"outcome": "failure"}),
    (error_of("IntegrityError"), None, {"outcome": "ignored", "status": 400}),
    (tribe.Discard("no such customer"), None, {"outcome": "ignored", "status": 400}),
    (invalid_form(), None, {"outcome": "ignored"}),
    (OSError(), lambda _: True, {"outcome": "ignored", "status": 400}),
    (error_of(status=404), lambda _: False, {"outcome": "failure"}),
    (OSError(), lambda _: 1 / 0, {"outcome": "failure"}),
])
def test_an_error_passes_through_and_is_reported_with_its_status(scripted, error, rule, report):
    node = scripted(saying(state="closed", allow=True, token="t"))
    raise_through(tribe.breaker("shop", is_caller_error=rule), error)
    [only] = sent(node, "reports")
    assert only == {**report, "class": type(error).__name__, "token": "t", "duration": only["duration"]}


def test_a_returned_failure_is_handed_on_and_counts(scripted):
    node = scripted(saying(state="closed", allow=True))
    answers = [Response(status_code=status) for status in (200, 503, 401)]
    assert [tribe.breaker("shop")(lambda each=each: each)() for each in answers] == answers
    assert tribe.breaker("shop", is_failure=lambda value: value is None)(lambda: None)() is None

    assert [each["outcome"] for each in sent(node, "reports")] == ["success", "failure", "success", "failure"]
    assert [each.get("outcome", each["kind"]) for each in sent(node, "events")] == [
        "success", "failure", "failure", "error", "failure"]


def test_a_verdict_lasts_five_seconds_but_only_a_moment_after_a_failure(scripted, skip_time):
    node = scripted(saying(state="closed", allow=True))
    call = tribe.breaker("shop")(dict)
    counts = []
    for seconds, has_failure in [(0, False), (1, False), (5, False), (0.2, True)]:
        if has_failure:
            raise_through(tribe.breaker("shop"), OSError())
        tribe.flush()
        skip_time(seconds)
        call()
        counts.append(len(node.lines("acquire")))
    assert counts == [1, 1, 2, 3]


def test_an_open_breaker_makes_no_call_and_its_own_refusals_are_counted(scripted):
    node = scripted(saying(state="open", allow=False, retryAfter="30s"))
    for _ in range(4):
        with pytest.raises(tribe.BreakerOpen, match="'shop' is open"):
            tribe.breaker("shop")(pytest.fail)()
    tribe.flush()
    assert len(node.lines("acquire")) == 1
    assert sum(int(each.headers.get("X-Tribe-Refused", 0)) for each in node.requests) == 3


def test_calls_inside_a_probe_pass_but_other_threads_and_later_tasks_do_not(scripted):
    answers = [reply(200, {"state": "half_open", "allow": True, "token": "probe"})]
    node = scripted(lambda _: answers.pop() if answers else reply(200, {"state": "half_open", "allow": False}))
    guard = tribe.breaker("shop")

    async def call_after(event):
        await event.wait()
        guard(pytest.fail)()

    async def probe():
        has_ended = asyncio.Event()
        async with guard:
            later = asyncio.create_task(call_after(has_ended))
            with pytest.raises(tribe.BreakerOpen):
                await asyncio.get_running_loop().run_in_executor(None, guard(pytest.fail))
            guard(dict)()
        has_ended.set()
        with pytest.raises(tribe.BreakerOpen):
            await later

    asyncio.run(probe())
    assert [each.get("token") for each in sent(node, "reports")] == [None, "probe"]


@pytest.mark.parametrize(("seconds", "outcome"), [(0, "ignored"), (1, "failure")])
def test_a_cancellation_after_a_second_is_a_failure(scripted, skip_time, seconds, outcome):
    node = scripted(saying(state="half_open", allow=True, token="probe"))
    with contextlib.suppress(asyncio.CancelledError), tribe.breaker("shop"):
        skip_time(seconds)
        raise asyncio.CancelledError
    assert [each["outcome"] for each in sent(node, "reports")] == [outcome]


def test_a_block_that_ends_in_another_context_is_reported(scripted):
    node = scripted(saying(state="closed", allow=True))

    def dependency():
        with tribe.breaker("shop"):
            yield

    generator = dependency()
    for _ in range(2):
        contextvars.copy_context().run(next, generator, None)
    assert [each["outcome"] for each in sent(node, "reports")] == ["success"]


def test_a_slow_call_is_reported_while_it_runs(scripted):
    node = scripted(saying(state="closed", allow=True, slowAfter="50ms"))
    with tribe.breaker("shop"):
        wait_until(lambda: sent(node, "reports"), "the call is reported")
    assert [(each["outcome"], each.get("wasRunning")) for each in sent(node, "reports")] == [
        ("running", None), ("success", True)]


@pytest.mark.parametrize(("count", "pause"), [(20, 0), (5, 8)], ids=["busy", "quiet"])
def test_without_a_node_a_process_decides_by_its_own_calls(scripted, skip_time, count, pause):
    scripted(CUT)
    guard = tribe.breaker("shop")
    for _ in range(30):
        raise_through(guard, error_of(status=402))
    skip_time(31)
    for _ in range(count):
        skip_time(pause)
        raise_through(guard, OSError())
    with pytest.raises(tribe.BreakerOpen):
        guard(pytest.fail)()

    skip_time(5)
    assert [guard(guard(int))(), guard(int)()] == [0, 0]


def test_errors_of_the_application_are_reported_every_17_seconds(scripted, skip_time):
    node = scripted(saying(state="closed", allow=True))
    for seconds in (0, 1, 17):
        skip_time(seconds)
        raise_through(tribe.breaker("shop"), error_of("ProgrammingError"))
        raise_through(tribe.breaker("other"), error_of("IntegrityError"))
    assert [each["route"] for each in sent(node, "events") if each["kind"] == "error"] == ["shop"] * 2


def test_a_process_reports_50_names_and_keys_do_not_crowd_out_steps(scripted):
    node = scripted(saying(accepted=1))
    for length in range(1, 61):
        _hidden_work.begin_load("k" * length + ":7").note_success()
    for length in range(1, 61):
        _hidden_work.begin_step("mail", "s" * length + " 7").note_success()
    assert [each["name"].split()[0] for each in sent(node, "events")] == ["refresh"] * 40 + ["step"] * 10


def test_failures_open_a_real_breaker(dev, caplog):
    guard = tribe.breaker("payments/é")

    def is_open():
        try:
            with guard:
                raise error_of("É" * 200, status=503, headers={"Retry-After": "1e9"})
        except Exception as error:  # noqa: BLE001
            return isinstance(error, tribe.BreakerOpen)

    wait_until(is_open, "the breaker opens", 30)
    assert dev.get("/v1/breakers/payments%2F%C3%A9")["state"] == "open"
    assert "refuses" not in caplog.text


def test_no_event_spoils_its_batch(dev, caplog):
    odd = "é\ud800\n\0" * 300
    tribe.track.request(odd, 1000, float("nan"))
    tribe.track.request("", None, timedelta(days=9))
    tribe.track.query(-1)
    tribe.track.user(odd)
    tribe.track.error(error_of("E" * 500, ValueError(odd)), odd)
    tribe.track.error("just text")
    tribe.track.operation(odd, False, float("inf"))
    tribe.track.count(odd, -1)
    tribe.track.gauge(odd, 1e300)
    tribe.track.timing(odd, 1, metric=1, é=2, empty="", long=odd, **{f"l{number}": 1 for number in range(12)})
    for _ in range(2500):
        tribe.track.count("python_orders", by=2, paid=True, coupon=None)
    tribe.flush()

    assert "refuses" not in caplog.text
    wait_until(lambda: b'paid="true"} 5000' in dev.request("GET", "/metrics").body, "all orders are counted")


def test_pending_events_are_limited(scripted):
    may_answer = threading.Event()
    node = scripted(lambda _: may_answer.wait() and reply(202, {}))
    tribe.track.query(1)
    wait_until(lambda: node.requests, "the first event is under way")
    for _ in range(12_000):
        tribe.track.query(1)
    may_answer.set()
    assert len(sent(node, "events")) == 10_001
