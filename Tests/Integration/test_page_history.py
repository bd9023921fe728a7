"""The dashboard shows a job's log and a queue's times, and runs the jobs of a period again."""
import json
import time
from collections.abc import Callable
from datetime import datetime
from zoneinfo import ZoneInfo

import dashboard
import pytest
from browser import Browser, Page
from dashboard import click, judge, show
from dashboard_jobs import open_page, rows, texts, wait_for_text
from expectations import post_json
from http_client import Connection
from job_client import enqueue, lease, look, settle, state
from servers import Tribe
from waiting import wait_until

pytestmark = pytest.mark.full
axe, browser, close_pages = dashboard.axe, dashboard.browser, dashboard.close_pages

MARKUP = "<img src=x onerror=alert(1)>"
ZONE = "Asia/Kathmandu"


@pytest.fixture
def node(start_node: Callable[[], Tribe]) -> Tribe:
    return start_node()


def log(client: Connection, job: dict, start: int, lines: list[dict], word: str = "extend", **members: object) -> None:
    answer = settle(client, job, word, log={"from": start, "lines": lines}, **members)
    assert answer.status == 200, answer


def finish(client: Connection, steps: tuple[str, ...] = ("fetch", "extract"), dies: bool = False, **members) -> str:
    """Returns once the clock has moved on, so that no two jobs end at the same time."""
    job = enqueue(client, "docs", "page", **members)
    [leased] = lease(client, "docs")
    for name in steps:
        settle(client, leased, "step", name=name, result=name)
    assert (settle(client, leased, "fail", retry=False) if dies else settle(client, leased)).status == 200
    wait_until(lambda: time.time() > ended(client, job).timestamp() + 0.002, "the clock has moved on")
    return job


def ended(client: Connection, job: str) -> datetime:
    return datetime.fromisoformat(look(client, job)["finishedAt"])


def saved_steps(client: Connection, job: str) -> list[str]:
    return [step["name"] for step in look(client, job, "/steps")["steps"]]


def fill(page: Page, name: str, text: str) -> None:
    page.evaluate(f"{{ const input = document.querySelector('[name={name}]'); input.focus(); input.select() }}")
    page.type(text)
    page.press("Enter")


def test_a_log_grows_by_attempt_and_stays_text(browser: Browser, node: Tribe, client: Connection, axe: str) -> None:
    job = enqueue(client, "docs", "page")
    [first] = lease(client, "docs", lease="10m")
    page = open_page(browser, node.port, f"jobs/{job}")
    wait_for_text(page, "Leased")
    assert texts(page, ".log") == []

    log(client, first, 0, [{"text": MARKUP}, {"text": "\x1b[31mred", "level": "warning", "step": "extract"}])
    wait_for_text(page, "warning [extract] \\u001b[31mred")
    log(client, first, 5, [{"text": "gave up", "level": "error", "fields": {"id": 2 ** 53 + 1}}], "fail", retry=False)
    post_json(client, f"/v1/jobs/{job}/retry", {})
    [second] = lease(client, "docs", lease="10m")
    log(client, second, 0, [{"text": "again", "cut": True}])
    wait_for_text(page, "again (cut)")
    wait_for_text(page, "Attempt 1Running", ".log")

    assert texts(page, ".log samp") == [MARKUP, "\\u001b[31mred", "gave up", "again"] and texts(page, "main img") == []
    assert texts(page, ".log h4 .state") == ["Failed", "Running"]
    assert texts(page, ".log .gap") == ["3 lines were dropped."]
    wait_for_text(page, 'error gave up {"id":9007199254740993}', ".log")
    page.evaluate(f"{axe}; 0")
    judge(page, "job-log")

    for start in range(1, 3000, 500):
        log(client, second, start, [{"text": f"line {number}"} for number in range(start, start + 500)])
        wait_for_text(page, f"line {start + 499}", ".log")
    assert len(texts(page, ".log .entry")) == 2000
    assert texts(page, ".log .gap") == ["1,007 earlier lines are not shown."] and page.errors == []


