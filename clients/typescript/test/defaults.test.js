// The defaults that a job gets when its author has chosen nothing.
import assert from 'node:assert/strict'
import { hostname } from 'node:os'
import { afterEach, beforeEach, test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { breaker, currentJob, enqueue, getJob, listJobs, notifyJob, processQueue, receive } from '../dist/tribe.js'
import { Retry, retryJob, safeEmailCall, safeStripeCall, useTestTribe } from '../dist/tribe.js'
import { connect, gate, shopNode, stubNode, warnings } from './scripted-node.js'

let tribe
beforeEach(() => { tribe = useTestTribe() })
afterEach(() => tribe.restore())

const hasContext = Boolean(process.getBuiltinModule)
const fails = () => { throw new Error('the provider said 503') }

test('inside a job, an open breaker throws for a call with an effect, whatever its fallback', async () => {
  for (const name of ['email', 'stripe', 'bank']) tribe.breaker(name).open()
  for (const [call, isThrown] of [
    [() => safeEmailCall(fails, null), true], [() => safeStripeCall(fails, null), true],
    [() => breaker('bank').call(fails, null, { throwIfTried: true }), true],
    [() => safeEmailCall(fails, null, { throwIfTried: false }), false],
    [() => breaker('bank').call(fails, null), false],
  ]) {
    await enqueue('mail', null, { maxAttempts: 1 })
    const { failed } = await tribe.drain({ mail: call })
    assert.deepEqual(failed.map(({ error }) => error.code), isThrown ? ['breaker_open'] : [], `${call}`)
    assert.equal(await call(), null)
  }
})

test('beside a running job, a page keeps its fallback if the runtime can tell them apart', async () => {
  tribe.breaker('email').open()
  const [began, end] = [gate(), gate()]
  await enqueue('slow')
  const drained = tribe.drain({ slow() { began.open(); return end } })
  await began
  assert.equal(await safeEmailCall(fails, 'later').catch(error => error.code), hasContext ? 'later' : 'breaker_open')
  end.open()
  await drained
})

test("an open breaker also throws for a job's call that a rate limiter starts after another job", async () => {
  tribe.breaker('email').open()
  const isOver = gate()
  let next
  await enqueue('first')
  await tribe.drain({ first() { next = isOver.then(() => safeEmailCall(fails, null)) } })
  await enqueue('second')
  const { failed } = await tribe.drain({ second() { isOver.open(); return next } })
  assert.deepEqual(failed.map(({ error }) => error.code), ['breaker_open'])
})

test('currentJob follows each job in every copy of the client, for one run', { skip: !hasContext }, async () => {
  const copy = await import('../dist/tribe.js?copy')
  const [seen, afterwards, ended] = [[], [], gate()]
  async function note(_, job) {
    await turn()
    seen.push(copy.currentJob() === job)
    afterwards.push(ended.then(currentJob))
  }
  for (const payload of [1, 2]) await enqueue('a', payload)
  await processQueue('a', (_, job) => job.step.run('note', () => note(_, job)), { concurrency: 2 })
  await receive({ a: note })(tribe.request('a'))
  ended.open()
  assert.deepEqual(seen, [true, true, true])
  assert.deepEqual([...await Promise.all(afterwards), currentJob()], Array(4).fill(undefined))
})

test('a job that waits for a breaker names it, and keeps the error of its real attempt', async () => {
  const { id } = await enqueue('mail')
  await tribe.drain({ mail: fails })
  tribe.breaker('postmark').open()
  for (let run = 0; run < 12; run++) {
    tribe.advance('1m')
    await tribe.drain({ mail: () => breaker('postmark').call(fails) }, { waitsForBreakers: true })
  }
  assert.deepEqual((await getJob(id)).attempts.map(({ outcome, error }) => [outcome, error.message]),
    [['failed', 'the provider said 503'], ['released', 'the breaker postmark is open']])
})

for (const [retryAfter, least, most] of [['1ms', 1000, 1250], ['20s', 19_000, 25_000], ['1h', 48_000, 60_000]]) {
  test(`a breaker that is open for ${retryAfter} makes jobs wait ${least} to ${most} ms, with jitter`, async () => {
    const jobs = Array.from({ length: 20 }, (_, id) => ({ id: `${id}`, type: 'a', token: 't', attempt: 1 }))
    const node = stubNode(({ path }) => ({
      body: path.endsWith('/lease') ? { jobs: jobs.splice(0, 1) } : { allow: false, state: 'open', retryAfter },
    }))
    const client = connect(node)
    await client.processQueue('a', () => client.safeEmailCall(fails, null), { waitsForBreakers: true, max: 20 })
    const waits = node.requests.filter(({ path }) => path.endsWith('/release'))
      .map(({ body }) => parseInt(body.retryIn))
    // A refusal that has just run out says nothing of the next one.
    const known = waits.filter(wait => retryAfter !== '1ms' || wait < 5000)
    assert(waits.length === 20 && known.every(wait => wait >= least && wait <= most), `${waits}`)
    assert(new Set(waits).size > 1)
  })
}

test("step.try without attempts has the job's", async () => {
  const outcomes = []
  let calls = 0
  await enqueue('order', null, { maxAttempts: 6 })
  for (let round = 0; round < 6; round++) {
    await tribe.drain({ order: async (_, { step }) => outcomes.push(await step.try('confirm', () => fails(calls++))) })
    tribe.advance('1h')
  }
  assert.deepEqual([calls, outcomes.map(({ failure }) => failure.message)], [6, ['the provider said 503']])
})

test('whoever reads a result that was too large gets an error with the limit', async test => {
  warnings(test)
  const dropped = { code: 'result_dropped', message: /1100002 bytes, and the limit is 1048576/ }
  const { id } = await enqueue('export', null, { onComplete: { type: 'deliver' } })
  const handlers = { export: () => 'x'.repeat(1_100_000), deliver: ({ parent }) => parent.result }
  const { failed } = await tribe.drain(handlers, { keepResult: true })
  assert.throws(() => { throw failed[0].error }, dropped)

  for (const job of [await getJob(id), (await listJobs({ type: 'export' }).next()).value]) {
    assert.throws(() => job.result, dropped)
    assert.equal(job.state, 'completed')
    assert.deepEqual(JSON.parse(JSON.stringify(job)).result, { $tribe: 'dropped', bytes: 1_100_002, limit: 1_048_576 })
  }
})

test('a result that JSON cannot hold does not read as none either', async test => {
  warnings(test)
  const { id } = await enqueue('export')
  await tribe.drain({ export() { const loop = []; loop.push(loop); return loop } }, { keepResult: true })
  const job = await getJob(id)
  assert.throws(() => job.result, { code: 'result_dropped', message: /circular/ })
})

test('each lease gives the handler a greater token', async () => {
  const tokens = []
  await enqueue('a', null, { maxAttempts: 2 })
  await tribe.drain({ a(_, { token }) { tokens.push(token); throw new Retry({ after: 0 }) } })
  assert(tokens[0] && tokens[0] < tokens[1], `${tokens}`)
})

test("a worker logs each failed attempt once with the job's id, unless it has onError", async test => {
  const { mock } = test.mock.method(console, 'error', () => {})
  const run = (handler, options) => connect(shopNode()).processQueue('order', handler, { max: 1, ...options })
  await run(fails, { onError() {} })
  await run(() => { throw new Retry() })
  await run(fails)
  assert.equal(mock.calls.length, 1)
  assert.match(mock.calls[0].arguments[0],
    /^Tribe: job 1 \(order\) failed in attempt 3 of 20: Error: the provider said 503\n {4}at .*fails/)
})

test("a worker's name has the host and the process id", async () => {
  const node = shopNode()
  await connect(node).processQueue('order', () => {}, { max: 1 })
  const host = hasContext ? hostname() : process.env.HOSTNAME
  const pattern = host ? `^${host}-${process.pid}$` : `^client-${process.pid}-\\S{6}$`
  assert.match(node.requests[0].body.worker, RegExp(pattern))
})

test('an idempotency key counts within its job type', async () => {
  const ids = []
  for (const type of ['welcome', 'booking', 'welcome']) ids.push((await enqueue(type, 17, { idempotencyKey: '17' })).id)
  assert.deepEqual([tribe.jobs.length, ids[2]], [2, ids[0]])
})

test('a job that waits or retries runs again from a step, and keeps its notifications', async () => {
  for (const pause of [step => step.sleep('tour', '1d'), step => step.run('mail', fails)]) {
    tribe.reset()
    const seen = []
    const { id } = await enqueue('booking')
    await notifyJob(id, 'paid', 5)
    async function booking(_, { step }) {
      await step.run('charge', () => seen.push('charge'))
      await step.run('commission', () => seen.push('commission'))
      seen.push((await step.waitFor('paid', '1d')).data)
      await pause(step)
    }
    await tribe.drain({ booking })
    assert.equal(await retryJob(id, { from: 'commission' }), true)
    await tribe.drain({ booking })
    assert.deepEqual(seen, ['charge', 'commission', 5, 'commission', 5])
  }
})
