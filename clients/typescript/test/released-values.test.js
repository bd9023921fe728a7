// Each leaf and many random values take each way through the client. The files in recorded/ have what the released
// client of 0.11.0 sent, read and logged for each. Nodes still hold such texts, and idempotency keys cover their bytes.
// Never record them again to make a test pass: a difference means that today's client has broken the encoding.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { createTribe, TribeError } from '../dist/tribe.js'
import { stubNode, warnings } from './scripted-node.js'

const valueCount = 80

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
/** Objects and the like, by the names that the recordings give them. */
const oddities = {
  symbol: Symbol('s'), function: () => 1, tour: new Tour(), buffer: Buffer.from('ab'), bytes: new Uint8Array(2),
  url: new URL('http://shop/'), boxedMark: Object('$set:'), boxedNumber: Object(1), sparse: [, 1],
  decimal: { toFixed: () => '9.50', toJSON: () => '9.5' }, toMark: { toJSON: () => '$date:x' },
  toSet: { toJSON: () => new Set([1n]) }, getter: { get fresh() { return [new Date(9)] } },
  bare: Object.assign(Object.create(null), { at: new Date(9) }),
}
/** The cache only warns of these. A payload or an event with one is refused. */
const emptied = {
  arrayBuffer: new ArrayBuffer(1), promise: Promise.resolve(1), thenable: { then() {} }, error: new Error('no'),
  regExp: /a/, weakMap: new WeakMap(),
}
const names = new Map(Object.entries({ ...oddities, ...emptied }).map(([name, value]) => [value, name]))

const otherLeaves = [
  undefined, NaN, Infinity, 0n, -(2n ** 70n), new Date(0), new Date(1.8e12), new Date(NaN), ...Object.values(oddities),
]
const emptiedLeaves = Object.values(emptied)

/** Yields each of `leaves`, and then values that are made of them, with `hasCollections` also of Maps and Sets. */
function* randomValues(leaves, hasCollections) {
  let state = 1
  function below(limit) {
    state = Math.imul(state, 1664525) + 1013904223 >>> 0
    return Math.floor(state / 2 ** 32 * limit)
  }
  const pick = list => list[below(list.length)]
  const some = make => Array.from({ length: below(4) }, make)

  function valueOf(depth) {
    const member = () => valueOf(below(4) ? depth - 1 : 0)
    if (!depth) return pick(leaves)
    return pick([
      () => some(member), () => Object.fromEntries(some(() => [pick(texts), member()])),
      ...hasCollections ? [() => new Set(some(member)), () => new Map(some(() => [member(), member()]))] : [],
    ])()
  }
  yield* leaves
  for (let count = 0; count < valueCount; count++) yield valueOf(1 + below(3))
}

/** Tells types and the order of members. Unlike `inspect`, it is the same in every version of Node.js. */
function shown(value) {
  if (names.has(value)) return `<${names.get(value)}>`
  if (typeof value === 'string') return JSON.stringify(value)
  if (typeof value === 'bigint') return `${value}n`
  if (typeof value === 'function') return `<class ${value.name}>`
  if (typeof value !== 'object' || !value) return Object.is(value, -0) ? '-0' : String(value)
  if (value instanceof Date) return `Date(${+value})`
  if (value instanceof Map || value instanceof Set) return value.constructor.name + shown([...value])
  if (Array.isArray(value)) return `[${value.map(shown)}]`

  assert.equal(Object.getPrototypeOf(value), Object.prototype)
  return `{${Object.entries(value).map(([name, member]) => `${shown(name)}:${shown(member)}`)}}`
}

/** `use` gets a new client, its node and a value. It returns the lines that follow that value in the recording. */
async function expectRecorded(test, name, values, answer, use) {
  const said = warnings(test)
  const node = stubNode(answer)
  const cases = []
  for (const value of values) {
    const given = shown(value)
    const lines = await use(createTribe({ url: node.url }), node, value).catch(error => {
      if (!(error instanceof TribeError)) throw error
      return [`refused with ${error.code}: ${error.message}`]
    })
    cases.push([given, ...lines, ...said().split('\n').filter(Boolean)].join('\n  '))
    console.warn.mock.resetCalls()
  }

  const recorded = readFileSync(new URL(`recorded/${name}.txt`, import.meta.url), 'utf8').trimEnd().split('\n\n')
  cases.forEach((each, index) => assert.equal(each, recorded[index]))
  assert.equal(cases.length, recorded.length)
}

const sent = node => `sent ${node.requests.at(-1).text}`
const read = value => `read ${shown(value)}`

test('a cached value has its recorded text, warnings and value when it is read', async test => {
  let stored
  const answer = ({ method, body }) => ({ body: method === 'PUT' ? stored = body : stored })
  const values = randomValues([...plainLeaves, ...otherLeaves, ...emptiedLeaves], true)
  await expectRecorded(test, 'cached-values', values, answer, async (tribe, node, value) =>
    await tribe.set('key', value) ? [sent(node), read(await tribe.get('key'))] : ['not stored'])
})

test('JSON from another writer is read as recorded, even if its marks make no sense', async test => {
  let stored
  const lists = [['$set:'], ['$set:', 1, '$$set:'], ['$map:', ['$bigint:5', 1]], ['$map:', 1], [1, '$map:']]
  const values = randomValues([...plainLeaves, ...lists], false)
  await expectRecorded(test, 'foreign-texts', values, () => ({ body: stored }), async (tribe, _, value) => {
    stored = value
    return [read(await tribe.get('key'))]
  })
})

test('a payload is sent and read as recorded, and so is a notification', async test => {
  let job
  const answer = ({ path, body }) => ({ body: path === '/v1/jobs' ? job = body : job })
  const values = [...emptiedLeaves, ...randomValues([...plainLeaves, ...otherLeaves], true)]
  await expectRecorded(test, 'payloads', values, answer, async (tribe, node, value) => {
    await tribe.enqueue('a', value)
    const enqueued = sent(node)
    await tribe.notifyJob('1', 'news', value)
    return [enqueued, sent(node), read((await tribe.getJob('1')).payload)]
  })
})

test('an event is the recorded plain JSON', async test => {
  const leaves = [...plainLeaves, 5n, new Date(5), undefined, oddities.tour]
  const values = [...emptiedLeaves, new Map(), new Set(), ...randomValues(leaves, false)]
  await expectRecorded(test, 'events', values, () => ({}), async (tribe, node, value) => {
    await tribe.publish('news', value)
    return [sent(node)]
  })
})
