// When a release for an open breaker asks for its start back.
import assert from 'node:assert/strict'
import { createHmac } from 'node:crypto'
import { test } from 'node:test'
import { connect, gate, stubNode } from './scripted-node.js'

const leased = { id: '1', type: 'a', token: 't', attempt: 1, maxAttempts: 20 }
const offered = { ...leased, accepts: ['refund'] }

/** Only the breaker `down` is open. Answers for `slow` wait for `permission`. */
const nodeWith = (jobs, permission) => stubNode(async ({ path }) => {
  if (path.includes('/slow/')) await permission
  const allow = !path.includes('/down/')
  return { body: path.endsWith('/lease') ? { jobs } : { allow, state: allow ? 'closed' : 'open' } }
})
const refundsAt = node => node.requests.filter(({ path }) => path.endsWith('/release')).map(({ body }) => body.refund)
const options = { waitsForBreakers: true }

for (const [job, refund] of [[leased, undefined], [offered, true]]) {
  test(`a worker and a push handler ask only if the lease accepts it: ${refund}`, async () => {
    const node = nodeWith([job])
    const tribe = connect(node)
    const handlers = [tribe.defineJob('a').handle(() => tribe.breaker('down').call(() => 1), options)]
    await tribe.processQueue(handlers, { max: 1 })

    const [body, time] = [JSON.stringify({ ...job, queue: 'default' }), Math.floor(Date.now() / 1000)]
    const signature = createHmac('sha256', 'secret').update(`1.${time}.${body}`).digest('base64')
    const headers = { 'webhook-id': '1', 'webhook-timestamp': time, 'webhook-signature': `v1,${signature}` }
    const route = tribe.receive(handlers, { key: `whsec_${btoa('secret')}` })
    await route(new Request('http://shop/', { method: 'POST', headers, body }))
    assert.deepEqual(refundsAt(node), [refund, refund])
  })
}

test('a call that still waits for its permission prevents a refund', async () => {
  const permission = gate()
  const node = nodeWith([offered], permission)
  const { breaker, processQueue } = connect(node)
  const handler = () => Promise.all(['slow', 'down'].map(name => breaker(name).call(() => 1)))
  await processQueue('a', handler, { ...options, max: 1 })
  permission.open()
  assert.deepEqual(refundsAt(node), [undefined])
})

test("a page's call does not count for a job that runs beside it", async () => {
  const [started, called] = [gate(), gate()]
  const node = nodeWith([offered])
  const { breaker, processQueue } = connect(node)
  const working = processQueue('a', async () => {
    started.open()
    await called
    await breaker('down').call(() => 1)
  }, { ...options, max: 1 })
  await started
  called.open(await breaker('up').call(() => 1))
  await working
  assert.deepEqual(refundsAt(node), [true])
})
