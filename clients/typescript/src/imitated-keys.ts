import { isOutdated, isUnfinished, keyIn, replaceKeyOf, type StoredJob } from './imitated-job.js'
import type { NewJob } from './imitated-options.js'
import { inMilliseconds } from './time.js'

// ---- The keys of `unique`, `debounce` and `replace` in the imitated node (docs/jobs.md) ----

const uniqueKeyOf = ({ queue, given }: StoredJob): string => keyIn(queue, given.type, given.unique!.key)

export class ImitatedKeys {
  private readonly now: () => number
  /** `until`: the end of a window, and else infinite. */
  private readonly uniqueKeys = new Map<string, { job: StoredJob; until: number }>()
  /** The newest job of each key, unless it has completed. */
  private readonly replaceKeys = new Map<string, StoredJob>()

  constructor(now: () => number) {
    this.now = now
  }

  uniqueHolder(queue: string, { type, unique }: NewJob): StoredJob | undefined {
    const held = unique && this.uniqueKeys.get(keyIn(queue, type, unique.key))
    return held && this.now() < held.until ? held.job : undefined
  }

  /** The job that gets the payload and options of this one, because it waits with the key and has never started. */
  replaceable(queue: string, given: NewJob): StoredJob | undefined {
    const job = this.replaceKeys.get(replaceKeyOf(queue, given) ?? '')
    return job?.state === 'waiting' && !job.attempts.length ? job : undefined
  }

  /** Whether a newer job does this one's work, so that only a forced retry may run it. */
  isTakenOver(job: StoredJob): boolean {
    if (isUnfinished(job)) return isOutdated(job)
    return Boolean(job.isSuperseded) || (this.uniqueHolder(job.queue, job.given) ?? job) !== job
  }

  noteNew(job: StoredJob): void {
    this.takeUniqueKey(job)
    const key = replaceKeyOf(job.queue, job.given)
    if (!key) return
    const older = this.replaceKeys.get(key)
    if (older) older.isSuperseded = true
    this.replaceKeys.set(key, job)
  }

  noteStart(job: StoredJob): void {
    if (job.given.unique?.until === 'started') this.freeUniqueKey(job)
  }

  noteEnd(job: StoredJob): void {
    if (job.given.unique?.until !== 'window') this.freeUniqueKey(job)
    const key = replaceKeyOf(job.queue, job.given)
    if (key && job.state === 'completed' && this.replaceKeys.get(key) === job) this.replaceKeys.delete(key)
  }

  /** Call it before the job waits again. A forced retry runs even an outdated payload. */
  noteRetry(job: StoredJob): void {
    job.isSuperseded = false
    if (isUnfinished(job)) return
    this.takeUniqueKey(job)
    const key = replaceKeyOf(job.queue, job.given)
    if (key && !this.replaceKeys.has(key)) this.replaceKeys.set(key, job)
  }

  private takeUniqueKey(job: StoredJob): void {
    const { unique } = job.given
    if (!unique || this.uniqueHolder(job.queue, job.given)) return
    const until = job.enqueuedAt + inMilliseconds(unique.window ?? Infinity, 'window')
    this.uniqueKeys.set(uniqueKeyOf(job), { job, until })
  }

  private freeUniqueKey(job: StoredJob): void {
    if (this.uniqueHolder(job.queue, job.given) === job) this.uniqueKeys.delete(uniqueKeyOf(job))
  }
}
