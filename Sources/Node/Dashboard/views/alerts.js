// Firing and ended alerts, silences, rules and the audit log.

import { h } from '../dom.js'
import { get, query, request, segment } from '../api.js'
import { ago, exact, full, plural, seconds, span } from '../format.js'
import { alertKey, endedAlerts, live, page, Resource } from '../live.js'
import {
  ask,
  attempt,
  button,
  empty,
  problem,
  ranges,
  rangeSelector,
  section,
  state,
  stateIn,
  table,
  tell
} from '../parts.js'
import { describe } from './changes.js'

const periods = [
  ['30m', '30 minutes'],
  ['2h', '2 hours'],
  ['8h', '8 hours'],
  ['1d', 'a day'],
  ['7d', 'a week']
]

let list = null
let log = null
let ended = null
/** The range of the ended alerts, and the index of the first one that is shown. */
let range = '14d'
let first = 0
/** Whether a link has asked for ended alerts that are yet to be scrolled to. */
let isLanding = false

export const alerts = {
  title: 'Alerts',
  trouble: () => {
    const firing = live.now.alerts.filter((alert) => alert.state === 'firing' && !alert.silenced)
    return [firing.length, firing.some((alert) => alert.severity === 'critical') ? 'bad' : 'warn']
  },
  open(here) {
    adopt(here)
    isLanding = Boolean(here.range)
    list = new Resource((signal) => get('/api/admin/alerts', signal), 3_000)
    log = new Resource((signal) => get('/v1/audit?limit=50', signal), 5_000)
    return () => {
      list.stop()
      log.stop()
      ended.stop()
    }
  },
  moved: adopt,
  draw: () => [h.h1({ class: 'unseen' }, 'Alerts'), firing(), silences(), history(), rules(), changes()]
}

function adopt(here) {
  range = Object.hasOwn(ranges, here.range) ? here.range : '14d'
  first = 0
  ended?.stop()
  ended = endedAlerts(range)
}

const refresh = () => {
  list.refresh()
  log.refresh()
}
const labelsOf = (labels) =>
  Object.entries(labels).map(([name, value]) =>
    h.span({ class: 'tag', key: name }, name === 'name' ? value : `${name} ${value}`)
  )
const severities = { critical: ['bad', 'Critical'], warning: ['warn', 'Warning'] }

function firing() {
  const rows = (list.data?.alerts ?? []).filter((alert) => alert.state === 'firing')
  rows.sort((a, b) => (b.severity === 'critical') - (a.severity === 'critical'))
  const test = async () => {
    const results = await attempt(async () => (await request('POST', '/api/admin/alerts/test', {})).json())
    if (!results) return
    await attempt(
      () => {
        const failed = results.targets.filter((target) => !target.taken)
        if (failed.length > 0) throw new Error(failed.map((target) => `${target.name}: ${target.failure}`).join('; '))
      },
      results.targets.length > 0
        ? `${plural(results.targets.length, 'target')} received the message.`
        : 'No target is configured, so alerts only appear here and in the log.'
    )
  }
  return section(
    'Firing',
    {
      note: list.data?.evaluator && `evaluated by ${list.data.evaluator}`,
      actions: [button('Send a test', test), button('Silence all…', () => silence(null, {}, 'all alerts'))]
    },
    problem(list.problem),
    rows.length === 0
      ? !list.problem && empty(list.data ? 'No alerts are firing.' : 'Loading…')
      : h.ul(
          { class: 'firing' },
          rows.map((alert) =>
            h.li(
              { key: alert.rule + JSON.stringify(alert.labels) },
              h.p(stateIn(severities, alert.severity), h.b(alert.summary), labelsOf(alert.labels)),
              h.p(
                h.code(alert.rule),
                h.time(
                  { datetime: alert.since, title: full(alert.since) },
                  `for ${ago(alert.since).replace(' ago', '')}`
                ),
                alert.silenced && h.span('silenced'),
                alert.waitingFor.length > 0 && state('warn', `not delivered yet to ${alert.waitingFor.join(', ')}`)
              ),
              !alert.silenced &&
                button('Silence…', () => silence(alert.rule, alert.labels, alert.summary), {
                  'aria-label': `Silence: ${alert.summary}`
                })
            )
          )
        )
  )
}

