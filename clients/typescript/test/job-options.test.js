// `replace`, `expiresIn`, `enqueueMany` and `cancelJobs`, where no real node can be made to answer as needed.
//
// recorded/keyed-jobs.jsonl has the keys and bodies that the released client of 0.11.0 sent. A key covers the bytes of
// its job, so with other bytes an enqueue that is repeated after an upgrade would fail. Never record the file again to
// make a test pass.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { connect, gate, stubNode, warnings } from './scripted-node.js'

const pending = { status: 503, body: { code: 'upgrade_pending', detail: 'Any words.' } }
const jobsOf = (count, options) => Array.from({ length: count }, (_, payload) => ({ type: 'a', payload, ...options }))
const accept = ({ body }) => ({ body: body.jobs ? { results: body.jobs.map(idOf) } : idOf(body) })
const idOf = ({ queue = 'default', payload }) => ({ id: `${queue} ${String(payload).slice(0, 4)}` })

test("a call that needs an upgrade fails at once, with the node's message", async () => {
  for (const call of [
    tribe => tribe.enqueue('a', 1, { replace: 'key' }),
    tribe => tribe.enqueueMany(jobsOf(2, { expiresIn: 60 })),
    tribe => tribe.schedule('id', '* * * * *', 'a', 1, { expiresIn: 60 }),
    tribe => tribe.cancelJob('1'),
  ]) {
    const node = stubNode(() => pending)
    await assert.rejects(call(connect(node)), { code: 'upgrade_pending', message: /Any words/ })
    assert.equal(node.requests.length, 1)
  }
})

test("a worker gives back a job whose step needs an upgrade, and logs the node's message", async test => {
  const said = warnings(test)
  const bodies = { lease: { jobs: [{ id: '1', type: 'a', token: 't', attempt: 1 }] }, steps: { steps: [] } }
  const node = stubNode(({ path }) => path.endsWith('/children') ? pending : { body: bodies[path.split('/').at(-1)] })
  await connect(node).processQueue('a', (_, { step }) => step.spawn('all', [{ type: 'b', expiresIn: 60 }]), { max: 1 })
  assert.deepEqual(node.requests.slice(2).map(({ path }) => path), ['/v1/jobs/1/children', '/v1/jobs/1/release'])
  assert.match(said(), /Any words/)
})

test('cancelJobs refuses a queue that is no name, while notifyJob takes an empty one for all queues', async () => {
  const node = stubNode(() => ({ body: { jobs: 0, parents: [], next: null } }))
  const { cancelJobs, notifyJob } = connect(node)
  for (const queue of ['', null, 0, false, 'a\n']) await assert.rejects(cancelJobs({ tag: 't', queue }), /needs a name/)
  assert.equal(node.requests.length, 0)

  assert.equal(await cancelJobs({ tag: 't', queue: undefined }), 0)
  for (const queue of ['', null]) assert.equal(await notifyJob({ tag: 't', queue }, 'news'), false)
  assert.deepEqual(node.requests.map(({ query }) => query.queue), [undefined, undefined, undefined])
})

test('retryJob returns false if a job that changes during the call is not going to run', async () => {
  for (const [after, result] of [
    [{ state: 'cancelled', startBy: 'then', expired: true }, false], [{ state: 'held', startBy: 'then' }, false],
    [{ state: 'cancelled', replaced: true }, false],
    [{ state: 'leased', startBy: 'then' }, true], [{ state: 'ready' }, true],
  ]) {
    const answers = [{ body: { state: 'ready', readyAt: 'first', startBy: 'then' } }, { status: 409 }, { body: after }]
    const node = stubNode(() => answers.shift())
    assert.equal(await connect(node).retryJob('1'), result)
    assert.deepEqual(node.requests[1].body, { if: { state: 'ready', at: 'first' } })
  }
})

test('the replacements of one key are sent in order', async () => {
  const first = gate()
  const node = stubNode(({ body }) => body.payload === 1 ? first : { body: { id: '1', duplicate: true } })
  const { enqueue } = connect(node)
  const calls = [1, 2, 3].map(payload => enqueue('a', payload, { replace: 'key', delay: payload }))
  await enqueue('a', 'other', { replace: 'other' })
  first.open({ body: { id: '1' } })
  await Promise.all(calls)
  assert.deepEqual(node.requests.map(({ body }) => body.payload), [1, 'other', 2, 3])
})

test('a batch has one queue and one trace, and fits into a request', async () => {
  const node = stubNode(accept)
  const jobs = [
    ...jobsOf(1, { queue: 'mail' }), ...jobsOf(1001), ...jobsOf(1, { queue: 'mail' }), ...jobsOf(2, { idempotencyKey: 'k' }),
    ...jobsOf(2, { trace: false }), ...jobsOf(4, { queue: 'large', payload: 'é'.repeat(500_000) }),
  ]
  const answers = await connect(node).enqueueMany(jobs)
  assert.deepEqual(answers, jobs.map(job => ({ ...idOf(job), duplicate: false })))
  assert.deepEqual(node.requests.map(({ body }) => body.jobs?.length ?? 1), [2, 1000, 3, 2, 3, 1])
  assert.deepEqual(await connect(node).enqueueMany([]), [])
})

