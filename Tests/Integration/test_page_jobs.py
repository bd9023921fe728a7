"""The dashboard's view of jobs: searching, selecting, workers, run times, and what it says when things go wrong."""
import json
from functools import partial

import dashboard
import pytest
from application import Application
from browser import Page
from busy_shop import MARKUP
from dashboard import click, judge, show
from dashboard_jobs import confirm, open_page, rows, wait_for_text
from expectations import post_json
from http_client import Connection
from job_client import enqueue, lease, settle, state
from job_clusters import fill, running

pytestmark = pytest.mark.full
axe, browser, close_pages = dashboard.axe, dashboard.browser, dashboard.close_pages

ERROR = {"class": "SMTPError", "message": f"550 mailbox unavailable {MARKUP}", "detail": "at send (smtp.js:7)"}


@pytest.fixture
def node(start_node):
    return start_node()


def wait_for_jobs(page: Page, ids: list[str]):
    shown = f"{rows('Jobs')}.map((row) => row.querySelector('code').textContent).sort().join()"
    page.wait(f"{shown} === {','.join(sorted(ids))!r}", "the jobs are listed")


def bury(client: Connection, queue: str, payload: object = None, type: str = "send_email") -> str:
    job = enqueue(client, queue, type, payload=payload)
    assert settle(client, lease(client, queue, worker="mailer-1")[0], "fail", error=ERROR, retry=False).status == 200
    return job


def test_a_waiting_booking_shows_its_steps_and_run_now_completes_it(browser, node, client, axe):
    job = enqueue(client, "default", "booking")
    with Application(f"http://127.0.0.1:{node.port}") as application:
        application.run("""tribe.worker('booking', async (_, { step }) => {
            await step.run(markup, () => ({ receipt: markup }))
            await step.waitFor('review', '3d')
            await step.run('payout', () => {})
        })""", markup=MARKUP)
        page = open_page(browser, node.port, f"jobs/{job}")
        page.evaluate(f"{axe}; 0")
        wait_for_text(page, "Waits for review, 3 days left", ".details .headline")
        wait_for_text(page, f"{MARKUP}Done", ".steps")
        assert json.loads(page.evaluate("document.querySelector('.steps pre').textContent")) == {"receipt": MARKUP}
        judge(page, "jobs-waiting")
        confirm(page, "Run now")
        wait_for_text(page, "Completed", ".details .headline")
        for text in ("reviewElapsed", "payoutDone"):
            wait_for_text(page, text, ".steps")
    enqueue(client, "default")
    show(page, "queue/default")
    click(page, "Empty queue…")
    wait_for_text(page, "waiting between two steps", "dialog")
    assert page.errors == []


def test_a_job_shows_the_events_of_its_wait_and_the_steps_that_failed(browser, node, client, axe):
    job = enqueue(client, "default", "booking")
    with Application(f"http://127.0.0.1:{node.port}") as application:
        application.run("""tribe.worker('booking', async (_, { step }) => {
            const fail = () => { throw new tribe.Discard('refused') }
            await step.try('confirm', fail)
            await step.waitForAny('decision', ['yes', 'no'], '3d')
            await step.run(markup, fail)
        })""", markup=MARKUP)
        page = open_page(browser, node.port, f"jobs/{job}")
        page.evaluate(f"{axe}; 0")
        wait_for_text(page, "Waits for yes or no, 3 days left", ".details .headline")
        application.run("await tribe.notifyJob(job, 'no')", job=job)
        for text in ("confirmFailed", "Waited for yes or no, and got no.", f"{MARKUP}Failed"):
            wait_for_text(page, text, ".steps")
        judge(page, "jobs-failed-step")
    assert page.errors == []


def test_errors_workers_and_run_times_are_readable_and_stay_text(browser, node, client, axe):
    for queue, name in (("mail", "send_email"), ("mail", "send_email"), ("reports", MARKUP)):
        enqueue(client, queue, name)
        settle(client, lease(client, queue, worker=MARKUP)[0])
    dead = [bury(client, "mail", {"to": "ann@example.com", "name": MARKUP}), bury(client, "mail", type=MARKUP)]
    page = open_page(browser, node.port)
    page.evaluate(f"{axe}; 0")
    show(page, "jobs?tab=workers")
    # Workers are listed for only a minute after they ask.
    lease(client, "reports", worker=MARKUP)
    for card in ("Workers", "Run times"):
        wait_for_text(page, MARKUP, f"section[aria-label='{card}']")
    judge(page, "jobs-workers")
    show(page, "jobs?tab=workers&queue=mail")
    page.wait(f"{rows('Run times')}.map((row) => row.querySelector('small').textContent).join() === 'mail,mail'",
              "one queue, with the type that has only failed")
    show(page, "jobs")
    wait_for_text(page, MARKUP, "section[aria-label='Find jobs']")
    wait_for_text(page, f"SMTPError: {ERROR['message']}")
    judge(page, "jobs-all")
    show(page, "jobs?state=dead&search=mailbox")
    wait_for_jobs(page, dead)
    page.evaluate("document.querySelector('tbody input').click()")
    wait_for_text(page, "1 selected")
    judge(page, "jobs-selected")
    show(page, f"jobs/{dead[0]}?search=ann")
    wait_for_text(page, MARKUP, ".details pre.value")
    judge(page, "jobs-found")
    assert page.evaluate("document.querySelectorAll('main img, main script').length") == 0
    assert page.errors == []


