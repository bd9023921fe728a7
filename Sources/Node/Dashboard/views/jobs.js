// The view of jobs: queues, schedules, the search for jobs, and workers.

import { h } from '../dom.js'
import { get, query, segment } from '../api.js'
import { ago, full } from '../format.js'
import { live, page, Resource } from '../live.js'
import { button, empty, field, section, stateIn, table } from '../parts.js'
import { jobDetails, jobStates, loadJob } from './job.js'
import { queueTable } from './queues.js'
import { gaps, scheduleTable } from './schedules.js'
import { selection, selectionColumn, sweeps } from './sweeps.js'
import { loadRunTimes, runTimeTable, workerTable } from './workers.js'

const spans = [
  ['', 'Any time'],
  ['3600', 'In the last hour'],
  ['86400', 'In the last day'],
  ['604800', 'In the last week']
]
const idPattern = /^[0-9a-f]{16}$/
const pageSize = 25
/** A request reads only so many jobs and may find none. After this many requests, the user is asked to go on. */
const requestsMax = 50

let list = null
let job = null
let queues = null
let schedules = null
let workers = null
let runTimes = null
let filter = {}
/** `since` as a fixed time. If it moved, the cursors of the list would become invalid. */
let from = null
/** The cursors that led to this page. */
let trail = []
let shownItem = null
/** Whether a link has asked for jobs that are yet to be scrolled to. */
let isLanding = false
/** The address that the search form has set. Typing must not move the page. */
let searched = null

export const jobs = {
  title: 'Jobs',
  trouble: () => {
    const issues = live.now.health.issues.filter(({ check, rule }) => check === 'jobs' || rule?.includes('jobs'))
    const dead = live.now.queues.reduce((sum, queue) => sum + queue.deadRecently, 0)
    // The jobs behind `dead-jobs` are counted one by one.
    const others = issues.filter(({ rule }) => rule !== 'dead-jobs' || dead === 0)
    return [others.length + dead, issues.some(({ severity }) => severity !== 'warning') ? 'bad' : 'warn']
  },
  open(here) {
    adopt(here)
    queues = new Resource((signal) => get('/v1/queues', signal), 3_000)
    schedules = new Resource((signal) => get('/v1/schedules', signal), 5_000)
    workers = new Resource((signal) => get('/v1/workers', signal), 5_000)
    loadFiltered()
    isLanding = true
    addEventListener('click', landAgain)
    return () => {
      removeEventListener('click', landAgain)
      for (const resource of [queues, schedules, workers, runTimes, list, job]) resource?.stop()
      job = null
      shownItem = null
    }
  },
  moved(here) {
    const former = JSON.stringify(filter)
    adopt(here)
    const isChanged = former !== JSON.stringify(filter)
    if (isChanged) loadFiltered()
    isLanding = isChanged && location.hash !== searched
    searched = null
  },
  draw: () => [
    h.h1({ class: 'unseen' }, 'Jobs'),
    queueTable(queues),
    scheduleTable(schedules),
    h.div(
      { class: `split ${shownItem ? 'open' : ''}`, key: 'find' },
      finder(),
      shownItem && jobDetails(job, address(null), reload)
    ),
    h.div({ class: 'columns', key: 'work' }, workerTable(workers), runTimeTable(runTimes))
  ]
}

function adopt({ item, queue, state, type, tag, since, search }) {
  if (since !== filter.since) from = since ? new Date(Date.now() - since * 1000).toISOString() : null
  filter = { queue, state, type, tag, since, search }
  if (item === shownItem) return
  job?.stop()
  shownItem = item
  job = item ? new Resource((signal) => loadJob(item, signal), 2_000) : null
}

const address = (item, changes = {}) => `#/jobs${item ? `/${segment(item)}` : ''}${query({ ...filter, ...changes })}`

/** Scrolls to the jobs that a link has asked for, once all that could push them down again is drawn. */
function land() {
  if (!isLanding || !live.now || ![queues, schedules, list].every(({ data, problem }) => data || problem)) return
  isLanding = false
  const card = document.getElementById('find').closest('section')
  if (shownItem || !Object.values(filter).some(Boolean)) return
  card.scrollIntoView()
  if (!card.contains(document.activeElement)) card.focus({ preventScroll: true })
}

/**
 * A link to the address that is already open causes no `hashchange`.
 * @param {MouseEvent} event
 */
function landAgain({ target }) {
  if (target.closest('a')?.href !== location.href) return
  isLanding = true
  page.draw()
}

function loadFiltered() {
  runTimes?.stop()
  runTimes = new Resource((signal) => loadRunTimes(filter.queue, signal), 15_000)
  turnTo([])
}

/** The filter as the API takes it. */
const wanted = () => ({ ...filter, since: null, from })

function turnTo(cursors) {
  trail = cursors
  selection.clear()
  list?.stop()
  // A search reads payloads, so it is not repeated unasked. Selected rows stay where they are.
  const load = async (signal) => (selection.size > 0 ? list.data : loadPage(wanted(), trail.at(-1), signal))
  list = new Resource(load, filter.search ? 0 : 3_000)
  page.draw()
}

