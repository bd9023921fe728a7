import assert from 'node:assert/strict'
import { AsyncLocalStorage } from 'node:async_hooks'
import { test } from 'node:test'
import { del, useTestTribe } from '../dist/tribe.js'
import { connect, gate, stubNode, warnings } from './scripted-node.js'
import { useVirtualTime } from './virtual-time.js'

const unavailable = { status: 503 }
const changes = {
  del: [tribe => tribe.del('key'), '/v1/cache/key', {}],
  set: [tribe => tribe.set('key', 1, { ttl: 60 }), '/v1/cache/key', {}],
  invalidate: [tribe => tribe.invalidate({ tag: 'tours' }), '/v1/cache', { tag: 'tours' }],
}

/** A client in virtual time, whose node gives `scene.answer`. `sent` takes the methods of its cache requests. */
function failingScene(test) {
  const scene = { ...useVirtualTime(test.mock), said: warnings(test), answer: unavailable }
  scene.node = stubNode(() => scene.answer)
  scene.tribe = connect(scene.node)
  scene.sent = () => scene.node.requests.splice(0).filter(({ path }) => /cache/.test(path)).map(({ method }) => method)
  return scene
}

for (const [name, [change, path, query]] of Object.entries(changes)) {
  for (const [failure, answer] of [['a 5xx', unavailable], ['a 429', { status: 429 }], ['silence', gate()]]) {
    test(`after ${failure}, ${name} returns false and deletes in the background`, async test => {
      const scene = failingScene(test)
      scene.answer = answer
      const result = change(scene.tribe)
      await scene.pass(6000)
      assert.equal(await result, false)

      scene.sent()
      scene.answer = {}
      await scene.pass(20_000)
      const last = scene.node.requests.at(-1)
      assert.deepEqual([scene.sent(), last.path, last.query], [['DELETE'], path, query])
      assert.doesNotMatch(scene.said(), /no node has taken/)
    })
  }

  test(`${name} leaves nothing pending after a 4xx, or without nodes`, async test => {
    const scene = failingScene(test)
    for (const status of [403, 404, 409, 413]) {
      scene.answer = { status }
      assert.equal(await change(scene.tribe), false)
    }
    assert.equal(await change(connect()), true)
    assert.equal(scene.timers.size, 0)
  })
}

test('a repair keeps a function or a process alive for 15 s, warns, and goes on until a node takes it', async test => {
  const scene = failingScene(test)
  await scene.tribe.del('key')
  const endedAt = scene.tribe.settled().then(() => performance.now())
  await scene.pass(14_999)
  assert.equal(scene.said(), '')
  await scene.pass(1)
  assert.match(scene.said(), /no node has taken DELETE \/v1\/cache\/key/)
  assert.equal(await endedAt, 15_000)

  await scene.pass(600_000)
  assert.deepEqual([...scene.timers].map(timer => timer.isUnreferenced), [true])
  scene.sent()
  scene.answer = {}
  await scene.pass(20_000)
  assert.deepEqual([scene.sent(), scene.timers.size], [['DELETE'], 0])
})

test('late deletions go eight at a time, and those that keep failing hold up no other', async test => {
  const scene = failingScene(test)
  let isDown = () => true
  const node = stubNode(({ path }) => isDown(path) ? unavailable : {})
  const tribe = connect(node)
  for (let count = 0; count < 40; count++) await tribe.del(count < 20 ? `lost${count}` : `kept${count}`)
  await scene.pass(15_000)
  node.requests.length = 0
  await scene.pass(2000)
  assert.equal(node.requests.length, 8)

  isDown = path => path.includes('lost')
  node.requests.length = 0
  await scene.pass(20_000)
  assert.equal(node.requests.filter(({ path }) => path.includes('kept')).length, 20)
})

for (const [name, call] of Object.entries({
  get: tribe => tribe.get('other'), set: tribe => tribe.set('other', 1),
  cacheWithRefresh: tribe => tribe.cacheWithRefresh('other', () => 1),
})) {
  for (const droppedAfter of [0, 20_000]) {
    test(`${name} restarts a deletion whose timers were dropped after ${droppedAfter} ms`, async test => {
      const scene = failingScene(test)
      await scene.tribe.del('key')
      await scene.pass(droppedAfter)
      scene.timers.clear()
      await scene.pass(60_000)
      scene.sent()
      scene.answer = {}
      await call(scene.tribe)
      await scene.pass(0)
      assert(scene.sent().includes('DELETE'))
    })
  }
}

for (const [name, change, other] of [
  ['del', tribe => tribe.del('tour:7'), 'old'], ['a prefix', tribe => tribe.invalidate({ prefix: 'tour:' }), 'old'],
  ['a tag', tribe => tribe.invalidate({ tag: 'tours' }), null],
]) {
  test(`while ${name} waits for a node, this process does not serve the old value`, async test => {
    const { pass } = failingScene(test)
    let deletion = unavailable
    const tribe = connect(stubNode(({ method }) => method === 'DELETE' ? deletion : { body: 'old' }))
    assert.equal(await tribe.get('tour:7'), 'old')
    await change(tribe)
    await pass(60_000)
    assert.deepEqual([await tribe.get('tour:7'), await tribe.get('user:1')], [null, other])
    assert.equal(await tribe.cacheWithRefresh('tour:7', () => 'new'), 'new')

    deletion = {}
    await pass(2000)
    assert.equal(await tribe.get('tour:7'), 'old')
  })
}

