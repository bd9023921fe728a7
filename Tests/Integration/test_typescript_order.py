"""Implicit sequences, holds after a cancellation, and doubled schedules, against `useTestTribe` and a real node."""
import imitation
import pytest
from application import Application
from imitation import PRELUDE, Run, in_time

application = imitation.application

# `start` resolves once a handler has the next job. That handler goes on with `rest` when `end` is called.
HELPERS = """
    const seen = []
    const note = payload => { seen.push(payload) }
    const version = async (payload, options) => (await add('a', payload, { replace: 'k', ...options })).id
    const event = async (payload, options) => (await add('a', payload, { sequence: 's', ...options })).id
    const endOf = id => tribe.getJob(id).then(job => job.replaced ? 'replaced' : job.state)
    const start = (rest = () => {}, options = {}) => new Promise(started => {
      const working = work('a', async (_, job) => {
        await new Promise(goOn => started({ job, end: () => goOn() ?? working }))
        return rest(job)
      }, { max: 1, ...options })
    })
"""


@pytest.fixture
def run(application: Application, key: str) -> Run:
    return lambda code, **values: application.run(PRELUDE + HELPERS + code, key=key, **values)


@pytest.mark.parametrize("options", [{}, {"limit": {"key": "shop", "concurrency": 5}}])
def test_a_newer_job_waits_behind_a_running_one_and_still_takes_payloads(run: Run, options: object) -> None:
    assert run("""
        const old = await version(1, options)
        const { end } = await start()
        const [newer, newest] = [await version(2, options), await version(3, options)]
        const { state, behind, sequence = null, oneAtATime } = await tribe.getJob(newer)
        const isRetried = await tribe.retryJob(newer, { force: true })
        await end()
        await work('a', note)
        return [newer === newest, state, behind === old, sequence, oneAtATime, isRetried, seen]
        """, options=options) == [True, "held", True, None, True, False, [3]]


@pytest.mark.parametrize("newer_comes", ["during the run", "after it"])
@pytest.mark.parametrize("rest, attempts, states", [
    ("fail()", 2, ["replaced", "ready"]), ("fail()", 1, ["dead", "ready"]),
    ("await step.waitFor('review', '1h')", 2, ["replaced", "ready"]),
    ("await step.run('a', () => 1); await step.waitFor('review', '1h')", 2, ["replaced", "ready"]),
    ("await step.run('a', () => 1); fail()", 2, ["retrying", "held"]),
    ("await step.spawn('a', [{ type: 'child' }]); await step.join('all', '1h')", 2, ["scheduled", "held"])])
def test_an_outdated_job_is_replaced_unless_it_must_finish(
    run: Run, newer_comes: str, rest: str, attempts: int, states: list[str],
) -> None:
    assert run(f"""
        const old = await version(1, {{ maxAttempts, backoff: {{ base: '1h' }} }})
        const {{ end }} = await start(async ({{ step }}) => {{ {rest} }})
        if (isLate) await end()
        const newer = await version(2)
        await end()
        return [await endOf(old), await endOf(newer)]
        """, maxAttempts=attempts, isLate=newer_comes == "after it") == states


def test_process_queue_does_not_wait_behind_a_job_that_retries_much_later(run: Run) -> None:
    assert run("""
        await version(1, { backoff: { base: '1h' } })
        await work('a', (_, { step }) => step.run('a', () => 1).then(fail))
        const [newer, began] = [await version(2), performance.now()]
        await work('a', note, { time: '15s' })
        return [await stateOf(newer), performance.now() - began < 15_000]""") == ["held", True]


def test_a_restarted_job_goes_before_a_newer_one_that_has_not_started(run: Run) -> None:
    assert run("""
        const old = await version(1, { maxAttempts: 1 })
        await work('a', fail)
        const newer = await version(2)
        await tribe.retryJob(old, { force: true })
        const { behind } = await tribe.getJob(newer)
        await work('a', note)
        return [behind === old, seen]""") == [True, [1, 2]]


def test_a_job_whose_turn_has_come_keeps_the_place_of_its_enqueue(run: Run) -> None:
    run("await event(1); await event(2); kept.clock = (await add('clock', 1, { delay: '5ms' })).id")
    in_time(run, "await stateOf(kept.clock) === 'ready'")
    assert run("await add('a', 'backlog'); await work('a', note); return seen") == [1, 2, "backlog"]


