import assert from 'node:assert/strict'
import { test } from 'node:test'
import { enqueue, getJob, publish, set, useTestTribe } from '../dist/tribe.js'
import { warnings } from './scripted-node.js'

const value = { seats: new Set([1]), prices: [new Map([['a', 1]])] }
const emptied = { seats: {}, prices: [{}] }

test("a Map or Set in a job's result is emptied with a warning", async test => {
  const said = warnings(test)
  const tribe = useTestTribe()
  test.after(() => tribe.restore())
  const { id } = await enqueue('first', null)
  await tribe.drain({ first: () => value }, { keepResult: true })
  assert.deepEqual((await getJob(id)).result, emptied)
  assert.match(said(), /a Set becomes \{\}.*\n.*a Map becomes \{\}/)
})

test('there is no warning where the items survive', async test => {
  const said = warnings(test)
  const tribe = useTestTribe()
  test.after(() => tribe.restore())
  await set('key', value)
  await enqueue('first', value)
  await publish('a', [5n, Object.assign(new Set([1]), { toJSON: () => [1] })])
  assert.equal(said(), '')
})

for (const [name, member, warning] of [
  ['a Decimal', { toFixed: () => '9.50', toJSON: () => '9.5' }, /a Decimal comes back as text/],
  ['a promise', Promise.resolve(1), /^Tribe: a Promise .* await it first$/],
  ["Prisma's query that was not awaited", { then() {}, spec: { action: 'findMany', model: 'Tour' } }, /await it first/],
]) {
  test(`${name} inside a value brings a warning`, async test => {
    const said = warnings(test)
    const tribe = useTestTribe()
    test.after(() => tribe.restore())
    await set('key', { member })
    assert.match(said(), warning)
  })
}