def test_the_jobs_of_a_period_run_again_from_a_step(
        browser: Browser, node: Tribe, client: Connection, axe: str) -> None:
    earlier = finish(client)
    wrong = [finish(client), finish(client, dies=True)]
    stepless, changed, overtaken = finish(client, ("fetch",)), finish(client), finish(client, replace="ann")
    later = finish(client)
    enqueue(client, "docs", "page", replace="ann", delay="1d")
    start, end = (ended(client, job).astimezone(ZoneInfo(ZONE)) for job in (wrong[0], later))

    page = open_page(browser, node.port)
    page.command("Emulation.setTimezoneOverride", timezoneId=ZONE)
    show(page, "jobs?queue=docs&state=ready")
    fill(page, "endedAfter", "2027-02-30 14:05")
    assert "Type a time" in page.evaluate("document.querySelector('[name=endedAfter]').validationMessage")
    fill(page, "endedAfter", f"{start:%F %T.%f}")
    wait_for_text(page, f"ended at or after {start:%F %H:%M}")
    fill(page, "endedBefore", f"{end:%F %T.%f}")
    page.wait(f"{rows('Jobs')}.length === 5", "the period is listed")

    click(page, "Retry all")
    for text in ("Retry 5 jobs?", "follow-ups run again", "saved steps only replay"):
        wait_for_text(page, text, "body")
    page.evaluate(f"{axe}; 0")
    judge(page, "jobs-rerun-question")
    post_json(client, f"/v1/jobs/{changed}/retry?completed=true", {})
    settle(client, lease(client, "docs")[0])
    fill(page, "step", "extract")
    wait_for_text(page, "2 jobs will run again from extract; 1 left alone (replaced by a newer job, a follow-up or a "
                  "parent); 1 left alone (no such step, or it would add children again); 1 had changed meanwhile.",
                  ".news")

    assert [(state(client, job), saved_steps(client, job)) for job in wrong] == [("ready", ["fetch"])] * 2
    assert {state(client, job) for job in (earlier, stepless, changed, overtaken, later)} == {"completed"}
    assert not any("force" in request["url"] for request in page.requests)
    judge(page, "jobs-period")


def test_a_completed_job_with_large_results_is_edited_and_rerun(
        browser: Browser, node: Tribe, client: Connection) -> None:
    job = enqueue(client, "docs", "page")
    [leased] = lease(client, "docs")
    for name, result in ("fetch", "wrong"), ("extract", "word " * 200_000):
        assert settle(client, leased, "step", name=name, result=result).status == 200
    assert settle(client, leased, result=list(range(100_000))).status == 200

    page = open_page(browser, node.port, f"jobs/{job}")
    wait_for_text(page, "the rest is not shown")
    click(page, "Edit the result of fetch")
    page.wait("document.querySelector('dialog textarea')", "the editor is open")
    page.evaluate(f"document.querySelector('dialog textarea').value = {json.dumps(json.dumps('right'))}")
    click(page, "Save")
    wait_for_text(page, "The result of fetch is saved.", ".news")
    click(page, "Rerun from here: extract")
    click(page, "Rerun")
    wait_for_text(page, "page will run again from extract.", ".news")
    assert [step["result"] for step in look(client, job, "/steps")["steps"]] == ["right"]
    assert not any("force" in request["url"] for request in page.requests) and page.errors == []


def test_a_queue_charts_its_waits_and_runs(browser: Browser, node: Tribe, client: Connection, axe: str) -> None:
    finish(client)
    page = open_page(browser, node.port, "queue/docs")
    page.wait("document.querySelectorAll('.durations .line[d^=M]').length === 4", "both charts have two lines")
    assert texts(page, ".durations h2") == ["Wait time", "Run time"]
    page.evaluate(f"{axe}; 0")
    judge(page, "queue-times")
    assert page.errors == []


def test_a_job_shows_no_log_until_an_upgrade_is_finished(browser: Browser, node: Tribe, client: Connection) -> None:
    job = finish(client)
    page = open_page(browser, node.port)
    page.evaluate("""{
        const send = fetch
        window.refusals = 0
        window.fetch = async (path, options) => path.includes('/log?') && ++refusals
            ? Response.json({ code: 'upgrade_pending' }, { status: 409 })
            : send(path, options)
    }""")
    show(page, f"jobs/{job}")
    wait_for_text(page, "Completed")
    assert page.evaluate("refusals") == 1 and texts(page, ".log, .problem") == []
