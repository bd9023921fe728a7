"""Sequences, and a retry from a step, in the client. The tests go against `useTestTribe` and a real node."""
import imitation
import pytest
from application import Application
from imitation import PRELUDE, Run, in_time

application = imitation.application

# `runAll` does the due events, and fails those that it is given.
HELPERS = """
    const seen = []
    const event = async (payload, options) => (await add('event', payload, { sequence: 'a', ...options })).id
    const runAll = (...failing) => work('event', name => { seen.push(name); if (failing.includes(name)) fail() })
    const statusOf = call => call.catch(error => error.status)
    async function line(filter) {
      const jobs = []
      for await (const job of tribe.listJobs({ queue: key, sequence: 'a', ...filter })) jobs.push(job)
      return jobs.map(job => `${job.payload} ${job.state}`)
    }
"""


@pytest.fixture
def run(application: Application, key: str) -> Run:
    return lambda code, **values: application.run(PRELUDE + HELPERS + code, key=key, **values)


def test_a_retrying_job_stays_first_while_other_sequences_go_on(run: Run) -> None:
    assert run("""
        const paid = await event('paid', { backoff: { base: '1h' } })
        await event('shipped', { priority: 9 })
        const last = await event('refunded')
        await event('other', { sequence: 'b' })
        await runAll('paid')
        const { sequence, behind } = await tribe.getJob(last)
        const waiting = [await line(), sequence, behind === paid, await tribe.retryJob(last, { force: true })]
        await tribe.retryJob(paid)
        await runAll()
        return [waiting, seen, await line()]""") == [
            [["paid retrying", "shipped held", "refunded held"], {"key": "a", "onDead": "block"}, True, False],
            ["paid", "other", "paid", "shipped", "refunded"], []]


def test_calls_that_are_not_awaited_keep_their_order_across_types_and_batches(run: Run) -> None:
    assert run("""
        const job = (payload, queue = key) => ({ type: 'many', payload, queue, sequence: 'a' })
        await Promise.all([
          event(0), tribe.enqueueMany([job(-1, `${key}-other`), job(1), job(2)]), add('more', 3, { sequence: 'a' }),
          ...[4, 5, 6].map(number => event(number))])
        return line()""") == ["0 ready", *(f"{number} held" for number in range(1, 7))]


def test_a_waiting_or_delayed_job_holds_up_the_others_until_it_is_cancelled(run: Run) -> None:
    assert run("""
        const ids = [await event(1), await event(2), await event(3, { delay: '1h' }), await event(4)]
        await work('event', (_, { step }) => step.waitFor('review', '1h'))
        for (const index of [1, 0, 2]) {
          await tribe.cancelJob(ids[index], { force: true })
          seen.push(await line())
        }
        return seen""") == [["1 scheduled", "3 held", "4 held"], ["3 scheduled", "4 held"], ["4 ready"]]


def test_an_overtaken_job_needs_force_and_joins_the_end(run: Run) -> None:
    assert run("""
        const dead = await event(1, { maxAttempts: 1, sequence: { key: 'a', onDead: 'continue' } })
        await event(2, { backoff: { base: '1h' } })
        await runAll(1, 2)
        return [await tribe.retryJob(dead), await tribe.retryJob(dead, { force: true }), await line()]
        """) == [False, True, ["2 retrying", "1 held"]]


def test_a_blocking_dead_job_keeps_its_place_and_needs_no_force(run: Run) -> None:
    assert run("""
        const dead = await event(1, { maxAttempts: 1 })
        await runAll(1)
        await event(2)
        await runAll()
        const blocked = [await line(), await line({ state: 'held' }), await tribe.retryJob(dead)]
        await runAll()
        return [blocked, seen]""") == [[["1 dead", "2 held"], ["2 held"], True], [1, 1, 2]]


def test_a_parked_job_expires_when_its_turn_comes(run: Run) -> None:
    run("""
        kept[key] = [await event(1), await event(2, { expiresIn: '1ms' }), await event(3)]
        await add('clock', 1, { delay: '5ms' }).then(({ id }) => kept[key].push(id))""")
    in_time(run, "await stateOf(kept[key][3]) === 'ready'")
    assert run("""
        const before = await stateOf(kept[key][1])
        await runAll()
        return [before, (await tribe.getJob(kept[key][1])).expired, seen]""") == ["held", True, [1, 3]]


