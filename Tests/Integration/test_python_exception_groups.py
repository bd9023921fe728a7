"""The failures of a `TaskGroup` are judged by its leaves."""
import asyncio
from types import SimpleNamespace

import pytest
import tribe_sdk as tribe
from python_client import *
from tribe_sdk import _failures, step, testing

REFUSAL = tribe.BreakerOpen("open")


def answered(status, **headers):
    error = OSError(f"answered {status}")
    error.response = SimpleNamespace(status_code=status, headers=headers)
    return error


def group(*errors):
    return ExceptionGroup("outer", [errors[0], ExceptionGroup("inner", errors)])


async def raise_side_by_side(*errors):
    async def fail(error):
        raise error

    async with asyncio.TaskGroup() as tasks:
        for error in errors:
            tasks.create_task(fail(error))


def test_a_job_waits_only_if_all_leaves_are_refusals():
    @tribe.job(waits_for_breakers=True)
    async def announce(has_bug: bool):
        await raise_side_by_side(tribe.BreakerOpen("open"), KeyError("name") if has_bug else tribe.BreakerOpen("open"))

    with pytest.raises(tribe.BreakerOpen, match="would wait for a breaker"):
        testing.run(announce.prepare(False))
    with pytest.raises(ExceptionGroup) as failure:
        testing.run(announce.prepare(True))
    assert _failures.describe(failure.value)["message"].endswith("BreakerOpen: open; KeyError: 'name'")


def test_a_discard_in_a_group_ends_the_attempts_of_a_step(dev, key):
    @tribe.job(queue=key.replace(":", "-"), keep_result=True)
    async def booking():
        try:
            await step.aattempt("confirm", 5, raise_side_by_side, tribe.Discard("sold out"))
        except tribe.StepFailed as failure:
            return failure.message

    id = booking.enqueue()
    assert testing.drain().errors == []
    assert "sold out" in tribe.get_job(id)["result"]


def test_each_rule_looks_at_the_leaves():
    assert _failures.is_breaker_open(group(REFUSAL, REFUSAL))
    assert _failures.is_not_found(group(answered(404), answered(404)))
    assert not _failures.is_not_found(group(answered(404), answered(503)))
    assert _failures.status_of(group(answered(404), answered(503))) == 503
    assert _failures.status_of(group(answered(503), TimeoutError())) == 0

    limited = group(KeyError(), answered(429, **{"Retry-After": "3"}), answered(429, **{"Retry-After": "7"}))
    assert _failures.is_rate_limit(limited)
    assert _failures.retry_after_of(limited) == 7

    invalid = type("ValidationError", (Exception,), {})()
    assert _failures.is_unsent(group(invalid))
    assert not _failures.is_unsent(group(invalid, TimeoutError()))


def test_a_leaf_that_is_raised_from_its_own_group_is_judged():
    leaf = KeyError("name")
    leaf.__cause__ = group(leaf, REFUSAL)
    assert not _failures.is_breaker_open(leaf)
    assert _failures.blame_of(leaf) == "service"
    assert "KeyError: 'name'" in _failures.describe(leaf)["message"]
