"""One opened job in the dashboard: the keyboard, its timeline, its steps, its family and its trace."""
import json

import dashboard
import pytest
from browser import Page
from dashboard import JUDGE, click, judge, show
from dashboard_jobs import confirm, open_page, rows, texts, wait_for_text
from http_client import Connection
from job_client import enqueue, lease, look, new_queue, settle, state
from servers import Tribe

pytestmark = pytest.mark.full
axe, browser, close_pages = dashboard.axe, dashboard.browser, dashboard.close_pages

IMAGE = "<img src=x onerror=alert(1)>"
TRACE_ID = "4bf92f3577b34da6a3ce929d0e0e4736"


@pytest.fixture(scope="module")
def node():
    with Tribe() as found:
        yield found


def work(client: Connection, job: dict, word: str = "complete", **members) -> None:
    answer = settle(client, job, word, **members)
    assert answer.status == 200, answer


def wait_for_focus(page: Page, selector: str) -> None:
    page.wait(f"document.activeElement.matches({json.dumps(selector)})", f"{selector} has the focus")


def boxes(page: Page, selector: str) -> list[dict[str, float]]:
    return page.evaluate(f"""[...document.querySelectorAll({selector!r})]
        .map((node) => node.getBoundingClientRect().toJSON())""")


def test_a_job_is_found_opened_and_closed_by_keyboard_alone(browser, node, client):
    queue = new_queue()
    jobs = [enqueue(client, queue, f"mail-{number}", payload="ann/7") for number in range(25)]
    enqueue(client, queue, payload="bob")
    page = open_page(browser, node.port, "jobs")
    page.press("/", "/")
    wait_for_focus(page, "[name=search]")
    page.type("ann")
    page.press("/", "/")
    page.press("Enter")
    page.wait("location.hash === '#/jobs?search=ann%2F'", "only the second slash is text")
    page.wait(f"{rows('Jobs')}.at(-1).textContent.includes('mail-0')", "the matches are listed")

    page.tab_to(lambda name: name == "mail-0")
    top = page.evaluate("scrollY")
    page.press("Enter")
    wait_for_text(page, jobs[0], ".details")
    wait_for_focus(page, ".details")
    assert boxes(page, ".details")[0]["width"] == boxes(page, ".tabs")[0]["width"]
    page.tab_to(lambda name: name == "Enqueue a copy…", steps=3)
    page.press("Enter")
    wait_for_focus(page, "dialog *")
    page.press("Escape")
    page.wait("!document.querySelector('dialog')", "the dialog is closed")
    assert jobs[0] in page.evaluate("location.hash"), "the job stays open"

    page.press("Escape")
    wait_for_focus(page, f"[data-job='{jobs[0]}']")
    assert page.evaluate("[location.hash, scrollY]") == ["#/jobs?search=ann%2F", top] and top > 0
    page.press("Enter")
    wait_for_focus(page, ".details")
    page.press("/", "/")
    wait_for_focus(page, "[name=search]")
    assert page.evaluate("document.activeElement.value") == "ann/"
    assert page.errors == []


def test_the_timeline_has_the_last_ten_attempts_in_order(browser, node, client, axe):
    queue = new_queue()
    job = enqueue(client, queue)
    for number in range(12):
        [leased] = lease(client, queue, wait="10s")
        # The pause before the last attempt outlasts all attempts.
        work(client, leased, "fail", retryIn="1s" if number == 11 else "1ms")
    work(client, lease(client, queue, wait="10s")[0])

    page = open_page(browser, node.port, f"jobs/{job}")
    wait_for_focus(page, ".details")
    wait_for_text(page, "Attempt13 of 20", ".facts")
    assert texts(page, ".timeline .state") == [*(f"{number}. Failed" for number in range(4, 13)), "13. Completed"]

    [lane, *_], bars = (boxes(page, f".timeline .{kind}") for kind in ("lane", "run"))
    starts = [bar["left"] for bar in bars]
    assert starts == sorted(starts) and bars[-1]["left"] <= lane["right"] + 1
    pause = boxes(page, ".timeline .pause")[-1]
    assert texts(page, ".timeline .pause")[-1].endswith(" s") and pause["right"] == pytest.approx(starts[-1], abs=1)
    page.evaluate(f"{axe}; 0")
    judge(page, "job-timeline")
    assert page.errors == []


def test_each_of_a_thousand_steps_can_be_found(browser, node, client, axe):
    queue = new_queue()
    job = enqueue(client, queue)
    [leased] = lease(client, queue, lease="10m")
    for number in range(1, 1_001):
        result = {"$tribe.failure": {"name": "Error", "message": "torn"}} if number == 7 else number
        work(client, leased, "step", name=f"page {number}", result=result)
    page = open_page(browser, node.port, f"jobs/{job}")
    wait_for_text(page, "981 to 1,000 of 1,000", ".details")
    assert texts(page, ".steps b") == [f"page {number}" for number in range(981, 1_001)]
    assert page.evaluate("document.querySelectorAll('.details *').length") < 1_000

    page.tab_to(lambda name: name == "Earlier steps", steps=10)
    page.press("Enter")
    wait_for_text(page, "961 to 980 of 1,000", ".details")
    click(page, "Later steps")
    wait_for_text(page, "981 to 1,000 of 1,000", ".details")
    page.evaluate("document.querySelector('.details input').focus()")
    page.type("PAGE 37")
    wait_for_text(page, "1 to 11 of 11", ".details")
    assert texts(page, ".steps b")[:2] == ["page 37", "page 370"]
    page.press("Escape")
    wait_for_text(page, "981 to 1,000 of 1,000", ".details")
    page.tab_to(lambda name: name == "Only failures", steps=5)
    page.press(" ")
    wait_for_text(page, "1 to 1 of 1", ".details")
    assert texts(page, ".steps b") == ["page 7"]
    assert page.evaluate(f"{axe}; {JUDGE}") == []
    assert page.errors == []


