"""What a test can do with `useTestTribe`. No node runs."""
import re
import subprocess
import tarfile
from collections.abc import Iterator
from pathlib import Path

import pytest
from application import CLIENT, Application, JavaScriptError
from servers import REPOSITORY


@pytest.fixture
def application() -> Iterator[Application]:
    with Application() as application:
        application.run("kept.test = tribe.useTestTribe()")
        yield application


def test_jobs_and_schedules_are_listed(application: Application) -> None:
    job, schedule = application.run("""
        Date.now = () => 0
        await tribe.enqueue('mail', { to: new Set(['ada']) }, { queue: 'q', delay: 2, tags: ['t'], idempotencyKey: 1 })
        await tribe.schedule('nightly', '0 3 * * *', 'report', 7, { priority: 9, overlap: true })
        const [{ id, payload, ...job }] = kept.test.jobs
        return [{ ...job, hasAda: payload.to.has('ada') }, ...kept.test.schedules]""")
    assert job == {"type": "mail", "queue": "q", "runAt": "1970-01-01T00:00:02.000Z", "attempt": 0, "hasAda": True,
                   "options": {"delay": "2000ms", "tags": ["t"], "idempotencyKey": "1"}}
    assert schedule == {"id": "nightly", "cron": "0 3 * * *", "timeZone": "UTC", "type": "report", "payload": 7,
                        "queue": "default", "options": {"priority": 9, "overlap": True}}


def test_drain_runs_what_is_due_and_tells_what_failed(application: Application) -> None:
    assert application.run("""
        const handlers = {
          first: () => tribe.enqueue('second', 1, { queue: 'other', maxAttempts: 2 }),
          second() { throw new RangeError('too far') },
        }
        await tribe.enqueue('first', 1, { delay: '3d' })
        await tribe.enqueue('unhandled', 1)
        const rounds = []
        for (const span of ['2d', '1d', '15s']) {
          kept.test.advance(span)
          const { completed, failed } = await kept.test.drain(handlers)
          rounds.push([...completed.map(job => job.type), ...failed.map(job => [job.error.name, job.isDead])])
        }
        return [rounds, kept.test.jobs.map(job => job.type)]
        """) == [[[], ["first", ["RangeError", False]], [["RangeError", True]]], ["unhandled"]]


@pytest.mark.parametrize("backoff, pauses", [
    ({}, [15, 30, 60]), ({"kind": "linear", "base": "1m", "max": 150}, [60, 120, 150]),
    ({"kind": "fixed", "base": "2h"}, [7200] * 3)])
def test_backoff_has_no_jitter(application: Application, backoff: dict, pauses: list[int]) -> None:
    assert application.run("""
        Date.now = () => 0
        await tribe.enqueue('mail', 1, { backoff })
        const pauses = []
        while (pauses.length < 3) {
          const { failed } = await kept.test.drain({ mail: () => ({ data: null, error: 'down' }) })
          pauses.push((kept.test.jobs[0].runAt - failed[0].runAt) / 1000)
          kept.test.advance(pauses.at(-1))
        }
        return pauses""", backoff=backoff) == pauses


def test_a_request_is_accepted_only_unchanged_and_until_restore(application: Application) -> None:
    assert application.run("""
        const seen = []
        const routes = [{}, { key: 'whsec_b3du' }].map(options =>
          tribe.receive({ add: number => seen.push(`${number + 1n}`) }, options))
        const request = () => kept.test.request('add', 5n)
        kept.test.advance('3d')
        for (const route of routes) seen.push((await route(request())).status)
        seen.push((await routes[0](new Request(request(), { body: '{"type":"add"}' }))).status)
        const late = request()
        kept.test.restore()
        return [...seen, (await routes[1](late)).status]""") == ["6", 200, "6", 200, 401, 401]


