import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createTribe, grant, publish, revokeGrants, useTestTribe } from '../dist/tribe.js'
import { connect, stubNode } from './scripted-node.js'

const done = { body: { id: '5-0', grant: 'signed', expiresAt: '2031-01-01T00:00:00.000Z' } }

test('an event is plain JSON, and keeps its key when it is tried again', async () => {
  const answers = [{ status: 503, body: { code: 'no_quorum' } }]
  const node = stubNode(() => answers.shift() ?? done)
  assert.deepEqual(await connect(node).publish('a/b', { count: 5n, at: new Date(0) }), { id: '5-0' })
  const [first, second] = node.requests
  assert.equal(second.path, '/v1/channels/a%2Fb/events')
  assert.deepEqual(second.body, { count: '5', at: '1970-01-01T00:00:00.000Z' })
  assert.ok(first.headers['idempotency-key'])
  assert.equal(first.headers['idempotency-key'], second.headers['idempotency-key'])
})

test('a bad name reaches no node', async () => {
  const node = stubNode(() => done)
  const tribe = connect(node)
  for (const name of ['', '.', '..', 'user:*', 'a\n', 'é'.repeat(65), '\ud800', undefined]) {
    await assert.rejects(tribe.publish(name, 1), { status: 422 })
    await assert.rejects(tribe.grant([name]), { status: 422 })
    await assert.rejects(tribe.revokeGrants(name), { status: 422 })
  }
  await assert.rejects(tribe.grant('a'), /a list of channels/)
  assert.deepEqual(node.requests, [])
})

test('a grant has the addresses for browsers, in random order and without passwords', async test => {
  const { url } = stubNode(() => done)
  const urlsOf = async settings => (await createTribe({ url, ...settings }).grant(['a'])).urls.join()
  assert.equal(await urlsOf({ url: url.replace('//', '//ada:secret@') }), url)

  process.env.TRIBE_BROWSER_URL = 'stub://ada:p@ss@one/, stub://two'
  test.after(() => { delete process.env.TRIBE_BROWSER_URL })
  const orders = new Set()
  for (let count = 0; count < 40; count++) orders.add(await urlsOf())
  assert.deepEqual([...orders].sort(), ['stub://one,stub://two', 'stub://two,stub://one'])
  assert.equal(await urlsOf({ browserUrl: 'stub://three' }), 'stub://three')
})

test('useTestTribe lists events, grants and revocations, and forgets a key after a day', async test => {
  const tribe = useTestTribe()
  test.after(() => tribe.restore())
  for (const span of [0, '23h', '2h']) {
    tribe.advance(span)
    await publish('a', { count: 5n }, { idempotencyKey: 'key' })
  }
  const { expiresAt } = await grant(['a', 'b'])
  await revokeGrants('b')
  assert.deepEqual(tribe.events, Array(2).fill({ channel: 'a', data: { count: '5' } }))
  assert.deepEqual(tribe.grants, [{ channels: ['a', 'b'], expiresAt: new Date(expiresAt) }])
  assert.deepEqual(tribe.revocations, ['b'])

  tribe.reset()
  assert.deepEqual([tribe.events, tribe.grants, tribe.revocations], [[], [], []])
})
