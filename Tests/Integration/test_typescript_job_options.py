"""Replacing, expiry, progress, batches and turns. Tests with `run` use both `useTestTribe` and a real node."""

import imitation
import pytest
from application import Application
from imitation import Run, in_time
from pushing import KEY, enqueue, job_in, pushed, pushing
from waiting import wait_until

application = imitation.application
run = imitation.run

SEEN = "const seen = []; const note = payload => { seen.push(payload) };"


def pass_time(run: Run) -> None:
    """Lets 300 ms pass, by the node's clock."""
    id = run("return (await add('clock', null, { delay: '300ms' })).id")
    in_time(run, f"await stateOf('{id}') === 'ready'")


def test_a_replacement_moves_the_job_either_way_and_brings_its_own_options(run: Run) -> None:
    assert run(SEEN + """
        const runAt = new Date(Date.now() + 86_400_000)
        const first = await add('a', 'first', { replace: 'k', priority: 7 })
        const second = await add('a', 'second', { replace: 'k', runAt, priority: 1 })
        const moved = await tribe.getJob(first.id)
        await add('a', new Set([3]), { replace: 'k' })
        await add('b', 'another type', { replace: 'k' })
        await work('a', note)
        return [first.duplicate, second.duplicate, second.id === first.id, moved.state, moved.payload, moved.priority,
          Date.parse(moved.runAt) === +runAt, seen.map(set => [...set])]
        """) == [False, True, True, "scheduled", "second", 1, True, [[3]]]


def test_a_job_that_is_replaced_by_a_due_one_keeps_its_place(run: Run) -> None:
    run("await add('a', 'old', { replace: 'k' }); await add('a', 'second')")
    pass_time(run)
    assert run(SEEN + "await add('a', 'new', { replace: 'k' }); await work('a', note); return seen") == [
        "new", "second"]


def test_replace_and_debounce_share_their_keys(run: Run) -> None:
    assert run(SEEN + """
        await add('a', 'debounced', { debounce: { key: 'k', for: '1h' } })
        const { duplicate } = await add('a', 'replaced', { replace: 'k' })
        await work('a', note)
        return [duplicate, seen]""") == [True, ["replaced"]]


@pytest.mark.parametrize("call", [
    "add('a', 1, { replace: 'k', unique: 'k' })", "add('a', 1, { replace: 'k', debounce: { key: 'k', for: 1 } })",
    "add('a', 1, { replace: '' })", "add('a', 1, { onDead: { type: 'b', replace: 'k' } })",
    "tribe.schedule(key, '0 3 * * *', 'a', 1, { queue: key, replace: 'k' })",
    "add('a', 1, { expiresIn: 0 })", "add('a', 1, { expiresIn: '366d' })",
    "tribe.enqueueMany([{ type: 'a', queue: key }, { type: 'a', queue: key, priority: 10 }])"])
def test_wrong_options_are_refused(run: Run, call: str) -> None:
    assert run(f"return [await {call}.catch(error => error.status), await work('a', fail)]") == [
        422, {"done": 0, "failed": 0}]


@pytest.mark.parametrize("option", ["replace: 'k'", "debounce: { key: 'k', for: '1ms' }"])
@pytest.mark.parametrize("first_run, between, state", [
    ("", "", "cancelled"), ("await job.step.run('saved', () => 1)", "", "completed"),
    ("await tribe.notifyJob(kept.old, 'news')", "", "completed"),
    ("", "await tribe.retryJob(kept.old, { force: true })", "completed")])
def test_an_old_payload_does_not_run_after_a_newer_job(
    run: Run, option: str, first_run: str, between: str, state: str,
) -> None:
    run(f"kept.old = (await add('a', 'old', {{ {option}, backoff: {{ base: '1500ms', jitter: 0 }} }})).id")
    in_time(run, "await stateOf(kept.old) === 'ready'")
    assert run(f"""
        await work('a', async (_, job) => {{ {first_run}; fail() }})
        const {{ duplicate }} = await add('a', 'new', {{ {option} }})
        {between}
        return duplicate""") is False
    in_time(run, "await stateOf(kept.old) !== 'retrying'")
    pass_time(run)

    payloads = ["new"] if state == "cancelled" else ["old", "new"]
    assert run(SEEN + "await work('a', note); return [seen, await stateOf(kept.old)]") == [payloads, state]


