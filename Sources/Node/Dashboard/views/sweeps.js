// Retrying and cancelling many jobs: the selected rows, or all that match the filter.

import { h } from '../dom.js'
import { get, query } from '../api.js'
import { exact, full, plural } from '../format.js'
import { page } from '../live.js'
import { ask, attempt, button, guarded, state, tell } from '../parts.js'
import {
  canCancel,
  cancelJob,
  canRetry,
  isBlocking,
  isDelayed,
  isOver,
  isSpared,
  replacedWarning,
  rerunWarning,
  retryJob,
  sequenceWarning
} from './job.js'
import { hasPeriod, localText, periodText } from './period.js'

/** The most unfinished jobs changed at once. */
const sweepMax = 10_000
/** The most finished jobs run again at once. Their whole list is held in memory. */
const rerunMax = 100_000
/** Jobs listed by one request. */
const pageSize = 1_000
/** Changes that are sent together. */
const batchSize = 100

/** The ids of the selected rows. */
export const selection = new Set()
/**
 * The sweep that is under way. `total` is null while it lists its jobs.
 * @type {?{ count: number, total: ?number, isStopped: boolean }}
 */
let progress = null

const overtakenNote = 'A dead or cancelled job whose sequence has gone on is left alone: retry it from its page.'

const retry = {
  name: 'Retry',
  send: retrySelected,
  fits: (row) => canRetry(row.state),
  batchesOf: inOrderOfIds,
  warnings: (rows) => [
    rows.some((row) => row.state === 'completed') && rerunWarning,
    rows.some((row) => isDelayed(row.state)) && 'Waits between steps end as if their time were up.',
    rows.some((row) => row.replaced) && replacedWarning,
    rows.some((row) => row.state === 'completed' && row.sequence) && sequenceWarning,
    rows.some((row) => row.state !== 'completed' && isOvertaken(row)) && overtakenNote
  ],
  done: 'will run again'
}
/** Nobody has looked at these jobs one by one, so it never forces a retry. Nor does a rerun. */
const runAllNow = {
  name: 'Retry',
  send: retryJob,
  fits: (row) => isDelayed(row.state),
  batchesOf: inOrderOfIds,
  warnings: (rows) => [`Jobs that are ${reasonsToSpare(rows)} are left alone.`],
  done: 'will run again',
  // Retried jobs can match again, so a second sweep could run them twice.
  more: 'More may match: the rest were left unchanged.'
}
/**
 * Without a type, the filter may also match a job's parent or children. The node then spares what depends on those.
 * @param {string} [from] A step.
 */
const rerunFrom = (from, filter) => ({
  send: (row) => retryJob(row, false, { from, independent: !filter.type || null }),
  whySpared: filter.type ? null : 'replaced by a newer job, a follow-up or a parent',
  batchesOf: inOrderOfIds,
  leavesOut: (row) => row.replaced,
  lacksStep: (error) => Boolean(from) && error.status === 422,
  done: from ? `will run again from ${from}` : 'will run again'
})
const cancel = {
  name: 'Cancel',
  send: cancelJob,
  fits: canCancel,
  batchesOf: heldFirst,
  warnings: () => ['Unfinished children are cancelled too. Keep this page open until it ends.'],
  done: 'cancelled',
  more: 'More may match: repeat this for the rest.',
  tone: 'danger'
}

const byId = (a, b) => (a.id < b.id ? -1 : 1)

const inBatches = (rows) =>
  Array.from({ length: Math.ceil(rows.length / batchSize) }, (_, n) => rows.slice(n * batchSize, (n + 1) * batchSize))

/** Requests that are sent together can overtake each other, so a batch has at most one job of each queue. */
function inOrderOfIds(rows) {
  const counts = new Map()
  const rounds = []
  for (const row of [...rows].sort(byId)) {
    const round = counts.get(row.queue) ?? 0
    counts.set(row.queue, round + 1)
    rounds[round] ??= []
    rounds[round].push(row)
  }
  return rounds.flatMap(inBatches)
}

/** Cancelling a job lets in those that wait for it. One that a limit holds may itself be first in a sequence. */
function heldFirst(rows) {
  const newestFirst = [...rows].sort(byId).reverse()
  const phaseOf = (row) => (row.behind ? 0 : row.state === 'held' ? 1 : 2)
  return [0, 1, 2].flatMap((phase) => inBatches(newestFirst.filter((row) => phaseOf(row) === phase)))
}

/** Forces only what the question has warned of. A row does not show that a newer job has taken its key. */
async function retrySelected(row) {
  const mayWait = isDelayed(row.state) && (await get(`/v1/jobs/${row.id}/steps`)).steps.length > 0
  return retryJob(row, mayWait || (row.state === 'completed' && isOvertaken(row)) || Boolean(row.replaced))
}

/** Whether the job's sequence has gone on without it. */
const isOvertaken = (row) => Boolean(row.sequence) && isOver(row.state) && !isBlocking(row)

