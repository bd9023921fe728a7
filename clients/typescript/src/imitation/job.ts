import type { ChildCounts, JobDetails } from '../api/jobs.js'
import type { TestJob, TestTribe } from '../api/testing.js'
import { Refusal } from './imitation.js'
import type { ImitatedLog } from './logs.js'
import { jobDefaults, type NewJob } from './options.js'
import type { ImitatedSteps } from './steps.js'
import { splitTrace, withoutTrace } from './traces.js'
import type { Turn } from './turns.js'
import { payloadOf, sequenceKeyOf, typedTag, type StoredStep } from '../jobs/jobs.js'

// ---- One job of the imitated node, and its family ----

export interface StoredJob {
  id: string
  queue: string
  given: NewJob
  idempotencyKey?: string | undefined
  /** `waiting` is shown as `scheduled`, `retrying`, `ready` or `held`, by the clock, its sequence and its limit. */
  state: 'waiting' | 'leased' | 'completed' | 'dead' | 'cancelled'
  enqueuedAt: number
  runAt: number
  /** When it first fell due, which orders it within its limit key. Undefined: `runAt`. */
  place?: number | undefined
  /** No attempt starts after this time. */
  startBy?: number | undefined
  /** Why it is cancelled, unless that was done by hand. */
  cancelReason?: 'expired' | 'replaced' | undefined
  /** A newer job has taken its `debounce` or `replace` key. */
  isSuperseded?: boolean
  /** It waits for its turn in its sequence, which may be an implicit one. */
  isBehind?: boolean
  /** When it last ended. */
  finishedAt?: number
  attempt: number
  attempts: JobDetails['attempts']
  steps: ImitatedSteps
  log: ImitatedLog
  parent?: StoredJob
  /** Set by its first spawn, even an empty one. */
  children?: StoredJob[]
  /** How many of those are in each state. Set with them. */
  childStates?: Record<StoredJob['state'], number>
  /** Of its last lease. A restart clears it. */
  token?: string | undefined
  /** The token of the last lease that saved a result. */
  savedWith?: string
  /** How many steps it had when each of its last two attempts began. */
  stepCounts?: number[]
  /** It is only changing runs, and goes before the jobs of every priority. */
  keepsPlace?: boolean
  progress?: unknown
  result?: unknown
}

/** Numbers ids and tokens. It outlasts a reset, so a handler of an earlier test cannot end a later test's job. */
let lastSerial = 0
export const nextSerial = (): string => (++lastSerial).toString(16).padStart(16, '0')

/** What every lease offers. */
export const leaseOffers = { accepts: ['log', 'refund'], resultMax: 1 << 20 }

export const wrongState = (): Refusal => new Refusal(409, 'conflict', "The job's current state does not allow this.")

/** Keys of all kinds apply within one queue. */
export const keyIn = (queue: string, ...parts: string[]): string => JSON.stringify([queue, ...parts])

/** `debounce` and `replace` share their keys, which apply to one type. */
export function replaceKeyOf(queue: string, { type, debounce, replace }: NewJob): string | undefined {
  const key = debounce?.key ?? replace
  return key ? keyIn(queue, type, key) : undefined
}

/** Whether it is in the implicit sequence of such a key. */
export const isOneAtATime = ({ given }: StoredJob): boolean => Boolean(given.debounce ?? given.replace)

export const priorityOf = (job: StoredJob): number => job.given.priority ?? jobDefaults.priority
export const attemptsMaxOf = (job: StoredJob): number => job.given.maxAttempts ?? jobDefaults.maxAttempts

export const turnOf = (job: StoredJob): Turn => ({
  id: job.id, queue: job.queue, type: job.given.type, priority: priorityOf(job), runAt: job.runAt,
  keepsPlace: job.keepsPlace ?? false,
})

/** A job that has run and has steps never expires. */
export const deadlineToStart = (job: StoredJob): number | undefined =>
  job.attempts.length && job.steps.list().length ? undefined : job.startBy

/** Whether a lease cancels it. A job with steps or notifications goes on, because it may have done half of its work. */
export const yieldsToNewer = (job: StoredJob): boolean => Boolean(job.isSuperseded) && !job.steps.list().length

export const isUnfinished = (job: StoredJob): boolean => job.state === 'waiting' || job.state === 'leased'