def test_an_expired_job_is_cancelled_and_a_retry_by_hand_runs_it(run: Run) -> None:
    assert run("""
        const runAt = new Date(Date.now() + 86_400_000)
        const later = await tribe.getJob((await add('a', 'later', { runAt, expiresIn: '1m' })).id)
        kept.id = (await add('a', 'expired', { expiresIn: '100ms' })).id
        await tribe.notifyJob((await add('a', 'only notified', { expiresIn: '100ms' })).id, 'news')
        await add('a', 'fresh', { expiresIn: 3600 })
        return Date.parse(later.startBy) - runAt""") == 60_000
    pass_time(run)

    assert run(SEEN + """
        await work('a', note)
        const { state, expired } = await tribe.getJob(kept.id)
        await tribe.retryJob(kept.id)
        await work('a', note)
        const retried = await tribe.getJob(kept.id)
        return [state, expired, seen, 'startBy' in retried, 'expired' in retried]
        """) == ["cancelled", True, ["fresh", "expired"], False, False]


@pytest.mark.parametrize("force", [False, True])
def test_a_retry_saves_a_ready_job_whose_deadline_has_passed(run: Run, force: bool) -> None:
    run("kept.id = (await add('a', 'late', { expiresIn: '100ms' })).id; await add('a', 'second')")
    pass_time(run)
    assert run(SEEN + """
        const isRetried = await tribe.retryJob(kept.id, { force })
        await work('a', note)
        return [isRetried, seen]""", force=force) == [True, ["late", "second"]]


@pytest.mark.parametrize("until, outcome", [
    ("started", [False, "cancelled", True, ["fresh"]]), ("finished", [False, "cancelled", True, ["fresh"]]),
    ("1h", [True, "ready", False, []])])
def test_an_expired_job_gives_up_its_unique_key_but_not_a_window(run: Run, until: str, outcome: list[object]) -> None:
    run("kept.id = (await add('a', 'old', { unique: { key: 'k', until }, expiresIn: '100ms' })).id", until=until)
    pass_time(run)
    assert run(SEEN + """
        const { duplicate } = await add('a', 'fresh', { unique: { key: 'k', until } })
        const { state, expired = false } = await tribe.getJob(kept.id)
        await work('a', note)
        return [duplicate, state, expired, seen]""", until=until) == outcome


def test_a_job_that_is_cancelled_by_hand_does_not_show_as_expired(run: Run) -> None:
    run("kept.ids = [(await add('a', 1, { expiresIn: '100ms' })).id, (await add('a', 2, { expiresIn: '1h' })).id]")
    pass_time(run)
    assert run("""
        for (const id of kept.ids) await tribe.cancelJob(id)
        return Promise.all(kept.ids.map(async id => (await tribe.getJob(id)).expired ?? false))""") == [False, False]


def test_a_replacement_computes_the_deadline_anew(run: Run) -> None:
    assert run("""
        const runAt = new Date(Date.now() + 86_400_000)
        const { id } = await add('a', 1, { replace: 'k', expiresIn: '1h' })
        await add('a', 2, { replace: 'k', runAt, expiresIn: '1m' })
        const moved = await tribe.getJob(id)
        await add('a', 3, { replace: 'k', runAt })
        return [Date.parse(moved.startBy) - runAt, 'startBy' in await tribe.getJob(id)]""") == [60_000, False]


def test_children_and_follow_ups_expire_but_a_job_with_steps_does_not(run: Run) -> None:
    run("""
        kept.parent = async (_, { step }) => {
          await step.spawn('child', [{ type: 'b', expiresIn: '100ms' }])
          await step.waitFor('nothing', '1100ms')
        }
        kept.id = (await add('a', 1, { expiresIn: '1s', onComplete: { type: 'b', expiresIn: 0.1 } })).id
        await work('a', kept.parent)""")
    in_time(run, "await stateOf(kept.id) === 'ready'")
    assert run("return work('a', kept.parent)") == {"done": 1, "failed": 0}
    pass_time(run)

    assert run("""
        await work('b', fail)
        const states = []
        for await (const job of tribe.listJobs({ queue: key, type: 'b' })) states.push(job.state)
        return states""") == ["cancelled", "cancelled"]


