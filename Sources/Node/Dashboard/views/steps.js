// The workflow of a job with steps: what its author wrote, rather than the runs in which a worker got through it.

import { h } from '../dom.js'
import { ago, exact, full, listOf, plural } from '../format.js'
import { page } from '../live.js'
import { button, state as stateMark } from '../parts.js'
import { indentedJSON, valueOf } from '../value.js'
import { attemptsKeptMax, errorLine, errorTrace, isFailure, outcomes } from './attempts.js'

/**
 * @typedef {import('./attempts.js').Attempt} Attempt
 *
 * @typedef {object} Row A step as the node sends it, or a place where the job failed.
 * @property {?string} name Null for a failure that names no step.
 * @property {boolean} isWait A step and a wait can have the same name.
 * @property {string} state
 * @property {string} at
 * @property {Attempt[]} failures Oldest first.
 * @property {{ name?: string, message?: string }} [savedFailure]
 */

/** The clients end an error's message with the place where it happened. */
const placePattern = /^(?<message>.*) \(in the (?<kind>step|wait) '(?<name>.+)'(?: and \d+ more)?\)$/s

/**
 * Merges a job's steps and attempts into the rows of its workflow. `tribe jobs show` follows the same rules.
 *
 * 1. Each saved step is a row. It is a wait unless its state is `done`. A result with `$tribe.failure` is `failed`.
 * 2. Only attempts that are `failed` or `lost` count. Each joins the row whose kind and name end its error's message.
 * 3. If there is no such row, the attempt adds one. Without a name, that row is never joined.
 * 4. An added row has the outcome and the end of its latest attempt as its `state` and `at`.
 * 5. Rows are sorted by `at`. Ties keep their order, with saved steps first.
 * 6. If no row has a name, the job has no workflow.
 *
 * @param {object[]} steps
 * @param {Attempt[]} attempts Oldest first.
 * @returns {Row[]}
 */
export function workflowOf(steps, attempts) {
  const saved = steps.map((step) => {
    const isWait = step.state !== 'done'
    const savedFailure = isWait ? undefined : step.result?.['$tribe.failure']
    return { ...step, isWait, state: savedFailure ? 'failed' : step.state, savedFailure, failures: [] }
  })

  const added = []
  for (const attempt of attempts.filter(isFailure)) {
    const { kind, name = null } = placePattern.exec(attempt.error?.message ?? '')?.groups ?? {}
    const isWait = kind === 'wait'
    const isPlace = (row) => name !== null && row.name === name && row.isWait === isWait
    const row = saved.find(isPlace) ?? added.find(isPlace) ?? { name, isWait, failures: [] }
    row.failures.push(attempt)
    if (saved.includes(row)) continue

    Object.assign(row, { state: attempt.outcome, at: attempt.endedAt })
    if (!added.includes(row)) added.push(row)
  }

  const rows = [...saved, ...added].sort((a, b) => Date.parse(a.at) - Date.parse(b.at))
  return rows.some(({ name }) => name !== null) ? rows : []
}

/** The words after "waits for". */
export const awaited = (wait) => (wait.children ? 'its children' : (wait.on?.join(' or ') ?? wait.name))

// MARK: Reruns

/** Nobody would send a notification again, so a rerun keeps it. */
export const isNotification = ({ state, on, children }) => state === 'notified' && !on && !children

const mayBeSpawn = ({ state, result }) =>
  state === 'done' && Number.isInteger(result?.count) && Object.keys(result).length === 1

const sumOf = (numbers) => numbers.reduce((sum, number) => sum + number, 0)

/**
 * Whether the node surely takes a step for a spawn. Other steps can have such a result too, so it counts only while
 * the steps before it do not account for all children.
 * @param {{ steps: object[], children?: Record<string, number> }} job
 * @param {number} index
 */
export function isSpawn({ steps, children }, index) {
  if (!children || !mayBeSpawn(steps[index])) return false
  const earlier = steps.slice(0, index).filter(mayBeSpawn)
  return sumOf(earlier.map(({ result }) => result.count)) < sumOf(Object.values(children))
}

/**
 * The saved steps that a rerun from this row deletes. Null if the node would surely refuse it, or begin at another
 * row of that name. These are the rules of the node's `planRerun`. They follow its order of steps, not the rows'.
 * @param {{ state: string, steps: object[], children?: object, behind?: string }} job
 * @param {Row} row
 * @returns {?object[]}
 */
export function stepsToRerun(job, { name, isWait }) {
  const { state, steps, behind } = job
  if (state === 'leased' || behind) return null
  const start = steps.findIndex((step) => step.name === name && !isNotification(step))
  if (start < 0 || isWait !== (steps[start].state !== 'done')) return null

  const usedEvents = new Set(steps.slice(0, start).map(({ event }) => event))
  const isKept = (step) => isNotification(step) || (step.state !== 'done' && usedEvents.has(step.name))
  const deleted = steps.slice(start).filter((step) => !isKept(step))
  return deleted[0] !== steps[start] || steps.some((_, index) => index >= start && isSpawn(job, index)) ? null : deleted
}

