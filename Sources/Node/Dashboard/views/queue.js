// The page of one queue: its jobs over time, their errors, its keys and sequences, its limits and its push target.

import { h } from '../dom.js'
import { get, post, query, request, segment } from '../api.js'
import { ago, count, exact, full, milliseconds, plural } from '../format.js'
import { live, line, Resource } from '../live.js'
import { plot, tableSwitch } from '../plot.js'
import { ask, attempt, button, empty, figure, problem, section, state as stateMark, table, tell } from '../parts.js'
import { fact, isBlocking, jobStates, lastErrorOf, sequenceLink, stateOfJob } from './job.js'
import { hasKeys, keyTable, startKeys, stopKeys } from './keys.js'
import { queueActions, queueState, unservedTypes, watchUnserved } from './queues.js'
import { unservedCard } from './workers.js'

/**
 * @typedef {object} Queue
 * @property {string} name
 * @property {Record<string, number>} counts
 * @property {number} [concurrency]
 * @property {{ count: number, per: string }} [rate]
 * @property {boolean} [ordered]
 * @property {string} [breaker]
 * @property {{ origin: ?string, headers: string[] }} [push]
 * @property {{ waiting: number, items: object[] }} [sequences] Those that have waited longest.
 * @property {Error} [sequencesProblem]
 */

/** @type {?Resource} */
let shown = null
/** A sample of the failing jobs. @type {?Resource} */
let failing = null
/** The types of ready jobs that no worker asks for. @type {?Resource} */
let unserved = null
/** The name of the queue that is shown. @type {?string} */
let opened = null

export const queue = {
  title: 'Queue',
  parent: 'jobs',
  open(here) {
    adopt(here)
    return stop
  },
  moved: (here) => (here.item === opened ? startKeys(here) : adopt(here)),
  draw: ({ item }) => [
    h.h1(h.a({ href: '#/jobs?tab=queues' }, 'Queues'), ' / ', item),
    // Counts from before an outage would pass for current ones.
    problem(shown.problem) ??
      (shown.data
        ? [
            unservedList(shown.data),
            summary(shown.data),
            keyTable(() => shown.refresh()),
            sequenceTable(shown.data),
            failures(shown.data),
            timeCharts(shown.data),
            h.div({ class: 'columns', key: 'settings' }, limits(shown.data), target(shown.data))
          ]
        : empty('Loading…'))
  ]
}

/** @param {{ item: ?string }} here */
function adopt(here) {
  const { item } = here
  stop()
  opened = item
  startKeys(here)
  shown = new Resource((signal) => loadWithSequences(item, signal), 3_000)
  failing = new Resource((signal) => loadFailing(item, signal), 10_000)
  unserved = watchUnserved(() => [item ?? ''])
}

function stop() {
  shown?.stop()
  failing?.stop()
  unserved?.stop()
  stopKeys()
}

/** @param {Queue} found */
function summary(found) {
  const { name, counts } = found
  const address = (state) => `#/jobs${query({ queue: name, state })}`
  const amount = ([state, [, word]]) =>
    figure(word, counts[state] > 0 ? h.a({ href: address(state) }, count(counts[state])) : '0')
  return section(
    'Jobs',
    { key: 'summary', actions: h.a({ href: address(null) }, 'Find jobs') },
    h.p(
      { class: 'headline' },
      queueState(found),
      h.span(
        { class: 'actions' },
        queueActions(found, shown),
        retryButton(found),
        purges.map((purge) => purgeButton(found, purge)),
        button('Delete queue…', () => deleteQueue(name), { class: 'danger', key: 'delete' })
      )
    ),
    h.dl({ class: 'facts counts' }, Object.entries(jobStates).map(amount)),
    h.div({ class: 'caption' }, h.small('Waiting jobs, last hour'), tableSwitch()),
    chart(name)
  )
}

/** @param {Queue} found */
function unservedList(found) {
  const queue = found.name
  const item = (type) => h.li({ key: type }, h.a({ href: `#/jobs${query({ queue, type, state: 'ready' })}` }, type))
  return unservedCard('Jobs of these types are ready, but no worker asks for them', unservedTypes(found).map(item))
}

