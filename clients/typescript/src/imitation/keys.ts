import type { TimeSpan } from '../api/time.js'
import { isBlocking, isOneAtATime, isReleased, isUnfinished, keyIn, replaceKeyOf } from './job.js'
import { sequenceOf, yieldsToNewer, type StoredJob } from './job.js'
import type { NewJob } from './options.js'
import { Refusal } from './imitation.js'
import { isJobName } from '../jobs/jobs.js'
import type { Answer } from '../transport/platform.js'
import { inMilliseconds } from '../common/time.js'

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

  /** Calls `enqueue` unless the key is known for this queue and type, and returns the key's first answer. */
  once(queue: string, key: string, given: NewJob, keyFor: TimeSpan, enqueue: () => Answer): Answer {
    const [name, body] = [keyIn(queue, given.type, key), JSON.stringify(given)]
    const first = this.idempotencyKeys.get(name)
    if (first && this.now() < first.until) {
      if (first.body === body) return first.answer
      throw new Refusal(422, 'idempotency_key_reused', 'This Idempotency-Key was already used with a different body.')
    }
    const answer = enqueue()
    this.idempotencyKeys.set(name, { body, answer, until: this.now() + inMilliseconds(keyFor, 'keyFor') })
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
    if (isUnfinished(job)) return yieldsToNewer(job)
    if (isBlocking(job)) return false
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
    if (job.given.unique?.until !== 'window' && !isBlocking(job)) this.freeUniqueKey(job)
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
//
// The jobs of one `debounce` or `replace` key form an implicit sequence. As on a node, a change only marks its sequence
// as touched, and `admit` is the one place that lets a job in.

/** Milliseconds from a cancellation to the end of its hold. A lease never expires here, so it sets no earlier end. */
const holdTime = { min: 2000, max: 600_000 }

/** Keeps a sequence shut after its first job was cancelled. */
interface Hold {
  id: string
  token: string | undefined
  since: number
  until: number
}

/** What the sequences need from the store of jobs. */
interface SequenceHost {
  now(): number
  isTooLate(job: StoredJob): boolean
  cancel(job: StoredJob, reason: StoredJob['cancelReason']): void
  /** Its `isBehind` has changed. */
  noteChange(job: StoredJob): void
}

/** No sequence has the empty key, so a job without one finds no line. */
const lineNameOf = (job: StoredJob): string =>
  replaceKeyOf(job.queue, job.given) ?? keyIn(job.queue, sequenceOf(job)?.key ?? '')

/** The order of an implicit sequence: the job that has been let in, and then the oldest. */
const byAdmissionAndId = (a: StoredJob, b: StoredJob): number =>
  Number(a.isBehind) - Number(b.isBehind) || (a.id < b.id ? -1 : 1)

export class ImitatedSequences {
  private readonly host: SequenceHost
  /** The unfinished jobs of each sequence in order, after a dead one that blocks them. No set is empty. */
  private readonly lines = new Map<string, Set<StoredJob>>()
  /** By the name of their line. No list is empty. */
  private readonly holds = new Map<string, Hold[]>()
  /** No hold ends before this time. */
  private nextHoldEnd = Infinity
  private readonly touched = new Set<string>()

  constructor(host: SequenceHost) {
    this.host = host
  }

  list(queue: string, key: string): StoredJob[] {
    return [...this.lines.get(keyIn(queue, key)) ?? []]
  }

  /** What lists and details show. */
  standingOf(job: StoredJob): object {
    const name = lineNameOf(job)
    const [first] = this.holds.get(name) ?? this.lines.get(name) ?? []
    return { sequence: sequenceOf(job), behind: job.isBehind ? first!.id : undefined }
  }

  /** Whether its sequence has gone on without it. That never applies to an implicit one. */
  isOvertaken(job: StoredJob): boolean {
    return Boolean(job.given.sequence) && !this.lines.get(lineNameOf(job))?.has(job)
  }

  /** Whether a newer job with its `debounce` or `replace` key is in line. */
  isOutdated(job: StoredJob): boolean {
    return isOneAtATime(job) && [...this.lines.get(lineNameOf(job)) ?? []].some(other => other.id > job.id)
  }

  /** Puts a new or retried job in line, unless it still has its place. */
  maybeJoin(job: StoredJob): void {
    const name = lineNameOf(job)
    const line = this.lines.get(name) ?? new Set()
    if (line.has(job) || !job.given.sequence && !isOneAtATime(job)) return

    job.isBehind = line.size > 0 || this.holds.has(name)
    this.lines.set(name, line.add(job))
    this.touched.add(name)
    if (isOneAtATime(job)) this.sortLine(name)
  }

  /** Call it after each change of a job's state or `runAt`. */
  noteChange(job: StoredJob): void {
    const name = lineNameOf(job)
    const line = this.lines.get(name)
    if (!line?.has(job)) return
    this.touched.add(name)
    if (job.state === 'waiting' || job.state === 'leased' || isBlocking(job)) return

    job.isBehind = false
    line.delete(job)
    if (!line.size) this.lines.delete(name)
  }

  /** Call it before a job is cancelled by hand. One that is first in line counts even if it has not been let in. */
  maybeHold(job: StoredJob): void {
    const name = lineNameOf(job)
    const [first] = this.lines.get(name) ?? []
    if (first !== job) return

    const since = this.host.now()
    const until = since + (job.state === 'leased' ? holdTime.max : holdTime.min)
    const holds = this.holds.get(name) ?? []
    holds.push({ id: job.id, token: job.token, since, until })
    this.holds.set(name, holds)
    this.nextHoldEnd = Math.min(this.nextHoldEnd, until)
  }

  /** The handler with this token has stopped. */
  shortenHold(job: StoredJob, token: string): void {
    const hold = this.holds.get(lineNameOf(job))?.find(each => each.id === job.id && each.token === token)
    if (!hold) return
    hold.until = hold.since + holdTime.min
    this.nextHoldEnd = Math.min(this.nextHoldEnd, hold.until)
  }

  endHoldsOf(job: StoredJob): void {
    this.keepHolds(lineNameOf(job), hold => hold.id !== job.id)
  }

  /** Ends the holds that are due, and lets in the first job of each touched sequence. */
  admit(): void {
    this.endDueHolds()
    // The loop also visits the names that it adds again.
    for (const name of this.touched) {
      this.touched.delete(name)
      const [first, second] = this.lines.get(name) ?? []
      if (first?.isBehind) this.maybeLetIn(first, name)
      else if (first && second && isOneAtATime(first)) this.reviewFirst(first, second)
    }
  }

  private endDueHolds(): void {
    const now = this.host.now()
    if (now < this.nextHoldEnd) return
    for (const name of this.holds.keys()) this.keepHolds(name, hold => hold.until > now)
    this.nextHoldEnd = [...this.holds.values()].flat().reduce((end, hold) => Math.min(end, hold.until), Infinity)
  }

  private keepHolds(name: string, isKept: (hold: Hold) => boolean): void {
    const kept = this.holds.get(name)?.filter(isKept) ?? []
    if (kept.length) this.holds.set(name, kept)
    else if (this.holds.delete(name)) this.touched.add(name)
  }

  /** The job keeps its `runAt`, and so the place of its enqueue or of its delay's end. */
  private maybeLetIn(job: StoredJob, name: string): void {
    if (this.holds.has(name)) return
    if (this.host.isTooLate(job)) return this.host.cancel(job, 'expired')
    job.isBehind = false
    this.host.noteChange(job)
  }

  /** The first job of an implicit sequence gives way to an older one until it starts, and may be replaced later. */
  private reviewFirst(first: StoredJob, second: StoredJob): void {
    if (first.token) {
      if (this.isOutdated(first) && this.isReplaceable(first)) this.host.cancel(first, 'replaced')
    } else if (second.id < first.id) {
      first.isBehind = true
      this.sortLine(lineNameOf(first))
      this.host.noteChange(first)
    }
  }

  /** A job with steps runs to its end, unless it sleeps or waits for a notification, which may take days. */
  private isReplaceable(job: StoredJob): boolean {
    if (job.state !== 'waiting' || job.runAt <= this.host.now()) return false
    const steps = job.steps.list()
    const waits = steps.filter(step => step.state === 'waiting')
    return !steps.length || isReleased(job) && waits.length > 0 && !waits.some(wait => wait.children)
  }

  private sortLine(name: string): void {
    this.lines.set(name, new Set([...this.lines.get(name)!].sort(byAdmissionAndId)))
  }
}
