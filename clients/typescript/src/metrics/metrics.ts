import type { Labels, Tracker, Tribe } from '../api.js'
import type { Connection } from '../transport/connection.js'
import { describe, hasVisitorLeft, isSignal, statusOf } from '../common/failures.js'
import { isBrokenBody, watchBody } from './request-bodies.js'
import { within } from '../common/time.js'
import { shortened } from '../common/values.js'

// ---- Metrics ----

/** A node's limits for the application's own metrics. */
const labelsMax = 10
const labelName = /^(?!__|metric$)[a-zA-Z_]\w{0,63}$/
const figureMax = 1e15
/** A visitor who leaves without an answer after this many milliseconds has met a handler that hangs. */
const hangTime = 5000
/** Visitors can make up other methods, and each would be counted by itself. */
const requestMethods = ['GET', 'HEAD', 'POST', 'PUT', 'PATCH', 'DELETE', 'OPTIONS']

/** The request of Node.js. `complete`: its whole body has arrived. */
interface Incoming {
  method?: string
  complete?: boolean
  aborted?: boolean
}

/** The response of Node.js, through which a handler of Express or Fastify answers. */
interface Outgoing {
  statusCode: number
  headersSent?: boolean
  closed?: boolean
  once(event: 'close', listener: () => void): unknown
}

interface WatchedRequest {
  route: string
  isErrorReported: boolean
  /** The latest error that a handler gave to `next`, or threw as its answer. */
  passedError?: unknown
  /** Set once the response has closed. */
  status?: number
}

/** Hono passes one object for both request and response. `error`: what a handler behind a middleware has thrown. */
interface HonoContext {
  req: { raw: unknown }
  res: unknown
  error?: unknown
}

/** 499 is nginx's status for a visitor who has left. */
const abandonedStatus = (milliseconds: number) => milliseconds >= hangTime ? 504 : 499

/** The status to count for a closed response. */
function finalStatus(incoming: Incoming, outgoing: Outgoing, hasError: boolean, milliseconds: number): number {
  // A response that was never sent still has the status 200.
  const isUnsent = outgoing.headersSent === false
  // An error handler may have answered a broken upload, but nobody got that answer.
  if (incoming.complete === false && (isUnsent || incoming.aborted)) return 499
  if (hasError && !outgoing.headersSent) return 500
  if (isUnsent) return abandonedStatus(milliseconds)
  return outgoing.statusCode
}

const outgoingOf = (argument: any): Outgoing | undefined =>
  [argument, argument?.raw].find(each => typeof each?.statusCode === 'number' && typeof each.once === 'function')

const honoContextOf = (argument: any): HonoContext | undefined => argument?.req?.raw ? argument : undefined

/** A 4xx that a handler throws as its answer. One from another service comes with that one's headers or response. */
const isThrownAnswer = (error: any): boolean => (statusOf(error) ?? 500) < 500 && !error.headers && !error.response

/** A server action returns data, whose `status` may be that of an order. */
const returnedStatus = (result: any): number =>
  typeof result?.status === 'number' && result.status >= 100 ? result.status : 200

/** Undefined: the end of a prerender, which is no request. */
function thrownStatus(error: any, milliseconds: number): number | undefined {
  // Next.js also answers by throwing: NEXT_REDIRECT;push;/pay;307; and NEXT_HTTP_ERROR_FALLBACK;404.
  const [, kind, status] = /^NEXT_(REDIRECT|NOT_FOUND|HTTP)[^]*?(?:;(\d{3});?)?$/.exec(error?.digest) ?? []
  if (kind) return Number(status ?? (kind === 'REDIRECT' ? 307 : 404))
  if (isSignal(error)) return undefined
  if (hasVisitorLeft(error)) return abandonedStatus(milliseconds)
  if (isBrokenBody(error)) return 400
  // Hono answers by throwing an `HTTPException`.
  return typeof error?.getResponse === 'function' ? statusOf(error) ?? 500 : 500
}