def test_a_search_goes_on_through_pages_without_a_match(browser, node, client):
    wanted = enqueue(client, "mail", payload={"to": "ann@example.com"})
    for _ in range(2):
        assert post_json(client, "/v1/jobs/batch", {"jobs": [{"type": "t", "queue": "mail"}] * 1_000}).status == 202
    page = open_page(browser, node.port, "jobs")
    page.wait("document.querySelector('.pages')", "the first page is there")
    page.tab_to(lambda name: name == "Payload or error")
    page.type("Ann@")
    page.press("Enter")
    wait_for_jobs(page, [wanted])
    show(page, "jobs?search=nobody")
    wait_for_text(page, "No jobs match.")
    assert page.errors == []


def test_only_selected_or_matching_jobs_are_changed(browser, node, client):
    dead = [bury(client, "mail", name) for name in ("ann", "bob", "cyd", "dee")]
    page = open_page(browser, node.port, "jobs?queue=mail")
    wait_for_jobs(page, dead)
    for job in (dead[1], dead[0]):
        page.tab_to(lambda name, job=job: name == f"Select {job}")
        page.press(" ")
    wait_for_text(page, "2 selected")
    # Somebody else is quicker with one of them.
    post_json(client, f"/v1/jobs/{dead[0]}/retry", {})
    settle(client, lease(client, "mail")[0])
    confirm(page, "Retry 2 jobs")
    wait_for_text(page, "1 job will run again; 1 had changed meanwhile.", ".news")
    assert [state(client, job) for job in dead] == ["completed", "ready", "dead", "dead"]

    wait_for_text(page, "Ready", "[aria-label=Jobs] [aria-label=Jobs] tbody")
    page.evaluate("document.querySelector('thead input').click()")
    confirm(page, "Cancel 1 job")
    wait_for_text(page, "1 job cancelled.", ".news")
    show(page, "jobs?state=dead&search=cyd")
    wait_for_jobs(page, [dead[2]])
    confirm(page, "Retry all")
    wait_for_text(page, "1 job will run again.", ".news")
    assert [state(client, job) for job in dead] == ["completed", "cancelled", "ready", "dead"]


def test_run_all_now_lists_first_and_starts_only_the_jobs_as_it_saw_them(browser, node, client):
    moved, unmoved = (enqueue(client, "mail", delay=delay) for delay in ("1d", "2d"))
    page = open_page(browser, node.port, "jobs?state=scheduled")
    wait_for_jobs(page, [moved, unmoved])
    # The sweep's list never ends, and its second page waits for the test.
    page.evaluate("""{
        const send = fetch
        let gate
        window.fetch = async (path, options) => {
            if (!path.includes('limit=1000')) return send(path, options)
            if (path.includes('cursor')) await (gate ??= new Promise((resolve) => { window.resume = resolve }))
            const { items } = await (await send('/v1/jobs?state=scheduled')).json()
            return Response.json({ items: Array(500).fill(items).flat(), next: 'more' })
        }
    }""")
    click(page, "Run all now")
    wait_for_text(page, "in a wait or replaced by a newer job are left alone", "dialog")
    page.evaluate("document.querySelector('dialog .main').click()")
    page.wait("'resume' in window", "the first page is listed")
    assert state(client, unmoved) == "scheduled"

    post_json(client, f"/v1/jobs/{moved}/retry", {})
    assert settle(client, lease(client, "mail")[0], "wait", name="review", delay="3d").status == 200
    page.evaluate("resume()")
    wait_for_text(page, "1 job will run again; 1 had changed meanwhile. More may match: the rest were left", ".news")
    assert [state(client, job) for job in (moved, unmoved)] == ["scheduled", "ready"]


def test_repeated_clicks_act_once_and_a_completed_job_asks_first(browser, node, client):
    job = enqueue(client, "mail", delay="1d")
    schedule = json.dumps({"cron": "0 3 29 2 *", "job": {"type": "report"}}).encode()
    client.request("PUT", "/v1/queues/reports/schedules/leap", {"Content-Type": "application/json"}, schedule)
    page = open_page(browser, node.port, "jobs?tab=schedules")
    page.evaluate("""{
        const send = fetch
        window.posts = 0
        window.fetch = (path, options) => {
            if (options.method === 'POST') posts++
            return send(path, options)
        }
    }""")

    def posts_after(selector: str, click_counts: list[int]) -> int:
        button = f"document.querySelector({selector!r})"
        page.wait(button, selector)
        return page.evaluate(f"""(async () => {{
            for (const detail of {click_counts}) {{
                {button}.dispatchEvent(new MouseEvent('click', {{ detail, cancelable: true }}))
            }}
            await new Promise(requestAnimationFrame)
            return posts
        }})()""")

    assert posts_after("[aria-label='Run now leap']", [1, 1]) == 0
    assert page.evaluate("document.querySelectorAll('dialog').length") == 1
    assert posts_after("dialog .main", [1, 1]) == 1
    show(page, f"jobs/{job}")
    assert posts_after(".details .main", [1, 1]) == 2
    wait_for_text(page, "Ready", ".details .headline")
    assert posts_after(".details .danger", [2]) == 2

    settle(client, lease(client, "mail")[0])
    wait_for_text(page, "Completed", ".details .headline")
    assert posts_after(".details .main", [1]) == 2
    assert posts_after("dialog .main", [2]) == 2
    assert posts_after("dialog .main", [1]) == 3
    wait_for_text(page, "Ready", ".details .headline")
    assert page.errors == []


