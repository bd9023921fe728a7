// The timeline of a job: a lane for each step and wait, or for each attempt if it has no steps.
//
// A job may run for a second, wait three days and run for another second. On an even scale its work would be
// invisible, so long pauses are drawn shorter than they were, and are marked with their true length.
//
// A node stores when a step ended, but not when it began. So a step is taken to begin when the one before it ended, or
// when its attempt began, whichever is later. Steps that ran side by side look shorter than they were.

import { h } from '../dom.js'
import { full, milliseconds, plural } from '../format.js'
import { live } from '../live.js'
import { state } from '../parts.js'
import { attemptsKeptMax, outcomes } from './attempts.js'
import { markOf } from './steps.js'

/**
 * @typedef {import('./attempts.js').Attempt} Attempt
 * @typedef {import('./steps.js').Row} Row
 * @typedef {{ from: number, to: number }} Period
 * @typedef {Period & { tone: string }} Run A period of work.
 * @typedef {Period & { tone: string, label: string, note: string, runs: Run[] }} Lane Between its runs, it waited.
 * @typedef {Period & { length: number }} Stretch `length` is how long it is drawn.
 * @typedef {{ start: number, end: number, shortened: Stretch[], shareOf: (time: number) => number }} Scale
 */

/** A longer pause is shortened. It is a share of the time that all runs took together. */
const pauseShareMax = 0.25

/** The browser's clock may be wrong. */
const nodeTime = () => (live.now ? Date.parse(live.now.time) : Date.now())

/** @type {(periods: Period[]) => number} */
const durationOf = (periods) => periods.reduce((sum, { from, to }) => sum + to - from, 0)

/** @type {(attempt: Attempt) => Run} */
function runOf({ startedAt, endedAt, outcome }) {
  const from = Date.parse(startedAt)
  const to = Math.max(from, endedAt ? Date.parse(endedAt) : nodeTime())
  return { from, to, tone: outcomes[outcome]?.[0] ?? 'idle' }
}

/**
 * Nothing before the first attempt.
 * @param {Attempt[]} attempts
 */
export function attemptTimeline(attempts) {
  const lanes = attempts.map((attempt) => {
    const run = runOf(attempt)
    const label = `${attempt.number}. ${outcomes[attempt.outcome]?.[1] ?? attempt.outcome}`
    return { ...run, label, note: milliseconds(run.to - run.from), runs: [run] }
  })
  const subject = `${lanes.length >= attemptsKeptMax ? 'the last ' : ''}${plural(lanes.length, 'attempt')}`
  return timeline(lanes, 'of-attempts', (length) => `${subject} in ${length}`)
}

// MARK: Steps

/**
 * @param {{ enqueuedAt: string, finishedAt?: string, attempts: Attempt[] }} job
 * @param {Row[]} rows The whole workflow.
 * @param {Row[]} shown
 */
export function stepTimeline(job, rows, shown) {
  const lanes = []
  let previousEnd = Date.parse(job.enqueuedAt)
  for (const row of rows) {
    const timesOf = row.runAt ? waitTimes : row.isWait && row.failures.length === 0 ? eventTimes : stepTimes
    if (shown.includes(row)) {
      const [tone] = markOf(row, Boolean(job.finishedAt))
      lanes.push({ ...timesOf(job, row, previousEnd), tone, label: row.name ?? 'The handler' })
    }
    // A notification that no wait has taken can come in the middle of a step.
    if (timesOf !== eventTimes) previousEnd = Date.parse(row.at)
  }
  return timeline(lanes, 'of-steps', (length) => `${length}, estimated from when each step ended`)
}

const eventTimes = (_, { at }) => ({ from: Date.parse(at), to: Date.parse(at), runs: [], note: 'notified' })

/** An open wait has the time of its start, and any other that of its end. */
function waitTimes({ finishedAt }, row, previousEnd) {
  const at = Date.parse(row.at)
  const latest = Math.min(Date.parse(row.runAt), finishedAt ? Date.parse(finishedAt) : nodeTime())
  const [from, to] = row.state === 'waiting' ? [at, Math.max(at, latest)] : [Math.min(previousEnd, at), at]
  return { from, to, runs: [], note: `waited ${milliseconds(to - from)}` }
}