function reload() {
  selection.clear()
  list.refresh()
}

async function loadPage(asked, cursor, signal) {
  const found = { items: [], next: cursor }
  let requests = 0
  do {
    const limit = pageSize - found.items.length
    const part = await get(`/v1/jobs${query({ ...asked, with: 'preview', limit, cursor: found.next })}`, signal)
    found.items.push(...part.items)
    found.next = part.next
    found.missing ??= part.missing
  } while (++requests < requestsMax && found.next && found.items.length < pageSize)
  // The more a page costs, the less often it is loaded.
  if (list.interval > 0) list.interval = 3_000 * requests
  return found
}

function finder() {
  queueMicrotask(land)
  const rows = list.problem ? [] : (list.data?.items ?? [])
  const trouble = gaps(list, 'jobs')
  const hasFilter = Object.values(filter).some(Boolean)
  return section(
    'Find jobs',
    { id: 'find', tabindex: -1 },
    form(),
    trouble,
    rows.length > 0
      ? [
          sweeps(rows, hasFilter && wanted(), reload),
          table(
            'Jobs',
            [selectionColumn(rows), ...columns],
            rows.map((row) => ({ ...row, rowClass: row.id === shownItem ? 'chosen' : null })),
            (row) => row.id
          )
        ]
      : !trouble && empty(nothing(hasFilter)),
    pages()
  )
}

function nothing(hasFilter) {
  if (!list.data) return 'Loading…'
  if (list.data.next) return 'No match so far. More jobs remain to be searched.'
  return trail.length > 0 ? 'No more jobs.' : hasFilter ? 'No jobs match.' : 'No jobs yet.'
}

function form() {
  const change = (event) => {
    event.preventDefault()
    const { text, search, queue, state, tag, since } = Object.fromEntries(
      new FormData(event.currentTarget.form ?? event.currentTarget)
    )
    const type = text.trim()
    const former = location.hash
    location.hash = idPattern.test(type)
      ? `#/jobs/${type}`
      : `#/jobs${query({ type, search: search.trim(), queue, state, tag: tag.trim(), since })}`
    if (location.hash !== former) searched = location.hash
    if (event.type === 'submit' && location.hash === former) reload()
  }
  const input = (name, label, more) => field({ name, label, value: filter[name] ?? '', onchange: change, ...more })
  const names = (queues.data?.items ?? []).map((queue) => queue.name)
  if (filter.queue && !names.includes(filter.queue)) names.push(filter.queue)
  const states = Object.entries(jobStates).map(([word, [, text]]) => [word, text])
  return h.form(
    { class: 'search', role: 'search', onsubmit: change },
    input('search', 'Payload or error', { type: 'search' }),
    input('text', 'Job id or type', { type: 'search', value: filter.type ?? '' }),
    input('queue', 'Queue', { options: [['', 'All queues'], ...names] }),
    input('state', 'State', { options: [['', 'All states'], ...states] }),
    input('tag', 'Tag', { type: 'search' }),
    input('since', 'Enqueued', { options: spans }),
    h.button({ class: 'unseen' }, 'Search')
  )
}

const columns = [
  { name: 'State', cell: (row) => stateIn(jobStates, row.state) },
  {
    name: 'Type',
    class: 'rest',
    cell: (row) => [
      h.a({ class: 'name', href: address(row.id), 'aria-current': row.id === shownItem ? 'true' : null }, row.type),
      h.span({ class: 'phone zero' }, `${row.queue}, ${ago(row.enqueuedAt)}`),
      row.payloadStart && row.payloadStart !== 'null' && h.small({ class: 'brief payload' }, row.payloadStart),
      row.lastError && h.small([row.lastError.class, row.lastError.message].filter(Boolean).join(': '))
    ]
  },
  { name: 'Queue', class: 'more', cell: (row) => row.queue },
  {
    name: 'Attempt',
    number: true,
    class: 'id',
    cell: (row) => (row.attempt > 0 ? `${row.attempt} of ${row.maxAttempts}` : '–')
  },
  {
    name: 'Enqueued',
    class: 'more',
    cell: (row) => h.time({ datetime: row.enqueuedAt, title: full(row.enqueuedAt) }, ago(row.enqueuedAt))
  },
  { name: 'Id', class: 'id', cell: (row) => h.code(row.id) }
]

function pages() {
  const next = list.data?.next
  const onward = next && list.data.items.length < pageSize ? 'Search further' : 'Next'
  return (
    (trail.length > 0 || next) &&
    h.nav(
      { class: 'pages', 'aria-label': 'Pages of jobs', key: 'pages' },
      button('Previous', () => turnTo(trail.slice(0, -1)), { disabled: trail.length === 0 }),
      button(onward, () => turnTo([...trail, next]), { disabled: !next })
    )
  )
}
