// The metrics that applications report: routes, database queries, calls to other services and custom metrics.

import { h } from '../dom.js'
import { get, query, segment } from '../api.js'
import { ago, count, exact, milliseconds, percent } from '../format.js'
import { live, page, Resource } from '../live.js'
import { plot, tableSwitch } from '../plot.js'
import { button, empty, problem, section, share, state, table } from '../parts.js'
import { errorList, loadErrors } from './errors.js'
import { isOutboxGauge } from './outbox.js'

const rowsMax = 25
/** Milliseconds between two points of a plot, and the least number of points. */
const step = 10_000
const pointsMin = 7

let report = null
let errors = null
let history = null
/** The series whose plots are shown, as `/v1/metrics/history` names it. */
let shown = null
/** By table: `{ by, isRising, isWhole }`. */
const orders = {}

export const application = {
  title: 'Application',
  open(here) {
    report = new Resource((signal) => get('/v1/metrics/application', signal), 5_000)
    errors = loadErrors()
    adopt(here)
    return () => {
      report.stop()
      errors.stop()
      adopt({})
    }
  },
  moved: adopt,
  draw() {
    const { data } = report
    return [
      h.h1({ class: 'unseen' }, 'Application'),
      problem(report.problem),
      data?.missing.length > 0 &&
        h.p({ class: 'issues card' }, state('warn', `Not included (no response): ${data.missing.join(', ')}`)),
      data
        ? h.div({ class: `split ${shown ? 'open' : ''}` }, h.div({ class: 'stack' }, tables(data)), shown && details())
        : !report.problem && empty('Loading…')
    ]
  }
}

function adopt({ item }) {
  history?.stop()
  shown = item
  history = item ? new Resource((signal) => get(`/v1/metrics/history${query({ series: item })}`, signal), step) : null
  if (item && innerWidth < 1200) scrollTo(0, 0)
}

// MARK: Tables

const figure = (name, value, form, more) => ({ name, value, number: true, cell: (row) => form(value(row)), ...more })
const labelsOf = ({ labels = {} }) => Object.entries(labels).map(([name, value]) => `${name}=${value}`)

const named = (name) => ({
  name,
  class: 'rest',
  value: (row) => row.name,
  cell: (row) => [
    h.a(
      { href: `#/application/${segment(row.series)}`, 'aria-current': row.series === shown && 'true' },
      row.name.split(/(?=\/)/).map((part) => [h.wbr(), part])
    ),
    labelsOf(row).map((label) => h.span({ class: 'tag' }, label))
  ]
})

const timed = (name, trouble = 'Failed') => [
  named(name),
  figure('Per min', (row) => row.count, count),
  trouble && figure(trouble, (row) => (row.count > 0 ? (row.errors ?? row.slow) / row.count : null), share),
  figure('Median', (row) => row.median, milliseconds, { class: 'more' }),
  figure('95%', (row) => row.p95, milliseconds),
  figure('Per hour', (row) => row.lastHour.count, count, { class: 'more id' }),
  figure('Hourly average', (row) => row.lastHour.average, milliseconds, { class: 'more id' })
].filter(Boolean)

/** Custom values may be fractions, or negative. */
const amount = (value) => (Math.abs(value) < 1 && value ? String(Number(value.toPrecision(3))) : exact(value))

function tables({ routes, queries, operations, custom }) {
  // Outboxes are shown under Jobs.
  const of = (kind, rows = custom.filter((row) => row.kind === kind && !isOutboxGauge(row))) =>
    rows.map((row) => ({ ...row, series: `${kind}:${row.name}` }))
  const database = queries.lastHour.count > 0 ? [{ ...queries, name: 'All queries', series: 'queries' }] : []
  const counters = [
    named('Counter'),
    figure('Per min', (row) => row.sum, amount),
    figure('Per hour', (row) => row.lastHour.sum, amount)
  ]
  const gauges = [named('Gauge'), figure('Value', (row) => row.value, amount), figure('Set', (row) => row.time, ago)]
  return [
    sorted('Routes', timed('Route'), of('request', routes), '95%', 'Wrap your handlers in withMetrics.'),
    errorList(errors),
    sorted('Database', timed('Queries', 'Over 1 s'), database, '95%', 'Call track.query after each query.'),
    sorted('Other services', timed('Service'), of('operation', operations), '95%', 'Call track.operation.'),
    sorted('Timings', timed('Timing', null), of('timing'), '95%'),
    sorted('Counters', counters, of('counter'), 'Counter'),
    sorted('Gauges', gauges, of('gauge'), 'Gauge')
  ]
}

