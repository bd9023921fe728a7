// The limit keys of a queue: what holds each one, and the buttons that pause it or override its numbers.

import { h } from '../dom.js'
import { get, query, request, segment } from '../api.js'
import { ago, exact, full, plural, seconds, span } from '../format.js'
import { live, page, Resource } from '../live.js'
import { ask, attempt, button, empty, field, guarded, problem, section, shape, state, table, tell } from '../parts.js'

/**
 * @typedef {{ concurrency?: number, rate?: { count: number, per: string } }} Numbers
 * @typedef {{ search?: string, overridden?: string }} Filter
 *
 * @typedef {object} Figures
 * @property {string} key
 * @property {boolean} paused
 * @property {Numbers} fromJobs
 * @property {Numbers & { paused: boolean, by: string, at: string }} [override]
 * @property {number} running
 * @property {number} ready
 * @property {number} held
 * @property {boolean} [moreHeld] The count has stopped at `held`.
 * @property {number} [spent] The costs that count against the rate now.
 * @property {?string} longestWait
 * @property {string} [lastStartAt]
 * @property {'pause' | 'concurrency' | 'rate' | null} heldBy
 * @property {string} [heldUntil]
 *
 * @typedef {Figures & Numbers} Key With the numbers that are in force.
 */

const shortSize = 10
const longSize = 100
/** A request looks at only so many names and may find none. After this many requests, the user is asked to go on. */
const requestsMax = 20
/** A full key that has started nothing for longer stands still. A queue counts as behind after the same time. */
const stillSecondsMax = 300
const pinnedMax = 5

/** @type {?Resource} */
let list = null
let queue = ''
/** @type {Filter} */
let filter = {}
/** The cursors that led to this page. */
let trail = []
let size = shortSize
/** The keys that were changed last. They keep their rows, though a pause can drop a key from the longest waits. */
let pinned = []
/** Whether the queue has keys, as far as the lists have shown. */
let isKeyed = false
/** Whether the table has been shown. It then stays, so that it never vanishes while someone types. */
let isShown = false

export const hasKeys = () => isKeyed

const isFiltered = () => Boolean(filter.search || filter.overridden)

/** @type {(queue: string, filter: Filter) => string} */
const address = (name, members) => `#/queue/${segment(name)}${query(members)}`
/** @type {(queue: string, key: string, state?: string) => string} */
export const jobsAddress = (name, key, wanted) => `#/jobs${query({ queue: name, key, state: wanted })}`

/** A browser would take these for steps in the path, even if they were encoded. @param {string} key */
const fitsInPath = (key) => key !== '.' && key !== '..'
/** @type {(queue: string, key: string) => string} */
const pathOf = (name, key) => `/v1/queues/${segment(name)}/limits/${segment(key)}`

// MARK: Loading

/** Lists the keys that an address asks for. @param {Filter & { item: ?string }} here */
export function startKeys({ item, search, overridden }) {
  queue = item ?? ''
  filter = { search, overridden: overridden ? 'true' : null }
  pinned = []
  turnTo([])
}

export function stopKeys() {
  list?.stop()
  size = shortSize
  isKeyed = false
  isShown = false
}

function turnTo(cursors) {
  trail = cursors
  list?.stop()
  let latest = null
  list = new Resource(async (signal) => {
    latest = await loadPage(latest, signal)
    // The more a page costs, the less often it is loaded.
    list.interval = latest.isUnavailable ? 60_000 : 3_000 * latest.requests
    isKeyed = latest.items.length > 0 || (isFiltered() && isKeyed)
    return latest
  }, 3_000)
  page.draw()
}

/** @type {(former: ?{ items: Key[] }, signal: AbortSignal) => Promise<object>} */
async function loadPage(former, signal) {
  const wanted = size
  const found = { items: [], next: trail.at(-1), requests: 0 }
  try {
    do {
      const parameters = query({ ...filter, limit: wanted - found.items.length, cursor: found.next })
      const { items, next, more } = await get(`/v1/queues/${segment(queue)}/limits${parameters}`, signal)
      Object.assign(found, { items: [...found.items, ...items], next, more })
    } while (++found.requests < requestsMax && found.next && found.items.length < wanted)
  } catch (error) {
    if (error.code !== 'upgrade_pending') throw error
    return { items: [], isUnavailable: true }
  }

  if (!isFiltered()) found.items = await withPinned(ordered(found.items, former?.items), former?.items, signal)
  return found
}

