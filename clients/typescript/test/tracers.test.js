// The calls that the two adapters make. The libraries are not installed, so these tests only hold the calls steady:
// after changing one, try it with the real library.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { openTelemetryTracer, sentryTracer } from '../dist/tribe.js'

const attributes = { 'messaging.system': 'tribe' }
const error = new Error('declined')
const requestOf = (kind, from) => ({ kind, name: `${kind} mail`, attributes, from })

/** `spy(name, answer)` makes a function that lists its calls in `calls`, without their callbacks. */
function spies() {
  const calls = []
  const spy = (name, answer = () => {}) => (...all) => {
    calls.push([name, ...all.filter(each => typeof each !== 'function')])
    return answer(...all)
  }
  const methods = ['setAttribute', 'recordException', 'setStatus', 'end']
  return { calls, spy, span: Object.fromEntries(methods.map(name => [name, spy(name)])) }
}

/** A context is an object with the `traceparent` of its span, if it has one. */
function spyOnOpenTelemetry(active = {}) {
  const { calls, spy, span } = spies()
  const tracer = openTelemetryTracer({
    ROOT_CONTEXT: {}, SpanKind: { INTERNAL: 0, PRODUCER: 3, CONSUMER: 4 }, SpanStatusCode: { ERROR: 2 },
    context: { active: () => active },
    propagation: {
      inject: (context, carrier) => { Object.assign(carrier, context) },
      extract: (context, carrier) => ({ ...context, ...carrier }),
    },
    trace: {
      getSpanContext: context => context.traceparent,
      getTracer: () => ({ startActiveSpan: spy('start', (name, options, parent, work) => work(span)) }),
    },
  })
  return { calls, tracer }
}

function spyOnSentry() {
  const { calls, spy, span } = spies()
  const tracer = sentryTracer({
    getTraceData: () => ({ 'sentry-trace': 'active' }),
    startSpan: spy('startSpan', (options, work) => work(span)),
    continueTrace: spy('continueTrace', (headers, work) => work()),
    startNewTrace: spy('startNewTrace', work => work()),
    withIsolationScope: spy('withIsolationScope', work => work()),
  })
  return { calls, tracer }
}

test('OpenTelemetry: a send is a child of the active span', async () => {
  const active = { traceparent: 'request' }
  const { calls, tracer } = spyOnOpenTelemetry(active)
  assert.deepEqual(tracer.context(), active)
  assert.equal(await tracer.span(requestOf('send'), async span => span.set('id', '1') ?? 'answer'), 'answer')
  assert.deepEqual(calls, [
    ['start', 'send mail', { kind: 3, attributes, links: [] }, active], ['setAttribute', 'id', '1'], ['end'],
  ])
})

test("OpenTelemetry: a run is a child of its job's context, and only links to the active span", async () => {
  const { calls, tracer } = spyOnOpenTelemetry({ traceparent: 'cron' })
  for (const from of [{ traceparent: 'send' }, undefined]) await tracer.span(requestOf('process', from), async () => {})
  const optionsWith = (...links) => ({ kind: 4, attributes, links: links.map(context => ({ context })) })
  assert.deepEqual(calls, [
    ['start', 'process mail', optionsWith('send', 'cron'), { traceparent: 'send' }], ['end'],
    ['start', 'process mail', { ...optionsWith('cron'), root: true }, {}], ['end'],
  ])
})

test("OpenTelemetry: a run stays in its job's trace if a propagator puts the platform's span there", async () => {
  const [traceId, spanId] = ['0af7651916cd43dd8448eb211c80319c', 'b7ad6b7169203331']
  const parents = []
  const tracer = openTelemetryTracer({
    ROOT_CONTEXT: {}, SpanKind: {}, context: { active: () => ({}) }, createTraceState: text => [text],
    propagation: { extract: (_, { baggage }) => ({ baggage, span: { traceId: 'f'.repeat(32) } }) },
    trace: {
      getSpanContext: context => context.span,
      setSpanContext: (context, span) => ({ ...context, span }),
      getTracer: () => ({ startActiveSpan: (name, options, parent) => parents.push(parent) }),
    },
  })
  const from = { traceparent: `00-${traceId}-${spanId}-01`, tracestate: 'a=1', baggage: 'plan=pro' }
  for (const each of [from, undefined]) await tracer.span(requestOf('process', each), async () => {})
  const span = { traceId, spanId, traceFlags: 1, isRemote: true, traceState: ['a=1'] }
  assert.deepEqual(parents, [{ baggage: 'plan=pro', span }, {}])
})

test('OpenTelemetry: a span that fails records its error, and ends', async () => {
  const { calls, tracer } = spyOnOpenTelemetry()
  await assert.rejects(tracer.span(requestOf('step'), () => Promise.reject(error)), error)
  await tracer.span(requestOf('step'), async span => span.fail(error))
  const start = ['start', 'step mail', { kind: 0, attributes, links: [] }, {}]
  const failed = [start, ['recordException', error], ['setStatus', { code: 2 }], ['end']]
  assert.deepEqual(calls, [...failed, ...failed])
})

test('Sentry: a send and a step stay in the active trace', async () => {
  const { calls, tracer } = spyOnSentry()
  assert.deepEqual(tracer.context(), { 'sentry-trace': 'active' })
  assert.equal(await tracer.span(requestOf('send'), async span => span.set('id', '1') ?? 'answer'), 'answer')
  await tracer.span(requestOf('step'), async span => span.fail(error))
  assert.deepEqual(calls, [
    ['startSpan', { name: 'send mail', op: 'queue.publish', attributes }], ['setAttribute', 'id', '1'],
    ['startSpan', { name: 'step mail', op: 'function', attributes }], ['setStatus', { code: 2 }],
  ])
})

test("Sentry: a run has its own scope, and continues only a trace of Sentry's", async () => {
  const { calls, tracer } = spyOnSentry()
  for (const from of [{ 'sentry-trace': 'send', baggage: 'a=b' }, { traceparent: 'other' }, undefined]) {
    await tracer.span(requestOf('process', from), async () => {})
  }
  const isolate = [['withIsolationScope'], ['startNewTrace']]
  const start = ['startSpan', { name: 'process mail', op: 'queue.process', attributes }]
  assert.deepEqual(calls, [
    ...isolate, ['continueTrace', { sentryTrace: 'send', baggage: 'a=b' }], start, ...isolate, start, ...isolate, start,
  ])
})
