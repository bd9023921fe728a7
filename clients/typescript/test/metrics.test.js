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