export const keyWarning =
  'A step keeps its idempotency key, so a provider may repeat its old response. ' +
  'But a provider that has forgotten the key does the work again, and may charge twice.'

/**
 * Tells the user what a rerun does.
 * @param {{ state: string, steps: object[] }} job
 * @param {{ name: string, state: string }[]} deleted
 */
export function rerunText({ state, steps }, deleted) {
  const subject =
    deleted.length === 1 ? 'This step loses its result and runs' : 'These steps lose their results and run'
  return [
    `${subject} again: `,
    h.b(listOf(deleted.map(({ name }) => name))),
    `. ${keyWarning}`,
    deleted.some((step) => step.state !== 'done') && ' Waits among them begin anew.',
    steps.some(isNotification) && ' Notifications are kept.',
    state === 'completed' && ' Any follow-ups run again too.'
  ]
}

// MARK: List

const pageSize = 20

/** The id of the job to which the next three belong. @type {?string} */
let owner = null
/** Only rows whose names contain this are listed. */
let wanted = ''
let wantsOnlyFailures = false
/** The index after the last row that is shown. Null follows the latest rows. @type {?number} */
let end = null

/** @param {Row} row */
const hasDeadChild = ({ children: isJoin, result }) => Boolean(isJoin) && result?.dead > 0

/** @param {Row} row */
const hasFailure = (row) => row.failures.length > 0 || Boolean(row.savedFailure) || hasDeadChild(row)

/** @param {Row} row */
const isWanted = (row) =>
  (row.name ?? '').toLowerCase().includes(wanted.toLowerCase()) && (!wantsOnlyFailures || hasFailure(row))

/** @typedef {{ rows: Row[], first: number, last: number, total: number }} Page `total` counts the matching rows. */

/**
 * A job can have 1,000 steps, so they are shown a page at a time.
 * @param {string} id
 * @param {Row[]} rows
 * @returns {Page}
 */
export function pageOfRows(id, rows) {
  if (id !== owner) {
    owner = id
    wanted = ''
    wantsOnlyFailures = false
    end = null
  }

  const matches = rows.filter(isWanted)
  const last = Math.min(end ?? Infinity, matches.length)
  const first = Math.max(0, last - pageSize)
  return { rows: matches.slice(first, last), first, last, total: matches.length }
}

/**
 * @param {{ attempts: Attempt[], finishedAt?: string }} job
 * @param {Row[]} rows
 * @param {Page} shown
 * @param {(row: Row) => unknown[]} actionsOf
 */
export function stepList({ attempts, finishedAt }, rows, shown, actionsOf) {
  const items = shown.rows.map((row) => rowItem(row, Boolean(finishedAt), actionsOf(row)))
  const hasPager = rows.length > pageSize || wanted !== '' || wantsOnlyFailures
  return h.div(
    { key: 'steps' },
    h.h3('Steps', h.small(exact(rows.filter(({ name }) => name !== null).length))),
    hasPager && pager(shown, rows.some(hasFailure)),
    items.length > 0 && h.ol({ class: 'attempts steps', key: 'list' }, items),
    attempts.length >= attemptsKeptMax &&
      h.small(
        { class: 'forgotten', key: 'forgotten' },
        `Failures before ${full(attempts[0].startedAt)} may be missing: Tribe keeps only a job's last ten runs.`
      )
  )
}

/** @type {(shown: Page, hasFailures: boolean) => unknown} */
function pager({ first, last, total }, hasFailures) {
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
  const onchange = ({ target }) => {
    wantsOnlyFailures = target.checked
    end = null
    page.draw()
  }
  const onceThere = (input) => (input.value = wanted)
  return h.div(
    { class: 'pages', key: 'pager' },
    h.input({ type: 'search', 'aria-label': 'Find a step', placeholder: 'Find a step', oninput, onceThere }),
    turn('Earlier', first, first > 0),
    turn('Later', last + pageSize, last < total),
    h.small({ role: 'status' }, total > 0 ? `${exact(first + 1)} to ${exact(last)} of ${exact(total)}` : 'No match'),
    (hasFailures || wantsOnlyFailures) &&
      h.label(h.input({ type: 'checkbox', checked: wantsOnlyFailures, onchange }), 'Only failures')
  )
}

// MARK: Rows

