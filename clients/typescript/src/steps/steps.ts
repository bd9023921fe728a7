import type { ChildCounts, ChildJob } from '../api/jobs.js'
import { Discard } from '../api/outcomes.js'
import type { Deadline, Steps, Tried } from '../api/steps.js'
import type { TimeSpan } from '../api/time.js'
import { TribeError } from '../api.js'
import { blameOf, describe, isBreakerOpen, isDiscard, isRetry } from '../common/failures.js'
import { isLeaseOver, isNotImitated, isSignal, jobErrorOf } from '../common/failures.js'
import type { HiddenCall } from '../transport/hidden-work.js'
import { areEventsOf, awaitsUpgrade, isJobName, jobOf, refuseSequence, stepResultOf } from '../jobs/jobs.js'
import type { RunLog } from '../jobs/log.js'
import { spawnJobsMax, stepsMax, waitEventsMax, type JobRequests, type StoredStep } from '../jobs/jobs.js'
import { RunEnd, type RunLimits } from './run-end.js'
import { StepOrder } from './order.js'
import { checkOptions, inMilliseconds, limited, spanText, timeOf, within } from '../common/time.js'
import { traceHeader, type StepSpans } from '../tracing/tracing.js'
import { decode, segment, shortened } from '../common/values.js'

// ---- Steps (docs/steps.md) ----
//
// A run is one call of a handler. To stop it, a step returns a promise that stays pending. An exception would enter the
// handler's `catch` and `finally` blocks, which might then undo a booking that is only waiting.

/** Why a run starts no more steps. `wait`: the node has ended the lease. `release`: a new run is to go on. */
type Stop =
  | { word: 'complete'; result: unknown }
  | { word: 'fail'; error: unknown }
  | { word: 'wait' | 'release'; report?: { retryIn: TimeSpan } }

type StepWork = (key: string) => unknown

type ChildList = Parameters<Steps['spawn']>[1]

type StepRoute = 'steps' | 'step' | 'children' | 'wait'

/** What ends a wait early, if not a notification under its own name. */
export type WaitCause = Pick<StoredStep, 'on' | 'children'>

/** `place`: its index in the job's list of steps. */
type ListedStep = StoredStep & { place: number }

/** Times are in milliseconds. */
interface RunSettings extends RunLimits {
  id: string
  attempt: number
  maxAttempts: number
  /** A push that a unit test makes up may have none. */
  token: string | undefined
  /** Makes the rule by which one request is given up. */
  newGiveUpRule(): (error: unknown) => boolean
  waitsForBreakers: boolean
  /** Bytes of a step's result. */
  resultMax: number
  controller: AbortController
  spans: StepSpans
  log: RunLog
  insist: JobRequests['insist']
  warn(text: string): void
  /** Called when the function of a `step.try` starts. */
  beginTry(name: string): HiddenCall
  onSavedFailure(error: unknown): void
  /** A wait may end the lease. Never rejects. */
  beforeWait(): Promise<void> | undefined
}

/** The member of a stored result that holds the failure of a `step.try`. */
const failureMark = '$tribe.failure'
/** How long open steps get after another one was stopped. They may have started it, and then never finish. */
const graceTime = 20_000

/** Thrown within `Run` to leave a step's promise pending. */
const stopped = Symbol('stopped')

/** Waits and results have separate names. */
export const stepLabel = (isWait: boolean, name: string): string => `${isWait ? 'wait' : 'step'} '${name}'`

const resultOf = ({ result }: StoredStep): any => result === undefined ? undefined : decode(JSON.stringify(result))

/** Whether an earlier run got as far as this step. A notification may have come before its wait. */
const wasReached = ({ state, runAt }: StoredStep): boolean => state !== 'notified' || runAt !== undefined

/** A wait's deadline as a node takes it. Throws if it is invalid. */
function deadlineOf(until: Deadline): { runAt: string } | { delay: string } {
  const time = until instanceof Date ? +until : timeOf(until)
  if (!Number.isNaN(time)) return { runAt: new Date(time).toISOString() }
  return { delay: spanText(Math.max(inMilliseconds(until as TimeSpan, 'until'), 0)) }
}