test('a read that a failed deletion has overtaken neither serves nor remembers the old value', async test => {
  failingScene(test)
  const slow = gate()
  const tribe = connect(stubNode(({ method }) => method === 'DELETE' ? unavailable : slow))
  const reads = [tribe.get('key')]
  await tribe.del('key')
  slow.open({ body: 'old' })
  assert.deepEqual([await reads[0], await tribe.get('key')], [null, null])
})

test('a path has one repair, and a 4xx ends it', async test => {
  const scene = failingScene(test)
  await Promise.all([scene.tribe.del('key'), scene.tribe.del('key'), scene.tribe.set('key', 1)])
  scene.sent()
  scene.answer = { status: 403 }
  await scene.pass(20_000)
  assert.deepEqual(scene.sent(), ['DELETE'])
})

test('1,000 repairs are kept, and eight run at once', async test => {
  const scene = failingScene(test)
  for (let count = 0; count < 1010; count++) await scene.tribe.del(`key${count}`)
  assert.match(scene.said(), /1000 cache deletions are pending/)
  scene.sent()

  scene.answer = gate()
  await scene.pass(1500)
  assert.equal(scene.node.requests.length, 8)
  scene.answer.open({})
  await scene.tribe.settled()
  assert.deepEqual([scene.sent().length, scene.timers.size], [1000, 0])
})

for (const [status, later] of [[200, []], [413, ['DELETE']], [503, ['DELETE']]]) {
  test(`a repair waits for a set of its key, and sends [${later}] after its ${status}`, async test => {
    const scene = failingScene(test)
    await scene.tribe.del('key')
    scene.answer = gate()
    void scene.tribe.set('key', 1)
    await scene.pass(900)
    assert.deepEqual(scene.sent(), ['DELETE', 'PUT'])

    scene.answer.open({ status })
    scene.answer = {}
    await scene.pass(20_000)
    assert.deepEqual(scene.sent(), later)
  })
}

for (const [order, later] of [[['del', 'set'], []], [['set', 'del'], ['DELETE']]]) {
  test(`of an overlapping ${order.join(' and ')}, the later call decides whether to delete`, async test => {
    const scene = failingScene(test)
    const answers = { del: unavailable, set: {} }
    const slow = gate()
    scene.answer = slow
    void scene.tribe[order[0]]('key', 1)
    scene.answer = answers[order[1]]
    await scene.tribe[order[1]]('key', 1)
    slow.open(answers[order[0]])

    scene.sent()
    scene.answer = {}
    await scene.pass(20_000)
    assert.deepEqual(scene.sent(), later)
  })
}

test('a set that the platform has dropped does not hold back later repairs of its key', async test => {
  const scene = failingScene(test)
  scene.answer = gate()
  void scene.tribe.set('key', 1)
  scene.timers.clear()
  await scene.pass(60_000)

  scene.answer = unavailable
  await scene.tribe.set('key', 2)
  scene.answer = {}
  await scene.pass(20_000)
  assert.deepEqual(scene.sent(), ['PUT', 'PUT', 'DELETE'])
})

test('a set stops a repair even where only the maker of an AbortController may use it', async test => {
  const visitor = new AsyncLocalStorage()
  const Original = AbortController
  let aborts = 0
  test.after(() => { globalThis.AbortController = Original })
  globalThis.AbortController = class extends Original {
    maker = visitor.getStore()

    abort(reason) {
      assert.equal(visitor.getStore(), this.maker)
      aborts++
      super.abort(reason)
    }
  }

  const scene = failingScene(test)
  await visitor.run('ada', () => scene.tribe.del('key'))
  scene.answer = gate()
  await scene.pass(300)
  scene.answer = {}
  assert.equal(await visitor.run('bob', () => scene.tribe.set('key', 1)), true)
  await scene.pass(0)
  assert.deepEqual([scene.sent(), aborts > 0, scene.timers.size], [['DELETE', 'DELETE', 'PUT'], true, 0])
})

test('a repair leaves the memory of the process alone', async test => {
  const scene = failingScene(test)
  await scene.tribe.set('key', 'new')
  scene.answer = {}
  await scene.pass(1000)
  scene.answer = unavailable
  assert.equal(await scene.tribe.get('key'), 'new')
})

test('cacheWithRefresh deletes no value when it cannot store one', async test => {
  const { pass } = useVirtualTime(test.mock)
  const node = stubNode(({ method }) => method === 'GET' ? { headers: { 'X-Tribe-Refresh': 'lease' } } : unavailable)
  await connect(node).cacheWithRefresh('key', () => 1)
  await pass(20_000)
  const requests = node.requests.filter(({ path }) => path === '/v1/cache/key')
  assert.deepEqual(requests.map(({ method }) => method), ['GET', 'PUT'])
})

test('useTestTribe drops pending repairs, and those of calls that are still running', async test => {
  const scene = failingScene(test)
  process.env.TRIBE_URL = scene.node.url
  test.after(() => { delete process.env.TRIBE_URL })
  await del('pending')
  const running = del('running')
  useTestTribe().restore()
  await running
  await scene.pass(0)
  assert.deepEqual([scene.sent().length, scene.timers.size, scene.said()], [2, 0, ''])
})
