"""The dashboard's page of one queue: its chart, its limits and its push target."""
from collections.abc import Iterator
from urllib.parse import quote

import dashboard
import pytest
from busy_shop import MARKUP
from cluster_node import ClusterNode
from dashboard import click, judge, show
from dashboard_jobs import confirm, open_page, save, submit, wait_for_text
from pushing import configure, enqueue, pushing
from receiver import Receiver, Reply, send
from waiting import wait_until

pytestmark = pytest.mark.full
axe, browser, close_pages = dashboard.axe, dashboard.browser, dashboard.close_pages


@pytest.fixture
def node() -> Iterator[ClusterNode]:
    with pushing() as cluster:
        yield cluster.nodes[0]


def rules(node: ClusterNode) -> dict[str, object]:
    queue = node.get("/v1/queues/mail")
    return {name: queue[name] for name in ("concurrency", "rate", "ordered", "breaker", "push") if name in queue}


def test_a_queue_has_a_short_row_and_a_page_with_everything(browser, node, axe):
    name, origin = f"mail/{MARKUP}", "https://shop-git-main-storefront-team.preview.invalid"
    # Paused, so that the target is never called.
    assert send(node, "POST", "/v1/queues/mail/pause?create", {}).status == 200
    configure(node, "mail", push={"url": f"{origin}/jobs", "headers": {"X-Key": "k"}},
              rate={"count": 2, "per": "1s"}, breaker="email")
    for _ in range(3):
        enqueue(node, "mail")
    page = open_page(browser, node.port, "jobs?tab=queues")
    page.evaluate(f"{axe}; 0")
    wait_for_text(page, origin)
    judge(page, "jobs-pushed")
    for width in (390, 1280):
        page.look(width, 800, False)
        assert page.evaluate("document.querySelector('tbody tr').offsetHeight") < 80, "three lines at most"
    page.tab_to(lambda name: name == "mail")
    page.press("Enter")
    for text in (origin, "X-Key", "2 per 1s", "Breakeremail", "Paused"):
        wait_for_text(page, text, "main.queue")
    page.wait("document.querySelector('.plot .line').getAttribute('d')", "the chart has a line")
    assert page.evaluate("document.querySelector('nav [aria-current]').hash") == "#/jobs"
    judge(page, "queue")
    enqueue(node, name)
    show(page, f"queue/{quote(name, safe='')}")
    for text in (name, "Ready1", "Workers fetch"):
        wait_for_text(page, text)
    assert page.evaluate("document.querySelectorAll('main img').length") == 0
    assert page.errors == []
    show(page, "queue/unknown")
    page.wait("document.querySelector('.problem') && !document.querySelector('.facts')", "it is not found")


def test_changing_limits_leaves_the_target_and_the_defaults_alone(browser, node, axe):
    with Receiver(lambda _: Reply(200)) as target:
        push = configure(node, "mail", push={"url": f"{target.url}/secret", "headers": {"x-key": "k"}})["push"]
        page = open_page(browser, node.port, "queue/mail")
        page.evaluate(f"{axe}; 0")
        click(page, "Change limits…")
        submit(page, count="5", per="soon", ordered="Yes", breaker="email")
        wait_for_text(page, "Not saved: expected a duration", "dialog")
        judge(page, "queue-limits")
        save(page, per="1m")
        assert rules(node) == {
            "concurrency": 1, "rate": {"count": 5, "per": "1m"}, "ordered": True, "breaker": "email", "push": push}
        wait_for_text(page, "5 per 1m")
        click(page, "Change limits…")
        save(page, concurrency="4", count="", ordered="No", breaker="")
        assert rules(node) == {"concurrency": 4, "push": push}
        enqueue(node, "mail")
        call = wait_until(lambda: target.calls, "the job is pushed", 60)[0]
        assert call.target.endswith("/secret") and call.headers["x-key"] == "k"


def test_a_target_is_set_replaced_and_removed(browser, node, axe):
    with Receiver(lambda _: Reply(200)) as target:
        configure(node, "mail", concurrency=3)
        page = open_page(browser, node.port, "queue/mail")
        page.evaluate(f"{axe}; 0")
        click(page, "Set target…")
        save(page, url=target.url, headers="x-old: 1")
        click(page, "Replace target…")
        submit(page, url=f"{target.url}/new")
        wait_for_text(page, "Line 1 of the headers needs", "dialog")
        judge(page, "queue-target")
        save(page, headers="x-key: a:b\n\nx-shop: 7\n")
        enqueue(node, "mail")
        call = wait_until(lambda: target.calls, "the job is pushed", 60)[0]
        assert call.target.endswith("/new")
        assert [call.headers.get(name) for name in ("x-old", "x-key", "x-shop")] == [None, "a:b", "7"]
        confirm(page, "Remove…")
        wait_for_text(page, "Workers fetch")
        assert rules(node) == {"concurrency": 3}
        assert page.errors == []
