"""The page of the cluster, in a browser, as people use it."""
from pathlib import Path
from urllib.parse import quote

import busy_shop
import dashboard
import pytest
import tokens
from dashboard import click, judge, open_page, show
from expectations import is_served
from http_client import Connection
from pushing import configure, enqueue, pushing
from receiver import Receiver, Reply, send
from resp_client import Error, RESPConnection
from servers import Tribe
from waiting import wait_until

axe, browser, close_pages = dashboard.axe, dashboard.browser, dashboard.close_pages

pytestmark = pytest.mark.full

VIEWS = ["overview", "jobs", "cache", "breakers", "alerts", "cluster"]


@pytest.fixture(scope="module")
def shop():
    """A node on which a shop runs, with some trouble."""
    with Tribe() as node:
        busy_shop.open_shop(node.port)
        yield node


def failed_job(shop: Tribe) -> str:
    with Connection(shop.port) as client:
        return client.request("GET", "/v1/jobs?state=dead").json()["items"][0]["id"]


def test_everybody_can_use_every_view(browser, shop, axe):
    page = open_page(browser, shop.port)
    page.evaluate(f"{axe}; 0")
    for view in [*VIEWS, "jobs?tab=queues", f"jobs/{failed_job(shop)}", "cache/product:3?prefix=product:"]:
        show(page, view)
        judge(page, view)
    assert page.errors == []
    urls = [request["url"] for request in page.requests]
    assert {url.split("/")[2] for url in urls if not url.startswith("about:")} == {f"127.0.0.1:{shop.port}"}


def test_markup_in_keys_payloads_and_names_stays_text(browser, shop):
    page = open_page(browser, shop.port)
    views = ["overview", "breakers", "alerts", "cache", f"jobs/{failed_job(shop)}", "cache/page%3Ahome",
             "cache/%3Cimg%20src%3Dx%20onerror%3Dalert(1)%3E"]
    for view in views:
        show(page, view)
        text = "<script>alert(1)</script>" if "home" in view else busy_shop.MARKUP
        assert text in page.evaluate("document.querySelector('main').textContent"), view
        assert page.evaluate("document.querySelectorAll('main img, main script').length") == 0, view
    assert page.errors == []


def test_a_job_is_retried_by_keyboard_alone(browser, shop):
    page = open_page(browser, shop.port)
    page.tab_to(lambda name: name.startswith("Jobs"))
    page.press("Enter")
    page.wait("document.querySelector('main.jobs table')", "the jobs are there")
    job = failed_job(shop)
    page.tab_to(lambda name: name == "Job id or type")
    page.type(job)
    page.press("Enter")
    page.wait("document.querySelector('.details .headline')", "the job is there")
    page.tab_to(lambda name: name == "Retry")
    page.press("Enter")
    page.wait("/will run again/.test(document.querySelector('.news').textContent)", "the page says so")
    with Connection(shop.port) as client:
        assert client.request("GET", f"/v1/jobs/{job}").json()["state"] == "ready"
    assert page.errors == []


@pytest.mark.parametrize("database", [0, 8])
def test_a_structure_shows_its_type_size_and_first_elements_as_text(browser, start_node, axe, database):
    node, markup = start_node(), busy_shop.MARKUP
    with RESPConnection(node.resp_port) as redis:
        replies = redis.pipeline([
            ["SELECT", database], ["RPUSH", "list", markup, b"\xff", *range(998)], ["SADD", "set", markup],
            ["HSET", "hash", markup, "é"], ["ZADD", "zset", 0.1, markup, "inf", "last"],
            ["XADD", "stream", "1700000000000-1", "body", markup], ["SET", "string", markup]])
        assert not [reply for reply in replies if isinstance(reply, Error)]
        page = open_page(browser, node.port)
        page.evaluate(f"{axe}; 0")
        rows = """[...document.querySelectorAll('[aria-label="%s"] tbody tr')].map((row) =>
            [...row.cells].map((cell) => cell.textContent))"""
        for key, headline, first in [
            ("list", "List1,000 elements", [["0", markup], ["1", "\\xff"]]), ("set", "Set1 member", [[markup]]),
            ("hash", "Hash1 field", [[markup, "é"]]), ("string", "Text", []),
            ("zset", "Sorted set2 members", [["0.1", markup], ["Infinity", "last"]]),
            ("stream", "Stream1 entry", [["1700000000000-1", f"body {markup}"]]),
        ]:
            show(page, f"cache/{key}?database={database}")
            page.wait(f"document.querySelector('.headline')?.textContent.startsWith('{headline}')", f"{key} is shown")
            assert page.evaluate(rows % "First elements")[:2] == first
            assert page.evaluate("document.querySelectorAll('main img, main script').length") == 0
        assert {row[0]: row[1] for row in page.evaluate(rows % "Keys")} == {
            "list": "List", "set": "Set", "hash": "Hash", "zset": "Sorted set", "stream": "Stream", "string": "String"}
        judge(page, f"cache/stream-{database}")
        click(page, "Delete…")
        page.tab_to(lambda name: name == "Delete")
        page.press("Enter")
        wait_until(lambda: redis.call("EXISTS", "stream") == 0, "the stream is gone")
    assert page.errors == []


