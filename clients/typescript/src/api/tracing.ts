/** The headers by which a tracer continues a trace, such as `traceparent`, `sentry-trace` and `baggage`. */
export type TraceContext = Record<string, string>

/** A span that the client asks its `Tracer` for. */
export interface SpanRequest {
  /** `send`: a call of `enqueue`. `process`: one run of a handler. `step`: the function of a step. */
  kind: 'send' | 'process' | 'step'
  name: string
  /** By OpenTelemetry's conventions for messaging. */
  attributes: Record<string, string | number>
  /** For `process`: the context in which the job was enqueued. Without one, the span begins a new trace. */
  from?: TraceContext | undefined
}

export interface OpenSpan {
  /** Adds an attribute. */
  set(name: string, value: string): void
  /** Marks the span as failed, although its work resolves. */
  fail(error: unknown): void
}

/** Connects `traceJobs` to a tracing library. An error in a tracer never affects a job. */
export interface Tracer {
  /** The context of the active span, or `{}`. */
  context(): TraceContext
  /** Calls `work` at once, with a new span active, and ends that span when the promise of `work` settles. */
  span<Value>(request: SpanRequest, work: (span: OpenSpan) => Promise<Value>): Promise<Value>
}
