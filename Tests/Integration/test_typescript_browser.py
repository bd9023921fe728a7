"""The example of docs/channels.md, in Chromium and on a real node."""
import re
from collections.abc import Iterator

import pytest
from application import CLIENT, Application
from browser import Browser, Page
from http_client import Connection
from servers import REPOSITORY, Tribe

pytestmark = pytest.mark.full

ROUTE, LISTEN, PUBLISH = re.findall(r"```js\n(.*?)```", (REPOSITORY / "docs/channels.md").read_text(), re.DOTALL)
PAGE = """<script type="importmap">{"imports": {"tribe-client/browser": "/browser.js"}}</script>
<script>
  const heard = []
  const show = data => heard.push(data.type)
  const reload = () => heard.push('reset')
</script>""" + f'<script type="module">{LISTEN}</script>'
SERVE = """
    globalThis.user = { id: 7 }
    globalThis.userOf = () => user
    kept.load = code => import(`data:text/javascript,${encodeURIComponent(code.replace('tribe-client', client))}`)
    const file = (text, type) => () => new Response(text, { headers: { 'Content-Type': type } })
    return (await import(framework)).serve({
      'GET /': file(page, 'text/html'),
      'GET /browser.js': file(script, 'text/javascript'),
      'POST /api/live': (await kept.load(route)).POST,
    }, 0, '127.0.0.1')"""
SECONDS = 60


@pytest.fixture(scope="module")
def node() -> Iterator[Tribe]:
    with Tribe() as node:
        yield node


@pytest.fixture(scope="module")
def application(node: Tribe) -> Iterator[Application]:
    with Application(f"http://127.0.0.1:{node.port}") as application:
        yield application


@pytest.fixture(scope="module")
def site(application: Application) -> str:
    return application.run(
        SERVE, client=CLIENT.as_uri(), framework=str(REPOSITORY / "examples/shop/serve.js"), page=PAGE, route=ROUTE,
        script=CLIENT.with_name("tribe-browser.js").read_text())


@pytest.fixture
def browser() -> Iterator[Browser]:
    with Browser() as browser:
        yield browser


def open_tab(browser: Browser, url: str) -> Page:
    """Unlike the pages of `Browser.open`, tabs share their connections, and each hides the one before."""
    target = browser.command("Target.createTarget", url=url)["targetId"]
    tab = Page(browser, browser.command("Target.attachToTarget", targetId=target, flatten=True)["sessionId"], target)
    expect(tab, "reset")
    return tab


def expect(page: Page, *heard: str) -> None:
    page.wait(f"heard.length >= {len(heard)}", f"the page has heard {heard}", SECONDS)
    assert page.evaluate("heard") == list(heard)


def test_a_page_misses_nothing_across_a_revocation_and_reloads_after_a_gap(node, application, site, browser) -> None:
    page = open_tab(browser, site)
    application.run("await kept.load(example)", example=PUBLISH)
    application.run("""
        await tribe.revokeGrants('user:7')
        await tribe.publish('user:8', { type: 'private' })
        await tribe.publish('news', { type: 'sale' })""")
    expect(page, "reset", "booked", "sale")

    with Connection(node.port) as client:
        assert client.request("POST", "/db/15", body=b'["FLUSHDB"]').status == 200
    expect(page, "reset", "booked", "sale", "reset")


def test_nine_tabs_share_one_node_and_each_catches_up_when_it_is_shown(application, site, browser) -> None:
    tabs = [open_tab(browser, site) for _ in range(9)]
    for tab in tabs[:-1]:
        tab.wait("document.hidden", "the tab is hidden", SECONDS)
    application.run("await tribe.publish('news', { type: 'sale' })")
    expect(tabs[-1], "reset", "sale")

    for tab in tabs[:-1]:
        expect(tab, "reset")
        tab.command("Page.bringToFront")
        expect(tab, "reset", "sale")


def test_the_dashboard_counts_the_listeners(node, site, browser) -> None:
    expect(browser.open(site), "reset")
    dashboard = browser.open(f"http://127.0.0.1:{node.port}/#/cluster")
    dashboard.wait("document.querySelector('.listeners').textContent === '1 listener'", "it is counted", SECONDS)
