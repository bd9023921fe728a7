"""The Python client's calls for many jobs: `enqueue_many` with keys, and cancelling and notifying by tag."""
import asyncio
from types import ModuleType

import pytest
import tribe_sdk as tribe
from python_client import *
from python_client import DevNode, reply
from python_release import *

KEY_ENDS = ["", " é€😀", "\n\t", "%C3%A9", ' "\\ ', "\ud800"]


def keyed(client: ModuleType, key: str | None, payload: object) -> tribe.Prepared:
    return client.Prepared("keyed", payload, {"idempotency_key": key, "delay": "1h", "tags": ["é"]})


def test_a_key_is_the_same_in_a_batch_in_enqueue_and_in_0_10_0(dev: DevNode, released: ModuleType, key: str) -> None:
    released.configure(url=dev.url)
    keys = [f" {key}{end}" for end in KEY_ENDS]
    payload = {"text": "é\n$set:", "share": 0.1}

    earlier = [keyed(released, each, payload).enqueue() for each in keys]
    assert tribe.enqueue_many(keyed(tribe, each, payload) for each in keys) == earlier

    later = [keyed(tribe, f"later{each}", payload) for each in keys]
    assert tribe.enqueue_many(later) == [each.enqueue() for each in later]


def test_jobs_with_and_without_keys_share_a_request(scripted) -> None:
    node = scripted(reply(202, {"results": [{"status": 202, "id": id} for id in "123"]}))
    assert tribe.enqueue_many(keyed(tribe, key, 1) for key in (None, "é", None)) == ["1", "2", "3"]

    (request,) = node.requests
    first, own, last = request.json()["keys"]
    assert (request.line, own, "Idempotency-Key" in request.headers) == ("POST /v1/jobs/batch", "%C3%A9", False)
    assert first and last and first != last


def test_a_repeated_batch_adds_only_its_jobs_without_keys(dev: DevNode, key: str) -> None:
    jobs = [keyed(tribe, each, 1) for each in (key, None, key, f"{key}2")]
    first, second = tribe.enqueue_many(jobs), asyncio.run(tribe.aenqueue_many(jobs))
    assert first[0] == first[2] and len(set(first)) == 3
    assert [a == b for a, b in zip(first, second)] == [True, False, True, True]


def test_a_reused_key_fails_only_its_job(dev: DevNode, key: str) -> None:
    keyed(tribe, key, "first").enqueue()
    with pytest.raises(tribe.TribeError) as raised:
        tribe.enqueue_many([keyed(tribe, f"{key}a", "a"), keyed(tribe, key, "other"), keyed(tribe, None, "b")])
    assert raised.value.code == "idempotency_key_reused"
    assert [id and tribe.get_job(id)["payload"] for id in raised.value.ids] == ["a", None, "b"]

    with pytest.raises(tribe.TribeError) as raised:
        tribe.enqueue_many([keyed(tribe, key, "other"), keyed(tribe, f"{key}a", "other")])
    assert raised.value.ids == [None, None]


def test_more_jobs_than_one_step_takes_are_notified_and_cancelled(dev: DevNode, key: str) -> None:
    ids = tribe.enqueue_many([tribe.Prepared("a", 1, {"tags": [key], "queue": "steps"})] * 1100)
    assert tribe.notify_tagged(key, "paid", {1, 2})
    assert tribe.cancel_jobs(tag=key) == 1100
    assert {tribe.get_job(id)["state"] for id in (ids[0], ids[-1])} == {"cancelled"}
    assert tribe.notify_tagged(key, "shipped") is False


def test_cancel_jobs_follows_the_cursor_and_finishes_the_families_that_a_step_has_left(scripted) -> None:
    answers = [{"jobs": 2, "next": "a b", "parents": ["07"]}, {"id": "07"}, {"jobs": 3, "next": None, "parents": []}]
    node = scripted(lambda _: reply(200, answers.pop(0)))
    assert tribe.cancel_jobs(tag="t", queue="q") == 5
    assert node.lines() == [
        "POST /v1/jobs/cancel?tag=t&queue=q", "POST /v1/jobs/07/cancel",
        "POST /v1/jobs/cancel?tag=t&queue=q&cursor=a%20b"]


@pytest.mark.parametrize(("steps", "is_notified"), [
    ([(0, 0, 0)], False), ([(0, 0, 1), (0, 0, 0)], True), ([(0, 0, 1), (1, 0, 0)], False),
    ([(2, 1, 0), (1, 0, 0)], True)])
def test_finished_jobs_decide_notify_tagged_only_if_no_step_has_others(scripted, steps, is_notified: bool) -> None:
    answers = [dict(zip(("unfinished", "notified", "notifiedFinished"), each)) for each in steps]
    scripted(lambda _: reply(200, answers.pop(0) | {"next": "more" if answers else None}))
    assert tribe.notify_tagged("t", "paid") is is_notified
