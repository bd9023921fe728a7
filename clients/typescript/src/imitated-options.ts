import type { EnqueueOptions, TimeSpan } from './api.js'
import { Refusal, utf8Of } from './imitation.js'
import { isJobName } from './jobs.js'
import { inMilliseconds } from './time.js'

// ---- The options of a job, as the imitated node checks and reads them (docs/jobs.md) ----

/** The body of an enqueue. */
export interface NewJob extends Pick<EnqueueOptions, 'queue' | 'delay' | 'priority' | 'maxAttempts' | 'backoff' | 'tags' | 'limit'> {
  type: string
  payload?: unknown
  runAt?: string
  unique?: { key: string; until: 'finished' | 'started' | 'window'; window?: TimeSpan }
  onComplete?: NewJob
  onDead?: NewJob
}

/** A node's defaults and limits. */
export const jobDefaults = { queue: 'default', priority: 5, maxAttempts: 20, base: 15_000, max: 3_600_000 }
const payloadBytesMax = 1 << 20
const jobTagsMax = 10

/** Whether a member is valid. A rule for an object throws for the first of its members that is not. */
type Rule = (value: any, pointer: string) => boolean

const isSpan: Rule = span => /^\d+(\.\d+)?(ms|s|m|h|d)?$/.test(String(span))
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

function followUpRules(): Record<string, Rule> {
  const rate = objectOf({ count: integerIn(1, Infinity), per: isSpan }, 'count', 'per')
  return {
    type: isJobName, payload: () => true, priority: integerIn(0, 9), maxAttempts: integerIn(1, 1000), timeout: isSpan,
    tags: tags => Array.isArray(tags) && tags.length <= jobTagsMax && tags.every(isJobName),
    limit: objectOf({ key: isJobName, concurrency: integerIn(1, 10_000), rate }, 'key'),
    backoff: objectOf({
      kind: oneOf('fixed', 'linear', 'exponential'), base: isSpan, max: isSpan, jitter: share => share >= 0 && share <= 1,
    }),
  }
}

/** Throws a `Refusal` for a job that a node would refuse. */
export function checkJob(job: NewJob): void {
  const followUp = objectOf(followUpRules(), 'type')
  objectOf({
    ...followUpRules(), queue: isJobName, delay: isSpan, onComplete: followUp, onDead: followUp,
    runAt: time => !job.delay && !Number.isNaN(Date.parse(time)),
    unique: objectOf({ key: isJobName, until: oneOf('finished', 'started', 'window'), window: isSpan }, 'key'),
  }, 'type')(job, '')
  const { base, max } = backoffOf(job)
  if (max < base) throw new Refusal(422, 'invalid_body', '/backoff/max is less than base')
  if (utf8Of(JSON.stringify(job.payload ?? null)).length > payloadBytesMax) {
    throw new Refusal(413, 'payload_too_large', `The payload has more than ${payloadBytesMax} bytes.`)
  }
}

/** Milliseconds. A bound that is not given makes room for the one that is. */
function backoffOf({ backoff }: NewJob): { base: number; max: number } {
  const [base, max] = [backoff?.base, backoff?.max].map(span => span == null ? undefined : inMilliseconds(span, 'backoff'))
  return { base: base ?? Math.min(jobDefaults.base, max ?? Infinity), max: max ?? Math.max(jobDefaults.max, base ?? 0) }
}

/** Milliseconds until the next attempt. There is no jitter, so that a test can advance by exactly this much. */
export function pauseAfter(attempt: number, job: NewJob): number {
  const { base, max } = backoffOf(job)
  const factor = { fixed: 1, linear: attempt, exponential: 2 ** (attempt - 1) }[job.backoff?.kind ?? 'exponential']
  return Math.min(base * factor, max)
}
