"""The dashboard asks before it ends a wait or reruns a completed or replaced job, and retries no job twice."""
import json

import dashboard
import pytest
from browser import Page
from dashboard import click, judge, show
from dashboard_jobs import confirm, open_page, rows, texts, wait_for_text
from expectations import post_json
from http_client import Connection
from job_client import enqueue, lease, look, settle, state

pytestmark = pytest.mark.full
axe, browser, close_pages = dashboard.axe, dashboard.browser, dashboard.close_pages

HEADLINE = ".details .headline"
CARD_HAS_FOCUS = "document.activeElement.matches('.details')"
RERUN_WARNING = "work may be done a second time."
WAITS_WARNING = "Waits between steps end"


@pytest.fixture
def node(start_node):
    return start_node()


def work(client: Connection, word: str, **members) -> None:
    assert settle(client, lease(client, "mail")[0], word, **members).status == 200


def park(client: Connection) -> None:
    work(client, "wait", name="review", delay="14d")


def press(page: Page, label: str) -> None:
    wait_for_text(page, label, f"{HEADLINE} .actions")
    page.tab_to(lambda name: name == label and page.evaluate("document.activeElement.matches('.details *')"))
    page.press("Enter")


def retries(page: Page) -> list[str]:
    page.evaluate("new Promise(requestAnimationFrame)")
    return [request["url"] for request in page.requests if "/retry" in request["url"]]


def test_a_second_enter_presses_no_other_button(browser, node, client):
    job = enqueue(client, "mail")
    work(client, "fail", retry=False)
    page = open_page(browser, node.port, f"jobs/{job}")
    press(page, "Retry")
    wait_for_text(page, "Ready", HEADLINE)
    page.press("Enter")
    assert page.evaluate(CARD_HAS_FOCUS)

    park(client)
    wait_for_text(page, "Waits for review", HEADLINE)
    page.press("Enter")
    press(page, "Cancel")
    wait_for_text(page, "Cancelled", HEADLINE)
    page.press("Enter")
    assert page.evaluate(CARD_HAS_FOCUS)
    assert len(retries(page)) == 1 and state(client, job) == "cancelled"
    assert page.errors == []


@pytest.mark.parametrize("is_ordered", [False, True])
def test_run_now_asks_before_it_ends_a_wait(browser, node, client, is_ordered):
    assert client.request("PUT", "/v1/queues/mail", body=json.dumps({"ordered": is_ordered}).encode()).status == 200
    job = enqueue(client, "mail", "booking")
    work(client, "fail", retryIn="1h")
    page = open_page(browser, node.port, f"jobs/{job}")
    press(page, "Run now")
    wait_for_text(page, "Ready", HEADLINE)

    park(client)
    wait_for_text(page, "Waits for review", HEADLINE)
    deadline = page.evaluate(f"document.querySelector('{HEADLINE} time').title")
    press(page, "Run now")
    for _ in range(2):
        wait_for_text(page, f"booking waits for review until {deadline}.", "dialog")
        page.press("Enter")
        page.wait("!document.querySelector('dialog')", "Enter declines")
        page.press("Enter")
    assert len(retries(page)) == 1 and state(client, job) == ("retrying" if is_ordered else "scheduled")

    click(page, "End the wait")
    wait_for_text(page, "reviewElapsed", ".steps")
    assert state(client, job) == "ready" and page.evaluate(CARD_HAS_FOCUS)
    assert page.errors == []


def test_run_now_asks_if_the_steps_are_unreadable(browser, node, client):
    job = enqueue(client, "mail")
    park(client)
    page = open_page(browser, node.port)
    page.evaluate("""{
        const send = fetch
        window.fetch = async (path, options) =>
            path.endsWith('/steps') ? Response.json({ title: 'Damaged' }, { status: 500 }) : send(path, options)
    }""")
    show(page, f"jobs/{job}")
    press(page, "Run now")
    wait_for_text(page, "cannot be read", "dialog")
    assert retries(page) == []

    page.evaluate("document.querySelector('dialog .main').click()")
    wait_for_text(page, "Ready", HEADLINE)


