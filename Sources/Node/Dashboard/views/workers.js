// The workers, and the run times of their jobs.

import { h } from '../dom.js'
import { get, query, segment } from '../api.js'
import { ago, count, listOf, milliseconds, plural, seconds } from '../format.js'
import { empty, section, state, table } from '../parts.js'
import { lacksWorkers, loadQueues } from './queues.js'
import { gaps, itemsOf } from './schedules.js'

const rowsMax = 50
/** Without a queue in the filter, run times are loaded for this many of the busiest. */
const queuesMax = 10

/**
 * @typedef {{ name: string, address: string, queues: string[], types?: Record<string, string[]> }} Listed
 * @typedef {{ key: string, name: string, host: string, items: (Listed & { jobs: number, seenAt: string })[] }} Process
 */

/** Each node lists the workers that have asked it. @type {(items: Listed[]) => Process[]} */
function processesOf(items) {
  const processes = new Map()
  for (const item of items) {
    const host = item.address.replace(/:\d+$/, '')
    const key = JSON.stringify([item.name, host])
    if (!processes.has(key)) processes.set(key, { key, name: item.name, host, items: [] })
    processes.get(key).items.push(item)
  }
  return [...processes.values()].sort((one, other) => one.key.localeCompare(other.key))
}

const distinct = (names) => [...new Set(names)].sort()

/** A line for each queue, with the job types that the process asks for. @param {Process} process */
function queueLines({ items }) {
  const line = (queue) => {
    const asked = items
      .filter(({ queues }) => queues.includes(queue))
      .map(({ types = {} }) => (Object.hasOwn(types, queue) ? types[queue] : null))
    return h.small(
      { class: 'rules served', key: queue },
      h.a({ href: `#/queue/${segment(queue)}` }, queue),
      `: ${asked.includes(null) ? 'all types' : listOf(distinct(asked.flat()))}`
    )
  }
  return distinct(items.flatMap(({ queues }) => queues)).map(line)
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

/** Nothing without items. @type {(title: string, items: unknown[]) => unknown} */
export const unservedCard = (title, items) =>
  items.length > 0 && h.div({ class: 'issues card unserved', key: 'unserved' }, state('bad', title), h.ul(items))

/** The queues whose jobs no worker takes. `queues` is a `Resource`. */
export function unservedQueues(queues) {
  const unserved = itemsOf(queues).filter(lacksWorkers)
  const item = ({ name, counts }) =>
    h.li({ key: name }, h.a({ href: `#/queue/${segment(name)}` }, name), `: ${plural(counts.ready, 'job')} ready`)
  return unservedCard('No worker takes the jobs of these queues', unserved.map(item))
}

export function workerTable(workers) {
  const rows = processesOf(itemsOf(workers))
  const nothing = 'No worker has asked for jobs.'
  return card('Workers', { note: 'in the last minute' }, workers, gaps(workers, 'workers'), rows, nothing, [
    {
      name: 'Worker',
      cell: (row) => [h.b(row.name || 'Unnamed'), h.small({ class: 'rules' }, `on ${row.host}`), queueLines(row)]
    },
    { name: 'Jobs', number: true, cell: ({ items }) => count(items.reduce((sum, { jobs }) => sum + jobs, 0)) },
    { name: 'Last asked', cell: ({ items }) => ago(distinct(items.map(({ seenAt }) => seenAt)).at(-1)) }
  ])
}

export async function loadRunTimes(wanted, signal) {
  const { items, missing } = await loadQueues(signal)
  const ran = ({ counts }) => counts.completed + counts.dead + counts.retrying
  const used = items.filter((queue) => (wanted ? queue.name === wanted : ran(queue) > 0))
  const shown = used.sort((one, other) => ran(other) - ran(one)).slice(0, queuesMax)
  const load = async ({ name: queue }) =>
    (await get(`/v1/queues/${segment(queue)}/times`, signal)).items.map((row) => ({ ...row, queue }))
  const rows = (await Promise.all(shown.map(load))).flat().map((row) => ({ ...row, key: `${row.queue}\n${row.type}` }))
  rows.sort((one, other) => seconds(other.p95) - seconds(one.p95))
  return { rows, missing, isCut: used.length > shown.length }
}

/** `queueChooser` is the control that limits the table to one queue. */
export function runTimeTable(times, queueChooser) {
  const rows = times.problem ? [] : (times.data?.rows ?? [])
  const note = `last 1,000 runs per type${times.data?.isCut ? `, in the ${queuesMax} busiest queues` : ''}`
  const time = (name, member, more) => ({
    name,
    number: true,
    class: more,
    cell: (row) => milliseconds(seconds(row[member]) * 1000)
  })
  const header = { note, actions: queueChooser }
  return card('Run times', header, times, gaps(times, 'job types'), rows, 'No recent runs.', [
    {
      name: 'Type',
      cell: ({ queue, type }) => [
        h.a({ class: 'name', href: `#/jobs${query({ queue, type })}` }, type),
        h.small({ class: 'rules' }, queue)
      ]
    },
    { name: 'Runs', number: true, cell: (row) => count(row.count) },
    time('Median', 'median'),
    time('p95', 'p95'),
    time('Longest', 'longest', 'more')
  ])
}
