"""The dashboard during an incident and after it: failing jobs, rules, ended alerts and the past of breakers."""
from functools import partial

import busy_shop
import dashboard
import pytest
import tokens
from browser import Page
from busy_shop import MARKUP
from dashboard import assert_tables_fit, click, judge, show
from dashboard_jobs import open_page, rows, save, wait_for_text
from http_client import Connection
from job_client import enqueue, lease, settle
from receiver import send

pytestmark = pytest.mark.full
axe, browser, close_pages = dashboard.axe, dashboard.browser, dashboard.close_pages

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


def test_a_queue_groups_its_failing_jobs_by_error_and_says_when_that_is_a_sample(browser, node, client, axe):
    fail_jobs(client, "mail", 1, retry=False)
    fail_jobs(client, "mail", 2, error=ERROR, retry=False)
    fail_jobs(client, "mail", 3, error=ERROR, retryIn="1h")
    for line in range(2):
        fail_jobs(client, "mail", 1, error={"class": "Timeout", "message": f"no answer\nat {line}"}, retryIn="1h")
    fail_jobs(client, "other", 1, error=ERROR, retryIn="1h")
    page = open_page(browser, node.port, "queue/mail")
    page.evaluate(f"{axe}; 0")
    wait_for_text(page, "Timeout", ".failures")
    assert cells(page, "Failing jobs by error") == [
        [f"TypeError: {ERROR['message']}", "3", "2"], ["Timeout: no answer", "2", "0"],
        ["No error was reported", "0", "1"]]
    assert page.evaluate("document.querySelector('.failures .note, main img')") is None
    judge(page, "queue/failures")
    assert_tables_fit(page)
    for number in range(10):
        fail_jobs(client, "mail", 21, error={"class": f"http_{500 + number}", "message": "no luck"}, retryIn="1h")
    wait_for_text(page, "counted in a sample: 203 of 218 jobs", ".failures")
    wait_for_text(page, "other error", ".failures")
    assert len(cells(page, "Failing jobs by error")) == 10
    page.tab_to(lambda name: name == "http_505: no luck")
    page.press("Enter")
    wait_for_text(page, "http_505", ".details")
    assert page.errors == []


def test_errors_that_differ_in_numbers_ids_or_addresses_share_a_row(browser, node, client):
    groups = {
        "order … got 503 from 10.0.0.7:443.": [
            "7", "1,204.50", "3d0ca315-aff9-4fc2-be61-3b76b9a2d798", "ch_3MmlLr", "cus_NffrFeUfNVbHib", "fedcba"],
        "no mailbox <…>": ["ada@example.com", "zoé.b+tours@example.org", "7@example.com"],
        "cannot reach …": ["https://example.com/tours?city=ghent", "10.0.0.8:25"],
        "cannot reach Stripe": [""]}
    for text, values in groups.items():
        for value in values:
            fail_jobs(client, "mail", 1, error={"class": "Error", "message": text.replace("…", value)}, retry=False)
    page = open_page(browser, node.port, "queue/mail")
    wait_for_text(page, "order", ".failures")
    assert cells(page, "Failing jobs by error") == [
        [f"Error: {text}", "0", str(len(values))] for text, values in groups.items()]


def test_the_chart_of_a_queue_shows_its_retrying_jobs(browser, node, client):
    fail_jobs(client, "mail", 3, error=ERROR, retryIn="1h")
    page = open_page(browser, node.port, "queue/mail")
    click(page, "Show tables")
    wait_for_text(page, "Timereadyheldretrying", "table.figures")
    page.wait(f"{rows('Waiting jobs')}.some((row) => row.cells[3].textContent === '3')", "they are shown")


def choose(page: Page, value: str) -> None:
    page.evaluate(f"""{{ const select = document.querySelector('[aria-label="Time range"]')
        select.value = {value!r}; select.dispatchEvent(new Event('change')) }}""")


