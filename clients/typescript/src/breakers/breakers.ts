import { TribeError, type Breaker, type CallOptions, type Tracker } from '../api.js'
import type { Connection } from '../transport/connection.js'
import { blameOf, describe, isBreakerOpen, isCallerError, isSchemaMismatch, isSignal } from '../common/failures.js'
import { deniedResponse, isRetry, outcomeOf, retryAfterOf, returnedError, statusOf, type Failure } from '../common/failures.js'
import type { HiddenWork } from '../transport/hidden-work.js'
import { countGuardedCall, mayBeInJob } from '../jobs/current.js'
import { isBuilding, type Answer } from '../transport/platform.js'
import { after, checkOptions, clock, inMilliseconds, limited, spanText, stopTimer } from '../common/time.js'
import { segment } from '../common/values.js'

// ---- Circuit breakers ----

/** A verdict of the cluster counts this long; every report of a call brings a new one. */
const verdictTime = 5000
/** Nodes answer a report before they have weighed it. After a failure, "closed" therefore counts only this long. */
const doubtTime = 200
/** When no node answers, a process decides by its own calls, with the nodes' default settings. */
const ownRule = { calls: 20, window: 30_000, inARow: 5, openFor: 5000 }
/** Refusals that no node has seen are reported this often. */
const refusalsInterval = 1000

interface Permission {
  allow: boolean
  token?: string
  isProbe?: boolean
}

/** The breaker of one process. `time` gives milliseconds. */
export function ownBreaker(time: () => number = clock) {
  let calls: { at: number; failed: boolean }[] = []
  let streak = { since: 0, count: 0 }
  let openUntil = 0

  return {
    acquire(): Permission {
      if (time() < openUntil) return { allow: false }
      // After a break one call goes first, and the others wait for how it ends.
      if (openUntil) openUntil = time() + ownRule.openFor
      return { allow: true, isProbe: openUntil > 0 }
    },

    note(failed: boolean) {
      const now = time()
      if (!failed && openUntil) {
        openUntil = 0
        calls = []
      }
      streak = { since: streak.count ? streak.since : now, count: failed ? streak.count + 1 : 0 }
      calls = [...calls, { at: now, failed }].slice(-ownRule.calls).filter(call => now - call.at < ownRule.window)
      const isFrequent = calls.length === ownRule.calls && calls.filter(call => call.failed).length * 2 >= calls.length
      const isLasting = streak.count >= ownRule.inARow && now - streak.since > ownRule.window
      if (isFrequent || isLasting) openUntil = now + ownRule.openFor
    },
  }
}

/**
 * The probes that this process has under way. A probe that makes a guarded call itself can only succeed if that call
 * passes too. Not every runtime can tell which calls are inside a probe, so once a probe has ended in a refusal, all
 * calls pass while another one runs.
 */
function ownProbes() {
  const running = new Set<{ until: number }>()
  let areNested = false

  return {
    letCallsPass: () => areNested && [...running].some(probe => clock() < probe.until),

    /** Returns the function that ends it. A probe that hangs lets nothing pass after `milliseconds`. */
    begin(milliseconds: number) {
      const probe = { until: clock() + milliseconds }
      running.add(probe)
      return (wasRefused: boolean) => {
        running.delete(probe)
        areNested ||= wasRefused
      }
    },

    reset() {
      running.clear()
      areNested = false
    },
  }
}

/** Returns a function that counts a call which this process has refused by itself. */
function refusalCounter(path: string, { tryToAsk, batched, onReset }: Connection): () => void {
  let count = 0
  let queuedAt = 0
  onReset(() => { count = 0 })

  const queueReport = batched(refusalsInterval, async () => {
    if (!count) return
    const headers = { 'X-Tribe-Refused': `${count}` }
    count = 0
    // The answer is discarded. As a verdict it would change when this process next asks for permission.
    await tryToAsk('POST', `${path}/report`, { body: '{"reports":[]}', headers })
  })

  return () => {
    count++
    // One report carries the whole count, unless the platform has dropped its timer.
    if (count > 1 && clock() < queuedAt + refusalsInterval) return
    queuedAt = clock()
    queueReport({})
  }
}

/** `callForEffect` is for calls that change something, so its `throwIfTried` is on by default. */
type Guard = Record<'call' | 'callForEffect', Breaker['call']>

