"""An operator finds a stuck job in the dashboard and repairs it in place."""
import json
from collections.abc import Callable, Iterator

import dashboard
import pytest
from application import Application
from browser import Browser, Page
from dashboard import click, judge, show
from dashboard_jobs import follow, open_page, texts, wait_for_text
from expectations import post_json
from http_client import Connection
from job_client import enqueue, lease, look, settle, state
from servers import Tribe
from waiting import wait_until

pytestmark = pytest.mark.full
axe, browser, close_pages = dashboard.axe, dashboard.browser, dashboard.close_pages

EDITOR = "document.querySelector('dialog textarea')"
# Parsing and writing this again would change each of its fields, or their order.
FRAGILE = r'{"id":9007199254740993,"rate":1.0,"10":1e400,"2":-0,"text":"</script>\u00e9\"}, ","none":[{}],"price":"7"}'
WORKERS = """
    kept.ran = []
    const noted = (name, work = () => {}) => () => {
        const result = work()
        kept.ran.push(name)
        return result
    }
    const payout = (amount) => noted(`payout ${amount}`, () => {
        if (typeof amount !== 'number') throw new tribe.Discard('the commission is no number')
    })
    tribe.worker('webhook', async ({ event }, { step }) => {
        await step.run('record', noted(`record ${event}`))
        if (typeof event !== 'number') throw new tribe.Discard('the event is no number')
        await step.run('apply', noted(`apply ${event}`))
    })
    tribe.worker('booking', async (_, { step }) => {
        const commission = await step.run('commission', noted('commission', () => 52000))
        await step.run('charge', noted('charge', () => ({ receipt: 'ch_1' })))
        await step.waitFor('checkout', '3d')
        await step.run('payout', payout(commission))
    })
    tribe.worker('group', async (_, { step }) => {
        const commission = await step.run('commission', noted('commission', () => '5,20'))
        await step.spawn('invitations', [{ type: 'invitation' }, { type: 'invitation' }])
        await step.join('invited', '1h')
        await step.run('payout', payout(commission))
    })
    tribe.worker('invitation', noted('invitation'))
"""


@pytest.fixture
def node(start_node: Callable[[], Tribe]) -> Tribe:
    return start_node()


@pytest.fixture
def shop(node: Tribe) -> Iterator[Application]:
    with Application(f"http://127.0.0.1:{node.port}") as application:
        application.run(WORKERS)
        yield application


def wait_for_state(client: Connection, job: str, wanted: str) -> None:
    wait_until(lambda: state(client, job) == wanted, f"the job is {wanted}", 30)


def retype(page: Page, text: str) -> None:
    page.wait(EDITOR, "the editor is open")
    page.evaluate(f"{EDITOR}.select()")
    page.type(text)


def edit(page: Page, name: str, change: Callable[[str], str]) -> None:
    click(page, name)
    page.wait(EDITOR, "the editor is open")
    retype(page, change(page.evaluate(f"{EDITOR}.value")))
    click(page, "Save")


def test_a_webhook_with_a_wrong_payload_keeps_its_place_in_its_sequence(
        browser: Browser, node: Tribe, client: Connection, shop: Application, axe: str) -> None:
    sequence = {"key": "booking:7", "onDead": "block"}
    jobs = [enqueue(client, "default", "webhook", payload={"event": event}, sequence=sequence)
            for event in (1, "two", 3, 4)]
    wait_for_state(client, jobs[1], "dead")

    page = open_page(browser, node.port, "jobs")
    page.evaluate(f"{axe}; 0")
    wait_for_text(page, "Blocks the sequence booking:7")
    assert texts(page, ".waits").count("Waits behind webhook in the sequence booking:7") == 2
    follow(page, ".waits a")
    wait_for_text(page, "This job blocks its sequence.")
    click(page, "Edit the payload")
    retype(page, '{\n"event": two}')
    wait_for_text(page, "Invalid JSON in line 2.", "dialog")
    click(page, "Save")
    judge(page, "edit-payload-invalid")
    retype(page, '{"event": 2}')
    wait_for_text(page, "Valid JSON", "dialog")
    click(page, "Save")
    wait_for_text(page, "Without a retry, webhook stays dead.", "dialog")
    judge(page, "edit-retry")
    click(page, "Retry now")

    wait_for_state(client, jobs[3], "completed")
    assert shop.run("return kept.ran") == [
        "record 1", "apply 1", "record two", "apply 2", "record 3", "apply 3", "record 4", "apply 4"]
    wait_for_text(page, "Completed", ".headline")
    assert "Edited" in texts(page, ".facts dt")
    assert look(client, jobs[1])["edits"] == 1 and page.errors == []


