"""The Python client's requests about jobs, and `testing.drain`, on a real node."""
import asyncio
import runpy
from datetime import UTC, datetime, timedelta
from decimal import Decimal

import pytest
import tribe_sdk as tribe
from python_client import *
from tribe_sdk import step, testing


def test_a_job_is_enqueued_found_and_cancelled(dev):
    id = tribe.enqueue("elsewhere", {"seats": {1, 2}, "total": Decimal(3)}, queue="a", priority=9, timeout="5s")
    job = asyncio.run(tribe.aget_job(id))
    assert [job["queue"], job["priority"], job["payload"]] == ["a", 9, {"seats": {1, 2}, "total": "3"}]
    assert [tribe.cancel_job(id), tribe.get_job(id, wait=30)["state"]] == [True, "cancelled"]


@pytest.mark.parametrize("id", ["", "0" * 16, "no/such?job"])
def test_an_unknown_job_is_no_error(dev, id):
    assert tribe.get_job(id) is None
    assert [tribe.cancel_job(id), tribe.cancel_job(id, children=False)] == [False, False]
    assert [tribe.retry_job(id), tribe.notify(id, "a")] == [False, False]


def test_a_refusal_says_at_once_what_is_wrong(dev):
    with pytest.raises(tribe.TribeError, match="422.*/priority") as raised:
        tribe.enqueue("a", priority=11)
    assert not isinstance(raised.value, tribe.Unavailable)
    with pytest.raises(tribe.TribeError, match="413"):
        tribe.enqueue("a", "x" * 20_000_000)


@pytest.mark.parametrize("options", [
    {"idempotency_key": "order é\n7"}, {"unique": "one"}, {"unique": {"key": "two", "until": "1h"}},
    {"debounce": {"key": "three", "for": "1h", "max": timedelta(days=1)}}])
def test_a_repeated_job_is_added_once(dev, options):
    assert tribe.enqueue("repeated", {"b", "a"}, **options) == tribe.enqueue("repeated", {"a", "b"}, **options)


def test_many_jobs_keep_their_order_across_pages_and_queues(dev):
    @tribe.job(queue="many")
    def numbered(number: int, padding: str = ""):
        pass

    jobs = [numbered.prepare(number, "x" * 200_000 if number < 30 else "") for number in range(1200)]
    jobs[50] = numbered.using(queue="few").prepare(50)
    jobs[60] = numbered.using(idempotency_key="sixty").prepare(60)
    ids = tribe.enqueue_many(jobs)

    async def list_all():
        return {job["id"]: job["payload"]["number"] async for job in tribe.alist_jobs(type="numbered", tag=None)}

    assert asyncio.run(list_all()) == dict(zip(ids, range(1200)))
    assert [jobs[60].enqueue(), tribe.enqueue_many([])] == [ids[60], []]
    with pytest.raises(TypeError, match="'status' is not a filter"):
        list(tribe.list_jobs(status="dead"))


def test_a_schedule_is_set_and_deleted(dev):
    report = tribe.job(name="report", queue="reports")(lambda day: None)
    ticks = tribe.schedule("tokyo", "0 3 * * *", report.prepare(1), time_zone="Asia/Tokyo", misfire="skip")
    assert [tick.astimezone(UTC).hour for tick in ticks] == [18] * 5
    assert [tribe.unschedule("tokyo", queue="reports"), tribe.unschedule("tokyo", queue="reports")] == [True, False]


def test_a_workflow_waits_for_its_notifications_and_children(dev):
    @tribe.job(max_attempts=1)
    async def payout(amount: Decimal):
        await step.asleep("bank", datetime.now(UTC) + timedelta(hours=1))
        assert amount

    @tribe.job(keep_result=True, tags=["order:7"], queue="payouts")
    def payouts():
        paid = step.wait_for("paid", "1d", Decimal)
        decision = step.wait_for_any("decision", ["approved", "rejected"], "1d")
        step.spawn("nothing", [])
        step.spawn("pay", (payout.prepare(amount) for amount in (paid.data, Decimal(0))))
        return [decision.event, step.join("all", "1d"), step.wait_for("review", "1d")]

    id = payouts.enqueue()
    assert testing.drain().completed == 0
    assert [tribe.notify(id, "paid", Decimal(5)), tribe.notify_tagged("order:7", "approved")] == [True, True]
    assert tribe.notify_tagged("order:8", "approved") is False
    drained = testing.drain(skip_waits=True)

    assert [drained.completed, [type(error) for error in drained.errors]] == [2, [AssertionError]]
    assert tribe.get_job(id)["result"] == ["approved", {"completed": 1, "dead": 1, "cancelled": 0}, None]
    assert [job["payload"] for job in tribe.list_jobs(parent=id, state="dead")] == [{"amount": "0"}]


def test_a_family_is_cancelled(dev):
    family = tribe.job(name="family")(lambda: step.spawn("all", [tribe.Prepared("orphan", None)] * 2))
    id = family.enqueue()
    testing.drain()
    assert [tribe.cancel_job(id, children=False), tribe.cancel_job(id), tribe.cancel_job(id)] == [False, True, False]
    assert [job["state"] for job in tribe.list_jobs(parent=id)] == ["cancelled"] * 2


def test_a_dead_job_triggers_its_follow_up_and_can_be_retried(dev):
    told = []

    @tribe.job(on_dead={"type": "tell", "payload": 7})
    def fragile():
        if not told:
            raise tribe.Discard("no such order")

    @tribe.job
    def tell(payload: int, parent: dict):
        told.append((payload, parent["error"]["message"]))

    id = fragile.enqueue()
    asyncio.run(testing.adrain())
    assert told == [(7, "no such order")]
    assert [tribe.retry_job(id), tribe.retry_job(id), testing.drain().completed] == [True, True, 1]
    assert [tribe.retry_job(id), tribe.retry_job(id, force=True), testing.drain().completed] == [False, True, 1]


def test_an_idempotency_key_counts_within_its_type_and_cannot_serve_another_payload(dev, key):
    first = tribe.enqueue("mail", queue="keys", idempotency_key=key)
    assert tribe.enqueue("booking", queue="keys", idempotency_key=key) != first
    with pytest.raises(tribe.TribeError) as raised:
        tribe.enqueue("mail", "another payload", queue="keys", idempotency_key=key)
    assert raised.value.status == 422


def test_one_definition_may_run_as_a_script_and_as_a_module(tmp_path):
    source = "import tribe_sdk\n@tribe_sdk.job\ndef send_mail(): ...\n"
    for name in ("main.py", "other.py"):
        (tmp_path / name).write_text(source)
    for module in ("__main__", "main", "__mp_main__"):
        runpy.run_path(str(tmp_path / "main.py"), run_name=module)
    with pytest.raises(ValueError, match="Two jobs are called 'send_mail'"):
        runpy.run_path(str(tmp_path / "other.py"), run_name="other")


def test_a_generator_behind_a_wrapper_fails_its_job():
    def export():
        yield

    async def export_async():
        yield

    for function in (export, export_async):
        wrapped = tribe.job(name=function.__name__)(lambda function=function: function())
        with pytest.raises(tribe.Discard, match="has returned a generator"):
            testing.run(wrapped.prepare())
