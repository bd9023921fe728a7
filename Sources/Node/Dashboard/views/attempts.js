// The attempts of one job.

import { h } from '../dom.js'
import { ago, full, milliseconds } from '../format.js'
import { stateIn } from '../parts.js'

/**
 * @typedef {object} Attempt
 * @property {number} number
 * @property {string} outcome
 * @property {string} startedAt
 * @property {string} [endedAt]
 * @property {string} [worker]
 * @property {{ class?: string, message?: string, detail?: unknown }} [error]
 */

/** A node keeps only the latest attempts of a job. Each run between two waits counts as one. */
export const attemptsKeptMax = 10

export const outcomes = {
  completed: ['good', 'Completed'],
  failed: ['bad', 'Failed'],
  lost: ['warn', 'Worker lost'],
  released: ['idle', 'Released'],
  running: ['busy', 'Running'],
  cancelled: ['idle', 'Cancelled']
}

/** A released attempt can have an `error` too, whose message is the worker's reason. @param {Attempt} attempt */
export const isFailure = ({ outcome }) => outcome === 'failed' || outcome === 'lost'

/** The latest comes first. @param {Attempt[]} attempts */
export const attemptList = (attempts) =>
  attempts.length > 0 &&
  h.div({ key: 'attempts' }, h.h3('Attempts'), h.ol({ class: 'attempts' }, attempts.map(attemptItem).reverse()))

/** @param {Attempt} attempt */
function attemptItem({ number, outcome, startedAt, endedAt, worker, error }) {
  const took = endedAt && Date.parse(endedAt) - Date.parse(startedAt)
  return h.li(
    // Numbers repeat after a release or a retry by hand.
    { key: `${number} ${startedAt}` },
    h.p(
      h.b(`${number}.`),
      stateIn(outcomes, outcome),
      h.time({ datetime: startedAt, title: full(startedAt) }, ago(startedAt)),
      took != null && h.span(`took ${milliseconds(took)}`),
      worker && h.span(`by ${worker}`)
    ),
    Boolean(error?.class || error?.message || error?.detail) &&
      h.div({ class: outcome === 'released' ? 'remark' : 'error' }, errorLine(error), error.detail && errorTrace(error))
  )
}

export const errorLine = ({ class: kind, message }) =>
  Boolean(kind || message) && h.p(h.strong(kind), kind && message && ': ', message)

export const errorTrace = ({ detail }) =>
  h.pre({ tabindex: 0 }, typeof detail === 'string' ? detail : JSON.stringify(detail, null, 2))
