"""The page of a job with steps shows its workflow: a row for each step and wait, and each failure at its step."""
import re
from itertools import pairwise

import dashboard
import pytest
from browser import Browser, Page
from dashboard import click, judge
from dashboard_jobs import open_page, texts, wait_for_text
from expectations import post_json
from http_client import Connection
from job_client import enqueue, lease, new_queue, settle
from servers import Tribe

pytestmark = pytest.mark.full
axe, browser, close_pages = dashboard.axe, dashboard.browser, dashboard.close_pages

IMAGE = "<img src=x onerror=alert(1)>"


@pytest.fixture(scope="module")
def node():
    with Tribe() as found:
        yield found


def run(client: Connection, queue: str, *requests: tuple[str, dict]) -> None:
    """One run of the queue's next job."""
    [job] = lease(client, queue, wait="10s", worker="shop-1")
    for word, members in requests:
        answer = settle(client, job, word, **members)
        assert answer.status == 200, answer


def step(name: str) -> tuple[str, dict]:
    return "step", {"name": name, "result": name}


def wait(name: str, delay: str, **members) -> tuple[str, dict]:
    return "wait", {"name": name, "delay": delay, **members}


def fail(message: str, retry_in: str = "5ms") -> tuple[str, dict]:
    return "fail", {"retryIn": retry_in, "error": {"class": "Error", "message": message, "detail": "at pay.js:7"}}


def workflow(page: Page) -> list[list[str]]:
    """The name, the state and the errors of each row."""
    return page.evaluate("""[...document.querySelectorAll('.steps li')].map((row) =>
        [...row.querySelectorAll(':scope > p > :is(b, i, .state), .error > p')].map((part) => part.textContent))""")


def reruns(page: Page) -> list[str]:
    """The rows that offer a rerun."""
    return texts(page, ".steps li > p:has([aria-label^=Rerun]) > b")


def test_each_failure_is_at_its_step_and_the_open_wait_is_named(browser, node, client, axe):
    queue = new_queue()
    job = enqueue(client, queue, "booking")
    run(client, queue, fail("no database"))
    run(client, queue, fail("the bank is down (in the step 'charge')"))
    run(client, queue, fail(f"{IMAGE} (in the step 'charge' and 2 more)"))
    run(client, queue, step("charge"), ("children", {"name": "mails", "jobs": [{"type": "mail"}]}),
        wait("sent", "1h", children=True))
    run(client, queue, ("fail", {"retry": False}))
    run(client, queue, wait("review", "3d"))

    page = open_page(browser, node.port, f"jobs/{job}")
    wait_for_text(page, "Waits for review, 3 days left", ".headline")
    assert workflow(page) == [
        ["The handler", "Failed", "Error: no database"],
        ["charge", "Done", f"Error: {IMAGE}", "Error: the bank is down"],
        ["mails", "Done"], ["sent", "Joined"], ["review", "Waiting"]]
    joined, waiting = texts(page, ".steps .awaited")
    assert joined == "Waited for its children: 1 dead." and waiting.startswith("Waits for review until ")
    assert texts(page, ".steps li.bad .state.bad") == ["Failed", "Joined"]
    assert reruns(page) == ["sent", "review"], "a rerun cannot go back over a spawn"
    assert texts(page, ".steps li > p:has([aria-label^=Edit]) > b") == ["charge"], "nor can a spawn or a wait be edited"
    [text] = texts(page, ".details")
    assert [word for word in ("Released", "0 of 20", "may be missing") if word in text] == []
    assert page.evaluate("document.querySelectorAll('img').length") == 0
    page.evaluate(f"{axe}; 0")
    judge(page, "job-workflow")

    click(page, "Cancel…")
    click(page, "Cancel the job")
    wait_for_text(page, "reviewUnfinished", ".steps")
    assert "Waits for" not in texts(page, ".details")[0]
    assert reruns(page) == ["sent", "review"]
    assert page.errors == []


