import type { TimeSpan } from './api-time.js'
import { isOutdated, isUnfinished, keyIn, replaceKeyOf, sequenceOf, type StoredJob } from './imitated-job.js'
import type { NewJob } from './imitated-options.js'
import { Refusal } from './imitation.js'
import { isJobName } from './jobs.js'
import type { Answer } from './platform.js'
import { inMilliseconds } from './time.js'

// ---- Idempotency keys, and those of `unique`, `debounce` and `replace`, in the imitated node (docs/jobs.md) ----

const uniqueKeyOf = ({ queue, given }: StoredJob): string => keyIn(queue, given.type, given.unique!.key)

export function checkIdempotencyKey(key: string, code: string): void {
  if (!isJobName(key)) throw new Refusal(422, code, 'An Idempotency-Key has 1 to 512 bytes.')
}

export class ImitatedKeys {
  private readonly now: () => number
  /** `until`: the end of a window, and else infinite. */
  private readonly uniqueKeys = new Map<string, { job: StoredJob; until: number }>()
  /** The newest job of each key, unless it has completed. */
  private readonly replaceKeys = new Map<string, StoredJob>()
  private readonly idempotencyKeys = new Map<string, { body: string; answer: Answer; until: number }>()

  constructor(now: () => number) {
    this.now = now
  }

  /** Calls `enqueue` unless the key is known in this queue, and returns the key's first answer. */
  once(queue: string, key: string, body: string, keyFor: TimeSpan, enqueue: () => Answer): Answer {
    const first = this.idempotencyKeys.get(keyIn(queue, key))
    if (first && this.now() < first.until) {
      if (first.body === body) return first.answer
      throw new Refusal(422, 'idempotency_key_reused', 'This Idempotency-Key was already used with a different body.')
    }
    const answer = enqueue()
    this.idempotencyKeys.set(keyIn(queue, key), { body, answer, until: this.now() + inMilliseconds(keyFor, 'keyFor') })
    return answer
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

// ---- The sequences of the imitated node (docs/sequences.md) ----

export class ImitatedSequences {
  /** The unfinished jobs of each sequence in order, after a dead one that blocks them. No set is empty. */
  private readonly lines = new Map<string, Set<StoredJob>>()

  list(queue: string, key: string): StoredJob[] {
    return [...this.lines.get(keyIn(queue, key)) ?? []]
  }

  /** The first job of this job's sequence. */
  firstOf(job: StoredJob): StoredJob | undefined {
    const [first] = this.lines.get(this.nameOf(job)) ?? []
    return first
  }

  /** What lists and details show. */
  standingOf(job: StoredJob): object {
    return { sequence: sequenceOf(job), behind: job.isBehind ? this.firstOf(job)!.id : undefined }
  }

  /** Whether its sequence has gone on without it. */
  isOvertaken(job: StoredJob): boolean {
    return Boolean(job.given.sequence) && !this.lines.get(this.nameOf(job))?.has(job)
  }

  /** Puts a new or retried job at the end, unless it still has its place. */
  maybeJoin(job: StoredJob): void {
    if (!this.isOvertaken(job)) return
    const line = this.lines.get(this.nameOf(job)) ?? new Set()
    job.isBehind = line.size > 0
    this.lines.set(this.nameOf(job), line.add(job))
  }

  /** Returns whether the first place has become free. */
  noteEnd(job: StoredJob): boolean {
    const line = this.lines.get(this.nameOf(job))
    if (!line || job.state === 'dead' && sequenceOf(job)!.onDead === 'block') return false

    const wasFirst = !job.isBehind
    job.isBehind = false
    line.delete(job)
    if (!line.size) this.lines.delete(this.nameOf(job))
    return wasFirst
  }

  /** No sequence has the empty key, so a job without one finds no line. */
  private nameOf(job: StoredJob): string {
    return keyIn(job.queue, sequenceOf(job)?.key ?? '')
  }
}
