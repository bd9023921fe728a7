"""The dashboard's counts, badges and warnings: trouble shows wherever somebody would look for it."""
import json

import dashboard
import pytest
import tokens
from browser import Page
from cluster import tribe
from dashboard import JUDGE, assert_tables_fit, click, show
from dashboard_jobs import open_page, rows, texts, wait_for_text
from expectations import post_json
from job_client import enqueue, lease, settle
from job_clusters import running
from pushing import configure, pushing
from pushing import enqueue as enqueue_at
from receiver import Receiver, Reply, send
from resp_client import RESPConnection

pytestmark = pytest.mark.full
axe, browser, close_pages = dashboard.axe, dashboard.browser, dashboard.close_pages

SET_HIDDEN = """Object.defineProperty(document, 'hidden', {value: %s, configurable: true})
    document.dispatchEvent(new Event('visibilitychange'))"""


@pytest.fixture
def node(start_node):
    return start_node()


def tab_names(page: Page) -> list[str]:
    return [text.removesuffix("need attention") for text in texts(page, ".tabs a")]


def test_jobs_are_counted_by_state_and_each_count_leads_to_its_jobs(browser, node, client):
    dead = enqueue(client, "mail")
    settle(client, lease(client, "mail")[0], "fail", retry=False)
    enqueue(client, "mail", delay="1h")
    # These are more queues than the first page of `/v1/queues` has.
    for number in range(101):
        enqueue(client, f"import-{number}")
    page = open_page(browser, node.port, "jobs")
    wait_for_text(page, "All103Ready101Leased0Scheduled1Retrying0Held0Completed0Dead1", ".states")

    show(page, "jobs?queue=mail")
    wait_for_text(page, "All2Ready0", ".states")
    page.tab_to(lambda name: name == "Dead1")
    page.press("Enter")
    page.wait(f"{rows('Jobs')}.map((row) => row.lastChild.textContent).join() === '{dead}'", "it is listed")
    assert page.evaluate("[location.hash, document.activeElement.ariaCurrent]") == [
        "#/jobs?queue=mail&state=dead", "true"]

    show(page, "jobs?tab=queues")
    wait_for_text(page, "101 of 102 queues")
    wait_for_text(page, "mailJobs dying")
    assert page.errors == []


def test_a_tab_has_a_badge_while_it_has_trouble(browser, node, client):
    schedule = "/v1/queues/payouts/schedules/leap"
    client.request("PUT", schedule, body=json.dumps({"cron": "0 3 29 2 *", "job": {"type": "payout"}}).encode())
    client.request("PUT", "/v1/queues/mail", body=b'{"breaker": "recommendations"}')
    for queue in ("mail", "images"):
        enqueue(client, queue)
    page = open_page(browser, node.port, "jobs?tab=schedules")
    click(page, "Run now leap")
    wait_for_text(page, "one extra job, payout, in payouts. It waits for any earlier run to end.", "dialog")
    wait_for_text(page, "payoutone at a time", "tbody")
    page.press("Enter")
    page.wait("!document.querySelector('dialog')", "Enter declines")
    assert lease(client, "payouts") == []
    assert tab_names(page) == ["Jobs", "Queues", "Schedules", "Workers"]

    click(page, "Run now leap")
    click(page, "Run now")
    [payout] = lease(client, "payouts", wait="30s")
    settle(client, payout, "fail", retry=False)
    assert post_json(client, "/v1/breakers/recommendations/open?create", {"reason": "down"}).status == 200
    # Spares the half minute after which workers count as missing.
    page.evaluate("""{
        const parse = JSON.parse
        JSON.parse = (text) => parse(text, (name, value) => (name === 'oldestSeconds' ? 60 : value))
    }; 0""")
    wait_for_text(page, "Queues3need attentionSchedules1need attentionWorkers1", ".tabs")
    assert texts(page, f"main a[href='#/jobs/{payout['id']}']") == ["Its job died"]
    show(page, "jobs?tab=workers")
    wait_for_text(page, "images: 1 job ready", ".issues")
    show(page, "jobs?tab=queues")
    wait_for_text(page, "Breaker recommendations is open")
    assert_tables_fit(page)

    post_json(client, f"/v1/jobs/{payout['id']}/retry", {})
    wait_for_text(page, "SchedulesWorkers", ".tabs")
    assert page.errors == []


