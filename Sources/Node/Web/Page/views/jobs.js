// Queues and the search for jobs.

import { h } from '../dom.js'
import { get, getExact, post, query, segment } from '../api.js'
import { ago, count, exact, full, plural, span } from '../format.js'
import { live, line, page, perMinute, Resource } from '../live.js'
import { ask, attempt, button, empty, field, problem, section, state, stateIn, table, tell } from '../parts.js'
import { jobDetails, jobStates } from './job.js'
import { rulesOf, scheduleTable } from './schedules.js'

const spans = [
  ['', 'Any time'],
  ['3600', 'In the last hour'],
  ['86400', 'In the last day'],
  ['604800', 'In the last week']
]
const idPattern = /^[0-9a-f]{16}$/
const pageSize = 25
/** The most jobs changed at once. */
const sweepMax = 10_000

let list = null
let job = null
let queues = null
let schedules = null
let filter = {}
/** `since` as a fixed time. If it moved, the cursors of the list would become invalid. */
let from = null
/** The cursors that led to this page. */
let trail = []
let shownItem = null
let isSweeping = false

export const jobs = {
  title: 'Jobs',
  trouble: () => {
    const late = live.now.queues.filter((queue) => queue.oldestSeconds > 300).length
    const dead = live.now.queues.reduce((sum, queue) => sum + queue.deadRecently, 0)
    return [late + dead, dead > 0 ? 'bad' : 'warn']
  },
  open(here) {
    trail = []
    adopt(here)
    queues = new Resource((signal) => get('/v1/queues', signal), 3_000)
    schedules = new Resource((signal) => get('/v1/schedules', signal), 5_000)
    list = new Resource((signal) => get(`/v1/jobs${listQuery()}`, signal), 3_000)
    return () => {
      for (const resource of [queues, schedules, list, job]) resource?.stop()
      job = null
      shownItem = null
    }
  },
  moved(here) {
    const former = JSON.stringify(filter)
    adopt(here)
    if (former !== JSON.stringify(filter)) {
      trail = []
      list.data = null
      list.refresh()
    }
  },
  draw: () => [
    h.h1({ class: 'unseen' }, 'Jobs'),
    queueTable(),
    scheduleTable(schedules),
    h.div(
      { class: `split ${shownItem ? 'open' : ''}` },
      search(),
      shownItem && jobDetails(job, address(null), () => list.refresh())
    )
  ]
}

function adopt({ item, queue, state: wanted, type, tag, since }) {
  if (since !== filter.since) from = since ? new Date(Date.now() - since * 1000).toISOString() : null
  filter = { queue, state: wanted, type, tag, since }
  if (item === shownItem) return
  job?.stop()
  shownItem = item
  job = item ? new Resource((signal) => getExact(`/v1/jobs/${segment(item)}`, signal), 2_000) : null
}

const address = (item, changes = {}) => `#/jobs${item ? `/${segment(item)}` : ''}${query({ ...filter, ...changes })}`

function listQuery(cursor = trail.at(-1), limit = pageSize) {
  const { since, ...rest } = filter
  return query({ ...rest, from, limit, cursor })
}

// MARK: Queues

