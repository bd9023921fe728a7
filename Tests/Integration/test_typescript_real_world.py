"""The client with a node, and with services and programs that behave as real ones do."""
import pytest
import tokens
from alerting import ask
from application import Application, JavaScriptError
from cluster import Cluster
from job_client import new_queue
from servers import free_port
from waiting import wait_until

pytestmark = [pytest.mark.full, pytest.mark.usefixtures("way")]

# Work that takes so many milliseconds.
SLOW = "const slowWork = time => new Promise(resolve => setTimeout(resolve, time));"
REFUSAL = "({ data: null, error: { name: 'application_error', statusCode: 500, message: 'Try later' } })"


@pytest.fixture(scope="module")
def shared():
    cluster = Cluster(1)
    try:
        cluster.start()
        yield cluster.nodes[0]
    finally:
        cluster.end()


@pytest.fixture
def application(shared):
    with Application(shared.url) as application:
        yield application


@pytest.fixture
def name() -> str:
    return new_queue()


def test_a_mail_that_was_refused_is_a_failed_attempt_with_its_reason(application, name):
    job = application.run(f"""
        const {{ id }} = await tribe.enqueue('mail', {{}}, {{ queue }})
        await tribe.processQueue('mail', () => {REFUSAL}, {{ queue }})
        return tribe.getJob(id)""", queue=name)
    assert job["state"] == "retrying"
    assert job["attempts"][0]["error"] == {"class": "application_error", "message": "Try later", "detail": ""}


def test_a_job_is_looked_up_cancelled_and_retried_and_keeps_its_result(application, name):
    assert application.run("""
        const { id } = await tribe.enqueue('sum', { n: 5n, text: '$bigint:1' }, { queue, delay: '1h' })
        const steps = [await tribe.cancelJob(id), (await tribe.getJob(id)).state, await tribe.retryJob(id)]
        await tribe.processQueue('sum', ({ n, text }) => [n + 1n, text], { queue, keepResult: true })
        const { result, payload } = await tribe.getJob(id, { wait: '5s' })
        return [...steps, result, payload.n === 5n, await tribe.cancelJob(id), await tribe.getJob('none')]""",
                           queue=name) == [True, "cancelled", True, ["6", "$bigint:1"], True, False, None]


def test_times_and_keys_are_taken_as_programs_make_them(application, name):
    enqueue = "return tribe.getJob((await tribe.enqueue('t', {}, { queue, ...options })).id)"
    assert application.run(enqueue, queue=name, options={"delay": -5})["state"] == "ready"
    keys = ["welcome:Łódź", "welcome:Łódź", "welcome:José", "welcome:Josè", "two\nlines"]
    ids = [application.run(enqueue, queue=name, options={"idempotencyKey": key})["id"] for key in keys]
    assert ids[0] == ids[1] and len(set(ids)) == 4
    with pytest.raises(JavaScriptError, match="10 minutes"):
        application.run(enqueue, queue=name, options={"delay": "10 minutes"})
    with pytest.raises(JavaScriptError, match="invalid Date"):
        application.run("return tribe.enqueue('t', {}, { runAt: new Date('28/02/2031') })")


def test_a_queue_is_drained_of_the_jobs_that_its_handlers_enqueue(application, name):
    assert application.run(SLOW + """
        await tribe.enqueue('page', 1, { queue })
        return tribe.processQueue('page', async page => {
          await slowWork(300)
          if (page < 3) await tribe.enqueue('page', page + 1, { queue })
        }, { queue, concurrency: 4 })""", queue=name) == {"done": 3, "failed": 0}


@pytest.mark.parametrize("result", [REFUSAL, "new Response('', { status: 503 })"], ids=["refusal", "response"])
def test_returned_failures_open_a_breaker(application, name, result):
    call = f"tribe.breaker(name).call(() => {result}, null)"
    assert None not in application.run(f"return Promise.all(Array.from({{ length: 30 }}, () => {call}))", name=name)
    wait_until(lambda: application.run(f"return {call}", name=name) is None, "calls get the fallback")


@pytest.mark.parametrize("members", [
    {"status": 404}, {"response": {"status": 404}}, {"response": {"statusCode": 404}},
    {"$metadata": {"httpStatusCode": 404}}, {"name": "PrismaClientKnownRequestError", "code": "P2002"}])
def test_the_callers_own_mistakes_count_as_no_call(shared, application, name, members):
    application.run("""
        const call = error => tribe.breaker(name).call(() => { throw error }, null)
        const mistake = () => call(Object.assign(new Error('no'), members))
        // One goes first: 25 new connections may take too long, and a node that seems dead gets no reports.
        await mistake()
        await Promise.all(Array.from({ length: 24 }, mistake))
        await call(new Error('down'))""", name=name, members=members)
    window = wait_until(lambda: (seen := shared.get(f"/v1/breakers/{name}")["window"])["calls"] and seen, "reports")
    assert (window["calls"], window["failures"]) == (1, 1)


