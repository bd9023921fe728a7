"""Listing and cancelling children in the client. Tests with `run` go against `useTestTribe` and against a real node."""
import re

import imitation
import pytest
from application import Application
from imitation import PRELUDE, Run
from servers import REPOSITORY

application = imitation.application

# `once` gives the next job of a type one run.
HELPERS = """
    const once = (type, handler, options) => work(type, (_, { step }) => handler(step), { max: 1, ...options })
    const list = async filter => {
      const jobs = []
      for await (const job of tribe.listJobs(filter)) jobs.push(job)
      return jobs
    }
    const { id } = await add('parent', 0, { onComplete: { type: 'refund' } })
"""

# What the manual's examples call. The bank honours idempotency keys, and refuses the payouts in `closed`.
PAYOUTS = """
    const test = tribe.useTestTribe({ replay: true })
    const { listJobs } = tribe
    const handlers = {}, transfers = new Map(), paid = new Set(), closed = new Set(), mails = []
    const due = Array.from({ length: count }, () => crypto.randomUUID()).sort()
    let queries = 0
    const worker = (type, handler) => { handlers[type] = handler }
    const findDue = async ({ after, through = '~', limit }) =>
      (queries++, due.filter(id => id > after && id <= through && !paid.has(id)).slice(0, limit))
    const pay = (id, key) => {
      if (closed.has(id)) throw new tribe.Discard('closed')
      transfers.set(key, id)
      paid.add(id)
    }
    const sendMail = mail => { mails.push(mail) }, summary = counts => counts
"""


@pytest.fixture
def run(application: Application, key: str) -> Run:
    return lambda code, **values: application.run(PRELUDE + HELPERS + code, key=key, **values)


def run_manual(code: str, count: int) -> object:
    """Runs `code` after both blocks of docs/children.md, without their types."""
    page = (REPOSITORY / "docs/children.md").read_text()
    first, second = re.findall(r"```ts\n(.*?)```", page, re.DOTALL)
    with Application() as application:
        blocks = re.sub(r": (string(\[\])?|Job)| as const", "", first + second)
        return application.run("const crypto = await import('node:crypto')" + PAYOUTS + blocks + code, count=count)


def test_the_manuals_payout_pays_once_when_it_is_started_again() -> None:
    assert run_manual("""
        const start = async () => {
          const { id } = await tribe.enqueue('monthly_payouts', null)
          await test.drain({ monthly_payouts: handlers.monthly_payouts })
          return id
        }
        await tribe.cancelJob(await start(), { children: false })
        await start()
        await test.drain(handlers)
        return [transfers.size, mails, queries]
        """, 1200) == [1200, [{"completed": 1200, "dead": 0, "cancelled": 0}], 2 * (3 + 3 + 1)]


def test_the_manuals_payout_spawns_more_ids_than_its_steps_could_hold() -> None:
    assert run_manual("""
        const { id } = await tribe.enqueue('monthly_payouts', null)
        await test.drain({ monthly_payouts: handlers.monthly_payouts })
        const { state, children } = await tribe.getJob(id)
        return [state, children.unfinished]""", 30_000) == ["scheduled", 30_000]


def test_the_manuals_report_names_the_unpaid_and_joins_again() -> None:
    mails, unpaid, state, transfers = run_manual("""
        worker('month', async (_, job) => {
          await job.step.spawn('pay', due.map(id => ({ type: 'payout', payload: id })))
          await reportUnpaid(job)
        })
        closed.add(due[1])
        const { id } = await tribe.enqueue('month', null)
        const { failed } = await test.drain(handlers)
        closed.clear()
        await tribe.retryJob(failed[0].id)
        await tribe.notifyJob(id, 'mended 1')
        await test.drain(handlers)
        return [mails, due[1], (await tribe.getJob(id)).state, transfers.size]""", 3)
    assert (mails, state, transfers) == ([f"Some payouts are unpaid.\n{unpaid}: closed"], "completed", 3)


@pytest.mark.parametrize(("options", "reason"), [("{}", "cancelled"), ("{ maxAttempts: 100 }", "down")])
def test_the_manuals_report_names_a_payout_that_is_cancelled_or_keeps_failing(options: str, reason: str) -> None:
    assert run_manual(f"""
        worker('month', async (_, job) => {{
          await job.step.spawn('pay', [{{ type: 'payout', payload: 'a', ...{options} }}])
          await reportUnpaid(job)
        }})
        worker('payout', () => {{ throw new Error('down') }})
        await tribe.enqueue('month', null)
        await test.drain(handlers)
        if ('{reason}' === 'cancelled') await tribe.cancelJob(test.jobs.find(job => job.type === 'payout').id)
        else test.advance('1d')
        await test.drain(handlers)
        return mails""", 0) == [f"Some payouts are unpaid.\na: {reason}"]