def test_a_waiting_booking_gets_the_right_commission_and_is_not_charged_again(
        browser: Browser, node: Tribe, client: Connection, shop: Application, axe: str) -> None:
    job = enqueue(client, "default", "booking", payload={"guest": "ann@example.com"})
    enqueue(client, "default", "booking", payload={"guest": "bob@example.com"}, delay="1h")
    wait_for_state(client, job, "scheduled")
    deadline = look(client, job)["runAt"]

    page = open_page(browser, node.port, "jobs?search=ann@example.com")
    page.evaluate(f"{axe}; 0")
    wait_for_text(page, "Waits for checkout, 3 days left")
    follow(page, "[data-job]")
    click(page, "Edit the result of commission")
    retype(page, "520")
    assert texts(page, "dialog .later b") == ["charge, checkout"]
    assert "gets a new name and runs again" in texts(page, "dialog .notice")[0]
    judge(page, "edit-result")
    click(page, "Save")
    wait_for_text(page, "The result of commission is saved.", ".news")
    assert texts(page, "dialog") == [], "a retry would end the wait"
    assert texts(page, ".steps pre")[0] == "520" and look(client, job)["runAt"] == deadline
    judge(page, "job-edited")

    post_json(client, f"/v1/jobs/{job}/notify", {"name": "checkout"})
    wait_for_state(client, job, "completed")
    assert shop.run("return kept.ran") == ["commission", "charge", "payout 520"]
    assert page.errors == []


def test_a_booking_past_its_spawn_is_repaired_without_new_children(
        browser: Browser, node: Tribe, client: Connection, shop: Application) -> None:
    job = enqueue(client, "default", "group")
    wait_for_state(client, job, "dead")

    page = open_page(browser, node.port, "jobs")
    follow(page, ".states [href$=dead]")
    page.wait("document.querySelectorAll('[data-job]').length === 1", "only the dead job is listed")
    follow(page, "[data-job]")
    wait_for_text(page, "Failed in payout", ".headline")
    edit(page, "Edit the result of commission", lambda _: "520")
    click(page, "Retry now")

    wait_for_text(page, "Completed", ".headline")
    assert shop.run("return kept.ran") == ["commission", "invitation", "invitation", "payout 520"]
    assert page.errors == []


def test_an_edit_changes_only_what_was_typed(browser: Browser, node: Tribe, client: Connection) -> None:
    def post(path: str, body: str) -> dict[str, str]:
        answer = client.request("POST", path, {"Content-Type": "application/json"}, body.encode())
        assert answer.status < 300, answer
        return dict(answer.json())

    job = post("/v1/jobs", f'{{"type":"work","payload":{FRAGILE}}}')["id"]
    [leased] = lease(client, "default")
    settle(client, leased, "step", name="first", result=[1, {"result": 2}])
    post(f"/v1/jobs/{job}/step", f'{{"token":{json.dumps(leased["token"])},"name":"quote","result":{FRAGILE}}}')
    settle(client, leased, "fail", retry=False)

    page = open_page(browser, node.port, f"jobs/{job}")
    for name, path in ("Edit the payload", ""), ("Edit the result of quote", "/steps"):
        edit(page, name, lambda text: text.replace('"7"', '"8"'))
        click(page, "Not now")
        assert FRAGILE.replace('"7"', '"8"').encode() in client.request("GET", f"/v1/jobs/{job}{path}").body
    wait_for_text(page, "Edited2 times", ".facts")
    wait_for_text(page, '"price": "8"', ".steps")
    assert "</script>" in texts(page, ".steps pre")[1] and texts(page, "main script") == []
    assert state(client, job) == "dead" and page.errors == []


