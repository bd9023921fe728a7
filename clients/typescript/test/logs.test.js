// When the lines of a job's log leave, and with which requests.
import assert from 'node:assert/strict'
import { createHmac } from 'node:crypto'
import { test } from 'node:test'
import { enqueue, useTestTribe } from '../dist/tribe.js'
import { connect, gate, stubNode, warnings } from './scripted-node.js'
import { useVirtualTime } from './virtual-time.js'

const older = { id: '1', type: 'a', token: 't', attempt: 1, maxAttempts: 20 }
const offered = { ...older, accepts: ['log'], resultMax: 1 << 20 }
const wordOf = path => path.split('/').at(-1)

/** `sent` lists the requests after the lease: the last word of each path, and then the `from` and texts of its log. */
function nodeWith({ job = offered, steps = [], answer = () => undefined } = {}) {
  const bodies = { lease: { jobs: [job] }, steps: { steps }, step: { state: 'done' }, wait: { state: 'waiting' } }
  const node = stubNode(request => answer(request) ?? { body: bodies[wordOf(request.path)] })
  const sent = () => node.requests.filter(({ path }) => wordOf(path) !== 'lease').map(({ path, body: { log } }) =>
    [wordOf(path), ...log ? [log.from, ...log.lines.map(line => line.text)] : []].join(' '))
  return { ...node, sent }
}

const runJob = (node, handler) =>
  connect(node).processQueue('a', (_, job) => handler(job), { max: 1, lease: '1h', keepResult: true })

test('a short job with ten lines makes as many requests as one without', async () => {
  const [quiet, talkative] = [nodeWith(), nodeWith()]
  await runJob(quiet, () => {})
  await runJob(talkative, job => { for (let line = 0; line < 10; line++) job.log(`${line}`) })
  assert.deepEqual([quiet.sent(), talkative.sent()], [['complete'], ['complete 0 0 1 2 3 4 5 6 7 8 9']])
})

test('lines leave after a second, and again if their request meets an outage', async test => {
  const time = useVirtualTime(test.mock)
  const [started, done] = [gate(), gate()]
  const answers = [{ status: 503 }]
  const node = nodeWith({ answer: ({ body }) => body.log && answers.shift() })
  const counts = runJob(node, job => started.open(job) ?? done)
  const { log } = await started
  log('a')
  await time.pass(900)
  assert.deepEqual(node.sent(), [])
  await time.pass(200)
  log('b')
  await time.pass(5000)
  log('c')
  done.open()
  await counts
  log('too late')
  assert.deepEqual(node.sent(), ['extend 0 a', 'extend 0 a b', 'complete 2 c'])
  assert.equal(time.timers.size, 0)
})

test('a replay sends only the lines after its last saved step, however long it takes', async test => {
  const time = useVirtualTime(test.mock)
  const [paused, resumed] = [gate(), gate()]
  const steps = [{ name: 'one', state: 'done' }, { name: 'early', state: 'notified' }, { name: 'two', state: 'done' }]
  const node = nodeWith({ steps })
  const counts = runJob(node, async ({ log, progress, step }) => {
    log('old')
    progress(1)
    await step.run('one', () => {})
    log('old')
    await (paused.open() ?? resumed)
    await step.run('two', () => {})
    log('new')
    await step.waitFor('early', '1h')
    await step.run('three', () => log('inside'))
    log('last')
    await step.sleep('pause', '1h')
  })
  await paused
  await time.pass(3000)
  resumed.open()
  await counts
  assert.deepEqual(node.sent(), ['extend', 'steps', 'step 0 new inside', 'wait 2 last'])
})

test('a million lines leave only the newest 64 KiB', async () => {
  const node = nodeWith()
  await runJob(node, job => { for (let line = 0; line < 1e6; line++) job.log(`${line}`) })
  const { from, lines } = node.requests.at(-1).body.log
  assert.deepEqual([lines.length, from + lines.length, lines.at(-1).text], [Math.floor(65_536 / 22), 1e6, '999999'])
})

test('a lease without offers gets no log, and no result above 64 KiB', async test => {
  warnings(test)
  const node = nodeWith({ job: older })
  await runJob(node, async ({ log, step }) => {
    await step.run('one', () => log('inside'))
    log('after')
    return 'x'.repeat(80_000)
  })
  assert.deepEqual(node.sent(), ['steps', 'step', 'complete'])
  assert.deepEqual(node.requests.at(-1).body.result, { $tribe: 'dropped', bytes: 80_002, limit: 65_536 })
})

test('a refused settlement goes again without its log, and keeps its result', async () => {
  const node = nodeWith({ answer: ({ body }) => body.log && { status: 413 } })
  assert.deepEqual(await runJob(node, job => job.log('a') ?? 7), { done: 1, failed: 0 })
  assert.deepEqual([node.sent(), node.requests.at(-1).body.result], [['complete 0 a', 'complete'], 7])
})

test('a push handler sends its lines before it answers, if it has any', async () => {
  for (const [handler, sent] of [[() => {}, []], [(_, job) => job.log('a'), ['extend 0 a']]]) {
    const node = nodeWith()
    const [body, time] = [JSON.stringify(offered), Math.floor(Date.now() / 1000)]
    const signature = createHmac('sha256', 'secret').update(`1.${time}.${body}`).digest('base64')
    const headers = { 'webhook-id': '1', 'webhook-timestamp': time, 'webhook-signature': `v1,${signature}` }
    const route = connect(node).receive({ a: handler }, { key: `whsec_${btoa('secret')}` })
    const response = await route(new Request('http://shop/', { method: 'POST', headers, body }))
    assert.deepEqual([response.status, node.sent()], [200, sent])
  }
})

test('a test sees the lines of its jobs', async test => {
  const tribe = useTestTribe({ replay: true })
  test.after(tribe.restore)
  const { id } = await enqueue('a', null)
  await tribe.drain({
    async a(_, { log, step }) {
      log('begins', { error: new Error('broken') }, 'warning')
      for (const name of 'xy') await step.run(name, () => {})
    },
  })
  assert.deepEqual(tribe.logs.map(({ time, ...line }) => line),
    [{ id, type: 'a', attempt: 1, level: 'warning', text: 'begins', fields: { error: 'Error: broken' } }])
})
