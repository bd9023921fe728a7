// Retrying and cancelling many jobs: the selected rows, or all that match the filter.

import { h } from '../dom.js'
import { get, post, query } from '../api.js'
import { exact, plural } from '../format.js'
import { page } from '../live.js'
import { ask, button, state, tell } from '../parts.js'
import { canRetry, isOver } from './job.js'

/** The most jobs changed at once. */
const sweepMax = 10_000

/** The ids of the selected rows. */
export const selection = new Set()
let isSweeping = false

const changes = [
  { word: 'retry', name: 'Retry', done: 'will run again', fits: canRetry },
  { word: 'cancel', name: 'Cancel', done: 'cancelled', fits: (name) => !isOver(name), tone: 'danger' }
]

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
  const offer = (change, amount, text, work) => {
    const action = `${change.name} ${amount}`
    const title = `${change.name} these jobs?`
    return button(action, async () => {
      if (await ask({ title, text, action, tone: change.tone })) await perform(change, work).then(changed)
    })
  }
  if (isSweeping) return line(state('busy', 'Working…'))
  const chosen = rows.filter(({ id }) => selection.has(id))
  if (chosen.length === 0) selection.clear()
  else {
    const offers = changes.map((change) => {
      const some = chosen.filter((row) => change.fits(row.state))
      const jobs = plural(some.length, 'job')
      const text = `${jobs} of the ${chosen.length} selected.`
      return some.length > 0 && offer(change, jobs, text, (apply) => apply(some, true))
    })
    return line(`${chosen.length} selected:`, offers)
  }
  if (!filter.state) return line('Select jobs to retry or cancel them.')
  const { type, queue, tag, search } = filter
  const parts = Object.entries({ 'of type': type, in: queue, tagged: tag, containing: search })
  const which = parts.map(([words, value]) => (value ? ` ${words} “${value}”` : '')).join('')
  const text = `Every ${filter.state} job${which}, up to ${exact(sweepMax)} of them.`
  const fitting = changes.filter((change) => change.fits(filter.state))
  return line(
    'All that match:',
    fitting.map((change) => offer(change, 'all', text, (apply) => everyMatch(filter, apply)))
  )
}

async function everyMatch(filter, apply) {
  let [cursor, seen] = [null, 0]
  do {
    const found = await get(`/v1/jobs${query({ ...filter, limit: Math.min(100, sweepMax - seen), cursor })}`)
    if (found.missing) throw new Error('Some nodes do not answer.')
    await apply(found.items)
    seen += found.items.length
    cursor = found.next
  } while (cursor && seen < sweepMax)
  if (cursor) throw new Error('More may match: repeat this for the rest.')
}

async function perform({ word, done }, work) {
  let [changed, skipped, trouble] = [0, 0, null]
  const one = async ({ id, state: shown }, isStale) => {
    // A selected job may have completed since it was listed, and must not run twice.
    if (isStale && word === 'retry' && (await get(`/v1/jobs/${id}`)).state !== shown) return skipped++
    await post(`/v1/jobs/${id}/${word}`)
    changed++
  }
  const failed = (error) => ([404, 409].includes(error.status) ? skipped++ : (trouble = error))
  isSweeping = true
  page.draw()
  await work(async (rows, isStale) => {
    await Promise.all(rows.map((row) => one(row, isStale).catch(failed)))
    if (trouble) throw trouble
  }).catch((error) => (trouble = error))
  isSweeping = false
  const others = skipped > 0 ? `; ${exact(skipped)} had changed meanwhile` : ''
  const tone = trouble ? 'bad' : others ? 'warn' : 'good'
  tell(`${plural(changed, 'job')} ${done}${others}. ${trouble?.message ?? ''}`, tone)
}
