// A lease that a node grants after its caller has gone on, and keys that stand for every object.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { connect, stubNode, warnings } from './scripted-node.js'

const deadline = { status: 503, body: { code: 'deadline' } }
const granted = { status: 404, headers: { 'X-Tribe-Refresh': 'token' } }

test('after a 5xx or a cut connection, the lease is given back by its name', async () => {
  const cut = () => Promise.reject(new Error('read ECONNRESET'))
  // A request whose connection is cut is repeated once.
  for (const failures of [[() => deadline], [cut, cut]]) {
    const answers = [...failures, () => deadline, () => granted]
    const node = stubNode(({ path }) => path === '/v1/cache/key' ? answers.shift()() : {})
    const { cacheWithRefresh, settled } = connect(node)
    assert.equal(await cacheWithRefresh('key', () => 'own'), 'own')
    await settled()

    const sent = node.requests.filter(({ path }) => path.startsWith('/v1/cache/'))
      .map(({ method, query, headers }) => [method, query.refresh, headers['x-tribe-refresh']])
    const name = sent[0][2]
    const reads = failures.map(() => ['GET', '20000ms', name])
    assert.deepEqual(sent, [...reads, ['GET', '1s', name], ['GET', '1s', name], ['DELETE', undefined, 'token']])
  }
})

test('a request that no node has taken needs no repair', async test => {
  warnings(test)
  const refuse = () => Promise.reject(new Error('connect ECONNREFUSED'))
  for (const failure of [refuse, () => ({ status: 503, body: { code: 'draining' } })]) {
    const node = stubNode(failure)
    const { cacheWithRefresh, settled } = connect(node)
    await cacheWithRefresh('key', () => 'own')
    await settled()
    assert.equal(node.requests.filter(({ path }) => path.startsWith('/v1/cache/')).length, 1)
  }
})

test('a caller that has got the lease from the next node keeps it', async () => {
  const cutOff = stubNode(() => ({ status: 503, body: { code: 'no_quorum' } }))
  const next = stubNode(({ method }) => method === 'GET' ? granted : {})
  const { cacheWithRefresh, settled } = connect(cutOff, next)
  await cacheWithRefresh('key', () => 'own')
  await settled()
  assert.deepEqual(next.requests.filter(({ path }) => path.startsWith('/v1/cache/')).map(each => each.method), ['GET', 'PUT'])
})

test('leases that wait to be given back leave room for deletions', async test => {
  const said = warnings(test)
  let isDown = true
  const node = stubNode(() => isDown ? deadline : {})
  const { cacheWithRefresh, del, settled } = connect(node)
  for (let index = 0; index < 1001; index++) await cacheWithRefresh(`key${index}`, () => index)
  assert.equal(await del('old'), false)
  isDown = false
  await settled()
  assert.equal(node.requests.filter(({ method }) => method === 'DELETE').length, 2)
  assert.equal(said(), '')
})

test('a key with the text of an object is not cached, and is told once', async test => {
  const said = warnings(test)
  const { cacheWithRefresh } = connect()
  for (const id of [1, 2]) {
    for (const part of [{ id }, Promise.resolve(id)]) assert.equal(await cacheWithRefresh(`cart:${part}`, () => id), id)
  }
  assert.deepEqual(said().match(/caches nothing.*?\]/g).map(text => text.split('[')[1]), ['object Object]', 'object Promise]'])
})

test("the cache's other calls only warn of such a key", async test => {
  const said = warnings(test)
  const key = `cart:${{}}`
  const { set, get, del, invalidate } = connect()
  assert.deepEqual([await set(key, 1), await get(key), await del(key), await invalidate({ tag: key })], [true, 1, true, true])
  const subjects = said().split('\n').map(line => line.split(': ')[1])
  assert.deepEqual(subjects, ['set', 'get', 'del', 'invalidate'])
})
