import assert from 'node:assert/strict'
import { EventEmitter } from 'node:events'
import { test } from 'node:test'
import { connect, passTime, startNode, stubNode } from './scripted-node.js'

const events = node => node.requests.flatMap(({ body }) => body.events)

test('events are sent together, once a second', async test => {
  const node = await startNode(test, () => ({ status: 202 }))
  const { track, settled } = connect(node)
  track.query(1.6)
  track.user('ada')
  track.operation('stripe', false, 45)
  await settled()
  track.error(new RangeError('too far'))
  track.error('text')
  await settled()
  assert.deepEqual(node.requests.map(({ body }) => body.events.length), [3, 2])
  assert.deepEqual(events(node), [
    { kind: 'query', duration: 0.0016 }, { kind: 'user', id: 'ada' },
    { kind: 'operation', name: 'stripe', outcome: 'failure', duration: 0.045 },
    { kind: 'error', class: 'RangeError', message: 'too far' }, { kind: 'error', class: 'Error', message: 'text' },
  ])
})

test('no event spoils the others of its batch', async test => {
  const node = await startNode(test, () => ({ status: 202 }))
  const { track, settled } = connect(node)
  track.user('')
  track.query(NaN)
  track.request('x'.repeat(1000), 200, -1)
  track.error(new Error('x'.repeat(100_000)))
  await settled()
  const [user, query, request, error] = events(node)
  assert.deepEqual([user.id, query.duration, request.duration], ['unknown', 0, 0])
  assert(request.route.length < 256 && error.message.length < 1000)
})

test('each request is counted with its route and status', async test => {
  const node = await startNode(test, () => ({ status: 202 }))
  const { withMetrics, settled } = connect(node)
  const handler = withMetrics(async request => new Response('', { status: request.url.includes('users') ? 404 : 200 }))
  for (const path of ['/', '/users/42/orders/7?page=2', '/files/3d0ca315-aff9-4fc2-be61-3b76b9a2d798', '/v2/about']) {
    await handler(new Request(`https://shop.example${path}`))
  }
  await withMetrics(() => new Response(''), '/named')()
  await settled()
  assert.deepEqual(events(node).map(({ route, status }) => [route, status]),
    [['/', 200], ['/users/:id/orders/:id', 404], ['/files/:id', 200], ['/v2/about', 200], ['/named', 200]])
})

test('a request is counted with its method, if that is a usual one', async () => {
  const node = stubNode(() => ({ status: 202 }))
  const { withMetrics, track, settled } = connect(node)
  const handler = withMetrics(() => new Response(''), '/a')
  for (const method of ['GET', 'POST', 'BREW']) await handler(new Request('http://shop/a', { method }))
  await handler({ req: { raw: {}, method: 'PUT' } })
  const response = Object.assign(new EventEmitter(), { statusCode: 200, closed: true })
  await handler({ method: 'DELETE' }, response)
  track.request('/a', 200, 1, 'patch')
  await settled()
  assert.deepEqual(events(node).map(({ method }) => method), ['GET', 'POST', undefined, 'PUT', 'DELETE', 'PATCH'])
})

test('a handler that throws has failed, unless that is how Next.js redirects', async test => {
  const node = await startNode(test, () => ({ status: 202 }))
  const { withMetrics, settled } = connect(node)
  const throws = digest => withMetrics(() => { throw Object.assign(new Error('thrown'), { digest }) }, '/page')
  for (const digest of [undefined, 'NEXT_REDIRECT;replace;/login;307;', 'NEXT_HTTP_ERROR_FALLBACK;404']) {
    await assert.rejects(throws(digest)(), { message: 'thrown' })
  }
  await settled()
  assert.deepEqual(events(node).map(({ kind, status }) => status ?? kind), ['error', 500, 307, 404])
})

test('a response that closes unanswered is a time-out after 5 s, unless its upload is unfinished', async test => {
  let now = performance.now()
  test.mock.method(performance, 'now', () => now)
  const cases = [[4900, true, [499]], [5100, true, [504, 'late']], [5100, false, [499]]]
  for (const [time, complete, expected] of cases) {
    const node = stubNode(() => ({ status: 202 }))
    const { withMetrics, settled } = connect(node)
    const response = Object.assign(new EventEmitter(), { statusCode: 200, headersSent: false })
    const next = withMetrics((_, __, next) => next, '/slow')({ complete }, response, () => {})
    now += time
    response.emit('close')
    await settled()

    passTime(test, 1000)
    next(new Error('late'))
    await settled()
    assert.deepEqual(events(node).map(({ status, message }) => status ?? message), expected)
  }
})

/** The events of one call of a handler, as 'route status' or 'route error'. */
async function countsOf(call) {
  const node = stubNode(() => ({ status: 202 }))
  const { withMetrics, settled } = connect(node)
  await call(withMetrics)
  await settled()
  return events(node).map(({ kind, route, status }) => `${route} ${status ?? kind}`)
}

const rejects = members => () => Promise.reject(Object.assign(new Error('thrown'), members))

test("a server action's own status is no HTTP status", async () => {
  for (const result of [{ status: 'success' }, { status: 2 }, undefined]) {
    assert.deepEqual(await countsOf(wrap => wrap(async () => result, 'book')(null, new FormData())), ['book 200'])
  }
})

test("a broken request body counts as 400, but another service's broken answer as an error", async () => {
  const post = handler => countsOf(wrap =>
    assert.rejects(wrap(handler)(new Request('http://shop/book', { method: 'POST' })), SyntaxError))
  assert.deepEqual(await post(request => request.json()), ['/book 400'])
  assert.deepEqual(await post(() => new Response('<html>').json()), ['/book error', '/book 500'])
})

