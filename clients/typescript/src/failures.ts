import { plainJSON, shortened } from './values.js'

// ---- Failures, as libraries report them ----

/** An error, its cause, the cause of that one, and so on. */
function causes(error: unknown): any[] {
  const all = [error]
  while (all.length < 5 && Object(all.at(-1)).cause) all.push(Object(all.at(-1)).cause)
  return all
}

/** Ordinary errors get a digest too, which is a number. */
const signalDigest = /^(NEXT_|DYNAMIC_SERVER_USAGE|BAILOUT_TO_C|HANGING_PROMISE_REJECTION)/

/** Next.js throws to redirect, to show a 404 page and to end a prerender. Those errors must reach it. */
export const isSignal = (error: unknown) => causes(error).some(each =>
  signalDigest.test(each?.digest) || each?.code === 'NEXT_STATIC_GEN_BAILOUT'
  || each?.$$typeof === Symbol.for('react.postpone'))

/** `notFound()` of Next.js, or "no such row" from Prisma's `…OrThrow` and Supabase's `single`. */
export const isNotFound = (error: unknown) => causes(error).some(each =>
  /^NEXT_(NOT_FOUND|HTTP_ERROR_FALLBACK;404)/.test(each?.digest) || ['P2025', 'PGRST116'].includes(each?.code))

/** A breaker's refusal is no failure of any service. */
export const isBreakerOpen = (error: unknown) => causes(error).some(each => each?.code === 'breaker_open')

/** The job must not be tried again. */
export const isDiscard = (error: unknown): boolean => Object(error).isDiscard === true || describe(error).name === 'Discard'

/** `useTestTribe` was asked for something that only a real node does. The test has to hear of it. */
export const isNotImitated = (error: any): boolean => error?.code === 'not_imitated'

/** How Node.js, Bun and Deno say that the address, the name lookup, the connect or the TLS handshake has failed. */
const unconnected = new RegExp([
  'ERR_INVALID_URL|Invalid URL|Failed to parse URL|bad port|unknown scheme|includes credentials',
  'ENOTFOUND|EAI_AGAIN|getaddrinfo|dns error',
  'ECONNREFUSED|\\bconnect E[A-Z]+|UND_ERR_CONNECT_TIMEOUT|Connection ?Refused|FailedToOpenSocket|Unable to connect',
  'tcp connect error|error trying to connect|\\(Connect\\)',
  'cert|WRONG_VERSION_NUMBER|before secure TLS connection',
].join('|'), 'i')

/** Whether `fetch` is known to have sent nothing. A message may quote the URL, where a key can be any word. */
export const isUnconnected = (error: unknown): boolean => causes(error).some(each =>
  unconnected.test(`${each?.code} ${String(each?.message).replace(/\w+:\/\/\S*/g, '')}`))

/** The HTTP status, wherever Stripe, Resend, axios, got, the AWS SDK and Google's libraries put it. */
export function statusOf(error: unknown): number | undefined {
  return causes(error).flatMap(each => [
    each?.statusCode, each?.status, each?.response?.status, each?.response?.statusCode, each?.$metadata?.httpStatusCode,
    each?.errors && each.code,
  ]).map(status => typeof status === 'string' ? Number(status) : status)
    .find(status => Number.isInteger(status) && status >= 100 && status < 600)
}

/** Prisma's P2 codes are about one request, except those about pools, connectors and expired transactions. */
const prismaMistake = /^P2(?!024|028|036|037)\d{3}$/
/** The SQL classes for bad data and broken constraints, and PostgREST's errors about a request. */
const sqlMistake = /^(2[23][\dA-Z]{3}|PGRST1\d\d)$/

/** A database or a mail server has refused one request. MySQL's drivers have the SQL state in `sqlState`. */
const isBadQuery = (error: unknown) => causes(error).some(each =>
  prismaMistake.test(each?.code) || each?.code === 'EENVELOPE' && each.responseCode >= 500
  || [each?.code, each?.sqlState].some(code => typeof code === 'string' && sqlMistake.test(code)))

/** The call ended on the caller's side: its query was never sent, or the visitor has left. */
const isUnanswered = (error: unknown) => causes(error).some(each =>
  ['PrismaClientValidationError', 'ResponseAborted'].includes(each?.name))

/** Stripe reports some of its rate limits with status 400. */
export const isRateLimit = (error: unknown) =>
  statusOf(error) === 429 || statusOf(error) === 400 && causes(error).some(each => each?.code === 'rate_limit')

/** An outage with a status that nodes ignore by default. 424: a service behind the called one has failed. */
const isDisguisedOutage = (error: unknown) =>
  statusOf(error) === 424 || statusOf(error) === 400 && isRateLimit(error)

