// Retrying and cancelling many jobs: the selected rows, or all that match the filter.

import { h } from '../dom.js'
import { get, query } from '../api.js'
import { exact, plural } from '../format.js'
import { page } from '../live.js'
import { ask, button, state, tell } from '../parts.js'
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

/** The most jobs changed at once. */
const sweepMax = 10_000
/** Jobs listed by one request. */
const pageSize = 1_000
/** Changes that are sent together. */
const batchSize = 100

/** The ids of the selected rows. */
export const selection = new Set()
let isSweeping = false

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
/** Nobody has looked at these jobs one by one, so it never forces a retry. */
const retryAll = {
  name: 'Retry',
  send: retryJob,
  fits: (row) => canRetry(row.state) && row.state !== 'completed',
  batchesOf: inOrderOfIds,
  leavesOut: (row) => row.replaced,
  warnings: (rows) => [
    `Jobs that are ${reasonsToSpare(rows)} are left alone.`,
    rows.some((row) => isOver(row.state)) && 'So are those whose sequence has gone on.'
  ],
  done: 'will run again',
  // Retried jobs can match again, so a second sweep could run them twice.
  more: 'More may match: the rest were left unchanged.'
}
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
  return retryJob(row, mayWait || row.state === 'completed' || Boolean(row.replaced))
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
  const line = (...parts) => h.p({ class: 'sweeps' }, parts)
  const offer = (change, question, find) =>
    button(question.action, async () => {
      const isConfirmed = await ask({ title: `${change.name} these jobs?`, tone: change.tone, ...question })
      if (isConfirmed) await perform(change, find).then(changed)
    })
  if (isSweeping) return line(state('busy', 'Working…'))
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
  const fitting = filter.state ? [retryAll, cancel].filter((change) => change.fits({ state: filter.state })) : []
  if (fitting.length === 0) return line('Select jobs to retry or cancel them.')
  const { type, queue, tag, parent, sequence, key, search } = filter
  const parts = Object.entries({
    'of type': type,
    in: queue,
    'of the sequence': sequence,
    'with the limit key': key,
    tagged: tag,
    'spawned by': parent,
    containing: search
  })
  const which = parts.map(([words, value]) => (value ? ` ${words} “${value}”` : '')).join('')
  const scope = `Every ${filter.state} job${which}, up to ${exact(sweepMax)} of them.`
  const questionOf = (change) => {
    const text = withWarnings(scope, change, [{ state: filter.state }])
    return change === retryAll && isDelayed(filter.state)
      ? { action: 'Run all now', title: 'Run these jobs now?', text }
      : { action: `${change.name} all`, text }
  }
  return line(
    'All that match:',
    fitting.map((change) => offer(change, questionOf(change), () => everyMatch(filter)))
  )
}

/** Lists the jobs before any is changed, because a retried job can come back further down the list. */
async function everyMatch(filter) {
  const firstRows = new Map()
  let cursor = null
  let seen = 0
  do {
    const found = await get(`/v1/jobs${query({ ...filter, limit: Math.min(pageSize, sweepMax - seen), cursor })}`)
    if (found.missing) throw new Error('Some nodes do not answer.')
    for (const row of found.items) if (!firstRows.has(row.id)) firstRows.set(row.id, row)
    seen += found.items.length
    cursor = found.next
  } while (cursor && seen < sweepMax)
  return { rows: [...firstRows.values()], hasMore: Boolean(cursor) }
}

/** `find` returns the `rows` to change, and `hasMore` if it stopped before the end of the list. */
async function perform({ send, batchesOf, leavesOut, done, more }, find) {
  const spared = []
  let changed = 0
  let descendants = 0
  let skipped = 0
  let trouble = null
  const change = async (row) => {
    if (leavesOut?.(row)) return spared.push(row)
    try {
      const { cancelledChildren = 0 } = await send(row)
      descendants += cancelledChildren
      changed++
    } catch (error) {
      if (isSpared(error)) spared.push(row)
      else if ([404, 409].includes(error.status)) skipped++
      else trouble = error.message
    }
  }
  isSweeping = true
  page.draw()

  try {
    const { rows, hasMore } = await find()
    for (const batch of batchesOf(rows)) {
      if (!trouble) await Promise.all(batch.map(change))
    }
    if (hasMore) trouble ??= more
  } catch (error) {
    trouble = error.message
  }

  isSweeping = false
  const others = spared.filter((row) => !isOvertaken(row))
  const overtaken = spared.length - others.length
  const outcomes = [
    `${plural(changed, 'job')} ${done}${descendants > 0 ? `, with ${plural(descendants, 'descendant')}` : ''}`,
    others.length > 0 && `${exact(others.length)} left alone (${reasonsToSpare(others)})`,
    overtaken > 0 && `${exact(overtaken)} left alone (overtaken in a sequence)`,
    skipped > 0 && `${exact(skipped)} had changed meanwhile`
  ].filter(Boolean)
  const tone = trouble ? 'bad' : outcomes.length > 1 ? 'warn' : 'good'
  tell(`${outcomes.join('; ')}. ${trouble ?? ''}`, tone)
}
