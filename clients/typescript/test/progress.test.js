import assert from 'node:assert/strict'
import { once } from 'node:events'
import { test } from 'node:test'
import { connect, gate, stubNode, warnings } from './scripted-node.js'
import { useVirtualTime } from './virtual-time.js'

/** Runs one job. `sent` lists the later requests: the value of each report, and the last word of any other's path. */
function runJob(handler, answerReport = () => ({})) {
  const job = { id: '1', type: 'import', token: 't', attempt: 1, maxAttempts: 20 }
  const bodies = { lease: { jobs: [job] }, steps: { steps: [] }, wait: { state: 'waiting' } }
  const wordOf = path => path.split('/').at(-1)
  const node = stubNode(({ path, body }) => body.progress === undefined ? { body: bodies[wordOf(path)] } : answerReport(body))
  const counts = connect(node).processQueue('import', (_, job) => handler(job), { max: 1, lease: '1h' })
  return { counts, sent: () => node.requests.slice(1).map(({ path, body }) => body.progress ?? wordOf(path)) }
}

test('the newest value leaves once a second, and the last one before the job ends', async test => {
  const time = useVirtualTime(test.mock)
  const [started, done] = [gate(), gate()]
  const { counts, sent } = runJob(job => started.open(job) ?? done)
  const { progress } = await started
  for (let step = 0; step < 250; step++) {
    progress(step)
    await time.pass(10)
  }
  assert.deepEqual(sent(), [0, 99, 199])

  done.open()
  await counts
  progress('too late')
  assert.deepEqual(sent(), [0, 99, 199, 249, 'complete'])
  assert.equal(time.timers.size, 0)
})

test('the last value is sent before a failure and before a wait, as it was when it was reported', async () => {
  const endings = [[() => { throw new Error('broken') }, 'fail'], [job => job.step.sleep('pause', '1h'), 'wait']]
  for (const [end, word] of endings) {
    const { counts, sent } = runJob(job => {
      const value = { done: 1 }
      for (; value.done < 4; value.done++) job.progress(value)
      return end(job)
    })
    await counts
    assert.deepEqual(sent().filter(each => each !== 'steps'), [{ done: 1 }, { done: 3 }, word])
  }
})

test('a report that meets an outage is sent again a second later', async test => {
  const time = useVirtualTime(test.mock)
  const [started, done] = [gate(), gate()]
  const answers = [{ status: 503 }]
  const { counts, sent } = runJob(job => started.open(job.progress(7)) ?? done, () => answers.shift() ?? {})
  await started
  await time.pass(5000)
  done.open()
  await counts
  assert.deepEqual(sent(), [7, 7, 'complete'])
})

test('a value that is too long does not displace the last good one', async test => {
  const said = warnings(test)
  const { counts, sent } = runJob(job => [1, 2, 'é'.repeat(40_000)].forEach(value => job.progress(value)))
  await counts
  assert.deepEqual(sent(), [1, 2, 'complete'])
  assert.match(said(), /more than 64 KiB/)
})

test('a report that finds its job cancelled or its lease lost aborts the signal, and no step starts', async test => {
  for (const code of ['job_cancelled', 'lease_lost']) {
    const commit = test.mock.fn()
    const { counts, sent } = runJob(async job => {
      job.progress(1)
      await once(job.signal, 'abort')
      await job.step.run('commit', commit)
    }, () => ({ status: 409, body: { code } }))
    assert.deepEqual(await counts, { done: 0, failed: 1 })
    assert.deepEqual([sent(), commit.mock.callCount()], [[1, 'fail'], 0])
  }
})

test("a report that is refused because of the job's own wait aborts nothing", async test => {
  const time = useVirtualTime(test.mock)
  const [started, waited] = [gate(), gate()]
  const answers = {
    lease: { body: { jobs: [{ id: '1', token: 't' }] } }, steps: { body: { steps: [] } }, wait: waited,
    extend: { status: 409, body: { code: 'lease_lost' } },
  }
  const node = stubNode(({ path }) => answers[path.split('/').at(-1)])
  const handler = (_, job) => started.open(job) ?? job.step.sleep('pause', '1h')
  const counts = connect(node).processQueue('import', handler, { max: 1 })
  const { progress, signal } = await started
  await time.pass(10)
  progress(1)
  await time.pass(10)
  progress(2)
  waited.open({ body: { state: 'waiting' } })
  assert.deepEqual([await counts, node.requests.length, signal.aborted], [{ done: 0, failed: 0 }, 5, false])
})

test('no report fails a job', async test => {
  const circle = {}
  circle.self = circle
  for (const [value, status, warning] of [
    [1, 409, /^$/], [1, 503, /^$/], [1, 422, /not kept: 422/], [circle, 200, /not kept: .*circular/],
    ['é'.repeat(40_000), 200, /not kept: it has more than 64 KiB/],
  ]) {
    const said = warnings(test)
    assert.deepEqual(await runJob(job => job.progress(value), () => ({ status })).counts, { done: 1, failed: 0 })
    assert.match(said(), warning)
  }
})