def routes_with_errors(node, prefix: str) -> list[str]:
    routes = [error.get("route") or "" for error in node.get("/v1/metrics/errors")["items"]]
    return [route for route in routes if route.startswith(prefix)]


def test_a_zod_error_is_reported_only_behind_a_fallback(shared, application, name):
    application.run("""
        const parse = () => { throw Object.assign(new Error('expected a number'), { name: 'ZodError' }) }
        await tribe.breaker(`${name}-thrown`).call(parse).catch(() => {})
        await tribe.breaker(`${name}-excused`).call(parse, null, { isCallerError: () => true })
        await tribe.breaker(`${name}-hidden`).call(parse, null)""", name=name)
    assert wait_until(lambda: routes_with_errors(shared, name), "an error is reported") == [f"{name}-hidden"]


def test_a_stray_post_to_a_form_is_no_error_but_a_second_read_is(shared, application, name):
    application.run("""
        const post = (route, body, handler) =>
          tribe.withMetrics(handler, route)(new Request('http://shop/', { method: 'POST', body })).catch(() => {})
        const readTwice = request => request.text().then(() => request.formData())
        await post(`${name}-stray`, '{}', request => request.formData())
        await post(`${name}-twice`, new URLSearchParams('a=1'), readTwice)""", name=name)
    assert wait_until(lambda: routes_with_errors(shared, name), "an error is reported") == [f"{name}-twice"]


def test_calls_that_hang_open_a_breaker_and_count_once(shared, application, name):
    ask(shared, "PUT", f"/v1/breakers/{name}", {"slowCallDuration": "100ms"})
    application.run(SLOW + "await tribe.breaker(name).call(() => slowWork(600).then(() => { throw 1 }), null)",
                    name=name)
    path = f"/v1/breakers/{name}"
    wait_until(lambda: shared.get(path)["window"] == {"calls": 1, "failures": 1, "slowCalls": 1}, "its end counts")
    application.run("for (let call = 0; call < 19; call++) tribe.breaker(name).call(() => new Promise(() => {}), null)",
                    name=name)
    assert wait_until(lambda: shared.get(path).get("reason"), "it opens") == "20 of 20 calls were slow"


def test_maps_and_sets_survive_and_a_prefix_is_invalidated(application, name):
    assert application.run("""
        await tribe.set(`${name}:1`, [new Map([['a', new Set([new Date(0), 1n])]]), ['$set:', 1], new Set()])
        const [map, list, empty] = await tribe.get(`${name}:1`)
        const [date, big] = map.get('a')
        await tribe.set(name, 1)
        return [date.getTime(), big === 1n, list, empty.size, await tribe.invalidate({ prefix: `${name}:` }),
          await tribe.get(`${name}:1`), await tribe.get(name)]""", name=name) == [
              0, True, ["$set:", 1], 0, True, None, 1]


@pytest.mark.timed
def test_a_refused_store_keeps_nobody_waiting(application, name):
    assert application.run("""
        const options = { tags: Array.from({ length: 40 }, (_, number) => `${number}`) }
        const began = Date.now()
        for (let call = 0; call < 3; call++) await tribe.cacheWithRefresh(name, () => 1, options)
        return Date.now() - began""", name=name) < 15_000
    assert application.end().count("a node refuses PUT") == 1


def test_each_read_counts_once_also_when_others_wait_for_a_slow_load(shared, application, name):
    def counts() -> list[int]:
        text = application.run("return (await fetch(url)).text()", url=f"{shared.url}/metrics")
        lines = dict(line.rsplit(" ", 1) for line in text.splitlines() if line.startswith("tribe_cache_"))
        return [int(lines[f"tribe_cache_{word}_total"]) for word in ("hits", "misses")]

    hits, misses = counts()
    assert application.run(SLOW + """
        let loads = 0
        const read = () => tribe.createTribe().cacheWithRefresh(name, () => slowWork(6000).then(() => ++loads))
        return [...await Promise.all([read(), read(), read()]), await read()]""", name=name) == [1] * 4
    assert counts() == [hits + 1, misses + 3]


def test_a_worker_that_cannot_work_says_so_once(start_node, tmp_path):
    node = start_node(tokens=tokens.write(tmp_path / "tokens.json", [tokens.entry("admin")]))
    with Application(f"http://127.0.0.1:{node.port}", TRIBE_TOKEN="wrong") as application:
        application.run("""
            const [real, asked] = [fetch, kept.asked = []]
            globalThis.fetch = (url, options) => real(url, options).finally(() => asked.push(url))
            kept.workers = [tribe, tribe.createTribe({ url: '' }), tribe.createTribe({ url: `localhost:${port}` })]
              .map(each => each.worker('mail', () => {}))
            tribe.worker('mail', () => {}, { lease: '5 min' })""", port=free_port())
        wait_until(lambda: sum("127.0.0.1" in url for url in application.run("return kept.asked")) >= 3, "it retries")
        application.run("await Promise.all(kept.workers.map(worker => worker.stop()))")
        said = application.end()
    assert [said.count(words) for words in ("401", "TRIBE_URL is not set", "ECONNREFUSED", "'5 min'")] == [1] * 4, said
