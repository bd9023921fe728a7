"""The dashboard says why work stands still: what a job waits for, who works on what, and what the outbox holds."""
from collections.abc import Callable

import dashboard
import pytest
from browser import Browser
from cluster import Cluster
from dashboard import assert_tables_fit, click, judge, show
from dashboard_jobs import follow, open_page, rows, texts, wait_for_text
from expectations import post_json
from http_client import Connection
from job_client import enqueue, lease, settle
from servers import Tribe

pytestmark = pytest.mark.full
axe, browser, close_pages = dashboard.axe, dashboard.browser, dashboard.close_pages

REASON = "the breaker postmark is open"


@pytest.fixture
def node(start_node: Callable[[], Tribe]) -> Tribe:
    return start_node()


def test_a_list_says_what_each_job_waits_for(browser: Browser, node: Tribe, client: Connection, axe: str) -> None:
    enqueue(client, "mail", "reminder", delay="210m")
    enqueue(client, "mail", "booking")
    settle(client, lease(client, "mail")[0], "wait", name="review", delay="3d")
    released = enqueue(client, "mail", "welcome")
    assert settle(client, lease(client, "mail")[0], "release", retryIn="1h", reason=REASON).status == 200
    enqueue(client, "payouts", "month")
    [parent] = lease(client, "payouts")
    settle(client, parent, "children", name="pay", jobs=[{"type": "payout"}])
    settle(client, parent, "wait", name="paid", delay="1h", children=True)
    for name in ("paid", "packed"):
        enqueue(client, "orders", name, sequence="order:7")
    for name in ("import", "export"):
        enqueue(client, "shops", name, limit={"key": "shop:7", "concurrency": 1})
    lease(client, "shops", max=2, lease="10m")

    page = open_page(browser, node.port, "jobs")
    wait_for_text(page, "export")
    assert dict(zip(texts(page, "td:has(.waits) .name"), texts(page, ".waits"), strict=True)) == {
        "reminder": "Delayed, runs in 3 h", "booking": "Waits for review, 3 days left",
        "welcome": f"Released by its worker: {REASON}", "month": "Waits for its children",
        "packed": "Waits behind paid in the sequence order:7", "export": "Waits for the limit shop:7"}
    assert texts(page, "tbody")[0].count(REASON) == 1
    page.evaluate(f"{axe}; 0")
    judge(page, "jobs-waits")
    assert_tables_fit(page)

    show(page, f"jobs/{released}")
    wait_for_text(page, f"Released by its worker: {REASON}")
    assert texts(page, ".attempts .remark") == [REASON] and texts(page, ".error") == [], "a release is no failure"
    judge(page, "job-released")
    assert page.errors == []


def test_the_counts_follow_the_search(browser: Browser, node: Tribe, client: Connection, axe: str) -> None:
    enqueue(client, "mail", payload="ann")
    settle(client, lease(client, "mail")[0], "fail", retry=False)
    for name in ("ann", "ann", "bob"):
        enqueue(client, "mail", payload=name)
    assert post_json(client, "/v1/jobs/batch", {"jobs": [{"type": "work"}] * 1_000}).status == 202

    page = open_page(browser, node.port, "jobs?search=ann")
    counts = "All3Ready2Leased0Scheduled0Retrying0Held0Completed0Dead1"
    wait_for_text(page, counts, ".states")
    follow(page, ".states [href*=dead]")
    page.wait(f"{rows('Jobs')}.length === 1", "the dead job is listed")
    wait_for_text(page, counts, ".states")

    show(page, "jobs?type=work&state=ready")
    wait_for_text(page, "All1,000+", ".states")
    page.evaluate(f"{axe}; 0")
    judge(page, "jobs-counts")
    click(page, "Cancel all")
    assert texts(page, "dialog button") == ["Go back", "Cancel all"]
    assert page.errors == []


