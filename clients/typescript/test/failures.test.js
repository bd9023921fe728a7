import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Discard } from '../dist/tribe.js'
import { connect, downNode, passTime, startNode } from './scripted-node.js'

const thrown = members => Object.assign(new Error('thrown'), members)
const throwing = error => () => { throw error }
const never = () => new Promise(() => {})

/** Runs one job, and returns how it was settled. */
async function settle(test, handler, options) {
  const jobs = [{ id: '1', type: 'mail', attempt: 1, token: 't' }]
  const node = await startNode(test, ({ path }) => ({ body: path.endsWith('/lease') ? { jobs: jobs.splice(0) } : {} }))
  const thrown = await connect(node).processQueue('mail', handler, options).then(() => undefined, error => error)
  const { path, body } = node.requests.find(({ path }) => !path.endsWith('/lease'))
  return { ending: path.split('/').at(-1), ...body, thrown }
}

/** Makes one call, and returns what came of it and what was reported. */
async function guard(test, ...parameters) {
  const node = await startNode(test, () => ({ body: { allow: true, state: 'closed' } }))
  const { safeDatabaseCall, settled } = connect(node)
  const result = await safeDatabaseCall(...parameters).catch(error => ({ error }))
  await settled()
  return { result, reports: node.requests.flatMap(({ body }) => body.reports ?? []) }
}

test('a returned value is a failure only if it looks like a refusal', async test => {
  const error = { message: 'refused' }
  const failures = [
    { data: null, error }, { data: { user: null, session: null }, error }, new Response('', { status: 429 }),
    new Response('', { status: 502 }),
  ]
  const successes = [
    undefined, null, 'error', { data: { id: 1 }, error: null }, { data: [1], error }, { error: 'a column' },
    { status: 500 }, new Response('', { status: 302 }),
  ]
  for (const value of [...failures, ...successes]) {
    const isFailure = failures.includes(value)
    assert.equal((await settle(test, () => value)).ending, isFailure ? 'fail' : 'complete')
    const { result, reports } = await guard(test, () => value, 'fallback')
    assert.equal(result, value)
    assert.equal(reports[0].outcome, isFailure ? 'failure' : 'success')
  }
})

test('a returned 4xx fails a job, but is an answer to a breaker and to the cache', async test => {
  for (const status of [400, 401, 404]) {
    const refused = () => new Response('', { status })
    assert.match((await settle(test, refused)).error.message, new RegExp(`answer was ${status}`))
    assert.equal((await settle(test, refused, { isFailure: () => false })).ending, 'complete')
    assert.equal((await guard(test, refused, null)).reports[0].outcome, 'success')
  }
  const { cacheWithRefresh } = connect()
  const missing = { ok: false, status: 404, headers: {} }
  await cacheWithRefresh('page', () => missing)
  assert.deepEqual(await cacheWithRefresh('page', assert.fail), missing)
})

test('isFailure overrides the rule', async test => {
  const isFailure = result => result.status === 404
  assert.equal((await settle(test, () => new Response('', { status: 404 }), { isFailure })).ending, 'fail')
  assert.equal((await settle(test, () => new Response('', { status: 503 }), { isFailure })).ending, 'complete')
  const { reports: [report] } = await guard(test, () => new Response('', { status: 404 }), null, { isFailure })
  assert.deepEqual([report.outcome, report.status], ['failure', undefined])
})

test("with throwCallerErrors only the caller's mistakes bypass the fallback", async test => {
  const own = [{ statusCode: 402 }, { cause: { response: { status: 409 } } }, { code: 'P2025' }].map(thrown)
  const outages = [{ statusCode: 500 }, { status: 429 }, { code: 'P2024' }, { code: 'P1001' }].map(thrown)
  for (const error of [...own, ...outages]) {
    const { result } = await guard(test, throwing(error), null, { throwCallerErrors: true })
    assert.deepEqual(result, own.includes(error) ? { error } : null)
  }
})

test('a timeout ends the wait and aborts the signal, whatever the call does then', async test => {
  let reason
  const abortable = signal => new Promise(resolve => { signal.onabort = () => resolve(reason = signal.reason) })
  for (const call of [never, abortable]) {
    const { result, reports } = await guard(test, call, null, { timeout: '20ms' })
    assert.deepEqual([result, reports[0].class], [null, 'TimeoutError'])
    assert.equal((await settle(test, (_, job) => call(job.signal), { timeout: '20ms' })).error.class, 'TimeoutError')
  }
  assert.equal(reason.name, 'TimeoutError')
})

