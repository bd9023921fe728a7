import { isUnfinished, keyIn, type StoredJob } from './imitated-job.js'
import type { NewJob } from './imitated-options.js'
import { inMilliseconds } from './time.js'

// ---- The keys of `unique`, `debounce` and `replace` in the imitated node (docs/jobs.md) ----

/** `debounce` and `replace` share their keys, which apply to one type. */
function replaceKeyOf(queue: string, { type, debounce, replace }: NewJob): string | undefined {
  const key = debounce?.key ?? replace
  return key ? keyIn(queue, type, key) : undefined
}

export class ImitatedKeys {
  private readonly now: () => number
  /** `until`: the end of a window, and else infinite. */
  private readonly uniqueKeys = new Map<string, { job: StoredJob; until: number }>()
  /** The newest job of each key, until it ends. */
  private readonly replaceKeys = new Map<string, StoredJob>()

  constructor(now: () => number) {
    this.now = now
  }

  uniqueHolder(queue: string, { unique }: NewJob): StoredJob | undefined {
    const held = unique && this.uniqueKeys.get(keyIn(queue, unique.key))
    return held && this.now() < held.until ? held.job : undefined
  }

  /** The job that gets the payload of this one, because it has the key and has never started. */
  replaceable(queue: string, given: NewJob): StoredJob | undefined {
    const job = this.replaceKeys.get(replaceKeyOf(queue, given) ?? '')
    return job?.attempts.length ? undefined : job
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
    if (key && this.replaceKeys.get(key) === job) this.replaceKeys.delete(key)
  }

  /** Call it before the job waits again. A retry by hand runs even an outdated payload. */
  noteRetry(job: StoredJob): void {
    job.isSuperseded = false
    if (!isUnfinished(job)) this.takeUniqueKey(job)
  }

  private takeUniqueKey(job: StoredJob): void {
    const { unique } = job.given
    if (!unique || this.uniqueHolder(job.queue, job.given)) return
    const until = job.enqueuedAt + inMilliseconds(unique.window ?? Infinity, 'window')
    this.uniqueKeys.set(keyIn(job.queue, unique.key), { job, until })
  }

  private freeUniqueKey(job: StoredJob): void {
    if (this.uniqueHolder(job.queue, job.given) === job) this.uniqueKeys.delete(keyIn(job.queue, job.given.unique!.key))
  }
}