def test_a_late_confirmation_does_not_end_the_next_wait(browser, node, client):
    job = enqueue(client, "mail")
    park(client)
    page = open_page(browser, node.port, f"jobs/{job}")
    press(page, "Run now")
    wait_for_text(page, "waits for review", "dialog")
    post_json(client, f"/v1/jobs/{job}/notify", {"name": "review"})
    wait_for_text(page, "Ready", HEADLINE)
    work(client, "wait", name="payout", delay="30d")
    wait_for_text(page, "Waits for payout", HEADLINE)

    click(page, "End the wait")
    page.wait("document.querySelector('.news .bad')", "the retry is refused")
    assert state(client, job) == "scheduled" and page.evaluate(CARD_HAS_FOCUS)


def test_questions_about_many_jobs_warn_of_reruns_and_waits(browser, node, client):
    for word, members in ("complete", {}), ("fail", {"retry": False}), ("wait", {"name": "review", "delay": "14d"}):
        enqueue(client, "mail")
        work(client, word, **members)
    page = open_page(browser, node.port)

    def warnings_of(label: str) -> list[str]:
        click(page, label)
        page.wait("document.querySelector('dialog p')", "there is a question")
        text = page.evaluate("document.querySelector('dialog p').textContent")
        page.press("Escape")
        return [warning for warning in (RERUN_WARNING, WAITS_WARNING) if warning in text]

    for view, count, whole, selected, expected in [
        ("state=completed", 1, "Retry all", "Retry 1 job", [RERUN_WARNING]),
        ("state=scheduled", 1, "Run all now", "Retry 1 job", [WAITS_WARNING]),
        ("state=dead", 1, "Retry all", "Retry 1 job", []),
        ("queue=mail", 3, "Retry all", "Retry 3 jobs", [RERUN_WARNING, WAITS_WARNING]),
    ]:
        show(page, "overview")
        show(page, f"jobs?{view}")
        page.wait(f"{rows('Jobs')}.length === {count}", "the jobs are listed")
        assert warnings_of(whole) == [warning for warning in expected if warning == RERUN_WARNING], view
        page.evaluate("document.querySelector('thead input').click()")
        assert warnings_of(selected) == expected, view
    assert warnings_of("Cancel 1 job") == [] and retries(page) == []

    confirm(page, "Retry 3 jobs")
    wait_for_text(page, "3 jobs will run again.", ".news")
    assert sorted(url.partition("?")[2] for url in retries(page)) == ["", "completed=true", "force=true"]


def test_run_all_now_ends_no_wait(browser, node, client):
    waiting = enqueue(client, "mail")
    park(client)
    delayed = enqueue(client, "mail", delay="1d")
    page = open_page(browser, node.port, "jobs?state=scheduled")
    confirm(page, "Run all now")
    wait_for_text(page, "1 job will run again; 1 left alone (in a wait or replaced by a newer job).", ".news")
    assert [state(client, job) for job in (waiting, delayed)] == ["scheduled", "ready"]


def bury_and_replace(client: Connection, key: str) -> str:
    job = enqueue(client, "mail", "index", replace=key)
    work(client, "fail", retry=False)
    enqueue(client, "mail", "index", replace=key, delay="1d")
    return job


def test_a_dead_job_that_a_newer_one_has_taken_over_runs_only_after_a_question(browser, node, client):
    job = bury_and_replace(client, "ann")
    page = open_page(browser, node.port, "jobs?state=dead")
    confirm(page, "Retry all")
    wait_for_text(page, "0 jobs will run again; 1 left alone (replaced by a newer job, a follow-up or a parent).",
                  ".news")

    show(page, f"jobs/{job}")
    wait_for_text(page, "Runsone at a time", ".facts")
    press(page, "Retry")
    page.wait("document.querySelector('dialog')?.textContent.includes('newer job')", "the node's reason shows")
    page.press("Enter")
    wait_for_text(page, "index was left alone.", ".news")
    assert state(client, job) == "dead"

    # The page ignores the button until it has read the job again.
    page.wait("document.querySelector('dialog .main') || void document.querySelector('main button.main').click()",
              "the dialog is open")
    page.evaluate("document.querySelector('dialog .main').click()")
    wait_for_text(page, "index will run again.", ".news")
    assert [leased["id"] for leased in lease(client, "mail")] == [job]


