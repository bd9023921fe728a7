// Schedules, and the rules of queues.

import { h } from '../dom.js'
import { post, query, segment } from '../api.js'
import { ago, full, plural } from '../format.js'
import { attempt, button, guarded, problem, section, state, table } from '../parts.js'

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

/** The error of a list, or a warning if some job partitions did not answer it. Null if the list is complete. */
export const gaps = (list, what) =>
  problem(
    list.problem ??
      (list.data?.missing && { message: `Some ${what} may be missing: not all nodes answer.` })
  ) ?? null

/** Nothing while there are no schedules. */
export function scheduleTable(schedules) {
  const rows = schedules.data?.items ?? []
  const history = ({ id, queue }) => `#/jobs${query({ queue, tag: `schedule:${id}` })}`
  return (
    rows.length > 0 &&
    section(
      'Schedules',
      { note: schedules.data.next ? `the first ${rows.length}` : plural(rows.length, 'schedule') },
      gaps(schedules, 'schedules'),
      table(
        'Schedules',
        [
          {
            name: 'Schedule',
            cell: (row) => [
              h.a({ href: history(row), class: 'name' }, row.id),
              h.div({ class: 'phone' }, h.small({ class: 'rules' }, `in ${row.queue}`))
            ]
          },
          { name: 'Queue', class: 'more', cell: (row) => row.queue },
          { name: 'Job', class: 'more', cell: (row) => row.job.type },
          { name: 'When', class: 'more', cell: (row) => [h.code(row.cron), ` ${row.timeZone}`] },
          { name: 'Last', class: 'more', cell: (row) => when(row.last) },
          { name: 'Next', cell: (row) => (row.paused ? state('idle', 'Paused') : when(row.next[0])) },
          { name: '', class: 'actions', cell: (row) => actions(row, schedules) }
        ],
        rows,
        (row) => `${row.id}\n${row.queue}`
      )
    )
  )
}

function actions({ id, queue, paused }, schedules) {
  const action = (label, word, text) => {
    const path = `/v1/queues/${segment(queue)}/schedules/${segment(id)}/${word}`
    const onclick = guarded(path, async () => {
      await attempt(() => post(path), text)
      await schedules.refresh()
    })
    return button(label, onclick, { 'aria-label': `${label} ${id}` })
  }
  return [
    action('Run now', 'run', `The job of ${id} is enqueued.`),
    paused ? action('Resume', 'resume', `${id} has been resumed.`) : action('Pause', 'pause', `${id} is paused.`)
  ]
}
