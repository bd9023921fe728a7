import { Refusal, utf8Of } from './imitation.js'
import { isJobName, resultMax, type StoredStep } from './jobs.js'
import { stepLabel } from './steps.js'

// ---- The steps of one job in the imitated node (docs/steps.md) ----

/** A node's limits for one job. */
const stepsMax = 1000
const stepBytesMax = 1 << 20
const waitTimeMax = 3650 * 86_400_000

interface ImitatedStep extends StoredStep {
  /** The deadline of a wait. */
  until?: number
}

const resultBytesOf = (result: unknown): number => utf8Of(JSON.stringify(result) ?? '').length

export class ImitatedSteps {
  private readonly steps = new Map<string, ImitatedStep>()
  /** Of all names and results. */
  private bytes = 0

  list(): ImitatedStep[] {
    return [...this.steps.values()]
  }

  save(name: string, result: unknown): { step: ImitatedStep; isNew: boolean } {
    const found = this.steps.get(stepLabel(false, name))
    return { step: found ?? this.put({ name, state: 'done', result }), isNew: !found }
  }

  wait(name: string, until: number, now: number): ImitatedStep {
    if (until > now + waitTimeMax) throw new Refusal(422, 'invalid_body', 'A wait may last up to 3650 days.')
    return this.findWait(name, now) ?? this.put({ name, state: until > now ? 'waiting' : 'elapsed', until })
  }

  /** `isOver`: the job is completed or cancelled. `endsWait`: it was waiting for this name. */
  notify(name: string, result: unknown, now: number, isOver: boolean): { step: ImitatedStep; endsWait: boolean } {
    if (!isJobName(name)) throw new Refusal(422, 'invalid_body', `/name cannot be ${JSON.stringify(name)}`)
    if (resultBytesOf(result) > resultMax) throw new Refusal(422, 'invalid_body', '/result has more than 64 KiB')
    const found = this.findWait(name, now)
    if (found && found.state !== 'waiting') return { step: found, endsWait: false }
    if (isOver) throw new Refusal(409, 'conflict', 'The job has ended.')
    return { step: this.put({ name, state: 'notified', result }), endsWait: found !== undefined }
  }

  endOpenWaits(): void {
    for (const step of this.steps.values()) if (step.state === 'waiting') step.state = 'elapsed'
  }

  private findWait(name: string, now: number): ImitatedStep | undefined {
    const step = this.steps.get(stepLabel(true, name))
    if (step?.state === 'waiting' && step.until! <= now) step.state = 'elapsed'
    return step
  }

  /** Adds a step, or replaces an open wait. */
  private put(step: ImitatedStep): ImitatedStep {
    const label = stepLabel(step.state !== 'done', step.name)
    const isNew = !this.steps.has(label)
    const bytes = this.bytes + resultBytesOf(step.result) + (isNew ? utf8Of(step.name).length : 0)
    if (bytes > stepBytesMax || isNew && this.steps.size >= stepsMax) {
      throw new Refusal(409, 'conflict', 'A job keeps up to 1,000 steps, and 1 MiB of names and results.')
    }
    this.bytes = bytes
    this.steps.set(label, step)
    return step
  }
}