def test_operators_act_on_jobs_breakers_and_the_cache(browser, start_node):
    node = start_node()
    busy_shop.open_shop(node.port)
    page = open_page(browser, node.port)
    with Connection(node.port) as client:
        def get(path: str) -> dict:
            return client.request("GET", path).json()

        show(page, "jobs?tab=queues")
        click(page, "Pause mail")
        wait_until(lambda: get("/v1/queues/mail")["paused"], "the queue is paused")
        show(page, "jobs?state=dead")
        click(page, "Retry all")
        page.tab_to(lambda name: name == "Retry all")
        page.press("Enter")
        wait_until(lambda: get("/v1/queues/mail")["counts"]["ready"] == 6, "both failed jobs are ready")
        show(page, "breakers")
        click(page, "Force open: mail", reason="maintenance")
        assert wait_until(lambda: get("/v1/breakers/mail").get("override"), "it is open")["reason"] == "maintenance"
        show(page, "cache")
        leaders = "[...document.querySelectorAll('.rankings li:first-child a')].map((link) => link.textContent)"
        assert page.evaluate(leaders) == ["product:0", "image:logo"]
        click(page, "Invalidate a tag…", tag="shop")
        wait_until(lambda: client.request("GET", "/v1/cache/product:0").status == 404, "the entry is gone")
    assert page.errors == []


def test_schedules_targets_and_held_jobs_are_shown(browser, axe):
    with pushing() as cluster, Receiver(lambda _: Reply(500)) as target:
        node, name = cluster.nodes[0], busy_shop.MARKUP
        configure(node, "mail", push={"url": target.url}, rate={"count": 2, "per": "1s"}, breaker="email")
        for _ in range(5):
            enqueue(node, "imports", limit={"key": "shop-7", "concurrency": 2})
        path = f"/v1/queues/mail/schedules/{quote(name)}"
        schedule = {"cron": "0 3 * * *", "timeZone": "Europe/Brussels", "job": {"type": "report"}}
        assert send(node, "PUT", path, schedule).status == 200
        page = open_page(browser, node.port)
        page.evaluate(f"{axe}; 0")
        show(page, "jobs?tab=queues")
        for text in ("pushed to http://127.0.0.1", "2 per 1s"):
            page.wait(f"document.querySelector('main').textContent.includes({text!r})", text)
        held = page.evaluate("""(() => { const table = document.querySelector('main table')
            const column = [...table.rows[0].cells].findIndex((cell) => cell.textContent === 'Held')
            return [...table.rows].slice(1).map((row) => row.cells[column].textContent) })()""")
        assert "3" in held and page.evaluate("document.querySelectorAll('main img').length") == 0
        judge(page, "queues")
        assert page.evaluate("document.querySelector('main table').offsetWidth") <= 390, "the rules wrap"
        page.look(1280, 800, False)
        assert page.evaluate("""[...document.querySelector('main table').querySelectorAll('td:first-child small')]
            .map((line) => line.scrollWidth <= line.clientWidth)""") == [True, True], "no rule is cut off"

        show(page, "jobs?tab=schedules")
        for text in (name, "0 3 * * * Europe/Brussels"):
            page.wait(f"document.querySelector('main').textContent.includes({text!r})", text)
        judge(page, "schedules")
        schedule_text = "document.querySelector('[role=group][aria-label=Schedules] td').innerText"
        assert page.evaluate(schedule_text).endswith("in mail"), "a phone shows the queue"
        click(page, f"Pause {name}")
        wait_until(lambda: node.get(path)["paused"], "the schedule is paused")
        click(page, f"Run now {name}")
        click(page, "Run now")
        assert page.evaluate("document.querySelectorAll('img').length") == 0
        wait_until(lambda: target.calls, "its job is pushed")
        assert page.errors == []


def test_every_plot_can_be_read_as_a_table(browser, shop):
    page = open_page(browser, shop.port)
    click(page, "Show tables")
    for view, count in (("overview", 6), ("cache", 4), ("cluster", 1)):
        show(page, view)
        page.wait(f"document.querySelectorAll('table.figures').length === {count}", f"{view} has tables")
        assert page.evaluate("document.querySelectorAll('.plot').length") == 0


