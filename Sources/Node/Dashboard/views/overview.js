// The problems that need attention, followed by the main metrics over time.

import { h } from '../dom.js'
import { query } from '../api.js'
import { bytes, count, exact, milliseconds, percent, plural, span } from '../format.js'
import { endedAlerts, firingIn, lastMinute, live, line, Past, perMinute } from '../live.js'
import { plot, shadeLegend, tableSwitch } from '../plot.js'
import { empty, meter, problem, rangeSelector, section, shape, share, state, stateIn, table } from '../parts.js'
import { concernsOf, isLate, needsAttention, readRefusal, remedyOf, textOf } from '../trouble.js'
import { errorList, loadErrors } from './errors.js'

const numbers = ['No', 'One', 'Two', 'Three', 'Four', 'Five', 'Six', 'Seven', 'Eight', 'Nine']

let errors = null
/** The ended alerts. Without the role admin it has no data, and the page does without. */
let ended = null
const past = new Past()

export const overview = {
  title: 'Overview',
  open() {
    errors = loadErrors()
    ended = endedAlerts('1d')
    return () => {
      errors.stop()
      ended.stop()
      past.choose('1h')
    }
  },
  trouble: () => {
    const all = concernsOf(live.now)
    return [all.filter(needsAttention).length, all[0]?.tone ?? 'good']
  },
  draw() {
    const { now } = live
    if (!now) return problem(readRefusal()) ?? h.p({ class: 'waiting' }, 'Loading…')
    return [
      verdict(now),
      plots(now),
      h.div(
        { class: 'columns' },
        h.div({ class: 'stack' }, breakers(now), queues(now)),
        errorList(errors, without(now)),
        h.div({ class: 'stack' }, nodes(now), services(now))
      )
    ]
  }
}

/** A longer text, such as one with a long queue name, would fill a phone as a heading. */
const headingMax = 80

const noVerdict = (title) => h.section({ class: 'verdict idle', 'aria-label': 'Health' }, shape('idle'), h.h1(title))

function verdict(now) {
  if (live.link === 'lost') return noVerdict('Health is unknown')
  const all = concernsOf(now)
  if (all[0]?.severity === 'unknown') return noVerdict('Checking the cluster…')

  const found = all.filter(needsAttention)
  const others = all.filter((concern) => !needsAttention(concern))
  const tone = found[0]?.tone ?? 'good'
  const link = ({ place }) => place && h.a({ href: place.href }, place.advice)
  const entry = (item) => h.li({ key: item.text }, state(item.tone, textOf(item)), link(item), remedyOf(item))
  const aside = (item) => h.p({ class: 'aside', key: item.text }, h.b('Note: '), textOf(item), remedyOf(item))
  const isList = found.length > 1 || found[0]?.text.length > headingMax
  const things = found.length === 1 ? 'thing needs' : 'things need'
  const title = isList
    ? `${numbers[found.length] ?? exact(found.length)} ${things} attention`
    : (found[0]?.text ?? 'All is well')
  return h.section(
    { class: `verdict ${tone}`, 'aria-label': 'Health' },
    shape(tone),
    h.h1(title),
    h.p({ class: 'score' }, h.b(now.health.score), ' of 100'),
    found.length === 0 && h.p('Nothing needs attention.'),
    found.length === 1 && !isList && h.p(link(found[0]), remedyOf(found[0])),
    isList && h.ul(found.map(entry)),
    others.map(aside),
    lastDay(now)
  )
}

function lastDay(now) {
  const from = Date.parse(now.time) - 86_400_000
  const number = ended.data?.filter(({ end }) => end > from).length
  return (
    number > 0 &&
    h.div({ class: 'earlier' }, h.a({ href: '#/alerts?range=1d' }, `${plural(number, 'alert')} ended in the last day`))
  )
}

function choose(range) {
  const former = ended
  former.stop()
  // The banner needs a day. It keeps its link while the new list loads.
  ended = endedAlerts(range === '1h' ? '1d' : range)
  ended.data = former.data
  past.choose(range)
}

/** The alerts that have fired since `from`. None without the ended ones, or unshaded times would pass for quiet. */
function alertsSince(from, now) {
  if (!ended.data) return []
  const firing = firingIn(now).map(({ rule, since }) => ({ rule, start: Date.parse(since), end: Infinity }))
  return [...firing, ...ended.data.filter(({ end }) => end > from)]
}

