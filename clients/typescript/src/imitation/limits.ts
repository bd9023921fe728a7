import { isInLine, keyIn, priorityOf, turnOf, type StoredJob } from './job.js'
import type { NewJob } from './options.js'
import { ImitatedTurns } from './turns.js'
import { notImitated } from './imitation.js'
import { inMilliseconds } from '../common/time.js'

// ---- The limit keys of the imitated node (docs/queues.md) ----
//
// No limit holds a job back here, but the keys take turns as on a node. There, a job's turn is the moment at which it
// was both due and within its key's concurrency. So it is enough to remember when each of a key's slots became free.

/** A time, and a number that orders the changes within one millisecond. */
type Moment = [time: number, change: number]

const byMoment = (a: Moment, b: Moment): number => a[0] - b[0] || a[1] - b[1]

/** The job's limit, with a key that is distinct across queues. */
function limitOf({ queue, given }: StoredJob): NewJob['limit'] {
  return given.limit && { ...given.limit, key: keyIn(queue, given.limit.key) }
}

interface LimitKey {
  running: Set<StoredJob>
  /** When its jobs have started, within the period of its rate. */
  starts: number[]
  /** When the slots that have been used and are now free became so, oldest first. */
  freed: Moment[]
}

export class ImitatedLimits {
  private readonly now: () => number
  private readonly keys = new Map<string, LimitKey>()
  /** The waiting jobs with a key, in one line for each key. */
  private readonly lines = new ImitatedTurns()
  private readonly waiting = new Map<string, { job: StoredJob; due: Moment; wasPassed: boolean }>()
  private changeCount = 0

  constructor(now: () => number) {
    this.now = now
  }

  /** Call it after each change of a job's state, options or `runAt`. */
  noteChange(job: StoredJob): void {
    // A replacement may have taken its limit away.
    this.waiting.delete(job.id)
    this.lines.remove(job.id)
    const limit = limitOf(job)
    if (!limit) return

    const key = this.keyOf(job)
    const change = ++this.changeCount
    const hasStopped = job.state !== 'leased' && key.running.delete(job)
    if (hasStopped && limit.concurrency) key.freed.push([this.now(), change])

    if (isInLine(job)) {
      this.waiting.set(job.id, { job, due: [job.runAt, change], wasPassed: false })
      this.lines.put({ ...turnOf(job), queue: limit.key })
    }
  }

  /** Counts a job that starts. Throws if its `limit` would hold it back. */
  takeSlot(job: StoredJob): void {
    if (!limitOf(job)) return
    if (!this.hasRoomFor(job)) throw notImitated(`a job that waits for its limit '${job.given.limit!.key}'`)

    const key = this.keyOf(job)
    if (this.slotFreedFor(job)) key.freed.shift()
    key.starts = [...this.recentStartsOf(job), this.now()]
    key.running.add(job)
  }

  /** The job of another key that goes before `head`, because it has the earliest turn. A job is passed only once. */
  passerOf(head: StoredJob, types: string[]): StoredJob | undefined {
    const waiting = this.waiting.get(head.id)
    // A job that has had its turn since it was due has the earliest one.
    if (!waiting || waiting.wasPassed || head.keepsPlace || this.turnMomentOf(head) === waiting.due) return undefined

    const first = this.lines.nextOfEachQueue(this.now(), types).map(id => this.waiting.get(id)!.job)
      .filter(job => job.queue === head.queue && priorityOf(job) === priorityOf(head) && this.hasRoomFor(job))
      .reduce((best, job) => byMoment(this.turnMomentOf(job), this.turnMomentOf(best)) < 0 ? job : best, head)
    waiting.wasPassed = first !== head
    return waiting.wasPassed ? first : undefined
  }

  private turnMomentOf(job: StoredJob): Moment {
    const { due } = this.waiting.get(job.id)!
    const freed = this.slotFreedFor(job)
    return freed && byMoment(freed, due) > 0 ? freed : due
  }

  /** Undefined if the key has a slot that was never used. */
  private slotFreedFor(job: StoredJob): Moment | undefined {
    const { running, freed } = this.keyOf(job)
    return running.size + freed.length >= (limitOf(job)!.concurrency ?? Infinity) ? freed[0] : undefined
  }

  private hasRoomFor(job: StoredJob): boolean {
    const { rate, concurrency } = limitOf(job)!
    return this.recentStartsOf(job).length < (rate?.count ?? Infinity)
      && this.keyOf(job).running.size < (concurrency ?? Infinity)
  }

  private recentStartsOf(job: StoredJob): number[] {
    const since = this.now() - inMilliseconds(limitOf(job)!.rate?.per ?? 0, 'per')
    return this.keyOf(job).starts.filter(time => time > since)
  }

  private keyOf(job: StoredJob): LimitKey {
    const name = limitOf(job)!.key
    if (!this.keys.has(name)) this.keys.set(name, { running: new Set(), starts: [], freed: [] })
    return this.keys.get(name)!
  }
}
