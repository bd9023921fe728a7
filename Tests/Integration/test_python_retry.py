"""`raise tribe.Retry(after=…)`."""
import contextlib
import logging
import pickle
from datetime import datetime, timedelta

import pytest
import tribe_sdk as tribe
from python_client import *
from python_client import reply
from tribe_sdk import step, testing


def attempt(handler, **options) -> dict:
    """Runs a job once, and adds its `pause` in minutes."""
    id = tribe.job(name=handler.__name__, **options)(handler).enqueue()
    testing.drain()
    job = tribe.get_job(id)
    if job["state"] == "retrying":
        began = datetime.fromisoformat(job["attempts"][0]["startedAt"])
        job["pause"] = round((datetime.fromisoformat(job["runAt"]) - began).total_seconds() / 60)
    return job


def errors_in(caplog) -> list[str]:
    return [record.exc_info[0].__name__ for record in caplog.records if record.levelno >= logging.ERROR]


def test_it_spends_an_attempt_sets_the_pause_and_is_no_error(dev, caplog):
    async def later():
        raise tribe.Retry("not ready", after="10m")

    def with_backoff():
        raise tribe.Retry

    job = attempt(later)
    assert (job["pause"], [each["outcome"] for each in job["attempts"]]) == (10, ["failed"])
    assert (job["attempts"][0]["error"]["class"], job["attempts"][0]["error"]["message"]) == ("Retry", "not ready")
    assert attempt(with_backoff, backoff={"kind": "fixed", "base": "7m", "jitter": 0})["pause"] == 7
    assert errors_in(caplog) == []


def test_in_the_last_attempt_it_is_an_error(dev, caplog):
    def at_once():
        raise tribe.Retry(after=0)

    job = attempt(at_once, max_attempts=3)
    assert (job["state"], len(job["attempts"]), errors_in(caplog)) == ("dead", 3, ["Retry"])


def test_it_may_come_from_a_step_or_answer_one_but_does_not_undo_a_discard(dev):
    def fail(error):
        raise error

    def inside():
        step.run("a", fail, tribe.Retry(after="2m"))

    def after_error():
        busy = OSError()
        busy.headers = {"Retry-After": "3600"}
        with contextlib.suppress(OSError):
            step.run("a", fail, busy)
        raise tribe.Retry(after="3m")

    def after_discard():
        with contextlib.suppress(tribe.Discard):
            step.run("a", fail, tribe.Discard())
        raise tribe.Retry(after="3m")

    assert (attempt(inside)["pause"], attempt(after_error)["pause"], attempt(after_discard)["state"]) == (2, 3, "dead")


def test_a_group_counts_only_if_all_of_it_is_retries(dev, caplog):
    def pure():
        raise ExceptionGroup("", [tribe.Retry(after="2m"), tribe.Retry(after="5m"), tribe.Retry()])

    def mixed():
        raise ExceptionGroup("", [tribe.Retry(after="5m"), OSError()])

    jobs = [attempt(pure), attempt(mixed)]
    assert [job["pause"] for job in jobs] == [5, 0]
    assert [job["attempts"][0]["error"]["class"] for job in jobs] == ["Retry", "ExceptionGroup"]
    assert errors_in(caplog) == ["ExceptionGroup"]


def test_it_says_nothing_to_a_breaker(scripted):
    node = scripted(reply(200, {"allow": True, "state": "closed"}))
    with pytest.raises(tribe.Retry), tribe.breaker("rates"):
        raise tribe.Retry(after=1)
    tribe.flush()
    assert node.lines() == ["POST /v1/breakers/rates/acquire"]


@pytest.mark.parametrize("pause", [600, "10m", timedelta(minutes=10)])
def test_a_pause_in_the_place_of_the_message_is_refused(pause):
    with pytest.raises(TypeError, match="after="):
        tribe.Retry(pause)
    assert str(tribe.Retry("503")) == str(tribe.Retry(503, after=pause)) == "503"


def test_it_refuses_a_pause_that_a_node_would_and_can_cross_processes():
    for after in ("soon", "3651d"):
        with pytest.raises(ValueError):
            tribe.Retry(after=after)
    assert pickle.loads(pickle.dumps(tribe.Retry("why", after="1m"))).after == 60