/**
 * Puts the keys that stand still first. But rows keep their order while someone aims at one, or a click could pause
 * the wrong customer.
 * @type {(keys: Key[], former?: Key[]) => Key[]}
 */
function ordered(keys, former = []) {
  const isPointed = matchMedia('(hover: hover)').matches && document.querySelector('.keys tbody:hover')
  const isAimedAt = isPointed || document.querySelector('.keys tbody :focus-visible')
  const places = new Map(isAimedAt ? former.map(({ key }, place) => [key, place]) : [])
  const placeOf = ({ key }) => places.get(key) ?? places.size
  return keys.toSorted((a, b) => placeOf(a) - placeOf(b) || stillSeconds(b) - stillSeconds(a))
}

/** @type {(keys: Key[], former: Key[] | undefined, signal: AbortSignal) => Promise<Key[]>} */
async function withPinned(keys, former = [], signal) {
  const places = former.flatMap(({ key }, place) => (pinned.includes(key) ? [{ key, place }] : []))
  const rows = keys.filter(({ key }) => !places.some((one) => one.key === key))
  for (const { key, place } of places) {
    const found = keys.find((one) => one.key === key) ?? (await loadKey(queue, key, signal))
    if (found) rows.splice(place, 0, found)
  }
  return rows
}

/** @type {(queue: string, key: string, signal: AbortSignal) => Promise<?Key>} */
const loadKey = (name, key, signal) => get(pathOf(name, key), signal).catch(() => null)

/** The key of a job that waits for its limit. Null for other jobs, and if the key cannot be read. */
export async function loadKeyOf({ queue: name, waitsFor }, signal) {
  if (waitsFor?.kind !== 'limit' || !waitsFor.name || !fitsInPath(waitsFor.name)) return null
  return loadKey(name, waitsFor.name, signal)
}

// MARK: Words

/** The browser's clock may be wrong. */
const nodeTime = () => (live.now ? Date.parse(live.now.time) : Date.now())

/** For how long the key has stood still, or 0 if it does not. @param {Key} key */
function stillSeconds({ heldBy, longestWait, lastStartAt }) {
  if (heldBy !== 'concurrency') return 0
  const sinceStart = lastStartAt ? (nodeTime() - Date.parse(lastStartAt)) / 1000 : Infinity
  const still = Math.min(seconds(longestWait) ?? 0, sinceStart)
  return still > stillSecondsMax ? still : 0
}

/** What holds the key's next job. @type {(key: Key) => { tone: string, word: string, note?: string }} */
function conditionOf(found) {
  const { heldBy, heldUntil, lastStartAt, running, ready, held } = found
  const lastStart = lastStartAt && `last start ${ago(lastStartAt, nodeTime())}`
  if (found.paused) return { tone: 'idle', word: 'Paused' }
  if (stillSeconds(found) > 0) return { tone: 'warn', word: 'Stands still', note: lastStart }
  if (heldBy === 'concurrency') return { tone: 'busy', word: 'Full', note: lastStart }
  if (heldBy === 'rate') return { tone: 'busy', word: 'At its rate', note: `next start ${ago(heldUntil, nodeTime())}` }
  if (ready + held > 0) return { tone: 'idle', word: 'Has room', note: 'waits for a worker or the queue' }
  return running > 0 ? { tone: 'good', word: 'Running' } : { tone: 'idle', word: 'Idle' }
}

const concurrencyText = (concurrency) => concurrency && `${exact(concurrency)} at once`
const rateText = (rate) => rate && `${exact(rate.count)} per ${rate.per}`

/** `2 at once, 600 per 1m`, or '' without a number. @param {Numbers} numbers */
const numbersText = ({ concurrency, rate }) => [concurrencyText(concurrency), rateText(rate)].filter(Boolean).join(', ')

/** @param {Key} key */
const heldText = ({ held, moreHeld }) => `${exact(held)}${moreHeld ? '+' : ''}`

/** The numbers in force, and where they come from. @param {Key} found */
function limitsOf(found) {
  const { override, fromJobs, spent } = found
  const text = `${numbersText(found) || 'No limit'}${spent > 0 ? ` (${exact(spent)} used)` : ''}`
  if (!override) return [h.span(text), ' ', h.small('from its jobs')]

  const own = numbersText(fromJobs)
  const time = h.time({ datetime: override.at, title: full(override.at) }, ago(override.at, nodeTime()))
  const source =
    override.concurrency || override.rate
      ? [`set by ${override.by}, `, time, own && `; its jobs ask for ${own}`]
      : [own && 'from its jobs; ', `paused by ${override.by}, `, time]
  return [h.span(text), ' ', h.small(source)]
}

