import type { JobLimit } from './limits.js'
import type { TimeSpan } from './time.js'
import type { TraceContext } from './tracing.js'

export interface EnqueueOptions {
  /** Default: `'default'`. */
  queue?: string
  /** Do not start before this much time has passed. A negative one means now. */
  delay?: TimeSpan
  /** Do not start before this time. */
  runAt?: Date
  /** 9 goes first, 0 last. Default: 5. */
  priority?: number
  /** The first attempt included. Default: 20. */
  maxAttempts?: number
  /** Pauses between attempts. Default: from 15 seconds, doubling up to an hour. */
  backoff?: { kind?: 'fixed' | 'linear' | 'exponential'; base?: TimeSpan; max?: TimeSpan; jitter?: number }
  /** Up to 9, to search by. */
  tags?: string[]
  /**
   * While a job has this key, its queue takes no other of its type with it: `enqueue` gives the id of the first.
   * `until` frees the key when the job has `'finished'` (the default), when it has `'started'`, or a time span after it
   * was enqueued.
   */
  unique?: string | { key: string; until?: 'finished' | 'started' | TimeSpan }
  /**
   * Runs the job once no other of its type has come with this key `for` some time, with the newest payload and
   * options. It is due at most `max` after the first (default: ten times `for`). The jobs of one key run one at a
   * time. Not with `unique`, `delay` or `runAt`.
   */
  debounce?: { key: string; for: TimeSpan; max?: TimeSpan }
  /**
   * If a job of this type has this key and has not started, it gets this call's payload, time and options, and no job
   * is added. The jobs of one key run one at a time. Not with `unique` or `debounce`.
   */
  replace?: string
  /**
   * The jobs of a queue with this key, of any type, start in the order of their enqueue, each once the one before has
   * ended. A dead job blocks the rest until it is retried or cancelled, unless its `onDead` is `'continue'`. A key has
   * up to 256 bytes. Not with `debounce` or `replace`, and not in an ordered queue.
   */
  sequence?: string | { key: string; onDead?: 'continue' | 'block' }
  /** No attempt starts later than this after the job was first due. The job is cancelled instead. */
  expiresIn?: TimeSpan
  /** How long an attempt may take. Default: `'60s'` for a pushed call, and no limit at a worker. */
  timeout?: TimeSpan
  /** Limits all jobs of the queue with this key together. */
  limit?: JobLimit
  /** A job for the same queue, enqueued when this one completes. Its handler gets `{ payload, parent }`. */
  onComplete?: FollowUp
  /** The same, when this one has failed for good. */
  onDead?: FollowUp
  /** For callers that try again later: of all calls with the same key within 24 hours, one adds a job. */
  idempotencyKey?: string
  /** With `traceJobs`, `false` makes the job begin a new trace. For a job that enqueues itself. */
  trace?: boolean
}

/** A job for `enqueueMany`. */
export interface JobToEnqueue extends EnqueueOptions {
  type: string
  payload?: unknown
}

export interface FollowUp
  extends Pick<EnqueueOptions, 'priority' | 'maxAttempts' | 'backoff' | 'timeout' | 'limit' | 'expiresIn'> {
  type: string
  /** Plain JSON. */
  payload?: unknown
}

/** A job for `step.spawn`. It goes into its parent's queue. */
export interface ChildJob
  extends Omit<EnqueueOptions, 'queue' | 'unique' | 'debounce' | 'replace' | 'sequence' | 'idempotencyKey' | 'trace'> {
  type: string
  payload?: unknown
  /** Up to 8. The node adds `parent:ID`. */
  tags?: string[]
}

export interface CancelOptions {
  /** `false` cancels only the job itself. */
  children?: boolean
  /** Lets the next job of its sequence, schedule or key start at once, even if this one's handler is still running. */
  force?: boolean
}

export interface RetryOptions {
  force?: boolean
  /** Also runs a job that has completed. Without `from`, that job only replays its saved steps. */
  completed?: boolean
  /** The name of a step that runs again, with all later ones. Notifications are kept. */
  from?: string
  /** @deprecated The opposite of `force`. */
  safe?: boolean
}

/** A `step` without a `result` is forgotten. With one, a forgotten step returns to its place. */
export type JobChange = { payload: unknown } | { step: string; result?: unknown }

/** `if`: the edit is refused unless the job has had this many `edits`. */
export type JobEdit = JobChange & { if?: number }

export interface EditedJob {
  /** How often the job has been edited now. */
  edits: number
  /** The old value, as a change that undoes the edit. */
  old: JobChange
}

/** How many of a job's children have ended in each state. */
export interface ChildCounts {
  completed: number
  dead: number
  cancelled: number
}

/** A job as `getJob` finds it. Times are text. */
export interface JobDetails<Payload = unknown> {
  id: string
  queue: string
  type: string
  state: 'scheduled' | 'ready' | 'held' | 'leased' | 'retrying' | 'completed' | 'dead' | 'cancelled'
  payload: Payload
  /** With the option `keepResult`. If it could not be kept, reading it throws the code `result_dropped`. */
  result?: unknown
  /** The last value of `job.progress`. */
  progress?: unknown
  attempt: number
  maxAttempts: number
  enqueuedAt: string
  /** With the option `expiresIn`: no attempt starts after this time. */
  startBy?: string
  /** The job was cancelled because it could not start by its deadline. */
  expired?: boolean
  /** The job was cancelled because a newer one has taken its key. */
  replaced?: boolean
  /** The job never runs beside another of its schedule, or of its `debounce` or `replace` key. */
  oneAtATime?: boolean
  sequence?: { key: string; onDead: 'continue' | 'block' }
  /** The id of the job that this one is `held` behind, in its sequence, schedule or key. It may be a cancelled one. */
  behind?: string
  /** Why it is scheduled or held. `name` is that of the wait, the reason for the release, or the key. */
  waitsFor?: { kind: 'delay' | 'step' | 'children' | 'release' | 'sequence' | 'limit'; name?: string }
  /** The context in which it was enqueued; see `traceJobs`. */
  trace?: TraceContext
  /** For a job that has been edited: how often, and when last. */
  edits?: number
  editedAt?: string
  /** For a job that has spawned some. */
  children?: ChildCounts & { unfinished: number }
  /** The last ten. */
  attempts: { number: number; outcome: string; error?: { class: string; message: string; detail: string } }[]
}