def test_cancelled_jobs_say_why_and_retry_all_leaves_out_the_replaced(browser, node, client, axe):
    replaced = [bury_and_replace(client, key) for key in ("ann", "bob")]
    enqueue(client, "mail")
    work(client, "fail", retry=False)
    page = open_page(browser, node.port, "queue/mail")
    confirm(page, "Retry dead jobs…")
    wait_for_text(page, "1 job will run again; 2 cancelled (replaced by a newer job).", ".news")
    work(client, "complete")

    expired = enqueue(client, "mail", "code", expiresIn="1h")
    work(client, "fail", retryIn="2h")
    by_hand = enqueue(client, "mail")
    post_json(client, f"/v1/jobs/{by_hand}/cancel", {})
    page.evaluate(f"{axe}; 0")
    show(page, f"jobs/{expired}")
    wait_for_text(page, "Expired", HEADLINE)
    show(page, "jobs?state=cancelled")
    page.wait(f"{rows('Jobs')}.length === 4", "the jobs are listed")
    assert sorted(texts(page, "td:has(.state)")) == ["Cancelled", "Expired", *["Replaced by a newer job"] * 2]
    judge(page, "jobs-cancelled")
    confirm(page, "Retry all")
    wait_for_text(page, "2 jobs will run again; 2 left alone (replaced by a newer job, a follow-up or a parent).",
                  ".news")
    assert [state(client, job) for job in (expired, by_hand, *replaced)] == ["ready"] * 2 + ["cancelled"] * 2

    show(page, f"jobs/{replaced[0]}")
    wait_for_text(page, "Replaced by a newer job", HEADLINE)
    judge(page, "job-replaced")
    click(page, "Retry")
    wait_for_text(page, "index was replaced by a newer job.", "dialog")
    click(page, "Run anyway")
    wait_for_text(page, "Ready", HEADLINE)
    assert "replaced" not in look(client, replaced[0])

    show(page, "overview")
    chart = "document.querySelector('.plot:has([aria-label^=\"Jobs completed\"])')"
    page.wait(f"{chart}.querySelector('.samples .warn').textContent === 'expired'", "the chart names its line")
    page.wait(f"{chart}.querySelector('.line.warn').getAttribute('d')", "the line has points")
    judge(page, "overview-expired")
    assert page.errors == []


def test_a_redrive_of_two_requests_leaves_out_the_jobs_that_die_again(browser, node, client):
    jobs = []
    for _ in range(4):
        jobs.append(enqueue(client, "mail"))
        work(client, "fail", retry=False)
    page = open_page(browser, node.port, "queue/mail")
    # The first request stops after two jobs, as if its time were up. The second waits for the test.
    page.evaluate("""{
        const send = fetch
        let count = 0
        window.fetch = async (path, options) => {
            if (!path.includes('/redrive')) return send(path, options)
            if (++count === 1) return send(path, { ...options, body: '{"max":2}' })
            await new Promise((resolve) => { window.resume = resolve })
            return send(path, options)
        }
    }""")
    confirm(page, "Retry dead jobs…")
    page.wait("'resume' in window", "the first request is answered")
    for _ in range(2):
        work(client, "fail", retry=False)
    # With this job gone, the number in the question would leave room for one that has died again.
    assert client.request("DELETE", f"/v1/jobs/{jobs.pop()}").status in (200, 204)

    page.evaluate("resume()")
    wait_for_text(page, "will run again.", ".news")
    assert [state(client, job) for job in jobs] == ["dead", "dead", "ready"]
    wait_for_text(page, "3 jobs will run again.", ".news")
    assert page.errors == []
