import type { JobHandler, WorkerOptions } from '../api/definitions.js'
import type { TimeSpan } from '../api/time.js'
import type { Handler, Job, ProcessOptions, ReceiveOptions, TribeError, WorkOptions } from '../api.js'
import type { Connection } from '../transport/connection.js'
import { describe, isDiscard, isLeaseOver, isNotImitated, isOutage, isPassing } from '../common/failures.js'
import { isRateLimit, isRetry, isSignal, jobErrorOf, refusalIn, retryAfterOf } from '../common/failures.js'
import type { HiddenWork } from '../transport/hidden-work.js'
import { settlerOver, type Settle } from './batches.js'
import { runAsJob, type JobSlot } from './current.js'
import { checkHandlers, findHandler, handlerOptions, listHandlers } from './definitions.js'
import type { Handlers } from './definitions.js'
import { holdWatch } from './hold-watch.js'
import { keepTrying, payloadOf, type JobRequests } from './jobs.js'
import { RunLog, type LineBatch } from './log.js'
import { dropResultFor, guardResult, isDropped, smallValueMax, storedResultOf } from './results.js'
import { variable, workerName } from '../transport/platform.js'
import { progressInterval, ProgressReports } from './progress.js'
import { isSigned } from './signatures.js'
import { Run } from '../steps/steps.js'
import { checkOptions, clock, inMilliseconds, sleep, spanText } from '../common/time.js'
import { processSpanOf, runInSpan, StepSpans } from '../tracing/tracing.js'
import { segment } from '../common/values.js'

// ---- Workers ----

export interface LeasedJob extends Omit<Job, 'signal' | 'step' | 'progress' | 'log'> {
  queue: string
  maxAttempts: number
  payload: unknown
  /** These two are there only if the job's caller gave them. */
  limitKey?: string
  timeout?: TimeSpan
  /** The further members that its node takes in a settlement. */
  accepts?: string[]
  /** Bytes that its result, or a step's, may have. */
  resultMax?: number
}

/** Options with times in milliseconds. */
interface Plan extends Omit<ProcessOptions, 'lease' | 'timeout'> {
  handler: Handler<never>
  lease: number
  timeout: number
  /** Only `worker` and `processQueue` have it. */
  isWorkerEnding?(): boolean
  /** One for each worker, so that no queue waits for another's outage, and no request of a platform for another. */
  settle: Settle
  /** A pushed job has none, as the node extends its lease. */
  heartbeat: Heartbeat | undefined
}

/** Renews a job's lease until the returned function is called. */
type Heartbeat = (job: LeasedJob, onLeaseEnd: () => void) => () => void

/** How an attempt ended: the last part of the route, the members of its body, and what was thrown. A `wait` is already reported. */
interface Ending {
  word: 'complete' | 'fail' | 'release' | 'wait'
  report?: Record<string, unknown>
  error?: unknown
  /** Of a failure: the attempt's number as a node counts it, which is from the last new result of a step. */
  attempt?: number
  /** The lines that its settlement is to carry. */
  log?: LineBatch
}

/** Runs a job that is leased, and reports how it ended. */
export type RunLeased = (job: LeasedJob, handler: Handler<never>, options: WorkOptions) => Promise<Ending>

/** How long the lease of a pushed job lasts. The node extends it. */
const pushLease = 15_000
/** Milliseconds that a node has for a report of progress. The job's ending waits for the last one. */
const progressPatience = 2000
/** After a 429, no job is started for as long as the service asks, up to this time. */
const pauseMax = 10_000
/** Milliseconds for which a job waits for an open breaker. An operator may close one early, so no wait is long. */
const breakerWait = { min: 1000, max: 60_000, jitter: 0.25 }

/** The pause of a `Retry` replaces the job's backoff. The one that a service has asked for can only lengthen it. */
function askedPauseOf({ word, error }: Ending): { retryIn?: string; retryAfter?: string } {
  if (word !== 'fail' || isDiscard(error)) return {}
  if (isRetry(error) && error.tribeRetry.after !== undefined) return { retryIn: spanText(error.tribeRetry.after) }
  const asked = retryAfterOf(error)
  return asked ? { retryAfter: spanText(asked) } : {}
}

const runKey = Symbol('run')

/** All jobs share these accessors. With a pair for each, every job would outlive the young generation of the heap. */
const signalProperty: PropertyDescriptor = {
  enumerable: true,
  configurable: true,
  get(this: { [runKey]: Run }) { return this[runKey].readSignal() },
  // A wrapper around the handler may put its own signal here.
  set(value) { Object.defineProperty(this, 'signal', { value, writable: true }) },
}