def test_breakers_are_shown_for_a_chosen_range(browser, node, client, axe):
    busy_shop.use_breakers(client)
    page = open_page(browser, node.port, "breakers")
    page.evaluate(f"{axe}; 0")
    strip = "document.querySelector('.strip[aria-label^=\"stripe, %s\"] .bad')"
    page.wait(strip % "last hour", "the last hour is shown")
    choose(page, "7d")
    page.wait(strip % "last week", "the last week is shown")
    assert any(request["url"].endswith("/timeline?range=7d") for request in page.requests)
    judge(page, "breakers/week")
    show(page, "overview")
    choose(page, "1d")
    page.wait("document.querySelectorAll('.plot').length === 6", "the overview has its own range")
    assert any(request["url"].endswith("/timeline?range=1d") for request in page.requests)
    assert page.errors == []


def put_rule(node, name: str, **members: object) -> None:
    assert send(node, "PUT", f"/api/admin/alerts/rules/{name}", members).status == 200


def test_ended_alerts_are_listed_linked_and_shaded(browser, node, client, axe):
    summary = f"Payments fail: {ERROR['message']}"
    gauges = [{"kind": "gauge", "name": "declined", "value": 5, "labels": {"shop": f"{number}"}}
              for number in range(11)]
    busy_shop.post(client, "/v1/metrics/events", {"events": [*gauges, {"kind": "gauge", "name": "lost", "value": 5}]})
    page = open_page(browser, node.port)
    page.evaluate(f"{axe}; 0")
    page.wait("document.querySelector('.plot')", "the charts are there")
    assert page.evaluate("document.querySelector('.earlier, .shade')") is None
    watch = {"series": "tribe_app_gauge", "threshold": 1}
    put_rule(node, "payments", summary=summary, labels={"metric": "declined"}, **watch)
    put_rule(node, "carts", summary="Carts are lost", severity="critical", labels={"metric": "lost"}, **watch)
    wait_for_text(page, "12 things need attention")
    put_rule(node, "payments", threshold=10)
    wait_for_text(page, "11 alerts ended in the last day", ".verdict.bad")
    put_rule(node, "carts", threshold=10)
    wait_for_text(page, "12 alerts ended in the last day", ".verdict.good")
    page.wait("document.querySelectorAll('.plot .shade[d^=M]').length === 6", "every chart is shaded")
    judge(page, "overview/ended")
    click(page, "Show tables")
    wait_for_text(page, "carts, payments", "table.figures")

    page.evaluate("document.querySelector('.earlier a').click()")
    wait_for_text(page, "12 alerts", ".ended")
    assert page.evaluate("document.querySelector('.ended select').value") == "1d"
    summaries = "[...document.querySelectorAll('.ended li b')].map((text) => text.textContent)"
    assert page.evaluate(summaries) == ["Carts are lost", *[summary] * 9]
    assert page.evaluate("document.querySelectorAll('main img').length") == 0
    judge(page, "alerts/ended")
    click(page, "Older")
    page.wait(f"{summaries}.length === 2", "the oldest are shown")
    choose(page, "14d")
    page.wait(f"{summaries}.length === 10", "the newest are shown again")
    assert any(request["url"].endswith("/history?range=14d") for request in page.requests)
    assert page.errors == []


def test_the_overview_does_without_ended_alerts_for_the_role_read(browser, start_node, tmp_path):
    node = start_node(tokens=tokens.write(tmp_path / "tokens", [tokens.entry("reader", ["read"])]))
    page = browser.open(f"http://127.0.0.1:{node.port}/")
    page.wait = partial(page.wait, seconds=60)
    page.wait("document.activeElement.name === 'token'", "it asks for a token")
    page.type(tokens.text("reader"))
    page.press("Enter")
    page.wait("performance.getEntriesByType('resource').some((one) => one.responseStatus === 403)", "it is refused")
    page.wait("document.querySelectorAll('.plot').length === 6", "the charts are there")
    assert page.evaluate("document.querySelector('.problem, .earlier, .shade')") is None
    assert [error for error in page.errors if "Failed to load resource" not in error] == []


