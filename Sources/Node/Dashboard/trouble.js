// What needs attention, from the health checks and from the cluster's status, and where to look at it.

import { query, segment } from './api.js'
import { live } from './live.js'

/**
 * @typedef {{ check: string, severity: string, text: string, rule?: string, subject?: string }} Issue
 * @typedef {{ href: string, advice: string }} Place
 * @typedef {{ text: string, tone: 'warn' | 'bad', place?: Place }} Trouble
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

/** The rules that lead to their queue's page, which has its errors and its push target. */
const queueAdvice = new Map([
  ['jobs-failing', 'View errors'],
  ['push-failing', 'View errors'],
  ['push-web-page', 'View queue']
])

/** @type {(issue: Issue) => boolean} */
export const isAboutJobs = ({ check, rule = '' }) => check === 'jobs' || rule.includes('jobs') || queueAdvice.has(rule)

/** @type {(issue: Issue) => Place | undefined} */
function placeOf(issue) {
  if (!isAboutJobs(issue)) return placesByCheck[issue.check]

  // Beyond 100 queues, a node reports the rest under one name.
  const queue = issue.subject === '(others)' ? null : issue.subject
  const advice = queueAdvice.get(issue.rule)
  if (queue && advice) return { href: `#/queue/${segment(queue)}`, advice }
  if (issue.rule === 'dead-jobs') return { href: `#/jobs${query({ queue, state: 'dead' })}`, advice: 'View jobs' }
  if (queue) return { href: `#/jobs${query({ queue })}`, advice: 'View jobs' }
  return { href: '#/jobs?tab=queues', advice: 'View queues' }
}

/** The tone of the worst issue that one of these health checks has found. @param {...string} checks */
export const toneOf = (...checks) =>
  live.now?.health.issues.some(({ check, severity }) => checks.includes(check) && severity !== 'warning')
    ? 'bad'
    : 'warn'

/** Until the status has answered or failed, nobody knows whether all is well. */
export const isStatusPending = () => !live.status?.data && !live.status?.problem

/** The node's refusal of a token without the role read. Such a token gets no live figures. */
export const readRefusal = () => (live.status?.problem?.code === 'forbidden' ? live.status.problem : null)

/** A single node also warns of calls that a cluster would refuse. As in `tribe status`, it is still well. */
function risksOf({ nodes = [], warnings = [] }) {
  if (nodes.length !== 1) return warnings
  const [{ id, figures }] = nodes
  return (figures?.warnings ?? []).map((text) => `${id} ${text}`)
}

/** What `tribe status` reports beyond the health checks. It changes neither the score nor any alert. */
export function statusFindings() {
  const { data, problem } = live.status ?? {}
  if (problem) return [`the cluster's status is unknown: ${problem.message}`]

  // A lost node has several issues in the status, and the health checks already name it.
  const isReported = live.now.health.issues.some(({ check }) => check === 'nodes' || check === 'cluster')
  return [...(isReported ? [] : (data?.issues ?? [])), ...risksOf(data ?? {})]
}

/** Capitalises a sentence, unless it begins with the name of a node. @param {string} text */
export const capital = (text) =>
  live.now?.members.some(({ id }) => text.startsWith(`${id} `)) ? text : text.charAt(0).toUpperCase() + text.slice(1)

/** Everything that needs attention, worst first. The health issues include alerts. @returns {Trouble[]} */
export function troubles() {
  const issues = live.now.health.issues.map((issue) => ({
    text: capital(issue.text),
    tone: issue.severity === 'warning' ? 'warn' : 'bad',
    place: placeOf(issue)
  }))
  const findings = statusFindings().map((text) => ({ text: capital(text), tone: 'warn', place: views.cluster }))
  return [...issues, ...findings].sort((a, b) => (b.tone === 'bad') - (a.tone === 'bad'))
}