/**
 * Tells a held job's reader about its key.
 * @param {string} name The job's queue.
 * @param {Key} found
 */
export function keyNotice(name, found) {
  const { key, running, ready } = found
  const { tone, word, note } = conditionOf(found)
  const link = (total, text, wanted) => (total > 0 ? h.a({ href: jobsAddress(name, key, wanted) }, text) : text)
  return h.div(
    { class: `notice ${tone}`, key: 'key-notice' },
    shape(tone),
    h.div(
      h.p('Waits for the limit ', h.a({ href: address(name, { search: key }) }, key)),
      h.p(h.b(word), note && `, ${note}`),
      h.p(limitsOf(found)),
      h.p(
        [link(running, `${exact(running)} running`, 'leased'), ', '],
        [link(ready, `${exact(ready)} ready`, 'ready'), ', '],
        link(found.held, `${heldText(found)} held`, 'held')
      )
    )
  )
}

// MARK: Table

/** @param {() => void} changed Called after each change of a key. */
export function keyTable(changed) {
  const { items = [], more, isUnavailable } = list.data ?? {}
  isShown ||= isKeyed || isFiltered()
  // A queue that was just created may have been missing at the last request.
  const trouble = list.problem?.status !== 404 && problem(list.problem)
  if (isUnavailable || !(isShown || trouble)) return null

  const rows = items.map((found) => ({ ...found, rowClass: stillSeconds(found) > 0 ? 'still' : null }))
  const note = isFiltered() ? 'by name' : `longest wait first${more ? '; search to find the others' : ''}`
  // A link to a key must lead to its row, which a phone has far down the page.
  const onceThere = (card) => isFiltered() && requestAnimationFrame(() => card.scrollIntoView({ block: 'nearest' }))
  return section(
    'Limit keys',
    { key: 'keys', class: 'card keys', note, tabindex: -1, 'data-keeps-focus': true, onceThere },
    form(),
    trouble || (rows.length > 0 ? table('Keys', columns(changed), rows, ({ key }) => key) : empty(nothing())),
    pages()
  )
}

function nothing() {
  if (!list.data) return 'Loading…'
  if (list.data.next) return 'No match so far. More keys remain to be searched.'
  return trail.length > 0 ? 'No more keys.' : isFiltered() ? 'No keys match.' : 'No key has a job or an override.'
}

function form() {
  const change = (event) => {
    event.preventDefault()
    const { search, overridden } = Object.fromEntries(new FormData(event.currentTarget.form ?? event.currentTarget))
    location.hash = address(queue, { search: search.trim(), overridden })
  }
  const box = { type: 'checkbox', name: 'overridden', value: 'true', checked: Boolean(filter.overridden) }
  return h.form(
    { role: 'search', key: 'search', onsubmit: change },
    field({ name: 'search', label: 'Find a key', type: 'search', value: filter.search ?? '', onchange: change }),
    h.label({ class: 'choice' }, h.input({ ...box, onchange: change }), 'Only overridden or paused'),
    h.button({ class: 'unseen' }, 'Search')
  )
}

/** @param {() => void} changed */
function columns(changed) {
  const amount = (name, member, wanted, text = (found) => exact(found[member])) => ({
    name,
    number: true,
    class: 'more',
    cell: (found) =>
      found[member] > 0
        ? h.a({ href: jobsAddress(queue, found.key, wanted) }, text(found))
        : h.span({ class: 'zero' }, '0')
  })
  return [
    { name: 'Key', class: 'rest', cell: nameCell },
    { name: 'State', class: 'condition', cell: stateCell },
    amount('Running', 'running', 'leased'),
    amount('Ready', 'ready', 'ready'),
    amount('Held', 'held', 'held', heldText),
    { name: 'Longest wait', number: true, class: 'more', cell: ({ longestWait }) => span(seconds(longestWait)) },
    { name: '', class: 'actions', cell: (found) => actions(found, changed) }
  ]
}

/** @param {Key} found */
function nameCell(found) {
  const { key, running, ready, longestWait } = found
  const wait = longestWait && `; longest wait ${span(seconds(longestWait))}`
  return [
    h.a({ class: 'name', href: jobsAddress(queue, key) }, key),
    h.p({ class: 'numbers' }, limitsOf(found)),
    h.p({ class: 'phone' }, `${exact(running)} running, ${exact(ready)} ready, ${heldText(found)} held`, wait)
  ]
}

