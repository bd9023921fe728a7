// The table of queues.

import { h } from '../dom.js'
import { post, query, segment } from '../api.js'
import { count, exact, plural, span } from '../format.js'
import { live, line, perMinute } from '../live.js'
import { attempt, button, empty, section, state, table } from '../parts.js'
import { jobStates } from './job.js'
import { gaps, rulesOf } from './schedules.js'

/** `queues`: a `Resource`. */
export function queueTable(queues) {
  const figures = new Map((live.now?.queues ?? []).map((queue) => [queue.name, queue]))
  // Counts from before an outage would pass for current ones.
  const rows = queues.problem ? [] : (queues.data?.items ?? [])
  const trouble = gaps(queues, 'queues')
  const shownRate = (member) => (queue) => count(rate(queue.name, member))
  const oldest = ({ name, counts }) =>
    counts.ready > 0 && figures.has(name) ? span(figures.get(name).oldestSeconds) : '–'
  const of = (wanted) => ({
    name: jobStates[wanted][1],
    number: true,
    cell: (queue) =>
      queue.counts[wanted] > 0
        ? h.a({ href: `#/jobs${query({ queue: queue.name, state: wanted })}` }, count(queue.counts[wanted]))
        : h.span({ class: 'zero' }, '0')
  })
  return section(
    'Queues',
    { note: rows.length > 0 && !trouble && plural(rows.length, 'queue') },
    trouble,
    rows.length === 0
      ? !trouble && empty(queues.data ? 'Queues appear here when the first job is enqueued.' : 'Loading…')
      : table(
          'Queues',
          [
            {
              name: 'Queue',
              cell: (queue) => [
                h.a({ href: `#/queue/${segment(queue.name)}`, class: 'name' }, queue.name),
                rulesOf(queue)
              ]
            },
            { name: 'State', cell: (queue) => queueState(queue, figures.get(queue.name)) },
            of('ready'),
            { name: 'Oldest', number: true, class: 'more', cell: oldest },
            { class: 'more', ...of('leased') },
            { class: 'more', ...of('held') },
            { class: 'more', ...of('retrying') },
            { class: 'more', ...of('scheduled') },
            of('dead'),
            { name: 'In / min', number: true, class: 'more', cell: shownRate('enqueuedTotal') },
            { name: 'Completed / min', number: true, class: 'more', cell: shownRate('completedTotal') },
            { name: 'Ready, last hour', class: 'wide more', cell: (queue) => spark(queue.name) },
            { name: '', class: 'actions', cell: (queue) => queueActions(queue, queues) }
          ],
          rows,
          (queue) => queue.name
        )
  )
}

const rate = (name, member) => perMinute((document) => document.queues.find((queue) => queue.name === name)?.[member])

export function queueState(queue, figures) {
  if (queue.paused) return state('idle', 'Paused')
  if (!figures) return state('idle', '–')
  const breaker = live.now.breakers.find(({ name }) => name === queue.breaker)
  if (/open/i.test(breaker?.state)) return state('warn', `Waits for ${queue.breaker}`)
  const oldest = figures.oldestSeconds
  if (queue.counts.ready > 0 && queue.counts.leased === 0 && !figures.waitingWorkers && oldest > 30)
    return state('bad', 'No workers')
  if (figures.deadRecently > 0) return state('bad', 'Jobs dying')
  if (queue.counts.ready > 0 && oldest > 300) return state('warn', `${span(oldest)} behind`)
  if (queue.counts.retrying > 0 && !rate(queue.name, 'completedTotal')) return state('warn', 'Jobs failing')
  return queue.counts.dead > 0 ? state('warn', 'Dead jobs') : state('good', 'OK')
}

function spark(name) {
  const values = line(`queue:${name}`)
  const highest = Math.max(0, ...values.map((value) => value ?? 0))
  // Keeps a single job from filling the whole height.
  const top = Math.max(4, highest)
  const points = values.flatMap((value, index) =>
    value == null ? [] : [`${((index / values.length) * 100).toFixed(1)},${(20 - (value / top) * 18).toFixed(1)}`]
  )
  return h.svg(
    {
      class: 'spark',
      viewBox: '0 0 100 21',
      preserveAspectRatio: 'none',
      role: 'img',
      'aria-label': `At most ${exact(highest)} in the last hour`
    },
    points.length > 1 && h.polyline({ points: points.join(' ') })
  )
}

export function queueActions(queue, queues) {
  const path = `/v1/queues/${segment(queue.name)}`
  const act = async (word, text) => {
    await attempt(() => post(`${path}/${word}`), text)
    queues.refresh()
  }
  return [
    queue.paused
      ? button('Resume', () => act('resume', `${queue.name} has been resumed.`), {
          'aria-label': `Resume ${queue.name}`
        })
      : button('Pause', () => act('pause', `${queue.name} is paused. Leased jobs will finish.`), {
          'aria-label': `Pause ${queue.name}`
        })
  ]
}
