// What a worker does with finished work while no node answers.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { connect, gate, stubNode, warnings } from './scripted-node.js'
import { useVirtualTime } from './virtual-time.js'

const down = { status: 503, body: { code: 'no_quorum' } }
const answers = { steps: { steps: [] }, step: { state: 'done' } }

/** Hands out one job. Its other requests get `node.refusal` while that is set. `taken` lists those that got through. */
function failingNode() {
  const jobs = [{ id: '1', type: 'export', token: 't', attempt: 1, maxAttempts: 20 }]
  const node = { refusal: undefined, taken: [] }
  return Object.assign(node, stubNode(({ path }) => {
    const word = path.split('/').at(-1)
    if (word === 'lease') return jobs.length ? { body: { jobs: jobs.splice(0) } } : gate()
    if (node.refusal) return node.refusal
    node.taken.push(word)
    return { body: answers[word] }
  }))
}

for (const [name, wrap, taken] of [
  ['a job', (_, work) => work(), ['complete']],
  ['a step', (step, work) => step.run('a', work), ['steps', 'step', 'complete']],
]) {
  test(`${name} that ends in a long outage is reported after it`, async ({ mock }) => {
    const time = useVirtualTime(mock)
    const node = failingNode()
    const worker = connect(node).worker('export', (_, { step }) => wrap(step, () => { node.refusal = down }))
    await time.pass(300_000)
    node.refusal = undefined
    await time.pass(3000)
    assert.deepEqual(node.taken, taken)
    await Promise.all([worker.stop(), time.pass(10_000)])
  })

  test(`the report of ${name} is given up at the end of its time, or if a node refuses it`, async ({ mock }) => {
    const time = useVirtualTime(mock)
    for (const [refusal, options] of [
      [down, { time: '2m' }], [{ status: 500 }, { time: '1d' }],
      [{ status: 503, body: { code: 'storage_full' } }, { time: '1d' }],
    ]) {
      const node = failingNode()
      let counts
      const handler = (_, { step }) => wrap(step, () => { node.refusal = refusal })
      connect(node).processQueue('export', handler, { max: 1, ...options }).then(result => { counts = result })
      await time.pass(100_000)
      assert.equal(counts === undefined, refusal === down)
      await time.pass(60_000)
      assert.deepEqual(counts, { done: 0, failed: 1 })
    }
  })
}

test('a worker that is stopped in a long outage does not wait for its end, and says so', async ({ mock }) => {
  const said = warnings({ mock })
  const time = useVirtualTime(mock)
  const node = failingNode()
  const worker = connect(node).worker('export', () => { node.refusal = down })
  await time.pass(60_000)
  const stopped = mock.fn()
  worker.stop().then(stopped)
  await time.pass(3000)
  assert.equal(stopped.mock.callCount(), 1)
  assert.match(said(), /job 1 \(export\) may run again: its ending was not noted/)
})

test('an outage does not abort a running job', async ({ mock }) => {
  const time = useVirtualTime(mock)
  const { mock: intervals } = mock.method(globalThis, 'setInterval', () => 0)
  const [node, started, done] = [failingNode(), gate(), gate()]
  const counts = connect(node).processQueue('export', (_, job) => started.open(job.signal) ?? done, { max: 1 })
  const signal = await started
  node.refusal = down
  for (let beat = 0; beat < 10; beat++) {
    intervals.calls[0].arguments[0]()
    await time.pass(10_000)
  }
  node.refusal = undefined
  done.open()
  assert.deepEqual([await counts, signal.aborted], [{ done: 1, failed: 0 }, false])
})