def start_family(client: Connection, queue: str, count: int) -> tuple[str, list[dict]]:
    """A completed parent, and the leases of its children."""
    job = enqueue(client, queue, "month")
    [parent] = lease(client, queue)
    work(client, parent, "children", name="pay", jobs=[{"type": "payout"}] * count)
    work(client, parent)
    return job, lease(client, queue, max=count)


def test_a_parents_unfinished_link_lists_only_those(browser, node, client):
    queue = new_queue()
    job, (done, failing, running) = start_family(client, queue, 3)
    work(client, done)
    work(client, failing, "fail", retryIn="1h")
    work(client, running, "children", name="mail", jobs=[{"type": "receipt"}] * 3)
    stranger = enqueue(client, queue)
    page = open_page(browser, node.port, f"jobs/{job}")
    wait_for_text(page, "2 unfinished", ".children")
    page.evaluate("document.querySelector('.legend .busy').click()")
    wait_for_text(page, f"Only the children of {job}", ".finder")
    page.wait(f"{rows('Jobs')}.length > 0", "they are listed")
    assert sorted(texts(page, "tbody code")) == sorted([failing["id"], running["id"]])

    click(page, "Cancel all")
    wait_for_text(page, f"Every unfinished job in “{queue}” spawned by “{job}”", "dialog")
    page.evaluate("document.querySelector('dialog .main').click()")
    wait_for_text(page, "2 jobs cancelled, with 3 descendants.", ".news")
    assert look(client, running["id"])["children"]["cancelled"] == 3
    assert state(client, stranger) == "ready"
    assert texts(page, ".states [aria-current] span") == ["Unfinished"]
    page.evaluate("document.querySelector('.parent > a').click()")
    wait_for_text(page, stranger, "tbody")
    assert "Unfinished" not in texts(page, ".states span")
    assert page.errors == []


def test_grandchildren_are_cancelled_when_all_children_have_finished(browser, node, client):
    queue = new_queue()
    job, [child] = start_family(client, queue, 1)
    work(client, child, "children", name="mail", jobs=[{"type": "receipt"}] * 2)
    work(client, child)
    page = open_page(browser, node.port, f"jobs/{child['id']}")
    wait_for_text(page, f"Parent{job}", ".facts")
    page.evaluate(f"document.querySelector('.facts [href=\"#/jobs/{job}\"]').click()")
    wait_for_text(page, "1 completed", ".children")
    confirm(page, "Cancel children…")
    wait_for_text(page, "Cancelled 2 descendants.", ".news")
    assert look(client, child["id"])["children"]["cancelled"] == 2


def enqueue_traced(client: Connection, queue: str, trace: dict[str, str]) -> str:
    headers = {"Content-Type": "application/json", "Tribe-Trace": json.dumps(trace)}
    job = {"type": "work", "queue": queue, "tags": ["vip"]}
    return client.request("POST", "/v1/jobs", headers, json.dumps(job).encode()).json()["id"]


def test_a_job_shows_the_id_of_its_trace_and_its_context_as_text(browser, node, client):
    markup = f"<script>alert(\"1\")</script>'{IMAGE}"
    page = open_page(browser, node.port)
    for trace, shown in [
        ({"traceparent": f"00-{TRACE_ID}-00f067aa0ba902b7-01", "baggage": markup}, [TRACE_ID]),
        ({"sentry-trace": f"{TRACE_ID}-00f067aa0ba902b7-1"}, [TRACE_ID]),
        ({"traceparent": f"00-{'0' * 32}-{'0' * 16}-00"}, []),
        ({"traceparent": markup, "sentry-trace": markup, markup: markup}, []),
    ]:
        job = enqueue_traced(client, new_queue(), trace)
        show(page, f"jobs/{job}")
        wait_for_text(page, job, ".facts")
        assert texts(page, ".facts .trace") == shown
        assert json.loads(texts(page, ".details pre")[-1]) == trace
        assert page.evaluate("document.querySelectorAll('main img, main script').length") == 0
    assert page.errors == []


def test_a_copy_gets_no_trace(browser, node, client):
    queue, trace = new_queue(), {"traceparent": f"00-{TRACE_ID}-00f067aa0ba902b7-01"}
    job = enqueue_traced(client, queue, trace)
    assert look(client, job)["trace"] == trace
    page = open_page(browser, node.port)
    show(page, f"jobs/{job}")
    confirm(page, "Enqueue a copy…")
    wait_for_text(page, "The copy is enqueued", ".news")
    [copy] = [leased for leased in lease(client, queue, max=2) if leased["id"] != job]
    assert "trace" not in copy and look(client, copy["id"])["tags"] == ["vip"]