const reasonsToSpare = (rows) =>
  `${rows.some((row) => isDelayed(row.state)) ? 'in a wait or ' : ''}replaced by a newer job`

const withWarnings = (text, change, rows) => [text, ...change.warnings(rows)].filter(Boolean).join(' ')

export function selectionColumn(rows) {
  const box = (label, some) => {
    const checked = some.every(({ id }) => selection.has(id))
    const onchange = ({ target }) => {
      for (const { id } of some) target.checked ? selection.add(id) : selection.delete(id)
      page.draw()
    }
    return h.input({ type: 'checkbox', 'aria-label': label, checked, onchange })
  }
  return { name: box('Select all on this page', rows), cell: (row) => box(`Select ${row.id}`, [row]) }
}

/** The buttons above the list. `filter` is false if there is none. `changed` is called afterwards. */
export function sweeps(rows, filter, changed) {
  const line = (...parts) => h.p({ class: 'sweeps', key: 'sweeps', tabindex: -1, 'data-keeps-focus': true }, parts)
  const offer = (change, question, find) =>
    button(question.action, async () => {
      const isConfirmed = await ask({ title: `${change.name} these jobs?`, tone: change.tone, ...question })
      if (isConfirmed) await perform(change, find).then(changed)
    })
  if (progress) return line(progressParts())
  const chosen = rows.filter(({ id }) => selection.has(id))
  if (chosen.length === 0) selection.clear()
  else {
    const offers = [retry, cancel].map((change) => {
      const some = chosen.filter((row) => change.fits(row))
      const jobs = plural(some.length, 'job')
      const text = withWarnings(`${jobs} of the ${chosen.length} selected.`, change, some)
      const question = { action: `${change.name} ${jobs}`, text }
      return some.length > 0 && offer(change, question, () => ({ rows: some, hasMore: false }))
    })
    return line(`${chosen.length} selected:`, offers)
  }
  if (filter && (!filter.state || isOver(filter.state))) {
    const rerun = guarded('rerun', () => rerunMatches(filter).then(changed))
    const retryAll = button('Retry all', rerun, { key: 'rerun' })
    return line(filter.state ? 'All that match:' : 'All completed and dead jobs that match:', retryAll)
  }

  const fitting = filter ? [runAllNow, cancel].filter((change) => change.fits({ state: filter.state })) : []
  if (fitting.length === 0) return line('Select jobs to retry or cancel them.')
  const scope = `Every ${scopeOf(filter)}, up to ${exact(sweepMax)} of them.`
  const questionOf = (change) => {
    const text = withWarnings(scope, change, [{ state: filter.state }])
    return change === runAllNow
      ? { action: 'Run all now', title: 'Run these jobs now?', text }
      : { action: `${change.name} all`, text }
  }
  return line(
    'All that match:',
    fitting.map((change) => offer(change, questionOf(change), () => everyMatch(filter, sweepMax)))
  )
}

function progressParts() {
  const { count, total } = progress
  const text = total === null ? `Finding jobs: ${exact(count)}…` : `Working: ${exact(count)} of ${exact(total)}…`
  const stop = guarded('sweep', () => progress && (progress.isStopped = true))
  return [state('busy', text), button('Stop', stop, { key: 'stop' })]
}

/** `dead job of type “page” in “docs”`. */
function scopeOf(filter) {
  const { type, queue, tag, parent, sequence, key, search, from } = filter
  const parts = Object.entries({
    'of type': type,
    in: queue,
    'of the sequence': sequence,
    'with the limit key': key,
    tagged: tag,
    'spawned by': parent,
    containing: search
  })
  return [
    `${filter.state || 'completed or dead'} job`,
    ...parts.map(([words, value]) => value && `${words} “${value}”`),
    from && `enqueued since ${full(from)}`,
    hasPeriod(filter) && `that ${periodText(filter)}`
  ]
    .filter(Boolean)
    .join(' ')
}

// MARK: Reruns

/** Does what `tribe jobs rerun` does. */
async function rerunMatches(filter) {
  const rows = await attempt(() => withProgress(() => everyFinished(filter)))
  if (!rows) return
  if (rows.length === 0) return tell(`There is no ${scopeOf(filter)}.`, 'warn')

  const answer = await ask(rerunQuestion(filter, rows))
  if (answer) await perform(rerunFrom(answer.step.trim() || undefined, filter), () => ({ rows, hasMore: false }))
}

async function everyFinished(filter) {
  const found = new Map()
  for (const state of filter.state ? [filter.state] : ['completed', 'dead']) {
    const { rows, hasMore } = await everyMatch({ ...filter, state }, rerunMax + 1 - found.size)
    for (const row of rows) found.set(row.id, row)
    if (hasMore || found.size > rerunMax) {
      throw new Error(`More than ${exact(rerunMax)} jobs match. Choose a shorter period, or use tribe jobs rerun.`)
    }
  }
  return [...found.values()]
}

