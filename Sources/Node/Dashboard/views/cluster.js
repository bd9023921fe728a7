// The nodes of the cluster, and draining them.

import { h } from '../dom.js'
import { get, post, request, segment } from '../api.js'
import { ago, bytes, count, exact, full, milliseconds, percent, plural, span } from '../format.js'
import { live, line, Resource, timeline } from '../live.js'
import { plot, tableSwitch } from '../plot.js'
import { ask, attempt, button, empty, figure, meter, problem, section, shape, state, table } from '../parts.js'
import { concernsOf, needsAttention, remedyOf, textOf } from '../trouble.js'
import { memoryMeter, nodeState } from './overview.js'

let status = null
let partitions = null
/** @type {?Resource} When the nodes that are down were last seen. */
let lastSeen = null
/** @type {?Resource} How many clients listen to channels, at all nodes together. */
let listeners = null

export const cluster = {
  title: 'Cluster',
  trouble() {
    const found = concernsOf(live.now).filter(isOfCluster).filter(needsAttention)
    return [found.length, found[0]?.tone]
  },
  open() {
    let placement = null
    let formerDown = null
    partitions = new Resource((signal) => get('/v1/cluster/partitions', signal), 60_000)
    listeners = new Resource(countListeners, 10_000)
    // The list of partitions is long, so it is reloaded early only when their numbers change.
    status = new Resource(async (signal) => {
      const found = await get('/v1/cluster/status', signal)
      const latest = JSON.stringify([found.issues, found.nodes.map((node) => [node.state, node.partitions])])
      if (placement && placement !== latest) partitions.refresh()
      placement = latest
      const down = found.nodes.filter((node) => isDown(node.state)).map((node) => node.id)
      if (formerDown !== down.join()) {
        formerDown = down.join()
        lastSeen?.stop()
        lastSeen = new Resource((signal) => loadLastSeen(down, signal), 60_000)
      }
      return found
    }, 2_000)
    return () => {
      status.stop()
      partitions.stop()
      listeners.stop()
      lastSeen?.stop()
    }
  },
  draw() {
    const found = status.data
    return [
      h.h1({ class: 'unseen' }, 'Cluster'),
      problem(status.problem),
      found
        ? [
            concerns(found),
            live.now && backup(live.now),
            listeners.data > 0 && liveEvents(listeners.data),
            h.div({ class: 'nodes' }, downFirst(found.nodes).map(node)),
            durableNote(found),
            map(found),
            jobs(found)
          ]
        : !status.problem && empty('Loading…')
    ]
  }
}

async function countListeners(signal) {
  const metrics = await (await request('GET', '/metrics?scope=cluster', undefined, signal)).text()
  return Number(/^tribe_channel_listeners (\d+)/m.exec(metrics)?.[1] ?? 0)
}

const liveEvents = (total) =>
  section('Live events', { key: 'events' }, h.p({ class: 'headline listeners' }, plural(total, 'listener')))

/** The other concerns have views of their own. */
const isOfCluster = ({ check }) => [undefined, 'nodes', 'cluster', 'memory'].includes(check)

/** @param {object} status */
function concerns(status) {
  const all = concernsOf(status).filter(isOfCluster)
  const card = (found, kind, title) =>
    found.length > 0 &&
    h.div(
      { class: `issues ${kind} card`, key: kind },
      state(found[0].tone, title),
      h.ul(found.map((concern) => h.li({ key: concern.text }, textOf(concern), remedyOf(concern))))
    )
  const isIssue = ({ degrades, severity }) => degrades || severity === 'critical'
  const issues = all.filter(isIssue)
  const warnings = all.filter((concern) => !isIssue(concern) && needsAttention(concern))
  const notes = all.filter((concern) => !needsAttention(concern))
  return [
    card(issues, 'degraded', 'The cluster needs attention'),
    card(warnings, 'warnings', plural(warnings.length, 'warning')),
    card(notes, 'notes', plural(notes.length, 'note'))
  ]
}

/** Without this, the other nodes would seem to have no copy. @param {{ nodes: object[] }} status */
const durableNote = ({ nodes }) =>
  nodes.length > 1 &&
  live.now?.databases.some(({ durable }) => durable) &&
  h.small(
    { key: 'durable' },
    'Durable keys count only at their primary. ',
    h.a({ href: '#/cache' }, 'Cache'),
    ' shows which nodes have replicas.'
  )