/** @param {Queue} found */
function retryButton({ name, counts: { dead } }) {
  const confirm = async () => {
    const title = `Retry ${plural(dead, 'dead job')} of ${name}?`
    const text =
      'Each job gets a full set of attempts. One that a newer job has replaced is cancelled instead. ' +
      'One whose sequence has gone on stays dead.'
    if (!(await ask({ title, text, action: 'Retry' }))) return
    // Later requests send `diedBy` back, so that they leave out the jobs that have died again since the first.
    const redrive = (max, previous) =>
      post(`/v1/queues/${segment(name)}/redrive${query({ diedBy: previous?.diedBy })}`, { max })
    await sweep(dead, redrive, 'job', 'will run again')
  }
  return dead > 0 && button('Retry dead jobs…', confirm, { key: 'retry' })
}

const purges = [
  { label: 'Clear dead jobs…', noun: 'dead job', states: ['dead'], rest: 'They can no longer be retried.' },
  {
    label: 'Empty queue…',
    noun: 'waiting job',
    states: ['ready', 'scheduled', 'retrying', 'held'],
    rest:
      'They never run. This includes jobs that are waiting between two steps. ' +
      'Jobs that are running or finished stay.'
  }
]

/**
 * @param {Queue} found
 * @param {typeof purges[number]} purge
 */
function purgeButton({ name, counts }, { label, noun, states, rest }) {
  const total = states.reduce((sum, state) => sum + (counts[state] ?? 0), 0)
  const confirm = async () => {
    const title = `Delete ${plural(total, noun)} of ${name}?`
    if (!(await ask({ title, text: rest, action: 'Delete', tone: 'danger' }))) return
    await sweep(total, () => post(`/v1/queues/${segment(name)}/purge`, { states }), noun, 'deleted')
  }
  return total > 0 && button(label, confirm, { class: 'danger', key: label })
}

/** @param {string} name */
function deleteQueue(name) {
  const former = location.hash
  const submit = async () => {
    await request('DELETE', `/v1/queues/${segment(name)}`).catch((error) => {
      // Someone else has deleted it meanwhile.
      if (error.status !== 404) throw error
    })
    tell(`The queue ${name} has been deleted.`)
    if (location.hash === former) location.hash = '#/jobs?tab=queues'
  }
  const text = 'It must have no jobs or schedules. The next enqueue creates it anew, without its limits or push target.'
  ask({ title: `Delete the queue ${name}?`, text, action: 'Delete', tone: 'danger', submit })
}

/** @typedef {{ jobs: number, superseded?: number, overtaken?: number, more: boolean, diedBy?: string }} SweepAnswer */

/**
 * Repeats a request that changes some of a queue's jobs, and says how many it has changed.
 * @param {number} total Without this bound, jobs that keep arriving or dying would keep it going for ever.
 * @param {(left: number, previous?: SweepAnswer) => Promise<SweepAnswer>} send
 * @param {string} noun
 * @param {string} outcome
 */
async function sweep(total, send, noun, outcome) {
  const repeat = async () => {
    let changed = 0
    let superseded = 0
    let answer
    do {
      answer = await send(total - changed - superseded, answer)
      changed += answer.jobs
      superseded += answer.superseded ?? 0
    } while (answer.more && (answer.jobs > 0 || answer.superseded > 0) && changed + superseded < total)

    // Only the last answer has this count.
    const { overtaken = 0 } = answer
    const reason = overtaken === 1 ? 'its sequence has' : 'their sequences have'
    const outcomes = [
      `${plural(changed, noun)} ${outcome}`,
      superseded > 0 && `${exact(superseded)} cancelled (replaced by a newer job)`,
      overtaken > 0 && `${exact(overtaken)} left dead (${reason} gone on)`
    ]
    tell(`${outcomes.filter(Boolean).join('; ')}.`, overtaken > 0 ? 'warn' : 'good')
  }
  await attempt(repeat)
  shown.refresh()
  failing.refresh()
}