const pageSize = 10

/** Scrolls to the ended alerts, once the firing ones above them are drawn. */
function land() {
  if (!isLanding || ![list, ended].every(({ data, problem }) => data || problem)) return
  isLanding = false
  document.querySelector('.ended').scrollIntoView({ block: 'nearest' })
}

function history() {
  queueMicrotask(land)
  const all = ended.data ?? []
  if (first >= all.length) first = 0
  const rows = all.slice(first, first + pageSize)
  const turn = (by) => () => {
    first += by
    page.draw()
  }
  return section(
    'Ended',
    {
      key: 'ended',
      class: 'card ended',
      note: all.length > 0 && plural(all.length, 'alert'),
      actions: rangeSelector(range, (wanted) => (location.hash = `#/alerts${query({ range: wanted })}`))
    },
    problem(ended.problem),
    rows.length === 0
      ? !ended.problem && empty(ended.data ? `No alert ended in the ${ranges[range].toLowerCase()}.` : 'Loading…')
      : h.ul(rows.map(endedItem)),
    all.length > pageSize &&
      h.nav(
        { class: 'pages', 'aria-label': 'Pages of ended alerts', key: 'pages' },
        button('Newer', turn(-pageSize), { disabled: first === 0 }),
        button('Older', turn(pageSize), { disabled: first + pageSize >= all.length }),
        h.small(`${exact(first + 1)} to ${exact(first + rows.length)}`)
      )
  )
}

function endedItem(alert) {
  const time = (text) => h.time({ datetime: text }, full(text))
  return h.li(
    { key: alertKey(alert) },
    h.p(stateIn(severities, alert.severity), h.b(alert.summary), labelsOf(alert.labels)),
    h.p(
      h.span(time(alert.since), ' to ', time(alert.endedAt)),
      h.span(`lasted ${span((alert.end - alert.start) / 1000)}`),
      h.code(alert.rule)
    )
  )
}

async function silence(rule, labels, what) {
  const answer = await ask({
    title: 'Silence',
    text: `Stops notifications: ${what}. Alerts still appear here.`,
    action: 'Silence',
    fields: [
      { name: 'for', label: 'For', options: periods, value: '2h' },
      { name: 'reason', label: 'Reason', maxlength: 300 }
    ]
  })
  if (!answer) return
  const body = { labels, for: answer.for, ...(rule && { rule }), ...(answer.reason && { reason: answer.reason }) }
  await save('POST', '/api/admin/alerts/silences', body, 'Silenced.')
}

/** Sends a silence or a rule. Shows the node's warning, which says why it has no effect, or else `done`. */
async function save(method, path, body, done) {
  const answer = await attempt(async () => (await request(method, path, body)).json())
  // A rule that is being switched off is meant to have no effect.
  if (answer?.warning && body.enabled !== false) tell(`Saved. ${answer.warning}`, 'warn')
  else if (answer) tell(done)
  refresh()
}

function silences() {
  const rows = list.data?.silences ?? []
  return (
    rows.length > 0 &&
    section(
      'Silences',
      {},
      table(
        'Silences',
        [
          {
            name: 'What',
            class: 'rest',
            cell: (row) => [
              [row.rule ?? 'All rules', ' ', labelsOf(row.labels)],
              h.div({ class: 'phone' }, h.small(row.until && `until ${full(row.until)}, `, `by ${row.by}`)),
              quoted(row.reason)
            ]
          },
          {
            name: 'Until',
            class: 'more',
            cell: (row) => (row.until ? h.time({ datetime: row.until }, full(row.until)) : '–')
          },
          { name: 'By', class: 'more', cell: (row) => row.by },
          {
            name: '',
            class: 'actions',
            cell: (row) =>
              button(
                'End',
                async () => {
                  await attempt(
                    () => request('DELETE', `/api/admin/alerts/silences${query({ id: row.id })}`),
                    'The silence has ended.'
                  )
                  refresh()
                },
                { 'aria-label': `End the silence of ${row.rule ?? 'all rules'}` }
              )
          }
        ],
        rows,
        (row) => row.id
      )
    )
  )
}