def test_a_rerun_names_and_deletes_the_steps_from_its_row_on(browser, node, client, axe):
    queue = new_queue()
    job = enqueue(client, queue, "booking")
    run(client, queue, step("reserve"), step("quote"), ("release", {}))
    post_json(client, f"/v1/jobs/{job}/notify", {"name": "approved"})
    run(client, queue, step(IMAGE), ("fail", {"retry": False, "error": {"message": "declined (in the step 'pay')"}}))

    page = open_page(browser, node.port, f"jobs/{job}")
    wait_for_text(page, "Failed in pay")
    assert reruns(page) == ["reserve", "quote", IMAGE]
    page.evaluate(f"{axe}; 0")
    judge(page, "job-rerun")

    click(page, "Rerun from here: quote")
    wait_for_text(page, f"run again: quote, {IMAGE}. ", "dialog")
    judge(page, "job-rerun-question")
    click(page, "Rerun")
    wait_for_text(page, "booking will run again from quote.", ".news")
    wait_for_text(page, "Ready", ".headline")
    saved = client.request("GET", f"/v1/jobs/{job}/steps").json()["steps"]
    assert [one["name"] for one in saved] == ["reserve", "approved"]
    assert reruns(page) == ["reserve"] and page.errors == []


def test_a_waiting_job_is_rerun_without_a_cancellation(browser: Browser, node: Tribe, client: Connection) -> None:
    queue = new_queue()
    job = enqueue(client, queue, "booking")
    run(client, queue, step("charge"), step("commission"), wait("review", "3d"))
    post_json(client, f"/v1/jobs/{job}/notify", {"name": "cancelled"})

    page = open_page(browser, node.port, f"jobs/{job}")
    click(page, "Rerun from here: commission")
    for text in ("run again: commission, review. ", "has forgotten the key", "Notifications are kept."):
        wait_for_text(page, text, "dialog")
    click(page, "Rerun")
    wait_for_text(page, "Ready", ".headline")
    saved = client.request("GET", f"/v1/jobs/{job}/steps").json()["steps"]
    assert [one["name"] for one in saved] == ["charge", "cancelled"]
    assert page.errors == []


def test_steps_and_waits_share_one_time_axis(browser: Browser, node: Tribe, client: Connection) -> None:
    queue = new_queue()
    job = enqueue(client, queue, "booking")
    run(client, queue, step("reserve"), fail("declined (in the step 'charge')", "1s"))
    run(client, queue, step("charge"), wait("nap", "1s"))
    run(client, queue, wait("nap", "1s"), step("mail"), wait("review", "3d"))

    page = open_page(browser, node.port, f"jobs/{job}")
    wait_for_text(page, "review", ".timeline")
    assert texts(page, ".timeline .state") == ["reserve", "charge", "nap", "mail", "review"]
    _, charge, nap, mail, _ = texts(page, ".timeline .row > small")
    assert re.fullmatch(r"waited [\d.]+ s, took [\d.]+ m?s", charge) and re.fullmatch(r"waited [\d.]+ s", nap)
    assert "took" in mail and "up to" not in mail

    lanes = page.evaluate("""[...document.querySelectorAll('.timeline .lane')].map((lane) => [...lane.children]
        .map(({className: kind, style}) => ({kind, left: parseFloat(style.left), width: parseFloat(style.width)})))""")
    assert [bar["kind"] for bar in lanes[1]] == ["wait idle", "run bad", "run good"]
    for lane, following in pairwise(lanes):
        assert max(bar["left"] + bar["width"] for bar in lane) <= following[0]["left"] + 0.01
    assert page.errors == []


def test_a_step_that_keeps_failing_has_one_row_apart_from_the_wait_of_its_name(browser, node, client):
    queue = new_queue()
    job = enqueue(client, queue)
    post_json(client, f"/v1/jobs/{job}/notify", {"name": "pay"})
    for number in range(1, 13):
        # The error of a child, which the parent has thrown again.
        run(client, queue, fail(f"{number} (in the step 'send') (in the step 'pay')", "1h" if number == 12 else "5ms"))

    page = open_page(browser, node.port, f"jobs/{job}")
    wait_for_text(page, "RetryingFailed in paynext attempt", ".headline")
    errors = [f"Error: {number} (in the step 'send')" for number in range(12, 2, -1)]
    assert workflow(page) == [["pay", "Notified"], ["pay", "Failed", *errors]]
    assert "may be missing" in texts(page, ".forgotten")[0]
    assert page.errors == []


def test_a_job_whose_first_step_fails_has_a_workflow(browser, node, client):
    queue = new_queue()
    job = enqueue(client, queue)
    page = open_page(browser, node.port, f"jobs/{job}")
    wait_for_text(page, "Attemptsup to 20", ".facts")
    run(client, queue, fail("declined (in the step 'charge')", "1h"))
    wait_for_text(page, "Failed in charge", ".headline")
    assert workflow(page) == [["charge", "Failed", "Error: declined"]]
    assert page.errors == []