export function metricsOver({ tryToAsk, batched, inBackground, warn }: Connection) {
  const report = batched(1000, events =>
    tryToAsk('POST', '/v1/metrics/events', { body: `{"events":${events}}`, patience: 1000 }))

  // A node refuses a batch as a whole, so no event may have what it would refuse.
  const name = (text: unknown) => shortened(text, 80) || 'unknown'
  const duration = (milliseconds: number) => Math.min(Math.max(Number(milliseconds), 0), 86_400_000) / 1000 || 0
  const statusCode = (status: number) => status >= 100 && status < 600 ? Math.floor(Number(status)) : 500

  /** Leaves out, with a warning, a value or a label that a node would refuse. */
  function reportOwn(kind: 'counter' | 'gauge' | 'timing', metric: string, value: number, labels?: Labels): void {
    const subject = `the ${kind} '${name(metric)}'`
    if (!(Math.abs(value) <= figureMax) || kind === 'counter' && value < 0) {
      return warn(`${subject} ignores the value ${value}`, `${subject} value`)
    }
    const given = Object.entries(labels ?? {}).filter(([, text]) => text !== undefined)
    const valid = given.filter(([label]) => labelName.test(label)).slice(0, labelsMax)
    for (const [label] of given.filter(each => !valid.includes(each))) {
      warn(`${subject} ignores the label '${label}': it takes ${labelsMax} names of letters, digits and _, except 'metric'`)
    }
    report({ kind, name: name(metric), value, labels: Object.fromEntries(valid.map(([label, text]) => [label, name(text)])) })
  }

  const track: Tracker = {
    request: (route, status, milliseconds, method) => report({
      kind: 'request', route: name(route), status: statusCode(status), duration: duration(milliseconds),
      method: requestMethods.find(each => each === String(method).toUpperCase()),
    }),
    query: milliseconds => report({ kind: 'query', duration: duration(milliseconds) }),
    user: id => report({ kind: 'user', id: name(id) }),
    error(error, route) {
      if (isSignal(error)) return
      const { name: kind, message } = describe(error, 500)
      report({ kind: 'error', class: name(kind), message, ...route && { route: name(route) } })
    },
    operation: (service, ok, milliseconds) => report({
      kind: 'operation', name: name(service), outcome: ok ? 'success' : 'failure', duration: duration(milliseconds),
    }),
    count: (metric, by = 1, labels) => reportOwn('counter', metric, Number(by), labels),
    gauge: (metric, value, labels) => reportOwn('gauge', metric, Number(value), labels),
    timing: (metric, milliseconds, labels) => reportOwn('timing', metric, duration(milliseconds), labels),
  }

  /** Responses that will be counted. A request may pass through several wrapped handlers, and the last names it. */
  const watched = new WeakMap<Outgoing, WatchedRequest>()

  function reportOnce(request: WatchedRequest, error: unknown, route: string): void {
    if (!request.isErrorReported) track.error(error, route)
    request.isErrorReported = true
  }

  /** Applications also pass a 404 to `next`, so only the final status tells whether an error is a failure. */
  function maybeReportPassed(request: WatchedRequest): void {
    if (request.passedError && (request.status ?? 0) >= 500) reportOnce(request, request.passedError, request.route)
  }

  function watch(incoming: Incoming, outgoing: Outgoing, route: string): WatchedRequest {
    const began = performance.now()
    const request: WatchedRequest = { route, isErrorReported: false }
    watched.set(outgoing, request)

    const closed = new Promise<void>(resolve => outgoing.closed ? resolve() : outgoing.once('close', resolve))
    inBackground(closed.then(() => {
      const took = performance.now() - began
      request.status = finalStatus(incoming, outgoing, request.isErrorReported || Boolean(request.passedError), took)
      maybeReportPassed(request)
      track.request(request.route, request.status, took, incoming.method)
    }))
    return request
  }

  /** Wraps the `next` of Express, which takes an error or one of two words for routing. */
  const watchNext = (request: WatchedRequest, next: Function) => (...all: unknown[]): unknown => {
    const [error] = all
    if (error && error !== 'route' && error !== 'router' && !isSignal(error)) {
      request.passedError = error
      maybeReportPassed(request)
    }
    return next(...all)
  }

  /**
   * Such a handler may answer after it has returned, or leave the answer to an error handler. A plain one must stay
   * plain: Express 4 does not catch a rejected promise, and Fastify answers as soon as a promise resolves.
   */
  function countAtClose(all: any[], outgoing: Outgoing, route: string, run: (all: unknown[]) => unknown): unknown {
    const request = watched.get(outgoing) ?? watch(Object(all[0]?.raw ?? all[0]), outgoing, route)
    request.route = route

    function rethrow(error: unknown): never {
      if (isThrownAnswer(error) && !request.status) request.passedError = error
      else if (!isSignal(error)) reportOnce(request, error, route)
      throw error
    }

    try {
      const result = run(all.map((each, index) => index === 2 && typeof each === 'function' ? watchNext(request, each) : each))
      // Fastify's reply has a `then` too, and must be returned as it is.
      return result instanceof Promise ? result.catch(rethrow) : result
    } catch (error) {
      return rethrow(error)
    }
  }

  /** For a handler that takes a Request and returns a Response. */
  async function countAtReturn([request, context]: unknown[], route: string | undefined, run: () => unknown) {
    const began = performance.now()
    const hono = honoContextOf(request)
    for (const each of hono ? [hono.req, hono.req.raw] : [request]) watchBody(each)

    function count(status: number, failure?: { error: unknown }) {
      const took = performance.now() - began
      const send = (params: unknown) => {
        const pattern = route ?? routeOf(String(Object(hono?.req ?? request).url), Object(params))
        if (failure && status >= 500 && !hasVisitorLeft(failure.error)) track.error(failure.error, pattern)
        track.request(pattern, status, took, Object(hono?.req ?? request).method)
      }
      // From Next.js 15 they are a promise, which a prerender never settles.
      const params = route === undefined && Object(context).params
      inBackground((async () => send(params?.then ? await within(100, params, () => ({})) : params))())
    }

    try {
      const response = await run()
      // A middleware of Hono returns nothing, or the context that it gets from `next`.
      const answer = hono && (!response || response === hono) ? hono.res : response
      count(isBrokenBody(hono?.error) ? 400 : returnedStatus(answer), hono?.error ? { error: hono.error } : undefined)
      return response
    } catch (error) {
      const status = thrownStatus(error, performance.now() - began)
      if (status) count(status, { error })
      throw error
    }
  }

  function withMetrics(handler: (...all: unknown[]) => unknown, route?: string) {
    return function (this: unknown, ...all: unknown[]) {
      const run = (given = all) => handler.apply(this, given)
      const outgoing = outgoingOf(all[1])
      if (!outgoing) return countAtReturn(all, route, run)

      // Express cuts the path of a router off `url`.
      const { originalUrl, url } = Object(all[0])
      return countAtClose(all, outgoing, route ?? routeOf(String(originalUrl ?? url), {}), run)
    }
  }

  return { track, withMetrics: withMetrics as Tribe['withMetrics'] }
}

/** Numbers, UUIDs, and long runs of letters with digits, such as a cuid, a ULID or Stripe's `cus_…`. */
const idLike = /^(\d+|[\da-f]{8}-[\da-f-]{27}|[\da-f]{24,}|(?=.*\d)([a-z\d]{20,}|[a-z]+_[a-z\d]{14,}))$/i

/** The path of a request, with a name for each part that differs from one to the next. */
function routeOf(url: string, params: Record<string, unknown>): string {
  const parts = url.replace(/^\w+:\/\/[^/]+|[?#].*/g, '').split('/')
  // From the right, as a value may equal a fixed part before it.
  let end = parts.length
  for (const [name, value] of Object.entries(params).reverse()) {
    const values = [value].flat().map(each => unescaped(String(each)))
    let place = values.length ? end - values.length : -1
    while (place >= 0 && values.some((each, index) => unescaped(parts[place + index]!) !== each)) place--
    if (place < 0) continue
    parts.splice(place, values.length, `:${name}${Array.isArray(value) ? '*' : ''}`)
    end = place
  }
  return parts.map(part => idLike.test(part) ? ':id' : part).join('/') || '/'
}

function unescaped(text: string): string {
  try {
    return decodeURIComponent(text)
  } catch {
    return text
  }
}