/** Without a bound, an unfinished job matches too. */
export function hasEndedWithin(job: StoredJob, start: string | undefined, end: string | undefined): boolean {
  if (!start && !end) return true
  const time = isUnfinished(job) ? NaN : job.finishedAt!
  return (!start || time >= Date.parse(start)) && (!end || time < Date.parse(end))
}

/** Whether it waits for a worker, its time or its limit, and no longer for its sequence. */
export const isInLine = (job: StoredJob): boolean => job.state === 'waiting' && !job.isBehind

export const isReleased = (job: StoredJob): boolean =>
  job.state === 'waiting' && job.attempts.at(-1)?.outcome === 'released'

export function sequenceOf({ given }: StoredJob): JobDetails['sequence'] {
  const key = sequenceKeyOf(given)
  return key === undefined ? undefined : { key, onDead: Object(given.sequence).onDead ?? 'block' }
}

/** A dead job that stays first in its sequence. */
export const isBlocking = (job: StoredJob): boolean => job.state === 'dead' && sequenceOf(job)?.onDead === 'block'

export const isCancellable = (job: StoredJob): boolean => isUnfinished(job) || isBlocking(job)

/** Ends the running attempt. A release replaces one that reached no new step, so that errors stay in the history. */
export function noteOutcome(job: StoredJob, outcome: string, report: { error?: object; reason?: string }): void {
  const error = report.error ?? (report.reason && { class: '', message: report.reason, detail: '' })
  Object.assign(job.attempts.at(-1)!, { outcome }, error && { error })
  if (outcome !== 'released' || job.attempts.at(-2)?.outcome !== 'released') return
  if (job.stepCounts![0] === job.steps.list().length) job.attempts.splice(-2, 1)
}

export function saveStep(job: StoredJob, name: string, result: unknown): { step: StoredStep; isNew: boolean } {
  const saved = job.steps.save(name, result)
  if (saved.isNew) {
    job.attempt = 1
    job.attempts.at(-1)!.number = 1
    job.savedWith = job.token!
  }
  return saved
}

export function childCountsOf({ childStates }: StoredJob): ChildCounts & { unfinished: number } {
  const { waiting = 0, leased = 0, completed = 0, dead = 0, cancelled = 0 } = childStates ?? {}
  return { unfinished: waiting + leased, completed, dead, cancelled }
}

/** Undefined while a child is unfinished. */
export function joinResultOf(job: StoredJob): ChildCounts | undefined {
  const { unfinished, ...counts } = childCountsOf(job)
  return unfinished ? undefined : counts
}

/** Each comes after its parent. */
export function descendantsOf(job: StoredJob): StoredJob[] {
  const family = [job]
  for (const { children = [] } of family) {
    for (const child of children) family.push(child)
  }
  return family.slice(1)
}

/** What leases, lists and details have in common. */
export const fieldsOf = (job: StoredJob): object => ({
  id: job.id, queue: job.queue, type: job.given.type, payload: job.given.payload ?? null, ...splitTrace(job.given),
  attempt: job.attempt, maxAttempts: attemptsMaxOf(job), priority: priorityOf(job),
  enqueuedAt: new Date(job.enqueuedAt), ...job.cancelReason && { [job.cancelReason]: true },
})

/** A copy for a test to look at, without the marks of the encoding. */
export function shownParts(given: NewJob): Pick<TestJob, 'type' | 'payload' | 'options'> {
  const { type, payload = null, queue, tags = [], ...options } = JSON.parse(JSON.stringify(given))
  const ownTags = tags?.filter((tag: string) => tag !== typedTag)
  const shownOptions = { ...options, ...ownTags?.length && { tags: ownTags } }
  return { type, payload: payloadOf({ payload, tags }), options: shownOptions }
}

export const shownLines = ({ id, given, log }: StoredJob): TestTribe['logs'] =>
  log.page().lines.map(({ number, startedAt, ...line }) => ({ id, type: given.type, ...line }))

export function shownJob({ id, queue, given, idempotencyKey, runAt, attempt }: StoredJob): TestJob {
  const { type, payload, options } = shownParts(withoutTrace(given))
  const { trace } = splitTrace(given)
  const shownOptions = { ...options, ...idempotencyKey && { idempotencyKey } }
  return { id, type, payload, queue, options: shownOptions, runAt: new Date(runAt), attempt, ...trace && { trace } }
}
