import { stepsMax } from '../jobs/jobs.js'

// ---- The order in which steps end ----
//
// A handler can see which of two parallel steps ends first, so that order must be the same in every run. A node lists
// steps as they were saved. A run therefore saves one at a time, and hands results to the handler in the list's order.

/**
 * Microtasks between two results. In these the handler reacts to one result and begins the steps that follow from it.
 * A timer would slow long jobs down, and would never fire in a test with fake timers.
 */
const reactionTicks = 200

export class StepOrder {
  private lastSave: Promise<unknown> = Promise.resolve()
  /** The results that the handler has yet to get, sorted by place. */
  private readonly turns: { place: number; resolve(): void }[] = []
  private replayEnd: Promise<void> | undefined

  /** Calls `save` once all earlier saves have ended. */
  afterOtherSaves<Value>(save: () => Promise<Value>): Promise<Value> {
    const saved = this.lastSave.then(save, save)
    this.lastSave = saved
    return saved
  }

  /** Resolves when the handler may have the result at this place of the list. New results have none, and come last. */
  turnOf(place = Infinity): Promise<void> {
    return new Promise(resolve => {
      const next = this.turns.findIndex(turn => turn.place > place)
      this.turns.splice(next < 0 ? this.turns.length : next, 0, { place, resolve })
      if (this.turns.length === 1) void this.handOut()
    })
  }

  /** Resolves once the handler has had its stored results. A new step that failed earlier would cut that replay short. */
  afterReplay(): Promise<void> {
    this.replayEnd ??= this.turnOf(stepsMax).then(() => { this.replayEnd = undefined })
    return this.replayEnd
  }

  /** Skips places that the handler has not asked for: a deployment may have removed those steps. */
  private async handOut(): Promise<void> {
    while (this.turns.length) {
      for (let tick = 0; tick < reactionTicks; tick++) await undefined
      this.turns.shift()!.resolve()
    }
  }
}
