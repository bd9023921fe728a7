import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Discard, Retry } from '../dist/tribe.js'
import { connect, downNode, gate, shopNode, silence, startNode, stubNode, timed, warnings } from './scripted-node.js'

/** A node with these jobs in its queue. `settle` answers what comes later. */
function startQueue(test, payloads, settle = () => ({})) {
  const jobs = payloads.map((payload, index) => ({ id: `${index}`, type: 'greet', attempt: 1, token: `t${index}`, payload }))
  return startNode(test, request =>
    request.path.endsWith('/lease') ? { body: { jobs: jobs.splice(0, request.body.max) } } : settle(request))
}

const settlements = node => node.requests.filter(({ path }) => path.startsWith('/v1/jobs/'))
  .map(({ path, body }) => ({ ...body, ending: path.replace('/v1/jobs/', '') }))

test('a job is enqueued once, however often that is tried', async test => {
  const answers = [{ status: 503, body: { code: 'deadline' } }, { status: 409, body: { code: 'idempotency_key_in_flight' } }]
  const node = await startNode(test, () => answers.shift() ?? { status: 202, body: { id: '7' } })
  const { enqueue } = connect(node)
  const { id } = await enqueue('greet', { name: 'Ada' }, { delay: 90, runAt: new Date(0), unique: 'ada' })
  assert.equal(id, '7')
  const keys = new Set(node.requests.map(({ headers }) => headers['idempotency-key']))
  assert.deepEqual([node.requests.length, keys.size], [3, 1])
  assert.deepEqual(node.requests[2].body, {
    type: 'greet', payload: { name: 'Ada' }, delay: '90000ms', runAt: '1970-01-01T00:00:00.000Z',
    unique: { key: 'ada', until: 'finished' },
  })
})

test('enqueue says at once what is wrong with a job', async test => {
  const problem = { title: 'Invalid body', code: 'invalid_body', errors: [{ pointer: '/priority', detail: 'expected 0 to 9' }] }
  const node = await startNode(test, () => ({ status: 422, body: problem }))
  await assert.rejects(connect(node).enqueue('greet', {}, { priority: 10 }), {
    name: 'TribeError', status: 422, code: 'invalid_body', message: '422 Invalid body: /priority expected 0 to 9',
  })
  assert.equal(node.requests.length, 1)
})

test('without a node enqueue rejects, and soon, once the outage is known', async test => {
  const node = await startNode(test, () => silence)
  const { enqueue } = connect(downNode, node)
  await assert.rejects(enqueue('greet', {}), { name: 'TribeError', code: 'unreachable' })
  const before = node.requests.length
  await assert.rejects(enqueue('greet', {}), { code: 'unreachable', message: /no answer in 1000 ms/ })
  assert(node.requests.slice(before).filter(({ path }) => path !== '/readyz').length <= 1)
})

test('while the node of a queue is away, only the first caller waits for its return', async test => {
  const node = await startNode(test, () => ({ status: 503, body: { code: 'no_quorum' } }))
  const { enqueue } = connect(node)
  const enqueueInVain = () => assert.rejects(enqueue('greet', {}), { code: 'no_quorum' })
  const { took } = await timed(enqueueInVain)
  assert(took > 500, `${took} ms`)
  const before = node.requests.length
  await enqueueInVain()
  assert.equal(node.requests.length, before + 1)
})

test('each job is settled as it ended', async test => {
  const node = await startQueue(test, ['works', 'fails', 'is hopeless'])
  const seen = []
  const counts = await connect(node).processQueue('greet', (payload, job) => {
    seen.push([payload, job.id, job.attempt])
    if (payload === 'fails') throw new RangeError('too far')
    if (payload === 'is hopeless') throw new Discard('no such user')
  })
  assert.deepEqual(counts, { done: 1, failed: 2 })
  assert.deepEqual(seen, [['works', '0', 1], ['fails', '1', 1], ['is hopeless', '2', 1]])
  const [done, failed, discarded] = settlements(node)
  assert.deepEqual(done, { ending: '0/complete', token: 't0' })
  assert.deepEqual([failed.ending, failed.error.class, failed.error.message], ['1/fail', 'RangeError', 'too far'])
  assert.deepEqual([discarded.retry, discarded.error.class], [false, 'Discard'])
})

test('it does as many jobs at the same time as it is told, and no more in all', async test => {
  const node = await startQueue(test, Array(20).fill('job'))
  let running = 0
  let most = 0
  const counts = await connect(node).processQueue('greet', async () => {
    most = Math.max(most, ++running)
    await new Promise(resolve => setTimeout(resolve, 5))
    running--
  }, { concurrency: 4, max: 10 })
  assert.deepEqual([counts.done, most], [10, 4])
})

