// Words for the entries of `GET /v1/audit`.

import { h } from '../dom.js'
import { segment } from '../api.js'
import { plural } from '../format.js'

/** @typedef {{ key: string, action: 'changed' | 'deleted', value?: Record<string, any> }} Change */

/** The first pattern that fits a key describes it. Values that were too long to keep are missing. */
const kinds = [
  [/^queues\/(.+)\/schedules\/(.+)$/s, (change, queue, id) => `Schedule ${id} of queue ${queue} ${ofSchedule(change)}`],
  [/^queues\/(.+)$/s, ({ value }, name) => (value?.key ? ofKey(value, name) : `Queue ${name} ${ofQueue(value ?? {})}`)],
  [/^jobs\/(.+)$/s, (change, id) => ['Job ', h.a({ href: `#/jobs/${segment(id)}` }, id), ` ${ofJob(change)}`]],
  [/^nodes\/(.+)$/s, ({ value }, id) => `Node ${id} ${value?.draining ? 'drained' : 'undrained'}`],
  [/^tokens\/(.+)$/s, ({ action }, name) => `Token ${name} ${action === 'deleted' ? 'revoked' : 'added'}`],
  [/^roster$/, ({ value }) => `List of nodes changed${value?.nodes ? `: ${value.nodes.join(', ')}` : ''}`],
  [/^breaker-state\/(.+)$/s, (change, name) => `Breaker ${name} ${ofOther(change)}`],
  [/^breaker\/(.+)$/s, (change, name) => `Settings of breaker ${name} ${ofOther(change)}`],
  [/^alerts\/rules\/(.+)$/s, (change, id) => `Rule ${id} ${ofOther(change)}`],
  [/^alerts\/silences\/(.+)$/s, (change, id) => `Silence ${id} ${ofOther(change)}`]
]

/** @param {Change} change */
export function describe(change) {
  for (const [pattern, words] of kinds) {
    const found = pattern.exec(change.key)
    if (found) return words(change, ...found.slice(1))
  }
  return `${change.key} ${ofOther(change)}`
}

/** @param {Change} change */
function ofOther({ action, value }) {
  const now = value && (value.state ?? (value.enabled === false ? 'off' : null))
  return `${action}${now ? `: ${String(now).replace('_', ' ')}` : ''}`
}

/** The node records what was edited, but no values. @param {Change} change */
function ofJob({ action, value }) {
  if (!value?.edited) return action
  if (value.edited === 'payload') return 'edited: payload replaced'
  return `edited: ${value.forgot ? `step ${value.step} forgotten` : `result of step ${value.step} replaced`}`
}

/** @param {Change} change */
function ofSchedule({ action, value }) {
  if (!value) return action
  return `set: ${value.type} at ${value.cron} (${value.timeZone}), ${value.paused ? 'paused' : 'running'}`
}

/** The node records only a push target's origin and the names of its headers, since the rest may be secret. */
const settingWords = {
  concurrency: (count) => (count ? `concurrency ${count}` : 'no limit on concurrency'),
  rate: (rate) => (rate ? `rate ${rate.count} per ${rate.per}` : 'no rate limit'),
  ordered: (isOrdered) => (isOrdered ? 'ordered' : 'not ordered'),
  breaker: (name) => (name ? `waits for the breaker ${name}` : 'no breaker'),
  push: (push) => (push ? `pushed to ${push.origin}` : 'not pushed')
}

/**
 * @param {Record<string, any>} value The override of a limit key after the change.
 * @param {string} queue
 */
function ofKey(value, queue) {
  const { key, changed, paused, concurrency, rate } = value
  const subject = `Key ${key} of queue ${queue}`
  if (changed.length === 3 && !(paused || concurrency || rate)) return `${subject} reset`

  const pause = paused ? 'paused' : 'resumed'
  if (changed.join() === 'paused') return `${subject} ${pause}`
  const number = (name) => (value[name] ? settingWords[name](value[name]) : `the jobs' own ${name}`)
  return `${subject} changed: ${changed.map((name) => (name === 'paused' ? pause : number(name))).join(', ')}`
}

/** @param {Record<string, any>} value */
function ofQueue(value) {
  if (value.deleted) return 'deleted'
  if (value.purged) return `purged: ${plural(value.purged, 'job')} (${value.states.join(', ')})`
  // Older records in the audit list have only the new settings.
  if (!value.changed) return `changed${'paused' in value ? `, and is ${value.paused ? 'paused' : 'running'}` : ''}`
  if (value.changed.includes('paused')) return value.paused ? 'paused' : 'resumed'
  return `changed: ${value.changed.map((name) => settingWords[name]?.(value[name]) ?? name).join(', ')}`
}
