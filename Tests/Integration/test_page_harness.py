"""The browser that the dashboard's tests use."""
from collections.abc import Callable

import dashboard
import pytest
from browser import Browser
from dashboard_jobs import open_page
from network import Network
from servers import Tribe

pytestmark = pytest.mark.full
browser = dashboard.browser
close_pages = dashboard.close_pages

# Chromium opens six connections to a host, so some of these requests have to wait for one.
FETCH = "Promise.all(Array.from({length: 12}, () => fetch('/livez', {cache: 'no-store'})))"


def test_waiting_requests_survive_a_change_of_the_network(browser: Browser, start_node: Callable[[], Tribe]) -> None:
    node = start_node()
    page = open_page(browser, node.port)
    with node.stalled(0):
        page.evaluate(f"window.answers = {FETCH}; 0")
        for _ in range(3):
            with Network(1):
                pass
    assert page.evaluate("answers.then((all) => all.every((answer) => answer.ok))")


def test_a_timeout_shows_the_errors_of_the_page(browser: Browser) -> None:
    page = browser.open("about:blank")
    page.evaluate("console.error('a module is missing')")
    with pytest.raises(TimeoutError, match="the page is drawn.*a module is missing"):
        page.wait("false", "the page is drawn", 0)