/** @param {{ lastBackupAt?: string, alerts: { rule: string }[] }} now */
function backup({ lastBackupAt: time, alerts }) {
  const isOverdue = alerts.some((alert) => alert.rule === 'backup-overdue')
  return section(
    'Last backup',
    { key: 'backup' },
    h.p(
      { class: 'headline' },
      isOverdue && state('warn', 'Overdue'),
      time ? h.time({ datetime: time }, `${full(time)} (${ago(time)})`) : 'None is known.'
    )
  )
}

/** From two weeks before its end, as in `tribe status`. @param {string} end */
function certificate(end) {
  const days = (Date.parse(end) - Date.now()) / 86_400_000
  const text = days < 14 ? state(days < 0 ? 'bad' : 'warn', ago(end)) : ago(end)
  return figure(days < 0 ? 'Certificate ended' : 'Certificate ends', text, end.slice(0, 10))
}

/** @type {(state: string) => boolean} */
const isDown = (state) => state === 'unreachable' || state === 'left'

/** @param {{ state: string }[]} nodes A phone has room for only one of them. */
const downFirst = (nodes) => [...nodes].sort((a, b) => isDown(b.state) - isDown(a.state))

/**
 * A node was last seen where the plot of its memory ends. Longer ranges are coarser, so they are tried last.
 * @param {string[]} ids
 * @param {AbortSignal} signal
 * @returns {Promise<Map<string, string>>} Times by id, without the nodes that have no history.
 */
async function loadLastSeen(ids, signal) {
  const times = new Map()
  for (const range of ['1h', '1d', '14d']) {
    if (times.size === ids.length) break
    const past = await timeline(range, signal)
    for (const id of ids) {
      const last = line(`memory:${id}`, past).findLastIndex((value) => value != null)
      if (last >= 0 && !times.has(id)) times.set(id, new Date(past.times[last]).toISOString())
    }
  }
  return times
}

/** @param {string} id A node that is down. */
function outage(id) {
  const time = lastSeen.data?.get(id)
  return h.div(
    { class: 'outage', key: 'outage' },
    h.p(
      time
        ? h.b('Not seen since about ', h.time({ datetime: time }, full(time)), ` (${ago(time)}).`)
        : lastSeen.data || lastSeen.problem
          ? 'It is not known when it was last seen.'
          : 'Loading…'
    ),
    h.p(`Start ${id} again, and it catches up by itself. If it is running, check its log and the network.`),
    h.p(
      ['If it is gone for good, remove it from ', h.code('nodes'), ' in the settings file, raise '],
      [h.code('generation'), ' and run ', h.code('tribe reload'), ' on another node. '],
      'If half of the nodes or more are gone, read the manual first.'
    )
  )
}

function memory(figures) {
  const note = figures && `${bytes(figures.memoryUsed)} of ${bytes(figures.memoryBudget)} for the cache`
  return figure('Memory', memoryMeter(figures), note)
}

/** The alert `memory` watches this share of what the machine or container allows. */
function processMemory({ memoryUsed, memoryLimit } = {}) {
  const note = memoryLimit > 0 && `${percent(memoryUsed / memoryLimit)} of ${bytes(memoryLimit)}`
  return figure('Process memory', bytes(memoryUsed), note)
}

/** A node without a data directory reports no disk. */
function disk({ diskFree, diskTotal } = {}) {
  if (diskTotal == null) return figure('Disk', 'Unknown')
  if (diskTotal === 0) return figure('Disk', 'None', 'no data directory')
  const note = `${bytes(diskFree)} free of ${bytes(diskTotal)}`
  return figure('Disk', meter(1 - diskFree / diskTotal, undefined, 0.85), note)
}

function node({ id, state: held, http, resp, figures, partitions: share }) {
  const member = live.now?.members.find((candidate) => candidate.id === id)
  const isDraining = figures?.reasons.some((reason) => /drain|leav/.test(reason)) || figures?.needing != null
  const word =
    held !== 'alive' || !figures || (figures.ready && !isDraining)
      ? nodeState(held, figures)
      : isDraining
        ? ['busy', 'Draining']
        : ['warn', 'Not ready']
  const times = live.hour?.times ?? []
  return section(
    id,
    {
      key: id,
      class: `card node ${word[0]}`,
      actions: figures && status.data.nodes.length > 1 && drainButton(id, isDraining)
    },
    h.p(
      { class: 'headline' },
      state(...word),
      figures && h.small(`${figures.version}, up ${span(figures.uptimeSeconds)}`)
    ),
    isDown(held) && outage(id),
    figures && !figures.ready && figures.reasons.length > 0 && h.p({ class: 'reason' }, figures.reasons.join(', ')),
    isDraining &&
      figures?.needing != null &&
      h.p(
        { class: 'reason' },
        figures.needing === 0
          ? 'All data has been moved. You can stop this node.'
          : [`${plural(figures.needing, 'partition')} left to move`, ...(figures.waitsFor ?? [])].join('; ')
      ),
    h.dl(
      memory(figures),
      processMemory(member),
      disk(member),
      figure('Keys', count(figures?.keys)),
      figure('Connections', count(figures?.connections)),
      share && figure('Partitions', count(share.primary + share.copy), `primary of ${exact(share.primary)}`),
      figure('Longest pause', figures ? milliseconds(figures.lagMaxMilliseconds) : '–', 'since start'),
      member?.certificateEndsAt && certificate(member.certificateEndsAt)
    ),
    h.div({ class: 'caption' }, h.small('Process memory over time'), tableSwitch()),
    times.length > 1 &&
      plot({
        title: `Process memory of ${id}`,
        times,
        lines: [{ name: 'memory', values: line(`memory:${id}`) }],
        format: percent,
        top: 1
      }),
    h.p({ class: 'addresses' }, h.span('HTTP ', h.code(http)), h.span('Redis ', h.code(resp)))
  )
}

