// The counts of jobs by state, the search, and the list of jobs.

import { h } from '../dom.js'
import { get, query, segment } from '../api.js'
import { ago, count, exact, full } from '../format.js'
import { page, Resource } from '../live.js'
import { button, empty, field, section, shape, table } from '../parts.js'
import { enqueueNew } from './enqueue.js'
import { isBlocking, isOver, jobStates, stateOfJob } from './job.js'
import { fieldText, hasPeriod, parseTime, periodText, timeHint } from './period.js'
import { gaps, itemsOf } from './schedules.js'
import { selection, selectionColumn, sweeps } from './sweeps.js'
import { waitOf } from './waits.js'

/**
 * @typedef {'queue' | 'state' | 'type' | 'tag' | 'parent' | 'sequence' | 'key' | 'since' | 'search'} FilterName
 * @typedef {Partial<Record<FilterName, string>> & import('./period.js').Period} Filter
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
/** The most matches of a search that are counted. */
const matchesMax = 1_000

/** @type {?Resource} */
let list = null
/** The matches in all states, while the filter has more than a queue and a state. @type {?Resource} */
let matches = null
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
export function startList({ queue, state, type, tag, parent, sequence, key, since, search, endedAfter, endedBefore }) {
  const asked = { queue, state, type, tag, parent, sequence, key, since, search, endedAfter, endedBefore }
  if (list && JSON.stringify(asked) === JSON.stringify(filter)) return false

  from = since ? new Date(Date.now() - since * 1000).toISOString() : null
  const isSameSearch = list && JSON.stringify({ ...asked, state: null }) === JSON.stringify({ ...filter, state: null })
  filter = asked
  turnTo([])
  if (!isSameSearch) startCounting()
  return true
}

export function stopList() {
  list?.stop()
  matches?.stop()
  list = null
  matches = null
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
  matches?.refresh()
}

async function loadPage(asked, cursor, signal) {
  const found = await loadJobs({ ...asked, with: 'preview' }, cursor, pageSize, signal)
  // The more a page costs, the less often it is loaded.
  if (list?.interval > 0) list.interval = 3_000 * found.requests
  return found
}

