// The log of one job, by attempt.

import { h } from '../dom.js'
import { getText, parseExact, segment } from '../api.js'
import { full, plural, secondOfDay } from '../format.js'
import { Resource } from '../live.js'
import { problem, stateIn } from '../parts.js'
import { outcomes } from './attempts.js'

/**
 * @typedef {{ number: number, attempt: number, startedAt: string, time: string, clock: string, level: string,
 *   text: string, fields?: string, step?: string, cut?: boolean }} Line Its texts are ready to be shown.
 * @typedef {{ lines: Line[], next: number, isTrimmed: boolean }} Log `isTrimmed`: this page has let old lines go.
 */

/** A page can follow a job for hours, so it keeps only the newest lines. */
const linesMax = 2_000
const charactersMax = 256_000

/** @type {Log} */
const emptyLog = { lines: [], next: 0, isTrimmed: false }

/** Loads the new lines of a job until it is stopped. @type {(id: string) => Resource} */
export function watchLog(id) {
  let known = emptyLog
  const log = new Resource(async (signal) => {
    const former = known
    try {
      const page = parseExact(await getText(`/v1/jobs/${segment(id)}/log?from=${former.next}`, signal))
      // Workers send lines once a second, and they should show within two.
      log.interval = ['ready', 'leased'].includes(page.state) ? 500 : 1_000
      // After a restore, the log can be shorter than it was.
      known = page.next < former.next ? emptyLog : extended(former, page)
    } catch (error) {
      if (error.code !== 'upgrade_pending' && error.status !== 404) throw error
      log.interval = 60_000
    }
    return known
  }, 1_000)
  return log
}

/** @type {(log: Log, page: { lines: object[], next: number }) => Log} */
function extended(log, { lines: added, next }) {
  const lines = [...log.lines, ...added.map(readable)]
  let first = lines.length
  let characters = 0
  while (first > 0 && lines.length - first < linesMax && characters < charactersMax) {
    const { text, fields = '' } = lines[--first]
    characters += text.length + fields.length
  }
  return { lines: lines.slice(first), next, isTrimmed: log.isTrimmed || first > 0 }
}

/** Control characters but tab and newline, and those that reverse the direction of text. */
const hiddenPattern = /[\u0000-\u0008\u000b-\u001f\u007f-\u009f\u202a-\u202e\u2066-\u2069]/g

const visible = (text) =>
  text?.replace(hiddenPattern, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`)

const readable = (line) => ({
  ...line,
  text: visible(line.text),
  step: visible(line.step),
  fields: visible(JSON.stringify(line.fields)),
  clock: secondOfDay(line.time)
})

/**
 * Null for a job without lines.
 * @param {Resource} log
 * @param {import('./attempts.js').Attempt[]} attempts
 */
export function logSection(log, attempts) {
  const { lines, next, isTrimmed } = log.data ?? emptyLog
  if (next === 0 && !log.problem) return null

  const rows = lines.map((line, index) => {
    const before = lines[index - 1]
    const isNewRun = line.startedAt !== before?.startedAt || line.attempt !== before.attempt
    return [
      gap(before ? before.number + 1 : 0, line.number, !before && isTrimmed),
      isNewRun && runHeading(line, attempts),
      lineRow(line)
    ]
  })
  return h.div(
    { class: 'log', key: 'log' },
    h.h3('Log', next > 0 && h.small(plural(next, 'line'))),
    problem(log.problem),
    next > 0 &&
      h.div(
        { class: 'lines', key: 'lines', role: 'group', 'aria-label': 'Log', tabindex: 0 },
        h.div(rows, gap((lines.at(-1)?.number ?? -1) + 1, next, false))
      )
  )
}

/** Stands for the lines from `start` to just before `end`. */
function gap(start, end, isTrimmed) {
  if (end <= start) return null
  const text = isTrimmed
    ? `${plural(end - start, 'earlier line is', 'earlier lines are')} not shown.`
    : `${plural(end - start, 'line was', 'lines were')} dropped.`
  return h.p({ class: 'gap', key: `gap ${start}` }, text)
}

/** Numbers of attempts repeat, and a job keeps only its latest attempts. */
function runHeading({ number, attempt, startedAt }, attempts) {
  const run = attempts.find((one) => one.startedAt === startedAt)
  return h.h4(
    { key: `run ${number}` },
    `Attempt ${attempt}`,
    run && stateIn(outcomes, run.outcome),
    h.small(h.time({ datetime: startedAt }, full(startedAt)), run?.worker && ` on ${run.worker}`)
  )
}

const levelTones = { warning: 'warn', error: 'bad' }

const lineRow = ({ number, time, clock, level, step, text, fields, cut }) =>
  h.p(
    { class: 'entry', key: number },
    h.time({ datetime: time }, clock),
    h.span(
      level !== 'info' && h.b({ class: levelTones[level] }, `${level} `),
      step && h.i(`[${step}] `),
      h.samp(text),
      fields && h.i(` ${fields}`),
      cut && h.i(' (cut)')
    )
  )
