import type { Retry } from '../api/outcomes.js'
import { TribeError } from '../api.js'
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

/** The refusal of an open breaker among the causes of an error. */
export const refusalIn = (error: unknown): TribeError | undefined =>
  causes(error).find(each => each?.code === 'breaker_open')

/** A breaker's refusal is no failure of any service. */
export const isBreakerOpen = (error: unknown): boolean => refusalIn(error) !== undefined

/** The job must not be tried again. */
export const isDiscard = (error: unknown): boolean => Object(error).isDiscard === true || describe(error).name === 'Discard'

/** The handler has asked for another attempt. That is no failure of any service. */
export const isRetry = (error: unknown): error is Retry => Object(error).tribeRetry !== undefined

/** `useTestTribe` was asked for something that only a real node does. The test has to hear of it. */
export const isNotImitated = (error: any): boolean => error?.code === 'not_imitated'

/** How Node.js, Bun and Deno say that the address, the name lookup, the connect or the TLS handshake has failed. */
const unconnected = new RegExp([
  'ERR_INVALID_URL|Invalid URL|Failed to parse URL|bad port|unknown scheme|includes credentials',
  'ENOTFOUND|EAI_AGAIN|getaddrinfo|dns error',
  'ECONNREFUSED|\\bconnect E[A-Z]+|UND_ERR_CONNECT_TIMEOUT|Connection ?Refused|FailedToOpenSocket|Unable to connect',
  'tcp connect error|error trying to connect|\\(Connect\\)',
  'cert|wrong.version.number|before secure TLS connection',
].join('|'), 'i')

/** Whether a request is known not to have left. A message may quote the URL, where a key can be any word. */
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

/** The names, codes and SQL states of an error and its causes. */
const codesOf = (error: unknown): string[] => causes(error).flatMap(each => [
  each?.name, each?.code, each?.sqlState,
  // Prisma wraps database errors of every kind in P2010 or P2039. For MySQL, the original code is no SQL state.
  each?.meta?.code, ...['originalCode', 'state', 'kind'].map(name => each?.meta?.driverAdapterError?.cause?.[name]),
  // Nodemailer names the command that the mail server has refused for good.
  each?.code === 'EENVELOPE' && each.responseCode >= 500 && `SMTP ${each.command ?? 'RCPT TO'}`,
]).filter(code => typeof code === 'string')

export const hasCode = (error: unknown, list: (string | RegExp)[]): boolean =>
  codesOf(error).some(code => list.some(each => typeof each === 'string' ? each === code : each.test(code)))

/** From `…OrThrow` of Prisma 7 and 8, and from Supabase's `single`. */
const missingRowCodes = ['P2025', 'RUNTIME.NO_ROWS', 'PGRST116']
const invalidFormCodes = ['ZodError', '$ZodError']
/** Prisma 7 or 8 has refused to send a query. */
const invalidQueryCodes = ['PrismaClientValidationError', /^ORM\.\w+$/]

/** About one row, address or form. */
const requestCodes = [
  ...missingRowCodes, ...invalidFormCodes,
  // SQL: bad data, a broken constraint, and `RAISE EXCEPTION`.
  /^22[\dA-Z]{3}$/, /^23[\dA-Z]{3}$/, 'P0001',
  // Prisma: values, constraints, relations and write conflicts.
  /^P200[0-7]$/, /^P201[1-9]$/, 'P2020', 'P2023', 'P2033', 'P2034',
  /^(Unique|Null|ForeignKey)ConstraintViolation$/, 'LengthMismatch', 'ValueOutOfRange',
  /^PGRST1\d\d$/, 'SMTP RCPT TO', 'SMTP DATA',
]

/** The application does not fit the schema, or lacks a right. */
const applicationCodes = [
  ...invalidQueryCodes,
  // SQL: syntax, unknown names and rights.
  /^42[\dA-Z]{3}$/,
  // Prisma: a missing table or column, and queries that this database cannot run.
  'P2021', 'P2022', 'P2008', 'P2009', 'P2026', 'P2027', 'P2029', 'P2030', 'P2031', 'P2035',
  'TableDoesNotExist', 'ColumnNotFound',
  /^PGRST2\d\d$/, 'SMTP MAIL FROM',
]

/** MySQL gives its limits on one account the SQL state of a syntax error. Prisma keeps only their numbers. */
const accountLimitCodes = ['ER_TOO_MANY_USER_CONNECTIONS', '1203', 'ER_USER_LIMIT_REACHED', '1226']

/** Stripe and AWS report these rate limits with status 400. */
const rateLimitCodes = [
  'rate_limit', /^Throttling/, 'ProvisionedThroughputExceededException', 'RequestLimitExceeded',
  'TooManyRequestsException',
]

/** A database, a mail server or a validator has refused one call. */
const isBadQuery = (error: unknown) => isCallerError(error) && hasCode(error, [...requestCodes, ...applicationCodes])

export const hasVisitorLeft = (error: unknown): boolean => hasCode(error, ['ResponseAborted'])

/** The call ended on the caller's side, so it does not show that the service answers. */
const isUnanswered = (error: unknown) =>
  hasVisitorLeft(error) || hasCode(error, [...invalidQueryCodes, ...invalidFormCodes])