/** What an application sees of a lease, apart from its payload. */
const leaseDetailsOf = ({ payload, accepts, resultMax, ...details }: LeasedJob) => details

const resultMaxOf = (job: LeasedJob): number => job.resultMax ?? smallValueMax

/** The second argument of a handler. */
function handlerJobOf(leased: LeasedJob, run: Run, progress: ProgressReports, log: RunLog): Job {
  const job = Object.assign(leaseDetailsOf(leased), { step: run.step, progress: progress.report, log: log.add })
  Object.defineProperty(job, runKey, { value: run })
  return Object.defineProperty(job, 'signal', signalProperty) as typeof job & Pick<Job, 'signal'>
}

/**
 * Gives a job back while a service is known to be down. `chance` is from 0 to 1, and spreads the jobs' returns. With
 * `refund`, its start counts against no rate.
 */
function releaseFor({ breaker, retryAfter = '5s', message }: TribeError, chance: number, refund: boolean): Ending {
  const { min, max, jitter } = breakerWait
  const wait = Math.min(Math.max(inMilliseconds(retryAfter, 'retryAfter'), min), max / (1 + jitter))
  const reason = breaker === undefined ? message : `the breaker ${breaker} is open`
  const retryIn = spanText(wait * (1 + jitter * chance))
  return { word: 'release', report: { retryIn, reason, ...refund && { refund } } }
}

/** A stack begins with the error's name and message, but a returned failure has none. */
function logFailure(
  { id, type, maxAttempts }: LeasedJob, { attempt }: Ending, words: ReturnType<typeof describe>): void {
  const frames = words.detail.replace(/^[^]*?(?=\n {4}at |$)/, '')
  const subject = `job ${id} (${type}) failed in attempt ${attempt} of ${maxAttempts}`
  console.error(`Tribe: ${subject}: ${words.name}: ${words.message}${frames}`)
}

/**
 * When to give up the report of an ending or a step, whose work would then be done again. It is tried for one lease.
 * A worker that is not ending also waits out an outage of any length, since nodes take late reports.
 */
function giveUpRule({ lease, isWorkerEnding }: Plan): (error: unknown) => boolean {
  const deadline = clock() + lease
  return error => clock() >= deadline && (!isWorkerEnding || isWorkerEnding() || !isOutage(error))
}

/** A `Retry` is no error, except in the last attempt: a job must not die without a word. */
const isExpected = ({ error, attempt = 0 }: Ending, job: LeasedJob): boolean => isRetry(error) && attempt < job.maxAttempts

/** One timer renews all leases of a worker, so that they share a request. It runs only while there are some. */
function heartbeatOf(lease: number, newSettler: () => Settle): Heartbeat {
  const held = new Map<LeasedJob, () => void>()
  let timer: ReturnType<typeof setInterval>

  function beat(): void {
    // A new one, so that no beat waits behind a request that hangs.
    const settle = newSettler()
    for (const job of held.keys()) {
      const renew = () => settle({ id: job.id, token: job.token, outcome: 'extend', lease: spanText(lease) })
      // Silence aborts nothing: a node that returns keeps the lease, and the job would only have to start over.
      keepTrying(renew, clock() + lease / 3).catch(error => { if (isLeaseOver(error)) held.get(job)?.() })
    }
  }

  return (job, onLeaseEnd) => {
    if (!held.size) timer = setInterval(beat, lease / 3)
    held.set(job, onLeaseEnd)
    return () => {
      held.delete(job)
      if (!held.size) clearInterval(timer)
    }
  }
}

type WorkArguments =
  | [type: string, handler: Handler<any>, options?: ProcessOptions | undefined]
  | [handlers: readonly JobHandler[], options?: WorkerOptions | undefined]

/** The handlers that a call names, each with all of its options. `moreOptions` are those that only this call has. */
function tasksOf(call: string, given: WorkArguments, moreOptions: string): Omit<JobHandler, 'queue'>[] {
  const known = `${handlerOptions} ${moreOptions}`.trim()
  if (typeof given[0] === 'string') {
    const [type, run, options = {}] = given as [string, Handler<unknown>, ProcessOptions?]
    checkOptions(call, options, `queue ${known}`)
    return [{ type, run, options }]
  }

  const [handlers, shared = {}] = given as [JobHandler[], WorkerOptions?]
  checkHandlers(call, handlers)
  checkOptions(call, shared, known)
  return handlers.map(({ type, queue, run, options }) => ({ type, run, options: { ...shared, ...options, queue } }))
}

