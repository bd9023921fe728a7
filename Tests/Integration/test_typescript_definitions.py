"""Declared jobs: what the compiler refuses, and how they run and are mended on a real node."""
import re
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from application import CLIENT, Application, JavaScriptError
from servers import Tribe

RIGHT = """
import { currentJob, defineJob, editJob, enqueueMany, processQueue, receive, schedule, worker } from './tribe'
import { createOutbox, useTestTribe, type PayloadSchema } from './tribe'

type Json = string | number | null | Json[] | { [name: string]: Json }
interface Mail { user: number; at: Date; seen?: Map<string, Date>; span?: [Date, bigint]; data?: Json; extra?: any }
const mail = defineJob<Mail>('mail', {
  queue: 'mail', maxAttempts: 5, sequence: m => `user:${m.user}`, tags: ['mail', m => m.at.toISOString()],
  limit: { key: m => `${m.user}`, concurrency: 1 },
})
const report = defineJob('report')
declare const schema: PayloadSchema<{ at: string }, { at: Date }>
const parsed = defineJob('parsed', { schema, unique: { key: ({ at }) => at.trim(), until: 'started' } })
const m = { user: 7, at: new Date() }
declare const query: (sql: string) => Promise<object[]>
const outbox = createOutbox({ query })

const added: Promise<{ id: string }> = mail.enqueue(m, { delay: '1h' })
report.enqueue()
enqueueMany([mail.prepare(m), parsed.prepare({ at: '2031' })])
outbox.enqueue(query, mail.prepare(m))
schedule('nightly', '@daily', report.prepare(), { timeZone: 'UTC' })
const handlers = [
  mail.handle(({ at, seen, span, data, extra }) =>
    [at.trim(), seen?.get('a')?.trim(), span?.[0].trim(), data, extra.x]),
  parsed.handle(({ at }, job) => at.getTime() + job.token.trim(), { concurrency: 10 }),
  report.handle((_, { step }) => step.spawn('all', [report.prepare()])),
]
const stopped: Promise<void> = worker(handlers, { outbox, onError: (_, job) => job.id }).stop()
receive(handlers)(useTestTribe().request(mail.prepare(m)))
processQueue(handlers, { time: '10s' }).then(() => useTestTribe().drain(handlers))
editJob(currentJob()?.id ?? '', { step: 'fee', result: 5, if: 0 }).then(({ old }) => editJob('1', old))
"""
# Each line has one mistake, and what the compiler says of it.
WRONG = {
    "mail.enqueue({ user: '7', at: new Date() })": "'string' is not assignable to type 'number'",
    "mail.enqueue({ user: 7 })": "'at' is missing",
    "mail.handle(({ at }) => at.getTime())": "'getTime' does not exist on type 'string'",
    "defineJob<Mail>('mail', { attempts: 5 })": "'attempts' does not exist",
    "mail.enqueue(m, { dealy: '1h' })": "'dealy' does not exist",
    "mail.enqueue(m, { queue: 'other' })": "'queue' does not exist",
    "defineJob<Mail>('mail', { sequence: (order: { id: string }) => order.id })": "'id' is missing",
    "defineJob<Mail>('mail', { replace: m => m.usr })": "'usr' does not exist",
    "parsed.enqueue({ at: new Date() })": "'Date' is not assignable to type 'string'",
    "report.enqueue(m)": "parameter of type 'void'",
    "worker([mail])": "JobHandler",
}

# A booking that has saved one step, and waits. `kept.seen` has what each run was given.
BOOKING = """
    const booking = tribe.defineJob('booking', { queue: key })
    const work = () => tribe.processQueue([booking.handle(async (payload, { step }) => {
      kept.seen = [payload, await step.run('fee', () => (kept.fees = (kept.fees ?? 0) + 1))]
      await step.waitFor('review', '1d')
    })])
    const { isDeepStrictEqual: isSame } = await import('node:util')
"""


def test_the_compiler_refuses_each_mistake_and_nothing_else(tmp_path: Path) -> None:
    shutil.copy(CLIENT.with_suffix(".d.ts"), tmp_path)
    (tmp_path / "app.ts").write_text("\n".join([RIGHT, *WRONG]))
    output = subprocess.run(["tsc", "--noEmit", "--strict", "--exactOptionalPropertyTypes", "--skipDefaultLibCheck",
                             "--target", "es2022", "--module", "commonjs", "app.ts"],
                            cwd=tmp_path, capture_output=True, text=True, timeout=120, check=False).stdout
    errors = {int(line): text for line, text in re.findall(r"(?m)^\S+\((\d+),\d+\): (.*(?:\n .*)*)", output)}
    expected = dict(enumerate(WRONG.values(), RIGHT.count("\n") + 2))
    assert errors.keys() == expected.keys(), output
    assert all(words in errors[line] for line, words in expected.items()), output