test('a long job keeps its lease, and hears that it was cancelled', async test => {
  let extensions = 0
  const node = await startQueue(test, ['long'], ({ path }) =>
    path.endsWith('/extend') && ++extensions === 3 ? { status: 409, body: { code: 'job_cancelled' } } : {})
  // A beat waits until the last one is answered, so that the count does not depend on the machine's speed.
  let underWay = 0
  const { fetch, setInterval } = globalThis
  test.mock.method(globalThis, 'setInterval', (beat, time) => setInterval(() => underWay || beat(), time))
  test.mock.method(globalThis, 'fetch', async (...request) => {
    underWay++
    const response = await fetch(...request)
    const text = await response.text()
    setImmediate(() => underWay--)
    return Object.assign(response, { text: async () => text })
  })
  await connect(node).processQueue('greet', (_, { signal }) =>
    new Promise(resolve => signal.addEventListener('abort', resolve)), { lease: '60ms' })
  assert.equal(extensions, 3)
})

test('retryJob repeats the condition that it first read, and takes a conflict as done', async () => {
  for (const [state, time] of [['dead', 'finishedAt'], ['scheduled', 'runAt']]) {
    const answers = [{ body: { state, [time]: 'then' } }, { status: 503, body: { code: 'deadline' } }, { status: 409 }]
    const node = stubNode(() => answers.shift() ?? { body: { state: 'ready' } })
    const content = { if: { state, at: 'then' } }
    assert.equal(await connect(node).retryJob('1'), true)
    assert.deepEqual(node.requests.map(({ body }) => body), ['', content, content, ''])
  }
})

test('retryJob leaves the verdict on a due job to the node, and forces only when told to', async () => {
  for (const [state, options, queries] of [
    ['leased', { force: true }, []], ['ready', undefined, [{}]],
    ['held', { force: false }, [{}]], ['ready', { force: true }, [{ force: 'true' }]],
    ['dead', { safe: true }, [{}]], ['dead', { safe: false }, [{ force: 'true' }]],
  ]) {
    const spared = { status: 409, body: { code: 'job_spared' } }
    const node = stubNode(({ method }) => method === 'GET' ? { body: { state } } : spared)
    assert.equal(await connect(node).retryJob('1', options), false)
    assert.deepEqual(node.requests.slice(1).map(({ query }) => query), queries)
  }
})

test('retryJob returns false for a job that is gone, and throws other refusals', async () => {
  const retry = (...answers) => connect(stubNode(() => answers.shift())).retryJob('1')
  const dead = { body: { state: 'dead', finishedAt: 'then' } }
  assert.equal(await retry({ status: 404 }), false)
  assert.equal(await retry(dead, { status: 404 }), false)
  await assert.rejects(retry(dead, { status: 422 }), { status: 422 })
})

const droppedFor = status => ({ $tribe: 'dropped', reason: `${status} Refused: no reason given` })

for (const [status, keepResult, results] of [
  ...[400, 413, 422].map(status => [status, true, [7, droppedFor(status)]]),
  [409, true, [7]], [422, false, [undefined]],
]) {
  test(`after ${status}, a completion with keepResult ${keepResult} is sent ${results.length} times`, async test => {
    const warned = warnings(test)
    const answers = [{ status }]
    const node = await startQueue(test, ['job'], () => answers.shift() ?? {})
    const { done } = await connect(node).processQueue('greet', () => 7, { keepResult })
    assert.deepEqual(settlements(node).map(({ result }) => result), results)
    assert.deepEqual([done === 1, warned().includes('not kept')], Array(2).fill(results.length === 2))
  })
}

test('what is done is noted, though the node is away for a moment', async test => {
  let failures = 3
  const node = await startQueue(test, ['job'], () => failures-- > 0 ? { status: 503, body: { code: 'no_quorum' } } : {})
  let runs = 0
  assert.deepEqual(await connect(node).processQueue('greet', () => { runs++ }), { done: 1, failed: 0 })
  assert.deepEqual([runs, settlements(node).length], [1, 4])
})

test('a job that another worker has got does not count as done', async test => {
  const node = await startQueue(test, ['job'], () => ({ status: 409, body: { code: 'lease_lost' } }))
  assert.deepEqual(await connect(node).processQueue('greet', () => {}), { done: 0, failed: 1 })
})

test('no job is started when time is up', async test => {
  const node = await startQueue(test, Array(100).fill('job'))
  const { done } = await connect(node).processQueue(
    'greet', () => new Promise(resolve => setTimeout(resolve, 30)), { time: '50ms' })
  assert(done > 0 && done < 5, `${done} done`)
})