function queueTable() {
  const figures = new Map((live.now?.queues ?? []).map((queue) => [queue.name, queue]))
  const rows = queues.data?.items ?? []
  const rate = (name, member) =>
    count(perMinute((document) => document.queues.find((queue) => queue.name === name)?.[member]))
  const oldest = ({ name, counts }) =>
    counts.ready > 0 && figures.has(name) ? span(figures.get(name).oldestSeconds) : '–'
  const of = (wanted) => ({
    number: true,
    cell: (queue) =>
      queue.counts[wanted] > 0
        ? h.a({ href: `#/jobs${query({ queue: queue.name, state: wanted })}` }, count(queue.counts[wanted]))
        : h.span({ class: 'zero' }, '0')
  })
  return section(
    'Queues',
    { note: rows.length > 0 && plural(rows.length, 'queue') },
    problem(queues.problem),
    rows.length === 0
      ? !queues.problem && empty(queues.data ? 'Queues appear here when the first job is enqueued.' : 'Loading…')
      : table(
          'Queues',
          [
            {
              name: 'Queue',
              cell: (queue) => [
                h.a({ href: `#/jobs${query({ queue: queue.name })}`, class: 'name' }, queue.name),
                rulesOf(queue)
              ]
            },
            { name: 'State', cell: (queue) => queueState(queue, figures.get(queue.name)) },
            { name: 'Waiting', ...of('ready') },
            { name: 'Oldest', number: true, class: 'more', cell: oldest },
            { name: 'Running', class: 'more', ...of('leased') },
            { name: 'Held', class: 'more', ...of('held') },
            { name: 'Retrying', class: 'more', ...of('retrying') },
            { name: 'Scheduled', class: 'more', ...of('scheduled') },
            { name: 'Failed', ...of('dead') },
            { name: 'In / min', number: true, class: 'more', cell: (queue) => rate(queue.name, 'enqueuedTotal') },
            { name: 'Done / min', number: true, class: 'more', cell: (queue) => rate(queue.name, 'completedTotal') },
            { name: 'Waiting, last hour', class: 'wide more', cell: (queue) => spark(queue.name) },
            { name: '', class: 'actions', cell: queueActions }
          ],
          rows,
          (queue) => queue.name
        )
  )
}

function queueState(queue, figures) {
  if (queue.paused) return state('idle', 'Paused')
  if (!figures) return state('idle', '–')
  const breaker = live.now.breakers.find(({ name }) => name === queue.breaker)
  if (/open/i.test(breaker?.state)) return state('warn', `Waits for ${queue.breaker}`)
  const oldest = figures.oldestSeconds
  if (queue.counts.ready > 0 && queue.counts.leased === 0 && !figures.waitingWorkers && oldest > 30)
    return state('bad', 'No workers')
  if (queue.counts.ready > 0 && oldest > 300) return state('warn', `${span(oldest)} behind`)
  return state('good', 'OK')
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

function queueActions(queue) {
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
      : button('Pause', () => act('pause', `${queue.name} is paused. Running jobs will finish.`), {
          'aria-label': `Pause ${queue.name}`
        })
  ]
}

// MARK: Search

function search() {
  const rows = list.data?.items ?? []
  const hasFilter = Object.values(filter).some(Boolean)
  const change = (event) => {
    event.preventDefault()
    const form = Object.fromEntries(new FormData(event.currentTarget.form ?? event.currentTarget))
    const text = form.text.trim()
    if (idPattern.test(text)) {
      location.hash = `#/jobs/${text}`
      return
    }
    const { queue, state, since } = form
    location.hash = `#/jobs${query({ type: text, queue, state, tag: form.tag.trim(), since })}`
  }
  const names = (queues.data?.items ?? []).map((queue) => queue.name)
  if (filter.queue && !names.includes(filter.queue)) names.push(filter.queue)
  return section(
    'Find jobs',
    { id: 'find' },
    h.form(
      { class: 'search', role: 'search', onsubmit: change },
      field({ name: 'text', label: 'Job id or type', value: filter.type ?? '', type: 'search', onchange: change }),
      field({
        name: 'queue',
        label: 'Queue',
        value: filter.queue ?? '',
        options: [['', 'All queues'], ...names],
        onchange: change
      }),
      field({
        name: 'state',
        label: 'State',
        value: filter.state ?? '',
        options: [['', 'All states'], ...Object.entries(jobStates).map(([word, [, text]]) => [word, text])],
        onchange: change
      }),
      field({ name: 'tag', label: 'Tag', value: filter.tag ?? '', type: 'search', onchange: change }),
      field({ name: 'since', label: 'Enqueued', value: filter.since ?? '', options: spans, onchange: change }),
      h.button({ class: 'unseen' }, 'Search')
    ),
    problem(list.problem),
    rows.length === 0
      ? !list.problem && empty(!list.data ? 'Loading…' : hasFilter ? 'No jobs match.' : 'No jobs yet.')
      : [
          hasFilter && sweeps(),
          table(
            'Jobs',
            [
              { name: 'State', cell: (row) => stateIn(jobStates, row.state) },
              {
                name: 'Type',
                cell: (row) => [
                  h.a(
                    { class: 'name', href: address(row.id), 'aria-current': row.id === shownItem ? 'true' : null },
                    row.type
                  ),
                  h.small({ class: 'phone' }, row.queue)
                ]
              },
              { name: 'Queue', class: 'more', cell: (row) => row.queue },
              {
                name: 'Attempt',
                number: true,
                class: 'more',
                cell: (row) => (row.attempt > 0 ? `${row.attempt} of ${row.maxAttempts}` : '–')
              },
              {
                name: 'Enqueued',
                cell: (row) => h.time({ datetime: row.enqueuedAt, title: full(row.enqueuedAt) }, ago(row.enqueuedAt))
              },
              { name: 'Id', class: 'id', cell: (row) => h.code(row.id) }
            ],
            rows.map((row) => ({ ...row, rowClass: row.id === shownItem ? 'chosen' : null })),
            (row) => row.id
          ),
          pages()
        ]
  )
}