function drainButton(id, isDraining) {
  const act = async (word, done) => {
    await attempt(() => post(`/v1/nodes/${segment(id)}/${word}`), done)
    status.refresh()
  }
  if (isDraining)
    return button('Undrain', () => act('undrain', `${id} is getting its data back.`), { 'aria-label': `Undrain ${id}` })
  return button(
    'Drain…',
    async () => {
      const isSure = await ask({
        title: `Drain ${id}?`,
        text: 'The node moves its data to the others and keeps serving. Afterwards you can stop it.',
        action: 'Drain'
      })
      if (isSure) await act('drain', `${id} is moving its data.`)
    },
    { 'aria-label': `Drain ${id}` }
  )
}

/** One cell per partition, so that missing ones stand out. */
function map({ nodes, moving }) {
  const all = partitions.data?.partitions ?? []
  if (all.length === 0 || nodes.length < 2 || !live.now) return null
  const wanted = Math.min(nodes.length, live.now.cache.replicas)
  const groups = { bad: [], warn: [], good: [] }
  for (const partition of all) {
    groups[!partition.primary ? 'bad' : partition.moving || partition.complete.length < wanted ? 'warn' : 'good'].push(
      partition.id
    )
  }
  const columns = 128
  const cells = (tone) =>
    groups[tone].map((id) => `M${(id % columns) * 10 + 1} ${Math.floor(id / columns) * 10 + 1}h8v8h-8z`).join('')
  const legend = [
    ['good', 'complete'],
    ['warn', 'short of replicas, or moving'],
    ['bad', 'without a node']
  ]
  return section(
    'Cache partitions',
    { note: moving > 0 ? `${exact(moving)} being moved` : groups.good.length === all.length && 'all in place' },
    h.svg(
      {
        class: 'map',
        viewBox: `0 0 ${columns * 10} ${Math.ceil(all.length / columns) * 10}`,
        role: 'img',
        'aria-label': legend.map(([tone, word]) => `${groups[tone].length} ${word}`).join(', ')
      },
      ['good', 'warn', 'bad'].map((tone) => h.path({ class: tone, d: cells(tone) }))
    ),
    h.p(
      { class: 'legend' },
      legend.map(([tone, word]) => h.span({ key: tone }, shape(tone), `${exact(groups[tone].length)} ${word}`))
    )
  )
}

const groupStates = { ok: ['good', 'Healthy'], 'at-risk': ['warn', 'At risk'], 'no-quorum': ['bad', 'No majority'] }

/** One row for all job partitions that have the same state, leader and copies. */
function jobs({ nodes }) {
  const rows = new Map()
  for (const group of nodes.length > 1 ? (partitions.data?.jobs ?? []) : []) {
    const copies = group.copies
      .map(({ node: id, voter, trouble }) => (trouble ? `${id} (${trouble})` : voter ? id : `${id} (learner)`))
      .join(', ')
    const key = [group.leader, group.state, copies].join()
    rows.set(key, { ...group, key, copies, ids: [...(rows.get(key)?.ids ?? []), group.id] })
  }
  const columns = [
    { name: 'Leader', cell: (row) => row.leader ?? '–' },
    { name: 'State', cell: (row) => state(...groupStates[row.state]) },
    { name: 'Replicas', class: 'wide', cell: (row) => row.copies },
    { name: 'Partitions', class: 'more', cell: (row) => row.ids.join(', ') }
  ]
  const sorted = [...rows.values()].sort((one, other) => one.key.localeCompare(other.key))
  return rows.size > 0 && section('Job partitions', {}, table('Replicas of jobs', columns, sorted, (row) => row.key))
}