export class Run {
  readonly step: Steps = {
    run: (name, work) => this.begin(false, name, label => this.runStep(name, label, work)),
    try: (name, work, options) => this.begin(false, name, label => this.tryStep(name, label, work, options)),
    sleep: (name, until) => this.begin(true, name, async label => { await this.wait(name, label, until) }),
    waitFor: (name, until) => this.begin(true, name, label => this.waitFor(name, label, until)),
    waitForAny: (name, events, until) => this.begin(true, name, label => this.waitForAny(name, label, until, events)),
    spawn: (name, jobs) => this.begin(false, name, label => this.spawn(name, label, jobs)),
    join: (name, until) => this.begin(true, name, label => this.join(name, label, until)),
  }

  private readonly settings: RunSettings
  private readonly order = new StepOrder()
  private readonly end: RunEnd
  /** The steps that the job had when this run first needed them, by label. */
  private stored: Promise<Map<string, ListedStep>> | undefined
  /** The steps that this run has begun beyond those. */
  private newCount = 0
  private readonly usedLabels = new Set<string>()
  /** The steps that have begun and not ended, and whether each is a wait. */
  private readonly open = new Map<Promise<unknown>, boolean>()
  /** The label of the step that each error came from. */
  private readonly sources = new Map<unknown, string>()
  /** False after the time-out or the client's own `Discard`. Errors then do not show that a step had no effect. */
  private maySaveFailures = true
  /** A request was given up, so the node may have a step that this run does not know of. */
  private hasLostTrack = false
  private wasSignalRead = false
  /** A wait is on its way to a node, which may have ended the lease for it. */
  private isPostingWait = false
  private stop: Stop | undefined
  private noteStall = (): void => undefined
  /** Resolves once a step's promise is left pending. */
  private readonly stalled = new Promise<void>(resolve => { this.noteStall = resolve })

  constructor(settings: RunSettings) {
    this.settings = settings
    this.end = new RunEnd(settings)
  }

  get hasSaved(): boolean {
    return this.end.hasSaved
  }

  /** A node counts attempts from the last new result. */
  get attempt(): number {
    return this.end.hasSaved ? 1 : this.settings.attempt
  }

  /** Calls the handler, and fails the run if its `timeout` passes. */
  followInTime(handler: () => unknown): Promise<Stop> {
    const { timeout, controller } = this.settings
    return limited(timeout, controller, () => this.follow(handler)).catch(error => this.timeOut(error))
  }

  /** Resolves when the handler has ended or is stopped, and its open steps have finished. */
  private async follow(handler: () => unknown): Promise<Stop> {
    const handled = (async () => handler())().catch(error => { this.fail(error, true) })
    const result = await Promise.race([handled, this.stalled])
    while (this.open.size) {
      const finished = Promise.allSettled(this.open.keys())
      if (!await Promise.race([finished, this.stalled.then(() => within(graceTime, finished, () => undefined))])) break
    }
    return this.stop ??= { word: 'complete', result }
  }

  /** The handler's `job.signal`. */
  readSignal(): AbortSignal {
    this.wasSignalRead = true
    return this.settings.controller.signal
  }

  /**
   * Throws if work may have returned only because its signal aborted. A handler that never read the signal has really
   * finished. Its work must count, or every long outage would repeat all running jobs.
   */
  checkNotCutShort(): void {
    const { signal } = this.settings.controller
    if (this.wasSignalRead && signal.aborted) throw signal.reason
  }

  /** Aborts the handler's signal, unless the run's own wait may have ended the lease. */
  noteLeaseEnd(): void {
    if (!this.isPostingWait && this.stop?.word !== 'wait') this.settings.controller.abort()
  }

  /** Fails the run, and blames the step that has been working longest. */
  private timeOut(error: unknown): Stop {
    const [oldest, ...others] = this.end.workingLabels
    if (oldest) this.sources.set(error, others.length ? `${oldest} and ${others.length} more` : oldest)
    this.maySaveFailures = false
    return this.fail(error)
  }

  /** An error in words, with the step that it came from. The dashboard reads that ending. */
  describe(error: unknown): ReturnType<typeof describe> {
    const words = describe(error)
    const source = this.sources.get(error)
    return !source || words.message.includes(source) ? words : { ...words, message: `${words.message} (in the ${source})` }
  }

