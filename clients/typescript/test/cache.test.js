import assert from 'node:assert/strict'
import { test } from 'node:test'
import { connect, stubNode } from './scripted-node.js'

const lease = { 'X-Tribe-Refresh': 'lease' }
const miss = { status: 404, headers: lease }
const stale = { headers: lease, body: 'old' }
const givenBack = 'DELETE /v1/cache/key/refresh'
const changes = node =>
  node.requests.filter(({ method }) => method !== 'GET').map(({ method, path }) => `${method} ${path}`)

/** Reads a key at a node that answers GET with `found`. Returns the result, and then the changes that followed. */
async function visit(found, load, otherwise = {}) {
  const node = stubNode(({ method }) => method === 'GET' ? found : otherwise)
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
