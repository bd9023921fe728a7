"""The dashboard when something is wrong: it never looks better than it is, and it says what to do."""
import json
import shutil
import time
from collections.abc import Iterator
from pathlib import Path

import busy_shop
import pytest
from browser import Browser, Page
from cluster import tribe
from dashboard import click, judge, open_page, show
from http_client import Connection
from job_groups import wait_until_settled
from servers import Nginx
from waiting import wait_until

pytestmark = pytest.mark.full

SECONDS = 60
HOST_LINE = "proxy_set_header Host $http_host;"


@pytest.fixture
def browser() -> Iterator[Browser]:
    with Browser() as found:
        yield found


def add_axe(page: Page) -> None:
    import axe_playwright_python
    page.evaluate((Path(axe_playwright_python.__file__).parent / "axe.min.js").read_text() + "; 0")


def wait_for(page: Page, selector: str, text: str) -> None:
    found = f"[...document.querySelectorAll({json.dumps(selector)})]"
    page.wait(f"{found}.some((one) => one.textContent.includes({json.dumps(text)}))", f"{selector}: {text}", SECONDS)


def test_a_critical_alert_lowers_the_score_until_it_is_silenced(browser, start_node):
    node = start_node()
    page = open_page(browser, node.port)
    rule = {"summary": "Carts are lost", "severity": "critical", "series": "tribe_members_missing",
            "comparison": "below", "threshold": 1}
    with Connection(node.port) as client:
        busy_shop.ask(client, "PUT", "/api/admin/alerts/rules/carts", "application/json", json.dumps(rule).encode())
        wait_for(page, ".verdict.bad", "Carts are lost85 of 100")
        health = client.request("GET", "/api/health").json()
        assert (health["status"], health["issues"]) == ("degraded", ["Carts are lost"])
        busy_shop.post(client, "/api/admin/alerts/silences", {"rule": "carts", "for": "1h"})
        wait_for(page, ".verdict.good", "100 of 100")
    node.stop()
    wait_for(page, ".verdict.idle", "Health is unknown")


def test_critical_alerts_come_first(browser, start_node):
    node = start_node()
    with Connection(node.port) as client:
        for name, severity in (("a", "warning"), ("b", "critical"), ("c", "warning")):
            rule = {"summary": f"Trouble {name}", "severity": severity, "series": "tribe_members_missing",
                    "comparison": "below", "threshold": 1}
            busy_shop.ask(client, "PUT", f"/api/admin/alerts/rules/{name}", "application/json",
                          json.dumps(rule).encode())
    page = open_page(browser, node.port)
    add_axe(page)
    for view, items in (("overview", ".verdict li"), ("alerts", ".firing li")):
        show(page, view)
        wait_for(page, items, "Trouble c")
        assert "Trouble b" in page.evaluate(f"document.querySelector('{items}').textContent")
    judge(page, "alerts/critical")


def test_dead_nodes_are_critical_in_every_view_and_their_jobs_are_unknown(browser, start_cluster):
    cluster = start_cluster(3)
    first = cluster["n1"]
    wait_until_settled(cluster.nodes)
    with Connection(first.port) as client:
        busy_shop.post(client, "/v1/jobs", {"queue": "mail", "type": "receipt"})
    page = open_page(browser, first.port)
    add_axe(page)
    wait_for(page, ".chart", "Ready jobs1")
    cluster["n3"].kill()
    wait_for(page, ".verdict.bad h1, .verdict li .bad", "n3 is unreachable")
    wait_for(page, "[aria-label=Nodes] .state.bad", "Unreachable")
    page.wait("document.querySelector(\"nav a[href='#/cluster'] .badge.bad\")", "a red badge", SECONDS)
    cluster["n2"].kill()
    wait_for(page, ".verdict li .bad", "job partitions have lost their majority")
    wait_for(page, ".chart", "Ready jobsUnknown")
    wait_for(page, "nav a[href='#/jobs'] .badge.bad", "1")
    assert "No jobs yet" not in page.evaluate("document.querySelector('main').textContent")
    judge(page, "overview/no-quorum")
    with Connection(first.port) as client:
        assert b"Ready jobs<td>unknown" in client.request("GET", "/?plain").body
    assert "(unknown)" in tribe("top", "--url", first.url).stdout
    show(page, "application")
    wait_for(page, ".issues", "Not included (no response): n2, n3")
    show(page, "cluster")
    wait_for(page, ".issues .state.bad", "The cluster needs attention")
    wait_for(page, ".issues.degraded li", "More than half of the nodes do not answer")
    wait_for(page, ".legend", "0 complete1,024 short of replicas")
    wait_for(page, ".node.bad[aria-label=n3]", "DiskUnknown")
    wait_for(page, ".node[aria-label=n1]", " free of ")
    disk, member = shutil.disk_usage(first.folder), first.get("/v1/metrics/figures")["members"][0]
    assert member["diskTotal"] == pytest.approx(disk.used + disk.free, rel=0.01), "as df counts"
    judge(page, "cluster/no-quorum")


def test_a_dead_node_says_since_when_and_what_to_do(browser, start_cluster):
    began = time.time()
    cluster = start_cluster(3)
    first = cluster["n1"]
    wait_until(lambda: "memory:n3" in first.get("/v1/metrics/timeline?range=1h")["lines"], "n3 is seen", SECONDS)
    cluster["n3"].kill()
    wait_until(lambda: not first.get("/v1/metrics/figures")["members"][2]["answers"], "n3 is missed", SECONDS)
    missed = time.time()
    page = open_page(browser, first.port, "cluster")
    add_axe(page)
    for text in ("Not seen since about", "Start n3 again", "tribe reload"):
        wait_for(page, "[aria-label=n3] .outage", text)
    assert page.evaluate("document.querySelector('.node').ariaLabel") == "n3"
    # History has steps of ten seconds.
    assert began - 10 <= page.evaluate("Date.parse(document.querySelector('.outage time').dateTime)") / 1000 <= missed
    judge(page, "cluster/dead-node")
    cluster["n3"].start()
    page.wait("!document.querySelector('.outage')", "the advice is gone", SECONDS)


class Proxy(Nginx):
    """nginx in front of a node, with nothing but `proxy_pass` and `lines`."""

    def __init__(self, port: int, lines: str):
        super().__init__()
        head = self.configuration.partition("location / ")[0]
        self.configuration = head + "location / {{ " + f"proxy_pass http://127.0.0.1:{port}; {lines}" + " }} }} }}"


@pytest.mark.parametrize("lines", ["", HOST_LINE], ids=["plain", "with-host"])
def test_behind_nginx_buttons_work_or_name_the_missing_line(browser, start_node, lines):
    node = start_node()
    with Proxy(node.port, lines) as proxy, Connection(node.port) as client:
        busy_shop.post(client, "/v1/jobs", {"queue": "mail", "type": "receipt"})
        page = open_page(browser, proxy.port, "jobs?tab=queues")
        click(page, "Pause mail")
        if lines:
            wait_until(lambda: client.request("GET", "/v1/queues/mail").json()["paused"], "it is paused", SECONDS)
        else:
            wait_for(page, ".news", HOST_LINE)
        with Connection(proxy.port) as outside:
            answer = outside.request("POST", "/v1/queues/mail/resume", {"Origin": "http://other.example"})
            assert (answer.status, answer.json()["code"]) == (403, "cross_origin")
        page.close()