def test_a_shared_address_keeps_its_queue_and_a_dying_queue_is_not_ok(browser, node, client):
    enqueue(client, "default")
    bury(client, "default-2")
    dead = bury(client, "mail")
    page = open_page(browser, node.port, "jobs?queue=mail&state=dead")
    wait_for_jobs(page, [dead])
    page.wait("document.querySelector('[name=queue]').options.length === 4", "the queues are known")
    assert page.evaluate("document.querySelector('[name=queue]').value") == "mail"
    show(page, "jobs?tab=queues")
    page.wait(f"{rows('Queues')}[2].cells[1].textContent === 'Jobs dying'", "the queue says so")


def test_without_a_quorum_nothing_claims_that_there_are_no_jobs(browser, axe):
    with running() as cluster:
        first = cluster["n1"]
        fill(first)
        page = open_page(browser, first.port, "jobs?tab=queues")
        page.evaluate(f"{axe}; 0")
        wait_for_text(page, "16 queues")
        for other in cluster.others(first):
            other.kill()
        claims = ("No jobs", "No completed", "No schedules", "Queues appear", "OK", "All0")
        cards = {"queues": "Queues", "schedules": "Schedules", "workers": "Run times", "jobs": "Find jobs"}
        for tab, card in cards.items():
            show(page, f"jobs?tab={tab}")
            wait_for_text(page, "Too few replicas", f"section[aria-label='{card}']")
            text = page.evaluate("document.querySelector('main').textContent")
            assert [claim for claim in claims if claim in text] == [], tab
        wait_for_text(page, "All–", ".states")
        wait_for_text(page, "Queues1need attention", ".tabs")
        judge(page, "jobs-without-quorum")


def test_a_job_shows_its_payload_before_its_attempts(browser, node, client):
    page = open_page(browser, node.port, f"jobs/{bury(client, 'mail', 'ann')}")
    wait_for_text(page, "Attempts", ".details")
    headings = "[...document.querySelectorAll('.details h3')].map((heading) => heading.firstChild.data)"
    assert page.evaluate(headings) == ["Timeline", "Payload", "Attempts"]


def test_on_a_phone_a_link_to_dead_jobs_lands_on_them(browser, node, client):
    for number in range(25):
        enqueue(client, f"queue-{number}", delay="1h")
    dead = bury(client, "mail")
    address = "#/jobs?queue=mail&state=dead"
    page = browser.open(f"http://127.0.0.1:{node.port}/{address}", 390)
    page.wait = partial(page.wait, seconds=60)
    box, bar = f"{rows('Jobs')}[0].getBoundingClientRect()", "document.querySelector('nav ul').getBoundingClientRect()"
    in_sight = f"document.querySelector('[name=queue]').length === 27 && {box}.top > 0 && {box}.bottom < {bar}.top"
    page.wait(in_sight, "a shared address lands on the job")
    link = f"document.querySelector('main a[href=\"{address}\"]')"
    for view in ("overview", "jobs?tab=queues"):
        show(page, view)
        page.wait(link, "there is a link")
        page.evaluate(f"{link}.focus(); {link}.click()")
        wait_for_jobs(page, [dead])
        page.wait(in_sight, f"the link in {view} lands on the job")
        assert page.evaluate("document.activeElement.ariaLabel") == "Find jobs"
    assert page.errors == []


def test_rows_show_the_start_of_their_payload_on_one_line(browser, node, client, axe):
    dead = bury(client, "mail", {"to": "ann@example.com", "name": MARKUP, "text": "Dear Ann, " * 100})
    bare = enqueue(client, "mail")
    page = open_page(browser, node.port, "jobs")
    page.evaluate(f"{axe}; 0")
    wait_for_jobs(page, [dead, bare])
    (text,) = page.evaluate("[...document.querySelectorAll('tbody .payload')].map((start) => start.textContent)")
    assert text.startswith('{"to":') and "ann@example.com" in text and MARKUP in text
    judge(page, "jobs-payloads")
    assert page.evaluate("document.querySelector('.payload').offsetHeight") < 25
    assert page.evaluate("document.querySelector('.payload').closest('table').offsetWidth") <= 390
    assert page.evaluate("document.querySelectorAll('main img').length") == 0
    assert page.errors == []
