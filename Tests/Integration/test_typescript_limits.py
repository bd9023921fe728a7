"""Costs, overrides, places and refunds of limit keys, against `useTestTribe` and a real node."""
import imitation
import pytest
from application import Application
from imitation import PRELUDE, Run, in_time

application = imitation.application

# `drain` stops after `max` jobs, so that it does not wait for a real rate.
HELPERS = """
    const seen = []
    const note = payload => { seen.push(payload) }
    const customer = 'llm:a/b ü?'
    const hourly = count => ({ count, per: '1h' })
    const page = async (payload, limit, options) =>
      (await add('a', payload, { limit: { key: customer, ...limit }, ...options })).id
    const set = change => tribe.setLimit(key, customer, change)
    const show = async (...names) => {
      const limit = await tribe.getLimit(key, customer)
      return limit && names.map(name => limit[name] ?? null)
    }
    const drain = (max, handler = note, options = {}) => work('a', handler, { max, ...options })
"""


@pytest.fixture
def run(application: Application, key: str) -> Run:
    return lambda code, **values: application.run(PRELUDE + HELPERS + code, key=key, **values)


def test_each_number_of_an_override_outranks_the_jobs_until_it_is_removed(run: Run) -> None:
    assert run("""
        const look = async () => {
          const limit = await tribe.getLimit(key, customer)
          seen.push(limit && [limit.concurrency, limit.rate?.count ?? null, limit.paused, 'override' in limit])
        }
        for (const act of [
          () => set(null), () => set({ paused: false }), () => set({ concurrency: 7 }),
          () => page(1, { concurrency: 2, rate: hourly(5) }), () => set({ rate: hourly(9), paused: true }),
          () => set({ concurrency: null, rate: undefined }), () => set(null),
        ]) await act().then(look)
        return seen""") == [
            None, None, [7, None, False, True], [7, 5, False, True], [7, 9, True, True], [2, 9, True, True],
            [2, 5, False, False]]


def test_wrong_changes_are_refused(run: Run) -> None:
    assert run("""
        const codeOf = call => call.then(() => 'taken', error => error.code)
        for (const name of ['', '.', '..', undefined]) {
          seen.push(await codeOf(tribe.setLimit(key, name, null)), await codeOf(tribe.getLimit(name, 'k')))
        }
        for (const change of [undefined, { pause: true }]) seen.push(await codeOf(set(change)))
        return [[...new Set(seen)], await codeOf(set({})), await codeOf(set({ concurrency: 0 })),
          await codeOf(tribe.setLimit(key, 'tribe:k', { paused: true }))]
        """) == [["invalid_option"], "invalid_body", "invalid_body", "invalid_key"]


def test_a_pause_holds_ready_jobs_and_nobody_waits_for_it(run: Run) -> None:
    assert run("""
        const id = await page('paused', { concurrency: 2 }, { sequence: 's' })
        await add('a', 'behind', { sequence: 's' })
        await page('other', { key: 'other', concurrency: 1 })
        await add('a', 'plain')
        await set({ paused: true })
        await work('a', note, { time: '1h' })
        seen.push(await stateOf(id), await show('heldBy', 'ready', 'held'))
        await set({ paused: false })
        await drain(2)
        return seen""") == ["other", "plain", "held", ["pause", 0, 1], "paused", "behind"]


def test_a_lower_concurrency_holds_ready_jobs(run: Run) -> None:
    assert run("""
        for (const n of [1, 2]) await page(n, { concurrency: 2 })
        await drain(1, async () => {
          await set({ concurrency: 1 })
          note(await show('heldBy', 'running', 'ready', 'held'))
        })
        return seen""") == [["concurrency", 1, 0, 1]]