function pages() {
  const move = () => {
    list.data = { ...list.data, next: null }
    list.refresh()
  }
  return (
    (trail.length > 0 || list.data.next) &&
    h.nav(
      { class: 'pages', 'aria-label': 'Pages of jobs' },
      button(
        'Newer',
        () => {
          trail.pop()
          move()
        },
        { disabled: trail.length === 0 }
      ),
      button(
        'Older',
        () => {
          trail.push(list.data.next)
          move()
        },
        { disabled: !list.data.next }
      )
    )
  )
}

/** Buttons that change all matching jobs, on all pages. */
function sweeps() {
  if (isSweeping) return h.p({ class: 'sweeps' }, state('busy', 'Working…'))
  const canRetry = !filter.state || ['dead', 'retrying', 'scheduled', 'cancelled', 'completed'].includes(filter.state)
  const canCancel = !filter.state || ['ready', 'retrying', 'scheduled', 'held', 'leased'].includes(filter.state)
  return h.p(
    { class: 'sweeps' },
    'All that match:',
    filter.state &&
      canRetry &&
      button('Retry all', () => sweep('retry', 'Run these jobs again?', 'Retry all', 'will run again')),
    filter.state &&
      canCancel &&
      button('Cancel all', () => sweep('cancel', 'Cancel these jobs?', 'Cancel all', 'cancelled', 'danger')),
    !filter.state && 'choose a state to retry or cancel them together.'
  )
}

async function sweep(word, title, action, done, tone) {
  const [, name] = jobStates[filter.state]
  const parts = [
    filter.type && `of type ${filter.type}`,
    filter.queue && `in ${filter.queue}`,
    filter.tag && `tagged ${filter.tag}`
  ].filter(Boolean)
  const answer = await ask({
    title,
    text: `Every job that is “${name}” ${parts.join(', ')}`.trim() + `, up to ${exact(sweepMax)} of them.`,
    action,
    tone
  })
  if (!answer) return
  isSweeping = true
  page.draw()
  let [changed, failed, cursor] = [0, 0, undefined]
  await attempt(async () => {
    do {
      const found = await get(`/v1/jobs${listQuery(cursor, 100)}`)
      const results = await Promise.allSettled(found.items.map((row) => post(`/v1/jobs/${row.id}/${word}`)))
      changed += results.filter((result) => result.status === 'fulfilled').length
      failed += results.filter((result) => result.status === 'rejected').length
      cursor = found.next
    } while (cursor && changed < sweepMax)
  })
  isSweeping = false
  tell(
    `${plural(changed, 'job')} ${done}${failed > 0 ? `; ${exact(failed)} had changed meanwhile` : ''}.`,
    failed > 0 ? 'warn' : 'good'
  )
  list.refresh()
}
