import assert from 'node:assert/strict'
import { test } from 'node:test'
import { connect, gate, passTime, silence, startNode, stubNode, timed } from './scripted-node.js'

const miss = { status: 404 }

test('the next node is asked when one does not answer, which is then left alone', async test => {
  const hanging = await startNode(test, () => silence)
  const well = await startNode(test, () => ({ body: 'value' }))
  const { get } = connect(hanging, well)
  const first = await timed(() => get('key'))
  assert.equal(first.result, 'value')
  assert(first.took > 900, `${first.took} ms`)
  assert.equal(await get('key'), 'value')
  assert.equal(hanging.requests.length, 1)
})

test('an outage costs one time-out, and ends in the background', async test => {
  let isHanging = false
  const outage = gate()
  const node = stubNode(({ path }) => isHanging ? outage : { body: path === '/readyz' ? 'ok' : 'value' })
  const { cacheWithRefresh, settled } = connect(node)
  const load = () => 'loaded'
  assert.equal(await cacheWithRefresh('key', load), 'value')
  isHanging = true
  const first = await timed(() => cacheWithRefresh('other', load))
  assert.equal(first.result, 'loaded')
  assert(first.took > 200, `${first.took} ms`)
  await Promise.all(Array.from({ length: 50 }, (_, index) => cacheWithRefresh(`${index}`, load)))
  assert.equal(node.requests.filter(({ path }) => path !== '/readyz').length, 2)

  isHanging = false
  outage.open(miss)
  passTime(test, 5000)
  await cacheWithRefresh('again', load)
  await settled()
  assert.equal(await cacheWithRefresh('back', load), 'value')
})

test('during an outage a value is remembered for a minute', async test => {
  let isThere = true
  const node = await startNode(test, () => isThere ? { headers: { 'Cache-Status': 'tribe; hit; ttl=300' }, body: 1 } : silence)
  const { get } = connect(node)
  assert.equal(await get('key'), 1)
  isThere = false
  assert.equal(await get('key'), 1)
  passTime(test, 61_000)
  assert.equal(await get('key'), null)
})

test('a process that was busy does not take its node for dead', async test => {
  const node = await startNode(test, () => ({ body: 'value' }))
  const { get } = connect(node)
  await get('key')
  const answer = get('key')
  await new Promise(setImmediate)
  const end = performance.now() + 400
  while (performance.now() < end);
  assert.equal(await answer, 'value')
})

test('a node that is about to stop is left for another', async test => {
  const leaving = await startNode(test, () => ({ status: 503, body: { code: 'draining' } }))
  const well = await startNode(test, () => ({ body: 'value' }))
  const { get } = connect(leaving, well)
  assert.equal(await get('key'), 'value')
  assert.equal(await get('key'), 'value')
  assert.equal(leaving.requests.filter(({ path }) => path !== '/readyz').length, 1)
})

test('a refused token is logged, once, and the application works on', async test => {
  const node = await startNode(test, () => ({ status: 401, body: { title: 'No valid token' } }))
  const { cacheWithRefresh } = connect(node)
  const warn = test.mock.method(console, 'warn', () => {})
  for (const key of ['a', 'b']) assert.equal(await cacheWithRefresh(key, () => 5), 5)
  assert.equal(warn.mock.calls.length, 1)
  assert.match(warn.mock.calls[0].arguments[0], /401 No valid token/)
})

test('every request says that it must not be cached, and how long it waits', async test => {
  const node = await startNode(test, () => miss)
  await connect(node).get('a/b c')
  const [{ path, headers }] = node.requests
  assert.equal(path, '/v1/cache/a%2Fb%20c')
  assert.equal(headers['cache-control'], 'no-cache')
  assert.equal(headers['x-request-timeout'], '800ms')
})

test('a failed load passes its lease on, and its error comes to all callers', async test => {
  const node = await startNode(test, ({ method }) =>
    method === 'GET' ? { status: 404, headers: { 'X-Tribe-Refresh': 'lease' } } : { status: 204 })
  const { cacheWithRefresh, settled } = connect(node)
  const load = async () => { throw new Error('no database') }
  for (const result of await Promise.allSettled([cacheWithRefresh('key', load), cacheWithRefresh('key', load)])) {
    assert.equal(result.reason?.message, 'no database')
  }
  await settled()
  const [, release, ...more] = node.requests
  assert.deepEqual([release.method, release.path, more.length], ['DELETE', '/v1/cache/key/refresh', 0])
  assert.equal(release.headers['x-tribe-refresh'], 'lease')
})

test('after a change nobody gets what was being loaded before', async test => {
  const node = await startNode(test, ({ method }) => method === 'DELETE' ? { status: 204 } : miss)
  const { cacheWithRefresh, del } = connect(node)
  let finish
  const old = cacheWithRefresh('key', () => new Promise(resolve => { finish = resolve }))
  while (!finish) await new Promise(setImmediate)
  await del('key')
  assert.equal(await cacheWithRefresh('key', () => 'new'), 'new')
  finish('old')
  assert.equal(await old, 'old')
})

test('a value that JSON cannot say is returned and not cached', async test => {
  const node = await startNode(test, ({ method }) => method === 'GET' ? miss : { status: 201 })
  const { cacheWithRefresh } = connect(node)
  test.mock.method(console, 'warn', () => {})
  const circular = {}
  circular.self = circular
  assert.equal(await cacheWithRefresh('key', () => circular), circular)
  assert.equal(await cacheWithRefresh('key', () => undefined), undefined)
  assert(node.requests.every(({ method, body }) => method === 'GET' || body.events))
})

const noQuorum = { status: 503, body: { code: 'no_quorum' } }

test('a node without a majority is asked last for a while, by producers and workers', async test => {
  const [cutOff, well] = [stubNode(() => noQuorum), stubNode(() => ({ body: { id: '1', jobs: [{ id: '1' }] } }))]
  const { enqueue, processQueue, del } = connect(cutOff, well)
  assert.equal((await enqueue('mail', 1)).id, '1')
  assert.equal(well.requests[0].headers['idempotency-key'], cutOff.requests[0].headers['idempotency-key'])
  assert.deepEqual([await del('key'), cutOff.requests.length], [true, 1])
  passTime(test, 11_000)
  assert.deepEqual(await processQueue('mail', () => {}, { max: 1 }), { done: 1, failed: 0 })
  assert.equal(cutOff.requests.length, 2)
})

test('if no node has a majority, jobs say so and the cache works on', async test => {
  const survivor = stubNode(({ method }) => {
    passTime(test, 3000)
    return method === 'GET' ? { body: 'value' } : noQuorum
  })
  const { enqueue, get } = connect(survivor, stubNode(() => Promise.reject(new Error('connect ECONNREFUSED'))))
  await assert.rejects(enqueue('mail', 1), { code: 'no_quorum' })
  assert.equal(await get('key'), 'value')
})

test('the error of a proxy whose node is down is no answer', async () => {
  for (const status of [502, 503, 504]) {
    const proxy = stubNode(() => ({ status, headers: { 'Content-Type': 'text/plain' } }))
    const well = stubNode(() => ({ body: { id: '1' } }))
    assert.equal((await connect(proxy, well).enqueue('mail', 1)).id, '1')
    assert.equal(await connect(proxy, well).invalidate({ tag: 'tours' }), true)
  }
})
