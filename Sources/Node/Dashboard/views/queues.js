// The table of queues.

import { h } from '../dom.js'
import { get, post, query, segment } from '../api.js'
import { count, exact, plural, span } from '../format.js'
import { live, line, perMinute, Resource } from '../live.js'
import { attempt, button, empty, section, state, table } from '../parts.js'
import { isLate } from '../trouble.js'
import { jobStates } from './job.js'
import { gaps, itemsOf, rulesOf } from './schedules.js'

/** The most queues that are read. */
const queuesMax = 1_000
/** Of the queues beyond these, the table has only those in trouble. */
const rowsMax = 100
/** After jobs have been ready for this long, a list of queues looks for missing workers. */
const waitSecondsMax = 30
/** Finding the types that lack a worker costs a page of jobs, so only this many queues are asked. */
const suspectsMax = 10

/** @param {AbortSignal} signal */
export const loadQueues = (signal) => get(`/v1/queues?limit=${queuesMax}`, signal)

/** A `Map` from a queue to the types of its ready jobs that no worker asks for. @type {?Resource} */
let unserved = null

/**
 * Keeps `unservedTypes` up to date until the result is stopped.
 * @param {() => string[]} [names] Default: the queues whose jobs have waited longest.
 */
export function watchUnserved(names = suspects) {
  const load = (signal) => async (name) => {
    const answer = await get(`/v1/queues/${segment(name)}/unserved`, signal).catch(() => null)
    return [name, answer?.types]
  }
  unserved = new Resource(async (signal) => new Map(await Promise.all(names().map(load(signal)))), 5_000)
  return unserved
}

const suspects = () =>
  (live.now?.queues ?? [])
    .filter(({ oldestSeconds }) => oldestSeconds > waitSecondsMax)
    .sort((one, other) => other.oldestSeconds - one.oldestSeconds)
    .slice(0, suspectsMax)
    .map(({ name }) => name)

/** @type {(queue: import('./queue.js').Queue) => string[]} */
export const unservedTypes = ({ name, counts, paused }) =>
  (!paused && counts.ready > 0 && unserved?.data?.get(name)) || []

/** `queues`: a `Resource`. */
export function queueTable(queues) {
  const figures = new Map((live.now?.queues ?? []).map((queue) => [queue.name, queue]))
  const all = itemsOf(queues)
  const rows = all.filter((queue, index) => index < rowsMax || queueTrouble(queue))
  const total = `${queues.data?.next ? 'over ' : ''}${plural(all.length, 'queue')}`
  const note = rows.length < all.length ? `${rows.length} of ${total}` : total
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
    { key: 'queues', note: rows.length > 0 && !trouble && note },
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
            { name: 'State', cell: (queue) => queueState(queue) },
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

/**
 * The `[tone, word]` of a queue.
 * @param {import('./queue.js').Queue} queue
 * @returns {[string, string]}
 */
function conditionOf(queue) {
  if (queue.paused) return ['idle', 'Paused']
  const figures = figuresOf(queue.name)
  if (!figures) return ['idle', '–']
  if (awaitsTrialCall(queue)) return ['warn', `Breaker ${queue.breaker} awaits a trial call`]
  if (isBreakerOpen(queue)) return ['warn', `Breaker ${queue.breaker} is open`]
  if (lacksWorkers(queue)) return ['bad', 'No workers']
  if (figures.deadRecently > 0) return ['bad', 'Jobs dying']
  if (unservedTypes(queue).length > 0) return ['bad', 'Lacks a worker']
  if (queue.counts.ready > 0 && figures.oldestSeconds > 300) return ['warn', `${span(figures.oldestSeconds)} behind`]
  if (isLate(queue.name)) return ['warn', 'Jobs late']
  if (queue.counts.retrying > 0 && !rate(queue.name, 'completedTotal')) return ['warn', 'Jobs failing']
  return queue.counts.dead > 0 ? ['warn', 'Dead jobs'] : ['good', 'OK']
}

const figuresOf = (name) => live.now?.queues.find((queue) => queue.name === name)

const breakerStateOf = ({ breaker }) => live.now.breakers.find(({ name }) => name === breaker)?.state
const isBreakerOpen = (queue) => /open/i.test(breakerStateOf(queue))
const awaitsTrialCall = (queue) => breakerStateOf(queue) === 'half_open'

/** @param {import('./queue.js').Queue} queue */
export function lacksWorkers(queue) {
  const figures = figuresOf(queue.name)
  if (!figures || queue.paused || isBreakerOpen(queue)) return false
  const { ready, leased } = queue.counts
  return ready > 0 && leased === 0 && !figures.waitingWorkers && figures.oldestSeconds > waitSecondsMax
}

export const queueState = (queue) => [
  state(...conditionOf(queue)),
  !queue.paused &&
    figuresOf(queue.name) &&
    awaitsTrialCall(queue) &&
    h.small({ class: 'remedy' }, h.a({ href: '#/breakers' }, 'Reset it under Breakers'))
]

/** `warn` or `bad`, or null if the queue needs no attention. */
export function queueTrouble(queue) {
  const [tone] = conditionOf(queue)
  return tone === 'warn' || tone === 'bad' ? tone : null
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