def test_a_schedule_takes_a_deadline(run: Run) -> None:
    assert run("""
        await tribe.schedule(key, '0 3 * * *', 'a', 1, { queue: key, expiresIn: '1h' })
        return tribe.unschedule(key, { queue: key })""") is True


def test_cancel_jobs_counts_the_unfinished_jobs_with_a_tag(run: Run) -> None:
    assert run("""
        const done = await add('done', 1, { tags: [key] })
        await work('done', () => {})
        const tagged = (_, delay) => ({ type: 'a', queue: key, delay, tags: [key] })
        await tribe.enqueueMany(Array.from({ length: 250 }, tagged))
        await add('a', 1, { tags: [key], queue: `${key}2` })
        const untagged = await add('a', 1)
        const cancel = queue => tribe.cancelJobs({ tag: key, queue })
        return [await cancel(key), await cancel(), await cancel(), await stateOf(done.id), await stateOf(untagged.id)]
        """) == [250, 1, 0, "completed", "ready"]


def test_many_jobs_are_enqueued_in_order_with_their_options(run: Run) -> None:
    assert run(SEEN + """
        const single = await add('a', 'once', { idempotencyKey: key })
        const answers = await tribe.enqueueMany([
          { payload: 1n }, { payload: 2, unique: 'u' }, { payload: 3, unique: 'u' }, { payload: 4, replace: 'r' },
          { payload: 5, replace: 'r' }, { payload: 6, delay: '1h' }, { payload: 'once', idempotencyKey: key },
        ].map(job => ({ type: 'a', queue: key, ...job })))
        await work('a', note)
        return [answers.map(answer => answer.duplicate), answers[6].id === single.id, typeof seen[1], seen.map(String)]
        """) == [[False, False, True, False, True, False, False], True, "bigint", ["once", "1", "2", "5"]]


def test_the_jobs_of_a_batch_share_their_idempotency_keys_with_enqueue(run: Run) -> None:
    assert run(SEEN + """
        const names = ['plain', ' clé\\t😀 ', '"quoted"']
        const jobOf = name => ({ type: 'a', queue: key, payload: { name }, idempotencyKey: name })
        const addAlone = async name => (await add('a', { name }, { idempotencyKey: name })).id
        const before = await addAlone(names[1])
        const answers = await tribe.enqueueMany([...names, names[0], undefined].map(jobOf))
        const ids = answers.map(answer => answer.id)
        const after = await Promise.all(names.map(addAlone))
        await work('a', note)
        return [ids[1] === before, ids[3] === ids[0], after.join() === ids.slice(0, 3).join(), seen.length]
        """) == [True, True, True, 4]


def test_a_reused_key_fails_only_its_own_job_of_a_batch(run: Run) -> None:
    assert run("""
        await add('a', 'first', { idempotencyKey: 'used' })
        const send = (...keys) => tribe.enqueueMany(
          keys.map((idempotencyKey, payload) => ({ type: 'a', queue: key, payload, idempotencyKey }))
        ).catch(async ({ code, ids }) =>
          [code, await Promise.all(ids.map(async id => id && (await tribe.getJob(id)).payload))])
        return [await send('new', 'used', undefined), await send('used', 'used'), await send('other', 'k'.repeat(513))]
        """) == [["idempotency_key_reused", [0, None, 2]], ["idempotency_key_reused", [None, None]],
                 ["invalid_body", [None, None]]]


def test_a_test_sees_only_the_idempotency_keys_that_it_gave() -> None:
    with Application() as application:
        assert application.run("""
            const test = tribe.useTestTribe()
            await tribe.enqueueMany([{ type: 'a' }, { type: 'a', idempotencyKey: 'k' }])
            return test.jobs.map(job => job.options)""") == [{}, {"idempotencyKey": "k"}]


def test_a_tag_reaches_more_jobs_than_one_request_takes(run: Run) -> None:
    assert run("""
        const job = { type: 'a', queue: key, tags: [key] }
        const answers = await tribe.enqueueMany(Array(2100).fill(job))
        const isNotified = await tribe.notifyJob({ tag: key }, 'go')
        const refusal = await tribe.notifyJob({ tag: `${key} of no job` }, '').catch(error => error.code)
        return [isNotified, refusal, await tribe.cancelJobs({ tag: key }), await stateOf(answers[2099].id)]
        """) == [True, "invalid_body", 2100, "cancelled"]


