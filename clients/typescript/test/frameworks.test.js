import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createTribe, useTestTribe } from '../dist/tribe.js'
import { setGlobal, useCloudflare, useNext } from './frameworks.js'
import { connect, gate, shopNode, stubNode, warnings } from './scripted-node.js'

const readPrice = tribe => tribe.cacheWithRefresh('new', () => 'price')
const queryPrice = tribe => tribe.safeDatabaseCall(() => 'price', 'fallback')

test('a static page that is generated after the build can use the cache and a breaker', async test => {
  const render = useNext(test)
  for (const page of [readPrice, queryPrice]) {
    const tribe = connect(shopNode())
    assert.equal(await render(() => page(tribe).finally(tribe.settled)), 'price')
  }
})

test('a build makes a route dynamic, whether its node answers, is down or is not set', async test => {
  warnings(test)
  const render = useNext(test, { isBuild: true })
  for (const nodes of [[shopNode()], [stubNode(() => Promise.reject(new Error('ECONNREFUSED')))], []]) {
    for (const page of [readPrice, queryPrice, tribe => tribe.get('new')]) {
      const tribe = connect(...nodes)
      // `generateStaticParams` runs first, outside any render, and leaves values and verdicts in the client.
      await page(tribe)
      assert.equal(await render(() => page(tribe)), 'dynamic')
    }
  }
})

test('a route in a build joins no load that began outside it', async test => {
  const render = useNext(test, { isBuild: true })
  const tribe = connect(shopNode())
  assert.deepEqual(await Promise.all([readPrice(tribe), render(() => readPrice(tribe))]), ['price', 'dynamic'])
})

test("a build only reads a breaker's state: it takes no probe, and reports nothing", async test => {
  useNext(test, { isBuild: true })
  const results = { closed: 'price', half_open: 'price', open: 'fallback', forced_open: 'fallback' }
  for (const [state, result] of Object.entries(results)) {
    const node = stubNode(() => ({ body: { state } }))
    const tribe = connect(node)
    tribe.track.query(1)
    assert.equal(await queryPrice(tribe), result, state)
    await tribe.settled()
    const asked = node.requests.map(({ path, body, headers }) => [path, body, headers['x-tribe-refused']])
    assert.deepEqual(asked, [['/v1/breakers/database/report', { reports: [] }, undefined]], state)
  }
})

test('a build without a node falls back on its own breaker', async test => {
  warnings(test)
  useNext(test, { isBuild: true })
  const tribe = connect()
  assert.equal(await queryPrice(tribe), 'price')
  for (let count = 0; count < 20; count++) await tribe.safeDatabaseCall(() => Promise.reject(new Error('down')), null)
  assert.equal(await queryPrice(tribe), 'fallback')
})

test("a visitor who joins a prerender's load does not wait for the end of that prerender", async test => {
  const render = useNext(test, { prerenderEnd: gate() })
  const tribe = connect(shopNode())
  render(() => readPrice(tribe))
  assert.equal(await tribe.cacheWithRefresh('new', () => 'loaded again after the wait'), 'price')
})

test('on Cloudflare, a load outlasts a request that answers without it', async test => {
  const { visit, waitUntil } = useCloudflare(test)
  const node = shopNode()
  const tribe = createTribe({ url: node.url, waitUntil })
  await visit(() => { readPrice(tribe) })
  assert.deepEqual(node.requests.filter(({ method }) => method === 'PUT').map(({ body }) => body), ['price'])
  assert.equal(await visit(() => readPrice(tribe)), 'price')
})

for (const [kind, waitUntilOf, warning, requestCount] of [
  ['a missing waitUntil brings a warning', () => undefined, /waitUntil of 'cloudflare:workers'/, 0],
  ['a waitUntil without its object brings a warning', context => context.waitUntil, /Illegal invocation/, 0],
  ['a wrapped waitUntil delivers metrics', context => work => context.waitUntil(work), /^$/, 1],
]) {
  test(`on Cloudflare, ${kind}`, async test => {
    const said = warnings(test)
    const { url, requests } = shopNode()
    await useCloudflare(test).visit(context => createTribe({ url, waitUntil: waitUntilOf(context) }).track.query(1))
    assert.match(said(), warning)
    assert.equal(requests.length, requestCount)
  })
}

test("in Jest's jsdom, the test helper names the environment to use", test => {
  setGlobal(test, 'TextEncoder', undefined)
  assert.throws(useTestTribe, { code: 'not_imitated', message: /@jest-environment node/ })
})
