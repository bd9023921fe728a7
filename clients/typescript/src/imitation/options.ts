import type { EnqueueOptions } from '../api/jobs.js'
import type { TimeSpan } from '../api/time.js'
import { Refusal, utf8Of } from './imitation.js'
import { isJobName, listFilters } from '../jobs/jobs.js'
import { inMilliseconds, timeOf } from '../common/time.js'

// ---- The options of a job, as the imitated node checks and reads them (docs/jobs.md) ----

type Debounce = NonNullable<EnqueueOptions['debounce']>

/** The body of an enqueue. */
export interface NewJob extends Pick<EnqueueOptions, 'queue' | 'delay' | 'priority' | 'maxAttempts' | 'backoff' | 'tags' | 'limit'> {
  type: string
  payload?: unknown
  runAt?: string
  unique?: { key: string; until: 'finished' | 'started' | 'window'; window?: TimeSpan }
  debounce?: Debounce
  replace?: string
  sequence?: NonNullable<EnqueueOptions['sequence']>
  expiresIn?: TimeSpan
  startBy?: string
  timeout?: TimeSpan
  onComplete?: NewJob
  onDead?: NewJob
}

/** A node's defaults and limits. */
export const jobDefaults = { queue: 'default', priority: 5, maxAttempts: 20, base: 15_000, max: 3_600_000 }
const payloadBytesMax = 1 << 20
/** For the payload of a schedule, and for those of a job's follow-ups together. */
export const planBytesMax = 64 << 10
/** For the request of a `step.spawn`. */
const spawnBytesMax = 5 << 20
const sequenceKeyBytesMax = 256
export const jobTagsMax = 10
export const delayMax = inMilliseconds('3650d', 'delay')

/** Whether a member is valid. A rule for an object throws for the first of its members that is not. */
type Rule = (value: any, pointer: string) => boolean

const spanBetween = (least: TimeSpan, most: TimeSpan): Rule => (span, pointer) => /^\d+(\.\d+)?(ms|s|m|h|d)?$/.test(String(span))
  && inMilliseconds(span, pointer) >= inMilliseconds(least, pointer) && inMilliseconds(span, pointer) <= inMilliseconds(most, pointer)
const tagsUpTo = (most: number): Rule => tags => Array.isArray(tags) && tags.length <= most && tags.every(isJobName)
const isQueueName: Rule = name => isJobName(name) && name !== '.' && name !== '..'
const integerIn = (least: number, most: number): Rule => value => Number.isInteger(value) && value >= least && value <= most
const oneOf = (...words: string[]): Rule => word => words.includes(word)

const objectOf = (rules: Record<string, Rule>, ...required: string[]): Rule => (object, pointer) => {
  if (typeof object !== 'object') return false
  for (const name of [...required, ...Object.keys(object)]) {
    const [value, place] = [object[name], `${pointer}/${name}`]
    if (!Object.keys(rules).includes(name)) throw new Refusal(422, 'invalid_body', `${place} is an unknown member`)
    const isValid = value === undefined || value === null ? !required.includes(name) : rules[name]!(value, place)
    if (!isValid) throw new Refusal(422, 'invalid_body', `${place} cannot be ${JSON.stringify(value)}`)
  }
  return true
}

const isLimit: Rule = (limit, pointer) => {
  const rate = objectOf({ count: integerIn(1, 1_000_000_000), per: spanBetween('1ms', '30d') }, 'count', 'per')
  return objectOf({ key: isJobName, concurrency: integerIn(1, 10_000), rate }, 'key')(limit, pointer)
    && Boolean(limit.concurrency || limit.rate)
}

const isBackoff: Rule = (backoff, pointer) => objectOf({
  kind: oneOf('fixed', 'linear', 'exponential'), base: spanBetween('1ms', '30d'), max: spanBetween('1ms', '30d'),
  jitter: share => typeof share === 'number' && share >= 0 && share <= 1,
})(backoff, pointer) && backoffOf({ backoff }).base <= backoffOf({ backoff }).max

