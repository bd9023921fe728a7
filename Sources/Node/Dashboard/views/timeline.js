// The timeline of a job without steps: a bar for each attempt.
//
// A job may run for a second, wait three days and run for another second. On an even scale its attempts would be
// invisible, so long pauses are drawn shorter than they were, and are marked with their true length.

import { h } from '../dom.js'
import { full, milliseconds, plural } from '../format.js'
import { live } from '../live.js'
import { state } from '../parts.js'
import { attemptsKeptMax, outcomes } from './attempts.js'

/**
 * @typedef {import('./attempts.js').Attempt & { from: number, to: number }} Run
 * @typedef {{ from: number, to: number, length: number }} Stretch `length` is how long it is drawn.
 * @typedef {{ start: number, end: number, shortened: Stretch[], shareOf: (time: number) => number }} Scale
 */

/** A pause is drawn at most this long, as a share of the time that all attempts took together. */
const pauseShareMax = 0.25

/**
 * Nothing before the first attempt.
 * @param {import('./attempts.js').Attempt[]} attempts
 */
export function timeline(attempts) {
  if (attempts.length === 0) return null

  // The browser's clock may be wrong.
  const now = live.now ? Date.parse(live.now.time) : Date.now()
  const runs = attempts.map((attempt) => {
    const from = Date.parse(attempt.startedAt)
    return { ...attempt, from, to: Math.max(from, attempt.endedAt ? Date.parse(attempt.endedAt) : now) }
  })
  const scale = scaleOf(runs)

  const ofAttempts = `${runs.length >= attemptsKeptMax ? 'the last ' : ''}${plural(runs.length, 'attempt')}`
  const summary = `${ofAttempts} in ${milliseconds(scale.end - scale.start)}`
  return h.div(
    { key: 'timeline' },
    h.h3('Timeline', h.small(summary, scale.shortened.length > 0 && '; hatched pauses are shortened')),
    // The list of attempts has the same facts for screen readers.
    h.div(
      { class: 'timeline', role: 'img', 'aria-label': summary },
      h.div({ class: 'pauses' }, scale.shortened.map((pause) => pauseBand(pause, scale))),
      runs.map((run) => attemptRow(run, scale)),
      h.p({ class: 'times' }, h.span(full(scale.start)), h.span(full(scale.end)))
    )
  )
}

/** @type {(runs: Run[]) => Scale} */
function scaleOf(runs) {
  const start = Math.min(...runs.map(({ from }) => from))
  const end = Math.max(...runs.map(({ to }) => to))
  const pauseMax = Math.max(1, pauseShareMax * runs.reduce((sum, { from, to }) => sum + to - from, 0))

  /** @type {Stretch[]} */
  const stretches = []
  const extendTo = (to, isPause) => {
    const from = stretches.at(-1)?.to ?? start
    if (to > from) stretches.push({ from, to, length: isPause ? Math.min(to - from, pauseMax) : to - from })
  }
  for (const run of runs) {
    extendTo(run.from, true)
    extendTo(run.to, false)
  }

  const partBefore = (time, { from, to }) => Math.min(1, Math.max(0, (time - from) / (to - from)))
  const lengthUntil = (time) => stretches.reduce((sum, stretch) => sum + stretch.length * partBefore(time, stretch), 0)
  const total = lengthUntil(end) || 1
  const shortened = stretches.filter(({ from, to, length }) => length < to - from)
  return { start, end, shortened, shareOf: (time) => lengthUntil(time) / total }
}

/** @type {(stretch: { from: number, to: number }, scale: Scale) => Record<string, string>} */
const extent = ({ from, to }, { shareOf }) => ({
  left: `${shareOf(from) * 100}%`,
  width: `${(shareOf(to) - shareOf(from)) * 100}%`
})

/** @type {(pause: Stretch, scale: Scale) => unknown} */
function pauseBand(pause, scale) {
  const length = milliseconds(pause.to - pause.from)
  return h.span({ class: 'pause', title: length, style: extent(pause, scale) }, h.small(length))
}

/** @type {(run: Run, scale: Scale) => unknown} */
function attemptRow(run, scale) {
  const [tone, word] = outcomes[run.outcome] ?? ['idle', run.outcome]
  const bar = h.span({ class: `run ${tone}`, title: full(run.from), style: extent(run, scale) })
  return h.div(
    { class: 'row' },
    h.span(state(tone, `${run.number}. ${word}`)),
    h.div({ class: 'lane' }, bar),
    h.small(milliseconds(run.to - run.from))
  )
}