def test_failing_pushes_give_jobs_a_badge_and_lead_to_their_queue(browser):
    with pushing() as cluster, Receiver(lambda _: Reply(500)) as target:
        [node] = cluster.nodes
        assert send(node, "PUT", "/api/admin/alerts/rules/push-failing", {"for": "0s"}).status == 200
        for _ in range(5):
            enqueue_at(node, "mail")
        configure(node, "mail", push={"url": target.url})
        page = open_page(browser, node.port)
        wait_for_text(page, "The pushes of a queue keep failing", ".verdict")
        assert texts(page, ".verdict a[href='#/queue/mail']") == ["View errors"]
        assert texts(page, "nav [href='#/jobs'] .badge.bad") == ["1"]
        show(page, "alerts")
        assert texts(page, ".firing code") == ["push-failing"]
        assert "push-failing" in texts(page, "[role=group][aria-label=Rules] code")


def test_the_warnings_of_status_are_shown_and_leave_the_score_alone(browser, axe):
    with running(1) as cluster:
        [node] = cluster.nodes
        with RESPConnection(node.resp_port) as redis:
            redis.call("FT.SEARCH", "tours", "walk")
        page = open_page(browser, node.port)
        wait_for_text(page, "was sent commands", ".verdict.warn")
        warnings = [warning.lower() for warning in node.get("/v1/cluster/status")["warnings"]]
        wait_for_text(page, str(len(warnings)), "nav [href='#/cluster'] .badge")
        assert [text.lower() for text in texts(page, ".verdict li .state")] == warnings
        assert texts(page, ".score") == ["100 of 100"]
        show(page, "cluster")
        assert [text.lower() for text in texts(page, ".warnings li > span")] == warnings
        assert page.evaluate(f"{axe}; {JUDGE}") == []


def test_a_single_node_is_well_although_a_cluster_would_refuse_some_of_its_calls(browser, node):
    with RESPConnection(node.resp_port, database=16) as redis:
        assert redis.pipeline([["EVAL", "return redis.call('INCR', KEYS[1])", 2, "a", "b"]]) == [1]
    assert "all is well" in tribe("status", "--url", f"http://127.0.0.1:{node.port}").stdout
    page = open_page(browser, node.port, "cluster")
    wait_for_text(page, "A cluster would refuse these calls")
    show(page, "overview")
    page.wait("document.querySelector('.verdict:not(.idle)')", "the status has answered")
    assert texts(page, ".verdict h1") == ["All is well"]
    wait_for_text(page, "Note: A cluster would refuse these calls", ".verdict")
    assert texts(page, "nav .badge") == []


def test_a_token_without_the_role_read_is_told_so_and_still_sees_jobs(browser, start_node, tmp_path):
    node = start_node(tokens=tokens.write(tmp_path / "tokens", [tokens.entry("mailer", ["jobs"])]))
    page = browser.open(f"http://127.0.0.1:{node.port}/")
    page.wait("document.activeElement.name === 'token'", "it asks for a token", 60)
    page.type(tokens.text("mailer"))
    page.press("Enter")
    page.wait("/role.*read/.test(document.querySelector('main.overview .problem')?.textContent)", "it names the role")
    assert texts(page, ".link p") == ["Needs the role read"]
    assert texts(page, ".waiting") == []
    show(page, "jobs")
    wait_for_text(page, "No jobs yet.")


def test_all_is_not_well_while_the_warnings_of_a_node_are_unknown(browser, node):
    page = open_page(browser, node.port)
    wait_for_text(page, "All is well", ".verdict")
    page.evaluate("""{
        const parse = JSON.parse
        window.added = [{ severity: 'unknown', text: 'the warnings of n2 are not known yet', degrades: false }]
        JSON.parse = (text) => parse(text, (name, value) => (name === 'concerns' ? [...value, ...added] : value))
    }; 0""")
    wait_for_text(page, "Checking the cluster…", ".verdict.idle")
    page.evaluate("added.length = 0")
    wait_for_text(page, "All is well", ".verdict.good")


def test_a_hidden_page_does_not_ask_for_the_status(browser, node):
    page = open_page(browser, node.port)
    wait_for_text(page, "All is well", ".verdict")
    # The status waits for the test, and its ten seconds pass in 50 ms.
    page.evaluate("""{
        const [send, wait] = [fetch, setTimeout]
        window.asked = []
        window.setTimeout = (action, delay) => wait(action, delay === 10_000 ? 50 : delay)
        window.fetch = async (path, options) => {
            if (path === '/v1/cluster/status') await new Promise((resume) => asked.push(resume))
            return send(path, options)
        }
    }; 0""")
    for is_hidden in ("true", "false"):
        page.evaluate(SET_HIDDEN % is_hidden)
    page.wait("asked.length === 1", "the status is asked for")
    page.evaluate("asked.pop()()")

    page.wait("asked.length === 1", "the status is asked for again")
    page.evaluate(SET_HIDDEN % "true")
    page.evaluate("asked.pop()(); new Promise((resolve) => setTimeout(resolve, 500))")
    assert page.evaluate("asked.length") == 0
