// The view of jobs. Its tabs have the list of jobs, the queues, the schedules, the workers and the outboxes. An
// opened job takes the place of the list.

import { h } from '../dom.js'
import { get, query } from '../api.js'
import { live, Resource } from '../live.js'
import { badge } from '../parts.js'
import { isAboutJobs } from '../trouble.js'
import { address, finder, queueOptions, reloadList, startList, stopList } from './finder.js'
import { jobDetails, loadJob } from './job.js'
import { watchLog } from './log.js'
import { loadOutboxes, outboxTable, outboxTrouble } from './outbox.js'
import { lacksWorkers, loadQueues, queueTable, queueTrouble, watchUnserved } from './queues.js'
import { itemsOf, loadSchedules, scheduleTable, stall } from './schedules.js'
import { loadRunTimes, runTimeTable, unservedQueues, workerTable } from './workers.js'

/** @typedef {import('./finder.js').Filter & { item: ?string, tab?: string }} Here */

/** The badges need these three on every tab. @type {?Resource} */
let queues = null
/** @type {?Resource} */
let schedules = null
/** @type {?Resource} */
let outboxes = null
/** @type {?Resource} */
let workers = null
/** @type {?Resource} */
let runTimes = null
/**
 * The opened job, and how far the list was scrolled before.
 * @type {?{ id: string, job: Resource, log: Resource, top: number }}
 */
let opened = null
/** Moves the focus once the page is drawn. @type {?() => void} */
let afterDraw = null
/** Whether `/` was pressed while the list was not shown. */
let isSearchWanted = false

/** `tones` has a `warn` or a `bad` for each thing that needs attention. A list that cannot be read is one. */
const tabs = {
  jobs: {
    title: 'Jobs',
    tones: () => [],
    draw: () => (opened ? jobDetails(opened, address(null), reloadList) : finder(queues))
  },
  queues: {
    title: 'Queues',
    tones: () => [...itemsOf(queues).map(queueTrouble), hasGaps(queues) && 'bad'],
    draw: () => queueTable(queues)
  },
  schedules: {
    title: 'Schedules',
    tones: () => [
      ...itemsOf(schedules).map(({ deadJob }) => deadJob && 'bad'),
      (hasGaps(schedules) || (itemsOf(schedules).length > 0 && stall())) && 'bad'
    ],
    draw: () => scheduleTable(schedules)
  },
  workers: {
    title: 'Workers',
    tones: () => itemsOf(queues).map((queue) => lacksWorkers(queue) && 'bad'),
    draw: (here) => [
      unservedQueues(queues),
      h.div({ class: 'columns', key: 'work' }, workerTable(workers), runTimeTable(runTimes, queueChooser(here)))
    ]
  },
  outbox: {
    title: 'Outbox',
    isUnused: () => !outboxes.data?.items.length,
    tones: () => itemsOf(outboxes).map(outboxTrouble),
    draw: () => outboxTable(outboxes)
  }
}

const hasGaps = (list) => Boolean(list.problem || list.data?.missing)

/** @param {Here} here */
const tabOf = ({ item, tab }) => (!item && Object.hasOwn(tabs, tab) ? tab : 'jobs')

export const jobs = {
  title: 'Jobs',
  trouble: () => {
    const issues = live.now.health.issues.filter(isAboutJobs)
    const dead = live.now.queues.reduce((sum, queue) => sum + queue.deadRecently, 0)
    // The jobs behind `dead-jobs` are counted one by one.
    const others = issues.filter(({ rule }) => rule !== 'dead-jobs' || dead === 0)
    return [others.length + dead, issues.some(({ severity }) => severity !== 'warning') ? 'bad' : 'warn']
  },
  open(here) {
    queues = new Resource(loadQueues, 3_000)
    schedules = new Resource(loadSchedules, 5_000)
    outboxes = new Resource(loadOutboxes, 10_000)
    const unserved = watchUnserved()
    adopt(here)
    addEventListener('keydown', handleKey)
    return () => {
      removeEventListener('keydown', handleKey)
      for (const resource of [queues, schedules, outboxes, unserved, workers, runTimes]) resource?.stop()
      stopList()
      openJob(null)
    }
  },
  moved: adopt,
  draw(here) {
    if (afterDraw) queueMicrotask(afterDraw)
    afterDraw = null
    const current = tabOf(here)
    return [h.h1({ class: 'unseen' }, 'Jobs'), tabLinks(current), tabs[current].draw(here)]
  }
}

