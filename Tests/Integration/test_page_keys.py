"""The dashboard shows what holds each limit key, and pauses a key or overrides its numbers."""
import json
from collections.abc import Iterator
from urllib.parse import quote

import dashboard
import pytest
from browser import Browser, Page
from dashboard import assert_tables_fit, click, judge, show
from dashboard_jobs import (
    confirm,
    follow,
    open_page,
    rows,
    save,
    submit,
    texts,
    wait_for_text,
)
from expectations import post_json
from http_client import Connection
from job_client import enqueue, lease, new_queue, state
from servers import Tribe
from waiting import wait_until

pytestmark = pytest.mark.full
axe, browser, close_pages = dashboard.axe, dashboard.browser, dashboard.close_pages

KEY = "llm:</script><img src=x>/é?a=1&b#2%"
HOURLY = {"count": 1, "per": "1h"}
# Spares the minutes after which a full key stands still.
AGE_KEYS = """{
    const read = Response.prototype.json
    const aged = { longestWait: '20m', lastStartAt: new Date(Date.now() - 1_210_000).toISOString() }
    Response.prototype.json = async function () {
        return JSON.parse(JSON.stringify(await read.call(this)), (name, value) => (value && aged[name]) ?? value)
    }
}; 0"""


@pytest.fixture(scope="module")
def node() -> Iterator[Tribe]:
    with Tribe() as found:
        yield found


def enqueue_for(client: Connection, queue: str, keys: list[str], **numbers: object) -> None:
    jobs = [{"type": "work", "queue": queue, "limit": {"key": key, **numbers}} for key in keys]
    assert post_json(client, "/v1/jobs/batch", {"jobs": jobs}).status < 300


def path_of(queue: str, key: str) -> str:
    return f"/v1/queues/{queue}/limits/{quote(key, safe='')}"


def put(client: Connection, queue: str, key: str, **members: object) -> None:
    assert client.request("PUT", path_of(queue, key), body=json.dumps(members).encode()).status == 200


def wait_for_keys(page: Page, keys: list[str]) -> None:
    wait_until(lambda: texts(page, ".keys .name") == keys, f"the table has {keys}", 30)


def wait_for_refresh(page: Page) -> None:
    def count() -> int:
        page.evaluate("0")
        return sum("/limits?" in request["url"] for request in page.requests)

    before = count()
    wait_until(lambda: count() > before, "the keys are loaded again", 30)


def test_a_stuck_customer_is_found_paused_given_room_and_resumed(
        browser: Browser, node: Tribe, client: Connection, axe: str) -> None:
    queue, first = new_queue(), ".keys tbody tr"
    # These have waited longer, so the stuck key is listed only while it stands still.
    enqueue_for(client, queue, [f"rated:{number}" for number in range(12)] * 2, rate=HOURLY)
    enqueue_for(client, queue, [KEY] * 9, concurrency=2)
    assert len(lease(client, queue, max=20, lease="10m")) == 14
    enqueue_for(client, queue, [f"customer:{number}" for number in range(300)], concurrency=2)

    page = open_page(browser, node.port)
    page.evaluate(f"{axe}; {AGE_KEYS}")
    wait_for_text(page, "19 held, 14 leased")
    follow(page, f"a[href='#/queue/{queue}']")
    wait_for_text(page, "Stands still")
    assert texts(page, ".still .name") == texts(page, ".keys .name")[:1] == [KEY]
    assert texts(page, ".still td.number") == ["2", "0", "7", "20 min"]
    assert "No limit" not in texts(page, "[aria-label=Limits]")[0]
    assert_tables_fit(page)
    judge(page, "queue-keys")

    click(page, f"Pause {KEY}")
    wait_for_text(page, f"{KEY} is paused. 2 running jobs will finish.", ".news")
    click(page, f"Limits of {KEY}")
    submit(page, count="5", per="soon")
    wait_for_text(page, "Not saved", "dialog")
    save(page, concurrency="5", count="")
    wait_for_text(page, "5 at once set by anonymous", first)
    click(page, f"Resume {KEY}")
    wait_for_text(page, "2 running, 3 ready, 4 held", first)
    confirm(page, f"Reset {KEY}")
    wait_for_text(page, "2 at once from its jobs", first)
    assert "override" not in client.request("GET", path_of(queue, KEY)).json()
    assert texts(page, "main img") == []

    show(page, "alerts")
    for change in ("paused", "changed: concurrency 5", "resumed", "reset"):
        wait_for_text(page, f"Key {KEY} of queue {queue} {change}")
    assert [error for error in page.errors if "422" not in error] == []