  /**
   * The first error stands, unless a later one forbids a retry, or the handler answers it with a `Retry`. A job that
   * waits has no attempt left to fail.
   */
  private fail(error: unknown, isFromHandler = false): Stop {
    const { stop } = this
    const isOverruling = isDiscard(error) || isFromHandler && isRetry(error)
    if (stop?.word === 'wait' || stop?.word === 'fail' && (isDiscard(stop.error) || !isOverruling)) return stop
    return this.stop = { word: 'fail', error }
  }

  /** Returns the promise that the handler gets for a step. */
  private begin<Value>(isWait: boolean, name: string, perform: (label: string) => Promise<Value>): Promise<Value> {
    const performed = (async () => perform(this.admit(isWait, name)))()
    this.open.set(performed, isWait)
    const promise = performed.then(value => {
      this.open.delete(performed)
      return value
    }, error => {
      this.open.delete(performed)
      if (error !== stopped) {
        if (isJobName(name) && !this.sources.has(error)) this.sources.set(error, stepLabel(isWait, name))
        this.fail(error)
        throw error
      }
      this.noteStall()
      return new Promise<never>(() => undefined)
    })
    // The error fails the attempt. It must not also end the process, if the handler has yet to await this step.
    promise.catch(() => undefined)
    return promise
  }

  /** Returns the label of a step that may begin. */
  private admit(isWait: boolean, name: string): string {
    this.checkGoesOn()
    const label = stepLabel(isWait, name)
    if (!isJobName(name)) this.discard(`The ${shortened(label, 80)} needs a name of 1 to 512 bytes without control characters`)
    if (this.usedLabels.has(label)) this.discard(`The ${label} is used twice; give each its own name`)
    if ([...this.open.values()].some(isOtherWait => isWait || isOtherWait)) {
      this.discard(`The ${label} overlaps another; a wait cannot be beside or inside a step`)
    }
    this.usedLabels.add(label)
    return label
  }

  private async runStep(name: string, label: string, work: StepWork): Promise<any> {
    const { value, failure } = await this.settle(name, label, work)
    if (failure) this.discard(`The ${label} has a saved failure, which only step.try can return: ${failure.message}`)
    return value
  }

  private tryStep(name: string, label: string, work: StepWork, options?: { attempts?: number }): Promise<Tried<any>> {
    this.orDiscard(`The ${label} has an invalid option`, () => checkOptions('step.try', options ?? {}, 'attempts'))
    const { attempts = this.settings.maxAttempts } = options ?? {}
    if (!(attempts >= 1 && Math.floor(attempts) === attempts)) {
      this.discard(`The ${label} needs a whole number of attempts, at least 1`)
    }
    return this.settle(name, label, work, attempts)
  }

  /** Returns the saved outcome of a step, which runs first if it has none. Without `attempts`, no failure is saved. */
  private async settle(name: string, label: string, work: StepWork, attempts?: number): Promise<Tried<any>> {
    const value = await this.once(label, () => this.perform(name, label, work, attempts))
    return value?.[failureMark] ? { failure: value[failureMark] } : { value }
  }

  private spawn(name: string, label: string, list: ChildList): Promise<{ count: number }> {
    return this.once(label, async () => {
      const children = typeof list === 'function' ? await this.listChildren(name, list) : list
      if (!Array.isArray(children) || children.length > spawnJobsMax) {
        this.discard(`The ${label} needs a list of up to ${spawnJobsMax} jobs; spawn more in pages`)
      }
      const childOf = ({ type, payload, ...options }: ChildJob): object => {
        refuseSequence('A child', options)
        return jobOf(type, payload, options, this.settings.warn)
      }
      const jobs = this.orDiscard(`The ${label} has an invalid job`, () => children.map(childOf))
      return this.store('children', label, { name, jobs })
    })
  }

  private async listChildren(name: string, list: Extract<ChildList, () => unknown>): Promise<readonly ChildJob[]> {
    const children = await this.settings.log.runStep(name, list)
    const error = jobErrorOf(children)
    if (error) throw error
    this.checkNotCutShort()
    return children
  }

