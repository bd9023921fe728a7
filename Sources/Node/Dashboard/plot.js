// Plots in SVG. Lines stretch to the available width; labels are HTML, so they stay sharp.
//
// All plots share one cursor: pointing at a moment in one shows the values of all others at that moment.

import { h } from './dom.js'
import { moments } from './format.js'
import { button } from './parts.js'

/** The index under the cursor, and a function that redraws the page. */
const cursor = { index: null, redraw: () => {} }

export const onCursor = (redraw) => {
  cursor.redraw = redraw
}

function point(index) {
  if (index === cursor.index) return
  cursor.index = index
  cursor.redraw()
}

let asTables = false

/** A button that turns all plots into tables, and back. */
export function tableSwitch() {
  const toggle = () => {
    asTables = !asTables
    cursor.redraw()
  }
  return button(asTables ? 'Show plots' : 'Show tables', toggle, { class: 'quiet' })
}

export const shadeLegend = () => !asTables && h.small({ class: 'shaded' }, 'Shaded: an alert was firing')

const width = 1000
const height = 100

/**
 * lines: [{ name, values, tone }]; the area under the first one is filled. format: formats a value. top: the least
 * value at the top of the axis. alerts: [{ rule, start, end }], whose times are shaded.
 */
export function plot({ title, times, lines, format, top = 1, alerts = [] }) {
  if (asTables) return plotTable({ title, times, lines, format, alerts })
  const all = lines.flatMap((line) => line.values.map((value) => value ?? 0))
  const lowest = Math.min(...all)
  const scale = { low: lowest < 0 ? -nice(-lowest) : 0, high: nice(Math.max(top, ...all)) }
  const range = lowest < 0 ? `${format(scale.low)} to ${format(scale.high)}` : format(scale.high)
  const length = times.length
  const index = cursor.index != null && cursor.index < length ? cursor.index : null
  const picked = index ?? length - 1
  const fired = rulesBetween(alerts, times[picked], times[picked + 1])
  return h.figure(
    { class: 'plot' },
    h.div(
      {
        class: 'field',
        tabindex: 0,
        role: 'slider',
        'aria-label': `${title}: pick a moment`,
        'aria-valuemin': 0,
        'aria-valuemax': length - 1,
        'aria-valuenow': picked,
        'aria-valuetext': spoken(times, lines, picked, format) + (fired && `; alerts: ${fired}`),
        onpointermove: (event) => {
          const box = event.currentTarget.getBoundingClientRect()
          point(Math.max(0, Math.min(length - 1, Math.round(((event.clientX - box.left) / box.width) * (length - 1)))))
        },
        onpointerleave: () => point(null),
        onblur: () => point(null),
        onkeydown: (event) => {
          const step = { ArrowLeft: -1, ArrowRight: 1, PageUp: 30, PageDown: -30 }[event.key]
          if (event.key === 'Escape') point(null)
          if (!step) return
          event.preventDefault()
          point(Math.max(0, Math.min(length - 1, (cursor.index ?? length - 1) + step)))
        }
      },
      h.svg(
        { viewBox: `0 0 ${width} ${height}`, preserveAspectRatio: 'none', 'aria-hidden': 'true' },
        alerts.length > 0 && h.path({ class: 'shade', d: shade(alerts, times) }),
        [0, 0.5, 1].map((share) => h.line({ class: 'grid', x1: 0, x2: width, y1: height * share, y2: height * share })),
        lines.map((line, place) => [
          place === 0 && h.path({ class: `area ${line.tone ?? ''}`, d: path(line.values, scale, true) }),
          h.path({ class: `line ${line.tone ?? ''} ${place ? 'second' : ''}`, d: path(line.values, scale, false) })
        ])
      ),
      h.span({ class: 'axis high', 'aria-hidden': 'true' }, range),
      index != null && mark(times, lines, index, format, fired)
    ),
    h.div({ class: 'times', 'aria-hidden': 'true' }, h.span(moments(times)(times[0])), legend(lines), h.span('now'))
  )
}

const legend = (lines) =>
  lines.length > 1 &&
  h.span(
    { class: 'samples' },
    lines.map((line) => h.span({ class: line.tone ?? '' }, line.name))
  )

/** Names the rules whose alerts fired between two times. Empty if there are none. */
function rulesBetween(alerts, from, until = Infinity) {
  const rules = [...new Set(alerts.filter(({ start, end }) => start < until && end > from).map(({ rule }) => rule))]
  return rules.slice(0, 2).join(', ') + (rules.length > 2 ? ` and ${rules.length - 2} more` : '')
}

/** The least width of an alert's shade, so that a short one is visible in two weeks. */
const shadeMin = 12

