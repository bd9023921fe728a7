"""The dashboard's button for a new job, its Memory bars, and what it says of a half-open breaker."""
import json

import dashboard
import pytest
from dashboard import assert_tables_fit, click, show
from dashboard_jobs import confirm, open_page, texts, wait_for_text
from expectations import post_json
from http_client import Connection
from job_client import enqueue, lease, new_queue
from servers import Tribe

pytestmark = pytest.mark.full
browser, close_pages = dashboard.browser, dashboard.close_pages


@pytest.fixture(scope="module")
def node():
    with Tribe(memory="64MiB") as found:
        yield found


def put(client: Connection, path: str, **members) -> None:
    answer = client.request("PUT", path, body=json.dumps(members).encode())
    assert answer.status == 200, answer


def test_a_new_job_is_enqueued_in_the_chosen_queue_and_opened(browser, node, client):
    queue = new_queue()
    page = open_page(browser, node.port, f"jobs?queue={queue}")
    page.evaluate("window.payload = () => document.querySelector('dialog [name=payload]'); 0")
    click(page, "New job")
    page.wait("document.activeElement.name === 'type'", "the form asks for the type")
    page.type("report")
    page.evaluate("payload().value = '{month: 7}'")
    click(page, "Enqueue")
    wait_for_text(page, "Invalid JSON in line 1.", "dialog")

    page.evaluate("""payload().value = '{"month": 7}'""")
    click(page, "Enqueue")
    wait_for_text(page, "report", ".details h2")
    [job] = lease(client, queue, max=2)
    assert (job["type"], job["payload"]) == ("report", {"month": 7})
    assert page.evaluate("location.hash") == f"#/jobs/{job['id']}?queue={queue}"
    assert page.errors == []


def test_the_memory_bars_show_the_share_of_the_caches_budget(browser, node, client):
    for number in range(40):
        assert client.request("PUT", f"/v1/cache/large-{number}", body=b"x" * 500_000).status < 300
    figures = client.request("GET", "/v1/cluster/status").json()["nodes"][0]["figures"]
    share = figures["memoryUsed"] * 100 // figures["memoryBudget"]
    assert share > 25

    page = open_page(browser, node.port)
    wait_for_text(page, f"{share}%", "[aria-label=Nodes] .meter")
    show(page, "cluster")
    wait_for_text(page, "of 64 MiB for the cache", ".node")
    assert texts(page, ".node .meter") == [f"{share}%"]
    assert page.errors == []


def test_a_half_open_breaker_awaits_a_trial_call_until_it_is_reset(browser, node, client):
    queue = new_queue()
    put(client, "/v1/breakers/bank", minimumCalls=2, openFor="1s")
    put(client, f"/v1/queues/{queue}", breaker="bank")
    enqueue(client, queue)
    reports = [{"outcome": "failure", "duration": "45ms"}] * 5
    assert post_json(client, "/v1/breakers/bank/report", {"reports": reports}).status == 200

    page = open_page(browser, node.port, "jobs?tab=queues")
    wait_for_text(page, "Breaker bank awaits a trial callReset it under Breakers")
    assert "is open" not in texts(page, "main")[0]
    assert_tables_fit(page)
    page.evaluate("document.querySelector('.remedy a').click()")
    wait_for_text(page, "awaits a trial call; press Reset", ".breakers .now")
    confirm(page, "Reset: bank")
    wait_for_text(page, "Closed", ".breakers .now")
    assert page.errors == []
