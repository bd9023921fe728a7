// New jobs, and copies of a job.

import { request } from '../api.js'
import { ask, tell } from '../parts.js'
import { compact, indent, objectSource, sourceAt } from '../source.js'

/** A QStash message has a secret target, which a copy would lack. */
export const canCopy = ({ type, payload }) => type !== 'qstash' && payload !== 'REDACTED'

/** Tribe's own tags say where the original came from. */
const originPattern = /^(parent|schedule|tick):/

export function enqueueCopy(job, changed) {
  const { priority, maxAttempts, limit, sequence, onComplete, onDead } = job
  const tags = job.tags.filter((tag) => !originPattern.test(tag))
  const kept = { priority, maxAttempts, limit, sequence, onComplete, onDead, tags }
  const text =
    'The copy runs all steps anew. It keeps the priority, number of attempts, tags, limit and follow-ups, ' +
    'and gets the default timeout and backoff. The original stays as it is.' +
    (sequence ? ` The copy joins the end of the sequence ${sequence.key}.` : '')
  const draft = { type: job.type, queue: job.queue, payload: sourceAt(job.source, 'payload') }
  const former = location.hash
  return askForJob({ title: 'Enqueue a copy', text, draft, kept }, ({ id, queue }) => {
    tell(`The copy is enqueued in ${queue}.`)
    if (location.hash === former) location.hash = former.replace(job.id, id)
    changed()
  })
}

/**
 * @param {{ type?: string, queue?: string }} filter The search, which suggests the type and the queue.
 * @param {(id: string) => string} addressOf
 * @param {() => void} changed
 */
export function enqueueNew({ type, queue }, addressOf, changed) {
  const draft = { type: type ?? '', queue: queue || 'default', payload: '{}' }
  const text = 'The job is ready at once, and gets the default priority, attempts, timeout and backoff.'
  const former = location.hash
  return askForJob({ title: 'New job', text, draft }, (job) => {
    tell(`The job is enqueued in ${job.queue}.`)
    if (location.hash === former) location.hash = addressOf(job.id)
    changed()
  })
}

/**
 * Lets the user edit the type, queue and payload of `draft`, and enqueues them with the options in `kept`.
 * @param {{ title: string, text: string, draft: Record<string, string>, kept?: object }} form
 * @param {(job: { id: string, queue: string }) => void} enqueued
 */
function askForJob({ title, text, draft, kept }, enqueued) {
  // One key for the dialog, so that a second try after a lost answer adds nothing. `randomUUID` would need HTTPS.
  const headers = { 'idempotency-key': `dashboard-${crypto.getRandomValues(new Uint32Array(4)).join('-')}` }
  const submit = async ({ type, queue, payload }) => {
    const job = { ...kept, type: type.trim(), queue: queue.trim() }
    const body = objectSource({ payload: compact(payload) }, job)
    // The key is brief, because a mistyped queue cannot be deleted while it has one.
    const { id } = await (await request('POST', '/v1/jobs?keyFor=10m', body, undefined, headers)).json()
    enqueued({ id, queue: job.queue })
  }

  const fields = [
    { name: 'type', label: 'Type', value: draft.type, required: true },
    { name: 'queue', label: 'Queue', value: draft.queue, required: true },
    { name: 'payload', label: 'Payload, as JSON', value: indent(draft.payload), rows: 10, isJSON: true }
  ]
  return ask({ title, text, action: 'Enqueue', fields, submit })
}