function charts({ metrics, queues, queuesComplete, cache }, shown) {
  const sum = (name) => queues.reduce((total, queue) => total + (queue[name] ?? 0), 0)
  const one = (name, key, tone) => ({ name, values: line(key, shown), tone })
  const completed = perMinute((document) =>
    document.queuesComplete ? document.queues.reduce((total, queue) => total + queue.completedTotal, 0) : null
  )
  const ofJobs = (value, note) =>
    queuesComplete ? { value, note } : { value: 'Unknown', note: 'not all queues answer' }
  return [
    {
      title: 'Requests per minute',
      value: count(metrics.requestsPerMinute),
      note: `${plural(metrics.activeUsers, 'user')} in 5 min`,
      lines: [one('requests', 'requests')],
      format: count,
      top: 10
    },
    {
      title: 'Errors per minute',
      value: count(metrics.errorsPerMinute),
      note: metrics.requestsPerMinute ? `${percent(metrics.errorRate)} of requests` : 'no requests',
      lines: [one('errors', 'errors', 'bad')],
      format: count,
      top: 10
    },
    {
      title: 'Response time',
      value: metrics.requestsPerMinute ? milliseconds(metrics.avgResponseTime) : '–',
      note: metrics.requestsPerMinute ? `95% within ${milliseconds(metrics.p95ResponseTime)}` : 'no requests',
      lines: [one('average', 'responseTime'), one('95%', 'p95ResponseTime')],
      format: milliseconds,
      top: 10
    },
    {
      title: 'Cache hit rate',
      value: cache.readsPerMinute > 0 ? percent(metrics.cacheHitRate) : '–',
      note: `${count(cache.readsPerMinute)} reads per minute`,
      lines: [one('hits', 'cacheHitRate')],
      format: percent,
      top: 1
    },
    {
      title: 'Ready jobs',
      ...ofJobs(count(sum('ready')), `${count(sum('held'))} held, ${count(sum('leased'))} leased`),
      lines: [one('ready', 'jobsReady'), one('held', 'jobsHeld', 'warn')],
      format: count,
      top: 10
    },
    {
      title: 'Jobs completed per minute',
      ...ofJobs(count(completed), `${count(sum('dead'))} dead`),
      lines: [
        one('completed', 'jobsCompleted'),
        one('failed', 'jobsFailed', 'bad'),
        one('expired', 'jobsExpired', 'warn')
      ],
      format: count,
      top: 10
    },
    hasRedisTraffic(shown) && {
      title: 'Redis commands per minute',
      value: count(lastMinute('redisCommands')),
      note: `${plural(Math.round(lastMinute('redisErrors')), 'error')} per minute`,
      lines: [one('commands', 'redisCommands'), one('errors', 'redisErrors', 'bad')],
      format: count,
      top: 10,
      isWide: true
    }
  ].filter(Boolean)
}

const hasRedisTraffic = (shown) => ['redisCommands', 'redisErrors'].some((name) => line(name, shown).some(Boolean))

/** Names the nodes whose figures are missing; false if there are none. */
export function without({ members }) {
  const silent = members.filter((member) => !member.answers).map((member) => member.id)
  return silent.length > 0 && `without ${silent.join(', ')}`
}

function plots(now) {
  const shown = past.data
  const times = shown?.times ?? []
  const alerts = times.length > 1 ? alertsSince(times[0], now) : []
  return h.section(
    { class: 'plots', 'aria-label': 'Over time' },
    h.header(
      h.h2('Over time'),
      rangeSelector(past.range, choose),
      alerts.length > 0 && shadeLegend(),
      tableSwitch()
    ),
    without(now) && h.p({ class: 'partial' }, `Counted ${without(now)}.`),
    charts(now, shown).map((chart) =>
      h.article(
        { class: `card chart ${chart.isWide ? 'wide' : ''}`, key: chart.title },
        h.h3(chart.title),
        h.p({ class: 'value' }, chart.value, h.small(chart.note)),
        times.length > 1 && plot({ ...chart, times, alerts })
      )
    )
  )
}

const nodeStates = { suspect: ['warn', 'Silent'], unreachable: ['bad', 'Unreachable'], left: ['warn', 'Stopped'] }

/** `[tone, word]` of a node, the same in every view. */
export const nodeState = (name, answers) =>
  name !== 'alive' ? (nodeStates[name] ?? ['idle', name]) : answers ? ['good', 'Alive'] : ['warn', 'No response']

/**
 * The share of `cache.memory` that a node uses, rounded as in `tribe status`. It never warns, because a full cache that
 * evicts is healthy.
 * @param {?{ memoryUsed: number, memoryBudget: number }} figures A node's figures in the cluster's status.
 */
export function memoryMeter(figures) {
  if (!figures) return '–'
  const percentage = Math.floor((figures.memoryUsed * 100) / Math.max(figures.memoryBudget, 1))
  return meter(percentage / 100, `${percentage}%`, Infinity)
}

