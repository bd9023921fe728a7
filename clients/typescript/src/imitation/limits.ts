import type { LimitChange } from '../api/limits.js'
import { answerWith, Refusal, type Routes } from './imitation.js'
import { isInLine, keyIn, priorityOf, turnOf, type StoredJob } from './job.js'
import { ImitatedLimitKey, type Moment } from './limit-key.js'
import { checkLimitChange, type NewJob } from './options.js'
import { byTurn, ImitatedTurns, type Turn } from './turns.js'

// ---- The limit keys of the imitated node (docs/queues.md) ----
//
// A node admits jobs ahead of their leases. Here a key is asked when its job is next, so ready jobs reserve nothing.
// The keys still take turns as on a node. There, a job's turn is the moment at which it was both due and within its
// key's concurrency. So it is enough to remember when each of a key's slots became free.

const byMoment = (a: Moment, b: Moment): number => a[0] - b[0] || a[1] - b[1]

/** Each key has a line, and so do a queue's jobs without one. */
const lineOf = ({ queue, given }: StoredJob): string => keyIn(queue, given.limit?.key ?? '')

/** Within its key, a job keeps its place. */
const turnInLineOf = (job: StoredJob): Turn =>
  ({ ...turnOf(job), queue: lineOf(job), ...job.given.limit && { place: job.place ?? job.runAt } })

export class ImitatedLimits {
  private readonly now: () => number
  private readonly keys = new Map<string, ImitatedLimitKey>()
  private readonly lines = new ImitatedTurns()
  private readonly waiting = new Map<string, { job: StoredJob; due: Moment; wasPassed: boolean }>()
  /** The enqueues whose numbers their keys have seen. */
  private readonly adopted = new WeakSet<NewJob>()
  private changeCount = 0

  readonly routes: Routes = {
    'GET /v1/queues/*/limits/*': (_, queue, name) => {
      const details = this.detailsOf(queue, name)
      if (!details) throw new Refusal(404, 'not_found', 'This key has neither an unfinished job nor an override.')
      return answerWith(200, details)
    },

    'PUT /v1/queues/*/limits/*': ({ body }, queue, name) => {
      this.change(queue, name, JSON.parse(body))
      return answerWith(200)
    },

    'DELETE /v1/queues/*/limits/*': (_, queue, name) => {
      this.change(queue, name, { concurrency: null, rate: null, paused: false })
      return answerWith(204)
    },
  }

  constructor(now: () => number) {
    this.now = now
  }

  /** Call it after each change of a job's state, options or `runAt`. */
  noteChange(job: StoredJob): void {
    const change = ++this.changeCount
    this.waiting.delete(job.id)
    this.lines.remove(job.id)
    if (isInLine(job)) {
      this.waiting.set(job.id, { job, due: [job.runAt, change], wasPassed: false })
      this.lines.put(turnInLineOf(job))
    }

    const key = this.keyOf(job)
    if (!key) return
    if (!this.adopted.has(job.given)) key.adopt(job.given.limit!)
    this.adopted.add(job.given)
    const hasStopped = job.state !== 'leased' && key.running.delete(job)
    if (hasStopped && key.numbers.concurrency) key.freed.push([this.now(), change])
  }

  /** Counts a job that starts. It has the token of its new lease. */
  takeSlot(job: StoredJob): void {
    const key = this.keyOf(job)
    if (this.slotFreedFor(job)) key?.freed.shift()
    key?.noteStart(job)
  }

  refund(job: StoredJob): void {
    this.keyOf(job)?.refund(job)
  }

  /** For a due job. It also waits while the first of its key does not fit, or cheap jobs would starve that one. */
  isHeld(job: StoredJob): boolean {
    const key = this.keyOf(job)
    return key !== undefined && [job, this.firstBeside(job)].some(each => key.holdOf(each))
  }

  /** The job that starts when `head` is the next due one of these types, in `queue` or in all. */
  choose(head: StoredJob, types: string[], queue: string | undefined): StoredJob | undefined {
    if (!head.given.limit) return head
    const open = !this.isHeld(this.firstBeside(head, types)) ? head
      : this.firstsOfLines(types, queue).sort((a, b) => byTurn(turnOf(a), turnOf(b))).find(job => !this.isHeld(job))
    if (!open?.given.limit) return open

    const passer = this.passerOf(open, types)
    this.waiting.get(open.id)!.wasPassed = passer !== undefined
    return passer ?? this.firstBeside(open, types)
  }

  /** The first due job in the line of a due job, among these types or all. */
  private firstBeside(job: StoredJob, types?: string[]): StoredJob {
    return this.waiting.get(this.lines.next(this.now(), types, lineOf(job))!)!.job
  }

  private firstsOfLines(types: string[], queue: string | undefined): StoredJob[] {
    return this.lines.nextOfEachQueue(this.now(), types).map(id => this.waiting.get(id)!.job)
      .filter(job => job.queue === (queue ?? job.queue))
  }

  /** The job of another key that goes before `head`, because it has the earliest turn. A job is passed only once. */
  private passerOf(head: StoredJob, types: string[]): StoredJob | undefined {
    const waiting = this.waiting.get(head.id)!
    // A job that has had its turn since it was due has the earliest one.
    if (waiting.wasPassed || head.keepsPlace || this.turnMomentOf(head) === waiting.due) return undefined

    const isEarlier = (a: StoredJob, b: StoredJob): boolean => byMoment(this.turnMomentOf(a), this.turnMomentOf(b)) < 0
    const first = this.firstsOfLines(types, head.queue)
      .filter(job => job.given.limit && priorityOf(job) === priorityOf(head))
      .reduce((best, job) => isEarlier(job, best) && !this.isHeld(job) ? job : best, head)
    return lineOf(first) === lineOf(head) ? undefined : first
  }

  private turnMomentOf(job: StoredJob): Moment {
    const { due } = this.waiting.get(job.id)!
    const freed = this.slotFreedFor(job)
    return freed && byMoment(freed, due) > 0 ? freed : due
  }

  /** Undefined if the key has a slot that was never used. */
  private slotFreedFor(job: StoredJob): Moment | undefined {
    const key = this.keyOf(job)
    if (!key) return undefined
    return key.running.size + key.freed.length >= (key.numbers.concurrency ?? Infinity) ? key.freed[0] : undefined
  }

  private change(queue: string, name: string, change: LimitChange): void {
    checkLimitChange(name, change)
    this.keyNamed(keyIn(queue, name)).change(change)
  }

  private detailsOf(queue: string, name: string): object | undefined {
    const line = keyIn(queue, name)
    const waiting = [...this.waiting.values()].map(({ job }) => job).filter(job => lineOf(job) === line)
    const due = waiting.filter(job => job.runAt <= this.now())
    const held = due.filter(job => this.isHeld(job)).sort((a, b) => byTurn(turnInLineOf(a), turnInLineOf(b)))
    return this.keys.get(line)?.details(name, waiting.length, due.length - held.length, held)
  }

  private keyOf(job: StoredJob): ImitatedLimitKey | undefined {
    return job.given.limit ? this.keyNamed(lineOf(job)) : undefined
  }

  private keyNamed(line: string): ImitatedLimitKey {
    if (!this.keys.has(line)) this.keys.set(line, new ImitatedLimitKey(this.now))
    return this.keys.get(line)!
  }
}
