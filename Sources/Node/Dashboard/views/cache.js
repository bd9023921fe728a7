// Cache metrics, memory by prefix, keys and values.

import { h } from '../dom.js'
import { get, Problem, query, request, segment } from '../api.js'
import { ago, bytes, count, full, percent, plural, seconds, span } from '../format.js'
import { live, line, perMinute, Resource } from '../live.js'
import { plot, tableSwitch } from '../plot.js'
import {
  commands,
  describe,
  documentBytesMax,
  documentOf,
  documentType,
  elementsOf,
  scan,
  stringOf,
  textOf,
  typeName,
  types
} from '../redis.js'
import { ask, attempt, button, empty, field, figure, meter, problem, section, table, tell } from '../parts.js'
import { contentOf, indentedJSON } from '../value.js'
import { databaseTable, HTTP, parameterOf, slowCommands, stopDatabases, traffic } from './databases.js'
import { without } from './overview.js'

const pageSize = 25
const rankingSize = 8
const elementLengthMax = 500
const databases = Array.from({ length: 23 }, (_, number) => String(number))

let survey = null
let hot = null
let list = null
let entry = null
let prefix = ''
/** The number in the address, or null. */
let number = null
let shownItem = null
let trail = []

/** The number of the database that is being browsed, or `HTTP`. */
const database = () => number ?? HTTP
const isHTTP = () => database() === HTTP

export const cache = {
  title: 'Cache',
  open(here) {
    trail = []
    adopt(here)
    survey = new Resource((signal) => get(`/v1/prefixes${filter({ prefix, database: database() })}`, signal), 60_000)
    hot = new Resource((signal) => get(`/v1/hot-keys${query({ prefix })}`, signal), 10_000)
    list = new Resource(
      (signal) =>
        isHTTP()
          ? get(`/v1/cache${query({ prefix, limit: pageSize, cursor: trail.at(-1) })}`, signal)
          : scan(database(), prefix, trail.at(-1), pageSize, signal),
      5_000
    )
    return () => {
      for (const resource of [survey, hot, list, entry]) resource?.stop()
      stopDatabases()
      entry = null
      shownItem = null
    }
  },
  moved(here) {
    const former = address(null)
    adopt(here)
    if (former === address(null)) return
    trail = []
    for (const resource of [survey, hot, list]) {
      resource.data = null
      resource.refresh()
    }
  },
  draw: () => [
    h.h1({ class: 'unseen' }, 'Cache'),
    live.now && summary(live.now),
    traffic(),
    databaseTable(database()),
    h.div(
      { class: `split ${shownItem ? 'open' : ''}`, key: 'keys' },
      h.div({ class: 'stack' }, search(), keys(), rankings(), groups()),
      shownItem && details()
    ),
    slowCommands()
  ]
}

function adopt(here) {
  prefix = here.prefix ?? ''
  const former = number
  number = databases.includes(here.database) ? here.database : null
  if (here.item === shownItem && former === number) return
  entry?.stop()
  shownItem = here.item
  entry = shownItem ? new Resource((signal) => load(here.item, signal)) : null
}

async function load(key, signal) {
  const within = database()
  if (within === HTTP) return loadOverHTTP(key, signal)
  const [facts] = await describe(within, [key], signal)
  if (facts.type === 'none') throw new Problem(404, 'Not found')
  if (facts.type === documentType) return { ...facts, text: await documentOf(within, key, facts, signal) }
  if (facts.type in types) return { ...facts, ...(await elementsOf(within, key, facts, signal)) }
  return { ...facts, ...(await stringOf(within, key, signal)) }
}

async function loadOverHTTP(key, signal) {
  const response = await request('GET', `/v1/cache/${segment(key)}`, undefined, signal)
  const status = response.headers.get('cache-status') ?? ''
  return {
    contentType: response.headers.get('content-type'),
    etag: response.headers.get('etag')?.replaceAll('"', ''),
    ttl: /ttl=(\d+)/.exec(status)?.[1],
    bytes: new Uint8Array(await response.arrayBuffer())
  }
}

