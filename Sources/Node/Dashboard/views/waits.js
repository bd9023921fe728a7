// Words for what a scheduled or held job waits for.

import { h } from '../dom.js'
import { query } from '../api.js'
import { ago, span } from '../format.js'

/**
 * @typedef {object} Job
 * @property {string} id
 * @property {string} queue
 * @property {string} type
 * @property {string} [runAt]
 * @property {string} [behind] The id of the first job of its sequence, key or schedule.
 * @property {{ key: string }} [sequence]
 * @property {{ kind: string, name?: string }} [waitsFor]
 */

/** `3 days left`. @param {string} deadline */
export function timeUntil(deadline) {
  const left = (Date.parse(deadline) - Date.now()) / 1000
  // `span` rounds down, so a wait of three days would begin with two left.
  const unit = left >= 2 * 86_400 ? 86_400 : ([3_600, 60].find((size) => left >= size) ?? 1)
  return `${span(Math.round(left / unit) * unit)} left`
}

/** A link to the job that this one waits behind. @type {(job: Job, type?: string) => unknown} */
export const firstJobLink = ({ queue, sequence, behind }, type) =>
  h.a({ href: `#/jobs/${behind}${query({ queue, sequence: sequence?.key })}` }, type ?? behind)

export const ownAttemptText = 'Waits for its own cancelled attempt, which may still be running'

/**
 * Null if the job does not wait, or if a newer node has a reason that this page lacks.
 * @param {Job} job
 * @param {Job[]} [others] Listed jobs, which may tell the type of the first one.
 */
export function waitOf(job, others = []) {
  const { id, behind, runAt, waitsFor: { kind, name } = {} } = job
  if (behind === id) return ownAttemptText
  if (behind) {
    const link = firstJobLink(job, others.find((other) => other.id === behind)?.type)
    return ['Waits behind ', link, job.sequence && ` in the sequence ${job.sequence.key}`]
  }

  if (kind === 'delay') return `Delayed, runs ${ago(runAt)}`
  if (kind === 'step') return `Waits for ${name}, ${timeUntil(runAt)}`
  if (kind === 'children') return 'Waits for its children'
  if (kind === 'release') return `Released by its worker${name ? `: ${name}` : ''}`
  if (kind === 'sequence') return `Waits for its turn${name ? ` in the sequence ${name}` : ''}`
  if (kind === 'limit') return `Waits for the limit${name ? ` ${name}` : ''}`
  return null
}
