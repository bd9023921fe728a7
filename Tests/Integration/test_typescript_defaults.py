"""The client's plain calls do the harmless thing. Tests with `run` use both `useTestTribe` and a real node."""
from collections.abc import Iterator

import imitation
import pytest
from application import Application
from imitation import PRELUDE, Run, in_time
from job_client import new_queue

application = imitation.application
run = imitation.run


@pytest.fixture
def run_on_node(node) -> Iterator[Run]:
    with Application(f"http://127.0.0.1:{node.port}") as shop:
        yield lambda code: shop.run(PRELUDE + code, key=new_queue())


def test_only_a_forced_retry_runs_a_job_that_a_newer_one_has_taken_over(run: Run) -> None:
    assert run("""
        const { id } = await add('a', 'old', { replace: 'k', maxAttempts: 1 })
        await work('a', fail)
        await add('a', 'new', { replace: 'k' })
        await work('a', () => {})
        return [await tribe.retryJob(id), await stateOf(id), await tribe.retryJob(id, { force: true })]
        """) == [False, "dead", True]


def test_a_ready_job_that_was_taken_over_is_spared_and_ends_as_replaced(run: Run) -> None:
    assert run("""
        const { id } = await add('a', 'old', { replace: 'k' })
        await work('a', () => { throw new tribe.Retry({ after: 0 }) }, { max: 1 })
        kept.id = id
        return (await add('a', 'new', { replace: 'k', delay: '1h' })).duplicate""") is False
    in_time(run, "await stateOf(kept.id) === 'ready'")
    assert run("""
        const isRetried = await tribe.retryJob(kept.id)
        await work('a', fail)
        const { value } = await tribe.listJobs({ queue: key, state: 'cancelled' }).next()
        return [isRetried, (await tribe.getJob(kept.id)).replaced, value.replaced]""") == [False, True, True]


@pytest.mark.parametrize("options, unfinished", [({}, [0, 0, 0]), ({"children": False}, [1, 1, 1])])
def test_cancel_jobs_reaches_the_children_of_waiting_completed_and_cancelled_jobs(
    run: Run, options: dict[str, bool], unfinished: list[int],
) -> None:
    assert run("""
        const ids = []
        for (const waits of [true, false, true]) ids.push((await add('booking', waits, { tags: [key] })).id)
        await work('booking', async (waits, { step }) => {
          await step.spawn('pay', [{ type: 'payout' }])
          if (waits) await step.join('paid', '1h')
        })
        await tribe.cancelJob(ids[2], { children: false })
        const count = await tribe.cancelJobs({ tag: key, ...options })
        return [count, (await Promise.all(ids.map(tribe.getJob))).map(job => job.children.unfinished)]
        """, options=options) == [1, unfinished]


@pytest.mark.parametrize("wait", ["waitFor('cancelled', until)", "waitForAny('change', ['cancelled'], until)"])
def test_a_wait_until_a_date_takes_only_a_notification_from_before_it(run: Run, wait: str) -> None:
    assert run(f"""
        for (const hours of [1, -1]) {{
          const {{ id }} = await add('a', new Date(Date.now() + hours * 3_600_000))
          await tribe.notifyJob(id, 'cancelled')
        }}
        const verdicts = []
        await work('a', async (until, {{ step }}) => {{ verdicts.push(await step.{wait} !== null) }})
        return verdicts""") == [True, False]


def test_retry_after_can_only_lengthen_the_backoff(run: Run) -> None:
    assert run("""
        const minutes = []
        for (const base of ['1m', '6h']) {
          const { id } = await add('a', null, { backoff: { kind: 'fixed', base, max: base, jitter: 0 } })
          await work('a', () => new Response('', { status: 503, headers: { 'Retry-After': '600' } }))
          const { runAt, enqueuedAt } = await tribe.getJob(id)
          minutes.push(Math.round((Date.parse(runAt) - Date.parse(enqueuedAt)) / 60_000))
        }
        return minutes""") == [10, 360]


def test_a_worker_obeys_the_timeout_of_its_job(run: Run) -> None:
    assert run("""
        const { id } = await add('a', null, { timeout: '1s', maxAttempts: 1 })
        await work('a', () => new Promise(() => {}))
        return (await tribe.getJob(id)).attempts[0].error.message""") == "No result within 1000 ms"


def test_a_report_of_progress_tells_a_handler_of_its_cancellation(run: Run) -> None:
    assert run("""
        await add('a', null)
        let isAborted = false
        await work('a', async (_, { id, progress, signal }) => {
          await tribe.cancelJob(id)
          progress(1)
          await new Promise(resolve => { signal.onabort = resolve })
          isAborted = signal.reason.name === 'AbortError'
        }, { lease: '1h', timeout: '20s' })
        return isAborted""") is True


def test_a_429_pauses_a_worker_unless_the_caller_gave_a_limit_key(run_on_node: Run) -> None:
    assert run_on_node("""
        const throttled = () => new Response('', { status: 429, headers: { 'Retry-After': '10' } })
        const optionsOf = { keyed: key => ({ limit: { key, concurrency: 1 } }), replaced: key => ({ replace: key }) }
        const failed = []
        for (const type in optionsOf) {
          for (const shop of 'ab') await add(type, null, optionsOf[type](shop))
          failed.push((await work(type, throttled, { time: '9s' })).failed)
        }
        return failed""") == [2, 1]


def test_the_jobs_of_a_schedule_run_one_at_a_time_unless_they_may_overlap(run_on_node: Run) -> None:
    assert run_on_node("""
        const [found, limit] = [[], { key: 'k', concurrency: 5 }]
        for (const options of [{}, { overlap: true }, { limit }, { limit, overlap: false }]) {
          await tribe.schedule('nightly', '0 3 1 1 *', 'a', null, { queue: key, ...options })
          const path = `/v1/queues/${key}/schedules/nightly/run`
          const { id } = await (await fetch(process.env.TRIBE_URL + path, { method: 'POST' })).json()
          found.push((await tribe.getJob(id)).oneAtATime ?? false)
        }
        return found""") == [True, False, False, True]
