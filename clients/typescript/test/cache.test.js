import assert from 'node:assert/strict'
import { test } from 'node:test'
import { connect, gate, passTime, stubNode, warnings } from './scripted-node.js'

const lease = { 'X-Tribe-Refresh': 'lease' }
const miss = { status: 404, headers: lease }
const stale = { headers: lease, body: 'old' }
const givenBack = 'DELETE /v1/cache/key/refresh'
const changes = node => node.requests.filter(({ method, body }) => method !== 'GET' && !body?.events)
  .map(({ method, path }) => `${method} ${path}`)

/** Reads a key at a node that answers GET with `found`. Returns the result, and then the changes that followed. */
async function visit(found, load) {
  const node = stubNode(({ method }) => method === 'GET' ? found : {})
  const { cacheWithRefresh, settled } = connect(node)
  const result = await cacheWithRefresh('key', load)
  await settled()
  return [result, ...changes(node)]
}

test('a returned failure is handed on, and is not cached by a load, a refresh or the process', async () => {
  for (const failure of [{ data: null, error: { message: 'down' } }, new Response('', { status: 503 })]) {
    assert.deepEqual(await visit(miss, () => failure), [failure, givenBack])
    assert.deepEqual(await visit(stale, () => failure), ['old', givenBack])
    const { cacheWithRefresh } = connect()
    await cacheWithRefresh('key', () => failure)
    assert.equal(await cacheWithRefresh('key', () => 'good'), 'good')
  }
})

test('a caller does not wait for the lease of a request that it gave up, and gives that lease back', async () => {
  for (const others of [[], [stubNode(() => ({ status: 404 }))]]) {
    const pause = gate()
    const nodes = [stubNode(({ query }) => query.refresh ? pause : {}), ...others]
    const { cacheWithRefresh, settled } = connect(...nodes)
    assert.equal(await cacheWithRefresh('key', () => 'loaded'), 'loaded')
    pause.open(miss)
    await settled()
    assert(nodes.every(node => node.requests.every(({ query }) => !query.wait)))
    assert.deepEqual(nodes.flatMap(changes), [givenBack])
  }
})

test('after a cut connection a caller loads at once, but after a refused one it waits as usual', async () => {
  for (const [reason, value] of [['read ECONNRESET', 'own'], ['connect ECONNREFUSED', 'shared']]) {
    const lost = stubNode(() => Promise.reject(new Error(reason)))
    const next = stubNode(({ query }) => query.wait ? { body: 'shared' } : { status: 404 })
    assert.equal(await connect(lost, next).cacheWithRefresh('key', () => 'own'), value)
  }
})

test('a refresh deletes the stale value if the thing is gone, and only then', async () => {
  const throwing = error => () => { throw error }
  for (const load of [
    () => undefined, throwing({ digest: 'NEXT_NOT_FOUND' }), throwing({ digest: 'NEXT_HTTP_ERROR_FALLBACK;404' }),
    throwing({ code: 'P2025' }), () => ({ data: null, error: { code: 'PGRST116' }, status: 406 }),
    () => ({ data: null, error: { statusCode: 404 } }),
  ]) assert.deepEqual(await visit(stale, load), ['old', givenBack, 'DELETE /v1/cache/key'])
  for (const error of [new Error('down'), { digest: 'NEXT_HTTP_ERROR_FALLBACK;403' }]) {
    assert.deepEqual(await visit(stale, throwing(error)), ['old', givenBack])
  }
  assert.deepEqual(await visit(stale, () => null), ['old', 'PUT /v1/cache/key'])
  assert.deepEqual(await visit(miss, () => undefined), [undefined, givenBack])
})

test('a failed refresh is logged, and a signal of Next.js is not', async test => {
  const said = warnings(test)
  await visit(stale, () => { throw new Error('reason 0') })
  await visit(stale, () => ({ data: null, error: { message: 'reason 1' } }))
  await visit(stale, () => { throw { message: 'reason 2', digest: 'DYNAMIC_SERVER_USAGE' } })
  assert.deepEqual(said().match(/reason \d/g), ['reason 0', 'reason 1'])
})

test('the lease shrinks again after five quick loads', async t => {
  const node = stubNode(({ method }) => method === 'GET' ? miss : {})
  const { cacheWithRefresh, settled } = connect(node)
  for (const seconds of [45, 1, 1, 1, 1, 1, 1]) {
    await cacheWithRefresh('report', () => { passTime(t, seconds * 1000); return 7 })
    await settled()
  }
  const leases = node.requests.filter(({ query }) => query.refresh).map(({ query }) => parseInt(query.refresh))
  assert.deepEqual(leases.map(time => Math.floor(time / 10_000) * 10), [20, 90, 90, 90, 90, 90, 20])
})

test('a slow load gets a longer lease next time, and its refused value is told once', async t => {
  const warned = warnings(t)
  const node = stubNode(({ method }) => method === 'GET' ? miss : { status: 409 })
  const { cacheWithRefresh, settled } = connect(node)
  const loads = [['report', 1], ['report', 30], ['report', 400], ['report', 1], ['other', 1], ['other', 1, '2m']]
  for (const [key, seconds, loadTime] of loads) {
    assert.equal(await cacheWithRefresh(key, () => { passTime(t, seconds * 1000); return 7 }, { loadTime }), 7)
    await settled()
  }
  const leases = node.requests.filter(({ query }) => query.refresh).map(({ query }) => parseInt(query.refresh))
  assert.deepEqual(leases.map(time => Math.floor(time / 10_000) * 10), [20, 20, 60, 600, 20, 120])
  assert.match(warned(), /^[^\n]*'report' was not cached: its load took 3\d{4} ms, and had 20000 ms; set loadTime$/)

  assert.equal(await cacheWithRefresh('key', () => 7, { loadTime: '11m' }), 7)
  assert.match(warned(), /caches nothing: loadTime/)
})

test('a caller waits as long as the lease, unless the node ends the wait early', async t => {
  for (const [share, waits] of [[1, [60_000, 60_000, 30_000]], [0, [60_000]]]) {
    const node = stubNode(({ query }) => {
      if (query.wait) passTime(t, parseInt(query.wait) * share)
      return { status: 404 }
    })
    assert.equal(await connect(node).cacheWithRefresh('key', () => 'own', { loadTime: '150s' }), 'own')
    assert.deepEqual(node.requests.filter(({ query }) => query.wait).map(({ query }) => parseInt(query.wait)), waits)
  }
})