function rerunQuestion(filter, rows) {
  const jobs = plural(rows.length, 'job')
  const hasCompleted = rows.some((row) => row.state === 'completed')
  const text = [
    `Every ${scopeOf(filter)}.`,
    'Their follow-ups run again too.',
    hasCompleted && rerunWarning,
    !filter.type && 'Follow-ups themselves, and jobs with children, only run again if you filter by their type.',
    'Jobs that a newer one has replaced or overtaken are left alone, and so are those without the step.'
  ]
  const hint = 'This step and all later ones run again. Without a step, saved steps only replay their results.'

  // A job that has run again ends later than all of these, so this bound keeps it out of a second sweep.
  const newest = rows.reduce((time, row) => Math.max(time, Date.parse(row.finishedAt)), 0)
  const bound = localText(new Date(newest + 1).toJSON())
  const isBounded = Date.parse(filter.endedBefore) <= Date.now()
  const repeat = `If it is interrupted, ${isBounded ? '' : `set “Ended before” to ${bound} and `}repeat it.`
  return {
    title: `Retry ${jobs}?`,
    text: text.filter(Boolean).join(' '),
    fields: [{ name: 'step', label: 'From the step (optional)', hint, autocapitalize: 'off' }],
    notes: h.p(`Keep this page open until it ends. ${repeat}`),
    action: `Retry ${jobs}`,
    tone: hasCompleted ? 'danger' : ''
  }
}

// MARK: Listing and changing

/** Shows `progress` while `work` runs. */
async function withProgress(work) {
  progress = { count: 0, total: null, isStopped: false }
  // A redraw after each job would slow the sweep down.
  const timer = setInterval(page.draw, 250)
  page.draw()
  try {
    return await work()
  } finally {
    clearInterval(timer)
    progress = null
    page.draw()
  }
}

function throwIfStopped() {
  if (progress.isStopped) throw new Error('Stopped: the rest were left unchanged.')
}

/** Lists the jobs before any is changed, because a retried job can come back further down the list. */
async function everyMatch(filter, max) {
  const firstRows = new Map()
  let cursor = null
  let seen = 0
  do {
    const found = await get(`/v1/jobs${query({ ...filter, limit: Math.min(pageSize, max - seen), cursor })}`)
    if (found.missing) throw new Error('Some nodes do not answer.')
    throwIfStopped()
    for (const row of found.items) if (!firstRows.has(row.id)) firstRows.set(row.id, row)
    seen += found.items.length
    progress.count += found.items.length
    cursor = found.next
  } while (cursor && seen < max)
  return { rows: [...firstRows.values()], hasMore: Boolean(cursor) }
}

/** `find` returns the `rows` to change, and `hasMore` if it stopped before the end of the list. */
async function perform({ send, batchesOf, leavesOut, lacksStep, whySpared, done, more }, find) {
  const tally = { changed: 0, descendants: 0, spared: [], withoutStep: 0, skipped: 0, trouble: null }
  const change = async (row) => {
    if (leavesOut?.(row)) return tally.spared.push(row)
    try {
      const { cancelledChildren = 0 } = await send(row)
      tally.descendants += cancelledChildren
      tally.changed++
    } catch (error) {
      if (isSpared(error)) tally.spared.push(row)
      else if (lacksStep?.(error)) tally.withoutStep++
      else if ([404, 409].includes(error.status) && error.code !== 'upgrade_pending') tally.skipped++
      else tally.trouble = error.message
    }
  }
  const changeAll = async () => {
    const { rows, hasMore } = await find()
    Object.assign(progress, { count: 0, total: rows.length })
    for (const batch of batchesOf(rows)) {
      if (tally.trouble) return
      throwIfStopped()
      await Promise.all(batch.map(change))
      progress.count += batch.length
    }
    if (hasMore) tally.trouble ??= more
  }

  await withProgress(changeAll).catch((error) => (tally.trouble = error.message))
  report(tally, done, whySpared)
}

function report({ changed, descendants, spared, withoutStep, skipped, trouble }, done, whySpared) {
  const others = spared.filter((row) => !isOvertaken(row))
  const overtaken = spared.length - others.length
  const outcomes = [
    `${plural(changed, 'job')} ${done}${descendants > 0 ? `, with ${plural(descendants, 'descendant')}` : ''}`,
    others.length > 0 && `${exact(others.length)} left alone (${whySpared ?? reasonsToSpare(others)})`,
    overtaken > 0 && `${exact(overtaken)} left alone (overtaken in a sequence)`,
    withoutStep > 0 && `${exact(withoutStep)} left alone (no such step, or it would add children again)`,
    skipped > 0 && `${exact(skipped)} had changed meanwhile`
  ].filter(Boolean)
  const tone = trouble ? 'bad' : outcomes.length > 1 ? 'warn' : 'good'
  tell(`${outcomes.join('; ')}. ${trouble ?? ''}`, tone)
}
