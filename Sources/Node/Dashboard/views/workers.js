// The workers, and the run times of their jobs.

import { h } from '../dom.js'
import { get, query, segment } from '../api.js'
import { ago, count, milliseconds, plural, seconds } from '../format.js'
import { empty, section, state, table } from '../parts.js'
import { lacksWorkers, loadQueues } from './queues.js'
import { gaps, itemsOf } from './schedules.js'

const rowsMax = 50
/** Without a queue in the filter, run times are loaded for this many of the busiest. */
const queuesMax = 10

/** Nodes list each connection. Here, those with the same name, host and queues are one worker. */
function merged(connections) {
  const workers = new Map()
  for (const { name, address, queues: asked, jobs, seenAt } of connections) {
    // A worker may vary the order of its queues from one request to the next.
    const queues = [...asked].sort()
    const host = address.replace(/:\d+$/, '')
    const key = JSON.stringify([name, host, queues])
    const known = workers.get(key) ?? { key, name, host, queues, jobs: 0, seenAt }
    workers.set(key, { ...known, jobs: known.jobs + jobs, seenAt: seenAt > known.seenAt ? seenAt : known.seenAt })
  }
  return [...workers.values()].sort((one, other) => one.key.localeCompare(other.key))
}

function card(title, { note, actions }, list, trouble, rows, nothing, columns) {
  return section(
    title,
    { note: rows.length > rowsMax ? `${rowsMax} of ${rows.length}, ${note}` : note, actions },
    trouble,
    rows.length > 0
      ? table(title, columns, rows.slice(0, rowsMax), (row) => row.key)
      : !trouble && empty(list.data ? nothing : 'Loading…')
  )
}

/** The queues whose jobs no worker takes. `queues` is a `Resource`. */
export function unservedQueues(queues) {
  const unserved = itemsOf(queues).filter(lacksWorkers)
  const item = ({ name, counts }) =>
    h.li({ key: name }, h.a({ href: `#/queue/${segment(name)}` }, name), `: ${plural(counts.ready, 'job')} ready`)
  return (
    unserved.length > 0 &&
    h.div(
      { class: 'issues card', key: 'unserved' },
      state('bad', 'No worker takes the jobs of these queues'),
      h.ul(unserved.map(item))
    )
  )
}

export function workerTable(workers) {
  const rows = merged(itemsOf(workers))
  const nothing = 'No worker has asked for jobs.'
  return card('Workers', { note: 'in the last minute' }, workers, gaps(workers, 'workers'), rows, nothing, [
    {
      name: 'Worker',
      cell: ({ name, host, queues }) => [
        h.b(name || 'Unnamed'),
        h.small({ class: 'rules' }, `on ${host}, for ${queues.join(', ')}`)
      ]
    },
    { name: 'Jobs', number: true, cell: (row) => count(row.jobs) },
    { name: 'Last asked', cell: (row) => ago(row.seenAt) }
  ])
}

export async function loadRunTimes(wanted, signal) {
  const { items, missing } = await loadQueues(signal)
  const used = items.filter(({ name, counts }) => counts.completed > 0 && (!wanted || name === wanted))
  const shown = used.sort((one, other) => other.counts.completed - one.counts.completed).slice(0, queuesMax)
  const load = async ({ name: queue }) =>
    (await get(`/v1/queues/${segment(queue)}/times`, signal)).items.map((row) => ({ ...row, queue }))
  const rows = (await Promise.all(shown.map(load))).flat().map((row) => ({ ...row, key: `${row.queue}\n${row.type}` }))
  rows.sort((one, other) => seconds(other.p95) - seconds(one.p95))
  return { rows, missing, isCut: used.length > shown.length }
}

/** `queueChooser` is the control that limits the table to one queue. */
export function runTimeTable(times, queueChooser) {
  const rows = times.problem ? [] : (times.data?.rows ?? [])
  const note = `last 1,000 completed ${times.data?.isCut ? `in the ${queuesMax} busiest queues` : 'per queue'}`
  const time = (name, member, more) => ({
    name,
    number: true,
    class: more,
    cell: (row) => milliseconds(seconds(row[member]) * 1000)
  })
  const header = { note, actions: queueChooser }
  return card('Run times', header, times, gaps(times, 'job types'), rows, 'No completed jobs.', [
    {
      name: 'Type',
      cell: ({ queue, type }) => [
        h.a({ class: 'name', href: `#/jobs${query({ queue, type, state: 'completed' })}` }, type),
        h.small({ class: 'rules' }, queue)
      ]
    },
    { name: 'Jobs', number: true, cell: (row) => count(row.count) },
    time('Median', 'median'),
    time('p95', 'p95'),
    time('Longest', 'longest', 'more')
  ])
}