def test_one_step_is_forgotten_and_the_audit_list_says_so(
        browser: Browser, node: Tribe, client: Connection, axe: str) -> None:
    job = enqueue(client, "default")
    [leased] = lease(client, "default")
    for name in ("reserve", "quote", "charge"):
        settle(client, leased, "step", name=name, result=name)
    settle(client, leased, "fail", retryIn="1h")

    page = open_page(browser, node.port, f"jobs/{job}")
    click(page, "Edit the result of quote")
    click(page, "Forget this step…")
    wait_for_text(page, "has forgotten the key", "dialog")
    page.evaluate(f"{axe}; 0")
    judge(page, "edit-forget")
    click(page, "Forget")
    click(page, "Not now")
    page.wait("document.querySelectorAll('.steps b').length === 2", "the step is gone")
    assert texts(page, ".steps b") == ["reserve", "charge"] and state(client, job) == "retrying"

    post_json(client, f"/v1/jobs/{job}/edit", {"payload": 1})
    post_json(client, f"/v1/jobs/{job}/edit", {"step": "charge", "result": 1})
    show(page, "alerts")
    for words in ("step quote forgotten", "payload replaced", "result of step charge replaced"):
        wait_for_text(page, f"Job {job} edited: {words}")
    judge(page, "alerts-edits")
    assert page.errors == []


def test_an_edit_overwrites_no_other_and_a_refusal_keeps_the_text(
        browser: Browser, node: Tribe, client: Connection) -> None:
    job = enqueue(client, "default", payload="first")
    page = open_page(browser, node.port, f"jobs/{job}")
    click(page, "Edit the payload")
    retype(page, '"mine"')
    assert post_json(client, f"/v1/jobs/{job}/edit", {"payload": "theirs"}).status == 200
    click(page, "Save")
    wait_for_text(page, "has been edited since you opened the dialog", "dialog")
    page.press("Escape")

    wait_for_text(page, "theirs", ".details")
    click(page, "Edit the payload")
    retype(page, '"mine"')
    lease(client, "default")
    click(page, "Save")
    page.wait("document.querySelector('dialog .problem')", "a running job is refused")
    assert page.evaluate(f"{EDITOR}.value") == '"mine"' and look(client, job)["payload"] == "theirs"


def test_an_edit_does_not_overwrite_the_newer_payload_of_a_replaced_job(
        browser: Browser, node: Tribe, client: Connection) -> None:
    job = enqueue(client, "default", payload="Monday", replace="booking:7", delay="1h")
    page = open_page(browser, node.port, f"jobs/{job}")
    click(page, "Edit the payload")
    retype(page, '"Monday noon"')
    post_json(client, "/v1/jobs", {"type": look(client, job)["type"], "payload": "Friday", "replace": "booking:7"})
    click(page, "Save")
    page.wait("document.querySelector('dialog .problem, .news p')", "the save has ended")
    assert look(client, job)["payload"] == "Friday"
    assert "has got a newer payload" in texts(page, "dialog .problem")[0]


def test_a_follow_up_offers_only_its_own_payload(browser: Browser, node: Tribe, client: Connection) -> None:
    parent = enqueue(client, "default", onComplete={"type": "thank", "payload": {"to": "an"}})
    settle(client, lease(client, "default")[0], result=7)
    [listed] = client.request("GET", "/v1/jobs?type=thank").json()["items"]

    page = open_page(browser, node.port, f"jobs/{listed['id']}")
    click(page, "Edit the payload")
    page.wait(EDITOR, "the editor is open")
    assert json.loads(page.evaluate(f"{EDITOR}.value")) == {"to": "an"}
    retype(page, '{"to": "ann"}')
    click(page, "Save")
    wait_for_text(page, "The payload is saved.", ".news")
    assert look(client, listed["id"])["payload"] == {
        "payload": {"to": "ann"}, "parent": {"id": parent, "state": "completed", "attempt": 1, "result": 7}}
    assert page.errors == []
