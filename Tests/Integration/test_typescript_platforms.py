"""The client for web applications under the habits of runtimes, frameworks and serverless platforms."""
from collections.abc import Iterator

import pytest
from application import Application
from http_client import Connection
from servers import Tribe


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
