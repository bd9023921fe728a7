"""Redis traffic, slow commands, documents, copies of jobs and children in the dashboard, on three nodes with tokens."""
import json
from functools import partial

import dashboard
import pytest
import tokens
from browser import Page
from busy_shop import MARKUP
from cluster import ClusterMember
from dashboard import JUDGE, assert_tables_fit, click, show
from dashboard_jobs import confirm, rows, texts, wait_for_text
from expectations import post_json
from http_client import Connection
from job_client import enqueue, lease, look, settle
from job_clusters import running
from resp_client import RESPConnection
from waiting import wait_until

pytestmark = pytest.mark.full
axe, browser, close_pages = dashboard.axe, dashboard.browser, dashboard.close_pages

TOKENS = [tokens.entry("owner"), tokens.entry("reader", ["read"]), tokens.entry("worker", ["jobs"]),
          tokens.entry("bound", keys=["shop:*"])]
COPY = "Enqueue a copy…"
POINTS_PER_MINUTE = 6


class OwnerConnection(Connection):
    def request(self, method, path, headers=None, body=None):
        return super().request(method, path, tokens.bearer("owner") | (headers or {}), body)


def get(node: ClusterMember, path: str) -> dict:
    with OwnerConnection(node.port) as client:
        response = client.request("GET", path)
    assert response.status == 200, response
    return response.json()


def run(node: ClusterMember, *commands: list) -> list:
    with RESPConnection(node.resp_port) as redis:
        return redis.pipeline([["AUTH", tokens.text("owner")], *commands])[1:]


def totals(node: ClusterMember) -> list[float]:
    lines = node.get("/v1/metrics/timeline")["lines"]
    return [sum(filter(None, lines[name])) / POINTS_PER_MINUTE for name in ("redisCommands", "redisErrors")]


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    file = tokens.write(tmp_path_factory.mktemp("etc") / "tokens", TOKENS)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(ClusterMember, "get", get)
        with running(tokensFile=str(file), secret=True) as found:
            yield found


@pytest.fixture
def owner(cluster):
    with OwnerConnection(cluster["n1"].port) as client:
        yield client


@pytest.fixture
def sign_in(browser, cluster):
    def open_page(view: str, name: str = "owner") -> Page:
        page = browser.open(f"{cluster['n1'].url}/#/{view}")
        page.wait = partial(page.wait, seconds=60)
        page.wait("document.activeElement.name === 'token'", "it asks for a token")
        page.type(tokens.text(name))
        page.press("Enter")
        page.wait("document.querySelector('.link small')", "figures have come")
        show(page, view)
        return page

    yield open_page
    errors = [error for page in browser.pages.values() for error in page.errors]
    assert [error for error in errors if "responded with a status of 4" not in error] == []


def fill(page: Page, **fields: str) -> None:
    for name, text in fields.items():
        page.evaluate(f"document.querySelector('dialog [name={name}]').value = {json.dumps(text)}")


@pytest.mark.parametrize(("path", "permitted"), [("/v1/metrics/redis", {"owner", "reader", "bound"}),
                                                 ("/v1/slowlog", {"owner"})])
def test_a_route_needs_its_role(cluster, path, permitted):
    with Connection(cluster["n2"].port) as client:
        assert client.request("GET", path).status == 401
        for name in (token["name"] for token in TOKENS):
            assert client.request("GET", path, tokens.bearer(name)).status == (200 if name in permitted else 403), name


def test_a_corrected_copy_is_enqueued_once(cluster, owner, sign_in):
    job = enqueue(owner, "mail", payload={"id": 2**63 + 1}, priority=1, maxAttempts=2, tags=["vip", "parent:7"],
                  limit={"key": "shop", "concurrency": 2}, onDead={"type": "apologise"})
    page = sign_in(f"jobs/{job}")
    click(page, COPY)
    payload = page.evaluate("document.querySelector('dialog textarea').value")
    for text, line in [('{\n"a": oops\n}', 2), ('{\n"a": [1, {}],\n}', 3), ("", 1), ('[\n"a\nb"]', 2), ("1\n\n2", 3)]:
        fill(page, payload=text)
        click(page, "Enqueue")
        wait_for_text(page, f"Invalid JSON in line {line}.", "dialog")

    fill(page, type="corrected", queue="copies", payload=payload.replace("id", "user"))
    page.evaluate("""{
        const send = fetch
        window.fetch = async (url, options) => {
            const answer = await send(url, options)
            if (options.method !== 'POST') return answer
            window.fetch = send
            throw new TypeError('The answer is lost')
        }
    }; 0""")
    click(page, "Enqueue")
    wait_for_text(page, "does not answer", "dialog")
    page.evaluate("for (const _ of [1, 2]) document.querySelector('dialog .main').click()")
    wait_for_text(page, "corrected", ".details h2")

    [found] = cluster["n1"].get("/v1/jobs?queue=copies")["items"]
    copy, original = look(owner, found["id"]), look(owner, job)
    assert (copy["payload"], copy["tags"]) == ({"user": 2**63 + 1}, ["vip"])
    for member in ("priority", "maxAttempts", "limit", "onDead"):
        assert copy[member] == original[member]

    for kind, shown in (("qstash", "hello"), ("secret", "REDACTED")):
        show(page, f"jobs/{enqueue(owner, 'mail', kind, payload=shown)}")
        wait_for_text(page, kind, ".details h2")
        assert texts(page, ".details button") == ["Cancel"]


