import assert from 'node:assert/strict'
import { AsyncLocalStorage } from 'node:async_hooks'
import { test } from 'node:test'
import { connect, gate, passTime, stubNode, warnings } from './scripted-node.js'

const batch = 'POST /v1/cache/batch'
const hit = (value, more) =>
  ({ status: 200, value: Buffer.from(JSON.stringify(value)).toString('base64'), ttl: null, ...more })
const asked = node => node.requests.filter(({ body }) => !body?.events).map(({ method, path }) => `${method} ${path}`)

/** A node that gives `result(key)` for each key of a batch, and `single` to every other request. */
const batchNode = (result = key => hit(key), single = { body: 'single' }) => stubNode(({ body: { operations } }) =>
  operations ? { body: { results: operations.map(({ key }) => result(key)) } } : single)

test('the reads of one turn share one request', async () => {
  const node = batchNode(key => hit([key, '$bigint:5']))
  const { get, cacheWithRefresh } = connect(node)
  assert.deepEqual(await Promise.all([get('a/b'), get('é😀'), cacheWithRefresh('c', assert.fail)]),
    [['a/b', 5n], ['é😀', 5n], ['c', 5n]])
  assert.deepEqual(asked(node), [batch])
})

test('one read is sent by itself', async () => {
  const node = batchNode()
  const { get, cacheWithRefresh } = connect(node)
  assert.deepEqual([await get('a'), await cacheWithRefresh('b', assert.fail)], ['single', 'single'])
  assert.deepEqual(asked(node), ['GET /v1/cache/a', 'GET /v1/cache/b'])
})

test('a batch has 100 keys at most, and none that a node would refuse', async () => {
  const node = batchNode()
  const keys = Array.from({ length: 150 }, (_, index) => `${index}`)
  const odd = ['', '..', 'é'.repeat(257)]
  assert.deepEqual(await Promise.all([...odd, ...keys].map(connect(node).get)), [...odd.map(() => 'single'), ...keys])
  assert.deepEqual(node.requests.flatMap(({ body }) => body.operations?.length ?? []), [100, 50])
})

test('a miss, a refused key and a compressed value are read again singly', async () => {
  const results = { a: hit('a'), b: { status: 404 }, c: { status: 403 }, d: hit('d', { contentEncoding: 'gzip' }) }
  const node = batchNode(key => results[key])
  assert.deepEqual(await Promise.all(Object.keys(results).map(connect(node).get)), ['a', 'single', 'single', 'single'])
  assert.deepEqual(asked(node), [batch, 'GET /v1/cache/b', 'GET /v1/cache/c', 'GET /v1/cache/d'])
})

test('a stale value, which a batch calls a miss, is given out and refreshed', async () => {
  const stale = { headers: { 'X-Tribe-Refresh': 'lease' }, body: 'old' }
  const node = batchNode(key => key === 'a' ? hit('a') : { status: 404 }, stale)
  const { cacheWithRefresh, settled } = connect(node)
  assert.deepEqual(await Promise.all(['a', 'b'].map(key => cacheWithRefresh(key, () => 'new'))), ['a', 'old'])
  await settled()
  assert.deepEqual(asked(node), [batch, 'GET /v1/cache/b', 'PUT /v1/cache/b'])
})

test('a key whose last value was long is read singly', async () => {
  const node = batchNode(key => hit(key === 'long' ? 'x'.repeat(20_000) : key))
  const { get } = connect(node)
  for (const _ of [1, 2]) await Promise.all(['a', 'b', 'long'].map(get))
  assert.deepEqual(asked(node).sort(), ['GET /v1/cache/long', batch, batch])
})

test('after a failed batch keys are read singly, without a warning, for a while', async test => {
  const said = warnings(test)
  for (const status of [403, 404, 504]) {
    const node = stubNode(({ method }) => method === 'POST' ? { status } : { body: 'single' })
    const { get } = connect(node)
    for (const [pause, batches] of [[0, 1], [0, 1], [11_000, 2]]) {
      passTime(test, pause)
      assert.deepEqual(await Promise.all([get('a'), get('b')]), ['single', 'single'])
      assert.equal(asked(node).filter(request => request === batch).length, batches)
    }
    assert.equal(node.requests[0].headers['x-request-timeout'], '50ms')
  }
  assert.equal(said(), '')
})

test('an outage costs a batch one time-out, and hits are remembered for as long as they are fresh', async test => {
  let answer = { body: { results: [hit('a', { ttl: '5m' }), hit('b', { ttl: '1500ms' })] } }
  const node = stubNode(() => answer)
  const { get } = connect(node)
  assert.deepEqual(await Promise.all([get('a'), get('b')]), ['a', 'b'])
  answer = gate()
  passTime(test, 2000)
  assert.deepEqual(await Promise.all([get('a'), get('b')]), ['a', null])
  assert.deepEqual(asked(node), [batch, batch])
})

test('a read after a write does not join a batch that is under way', async () => {
  const pause = gate()
  const { get, set } = connect(stubNode(({ method }) => method === 'POST' ? pause : { body: 'new' }))
  const before = Promise.all([get('a'), get('b')])
  await set('a', 'new')
  assert.equal(await get('a'), 'new')
  pause.open({ body: { results: [hit('old'), hit('old')] } })
  await before
})

test('each request of a platform has a batch of its own', async test => {
  const storage = new AsyncLocalStorage()
  globalThis[Symbol.for('@vercel/request-context')] = { get: () => storage.getStore() }
  test.after(() => { delete globalThis[Symbol.for('@vercel/request-context')] })
  const { get } = connect(batchNode(() => hit(storage.getStore().name)))
  const serve = name => storage.run({ name }, () => Promise.all([get('a'), get('b')]))
  assert.deepEqual(await Promise.all([serve('one'), serve('two')]), [['one', 'one'], ['two', 'two']])
})

test('a signal of Next.js reaches only the caller that it is meant for', async () => {
  const storage = new AsyncLocalStorage()
  const { get } = connect(stubNode(() => storage.getStore() ? Promise.reject(storage.getStore()) : { body: 'single' }))
  const signal = { digest: 'DYNAMIC_SERVER_USAGE' }
  const [prerender, other] = await Promise.allSettled([storage.run(signal, get, 'a'), get('b')])
  assert.deepEqual([prerender.reason, other.value], [signal, 'single'])
})
