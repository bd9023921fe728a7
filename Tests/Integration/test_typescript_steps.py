"""Jobs with steps in the client. Each test runs against `useTestTribe` and against a real node."""
import imitation
import pytest
from application import Application
from imitation import PRELUDE, Run, in_time

application = imitation.application

# `once` gives the test's job one run, and returns its state. `note` makes the function of a step.
STEPS = """
    const id = kept[key] ??= (await add('a', 1, { tags: [key], maxAttempts: 2, backoff: { base: '1h' } })).id
    const once = (handler, options) =>
      work('a', (_, job) => handler(job.step, job), { max: 1, ...options }).then(() => stateOf(id))
    const seen = []
    const note = word => () => { seen.push(word) }
    const lastError = async () => (await tribe.getJob(id)).attempts.at(-1).error
"""


@pytest.fixture
def run(application: Application, key: str) -> Run:
    return lambda code, **values: application.run(PRELUDE + STEPS + code, key=key, **values)


def test_a_finished_step_is_skipped_and_a_failed_one_keeps_its_key(run: Run) -> None:
    assert run("""
        const handler = async step => {
          await step.run('charge', note('charge'))
          await step.run('thé 1', key => seen.push(key.replace(id, 'ID')) > 3 || fail())
        }
        const states = []
        for (let count = 0; count < 3; count++) states.push(await tribe.retryJob(id) && await once(handler))
        return [states, seen]""") == [["retrying", "dead", "completed"], ["charge", *["ID:th%C3%A9%201"] * 3]]


def test_each_new_result_gives_the_job_its_attempts_again(run: Run) -> None:
    assert run("""
        for (const name of ['a', 'b', 'c', 'c']) {
          await tribe.retryJob(id)
          seen.push(await once(step => step.run(name, () => 1).then(fail)))
        }
        return [seen, (await tribe.getJob(id)).attempts.map(({ number }) => number)]
        """) == [["retrying", "retrying", "retrying", "dead"], [1, 1, 1, 2]]


def test_a_result_is_the_same_in_the_first_run_and_in_later_ones(run: Run) -> None:
    assert run("""
        const { inspect } = await import('node:util')
        const values = [new Date(0), new Set([5n]), '$date:x', null, undefined, 0, new URL('a:b'), '😀'.slice(0, 1)]
        const handler = async step => {
          const results = await Promise.all(values.map((value, index) => step.run(`${index}`, () => value)))
          seen.push(results.map(result => inspect(result)))
          await step.waitFor('0', '1h')
        }
        await once(handler)
        await tribe.retryJob(id, { force: true })
        await once(handler)
        return seen""") == [["1970-01-01T00:00:00.000Z", "Set(1) { 5n }", "'$date:x'", "null", "undefined",
                             "0", "'a:b'", r"'\ud83d'"]] * 2


def test_a_wait_runs_no_catch_or_finally_and_uses_no_attempt(run: Run) -> None:
    assert run("""
        const counts = await work('a', (_, { step }) => step.waitFor('nap', '1h').finally(note('finally')))
        const { state, attempt } = await tribe.getJob(id)
        return [counts, state, attempt, seen]""") == [{"done": 0, "failed": 0}, "scheduled", 0, []]


def test_a_wait_keeps_its_first_deadline_and_then_takes_no_notification(run: Run) -> None:
    run("await once(step => step.waitFor('review', '1s'))")
    in_time(run, "await stateOf(id) === 'ready'")
    assert run("""return [await tribe.notifyJob(id, 'review'), await once(async step => seen.push(
        await step.waitFor('review', '3d'), await step.waitFor('past', new Date(0)), await step.waitFor('none', -1)
        )), seen]""") == [False, "completed", [None] * 3]


def test_the_first_notification_stands_whether_early_or_awaited(run: Run) -> None:
    assert run("""
        const handler = async step => {
          const [early, review] = [await step.waitFor('early', '3d'), await step.waitFor('review', '3d')]
          seen.push(Object.keys(early), review.data.getTime())
        }
        return [
          await tribe.notifyJob(id, 'early'), await once(handler),
          await tribe.notifyJob({ tag: key }, 'review', new Date(5)), await tribe.notifyJob(id, 'review', 6),
          await once(handler), await tribe.notifyJob(id, 'review'), await tribe.notifyJob(id, 'new'), seen]
        """) == [True, "scheduled", True, True, "completed", True, False, [["data"], 5]]