/** @param {string} name */
function chart(name) {
  if (!live.hour) return empty('Loading…')
  const ready = line(`queue:${name}`)
  if (ready.every((value) => value == null)) return empty('No history yet. It is kept for up to 25 queues.')
  const lines = [
    { name: 'ready', values: ready },
    { name: 'held', values: line(`held:${name}`), tone: 'warn' },
    { name: 'retrying', values: line(`retrying:${name}`), tone: 'bad' }
  ]
  return plot({ title: 'Waiting jobs', times: live.hour.times, lines, format: count, top: 10 })
}

/** Null if no job has run in the last hour. @param {Queue} found */
function timeCharts({ name }) {
  const card = (kind, title, meaning) => {
    const lines = [
      { name: 'median', values: line(`${kind}Median:${name}`) },
      { name: 'p95', values: line(`${kind}P95:${name}`) }
    ]
    if (lines[0].values.every((value) => value == null)) return null
    const drawn = plot({ title, times: live.hour.times, lines, format: milliseconds, top: 10 })
    return section(title, { key: kind, class: 'card durations', note: meaning }, drawn)
  }
  const cards = [card('wait', 'Wait time', 'from due to started'), card('run', 'Run time', 'of each attempt')]
  return cards.some(Boolean) && h.div({ class: 'columns', key: 'times' }, cards)
}

/**
 * @param {string} name
 * @param {object} changes Settings that are left out keep their values.
 */
async function save(name, changes) {
  if (Object.keys(changes).length === 0) return
  await request('PUT', `/v1/queues/${segment(name)}`, changes)
  await shown.refresh()
  tell(`The settings of ${name} are saved.`)
}

// MARK: Sequences

/**
 * @param {?string} name
 * @param {AbortSignal} signal
 * @returns {Promise<Queue>}
 */
async function loadWithSequences(name, signal) {
  const path = `/v1/queues/${segment(name ?? '')}`
  const found = await get(path, signal)
  // A job that waits in a sequence is held, and one that blocks it is dead.
  if (found.counts.held + found.counts.dead === 0) return found

  try {
    return { ...found, sequences: await get(`${path}/sequences`, signal) }
  } catch (error) {
    return { ...found, sequencesProblem: error }
  }
}

/** @param {Queue} found */
function sequenceTable({ name, sequences, sequencesProblem }) {
  if (!sequencesProblem && !sequences?.items.length) return null

  const firstJob = ({ key, first }) => [
    h.a({ class: 'name', href: `#/jobs/${first.id}${query({ queue: name, sequence: key })}` }, first.type),
    ' ',
    isBlocking(first) ? stateMark('bad', 'Dead, blocks') : stateOfJob(first),
    failingStates.includes(first.state) && h.small(lastErrorOf(first))
  ]
  const since = (row) => h.time({ datetime: row.since, title: full(row.since) }, ago(row.since))
  const columns = [
    { name: 'Sequence', class: 'key', cell: ({ key }) => sequenceLink(name, key) },
    { name: 'First job', class: 'rest', cell: firstJob },
    { name: 'Waiting', number: true, cell: (row) => exact(row.waiting) },
    { name: 'Since', class: 'more', cell: since }
  ]
  const note = sequences && `${plural(sequences.waiting, 'job waits', 'jobs wait')} behind an earlier one`
  return section(
    'Sequences',
    { key: 'sequences', class: 'card sequences', note },
    problem(sequencesProblem) ?? table('Oldest sequences', columns, sequences.items, ({ key }) => key)
  )
}

// MARK: Failing jobs

const failingStates = ['retrying', 'dead']
/** The most jobs of each failing state that are read. */
const sampleMax = 200
const errorsMax = 10