@pytest.fixture(scope="module")
def dev() -> Iterator[Tribe]:
    with Tribe() as server:
        yield server


@pytest.fixture
def application(dev: Tribe) -> Iterator[Application]:
    with Application(f"http://127.0.0.1:{dev.port}") as application:
        yield application


def test_one_worker_runs_a_scheduled_parent_its_children_and_another_queue(application: Application, key: str) -> None:
    assert application.run("""
        const parent = tribe.defineJob('parent', { queue: key })
        const child = tribe.defineJob('child', { queue: key, tags: [id => `${key}:${id}`] })
        const mail = tribe.defineJob('mail', { queue: `${key}-mail`, sequence: () => 'owner' })
        await tribe.schedule('nightly', '@daily', parent.prepare([1, 2]))
        await fetch(`${process.env.TRIBE_URL}/v1/queues/${key}/schedules/nightly/run`, { method: 'POST' })

        let running
        const counts = await new Promise(resolve => running = tribe.worker([
          parent.handle(async (ids, { step }) => {
            await step.spawn('all', ids.map(id => child.prepare(id)))
            await mail.enqueue(await step.join('done', '1m'))
          }),
          child.handle(() => {}), mail.handle(resolve),
        ]))
        await running.stop()
        const { value } = await tribe.listJobs({ tag: `${key}:2` }).next()
        return [counts.completed, value.payload]""", key=key) == [2, 2]


def test_a_child_of_another_queue_ends_its_parent(application: Application, key: str) -> None:
    assert application.run("""
        const parent = tribe.defineJob('parent', { queue: key })
        const { id } = await parent.enqueue()
        await tribe.processQueue([parent.handle((_, { step }) => step.spawn('a', [tribe.defineJob('a').prepare()]))])
        return (await tribe.getJob(id)).state""", key=key) == "dead"


def test_typed_values_survive_an_edit_and_its_undoing(application: Application, key: str) -> None:
    assert application.run(BOOKING + """
        const { id } = await booking.enqueue({ cents: 1n })
        await work()
        const [payload, result] = [{ cents: 2n ** 70n, note: '$set:' }, new Map([['at', new Date(0)]])]
        const edits = [await tribe.editJob(id, { payload }), await tribe.editJob(id, { step: 'fee', result })]
        const undone = await tribe.editJob(id, edits[0].old)
        await tribe.editJob(id, undone.old)
        await tribe.retryJob(id, { force: true })
        await work()
        const expected = [{ edits: 1, old: { payload: { cents: 1n } } }, { edits: 2, old: { step: 'fee', result: 1 } }]
        return [isSame(edits, expected), isSame(kept.seen, [payload, result]), kept.fees]
        """, key=key) == [True, True, 1]


def test_a_forgotten_step_runs_again_and_a_plain_payload_stays_plain(application: Application, key: str) -> None:
    assert application.run(BOOKING + """
        const { id } = await booking.enqueue('old')
        await work()
        await tribe.editJob(id, { payload: '$bigint:5' })
        const { old } = await tribe.editJob(id, { step: 'fee' })
        await tribe.editJob(id, (await tribe.editJob(id, old)).old)
        await tribe.retryJob(id, { force: true })
        await work()
        return kept.seen""", key=key) == ["$bigint:5", 2]


@pytest.mark.parametrize("edit, status", [
    ("{ payload: 1, if: 5 }", "409"), ("{ step: 'none', result: 1 }", "404 .*step")])
def test_an_edit_that_a_node_refuses_rejects(application: Application, key: str, edit: str, status: str) -> None:
    with pytest.raises(JavaScriptError, match=status):
        application.run(BOOKING + f"await tribe.editJob((await booking.enqueue()).id, {edit})", key=key)


def test_a_waiting_job_runs_again_from_a_step(application: Application, key: str) -> None:
    assert application.run(BOOKING + """
        const { id } = await booking.enqueue('ada')
        await work()
        const isTaken = await tribe.retryJob(id, { from: 'fee' })
        await work()
        return [isTaken, kept.seen, (await tribe.getJob(id)).state]""", key=key) == [True, ["ada", 2], "scheduled"]
