// Each recorded failure goes through a breaker, a job, `step.try` and the cache, and gets its verdict.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { connect, shopNode, warnings } from './scripted-node.js'
import { shapeOf, shapes } from './shapes.js'

const verdicts = {
  visitor: { opensBreaker: false, breakerReports: false, stepReports: false, deletesStale: false },
  request: { opensBreaker: false, breakerReports: false, stepReports: true, deletesStale: false },
  gone: { opensBreaker: false, breakerReports: false, stepReports: true, deletesStale: true },
  mismatch: { opensBreaker: false, breakerReports: true, stepReports: true, deletesStale: false },
  application: { opensBreaker: false, breakerReports: true, stepReports: true, deletesStale: false },
  service: { opensBreaker: true, breakerReports: false, stepReports: true, deletesStale: false },
}

/** The result or error of `use`, the errors that it has reported, and its changes to the cache. */
async function observe(use) {
  const node = shopNode()
  const tribe = connect(node)
  const result = await use(tribe).catch(error => error)
  await tribe.settled()
  return {
    result,
    errors: node.requests.flatMap(({ body }) => body.events ?? []).filter(({ kind }) => kind === 'error'),
    changes: node.requests.filter(({ method, path }) => method !== 'GET' && /^\/v1\/cache\/[^/]+$/.test(path))
      .map(({ method }) => method),
  }
}

const runJob = handler => observe(tribe => tribe.processQueue('order', handler, { max: 1 }))

/** Without a node, the client's own breaker decides. test_typescript_shapes.py asks that of a real node. */
async function opensBreaker(call) {
  const { safeDatabaseCall } = connect()
  for (let count = 0; count < 20; count++) await safeDatabaseCall(call, null)
  return safeDatabaseCall(() => false, true)
}

for (const { name, blame, failure, isThrown, call } of shapes) {
  test(`${name}: ${blame}`, async test => {
    warnings(test)
    const guarded = await observe(tribe => tribe.safeDatabaseCall(call, 'fallback'))
    const job = await runJob(call)
    const tried = await runJob(async (_, { step }) => assert((await step.try('charge', call, { attempts: 3 })).failure))
    const miss = await observe(tribe => tribe.cacheWithRefresh('new', call))
    const refresh = await observe(tribe => tribe.cacheWithRefresh('stale', call))

    assert.equal(guarded.result, isThrown ? 'fallback' : failure)
    assert.deepEqual([job.result, tried.result], [{ done: 0, failed: 1 }, { done: 1, failed: 0 }])
    assert.deepEqual([miss.result, miss.changes], [failure, []])
    assert.deepEqual([refresh.changes, refresh.errors.length], verdicts[blame].deletesStale ? [['DELETE'], 0] : [[], 1])
    assert.deepEqual({
      opensBreaker: await opensBreaker(call),
      breakerReports: guarded.errors.length > 0,
      stepReports: tried.errors.length > 0,
      deletesStale: refresh.changes.length > 0,
    }, verdicts[blame])
  })
}

test('a guarded call without a fallback returns a returned error, and warns once unless one request is to blame', async test => {
  const said = warnings(test)
  for (const { name, blame, failure, call } of shapes.filter(shape => !shape.isThrown)) {
    const before = said().length
    const { safeEmailCall } = connect(shopNode())
    for (let count = 0; count < 2; count++) {
      const { error } = await safeEmailCall(call)
      assert.equal(error, failure.error)
    }
    const found = said().slice(before).match(/returned a failure/g) ?? []
    assert.equal(found.length, ['service', 'application'].includes(blame) ? 1 : 0, name)
  }
})

test('an outage or a revoked key among several answers fails the job, the step and the load', async () => {
  const sent = { data: { id: '1' }, error: null, headers: {} }
  for (const { name, blame, call } of shapes.filter(shape => !shape.isThrown)) {
    const fails = blame === 'service' || name.includes('401')
    const both = () => Promise.all([sent, call()])
    assert.equal((await runJob(both)).result.failed, Number(fails), name)
    assert.equal((await runJob((_, { step }) => step.run('mail', both))).result.failed, Number(fails), name)
    assert.deepEqual((await observe(tribe => tribe.cacheWithRefresh('new', both))).changes, fails ? [] : ['PUT'], name)
  }
})

test("a table's rows and the responses of many receivers are no failed answers", async () => {
  for (const part of [{ id: 7, ...shapeOf('resend 500').failure }, new Response('', { status: 500 }), null]) {
    assert.deepEqual((await runJob(() => [part])).result, { done: 1, failed: 0 })
  }
})

test("Stripe's errors keep their names when a bundler has renamed their classes", async () => {
  const bundled = Object.assign(new class e extends Error {}('refused'), shapeOf('stripe 402').failure)
  const { errors } = await observe(async ({ track }) => track.error(bundled))
  assert.equal(errors[0].class, 'StripeCardError')
})
