import assert from 'node:assert/strict'
import { createHmac } from 'node:crypto'
import { test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { connect, gate, passTime, stubNode, warnings } from './scripted-node.js'

const secret = Buffer.alloc(32, 7)
const refusal = (status, code) => ({ status, body: { code } })
const usualAnswers = {
  steps: () => ({ body: { steps: [] } }),
  step: ({ body }) => ({ body: { ...body, state: 'done' } }),
  wait: ({ body }) => ({ body: { ...body, state: 'waiting' } }),
  children: ({ body }) => ({ body: { name: body.name, state: 'done', result: { count: body.jobs.length } } }),
  release: () => ({}),
  '/v1/metrics/events': () => ({ status: 202 }),
}

/** Pushes a job to `handler`. Returns the status of the answer, followed by the routes that the client has asked. */
async function push(handler, { answers, job, options, signal } = {}) {
  const routeOf = ({ path }) => path.replace('/v1/jobs/1/', '')
  const node = stubNode(request => ({ ...usualAnswers, ...answers })[routeOf(request)](request))
  const [body, time] = [JSON.stringify({ id: '1', type: 'a', token: 't', attempt: 1, maxAttempts: 20, ...job }), Math.floor(Date.now() / 1000)]
  const signature = createHmac('sha256', secret).update(`1.${time}.${body}`).digest('base64')
  const headers = { 'webhook-id': '1', 'webhook-timestamp': time, 'webhook-signature': `v1,${signature}` }
  const key = `whsec_${secret.toString('base64')}`
  const route = connect(node).receive({ a: (_, job) => handler(job.step, job) }, { key, ...options })
  const { status } = await route(new Request('http://shop/', { method: 'POST', headers, body, signal }))
  return [status, ...node.requests.filter(({ body }) => !body.events).map(routeOf)].join(' ')
}

/** An answer that stays the same until the client gives up. */
const lasting = (test, answer) => () => {
  passTime(test, 15_000)
  return answer
}

/** Ends a run's waits of 20 seconds at once. */
function skipLongTimers(test) {
  const realTimeout = setTimeout
  test.mock.method(globalThis, 'setTimeout', (action, time) => realTimeout(action, time === 20_000 ? 0 : time))
}

test('a job without steps asks for none', async () => {
  assert.equal(await push(() => {}), '200')
})

for (const [name, wrap, whenRead, whenUnread] of [
  ['a handler', (_, work) => work(), '500', '200'],
  ['step.run', (step, work) => step.run('a', work), '500 steps', '200 steps step'],
  ['step.try', (step, work) => step.try('a', work, { attempts: 1 }), '500 steps', '200 steps step'],
]) {
  test(`${name} that returns after an abort counts only if the signal was never read`, async () => {
    for (const isRead of [true, false]) {
      const call = new AbortController()
      const errors = []
      const outcome = await push((step, job) => wrap(step, () => {
        call.abort(new Error('cut off'))
        return isRead && job.signal.aborted
      }), { signal: call.signal, options: { onError: error => errors.push(error.message) } })
      assert.deepEqual([outcome, errors], isRead ? [whenRead, ['cut off']] : [whenUnread, []])
    }
  })
}

test("a job's signal can be copied and replaced", async () => {
  const { signal } = new AbortController()
  assert.equal(await push((_, job) => {
    assert.equal({ ...job }.signal.aborted, false)
    job.signal = signal
    assert.equal({ ...job }.signal, signal)
  }), '200')
})

test('a returned 4xx fails a pushed job, and saves no step', async () => {
  const refused = () => new Response('', { status: 401 })
  assert.equal(await push(refused), '500')
  assert.equal(await push(step => step.run('a', refused)), '500 steps')
  assert.equal(await push(step => step.try('a', refused)), '500 steps')
  assert.equal(await push(step => step.spawn('a', refused)), '500 steps')
})

test("an attempt ends at the shorter of the job's timeout and the handler's", async () => {
  for (const [ofJob, ofHandler] of [['1ms', undefined], ['1ms', '1h'], ['1h', '1ms']]) {
    const errors = []
    const options = { timeout: ofHandler, onError: error => errors.push(error.message) }
    assert.equal(await push(gate, { job: { timeout: ofJob }, options }), '500')
    assert.deepEqual(errors, ['No result within 1 ms'])
  }
})

test('a wait until a date asks the node about an early notification, unless it has a verdict', async () => {
  const early = { name: 'a', state: 'notified' }
  for (const [stored, until, routes, expected] of [
    [early, new Date(0), 'steps wait', null], [early, '1h', 'steps', { data: undefined }],
    [{ ...early, runAt: 'then' }, new Date(0), 'steps', { data: undefined }],
  ]) {
    const answers = { steps: () => ({ body: { steps: [stored] } }), wait: () => ({ body: { state: 'elapsed' } }) }
    const handler = async step => assert.deepEqual(await step.waitFor('a', until), expected)
    assert.equal(await push(handler, { answers }), `200 ${routes}`)
  }
})

test('a wrong option of a step or a child ends the job', async () => {
  assert.equal(await push(step => step.try('a', assert.fail, { maxAttempts: 1 })), '410')
  for (const mistake of [{ tags: [`user:${{}}`] }, { payload: new ArrayBuffer(1) }]) {
    assert.equal(await push(step => step.spawn('a', [{ type: 'b', ...mistake }])), '410 steps')
  }
})

test('a push that waits is answered with 202, unless the wait was refused', async () => {
  const handler = step => step.run('a', () => 1).then(() => step.sleep('b', '1h'))
  assert.equal(await push(handler), '202 steps step wait')
  assert.equal(await push(handler, { answers: { wait: () => refusal(409, 'lease_lost') } }), '500 steps step wait')
})

test('a long push is answered with 202 only once it is released', async test => {
  const handler = step => step.run('a', () => passTime(test, 20_000)).then(() => step.run('b', () => 1))
  assert.equal(await push(handler), '202 steps step release')
  const answers = { release: lasting(test, refusal(503, 'no_quorum')) }
  assert.equal(await push(handler, { answers }), '500 steps step release')
})

test('a long run is not released within a step', async test => {
  skipLongTimers(test)
  assert.equal(await push(step => step.run('outer', async () => {
    await step.run('a', () => passTime(test, 20_000))
    await step.run('b', () => 1)
  })), '200 steps step step step')
})

test('no step starts that could not be saved', async test => {
  const called = test.mock.fn()
  const handler = step => step.run('a', called).finally(called)
  assert.equal(await push(handler, { job: { token: undefined } }), '500')
  assert.equal(await push(handler, { answers: { steps: lasting(test, refusal(503, 'no_quorum')) } }), '500 steps')
  assert.equal(called.mock.callCount(), 0)
})

test('an outage stops the handler without an exception', async test => {
  const called = test.mock.fn()
  const answers = { step: lasting(test, refusal(503, 'no_quorum')) }
  assert.equal(await push(step => step.run('a', () => 1).finally(called), { answers }), '500 steps step')
  assert.equal(called.mock.callCount(), 0)
})

test('a save is repeated, and the handler gets the result that stands', async () => {
  const replies = [refusal(503, 'no_quorum'), { body: { state: 'done', result: 'first' } }]
  const handler = async step => assert.equal(await step.run('a', () => 'second'), 'first')
  assert.equal(await push(handler, { answers: { step: () => replies.shift() } }), '200 steps step step')
})

test('no step starts after the timeout', async test => {
  const [slow, called] = [gate(), test.mock.fn()]
  assert.equal(await push(step => slow.then(() => step.run('a', called)), { options: { timeout: '1ms' } }), '500')
  slow.open()
  await nextTurn()
  assert.equal(called.mock.callCount(), 0)
})

test('a run ends even if a step is stopped within another', async test => {
  skipLongTimers(test)
  const answers = { step: () => refusal(409, 'lease_lost') }
  assert.equal(await push(step => step.run('outer', () => step.run('inner', () => 1)), { answers }), '500 steps step')
})

test('notifyJob takes all steps, and rejects if some queues were left out', async () => {
  const steps = [{ next: 'more', missing: [{ partition: 1 }] }, { unfinished: 1, notified: 1, next: null }]
  const node = stubNode(() => ({ body: steps.shift() }))
  await assert.rejects(connect(node).notifyJob({ tag: 't' }, 'review'), { code: 'no_quorum' })
  assert.deepEqual(node.requests.map(({ path, query }) => query.cursor ?? path), ['/v1/jobs/notify', 'more'])
})

test('a finished job counts for notifyJob only if no step has found an unfinished one', async () => {
  for (const [unfinished, notified, result] of [[0, 0, true], [1, 0, false], [2, 1, true]]) {
    const steps = [
      { unfinished: 0, notified: 0, notifiedFinished: 1, next: 'more' },
      { unfinished, notified, notifiedFinished: 0, next: null },
    ]
    assert.equal(await connect(stubNode(() => ({ body: steps.shift() }))).notifyJob({ tag: 't' }, 'review'), result)
  }
})

test('a late step waits for the working ones, and the job is then released', async test => {
  const called = test.mock.fn()
  assert.equal(await push(step => {
    const quick = step.run('quick', () => passTime(test, 20_000))
    return Promise.all([step.run('slow', () => quick.then(nextTurn)), quick.then(() => step.run('late', called))])
  }), '202 steps step step release')
  assert.equal(called.mock.callCount(), 0)
})

test('parallel steps are saved one at a time', async () => {
  const events = []
  async function save(request) {
    events.push(request.body.name)
    events.push(await nextTurn('saved'))
    return usualAnswers.step(request)
  }
  await push(step => Promise.all(['a', 'b'].map(name => step.run(name, () => 1))), { answers: { step: save } })
  assert.deepEqual(events, ['a', 'saved', 'b', 'saved'])
})

test('a step that the job has no room for does not run', async test => {
  const called = test.mock.fn()
  const steps = Array.from({ length: 999 }, (_, index) => ({ name: `${index}`, state: 'done' }))
  const handler = step => step.run('last', () => 1).then(() => step.run('over', called))
  assert.equal(await push(handler, { answers: { steps: () => ({ body: { steps } }) } }), '410 steps step')
  assert.equal(called.mock.callCount(), 0)
})

test('a result that JSON leaves empty gets a warning', async test => {
  const warned = warnings(test)
  await push(step => step.run('a', () => [{}, [], Object.create(null), new Map(), new Date()]))
  assert.equal(warned(), '')
  await push(step => step.run('a', () => new Response()))
  assert.match(warned(), /Response/)
})

const spawn = step => step.spawn('a', [{ type: 'b' }])
const join = step => step.join('a', '1h')

test('any step that needs an upgrade gives its job back for a minute', async test => {
  warnings(test)
  const run = step => step.run('a', () => 1)
  for (const [handler, routes] of [
    [run, ['steps']], [run, ['steps', 'step']], [spawn, ['steps', 'children']], [join, ['steps', 'wait']],
  ]) {
    const answers = { [routes.at(-1)]: () => refusal(503, 'upgrade_pending'), release: test.mock.fn(() => ({})) }
    assert.equal(await push(handler, { answers }), `202 ${routes.join(' ')} release`)
    assert.equal(answers.release.mock.calls[0].arguments[0].body.retryIn, '1m')
  }
})

test('a pushed job spawns children and waits for them', async () => {
  assert.equal(await push(step => spawn(step).then(() => join(step))), '202 steps children wait')
})

test('other refusals of children end the attempt', async () => {
  for (const answer of [refusal(409, 'conflict'), refusal(413, 'too_large'), refusal(422, 'invalid_body')]) {
    assert.equal(await push(spawn, { answers: { children: () => answer } }), '410 steps children')
  }
  assert.equal(await push(join, { answers: { wait: () => refusal(409, 'conflict') } }), '410 steps wait')
  assert.equal(await push(spawn, { answers: { children: () => refusal(404, 'not_found') } }), '500 steps children')
})