const filter = (members) => query({ ...members, database: parameterOf(members.database) })
const address = (key, start = prefix) =>
  `#/cache${key ? `/${segment(key)}` : ''}${filter({ prefix: start, database: database() })}`

// MARK: Metrics

function summary({ cache, metrics }) {
  const times = live.hour?.times ?? []
  const evicted = perMinute((document) => document.cache.evictions)
  return h.section(
    { class: 'card summary', 'aria-label': 'Figures' },
    h.dl(
      figure('Hit rate', cache.readsPerMinute > 0 ? percent(metrics.cacheHitRate) : '–', 'last minute'),
      figure('Entries', count(cache.entries), without(live.now) || 'replicas included'),
      figure('Memory', bytes(cache.memoryUsed), `of ${bytes(cache.memoryBudget)}`),
      figure('Evicted', count(evicted), 'per minute')
    ),
    times.length > 1 && [
      h.div(
        h.div({ class: 'caption' }, h.h2('Hit rate'), tableSwitch()),
        plot({
          title: 'Hit rate',
          times,
          lines: [{ name: 'hits', values: line('cacheHitRate') }],
          format: percent,
          top: 1
        })
      ),
      h.div(
        h.div({ class: 'caption' }, h.h2('Reads per minute')),
        plot({
          title: 'Reads per minute',
          times,
          lines: [{ name: 'reads', values: line('cacheReads') }],
          format: count,
          top: 10
        })
      )
    ]
  )
}

// MARK: Keys

function search() {
  const find = (event) => {
    event.preventDefault()
    const form = event.currentTarget.form ?? event.currentTarget
    location.hash = `#/cache${filter(Object.fromEntries(new FormData(form)))}`
  }
  const choice = { label: 'Database', options: [[HTTP, 'HTTP cache'], ...databases] }
  return section(
    'Find keys',
    { actions: button('Invalidate a tag…', invalidate) },
    h.form(
      { class: 'search', role: 'search', onsubmit: find },
      field({ name: 'prefix', label: 'Key prefix', value: prefix, type: 'search', onchange: find }),
      field({ name: 'database', ...choice, value: database(), onchange: find }),
      h.button({ class: 'unseen' }, 'Search')
    )
  )
}

async function invalidate() {
  const answer = await ask({
    title: 'Invalidate a tag',
    text: 'Removes every entry with this tag, on all nodes.',
    action: 'Invalidate',
    tone: 'danger',
    fields: [{ name: 'tag', label: 'Tag', required: true }]
  })
  if (!answer) return
  await attempt(
    () => request('DELETE', `/v1/cache${query({ tag: answer.tag })}`),
    `Entries tagged ${answer.tag} have been removed.`
  )
  list.refresh()
  survey.refresh()
}

function groups() {
  const found = survey.data
  if (survey.problem || !found || !found.groups.some((group) => !group.isKey)) return null
  const all = found.groups.reduce((sum, group) => sum + group.bytes, 0)
  const about = found.isComplete ? '' : '≈ '
  return section(
    isHTTP() ? 'What fills the cache' : `What fills database ${database()}`,
    { note: found.isComplete ? plural(found.looked, 'key') : `estimated from ${plural(found.looked, 'key')}` },
    table(
      'Keys by prefix',
      [
        {
          name: 'Prefix',
          cell: (group) =>
            group.isKey
              ? h.a({ class: 'name', href: address(group.prefix) }, group.prefix)
              : h.a({ class: 'name', href: address(null, group.prefix) }, `${group.prefix}…`)
        },
        { name: 'Keys', number: true, cell: (group) => about + count(group.keys) },
        { name: 'Size', number: true, cell: (group) => about + bytes(group.bytes) },
        { name: 'Share', class: 'wide more', cell: (group) => meter(group.bytes / all, undefined, 2) }
      ],
      found.groups,
      (group) => group.prefix
    )
  )
}