def test_a_rule_without_effect_gets_a_warning_and_a_silence_of_no_rule_is_refused(browser, node, client, axe):
    gauge = {"kind": "gauge", "name": "lost", "value": 5, "labels": {"shop": MARKUP}}
    busy_shop.post(client, "/v1/metrics/events", {"events": [gauge]})
    put_rule(node, "carts", summary="Carts are lost", series="tribe_app_gauge", threshold=1)
    put_rule(node, "typo", series="tribe_app_gauge", labels={"metric": "lsot"}, threshold=1)
    page = open_page(browser, node.port, "alerts")
    page.evaluate(f"{axe}; 0")
    click(page, "Change typo")
    save(page, threshold="2")
    wait_for_text(page, MARKUP, ".news .warn")
    assert page.evaluate("document.querySelectorAll('img').length") == 0
    click(page, "Switch typo off")
    wait_for_text(page, "typo is off", ".news .good")
    click(page, "Change typo")
    save(page, threshold="3")
    wait_for_text(page, MARKUP, ".news .warn")
    judge(page, "alerts/warning")
    assert_tables_fit(page)
    click(page, "Dismiss")
    page.wait("!document.querySelector('.news .warn')", "the warning is gone")
    assert page.errors == []

    click(page, "Silence: Carts are lost")
    assert send(node, "DELETE", "/api/admin/alerts/rules/carts").status == 200
    click(page, "Silence")
    wait_for_text(page, "There is no rule 'carts'", ".news")
    silences = send(node, "GET", "/api/admin/alerts/silences").json()["items"]
    assert not any(silence.get("rule") == "carts" for silence in silences)


def test_a_rule_shows_and_keeps_the_time_of_its_increase(browser, node, client, axe):
    busy_shop.post(client, "/v1/metrics/events", {"events": [{"kind": "counter", "name": "declined", "value": 1}]})
    put_rule(node, "cards", series="tribe_app_counter_total", labels={"metric": "declined"}, over="5m", threshold=4)
    page = open_page(browser, node.port, "alerts")
    page.evaluate(f"{axe}; 0")
    watched = 'increase of tribe_app_counter_total{metric="declined"}'
    wait_for_text(page, f"{watched} in 5m above 4")
    click(page, "Switch cards off")
    click(page, "Switch cards on")
    click(page, "Change cards")
    judge(page, "alerts/over")
    save(page, threshold="9")
    wait_for_text(page, f"{watched} in 5m above 9")
    click(page, "Change cards")
    save(page, over="10m")
    wait_for_text(page, f"{watched} in 10m above 9")
    click(page, "Change memory")
    assert page.evaluate("document.querySelector('dialog [name=over]')") is None
    assert page.errors == []


def test_the_alert_about_failing_jobs_leads_to_their_errors(browser, node, client, axe):
    put_rule(node, "jobs-failing", **{"for": "0s"})
    fail_jobs(client, "mail", 3, error=ERROR, retryIn="1h")
    page = open_page(browser, node.port)
    page.evaluate(f"{axe}; 0")
    wait_for_text(page, "View errors", ".verdict.bad")
    wait_for_text(page, "1", 'nav [href="#/jobs"] .badge.bad')
    # The overview needs only the role read, which may not see a job's error.
    assert MARKUP not in page.evaluate("document.querySelector('main').textContent")
    judge(page, "overview/failing")
    page.tab_to(lambda name: name == "View errors")
    page.press("Enter")
    wait_for_text(page, ERROR["message"], ".failures")
    show(page, "alerts")
    wait_for_text(page, MARKUP, ".firing")
    judge(page, "alerts/failing")
    assert page.evaluate("document.querySelectorAll('img').length") == 0
    assert page.errors == []
