// The counts of jobs by state, the search, and the list of jobs.

import { h } from '../dom.js'
import { get, query, segment } from '../api.js'
import { ago, count, exact, full } from '../format.js'
import { page, Resource } from '../live.js'
import { button, empty, field, section, shape, table } from '../parts.js'
import { enqueueNew, isOver, jobStates, stateOfJob } from './job.js'
import { gaps, itemsOf } from './schedules.js'
import { selection, selectionColumn, sweeps } from './sweeps.js'

/**
 * @typedef {'queue' | 'state' | 'type' | 'tag' | 'parent' | 'sequence' | 'since' | 'search'} FilterName
 * @typedef {Partial<Record<FilterName, string>>} Filter
 */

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

/** @type {?Resource} */
let list = null
/** @type {Filter} */
let filter = {}
/** `since` as a fixed time. If it moved, the cursors of the list would become invalid. */
let from = null
/** The cursors that led to this page. */
let trail = []

/**
 * Lists the jobs that an address asks for, unless they are listed already.
 * @param {Filter} here
 * @returns {boolean} Whether the list is new.
 */
export function startList({ queue, state, type, tag, parent, sequence, since, search }) {
  const asked = { queue, state, type, tag, parent, sequence, since, search }
  if (list && JSON.stringify(asked) === JSON.stringify(filter)) return false

  from = since ? new Date(Date.now() - since * 1000).toISOString() : null
  filter = asked
  turnTo([])
  return true
}

export function stopList() {
  list?.stop()
  list = null
}

/**
 * The address of a job, or of the list, with the current filter.
 * @param {?string} item
 * @param {Filter} changes
 */
export const address = (item, changes = {}) =>
  `#/jobs${item ? `/${segment(item)}` : ''}${query({ ...filter, ...changes })}`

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

export function reloadList() {
  selection.clear()
  list?.refresh()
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
  if (list?.interval > 0) list.interval = 3_000 * requests
  return found
}

/** @param {Resource} queues */
export function finder(queues) {
  const rows = itemsOf(list)
  const trouble = gaps(list, 'jobs')
  const hasFilter = Object.values(filter).some(Boolean)
  const actions = button('New job', () => enqueueNew(filter, address, reloadList))
  return section(
    'Find jobs',
    { class: 'card finder', key: 'finder', tabindex: -1, actions },
    stateLinks(queues),
    form(queues),
    filter.parent && parentLine(),
    filter.sequence && sequenceLine(),
    trouble,
    rows.length > 0
      ? [
          sweeps(rows, hasFilter && wanted(), reloadList),
          table('Jobs', [selectionColumn(rows), ...columns], rows, (row) => row.id)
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

// MARK: Counts

const stateChoices = [
  { name: 'All', includes: () => true },
  { state: 'unfinished', name: 'Unfinished', includes: (other) => !isOver(other) },
  ...Object.entries(jobStates).map(([state, [tone, name]]) => ({
    state,
    name,
    tone,
    includes: (other) => other === state
  }))
]

/** Queues count their jobs only by state, so the rest of the search leaves these numbers alone. */
function stateLinks(queues) {
  const chosen = itemsOf(queues).filter(({ name }) => !filter.queue || name === filter.queue)
  const { missing, next } = queues.data ?? {}
  const isComplete = queues.data && !queues.problem && ((!missing && !next) || (filter.queue && chosen.length > 0))
  const amounts = chosen.flatMap(({ counts }) => Object.entries(counts))

  const link = ({ state, name, tone, includes }) => {
    const total = isComplete ? amounts.reduce((sum, [other, jobs]) => sum + (includes(other) ? jobs : 0), 0) : null
    const isCurrent = (filter.state || undefined) === state
    return h.a(
      { key: name, href: address(null, { state }), 'aria-current': isCurrent ? 'true' : null },
      h.span(name),
      h.b(
        { class: total > 0 ? null : 'zero', title: exact(total) },
        total > 0 && (tone === 'warn' || tone === 'bad') && shape(tone),
        count(total)
      )
    )
  }
  const isNarrowed = ['type', 'tag', 'parent', 'sequence', 'since', 'search'].some((name) => filter[name])
  return h.nav(
    { class: 'states', 'aria-label': 'Jobs by state', key: 'states' },
    // A node lists unfinished jobs only within a family or a tag, because it has to read the finished ones too.
    stateChoices.filter(({ state }) => state !== 'unfinished' || filter.parent).map(link),
    isNarrowed && h.small(`These count all jobs${filter.queue ? ` of ${filter.queue}` : ''}, not only the matches.`)
  )
}

// MARK: Search

/**
 * The options of a control that chooses a queue.
 * @param {Resource} queues
 * @param {string} [chosen]
 */
export function queueOptions(queues, chosen) {
  const names = (queues.data?.items ?? []).map((queue) => queue.name)
  if (chosen && !names.includes(chosen)) names.push(chosen)
  return [['', 'All queues'], ...names.map((name) => [name, name])]
}

/** @param {Resource} queues */
function form(queues) {
  const change = (event) => {
    event.preventDefault()
    const { text, search, queue, tag, since } = Object.fromEntries(
      new FormData(event.currentTarget.form ?? event.currentTarget)
    )
    const type = text.trim()
    // A sequence belongs to its queue.
    const sequence = queue === filter.queue ? filter.sequence : null
    const former = location.hash
    location.hash = idPattern.test(type)
      ? address(type)
      : address(null, { type, search: search.trim(), queue, tag: tag.trim(), sequence, since })
    if (event.type === 'submit' && location.hash === former) reloadList()
  }
  const input = (name, label, more) => field({ name, label, value: filter[name] ?? '', onchange: change, ...more })
  const searchLabel = ['Payload or error', h.kbd({ 'aria-hidden': 'true' }, '/')]
  return h.form(
    { class: 'search', role: 'search', key: 'search', onsubmit: change },
    input('search', searchLabel, { type: 'search', 'aria-label': 'Payload or error', 'aria-keyshortcuts': '/' }),
    input('text', 'Job id or type', { type: 'search', value: filter.type ?? '' }),
    input('queue', 'Queue', { options: queueOptions(queues, filter.queue) }),
    input('tag', 'Tag', { type: 'search' }),
    input('since', 'Enqueued', { options: spans }),
    h.button({ class: 'unseen' }, 'Search')
  )
}

const parentLine = () =>
  h.p(
    { class: 'narrowed parent', key: 'parent' },
    h.span('Only the children of ', h.a({ href: address(filter.parent) }, h.code(filter.parent)), '.'),
    h.a(
      { href: address(null, { parent: null, state: filter.state === 'unfinished' ? null : filter.state }) },
      'Show other jobs too'
    )
  )

const sequenceLine = () =>
  h.p(
    { class: 'narrowed', key: 'sequence' },
    h.span('Only the sequence ', h.code(filter.sequence), ': its remaining jobs, in order.'),
    h.a({ href: address(null, { sequence: null }) }, 'Show other jobs too')
  )

// MARK: List

const columns = [
  { name: 'State', cell: stateOfJob },
  {
    name: 'Type',
    class: 'rest',
    cell: (row) => [
      h.a({ class: 'name', href: address(row.id), 'data-job': row.id }, row.type),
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
