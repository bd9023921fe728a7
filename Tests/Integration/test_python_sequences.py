"""The option `sequence`, and `retry_job` from a step."""
import uuid

import pytest
import tribe_sdk as tribe
from python_client import *
from tribe_sdk import step, testing


def test_the_events_of_an_order_wait_for_a_dead_one(dev):
    queue, applied, broken = uuid.uuid4().hex, [], {"paid"}

    @tribe.job(queue=queue, sequence={"key": "order:{id}", "on_dead": "block"}, max_attempts=1)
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


def test_a_retry_from_a_step_keeps_the_earlier_ones(dev):
    runs = []

    @tribe.job(queue=uuid.uuid4().hex)
    def checkout() -> None:
        step.run("charge", runs.append, "charge")
        step.run("quote", runs.append, "quote")
        if runs.count("quote") == 1:
            raise tribe.Discard("the quote is wrong")

    id = checkout.enqueue()
    assert not tribe.retry_job(id, from_step="quote")
    testing.drain()
    with pytest.raises(tribe.TribeError, match="/from"):
        tribe.retry_job(id, from_step="typo")
    assert tribe.retry_job(id, from_step="quote")
    testing.drain()
    assert (runs, tribe.get_job(id)["state"]) == (["charge", "quote", "quote"], "completed")


@pytest.mark.parametrize("options", [
    {"sequence": True}, {"sequence": {"key": None}}, {"sequence": {"key": "k", "onDead": "block"}},
    {"sequence": "k", "cron": "0 3 * * *"},
], ids=str)
def test_a_mistake_is_refused_where_it_is_declared(options):
    with pytest.raises((TypeError, ValueError), match="sequence"):
        tribe.job(name="mistaken", **options)(lambda: None)
