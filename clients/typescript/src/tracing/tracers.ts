import type { TraceContext, Tracer } from '../api/tracing.js'

// ---- Tracers for OpenTelemetry and Sentry ----
//
// Each takes its library as an argument, so that the client imports nothing.

const traceparentForm = /^[\da-f]{2}-([\da-f]{32})-([\da-f]{16})-([\da-f]{2})/

/** The context of a job. On Vercel, the last propagator replaces the extracted span with the current request's. */
function extractContext(api: any, from: TraceContext): unknown {
  const extracted = api.propagation.extract(api.ROOT_CONTEXT, from)
  const [, traceId, spanId, flags] = traceparentForm.exec(from.traceparent ?? '') ?? []
  if (!traceId || api.trace.getSpanContext(extracted)?.traceId === traceId) return extracted

  return api.trace.setSpanContext(extracted, {
    traceId, spanId, traceFlags: parseInt(flags!, 16), isRemote: true,
    ...from.tracestate && { traceState: api.createTraceState?.(from.tracestate) },
  })
}

/**
 * A tracer for `traceJobs`. `api` is the module `@opentelemetry/api`.
 *
 * @example import * as api from '@opentelemetry/api'; traceJobs(openTelemetryTracer(api))
 */
export function openTelemetryTracer(api: any): Tracer {
  return {
    context() {
      const context = {}
      api.propagation.inject(api.context.active(), context)
      return context
    },

    span({ kind, name, attributes, from }, work) {
      const isRun = kind === 'process'
      const parent = !isRun ? api.context.active() : from ? extractContext(api, from) : api.ROOT_CONTEXT
      const linked = isRun ? [parent, api.context.active()].map(each => api.trace.getSpanContext(each)) : []
      const kinds = { send: api.SpanKind.PRODUCER, process: api.SpanKind.CONSUMER, step: api.SpanKind.INTERNAL }
      const links = linked.filter(Boolean).map(context => ({ context }))
      const options = { kind: kinds[kind], attributes, links, ...isRun && !from && { root: true } }

      return api.trace.getTracer('tribe').startActiveSpan(name, options, parent, (span: any) => {
        function fail(error: unknown): void {
          span.recordException(error ?? 'failed')
          span.setStatus({ code: api.SpanStatusCode.ERROR })
        }
        return work({ set: (name, value) => span.setAttribute(name, value), fail }).catch(error => {
          fail(error)
          throw error
        }).finally(() => span.end())
      })
    },
  }
}

/** Sentry's `SPAN_STATUS_ERROR`. */
const sentryErrorStatus = 2

/**
 * A tracer for `traceJobs`. `Sentry` is the module of any of its SDKs.
 *
 * @example import * as Sentry from '@sentry/node'; traceJobs(sentryTracer(Sentry))
 */
export function sentryTracer(Sentry: any): Tracer {
  return {
    context: () => Sentry.getTraceData(),

    span({ kind, name, attributes, from }, work) {
      const op = { send: 'queue.publish', process: 'queue.process', step: 'function' }[kind]
      const start = () => Sentry.startSpan({ name, op, attributes }, (span: any) => work({
        set: (name, value) => span.setAttribute(name, value),
        fail: () => span.setStatus({ code: sentryErrorStatus }),
      }))
      if (kind !== 'process') return start()

      const resume = () => Sentry.continueTrace({ sentryTrace: from!['sentry-trace'], baggage: from!.baggage }, start)
      return Sentry.withIsolationScope(() => Sentry.startNewTrace(from?.['sentry-trace'] ? resume : start))
    },
  }
}
