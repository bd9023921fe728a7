import { Discard, TribeError, type Steps, type TimeSpan } from './api.js'
import { isDiscard, returnedError } from './failures.js'
import { isJobName, resultMax, stepResultOf, type JobRequests, type StoredStep } from './jobs.js'
import { clock, inMilliseconds, spanText, within } from './time.js'
import { decode, segment, shortened } from './values.js'

// ---- Steps (docs/steps.md) ----
//
// A run is one call of a handler. To stop it, a step returns a promise that stays pending. An exception would enter the
// handler's `catch` and `finally` blocks, which might then undo a booking that is only waiting.

/** Why a run starts no more steps. `wait`: the node has ended the lease. `release`: the run has had its time. */
type Stop = { word: 'complete'; result: unknown } | { word: 'fail'; error: unknown } | { word: 'wait' | 'release' }

/** Times are in milliseconds. */
interface RunSettings {
  id: string
  /** Nodes that cannot keep steps push jobs without one. */
  token: string | undefined
  lease: number
  timeout: number
  controller: AbortController
  insist: JobRequests['insist']
  warn(text: string): void
}

/** After this time, or a third of its `timeout`, a run leaves the next step to a new run. */
const runTimeMax = 20_000
/** How long open steps get after another one was stopped. They may have started it, and then never finish. */
const graceTime = 20_000

/** Thrown within `Run` to leave a step's promise pending. */
const stopped = Symbol('stopped')

/** Waits and results have separate names. */
export const stepLabel = (isWait: boolean, name: string): string => `${isWait ? 'wait' : 'step'} '${name}'`

const resultOf = ({ result }: StoredStep): any => result === undefined ? undefined : decode(JSON.stringify(result))

/** For errors that every attempt would meet again. */
function orDiscard<Value>(message: string, make: () => Value): Value {
  try {
    return make()
  } catch (cause) {
    throw new Discard(message, { cause })
  }
}

export class Run {
  readonly step: Steps = {
    run: (name, work) => this.begin(false, name, label => this.runStep(name, label, work)),
    waitFor: (name, until) => this.begin(true, name, label => this.wait(name, label, until)),
    sleep: (name, until) => this.begin(true, name, async label => { await this.wait(name, label, until) }),
  }

  private readonly settings: RunSettings
  private readonly startedAt = clock()
  /** The steps that the job had when this run first needed them, by label. */
  private stored: Promise<Map<string, StoredStep>> | undefined
  private readonly usedLabels = new Set<string>()
  /** The steps that have begun and not ended, and whether each is a wait. */
  private readonly open = new Map<Promise<unknown>, boolean>()
  /** Open steps whose function has been called. */
  private workingCount = 0
  private hasSaved = false
  private stop: Stop | undefined
  private noteStall = (): void => undefined
  /** Resolves once a step's promise is left pending. */
  private readonly stalled = new Promise<void>(resolve => { this.noteStall = resolve })

  constructor(settings: RunSettings) {
    this.settings = settings
  }

  /** Calls the handler. Resolves when it has ended or is stopped, and its open steps have finished. */
  async follow(handler: () => unknown): Promise<Stop> {
    const handled = (async () => handler())().catch(error => { this.fail(error) })
    const result = await Promise.race([handled, this.stalled])
    while (this.open.size) {
      const finished = Promise.allSettled(this.open.keys())
      if (!await Promise.race([finished, this.stalled.then(() => within(graceTime, finished, () => undefined))])) break
    }
    return this.stop ??= { word: 'complete', result }
  }

  /** The first error stands, unless a later one forbids a retry. A job that waits has no attempt left to fail. */
  fail(error: unknown): Stop {
    const { stop } = this
    if (stop?.word === 'wait' || stop?.word === 'fail' && (isDiscard(stop.error) || !isDiscard(error))) return stop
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

  private async runStep(name: string, label: string, work: (key: string) => unknown): Promise<any> {
    const { id, timeout, warn } = this.settings
    const found = await this.find(label)
    if (found) return resultOf(found)
    const isLate = this.hasSaved && clock() - this.startedAt >= Math.min(timeout / 3, runTimeMax)
    if (isLate && !this.workingCount) this.stop ??= { word: 'release' }
    this.checkGoesOn()
    this.workingCount++
    try {
      const value = await work(`${id}:${segment(name)}`)
      const error = returnedError(value)
      if (error) throw error
      const result = orDiscard(`The result of the ${label} cannot be encoded`, () => stepResultOf(value, warn))
      if (new TextEncoder().encode(JSON.stringify(result)).length > resultMax) {
        this.discard(`The result of the ${label} has more than 64 KiB`)
      }
      const saved = await this.ask('step', label, { name, result })
      this.hasSaved = true
      return resultOf(saved)
    } finally {
      this.workingCount--
    }
  }

  private async wait(name: string, label: string, until: TimeSpan | Date): Promise<{ data: any } | null> {
    const deadline = orDiscard(`The ${label} needs a valid Date or time span`, () => until instanceof Date
      ? { runAt: until.toISOString() } : { delay: spanText(Math.max(inMilliseconds(until, 'until'), 0)) })
    const found = await this.find(label)
    this.checkGoesOn()
    const step: StoredStep = found && found.state !== 'waiting' ? found : await this.ask('wait', label, { name, ...deadline })
    if (step.state !== 'waiting') return step.state === 'notified' ? { data: resultOf(step) } : null
    this.stop = { word: 'wait' }
    throw stopped
  }

  private async find(label: string): Promise<StoredStep | undefined> {
    if (!this.settings.token) {
      const advice = 'Upgrade all nodes; in a unit test, use drain.'
      this.fail(new TribeError(`This job came without a token, so it cannot save steps. ${advice}`, 0, 'upgrade_pending'))
      throw stopped
    }
    this.stored ??= this.ask('steps', label).then(({ steps }: { steps: StoredStep[] }) =>
      new Map(steps.map(step => [stepLabel(step.state !== 'done', step.name), step])))
    return (await this.stored).get(label)
  }

  /** Tries for as long as a lease lasts, because a step that is not saved runs again. */
  private async ask(route: 'steps' | 'step' | 'wait', label: string, content?: object): Promise<any> {
    const { id, token, lease, controller, insist } = this.settings
    try {
      return await insist(`/v1/jobs/${segment(id)}/${route}`, content && { token, ...content }, clock() + lease)
    } catch (error) {
      const { status, code } = Object(error)
      if (content && (code === 'conflict' || [400, 413, 422].includes(status))) {
        throw new Discard(`The ${label} cannot be kept`, { cause: error })
      }
      this.fail(error)
      if ([404, 409].includes(status)) controller.abort(error)
      throw stopped
    }
  }

  private checkGoesOn(): void {
    const { signal } = this.settings.controller
    if (signal.aborted) this.fail(signal.reason)
    if (this.stop) throw stopped
  }

  /** Stops the run at once, so that a step which has just begun beside this one does nothing. */
  private discard(message: string): never {
    const error = new Discard(message)
    this.fail(error)
    throw error
  }
}