test('a call without options gets no argument', async test => {
  assert.equal((await guard(test, (currency = 'eur') => currency, null)).result, 'eur')
})

test('signals of Next.js are rethrown and count as nothing', async test => {
  test.mock.method(console, 'warn', () => {})
  const digests = ['NEXT_REDIRECT;push;/pay;307;', 'DYNAMIC_SERVER_USAGE', 'HANGING_PROMISE_REJECTION']
  for (const error of [...digests.map(digest => thrown({ digest })), thrown({ cause: { digest: 'NEXT_NOT_FOUND' } })]) {
    assert.deepEqual(await guard(test, throwing(error), null), { result: { error }, reports: [] })
    const { ending, thrown } = await settle(test, throwing(error))
    assert.deepEqual([ending, thrown], ['release', error])
  }
  assert.equal((await guard(test, throwing(thrown({ digest: '2417365071' })), null)).result, null)
})

test('a signal that fetch throws reaches the caller, and the node stays in use', async test => {
  const node = await startNode(test, () => ({ body: 'value' }))
  const tribe = connect(node)
  const error = thrown({ digest: 'DYNAMIC_SERVER_USAGE' })
  const realFetch = fetch
  globalThis.fetch = async () => { throw error }
  test.after(() => { globalThis.fetch = realFetch })
  for (const name of ['get', 'del', 'enqueue', 'cacheWithRefresh', 'safeDatabaseCall', 'processQueue']) {
    await assert.rejects(tribe[name]('key', name === 'safeDatabaseCall' ? null : () => 1), error)
  }
  globalThis.fetch = realFetch
  assert.equal(await tribe.get('key'), 'value')
})

test('reasons survive', async test => {
  class NoSuchUser extends Discard { name = 'NoSuchUser' }
  class Unnamed extends Error {}
  const circular = {}
  circular.self = circular
  const refused = new AggregateError([new Error('connect ECONNREFUSED ::1'), new Error('connect ETIMEDOUT')])
  for (const [error, name, message, retry] of [
    [{ code: 550, message: 'mailbox is full' }, 'Error', 'mailbox is full'],
    [{ code: 5n }, 'Error', '{"code":"5"}'],
    [new TypeError('fetch failed', { cause: refused }), 'TypeError', 'fetch failed: connect ECONNREFUSED ::1: connect ETIMEDOUT'],
    [new NoSuchUser('ada'), 'NoSuchUser', 'ada', false],
    [new Unnamed('why'), 'Unnamed', 'why'],
    [null, 'Error', 'null'],
    [circular, 'Error', '[object Object]'],
  ]) {
    const settled = await settle(test, throwing(error))
    assert.deepEqual([settled.error.class, settled.error.message, settled.retry], [name, message, retry])
  }
})

test('a result that is too large to keep does not fail its job', async test => {
  test.mock.method(console, 'warn', () => {})
  const { ending, result } = await settle(test, () => 'x'.repeat(70_000), { keepResult: true })
  assert.deepEqual([ending, result], ['complete', { $tribe: 'dropped', bytes: 70_002, limit: 65_536 }])
})

test('after a 429 the next job waits for as long as the service asks', async test => {
  const jobs = ['1', '2'].map(id => ({ id, type: 'mail', attempt: 1, token: 't' }))
  const node = await startNode(test, ({ path }) => ({ body: path.endsWith('/lease') ? { jobs: jobs.splice(0, 1) } : {} }))
  const times = []
  await connect(node).processQueue('mail', () => {
    times.push(Date.now())
    return { data: null, error: { statusCode: 429 }, headers: { 'retry-after': '0.3' } }
  })
  assert(times[1] - times[0] >= 290, `${times}`)
})

test('without a node, five failures in a row open the breaker of a quiet service', async test => {
  test.mock.method(console, 'warn', () => {})
  const { safeDatabaseCall } = connect(downNode)
  for (let call = 0; call < 4; call++) await safeDatabaseCall(throwing('down'), null)
  passTime(test, 31_000)
  await safeDatabaseCall(throwing('down'), null)
  assert.equal(await safeDatabaseCall(() => 'called', null), null)
})
