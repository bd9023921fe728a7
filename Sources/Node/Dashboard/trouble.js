// How the page shows the node's list of concerns, and where to look at each.

import { query, segment } from './api.js'
import { h } from './dom.js'
import { live } from './live.js'

/**
 * @typedef {{ check?: string, severity: string, text: string, rule?: string, subject?: string }} Issue
 * @typedef {Issue & { remedy?: string, degrades: boolean }} Concern Only those of a health check have `check`.
 * @typedef {{ href: string, advice: string }} Place
 * @typedef {Concern & { tone: string, place?: Place }} Shown
 */

/** @type {Record<string, Place>} */
const views = {
  application: { href: '#/application', advice: 'View routes' },
  breakers: { href: '#/breakers', advice: 'View breakers' },
  alerts: { href: '#/alerts', advice: 'View alerts' },
  cluster: { href: '#/cluster', advice: 'View cluster' }
}

/** @type {Record<string, Place>} */
const placesByCheck = {
  nodes: views.cluster,
  memory: views.cluster,
  cluster: views.cluster,
  errors: views.application,
  responseTime: views.application,
  circuitBreakers: views.breakers,
  alerts: views.alerts,
  firing: views.alerts
}

/** The rules that lead to their queue's page, which has its errors, its keys, its sequences and its push target. */
const adviceByQueueRule = new Map([
  ['jobs-late', 'View queue'],
  ['jobs-failing', 'View errors'],
  ['push-failing', 'View errors'],
  ['sequence-stuck', 'View sequences']
])

/** The state of the jobs that a rule is about. */
const statesByRule = new Map([
  ['dead-jobs', 'dead'],
  ['jobs-expired', 'cancelled']
])

/** @type {(issue: Issue) => boolean} */
export const isAboutJobs = ({ check, rule = '' }) =>
  check === 'jobs' || rule.includes('jobs') || rule === 'outbox-late' || adviceByQueueRule.has(rule)

/** @type {(issue: Issue) => Place | undefined} */
function placeOf(issue) {
  if (!isAboutJobs(issue)) return placesByCheck[issue.check ?? 'cluster']
  if (issue.rule === 'outbox-late') return { href: '#/jobs?tab=outbox', advice: 'View outbox' }

  // Beyond 100 queues, a node reports the rest under one name.
  const queue = issue.subject === '(others)' ? null : issue.subject
  const advice = adviceByQueueRule.get(issue.rule)
  if (queue && advice) return { href: `#/queue/${segment(queue)}`, advice }
  const state = statesByRule.get(issue.rule)
  if (queue || state) return { href: `#/jobs${query({ queue, state })}`, advice: 'View jobs' }
  return { href: '#/jobs?tab=queues', advice: 'View queues' }
}

/** The tone of the worst issue that one of these health checks has found. @param {...string} checks */
export const toneOf = (...checks) =>
  live.now?.health.issues.some(({ check, severity }) => checks.includes(check) && severity !== 'warning')
    ? 'bad'
    : 'warn'

/** Whether a queue has late jobs, which may be the held jobs of a key that stands still. @param {string} queue */
export const isLate = (queue) =>
  Boolean(live.now?.health.issues.some(({ rule, subject }) => rule === 'jobs-late' && subject === queue))

/** The node's refusal of a token without the role read. Such a token gets no live figures. */
export const readRefusal = () => (live.status?.problem?.code === 'forbidden' ? live.status.problem : null)

/** Capitalises a sentence, unless it begins with the name of a node. @param {string} text */
const capital = (text) =>
  live.now?.members.some(({ id }) => text.startsWith(`${id} `) || text.startsWith(`${id}:`))
    ? text
    : text.charAt(0).toUpperCase() + text.slice(1)

const tones = { critical: 'bad', warning: 'warn', unknown: 'idle', note: 'good' }

/**
 * The node's list of concerns, worst first, as the page shows them.
 * @param {{ concerns?: Concern[] }} document The live document, or the cluster's status.
 * @returns {Shown[]}
 */
export const concernsOf = ({ concerns = [] }) =>
  concerns.map((concern) => ({
    ...concern,
    text: capital(concern.text),
    tone: tones[concern.severity] ?? 'warn',
    place: placeOf(concern)
  }))

/** Whether it is a trouble, rather than a note or something that is not known yet. @param {Concern} concern */
export const needsAttention = ({ severity }) => severity !== 'note' && severity !== 'unknown'

/** Commands stand between backticks. With an odd number, one of them belongs to a name. @param {string} text */
function withCode(text) {
  const parts = text.split('`')
  return parts.length % 2 ? parts.map((part, index) => (index % 2 ? h.code(part) : part)) : text
}

/** A concern's text. @param {Concern} concern */
export const textOf = ({ text }) => h.span(withCode(text))

/** A concern's remedy, if it has one. @param {Concern} concern */
export const remedyOf = ({ remedy }) => remedy && h.small({ class: 'remedy' }, 'To do: ', withCode(remedy))
