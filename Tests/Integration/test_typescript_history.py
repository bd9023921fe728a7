"""Logs, large results and reruns of completed jobs, against `useTestTribe` and a real node."""
import imitation
import pytest
from application import Application
from imitation import PRELUDE, Run

application = imitation.application


@pytest.fixture
def run(application: Application, key: str) -> Run:
    return lambda code: application.run(PRELUDE + code, key=key)


def test_each_line_is_kept_once_with_its_attempt_and_step(run: Run) -> None:
    assert run("""
        const { id } = await add('a', null)
        const handler = async (_, { log, step, attempt }) => {
          log('begins')
          await Promise.all(['left', 'right'].map(name => step.run(name, async () => log(await name, { n: 1n }))))
          log('ends', undefined, attempt === 1 ? 'error' : 'debug')
          if (attempt === 1) throw new Error('broken')
        }
        await work('a', handler, { max: 1, onError() {} })
        await tribe.retryJob(id)
        await work('a', handler, { max: 1 })
        const { lines, next, dropped, state } = await tribe.getJobLog(id)
        return [
          lines.map(line => [line.attempt, line.level, line.text, line.step ?? null, line.fields ?? null]),
          next, dropped, state, (await tribe.getJobLog(id, { from: 4 })).lines.length,
          await tribe.getJobLog('0'.repeat(16))]""") == [[
            [1, "info", "begins", None, None], [1, "info", "left", "left", {"n": "1"}],
            [1, "info", "right", "right", {"n": "1"}], [1, "error", "ends", None, None],
            [2, "debug", "ends", None, None]], 5, 0, "completed", 1, None]


def test_a_line_that_cannot_be_kept_whole_is_cut(run: Run) -> None:
    assert run("""
        const { id } = await add('a', null)
        const circle = {}
        circle.self = circle
        const deep = JSON.parse('['.repeat(70) + ']'.repeat(70))
        await work('a', (_, { log }) => {
          for (const fields of [circle, deep, 'x'.repeat(5000), ['\\ud800'], () => 1]) log('a', fields)
          log('€'.repeat(5000))
          log('a\\ud800')
          log(Object.create(null))
        }, { max: 1 })
        return (await tribe.getJobLog(id)).lines.map(line => [line.text.length, line.cut, 'fields' in line])
        """) == [[length, True, False] for length in (1, 1, 1, 1, 1, 1365, 1)]


def test_a_job_and_its_step_keep_results_of_a_mebibyte(run: Run) -> None:
    assert run("""
        const { id } = await add('a', null)
        await work('a', (_, { step }) => step.run('rows', () => 'x'.repeat((1 << 20) - 2)), { keepResult: true })
        return (await tribe.getJob(id)).result.length""") == (1 << 20) - 2


def test_a_completed_job_is_found_by_its_end_and_runs_again_from_a_step(run: Run) -> None:
    assert run("""
        const { id } = await add('a', null)
        const seen = []
        const handler = async (_, { step }) => { for (const name of 'xy') await step.run(name, () => seen.push(name)) }
        await work('a', handler)
        const end = Date.parse((await tribe.getJob(id)).finishedAt)
        for (const name of ['endedAfter', 'endedBefore']) {
          for (const time of [new Date(end), new Date(end + 1).toISOString()]) {
            seen.push(!(await tribe.listJobs({ queue: key, [name]: time }).next()).done)
          }
        }
        for (const completed of [false, true]) seen.push(await tribe.retryJob(id, { from: 'y', completed }))
        await work('a', handler)
        return seen""") == ["x", "y", True, False, False, True, False, True, "y"]


def test_a_completed_job_that_a_newer_one_has_replaced_needs_force(run: Run) -> None:
    assert run("""
        const { id } = await add('a', 1, { replace: 'k' })
        await work('a', () => {})
        await add('a', 2, { replace: 'k' })
        await work('a', () => {})
        return [await tribe.retryJob(id, { completed: true }), await tribe.retryJob(id, { force: true })]
        """) == [False, True]