  /** Returns a step's saved result when it is its turn. If there is none, `perform` has to save one. */
  private async once(label: string, perform: () => Promise<StoredStep>): Promise<any> {
    const found = await this.find(label)
    const step = found ?? await this.start(label, perform)
    await this.order.turnOf(found?.place)
    if (found) this.settings.log.noteReplay()
    return resultOf(step)
  }

  /** Starts a new step, unless it belongs to the next run. */
  private async start(label: string, perform: () => Promise<StoredStep>): Promise<StoredStep> {
    await this.order.afterReplay()
    this.settings.log.expectReplays(0)
    const pause = this.end.maybePause()
    if (pause) await pause
    this.checkGoesOn()
    if (!this.end.isReached) return this.end.track(label, perform)
    this.stop = { word: 'release' }
    throw stopped
  }

  private async perform(name: string, label: string, work: StepWork, attempts?: number): Promise<StoredStep> {
    const call = attempts ? this.settings.beginTry(name) : undefined
    let value: any
    try {
      value = await this.settings.spans.runStep(name, async () => {
        const returned = await this.settings.log.runStep(name, () => work(`${this.settings.id}:${segment(name)}`))
        const error = jobErrorOf(returned)
        if (error) throw error
        return returned
      })
    } catch (error) {
      if (attempts && this.isFinalFailure(error, attempts)) return this.saveFailure(name, label, error, call!)
      throw error
    }
    this.checkNotCutShort()
    call?.succeed()

    if (value?.[failureMark]) this.discard(`The result of the ${label} has the reserved member '${failureMark}'`)
    return this.save(name, label, value)
  }

  private isFinalFailure(error: unknown, attempts: number): boolean {
    const { maxAttempts, controller, waitsForBreakers } = this.settings
    if (!this.maySaveFailures || controller.signal.aborted) return false
    if (isSignal(error) || isNotImitated(error) || waitsForBreakers && isBreakerOpen(error)) return false
    return isDiscard(error) || this.attempt >= Math.min(attempts, maxAttempts)
  }

  private async saveFailure(name: string, label: string, error: unknown, call: HiddenCall): Promise<StoredStep> {
    const { detail, ...failure } = describe(error)
    const step = await this.save(name, label, { [failureMark]: failure }, () => {
      if (!isDiscard(error) && blameOf(error) !== 'visitor') call.fail(error)
      this.settings.onSavedFailure(error)
    })
    // If the error came from a nested step, it has stopped this run. It is handled now, so a new run goes on.
    if (this.stop?.word === 'fail' && this.stop.error === error) this.stop = { word: 'release' }
    return step
  }

  private async save(name: string, label: string, value: unknown, onSaved?: () => void): Promise<StoredStep> {
    const result = this.orDiscard(`The result of the ${label} cannot be encoded`, () => stepResultOf(value, this.settings.warn))
    const { resultMax } = this.settings
    if (new TextEncoder().encode(JSON.stringify(result)).length > resultMax) {
      this.discard(`The result of the ${label} has more than ${resultMax >> 10} KiB`)
    }
    return this.store('step', label, { name, result }, onSaved)
  }

  /** `onSaved` is called even if the run then stops. */
  private async store(route: StepRoute, label: string, content: object, onSaved?: () => void): Promise<StoredStep> {
    const step = await this.order.afterOtherSaves(() => this.ask(route, label, content))
    this.end.hasSaved = true
    onSaved?.()
    // The next run may find another result ahead of this one.
    if (this.hasLostTrack) throw stopped
    return step
  }

  private async waitFor(name: string, label: string, until: Deadline): Promise<{ data: any } | null> {
    const step = await this.wait(name, label, until)
    return step.state === 'notified' ? { data: resultOf(step) } : null
  }

  private async waitForAny(
    name: string, label: string, until: Deadline, events: readonly string[]): Promise<{ event: any; data: any } | null> {
    if (!areEventsOf(name, events)) {
      this.discard(`The ${label} needs 1 to ${waitEventsMax} events, whose names differ from each other and from its own`)
    }
    const step = await this.wait(name, label, until, { on: events })
    if (step.state !== 'notified') return null
    if (!step.event) this.discard(`The ${label} was notified under its own name; notify one of its events`)
    return { event: step.event, data: resultOf(step) }
  }

