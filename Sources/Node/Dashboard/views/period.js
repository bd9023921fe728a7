// The period in which listed jobs have ended. People type times in their own zone. The address has them as fixed ISO
// times, so that a link means the same jobs tomorrow, and in another zone.

import { seconds } from '../format.js'

/** @typedef {{ endedAfter?: string, endedBefore?: string }} Period */

export const timeHint = 'Type a time such as 14:05 or 2027-03-01 14:05, or 30m for half an hour ago.'

/** @param {Period} period */
export const hasPeriod = ({ endedAfter, endedBefore }) => Boolean(endedAfter || endedBefore)

const padded = (number, length = 2) => String(number).padStart(length, '0')
const dayOf = (date) => `${padded(date.getFullYear(), 4)}-${padded(date.getMonth() + 1)}-${padded(date.getDate())}`

/** `2027-03-01 14:05` in the viewer's zone, with seconds and milliseconds if it has any. @param {string} [time] */
export function localText(time = '') {
  const date = new Date(time)
  if (Number.isNaN(date.getTime())) return time
  const clock = [date.getHours(), date.getMinutes(), date.getSeconds()].map((part) => padded(part)).join(':')
  return `${dayOf(date)} ${clock}.${padded(date.getMilliseconds(), 3)}`.replace(/(:00)?\.000$/, '')
}

/** Leaves out today's date, because the fields are narrow. @param {string} [time] */
export const fieldText = (time) => localText(time).replace(`${dayOf(new Date())} `, '')

const durationPattern = /^((?:\d+(?:ms|[dhms]))+)(?: ago)?$/
const timePattern = /^(?:(\d{4}-\d\d-\d\d)(?:[T ]|$))?(?:(\d\d?)(:\d\d(?::\d\d(?:\.\d+)?)?)(Z|[+-]\d\d:\d\d)?)?$/

/**
 * As in `tribe jobs list`, a time of day means the latest such time, or the first one after `start`.
 * @param {string} typed
 * @param {string} [former] The time that the field has shown. When clocks go back, its text stands for two times.
 * @param {?string} [start] The start of the period, if this is its end.
 * @returns {?string} An ISO time, '' for an empty field, or null if the text is no time.
 */
export function parseTime(typed, former = '', start = null) {
  const text = typed.trim()
  if (text === fieldText(former)) return former
  if (text === '') return ''

  const duration = durationPattern.exec(text)?.[1]
  if (duration) return new Date(Math.floor(Date.now() / 1000 - seconds(duration)) * 1000).toJSON()

  const match = timePattern.exec(text)
  if (!match) return null
  const [, day, hour = '0', rest = ':00', zone = ''] = match
  const on = (date) => new Date(`${date}T${padded(hour)}${rest}${zone}`)
  // `Date` would take 30 February for a day in March.
  if (day) return new Date(day).toJSON()?.startsWith(day) ? on(day).toJSON() : null

  const now = new Date()
  const today = on(dayOf(now))
  const yesterday = on(dayOf(new Date(now.getFullYear(), now.getMonth(), now.getDate() - 1)))
  const first = [yesterday, today].find((time) => time > Date.parse(start))
  return (first ?? (today <= now ? today : yesterday)).toJSON()
}

/** `ended at or after 2027-03-01 14:05 and before 2027-03-01 14:40 (Europe/Paris)`. @param {Period} period */
export function periodText({ endedAfter, endedBefore }) {
  const bounds = [
    endedAfter && `at or after ${localText(endedAfter)}`,
    endedBefore && `before ${localText(endedBefore)}`
  ]
  return `ended ${bounds.filter(Boolean).join(' and ')} (${Intl.DateTimeFormat().resolvedOptions().timeZone})`
}
