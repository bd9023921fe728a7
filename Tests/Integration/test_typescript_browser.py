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
  window.EventSource = class extends EventSource {
    constructor(url) {
      super(url)
      this.addEventListener('position', () => { window.hasStream = true })
    }
  }
  const show = data => heard.push(data.type)
  const reload = () => heard.push('reset')
</script>""" + f'<script type="module">{LISTEN}</script>'
# Each entry of `heard` starts with the user whose cookie the page has at that moment.
ACCOUNT_PAGE = """<script type="module">
  import { listen } from '/browser.js'
  window.heard = []
  window.post = path => fetch(path, { method: 'POST' })
  const note = text => heard.push(`${document.cookie.split('=')[1] ?? 'nobody'}: ${text}`)
  window.start = () => {
    window.stopListening = listen('/api/live', {
      onEvent: note, onReset: () => note('reset'), onState: state => { window.state = state },
    })
  }
</script>"""
SERVE = """
    globalThis.user = { id: 7 }
    globalThis.userOf = ({ headers }) => {
      if (!headers.get('Referer').endsWith('/account')) return user
      const id = headers.get('Cookie')?.split('=')[1]
      return id && { id }
    }
    const setCookie = cookie => new Response('', { headers: { 'Set-Cookie': cookie } })
    kept.load = code => import(`data:text/javascript,${encodeURIComponent(code.replace('tribe-client', client))}`)
    const file = (text, type) => () => new Response(text, { headers: { 'Content-Type': type } })
    return (await import(framework)).serve({
      'GET /': file(page, 'text/html'),
      'GET /browser.js': file(script, 'text/javascript'),
      'GET /account': file(account, 'text/html'),
      'POST /sign-in': request => setCookie(new URL(request.url).search.slice(1)),
      'POST /sign-out': async request => {
        await tribe.revokeGrants(`user:${userOf(request).id}`)
        return setCookie('user=; Max-Age=0')
      },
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
        account=ACCOUNT_PAGE, script=CLIENT.with_name("tribe-browser.js").read_text())


@pytest.fixture
def browser() -> Iterator[Browser]:
    with Browser() as browser:
        yield browser


def open_tab(browser: Browser, url: str) -> Page:
    """Unlike the pages of `Browser.open`, tabs share their connections, and each hides the one before."""
    target = browser.command("Target.createTarget", url=url)["targetId"]
    tab = Page(browser, browser.command("Target.attachToTarget", targetId=target, flatten=True)["sessionId"], target)
    tab.wait("window.hasStream", "the stream is open", SECONDS)
    expect(tab, "reset")
    return tab


def expect(page: Page, *heard: str) -> None:
    """On a busy machine, a stream that takes over 3 s adds a reset. Resets in a row therefore count as one."""
    entries = "heard.filter((entry, index) => !entry.endsWith('reset') || entry !== heard[index - 1])"
    page.wait(f"{entries}.length >= {len(heard)}", f"the page has heard {heard}", SECONDS)
    assert page.evaluate(entries) == list(heard)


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


def sign_in(page: Page, user: str) -> None:
    page.evaluate(f"window.state = null, post('/sign-in?user={user}').then(start)")
    page.wait("state === 'live'", f"{user} is listening", SECONDS)


def tell_both(application: Application, text: str) -> None:
    application.run("for (const id of ['ada', 'bob']) await tribe.publish(`user:${id}`, `${text} ${id}`)", text=text)


@pytest.fixture
def account(application: Application, site: str, browser: Browser) -> Page:
    """A page on which Ada has signed in and heard an event."""
    page = browser.open(f"{site}/account")
    page.wait("window.start", "the page has loaded", SECONDS)
    sign_in(page, "ada")
    tell_both(application, "hello")
    expect(page, "ada: reset", "ada: hello ada")
    page.evaluate("heard.length = 0")
    return page


@pytest.mark.parametrize("stops", [True, pytest.param(False, marks=pytest.mark.timed)])
def test_two_users_take_turns_on_one_page_and_hear_only_their_own_events(application, account, stops) -> None:
    if stops:
        account.evaluate("stopListening()")
    account.evaluate("post('/sign-out')")
    tell_both(application, "meanwhile")
    if not stops:
        account.wait("state === 'denied'", "the route has refused a new grant", SECONDS)

    sign_in(account, "bob")
    tell_both(application, "welcome")
    expect(account, "bob: reset", "bob: welcome bob")


def test_a_page_reloads_when_its_next_grant_belongs_to_another_user(application, account) -> None:
    account.evaluate("post('/sign-in?user=bob')")
    application.run("await tribe.revokeGrants('user:ada')")
    tell_both(application, "welcome")
    account.wait("heard.includes('bob: welcome bob')", "the page has caught up", SECONDS)

    # The page keeps its position, which may lie before Bob's earlier event.
    heard = [entry for entry in account.evaluate("heard") if entry != "bob: hello bob"]
    assert heard == ["bob: reset", "bob: welcome bob"]


def test_the_dashboard_counts_the_listeners(node, site, browser) -> None:
    expect(browser.open(site), "reset")
    dashboard = browser.open(f"http://127.0.0.1:{node.port}/#/cluster")
    dashboard.wait("document.querySelector('.listeners').textContent === '1 listener'", "it is counted", SECONDS)
