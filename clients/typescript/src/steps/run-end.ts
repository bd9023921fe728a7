import { clock, within } from '../common/time.js'

// ---- When a run makes way for the next ----
//
// A step is late if its run has saved a result and should end. It waits for the steps that are working, and the job is
// then released. But a late step may be nested in a working one, and not every runtime can tell. So if the working
// steps outlast another run's time, the late step starts after all.

/** After this time, or a third of its `timeout`, a run leaves the next step to a new run. */
const runTimeMax = 20_000

export interface RunLimits {
  /** Of the handler, in milliseconds. */
  timeout: number
  /** The worker was stopped, or the `time` of `processQueue` is over. */
  isWorkerEnding(): boolean
  /** The option `replay` of `useTestTribe`. */
  endsAfterEachStep: boolean
}

export class RunEnd {
  /** A run that has saved nothing never ends early, so every run makes progress. */
  hasSaved = false

  private readonly limits: RunLimits
  private readonly runTime: number
  private readonly startedAt = clock()
  /** The labels of the steps from the call of their function until their save, oldest first. */
  private readonly working = new Set<string>()
  /** The working steps that a late step has waited for in vain. While there are any, no other step waits. */
  private enclosing = new Set<string>()
  /** What the late steps are waiting for. */
  private pause: Promise<void> | undefined
  private noteIdle = (): void => undefined

  constructor(limits: RunLimits) {
    this.limits = limits
    this.runTime = Math.min(limits.timeout / 3, runTimeMax)
  }

  get workingLabels(): string[] {
    return [...this.working]
  }

  /** Whether the next step belongs to a new run. */
  get isReached(): boolean {
    return !this.working.size && (this.isLate || this.hasSaved && this.limits.endsAfterEachStep)
  }

  /** Returns a promise if the next step has to wait for the working ones. */
  maybePause(): Promise<void> | undefined {
    if (!this.isLate || !this.working.size || this.enclosing.size) return undefined
    this.pause ??= this.waitForWorking()
    return this.pause
  }

  /** Counts a step as working for as long as `work` takes. */
  async track<Value>(label: string, work: () => Promise<Value>): Promise<Value> {
    this.working.add(label)
    try {
      return await work()
    } finally {
      this.working.delete(label)
      this.enclosing.delete(label)
      if (!this.working.size) this.noteIdle()
    }
  }

  private get isLate(): boolean {
    return this.hasSaved && (clock() - this.startedAt >= this.runTime || this.limits.isWorkerEnding())
  }

  private async waitForWorking(): Promise<void> {
    const idle = new Promise<void>(resolve => { this.noteIdle = resolve })
    await within(this.runTime, idle, () => { this.enclosing = new Set(this.working) })
    this.pause = undefined
  }
}