/** @param {Key} found */
function stateCell(found) {
  const { tone, word, note } = conditionOf(found)
  return [state(tone, word), note && h.small(note)]
}

function pages() {
  const { items = [], next, more } = list.data ?? {}
  const resize = () => {
    size = size === shortSize ? longSize : shortSize
    list.refresh()
  }
  const turns = (trail.length > 0 || next) && [
    button('Previous', () => turnTo(trail.slice(0, -1)), { key: 'previous', disabled: trail.length === 0 }),
    button(next && items.length < size ? 'Search further' : 'Next', () => turnTo([...trail, next]), {
      key: 'next',
      disabled: !next
    })
  ]
  const label = size === shortSize ? `Show up to ${longSize}` : `Show only ${shortSize}`
  const resizer = (more || size === longSize) && button(label, resize, { key: 'size', class: 'quiet' })
  return (turns || resizer) && h.nav({ class: 'pages', 'aria-label': 'Pages of keys', key: 'pages' }, turns, resizer)
}

// MARK: Actions

/** @type {(found: Key, changed: () => void) => unknown} */
function actions(found, changed) {
  const { key, paused, override } = found
  if (!fitsInPath(key) || key.startsWith('tribe:')) return null

  const path = pathOf(queue, key)
  const send = async (method, body) => {
    pinned = [key, ...pinned.filter((other) => other !== key)].slice(0, pinnedMax)
    const response = await request(method, path, body)
    changed()
    await list.refresh()
    return body && response.json()
  }
  const offer = (role, label, name, action) =>
    button(label, guarded(path, action), { key: role, 'aria-label': `${name} ${key}` })
  const toggle = paused ? 'Resume' : 'Pause'
  return [
    offer('pause', toggle, toggle, () => attempt(() => send('PUT', { paused: !paused }), pauseNews)),
    offer('limits', 'Limits…', 'Limits of', () => changeNumbers(found, send)),
    override && offer('reset', 'Reset…', 'Reset', () => reset(found, send))
  ]
}

/** @param {Key & { ordered?: boolean }} answer */
function pauseNews({ key, paused, running, ordered: isOrdered }) {
  if (!paused) return `${key} has been resumed.`
  const rest = running > 0 ? ` ${plural(running, 'running job')} will finish.` : ''
  return `${key} is paused.${rest}${isOrdered ? ' A job that has started keeps its slot in this ordered queue.' : ''}`
}

/** @typedef {(method: string, body?: object) => Promise<?Key>} Send */

/** @type {(found: Key, send: Send) => Promise<unknown>} */
function changeNumbers({ key, fromJobs, override = {} }, send) {
  const number = { type: 'number', min: 1 }
  const hint = (own) => `Empty: the jobs' own limit${own ? `, now ${own}` : ', if they have one'}.`
  const fields = [
    {
      name: 'concurrency',
      label: 'Jobs at once',
      value: override.concurrency,
      ...number,
      max: 10_000,
      hint: hint(concurrencyText(fromJobs.concurrency))
    },
    {
      name: 'count',
      label: 'Jobs that may start, or their total cost',
      value: override.rate?.count,
      ...number,
      hint: hint(rateText(fromJobs.rate))
    },
    { name: 'per', label: 'Within', value: (override.rate ?? fromJobs.rate)?.per ?? '1m', hint: 'Such as 1s or 5m.' }
  ]
  const submit = async ({ concurrency, count, per }) => {
    const numbers = {
      concurrency: concurrency ? Number(concurrency) : null,
      rate: count ? { count: Number(count), per: per.trim() } : null
    }
    // Someone else may have set the other number while this dialog was open.
    const isChanged = ([name, value]) => JSON.stringify(value) !== JSON.stringify(override[name] ?? null)
    const changes = Object.entries(numbers).filter(isChanged)
    if (changes.length === 0) return
    await send('PUT', Object.fromEntries(changes))
    tell(`The limits of ${key} are saved.`)
  }
  const text = "A number that you set here outranks the jobs' own, until you reset it."
  return ask({ title: `Limits of ${key}`, text, action: 'Save', fields, submit })
}

/** @type {(found: Key, send: Send) => Promise<unknown>} */
function reset({ key, paused, fromJobs }, send) {
  const own = numbersText(fromJobs)
  const text = `The jobs' own limits apply again${own && `: ${own}`}.${paused ? ' This also ends the pause.' : ''}`
  const submit = async () => {
    await send('DELETE')
    tell(`${key} has been reset.`)
  }
  return ask({ title: `Reset ${key}?`, text, action: 'Reset', submit })
}