function rankings() {
  const sample = survey.data?.isComplete === false && `in a sample of ${count(survey.data.looked)}`
  return h.div(
    { class: 'rankings' },
    // Nodes count hits only for the keys of /v1/cache.
    isHTTP() &&
      ranking('Hottest keys', 'last two minutes', hot, hot.data?.items, (item) => plural(item.reads, 'hit')),
    ranking('Largest values', sample, survey, survey.data?.largest, (item) => bytes(item.size))
  )
}

function ranking(title, note, resource, items, describe) {
  const row = (item) =>
    h.li(
      { key: item.key ?? item.key64 },
      item.key ? h.a({ class: 'name', href: address(item.key) }, item.key) : h.code({ class: 'name' }, item.key64),
      h.span(describe(item))
    )
  return section(
    title,
    { note },
    items?.length > 0
      ? h.ul(items.slice(0, rankingSize).map(row))
      : (problem(resource.problem) ?? empty(items ? 'None.' : 'Loading…'))
  )
}

function keys() {
  const rows = list.data?.items ?? []
  const move = () => list.refresh()
  const name = isHTTP() ? 'The HTTP cache' : `Database ${database()}`
  return section(
    prefix ? `Keys that begin with ${prefix}` : 'Keys',
    {},
    problem(list.problem),
    rows.length === 0
      ? !list.problem && empty(!list.data ? 'Loading…' : prefix ? 'No keys found.' : `${name} is empty.`)
      : table(
          'Keys',
          [
            {
              name: 'Key',
              cell: (row) =>
                row.key
                  ? h.a(
                      { class: 'name', href: address(row.key), 'aria-current': row.key === shownItem ? 'true' : null },
                      row.key
                    )
                  : h.code({ title: 'Binary key, in base64' }, row.key64)
            },
            { name: 'Type', cell: (row) => (row.type ? typeName(row.type) : '–') },
            { name: 'Size', number: true, cell: (row) => bytes(row.size) },
            {
              name: 'Written',
              class: 'more',
              cell: (row) =>
                row.writtenAt
                  ? h.time({ datetime: row.writtenAt, title: full(row.writtenAt) }, ago(row.writtenAt))
                  : '–'
            },
            { name: 'Expires', cell: (row) => (row.ttl == null ? 'never' : `in ${span(seconds(row.ttl))}`) }
          ],
          rows.map((row) => ({ ...row, rowClass: row.key === shownItem ? 'chosen' : null })),
          (row) => row.key ?? row.key64
        ),
    (trail.length > 0 || list.data?.next) &&
      h.nav(
        { class: 'pages', 'aria-label': 'Pages of keys' },
        button(
          'Back',
          () => {
            trail.pop()
            move()
          },
          { disabled: trail.length === 0 }
        ),
        button(
          'More',
          () => {
            trail.push(list.data.next)
            move()
          },
          { disabled: !list.data?.next }
        )
      )
  )
}

// MARK: One entry

function details() {
  const found = entry.data
  const back = h.a({ class: 'quiet', href: address(null), 'aria-label': 'Close this entry' }, 'Close')
  if (!found) {
    const gone = entry.problem?.status === 404
    return section(
      shownItem,
      { class: 'card details', actions: back },
      gone ? empty('This key does not exist, or has expired.') : (problem(entry.problem) ?? empty('Loading…'))
    )
  }
  found.content ??= found.rows ? structureOf(found) : found.bytes ? contentOf(found.bytes) : documentContent(found)
  const { kind, view } = found.content
  const erase = () =>
    isHTTP() ? request('DELETE', `/v1/cache/${segment(shownItem)}`) : commands(database(), [['DEL', shownItem]])
  const remove = async () => {
    if (!(await ask({ title: 'Delete this entry?', text: shownItem, action: 'Delete', tone: 'danger' }))) return
    const former = location.hash
    if (await attempt(erase, 'The entry has been deleted.')) {
      list.refresh()
      survey.refresh()
      if (location.hash === former) location.hash = address(null)
    }
  }
  return section(
    shownItem,
    { class: 'card details', key: shownItem, actions: back },
    h.p(
      { class: 'headline' },
      h.b(kind),
      found.rows && h.span(plural(found.length, ...types[found.type].unit)),
      bytes(found.size ?? found.bytes.length),
      h.span(
        { class: 'actions' },
        button('Change expiry…', changeExpiry),
        button('Delete…', remove, { class: 'danger' })
      )
    ),
    h.dl(
      { class: 'facts' },
      h.div(h.dt('Expires'), h.dd(found.ttl ? `in ${span(Number(found.ttl))}` : 'never')),
      found.etag && [
        h.div(h.dt('Stored as'), h.dd(found.contentType)),
        h.div(h.dt('Version'), h.dd(h.code(found.etag)))
      ]
    ),
    view
  )
}