def test_keys_are_searched_and_paged_while_the_table_refreshes(
        browser: Browser, node: Tribe, client: Connection) -> None:
    queue, keys = new_queue(), [f"plan:{number:02}" for number in range(12)]
    enqueue_for(client, queue, [".", "..", KEY], concurrency=1)
    for key in keys:
        put(client, queue, key, concurrency=3)

    page = open_page(browser, node.port, f"queue/{queue}")
    click(page, "Show up to 100")
    wait_for_keys(page, [".", "..", KEY, *keys])
    assert texts(page, ".keys td.actions")[:3] == ["", "", "PauseLimits…"]
    click(page, "Show only 10")
    follow(page, ".keys [name=overridden]")
    wait_for_keys(page, keys[:10])
    click(page, "Next")
    wait_for_keys(page, keys[10:])

    follow(page, ".keys [name=overridden]")
    page.evaluate("document.querySelector('.keys [name=search]').focus()")
    page.type("</SCRIPT>")
    wait_for_keys(page, [".", "..", KEY, *keys[:7]])
    wait_for_refresh(page)
    page.type("<img")
    page.press("Enter")
    wait_for_keys(page, [KEY])
    assert page.evaluate("document.activeElement.value") == "</SCRIPT><img"
    assert page.errors == []


def test_a_held_job_leads_to_the_jobs_that_fill_its_key(
        browser: Browser, node: Tribe, client: Connection, axe: str) -> None:
    queue = new_queue()
    limit = {"key": KEY, "concurrency": 1, "rate": {"count": 9000, "per": "1h"}, "cost": 1200}
    _, held = [enqueue(client, queue, name, limit=limit) for name in ("import", "export")]
    _, other = [enqueue(client, queue, "other", limit={"key": "other", "concurrency": 1}) for _ in range(2)]
    assert len(lease(client, queue, max=2, lease="10m")) == 2

    page = open_page(browser, node.port, f"jobs/{held}")
    for text in (f"Waits for the limit {KEY}Full", "1 at once, 9,000 per 1h (1,200 used)", "Cost1,200"):
        wait_for_text(page, text)
    page.evaluate(f"{axe}; 0")
    judge(page, "job-held-by-key")
    follow(page, ".notice a[href$=leased]")
    wait_for_text(page, f"Only the limit key {KEY}")
    page.wait(f"{rows('Jobs')}.length", "the jobs are listed")
    assert texts(page, "[data-job]") == ["import"]

    follow(page, ".states a[href*=held]")
    wait_for_text(page, "export")
    confirm(page, "Cancel all")
    wait_for_text(page, "1 job cancelled.", ".news")
    assert [state(client, job) for job in (held, other)] == ["cancelled", "held"]
    follow(page, ".narrowed a")
    wait_for_keys(page, [KEY])
    assert page.errors == []


def test_a_pause_in_an_ordered_queue_says_that_a_job_keeps_its_slot(
        browser: Browser, node: Tribe, client: Connection) -> None:
    queue = new_queue()
    enqueue_for(client, queue, ["shop"], concurrency=1)
    assert client.request("PUT", f"/v1/queues/{queue}", body=b'{"ordered":true}').status == 200

    page = open_page(browser, node.port, f"queue/{queue}")
    click(page, "Pause shop")
    wait_for_text(page, "keeps its slot in this ordered queue", ".news")


def test_a_queue_has_no_table_without_keys_or_before_the_upgrade(
        browser: Browser, node: Tribe, client: Connection) -> None:
    plain, keyed = new_queue(), new_queue()
    enqueue(client, plain)
    enqueue_for(client, keyed, ["shop"], concurrency=1)

    page = open_page(browser, node.port, f"queue/{plain}")
    wait_for_text(page, "No limit")
    wait_for_refresh(page)
    assert texts(page, ".keys") == []

    page.evaluate("""{
        const send = fetch
        window.fetch = async (path, options) => {
            if (!path.includes('/limits')) return send(path, options)
            window.isRefused = true
            return Response.json({ code: 'upgrade_pending' }, { status: 503 })
        }
    }; 0""")
    show(page, f"queue/{keyed}?search=shop")
    page.wait("window.isRefused && document.querySelector('.counts') && !document.querySelector('.keys')", "no table")
    assert texts(page, ".problem") == [] and page.errors == []