def test_a_blocking_job_keeps_its_unique_key_past_its_deadline_until_it_is_cancelled(run: Run) -> None:
    run("""
        kept.ids = [await event(1, { unique: 'u', maxAttempts: 1, expiresIn: '1s' })]
        await work('a', fail)
        kept.ids.push(await event(2), (await add('clock', 1, { delay: '1s' })).id)""")
    in_time(run, "await stateOf(kept.ids[2]) === 'ready'")
    assert run("""
        const [dead, next] = kept.ids
        const blocked = [await event(3, { unique: 'u' }) === dead, await stateOf(dead), await stateOf(next)]
        return [blocked, await tribe.cancelJob(dead), await event(4, { unique: 'u' }) === dead]
        """) == [[True, "dead", "held"], True, False]
    in_time(run, "await stateOf(kept.ids[1]) === 'ready'")


def test_cancelling_by_tag_takes_a_blocking_job(run: Run) -> None:
    assert run("""
        const ids = [await event(1, { tags: [key], maxAttempts: 1 }), await event(2, { tags: [key] })]
        await work('a', fail)
        return [await tribe.cancelJobs({ tag: key }), ...await Promise.all(ids.map(stateOf))]
        """) == [2, "cancelled", "cancelled"]


def test_a_loop_that_cancels_a_sequence_from_its_front_lets_no_job_in(run: Run) -> None:
    assert run("""
        for (const payload of [1, 2, 3, 4]) await event(payload)
        for await (const { id } of tribe.listJobs({ queue: key, sequence: 's' })) {
          seen.push(await stateOf(id))
          await tribe.cancelJob(id)
        }
        return seen""") == ["ready", "held", "held", "held"]


@pytest.mark.parametrize("enqueue", ["event", "version"])
@pytest.mark.parametrize("rest", ["() => {}", "fail", "({ step }) => step.run('a', note)"])
def test_the_next_job_waits_until_a_cancelled_handler_has_stopped(run: Run, enqueue: str, rest: str) -> None:
    run(f"""
        kept.first = await {enqueue}(1)
        kept.running = await start({rest}, {{ lease: '1500ms' }})
        kept.next = await {enqueue}(2)
        await tribe.cancelJob(kept.first)
        kept.clock = (await add('clock', 1, {{ delay: '3s' }})).id
        kept.test?.advance('2s')""")
    in_time(run, "await stateOf(kept.clock) === 'ready'")
    assert run("""
        const { behind } = await tribe.getJob(kept.next)
        await kept.running.end()
        return [behind === kept.first, await stateOf(kept.first), await stateOf(kept.next)]
        """) == [True, "cancelled", "ready"]


@pytest.mark.parametrize("is_repeated", [False, True])
def test_force_lets_the_next_job_start_beside_a_cancelled_handler(run: Run, is_repeated: bool) -> None:
    assert run("""
        const [first, next] = [await event(1), await event(2)]
        const { end } = await start()
        if (isRepeated) await tribe.cancelJob(first)
        const found = [await tribe.cancelJob(first, { force: true }), await stateOf(next)]
        await end()
        return found""", isRepeated=is_repeated) == [True, "ready"]


@pytest.mark.parametrize("application", ["imitated"], indirect=True)
def test_a_handler_that_hangs_holds_its_sequence_for_ten_minutes(run: Run) -> None:
    assert run("""
        const [first, next] = [await event(1), await event(2)]
        const { end } = await start()
        await tribe.cancelJob(first)
        for (const span of ['9m', '1m']) {
          kept.test.advance(span)
          seen.push(await stateOf(next))
        }
        await end()
        return seen""") == ["held", "ready"]


def test_a_schedule_is_not_doubled_in_another_queue_unless_that_is_meant(run: Run, key: str) -> None:
    assert run("""
        const store = (suffix, type, options) => tribe.schedule(key, '0 3 1 1 *', type, null, {
          queue: key + suffix, ...options,
        }).then(() => 'stored', ({ status, code, queue }) => [status, code, queue])
        return [await store('', 'a'), await store('2', 'a'), await store('2', 'a', { alsoInOtherQueues: false }),
          await store('3', 'b'), await store('2', 'a', { alsoInOtherQueues: true }), await store('2', 'a')]
        """) == ["stored", [409, "conflict", key], [409, "conflict", key], "stored", "stored", "stored"]
