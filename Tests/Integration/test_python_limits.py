"""Costs, overrides and refunds of limit keys in the Python client."""
import asyncio
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest
import tribe_sdk as tribe
from http_client import Connection
from python_client import *
from python_client import problem
from tribe_sdk import step, testing
from tribe_sdk._io import BLOCKING, finish
from tribe_sdk._runs import Run

CUSTOMER = "llm:a/b ü?"
HOURLY = {"count": 100, "per": "1h"}


def test_an_override_is_set_changed_and_removed(dev, key: str) -> None:
    for removal in (None, {"paused": False}):
        tribe.set_limit(key, CUSTOMER, removal)
    assert tribe.get_limit(key, CUSTOMER) is None

    tribe.set_limit(key, CUSTOMER, {"concurrency": 3, "rate": {"count": 5, "per": 60}})
    asyncio.run(tribe.aset_limit(key, CUSTOMER, {"concurrency": None, "paused": True}))
    limit = asyncio.run(tribe.aget_limit(key, CUSTOMER))
    assert (limit.get("concurrency"), limit["rate"], limit["heldBy"]) == (None, {"count": 5, "per": "1m"}, "pause")

    tribe.set_limit(key, CUSTOMER, None)
    assert tribe.get_limit(key, CUSTOMER) is None


def test_wrong_changes_are_not_sent_and_a_lost_one_raises(scripted) -> None:
    scripted(problem(404, "not_found"))
    for name in ("", ".", "..", None):
        with pytest.raises(ValueError):
            tribe.set_limit("docs", name, None)
        with pytest.raises(ValueError):
            tribe.get_limit(name, CUSTOMER)
    for change in ({"pause": True}, 5):
        with pytest.raises(TypeError):
            tribe.set_limit("docs", CUSTOMER, change)
    with pytest.raises(tribe.TribeError):
        tribe.set_limit("docs", CUSTOMER, {"paused": True})


def test_a_drain_leaves_a_paused_key_whose_jobs_can_be_listed(dev, key: str) -> None:
    @tribe.job(name=key, queue=key, limit={"key": "{customer}", "rate": HOURLY, "cost": lambda text: len(text) / 4})
    def read(customer: str, text: str = "nine long") -> None: ...

    paused, _ = read.enqueue(CUSTOMER), read.enqueue("other")
    tribe.set_limit(key, CUSTOMER, {"paused": True})
    assert testing.drain().completed == 1
    assert [(job["id"], job["state"]) for job in tribe.list_jobs(queue=key, key=CUSTOMER)] == [(paused, "held")]
    assert tribe.get_limit(key, "other")["spent"] == 3


def test_a_cost_is_sent_only_if_given_and_is_rounded_up(key: str) -> None:
    limit = {"key": "k", "rate": HOURLY}
    follow_up = {"type": "next", "limit": limit | {"cost": lambda payload, share=2: payload / share}}
    body = tribe.remote_job(key, limit=limit, on_dead=follow_up).prepare(5).body()
    assert ("cost" in body["limit"], body["onDead"]["limit"]["cost"]) == (False, 3)


@pytest.mark.parametrize("cost", [-0.5, float("nan"), float("inf"), "1", True, lambda payload: None, lambda txet: 1])
def test_a_wrong_cost_raises(key: str, cost: Any) -> None:
    with pytest.raises((TypeError, ValueError), match="cost"):
        tribe.remote_job(key, limit={"key": "k", "rate": HOURLY, "cost": cost}).prepare(1)


def test_only_a_declaration_takes_a_function_as_cost(key: str) -> None:
    with testing.capture(), pytest.raises(TypeError, match="declaration"):
        tribe.enqueue(key, 1, limit={"key": "k", "rate": HOURLY, "cost": lambda payload: 1})


@pytest.mark.parametrize("before, spent", [("nothing", 0), ("call", 4), ("call on a thread", 4), ("step", 4)])
def test_a_run_that_only_met_an_open_breaker_gets_its_cost_back(dev, key: str, before: str, spent: int) -> None:
    with Connection(dev.port) as client:
        assert client.request("POST", f"/v1/breakers/{key}/open?create").status == 200
    call = tribe.breaker(f"{key}-up")(lambda: 1)

    @tribe.job(name=key, queue=key, waits_for_breakers=True, limit={"key": "k", "rate": HOURLY, "cost": 4})
    def read() -> None:
        if before == "call":
            call()
        elif before == "call on a thread":
            with ThreadPoolExecutor() as pool:
                pool.submit(call).result()
        elif before == "step":
            step.run("read", lambda: 1)
        with tribe.breaker(key):
            pass

    id = read.enqueue()
    testing.drain()
    assert tribe.get_limit(key, "k")["spent"] == spent
    tribe.cancel_job(id)


@pytest.mark.parametrize("offer", [{}, {"accepts": ["refund"]}])
def test_a_refund_is_asked_for_only_if_the_lease_accepts_it(key: str, offer: dict[str, Any]) -> None:
    @tribe.job(name=key, waits_for_breakers=True)
    def read() -> None:
        raise tribe.BreakerOpen("open", 503, "breaker_open")

    run = Run({"id": "1", "type": key, "queue": key, "attempt": 1, "maxAttempts": 2, **offer})
    ending = finish(run.perform(BLOCKING))
    assert (ending["outcome"], "refund" in ending) == ("release", bool(offer))
