// The timeline of one job: a bar for each attempt, and a point for each step.
//
// A job may run for a second, wait three days and run for another second. On an even scale its attempts would be
// invisible, so long pauses are drawn shorter than they were, and are marked with their true length.

import { h } from '../dom.js'
import { exact, full, milliseconds, plural } from '../format.js'
import { live } from '../live.js'
import { shape, state } from '../parts.js'
import { outcomes } from './attempts.js'
import { stepStates } from './steps.js'

/**
 * @typedef {import('./attempts.js').Attempt & { from: number, to: number }} Run
 * @typedef {import('./steps.js').Step} Step
 * @typedef {{ from: number, to: number, length: number }} Stretch `length` is how long it is drawn.
 * @typedef {{ start: number, end: number, shortened: Stretch[], shareOf: (time: number) => number }} Scale
 */

/** A node keeps only this many attempts of a job. */
const attemptsMax = 10
/** A pause is drawn at most this long, as a share of the time that all attempts took together. */
const pauseShareMax = 0.25
/** Steps that fall on the same one of this many places share a point. */
const pointsMax = 100
/** A shared point gets the first of these tones that one of its steps has. */
const tonesByUrgency = ['bad', 'busy', 'good', 'idle']

/**
 * Nothing before the first attempt.
 * @param {import('./attempts.js').Attempt[]} attempts
 * @param {Step[]} steps
 */
export function timeline(attempts, steps) {
  if (attempts.length === 0) return null

  // The browser's clock may be wrong.
  const now = live.now ? Date.parse(live.now.time) : Date.now()
  const runs = attempts.map((attempt) => {
    const from = Date.parse(attempt.startedAt)
    return { ...attempt, from, to: Math.max(from, attempt.endedAt ? Date.parse(attempt.endedAt) : now) }
  })
  const scale = scaleOf(runs, steps)

  const ofAttempts = `${runs.length >= attemptsMax ? 'the last ' : ''}${plural(runs.length, 'attempt')}`
  const ofSteps = steps.length > 0 ? ` and ${plural(steps.length, 'step')}` : ''
  const summary = `${ofAttempts}${ofSteps} in ${milliseconds(scale.end - scale.start)}`
  return h.div(
    { key: 'timeline' },
    h.h3('Timeline', h.small(summary, scale.shortened.length > 0 && '; hatched pauses are shortened')),
    // The lists of steps and attempts have the same facts for screen readers.
    h.div(
      { class: 'timeline', role: 'img', 'aria-label': summary },
      h.div({ class: 'pauses' }, scale.shortened.map((pause) => pauseBand(pause, scale))),
      runs.map((run) => attemptRow(run, scale)),
      steps.length > 0 && row('Steps', points(steps, scale), exact(steps.length)),
      h.p({ class: 'times' }, h.span(full(scale.start)), h.span(full(scale.end)))
    )
  )
}

/** @type {(runs: Run[], steps: Step[]) => Scale} */
function scaleOf(runs, steps) {
  // Steps can be older than the last ten attempts, and a notification can be newer.
  const times = [...runs.flatMap(({ from, to }) => [from, to]), ...steps.map(({ time }) => time)]
  const start = Math.min(...times)
  const end = Math.max(...times)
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
  extendTo(end, true)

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

const row = (label, marks, note) =>
  h.div({ class: 'row' }, h.span(label), h.div({ class: 'lane' }, marks), h.small(note))

/** @type {(run: Run, scale: Scale) => unknown} */
function attemptRow(run, scale) {
  const [tone, word] = outcomes[run.outcome] ?? ['idle', run.outcome]
  const bar = h.span({ class: `run ${tone}`, title: full(run.from), style: extent(run, scale) })
  return row(state(tone, `${run.number}. ${word}`), bar, milliseconds(run.to - run.from))
}

/** @type {(steps: Step[], scale: Scale) => unknown[]} */
function points(steps, { shareOf }) {
  /** @type {Map<number, Step[]>} */
  const places = new Map()
  for (const step of steps) {
    const place = Math.round(shareOf(step.time) * (pointsMax - 1))
    if (!places.has(place)) places.set(place, [])
    places.get(place).push(step)
  }

  const toneOf = (step) => stepStates[step.state]?.[0] ?? 'idle'
  return [...places.values()].map((group) => {
    const tone = tonesByUrgency.find((candidate) => group.some((step) => toneOf(step) === candidate))
    const { name, time } = group.find((step) => toneOf(step) === tone)
    const title = group.length > 1 ? `${name} and ${exact(group.length - 1)} more` : name
    return h.span({ class: 'point', title, style: { left: `${shareOf(time) * 100}%` } }, shape(tone))
  })
}
