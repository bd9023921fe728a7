import type { JobToEnqueue } from '../api/jobs.js'
import type { Drained, DrainOptions, TestOptions, TestTribe } from '../api/testing.js'
import { TribeError } from '../api.js'
import type { Connection } from '../transport/connection.js'
import { isSignal } from '../common/failures.js'
import { nextSerial } from './job.js'
import type { ImitatedJobs } from './jobs.js'
import { imitatedNode, type ImitatedNode } from './node.js'
import { jobDefaults } from './options.js'
import { parseTrace } from './traces.js'
import { base64Of, utf8Of } from './imitation.js'
import { findHandler, listHandlers, type Handlers, type RoutedHandler } from '../jobs/definitions.js'
import { jobOf } from '../jobs/jobs.js'
import { randomName, type StandIn } from '../transport/platform.js'
import { hmacOf } from '../jobs/signatures.js'
import { inMilliseconds, optionError } from '../common/time.js'
import { traceHeader, traceHeaderName } from '../tracing/tracing.js'
import type { RunLeased } from '../jobs/workers.js'

// ---- What a test controls ----

/** Attempts in one `drain`. Handlers that always enqueue another job would keep it going for ever. */
const drainAttemptsMax = 10_000

/** Ends the `TestTribe` that is in use. */
let restoreCurrent: (() => void) | undefined

/** The call that a node makes to push a job (docs/push.md). Its time is the real one, by which `receive` judges it. */
function pushedRequest(job: object, secret: Uint8Array): Request {
  const { queue, priority, maxAttempts } = jobDefaults
  const [id, time] = [nextSerial(), Math.floor(Date.now() / 1000)]
  const trace = parseTrace(traceHeader()[traceHeaderName])
  const body = JSON.stringify(
    { id, queue, priority, maxAttempts, attempt: 1, token: '', enqueuedAt: new Date(), tags: [], trace, ...job })
  const signature = base64Of(hmacOf(secret, utf8Of(`${id}.${time}.${body}`)))
  return new Request('http://localhost/', {
    method: 'POST', body,
    headers: {
      'Content-Type': 'application/json', 'webhook-id': id, 'webhook-timestamp': `${time}`,
      'webhook-signature': `v1,${signature}`,
    },
  })
}

export function testTribeOver(connection: Connection, runLeased: RunLeased, testOptions: TestOptions): TestTribe {
  if (typeof TextEncoder === 'undefined' || typeof Headers === 'undefined') {
    const advice = 'In Jest, begin this file with /** @jest-environment node */'
    throw new TribeError(`The client is server code. ${advice}`, 0, 'not_imitated')
  }
  const secret = utf8Of(randomName())
  let node = imitatedNode()
  const standIn: StandIn = {
    answer: (...request) => node.answer(...request), signingKey: `whsec_${base64Of(secret)}`, workers: [],
    replay: testOptions?.replay === true, now: () => node.now(),
  }

  /** After `restore`, the reports of a `drain` would go to real nodes. */
  function inUse(): ImitatedNode {
    if (connection.standIn() === standIn) return node
    throw new TribeError('This test has restored the client. Call useTestTribe() again.', 0, 'restored')
  }

  function leaseNext(handlers: readonly RoutedHandler[]): ReturnType<ImitatedJobs['leaseNext']> {
    const { jobs } = inUse()
    for (const queue of new Set(handlers.map(handler => handler.queue))) {
      const next = jobs.leaseNext(handlers.filter(handler => handler.queue === queue).map(({ type }) => type), queue)
      if (next) return next
    }
    return undefined
  }

  async function drain(given: Handlers, options: DrainOptions = {}): Promise<Drained> {
    connection.checkOptions('drain', options, 'timeout isFailure keepResult waitsForBreakers onError')
    const handlers = listHandlers('drain', given)
    const drained: Drained = { completed: [], failed: [] }
    for (let attempts = 0; attempts < drainAttemptsMax; attempts++) {
      const next = leaseNext(handlers)
      if (!next) return drained
      const handler = findHandler(handlers, next.leased)!
      // The test gets each failure in the result, so none is logged.
      const allOptions = { onError: () => undefined, ...options, ...handler.options }
      const { word, error } = await runLeased(next.leased, handler.run, allOptions)
      if (isSignal(error)) throw error
      if (word === 'complete') drained.completed.push(next.shown)
      if (word === 'fail') drained.failed.push({ ...next.shown, error, isDead: next.isDead() })
    }
    throw new TribeError(`drain gives up after ${drainAttemptsMax} attempts. Do jobs enqueue each other?`, 0, 'endless_drain')
  }

  function restore(): void {
    if (connection.standIn() !== standIn) return
    for (const worker of standIn.workers) worker.abort()
    node.end()
    connection.reset(undefined)
  }

  restoreCurrent?.()
  restoreCurrent = restore
  connection.reset(standIn)

  return {
    get jobs() { return inUse().jobs.waiting() },
    get logs() { return inUse().jobs.lines() },
    get schedules() { return inUse().schedules.list() },
    get events() { return [...inUse().channels.events] },
    get grants() { return [...inUse().channels.grants] },
    get revocations() { return [...inUse().channels.revocations] },
    drain,
    restore,

    advance(span) {
      const milliseconds = inMilliseconds(span, 'advance')
      if (milliseconds < 0 || milliseconds === Infinity) throw optionError(`advance: the clock cannot move by ${span}`)
      inUse().advance(milliseconds)
    },

    breaker: name => ({ open: () => inUse().setBreaker(name, true), close: () => inUse().setBreaker(name, false) }),

    request(job: string | JobToEnqueue, given?: unknown) {
      const { type, payload, queue = jobDefaults.queue, tags = [] }: JobToEnqueue =
        typeof job === 'string' ? { type: job, payload: given } : job
      return pushedRequest(jobOf(type, payload ?? null, { queue, tags }, connection.warn), secret)
    },

    reset() {
      inUse().end()
      node = imitatedNode()
      connection.reset(standIn)
    },
  }
}