function makeBreaker(name: string, connection: Connection, track: Tracker, hidden: HiddenWork): Guard {
  const { tryToAsk, batched, inBackground, warn, warnOfError } = connection
  const path = `/v1/breakers/${segment(name)}`
  let own = ownBreaker()
  const probes = ownProbes()
  const countRefusal = refusalCounter(path, connection)
  let verdict = { state: '', heardAt: 0, deniedUntil: 0 }
  /** Milliseconds; undefined: the node takes no reports of running calls. */
  let slowAfter: number | undefined
  let failedAt = 0
  connection.onReset(() => {
    own = ownBreaker()
    probes.reset()
    verdict = { state: '', heardAt: 0, deniedUntil: 0 }
    slowAfter = undefined
    failedAt = 0
  })

  function hear(answer: Answer | undefined): Permission | undefined {
    if (answer?.status !== 200 || !answer.headers.get('Content-Type')?.includes('json')) return undefined
    const said = JSON.parse(answer.text)
    const { state, retryAfter = '5s' } = said
    const heardAt = clock()
    const isOpen = state === 'open' || state === 'forced_open' || said.allow === false
    verdict = { state, heardAt, deniedUntil: isOpen ? heardAt + inMilliseconds(retryAfter, 'retryAfter') : 0 }
    slowAfter = said.slowAfter && inMilliseconds(said.slowAfter, 'slowAfter')
    if (state === 'closed') probes.reset()
    return { ...said, isProbe: state === 'half_open' }
  }

  const send = batched(200, async reports => {
    hear(await tryToAsk('POST', `${path}/report`, { body: `{"reports":${reports}}` }))
  })

  /** Gives back a probe that came too late. Unreported, it would count as failed. */
  const onGivenUp = (late: Promise<Answer | undefined>) => inBackground(late.then(async answer => {
    const { state, token } = JSON.parse(answer?.status === 200 ? answer.text : '{}')
    if (state !== 'half_open' || !token) return
    const body = JSON.stringify({ reports: [{ token, outcome: 'ignored', duration: spanText(0) }] })
    await tryToAsk('POST', `${path}/report`, { body, insist: true })
  }))

  /** A node counts only the refusals that it gives itself. */
  function decideLocally(permission: Permission): Permission {
    if (!permission.allow) countRefusal()
    return permission
  }

  /**
   * Next.js ends a build's workers without waiting for their reports, and an unreported probe counts as failed. So a
   * build takes none: an empty report only reads the state.
   */
  async function askDuringBuild(): Promise<Permission> {
    const isHeard = hear(await tryToAsk('POST', `${path}/report`, { body: '{"reports":[]}' }))
    return isHeard ? { allow: !verdict.deniedUntil } : own.acquire()
  }

  /** Asks a node only if there is no recent verdict, or if the breaker is about to let single calls through. */
  async function askPermission(): Promise<Permission> {
    if (isBuilding()) return askDuringBuild()
    const now = clock()
    // A test may open a breaker or move the clock between any two calls.
    const age = connection.standIn() ? Infinity : now - verdict.heardAt
    const isDenied = age < verdictTime && now < verdict.deniedUntil
    if (probes.letCallsPass() && (!isDenied || verdict.state === 'half_open')) return { allow: true }
    if (isDenied) return decideLocally({ allow: false })
    const isTrusted = age < (verdict.heardAt < failedAt + 1000 ? doubtTime : verdictTime)
    if (isTrusted && ['closed', 'disabled', 'observe'].includes(verdict.state)) return { allow: true }
    return hear(await tryToAsk('POST', `${path}/acquire`, { onGivenUp })) ?? decideLocally(own.acquire())
  }

  /** Reports one call: once it is slow, and when it ends. */
  function watch({ token, isProbe }: Permission) {
    const began = performance.now()
    const endProbe = isProbe ? probes.begin(slowAfter || ownRule.openFor) : undefined
    let wasRunning = false

    function report(outcome: string, details?: object) {
      if (outcome === 'failure' || outcome === 'running') failedAt = clock()
      const duration = spanText(Math.min(performance.now() - began, 86_400_000))
      const origin = token ? { token } : { local: true }
      send({ outcome, duration, ...details, ...origin, ...wasRunning && { wasRunning } })
    }

    function reportSlow() {
      report('running')
      wasRunning = true
    }
    const timer = slowAfter ? after(slowAfter, reportSlow) : undefined

    // `ownError`: the application is or may be to blame. That opens no breaker, so it is reported as an error.
    // `isDenied`: the call has returned a 401 or 403, which must not end an alert.
    return (failure: Failure | undefined, ownError: unknown, isDenied = false) => {
      stopTimer(timer)
      const wasRefused = isBreakerOpen(failure?.error)
      endProbe?.(wasRefused)
      if (wasRefused || isSignal(failure?.error) || isRetry(failure?.error)) {
        if (isProbe || wasRunning) report('ignored')
        return
      }
      track.operation(name, !failure && !isDenied, performance.now() - began)
      if (ownError) hidden.maybeReportError(name, ownError)
      if (!failure) {
        own.note(false)
        return report('success')
      }
      const { outcome, status } = outcomeOf(failure)
      if (outcome === 'failure' || status) own.note(!(failure.isMistake ?? isCallerError(failure.error)))
      const retryAfter = retryAfterOf(failure.error)
      report(outcome, { class: describe(failure.error).name, status, retryAfter: retryAfter && spanText(retryAfter) })
    }
  }

  /** A rule that throws must neither replace the call's error nor keep it from being reported. */
  function classify(error: unknown, options?: CallOptions): boolean | undefined {
    try {
      return options?.isCallerError?.(error)
    } catch (fault) {
      warn(`isCallerError threw: ${describe(fault).message}`, 'isCallerError')
      return undefined
    }
  }

  /** A 401 is reported even if the caller sees it. */
  const isReported = (error: unknown, isHidden: boolean): boolean =>
    isHidden && blameOf(error) === 'application' || statusOf(error) === 401

  /** Without a fallback, the caller may rely on failures being thrown. One missing row is not worth a warning. */
  function warnOfReturned(error: Error): void {
    if (!['service', 'application'].includes(blameOf(error))) return
    const subject = `a call through the breaker '${name}' returned a failure`
    warn(`${subject} (${error.name}: ${error.message}); a job completes unless the caller checks, returns or throws it`,
      subject)
  }

  /** Without a node's verdict, the refusal is that of this process's own breaker. */
  function refusal(): TribeError {
    const left = verdict.deniedUntil - clock()
    // A test's clock is not the real one.
    const retryAfter = spanText(left > 0 && !connection.standIn() ? left : ownRule.openFor)
    const error = new TribeError(`The circuit breaker '${name}' is open`, 503, 'breaker_open')
    return Object.assign(error, { breaker: name, retryAfter })
  }

  async function guard(
    hasEffect: boolean, work: (signal?: AbortSignal) => unknown, fallback?: unknown, options?: CallOptions,
  ): Promise<unknown> {
    checkOptions('a breaker', options ?? {}, 'timeout throwCallerErrors throwIfTried isCallerError isFailure')
    const timeout = inMilliseconds(options?.timeout ?? Infinity, 'timeout')
    const throwsIfTried = options?.throwIfTried ?? hasEffect
    // It counts while it waits for permission, since another call's refusal may end the run meanwhile.
    const uncount = countGuardedCall()
    const permission = await askPermission()
    if (!permission.allow) {
      uncount()
      // A job that went on with the fallback would complete without its effect.
      if (fallback !== undefined && !(throwsIfTried && mayBeInJob())) return fallback
      throw refusal()
    }
    const finish = watch(permission)
    try {
      const controller = new AbortController()
      // Without options no argument: the function may have an optional parameter of its own.
      const result = await limited(timeout, controller, () => options ? work(controller.signal) : work())
      const error = returnedError(result, options?.isFailure)
      const rejection = error ?? deniedResponse(result)
      const isOwn = isReported(rejection, error !== undefined) && !classify(rejection, options)
      const failure = error && { error, ...options?.isFailure && { isMistake: false } }
      finish(failure, isOwn ? rejection : undefined, rejection !== undefined)
      if (error && fallback === undefined && !options?.isFailure) warnOfReturned(error)
      return result
    } catch (error) {
      const isMistake = classify(error, options)
      const isThrown = fallback === undefined || isSignal(error) || isRetry(error) || throwsIfTried
        || options?.throwCallerErrors && (isMistake ?? isCallerError(error))
      // A schema mismatch that reaches the caller is usually a bad form. Behind a fallback, it may be an outage.
      const needsReport = isReported(error, !isThrown) || !isThrown && isSchemaMismatch(error)
      finish({ error, isMistake }, needsReport && !isMistake ? error : undefined)

      if (isThrown) throw error
      warnOfError(`the breaker '${name}' gave its fallback`, error)
      return fallback
    }
  }

  return { call: guard.bind(undefined, false), callForEffect: guard.bind(undefined, true) } as Guard
}

export function breakersOver(connection: Connection, track: Tracker, hidden: HiddenWork) {
  const breakers = new Map<string, Guard>()

  function breaker(name: string): Guard {
    const known = breakers.get(name) ?? makeBreaker(name, connection, track, hidden)
    breakers.set(name, known)
    return known
  }

  return {
    breaker,
    safeStripeCall: breaker('stripe').callForEffect,
    safeEmailCall: breaker('email').callForEffect,
    safeDatabaseCall: breaker('database').call,
  }
}
