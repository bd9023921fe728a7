import type { EnqueueOptions } from '../api/jobs.js'
import { problemOf } from '../transport/connection.js'
import { checkJob, dueTimeOf, jobDefaults, jobTagsMax, startByOf, type NewJob } from '../imitation/options.js'
import { Refusal } from '../imitation/imitation.js'
import { isJobName, jobOf, newKey, sentKeyOf, sequenceKeyOf, typedTag } from '../jobs/jobs.js'
import { sequenceMark, type NewOutboxRow } from './table.js'
import { sha256Hex } from '../jobs/signatures.js'
import { optionError } from '../common/time.js'
import { checkKeys, isDeeperThan } from '../common/values.js'

// ---- A job as a row of an outbox ----
//
// No node sees the job before the commit, when it is too late to tell the caller. So the job is checked here, by the
// rules of the imitated node, which tests compare with those of a real one.

interface RowContext {
  /** Milliseconds since 1970. */
  now: number
  payloadMax: number | undefined
  warn(text: string): void
}

/** Levels of JSON that a node reads in a request. */
export const jobDepthMax = 64
/** Begins the tag that finds a row's job. */
export const ownTagPrefix = 'outbox:'

export const shortHashOf = (text: string): string => sha256Hex(text).slice(0, 32)

/** Throws a `TribeError` for a job that a node would refuse. */
export function outboxRowOf(
  type: string, payload: unknown, { idempotencyKey, ...options }: Omit<EnqueueOptions, 'trace'>, context: RowContext,
): Omit<NewOutboxRow, 'trace'> {
  const job: NewJob = JSON.parse(JSON.stringify(jobOf(type, payload, options, context.warn)))
  checkOutboxJob(job, context)
  checkKeys(`the job '${type}'`, [idempotencyKey])
  const key = sentKeyOf(idempotencyKey || newKey())
  if (!isJobName(key)) throw optionError('An idempotencyKey has 1 to 512 bytes')

  const tags = [...job.tags ?? [], ownTagPrefix + shortHashOf(key)]
  return { key, line: outboxLineOf(job), body: JSON.stringify({ ...withFixedTimes(job, context.now), tags }) }
}

/** A sequence counts across types. */
function outboxLineOf(job: NewJob): string | null {
  const queue = job.queue ?? jobDefaults.queue
  const sequence = sequenceKeyOf(job)
  if (sequence) return sequenceMark + shortHashOf([queue, '', sequence].join('\n')).slice(0, -1)

  const key = job.debounce?.key ?? job.replace
  return key ? shortHashOf([queue, job.type, key].join('\n')) : null
}

function checkOutboxJob(job: NewJob, { now, payloadMax }: RowContext): void {
  if (Array.isArray(job.tags) && job.tags.length >= jobTagsMax) {
    const counted = job.tags.includes(typedTag) ? `, and ${typedTag} is one of them` : ''
    throw optionError(`A job in an outbox has up to ${jobTagsMax - 1} tags${counted}`)
  }
  if (isDeeperThan(jobDepthMax, job)) throw optionError(`A payload has up to ${jobDepthMax - 1} levels`)
  try {
    checkJob(job, now, '', payloadMax)
  } catch (error) {
    throw error instanceof Refusal ? problemOf(error.answer) : error
  }
}

/** A node would count `delay` and `expiresIn` from the moment at which the row reaches it. */
function withFixedTimes(job: NewJob, now: number): NewJob {
  // Its pause begins only at the node, and could outlast a fixed deadline.
  if (job.debounce) return job
  const { delay, expiresIn, ...fixed } = job
  const dueAt = dueTimeOf(job, now)
  if (delay && dueAt > now) fixed.runAt = new Date(dueAt).toISOString()
  if (expiresIn) fixed.startBy = new Date(startByOf(job, dueAt)!).toISOString()
  return fixed
}
