// The table of the Redis databases that are in use.

import { h } from '../dom.js'
import { get, query } from '../api.js'
import { bytes, count } from '../format.js'
import { live, Resource } from '../live.js'
import { meter, section, state, table } from '../parts.js'
import { commands } from '../redis.js'

/**
 * @typedef {object} Database
 * @property {number} number
 * @property {boolean} durable
 * @property {boolean} [served]
 * @property {?string} [primary]
 * @property {number} [keys]
 * @property {number} [bytes]
 */

/** Each never-evicted key counts with this much index, as in MemoryLimits.swift. */
const INDEX_BYTES = 23

/** The figures that the live document lacks, by what they are of. @type {Map<string, Resource>} */
const resources = new Map()

export function stopDatabases() {
  for (const resource of resources.values()) resource.stop()
  resources.clear()
}

/**
 * Starts loading at the first use. Figures from before a failure would pass for current ones.
 * @param {string} name
 * @param {(signal: AbortSignal) => Promise<any>} load
 * @param {number} interval
 */
function loaded(name, load, interval) {
  if (!resources.has(name)) resources.set(name, new Resource(load, interval))
  const resource = resources.get(name)
  return resource.problem ? null : resource.data
}

/** Nodes count copies too, and not the bytes of each database, so these are asked for. @param {Database} database */
function withFigures(database) {
  if (database.durable) return database
  const { number } = database
  const survey = loaded(`size ${number}`, (signal) => get(`/v1/prefixes?database=${number}`, signal), 60_000)
  const keys = loaded(`keys ${number}`, (signal) => commands(number, [['DBSIZE']], signal), 5_000)
  return { ...database, keys: keys?.[0], bytes: survey?.bytes, isEstimate: survey?.isComplete === false }
}

/** @param {Database & { isEstimate?: boolean }} database */
function size({ durable, bytes: stored, keys, isEstimate }) {
  const { cache, members } = live.now
  const copies = Math.min(cache.replicas, members.filter((member) => member.answers).length)
  const limit = durable ? cache.keptMax : cache.memoryBudget / copies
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

/** @param {string} chosen The number of the database that is being browsed. */
export function databaseTable(chosen) {
  const rows = (live.now?.databases ?? []).map(withFigures)
  const isChosen = (row) => String(row.number) === chosen
  const link = (row) =>
    h.a(
      { href: `#/cache${query({ database: row.number || null })}`, 'aria-current': isChosen(row) ? 'true' : null },
      `Database ${row.number}`
    )
  const kind = ({ durable, served }) =>
    !durable ? 'Cache' : served ? state('good', 'Durable, served') : state('bad', 'Durable, not served')
  // Phones have no room for the columns of the kind, the primary and the copies.
  const brief = (row) => [
    h.span({ class: 'phone zero' }, kind(row)),
    row.durable && h.small({ class: 'phone' }, `Primary: ${row.primary ?? 'none'}`),
    row.durable && h.small({ class: 'phone' }, `Copies: ${copies(row)}`)
  ]
  const columns = [
    { name: 'Database', cell: (row) => [link(row), brief(row)] },
    { name: 'Kind', class: 'more', cell: kind },
    { name: 'Keys', number: true, cell: (row) => count(row.keys) },
    { name: 'Size', class: 'wide', cell: size },
    { name: 'Primary', class: 'more', cell: (row) => row.primary ?? '–' },
    { name: 'Copies', class: 'more', cell: copies }
  ]
  const marked = rows.map((row) => ({ ...row, rowClass: isChosen(row) ? 'chosen' : null }))
  return (
    rows.length > 0 &&
    section(
      'Databases',
      { key: 'databases', class: 'card databases', note: 'databases of one kind share their limit' },
      table('Databases in use', columns, marked, (row) => row.number)
    )
  )
}