/** The outline of the times in which any alert fired. */
function shade(alerts, times) {
  const x = (time) => Math.round(Math.max(0, Math.min(1, (time - times[0]) / (times.at(-1) - times[0]))) * width)
  const bands = []
  for (const { start, end } of [...alerts].sort((a, b) => a.start - b.start)) {
    const left = Math.min(x(start), width - shadeMin)
    const right = Math.max(x(end), left + shadeMin)
    const last = bands.at(-1)
    if (last && left <= last.right) last.right = Math.max(last.right, right)
    else bands.push({ left, right })
  }
  return bands.map(({ left, right }) => `M${left} 0H${right}V${height}H${left}Z`).join('')
}

function mark(times, lines, index, format, fired) {
  const share = index / (times.length - 1)
  return h.div(
    { class: `mark ${share > 0.5 ? 'left' : ''}`, style: { left: `${share * 100}%` }, 'aria-hidden': 'true' },
    h.div(
      { class: 'note' },
      h.b(moments(times)(times[index])),
      lines.map((line) => h.span(lines.length > 1 && `${line.name} `, format(line.values[index]))),
      fired && h.span({ class: 'fired' }, fired)
    )
  )
}

const spoken = (times, lines, index, format) =>
  `${moments(times)(times[index])}: ${lines.map((line) => `${line.name} ${format(line.values[index])}`).join(', ')}`

/** Missing values leave gaps. A single value becomes a short dash. */
function path(values, scale, isArea) {
  const step = width / Math.max(1, values.length - 1)
  let text = ''
  let start = null
  const close = (end) => {
    if (start == null) return
    if (end === start) text += `h${end === values.length - 1 ? -step / 2 : step / 2}`
    if (isArea) text += `V${height}H${(start * step).toFixed(1)}Z`
    start = null
  }
  values.forEach((value, index) => {
    if (value == null) return close(index - 1)
    const y = (height - Math.min(1, (value - scale.low) / (scale.high - scale.low)) * height).toFixed(1)
    text += `${start == null ? 'M' : 'L'}${(index * step).toFixed(1)} ${y}`
    start ??= index
  })
  close(values.length - 1)
  return text
}

/** Rounds up to a number that looks good on an axis. */
function nice(value) {
  const power = 10 ** Math.floor(Math.log10(value))
  return [1, 1.5, 2, 3, 4, 5, 6, 8, 10].map((factor) => factor * power).find((candidate) => candidate >= value * 0.999)
}

/** The data of a plot as a table, newest first. */
function plotTable({ title, times, lines, format, alerts }, rows = 12) {
  const step = Math.max(1, Math.floor(times.length / rows))
  const picked = []
  for (let index = times.length - 1; index >= 0; index -= step) picked.push(index)
  return h.div(
    { class: 'scroll', tabindex: 0, role: 'group', 'aria-label': title },
    h.table(
      { class: 'figures' },
      h.caption({ class: 'unseen' }, title),
      h.thead(
        h.tr(
          h.th({ scope: 'col' }, 'Time'),
          lines.map((line) => h.th({ scope: 'col' }, line.name)),
          alerts.length > 0 && h.th({ scope: 'col' }, 'alerts')
        )
      ),
      h.tbody(
        picked.map((index) =>
          h.tr(
            h.th({ scope: 'row' }, moments(times)(times[index])),
            lines.map((line) => h.td(format(line.values[index]))),
            // A row has the alerts since the row below it, so that none falls between two rows.
            alerts.length > 0 && h.td(rulesBetween(alerts, times[index - step + 1] ?? 0, times[index + 1]) || '–')
          )
        )
      )
    )
  )
}

/** States over time. The worse the state, the taller the bar. values: 0 closed, 1 half open, 2 open. */
export function strip({ title, times, values }) {
  const step = width / values.length
  const blocks = []
  values.forEach((value, index) => {
    const last = blocks.at(-1)
    if (last && last.value === value) last.end = index + 1
    else blocks.push({ value, start: index, end: index + 1 })
  })
  const bad = blocks.filter((block) => block.value > 0)
  const moment = moments(times)
  const until = (block) => (block.end === values.length ? 'now' : moment(times[block.end]))
  const text =
    bad.length === 0
      ? 'closed all the time'
      : bad
          .slice(-3)
          .map(
            (block) => `${block.value > 1 ? 'open' : 'half open'} from ${moment(times[block.start])} to ${until(block)}`
          )
          .join(', ')
  return h.svg(
    {
      class: 'strip',
      viewBox: `0 0 ${width} 20`,
      preserveAspectRatio: 'none',
      role: 'img',
      'aria-label': `${title}: ${text}`
    },
    // Worse states are drawn last, so that nothing covers them.
    blocks.sort((a, b) => a.value - b.value).map((block) => {
      const size = block.value == null ? 2 : [6, 13, 20][Math.round(block.value)]
      const tone = block.value == null ? 'none' : ['good', 'warn', 'bad'][Math.round(block.value)]
      // A short opening must be visible in two weeks, too.
      const length = Math.max(block.value > 0 ? 12 : 4, (block.end - block.start) * step)
      return h.rect({
        class: tone,
        x: Math.min(block.start * step, width - length).toFixed(1),
        width: length.toFixed(1),
        y: 20 - size,
        height: size
      })
    })
  )
}
