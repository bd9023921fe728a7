import type { OpenSpan, SpanRequest, TraceContext, Tracer } from '../api/tracing.js'
import { isRetry } from '../common/failures.js'

// ---- Tracing (docs/traces.md) ----
//
// The application's own library makes and exports the spans. The client only says where they begin and end, and carries
// the context from `enqueue` to the handler.

export const traceHeaderName = 'Tribe-Trace'
/** A node ignores a longer header. */
const traceBytesMax = 1000

/** The tracer is global, because Next.js gives `instrumentation.ts` and the routes separate copies of this module. */
const tracerKey = Symbol.for('tribe.tracer')
const tracerHome = globalThis as unknown as Record<symbol, Tracer | undefined>

/**
 * Makes each job continue the trace in which it was enqueued, for all clients in this process. Call it once, both where
 * jobs are enqueued and where they run. `undefined` turns tracing off.
 *
 * @example traceJobs(sentryTracer(Sentry))
 */
export function traceJobs(tracer: Tracer | undefined): void {
  tracerHome[tracerKey] = tracer
}

export const fitsTraceHeader = (text: string): boolean => text.length <= traceBytesMax && !/[^ -~]/.test(text)

/** The header for the active span, if there is one. A context that does not fit loses its baggage and state. */
export function traceHeader(): Record<string, string> {
  try {
    const context = tracerHome[tracerKey]?.context() ?? {}
    const { baggage, tracestate, ...ids } = context
    const text = [context, ids].map(each => JSON.stringify(each)).find(fitsTraceHeader)
    return text && text !== '{}' ? { [traceHeaderName]: text } : {}
  } catch {
    return {}
  }
}

function messagingSpan(kind: 'send' | 'process', type: string, queue: string, more = {}): SpanRequest {
  const attributes = {
    'messaging.system': 'tribe', 'messaging.operation.name': kind, 'messaging.operation.type': kind,
    'messaging.destination.name': queue, ...more,
  }
  return { kind, name: `${kind} ${type}`, attributes }
}

export const sendSpanOf = (type: string, queue: string): SpanRequest => messagingSpan('send', type, queue)

export function processSpanOf(
  job: { id: string; type: string; queue: string; attempt: number; trace?: TraceContext }): SpanRequest {
  const more = { 'messaging.message.id': job.id, 'messaging.message.retry.count': job.attempt - 1 }
  return { ...messagingSpan('process', job.type, job.queue, more), from: job.trace }
}

/** A span whose methods never throw. */
function guardSpan(span?: OpenSpan): OpenSpan {
  function ignoreErrors(call: () => void): void {
    try {
      call()
    } catch {
      // The job matters more than its span.
    }
  }
  return {
    set: (name, value) => ignoreErrors(() => span?.set(name, value)),
    fail: error => ignoreErrors(() => span?.fail(error)),
  }
}

/** Runs `work` exactly once and returns its outcome, even if the tracer throws, skips it or calls it again. */
export async function runInSpan<Value>(request: SpanRequest, work: (span: OpenSpan) => Promise<Value>): Promise<Value> {
  const tracer = tracerHome[tracerKey]
  let outcome: Promise<Value> | undefined
  const runOnce = (span?: OpenSpan): Promise<Value> => outcome ??= work(guardSpan(span))
  try {
    if (tracer) await tracer.span(request, runOnce)
  } catch {
    // Either the tracer has failed, or `outcome` has the same error.
  }
  return runOnce()
}

/**
 * The spans of one run's steps. A step's function may outlive its run: it may hang beyond the time-out, or await a
 * nested step that stays pending. Its span then ends with the run, because a span that never ends is never exported.
 */
export class StepSpans {
  private readonly open = new Map<Promise<unknown>, () => void>()
  private failure: { error: unknown } | undefined

  /** The span is named by the step's first word, since the rest is often an id. */
  async runStep<Value>(name: string, work: () => Promise<Value>): Promise<Value> {
    if (!tracerHome[tracerKey]) return work()
    let outcome: Promise<Value> | undefined
    let cutOff = (): void => undefined
    const runEnded = new Promise<void>(resolve => { cutOff = resolve })

    const request: SpanRequest = { kind: 'step', name: `step ${name.split(' ')[0]}`, attributes: {} }
    const spanEnded = runInSpan(request, span => {
      outcome = work()
      const ended = outcome.catch(error => { if (!isRetry(error)) throw error })
      return Promise.race([ended, runEnded.then(() => this.failure && span.fail(this.failure.error))])
    }).catch(() => undefined)
    this.open.set(spanEnded, cutOff)
    await spanEnded
    this.open.delete(spanEnded)
    return outcome!
  }

  /** Ends the spans that are still open. Await it within the run's span: Sentry drops children that end later. */
  async endAll(failure?: { error: unknown }): Promise<void> {
    this.failure = failure
    for (const cutOff of this.open.values()) cutOff()
    await Promise.all(this.open.keys())
  }
}
