// `listen` in a made-up page, whose timers fire when the test says. Every random pause has its greatest length.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as settled } from 'node:timers/promises'
import { listen } from '../dist/tribe-browser.js'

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

async function openPage({ mock }, options = {}) {
  const window = new EventTarget()
  const timers = new Set()
  const page = { window, timers, calls: [], grants: 0, status: 200, expiresAt: '2999-01-01T00:00:00Z' }
  Object.assign(globalThis, {
    document: new EventTarget(), EventSource: Source,
    addEventListener: window.addEventListener.bind(window),
    removeEventListener: window.removeEventListener.bind(window),
  })
  mock.method(Math, 'random', () => 1)
  mock.method(globalThis, 'clearTimeout', timer => timers.delete(timer))
  mock.method(globalThis, 'setTimeout', (action, time) => {
    const timer = { action, time }
    timers.add(timer)
    return timer
  })
  mock.method(globalThis, 'fetch', async () => {
    const granted = { grant: `g${++page.grants}`, expiresAt: page.expiresAt, urls: ['one', 'two'] }
    return { status: page.status, json: async () => page.status === 200 ? granted : JSON.parse('<html>') }
  })

  /** Fires the only timer, and returns its milliseconds. */
  page.wait = async () => {
    assert.equal(timers.size, 1)
    const [{ action, time }] = timers
    timers.clear()
    action()
    await settled()
    return time
  }
  page.stop = listen('/live', {
    onEvent: (data, channel) => page.calls.push([channel, data]), onReset: () => page.calls.push('reset'),
    onState: state => page.calls.push(state), ...options,
  })
  await settled()
  return page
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
  Source.last.close()
  send('error')
  for (const status of [500, 403]) {
    page.status = status
    await page.wait()
  }
  page.window.dispatchEvent(new Event('online'))
  await setHidden(false)
  assert.deepEqual([page.calls, page.grants, page.timers.size], [['offline', 'denied'], 3, 0])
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