const figuresOf = (id) => live.status?.data?.nodes?.find((node) => node.id === id)?.figures

function nodes({ members }) {
  return section(
    'Nodes',
    { actions: h.a({ href: '#/cluster' }, 'Cluster') },
    table(
      'Nodes',
      [
        { name: 'Node', cell: (member) => h.b(member.id) },
        { name: 'State', cell: (member) => state(...nodeState(member.state, member.answers)) },
        { name: 'Memory', cell: (member) => memoryMeter(member.answers && figuresOf(member.id)) }
      ],
      members,
      (member) => member.id
    )
  )
}

export const breakerStates = {
  closed: ['good', 'Closed'],
  half_open: ['warn', 'Half open'],
  open: ['bad', 'Open'],
  forced_open: ['bad', 'Forced open'],
  disabled: ['idle', 'Disabled'],
  observe: ['idle', 'Observing']
}

function breakers(now) {
  const { breakers } = now
  const odd = breakers.filter((breaker) => breaker.state !== 'closed')
  return section(
    'Breakers',
    {
      note: breakers.length > 0 && `${breakers.length - odd.length} of ${breakers.length} closed`,
      actions: h.a({ href: '#/breakers' }, 'All')
    },
    odd.length === 0
      ? empty(
          without(now)
            ? 'None is open on the nodes that answer.'
            : breakers.length === 0
              ? 'No breakers yet.'
              : 'All calls go through.'
        )
      : table(
          'Breakers that are not closed',
          [
            { name: 'Service', cell: (breaker) => h.b(breaker.name) },
            { name: 'State', cell: (breaker) => stateIn(breakerStates, breaker.state) },
            { name: 'Refused', number: true, cell: (breaker) => count(breaker.deniedTotal) }
          ],
          odd.slice(0, 6),
          (breaker) => breaker.name
        )
  )
}

/** A job that has been ready for longer than this is late. */
const lateSeconds = 900

function queues({ queues, queuesComplete }) {
  const weight = ({ oldestSeconds, deadRecently, ready, held, retrying }) =>
    oldestSeconds * 1e6 + deadRecently * 1e3 + ready + held + retrying
  // Jobs that retry are not ready, so by its weight alone a failing queue would look idle.
  const needsLook = (queue) => queue.retrying > 0 || queue.oldestSeconds > lateSeconds || isLate(queue.name)
  const busiest = [...queues].sort((a, b) => needsLook(b) - needsLook(a) || weight(b) - weight(a)).slice(0, 6)
  const jobsIn = (wanted) => (queue) =>
    queue[wanted] > 0
      ? h.a({ href: `#/jobs${query({ queue: queue.name, state: wanted })}` }, count(queue[wanted]))
      : '0'
  return section(
    'Queues',
    { actions: h.a({ href: '#/jobs?tab=queues' }, 'All') },
    !queuesComplete && empty('Some job partitions do not answer, so their queues are not shown.'),
    queues.length === 0
      ? queuesComplete && empty('No jobs yet.')
      : table(
          'Queues',
          [
            {
              name: 'Queue',
              cell: (queue) => h.a({ href: `#/queue/${encodeURIComponent(queue.name)}` }, queue.name)
            },
            { name: 'Ready', number: true, cell: (queue) => count(queue.ready) },
            busiest.some(({ held }) => held > 0) && { name: 'Held', number: true, cell: jobsIn('held') },
            {
              name: 'Oldest',
              number: true,
              cell: (queue) =>
                queue.ready > 0
                  ? queue.oldestSeconds > lateSeconds
                    ? state('warn', span(queue.oldestSeconds))
                    : span(queue.oldestSeconds)
                  : '–'
            },
            { name: 'Retrying', number: true, cell: jobsIn('retrying') },
            { name: 'Dead', number: true, cell: jobsIn('dead') }
          ].filter(Boolean),
          busiest,
          (queue) => queue.name
        )
  )
}

function services({ metrics }) {
  const rows = Object.entries(metrics.operations)
  return (
    rows.length > 0 &&
    section(
      'Calls to other services',
      { note: 'last minute', actions: h.a({ href: '#/application' }, 'All') },
      table(
        'Calls to other services',
        [
          { name: 'Service', cell: ([name]) => h.b(name) },
          { name: 'Calls', number: true, cell: ([, figures]) => count(figures.calls) },
          { name: 'Failed', number: true, cell: ([, figures]) => share(figures.errors / figures.calls) },
          { name: 'Average', number: true, cell: ([, figures]) => milliseconds(figures.avgTime) }
        ],
        rows.slice(0, 8),
        ([name]) => name
      )
    )
  )
}
