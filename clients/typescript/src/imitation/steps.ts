import type { ChildCounts } from '../api/jobs.js'
import { delayMax, nameRule } from './options.js'
import { Refusal, utf8Of } from './imitation.js'
import { stepsMax, type StoredStep } from '../jobs/jobs.js'
import { smallValueMax } from '../jobs/results.js'
import { stepLabel, type WaitCause } from '../steps/steps.js'

// ---- The steps of one job in the imitated node (docs/steps.md) ----

/** A node's limit for one job. */
const stepBytesMax = 4 << 20
/** Of the events' data that its waits repeat. */
const repeatedBytesMax = 1 << 20

interface ImitatedStep extends StoredStep {
  /** The deadline of a wait. */
  until?: number
  /** The same as a node shows it. */
  runAt?: string
  /** When a notification came. */
  notifiedAt?: number
}

const resultBytesOf = (result: unknown): number => utf8Of(JSON.stringify(result) ?? '').length

const tooManySteps = (): Refusal =>
  new Refusal(409, 'conflict', 'A job keeps up to 1,000 steps, and 4 MiB of names and results.')

const waitEndAt = (until: number): Pick<ImitatedStep, 'until' | 'runAt'> =>
  ({ until, runAt: new Date(until).toISOString() })

function endWaitWith(event: ImitatedStep, wait: ImitatedStep): void {
  wait.state = 'notified'
  wait.event = event.name
  wait.result = event.result
}

function endJoinWith(counts: ChildCounts, join: ImitatedStep): void {
  join.state = 'notified'
  join.result = counts
}

const isNotification = (step: ImitatedStep): boolean => step.state === 'notified' && !step.on && !step.children

/** Like a node, it tells a spawn from another step only by its result. */
const mayBeSpawn = ({ state, result }: ImitatedStep): boolean =>
  state === 'done' && /^\{"count":\d+\}$/.test(JSON.stringify(result) ?? '')

const labelOf = (step: ImitatedStep): string => stepLabel(step.state !== 'done', step.name)

const nameBytesOf = (step: ImitatedStep): number => utf8Of(step.name + (step.on?.join('\n') ?? '')).length