const isDebounce: Rule = (debounce, pointer) => {
  const rules = { key: isJobName, for: spanBetween('1ms', '365d'), max: spanBetween(0, `${delayMax}ms`) }
  return objectOf(rules, 'key', 'for')(debounce, pointer)
    && debounceTimesOf(debounce).quiet <= debounceTimesOf(debounce).max
}

const isSequenceKey: Rule = key => isJobName(key) && utf8Of(key).length <= sequenceKeyBytesMax

const isSequence: Rule = (sequence, pointer) => isSequenceKey(sequence, pointer)
  || objectOf({ key: isSequenceKey, onDead: oneOf('continue', 'block') }, 'key')(sequence, pointer)

const isForbidden: Rule = () => false

/** A node adds one tag to a follow-up. */
const followUpRules = (): Record<string, Rule> => ({
  type: isJobName, payload: () => true, priority: integerIn(0, 9), maxAttempts: integerIn(1, 1000),
  timeout: spanBetween('100ms', '1d'), tags: tagsUpTo(jobTagsMax - 1), limit: isLimit, backoff: isBackoff,
  expiresIn: spanBetween('1ms', '365d'),
})

export const payloadBytesOf = (job: NewJob | undefined): number =>
  job ? utf8Of(JSON.stringify(job.payload ?? null)).length : 0

/** Throws a `Refusal` for a job that a node would refuse. */
export function checkJob(job: NewJob, now: number, pointer = '', payloadMax = payloadBytesMax): void {
  const followUp = objectOf(followUpRules(), 'type')
  objectOf({
    ...followUpRules(), queue: isQueueName, tags: tagsUpTo(jobTagsMax), onComplete: followUp, onDead: followUp,
    delay: spanBetween(0, `${delayMax}ms`), runAt: time => !job.delay && timeOf(time) >= 0 && timeOf(time) <= now + delayMax,
    unique: objectOf({ key: isJobName, until: oneOf('finished', 'started', 'window'), window: spanBetween('1ms', '365d') }, 'key'),
    debounce: (debounce, place) => !job.unique && !job.delay && !job.runAt && isDebounce(debounce, place),
    replace: key => !job.unique && !job.debounce && isJobName(key), sequence: isSequence,
    startBy: time => !job.expiresIn && timeOf(time) >= 0 && timeOf(time) <= dueTimeOf(job, now) + delayMax,
  }, 'type')(job, pointer)

  if (payloadBytesOf(job.onComplete) + payloadBytesOf(job.onDead) > planBytesMax) {
    throw new Refusal(422, 'invalid_body', `The follow-ups have more than ${planBytesMax} bytes.`)
  }
  if (payloadBytesOf(job) > payloadMax) {
    throw new Refusal(413, 'payload_too_large', `The payload has more than ${payloadMax} bytes.`)
  }
}

/** A node adds one tag to a child. */
export function checkChildren(jobs: NewJob[], parentQueue: string, now: number): void {
  if (utf8Of(JSON.stringify(jobs)).length > spawnBytesMax) {
    throw new Refusal(413, 'payload_too_large', `The jobs have more than ${spawnBytesMax} bytes.`)
  }
  const checkChild = objectOf({
    tags: tagsUpTo(jobTagsMax - 1), unique: isForbidden, debounce: isForbidden, replace: isForbidden,
    startBy: isForbidden,
  })
  jobs.forEach((job, index) => {
    const { queue, tags, unique, debounce, replace, startBy } = job
    checkJob(job, now, `/jobs/${index}`)
    checkChild({ tags, unique, debounce, replace, startBy }, `/jobs/${index}`)
    if (queue && queue !== parentQueue) throw new Refusal(409, 'conflict', "A child belongs in its parent's queue.")
  })
}