/** A word with its inner punctuation, so that a UUID, a time or an address is one word. */
const wordPattern = /([\w\p{Script=Latin}]+(?:[-.,:/@+%?&=~]+[\w\p{Script=Latin}]+)*)/u
/** Words with a digit, mail addresses, URLs, and ids that happen to have no digit: hex, or such as Stripe's `cus_…`. */
const variablePattern = /\d|@|:\/\/|^[a-f]{6,}$|^[a-z]+_(?=.*[A-Z])[a-zA-Z]{14,}$/
const mask = '…'

/**
 * @param {?string} name
 * @param {AbortSignal} signal
 */
async function loadFailing(name, signal) {
  const list = (state) => get(`/v1/jobs${query({ queue: name, state, with: 'lastError', limit: sampleMax })}`, signal)
  const pages = await Promise.all(failingStates.map(list))
  const jobs = pages.flatMap(({ items }) => items)
  return { groups: groupByError(jobs), read: jobs.length, isSample: pages.some(({ next }) => next) }
}

/**
 * Groups jobs whose last errors differ only in numbers, ids and addresses, the largest group first. A group's `words`
 * keep those that all its jobs share, such as a status or the address of a server that is down.
 * @param {{ id: string, state: string, lastError?: { class?: string, message?: string } }[]} jobs
 */
function groupByError(jobs) {
  const groups = new Map()
  for (const { id, state, lastError } of jobs) {
    const kind = lastError?.class
    // The lines after the first are mostly a stack trace.
    const words = (lastError?.message ?? '').trim().split('\n')[0].split(wordPattern)
    const key = JSON.stringify([kind, words.map((word) => (variablePattern.test(word) ? mask : word))])
    if (!groups.has(key)) groups.set(key, { key, kind, words, example: id, retrying: 0, dead: 0 })

    const group = groups.get(key)
    group.words = group.words.map((word, index) => (word === words[index] ? word : mask))
    group[state] += 1
  }
  return [...groups.values()].sort((a, b) => b.retrying + b.dead - (a.retrying + a.dead))
}

/** @param {Queue} found */
function failures({ name, counts }) {
  const total = counts.retrying + counts.dead
  const { groups = [], read, isSample } = failing.data ?? {}
  if (total === 0 || (groups.length === 0 && !failing.problem)) return null
  const text = ({ kind, words }) => [kind, words.join('')].filter(Boolean).join(': ') || 'No error was reported'
  const error = (group) => h.a({ href: `#/jobs/${group.example}${query({ queue: name })}` }, text(group))
  const amount = (state) => ({ name: jobStates[state][1], number: true, cell: (group) => exact(group[state]) })
  const columns = [{ name: 'Last error', class: 'rest', cell: error }, ...failingStates.map(amount)]
  return section(
    'Failing jobs',
    {
      key: 'failures',
      class: 'card failures',
      note: isSample && `counted in a sample: ${exact(read)} of ${plural(Math.max(read, total), 'job')}`
    },
    problem(failing.problem) ?? [
      table('Failing jobs by error', columns, groups.slice(0, errorsMax), (group) => group.key),
      groups.length > errorsMax && h.small(`And ${plural(groups.length - errorsMax, 'other error')}.`)
    ]
  )
}

// MARK: Limits

/** @param {Queue} found */
function limits(found) {
  const { concurrency, rate, ordered, breaker } = found
  const none = hasKeys() ? 'Only per key' : 'No limit'
  return section(
    'Limits',
    { actions: button('Change limits…', () => changeLimits(found)) },
    h.dl(
      { class: 'facts' },
      fact('Jobs at once', concurrency ? exact(concurrency) : none),
      fact('Rate', rate ? `${exact(rate.count)} per ${rate.per}` : none),
      fact('Ordered', ordered ? 'Yes' : 'No'),
      fact('Breaker', breaker ? h.a({ href: '#/breakers' }, breaker) : 'None')
    )
  )
}