def test_a_tag_reaches_all_its_jobs_and_no_others(run: Run) -> None:
    assert run("""
        const tag = `${key}, a+b&c`
        for (const tags of [[tag], [tag], [tag], []]) seen.push((await add('b', 1, { tags })).id)
        await tribe.cancelJob(seen[0])
        const targets = [{ tag, queue: 'another' }, { tag: `${key}-` }, 'unknown', '', { tag, queue: key }]
        return [...await Promise.all(targets.map(target => tribe.notifyJob(target, 'go'))),
          (await work('b', (_, { step }) => step.waitFor('go', '1h'))).done]""") == [False] * 4 + [True, 2]


@pytest.mark.parametrize("arguments, code", [
    ("{ tag: '' }, 'go'", "invalid_option"), ("undefined, 'go'", "invalid_option"), ("id, ''", "invalid_body"),
    ("id, 'go', 'x'.repeat(70_000)", "invalid_body")])
def test_a_wrong_notification_is_refused(run: Run, arguments: str, code: str) -> None:
    assert run(f"return tribe.notifyJob({arguments}).catch(error => error.code)") == code


@pytest.mark.parametrize("failure", ["fail", "() => ({ data: null, error: new RangeError('too far') })"])
@pytest.mark.parametrize("afterwards", ["() => {}", "() => step.run('refund', note('refund'))"])
def test_an_error_in_a_step_fails_the_attempt_even_if_it_is_caught(run: Run, failure: str, afterwards: str) -> None:
    assert run(f"""
        return [await once(step => step.run('charge', {failure}).catch({afterwards})), (await lastError()).class, seen]
        """) == ["retrying", "RangeError", []]


def test_open_steps_finish_before_a_failure_is_reported(run: Run) -> None:
    assert run("""
        await once(step => {
          const slow = step.run('slow', () => failing.catch(() => stateOf(id)))
          const failing = step.run('failing', fail)
          return Promise.all([slow, failing])
        })
        await tribe.retryJob(id)
        await once(async step => seen.push(await step.run('slow', () => 'again')))
        return seen""") == ["leased"]


def test_a_step_that_is_not_awaited_still_counts(run: Run) -> None:
    assert run("return once(step => { step.run('forgotten', fail) })") == "retrying"


def test_a_cancelled_job_stops_at_its_step(run: Run) -> None:
    assert run("""
        return [await once((step, { signal }) => {
          signal.onabort = note('aborted')
          return step.run('charge', () => tribe.cancelJob(id)).finally(note('finally'))
        }), seen]""") == ["cancelled", ["aborted"]]


@pytest.mark.parametrize("mistake, words", [
    ("await step.run('a', () => { const loop = {}; return loop.loop = loop })", "cannot be encoded"),
    ("await step.run('a', () => 'é'.repeat(600_000))", "1024 KiB"),
    ("for (let n = 0; n < 5; n++) await step.run(`${n}`, () => 'x'.repeat(1_000_000))", "'4' cannot be kept"),
    ("await step.run('a', () => 1); await step.run('a', note('twice'))", "used twice"),
    ("await step.run('', note('nameless'))", "needs a name"),
    ("await step.waitFor('a', new Date(NaN))", "valid Date"),
    ("await step.waitFor('a', 'soon')", "valid Date"),
    ("await step.waitFor('a', '2031-02-28T09:00:00')", "valid Date"),
    ("await step.try('a', note('tried'), { attempts: 0 })", "number of attempts"),
    ("await step.run('a', () => ({ '$tribe.failure': {} }))", "reserved member"),
    *((f"await step.waitForAny('a', {events}, '1h')", "1 to 16 events")
      for events in ["[]", "['a']", "['b', 'b']", "['']", "'b'", "[...'bcdefghijklmnopqr']"]),
    ("await tribe.notifyJob(id, 'a'); await step.waitForAny('a', ['b'], '1h')", "its own name"),
    ("await step.waitFor('a', '4000d')", "cannot be kept"),
    ("await step.run('a', () => step.waitFor('b', '1h'))", "overlaps"),
    ("await Promise.all([step.run('a', note('beside')), step.waitFor('b', '1h')])", "overlaps"),
    ("await Promise.all([step.waitFor('b', '1h'), step.run('a', note('beside'))])", "overlaps"),
    ("await Promise.race([step.waitFor('a', '1h'), step.waitFor('b', '1h')])", "overlaps")])