def test_a_parent_shows_its_children_and_its_join(owner, sign_in, axe):
    job = enqueue(owner, "payouts", "month")
    [parent] = lease(owner, "payouts")
    assert settle(owner, parent, "children", name="pay", jobs=[{"type": "payout"}] * 4).status == 200
    assert settle(owner, parent, "wait", name="paid", children=True, delay="1h").status == 200
    dead, late, *others = lease(owner, "payouts", max=4)
    settle(owner, dead, "fail", retry=False)
    for child in others:
        settle(owner, child)

    page = sign_in(f"jobs/{job}")
    wait_for_text(page, "Waits for its children", ".headline")
    assert texts(page, ".children .legend a") == ["2 completed", "1 dead", "1 unfinished"]
    assert page.evaluate(f"{axe}; {JUDGE}") == []
    settle(owner, late)
    wait_for_text(page, "paidJoined", ".steps")
    page.evaluate("document.querySelector('.children .bar .bad').click()")
    page.wait(f"{rows('Jobs')}.map((row) => row.lastChild.textContent).join() === '{dead['id']}'", "it is listed")


def test_a_parent_is_cancelled_alone_or_with_its_children(owner, sign_in, axe):
    def start_family() -> str:
        enqueue(owner, "families", "month")
        [parent] = lease(owner, "families", types=["month"])
        assert settle(owner, parent, "children", name="pay", jobs=[{"type": "payout"}] * 3).status == 200
        return parent["id"]

    alone, together = start_family(), start_family()
    page = sign_in(f"jobs/{together}")
    click(page, "Cancel…")
    wait_for_text(page, "month has 3 unfinished children.", "dialog")
    assert page.evaluate(f"{axe}; {JUDGE}") == []
    click(page, "Cancel the job")
    wait_for_text(page, "Cancelled month and 3 descendants.", ".news")
    assert look(owner, together)["children"]["cancelled"] == 3

    show(page, f"jobs/{alone}")
    wait_for_text(page, alone, ".details")
    click(page, "Cancel…")
    wait_for_text(page, "Only this job", "dialog")
    fill(page, scope="job")
    click(page, "Cancel the job")
    wait_for_text(page, "Cancel children…", ".details")
    assert look(owner, alone)["children"]["unfinished"] == 3
    confirm(page, "Cancel children…")
    wait_for_text(page, "3 cancelled", ".children")


def test_a_queue_is_deleted_once_it_is_empty(owner, sign_in):
    enqueue(owner, "mial")
    page = sign_in("queue/mial")
    confirm(page, "Delete queue…")
    wait_for_text(page, "The queue still has jobs (1 ready)", "dialog")
    post_json(owner, "/v1/queues/mial/purge", {"states": ["ready"]})
    click(page, "Delete")
    page.wait("document.querySelector('main.jobs')", "the page has left the queue")
    assert owner.request("GET", "/v1/queues/mial").status == 404

    owner.request("PUT", "/v1/queues/mial", body=b'{"concurrency": 1}')
    show(page, "queue/mial")
    click(page, "Delete queue…")
    assert owner.request("DELETE", "/v1/queues/mial").status == 204
    click(page, "Delete")
    page.wait("document.querySelector('main.jobs')", "a queue that is already gone is no error")


def test_a_queue_without_workers_can_be_paused_on_a_phone(owner, sign_in):
    enqueue(owner, "notifications_for_caregivers_and_families")
    page = sign_in("jobs?tab=queues")
    # Spares the half minute after which workers count as missing.
    page.evaluate("""{
        const parse = JSON.parse
        JSON.parse = (text) => parse(text, (name, value) => (name === 'oldestSeconds' ? 60 : value))
    }; 0""")
    wait_for_text(page, "familiesNo workers")
    page.look(390, 800, False)
    assert page.evaluate(f"{rows('Queues')}.every((row) => row.getBoundingClientRect().right < 390)")
    assert "No workers" in page.evaluate("document.querySelector('main table').innerText")


