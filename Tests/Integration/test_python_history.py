"""Logs, large results and reruns of completed jobs in the Python client."""
import asyncio
import logging
import tracemalloc
from collections.abc import Callable, Iterator
from datetime import datetime, timedelta
from typing import Any

import pytest
import tribe_sdk as tribe
from python_client import *
from python_client import Received, problem, reply, wait_for_end
from tribe_sdk import step, testing
from tribe_sdk._worker.settler import Settler
from waiting import wait_until

OFFERS = {"accepts": ["log"], "resultMax": 1 << 20}
LOGGING_APPLICATION = """
import asyncio, logging, os, tribe_sdk as tribe
from waiting import wait_until
logging.getLogger().addHandler(tribe.JobLogHandler())

def wait_for_go():
    wait_until(lambda: os.path.exists({go!r}), "the test goes on", 60)

@tribe.job(queue="logging")
def blocking():
    logging.info("begins")
    wait_for_go()
    logging.error("ends")

@tribe.job(queue="logging")
async def awaiting():
    logging.info("begins")
    await asyncio.to_thread(wait_for_go)
    logging.error("ends")
"""


@pytest.fixture
def logger() -> Iterator[logging.Logger]:
    handler = tribe.JobLogHandler()
    handler.addFilter(tribe.LogFilter())
    logging.root.addHandler(handler)
    yield logging.getLogger("shop")
    logging.root.removeHandler(handler)


def texts_of(id: str) -> list[str]:
    return [line["text"] for line in tribe.get_job_log(id)["lines"]]


def drain_one(scripted, handler: Callable[[], Any], offers: dict[str, Any], answers=()) -> list[tuple[str, Any]]:
    """Runs one job. Returns the last word of the path, and the body, of each report about it."""
    tribe.job(name="import", keep_result=True)(handler)
    jobs = [{"id": "1", "token": "t", "type": "import", "queue": "q", "attempt": 1, "maxAttempts": 1, **offers}]

    def answer(request: Received) -> bytes:
        if answers and request.path.endswith("/extend"):
            return answers.pop(0)
        leased = [jobs.pop()] if jobs and request.path == "/v1/lease" else []
        items = [{"name": "q"}] if request.path.startswith("/v1/queues") else []
        return reply(200, {"items": items, "jobs": leased, "steps": [], "state": "done"})

    node = scripted(answer)
    testing.drain()
    sent = [each for each in node.requests if each.method == "POST" and each.path.startswith("/v1/jobs/")]
    return [(each.path.rpartition("/")[2], each.json()) for each in sent]


@pytest.mark.parametrize("count", [0, 10])
def test_a_short_job_makes_no_request_for_its_lines(scripted, count: int) -> None:
    ((word, body),) = drain_one(scripted, lambda: [tribe.current_job().log("a") for _ in range(count)], OFFERS)
    assert (word, len(body.get("log", {}).get("lines", []))) == ("complete", count)


def test_lines_that_meet_an_outage_are_sent_again(scripted) -> None:
    answers = [problem(503, "deadline"), reply(200, {})]

    def talk() -> None:
        tribe.current_job().log("a")
        wait_until(lambda: not answers, "the report is repeated", 20)

    first, second, ending = drain_one(scripted, talk, OFFERS, answers)
    assert first == second and first[1]["log"]["from"] == 0 and "log" not in ending[1]


def test_a_lease_without_offers_gets_no_log_and_no_large_result(scripted) -> None:
    def talk() -> str:
        step.run("one", tribe.current_job().log, "inside")
        tribe.current_job().log("after")
        return "x" * 80_000

    assert drain_one(scripted, talk, {}) == [
        ("step", {"token": "t", "name": "one", "result": None}),
        ("complete", {"token": "t", "result": {"$tribe": "dropped", "bytes": 80_002, "limit": 65_536}})]