function changeExpiry() {
  const [key, within] = [shownItem, database()]
  // /v1/cache has no request that removes an expiry.
  const mayBeEmpty = within !== HTTP
  const submit = async ({ ttl }) => {
    const text = ttl.replaceAll(' ', '')
    const life = Math.round(seconds(text) * 1000)
    if (text ? !(/^(\d+(\.\d+)?(ms|[dhms]))+$/.test(text) && life > 0) : !mayBeEmpty)
      throw new Error(`Enter a duration such as 30s, 10m or 7d${mayBeEmpty ? ', or leave the field empty' : ''}.`)
    if (!(await expire(within, key, text ? life : null))) throw new Error('This key no longer exists.')
    entry?.refresh()
    list.refresh()
    tell(text ? `The key expires in ${text}.` : 'The key no longer expires.')
  }
  const value = entry.data.ttl ? `${entry.data.ttl}s` : ''
  const hint = `Such as 30s, 10m or 7d.${mayBeEmpty ? ' Empty: never.' : ''}`
  const fields = [{ name: 'ttl', label: 'Expires in', value, hint }]
  ask({ title: 'Change the expiry', text: key, action: 'Save', fields, submit })
}

/** Returns whether the key exists. `life` is in milliseconds, or null for no expiry. */
async function expire(within, key, life) {
  if (within !== HTTP) {
    const [exists] = await commands(within, [['EXISTS', key], life ? ['PEXPIRE', key, life] : ['PERSIST', key]])
    return exists > 0
  }
  try {
    await request('POST', `/v1/cache/${segment(key)}/touch`, { ttl: `${life}ms` })
    return true
  } catch (error) {
    if (error.status === 404) return false
    throw error
  }
}

const documentContent = ({ type, text }) => ({
  kind: typeName(type),
  view: text
    ? indentedJSON(text)
    : empty(`Documents over ${bytes(documentBytesMax)} are not shown. Read a part with JSON.GET and a path.`)
})

function structureOf({ type, length, rows }) {
  const columns = types[type].columns.map((name, index) => ({ name, cell: (row) => cellOf(row[index]) }))
  const more = length - rows.length
  return {
    kind: types[type].name,
    view: h.div(
      { class: 'elements' },
      rows.length > 0 && table('First elements', columns, rows, (row) => rows.indexOf(row)),
      more > 0 && empty(`… and ${plural(more, 'more', 'more')}`)
    )
  }
}

/** A number, the bytes of an element, or the fields of a stream's entry. */
function cellOf(value) {
  if (typeof value === 'number') return String(value)
  if (Array.isArray(value)) return value.map(([name, text]) => h.div(h.b(cellOf(name)), ' ', cellOf(text)))
  const text = textOf(value) ?? Array.from(value.subarray(0, elementLengthMax + 1), escaped).join('')
  return h.code(text.length > elementLengthMax ? `${text.slice(0, elementLengthMax)}…` : text)
}

const escaped = (byte) =>
  byte > 31 && byte < 127 ? String.fromCharCode(byte) : `\\x${byte.toString(16).padStart(2, '0')}`
