import type { EnqueueOptions } from '../api/jobs.js'
import type { TimeSpan } from '../api/time.js'
import { Refusal, utf8Of } from './imitation.js'
import { isJobName, listFilters, nameBytesMax } from '../jobs/jobs.js'
import { inMilliseconds, timeOf } from '../common/time.js'
import { shortened } from '../common/values.js'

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
const delaySpanMax = '3650d'
export const delayMax = inMilliseconds(delaySpanMax, 'delay')

/** Throws a `Refusal` for a member that is not valid. */
type Rule = (value: any, pointer: string) => void

/** Characters of a wrong value that a refusal shows. */
const excerptMax = 60

/** `expected` completes the refusal's "expected …". */
const expecting = (expected: string, isValid: (value: any) => unknown): Rule => (value, pointer) => {
  if (isValid(value)) return
  const text = JSON.stringify(value) ?? 'nothing'
  const excerpt = text.length > excerptMax ? `${shortened(text, excerptMax)}…` : text
  throw new Refusal(422, 'invalid_body', `${pointer} expected ${expected}, got ${excerpt}`)
}

const allOf = (...rules: Rule[]): Rule => (value, pointer) => rules.forEach(rule => rule(value, pointer))

export const spanBetween = (least: TimeSpan, most: TimeSpan): Rule =>
  expecting(`a duration from ${least} to ${most}`, span => /^\d+(\.\d+)?(ms|s|m|h|d)?$/.test(String(span))
    && inMilliseconds(span, 'span') >= inMilliseconds(least, 'least')
    && inMilliseconds(span, 'span') <= inMilliseconds(most, 'most'))

const textUpTo = (bytes: number): Rule => expecting(`text of 1 to ${bytes} bytes without control characters`,
  text => isJobName(text) && utf8Of(text).length <= bytes)
export const nameRule = textUpTo(nameBytesMax)
const eachName: Rule = (names: unknown[], pointer) =>
  names.forEach((name, index) => nameRule(name, `${pointer}/${index}`))
const tagsUpTo = (most: number): Rule =>
  allOf(expecting(`a list of up to ${most} tags`, tags => Array.isArray(tags) && tags.length <= most), eachName)
const queueRule = allOf(nameRule, expecting('a name other than . and ..', name => name !== '.' && name !== '..'))
const integerIn = (least: number, most: number): Rule =>
  expecting(`${least} to ${most}`, value => Number.isInteger(value) && value >= least && value <= most)
const oneOf = (...words: string[]): Rule =>
  expecting(`one of ${words.map(word => `"${word}"`).join(', ')}`, word => words.includes(word))
const timeBefore = (latest: () => number, words: string): Rule =>
  expecting(`a time within ${delaySpanMax} ${words}`, time => timeOf(time) >= 0 && timeOf(time) <= latest())
const notIn = (place: string): Rule => expecting(`no such option in ${place}`, () => false)

const objectOf = (rules: Record<string, Rule>, ...required: string[]): Rule => (object, pointer) => {
  expecting('an object', value => typeof value === 'object')(object, pointer)
  for (const name of [...required, ...Object.keys(object)]) {
    const [value, place] = [object[name], `${pointer}/${name}`]
    if (!Object.keys(rules).includes(name)) throw new Refusal(422, 'invalid_body', `${place} is an unknown field`)
    if (value != null) rules[name]!(value, place)
    else if (required.includes(name)) throw new Refusal(422, 'invalid_body', `${place} is missing`)
  }
}

const rateCountMax = 1_000_000_000
const limitNumberRules = {
  concurrency: integerIn(1, 10_000),
  rate: objectOf({ count: integerIn(1, rateCountMax), per: spanBetween('1ms', '30d') }, 'count', 'per'),
}
const booleanRule = expecting('true or false', value => typeof value === 'boolean')

const limitRule = allOf(
  objectOf({ key: nameRule, ...limitNumberRules, cost: integerIn(0, rateCountMax) }, 'key'),
  expecting('concurrency, rate or both', limit => limit.concurrency || limit.rate),
  expecting("a cost of at most the rate's count", limit => !(limit.cost > limit.rate?.count)))

const backoffRule = allOf(
  objectOf({
    kind: oneOf('fixed', 'linear', 'exponential'), base: spanBetween('1ms', '30d'), max: spanBetween('1ms', '30d'),
    jitter: expecting('0 to 1', share => typeof share === 'number' && share >= 0 && share <= 1),
  }),
  expecting('a max of at least base', backoff => backoffOf({ backoff }).base <= backoffOf({ backoff }).max))

const debounceRule = allOf(
  objectOf({ key: nameRule, for: spanBetween('1ms', '365d'), max: spanBetween(0, delaySpanMax) }, 'key', 'for'),
  expecting('a max at least as long as "for"', times => debounceTimesOf(times).quiet <= debounceTimesOf(times).max))

const uniqueRule = objectOf(
  { key: nameRule, until: oneOf('finished', 'started', 'window'), window: spanBetween('1ms', '365d') }, 'key')

const sequenceRule: Rule = (sequence, pointer) => {
  const key = textUpTo(sequenceKeyBytesMax)
  const rule = typeof sequence === 'object' ? objectOf({ key, onDead: oneOf('continue', 'block') }, 'key') : key
  rule(sequence, pointer)
}

