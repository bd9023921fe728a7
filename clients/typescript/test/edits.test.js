// editJob, against a node that loses responses. test_typescript_edits.py has a real one.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { editJob, useTestTribe } from '../dist/tribe.js'
import { connect, stubNode } from './scripted-node.js'

/** Has one job with one step. `beforeEdit` may change the job, and returns true to lose the response. */
function editable(beforeEdit = () => false) {
  const job = { payload: 'old', edits: 2, steps: [{ name: 'fee', state: 'done', result: '$bigint:5' }] }
  const node = stubNode(({ method, body }) => {
    if (method === 'GET') return { body: job }
    const isLost = beforeEdit(job)
    if (body.if !== job.edits) return { status: 409, body: { code: 'conflict' } }
    if (body.step) job.steps = 'result' in body ? [{ ...job.steps[0], result: body.result }] : []
    else job.payload = body.payload
    job.edits++
    return isLost ? { status: 503 } : { body: { edits: job.edits, old: { payload: 'old' } } }
  })
  return { job, tribe: connect(node) }
}

for (const [edit, old] of [
  [{ payload: 'new' }, { payload: 'old' }], [{ step: 'fee', result: 6n }, { step: 'fee', result: 5n }],
  [{ step: 'fee' }, { step: 'fee', result: 5n }],
]) {
  test(`an edit of ${Object.keys(edit)} whose response is lost counts once, and gives the old value`, async () => {
    const { job, tribe } = editable(() => true)
    assert.deepEqual([await tribe.editJob('1', edit), job.edits], [{ edits: 3, old }, 3])
  })
}

test("an edit of a follow-up's inner payload succeeds although its response is lost", async () => {
  const job = { payload: { payload: 'old', parent: { id: '0' } }, edits: 0 }
  const tribe = connect(stubNode(({ method, body }) => {
    if (method === 'GET') return { body: job }
    if (body.if !== job.edits) return { status: 409, body: { code: 'conflict' } }
    Object.assign(job, { payload: { ...job.payload, payload: body.payload }, edits: 1 })
    return { status: 503 }
  }))
  const old = { payload: job.payload }
  assert.deepEqual(await tribe.editJob('1', { payload: 'new' }), { edits: 1, old })
})

test("an edit never overwrites another's that it has not seen", async () => {
  const { job, tribe } = editable(job => void Object.assign(job, { payload: 'theirs', edits: 3 }))
  await assert.rejects(tribe.editJob('1', { payload: 'mine' }), { code: 'conflict' })
  await assert.rejects(tribe.editJob('1', { payload: 'theirs', if: 2 }), { code: 'conflict' })
  assert.equal(job.payload, 'theirs')
})

test('an edit that is unclear, or would lose a typed value, changes nothing', async () => {
  const { job, tribe } = editable()
  for (const edit of [undefined, {}, { result: 1 }, { payload: undefined }, { payload: 1, step: 'fee' },
    { step: 'fee', result: undefined }, { step: 'fee', reslt: 1 }, { payload: new Set([1]) },
    { step: 'fee', result: 1, restore: 0 }]) {
    await assert.rejects(tribe.editJob('1', edit), { code: 'invalid_option' })
  }
  assert.equal(job.edits, 2)
})

test('the imitated node does not edit', async test => {
  test.after(useTestTribe().restore)
  await assert.rejects(editJob('1', { payload: 1 }), { code: 'not_imitated' })
})