def test_cheap_jobs_wait_behind_one_that_does_not_fit(run: Run) -> None:
    assert run("""
        for (const cost of [5.2, 5]) await page(cost, { rate: hourly(10), cost })
        const { id } = await add('b', 1, { limit: { key: customer, rate: hourly(10) } })
        await drain(1)
        seen.push(await stateOf(id), await show('heldBy', 'spent', 'held'))
        await set({ rate: hourly(12) })
        await drain(1)
        return [...seen, await stateOf(id)]""") == [5.2, "held", ["rate", 6, 2], 5, "ready"]


def test_a_job_above_the_rate_in_force_runs_alone_in_an_empty_window(run: Run) -> None:
    assert run("""
        await set({ rate: hourly(3) })
        await page('dear', { rate: hourly(10), cost: 8 })
        kept.id = await page('next', { rate: hourly(10), cost: 8 })
        await drain(1)
        seen.push(await stateOf(kept.id))
        await set({ rate: { count: 3, per: '100ms' } })
        return seen""") == ["dear", "held"]
    in_time(run, "await stateOf(kept.id) === 'ready'")


def test_costs_are_rounded_up_wherever_a_limit_is_given(run: Run) -> None:
    assert run("""
        const limit = { key: customer, rate: hourly(100), cost: 0.5 }
        const declared = tribe.defineJob('a', { queue: key, limit: { ...limit, cost: ({ text }) => text.length / 4 } })
        await declared.enqueue({ text: 'nine long' }, { onComplete: { type: 'a', limit } })
        await drain(3, ({ text }, { step }) => text && step.spawn('child', [{ type: 'a', payload: {}, limit }]))
        await tribe.schedule('s', '@yearly', 'a', null, { queue: key, limit })
        const refusals = [declared.enqueue({ text: {} }), page(1, { ...limit, cost: -0.5 })]
        return [await Promise.all(refusals.map(call => call.catch(error => error.code))), await show('spent')]
        """) == [["invalid_option"] * 2, [5]]


@pytest.mark.parametrize("concurrency", [1, 5])
@pytest.mark.parametrize("attempts, last", [(2, 3), (1, 1)], ids=["retried", "restarted"])
def test_a_job_keeps_its_place_until_it_has_ended(run: Run, concurrency: int, attempts: int, last: int) -> None:
    run("""
        kept.id = await page(1, { concurrency }, { maxAttempts: attempts, backoff: { base: '1h' } })
        for (const n of [2, 3]) await page(n, { concurrency })
        await drain(1, fail)
        kept.test?.advance('1s')
        await tribe.retryJob(kept.id)""", concurrency=concurrency, attempts=attempts)
    # On a node, job 2 may have taken the only slot meanwhile.
    assert run("await drain(3); return seen[2]") == last


@pytest.mark.parametrize("before, spent", [
    ("", 0), ("await tribe.breaker(`${key}-up`).call(() => 1)", 4), ("await step.run('read', () => 1)", 4)])
def test_a_run_that_only_met_an_open_breaker_gets_its_cost_back(run: Run, before: str, spent: int) -> None:
    assert run(f"""
        if (kept.test) kept.test.breaker(key).open()
        else await fetch(`${{process.env.TRIBE_URL}}/v1/breakers/${{key}}/open?create`, {{ method: 'POST' }})
        const id = await page(1, {{ rate: hourly(10), cost: 4 }})
        await drain(1, async (_, {{ step }}) => {{
          {before}
          await tribe.breaker(key).call(() => 1)
        }}, {{ waitsForBreakers: true }})
        return [await stateOf(id), ...await show('spent')]""") == ["scheduled", spent]


def test_jobs_are_listed_by_key(run: Run) -> None:
    assert run("""
        for (const n of [1, 2]) await page(n, { concurrency: 1 })
        await page(3, { key: 'other', concurrency: 1 })
        await drain(1, () => {})
        for await (const job of tribe.listJobs({ queue: key, key: customer })) note(job.payload)
        return [seen.sort(), await tribe.listJobs({ key: customer }).next().catch(error => error.status)]
        """) == [[1, 2], 422]