/** A node adds one tag to a follow-up. */
const followUpRules = (): Record<string, Rule> => ({
  type: nameRule, payload: () => undefined, priority: integerIn(0, 9), maxAttempts: integerIn(1, 1000),
  timeout: spanBetween('100ms', '1d'), tags: tagsUpTo(jobTagsMax - 1), limit: limitRule, backoff: backoffRule,
  expiresIn: spanBetween('1ms', '365d'),
})

export const payloadBytesOf = (job: NewJob | undefined): number =>
  job ? utf8Of(JSON.stringify(job.payload ?? null)).length : 0

/** Throws a `Refusal` for a job that a node would refuse. */
export function checkJob(job: NewJob, now: number, pointer = '', payloadMax = payloadBytesMax): void {
  const followUp = objectOf(followUpRules(), 'type')
  const without = (...others: (keyof NewJob)[]): Rule =>
    expecting(`no ${others.join(' or ')} beside it`, () => others.every(other => !job[other]))
  objectOf({
    ...followUpRules(), queue: queueRule, tags: tagsUpTo(jobTagsMax), onComplete: followUp, onDead: followUp,
    delay: spanBetween(0, delaySpanMax), runAt: allOf(without('delay'), timeBefore(() => now + delayMax, 'from now')),
    unique: uniqueRule, debounce: allOf(without('unique', 'delay', 'runAt'), debounceRule),
    replace: allOf(without('unique', 'debounce'), nameRule), sequence: sequenceRule,
    startBy: allOf(without('expiresIn'), timeBefore(() => dueTimeOf(job, now) + delayMax, 'after the job is due')),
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
  const forbidden = notIn('a child')
  const checkChild = objectOf({
    tags: tagsUpTo(jobTagsMax - 1), unique: forbidden, debounce: forbidden, replace: forbidden, startBy: forbidden,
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
  objectOf({ misfire: oneOf('fire_once', 'skip'), overlap: booleanRule })(options, '')
  const { tags, runAt, debounce, replace, startBy } = job
  const forbidden = notIn('a schedule')
  objectOf({
    tags: tagsUpTo(jobTagsMax - 2), runAt: forbidden, debounce: forbidden, replace: forbidden, startBy: forbidden,
  })({ tags, runAt, debounce, replace, startBy }, '/job')
  if (payloadBytesOf(job) > planBytesMax) {
    throw new Refusal(422, 'invalid_body', `/job/payload has more than ${planBytesMax} bytes`)
  }
}

export function checkLimitChange(key: string, change: object): void {
  if (key.startsWith('tribe:')) throw new Refusal(400, 'invalid_key', "Keys that begin with tribe: are Tribe's own.")
  objectOf({ ...limitNumberRules, paused: booleanRule })(change, '')
  if (!Object.keys(change).length) throw new Refusal(422, 'invalid_body', 'give concurrency, rate or paused')
}

/** Checks the members of a worker's request that come from its options. */
export function checkLease({ types, max, lease }: Record<string, unknown>): void {
  objectOf({ types: eachName, max: integerIn(1, 1000), lease: spanBetween('100ms', '1d') })({ types, max, lease }, '')
}

/** `seen` is the `if` of a retry. */
export function retryRequestOf(body: string): { seen?: { state: string; at?: string }; from?: string } {
  const { if: seen, from, ...others } = JSON.parse(body)
  const [unknown] = Object.keys(others)
  if (unknown !== undefined) throw new Refusal(422, 'invalid_body', `/${unknown} is an unknown field`)
  return { seen, from }
}

const jobStates = ['scheduled', 'ready', 'held', 'leased', 'retrying', 'completed', 'dead', 'cancelled']

/** The filters of a request for many jobs. */
export function filtersOf(query: URLSearchParams): Record<string, string | undefined> {
  const [queue, type, state, tag, parent, sequence, key, endedAfter, endedBefore] =
    listFilters.map(name => query.get(name) ?? undefined)
  const isNarrow = Boolean(tag || parent || sequence)
  const isValid = [queue, type, tag, sequence, key].every(name => name === undefined || isJobName(name))
    && (state === undefined || jobStates.includes(state) || state === 'unfinished' && isNarrow)
    && (parent === undefined || /^[0-9a-f]{16}$/.test(parent))
  if (!isValid) throw new Refusal(422, 'invalid_parameter', 'A filter needs a valid name, state or id.')
  if (sequence && !queue) throw new Refusal(422, 'invalid_parameter', 'sequence needs queue.')
  if (key && (!queue || sequence)) throw new Refusal(422, 'invalid_parameter', 'key needs queue, and no sequence.')
  const times = [endedAfter, endedBefore].filter(time => time !== undefined)
  const isSettled = ['completed', 'dead', 'cancelled'].includes(state ?? 'completed')
  if (times.some(time => !isSettled || Number.isNaN(timeOf(time)))) {
    throw new Refusal(422, 'invalid_parameter', 'endedAfter and endedBefore need a time, and a settled state or none.')
  }
  return { queue, type, state, tag, parent, sequence, key, endedAfter, endedBefore }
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
