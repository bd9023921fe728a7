// The spans and headers of `traceJobs`, with a recording tracer and with tracers that misbehave.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as settled } from 'node:timers/promises'
import { enqueue, getJob, listJobs, processQueue, receive, traceJobs, useTestTribe } from '../dist/tribe.js'
import { recordingTracer } from './recording-tracer.js'
import { connect, gate, stubNode } from './scripted-node.js'

const never = () => new Promise(() => {})
const fail = message => { throw new Error(message) }

function useTracer(context, tracer = recordingTracer()) {
  const tribe = useTestTribe()
  traceJobs(tracer)
  context.after(() => {
    traceJobs(undefined)
    tribe.restore()
  })
  return { tribe, tracer }
}

const traceCountOf = ({ spans }) => new Set(spans.map(span => span.traceId)).size
const endsOf = ({ ended }) => ended.map(span => span.name)
const acceptingNode = () => stubNode(() => ({ status: 202, body: { id: '1' } }))
const traceHeadersAt = node => node.requests.map(({ headers }) => headers['tribe-trace'])

test('one trace holds every run of a job, its child and its follow-up; replayed steps make no span', async context => {
  const { tribe, tracer } = useTracer(context)
  let charges = 0
  const handlers = {
    async order(_, { step }) {
      await step.run('reserve seat 7', () => {})
      await step.run('charge', () => charges++ || fail('declined'))
      await step.sleep('cool off', '1h')
      await step.spawn('mails', [{ type: 'mail' }])
    },
    mail() {},
    thank() {},
  }
  await tracer.inRequest(() => enqueue('order', 1, { onComplete: { type: 'thank' } }))
  for (let round = 0; round < 3; round++) {
    await tribe.drain(handlers)
    tribe.advance('1h')
  }

  assert.deepEqual(tracer.outline(), [
    'request', 'request > send order',
    'send order > process order: declined', 'process order > step reserve', 'process order > step charge: declined',
    'send order > process order', 'process order > step charge',
    'send order > process order', 'process order > process mail', 'send order > process thank',
  ])
  assert.equal(traceCountOf(tracer), 1)
  assert.equal(tracer.ended.length, tracer.spans.length)
})

test('spans have the attributes of the messaging conventions', async context => {
  const { tribe, tracer } = useTracer(context)
  const { id } = await enqueue('mail', 1, { queue: 'mails' })
  await tribe.drain({ mail: () => fail('refused') })
  tribe.advance('1m')
  await tribe.drain({ mail() {} })

  const attributesOf = operation => ({
    'messaging.system': 'tribe', 'messaging.operation.name': operation, 'messaging.operation.type': operation,
    'messaging.destination.name': 'mails', 'messaging.message.id': id,
  })
  const runs = [0, 1].map(count => ({ ...attributesOf('process'), 'messaging.message.retry.count': count }))
  assert.deepEqual(tracer.spans.map(span => span.attributes), [attributesOf('send'), ...runs])
})

test('at a time-out, the span of a hanging step fails and ends before that of its run', async context => {
  const { tribe, tracer } = useTracer(context)
  await enqueue('order', 1)
  await tribe.drain({ order: (_, { step }) => step.run('hang', never) }, { timeout: '20ms' })
  assert.deepEqual(endsOf(tracer), ['send order', 'step hang', 'process order'])
  assert.deepEqual(tracer.ended.slice(1).map(span => span.failure), Array(2).fill('No result within 20 ms'))
})