test('a worker waits for jobs, and ends what it does before it stops', async test => {
  const jobs = []
  let isWaiting
  const waits = new Promise(resolve => { isWaiting = resolve })
  const node = await startNode(test, ({ path, body }) => {
    if (!path.endsWith('/lease')) return {}
    if (jobs.length || body.wait === '0ms') return { body: { jobs: jobs.splice(0) } }
    assert.equal(body.wait, '20000ms')
    isWaiting()
    return silence
  })
  jobs.push({ id: '1', type: 'greet', attempt: 1, token: 't', payload: 'late' })
  const done = []
  const worker = connect(node).worker('greet', payload => { done.push(payload) })
  await waits
  const { took } = await timed(() => worker.stop())
  assert.deepEqual(done, ['late'])
  assert(took < 19_000, 'it has waited for the lease to end')
})

for (const [rules, state, done] of [
  [{ rate: { count: 1, per: '1s' } }, 'ready', 1], [{ breakerState: 'half_open' }, 'ready', 1], [{}, 'held', 1],
  [{ concurrency: 1, paused: true }, 'ready', 0], [{ concurrency: 1, breakerState: 'open' }, 'ready', 0],
]) {
  test(`a drain does ${done} ${state} job behind ${JSON.stringify(rules)}`, async test => {
    const jobs = [{ id: '0', type: 'greet', attempt: 1, token: 't' }]
    const node = await startNode(test, ({ path, query, body }) => {
      if (path.endsWith('/lease')) return { body: { jobs: body.wait === '1000ms' ? jobs.splice(0) : [] } }
      if (path === '/v1/jobs') return { body: query.cursor ? { items: jobs, next: null } : { items: [], next: 'on' } }
      return { body: { ...rules, counts: { [state]: jobs.length } } }
    })
    assert.deepEqual(await connect(node).processQueue('greet', () => {}), { done, failed: 0 })
  })
}

test('a debounce that waits for an upgrade is no outage of its queue', async () => {
  const codes = ['no_quorum', 'no_quorum']
  const node = stubNode(({ body }) => {
    const code = body.debounce ? 'upgrade_pending' : codes.shift()
    return code ? { status: 503, body: { code } } : { status: 202, body: { id: 'a' } }
  })
  const { enqueue } = connect(node)
  await assert.rejects(enqueue('a', 1, { debounce: { key: 'k', for: 30 } }), { code: 'upgrade_pending' })
  assert.deepEqual(await enqueue('a', 1), { id: 'a', duplicate: false })
})

test('a busy worker that is stopped runs the job that is on its way, and asks for no other', async () => {
  const [asked, answered] = [gate(), gate()]
  const leaseOf = id => ({ body: { jobs: [{ id, type: 'greet', attempt: 1, token: 't' }] } })
  const leases = [() => leaseOf('1'), () => asked.open() ?? answered.then(() => leaseOf('2'))]
  const node = stubNode(({ path }) => path.endsWith('/lease') ? leases.shift()() : {})
  const worker = connect(node).worker('greet', () => {})
  await asked
  const stopped = worker.stop()
  answered.open()
  await stopped
  assert.deepEqual(node.requests.map(({ path, body }) => body.wait ?? path),
    ['20000ms', '/v1/jobs/1/complete', '0ms', '/v1/jobs/2/complete'])
})

test('a worker passes Retry-After on, so that it can only lengthen the backoff', async () => {
  const headers = { 'retry-after': '2' }
  for (const [error, retryAfter, retryIn] of [
    [new Error('busy'), '2000ms'], [new Discard('never')], [new Retry({ after: 1 }), undefined, '1000ms'],
  ]) {
    const node = shopNode()
    await connect(node).processQueue('order', () => { throw Object.assign(error, { headers }) }, { max: 1 })
    const { body } = node.requests.at(-1)
    assert.deepEqual([body.retryAfter, body.retryIn], [retryAfter, retryIn])
  }
})

test('all workers of a process have one name, even from two copies of the client', async () => {
  const node = stubNode(() => ({ body: { jobs: [] } }))
  const copy = await import('../dist/tribe.js?copy')
  for (const tribe of [connect(node), copy.createTribe({ url: node.url })]) {
    for (const type of ['resize', 'send']) await tribe.processQueue(type, assert.fail)
  }
  const names = node.requests.filter(({ path }) => path.endsWith('/lease')).map(({ body }) => body.worker)
  assert.match(names[0], RegExp(`-${process.pid}(-.{6})?$`))
  assert.deepEqual(names, Array(4).fill(names[0]))
})

test('a list by state yields each job once', async () => {
  const pageOf = (ids, next) => ({ body: { items: ids.map(id => ({ id })), next } })
  const node = stubNode(({ query }) => query.cursor ? pageOf(['3', '1'], null) : pageOf(['1', '2'], 'on'))
  const ids = []
  for await (const { id } of connect(node).listJobs({ state: 'retrying' })) ids.push(id)
  assert.deepEqual(ids, ['1', '2', '3'])
})