  private async join(name: string, label: string, until: Deadline): Promise<ChildCounts | null> {
    const step = await this.wait(name, label, until, { children: true })
    if (step.state !== 'notified') return null
    if (!step.children) this.discard(`The ${label} was notified, but only the job's children can end it`)
    return resultOf(step)
  }

  /** Returns a wait that has ended, or stops the run. */
  private async wait(name: string, label: string, until: Deadline, cause?: WaitCause): Promise<StoredStep> {
    const deadline = this.orDiscard(`The ${label} needs a valid Date or time span`, () => deadlineOf(until))
    const found = await this.find(label)
    this.checkGoesOn()
    if (found && wasReached(found)) this.settings.log.noteReplay()
    // Only a node can tell whether a notification came before the date. It then stores the date with its verdict.
    const needsVerdict = found?.state === 'notified' && !found.runAt && !cause && 'runAt' in deadline
    if (found && found.state !== 'waiting' && !needsVerdict) return found

    await this.settings.beforeWait()
    this.checkGoesOn()
    this.isPostingWait = true
    const step: StoredStep = await this.ask('wait', label, { name, ...cause, ...deadline })
    this.isPostingWait = false
    if (step.state !== 'waiting') return step
    this.stop = { word: 'wait' }
    throw stopped
  }

  /** Returns a stored step, or reserves room for a new one. */
  private async find(label: string): Promise<ListedStep | undefined> {
    if (!this.settings.token) {
      const message = 'This job came without a token, so it cannot save steps. In a unit test, use drain.'
      this.fail(new TribeError(message, 0, 'no_lease'))
      throw stopped
    }
    this.stored ??= this.ask('steps', label).then(({ steps }: { steps: StoredStep[] }) => {
      this.settings.log.expectReplays(steps.filter(wasReached).length)
      return new Map(steps.map((step, place) => [stepLabel(step.state !== 'done', step.name), { ...step, place }]))
    })
    const stored = await this.stored
    if (stored.has(label)) return stored.get(label)

    this.newCount++
    if (stored.size + this.newCount > stepsMax) this.discard(`The ${label} cannot be kept; a job has up to ${stepsMax} steps`)
    return undefined
  }

  /** Keeps trying, because a step that is not saved runs again. Once a request is given up, later ones get one try. */
  private async ask(route: StepRoute, label: string, content?: object): Promise<any> {
    const { id, token, controller, log, insist, newGiveUpRule, warn } = this.settings
    const deadline = this.hasLostTrack ? 0 : Infinity
    const question = { headers: route === 'children' ? traceHeader() : {}, isLasting: newGiveUpRule() }
    const lines = content ? log.member() : {}
    try {
      const body = content && { token, ...content, ...lines }
      const answer = await insist(`/v1/jobs/${segment(id)}/${route}`, body, deadline, question)
      log.confirm(lines)
      return answer
    } catch (error) {
      if (awaitsUpgrade(error)) {
        warn(`a step is refused (${describe(error).message}); its job tries again each minute`)
        this.stop ??= { word: 'release', report: { retryIn: '1m' } }
        throw stopped
      }
      const { status, code } = Object(error)
      if (content && (code === 'conflict' || [400, 413, 422].includes(status))) {
        this.discard(`The ${label} cannot be kept`, { cause: error })
      }

      this.hasLostTrack = true
      if (content) this.sources.set(error, label)
      this.fail(error)
      if (isLeaseOver(error)) controller.abort(error)
      throw stopped
    }
  }

  private checkGoesOn(): void {
    const { signal } = this.settings.controller
    if (signal.aborted) this.fail(signal.reason)
    if (this.stop) throw stopped
  }

  /** For errors that every attempt would meet again. */
  private orDiscard<Value>(message: string, make: () => Value): Value {
    try {
      return make()
    } catch (cause) {
      return this.discard(message, { cause })
    }
  }

  /** Stops the run at once, so that a step which has just begun beside this one does nothing. */
  private discard(message: string, options?: { cause: unknown }): never {
    const error = new Discard(message, options)
    this.maySaveFailures = false
    this.fail(error)
    throw error
  }
}