def test_a_million_lines_keep_memory_bounded() -> None:
    @tribe.job
    def talk() -> int:
        for number in range(1_000_000):
            if number == 980_000:  # Tracing all of them would take a minute.
                tracemalloc.start()
            tribe.current_job().log(str(number))
        return tracemalloc.get_traced_memory()[1]

    try:
        ran = testing.run(talk.prepare())
    finally:
        tracemalloc.stop()
    assert (len(ran.log), ran.log[-1]["text"]) == (65_536 // 22, "999999")
    assert ran.result < 1 << 20


def test_settlements_are_split_by_size_and_outlive_a_refused_log(scripted) -> None:
    def answer(request: Received) -> bytes:
        batch = request.json()["settlements"]
        if "log" in batch[0]:
            return problem(413, "too_large")
        return reply(200, {"results": [{"status": 200}] * len(batch)})

    async def settle() -> None:
        settler = Settler(30)
        for members in [{"result": "x" * 400_000}] * 4 + [{"result": "x" * 400_000, "log": {"from": 0}}]:
            settler.add({"id": "1", **members})
        sending = asyncio.create_task(settler.run())
        await asyncio.wait_for(settler.is_idle.wait(), 20)
        sending.cancel()

    node = scripted(answer)
    asyncio.run(settle())
    batches = [request.json()["settlements"] for request in node.requests]
    assert [len(batch) for batch in batches] == [2, 2, 1, 1] and batches[-1] == [{"id": "1", "result": "x" * 400_000}]


def test_each_line_is_kept_once_by_a_node_and_in_a_test(dev, key: str, logger: logging.Logger) -> None:
    @tribe.job(name=key)
    def talk() -> None:
        logger.warning("begins %d", 1, extra={"attempt": "mine", "ratio": float("nan")})
        step.run("one", logger.error, "inside")
        logging.getLogger("tribe").warning("the package's own")
        logger.warning("before")
        step.wait_for("pause", "1h")
        tribe.current_job().log("ends", level="debug")

    logger.warning("outside")
    id = talk.enqueue()
    assert testing.drain(skip_waits=True).completed == 1
    for lines in (tribe.get_job_log(id)["lines"], testing.run(talk.prepare()).log):
        assert [(line["level"], line["text"], line.get("step"), line.get("fields")) for line in lines] == [
            ("warning", "begins 1", None, {"attempt": "mine", "ratio": "NaN"}), ("error", "inside", "one", None),
            ("warning", "before", None, None), ("debug", "ends", None, None)]
    rest = asyncio.run(tribe.aget_job_log(id, start=3))
    assert (len(rest["lines"]), rest["next"], rest["dropped"]) == (1, 4, 0)
    assert tribe.get_job_log("0" * 16) is None


def test_a_long_traceback_keeps_its_exception(dev, key: str, logger: logging.Logger) -> None:
    @tribe.job(name=key)
    def fail() -> None:
        error = KeyError("currency")
        error.__cause__ = ValueError("x" * 9_000)
        logger.error("no price", exc_info=error)

    (line,) = testing.run(fail.prepare()).log
    assert line["text"].startswith("no price") and line["text"].endswith("KeyError: 'currency'")


def test_a_line_that_cannot_be_kept_whole_is_cut(dev, key: str) -> None:
    circle: list[Any] = []
    circle.append(circle)
    deep: list[Any] = []
    for _ in range(70):
        deep = [deep]

    @tribe.job(name=key)
    def talk() -> None:
        for fields in (circle, deep, "x" * 5000, ["\ud800"], {(1, 2): 3}):
            tribe.current_job().log("\ud800", fields)
        tribe.current_job().log("€" * 5000)

    id = talk.enqueue()
    assert testing.drain().completed == 1
    assert [(line["text"], line["cut"], "fields" in line) for line in tribe.get_job_log(id)["lines"]] == [
        (text, True, False) for text in [*"?????", "€" * 1365]]


def test_a_workers_lines_show_while_its_jobs_run(dev, start_worker, tmp_path) -> None:
    (tmp_path / "talkative.py").write_text(LOGGING_APPLICATION.format(go=str(tmp_path / "go")))
    ids = [tribe.enqueue(name, {}, queue="logging") for name in ("blocking", "awaiting")]
    start_worker(dev.url, "talkative", "--processes", "1", "--concurrency", "2")
    wait_until(lambda: all(texts_of(id) == ["begins"] for id in ids), "the first lines show", 30)
    (tmp_path / "go").touch()
    assert [(wait_for_end(id)["state"], texts_of(id)) for id in ids] == [("completed", ["begins", "ends"])] * 2


def test_a_completed_job_is_found_by_its_end_and_edited_and_runs_again(dev, key: str) -> None:
    seen = []

    @tribe.job(name=key, keep_result=True)
    def extract(label: str) -> str:
        rows = step.run("rows", lambda: seen.append("rows") or "x" * 1_000_000)
        step.run("label", seen.append, label)
        return rows

    id = extract.enqueue("wrong")
    testing.drain()
    job = tribe.get_job(id)
    end = datetime.fromisoformat(job["finishedAt"])
    assert len(job["result"]) == 1_000_000
    assert [
        len(list(tribe.list_jobs(type=key, **{name: time})))
        for name in ("ended_after", "ended_before") for time in (end, end + timedelta(milliseconds=1))] == [1, 0, 0, 1]

    tribe.edit_job(id, payload=extract.prepare("right"))
    assert [tribe.retry_job(id, from_step="label", completed=each) for each in (False, True)] == [False, True]
    testing.drain()
    assert seen == ["rows", "wrong", "right"]