/** A declined card or a duplicate row says nothing about the service. */
export function isCallerError(error: unknown): boolean {
  if (isDisguisedOutage(error)) return false
  const status = statusOf(error) ?? 0
  return status >= 400 && status < 500 && ![408, 425, 429].includes(status) || isBadQuery(error) || isUnanswered(error)
}

/** A caller's error that every call may get, as after a key was revoked. */
export const isAccessDenied = (error: unknown): boolean => [401, 403].includes(statusOf(error) ?? 0)

/** A call that failed. `isMistake`: the application's own rule says whether the caller is at fault. */
export interface Failure {
  error: unknown
  isMistake?: boolean | undefined
}

/** The outcome and status to report. Given a failure with a status, the node decides whether it counts. */
export function outcomeOf({ error, isMistake }: Failure): { outcome: string; status?: number | undefined } {
  if (isMistake !== false && isUnanswered(error)) return { outcome: 'ignored' }
  // The status tells the node that the service has answered, which ends a run of failures and passes a probe.
  if (isMistake ?? isBadQuery(error)) return { outcome: 'ignored', status: 400 }
  return { outcome: 'failure', status: isMistake === false || isDisguisedOutage(error) ? undefined : statusOf(error) }
}

/** Milliseconds for which the service has asked to be left alone. */
export function retryAfterOf(error: any): number | undefined {
  const headers = error?.headers ?? error?.response?.headers
  const seconds = Number(typeof headers?.get === 'function' ? headers.get('retry-after') : headers?.['retry-after'])
  return seconds > 0 ? Math.min(seconds, 86_400) * 1000 : undefined
}

const looksLikeResponse = (result: any): boolean =>
  typeof result?.ok === 'boolean' && typeof result.status === 'number' && 'headers' in result

/** The error that a returned value stands for; undefined if it is a success. */
export function returnedError(result: any, isFailure?: (result: any) => boolean): Error | undefined {
  const isResponse = looksLikeResponse(result)
  // Supabase's auth has `data: { user: null, session: null }`.
  const isRefusal = !isResponse && result?.error && 'data' in result
    && (result.data === null || typeof result.data === 'object' && !Array.isArray(result.data)
      && Object.values(result.data).every(value => value === null))
  if (!(isFailure ? isFailure(result) : isRefusal || isResponse && (result.status >= 500 || result.status === 429))) {
    return undefined
  }
  const { name, message } = describe(result?.error ?? result)
  return Object.assign(new Error(isResponse ? `The answer was ${result.status} ${result.statusText}`.trim() : message), {
    name: isResponse ? 'Response' : name, stack: '', headers: result?.headers,
    status: statusOf(result?.error) ?? statusOf(result), code: result?.error?.code,
  })
}

/** The error for a returned `Response` with 401 or 403, which is otherwise no failure. */
export const deniedResponse = (result: any): Error | undefined =>
  looksLikeResponse(result) && isAccessDenied(result) ? returnedError(result, () => true) : undefined

/** Joins texts within `length` characters. Each gets an equal share, and short ones leave the rest to the others. */
function joinedWithin(length: number, texts: string[]): string {
  let room = length - 2 * (texts.length - 1)
  let share = room
  for (const [index, size] of texts.map(text => text.length).sort((a, b) => a - b).entries()) {
    share = Math.floor(room / (texts.length - index))
    if (size > share) break
    room -= size
  }
  return texts.map(text => shortened(text, share)).join(': ')
}

/** Drizzle ends its message with the query's parameters, which are customers' data. A stack repeats the message. */
const withoutParameters = (text: unknown) => String(text).replace(/\nparams:[^]*?(?=\n {4}at |$)/, '')

/** Any thrown value in words, with its causes and the errors of an `AggregateError`. `length` limits the message. */
export function describe(error: unknown, length = 1000): { name: string; message: string; detail: string } {
  try {
    const all = causes(error).flatMap(each => [each, ...Array.isArray(each?.errors) ? each.errors.slice(0, 5) : []])
    const words = all.map(each =>
      typeof each?.message === 'string' ? each.message || each.code
        : typeof each === 'object' ? plainJSON(each) : String(each))
    const { name = 'Error', constructor } = typeof error === 'object' && error || {} as any
    const stacks = all.map(each => each?.stack ?? (each?.message && plainJSON(each))).filter(stack => stack)
    return {
      name: shortened(name === 'Error' && error instanceof Error && constructor.name || name, 80),
      message: joinedWithin(length, [...new Set(words)].filter(text => text).map(withoutParameters)),
      detail: stacks.map(stack => shortened(withoutParameters(stack), 4000 / stacks.length)).join('\nCaused by: '),
    }
  } catch {
    // An object that refers to itself, or whose getters throw.
    return { name: 'Error', message: Object.prototype.toString.call(error), detail: '' }
  }
}
