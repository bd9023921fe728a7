// Schedules, and the rules of queues.

import { h } from '../dom.js'
import { get, post, query, segment } from '../api.js'
import { ago, full, plural } from '../format.js'
import { live } from '../live.js'
import { ask, attempt, button, empty, guarded, problem, section, state, table } from '../parts.js'

/** Under the name of a queue: a line for where it is pushed, and one for its limits. Its page has them in full. */
export function rulesOf({ push, concurrency, rate, ordered, breaker }) {
  const target = push && `pushed${push.origin ? ` to ${push.origin}` : ''}`
  const limits = [
    concurrency && `${concurrency} at once`,
    rate && `${rate.count} per ${rate.per}`,
    ordered && 'ordered',
    breaker && `breaker ${breaker}`
  ].filter(Boolean)
  return [target, limits.join(', ')].filter(Boolean).map((text) => h.small({ class: 'brief', title: text }, text))
}

const when = (time) => (time ? h.time({ datetime: time, title: full(time) }, ago(time)) : '–')

/** The rows of a list. Those from before an outage would pass for current ones. */
export const itemsOf = (list) => (list.problem ? [] : (list.data?.items ?? []))

/** The error of a list, or a warning if some job partitions did not answer it. Null if the list is complete. */
export const gaps = (list, what) =>
  problem(
    list.problem ??
      (list.data?.missing && { message: `Some ${what} may be missing: not all nodes answer.` })
  ) ?? null

/** Only this many of the latest dead jobs are searched for those of schedules. */
const deadJobsMax = 200

/** The page of schedules. One whose job has died since its last tick has the id of that `deadJob`. */
export async function loadSchedules(signal) {
  const schedules = await get('/v1/schedules', signal)
  if (schedules.items.length === 0) return schedules

  const dead = await get(`/v1/jobs?state=dead&limit=${deadJobsMax}`, signal)
  const isLatestOf = ({ id, queue, last, createdAt }, job) =>
    job.queue === queue &&
    job.tags.includes(`schedule:${id}`) &&
    Date.parse(job.enqueuedAt) >= Date.parse(last ?? createdAt)
  const items = schedules.items.map((row) => ({ ...row, deadJob: dead.items.find((job) => isLatestOf(row, job))?.id }))
  return { ...schedules, items }
}

/** The health issue that says that pushes or schedules stand still, if there is one. */
export const stall = () => live.now?.health.issues.find(({ rule }) => rule === 'jobs-stalled')

/** Until an upgrade is finished, a schedule has no `joinedTicks`, and a limit lets its runs overlap in any case. */
const isOneAtATime = ({ overlap, job, joinedTicks }) => !overlap && (!job.limit || joinedTicks !== undefined)

function overlapOf(row) {
  const rules = [isOneAtATime(row) && 'one at a time', row.job.limit && `limited by ${row.job.limit.key}`]
  return rules.filter(Boolean).join(', ') || 'runs may overlap'
}

const joinedOf = ({ joinedTicks }) =>
  joinedTicks > 0 && h.small({ class: 'rules' }, `${plural(joinedTicks, 'tick')} joined a waiting job`)

const columns = [
  {
    name: 'Schedule',
    cell: ({ id, queue, deadJob }) => [
      h.a({ href: `#/jobs${query({ queue, tag: `schedule:${id}` })}`, class: 'name' }, id),
      deadJob && h.div(h.a({ href: `#/jobs/${deadJob}` }, state('bad', 'Its job died'))),
      h.div({ class: 'phone' }, h.small({ class: 'rules' }, `in ${queue}`))
    ]
  },
  { name: 'Queue', class: 'more', cell: (row) => row.queue },
  { name: 'Job', class: 'more', cell: (row) => [row.job.type, h.small({ class: 'rules' }, overlapOf(row))] },
  { name: 'When', class: 'more', cell: (row) => [h.code(row.cron), ` ${row.timeZone}`] },
  { name: 'Last', class: 'more', cell: (row) => [when(row.last), joinedOf(row)] },
  { name: 'Next', cell: (row) => (row.paused ? state('idle', 'Paused') : when(row.next[0])) }
]

export function scheduleTable(schedules) {
  const rows = itemsOf(schedules)
  const trouble = gaps(schedules, 'schedules')
  const note = schedules.data?.next ? `the first ${rows.length}` : plural(rows.length, 'schedule')
  const buttons = { name: '', class: 'actions', cell: (row) => actions(row, schedules) }
  return section(
    'Schedules',
    { key: 'schedules', note: rows.length > 0 && note },
    trouble,
    rows.length > 0
      ? [
          stall() && problem({ message: stall().text }),
          table('Schedules', [...columns, buttons], rows, (row) => `${row.id}\n${row.queue}`)
        ]
      : !trouble && empty(schedules.data ? 'No schedules yet.' : 'Loading…')
  )
}

function actions(row, schedules) {
  const { id, queue, paused, job, next } = row
  const action = (label, word, text, question) => {
    const path = `/v1/queues/${segment(queue)}/schedules/${segment(id)}/${word}`
    const onclick = guarded(path, async () => {
      if (question && !(await ask(question))) return
      await attempt(() => post(path), text)
      await schedules.refresh()
    })
    return button(question ? `${label}…` : label, onclick, { 'aria-label': `${label} ${id}` })
  }
  const afterwards = next[0] ? `The schedule still runs again on ${full(next[0])}.` : 'The schedule stays as it is.'
  const turn = isOneAtATime(row) ? ' It waits for any earlier run to end.' : ''
  const text = `This enqueues one extra job, ${job.type}, in ${queue}.${turn} ${afterwards}`
  return [
    action('Run now', 'run', `The job of ${id} is enqueued.`, { title: `Run ${id} now?`, text, action: 'Run now' }),
    paused ? action('Resume', 'resume', `${id} has been resumed.`) : action('Pause', 'pause', `${id} is paused.`)
  ]
}
