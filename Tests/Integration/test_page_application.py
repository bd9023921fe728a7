"""The dashboard's view of the application, in a browser."""
import json
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import quote

import busy_shop
import pytest
from browser import Browser, Page
from busy_shop import MARKUP
from dashboard import click, judge, open_page, show
from http_client import Connection

pytestmark = pytest.mark.full

LONG = "/catalogue/" + "very-long-" * 12
SECONDS = 30


@pytest.fixture
def port(start_node) -> int:
    return start_node().port


@pytest.fixture
def page(port) -> Iterator[Page]:
    import axe_playwright_python
    with Browser() as browser:
        page = open_page(browser, port)
        page.evaluate((Path(axe_playwright_python.__file__).parent / "axe.min.js").read_text() + "; 0")
        yield page
        assert page.errors == []


def report(port: int, *events: dict[str, object]) -> None:
    with Connection(port) as client:
        busy_shop.post(client, "/v1/metrics/events", {"events": events})


def request(route: str, duration: str, status: int = 200) -> dict[str, object]:
    return {"kind": "request", "route": route, "status": status, "duration": duration}


def wait_for_routes(page: Page, *names: str) -> None:
    found = """[...document.querySelectorAll('[aria-label="Routes"] tbody a')].map((link) => link.textContent)"""
    page.wait(f"{found}.join() === {json.dumps(','.join(names))}", f"the routes are {names}", SECONDS)


def test_everybody_can_use_it_and_markup_stays_text(page, port):
    show(page, "application")
    assert "Wrap your handlers in withMetrics" in page.evaluate("document.querySelector('main').textContent")
    show(page, "overview")
    with Connection(port) as client:
        busy_shop.report_requests(client)
    report(port, request(MARKUP, "2s"), request(LONG, "1ms"),
           {"kind": "operation", "name": MARKUP, "outcome": "success", "duration": "1s"},
           {"kind": "counter", "name": "orders", "value": 3, "labels": {"plan": MARKUP}},
           {"kind": "counter", "name": "orders", "value": 1_250, "labels": {"plan": "pro", "country": "BE"}},
           {"kind": "gauge", "name": "balance", "value": -0.25}, {"kind": "timing", "name": "pdf", "value": "800ms"})
    show(page, "application")
    page.wait("document.querySelectorAll('main table').length === 6", "every kind has its table", SECONDS)
    # Three names in tables, and an error's class, its first line and its full text.
    assert page.evaluate("document.querySelector('main').textContent").count(MARKUP) == 6
    judge(page, "application")
    assert page.evaluate("[...document.querySelectorAll('.scroll')].every((box) => box.scrollWidth <= box.clientWidth)")
    for series, name, plots in ((f"request:{MARKUP}", "route", 3), ("counter:orders", "counter", 1),
                                ("gauge:balance", "gauge", 1), ("queries", "queries", 3)):
        show(page, f"application/{quote(series, safe='')}")
        title = json.dumps(series.partition(":")[2] or "All queries")
        page.wait(f"""document.querySelector('.details h2').textContent === {title}
            && document.querySelectorAll('.details .plot').length === {plots}
            && document.querySelector('.details .line').getAttribute('d')""", f"{series} is plotted", SECONDS)
        assert page.evaluate("document.querySelectorAll('main img, main script').length") == 0
        if name in ("route", "gauge"):
            judge(page, f"application/{name}")


def test_routes_are_sorted_and_plotted_by_keyboard_alone(page, port):
    report(port, request("/a", "50ms"), *[request("/b", "5ms")] * 3, *[request("/c", "900ms", 500)] * 2)
    show(page, "application")
    wait_for_routes(page, "/c", "/a", "/b")
    page.tab_to(lambda name: name == "Route")
    page.press("Enter")
    wait_for_routes(page, "/a", "/b", "/c")
    page.tab_to(lambda name: name == "Per hour")
    page.press("Enter")
    wait_for_routes(page, "/b", "/c", "/a")
    page.press("Enter")
    wait_for_routes(page, "/a", "/c", "/b")
    assert page.evaluate("document.querySelector('[aria-sort=ascending]').textContent") == "Per hour"
    page.tab_to(lambda name: name == "/c")
    page.press("Enter")
    page.wait("document.querySelector('.details h2').textContent === '/c'", "its plots are open", SECONDS)
    click(page, "Show tables")
    page.wait("/900 ms.*100%/.test(document.querySelector('.details').textContent)", "they have its values", SECONDS)


def test_a_long_list_shows_the_slowest_until_all_are_asked_for(page, port):
    routes = [f"/{number}" for number in range(30)]
    report(port, *(request(route, f"{round(1_000 * 0.9 ** number)}ms") for number, route in enumerate(routes)))
    show(page, "application")
    wait_for_routes(page, *routes[:25])
    click(page, "Show all 30")
    wait_for_routes(page, *routes)


@pytest.mark.parametrize("view", ["overview", "application"])
def test_an_error_opens_to_its_full_text(page, port, view):
    message = f"Cannot read {MARKUP}\n" + "    at render (app/catalogue/page.js:12:7)\n" * 8 + LONG
    show(page, "jobs")
    report(port, {"kind": "error", "class": "TypeError", "route": LONG, "message": message},
           *({"kind": "error", "class": f"Error{number}", "message": "timed out"} for number in range(7)))
    show(page, view)
    click(page, "Show all 8 errors")
    page.wait("document.querySelectorAll('.errors li').length === 8", "all are listed", SECONDS)
    page.tab_to(lambda name: name.startswith("TypeError"))
    page.press("Enter")
    text = "document.querySelector('.errors [open] pre')"
    page.wait(f"{text}.checkVisibility()", "it is open", SECONDS)
    judge(page, f"{view}/error")
    click(page, "Show fewer errors")
    page.wait("document.querySelectorAll('.errors li').length < 8", "the list is short again", SECONDS)
    assert page.evaluate(f"{text}.innerText") == message
    assert page.evaluate("document.querySelectorAll('main img').length") == 0