def test_a_mistake_that_a_retry_would_repeat_ends_the_job(run: Run, mistake: str, words: str) -> None:
    state, seen, error = run(f"""
        return [await once(async step => {{ try {{ {mistake} }} catch {{ fail() }} }}), seen, await lastError()]""")
    assert (state, seen, error["class"]) == ("dead", [], "Discard")
    assert words in error["message"]


@pytest.mark.parametrize("options, seconds", [({"timeout": 30}, 10), ({}, 20)])
def test_a_long_run_leaves_its_next_step_to_a_new_one(run: Run, options: dict, seconds: int) -> None:
    assert run("""
        const handler = async step => {
          const value = performance.timeOrigin + seconds * 1000
          Object.defineProperty(performance, 'timeOrigin', { value, configurable: true })
          for (const name of ['first', 'second']) await step.run(name, note(name))
        }
        for (let count = 0; count < 2; count++) seen.push(await once(handler, options))
        return seen""", options=options, seconds=seconds) == ["first", "ready", "second", "completed"]


def test_a_stopped_worker_finishes_its_step_and_starts_no_other(run: Run) -> None:
    assert run("""
        await new Promise(resolve => {
          const worker = tribe.worker('a', async (_, { step }) => {
            await step.run('first', () => resolve(worker.stop()))
            await step.run('second', note('second'))
          }, { queue: key })
        })
        return [await stateOf(id), await once(step => step.run('first', note('again'))), seen]
        """) == ["ready", "completed", []]


def test_a_job_that_only_changes_runs_keeps_its_place(run: Run) -> None:
    assert run("""
        await once(async step => {
          await step.run('first', () => add('a', 'urgent', { priority: 9 }))
          Object.defineProperty(performance, 'timeOrigin', { value: performance.timeOrigin + 5000, configurable: true })
          await step.run('second', note('after its time'))
        }, { time: '5s' })
        await work('a', payload => seen.push(payload))
        return seen""") == [1, "urgent"]


def test_a_wait_takes_a_date_as_text(run: Run) -> None:
    assert run("""
        return [await once(async step => {
          seen.push(await step.waitFor('past', '2020-02-29T09:00:00+01:00'))
          await step.waitFor('future', new Date(Date.now() + 86_400_000).toJSON())
        }), seen]""") == ["scheduled", [None]]


def test_unfinished_jobs_decide_the_answer_to_a_tag(run: Run) -> None:
    assert run("""
        await tribe.notifyJob(id, 'go')
        await once(() => {})
        const alone = await tribe.notifyJob({ tag: key }, 'go')
        await add('a', 2, { tags: [key] })
        await once(step => step.waitFor('go', 0).then(() => step.waitFor('later', '1h')))
        return [alone, await tribe.notifyJob({ tag: key }, 'go')]""") == [True, False]


def test_an_error_names_its_step(run: Run) -> None:
    assert run("""
        await once(step => step.run('outer', () => step.run('inner', fail)))
        return (await lastError()).message""") == "too far (in the step 'inner')"


@pytest.mark.timed
def test_a_timeout_names_its_step_and_is_not_a_saved_failure(run: Run) -> None:
    assert run("""
        await once((step, { signal }) => step.try(
          'slow', () => new Promise((_, reject) => { signal.onabort = reject }), { attempts: 1 }), { timeout: '1s' })
        seen.push((await lastError()).message)
        await tribe.retryJob(id)
        await once(async step => seen.push(await step.try('slow', () => 1)))
        return seen""") == ["No result within 1000 ms (in the step 'slow')", {"value": 1}]


@pytest.mark.parametrize("work, options, calls, name", [
    ("fail()", {}, 4, "RangeError"), ("fail()", {"attempts": 1}, 1, "RangeError"),
    ("fail()", {"attempts": 9}, 4, "RangeError"), ("throw new tribe.Discard('too far')", {}, 1, "Discard"),
    ("return { data: null, error: new RangeError('too far') }", {}, 4, "RangeError"),
    ("return step.run('inner', fail)", {"attempts": 4}, 4, "RangeError")])
