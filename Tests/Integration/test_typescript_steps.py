"""Jobs with steps in the client. Each test runs against `useTestTribe` and against a real node."""
import pytest
import test_typescript_imitation
from application import Application
from test_typescript_imitation import PRELUDE, Run, in_time

application = test_typescript_imitation.application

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
        await tribe.retryJob(id)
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
    ("await step.run('a', () => 'é'.repeat(40_000))", "64 KiB"),
    ("for (let n = 0; n < 18; n++) await step.run(`${n}`, () => 'x'.repeat(60_000))", "'17' cannot be kept"),
    ("await step.run('a', () => 1); await step.run('a', note('twice'))", "used twice"),
    ("await step.run('', note('nameless'))", "needs a name"),
    ("await step.waitFor('a', new Date(NaN))", "valid Date"),
    ("await step.waitFor('a', 'soon')", "valid Date"),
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