/** Its runs are its failed attempts, and the one that saved its result. */
function stepTimes({ attempts }, row, previousEnd) {
  const at = Date.parse(row.at)
  const runs = row.failures.map(runOf)
  const isSaved = row.state === 'done' || Boolean(row.savedFailure)
  // Without this attempt, the time that the step waited cannot be told from the time that it took.
  const saving = attempts.find(
    ({ startedAt, endedAt }) => Date.parse(startedAt) <= at && (!endedAt || at <= Date.parse(endedAt))
  )
  const start = saving ? Date.parse(saving.startedAt) : Math.max(previousEnd, ...runs.map(({ to }) => to))
  if (isSaved) runs.push({ from: Math.min(start, at), to: at, tone: row.savedFailure ? 'bad' : 'good' })

  const own = runs.map((run) => (previousEnd <= run.to ? { ...run, from: Math.max(run.from, previousEnd) } : run))
  const from = Math.min(previousEnd, ...own.map((run) => run.from))
  const to = Math.max(...own.map((run) => run.to))
  const took = durationOf(own)
  const waited = to - from - took
  const notes = [
    waited > 0 && `waited ${milliseconds(waited)}`,
    `took ${isSaved && !saving ? 'up to ' : ''}${milliseconds(took)}`
  ]
  return { from, to, runs: own, note: notes.filter(Boolean).join(', ') }
}

// MARK: Drawing

/** @type {(lanes: Lane[], kind: string, summaryOf: (length: string) => string) => unknown} */
function timeline(lanes, kind, summaryOf) {
  if (lanes.length === 0) return null
  const scale = scaleOf(lanes)
  const summary = summaryOf(milliseconds(scale.end - scale.start))
  return h.div(
    { key: 'timeline' },
    h.h3('Timeline', h.small(summary, scale.shortened.length > 0 && '; hatched pauses are shortened')),
    h.div(
      { class: `timeline ${kind}` },
      h.div({ class: 'pauses', 'aria-hidden': 'true' }, scale.shortened.map((pause) => pauseBand(pause, scale))),
      lanes.map((lane) => laneRow(lane, scale)),
      h.p({ class: 'times' }, h.span(full(scale.start)), h.span(full(scale.end)))
    )
  )
}

/** @type {(lanes: Lane[]) => Scale} */
function scaleOf(lanes) {
  const start = Math.min(...lanes.map(({ from }) => from))
  const end = Math.max(...lanes.map(({ to }) => to))
  const runs = lanes.flatMap((lane) => lane.runs).sort((a, b) => a.from - b.from)
  const pauseMax = Math.max(1, pauseShareMax * durationOf(runs))
  // A wait of days must still look longer than one of seconds.
  const shorten = (length) => (length > pauseMax ? pauseMax * (1 + Math.log10(length / pauseMax) / 2) : length)

  /** @type {Stretch[]} */
  const stretches = []
  const extendTo = (to, isPause) => {
    const from = stretches.at(-1)?.to ?? start
    if (to > from) stretches.push({ from, to, length: isPause ? shorten(to - from) : to - from })
  }
  for (const run of runs) {
    extendTo(run.from, true)
    extendTo(run.to, false)
  }
  extendTo(end, true)

  const partBefore = (time, { from, to }) => Math.min(1, Math.max(0, (time - from) / (to - from)))
  const lengthUntil = (time) => stretches.reduce((sum, stretch) => sum + stretch.length * partBefore(time, stretch), 0)
  const total = lengthUntil(end) || 1
  const shortened = stretches.filter(({ from, to, length }) => length < to - from)
  return { start, end, shortened, shareOf: (time) => lengthUntil(time) / total }
}

/** @type {(period: Period, scale: Scale) => Record<string, string>} */
const extent = ({ from, to }, { shareOf }) => ({
  left: `${shareOf(from) * 100}%`,
  width: `${(shareOf(to) - shareOf(from)) * 100}%`
})

/** @type {(pause: Stretch, scale: Scale) => unknown} */
function pauseBand(pause, scale) {
  const length = milliseconds(pause.to - pause.from)
  return h.span({ class: 'pause', title: length, style: extent(pause, scale) }, h.small(length))
}

/** @type {(lane: Lane, scale: Scale) => unknown} */
function laneRow(lane, scale) {
  const { tone, label, note, runs } = lane
  const hasWaited = runs.length === 0 || durationOf(runs) < lane.to - lane.from
  const bar = (run) => h.span({ class: `run ${run.tone}`, title: full(run.from), style: extent(run, scale) })
  return h.div(
    { class: 'row' },
    state(tone, h.span({ title: label }, label)),
    h.div(
      { class: 'lane' },
      hasWaited && h.span({ class: `wait ${runs.length > 0 ? 'idle' : tone}`, style: extent(lane, scale) }),
      runs.map(bar)
    ),
    h.small(note)
  )
}
