import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { createTribe } from '../dist/tribe.js'
import { connect, downNode, passTime, silence, startNode, stubNode, warnings } from './scripted-node.js'

test('after a pause, and beside a running request, there is time for a new connection', async test => {
  const node = await startNode(test, () => ({ body: 'value' }))
  const { get } = connect(node)
  await get('first')
  await Promise.all([get('again'), Promise.resolve('beside').then(get)])
  passTime(test, 6000)
  await get('later')
  assert.deepEqual(Object.fromEntries(node.requests.map(({ path, headers }) => [path.slice(10), headers['x-request-timeout']])),
    { first: '800ms', again: '200ms', beside: '800ms', later: '800ms' })
})

test('del and invalidate try a node that has just failed', async test => {
  warnings(test)
  for (const remove of [tribe => tribe.del('key'), tribe => tribe.invalidate({ prefix: 'k' })]) {
    const tribe = connect(await startNode(test, ({ method }) => method === 'DELETE' ? {} : silence))
    await tribe.get('key')
    assert.equal(await remove(tribe), true)
  }
})

test('a web site at the address is said once, and its page is no value', async test => {
  const said = warnings(test)
  const { get } = connect(await startNode(test, () => ({ headers: { 'Content-Type': 'text/html' }, body: 'Welcome' })))
  assert.deepEqual([await get('a'), await get('b')], [null, null])
  assert.match(said(), /^Tribe: cannot reach .* a web page came back, with status 200$/)
})

test('wrong options are said once, and cost no request', async test => {
  const said = warnings(test)
  const node = await startNode(test, ({ method }) => ({ status: method === 'GET' ? 404 : 201 }))
  const { cacheWithRefresh, set } = connect(node)
  for (const ttl of ['5min', '5min', 0, NaN]) assert.equal(await cacheWithRefresh('key', () => 'page', { ttl }), 'page')
  assert.deepEqual([node.requests.length, said().split('\n').length], [0, 3])
  for (const options of [{ ttl: '300' }, { ttl: Infinity }, { ex: 60 }]) await set('key', 1, options)
  assert.deepEqual(node.requests.map(({ query }) => query), [{ ttl: '300000ms' }, {}, {}])
  assert.match(said(), /'5min'.*has no option 'ex'/s)
})

test('a load that never settles holds up later callers for 20 s at most', async test => {
  const { cacheWithRefresh } = createTribe({ url: '' })
  cacheWithRefresh('key', () => new Promise(() => {}))
  passTime(test, 19_950)
  let loads = 0
  const load = () => sleep(20).then(() => ++loads)
  assert.deepEqual(await Promise.all([cacheWithRefresh('key', load), cacheWithRefresh('key', load)]), [1, 1])
})

test("one request's redirect is not handed to another that shares its load", async () => {
  const { cacheWithRefresh } = createTribe({ url: '' })
  const first = cacheWithRefresh('key', () => Promise.reject({ digest: 'NEXT_REDIRECT;push;/login;307;' }))
  const second = cacheWithRefresh('key', () => 'own')
  await assert.rejects(first)
  assert.equal(await second, 'own')
})

test('events go out though the platform dropped a timer, and no timer is negative', async test => {
  const node = await startNode(test, () => ({ status: 202 }))
  const { track } = connect(node)
  const { mock } = test.mock.method(globalThis, 'setTimeout', () => {})
  track.query(1)
  assert.equal(mock.calls[0].arguments[1], 0)
  mock.restore()
  passTime(test, 2000)
  track.query(2)
  while (!node.requests.length) await sleep(5)
  assert.equal(node.requests[0].body.events.length, 2)
})

test('odd and large events make batches that a node takes', async test => {
  const node = await startNode(test, () => ({ status: 202 }))
  const { track, settled } = connect(node)
  for (const status of [0, undefined, '404', 200.5]) track.request('/', status, 5n)
  for (let count = 0; count < 900; count++) track.error('\u0001'.repeat(500))
  await settled()
  assert.deepEqual(node.requests[0].body.events.slice(0, 4).map(({ status }) => status), [500, 500, 404, 200])
  assert(node.requests.every(({ headers }) => headers['content-length'] < 1 << 20))
  assert.equal(node.requests.flatMap(({ body }) => body.events).length, 904)
})

