// `listen` in a made-up page, whose timers fire when the test says. Every random pause has its greatest length.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as settled } from 'node:timers/promises'
import { listen } from '../dist/tribe-browser.js'
import { gate, warnings } from './scripted-node.js'
import { useVirtualTime } from './virtual-time.js'

class Source extends EventTarget {
  static CLOSED = 2
  static last
  readyState = 0

  constructor(url) {
    super()
    this.url = url
    Source.last = this
  }

  close() {
    this.readyState = Source.CLOSED
  }
}

const send = (type, lastEventId, data = {}) =>
  Source.last.dispatchEvent(Object.assign(new Event(type), { lastEventId, data: JSON.stringify(data) }))

async function openPage({ mock }, options = {}, route = '/live') {
  const window = new EventTarget()
  const page = { ...useVirtualTime(mock), calls: [], grants: 0, status: 200, expiresAt: '2999-01-01T00:00:00Z' }
  page.fire = type => {
    window.dispatchEvent(new Event(type))
    return settled()
  }
  Object.assign(globalThis, {
    document: new EventTarget(), EventSource: Source,
    addEventListener: window.addEventListener.bind(window),
    removeEventListener: window.removeEventListener.bind(window),
  })
  mock.method(Math, 'random', () => 1)
  mock.method(globalThis, 'fetch', async () => {
    const granted = { grant: `g${++page.grants}`, expiresAt: page.expiresAt, urls: ['one', 'two'] }
    return { status: page.status, json: async () => page.status === 200 ? granted : JSON.parse('<html>') }
  })

  /** Fires the only timer, and returns its milliseconds. */
  page.wait = () => {
    assert.equal(page.timers.size, 1)
    return page.fireNext()
  }
  page.stop = listen(route, {
    onEvent: (data, channel) => page.calls.push([channel, data]), onReset: () => page.calls.push('reset'),
    onState: state => page.calls.push(state), ...options,
  })
  await settled()
  return page
}

function refuse() {
  Source.last.close()
  send('error')
}

/** Keeps the errors of callbacks from failing the test, and returns a function that counts them. */
function reportedErrors(test) {
  const { mock } = test.mock.method(globalThis, 'queueMicrotask', () => {})
  return () => mock.calls.length
}

function setHidden(hidden) {
  document.hidden = hidden
  document.dispatchEvent(new Event('visibilitychange'))
  return settled()
}

test('a page loads its data at the start and after a gap, but not after a move', async test => {
  const page = await openPage(test)
  send('position', '1-0')
  send('message', '2-0', { channel: 'a', data: 7 })
  send('error')
  assert.equal(await page.wait(), 5000)
  assert.equal(Source.last.url, 'two/v1/listen?grant=g1&after=2-0')
  send('position', '2-0')
  assert.deepEqual(page.calls, ['live', 'reset', ['a', 7]])
  send('gap', '9-0')
  assert.deepEqual(page.calls.slice(3), ['reset'])
})

for (const [reason, node, grant] of [
  ['expired', 'one', 'g2'], ['revoked', 'one', 'g2'], ['full', 'two', 'g1'], ['unavailable', 'two', 'g1'],
]) {
  test(`a stream that ends as ${reason} continues at node ${node} with grant ${grant}`, async test => {
    const page = await openPage(test)
    send('position', '1-0')
    send('end', '', { reason })
    await page.wait()
    assert.equal(Source.last.url, `${node}/v1/listen?grant=${grant}&after=1-0`)
  })
}

test('silent nodes are left, with growing pauses and at last a new grant', async test => {
  const page = await openPage(test)
  send('position', '1-0')
  const pauses = []
  for (let count = 0; count < 10; count++) {
    assert.equal(await page.wait(), count ? 15_000 : 25_000)
    assert.equal(Source.last.readyState, Source.CLOSED)
    pauses.push(await page.wait() / 1000)
  }
  assert.deepEqual(pauses, [5, 5, 5, 10, 10, 10, 20, 20, 20, 30])
  assert.deepEqual([page.grants, page.calls], [2, ['live', 'reset', 'offline']])
})

test('after a refusal the application is asked until it grants or denies', async test => {
  const page = await openPage(test)
  await page.pass(3000)
  refuse()
  for (const status of [500, 403]) {
    page.status = status
    await page.wait()
  }
  for (const type of ['online', 'pagehide', 'pageshow']) await page.fire(type)
  await setHidden(false)
  assert.deepEqual([page.calls, page.grants, page.timers.size], [['reset', 'offline', 'denied'], 3, 0])
})

test('a hidden tab closes its stream, and comes back with a new grant if its own has expired', async test => {
  const page = await openPage(test)
  send('position', '1-0')
  await setHidden(true)
  assert.deepEqual([Source.last.readyState, page.timers.size], [Source.CLOSED, 0])
  test.mock.method(Date, 'now', () => Date.parse(page.expiresAt))
  await setHidden(false)
  assert.equal(Source.last.url, 'one/v1/listen?grant=g2&after=1-0')
})