const rowStates = {
  done: ['good', 'Done'],
  waiting: ['busy', 'Waiting'],
  notified: ['good', 'Notified'],
  joined: ['good', 'Joined'],
  elapsed: ['idle', 'Elapsed'],
  unfinished: ['idle', 'Unfinished'],
  failed: outcomes.failed,
  lost: outcomes.lost
}

/** A result whose JSON is at most this long is shown on one line. */
const briefResultMax = 60

/** @type {(row: Row, isJobOver: boolean, actions: unknown[]) => unknown} */
function rowItem(row, isJobOver, actions) {
  const { name, isWait, at, result, savedFailure, children: isJoin } = row
  const shown = shownState(row, isJobOver)
  const note = isWait && waitNote(row, shown)
  const [markTone, word] = markOf(row, isJobOver)
  // A saved failure does not stop the job, so it must not draw the eye from the row that does.
  const tone = savedFailure ? null : markTone
  return h.li(
    { key: name === null ? at : `${isWait} ${name}`, class: tone },
    h.p(
      name === null ? h.i('The handler') : h.b(name),
      stateMark(markTone, word),
      shown === 'done' && row.failures.length > 0 && h.span('on a retry'),
      h.time({ datetime: at, title: ago(at) }, row.state === 'waiting' && 'since ', full(at)),
      actions.some(Boolean) && h.span({ class: 'actions', key: 'actions' }, actions)
    ),
    note && h.p({ class: 'awaited' }, note),
    failureList(row),
    result != null && !savedFailure && !isJoin && resultOf(result)
  )
}

/** The `[tone, word]` of a row. @type {(row: Row, isJobOver: boolean) => [string, string]} */
export function markOf(row, isJobOver) {
  const shown = shownState(row, isJobOver)
  const [tone, word] = rowStates[shown] ?? ['idle', shown]
  return [hasDeadChild(row) ? 'bad' : tone, word]
}

/** A node leaves a wait `waiting` until the job runs again. @type {(row: Row, isJobOver: boolean) => string} */
function shownState({ state, runAt, children: isJoin }, isJobOver) {
  if (state === 'notified' && isJoin) return 'joined'
  if (state !== 'waiting') return state
  if (isJobOver) return 'unfinished'
  return Date.parse(runAt) > Date.now() ? 'waiting' : 'elapsed'
}

/** @type {(wait: Row, shown: string) => ?string} */
function waitNote(wait, shown) {
  const start = `Waited for ${awaited(wait)}`
  if (shown === 'waiting') return `Waits for ${awaited(wait)} until ${full(wait.runAt)}.`
  if (shown === 'unfinished') return `${start} until the job ended.`
  if (shown === 'elapsed') return `${start} until the time was up.`
  if (shown === 'joined') return `${start}: ${countsOf(wait.result)}.`
  if (shown !== 'notified') return null
  if (wait.event) return `${start}, and got ${wait.event}.`
  return wait.runAt ? `${start}, and got it.` : 'A notification to this job.'
}

/** `3 completed, 1 dead`. @param {Record<string, number>} [counts] */
function countsOf(counts) {
  const found = Object.entries(counts ?? {}).filter(([, count]) => count > 0)
  return found.map(([kind, count]) => `${exact(count)} ${kind}`).join(', ') || 'it had none'
}

function resultOf(result) {
  const text = JSON.stringify(result)
  return text.length <= briefResultMax ? indentedJSON(text) : valueOf(result)
}

/** The latest failure, with the others folded away below it. @param {Row} row */
function failureList({ state, failures, savedFailure }) {
  const isMended = !['failed', 'lost'].includes(state)
  const [latest, ...earlier] = [
    ...failures.map((attempt) => failureItem(attempt, isMended)),
    ...(savedFailure ? [savedFailureItem(savedFailure)] : [])
  ].reverse()
  return [
    latest,
    earlier.length > 0 && h.details({ key: 'earlier' }, h.summary(plural(earlier.length, 'earlier failure')), earlier)
  ]
}

/** @type {(attempt: Attempt, isMended: boolean) => unknown} */
function failureItem({ number, outcome, startedAt, endedAt, worker, error }, isMended) {
  const message = placePattern.exec(error?.message ?? '')?.groups.message ?? error?.message
  return h.div(
    { class: isMended ? 'error mended' : 'error', key: startedAt },
    h.small(
      `Attempt ${number} ${outcome === 'lost' ? 'was lost' : 'failed'} `,
      h.time({ datetime: endedAt, title: full(endedAt) }, ago(endedAt)),
      worker && ` on ${worker}`
    ),
    errorLine({ ...error, message }),
    error?.detail && h.details(h.summary('Details'), errorTrace(error))
  )
}

const savedFailureItem = ({ name, message }) =>
  h.div(
    { class: 'error', key: 'saved' },
    h.small('The step gave up, and returned this failure to the handler.'),
    errorLine({ class: name, message })
  )