test('a batch is repeated under its key, and a failure tells which jobs are stored', async () => {
  const answers = [() => ({ status: 503 }), accept, () => ({ status: 422 })]
  const node = stubNode(request => answers.shift()(request))
  const jobs = [{ type: 'a', payload: 0 }, { type: 'a', queue: 'other' }, { type: 'a', payload: 2 }]
  await assert.rejects(connect(node).enqueueMany(jobs), { status: 422, ids: ['default 0', null, 'default 2'] })
  const [first, second] = node.requests.map(({ headers }) => headers['idempotency-key'])
  assert.equal(first, second)
})

test('enqueue and a batch send the recorded key and bytes of a job', async () => {
  const payload = { b: 'é', 2: new Set([1n]), at: new Date(5) }
  const jobs = [
    ...['plain', ' clé\t😀 ', 'half \ud83d', '"%41"', 7].map(idempotencyKey =>
      ({ type: 'a', payload, delay: 3, unique: 'u', idempotencyKey })),
    { type: 'a', payload: 1, replace: 'r', idempotencyKey: 'replaced' },
    { type: 'a', payload: 1, debounce: { key: 'd', for: 30 }, idempotencyKey: 'debounced' },
  ]
  const node = stubNode(accept)
  for (const { type, payload, ...options } of jobs) await connect(node).enqueue(type, payload, options)
  const singles = node.requests.map(({ headers, text }) => ({ key: headers['idempotency-key'], body: text }))
  const lines = readFileSync(new URL('recorded/keyed-jobs.jsonl', import.meta.url), 'utf8').trimEnd().split('\n')
  assert.deepEqual(singles, lines.map(line => JSON.parse(line)))

  await connect(node).enqueueMany(jobs)
  const batch = node.requests.at(-1)
  const keys = JSON.stringify(singles.map(({ key }) => key))
  assert.deepEqual([batch.headers['idempotency-key'], batch.query], [undefined, {}])
  assert.equal(batch.text, `{"jobs":[${singles.map(({ body }) => body)}],"keys":${keys}}`)
})

test('the other jobs of such a batch get keys too, and its results tell which are stored', async () => {
  const reused = { code: 'idempotency_key_reused' }
  const results = [{ status: 202, id: 'b' }, { status: 422, problem: reused }, { status: 202, id: 'd' }]
  const answers = [{ body: { id: 'a' } }, { status: 503 }, { status: 422, body: { ...reused, results } }]
  const node = stubNode(() => answers.shift())
  const jobs = [{ queue: 'first' }, {}, { queue: 'last' }, { idempotencyKey: 'k' }, {}]
  await assert.rejects(connect(node).enqueueMany(jobs.map(job => ({ type: 'a', ...job }))),
    { ...reused, ids: ['a', 'b', null, null, 'd'] })
  const [, keys, repeated] = node.requests.map(({ body }) => body.keys)
  assert.deepEqual([new Set(keys).size, keys[1], repeated], [3, 'k', keys])
})

test('cancelJobs takes all steps, finishes the families that are left, and then tells of missing queues', async () => {
  for (const missing of [undefined, [3]]) {
    const node = stubNode(({ query }) => ({
      body: query.cursor ? { jobs: 1, parents: [], next: null } : { jobs: 2, parents: ['7'], next: 'a&b', missing },
    }))
    const count = await connect(node).cancelJobs({ tag: 't', queue: 'q' }).catch(error => error.code)
    assert.equal(count, missing ? 'no_quorum' : 3)
    assert.deepEqual(node.requests.map(({ path, query }) => [path, query]), [
      ['/v1/jobs/cancel', { tag: 't', queue: 'q' }], ['/v1/jobs/7/cancel', { children: 'true' }],
      ['/v1/jobs/cancel', { tag: 't', queue: 'q', cursor: 'a&b' }],
    ])
  }
})

test('cancelJobs refuses a filter that it does not know', async () => {
  for (const filter of [undefined, {}, { tag: '' }, { tag: 'a', type: 'b' }]) {
    await assert.rejects(connect().cancelJobs(filter), { code: 'invalid_option' })
  }
})

test('onDead, overlap and alsoInOtherQueues are sent only when they are given', async () => {
  const node = stubNode(() => ({}))
  const { enqueue, schedule } = connect(node)
  const sequences = ['s', { key: 's' }, { key: 's', onDead: 'continue' }]
  for (const sequence of sequences) await enqueue('a', 1, { sequence })
  assert.deepEqual(node.requests.splice(0).map(({ body }) => body.sequence), sequences)

  for (const flag of [undefined, false, true]) {
    await schedule('id', '0 3 * * *', 'a', 1, { overlap: flag, alsoInOtherQueues: flag })
  }
  assert.deepEqual(node.requests.map(({ body, query }) => [body.overlap, query]),
    [[undefined, {}], [false, {}], [true, { alsoInOtherQueues: 'true' }]])
})

test('cancelJob sends force only when it is true, also for a family', async () => {
  const node = stubNode(({ path }) => ({ body: path.includes('parent') ? { children: {} } : {} }))
  const { cancelJob } = connect(node)
  for (const options of [{}, { force: false }, { force: true }, { force: true, children: false }]) {
    await cancelJob('1', options)
  }
  await cancelJob('parent', { force: true })
  assert.deepEqual(node.requests.filter(({ method }) => method === 'POST').map(({ query }) => query),
    [{}, {}, { force: 'true' }, { children: 'false', force: 'true' }, { children: 'true', force: 'true' }])
})
