"""`edit_job` of the Python client."""
import asyncio
from datetime import UTC, datetime
from decimal import Decimal
from typing import Any

import pytest
import tribe_sdk as tribe
from http_client import Connection
from job_client import enqueue, lease, settle
from python_client import *
from python_client import CUT, problem, reply
from tribe_sdk import step, testing

NOON = datetime(2027, 1, 1, 12, tzinfo=UTC)


@pytest.mark.parametrize("first", [set(), None], ids=["with marks", "without marks"])
def test_a_new_payload_reaches_the_handler_with_its_types(dev, key: str, first: set[int] | None) -> None:
    seen = []

    @tribe.job(name=key)
    def book(seats: set[int] | None, total: Decimal, at: datetime, serial, note) -> None:
        seen.append((seats, total, at, serial, note))

    arguments = ({1, 2}, Decimal("19.90"), NOON, 2**70 + 1, "$date:no date")
    ids = [book.enqueue(first, Decimal(1), NOON, 1, "") for _ in range(2)]
    tribe.edit_job(ids[0], payload=book.prepare(*arguments))
    asyncio.run(tribe.aedit_job(ids[1], payload=dict(zip(("seats", "total", "at", "serial", "note"), arguments))))
    assert testing.drain().completed == 2
    assert seen == [arguments] * 2


def test_the_old_value_undoes_an_edit_and_a_stale_count_is_refused(dev, key: str) -> None:
    id = tribe.enqueue(key, {"seats": {1}})
    edit = tribe.edit_job(id, payload=None, if_edits=0)
    assert (edit, tribe.get_job(id)["payload"]) == ({"id": id, "edits": 1, "old": {"payload": {"seats": {1}}}}, None)
    with pytest.raises(tribe.TribeError) as raised:
        tribe.edit_job(id, payload=2, if_edits=0)
    assert raised.value.status == 409

    tribe.edit_job(id, **edit["old"])
    assert tribe.get_job(id)["payload"] == {"seats": {1}}


@pytest.mark.parametrize("stored", [
    ["$map:", [1, 2]], "$bigint:5", ["$set:", {"id": 1}], ["$set:", 2, 1], "$date:2027-01-01T00:00:00.000Z", "$date:x",
], ids=["Map", "small bigint", "Set of objects", "order of a Set", "Date", "broken mark"])
def test_an_undo_restores_what_python_cannot_hold(dev, key: str, stored: Any) -> None:
    with Connection(dev.port) as client:
        id = enqueue(client, key, tags=["tribe:typed"], payload=stored)
        [leased] = lease(client, key)
        settle(client, leased, "step", name="quote", result=stored)
        settle(client, leased, "fail", retry=False)

    for change in {"payload": 1}, {"step": "quote", "result": 1}:
        tribe.edit_job(id, **tribe.edit_job(id, **change)["old"])
    assert dev.get(f"/v1/jobs/{id}")["payload"] == dev.get(f"/v1/jobs/{id}/steps")["steps"][0]["result"] == stored


def test_a_steps_result_is_replaced_or_forgotten_and_no_other_step_runs_again(dev, key: str) -> None:
    done = []
    seen = []

    def work(name: str) -> Any:
        done.append(name)
        return NOON

    @tribe.job(name=key)
    def booking() -> None:
        seen.append([step.run(name, work, name) for name in ("kept", "typed", "empty", "forgotten")])
        raise tribe.Discard("the commission is wrong")

    id = booking.enqueue()
    testing.drain()
    result = {"at": NOON, "seats": {1}, "serial": 2**70 + 1}
    assert tribe.edit_job(id, step="typed", result=result)["old"] == {"step": "typed", "result": NOON}
    tribe.edit_job(id, step="empty", result=None)
    tribe.edit_job(id, step="forgotten")
    with pytest.raises(tribe.TribeError) as raised:
        tribe.edit_job(id, step="misspelt")
    assert (raised.value.status, tribe.get_job(id)["state"]) == (404, "dead")

    tribe.retry_job(id)
    testing.drain()
    assert (seen[-1], done[4:]) == ([NOON, result, None, NOON], ["forgotten"])


def test_an_edit_whose_response_is_lost_is_not_made_twice_nor_reported_as_refused(scripted) -> None:
    job = reply(200, {"id": "1", "type": "a", "edits": 3})
    nodes = scripted(lambda request: job if request.method == "GET" else CUT, problem(409, "conflict"))
    with pytest.raises(tribe.Unavailable, match="may have been made"):
        tribe.edit_job("1", step="charge")
    edits = [request.json() for node in nodes for request in node.requests if request.method == "POST"]
    assert edits == [{"step": "charge", "if": 3}] * len(edits)


@pytest.mark.parametrize("arguments", [
    {}, {"result": 1}, {"payload": 1, "step": "a"}, {"payload": 1, "result": 1}, {"payload": object()},
    {"payload": tribe.Prepared("other", None)}])
def test_an_edit_that_makes_no_sense_is_not_sent(scripted, arguments: dict[str, Any]) -> None:
    node = scripted(reply(200, {"id": "1", "type": "a"}))
    with pytest.raises((TypeError, ValueError)):
        tribe.edit_job("1", **arguments)
    assert node.lines("POST") == []
