import type { LimitChange, LimitDetails, LimitNumbers } from '../api/limits.js'
import { inMilliseconds, spanText } from '../common/time.js'
import type { StoredJob } from './job.js'

// ---- One limit key of the imitated node: its numbers, and what counts against them ----

/** A time, and a number that orders the changes within one millisecond. */
export type Moment = [time: number, change: number]

const costOf = (job: StoredJob): number => job.given.limit?.cost ?? 1

const givenNumbers = ({ concurrency, rate }: LimitChange): LimitNumbers =>
  ({ ...concurrency && { concurrency }, ...rate && { rate } })

export class ImitatedLimitKey {
  readonly running = new Set<StoredJob>()
  /** When the slots that have been used and are now free became so, oldest first. */
  readonly freed: Moment[] = []
  private readonly now: () => number
  private fromJobs: LimitNumbers = {}
  private override: LimitDetails['override']
  /** The starts that have counted against a rate, oldest first. */
  private starts: { token: string; at: number; cost: number }[] = []
  private lastStartAt: number | undefined

  constructor(now: () => number) {
    this.now = now
  }

  /** Those in force. */
  get numbers(): LimitNumbers {
    return givenNumbers({ ...this.fromJobs, ...this.override })
  }

  /** Takes the numbers of its newest job. */
  adopt(limit: LimitNumbers): void {
    const period = this.period()
    this.fromJobs = givenNumbers(limit)
    if (this.period() !== period) this.starts = []
  }

  change(change: LimitChange): void {
    this.starts = this.recentStarts()
    const merged = { ...this.override, ...change }
    const numbers = givenNumbers(merged)
    const paused = Boolean(merged.paused)
    const isEmpty = !paused && !numbers.concurrency && !numbers.rate
    this.override = isEmpty ? undefined : { ...numbers, paused, by: 'test', at: new Date(this.now()).toISOString() }
  }

  /** What keeps this job from starting now. */
  holdOf(job: StoredJob): LimitDetails['heldBy'] {
    if (this.override?.paused) return 'pause'
    if (this.running.size >= (this.numbers.concurrency ?? Infinity)) return 'concurrency'
    return this.rateOpensFor(job) === undefined ? null : 'rate'
  }

  noteStart(job: StoredJob): void {
    this.running.add(job)
    this.lastStartAt = this.now()
    this.starts = this.recentStarts()
    if (this.numbers.rate) this.starts.push({ token: job.token!, at: this.now(), cost: costOf(job) })
  }

  refund(job: StoredJob): void {
    this.starts = this.starts.filter(({ token }) => token !== job.token)
  }

  /** Undefined if a node would have forgotten the key. `held` is in the order of their starts. */
  details(key: string, waitingCount: number, ready: number, held: StoredJob[]): LimitDetails | undefined {
    const { numbers, override, lastStartAt } = this
    const isInUse = waitingCount > 0 || this.running.size > 0 || this.spent() > 0
    if (!isInUse && !override) return undefined

    const paused = override?.paused ?? false
    const heldBy = paused ? 'pause' : held[0] ? this.holdOf(held[0]) : null
    const heldSince = held.reduce((since, job) => Math.min(since, job.runAt), Infinity)
    return {
      key, ...numbers, paused, ...override && { override }, fromJobs: this.fromJobs,
      running: this.running.size, ready, held: held.length, ...numbers.rate && { spent: this.spent() },
      longestWait: held.length ? spanText(this.now() - heldSince) : null, heldBy,
      ...lastStartAt && { lastStartAt: new Date(lastStartAt).toISOString() },
      ...heldBy === 'rate' && { heldUntil: new Date(this.rateOpensFor(held[0]!)!).toISOString() },
    }
  }

  /** Undefined: it has room now. A job that costs more than the whole rate needs an empty window. */
  private rateOpensFor(job: StoredJob): number | undefined {
    const count = this.numbers.rate?.count ?? Infinity
    let excess = this.spent() + Math.min(Math.max(costOf(job), 1), count) - count
    if (excess <= 0) return undefined
    return this.recentStarts().find(({ cost }) => (excess -= cost) <= 0)!.at + this.period()
  }

  private spent(): number {
    return this.recentStarts().reduce((sum, { cost }) => sum + cost, 0)
  }

  private recentStarts(): ImitatedLimitKey['starts'] {
    const since = this.now() - this.period()
    return this.starts.filter(({ at }) => at > since)
  }

  /** Milliseconds, or 0 without a rate. */
  private period(): number {
    return inMilliseconds(this.numbers.rate?.per ?? 0, 'per')
  }
}
