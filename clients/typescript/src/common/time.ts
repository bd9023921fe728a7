import type { TimeSpan } from '../api/time.js'
import { TribeError } from '../api.js'

// ---- Time ----

/** Milliseconds since about 1970. Next.js fails a prerender that calls `Date.now()` before its first fetch. */
export const clock = () => Math.floor(performance.timeOrigin + performance.now())

const units: Record<string, number> = { ms: 1, s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 }

/** Takes text without a unit too, as a variable of the environment has it. Throws if it is no time span. */
export function inMilliseconds(span: TimeSpan, name: string): number {
  const [, number, unit = 's'] = /^(-?[\d.]+(?:e[+-]?\d+)?|Infinity)(ms|s|m|h|d)?$/.exec(String(span)) ?? []
  const time = Number(number) * units[unit]!
  if (Number.isNaN(time)) throw optionError(`${name}: '${span}' is not a time span such as 300, '5m' or '250ms'`)
  return time
}

/** The milliseconds of a `Retry`. A node would refuse the whole report of a failure with a pause that is out of range. */
export function retryPauseOf(options: { after?: TimeSpan }): number | undefined {
  if (typeof options !== 'object') throw optionError(`Retry takes options, such as { after: '10m' }`)
  checkOptions('Retry', options, 'after message cause')
  if (options.after === undefined) return undefined
  const pause = inMilliseconds(options.after, 'after')
  if (pause > 3650 * units.d!) throw optionError(`after: '${options.after}' is more than 3,650 days`)
  return Math.max(pause, 0)
}

/** Milliseconds since 1970 of an RFC 3339 time, which has a zone. NaN for anything else. */
export function timeOf(text: unknown): number {
  const [, date] = /^(\d{4}-\d\d-\d\d)[T ](?!24)\d\d:\d\d:\d\d(?:\.\d+)?(?:Z|[+-]\d\d:\d\d)$/i.exec(String(text)) ?? []
  // `Date` would take 30 February for a day in March.
  return date && new Date(date).toJSON()?.startsWith(date) ? Date.parse(String(text)) : NaN
}

export const optionError = (message: string) => new TribeError(message, 422, 'invalid_option')

/** `known`: names with spaces between. A call that went on without an option could act on another queue, or twice. */
export function checkOptions(call: string, options: unknown, known: string): void {
  const names = known.split(' ')
  const given = typeof options === 'object' ? Object.keys(options ?? {}) : [String(options)]
  const unknown = given.find(name => !names.includes(name))
  if (unknown !== undefined) throw optionError(`${call} has no option '${unknown}'; it knows ${names.join(', ')}`)
}

export const spanText = (milliseconds: number) => `${Math.ceil(milliseconds)}ms`

/** Runtimes warn of a negative time, and fire at once after one that needs more than 31 bits. */
export const after = (milliseconds: number, action: () => void) =>
  setTimeout(action, Math.min(Math.max(milliseconds, 0), 2 ** 31 - 1))

export type Timer = ReturnType<typeof after>

/** The `clearTimeout` of Cloudflare's types takes no `undefined`. */
export function stopTimer(timer: Timer | undefined): void {
  if (timer !== undefined) clearTimeout(timer)
}

/** The timer no longer keeps the process alive. Deno's timers are numbers. */
export function letProcessEnd(timer: Timer): Timer {
  if (typeof timer === 'number') Object(globalThis).Deno?.unrefTimer?.(timer)
  else Object(timer).unref?.()
  return timer
}

export const sleep = (milliseconds: number) => new Promise<void>(resolve => after(milliseconds, resolve))

/** The result of `work`, or of `otherwise` once the time is over. */
export async function within<Result>(
  milliseconds: number, work: Result | Promise<Result>, otherwise: () => Result | Promise<Result>): Promise<Result> {
  if (milliseconds === Infinity) return work
  let timer: Timer | undefined
  const late = new Promise<void>(resolve => { timer = after(milliseconds, resolve) }).then(otherwise)
  try {
    return await Promise.race([work, late])
  } finally {
    stopTimer(timer)
  }
}

/** Runs `work` until it ends or the time is over. Then it throws, and aborts with the same error. */
export async function limited<Result>(
  milliseconds: number, controller: AbortController, work: () => Result | Promise<Result>): Promise<Result> {
  return within(milliseconds, work(), () => {
    const error = Object.assign(new Error(`No result within ${milliseconds} ms`), { name: 'TimeoutError' })
    // Later, so that a call which returns something when it is aborted does not pass for a success.
    after(0, () => controller.abort(error))
    throw error
  })
}
