// Lists, cancellations and the order of debounced calls, against nodes that are slow or partial.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as settled } from 'node:timers/promises'
import { connect, gate, stubNode } from './scripted-node.js'
import { useVirtualTime } from './virtual-time.js'

const debounce = { key: 'tour:7', for: '1m' }
const payloadsAt = node => node.requests.filter(({ body }) => body).map(({ body }) => body.payload)
const never = () => new Promise(() => {})

async function collect(jobs, ids = []) {
  for await (const { id } of jobs) ids.push(id)
  return ids
}

test('listJobs goes on after an empty page, and throws at a missing partition', async () => {
  const pages = [
    { items: [{ id: 'a' }], next: '1' }, { items: [], next: '2' }, { items: [{ id: 'b' }], next: '3' },
    { items: [{ id: 'c' }], next: null, missing: [{ partition: 1 }] },
  ]
  const node = stubNode(({ query }) => ({ body: pages[query.cursor ?? 0] }))
  const ids = []
  await assert.rejects(collect(connect(node).listJobs({ tag: 'a&b', type: undefined }), ids), { code: 'no_quorum' })
  assert.deepEqual(ids, ['a', 'b'])
  assert.deepEqual(node.requests[1].query, { tag: 'a&b', with: 'lastError,payload,result', limit: '200', cursor: '1' })
})

test('the cancellation of a family may take minutes, and is repeated for a limited time', async ({ mock }) => {
  const time = useVirtualTime(mock)
  const slow = gate()
  const outage = { status: 503, body: { code: 'no_quorum' } }
  const answers = [slow, outage, { body: { state: 'completed', cancelledChildren: 2 } }]
  const parent = { body: { children: { unfinished: 2 } } }
  const { cancelJob } = connect(stubNode(({ method }) => method === 'GET' ? parent : answers.shift() ?? outage))
  const first = cancelJob('a')
  await time.pass(120_000)
  assert.equal(answers.length, 2)
  slow.open(outage)
  await time.pass(1000)
  assert.equal(await first, true)

  const second = assert.rejects(cancelJob('a'), { code: 'no_quorum' })
  await time.pass(20_000)
  await second
})

test('a silent node holds up the cancellation of a job without children only for seconds', async ({ mock }) => {
  const time = useVirtualTime(mock)
  const silent = stubNode(({ method }) => method === 'GET' ? {} : never())
  const sound = stubNode(() => ({}))
  const cancelled = connect(silent, sound).cancelJob('a')
  await time.pass(7000)
  assert.deepEqual(sound.requests.map(({ path, query }) => [path, query]), [['/v1/jobs/a/cancel', {}]])
  assert.equal(await cancelled, true)
})

test('a debounced call that is resent does not overtake later ones', async ({ mock }) => {
  const time = useVirtualTime(mock)
  const [hanging, sound] = [stubNode(never), stubNode(() => ({ body: { id: 'a' } }))]
  const { enqueue } = connect(hanging, sound)
  const draft = { version: 0 }
  const calls = []
  for (draft.version = 1; draft.version <= 4; draft.version++) calls.push(enqueue('save', draft, { debounce }))
  await time.pass(6000)
  assert.deepEqual((await Promise.all(calls)).map(({ id }) => id), [...'aaaa'])
  assert.deepEqual(payloadsAt(sound), [{ version: 1 }, { version: 4 }])
  assert.equal(time.timers.size, 0)
})

test('debounced calls wait only for their own queue, type and key', async () => {
  const slow = gate()
  const node = stubNode(() => slow)
  const { enqueue } = connect(node)
  const calls = [
    enqueue('save', 1, { debounce }), enqueue('save', 2, { debounce, queue: 'default' }), enqueue('save', 3),
    enqueue('index', 4, { debounce }), enqueue('save', 5, { debounce, queue: 'other' }),
    enqueue('save', 6, { debounce: { ...debounce, key: 'tour:8' } }),
  ]
  await settled()
  assert.deepEqual(payloadsAt(node), [1, 3, 4, 5, 6])
  slow.open({ body: { id: 'a' } })
  await Promise.all(calls)
})

