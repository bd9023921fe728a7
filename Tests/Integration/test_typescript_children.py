"""Children and debounce in the client. Tests with `run` go against `useTestTribe` and against a real node."""
import imitation
import pytest
from application import Application
from imitation import PRELUDE, Run, in_time

application = imitation.application

# `once` gives the test's parent one run, and returns its state.
HELPERS = """
    const id = kept[key] ??= (await add('parent', 1)).id
    const once = handler => work('parent', (_, { step }) => handler(step), { max: 1 }).then(() => stateOf(id))
    const child = (payload, options) => ({ type: 'child', payload, ...options })
    const edit = (payload, times, type = 'index') => add(type, payload, { debounce: { key, for: '1h', ...times } })
    const seen = []
"""


@pytest.fixture
def run(application: Application, key: str) -> Run:
    return lambda code, **values: application.run(PRELUDE + HELPERS + code, key=key, **values)


def counts(completed: int = 0, dead: int = 0, cancelled: int = 0, **more: int) -> dict[str, int]:
    return {"completed": completed, "dead": dead, "cancelled": cancelled, **more}


def test_a_join_ends_with_the_last_child_and_keeps_its_counts(run: Run) -> None:
    assert run("""
        const handler = async step => seen.push(
          await step.spawn('a', [child(5n, { onComplete: { type: 'next' } }), child(2, { maxAttempts: 1 }), child(3)]),
          await step.join('all', '1h'))
        const next = handler => work('child', handler, { max: 1 })
        let deadId
        await once(handler)
        await next(payload => seen.push(typeof payload))
        await next((_, job) => fail(deadId = job.id))
        seen.push(await tribe.notifyJob(id, 'all'), await stateOf(id))
        await next((_, job) => tribe.cancelJob(job.id))
        await tribe.retryJob(deadId)
        return [await once(handler), seen, (await tribe.getJob(id)).children]
        """) == ["completed", ["bigint", False, "scheduled", {"count": 3}, counts(1, 1, 1)],
                 counts(1, 0, 1, unfinished=1)]


def test_a_join_without_children_ends_at_once(run: Run) -> None:
    assert run("""
        await once(async step => seen.push(
          await step.join('a', '1h'), await step.spawn('b', []), await step.join('c', 0)))
        return [seen, 'children' in await tribe.getJob(id)]""") == [[counts(), {"count": 0}, counts()], True]


def test_a_join_that_has_run_out_stays_so_and_the_next_counts_all_children(run: Run) -> None:
    run("await once(step => step.spawn('a', [child(1)]).then(() => step.join('first', '200ms')))")
    in_time(run, "await stateOf(id) !== 'scheduled'")
    assert run("""
        await work('child', () => {})
        await once(async step => seen.push(await step.join('first', '1h'), await step.join('second', '1h')))
        return seen""") == [None, counts(1)]


@pytest.mark.parametrize("jobs, reason", [
    ("child(2, { queue: 'another' })", "queue"), ("child(2, { unique: 'a' })", "/jobs/1/unique"),
    ("child(2, { debounce: { key, for: 1 } })", "/jobs/1/debounce"), ("child(2, { delay: 'soon' })", "soon"),
    ("child(2, { tags: [...'0123456789'] })", "/jobs/1/tags"), ("child('x'.repeat(1 << 20))", "413"),
    ("...Array(6).fill(child('x'.repeat(1e6)))", "413"), ("...Array(1000).fill(child(2))", "in pages")])
def test_a_refused_spawn_adds_no_child_and_makes_the_parent_dead(run: Run, jobs: str, reason: str) -> None:
    job = run(f"await once(step => step.spawn('a', [child(1), {jobs}])); return tribe.getJob(id)")
    assert (job["state"], job.get("children")) == ("dead", None)
    assert reason in job["attempts"][0]["error"]["message"]


def test_an_early_notification_does_not_pass_for_the_counts(run: Run) -> None:
    assert run("await tribe.notifyJob(id, 'all', 1); return once(step => step.join('all', '1h'))") == "dead"


def test_with_replay_each_spawn_ends_a_run_and_children_may_have_children() -> None:
    with Application() as application:
        assert application.run("""
            const test = tribe.useTestTribe({ replay: true })
            const runs = [0, 0, 0]
            await tribe.enqueue('tree', 0)
            const { completed } = await test.drain({ async tree(depth, { step }) {
              runs[depth]++
              if (depth === 2) return
              for (const name of ['left', 'right']) await step.spawn(name, [{ type: 'tree', payload: depth + 1 }])
              await step.join('both', '1h')
            } })
            return [runs, completed.map(job => job.payload).slice(-2)]""") == [[3, 6, 4], [1, 0]]


def test_a_debounced_job_gets_each_payload_as_it_was_given(run: Run) -> None:
    assert run("""
        for (const payload of [1, 5n, '$bigint:5', undefined]) {
          const { id, duplicate } = await edit(payload)
          seen.push([duplicate, (await tribe.getJob(id)).payload === (payload ?? null)])
        }
        return seen""") == [[False, True], *[[True, True]] * 3]


@pytest.mark.parametrize("first, second, hours", [({}, {"for": "2h"}, 2), ({"for": "2h"}, {}, 1)])
def test_each_debounced_enqueue_sets_the_time_anew(run: Run, first: dict, second: dict, hours: int) -> None:
    assert run("""
        await edit(1, first)
        const { runAt, enqueuedAt } = await tribe.getJob((await edit(2, second)).id)
        return Math.round((Date.parse(runAt) - Date.parse(enqueuedAt)) / 3_600_000)
        """, first=first, second=second) == hours


@pytest.mark.parametrize("times, runs", [({}, [19, 39]), ({"max": "15m"}, [29])])
def test_steady_changes_put_an_imitated_job_off_only_up_to_its_maximum(times: dict, runs: list[int]) -> None:
    with Application() as application:
        assert application.run("""
            const test = tribe.useTestTribe()
            const runs = []
            for (let edit = 0; edit < 40; edit++) {
              await tribe.enqueue('index', edit, { debounce: { key: 'a', for: '1m', ...times } })
              test.advance('30s')
              await test.drain({ index: payload => runs.push(payload) })
            }
            return runs""", times=times) == runs


def test_a_debounce_key_belongs_to_a_type_until_its_job_starts_or_ends(run: Run) -> None:
    assert run("""
        const first = await edit(1)
        await tribe.retryJob(first.id)
        const answers = [await edit(2), await edit(3, {}, 'other')]
        await work('index', payload => fail(seen.push(payload)))
        answers.push(await edit(4))
        await tribe.cancelJob(answers.at(-1).id)
        answers.push(await edit(5))
        return [seen, answers.map(answer => answer.duplicate)]""") == [[2], [True, False, False, False]]


def test_debounce_is_refused_where_it_makes_no_sense(run: Run) -> None:
    assert run("""
        const debounce = { key, for: '1h' }
        return Promise.all([
          ...[{ max: '1m' }, { for: 0 }, { for: undefined }, { key: '' }, { most: 1 }].map(times => edit(1, times)),
          ...[{ unique: key }, { delay: 1 }, { runAt: new Date() }].map(more => add('a', 1, { debounce, ...more })),
          add('a', 1, { onDead: { type: 'b', debounce } }), tribe.schedule('a', '0 3 * * *', 'a', 1, { debounce }),
        ].map(call => call.catch(error => error.status)))""") == [422] * 10