/** A table that a click on a heading sorts. Without rows it shows `advice`, or nothing. */
function sorted(title, columns, rows, by, advice) {
  if (rows.length === 0) return advice && section(title, { key: title }, empty(`Nothing in the last hour. ${advice}`))
  const order = (orders[title] ??= { by, isRising: by === columns[0].name })
  const change = (members) => () => {
    Object.assign(order, members)
    page.draw()
  }
  const { value } = columns.find((column) => column.name === order.by)
  // Rows without a value come last in both directions.
  const compare = (a, b) => (a == null) - (b == null) || ((a > b) - (a < b)) * (order.isRising ? 1 : -1)
  rows.sort((a, b) => compare(value(a), value(b)) || compare(a.lastHour?.average, b.lastHour?.average))
  const headed = columns.map((column) => {
    const isChosen = column.name === order.by
    return {
      ...column,
      sort: isChosen && (order.isRising ? 'ascending' : 'descending'),
      onSort: change({ by: column.name, isRising: isChosen ? !order.isRising : !column.number })
    }
  })
  return section(
    title,
    { key: title, note: by === '95%' && 'last minute' },
    table(title, headed, order.isWhole ? rows : rows.slice(0, rowsMax), (row) => `${row.name} ${labelsOf(row)}`),
    rows.length > rowsMax &&
      h.p(
        { class: 'pages' },
        button(order.isWhole ? 'Show fewer' : `Show all ${exact(rows.length)}`, change({ isWhole: !order.isWhole }))
      )
  )
}

// MARK: Plots

/** By kind of series: `[title, value of a point, format, tone]`. */
function charts(kind) {
  const perMinute = (member) => (point) => ((point?.[member] ?? 0) * 60_000) / step
  const average = (point) => point?.average
  if (kind === 'gauge') return [['Value', average, amount]]
  if (kind === 'counter') return [['Added per minute', perMinute('sum'), amount]]
  const failed = (point) => point && point.errors / point.count
  return [
    ['Average time', average, milliseconds],
    [`${{ request: 'Requests', queries: 'Queries' }[kind] ?? 'Calls'} per minute`, perMinute('count'), count],
    kind !== 'timing' && [kind === 'queries' ? 'Over 1 s' : 'Failed', failed, percent, 'bad']
  ].filter(Boolean)
}

function details() {
  const [kind, ...rest] = shown.split(':')
  const name = rest.join(':')
  const points = new Map((history.data?.items ?? []).map((point) => [Date.parse(point.time), point]))
  // By the node's clock. The current step is left out, because its rate would look like a drop.
  const end = Math.floor(Date.parse(live.now?.time) / step) * step - step
  const length = Math.max(pointsMin, (end - Math.min(...points.keys())) / step + 1)
  const times = Array.from({ length }, (_, index) => end - (length - 1 - index) * step)
  const hasLabels = report.data.custom.some((row) => row.kind === kind && row.name === name && labelsOf(row).length > 0)
  return section(
    name || 'All queries',
    {
      class: 'card details',
      note: hasLabels && 'all labels together',
      actions: [tableSwitch(), h.a({ class: 'quiet', href: '#/application', 'aria-label': 'Close the plots' }, 'Close')]
    },
    problem(history.problem),
    points.size === 0 || times.length === 0
      ? !history.problem && empty(history.data && live.now ? 'Nothing in the last hour.' : 'Loading…')
      : charts(kind).map(([title, value, format, tone]) => {
          const lines = [{ name: title, values: times.map((time) => value(points.get(time))), tone }]
          return [h.h3(title), plot({ title, times, lines, format, top: tone ? 0.1 : 1 })]
        })
  )
}
