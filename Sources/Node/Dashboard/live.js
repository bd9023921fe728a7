// The latest state of the cluster, the data of plots, and resources that views load.

import { follow, get } from './api.js'
import { seconds } from './format.js'

export const live = {
  /** The latest document of `/v1/metrics/stream`. Null before the first one. */
  now: null,
  /** `connecting`, `live` or `lost`. */
  link: 'connecting',
  /** The last hour as `{ times, lines }`. Null until it is loaded. */
  hour: null,
  /** The answer of `/v1/cluster/status`. @type {?Resource} */
  status: null,
  /** When an alert was last seen to end, as `performance.now()`. */
  alertEndSeen: -Infinity
}

/** The documents of the last half minute, to calculate rates. */
const recent = []
const recentMax = 30
const hourInterval = 10_000
const statusInterval = 10_000

/** Redraws the page; set by main.js. */
export const page = { draw: () => {} }

/** Keeps `live` up to date until `signal` is aborted. */
export function watch(signal) {
  const status = new Resource((stopped) => get('/v1/cluster/status', stopped), statusInterval)
  live.status = status
  signal.addEventListener('abort', () => status.stop())

  follow(
    '/v1/metrics/stream',
    signal,
    (document) => {
      if (live.now && hasAlertEnded(live.now, document)) live.alertEndSeen = performance.now()
      // Otherwise a node that has returned would still be reported as lost.
      if (live.now && memberStates(live.now) !== memberStates(document)) status.refresh()
      live.now = document
      recent.push(document)
      if (recent.length > recentMax) recent.shift()
      page.draw()
    },
    (state) => {
      if (state === 'live' && live.link === 'lost') status.refresh()
      live.link = state
      if (state === 'lost') recent.length = 0
      page.draw()
    }
  )
  const load = () => loadHour(signal).catch(() => {})
  load()
  const timer = setInterval(load, hourInterval)
  signal.addEventListener('abort', () => clearInterval(timer))
}

const memberStates = ({ members }) => members.map(({ id, state, answers }) => [id, state, answers]).join()

export const firingIn = ({ alerts }) => alerts.filter((alert) => alert.state === 'firing')

/** Tells an alert from all others, including earlier ones of the same rule. */
export const alertKey = ({ rule, labels, since }) => JSON.stringify([rule, labels, since])

function hasAlertEnded(before, after) {
  const firing = new Set(firingIn(after).map(alertKey))
  return firingIn(before).some((alert) => !firing.has(alertKey(alert)))
}

async function loadHour(signal) {
  live.hour = await timeline('1h', signal)
  page.draw()
}

/** Loads the data of plots for `1h`, `1d`, `7d` or `14d`. */
export async function timeline(range, signal) {
  const { from, step, lines } = await get(`/v1/metrics/timeline?range=${range}`, signal)
  const length = Math.max(0, ...Object.values(lines).map((values) => values.length))
  // Skip the time before the node started, so that plots of a new node aren't almost empty.
  const known = (lines.score ?? []).findIndex((value) => value != null)
  const first = Math.max(0, Math.min(known, length - pointsMin))
  return {
    times: Array.from(
      { length: length - first },
      (_, index) => Date.parse(from) + (first + index) * seconds(step) * 1000
    ),
    lines: Object.fromEntries(Object.entries(lines).map(([name, values]) => [name, values.slice(first)]))
  }
}

/** The least number of points in a plot. */
const pointsMin = 7

/** The values of a line, all null if there is no such line. */
export const line = (name, past = live.hour) => past?.lines[name] ?? (past?.times ?? []).map(() => null)

const pointsPerMinute = 6

/** The average of a line in the last minute. Null if it has no value there. */
export function lastMinute(name) {
  const values = line(name)
    .slice(-pointsPerMinute)
    .filter((value) => value != null)
  return values.length > 0 ? values.reduce((sum, value) => sum + value) / values.length : null
}

/** The growth of a counter per minute. `read` gets it from a document. Null if there is not enough data yet. */
export function perMinute(read) {
  const [first, last] = [recent[0], recent.at(-1)]
  const seconds = last ? (Date.parse(last.time) - Date.parse(first.time)) / 1000 : 0
  if (seconds < 1.5) return null
  const [before, after] = [read(first), read(last)]
  return before == null || after == null || after < before ? null : ((after - before) / seconds) * 60
}

/** Data that a view reloads regularly while it is open. */
export class Resource {
  data = null
  problem = null
  #abort = new AbortController()
  #timer = null

  constructor(load, interval = 0) {
    this.load = load
    this.interval = interval
    this.refresh()
  }

  async refresh() {
    clearTimeout(this.#timer)
    const { signal } = this.#abort
    try {
      this.data = await this.load(signal)
      this.problem = null
    } catch (problem) {
      if (signal.aborted) return
      this.problem = problem
    }
    if (signal.aborted) return
    page.draw()
    if (this.interval > 0) this.#wait()
  }

  /** Hidden pages don't load anything. */
  #wait() {
    // Overlapping refreshes must not leave two timers running.
    clearTimeout(this.#timer)
    this.#timer = setTimeout(() => (document.hidden ? this.#wait() : this.refresh()), this.interval)
  }

  stop() {
    clearTimeout(this.#timer)
    this.#abort.abort()
  }
}

/** The range of time that a view's plots show, and their data. */
export class Past {
  range = '1h'
  /** Null for the last hour, which `live` has. @type {?Resource} */
  #longer = null

  /** `{ times, lines }`. Null until it is loaded. */
  get data() {
    return this.#longer ? this.#longer.data : live.hour
  }

  get problem() {
    return this.#longer?.problem
  }

  /** @param {string} range */
  choose(range) {
    this.range = range
    this.#longer?.stop()
    this.#longer = range === '1h' ? null : new Resource((signal) => timeline(range, signal), 60_000)
    page.draw()
  }
}

/** Milliseconds that a node gets to add an ended alert to its history. */
const historyDelay = 3_000

/**
 * The alerts that have ended in a range, newest first, with `start` and `end` in milliseconds. The list can be long, so
 * it is requested only once a minute, and after an alert has ended.
 * @param {string} range
 * @returns {Resource}
 */
export function endedAlerts(range) {
  let [asked, answer] = [-Infinity, null]
  const load = async (signal) => {
    const { items } = await get(`/api/admin/alerts/history?range=${range}`, signal)
    return items.map((alert) => ({ ...alert, start: Date.parse(alert.since), end: Date.parse(alert.endedAt) }))
  }
  const resource = new Resource((signal) => {
    const isCurrent = performance.now() - asked < 60_000 && asked > live.alertEndSeen + historyDelay
    if (isCurrent) return answer
    asked = performance.now()
    answer = load(signal).catch((problem) => {
      // A token without the role admin would be refused every time.
      if (problem.status === 403) resource.interval = 0
      asked = -Infinity
      throw problem
    })
    return answer
  }, 5_000)
  return resource
}
