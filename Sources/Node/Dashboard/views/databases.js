// The HTTP cache and the Redis databases that are in use, and the traffic and slow commands of Redis clients.

import { h } from '../dom.js'
import { get, query } from '../api.js'
import { bytes, count, full, milliseconds } from '../format.js'
import { lastMinute, line, live, Past, Resource } from '../live.js'
import { empty, figure, meter, problem, rangeSelector, section, state, table } from '../parts.js'
import { plot } from '../plot.js'
import { commands } from '../redis.js'

/**
 * @typedef {object} Database
 * @property {number} [number] The HTTP cache has a name instead.
 * @property {string} [name]
 * @property {boolean} durable
 * @property {boolean} [served]
 * @property {?string} [primary]
 * @property {number} [keys]
 * @property {number} [bytes]
 */

/** Each never-evicted key counts with this much index, as in MemoryLimits.swift. */
const INDEX_BYTES = 23

/** One of 0 to 7 may fill two thirds of the memory, and one of 8 to 15 three quarters, as in MemoryLimits.swift. */
const LOW_SHARE = 2 / 3 / (3 / 4)

export const HTTP = 'http'

/** A database as the value of a query parameter. Without one, routes and addresses mean the keys of /v1/cache. */
export const parameterOf = (database) => (database === HTTP ? null : database)

/** @param {Database} database */
const idOf = ({ name, number }) => name ?? String(number)

/** The figures that the live document lacks, by what they are of. @type {Map<string, Resource>} */
const resources = new Map()
const past = new Past()

export function stopDatabases() {
  for (const resource of resources.values()) resource.stop()
  resources.clear()
  past.choose('1h')
}

/**
 * Starts loading at the first use.
 * @param {string} name
 * @param {(signal: AbortSignal) => Promise<any>} load
 * @param {number} interval
 */
function resourceOf(name, load, interval) {
  if (!resources.has(name)) resources.set(name, new Resource(load, interval))
  return resources.get(name)
}

/** A resource's data. Figures from before a failure would pass for current ones. */
function loaded(name, load, interval) {
  const resource = resourceOf(name, load, interval)
  return resource.problem ? null : resource.data
}

/** Nodes count copies too, and not the bytes of each database, so these are asked for. @param {Database} database */
function withFigures(database) {
  if (database.durable) return database
  const id = idOf(database)
  const path = `/v1/prefixes${query({ database: parameterOf(id) })}`
  const survey = loaded(`size ${id}`, (signal) => get(path, signal), 60_000)
  const sized = { ...database, bytes: survey?.bytes, isEstimate: survey?.isComplete === false }
  // No Redis command reaches the HTTP cache, so only the survey counts its keys.
  if (id === HTTP) return { ...sized, keys: survey?.looked, hasMoreKeys: sized.isEstimate }
  return { ...sized, keys: loaded(`keys ${id}`, (signal) => commands(id, [['DBSIZE']], signal), 5_000)?.[0] }
}

/** @param {Database & { isEstimate?: boolean }} database */
function size({ number, durable, bytes: stored, keys, isEstimate }) {
  const { cache, members } = live.now
  const copies = Math.min(cache.replicas, members.filter((member) => member.answers).length)
  const limit = durable ? cache.keptMax * (number < 8 ? LOW_SHARE : 1) : cache.memoryBudget / copies
  if (stored == null) return '–'
  const used = durable ? stored + (keys ?? 0) * INDEX_BYTES : stored
  // A cache is meant to be full.
  return meter(used / limit, `${isEstimate ? '≈ ' : ''}${bytes(used)} of ${bytes(limit)}`, durable ? 0.9 : 2)
}

/** @param {Database} database */
function copies({ number, durable }) {
  if (!durable) return '–'
  const found = loaded('copies', (signal) => get('/v1/cluster/partitions', signal), 15_000)
  const all = found?.jobs.find((partition) => partition.databases?.includes(number))?.copies ?? []
  const isUp = (id) => live.now.members.some((member) => member.id === id && member.answers)
  const name = ({ node, voter, trouble }) =>
    !isUp(node) ? `${node} (down)` : trouble ? `${node} (${trouble})` : voter ? node : `${node} (catching up)`
  return all.map(name).join(', ') || '–'
}