export function notificationOf(body: string): { name: string; result: unknown } {
  const { name, result } = JSON.parse(body)
  nameRule(name, '/name')
  if (resultBytesOf(result) > smallValueMax) throw new Refusal(422, 'invalid_body', '/result has more than 64 KiB')
  return { name, result }
}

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

  /** The client has checked the names in `on`. Notifications from after `until` do not count. */
  wait(name: string, until: number, now: number, { on, children }: WaitCause): ImitatedStep {
    if (until > now + delayMax) throw new Refusal(422, 'invalid_body', 'A wait may last up to 3650 days.')
    const found = this.findWait(name, now)
    if (found && found.children !== children) throw new Refusal(409, 'conflict', 'Another kind of wait has this name.')
    if (on && found?.state === 'notified' && !found.on) throw new Refusal(409, 'conflict', 'This name was notified.')
    const isInTime = ({ state, notifiedAt }: ImitatedStep): boolean =>
      state === 'notified' && notifiedAt !== undefined && Math.min(notifiedAt, now) <= until
    if (found && found.until === undefined) {
      if (!isInTime(found)) this.dropNotification(found)
      return Object.assign(found, waitEndAt(until))
    }
    if (found) return found

    const [earliest] = this.list().filter(event => isInTime(event) && on?.includes(event.name))
      .sort((a, b) => a.notifiedAt! - b.notifiedAt!)
    // The list repeats an event's data for each wait that it has ended.
    const repeats = earliest ? this.list().filter(wait => wait.event) : []
    if (repeats.reduce((sum, wait) => sum + resultBytesOf(wait.result), 0) >= repeatedBytesMax) throw tooManySteps()

    const state = until > now ? 'waiting' : 'elapsed'
    const step = this.put({ name, state, ...waitEndAt(until), ...on && { on }, ...children && { children } })
    if (earliest) endWaitWith(earliest, step)
    return step
  }

  /** `counts` is given if no child is unfinished. A new join then ends with them, even if its deadline has passed. */
  join(name: string, until: number, now: number, counts: ChildCounts | undefined): ImitatedStep {
    const isNew = !this.findWait(name, now)
    const step = this.wait(name, until, now, { children: true })
    if (counts && (isNew || step.state === 'waiting')) endJoinWith(counts, step)
    return step
  }

  /** Returns whether a join was open. */
  endJoins(counts: ChildCounts, now: number): boolean {
    const joins = this.list().filter(step => step.children && this.findWait(step.name, now)!.state === 'waiting')
    for (const join of joins) endJoinWith(counts, join)
    return joins.length > 0
  }

  /** `isOver`: the job is completed or cancelled. `endsWait`: it was waiting for this name. */
  notify(name: string, result: unknown, now: number, isOver: boolean): { step: ImitatedStep; endsWait: boolean } {
    const found = this.findWait(name, now)
    if (found?.on) throw new Refusal(409, 'conflict', 'This wait ends with one of its events.')
    if (found?.children) throw new Refusal(409, 'conflict', "This wait ends with the job's children.")
    if (found && found.state !== 'waiting') return { step: found, endsWait: false }
    if (isOver) throw new Refusal(409, 'conflict', 'The job has ended.')

    const step = this.put({ ...found, name, state: 'notified', result, notifiedAt: now })
    const waits = this.list().filter(wait => wait.on?.includes(name) && this.findWait(wait.name, now)!.state === 'waiting')
    for (const wait of waits) endWaitWith(step, wait)
    return { step, endsWait: found !== undefined || waits.length > 0 }
  }

  hasOpenWait(now: number): boolean {
    return this.list().some(step => step.state === 'waiting' && step.until! > now)
  }

  endOpenWaits(): void {
    for (const step of this.steps.values()) if (step.state === 'waiting') step.state = 'elapsed'
  }

  /** Deletes a step and all later ones. Notifications stay, because nobody would send them again. */
  forgetFrom(name: string, hasChildren: boolean): void {
    const steps = this.list()
    const start = steps.findIndex(step => step.name === name && !isNotification(step))
    if (start < 0) {
      const expected = 'a step of this job, or a wait that no notification of its name has ended'
      throw new Refusal(422, 'invalid_body', `/from: expected ${expected}`)
    }

    const usedEvents = steps.slice(0, start).map(step => step.event)
    const forgotten = steps.slice(start)
      .filter(step => !isNotification(step) && (step.state === 'done' || !usedEvents.includes(step.name)))
    if (hasChildren && forgotten.some(mayBeSpawn)) {
      throw new Refusal(422, 'invalid_body', '/from: the job would add its children again: name a step after its spawn')
    }

    for (const step of forgotten) {
      this.steps.delete(labelOf(step))
      this.bytes -= nameBytesOf(step) + resultBytesOf(step.result)
    }
  }

  /** Its wait moves to the end of the list, which is where the handler has reached it. */
  private dropNotification(step: ImitatedStep): void {
    this.steps.delete(labelOf(step))
    this.steps.set(labelOf(step), step)
    this.bytes -= resultBytesOf(step.result)
    step.state = 'elapsed'
    step.result = undefined
  }

  private findWait(name: string, now: number): ImitatedStep | undefined {
    const step = this.steps.get(stepLabel(true, name))
    if (step?.state === 'waiting' && step.until! <= now) step.state = 'elapsed'
    return step
  }

  /** Adds a step, or replaces an open wait. */
  private put(step: ImitatedStep): ImitatedStep {
    const label = labelOf(step)
    const isNew = !this.steps.has(label)
    const bytes = this.bytes + resultBytesOf(step.result) + (isNew ? nameBytesOf(step) : 0)
    if (bytes > stepBytesMax || isNew && this.steps.size >= stepsMax) throw tooManySteps()
    this.bytes = bytes
    this.steps.set(label, step)
    return step
  }
}
