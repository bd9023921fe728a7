// The order of one client's calls for a sequence, against nodes that are slow or down.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as settled } from 'node:timers/promises'
import { connect, gate, stubNode } from './scripted-node.js'
import { useVirtualTime } from './virtual-time.js'

const sequence = 'order:7'
const payloadsAt = node => node.requests.flatMap(({ body }) => body.jobs ?? body).map(job => job.payload)
const never = () => new Promise(() => {})
const stored = ({ body }) => ({ body: { id: 'a', results: body.jobs?.map(() => ({ id: 'a' })) } })
const storedAfter = time => request => new Promise(resolve => setTimeout(() => resolve(stored(request)), time))
const event = (payload, key = sequence) => ({ type: 'event', payload, sequence: key })
const outcomeOf = call => call.then(() => 'stored', error => error.code)

test('a call that is resent is not overtaken, and each keeps its payload', async ({ mock }) => {
  const time = useVirtualTime(mock)
  const sound = stubNode(stored)
  const { enqueue } = connect(stubNode(never), sound)
  const draft = { step: 0 }
  const calls = []
  for (draft.step = 1; draft.step <= 4; draft.step++) calls.push(enqueue(`type${draft.step}`, draft, { sequence }))
  await time.pass(6000)
  await Promise.all(calls)
  assert.deepEqual(payloadsAt(sound).map(({ step }) => step), [1, 2, 3, 4])
  assert.equal(time.timers.size, 0)
})

test('calls wait only for their own queue and key, and a batch waits for all of its keys', async () => {
  const slow = gate()
  const node = stubNode(request => slow.then(() => stored(request)))
  const { enqueue, enqueueMany } = connect(node)
  const calls = [
    enqueue('a', 1, { sequence }), enqueue('b', 2, { sequence: { key: sequence }, queue: 'default' }), enqueue('a', 3),
    enqueue('a', 4, { sequence, queue: 'other' }), enqueueMany([event(5, 'free'), event(6)]),
    enqueue('a', 7, { sequence: 'free' }), enqueueMany([event(8, 'third')]),
  ]
  await settled()
  assert.deepEqual(payloadsAt(node), [1, 3, 4, 8])
  slow.open()
  await Promise.all(calls)
  assert.deepEqual(payloadsAt(node).slice(4), [2, 5, 6, 7])
})

test('no call comes between the batches of an earlier one, however long its lines take', async ({ mock }) => {
  const time = useVirtualTime(mock)
  const node = stubNode(storedAfter(4000))
  const { enqueue, enqueueMany } = connect(node)
  const numbers = [...Array(9010).keys()]
  const calls = [
    ...numbers.slice(0, 9).map(number => enqueue('a', number, { sequence: 'slow' })),
    enqueueMany(numbers.slice(9, -1).map(number => event(number, number === 9 ? 'slow' : sequence))),
    enqueue('a', numbers.at(-1), { sequence }),
  ]
  await time.pass(80_000)
  await Promise.all(calls)
  assert.deepEqual(payloadsAt(node), numbers)
})

test('a refused call fails alone', async () => {
  const node = stubNode(asked => asked.body.payload === 2 ? { status: 413, body: { code: 'big' } } : stored(asked))
  const { enqueue } = connect(node)
  const outcomes = await Promise.all([1, 2, 3].map(payload => outcomeOf(enqueue('a', payload, { sequence }))))
  assert.deepEqual(outcomes, ['stored', 'big', 'stored'])
})

test('an outage leaves no gap: the waiting calls fail unsent, and can be repeated at once', async ({ mock }) => {
  const time = useVirtualTime(mock)
  let answer = () => ({ status: 503, body: { code: 'no_quorum' } })
  const node = stubNode(request => answer(request))
  const { enqueue, enqueueMany } = connect(node)
  const sendAll = () => [
    enqueue('a', 1, { sequence }), enqueueMany([event(2), event(3)]), enqueue('a', 4, { sequence })]

  const calls = sendAll()
  const errors = Promise.all(calls.map(call => call.catch(({ code, ids }) => [code, ids])))
  const repeated = calls[0].catch(() => {
    assert.deepEqual(new Set(payloadsAt(node)), new Set([1]))
    node.requests.length = 0
    answer = stored
    return Promise.all(sendAll())
  })
  await time.pass(3000)
  await repeated
  assert.deepEqual(await errors, [['no_quorum', undefined], ['no_quorum', [null, null]], ['no_quorum', undefined]])
  assert.deepEqual(payloadsAt(node), [1, 2, 3, 4])
})

test('a request that the platform drops blocks its sequence only for a while', async ({ mock }) => {
  const time = useVirtualTime(mock)
  const { enqueue } = connect(stubNode(stored))
  mock.method(globalThis, 'fetch', never, { times: 2 })
  for (const key of [sequence, 'idle']) enqueue('a', 1, { sequence: key })
  const waiting = outcomeOf(enqueue('a', 2, { sequence }))
  await time.pass(30_001)
  assert.equal(await waiting, 'unreachable')
  for (const key of [sequence, 'idle']) assert.equal(await outcomeOf(enqueue('a', 3, { sequence: key })), 'stored')
})

test('a sequence where none may be is refused without a request', async () => {
  const node = stubNode(stored)
  const { enqueue, enqueueMany, schedule } = connect(node)
  const calls = [
    enqueue('a', 1, { sequence, replace: 'k' }), enqueue('a', 1, { sequence, debounce: { key: 'k', for: 1 } }),
    enqueue('a', 1, { onDead: event(2) }), enqueueMany([event(1), { type: 'a', onComplete: event(2) }]),
    schedule('id', '0 3 * * *', 'a', 1, { sequence }),
  ]
  await Promise.all(calls.map(call => assert.rejects(call, { code: 'invalid_option', message: /have a sequence/ })))
  assert.deepEqual(node.requests, [])
})