const postOf = (body, headers) => new Request('http://shop/book', { method: 'POST', body, headers, duplex: 'half' })
const countsOfRejected = (handler, request) => countsOf(wrap => assert.rejects(wrap(handler)(request)))

test('a post that is no form counts as 400, also when a clone reads it', async () => {
  for (const handler of [request => request.formData(), request => request.clone().formData()]) {
    for (const request of [postOf(), postOf('{}'), postOf('--', { 'Content-Type': 'multipart/form-data; boundary=x' })]) {
      assert.deepEqual(await countsOfRejected(handler, request), ['/book 400'])
    }
  }
})

test('an upload that breaks off is no error, whichever method reads it', async () => {
  for (const reader of ['json', 'formData', 'text', 'arrayBuffer', 'blob']) {
    for (const [members, expected] of [[{ code: 'ECONNRESET' }, '/book 400'], [{ name: 'ResponseAborted' }, '/book 499']]) {
      const body = new ReadableStream({ pull: rejects(members) })
      const request = postOf(body, { 'Content-Type': 'application/x-www-form-urlencoded' })
      assert.deepEqual(await countsOfRejected(request => request[reader](), request), [expected])
    }
  }
})

test("a body that is read twice or locked is the handler's error, like any other TypeError", async () => {
  for (const handler of [
    request => request.text().then(() => request.formData()),
    request => request.formData().then(() => request.json()),
    request => Promise.all([request.formData(), request.formData()]),
    request => request.body.getReader() && request.formData(),
    request => request.formData().then(form => form.get('missing').trim()),
    () => new Response('<html>').formData(),
  ]) {
    assert.deepEqual(await countsOfRejected(handler, postOf(new URLSearchParams('a=1'))), ['/book error', '/book 500'])
  }
})

test('a request can be cloned through a proxy like that of Next.js', async () => {
  const proxied = request => new Proxy(request, {
    get: (target, name) => name === 'clone' ? () => proxied(target.clone()) : target[name]?.bind?.(target) ?? target[name],
  })
  assert.deepEqual(await countsOfRejected(request => request.clone().json(), proxied(postOf('{'))), ['/book 400'])
})

test("Hono's parseBody keeps its options, and a broken form counts as 400", async () => {
  const raw = postOf('{}')
  const given = []
  async function parseBody(options) {
    given.push(options)
    return new Response(await raw.arrayBuffer()).formData()
  }
  const context = { req: { url: raw.url, method: raw.method, raw, parseBody } }
  assert.deepEqual(await countsOfRejected(({ req }) => req.parseBody({ all: true }), context), ['/book 400'])
  assert.deepEqual(given, [{ all: true }])
})

test('the body of a GET is not touched, which would end a prerender', async () => {
  const request = { method: 'GET', url: 'http://shop/tours', get json() { assert.fail('touched') } }
  assert.deepEqual(await countsOf(wrap => wrap(() => new Response(''))(request)), ['/tours 200'])
})

test('a visitor who has left is no error, and a time-out after 5 s', async test => {
  let now = performance.now()
  test.mock.method(performance, 'now', () => now)
  for (const [time, expected] of [[4900, '/page 499'], [5100, '/page 504']]) {
    const handler = () => rejects({ name: 'ResponseAborted' })().finally(() => { now += time })
    assert.deepEqual(await countsOf(wrap => assert.rejects(wrap(handler, '/page')())), [expected])
  }
})

test("Hono's handlers and middleware are counted with their route and status", async () => {
  const raw = new Request('http://shop/tours/7')
  const visit = handler => countsOf(wrap => wrap(handler)({ req: { url: raw.url, raw } }, () => {}).catch(() => {}))
  const middleware = async context => { Object.assign(context, { res: { status: 500 }, error: new Error('thrown') }) }
  assert.deepEqual(await visit(() => new Response('')), ['/tours/:id 200'])
  assert.deepEqual(await visit(rejects({ status: 404, getResponse() {} })), ['/tours/:id 404'])
  // `next()` resolves to the context.
  const returnsNext = context => middleware(context).then(() => context)
  for (const handler of [rejects({ status: 404 }), middleware, returnsNext]) {
    assert.deepEqual(await visit(handler), ['/tours/:id error', '/tours/:id 500'])
  }
})

test('a broken request body counts as 400 in Hono too', async () => {
  const middleware = context => context.req.json().catch(error => Object.assign(context, { res: { status: 500 }, error }))
  for (const handler of [({ req }) => req.json(), ({ req }) => req.raw.json(), middleware]) {
    const raw = new Request('http://shop/book', { method: 'POST' })
    const req = { url: raw.url, method: raw.method, raw, json: () => raw.text().then(JSON.parse) }
    assert.deepEqual(await countsOf(wrap => wrap(handler)({ req }, () => {}).catch(() => {})), ['/book 400'])
  }
})

test("a 4xx that Express or Fastify answers for a thrown error is no error, unless it is another service's", async () => {
  const visit = (members, statusCode) => countsOf(async wrap => {
    const response = Object.assign(new EventEmitter(), { statusCode, headersSent: true })
    await assert.rejects(wrap(rejects(members), '/tour')({ complete: true }, response))
    response.emit('close')
  })
  assert.deepEqual(await visit({ statusCode: 404 }, 404), ['/tour 404'])
  assert.deepEqual(await visit({ statusCode: 404 }, 500), ['/tour error', '/tour 500'])
  assert.deepEqual(await visit({ statusCode: 401, headers: {} }, 401), ['/tour error', '/tour 401'])
})