@pytest.mark.parametrize("ending", ["kept.test.reset()", "kept.test = tribe.useTestTribe()", "kept.test.restore()"])
def test_nothing_is_remembered_afterwards(application: Application, ending: str) -> None:
    assert application.run("""
        const { call } = tribe.breaker('mail')
        await tribe.set('key', 1)
        await tribe.enqueue('mail', 1)
        tribe.cacheWithRefresh('loading', () => new Promise(() => {}))
        kept.test.breaker('mail').open()
        const before = await call(() => 'called', 'refused')
        ENDING
        const job = await tribe.processQueue('mail', () => {}).then(({ done }) => done, error => error.code)
        return [before, await call(() => 'called', 'refused'), await tribe.get('key'),
          await tribe.cacheWithRefresh('loading', () => 'new'), job]
        """.replace("ENDING", ending)) == ["refused", "called", None, "new", "no_url" if "restore" in ending else 0]


def test_no_request_is_sent_and_no_timer_is_left(application: Application) -> None:
    assert application.run("""
        process.env.TRIBE_URL = 'http://127.0.0.1:1'
        let requests = 0
        globalThis.fetch = () => { requests++ }
        await tribe.withMetrics(() => tribe.safeEmailCall(() => tribe.cacheWithRefresh('key', () => 1)), '/')()
        const hasRun = new Promise(resolve => tribe.worker('mail', resolve))
        await tribe.enqueue('mail', 'ran', { delay: '1h' })
        kept.test.advance('1h')
        const result = await hasRun
        const timers = async () => {
          await new Promise(setImmediate)
          return process.getActiveResourcesInfo().filter(kind => kind === 'Timeout').length
        }
        const before = await timers()
        kept.test.restore()
        return [result, before, await timers(), requests]""") == ["ran", 0, 0, 0]
    assert application.end() == ""


@pytest.mark.parametrize("code, problem", [
    ("await tribe.adminHandler(() => true)(new Request('http://localhost/api/health'))", "not_imitated"),
    ("(await tribe.schedule('nightly', '0 3 * * *', 'report')).next", "not_imitated"),
    ("await tribe.getJob((await tribe.enqueue('mail', 1)).id, { wait: 5 })", "not_imitated"),
    ("await tribe.enqueue('a', 1); await kept.test.drain({ a: () => tribe.enqueue('a', 1) })", "endless_drain"),
    ("kept.test.advance(-1)", "invalid_option"),
    ("kept.test.restore(); await kept.test.drain({})", "restored")])
def test_what_it_cannot_do_is_thrown(application: Application, code: str, problem: str) -> None:
    with pytest.raises(JavaScriptError) as raised:
        application.run(code)
    assert raised.value.code == problem


def passed_tests(file: Path) -> int:
    result = subprocess.run(
        ["node", "--test", "--test-reporter=tap", file], capture_output=True, text=True, timeout=60, check=False)
    assert result.returncode == 0, result.stdout + result.stderr
    return int(re.search(r"^# pass (\d+)", result.stdout, re.MULTILINE)[1])


def test_the_example_of_the_manual_passes(tmp_path: Path) -> None:
    with tarfile.open(CLIENT.with_name("tribe-client.tgz")) as package:
        for name in ["package.json", "dist/tribe.js"]:
            file = tmp_path / "node_modules/tribe-client" / name
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_bytes(package.extractfile(f"package/{name}").read())
    page = (REPOSITORY / "docs/testing.md").read_text()
    for name, code in re.findall(r"In `(\S+)`:\n\n```js\n(.*?)```", page, re.DOTALL):
        (tmp_path / name).write_text(code)
    assert passed_tests(tmp_path / "signup.test.mjs") == 4


def test_the_unit_tests_of_the_shop_pass() -> None:
    assert passed_tests(REPOSITORY / "examples/shop/shop.test.js") == 6


@pytest.mark.parametrize("options, paid", [({}, 120), ({"replay": True}, 0)])
def test_replay_shows_a_handler_that_keeps_an_outcome_in_a_variable(options: dict, paid: int) -> None:
    with Application() as application:
        assert application.run("""
            const test = tribe.useTestTribe(options)
            const payments = []
            await tribe.enqueue('payout', null)
            const { completed, failed } = await test.drain({ async payout(_, { step }) {
              let total = 0
              await step.run('add up', async () => {
                for (const name of ['a', 'b']) total += await step.run(name, () => 60)
              })
              await step.run('pay', () => payments.push(total))
            } })
            return [payments, completed.length, failed]""", options=options) == [[paid], 1, []]
