// How the endings and renewals of a worker share requests.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { connect, gate, stubNode, warnings } from './scripted-node.js'

const noQuorum = { status: 503, problem: { code: 'no_quorum' } }
const leaseLost = { status: 409, problem: { code: 'lease_lost' } }

/** Answers a batch with `resultOf` each settlement, and anything else with 200. */
const settling = (resultOf = () => undefined) => ({ body }) =>
  ({ body: { results: body.settlements?.map(each => resultOf(each) ?? { status: 200 }) } })

/** Hands out `count` jobs, whose ids and payloads are their numbers. `answer` gets all other requests. */
function queueOf(count, answer = settling()) {
  const jobs = Array.from({ length: count }, (_, id) =>
    ({ id: `${id}`, type: 'a', token: `t${id}`, attempt: 1, payload: id }))
  return stubNode(request => {
    if (!request.path.endsWith('/lease')) return answer(request)
    return jobs.length ? { body: { jobs: jobs.splice(0) } } : gate()
  })
}

const work = (tribe, count, handler, options) =>
  tribe.processQueue('a', handler, { concurrency: count, max: count, ...options })

/** A batch as its ids, and a single request as the end of its path. */
const reportsTo = node => node.requests.filter(({ path }) => path.startsWith('/v1/jobs/'))
  .map(({ path, body }) => body.settlements?.map(({ id }) => id) ?? path.replace('/v1/jobs/', ''))

test('endings of one turn share requests of up to 200', async () => {
  const node = queueOf(450)
  assert.deepEqual(await work(connect(node), 450, id => id, { keepResult: true }), { done: 450, failed: 0 })
  assert.deepEqual(reportsTo(node).map(ids => ids.length), [200, 200, 50])
  assert.deepEqual(node.requests[1].body.settlements[7], { id: '7', token: 't7', outcome: 'complete', result: 7 })
})

test('large results go in small requests, which a slow uplink can send in time', async () => {
  const node = queueOf(5)
  await work(connect(node), 5, () => 'x'.repeat(60_000), { keepResult: true })
  assert.deepEqual(reportsTo(node), [['0', '1'], ['2', '3'], '4/complete'])
})

test('a lone ending leaves at once, later ones go together after it, and stop awaits them', async ({ mock }) => {
  const [ends, answers] = [[gate(), gate(), gate()], [gate(), gate()]]
  const node = queueOf(3, request => answers[reportsTo(node).length - 1].then(() => settling()(request)))
  const worker = connect(node).worker('a', id => ends[id], { concurrency: 3 })
  for (const end of ends) await turn().then(end.open)
  const stopped = mock.fn()
  const stopping = worker.stop().then(stopped)
  await turn()
  assert.deepEqual(reportsTo(node), ['0/complete'])

  answers[0].open()
  while (reportsTo(node).length < 2) await turn()
  await turn()
  assert.deepEqual([reportsTo(node), stopped.mock.callCount()], [['0/complete', ['1', '2']], 0])
  answers[1].open()
  await stopping
})

test('each job hears its own result, and one without a verdict asks again by itself', async () => {
  const node = queueOf(3, settling(({ id }) => [undefined, leaseLost, noQuorum][id]))
  assert.deepEqual(await work(connect(node), 3, () => {}), { done: 2, failed: 1 })
  assert.deepEqual(reportsTo(node), [['0', '1', '2'], '2/complete'])
})

test('a result that gets its batch refused is the only one that is lost', async test => {
  const said = warnings(test)
  const dropped = { $tribe: 'dropped', reason: '422 Refused: no reason given' }
  const node = queueOf(3, ({ body }) => body.settlements || body.result === 1 ? { status: 422 } : {})
  assert.deepEqual(await work(connect(node), 3, id => id, { keepResult: true }), { done: 3, failed: 0 })
  assert.deepEqual(node.requests.slice(2).map(({ body }) => body.result), [0, 1, 2, dropped])
  assert.match(said(), /^Tribe: the result of a job is not kept[^\n]*$/)
})

