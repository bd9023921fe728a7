"""The Python client's calls for many jobs: `enqueue_many` with keys, and cancelling and notifying by tag.

recorded/python_keyed_jobs.jsonl has the key and the body that the released client of 0.11.0 sent for each of
`KEYED_JOBS`. A key covers the bytes of its job, so with other bytes an enqueue that is repeated after an upgrade would
fail. Never record the file again to make a test pass.
"""
import asyncio
import json
from pathlib import Path

import pytest
import tribe_sdk as tribe
from python_client import *
from python_client import DevNode, reply

RECORDED = Path(__file__).parent / "recorded/python_keyed_jobs.jsonl"


def keyed(key: str | None, payload: object, **options: object) -> tribe.Prepared:
    return tribe.Prepared("keyed", payload, {"idempotency_key": key, "delay": "1h", "tags": ["é"], **options})


KEY_ENDS = ["", " é€😀", "\n\t", "%C3%A9", ' "\\ ', "\ud800"]
KEYED_JOBS = [
    *(keyed(f" recorded{end}", {"text": "é\n$set:", "share": 0.1}) for end in KEY_ENDS),
    keyed("replaced", 1, replace="r"), keyed("debounced", 1, delay=None, debounce={"key": "d", "for": "1h"}),
]


def test_a_batch_and_enqueue_repeat_the_recorded_requests(dev: DevNode) -> None:
    requests = [json.loads(line) for line in RECORDED.read_text(encoding="utf-8").splitlines()]
    earlier = [
        dev.request("POST", "/v1/jobs", each["body"].encode(), {"Idempotency-Key": each["key"]}).json()["id"]
        for each in requests]
    assert tribe.enqueue_many(KEYED_JOBS) == earlier
    assert [job.enqueue() for job in KEYED_JOBS] == earlier


def test_enqueue_repeats_the_keys_of_a_batch(dev: DevNode, key: str) -> None:
    jobs = [keyed(f"{key}{end}", {"text": "é\n$set:", "share": 0.1}) for end in KEY_ENDS]
    assert tribe.enqueue_many(jobs) == [job.enqueue() for job in jobs]


def test_jobs_with_and_without_keys_share_a_request(scripted) -> None:
    node = scripted(reply(202, {"results": [{"status": 202, "id": id} for id in "123"]}))
    assert tribe.enqueue_many(keyed(key, 1) for key in (None, "é", None)) == ["1", "2", "3"]

    (request,) = node.requests
    first, own, last = request.json()["keys"]
    assert (request.line, own, "Idempotency-Key" in request.headers) == ("POST /v1/jobs/batch", "%C3%A9", False)
    assert first and last and first != last


def test_a_repeated_batch_adds_only_its_jobs_without_keys(dev: DevNode, key: str) -> None:
    jobs = [keyed(each, 1) for each in (key, None, key, f"{key}2")]
    first, second = tribe.enqueue_many(jobs), asyncio.run(tribe.aenqueue_many(jobs))
    assert first[0] == first[2] and len(set(first)) == 3
    assert [a == b for a, b in zip(first, second)] == [True, False, True, True]


def test_a_reused_key_fails_only_its_job(dev: DevNode, key: str) -> None:
    keyed(key, "first").enqueue()
    with pytest.raises(tribe.TribeError) as raised:
        tribe.enqueue_many([keyed(f"{key}a", "a"), keyed(key, "other"), keyed(None, "b")])
    assert raised.value.code == "idempotency_key_reused"
    assert [id and tribe.get_job(id)["payload"] for id in raised.value.ids] == ["a", None, "b"]

    with pytest.raises(tribe.TribeError) as raised:
        tribe.enqueue_many([keyed(key, "other"), keyed(f"{key}a", "other")])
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