/** @param {Queue} found */
function changeLimits({ name, concurrency, rate, ordered, breaker }) {
  const number = { type: 'number', min: 1 }
  const fields = [
    {
      name: 'concurrency',
      label: 'Jobs at once',
      value: concurrency,
      ...number,
      max: 10_000,
      hint: 'Empty: 1 if the queue is ordered, 10 if it is pushed, otherwise no limit.'
    },
    { name: 'count', label: 'Jobs that may start', value: rate?.count, ...number, hint: 'Empty: no limit.' },
    { name: 'per', label: 'Within', value: rate?.per ?? '1s', hint: 'Such as 1s or 5m.' },
    {
      name: 'ordered',
      label: 'Ordered',
      value: ordered ? 'Yes' : 'No',
      options: ['No', 'Yes'],
      hint: 'A job that fails keeps its place until its next attempt.'
    },
    { name: 'breaker', label: 'Breaker', value: breaker, hint: 'No jobs start while it is open.' }
  ]
  const before = limitsOf(Object.fromEntries(fields.map((field) => [field.name, String(field.value ?? '')])))
  // The node reports a default concurrency like one that was set. Sending it back would make it permanent.
  const isChanged = ([setting, value]) => JSON.stringify(value) !== JSON.stringify(before[setting])
  const submit = (answer) => save(name, Object.fromEntries(Object.entries(limitsOf(answer)).filter(isChanged)))
  ask({ title: `Limits of ${name}`, action: 'Save', fields, submit })
}

/** @param {Record<string, string>} answer */
const limitsOf = (answer) => ({
  concurrency: answer.concurrency ? Number(answer.concurrency) : null,
  rate: answer.count ? { count: Number(answer.count), per: answer.per.trim() } : null,
  ordered: answer.ordered === 'Yes',
  breaker: answer.breaker.trim() || null
})

// MARK: Push target

/** @param {Queue} found */
function target({ name, push }) {
  const actions = [
    button(push?.origin ? 'Replace target…' : 'Set target…', () => changeTarget(name, push)),
    push?.origin && button('Remove…', () => removeTarget(name), { class: 'danger' })
  ]
  return section(
    'Push target',
    { actions },
    push?.origin
      ? [
          h.dl(
            { class: 'facts target' },
            fact('Jobs are sent to', h.code(push.origin)),
            fact('Headers', push.headers.join(', ') || 'None')
          ),
          h.small('The path and the values of headers may hold secrets, so they are never shown.')
        ]
      : empty(push ? 'Each job is sent to its own URL.' : 'None. Workers fetch the jobs of this queue.')
  )
}

/**
 * The URL starts empty: saving the origin alone would silently drop the path.
 * @param {string} name
 * @param {Queue['push']} push
 */
function changeTarget(name, push) {
  const names = (push?.headers ?? []).map((header) => `${header}: `).join('\n')
  ask({
    title: `Push target of ${name}`,
    text: push?.origin
      ? `This replaces the target at ${push.origin}. Enter the whole URL and every header again.`
      : 'Tribe sends each job to this URL as a signed POST.',
    action: 'Save',
    fields: [
      { name: 'url', label: 'URL', type: 'url', required: true, hint: 'Such as https://shop.example.com/api/jobs.' },
      { name: 'headers', label: 'Headers', value: names, rows: 3, hint: 'One a line, as Name: value.' }
    ],
    submit: ({ url, headers }) => save(name, { push: { url, headers: parseHeaders(headers) } })
  })
}

/**
 * @param {string} text
 * @returns {Record<string, string>}
 */
function parseHeaders(text) {
  const pairs = text.split('\n').flatMap((row, index) => {
    if (!row.trim()) return []
    const match = row.trim().match(/^([^:\s]+)\s*:\s*(.+)$/)
    if (!match) throw new Error(`Line ${index + 1} of the headers needs a name, a colon and a value.`)
    return [match.slice(1)]
  })
  return Object.fromEntries(pairs)
}

/** @param {string} name */
const removeTarget = (name) =>
  ask({
    title: `Stop pushing ${name}?`,
    text: 'Its jobs then wait for a worker. The URL and its headers are forgotten.',
    action: 'Remove',
    tone: 'danger',
    submit: () => save(name, { push: null })
  })