/** A node adds two tags to the jobs of a schedule. */
export function checkSchedule(job: NewJob, options: object, now: number): void {
  checkJob(job, now)
  objectOf({ misfire: oneOf('fire_once', 'skip'), overlap: value => typeof value === 'boolean' })(options, '')
  const { tags, runAt, debounce, replace, startBy } = job
  objectOf({
    tags: tagsUpTo(jobTagsMax - 2), runAt: isForbidden, debounce: isForbidden, replace: isForbidden,
    startBy: isForbidden,
  })({ tags, runAt, debounce, replace, startBy }, '/job')
  if (payloadBytesOf(job) > planBytesMax) {
    throw new Refusal(422, 'invalid_body', `/job/payload has more than ${planBytesMax} bytes`)
  }
}

/** Checks the members of a worker's request that come from its options. */
export function checkLease({ types, max, lease }: Record<string, unknown>): void {
  const rules: Record<string, Rule> = {
    types: names => names.every(isJobName), max: integerIn(1, 1000), lease: spanBetween('100ms', '1d'),
  }
  objectOf(rules)({ types, max, lease }, '')
}

/** `seen` is the `if` of a retry. */
export function retryRequestOf(body: string): { seen?: { state: string; at?: string }; from?: string } {
  const { if: seen, from, ...others } = JSON.parse(body)
  const [unknown] = Object.keys(others)
  if (unknown !== undefined) throw new Refusal(422, 'invalid_body', `/${unknown} is an unknown member`)
  return { seen, from }
}

const jobStates = ['scheduled', 'ready', 'held', 'leased', 'retrying', 'completed', 'dead', 'cancelled']

/** The filters of a request for many jobs. */
export function filtersOf(query: URLSearchParams): Record<string, string | undefined> {
  const [queue, type, state, tag, parent, sequence] = listFilters.map(name => query.get(name) ?? undefined)
  const isNarrow = Boolean(tag || parent || sequence)
  const isValid = [queue, type, tag, sequence].every(name => name === undefined || isJobName(name))
    && (state === undefined || jobStates.includes(state) || state === 'unfinished' && isNarrow)
    && (parent === undefined || /^[0-9a-f]{16}$/.test(parent))
  if (!isValid) throw new Refusal(422, 'invalid_parameter', 'A filter needs a valid name, state or id.')
  if (sequence && !queue) throw new Refusal(422, 'invalid_parameter', 'sequence needs queue.')
  return { queue, type, state, tag, parent, sequence }
}

/** Milliseconds. */
export function debounceTimesOf(debounce: Debounce): { quiet: number; max: number } {
  const quiet = inMilliseconds(debounce.for, 'for')
  return { quiet, max: debounce.max ? inMilliseconds(debounce.max, 'max') : 10 * quiet }
}

/** When a new job is due. */
export function dueTimeOf({ runAt, debounce, delay }: NewJob, now: number): number {
  return runAt ? Math.max(Date.parse(runAt), now) : now + inMilliseconds(debounce?.for ?? delay ?? 0, 'delay')
}

/** The time after which no attempt starts. */
export function startByOf({ expiresIn, startBy }: NewJob, dueAt: number): number | undefined {
  if (startBy) return Math.max(Date.parse(startBy), dueAt)
  return expiresIn ? dueAt + inMilliseconds(expiresIn, 'expiresIn') : undefined
}

/** Milliseconds. A bound that is not given makes room for the one that is. */
function backoffOf({ backoff }: Pick<NewJob, 'backoff'>): { base: number; max: number } {
  const [base, max] = [backoff?.base, backoff?.max].map(span => span == null ? undefined : inMilliseconds(span, 'backoff'))
  return { base: base ?? Math.min(jobDefaults.base, max ?? Infinity), max: max ?? Math.max(jobDefaults.max, base ?? 0) }
}

/** Milliseconds until the next attempt. There is no jitter, so that a test can advance by exactly this much. */
export function pauseAfter(attempt: number, job: NewJob): number {
  const { base, max } = backoffOf(job)
  const factor = { fixed: 1, linear: attempt, exponential: 2 ** (attempt - 1) }[job.backoff?.kind ?? 'exponential']
  return Math.min(base * factor, max)
}