/** Reads on from `cursor` until it has `size` jobs. */
async function loadJobs(asked, cursor, size, signal) {
  const found = { items: [], next: cursor, requests: 0 }
  do {
    const limit = size - found.items.length
    const part = await get(`/v1/jobs${query({ ...asked, limit, cursor: found.next })}`, signal)
    found.items.push(...part.items)
    found.next = part.next
    found.missing ??= part.missing
  } while (++found.requests < requestsMax && found.next && found.items.length < size)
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
    filter.key && keyLine(),
    hasPeriod(filter) && periodLine(),
    trouble,
    rows.length > 0
      ? [
          sweeps(rows, hasFilter && wanted(), reloadList),
          table('Jobs', [selectionColumn(rows), ...columns()], rows, (row) => row.id)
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

/** @typedef {{ amounts: ?[string, number][], isPartial?: boolean }} Counts Numbers of jobs by state, if known. */

/** Queues count their jobs only by state, so the matches of a search have to be listed. */
function startCounting() {
  matches?.stop()
  matches = null
  if (!Object.values({ ...filter, queue: null, state: null }).some(Boolean)) return

  const load = async (signal) => {
    const { items, next, missing, requests } = await loadJobs({ ...wanted(), state: null }, null, matchesMax, signal)
    if (matches?.interval > 0) matches.interval = 3_000 * (requests + items.length / 100)
    // A job that changes its state meanwhile can be listed twice.
    const states = new Map(items.map(({ id, state }) => [id, state]))
    return { amounts: [...states.values()].map((state) => [state, 1]), isPartial: Boolean(next || missing) }
  }
  matches = new Resource(load, filter.search ? 0 : 3_000)
}

/** @type {(queues: Resource) => Counts} */
function countsOf(queues) {
  if (matches) return (!matches.problem && matches.data) || { amounts: null }
  const chosen = itemsOf(queues).filter(({ name }) => !filter.queue || name === filter.queue)
  const { missing, next } = queues.data ?? {}
  const isComplete = queues.data && !queues.problem && ((!missing && !next) || (filter.queue && chosen.length > 0))
  return { amounts: isComplete ? chosen.flatMap(({ counts }) => Object.entries(counts)) : null }
}

function isOffered({ state }) {
  if (hasPeriod(filter)) return !state || isOver(state)
  // A node lists unfinished jobs only within a family or a tag, because it has to read the finished ones too.
  return state !== 'unfinished' || Boolean(filter.parent)
}

/** @param {Resource} queues */
function stateLinks(queues) {
  const { amounts, isPartial } = countsOf(queues)
  const link = ({ state, name, tone, includes }) => {
    const total = amounts?.reduce((sum, [other, jobs]) => sum + (includes(other) ? jobs : 0), 0)
    const isCurrent = (filter.state || undefined) === state
    return h.a(
      { key: name, href: address(null, { state }), 'aria-current': isCurrent ? 'true' : null },
      h.span(name),
      h.b(
        { class: total > 0 ? null : 'zero', title: exact(total) },
        total > 0 && (tone === 'warn' || tone === 'bad') && shape(tone),
        isPartial ? (total > 0 ? `${count(total)}+` : '–') : count(total)
      )
    )
  }
  return h.nav(
    { class: 'states', 'aria-label': 'Jobs by state', key: 'states' },
    stateChoices.filter(isOffered).map(link),
    isPartial && h.small('These count only the first matches. Choose a state to list all its matches.')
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
    const fields = event.currentTarget.form ?? event.currentTarget
    const { text, search, queue, tag, since } = Object.fromEntries(new FormData(fields))
    const endedAfter = readTime(fields.endedAfter)
    const period = { endedAfter, endedBefore: readTime(fields.endedBefore, endedAfter) }
    if (!fields.reportValidity()) return

    const state = hasPeriod(period) && !isOver(filter.state) ? null : filter.state
    const type = text.trim()
    // A sequence or a limit key belongs to its queue.
    const { sequence, key } = queue === filter.queue ? filter : {}
    const former = location.hash
    location.hash = idPattern.test(type)
      ? address(type)
      : address(null, { state, type, search: search.trim(), queue, tag: tag.trim(), sequence, key, since, ...period })
    if (event.type === 'submit' && location.hash === former) reloadList()
  }
  const input = (name, label, more) => field({ name, label, value: filter[name] ?? '', onchange: change, ...more })
  const oninput = ({ target }) => target.setCustomValidity('')
  const time = (name, label, placeholder) =>
    input(name, label, { value: fieldText(filter[name]), placeholder, oninput })
  const searchLabel = ['Payload or error', h.kbd({ 'aria-hidden': 'true' }, '/')]
  return h.form(
    { class: 'search', role: 'search', key: 'search', onsubmit: change },
    input('search', searchLabel, { type: 'search', 'aria-label': 'Payload or error', 'aria-keyshortcuts': '/' }),
    input('text', 'Job id or type', { type: 'search', value: filter.type ?? '' }),
    input('queue', 'Queue', { options: queueOptions(queues, filter.queue) }),
    input('tag', 'Tag', { type: 'search' }),
    input('since', 'Enqueued', { options: spans }),
    time('endedAfter', 'Ended after', '14:05, or 30m'),
    time('endedBefore', 'Ended before', '14:40, or 5m'),
    h.button({ class: 'unseen' }, 'Search')
  )
}

/** Marks the field as invalid if it holds no time. @type {(input: HTMLInputElement, start?: ?string) => ?string} */
function readTime(input, start) {
  const time = parseTime(input.value, filter[input.name], start)
  input.setCustomValidity(time === null ? timeHint : '')
  return time
}

const periodLine = () =>
  h.p(
    { class: 'narrowed period', key: 'period' },
    h.span(`Only jobs that ${periodText(filter)}.`),
    h.a({ href: address(null, { endedAfter: null, endedBefore: null }) }, 'Show other jobs too')
  )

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

const keyLine = () =>
  h.p(
    { class: 'narrowed', key: 'key' },
    h.span('Only the limit key ', h.code(filter.key), ', running jobs first.'),
    h.a({ href: `#/queue/${segment(filter.queue)}${query({ search: filter.key })}` }, 'Show its limits'),
    h.a({ href: address(null, { key: null }) }, 'Show other jobs too')
  )

// MARK: List

const columns = () => [
  { name: 'State', cell: stateOfJob },
  {
    name: 'Type',
    class: 'rest',
    cell: (row) => [
      h.a({ class: 'name', href: address(row.id), 'data-job': row.id }, row.type),
      h.span({ class: 'phone zero' }, `${row.queue}, `, timeColumn().cell(row)),
      standing(row),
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
  timeColumn(),
  { name: 'Id', class: 'id', cell: (row) => h.code(row.id) }
]

const timeColumn = () => (hasPeriod(filter) ? endedColumn : enqueuedColumn)
const enqueuedColumn = {
  name: 'Enqueued',
  class: 'more',
  cell: (row) => h.time({ datetime: row.enqueuedAt, title: full(row.enqueuedAt) }, ago(row.enqueuedAt))
}
const endedColumn = {
  name: 'Ended',
  class: 'more',
  cell: (row) => h.time({ datetime: row.finishedAt, title: ago(row.finishedAt) }, full(row.finishedAt))
}

/** The reason why a listed job waits, or the jobs that it holds up. */
function standing(row) {
  const text = isBlocking(row) ? `Blocks the sequence ${row.sequence.key}` : waitOf(row, itemsOf(list))
  return text && h.small({ class: 'waits' }, text)
}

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