def test_the_commands_of_all_nodes_add_up_in_the_charts(cluster, sign_in):
    viewer = cluster["n1"]

    def has_whole_points() -> bool:
        return viewer.get("/v1/metrics/timeline")["lines"].get("redisCommands", []).count(0) > 1

    wait_until(has_whole_points, "the first point, which covers less time, is over", 60, 0.2)
    page = sign_in("overview", "reader")
    page.wait("document.querySelector('.plot')", "the charts are there")
    assert "Redis commands per minute" not in texts(page, ".chart h3")
    assert not [request for request in page.requests if request["url"].endswith(("/metrics/redis", "/slowlog"))]
    page.close()

    for node in cluster.nodes:
        run(node, *[["LPUSH", node.id, "x"]] * 10_000, *[["INCR", node.id]] * 100)
    expected = pytest.approx([30_303, 300], abs=2)
    wait_until(lambda: totals(viewer) == expected, "all are counted", 60, 0.2)
    with RESPConnection(cluster["n2"].resp_port), RESPConnection(cluster["n3"].resp_port):
        page = sign_in("cache", "reader")
        wait_for_text(page, "Connections2", ".traffic")
    assert texts(page, ".traffic li") == ["LPUSH30K", "INCR300", "AUTH3"]
    page.wait(r"/^Commands[1-9].*Errors[1-9]/.test(document.querySelector('.traffic dl').textContent)", "it has rates")
    assert len(texts(page, ".traffic .plot")) == 2
    wait_for_text(page, "need a token with the role admin", ".slow")
    show(page, "overview")
    wait_for_text(page, "Redis commands per minute", ".plots")


def test_a_document_is_indented_and_keeps_its_numbers(cluster, sign_in):
    run(cluster["n2"], ["JSON.SET", "doc:small", "$", f'{{"é":1.50,"7":["{MARKUP}"]}}'],
        ["JSON.SET", "doc:large", "$", json.dumps("x" * 300_000)])
    page = sign_in("cache/doc:small?prefix=doc:&database=0", "reader")
    assert texts(page, ".details pre") == [f'{{\n  "é": 1.50,\n  "7": [\n    "{MARKUP}"\n  ]\n}}']
    assert texts(page, ".stack h2")[:2] == ["Find keys", "Keys that begin with doc:"]
    assert texts(page, "[aria-label=Keys] td:nth-child(2)") == ["JSON document"] * 2
    show(page, "cache/doc:large?database=0")
    wait_for_text(page, "Documents over 256 KiB are not shown", ".details")


def log_as_slow(node: ClusterMember, *commands: list) -> None:
    threshold = ["CONFIG", "SET", "slowlog-log-slower-than"]
    run(node, [*threshold, 0], ["SLOWLOG", "RESET"], *commands, [*threshold, -1])


def test_a_full_slow_log_of_binary_words_reaches_other_nodes(cluster):
    log_as_slow(cluster["n2"], *[["SADD", b"\1" * 200, *[b"\2\xff" * 100] * 40]] * 128)
    log = cluster["n1"].get("/v1/slowlog")
    assert log["missing"] == [] and "SADD" in {item["command"] for item in log["items"]}


def test_a_slow_command_with_more_keys_than_the_log_keeps_names_its_first(cluster):
    log_as_slow(cluster["n2"], ["SINTERCARD", 40, *(f"{{tour}}{number}" for number in range(40))])
    items = cluster["n1"].get("/v1/slowlog")["items"]
    assert [item["key"] for item in items if item["command"] == "SINTERCARD"] == ["{tour}0"]


def test_slow_commands_are_shown_as_text_and_a_missing_node_is_named(cluster, sign_in, axe):
    """The last test, because it kills a node."""
    for node in cluster.nodes:
        log_as_slow(node, ["RPUSH", MARKUP, *["x" * 500] * 40])
    page = sign_in("cache")
    found = page.evaluate(f"{rows('Latest slow commands')}.map((row) => [...row.cells].map((cell) => cell.innerText))")
    pushes = [row[2:] for row in found if row[2].startswith("RPUSH")]
    assert sorted(node for _, _, node in pushes) == ["n1", "n2", "n3"]
    assert all(key == MARKUP and command.endswith("…") and len(command) < 220 for command, key, _ in pushes)
    assert texts(page, "main img") == []
    assert page.evaluate(f"{axe}; {JUDGE}") == []
    assert_tables_fit(page)

    cluster["n3"].kill()
    page = sign_in("cache")
    assert texts(page, ":is(.traffic, .slow) header .note") == ["without n3"] * 2