def test_try_saves_the_failure_of_its_last_attempt(run: Run, work: str, options: dict, calls: int, name: str) -> None:
    assert run(f"""
        const job = await add('b', 1, {{ maxAttempts: 4, backoff: {{ base: '1h' }} }})
        let calls = 0
        const handler = async (_, {{ step, attempt }}) => {{
          // This failure must not count against the next step.
          await step.run('before', () => attempt > 1 || fail())
          const tried = await step.try('a', () => {{ calls++; {work} }}, options)
          seen[0] ??= tried
          await step.waitFor('nap', '1h')
          seen.push(tried)
        }}
        while (!['completed', 'dead'].includes(await stateOf(job.id))) {{
          await tribe.retryJob(job.id, {{ force: true }})
          await work('b', handler)
        }}
        return [calls, ...seen]
        """, options=options) == [calls, *[{"failure": {"name": name, "message": "too far"}}] * 2]


@pytest.mark.parametrize("work", [
    "return 'x'.repeat(1_100_000)", "return step.run('a', fail).catch(fail)", "throw { digest: 'NEXT_REDIRECT' }",
    "throw new tribe.TribeError('open', 0, 'breaker_open')"])
def test_try_saves_only_failures_of_its_work(run: Run, work: str) -> None:
    assert run(f"""
        const handler = step => step.try('a', () => {{ {work} }}, {{ attempts: 1 }}).then(note('settled'))
        await once(handler, {{ waitsForBreakers: true }}).catch(signal => signal.digest ?? fail())
        await tribe.retryJob(id)
        await once(async step => seen.push(await step.try('a', () => 1)))
        return seen""") == [{"value": 1}]


def test_run_reads_the_success_of_a_try_and_discards_at_its_failure(run: Run) -> None:
    assert run("""
        await once(async step => {
          await step.try('good', () => 1)
          await step.try('bad', fail, { attempts: 1 })
          await step.waitFor('nap', '1h')
        })
        await tribe.retryJob(id, { force: true })
        return [await once(async step => {
          for (const name of ['good', 'bad']) seen.push(await step.run(name, () => 2))
        }), seen]""") == ["dead", [1]]


def test_wait_for_any_takes_the_earliest_event_and_does_not_use_it_up(run: Run) -> None:
    assert run("""
        await tribe.notifyJob(id, 'no', 1)
        await tribe.notifyJob(id, 'yes', 2)
        await once(async step => seen.push(await step.waitForAny('a', ['yes', 'no'], '1h'),
          await step.waitForAny('b', ['no'], 0), await step.waitForAny('c', ['a'], 0), await step.waitFor('no', 0)))
        return seen""") == [{"event": "no", "data": 1}, {"event": "no", "data": 1}, None, {"data": 1}]


def test_wait_for_any_is_woken_only_by_its_open_events(run: Run) -> None:
    assert run("""
        const handler = async step => {
          await step.waitFor('closed', 0)
          const { event, data } = await step.waitForAny('decision', ['closed', 'yes', 'no'], '1h')
          seen.push(`${event} at ${data.getTime()}`)
        }
        await once(handler)
        for (const name of ['decision', 'closed', 'other', 'no', 'yes']) {
          seen.push(`${await tribe.notifyJob(id, name, new Date(5))} ${await stateOf(id)}`)
        }
        await once(handler)
        return seen""") == [*["false scheduled"] * 2, "true scheduled", *["true ready"] * 2, "no at 5"]


def test_wait_for_any_leaves_a_late_event_to_the_next_wait(run: Run) -> None:
    run("await once(step => step.waitForAny('day 1', ['verified'], '1s'))")
    in_time(run, "await stateOf(id) === 'ready'")
    assert run("""
        seen.push(await tribe.notifyJob(id, 'verified', 1))
        await once(async step => {
          for (const day of [1, 2]) seen.push(await step.waitForAny(`day ${day}`, ['verified'], '1d'))
        })
        return seen""") == [True, None, {"event": "verified", "data": 1}]