export function workersOver(connection: Connection, { insist, askQueue }: JobRequests, hidden: HiddenWork) {
  const { warn, standIn, inBackground } = connection
  const newSettler = (): Settle => settlerOver((path, content) => insist(path, content, 0))

  function planOf(handler: Handler<never>, options: ProcessOptions): Plan {
    const lease = inMilliseconds(options.lease ?? '30s', 'lease')
    const timeout = inMilliseconds(options.timeout ?? Infinity, 'timeout')
    return { ...options, handler, lease, timeout, settle: newSettler(), heartbeat: heartbeatOf(lease, newSettler) }
  }

  /** The job of a test's `request` is in no queue, and has no token. */
  function progressOf({ id, token }: LeasedJob, log: RunLog, onLeaseEnd: () => void): ProgressReports {
    const send = async (report: object): Promise<unknown> =>
      token && insist(`/v1/jobs/${segment(id)}/extend`, { token, ...report }, 0, { patience: progressPatience })
    return new ProgressReports({ interval: standIn() ? 0 : progressInterval, log, send, onLeaseEnd, warn })
  }

  function callOnError(error: unknown, job: LeasedJob, { onError }: Plan): void {
    if (onError) inBackground((async () => onError(error, leaseDetailsOf(job)))())
  }

  /** The span covers the run rather than the handler, whose promise stays pending for ever at a wait. */
  function attempt(job: LeasedJob, plan: Plan, controller: AbortController): Promise<Ending> {
    return runInSpan(processSpanOf(job), async span => {
      const { waitsForBreakers = false, isWorkerEnding = () => false } = plan
      const spans = new StepSpans()
      const log = new RunLog(Boolean(job.accepts?.includes('log')))
      const progress = progressOf(job, log, () => run.noteLeaseEnd())
      const run: Run = new Run({
        id: job.id, attempt: job.attempt, maxAttempts: job.maxAttempts, token: job.token,
        timeout: Math.min(plan.timeout, inMilliseconds(job.timeout ?? Infinity, 'timeout')),
        waitsForBreakers, isWorkerEnding, endsAfterEachStep: standIn()?.replay ?? false,
        resultMax: resultMaxOf(job), controller, spans, log, insist, warn,
        newGiveUpRule: () => giveUpRule(plan),
        beginTry: name => hidden.beginStep(job.type, name),
        onSavedFailure: error => callOnError(error, job, plan),
        beforeWait: () => progress.flush(),
      })

      const stopRenewing = plan.heartbeat?.(job, () => run.noteLeaseEnd())
      try {
        const ending = await runHandler(job, plan, run, handlerJobOf(job, run, progress, log))
        // The response to a push cannot carry lines.
        const isSettled = plan.heartbeat ? ending.word !== 'wait' : ending.word === 'release' && !ending.error
        await progress.end(!isSettled)
        const failure = ending.word === 'fail' && !isExpected(ending, job) ? { error: ending.error } : undefined
        await spans.endAll(failure)
        if (failure) span.fail(failure.error)
        return Object.assign(ending, log.member())
      } finally {
        stopRenewing?.()
      }
    })
  }

  async function runHandler(job: LeasedJob, plan: Plan, run: Run, given: Job): Promise<Ending> {
    const slot: JobSlot = { job: given, guardedCalls: 0 }
    guardResult(Object(job.payload).parent)
    try {
      const stop = await runAsJob(slot, () => run.followInTime(() => plan.handler(payloadOf(job) as never, given)))
      if (stop.word === 'fail') throw stop.error
      if (stop.word !== 'complete') return stop
      const error = jobErrorOf(stop.result, plan.isFailure)
      if (error) throw error
      run.checkNotCutShort()
      const report = plan.keepResult ? { result: storedResultOf(stop.result, resultMaxOf(job), warn) } : {}
      return { word: 'complete', report }
    } catch (error) {
      if (isSignal(error)) {
        warn(`the handler of '${job.type}' ended with a signal of Next.js, so its job stays in the queue`)
        return { word: 'release', report: { retryIn: '1m' }, error }
      }
      const { name, ...words } = run.describe(error)
      const refusal = plan.waitsForBreakers && !isRetry(error) && refusalIn(error)
      if (refusal) {
        const refund = Boolean(job.accepts?.includes('refund')) && !slot.guardedCalls && !run.hasSaved
        return releaseFor(refusal, standIn() ? 0 : Math.random(), refund)
      }
      const report = { error: { class: name, ...words }, ...isDiscard(error) && { retry: false } }
      const ending: Ending = { word: 'fail', report, error, attempt: run.attempt }
      if (isExpected(ending, job)) return ending
      if (plan.onError) callOnError(error, job, plan)
      else logFailure(job, ending, { name, ...words })
      return ending
    }
  }

  /** `isNoted`: a node has taken the report. */
  async function perform(job: LeasedJob, plan: Plan): Promise<Ending & { isNoted: boolean }> {
    const ending = await attempt(job, plan, new AbortController())
    return { ...ending, isNoted: await tell(job, ending, plan) }
  }

  /** The report to send in place of one whose result a node has refused. */
  function plainerReport({ result, ...rest }: Record<string, unknown>, error: unknown): Ending['report'] {
    if (result === undefined) return undefined
    return isDropped(result) ? rest : { result: dropResultFor(error, warn) }
  }

  /** Whether a node knows the ending. */
  async function tell(job: LeasedJob, ending: Ending, plan: Plan): Promise<boolean> {
    const { log, ...withoutLog } = ending
    const { word, report = {} } = ending
    if (word === 'wait') return true
    const settlement = { id: job.id, token: job.token, outcome: word, ...report, ...askedPauseOf(ending), log }
    try {
      await keepTrying(() => plan.settle(settlement), Infinity, { isLasting: giveUpRule(plan) })
      return true
    } catch (error) {
      const isRefused = [400, 413, 422].includes(Object(error).status)
      if (isRefused && log) return tell(job, withoutLog, plan)
      const plainer = isRefused && plainerReport(report, error)
      if (plainer) return tell(job, { word, report: plainer }, plan)
      if (!isLeaseOver(error)) {
        const reason = `its ending was not noted: ${describe(error).message}`
        warn(`job ${job.id} (${job.type}) may run again: ${reason}`, `unnoted ${job.type}`)
      }
      return false
    }
  }

  /** Leases no more jobs than it can start at once: a job that waits here could be done elsewhere. */
  async function work(type: string, handler: Handler<never>, options: ProcessOptions, stopping?: AbortSignal) {
    const { queue = 'default', concurrency = 1, max = Infinity } = options
    const ends = stopping ? Infinity : clock() + inMilliseconds(options.time ?? '50s', 'time')
    const plan = { ...planOf(handler, options), isWorkerEnding: () => stopping?.aborted || clock() >= ends }
    const { lease } = plan
    const counts = { done: 0, failed: 0 }
    const running = new Set<Promise<unknown>>()
    const isHeldBack = holdWatch(queue, type, insist, warn)
    let [started, pausedUntil, isHeld] = [0, 0, false]
    /** The last lease had jobs, so the next one probably has too. Aborting it would strand them until it expires. */
    let expectsJobs = false
    let signal: unknown

    function start(job: LeasedJob) {
      const run = perform(job, plan).then(({ word, error, isNoted }) => {
        running.delete(run)
        if (word === 'release' || word === 'wait') signal ??= error
        else counts[isNoted && word === 'complete' ? 'done' : 'failed']++
        // Otherwise every waiting job would spend an attempt on the same rate limit. With a limit key, it may be one
        // customer's, who must not stop the others.
        if (error && isRateLimit(error) && job.limitKey === undefined && !standIn()) {
          pausedUntil = clock() + Math.min(retryAfterOf(error) ?? 1000, pauseMax)
        }
      })
      running.add(run)
      started++
    }

    while (started < max && Math.max(clock(), pausedUntil) < ends && !stopping?.aborted) {
      if (pausedUntil > clock()) await sleep(pausedUntil - clock())
      if (stopping?.aborted) break
      const wasBusy = running.size > 0
      const isIdlePoll = stopping && !expectsJobs
      const wait = isIdlePoll ? 20_000 : isHeld ? Math.max(0, Math.min(1000, Math.ceil(ends - clock()))) : 0
      let jobs: LeasedJob[] = []
      try {
        ({ jobs } = await askQueue(queue, `/v1/queues/${segment(queue)}/lease`, {
          worker: workerName(), types: [type], max: Math.min(concurrency - running.size, max - started, 1000),
          lease: spanText(lease), wait: spanText(wait),
        }, { wait, signal: isIdlePoll ? stopping : undefined }))
        isHeld = !jobs.length && !stopping && await isHeldBack()
      } catch (error) {
        if (!stopping && !started || isNotImitated(error)) throw error
        if (isSignal(error)) signal = error
        if (!stopping || stopping.aborted) break
        if (!isPassing(error)) warn(`the worker for '${type}' gets no jobs: ${describe(error).message}`)
        await sleep(1000)
      }
      jobs.forEach(start)
      expectsJobs = jobs.length > 0
      // A handler that is still running may enqueue the next job.
      const isEmpty = !jobs.length && !stopping && !isHeld
      if (isEmpty && !wasBusy) break
      if (running.size && (isEmpty || running.size >= concurrency)) await Promise.race(running)
    }
    await Promise.all(running)
    if (signal && !stopping) throw signal
    return counts
  }

  async function answerPush(request: Request, handlers: Handlers, options: ReceiveOptions): Promise<Response> {
    const body = await request.text()
    const ownKeys = options.key ?? variable('TRIBE_SIGNING_KEY', true)
    const keys = [ownKeys, standIn()?.signingKey].filter(key => key).join(' ')
    if (!keys) warn('receive refuses all jobs: set TRIBE_SIGNING_KEY')
    if (!keys || !await isSigned(request.headers, body, keys)) return new Response('Wrong signature', { status: 401 })
    const job: LeasedJob = JSON.parse(body)
    if (job.type === 'tribe.test') return new Response('{}')
    const handler = findHandler(listHandlers('receive', handlers), job)
    if (!handler) return new Response(`No handler for '${job.type}' in the queue '${job.queue}'`, { status: 501 })
    const plan = { ...planOf(handler.run, { ...options, ...handler.options }), lease: pushLease, heartbeat: undefined }
    // A node ends its call when the job is cancelled or has timed out.
    const controller = new AbortController()
    const abort = (): void => controller.abort(request.signal.reason)
    if (request.signal?.aborted) abort()
    request.signal?.addEventListener('abort', abort)
    const ending = await attempt(job, plan, controller)
    const { word, report, error } = ending
    request.signal?.removeEventListener('abort', abort)
    if (isSignal(error)) throw error
    if (word === 'wait' || word === 'release') {
      // While the lease holds, any 2xx would complete the job.
      if (await tell(job, ending, plan)) return new Response('{}', { status: 202 })
      return new Response('The job has steps left, and could not be released', { status: 500 })
    }
    // A 500 would count against the queue's breaker, and its `Retry-After` cannot shorten the backoff.
    if (isRetry(error) && job.token && await tell(job, ending, plan)) return new Response('{}', { status: 202 })
    const { result, retry } = Object(report)
    const wait = retryAfterOf(error)
    return new Response(JSON.stringify(word === 'complete' ? result : report), {
      status: word === 'complete' ? 200 : retry === false ? 410 : 500,
      headers: wait ? { 'Retry-After': `${Math.ceil(wait / 1000)}` } : {},
    })
  }

  const runLeased: RunLeased = (job, handler, options) => perform(job, planOf(handler, options))

  /** Waits for all handlers, so that no job is left running when one of them throws. */
  async function processQueue(...given: WorkArguments): Promise<{ done: number; failed: number }> {
    const works = tasksOf('processQueue', given, 'max time').map(({ type, run, options }) => work(type, run, options))
    await Promise.allSettled(works)
    const counts = await Promise.all(works)
    const sumOf = (name: 'done' | 'failed'): number => counts.reduce((sum, each) => sum + each[name], 0)
    return { done: sumOf('done'), failed: sumOf('failed') }
  }

  function worker(...given: WorkArguments): { stop(): Promise<void> } {
    const isList = typeof given[0] !== 'string'
    const tasks = tasksOf('worker', given, isList ? 'outbox' : '')
    const relay = isList ? (given[1] as WorkerOptions | undefined)?.outbox?.relay() : undefined
    // One for each, since Node.js warns of a signal with more than ten listeners.
    const controllers = tasks.map(() => new AbortController())
    standIn()?.workers.push(...controllers)
    const ends = tasks.map(({ type, run, options }, index) => work(type, run, options, controllers[index]!.signal)
      .catch(error => warn(`the worker for '${type}' cannot start: ${describe(error).message}`)))

    return {
      async stop() {
        for (const controller of controllers) controller.abort()
        await Promise.all(ends)
        // The last jobs may have added rows.
        await relay?.stop()
      },
    }
  }

  return {
    runLeased, processQueue, worker,

    receive(handlers: Handlers, options: ReceiveOptions = {}) {
      checkOptions('receive', options, 'key timeout isFailure keepResult onError')
      listHandlers('receive', handlers)
      return (request: Request) => answerPush(request, handlers, options)
    },
  }
}
