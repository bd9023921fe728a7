import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Discard, enqueue, processQueue, receive, useTestTribe, worker } from '../dist/tribe.js'
import { connect, gate, passTime, shopNode, warnings } from './scripted-node.js'

const throws = details => () => { throw Object.assign(new Error('refused'), details) }
const discards = () => { throw new Discard('sold out') }
const answers = status => () => new Response('', { status })
const redirects = throws({ digest: 'NEXT_REDIRECT;push;/;307;' })
const meetsOpenBreaker = throws({ code: 'breaker_open' })
const failed = name => [`${name}: failure`, `${name}: error`]

/** The events that `use` causes. */
async function eventsOf(use, job) {
  const node = shopNode(job)
  const tribe = connect(node)
  await use(tribe).catch(error => assert.equal(error.message, 'refused'))
  await tribe.settled()
  return node.requests.flatMap(({ body }) => body.events ?? [])
    .map(({ kind, name, route, outcome }) => `${name ?? route}: ${outcome ?? kind}`)
}

const tries = (name, work) => tribe =>
  tribe.processQueue('order', (_, { step }) => step.try(name, work, { attempts: 3 }), { max: 1 })

test('a breaker reports a 401, and a 403 that its fallback hides', async test => {
  warnings(test)
  const call = (...all) => eventsOf(tribe => tribe.breaker('bank').call(...all))
  const claimed = { isCallerError: error => error.status === 401 }
  for (const work of [throws({ status: 401 }), answers(401), () => ({ data: null, error: { statusCode: 401 } })]) {
    assert.deepEqual(await call(work), failed('bank'))
    assert(!(await call(work, null, claimed)).includes('bank: error'))
  }
  assert.deepEqual(await call(throws({ status: 403 }), null), failed('bank'))

  const quiet = [[403], [403, null, { throwIfTried: true }], [403, null, { throwCallerErrors: true }], [402, null], [500, null]]
  for (const [status, ...rest] of quiet) assert.deepEqual(await call(throws({ status }), ...rest), ['bank: failure'])
  assert.deepEqual(await call(answers(403), null), ['bank: failure'])
  assert.deepEqual(await call(() => ({ status: 401 }), null), ['bank: success'])
})

test('a breaker reports a Zod error only if its fallback hides it', async test => {
  warnings(test)
  const call = (...all) => eventsOf(tribe => tribe.breaker('rates').call(...all))
  for (const work of [{ name: 'ZodError' }, { name: '$ZodError' }, { cause: { name: 'ZodError' } }].map(throws)) {
    assert.deepEqual(await call(work, null), failed('rates'))
    assert.deepEqual(await call(work), ['rates: failure'])
    for (const options of [{ throwIfTried: true }, { throwCallerErrors: true }, { isCallerError: () => true }]) {
      assert.deepEqual(await call(work, null, options), ['rates: failure'])
    }
  }
  assert.deepEqual(await call(() => ({ data: null, error: { name: 'ZodError' } }), null), ['rates: failure'])
})

test('a refresh reports how it ends, and a load after a miss only its success', async test => {
  warnings(test)
  const read = (key, load) => eventsOf(tribe => tribe.cacheWithRefresh(key, load))
  for (const load of [throws(), answers(503)]) {
    assert.deepEqual(await read('tour:7', load), failed('refresh tour'))
    assert.deepEqual(await read('new:7', load), [])
  }
  for (const load of [() => 1, () => undefined, throws({ code: 'P2025' })]) {
    assert.deepEqual(await read('7', load), ['refresh: success'])
  }
  for (const load of [redirects, meetsOpenBreaker]) assert.deepEqual(await read('tour', load), [])
  assert.deepEqual(await read('new-7', () => 1), ['refresh new: success'])
})

test('step.try reports its successes, and saved failures for which no visitor is to blame', async test => {
  warnings(test)
  for (const name of ['ship', 'ship 7', 'ship:a', 'ship/a', 'ship ada@example.com', 'ship-ada']) {
    assert.deepEqual(await eventsOf(tries(name, () => 1)), ['step order ship: success'])
  }
  for (const status of [undefined, 401, 403, 500]) {
    assert.deepEqual(await eventsOf(tries('ship', throws({ status }))), failed('step order ship'))
  }
  for (const work of [discards, throws({ status: 402 }), redirects, meetsOpenBreaker]) {
    assert.deepEqual(await eventsOf(tries('ship', work)), [])
  }
})

test('retries and replays of a step report nothing', async () => {
  assert.deepEqual(await eventsOf(tries('ship', throws()), { attempt: 2 }), [])
  for (const result of [1, { '$tribe.failure': { name: 'Error', message: 'refused' } }]) {
    assert.deepEqual(await eventsOf(tries('ship', throws()), { steps: [{ name: 'ship', state: 'done', result }] }), [])
  }
})

test('an operation reports one error every 17 s', async test => {
  const events = await eventsOf(async ({ breaker }) => {
    for (const [time, name] of [[0, 'bank'], [15_000, 'bank'], [0, 'mail'], [2000, 'bank']]) {
      passTime(test, time)
      await breaker(name).call(answers(401))
    }
  })
  assert.deepEqual(events, [...failed('bank'), 'bank: failure', ...failed('mail'), ...failed('bank')])
})

test('a process reports 50 names, and keys crowd out neither steps nor breakers', async test => {
  const logged = warnings(test)
  const events = await eventsOf(async tribe => {
    for (let length = 0; length < 60; length++) await tribe.cacheWithRefresh(`new${'x'.repeat(length)}`, () => 1)
    for (let length = 1; length < 20; length++) await tries('x'.repeat(length), () => 1)(tribe)
    await tribe.cacheWithRefresh('new', () => 1)
    await tribe.breaker('bank').call(answers(401))
  })
  assert.equal(events.filter(event => event.startsWith('step')).length, 10)
  assert.deepEqual(events.slice(50), ['refresh new: success', ...failed('bank')])
  assert.match(logged(), /too many names/)
})

test('onError hears of each failed attempt and saved failure once, and may throw or hang', async test => {
  warnings(test)
  for (const ending of [throws(), async () => throws()(), gate]) {
    const tribe = useTestTribe({ replay: true })
    test.after(() => tribe.restore())
    const heard = []
    function onError(error, job) {
      heard.push(`${job.type} ${error.message}`)
      return ending()
    }
    async function order(_, { step }) {
      await step.try('ship', throws(), { attempts: 2 })
      await step.try('seat', discards)
    }

    await enqueue('order', {})
    assert.deepEqual(await processQueue('order', order, { onError }), { done: 0, failed: 1 })
    tribe.advance('1h')
    assert.equal((await tribe.drain({ order }, { onError })).completed.length, 1)
    await enqueue('held', {})
    await processQueue('held', meetsOpenBreaker, { onError, waitsForBreakers: true })
    assert.equal((await receive({ mail: discards }, { onError })(tribe.request('mail'))).status, 410)
    assert.deepEqual(heard, ['order refused', 'order refused', 'order sold out', 'mail sold out'])
  }
})

test("a worker's onError hears of a time-out", async test => {
  const tribe = useTestTribe()
  test.after(() => tribe.restore())
  const heard = gate()
  await enqueue('order', {})
  const orders = worker('order', gate, { timeout: '1ms', onError: heard.open })
  assert.equal((await heard).name, 'TimeoutError')
  await orders.stop()
})
