// Calls that would lose data or act on the wrong jobs are refused before they reach a node.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createTribe, Retry } from '../dist/tribe.js'
import { connect, stubNode } from './scripted-node.js'

async function expectRefusals(message, calls) {
  const node = stubNode(() => ({}))
  for (const call of calls) {
    await assert.rejects(async () => call(connect(node)), { code: 'invalid_option', message }, String(call))
  }
  assert.deepEqual(node.requests, [])
}

test('a name that was made from an object is refused', async () => {
  for (const key of [`user:${{ id: 1 }}`, `user:${Promise.resolve(1)}`]) {
    const options = [
      { unique: key }, { unique: { key } }, { debounce: { key, for: 1 } }, { replace: key }, { limit: { key } },
      { idempotencyKey: key }, { tags: ['a', key] }, { onDead: { type: 'b', limit: { key } } },
      { sequence: key }, { sequence: { key } },
    ]
    await expectRefusals(/contains \[object /, [
      ...options.map(each => tribe => tribe.enqueue('a', 1, each)),
      ...options.map(each => tribe => tribe.enqueueMany([{ type: 'a' }, { type: 'a', ...each }])),
      tribe => tribe.schedule(key, '0 3 * * *', 'a'),
      tribe => tribe.schedule('id', '0 3 * * *', 'a', 1, { unique: key }),
      tribe => tribe.cancelJobs({ tag: key }),
      tribe => tribe.notifyJob({ tag: key }, 'paid'),
      tribe => tribe.publish(key, 1),
      tribe => tribe.publish('news', 1, { idempotencyKey: key }),
      tribe => tribe.grant(['news', key]),
    ])
  }
})

test('the grants and the schedule of such a name can still be ended', async () => {
  const { revokeGrants, unschedule } = connect(stubNode(() => ({ body: { id: '1' } })))
  assert.deepEqual([await revokeGrants(`user:${{}}`), await unschedule(`user:${{}}`)], [{ id: '1' }, true])
})

test('an unknown option is refused', async () => {
  const wrong = { queueName: 'staging' }
  await expectRefusals(/has no option 'queueName'; it knows /, [
    () => createTribe(wrong),
    () => new Retry(wrong),
    tribe => tribe.worker('a', assert.fail, wrong),
    tribe => tribe.processQueue('a', assert.fail, wrong),
    tribe => tribe.receive({}, wrong),
    tribe => tribe.safeStripeCall(assert.fail, null, wrong),
    tribe => tribe.publish('news', 1, wrong),
    tribe => tribe.grant(['news'], wrong),
    tribe => tribe.notifyJob({ tag: 'a', ...wrong }, 'paid'),
    tribe => tribe.cancelJobs({ tag: 'a', ...wrong }),
    ...['getJob', 'cancelJob', 'retryJob', 'unschedule'].map(name => tribe => tribe[name]('1', wrong)),
  ])
})

test('a retry cannot be both safe and forced', async () => {
  await expectRefusals(/leave out safe/, [tribe => tribe.retryJob('1', { safe: true, force: true })])
})

test('the index that map passes is no option', async () => {
  const tribe = connect(stubNode(() => ({ status: 404 })))
  for (const [name, answer] of [['getJob', null], ['cancelJob', false], ['retryJob', false], ['unschedule', false]]) {
    assert.deepEqual(await Promise.all(['1', '2'].map(tribe[name])), [answer, answer])
  }
})

const plainSenders = value => [
  tribe => tribe.publish('news', { value }),
  tribe => tribe.enqueue('a', 1, { onComplete: { type: 'b', payload: { value } } }),
]

test('a value of which JSON keeps nothing is refused', async () => {
  const query = { then() {}, model: 'Tour' }
  class Money {
    #cents = 1
    inCents() { return this.#cents }
  }
  const instances = [new ArrayBuffer(1), new Blob(['a']), new Error('a'), new Headers(), new class extends Money {}()]
  for (const value of [...instances, Promise.resolve(1), query]) {
    await expectRefusals(/will not come back as such/, [
      ...plainSenders(value),
      tribe => tribe.enqueue('a', value),
      tribe => tribe.enqueueMany([{ type: 'a', payload: [value] }]),
      tribe => tribe.schedule('id', '0 3 * * *', 'a', { value }),
      tribe => tribe.notifyJob('1', 'paid', { value }),
    ])
  }
  for (const value of [new Set([1]), new Map([[1, 2]])]) await expectRefusals(/becomes \{\}/, plainSenders(value))
})

test('a form that was left empty, and a boxed value, lose nothing and are taken', async () => {
  class Form {}
  class SearchForm extends Form {}
  const node = stubNode(() => ({ body: { id: '1' } }))
  await connect(node).enqueue('a', [new SearchForm(), {}, Object.create(null), Object(1), Object(true), Object('')])
  assert.deepEqual(node.requests[0].body.payload, [{}, {}, {}, 1, true, ''])
})