test('a route is named by its params, or else by what looks like an id', async test => {
  const node = await startNode(test, () => ({ status: 202 }))
  const { withMetrics, settled } = connect(node)
  const cases = [
    ['/tours/tours/old%20town', { city: 'tours', slug: 'old town' }, '/tours/:city/:slug'],
    ['/docs/a/b', Promise.resolve({ path: ['a', 'b'] }), '/docs/:path*'],
    ['/users/cmgkq3v2h0001l508h3x9a1bc/cus_NffrFeUfNV2Hib/v2', undefined, '/users/:id/:id/v2'],
    ['/%zz/7', new Promise(() => {}), '/%zz/:id'],
  ]
  for (const [path, params] of cases) await withMetrics(() => new Response(''))(new Request(`http://shop${path}`), { params })
  await settled()
  await settled()
  assert.deepEqual(node.requests.flatMap(({ body }) => body.events).map(({ route }) => route).sort(),
    cases.map(([, , route]) => route).sort())
})

test('with a URL given, Deno is not asked for variables', async test => {
  globalThis.Deno = { permissions: { querySync: () => ({ state: 'prompt' }) } }
  process.env.TRIBE_TOKEN = 'secret'
  test.after(() => { delete globalThis.Deno; delete process.env.TRIBE_TOKEN })
  const node = await startNode(test, () => ({ status: 404 }))
  await connect(node).get('key')
  assert.equal(node.requests[0].headers.authorization, undefined)
})

test('the admin routes let in only those for whom the check says true', async test => {
  warnings(test)
  const node = await startNode(test, () => ({ body: { status: 'degraded', score: 85, issues: ['n2 does not answer'] } }))
  const ask = (verdict, path, init, tribe = connect(node)) =>
    tribe.adminHandler(async () => verdict)(new Request(`http://shop${path}`, init))
  assert.deepEqual(await (await ask(false, '/api/health')).json(), { status: 'degraded', score: 85 })
  assert.equal((await (await ask(true, '/api/health')).json()).issues.length, 1)
  const reset = type => ({ method: 'POST', body: '{"action":"reset"}', headers: { 'Content-Type': type } })
  for (const [status, ...request] of [
    [403, new Response('', { status: 401 }), '/api/admin/metrics'], [404, true, '/api/admin/alerts'],
    [405, true, '/api/admin/metrics', reset('application/json')],
    [415, true, '/api/admin/circuit-breakers', reset('text/plain')],
    [200, true, '/api/admin/circuit-breakers', reset('application/json')],
    [503, false, '/api/health', {}, connect(downNode)],
  ]) assert.equal((await ask(...request)).status, status)
  assert.deepEqual(node.requests.at(-1).body, { action: 'reset' })
  await ask(true, '/api/admin/circuit-breakers?create&slug=x', reset('application/json'))
  assert.deepEqual(node.requests.at(-1).query, { create: 'true' })
})

test('the calls of a page use neither the date nor a random number, which would fail a prerender', async test => {
  for (const call of [
    tribe => tribe.get('key'), tribe => tribe.cacheWithRefresh('key', () => 1), tribe => tribe.getJob('1'),
    tribe => tribe.safeDatabaseCall(() => 1, null),
  ]) {
    const mocks = [test.mock.method(Date, 'now').mock, test.mock.method(Math, 'random').mock]
    await call(connect(stubNode(() => ({}))))
    const callers = mocks.flatMap(mock => mock.calls).map(({ stack }) => stack.stack.split('\n')[2])
    assert.deepEqual(callers.filter(caller => caller.includes('tribe.js')), [])
    for (const mock of mocks) mock.restore()
  }
})

test('bytes bring a warning that names base64, and are sent as JSON has them', async test => {
  const { mock } = test.mock.method(console, 'warn', () => {})
  for (const content of [Buffer.from('%PDF'), new Uint8Array(1), new ArrayBuffer(1), new Blob(['%PDF'])]) {
    const enqueues = [
      tribe => tribe.enqueue('mail', { content }),
      tribe => tribe.enqueue('mail', 1, { onDead: { type: 'mail', payload: { content } } }),
    ]
    for (const call of [
      tribe => tribe.set('key', { content }),
      tribe => tribe.processQueue('mail', () => ({ content }), { keepResult: true, max: 1 }),
      // An enqueue refuses the bytes that JSON drops.
      ...content instanceof Uint8Array ? enqueues : [],
    ]) {
      mock.resetCalls()
      const node = stubNode(() => ({ body: { jobs: [{ id: '1' }] } }))
      await call(connect(node))
      assert(mock.calls.some(call => call.arguments[0].includes('base64')), `${call}`)
      assert(JSON.stringify(node.requests.at(-1).body).includes(JSON.stringify({ content })))
    }
  }
})