test('the span of a step ends when a nested step stays pending', async context => {
  const { tracer } = useTracer(context)
  const job = { id: '1', queue: 'default', type: 'order', token: 't', attempt: 1, maxAttempts: 3 }
  const node = stubNode(({ path }) => path.endsWith('/children') ? { status: 503, body: { code: 'upgrade_pending' } }
    : { body: { jobs: [job], steps: [] } })
  context.mock.method(console, 'warn', () => {})
  // The run gives the outer step 20 seconds to finish.
  const realTimeout = setTimeout
  context.mock.method(globalThis, 'setTimeout', (action, time) => realTimeout(action, time === 20_000 ? 0 : time))

  const handler = (_, { step }) => step.run('outer', () => step.spawn('inner', []))
  await connect(node).processQueue('order', handler, { max: 1 })
  assert.equal(node.requests.at(-1).path, '/v1/jobs/1/release')
  assert.deepEqual(endsOf(tracer), ['step outer', 'process order'])
  assert.deepEqual(tracer.outline(), ['process order', 'process order > step outer'])
})

test('a returned error fails its step, and a saved failure does not fail the run', async context => {
  const { tribe, tracer } = useTracer(context)
  await enqueue('order', 1)
  const refuse = () => ({ data: null, error: new Error('refused') })
  await tribe.drain({ order: (_, { step }) => step.try('mail', refuse, { attempts: 1 }) })
  assert.deepEqual(tracer.outline().slice(1), ['send order > process order', 'process order > step mail: refused'])
})

test('concurrent jobs stay in their own traces, and so does onError', async context => {
  const { tracer } = useTracer(context)
  for (let count = 0; count < 10; count++) await tracer.inRequest(() => enqueue('mail', tracer.active().traceId))
  const allStarted = gate()
  const seen = []
  let started = 0

  await processQueue('mail', async (traceId, { step }) => {
    if (++started === 10) allStarted.open()
    await allStarted
    await step.run('send', () => seen.push(tracer.active().traceId === traceId))
    fail(traceId)
  }, { concurrency: 10, onError: error => seen.push(tracer.active().traceId === error.message) })
  assert.deepEqual(seen, Array(20).fill(true))
  assert.equal(traceCountOf(tracer), 10)
})

test('trace: false ends a chain of jobs', async context => {
  const { tribe, tracer } = useTracer(context)
  await enqueue('poll', 1)
  await tribe.drain({ poll: count => count < 3 && enqueue('poll', count + 1, { trace: count === 1 }) })
  assert.deepEqual(tracer.outline().filter(line => line.endsWith('process poll')),
    ['send poll > process poll', 'send poll > process poll', 'process poll'])
  assert.equal(traceCountOf(tracer), 2)
})

test('a refused enqueue fails its span, and rejects as it would without one', async context => {
  const { tracer } = useTracer(context)
  await assert.rejects(enqueue('mail', 1, { priority: 11 }), { code: 'invalid_body' })
  assert.match(tracer.ended[0].failure, /priority/)
})

test('a test sees the context as trace, and never among tags or options', async context => {
  const { tribe, tracer } = useTracer(context)
  const options = { tags: ['mine'], onDead: { type: 'alarm' } }
  const { id } = await enqueue('mail', 1, options)
  const trace = { traceparent: `00-${tracer.spans[0].traceId}-${tracer.spans[0].id}-01` }
  assert.deepEqual([tribe.jobs[0].options, tribe.jobs[0].trace], [options, trace])
  const details = await getJob(id)
  assert.deepEqual([details.tags, details.trace], [['mine'], trace])
  const { value: listed } = await listJobs().next()
  assert.deepEqual([listed.tags, 'trace' in listed], [['mine'], false])
})

test('a pushed job continues its trace', async context => {
  const { tribe, tracer } = useTracer(context)
  const request = await tracer.inRequest(() => tribe.request('mail'))
  assert.equal((await receive({ mail() {} })(request)).status, 200)
  assert.deepEqual(tracer.outline(), ['request', 'request > process mail'])
})

