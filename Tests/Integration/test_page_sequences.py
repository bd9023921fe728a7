"""The dashboard says which job holds a sequence up, and what lets the sequence go on."""
import dashboard
import pytest
from browser import Page
from dashboard import assert_tables_fit, click, judge, show
from dashboard_jobs import confirm, open_page, rows, texts, wait_for_text
from http_client import Connection
from job_client import enqueue, lease, look, new_queue, settle, state
from servers import Tribe

pytestmark = pytest.mark.full
axe, browser, close_pages = dashboard.axe, dashboard.browser, dashboard.close_pages

KEY = "order:<img src=x>&a=1#2"


@pytest.fixture(scope="module")
def node():
    with Tribe() as found:
        yield found


def fail_next(client: Connection, queue: str, **members) -> None:
    [job] = lease(client, queue, wait="10s")
    answer = settle(client, job, "fail", error={"class": "Timeout", "message": "no answer\nat pay.js:7"}, **members)
    assert answer.status == 200, answer


def follow(page: Page, selector: str) -> None:
    page.wait(f"document.querySelector({selector!r})", selector)
    page.evaluate(f"document.querySelector({selector!r}).click()")


def test_a_waiting_job_leads_to_the_first_job_and_to_its_sequence(browser, node, client, axe):
    queue = new_queue()
    first, _, last = [enqueue(client, queue, name, sequence=KEY) for name in ("paid", "packed", "shipped")]
    fail_next(client, queue, retryIn="1h")
    enqueue(client, queue, "other", sequence="order:2")

    page = open_page(browser, node.port, f"jobs/{last}")
    wait_for_text(page, "Waits behind")
    assert texts(page, ".job .sequence") == ["Waits behind paid, which is retrying: Timeout: no answer"]
    assert texts(page, ".headline button") == ["Cancel", "Enqueue a copy…"]
    page.evaluate(f"{axe}; 0")
    judge(page, "job-in-sequence")

    follow(page, ".job .sequence a")
    wait_for_text(page, f"Id{first}")
    follow(page, ".facts a[href*='sequence=']")
    wait_for_text(page, f"Only the sequence {KEY}")
    page.wait(f"{rows('Jobs')}.length", "the jobs are listed")
    assert texts(page, "[data-job]") == ["paid", "packed", "shipped"]
    follow(page, ".narrowed a")
    page.wait(f"{rows('Jobs')}.length === 4", "all jobs of the queue are listed")
    assert page.errors == []


def test_the_alert_leads_to_the_dead_job_that_blocks_a_sequence(browser, node, client, axe):
    queue = new_queue()
    sequence = {"key": KEY, "onDead": "block"}
    first, second = [enqueue(client, queue, name, sequence=sequence) for name in ("paid", "sent")]
    fail_next(client, queue, retry=False)
    for _ in range(3):
        enqueue(client, queue, "refunded", sequence="long-" * 50)

    page = open_page(browser, node.port)
    wait_for_text(page, "View sequences")
    follow(page, f".verdict a[href='#/queue/{queue}']")
    wait_for_text(page, "3 jobs wait behind an earlier one")
    assert texts(page, ".sequences td:not(.more)") == [
        KEY, "paid Dead, blocksTimeout: no answer", "1", "long-" * 50, "refunded Ready", "2"]
    assert_tables_fit(page)
    page.evaluate(f"{axe}; 0")
    judge(page, "queue-sequences")

    follow(page, ".sequences .name")
    wait_for_text(page, "This job blocks its sequence. Retry or delete it to let the rest go on.")
    click(page, "Retry")
    wait_for_text(page, "paid will run again.", ".news")
    assert look(client, second)["behind"] == first
    assert page.errors == []


def test_only_its_own_page_retries_a_job_whose_sequence_has_gone_on(browser, node, client):
    queue = new_queue()
    overtaken = enqueue(client, queue, "paid", sequence=KEY)
    fail_next(client, queue, retry=False)
    enqueue(client, queue)
    fail_next(client, queue, retry=False)
    later = enqueue(client, queue, "shipped", sequence=KEY)

    page = open_page(browser, node.port, f"queue/{queue}")
    confirm(page, "Retry dead jobs…")
    wait_for_text(page, "1 job will run again; 1 left dead (its sequence has gone on).", ".news")
    assert texts(page, ".sequences") == []

    show(page, f"jobs?queue={queue}&state=dead")
    confirm(page, "Retry all")
    wait_for_text(page, "0 jobs will run again; 1 left alone (overtaken in a sequence).", ".news")
    assert state(client, overtaken) == "dead"

    show(page, f"jobs/{overtaken}")
    click(page, "Retry")
    click(page, "Run anyway")
    wait_for_text(page, "Waits behind shipped, which is ready")
    assert look(client, overtaken)["behind"] == later