test('whenHidden keeps the stream open', async test => {
  await openPage(test, { whenHidden: true })
  await setHidden(true)
  assert.notEqual(Source.last.readyState, Source.CLOSED)
})

test('nothing follows a stop, whether in a callback or before the grant arrives', async test => {
  const page = await openPage(test, { onState: () => page.stop() })
  send('position', '1-0')
  listen('/live', { onEvent() {} })()
  await settled()
  assert.deepEqual([page.calls, page.timers.size, Source.last.readyState], [[], 0, Source.CLOSED])
})

test('a callback that throws is reported, and the next one still runs', async test => {
  const page = await openPage(test, { onState() { throw new RangeError() } })
  const { mock } = test.mock.method(globalThis, 'queueMicrotask', () => {}, { times: 1 })
  send('position', '1-0')
  assert.throws(mock.calls[0].arguments[0], RangeError)
  assert.deepEqual(page.calls, ['reset'])
})

for (const [name, end] of [['a revocation', () => send('end', '', { reason: 'revoked' })], ['a refusal', refuse]]) {
  for (const events of [[], ['online'], ['pagehide', 'pageshow']]) {
    test(`after ${name} and [${events}], no grant is requested for 2 s`, async test => {
      const page = await openPage(test)
      Math.random.mock.mockImplementation(() => 0)
      send('position', '1-0')
      end()
      await page.pass(500)
      for (const type of events) await page.fire(type)
      await page.pass(1499)
      assert.equal(page.grants, 1)
      await page.pass(1)
      assert.equal(page.grants, 2)
    })
  }
}

test('other channels mean a reset at the same position, and a node that names none changes nothing', async test => {
  const page = await openPage(test)
  send('position', '1-0', { channels: ['a'] })
  for (const [channels, calls] of [
    [['a'], []], [undefined, []], [['a'], []], [['a', 'b'], ['reset']], [['a,b'], ['reset']],
  ]) {
    page.calls = []
    send('end', '', { reason: 'expired' })
    assert.equal(await page.wait(), 1000)
    assert.match(Source.last.url, /after=1-0$/)
    send('position', '1-0', { channels })
    send('position', '1-0')
    assert.deepEqual(page.calls, calls)
  }
})

test('a page without a stream loads its data after 3 s, and again when the stream opens', async test => {
  const page = await openPage(test)
  await page.pass(2999)
  assert.deepEqual(page.calls, [])
  await page.pass(1)
  send('position', '1-0')
  assert.deepEqual(page.calls, ['reset', 'live', 'reset'])
})

test('a rejected onReset is reported, and repeated with growing pauses until it succeeds', async test => {
  const seconds = []
  const page = await openPage(test, {
    async onReset() {
      if (seconds.push(performance.now() / 1000) < 7) throw new RangeError()
    },
  })
  const errorCount = reportedErrors(test)
  send('position', '1-0')
  await page.pass(200_000)
  assert.deepEqual([seconds, errorCount()], [[0, 2, 6, 14, 30, 60, 90], 6])
})

test('a rejected onReset is not repeated after a newer one, or after a stop', async test => {
  const rejections = []
  const page = await openPage(test, { onReset: () => new Promise((_, reject) => rejections.push(reject)) })
  reportedErrors(test)
  send('position', '1-0')
  send('gap', '2-0')
  rejections[0]()
  await page.pass(10_000)
  page.stop()
  rejections[1]()
  await settled()
  assert.deepEqual([rejections.length, page.timers.size], [2, 0])
})

test('a function can ask for the grant, and is called again if it throws or hangs', async test => {
  const said = warnings(test)
  const late = gate()
  const tries = [() => { throw new RangeError() }, () => late, () => fetch('/live')]
  const page = await openPage(test, {}, () => tries.shift()())
  await page.pass(25_000)
  late.open({ status: 401 })
  await settled()
  assert.deepEqual([Source.last.url, Source.last.readyState], ['two/v1/listen?grant=g1', 0])
  assert.match(said(), /function passed to listen failed/)
})

for (const text of ['<html>', 'null', '{}', '{"grant":"secret"}', '{"grant":"secret","urls":"one"}']) {
  test(`the answer ${text} gets one warning, which shows no grant`, async test => {
    const said = warnings(test)
    const route = test.mock.fn(() => ({ status: 200, json: async () => JSON.parse(text) }))
    const page = await openPage(test, {}, route)
    await page.pass(10_000)
    assert.equal(route.mock.calls.length, 3)
    assert.match(said(), /^.*grant and urls$/)
    assert.doesNotMatch(said(), /secret/)
  })
}

test('a stream stays closed from pagehide to pageshow, even with whenHidden', async test => {
  const page = await openPage(test, { whenHidden: true })
  const first = Source.last
  send('position', '1-0')
  for (const type of ['pageshow', 'pagehide', 'online']) await page.fire(type)
  assert.equal(Source.last, first)
  assert.deepEqual([first.readyState, page.timers.size], [Source.CLOSED, 0])
  await page.fire('pageshow')
  assert.deepEqual([Source.last.url, Source.last.readyState], ['one/v1/listen?grant=g1&after=1-0', 0])
})