const brokenSpan = { set: () => fail('set'), fail: () => fail('fail') }
const brokenTracers = {
  'throws': () => fail('span'),
  'rejects': async () => fail('span'),
  'skips the work': async () => {},
  'throws once the work has begun': (_, work) => fail(`after ${work(brokenSpan)}`),
  'throws at the end': (_, work) => work(brokenSpan).finally(() => fail('end')),
  'calls the work twice': (_, work) => work(brokenSpan).finally(() => work(brokenSpan)),
  'calls the work too late': async (_, work) => { settled().then(() => work(brokenSpan)).catch(() => {}) },
  'swallows the outcome': (_, work) => work(brokenSpan).then(() => 'other', () => 'other'),
}
for (const [fault, span] of Object.entries(brokenTracers)) {
  test(`with a tracer that ${fault}, each handler and step runs exactly once`, async context => {
    const { tribe } = useTracer(context, { span, context: () => fail('context') })
    const calls = []
    const handler = async (isGood, { step }) => {
      calls.push('handler')
      return step.run('work', () => calls.push('step') && (isGood ? 'result' : fail('own')))
    }
    const { id } = await enqueue('job', true)
    await enqueue('job', false)
    const { completed, failed } = await tribe.drain({ job: handler }, { keepResult: true })
    await settled()
    assert.deepEqual(calls, ['handler', 'step', 'handler', 'step'])
    assert.deepEqual([completed.length, failed.map(job => job.error.message)], [1, ['own']])
    assert.equal((await getJob(id)).result, 'result')
  })
}

test('a tracer adds one header to an enqueue, and changes nothing else', async context => {
  const node = acceptingNode()
  const send = options => connect(node).enqueue('mail', 1, { idempotencyKey: 'a', ...options })
  await send()
  useTracer(context)
  await send({ trace: false })
  await send({ trace: true })

  const [plain, untraced, { headers: { 'tribe-trace': header, ...headers }, ...traced }] = node.requests
  assert.deepEqual(Object.keys(plain.headers), ['content-type', 'idempotency-key', 'x-request-timeout'])
  assert.deepEqual(plain.body, { type: 'mail', payload: 1 })
  assert.deepEqual([untraced, { ...traced, headers }], [plain, plain])
  assert.match(header, /^\{"traceparent":"00-[0-9a-f]{32}-[0-9a-f]{16}-01"\}$/)
})

test('a context that does not fit loses its baggage and state, or else is not sent', async context => {
  const node = acceptingNode()
  const ids = { traceparent: 'a' }
  const largest = { ...ids, baggage: 'x'.repeat(968) }
  assert.equal(JSON.stringify(largest).length, 1000)
  const contexts = [
    largest, { ...ids, baggage: 'x'.repeat(969) }, { ...ids, tracestate: 'é' }, { traceparent: 'x'.repeat(1000) },
    { baggage: 'x'.repeat(1000) }, {}, undefined,
  ]
  const { tracer } = useTracer(context)
  for (const each of contexts) {
    tracer.context = () => each
    await connect(node).enqueue('mail', 1)
  }
  assert.deepEqual(traceHeadersAt(node), [...[largest, ids, ids].map(each => JSON.stringify(each)), ...Array(4)])
})

test('a debounced call that waits for its turn keeps its own context', async context => {
  const { tracer } = useTracer(context)
  const node = acceptingNode()
  const client = connect(node)
  await Promise.all([1, 2, 3].map(payload => client.enqueue('index', payload, { debounce: { key: 'a', for: '1m' } })))
  assert.deepEqual(node.requests.map(({ body }) => body.payload), [1, 3])
  assert.deepEqual(traceHeadersAt(node).map(header => header.split('-')[2]), [tracer.spans[0].id, tracer.spans[2].id])
  assert.deepEqual(tracer.ended.map(span => span.attributes['messaging.message.id']), ['1', '1', '1'])
})

test('a second copy of the client uses the same tracer', async context => {
  const { tracer } = useTracer(context)
  const copy = await import('../dist/tribe.js?copy')
  assert.notEqual(copy.traceJobs, traceJobs)
  await copy.createTribe({ url: acceptingNode().url }).enqueue('mail', 1)
  assert.deepEqual(tracer.outline(), ['send mail'])
})
