// Random values take each way through this client and through that of 0.10.0. SEED chooses other values.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { inspect } from 'node:util'
import * as current from '../dist/tribe.js'
import { released } from './released.js'
import { stubNode, warnings } from './scripted-node.js'

const seed = Number(process.env.SEED ?? 1)
const valueCount = 400

const texts = [
  '', 'plain', 'é😀', 'half \ud83d', '$', '$$', '$19.90', '"$date:', 'a$date:', '$date', '$dates:', '$date:',
  '$date:never', '$date:2026-01-31T00:00:00.000Z', '$$date:2026-01-31T00:00:00.000Z', '$$$bigint:5', '$bigint:5',
  '$bigint:x', '$map:', '$set:', '$$map:', '$$set:', '$set:more', '__proto__', 'constructor', 'then', 'toJSON', '0',
]
const plainLeaves = [...texts, null, true, false, 0, -0, 1, -1.5, 2 ** 53, 1e21]

class Tour {
  id = 7
  since = new Date(5)
}
const otherLeaves = [
  undefined, NaN, Infinity, 0n, -(2n ** 70n), new Date(0), new Date(1.8e12), new Date(NaN), Symbol('s'), () => 1,
  new Tour(), Buffer.from('ab'), new Uint8Array(2), new URL('http://shop/'), Object('$set:'), Object(1), [, 1],
  { toFixed: () => '9.50', toJSON: () => '9.5' }, { toJSON: () => '$date:x' }, { toJSON: () => new Set([1n]) },
  { get fresh() { return [new Date(9)] } }, Object.assign(Object.create(null), { at: new Date(9) }),
]
/** The cache only warns of these. A payload with one is refused, which the last release did not do. */
const emptiedLeaves = [new ArrayBuffer(1), Promise.resolve(1), { then() {} }, new Error('no'), /a/, new WeakMap()]

/** Yields values that are made of `leaves`, and with `hasCollections` also of Maps and Sets. */
function* randomValues(leaves, hasCollections) {
  let state = seed
  function below(limit) {
    state = Math.imul(state, 1664525) + 1013904223 >>> 0
    return Math.floor(state / 2 ** 32 * limit)
  }
  const pick = list => list[below(list.length)]
  const some = make => Array.from({ length: below(5) }, make)

  function valueOf(depth) {
    const member = () => valueOf(depth - 1)
    if (!depth || !below(4)) return pick(leaves)
    return pick([
      () => some(member), () => Object.fromEntries(some(() => [pick(texts), member()])),
      ...hasCollections ? [() => new Set(some(member)), () => new Map(some(() => [member(), member()]))] : [],
    ])()
  }
  for (let count = 0; count < valueCount; count++) yield valueOf(1 + below(4))
}

/** Unlike `deepEqual`, this tells the order of members, and takes two invalid dates for equal. */
const shown = value => inspect(value, { depth: null, maxArrayLength: null, maxStringLength: null })

/** The last release also warned of `Object(1)`, which loses nothing. */
const boxedWarning = /^Tribe: a Number travels/

/** `use` gets a new client, its node and a value. What it returns and logs must be alike for both releases. */
async function compare(test, values, answer, use) {
  const said = warnings(test)
  const node = stubNode(answer)
  for (const value of values) {
    const outcomes = []
    for (const { createTribe } of [current, released]) {
      const result = await use(createTribe({ url: node.url }), node, value)
      outcomes.push([shown(result), said().split('\n').filter(line => line && !boxedWarning.test(line))])
      console.warn.mock.resetCalls()
    }
    assert.deepEqual(outcomes[0], outcomes[1], `SEED=${seed}: ${shown(value)}`)
  }
}

test('a cached value has the same text, the same warnings and the same value when it is read', async test => {
  let stored
  const answer = ({ method, body }) => ({ body: method === 'PUT' ? stored = body : stored })
  const values = randomValues([...plainLeaves, ...otherLeaves, ...emptiedLeaves], true)
  await compare(test, values, answer, async (tribe, node, value) =>
    await tribe.set('key', value) && [node.requests.at(-1).text, await tribe.get('key')])
})

test('JSON from another writer is read alike, even if its marks make no sense', async test => {
  let stored
  await compare(test, randomValues(plainLeaves, false), () => ({ body: stored }), (tribe, _, value) => {
    stored = value
    return tribe.get('key')
  })
})

test('a payload and a notification are sent and read alike', async test => {
  let job
  const answer = ({ path, body }) => ({ body: path === '/v1/jobs' ? job = body : job })
  await compare(test, randomValues([...plainLeaves, ...otherLeaves], true), answer, async (tribe, node, value) => {
    await tribe.enqueue('a', value)
    await tribe.notifyJob('1', 'news', value)
    return [...node.requests.slice(-2).map(({ text }) => text), (await tribe.getJob('1')).payload]
  })
})

test('an event is the same plain JSON', async test => {
  const leaves = [...plainLeaves, 5n, new Date(5), undefined, new Tour()]
  await compare(test, randomValues(leaves, false), () => ({}), async (tribe, node, value) => {
    await tribe.publish('news', value)
    return node.requests.at(-1).text
  })
})
