"""The dashboard says which job holds a sequence up, and what lets the sequence go on."""
import json
from concurrent.futures import ThreadPoolExecutor

import dashboard
import pytest
from browser import Page
from dashboard import assert_tables_fit, click, judge, show
from dashboard_jobs import confirm, follow, open_page, rows, texts, wait_for_text
from expectations import post_json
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


def test_a_waiting_job_leads_to_the_first_job_and_to_its_sequence(browser, node, client, axe):
    queue = new_queue()
    first, _, last = [enqueue(client, queue, name, sequence=KEY) for name in ("paid", "packed", "shipped")]
    fail_next(client, queue, retryIn="1h")
    enqueue(client, queue, "other", sequence="order:2")

    page = open_page(browser, node.port, f"jobs/{last}")
    wait_for_text(page, "Waits behind")
    assert texts(page, ".job .notice") == ["Waits behind paid, which is retrying: Timeout: no answer"]
    assert texts(page, ".headline button") == ["Cancel", "Enqueue a copy…"]
    page.evaluate(f"{axe}; 0")
    judge(page, "job-in-sequence")

    follow(page, ".job .notice a")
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
    wait_for_text(page, "This job blocks its sequence. Retry or cancel it to let the rest go on.")
    click(page, "Retry")
    wait_for_text(page, "paid will run again.", ".news")
    assert look(client, second)["behind"] == first
    assert page.errors == []


def test_only_its_own_page_retries_a_job_whose_sequence_has_gone_on(browser, node, client):
    queue = new_queue()
    overtaken = enqueue(client, queue, "paid", sequence={"key": KEY, "onDead": "continue"})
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


def change_all_listed(page: Page, button: str) -> list[str]:
    """Ticks all rows and confirms. Returns the ids of the jobs in the order of the page's requests."""
    page.evaluate("""{
        const send = fetch
        window.changed = []
        window.fetch = (path, options) => {
            changed.push(...(/([0-9a-f]{16})\\/(?:cancel|retry)/.exec(path)?.slice(1) ?? []))
            return send(path, options)
        }
    }""")
    follow(page, "[aria-label='Select all on this page']")
    confirm(page, button)
    page.wait("document.querySelector('.news p')", "the outcome shows")
    return page.evaluate("changed")


@pytest.mark.parametrize("failure", [{"retryIn": "1h"}, {"retry": False}], ids=["retrying", "dead"])
def test_cancelling_a_stuck_sequence_runs_none_of_its_jobs(browser, node, client, failure):
    queue = new_queue()
    jobs = [enqueue(client, queue, "refund", sequence="order:7") for _ in range(20)]
    fail_next(client, queue, **failure)
    page = open_page(browser, node.port, f"jobs?queue={queue}&sequence=order:7")

    with Connection(node.port) as worker, ThreadPoolExecutor(1) as pool:
        leased = pool.submit(lambda: lease(worker, queue, wait="20s"))
        assert change_all_listed(page, "Cancel 20 jobs") == jobs[::-1]
        wait_for_text(page, "20 jobs cancelled.", ".news")
        later = enqueue(client, queue)
        assert [job["id"] for job in leased.result()] == [later]


def test_the_jobs_of_a_sequence_are_retried_in_the_order_of_their_ids(browser, node, client):
    queue = new_queue()
    jobs = [enqueue(client, queue, sequence=KEY) for _ in range(12)]
    for _ in jobs:
        settle(client, lease(client, queue)[0])

    page = open_page(browser, node.port, f"jobs?queue={queue}")
    assert change_all_listed(page, "Retry 12 jobs") == jobs
    for expected in jobs:
        [job] = lease(client, queue)
        assert job["id"] == expected
        settle(client, job)


def test_a_blocking_job_is_cancelled_from_its_page(browser, node, client):
    queue = new_queue()
    first, second = [enqueue(client, queue, name, sequence=KEY) for name in ("paid", "sent")]
    fail_next(client, queue, retry=False)

    page = open_page(browser, node.port, f"jobs/{first}")
    click(page, "Cancel")
    wait_for_text(page, "paid was cancelled.", ".news")
    assert [job["id"] for job in lease(client, queue, wait="10s")] == [second]


@pytest.mark.parametrize("gate", ["replace", "sequence"])
def test_a_job_names_the_running_or_cancelled_job_that_it_waits_for(browser, node, client, gate):
    queue = new_queue()
    first = enqueue(client, queue, "index", **{gate: KEY})
    lease(client, queue, lease="5m")
    second = enqueue(client, queue, "index", **{gate: KEY})

    page = open_page(browser, node.port, f"jobs/{second}")
    wait_for_text(page, "Waits behind index, which is leased")
    post_json(client, f"/v1/jobs/{first}/cancel", {})
    wait_for_text(page, "Waits behind index, which is cancelled but may still run")
    follow(page, ".job .notice a")
    wait_for_text(page, f"Id{first}")
    assert page.errors == []


def test_a_schedule_shows_its_joined_ticks_and_a_gate_beside_its_limit(browser, node, client):
    queue = new_queue()
    job = {"type": "payout", "limit": {"key": "bank", "concurrency": 5}}
    schedule = json.dumps({"cron": "@every 1s", "overlap": False, "job": job}).encode()
    assert client.request("PUT", f"/v1/queues/{queue}/schedules/payouts", body=schedule).status == 200
    assert lease(client, queue, wait="10s", lease="5m")

    page = open_page(browser, node.port, "jobs?tab=schedules")
    wait_for_text(page, "joined a waiting job")
    wait_for_text(page, "payoutone at a time, limited by bank", "tbody")
    assert_tables_fit(page)