/** Loads what an address shows, and stops loading the rest. @param {Here} here */
function adopt(here) {
  const tab = tabOf(here)
  workers?.stop()
  runTimes?.stop()
  if (tab === 'workers') {
    workers = new Resource((signal) => get('/v1/workers', signal), 5_000)
    runTimes = new Resource((signal) => loadRunTimes(here.queue, signal), 15_000)
  }

  if (tab !== 'jobs') stopList()
  const isNewList = tab === 'jobs' && startList(here)
  const former = opened
  openJob(here.item)
  if (tab !== 'jobs' || opened) return

  if (isSearchWanted) afterDraw = focusSearch
  else if (isNewList) afterDraw = focusList
  else if (former) afterDraw = () => focusRow(former)
  isSearchWanted = false
}

/** @param {?string} id */
function openJob(id) {
  if ((id || undefined) === opened?.id) return
  const top = opened?.top ?? scrollY
  opened?.job.stop()
  opened?.log.stop()
  opened = null
  if (!id) return

  let latest = null
  const job = new Resource(async (signal) => {
    latest = await loadJob(id, latest, signal)
    // Clients send progress once a second, and it should show within two.
    const pause = latest.state === 'leased' ? 700 : 2_000
    // A job and its steps can have several MiB. Each MiB adds a second.
    job.interval = pause + (latest.source.length + (latest.stepsSource?.length ?? 0)) / 1_000
    return latest
  }, 2_000)
  opened = { id, top, job, log: watchLog(id) }
  scrollTo(0, 0)
}

/** @param {string} current */
function tabLinks(current) {
  const link = ([name, { title, tones, isUnused }]) => {
    if (name !== current && isUnused?.()) return null
    const found = tones().filter(Boolean)
    const href = `#/jobs${query({ tab: name === 'jobs' ? null : name })}`
    return h.a(
      { key: name, href, 'aria-current': name === current ? 'true' : null },
      title,
      badge(found.length, found.includes('bad') ? 'bad' : 'warn'),
      found.length > 0 && h.span({ class: 'unseen' }, 'need attention')
    )
  }
  return h.nav({ class: 'tabs', 'aria-label': 'Tabs', key: 'tabs' }, Object.entries(tabs).map(link))
}

/** @param {Here} here */
function queueChooser({ queue }) {
  const onchange = ({ target }) => (location.hash = `#/jobs${query({ tab: 'workers', queue: target.value })}`)
  return h.select(
    { class: 'range', 'aria-label': 'Queue', value: queue ?? '', onchange },
    queueOptions(queues, queue).map(([value, text]) => h.option({ key: value, value }, text))
  )
}

// MARK: Keyboard and focus

/** A link from elsewhere has led to the list. The tabs, the counts and the search keep the focus that they have. */
function focusList() {
  if (document.activeElement.closest('.tabs, .finder')) return
  scrollTo(0, 0)
  document.querySelector('.finder')?.focus({ preventScroll: true })
}

/** Returns to the place in the list from which a job was opened. @param {{ id: string, top: number }} closed */
function focusRow({ id, top }) {
  if (document.activeElement.closest('.tabs')) return
  const link = [...document.querySelectorAll('[data-job]')].find(({ dataset }) => dataset.job === id)
  if (!link) return focusList()
  scrollTo(0, top)
  link.focus()
}

function focusSearch() {
  const input = document.querySelector('.finder [name=search]')
  input?.focus()
  input?.select()
}

/** @param {KeyboardEvent} event */
function handleKey(event) {
  // A held Escape must not close a dialog and then the job behind it.
  if (event.repeat || event.isComposing || event.ctrlKey || event.metaKey || event.altKey) return
  if (document.querySelector('dialog')) return
  const isTyping = event.target.matches('input:not([type=checkbox]), textarea, select')

  // In a search field, Escape first clears the text.
  if (event.key === 'Escape' && opened && !(isTyping && event.target.value)) location.hash = address(null)
  if (event.key !== '/' || isTyping) return

  event.preventDefault()
  if (document.querySelector('.finder')) return focusSearch()
  isSearchWanted = true
  location.hash = opened ? address(null) : '#/jobs'
}
