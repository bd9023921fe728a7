// Formats numbers, times and sizes.

const whole = new Intl.NumberFormat('en')
const short = new Intl.NumberFormat('en', { notation: 'compact', maximumFractionDigits: 1 })

/** 1,234 or 12.3K. */
export const count = (value) =>
  value == null ? '–' : value < 10_000 ? whole.format(Math.round(value)) : short.format(value)
export const exact = (value) => (value == null ? '–' : whole.format(value))

/** Formats a rate from 0 to 1. Only a full 1 is shown as 100%. */
export function percent(rate) {
  if (rate == null) return '–'
  const value = rate * 100
  if (value > 99.9 && value < 100) return '99.9%'
  return `${value >= 10 ? Math.round(value * 10) / 10 : Math.round(value * 100) / 100}%`
}

export function milliseconds(value) {
  if (value == null) return '–'
  if (value >= 120_000) return span(value / 1000)
  if (value >= 10_000) return `${Math.round(value / 1000)} s`
  if (value >= 1_000) return `${(value / 1000).toFixed(1)} s`
  return value >= 10 ? `${Math.round(value)} ms` : `${Math.round(value * 100) / 100} ms`
}

const units = ['bytes', 'KiB', 'MiB', 'GiB', 'TiB']

export function bytes(value) {
  if (value == null) return '–'
  let unit = 0
  while (value >= 1024 && unit < units.length - 1) [value, unit] = [value / 1024, unit + 1]
  return unit === 0
    ? `${value} ${value === 1 ? 'byte' : 'bytes'}`
    : `${value < 10 ? value.toFixed(1) : Math.round(value)} ${units[unit]}`
}

/** Formats seconds: `12 s`, `4 min`, `3 h`, `12 days`. */
export function span(seconds) {
  if (seconds == null) return '–'
  if (seconds < 60) return `${Math.max(0, Math.floor(seconds))} s`
  if (seconds < 3_600) return `${Math.floor(seconds / 60)} min`
  if (seconds < 86_400 * 2) return `${Math.floor(seconds / 3_600)} h`
  return `${Math.floor(seconds / 86_400)} days`
}

const parts = { d: 86_400, h: 3_600, m: 60, s: 1, ms: 0.001 }

/** Parses durations such as `1h30m` and `500ms` into seconds. */
export function seconds(text) {
  if (text == null) return null
  let sum = 0
  for (const [, number, unit] of text.matchAll(/([\d.]+)(ms|[dhms])/g)) sum += Number(number) * parts[unit]
  return sum
}

/** `3 min ago`, `in 12 s`. */
export function ago(time, now = Date.now()) {
  if (!time) return '–'
  const difference = (now - Date.parse(time)) / 1000
  if (Math.abs(difference) < 1) return 'now'
  return difference > 0 ? `${span(difference)} ago` : `in ${span(-difference)}`
}

const clock = new Intl.DateTimeFormat('en-GB', { hour: '2-digit', minute: '2-digit', hourCycle: 'h23' })
const moment = new Intl.DateTimeFormat('en-GB', {
  day: 'numeric',
  month: 'short',
  hour: '2-digit',
  minute: '2-digit',
  second: '2-digit',
  hourCycle: 'h23'
})

const day = new Intl.DateTimeFormat('en-GB', {
  weekday: 'short',
  day: 'numeric',
  hour: '2-digit',
  minute: '2-digit',
  hourCycle: 'h23'
})

const exactClock = new Intl.DateTimeFormat('en-GB', { timeStyle: 'medium' })

export const secondOfDay = (time) => exactClock.format(new Date(time))
export const hour = (time) => clock.format(new Date(time))
/** Returns a formatter for the times of a plot, which includes the day if the plot spans several. */
export const moments = (times) => (times.at(-1) - times[0] > 86_400_000 ? (time) => day.format(new Date(time)) : hour)
export const full = (time) => (time ? moment.format(new Date(time)) : '–')

/** The most names that a sentence lists. */
const namesMax = 20

/** `a, b, c and 12 more`. @param {string[]} names */
export const listOf = (names) =>
  names.slice(0, namesMax).join(', ') + (names.length > namesMax ? ` and ${exact(names.length - namesMax)} more` : '')

export const plural = (number, one, many = `${one}s`) => `${exact(number)} ${number === 1 ? one : many}`