def test_a_hidden_page_closes_its_stream_and_resumes(browser, shop):
    page = open_page(browser, shop.port)
    hide = """Object.defineProperty(document, 'hidden', {value: %s, configurable: true})
        document.dispatchEvent(new Event('visibilitychange'))"""
    page.evaluate("""{ const original = fetch; window.streams = []
        window.fetch = (path, options) => {
            if (path.endsWith('/stream')) streams.push(options.signal)
            return original(path, options) } }; 0""")
    page.evaluate(hide % "true")
    page.evaluate(hide % "false")
    page.wait("streams.length === 1 && !streams[0].aborted", "the stream is open again")
    page.evaluate(hide % "true")
    page.wait("streams.length === 1 && streams[0].aborted", "the stream is closed")


def test_a_killed_node_is_seen_and_the_score_says_why(browser, start_cluster):
    cluster = start_cluster(3)
    page = open_page(browser, cluster["n1"].port)
    page.wait("document.querySelector('h1').textContent === 'All is well'", "all is well", 20)
    cluster["n3"].kill()
    page.wait("/n3 is unreachable/.test(document.querySelector('.verdict').textContent)", "n3 is missed")
    assert page.evaluate("Number(document.querySelector('.score b').textContent)") < 100
    cluster["n1"].kill()
    page.wait("/n1 does not answer/.test(document.querySelector('.lost')?.textContent)", "the page says so", 10)


def test_a_node_is_drained_and_taken_back(browser, start_cluster):
    cluster = start_cluster(2)
    page = open_page(browser, cluster["n1"].port, "cluster")
    click(page, "Drain n2")
    click(page, "Drain")
    wait_until(lambda: not is_served(cluster["n2"].port), "n2 is no longer ready", 30)
    click(page, "Undrain n2")
    wait_until(lambda: is_served(cluster["n2"].port), "n2 is ready again", 30)
    assert page.errors == []


def test_with_tokens_it_asks_for_one_and_keeps_it_for_the_tab(browser, start_node, tmp_path):
    node = start_node(tokens=tokens.write(tmp_path / "tokens", [tokens.entry("reader", ["read"])]))
    page = browser.open(f"http://127.0.0.1:{node.port}/")
    for token, outcome in (("wrong", "/not valid/.test(document.body.textContent)"),
                           (tokens.text("reader"), "document.querySelector('.link small')")):
        page.wait("document.activeElement.name === 'token'", "it asks for a token")
        page.type(token)
        page.press("Enter")
        page.wait(outcome, "it has tried the token")
    assert page.evaluate("[localStorage.length, sessionStorage.length, document.cookie].join()") == "0,1,"
    show(page, "alerts")
    assert "admin" in page.evaluate("document.querySelector('.problem').textContent")


def test_the_role_read_shows_every_view_but_alerts(browser, start_node, tmp_path):
    entries = [tokens.entry("reader", ["read"]), tokens.entry("shop")]
    node = start_node(tokens=tokens.write(tmp_path / "tokens", entries))
    with Connection(node.port) as client:
        job = client.request("POST", "/v1/jobs", tokens.bearer("shop"), b'{"type":"t","queue":"mail"}').json()["id"]
        client.request("PUT", "/v1/cache/greeting", tokens.bearer("shop"), b"hello")
    page = browser.open(f"http://127.0.0.1:{node.port}/")
    page.wait("document.activeElement.name === 'token'", "it asks for a token", 60)
    page.type(tokens.text("reader"))
    page.press("Enter")
    tabs = [f"jobs?tab={tab}" for tab in ("queues", "schedules", "workers")]
    for view in [*VIEWS, *tabs, "application", f"jobs/{job}", "cache/greeting", "queue/mail"]:
        show(page, view)
        assert page.evaluate("document.querySelector('.problem') !== null") == (view == "alerts"), view


def test_a_plain_page_needs_no_script(shop):
    with Connection(shop.port) as client:
        answer = client.request("GET", "/?plain")
        assert answer.status == 200 and answer["content-type"].startswith("text/html")
        text = answer.body.decode()
    assert "needs attention" in text and "<script" not in text
    assert "recommendations is open" in text


def test_every_file_of_the_page_is_served(shop):
    folder = Path(__file__).resolve().parents[2] / "Sources/Node/Dashboard"
    files = [file for file in folder.rglob("*") if file.is_file()]
    with Connection(shop.port) as client:
        for file in files:
            path = "/" if file.name == "index.html" else f"/assets/page/{file.relative_to(folder)}"
            answer = client.request("GET", path)
            assert answer.body == file.read_bytes(), path
            assert client.request("GET", path, {"If-None-Match": answer["etag"]}).status == 304
