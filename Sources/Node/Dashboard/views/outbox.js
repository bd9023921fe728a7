// The outboxes. Their rows are in the applications' own databases, so a node knows only the gauges that relays report.

import { h } from '../dom.js'
import { get } from '../api.js'
import { ago, exact, full, span } from '../format.js'
import { empty, section, state, table } from '../parts.js'
import { gaps, itemsOf } from './schedules.js'

/** @typedef {{ database: string, time: string, waiting?: number, oldestSeconds?: number, parked?: number }} Outbox */

const fieldsByGauge = new Map([
  ['outbox_waiting', 'waiting'],
  ['outbox_oldest_seconds', 'oldestSeconds'],
  ['outbox_parked', 'parked']
])
/** The alert `outbox-late` has the same limit. */
const oldestSecondsMax = 60

/** @param {{ kind: string, name: string, labels?: Record<string, string> }} metric */
export const isOutboxGauge = ({ kind, name, labels }) =>
  kind === 'gauge' && fieldsByGauge.has(name) && labels?.database !== undefined

/** @type {(signal: AbortSignal) => Promise<{ items: Outbox[], missing: boolean }>} */
export async function loadOutboxes(signal) {
  const { custom, missing } = await get('/v1/metrics/application', signal)
  const outboxes = new Map()
  for (const { name, labels, value, time } of custom.filter(isOutboxGauge)) {
    const { database } = labels
    outboxes.set(database, { ...outboxes.get(database), database, time, [fieldsByGauge.get(name)]: value })
  }
  const items = [...outboxes.values()].sort((one, other) => one.database.localeCompare(other.database))
  return { items, missing: missing.length > 0 }
}

/** @type {(outbox: Outbox) => [string, string]} */
function conditionOf({ parked, oldestSeconds }) {
  if (parked > 0) return ['bad', 'Parked rows']
  return oldestSeconds > oldestSecondsMax ? ['warn', 'Late'] : ['good', 'OK']
}

/** `warn` or `bad`, or false if the outbox needs no attention. @param {Outbox} outbox */
export function outboxTrouble(outbox) {
  const [tone] = conditionOf(outbox)
  return tone !== 'good' && tone
}

const columns = [
  {
    name: 'Database',
    class: 'rest',
    cell: (row) => [
      h.b(row.database),
      ' ',
      state(...conditionOf(row)),
      h.small('reported ', h.time({ datetime: row.time, title: full(row.time) }, ago(row.time)))
    ]
  },
  { name: 'Waiting', number: true, cell: (row) => exact(row.waiting) },
  { name: 'Oldest', number: true, cell: (row) => (row.waiting > 0 ? span(row.oldestSeconds) : '–') },
  { name: 'Parked', number: true, cell: (row) => exact(row.parked) }
]

/** @param {import('../live.js').Resource} outboxes */
export function outboxTable(outboxes) {
  const rows = itemsOf(outboxes)
  const trouble = gaps(outboxes, 'outboxes')
  return section(
    'Outbox',
    { key: 'outbox', class: 'card outbox', note: "rows in your application's database that are not jobs yet" },
    trouble,
    rows.length > 0
      ? table('Outboxes', columns, rows, (row) => row.database)
      : !trouble && empty(outboxes.data ? 'No relay has reported an outbox.' : 'Loading…'),
    rows.some(outboxTrouble) &&
      h.small(
        { class: 'remedy' },
        'A parked row was refused, and is not sent again by itself. ',
        "The relay's log says why a row is late. This lists the rows: ",
        h.code('SELECT seq, created_at, error, body FROM tribe_outbox')
      )
  )
}