test('a refused debounced call fails alone, and one with other options is sent by itself', async () => {
  const node = stubNode(({ body }) => body.payload === 'bad' ? { status: 413 } : { body: { id: 'a' } })
  const { enqueue } = connect(node)
  const calls = [['bad'], [1], [2], ['bad'], [3, { priority: 1 }], [4, { idempotencyKey: 'k' }], [5]]
    .map(([payload, options]) => enqueue('save', payload, { debounce, ...options }))
  const outcomes = await Promise.all(calls.map(call => call.then(answer => answer.duplicate, error => error.status)))
  assert.deepEqual(outcomes, [413, false, true, 413, false, false, false])
  assert.deepEqual(payloadsAt(node), ['bad', 'bad', 2, 3, 4, 5])
})

test('in an outage the time-outs of debounced calls do not add up', async ({ mock }) => {
  const time = useVirtualTime(mock)
  mock.method(console, 'warn', () => {})
  let answer = never
  const node = stubNode(() => answer())
  const { enqueue } = connect(node)
  const codes = []
  for (let version = 1; version <= 50; version++) {
    enqueue('save', version, { debounce, idempotencyKey: `${version}` }).catch(error => codes.push(error.code))
  }
  await time.pass(12_000)
  assert.deepEqual([codes, new Set(payloadsAt(node))], [Array(50).fill('unreachable'), new Set([1, 50])])

  answer = () => ({ body: { id: 'a' } })
  assert.equal((await enqueue('save', 51, { debounce })).id, 'a')
})

test('a debounced request that the platform drops blocks its key only for a while', async ({ mock }) => {
  const time = useVirtualTime(mock)
  const { enqueue } = connect(stubNode(() => ({ body: { id: 'a' } })))
  mock.method(globalThis, 'fetch', never, { times: 1 })
  enqueue('save', 1, { debounce })
  const second = enqueue('save', 2, { debounce })
  await time.pass(30_001)
  assert.equal((await second).id, 'a')
  assert.equal((await enqueue('save', 3, { debounce })).id, 'a')
})

test('a debounced call that waited for a very late answer does not overtake a newer one', async ({ mock }) => {
  const time = useVirtualTime(mock)
  const node = stubNode(() => ({ body: { id: 'a' } }))
  const { enqueue } = connect(node)
  const late = gate()
  mock.method(globalThis, 'fetch', () => late, { times: 1 })
  const calls = [enqueue('save', 1, { debounce })]
  await time.pass(20_000)
  calls.push(enqueue('save', 2, { debounce }))
  await time.pass(11_000)
  calls.push(enqueue('save', 3, { debounce }))
  await time.pass(1000)
  late.open(new Response('{"id":"a"}'))
  await Promise.all(calls)
  assert.deepEqual(payloadsAt(node), [2, 3])
})

test('debounced calls that cannot be merged wait for as long as their line moves', async ({ mock }) => {
  const time = useVirtualTime(mock)
  const node = stubNode(() => new Promise(resolve => setTimeout(() => resolve({ body: { id: 'a' } }), 200)))
  const { enqueue } = connect(node)
  const versions = [...Array(200).keys()]
  const calls = Promise.allSettled(versions.map(each => enqueue('save', each, { debounce, idempotencyKey: `${each}` })))
  await time.pass(41_000)
  assert.deepEqual((await calls).filter(({ reason }) => reason), [])
  assert.deepEqual(payloadsAt(node), versions)
})

test('debounced calls outlast a restart that the call before them has given up on', async ({ mock }) => {
  const time = useVirtualTime(mock)
  mock.method(Math, 'random', () => 1)
  let answer = { status: 503, body: { code: 'no_quorum' } }
  const node = stubNode(() => answer)
  const { enqueue } = connect(node)
  const outcomeOf = version => enqueue('save', version, { debounce }).then(({ id }) => id, ({ code }) => code)
  const calls = [outcomeOf(1)]
  await time.pass(1400)
  calls.push(outcomeOf(2), outcomeOf(3))
  await time.pass(600)
  answer = { body: { id: 'a' } }
  await time.pass(2000)
  assert.deepEqual([await Promise.all(calls), payloadsAt(node).at(-1)], [['no_quorum', 'a', 'a'], 3])
})
