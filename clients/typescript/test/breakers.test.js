import assert from 'node:assert/strict'
import { test } from 'node:test'
import { connect, downNode, gate, passTime, startNode, stubNode } from './scripted-node.js'

const closed = { body: { allow: true, state: 'closed' } }
const works = async () => 'answer'
const fails = async () => { throw new Error('down') }
const reports = node => node.requests.flatMap(({ body }) => body.reports ?? [])
const asked = node => node.requests.filter(({ path }) => path.endsWith('/acquire')).length

test('a cold process asks first, and then decides by what it has heard', async test => {
  const node = await startNode(test, () => closed)
  const { breaker, settled } = connect(node)
  for (let call = 0; call < 10; call++) assert.equal(await breaker('stripe').call(works), 'answer')
  assert.equal(asked(node), 1)
  await settled()
  passTime(test, 6000)
  await breaker('stripe').call(works)
  assert.equal(asked(node), 2)
})

test('while a service is down nobody calls it', async test => {
  const node = await startNode(test, () => ({ body: { allow: false, state: 'open', retryAfter: '12s' } }))
  const { safeStripeCall } = connect(node)
  let calls = 0
  for (let call = 0; call < 10; call++) assert.equal(await safeStripeCall(() => { calls++ }, null), null)
  await assert.rejects(safeStripeCall(works), { name: 'TribeError', code: 'breaker_open' })
  assert.deepEqual([calls, asked(node)], [0, 1])
})

test('a probe is reported with its token', async test => {
  const node = await startNode(test, ({ path }) =>
    path.endsWith('/acquire') ? { body: { allow: true, state: 'half_open', token: 'probe' } } : closed)
  const { breaker, settled } = connect(node)
  await breaker('stripe').call(works)
  await settled()
  const [report] = reports(node)
  assert.deepEqual([report.token, report.outcome, report.local], ['probe', 'success', undefined])
})

test('a failed call gives the fallback, or throws what it threw', async test => {
  const node = await startNode(test, () => closed)
  const { breaker, settled } = connect(node)
  const declined = () => { throw Object.assign(new Error('card declined'), { statusCode: 402 }) }
  assert.equal(await breaker('stripe').call(declined, 'later'), 'later')
  await assert.rejects(breaker('stripe').call(declined), { message: 'card declined' })
  await settled()
  assert.deepEqual(reports(node).map(({ outcome, status, class: name }) => [outcome, status, name]),
    [['failure', 402, 'Error'], ['failure', 402, 'Error']])
  const events = node.requests.flatMap(({ body }) => body.events ?? [])
  assert.deepEqual(events.map(({ name, outcome }) => [name, outcome]), [['stripe', 'failure'], ['stripe', 'failure']])
})

test('without a node a process decides by its own calls, and tries again after 5 s', async test => {
  const { breaker } = connect(downNode)
  const call = (work, fallback) => breaker('stripe').call(work, fallback)
  for (let number = 0; number < 10; number++) await call(works)
  for (let number = 0; number < 10; number++) await call(fails, null)
  assert.equal(await call(works, null), null)
  passTime(test, 5100)
  const probe = call(works, null)
  const other = call(works, null)
  assert.deepEqual([await probe, await other], ['answer', null])
  assert.equal(await call(works, null), 'answer')
})

test("the caller's own mistakes open nothing", async test => {
  const { breaker } = connect(downNode)
  const declined = () => { throw Object.assign(new Error('card declined'), { statusCode: 402 }) }
  for (let number = 0; number < 30; number++) await breaker('stripe').call(declined, null)
  assert.equal(await breaker('stripe').call(works, null), 'answer')
})

test('after a failure, a "closed" counts only for a moment', async test => {
  const node = await startNode(test, () => closed)
  const { breaker, settled } = connect(node)
  await breaker('stripe').call(fails, null)
  await settled()
  passTime(test, 300)
  await breaker('stripe').call(works)
  assert.equal(asked(node), 2)
})

test('a probe that was refused inside is no failure, and calls pass during the next one', async test => {
  let probes = 0
  const node = stubNode(({ path }) => {
    const permission = path.endsWith('/acquire') && (probes-- > 0 ? { allow: true, token: 'probe' } : { allow: false })
    return { body: { state: 'half_open', slowAfter: '1h', ...permission } }
  })
  const { safeDatabaseCall: call, settled } = connect(node)
  function probe(work) {
    passTime(test, 6000)
    probes = 1
    return call(work)
  }
  await assert.rejects(probe(() => call(works)), { code: 'breaker_open' })
  assert.equal(await probe(() => call(works)), 'answer')
  assert.equal(await call(works, null), null)
  await settled()
  assert.deepEqual(reports(node).filter(({ token }) => token).map(({ outcome }) => outcome), ['ignored', 'success'])

  const [begun, ended] = [gate(), gate()]
  test.after(() => ended.open())
  probe(() => {
    begun.open()
    return ended
  })
  await begun
  passTime(test, 3_600_000)
  assert.equal(await call(works, null), null, 'a probe that hangs lets nothing pass')
})

test('without a node, nested calls close the breaker too', async test => {
  const { safeDatabaseCall: call } = connect()
  for (let number = 0; number < 20; number++) await call(fails, null)
  for (const result of [null, 'answer']) {
    passTime(test, 5100)
    assert.equal(await call(() => call(works), null), result)
  }
  assert.equal(await call(works), 'answer')
})

test('refusals that no node has seen are reported together, and the answer changes nothing', async test => {
  const open = { body: { allow: false, state: 'open', retryAfter: '12s' } }
  const node = stubNode(({ path }) => path.endsWith('/acquire') ? open : closed)
  const { safeStripeCall, settled } = connect(node)
  for (const count of [1501, 2]) {
    for (let call = 0; call < count; call++) assert.equal(await safeStripeCall(works, null), null)
    await settled()
    passTime(test, 1000)
  }
  assert.deepEqual(node.requests.slice(1).map(({ headers, body }) => [headers['x-tribe-refused'], body]),
    [['1500', { reports: [] }], ['2', { reports: [] }]])
})
