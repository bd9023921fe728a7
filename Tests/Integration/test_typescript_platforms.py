"""The client for web applications under the habits of runtimes, frameworks and serverless platforms."""
from collections.abc import Iterator

import pytest
from application import Application
from http_client import Connection
from servers import Tribe
from waiting import wait_until


@pytest.fixture(scope="module")
def dev() -> Iterator[Tribe]:
    with Tribe() as server:
        yield server


@pytest.fixture
def application(dev: Tribe) -> Iterator[Application]:
    with Application(f"http://127.0.0.1:{dev.port}") as application:
        yield application


@pytest.fixture
def offline() -> Iterator[Application]:
    """For tests that replace `fetch`, so no request leaves the process."""
    with Application("http://127.0.0.1:1") as application:
        yield application


@pytest.mark.parametrize("settings", ["{}", "{ waitUntil() { throw new Error('outside a request') } }"])
@pytest.mark.parametrize("load, status", [("() => 'tea'", 200), ("() => undefined", 404), ("() => null.name", 404)])
def test_a_process_that_ends_after_a_miss_keeps_no_lease(
        dev: Tribe, application: Application, key: str, settings: str, load: str, status: int) -> None:
    application.begin(f"""
        await tribe.createTribe({settings}).cacheWithRefresh(key, {load}).catch(() => {{}})
        process.exit(0)""", key=key)
    assert application.process.wait(timeout=20) == 0
    with Connection(dev.port) as client:
        response = client.request("GET", f"/v1/cache/{key}?refresh=1s")
    assert response.status == status
    assert status == 200 or response["x-tribe-refresh"]


def test_a_caller_does_not_wait_for_a_store_that_the_platform_has_taken(offline: Application) -> None:
    assert offline.run("""
        globalThis.fetch = async (_, { method }) => method === 'PUT' ? new Promise(() => {})
          : new Response('', { status: 404, headers: { 'X-Tribe-Refresh': 'lease' } })
        let isStored = false
        const { cacheWithRefresh } = tribe.createTribe({ waitUntil: work => work.then(() => { isStored = true }) })
        return [await cacheWithRefresh('key', () => 'tea'), isStored]""") == ["tea", False]


@pytest.mark.parametrize("failure, value", [
    ("throw Object.assign(new Error('The socket connection was closed'), { code: 'ConnectionClosed' })", "own"),
    ("throw new TypeError(`error sending request for url (${url}): connection closed`)", "own"),
    ("return new Response(new ReadableStream({ pull: body => body.error(new TypeError('terminated')) }))", "own"),
    ("throw Object.assign(new Error('Unable to connect.'), { code: 'ConnectionRefused' })", "shared"),
    ("throw new TypeError('client error (Connect): tcp connect error')", "shared"),
    ("throw new TypeError('fetch failed', { cause: { code: 'ENOTFOUND' } })", "shared"),
    ("return new Response('draining', { status: 503 })", "shared")])
def test_a_caller_waits_for_a_lease_only_if_it_cannot_be_its_own(
        offline: Application, failure: str, value: str) -> None:
    assert offline.run("""
        globalThis.fetch = async url => {
          if (url.includes(':1/')) { FAILURE }
          return url.includes('wait=') ? Response.json('shared') : new Response('', { status: 404 })
        }
        return tribe.createTribe({ url: '127.0.0.1:1,127.0.0.1:2' }).cacheWithRefresh('certificates', () => 'own')
        """.replace("FAILURE", failure)) == value


def test_the_time_limit_starts_when_fetch_reads_the_signal(offline: Application) -> None:
    assert offline.run("""
        const { get, set } = tribe.createTribe()
        let endPrerender
        globalThis.fetch = () => new Promise((_, reject) => { endPrerender = reject })
        const page = set('page', 1).catch(error => error.digest)

        // Another client's request starts later, and has the same time limit.
        globalThis.fetch = (_, { signal }) => new Promise(() => {})
        const wasStored = await tribe.set('sent', 1)

        endPrerender({ digest: 'HANGING_PROMISE_REJECTION' })
        globalThis.fetch = async () => Response.json('value')
        return [wasStored, await page, await get('key')]""") == [False, "HANGING_PROMISE_REJECTION", "value"]


# Requests stay unanswered in `sent`. The clock stands still until a test moves `now`, and timers fire only by hand.
BY_HAND = """
    let now = 0
    performance.now = () => now
    const [sent, timers] = [[], new Set()]
    globalThis.setTimeout = action => { timers.add(action); return action }
    globalThis.clearTimeout = action => timers.delete(action)
    globalThis.fetch = url => new Promise((resolve, reject) => sent.push({ url, resolve, reject }))
    const turn = () => new Promise(setImmediate)
    const setMany = (count, client = tribe) => Array.from({ length: count }, (_, key) => client.set(`${key}`, 1))
"""


def test_64_requests_run_at_once_beside_long_polls(offline: Application) -> None:
    assert offline.run(BY_HAND + """
        const counts = []
        const count = async () => { await turn(); counts.push(sent.length) }
        tribe.worker('before', () => {})
        setMany(200)
        await count()
        tribe.worker('after', () => {})
        await count()
        sent[1].resolve(Response.json({}))
        await count()
        return [counts, sent.at(-1).url.split('/').at(-1)]""") == [[65, 66, 67], "64?"]


