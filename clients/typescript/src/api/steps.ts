import type { ChildCounts, ChildJob } from './jobs.js'
import type { TimeSpan } from './time.js'

/** When a wait ends: after a time span, at a `Date`, or at an RFC 3339 time, which is how a `Date` in a payload arrives. */
export type Deadline = TimeSpan | Date | `${number}-${number}-${number}T${string}`

/** How a `step.try` has ended. */
export type Tried<Result> =
  | { value: Result; failure?: undefined }
  | { value?: undefined; failure: { name: string; message: string } }

/**
 * Lets a job remember what it has done, and wait. After each wait or failure the handler starts from the top, so code
 * outside steps runs again. Steps are matched by name: use each name once.
 */
export interface Steps {
  /**
   * Calls `work` and saves its result, or returns the result that is already saved. A step that is cut off runs again
   * with the same `key`, so pass that on as an idempotency key. An error fails the attempt, even if you catch it.
   *
   * Results travel as JSON, up to 1 MiB; a `Date`, `bigint`, `Map` or `Set` comes back as such.
   *
   * @example const payment = await step.run('charge', key => charge(booking, key))
   */
  run<Result>(name: string, work: (key: string) => Result | PromiseLike<Result>): Promise<Result>
  /**
   * Like `run`, but returns a `failure` once `work` throws a `Discard` or fails the last of its `attempts` (the job's,
   * unless you give fewer). That outcome is saved, so every run takes the same branch. A step that fails for every job
   * raises the alert `only-failing`.
   *
   * @example if ((await step.try('confirm', confirm)).failure) await step.run('refund', refund)
   */
  try<Result>(
    name: string, work: (key: string) => Result | PromiseLike<Result>, options?: { attempts?: number }
  ): Promise<Tried<Result>>
  /** Ends this run of the handler. The job continues at a date, or after a time span. */
  sleep(name: string, until: Deadline): Promise<void>
  /**
   * Like `sleep`, but ends early with the data of a `notifyJob` for this name. `null`: the wait has run out.
   * A notification that came before the wait began counts, unless `until` is a date and it came after that.
   *
   * @example const review = await step.waitFor<Review>('review', '3d')
   */
  waitFor<Data = unknown>(name: string, until: Deadline): Promise<{ data: Data } | null>
  /**
   * Waits for the earliest notification of 1 to 16 `events`, which may have come before the wait began, but not after
   * its date. `null`: the wait ran out. `name` names the wait, and is not one of the events.
   *
   * @example const decision = await step.waitForAny('decision', ['approved', 'rejected'], '3d')
   */
  waitForAny<Data = unknown, Name extends string = string>(
    name: string, events: readonly Name[], until: Deadline): Promise<{ event: Name; data: Data } | null>
  /**
   * Enqueues up to 1,000 children and saves this step, both or neither, so no later run adds them again. For more,
   * spawn pages under different names. Not for ordered queues. If `jobs` is a function, it is called only while the
   * step is not saved, so later runs do not repeat its query.
   *
   * @example await step.spawn('pay', ids.map(id => ({ type: 'payout', payload: id })))
   */
  spawn(
    name: string, jobs: readonly ChildJob[] | (() => readonly ChildJob[] | PromiseLike<readonly ChildJob[]>)
  ): Promise<{ count: number }>
  /**
   * Waits until all children so far have ended, and counts them. `null`: the wait has run out.
   *
   * @example const counts = await step.join('all paid', '1d')
   */
  join(name: string, until: Deadline): Promise<ChildCounts | null>
}
