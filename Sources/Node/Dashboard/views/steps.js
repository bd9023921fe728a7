// The steps of one job.

import { h } from '../dom.js'
import { ago, exact, full, milliseconds } from '../format.js'
import { page } from '../live.js'
import { button, problem, state, stateIn } from '../parts.js'
import { valueOf } from '../value.js'

/**
 * A step as the node sends it, and:
 * @typedef {object} Step
 * @property {string} name
 * @property {string} state
 * @property {number} index Its place among all steps of the job.
 * @property {number} time `at` in milliseconds.
 * @property {?number} gap Milliseconds since the step before.
 */

export const stepStates = {
  done: ['good', 'Done'],
  waiting: ['busy', 'Waiting'],
  notified: ['good', 'Notified'],
  elapsed: ['idle', 'Elapsed'],
  failed: ['bad', 'Failed']
}
const joinStates = { ...stepStates, notified: ['good', 'Joined'] }

const pageSize = 20

/** The id of the job to which `wanted` and `end` belong. @type {?string} */
let owner = null
/** Only steps whose names contain this are listed. */
let wanted = ''
/** The index after the last step that is shown. Null follows the latest steps. @type {?number} */
let end = null

/** The saved steps of a job, and the one that failed its last attempt. @returns {Step[]} */
export function stepsOf(job) {
  const steps = [...job.steps.map(withSavedFailure), ...unsavedFailures(job)]
  // A wait keeps its place in the list when it ends, so the times may be out of order.
  let latest = 0
  return steps.map((step, index) => {
    const time = Date.parse(step.at)
    const gap = latest > 0 && time >= latest ? time - latest : null
    latest = Math.max(latest, time)
    return { ...step, index, time, gap }
  })
}

/** The client's `step.try` saves a failure as a result. */
function withSavedFailure(step) {
  const failure = step.state === 'done' && step.result?.['$tribe.failure']
  return failure ? { ...step, state: 'failed', result: failure } : step
}

/** A step that fails its attempt is not saved, but the client names it at the end of the error. */
function unsavedFailures({ steps, attempts }) {
  const last = attempts.at(-1)
  const name = /\(in the step '(.+)'(?: and \d+ more)?\)$/.exec(last?.error?.message ?? '')?.[1]
  const isSaved = steps.some((step) => step.state === 'done' && step.name === name)
  return name && !isSaved ? [{ name, state: 'failed', at: last.endedAt }] : []
}

/**
 * A job can have 1,000 steps, so they are shown a page at a time.
 * @param {{ id: string, stepsProblem?: Error }} job
 * @param {Step[]} steps
 * @param {boolean} isJobOver
 */
export function stepList({ id, stepsProblem }, steps, isJobOver) {
  if (id !== owner) {
    owner = id
    wanted = ''
    end = null
  }
  if (steps.length === 0 && !stepsProblem) return null

  const matches = steps.filter(({ name }) => name.toLowerCase().includes(wanted.toLowerCase()))
  const last = Math.min(end ?? Infinity, matches.length)
  const first = Math.max(0, last - pageSize)
  const items = matches.slice(first, last).map((step) => stepItem(step, isJobOver))
  return h.div(
    { key: 'steps' },
    h.h3('Steps', steps.length > 0 && h.small(exact(steps.length))),
    problem(stepsProblem),
    (steps.length > pageSize || wanted !== '') && pager(first, last, matches.length),
    items.length > 0 && h.ol({ class: 'attempts steps', key: 'list' }, items)
  )
}

/** @type {(first: number, last: number, total: number) => unknown} */
function pager(first, last, total) {
  const turn = (label, to, isPossible) => {
    const onclick = () => {
      if (!isPossible) return
      end = to < total ? to : null
      page.draw()
    }
    // A disabled button would lose the focus on the last page.
    return button(label, onclick, { 'aria-label': `${label} steps`, 'aria-disabled': String(!isPossible) })
  }
  const oninput = ({ target }) => {
    wanted = target.value
    end = null
    page.draw()
  }
  const onceThere = (input) => (input.value = wanted)
  return h.div(
    { class: 'pages', key: 'pager' },
    h.input({ type: 'search', 'aria-label': 'Find a step', placeholder: 'Find a step', oninput, onceThere }),
    turn('Earlier', first, first > 0),
    turn('Later', last + pageSize, last < total),
    h.small({ role: 'status' }, total > 0 ? `${exact(first + 1)} to ${exact(last)} of ${exact(total)}` : 'No match')
  )
}

/** @type {(step: Step, isJobOver: boolean) => unknown} */
function stepItem({ name, state: now, at, runAt, result, on, event, children: isJoin, index, gap }, isJobOver) {
  const isOpen = now === 'waiting'
  return h.li(
    { key: index },
    h.p(
      h.b(name),
      isOpen && isJobOver ? state('idle', 'Unfinished') : stateIn(isJoin ? joinStates : stepStates, now),
      h.time({ datetime: at, title: full(at) }, isOpen ? `since ${full(at)}` : ago(at)),
      isOpen && h.time({ datetime: runAt }, `until ${full(runAt)}`),
      !isOpen && gap !== null && h.span(`${milliseconds(gap)} after the previous step`)
    ),
    on && h.p({ class: 'awaited' }, `Events: ${on.join(', ')}.`, event && ` Ended by ${event}.`),
    isJoin && h.p({ class: 'awaited' }, 'A wait for all children to finish.'),
    result !== undefined && valueOf(result)
  )
}