def test_jobs_that_end_together_each_get_their_own_ending(run: Run) -> None:
    assert run("""
        const jobs = [0, 1, 2, 3, 4].map(payload => ({ type: 'a', queue: key, payload }))
        const ids = (await tribe.enqueueMany(jobs)).map(answer => answer.id)
        const endings = [() => 'first', () => 'cancelled', fail, () => { throw new tribe.Discard('no') }, () => 'last']
        let cancelling
        const counts = await work('a', async number => {
          await (cancelling ??= tribe.cancelJob(ids[1]))
          return endings[number]()
        }, { concurrency: 5, keepResult: true })
        const ended = await Promise.all(ids.map(id => tribe.getJob(id)))
        return [counts, ended.map(job => job.result ?? job.state)]
        """) == [{"done": 2, "failed": 3}, ["first", "cancelled", "retrying", "dead", "last"]]


def test_progress_shows_while_a_job_runs_and_after_it(run: Run) -> None:
    run("""
        kept.id = (await add('a', 1)).id
        kept.work = work('a', async (_, job) => {
          kept.enqueuedAt = job.enqueuedAt
          for (let done = 0; done <= 40; done++) job.progress({ done })
          await new Promise(resolve => { kept.end = resolve })
          for (let done = 41; done <= 100; done++) job.progress({ done })
        })""")
    in_time(run, "(await tribe.getJob(kept.id)).progress?.done === 40")
    assert run("""
        kept.end()
        await kept.work
        const { state, progress, enqueuedAt } = await tribe.getJob(kept.id)
        return [state, progress, enqueuedAt === kept.enqueuedAt]""") == ["completed", {"done": 100}, True]


def test_a_pushed_job_reports_its_progress() -> None:
    with pushing() as cluster:
        node = cluster.nodes[0]
        with Application(f"http://127.0.0.1:{node.port}", TRIBE_SIGNING_KEY=KEY) as application:
            port = application.run("""
                const [{ createServer }, { text }] = [await import('node:http'), await import('node:stream/consumers')]
                const route = tribe.receive({ async import(_, job) {
                  for (let done = 0; done <= 40; done++) job.progress(done)
                  await new Promise(resolve => { kept.end = resolve })
                  for (let done = 41; done <= 100; done++) job.progress(done)
                } })
                const server = createServer(async (request, response) => {
                  const content = { method: 'POST', headers: request.headers, body: await text(request) }
                  response.writeHead((await route(new Request('http://shop/', content))).status).end()
                })
                await new Promise(resolve => server.listen(0, '127.0.0.1', resolve))
                return server.address().port""")
            id = enqueue(node, pushed(node, f"http://127.0.0.1:{port}/"), type="import")
            wait_until(lambda: node.get(f"/v1/jobs/{id}").get("progress") == 40, "the newest value shows", 20)
            application.run("kept.end()")
            job = job_in(node, id, "completed")
            assert (job["progress"], job["attempt"]) == (100, 1)


@pytest.mark.parametrize("concurrency, jobs, order", [
    (1, "A1 A2 A3 B1 B2 B3 C1", "A1 B1 A2 C1 A3 B2 B3"), (2, "A1 A2 A3 A4 B1", "A1 A2 B1 A3 A4"),
    (1, "A1 A2 -1 -2 B1", "A1 B1 A2 -1 -2"), (1, "A1 A2 B1 A3!", "A3! B1 A1 A2")])
def test_limit_keys_take_turns(run: Run, concurrency: int, jobs: str, order: str) -> None:
    """A job's letter is its key, `-` stands for none, and `!` for a high priority."""
    assert run(SEEN + """
        for (const name of jobs.split(' ')) {
          const limit = name[0] === '-' ? undefined : { key: name[0], concurrency }
          await add('a', name, { limit, priority: name.endsWith('!') ? 9 : 5 })
        }
        await work('a', note)
        return seen.join(' ')""", concurrency=concurrency, jobs=jobs) == order