/** @param {string} chosen The number of the database that is being browsed, or `HTTP`. */
export function databaseTable(chosen) {
  const rows = (live.now?.databases ?? []).map(withFigures)
  const isChosen = (row) => idOf(row) === chosen
  const link = (row) =>
    h.a(
      { href: `#/cache${query({ database: parameterOf(idOf(row)) })}`, 'aria-current': isChosen(row) ? 'true' : null },
      row.name === HTTP ? 'HTTP cache' : `Database ${row.number}`
    )
  const kind = ({ durable, served }) =>
    !durable ? 'Cache' : served ? state('good', 'Durable, served') : state('bad', 'Durable, not served')
  // Phones have no room for the columns of the kind, the primary and the replicas.
  const brief = (row) => [
    h.span({ class: 'phone zero' }, kind(row)),
    row.durable && h.small({ class: 'phone' }, `Primary: ${row.primary ?? 'none'}`),
    row.durable && h.small({ class: 'phone' }, `Replicas: ${copies(row)}`)
  ]
  const columns = [
    { name: 'Database', cell: (row) => [link(row), brief(row)] },
    { name: 'Kind', class: 'more', cell: kind },
    { name: 'Keys', number: true, cell: (row) => (row.hasMoreKeys ? 'over ' : '') + count(row.keys) },
    { name: 'Size', class: 'wide', cell: size },
    { name: 'Primary', class: 'more', cell: (row) => row.primary ?? '–' },
    { name: 'Replicas', class: 'more', cell: copies }
  ]
  const marked = rows.map((row) => ({ ...row, rowClass: isChosen(row) ? 'chosen' : null }))
  return (
    rows.length > 0 &&
    section(
      'Databases',
      { key: 'databases', class: 'card databases', note: 'databases of one kind share their limit' },
      table('Databases in use', columns, marked, idOf)
    )
  )
}

// MARK: Traffic

/** The summary and the slow log each wake every loop of every node. */
const gatherInterval = 10_000

const withoutMissing = (answer) => answer?.missing.length > 0 && `without ${answer.missing.join(', ')}`

export function traffic() {
  const summary = resourceOf('summary', (signal) => get('/v1/metrics/redis', signal), gatherInterval)
  const found = summary.problem ? null : summary.data
  return section(
    'Redis traffic',
    {
      key: 'traffic',
      class: 'card traffic',
      note: withoutMissing(found),
      actions: rangeSelector(past.range, (range) => past.choose(range))
    },
    h.div(
      h.dl(
        figure('Commands', count(lastMinute('redisCommands')), 'per minute'),
        figure('Errors', count(lastMinute('redisErrors')), 'per minute'),
        figure('Connections', count(found?.connections))
      ),
      problem(past.problem) ??
        h.div(
          { class: 'pair' },
          chart('Commands per minute', { name: 'commands', values: line('redisCommands', past.data) }),
          chart('Errors per minute', { name: 'errors', values: line('redisErrors', past.data), tone: 'bad' })
        )
    ),
    h.div(
      h.h3('Most frequent commands ', h.small('since the nodes started')),
      found?.commands.length > 0
        ? h.ol(found.commands.map(commandItem))
        : (problem(summary.problem) ?? empty(found ? 'None yet.' : 'Loading…'))
    )
  )
}

const commandItem = ({ name, calls }) => h.li(h.code(name.toUpperCase().replace('|', ' ')), h.span(count(calls)))

function chart(title, shown) {
  const times = past.data?.times ?? []
  return times.length > 1 && h.div(h.h3(title), plot({ title, times, lines: [shown], format: count, top: 10 }))
}

// MARK: Slow commands

const slowColumns = [
  { name: 'Time', class: 'more', cell: ({ time }) => h.time({ datetime: time }, full(time)) },
  { name: 'Duration', number: true, cell: ({ microseconds }) => milliseconds(microseconds / 1_000) },
  {
    name: 'Command',
    class: 'rest',
    cell: (row) => [
      h.b(row.command),
      h.small({ class: 'payload' }, row.arguments),
      h.span({ class: 'phone zero' }, `${full(row.time)}, ${row.node}`)
    ]
  },
  // The log has no database, so the key cannot be a link.
  { name: 'Key', class: 'more', cell: ({ key }) => (key == null ? '–' : h.code({ class: 'name', title: key }, key)) },
  { name: 'Node', class: 'more', cell: ({ node }) => node }
]

async function loadSlowLog(signal) {
  try {
    return await get('/v1/slowlog', signal)
  } catch (error) {
    // This token would be refused every time.
    if (error.status === 403 && !signal.aborted) resources.get('slow').interval = 0
    throw error
  }
}

export function slowCommands() {
  const log = resourceOf('slow', loadSlowLog, gatherInterval)
  const card = (content) =>
    section('Slow commands', { key: 'slow', class: 'card slow', note: withoutMissing(log.data) }, content)
  if (log.problem?.status === 403) return card(empty('These need a token with the role admin and access to all keys.'))
  if (log.problem || !log.data) return card(problem(log.problem) ?? empty('Loading…'))

  const rows = log.data.items
  return card(rows.length > 0 ? table('Latest slow commands', slowColumns, rows, () => null) : empty('None.'))
}