export const isRateLimit = (error: unknown) =>
  statusOf(error) === 429 || statusOf(error) === 400 && hasCode(error, rateLimitCodes)

/** An outage with a status that nodes ignore by default. 424: a service behind the called one has failed. */
const isDisguisedOutage = (error: unknown) =>
  statusOf(error) === 424 || statusOf(error) === 400 && isRateLimit(error)

/**
 * Whose failure it is, whether it was thrown or returned. Only what is listed is excused.
 *
 * - `visitor`: a declined card, or one who has left. No breaker or step reports it.
 * - `request`: one row, address or form. A breaker does not report it, as one job's retries would raise the alert.
 *   The exception is a schema mismatch behind a fallback.
 * - `application`: its key, schema or code. It is reported wherever it is hidden, and opens no breaker.
 * - `service`: everything else. It counts towards the breaker.
 */
export function blameOf(error: unknown): 'visitor' | 'request' | 'application' | 'service' {
  if (isDisguisedOutage(error) || hasCode(error, accountLimitCodes)) return 'service'
  const status = statusOf(error) ?? 0
  if (status === 402 || hasVisitorLeft(error)) return 'visitor'
  if (hasCode(error, applicationCodes)) return 'application'
  if (hasCode(error, requestCodes) || [404, 409, 410, 422].includes(status)) return 'request'
  return status >= 400 && status < 500 && ![408, 425, 429].includes(status) ? 'application' : 'service'
}

/** A declined card or a duplicate row says nothing about the service. */
export const isCallerError = (error: unknown): boolean => blameOf(error) !== 'service'

/** Zod rejects a bad form and the error page of a service that is down with the same error. */
export const isSchemaMismatch = (error: unknown): boolean =>
  hasCode(error, invalidFormCodes) && blameOf(error) === 'request'

/** `notFound()` of Next.js, a missing row, or a 404 that is not about a missing table. */
export const isNotFound = (error: unknown): boolean =>
  causes(error).some(each => /^NEXT_(NOT_FOUND|HTTP_ERROR_FALLBACK;404)/.test(each?.digest))
  || hasCode(error, missingRowCodes) || statusOf(error) === 404 && blameOf(error) === 'request'

/** A caller's error that every call may get, as after a key was revoked. */
const isAccessDenied = (error: unknown): boolean => [401, 403].includes(statusOf(error) ?? 0)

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

const answerMembers = ['data', 'error', 'headers', 'success', 'count', 'status', 'statusText']

/** An answer of Resend or Supabase with an error. A table's row may have such columns, but it has others too. */
const isFailedAnswer = (part: any): boolean => typeof part?.error?.message === 'string'
  && ('headers' in part || 'statusText' in part) && Object.keys(part).every(name => answerMembers.includes(name))

/**
 * An outage or a revoked key among the results of `Promise.all`. A retry repeats the parts that succeeded, so neither
 * one bad address counts, nor a `Response`, which may be from one of many receivers.
 */
const errorAmong = (parts: unknown[]): Error | undefined => parts.filter(isFailedAnswer)
  .map(part => returnedError(part)).find(error => error && (!isCallerError(error) || statusOf(error) === 401))

/** The error that a returned value stands for; undefined if it is a success. */
export function returnedError(result: any, isFailure?: (result: any) => boolean): Error | undefined {
  if (!isFailure && Array.isArray(result)) return errorAmong(result)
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

/**
 * The same for the result of a handler or a step. To a breaker or a load, a 4xx is an answer, but a job whose call was
 * refused has not done its work.
 */
export function jobErrorOf(result: any, isFailure?: (result: any) => boolean): Error | undefined {
  return returnedError(result, isFailure ?? (looksLikeResponse(result) ? ({ status }) => status >= 400 : undefined))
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
    const { name = 'Error', type, constructor } = typeof error === 'object' && error || {} as any
    // A bundler shortens the names of classes. Stripe's errors have theirs in `type` too.
    const className = typeof type === 'string' && /^\w+Error$/.test(type) ? type : constructor?.name
    const stacks = all.map(each => each?.stack ?? (each?.message && plainJSON(each))).filter(stack => stack)
    return {
      name: shortened(name === 'Error' && error instanceof Error && className || name, 80),
      message: joinedWithin(length, [...new Set(words)].filter(text => text).map(withoutParameters)),
      detail: stacks.map(stack => shortened(withoutParameters(stack), 4000 / stacks.length)).join('\nCaused by: '),
    }
  } catch {
    // An object that refers to itself, or whose getters throw.
    return { name: 'Error', message: Object.prototype.toString.call(error), detail: '' }
  }
}

/** Whether a request to Tribe may succeed if it is sent again. */
export const isPassing = (error: unknown) => error instanceof TribeError
  && (error.status >= 500 || error.status === 429 || ['unreachable', 'idempotency_key_in_flight'].includes(error.code))

/** No node could take the request. A 500 may come back at every try, and a full store drains only if workers go on. */
export const isOutage = (error: unknown): boolean =>
  error instanceof TribeError && [0, 502, 503, 504].includes(error.status) && error.code !== 'storage_full'

/** For a request with a lease's token: the job is gone, cancelled, or leased again. */
export const isLeaseOver = (error: unknown): boolean => [404, 409].includes(Object(error).status)