def test_a_waiter_goes_on_though_the_platform_drops_all_other_requests_and_timers(offline: Application) -> None:
    assert offline.run(BY_HAND + """
        setMany(64)
        timers.clear()
        tribe.set('waiter', 1)
        const counts = []
        for (now of [990, 1010]) {
          for (const action of [...timers]) { timers.delete(action); action() }
          await turn()
          counts.push(sent.length)
        }
        return counts""") == [64, 65]


def test_waiters_go_to_the_next_node_when_theirs_is_given_up(offline: Application) -> None:
    assert offline.run(BY_HAND + """
        const results = setMany(100, tribe.createTribe({ url: '127.0.0.1:1,127.0.0.1:2' }))
        const hang = fetch
        globalThis.fetch = async url => url.includes(':2/') ? Response.json({}) : hang(url)
        sent[0].reject(new Error('connect ECONNREFUSED'))
        return [await Promise.all(results.slice(64)), sent.length]""") == [[True] * 36, 64]


def test_the_number_of_waiters_and_their_wait_are_limited(offline: Application) -> None:
    assert offline.run(BY_HAND + """
        const results = setMany(64 + 50_001)
        const wakeLastWaiter = Array.from(timers).at(-1)
        const beyond = await results.pop()
        now = 30_010
        wakeLastWaiter()
        return [beyond, await results.pop(), sent.length]""") == [False, False, 128]


@pytest.mark.parametrize("moment, seen", [("before", [True, True]), ("during", [False, True]), ("no", [False, False])])
def test_a_pushed_job_is_aborted_with_its_request(offline: Application, moment: str, seen: list[bool]) -> None:
    assert offline.run("""
        const { createHmac } = await import('node:crypto')
        const [body, time] = [JSON.stringify({ id: '1', type: 'mail' }), Math.floor(Date.now() / 1000)]
        const signature = createHmac('sha256', 'secret').update(`1.${time}.${body}`).digest('base64')
        const headers = { 'webhook-id': '1', 'webhook-timestamp': time, 'webhook-signature': `v1,${signature}` }
        const [call, seen] = [new AbortController(), []]
        const route = tribe.receive({
          mail(_, { signal }) {
            seen.push(signal.aborted)
            if (moment === 'during') call.abort()
            seen.push(signal.aborted)
          },
        }, { key: `whsec_${btoa('secret')}` })
        if (moment === 'before') call.abort()
        await route(new Request('http://localhost/', { method: 'POST', body, headers, signal: call.signal }))
        return seen""", moment=moment) == seen


def test_own_metrics_arrive_and_a_wrong_one_spoils_no_other(dev: Tribe, application: Application) -> None:
    application.run("""
        tribe.track.count('orders', undefined, { plan: 'pro', coupon: undefined })
        tribe.track.count('orders', 2, { plan: 'pro', 'no-name': 1, metric: 1 })
        for (const wrong of [-1, NaN, Infinity]) tribe.track.count('orders', wrong, { plan: 'pro' })
        tribe.track.count('wide', 1, Object.fromEntries([...'abcdefghijk'].map(label => [label, ''])))
        tribe.track.gauge('carts', -17, { floor: 2 })
        tribe.track.timing('invoice', 500, { large: true })""")
    with Connection(dev.port) as client:
        wait_until(lambda: b'metric="invoice"' in client.request("GET", "/metrics").body, "the events are counted")
        lines = client.request("GET", "/metrics").body.decode().splitlines()
    for ending in ['{metric="orders",plan="pro"} 3.0', '{metric="carts",floor="2"} -17.0',
                   '{metric="invoice",large="true"} 0.5', ',j="unknown"} 1.0']:
        assert any(line.endswith(ending) for line in lines), [line for line in lines if "{metric=" in line]
    warnings = application.end()
    assert all(f"ignores the {what}" in warnings for what in ["value -1", "label 'no-name'", "label 'k'"]), warnings


def test_invalidate_takes_several_tags(application: Application) -> None:
    assert application.run("""
        const tags = ['a', 'b,c', 'd']
        for (const tag of tags) await tribe.set(tag, 1, { tags: [tag] })
        const results = []
        for (const tag of [[], ['a', 'b,c'], ['a', '']]) results.push(await tribe.invalidate({ tag }))
        return [results, await Promise.all(tags.map(tribe.get))]""") == [[True, True, False], [None, None, 1]]


@pytest.mark.parametrize("until, duplicates", [
    ("started", [True, False]), ("finished", [True, True, False]), ("1h", [True, True, True])])
def test_until_says_when_a_unique_key_is_free(
        application: Application, key: str, until: str, duplicates: list[bool]) -> None:
    assert application.run("""
        const seen = []
        const add = async () =>
          seen.push((await tribe.enqueue('index', 1, { queue, unique: { key: 'k', until } })).duplicate)
        await add()
        await add()
        await tribe.processQueue('index', add, { queue, max: 1 })
        if (seen.at(-1)) await add()
        return seen""", queue=key, until=until) == [False, *duplicates]


def test_a_request_that_the_runtime_repeats_unseen_still_gets_its_lease(application: Application, key: str) -> None:
    assert application.run("""
        const [send, sent] = [fetch, []]
        globalThis.fetch = async (url, options) => {
          if (url.includes('/v1/cache/')) sent.push(options.method)
          if (url.includes('refresh=')) await (await send(url, options)).text()
          return send(url, options)
        }
        await tribe.cacheWithRefresh(key, () => 'tea')
        return [[...sent], await tribe.get(key)]""", key=key) == [["GET", "PUT"], "tea"]