def test_a_process_has_one_row_for_all_nodes(browser: Browser, start_cluster: Callable[[], Cluster], axe: str) -> None:
    cluster = start_cluster()
    for name, queue, worker, types in [
        ("n1", "mail", "shop", ["welcome"]), ("n2", "mail", "shop", ["receipt", "welcome"]),
        ("n2", "constructor", "shop", None), ("n3", "mail", "billing", ["invoice"]),
    ]:
        with Connection(cluster[name].port) as client:
            lease(client, queue, worker=worker, **({"types": types} if types else {}))

    page = open_page(browser, cluster["n1"].port, "jobs?tab=workers")
    wait_for_text(page, "shop", "section[aria-label=Workers]")
    assert texts(page, "section[aria-label=Workers] td:first-child > *") == [
        "billing", "on 127.0.0.1", "mail: invoice",
        "shop", "on 127.0.0.1", "constructor: all types", "mail: receipt, welcome"]
    page.evaluate(f"{axe}; 0")
    judge(page, "jobs-processes")
    assert page.errors == []


def test_the_tab_of_queues_notices_a_type_that_a_busy_queues_workers_leave(
        browser: Browser, node: Tribe, client: Connection) -> None:
    for job_type in "welcom", "welcome":
        enqueue(client, "mail", job_type)
    lease(client, "mail", worker="shop", types=["welcome"])
    page = open_page(browser, node.port, "jobs?tab=queues")
    # Spares the half minute after which workers count as missing.
    page.evaluate("""{
        const parse = JSON.parse
        JSON.parse = (text) => parse(text, (name, value) => (name === 'oldestSeconds' ? 60 : value))
    }; 0""")
    page.wait(f"{rows('Queues')}[0]?.textContent.includes('Lacks a worker')", "the row says so", seconds=25)
    assert texts(page, ".tabs [href$=queues] .badge") == ["1"] and page.errors == []


def test_a_queue_names_the_types_that_no_worker_asks_for(
        browser: Browser, node: Tribe, client: Connection, axe: str) -> None:
    job = enqueue(client, "mail", "welcom")
    lease(client, "mail", worker="shop", types=["welcome"])
    page = open_page(browser, node.port, "queue/mail")
    wait_for_text(page, "no worker asks for them")
    assert texts(page, ".unserved li") == ["welcom"] and texts(page, ".headline .state") != ["OK"]
    page.evaluate(f"{axe}; 0")
    judge(page, "queue-unserved")
    follow(page, ".unserved a")
    wait_for_text(page, job)
    assert page.errors == []


def test_outbox_rows_are_shown_under_jobs(browser: Browser, node: Tribe, client: Connection, axe: str) -> None:
    job = enqueue(client, "mail", tags=[f"outbox:{'5e' * 16}"])
    page = open_page(browser, node.port, f"jobs/{job}")
    wait_for_text(page, "Tagsoutbox:5e5e5e5e…")
    assert "Outbox" not in texts(page, ".tabs")[0]

    names = ("outbox_waiting", "outbox_oldest_seconds", "outbox_parked")
    events = [{"kind": "gauge", "name": name, "value": value, "labels": {"database": database}}
              for database, values in {"shop": (12, 190, 2), "billing": (0, 0, 0), "crm": (3, 61, 0)}.items()
              for name, value in zip(names, values, strict=True)]
    post_json(client, "/v1/metrics/events", {"events": [*events, {"kind": "gauge", "name": "carts", "value": 1}]})
    show(page, "application")
    wait_for_text(page, "carts")
    assert "outbox_" not in texts(page, "main")[0]

    show(page, "overview")
    follow(page, "main a[href$='tab=outbox']")
    wait_for_text(page, "Outbox2need attention", ".tabs")
    assert texts(page, ".outbox td > :is(b, .state), .outbox td.number") == [
        "billing", "OK", "0", "–", "0", "crm", "Late", "3", "1 min", "0", "shop", "Parked rows", "12", "3 min", "2"]
    page.evaluate(f"{axe}; 0")
    judge(page, "jobs-outbox")
    assert_tables_fit(page)
    assert page.errors == []