def test_children_are_listed_with_payload_result_and_error_but_without_follow_ups(run: Run) -> None:
    assert run("""
        await once('parent', step => step.spawn('a', [
          { type: 'good', payload: 5n, tags: ['a,b'] }, { type: 'bad', maxAttempts: 1 }, { type: 'late', payload: 3 }]))
        await once('good', () => ({ sent: true }), { keepResult: true })
        await once('bad', fail)
        const types = async filter => (await list(filter)).map(job => job.type)
        return [
          (await list({ parent: id })).map(job => [job.state, typeof job.payload, job.result ?? 'none', job.lastError]),
          await types({ parent: id, state: 'dead' }), await types({ parent: id, tag: 'a,b' }),
          await types({ parent: id, queue: 'another' }), await types({ queue: key, type: 'refund' }),
        ]""") == [
            [["ready", "number", "none", None],
             ["dead", "object", "none", {"class": "RangeError", "message": "too far"}],
             ["completed", "bigint", {"sent": True}, None]],
            ["bad"], ["good"], [], ["refund"]]


def test_a_list_has_all_pages(run: Run) -> None:
    assert run("""
        await once('parent', step => step.spawn('a', [...Array(450).keys()].map(payload => ({ type: 'a', payload }))))
        return (await list({ parent: id })).map(job => job.payload)""") == list(range(449, -1, -1))


def test_a_wrong_filter_is_refused(run: Run) -> None:
    assert run("""
        const filters = [{ parentId: id }, { parent: '' }, { parent: null }, { state: 'gone' }, { tag: '' }, id]
        return Promise.all(filters.map(filter => list(filter).catch(error => error.status)))""") == [422] * 6


def test_a_family_is_cancelled_through_finished_children_and_without_follow_ups(run: Run) -> None:
    assert run("""
        await once('parent', step => step.spawn('a', [{ type: 'done', onComplete: { type: 'refund' } }, { type: 'b' }]))
        await once('done', step => step.spawn('a', [{ type: 'grandchild', delay: '1h' }]))
        const cancel = tribe.cancelJob
        const answers = [await cancel(id, { children: false }), await cancel(id), await cancel(id)]
        answers.push(await cancel('0'.repeat(16)))
        return [answers, (await list({ queue: key })).map(job => `${job.type} ${job.state}`).sort()]
        """) == [[False, True, False, False], ["b cancelled", "done completed", "grandchild cancelled",
                                               "parent completed", "refund ready", "refund ready"]]


def test_children_that_were_spared_go_on_until_their_parent_is_cancelled_again(run: Run) -> None:
    assert run("""
        await once('parent', step => step.spawn('a', [{ type: 'a' }]).then(() => step.join('all', '1h')))
        const alone = await tribe.cancelJob(id, { children: false })
        const before = (await tribe.getJob(id)).children.unfinished
        const together = await Promise.all([id].map(tribe.cancelJob))
        const { state, children } = await tribe.getJob(id)
        return [alone, before, together, state, children.cancelled]""") == [True, 1, [True], "cancelled", 1]


def test_the_function_of_a_spawn_may_fail_and_is_not_called_once_it_is_saved(run: Run) -> None:
    assert run("""
        const answers = [fail, () => ({ data: null, error: { message: 'down' } }), async () => [{ type: 'a' }]]
        const states = []
        for (let run = 0; run < 4; run++) {
          await once('parent', async step => {
            await step.spawn('a', () => answers.shift()())
            await step.waitFor('pause', '1h')
          })
          states.push(await stateOf(id))
          if (run < 3) await tribe.retryJob(id, { force: true })
        }
        return [states, (await list({ parent: id })).length]
        """) == [["retrying", "retrying", "scheduled", "completed"], 1]


def test_a_drain_takes_jobs_in_the_order_of_a_plain_sort() -> None:
    with Application() as application:
        taken, expected = application.run("""
            Date.now = () => 1_800_000_000_000
            const test = tribe.useTestTribe()
            let seed = 1
            const below = limit => (seed = seed * 48271 % 2147483647) % limit
            const taken = [], expected = []
            const take = (_, job) => { taken.push(job.id) }
            for (let round = 1; round <= 10; round++) {
              for (let count = 0; count < 100; count++) {
                const start = below(4) ? { delay: below(30) } : { debounce: { key: `${below(9)}`, for: 1 + below(30) } }
                await tribe.enqueue('abc'[below(3)], 0, { queue: `q${below(3)}`, priority: below(10), ...start })
              }
              for (const { id } of test.jobs) if (!below(5)) await (below(2) ? tribe.cancelJob(id) : tribe.retryJob(id))
              test.advance(10)
              expected.push(...test.jobs.filter(job => job.type !== 'c' && job.runAt <= Date.now() + round * 10_000)
                .sort((a, b) => b.options.priority - a.options.priority || a.runAt - b.runAt).map(job => job.id))
              await test.drain({ a: take, b: take })
            }
            return [taken, expected]""")
    assert taken == expected and len(taken) > 300