function rules() {
  const rows = list.data?.rules ?? []
  const fires = new Set(
    (list.data?.alerts ?? []).filter((alert) => alert.state === 'firing').map((alert) => alert.rule)
  )
  return (
    rows.length > 0 &&
    section(
      'Rules',
      { note: plural(rows.length, 'rule') },
      table(
        'Rules',
        [
          {
            name: 'State',
            cell: (rule) =>
              !rule.enabled
                ? state('idle', 'Off')
                : fires.has(rule.id)
                  ? state(severities[rule.severity]?.[0] ?? 'warn', 'Firing')
                  : state('good', 'OK')
          },
          {
            name: 'Fires when',
            class: 'rest',
            cell: (rule) => [h.b(rule.summary), h.small(h.code(rule.id), ': ', condition(rule))]
          },
          { name: 'Severity', class: 'more', cell: (rule) => severities[rule.severity]?.[1] ?? rule.severity },
          {
            name: 'Changed',
            class: 'more',
            cell: (rule) => (rule.default ? h.span({ class: 'zero' }, 'default') : `by ${rule.by}`)
          },
          {
            name: '',
            class: 'actions',
            cell: (rule) => [
              button('Change…', () => changeRule(rule), { 'aria-label': `Change ${rule.id}` }),
              button(
                rule.enabled ? 'Switch off' : 'Switch on',
                () => put(rule, { enabled: !rule.enabled }, `${rule.id} is ${rule.enabled ? 'off' : 'on'}.`),
                { 'aria-label': `Switch ${rule.id} ${rule.enabled ? 'off' : 'on'}` }
              )
            ]
          }
        ],
        rows,
        (rule) => rule.id
      )
    )
  )
}

function condition({ series, labels, over, comparison, threshold, for: lasting }) {
  const pairs = Object.entries(labels).map(([name, value]) => `${name}=${JSON.stringify(value)}`)
  const watched = pairs.length > 0 ? `${series}{${pairs.join(', ')}}` : series
  const value = over ? `increase of ${watched} in ${over}` : watched
  return [value, comparison, threshold, seconds(lasting) > 0 && `for ${lasting}`]
    .filter((part) => part !== false)
    .join(' ')
}

const put = (rule, body, done) => save('PUT', `/api/admin/alerts/rules/${segment(rule.id)}`, body, done)

async function changeRule(rule) {
  const answer = await ask({
    title: `Rule ${rule.id}`,
    text: rule.summary,
    action: 'Save',
    fields: [
      {
        name: 'threshold',
        label: rule.over ? `Fires when the increase is ${rule.comparison}` : `Fires ${rule.comparison}`,
        value: rule.threshold,
        type: 'number',
        step: 'any',
        required: true
      },
      rule.over && { name: 'over', label: 'Within', value: rule.over, hint: 'From 1m to 1h.', required: true },
      { name: 'endsAt', label: 'Ends at', value: rule.endsAt, type: 'number', step: 'any', required: true },
      { name: 'for', label: 'After', value: rule.for, hint: 'Such as 30s or 5m.', required: true },
      {
        name: 'severity',
        label: 'Severity',
        value: rule.severity,
        options: [
          ['warning', 'Warning'],
          ['critical', 'Critical']
        ]
      },
      { name: 'reason', label: 'Reason', maxlength: 300 }
    ].filter(Boolean)
  })
  if (!answer) return
  const { threshold, endsAt, reason, ...rest } = answer
  await put(
    rule,
    { ...rest, threshold: Number(threshold), endsAt: Number(endsAt), ...(reason && { reason }) },
    `${rule.id} was updated.`
  )
}

function changes() {
  const rows = (log.data?.items ?? []).filter((row) => !row.key.startsWith('state/'))
  return section(
    'Who changed what',
    {},
    problem(log.problem),
    rows.length === 0
      ? !log.problem && empty(log.data ? 'Nobody has changed anything yet.' : 'Loading…')
      : table(
          'Who changed what',
          [
            { name: 'When', cell: (row) => h.time({ datetime: row.at, title: full(row.at) }, ago(row.at)) },
            { name: 'Who', cell: (row) => row.by },
            { name: 'What', class: 'rest', cell: (row) => [describe(row), quoted(row.reason)] }
          ],
          rows,
          (row) => row.at + row.key
        )
  )
}

const quoted = (reason) => reason && h.small(`“${reason}”`)