test('the endings of a batch that fails are sent again', async () => {
  const answers = [{ status: 503 }]
  const node = queueOf(3, request => answers.shift() ?? settling()(request))
  assert.deepEqual(await work(connect(node), 3, () => {}), { done: 3, failed: 0 })
  assert.equal(reportsTo(node).slice(1).flat().length, 3)
})

test('endings get past a node that answers their batch with no_quorum', async () => {
  const [cutOff, other] = [queueOf(2, () => ({ status: 503, body: noQuorum.problem })), queueOf(0)]
  assert.deepEqual(await work(connect(cutOff, other), 2, () => {}), { done: 2, failed: 0 })
  assert.deepEqual(reportsTo(other), [['0', '1']])
})

test("one worker's report does not hold up that of another", async () => {
  const stuck = gate()
  const node = stubNode(({ path, body }) => {
    if (path.endsWith('/lease')) return { body: { jobs: [{ id: body.types[0], token: 't', attempt: 1 }] } }
    return path.includes('slow') ? stuck : {}
  })
  const { processQueue } = connect(node)
  const slow = processQueue('slow', () => {}, { max: 1 })
  await turn()
  assert.deepEqual(await processQueue('quick', () => {}, { max: 1 }), { done: 1, failed: 0 })
  stuck.open({})
  await slow
})

test('one request renews all leases, and only the job that has lost its own is aborted', async ({ mock }) => {
  const timers = mock.method(globalThis, 'setInterval', () => 7).mock
  const cleared = mock.method(globalThis, 'clearInterval', () => {}).mock
  const [signals, aborted] = [[], gate()]
  const node = queueOf(3, settling(({ id }) => id === '1' ? leaseLost : undefined))
  const counts = work(connect(node), 3, (_, { signal }) => {
    signals.push(signal)
    signal.addEventListener('abort', aborted.open)
    return aborted
  })
  while (signals.length < 3) await turn()
  timers.calls[0].arguments[0]()
  await counts

  const renewals = ['0', '1', '2'].map(id => ({ id, token: `t${id}`, outcome: 'extend', lease: '30000ms' }))
  assert.deepEqual(node.requests[1].body.settlements, renewals)
  assert.deepEqual(signals.map(signal => signal.aborted), [false, true, false])
  assert.deepEqual([timers.callCount(), cleared.calls.map(call => call.arguments)], [1, [[7]]])
})

test("a renewal that meets the job's own wait does not abort its signal", async ({ mock }) => {
  const timers = mock.method(globalThis, 'setInterval', () => 0).mock
  const renewed = gate()
  const node = queueOf(1, async ({ path }) => {
    if (path.endsWith('/steps')) return { body: { steps: [] } }
    if (path.endsWith('/extend')) return renewed.open() ?? { status: 409 }
    timers.calls[0].arguments[0]()
    await renewed.then(turn).then(turn)
    return { body: { state: 'waiting' } }
  })
  let signal
  await work(connect(node), 1, (_, job) => {
    signal = job.signal
    return job.step.sleep('a while', '1h')
  })
  assert.equal(signal.aborted, false)
})

test('a cancelled job is renewed until its handler stops, and is then reported without a warning', async test => {
  const [said, stopped, signals] = [warnings(test), gate(), []]
  const timers = test.mock.method(globalThis, 'setInterval', () => 0).mock
  const node = queueOf(1, () => ({ status: 409, body: { code: 'job_cancelled' } }))
  const counts = work(connect(node), 1, (_, { signal }) => signals.push(signal) && stopped)
  while (!signals.length) await turn()
  for (let beats = 1; beats <= 3; beats++) {
    timers.calls[0].arguments[0]()
    while (reportsTo(node).length < beats || !signals[0].aborted) await turn()
  }
  stopped.open()
  await counts
  assert.deepEqual([reportsTo(node), said()], [['0/extend', '0/extend', '0/extend', '0/fail'], ''])
})
