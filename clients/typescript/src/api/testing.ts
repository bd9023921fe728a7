import type { JobHandler } from './definitions.js'
import type { JobToEnqueue } from './jobs.js'
import type { LogLine } from './logs.js'
import type { TimeSpan } from './time.js'
import type { TraceContext } from './tracing.js'
import type { Handler, WorkOptions } from '../api.js'

/** A job of a `TestTribe`. */
export interface TestJob {
  id: string
  type: string
  /** As a handler gets it. */
  payload: any
  queue: string
  /** The other options that were given, as a node gets them: a `delay` of `'1s'` is `'1000ms'`. */
  options: Record<string, any>
  /** When it is due, by the clock that `advance` moves. */
  runAt: Date
  /** Attempts so far. */
  attempt: number
  /** The context in which it was enqueued; see `traceJobs`. */
  trace?: TraceContext
}

export interface TestSchedule extends Pick<TestJob, 'id' | 'type' | 'payload' | 'queue' | 'options'> {
  cron: string
  timeZone: string
}

export type DrainOptions = Pick<WorkOptions, 'timeout' | 'isFailure' | 'keepResult' | 'waitsForBreakers' | 'onError'>

/** The attempts of one `drain`, in order. `isDead`: that attempt has made the job dead. */
export interface Drained {
  completed: TestJob[]
  failed: (TestJob & { error: any; isDead: boolean })[]
}

export interface TestOptions {
  /** Starts a new run after each step, so that a handler which depends on code outside its steps fails its test. */
  replay?: boolean
}

/** What `useTestTribe` returns. */
export interface TestTribe {
  /** The jobs that wait now, due or not, oldest first. */
  readonly jobs: TestJob[]
  /** The lines of `job.log`, job by job. `id` and `type` are the job's. */
  readonly logs: (LogLine & { id: string; type: string; attempt: number })[]
  /** They are recorded, and never tick. */
  readonly schedules: TestSchedule[]
  /** The published events, oldest first, with their data as a page gets it. */
  readonly events: { channel: string; data: any }[]
  /** All grants that were given, even if they have ended. */
  readonly grants: { channels: string[]; expiresAt: Date }[]
  /** The channel of each `revokeGrants`. */
  readonly revocations: string[]
  /**
   * Runs the due jobs of these handlers, one at a time, until none is due. Other jobs keep waiting. A declared job's
   * handler takes those of its queue, and a handler by type those of all queues.
   */
  drain(handlers: readonly JobHandler[] | Record<string, Handler<any>>, options?: DrainOptions): Promise<Drained>
  /** Moves the clock of delays, waits, backoff and expiry forward. `Date` is not affected. */
  advance(span: TimeSpan): void
  /** After `open`, the breaker refuses all calls until `close`. */
  breaker(name: string): { open(): void; close(): void }
  /** A signed request for a route of `receive`, with the first attempt of a job that is in no queue and can run no steps. */
  request(type: string, payload?: unknown): Request
  /** The same for a declared job: `request(mail.prepare(message))`. */
  request(job: JobToEnqueue): Request
  /** Forgets everything, including what the client itself remembers. */
  reset(): void
  /** Forgets everything, stops the workers that were started meanwhile, and lets the client use real nodes again. */
  restore(): void
}