def test_a_duplicate_adds_no_place_and_a_parked_job_takes_no_slot_of_its_limit(run: Run) -> None:
    assert run("""
        const limit = { key: 'shop', concurrency: 1 }
        await event(1, { delay: '1h', unique: 'u' })
        await event(2, { unique: 'u' })
        await event(3, { limit })
        await event(4, { limit, sequence: 'b' })
        await runAll()
        return [seen, await line()]""") == [[4], ["1 scheduled", "3 held"]]


@pytest.mark.parametrize("application", ["real"], indirect=True)
def test_one_call_for_each_type_finishes_a_sequence_and_leaves_a_stuck_one(run: Run) -> None:
    assert run("""
        for (const delay of ['1h', 0]) await event('stuck', { delay, sequence: 'b' })
        await add('slow', 'first', { sequence: 'a' })
        await event('second')
        const slow = name => new Promise(resolve => setTimeout(() => resolve(seen.push(name)), 300))
        const began = performance.now()
        await Promise.all([work('slow', slow), runAll()])
        return [seen, performance.now() - began < 30_000]""") == [["first", "second"], True]


def test_a_wrong_sequence_is_refused(run: Run) -> None:
    assert run("""
        const wrong = ['', 'é'.repeat(129), 'a\\n', 7, [], {}, { key: 'a', onDead: 'stop' }, { key: 'a', more: 1 }]
        await event(1, { sequence: 'é'.repeat(128) })
        return Promise.all([...wrong.map(sequence => event(1, { sequence })), line({ queue: undefined })].map(statusOf))
        """) == [422] * 9


def test_a_child_with_a_sequence_makes_its_parent_dead(run: Run) -> None:
    job = run("""
        const id = await event(1)
        await work('event', (_, { step }) => step.spawn('a', [{ type: 'child', sequence: 'b' }]))
        return tribe.getJob(id)""")
    assert job["state"] == "dead"
    assert "A child cannot have a sequence" in job["attempts"][0]["error"]["message"]


def test_a_retry_from_a_join_counts_again_and_keeps_the_earlier_steps(run: Run) -> None:
    assert run("""
        const { id } = await add('checkout', 1, { maxAttempts: 1 })
        const checkout = () => work('checkout', async (_, { step }) => {
          await step.run('charge', () => seen.push('charged'))
          await step.spawn('labels', [{ type: 'label', maxAttempts: 1 }])
          if ((await step.join('labelled', '1h')).dead) fail()
          await step.run('ship', () => seen.push('shipped'))
        })
        const retryFrom = from => statusOf(tribe.retryJob(id, { from }))
        let child
        await checkout()
        const answers = [await retryFrom('labelled')]
        await checkout()
        await work('label', (_, job) => fail(child = job.id))
        await checkout()
        await tribe.retryJob(child)
        await work('label', () => {})
        for (const from of ['unknown', '', 'charge', 'labels', 'labelled']) answers.push(await retryFrom(from))
        await checkout()
        return [answers, seen, await tribe.retryJob(id, { from: 'ship', force: true })]
        """) == [[True, 422, 422, 422, 422, True], ["charged", "shipped"], False]


def test_a_retry_from_a_step_runs_the_later_ones_again_and_keeps_notifications(run: Run) -> None:
    assert run("""
        const { id } = await add('order', 1, { maxAttempts: 1 })
        const order = () => work('order', async (_, { step }) => {
          for (const name of 'ab') await step.run(name, () => seen.push(name))
          seen.push((await step.waitFor('review', '1h')).data)
          await step.run('c', () => seen.push('c'))
          fail()
        })
        await order()
        await tribe.notifyJob(id, 'review', 5)
        await order()
        const refused = await statusOf(tribe.retryJob(id, { from: 'review' }))
        await tribe.retryJob(id, { from: 'b' })
        await order()
        return [refused, seen]""") == [422, ["a", "b", 5, "c", "b", 5, "c"]]
