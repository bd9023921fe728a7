"""The dashboard during an incident and after it: failing jobs, rules, ended alerts and the past of breakers."""
import pytest
import test_page
from browser import Page
from busy_shop import MARKUP
from http_client import Connection
from job_client import enqueue, lease, settle
from test_page import judge
from test_page_jobs import open_page, rows

pytestmark = pytest.mark.full
axe, browser, close_pages = test_page.axe, test_page.browser, test_page.close_pages

ERROR = {"class": "TypeError", "message": f"Cannot read {MARKUP} of /srv/{'catalogue' * 12}.js"}


@pytest.fixture
def node(start_node):
    return start_node()


def fail_jobs(client: Connection, queue: str, count: int, **members: object) -> None:
    for _ in range(count):
        enqueue(client, queue)
        assert settle(client, lease(client, queue)[0], "fail", **members).status == 200


def cells(page: Page, table: str) -> list[list[str]]:
    return page.evaluate(f"{rows(table)}.map((row) => [...row.cells].map((cell) => cell.textContent))")


def assert_tables_fit(page: Page) -> None:
    for width in (1280, 390):
        page.look(width, 800, False)
        assert page.evaluate("""[...document.querySelectorAll('.scroll')]
            .filter((box) => box.scrollWidth > box.clientWidth).map((box) => box.ariaLabel)""") == [], width


def test_the_overview_counts_retrying_jobs_and_lists_their_queue_first(browser, node, client, axe):
    for number in range(7):
        enqueue(client, f"busy-{number}")
    fail_jobs(client, "receipts", 3, error=ERROR, retryIn="1h")
    page = open_page(browser, node.port)
    page.evaluate(f"{axe}; 0")
    link = "document.querySelector('a[href=\"#/jobs?queue=receipts&state=retrying\"]')"
    page.wait(f"{link}.textContent === '3'", "the retrying jobs are counted")
    assert page.evaluate(f"{link}.closest('table').tHead.textContent") == "QueueReadyOldestRetryingDead"
    assert cells(page, "Queues")[0] == ["receipts", "0", "–", "3", "0"]
    judge(page, "overview/retrying")
    assert_tables_fit(page)
    assert page.errors == []
