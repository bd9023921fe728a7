import type { EnqueueOptions, JobToEnqueue } from '../api/jobs.js'
import type { TimeSpan } from '../api/time.js'

/**
 * Runs one PostgreSQL statement with the parameters `$1`, `$2` and so on. It gives the rows, or `{ rows }`.
 *
 * @example (sql, values) => pool.query(sql, values)
 * @example (sql, values) => prisma.$queryRawUnsafe(sql, ...values)
 */
export type OutboxQuery = (sql: string, values: (string | null)[]) => PromiseLike<unknown>

export interface OutboxSettings {
  /** Runs a statement outside any transaction, as a pool does. */
  query: OutboxQuery
  /** Bytes of a payload's JSON. Keep it equal to the nodes' `jobs.payloadMax`. Default: 1 MiB. */
  payloadMax?: number | undefined
}

export interface Flushed {
  /** Rows that this outbox has sent during the call. */
  sent: number
  /** Rows that are still to be sent. Counted only with the option `time`, and if the database answers. */
  waiting?: number
  /** Rows that a node has refused. Counted like `waiting`. */
  parked?: number
}

/** The jobs of a queue that have a tag. */
export interface TaggedJobs {
  queue: string
  tag: string
}

/** One value of the cache, or all those with a tag. */
export type CachedValues = { key: string } | { tag: string }

/** Jobs that wait in the table `tribe_outbox` of the application's own database. */
export interface Outbox {
  /**
   * Adds a job within the transaction of `query`, so the job exists only if that commits. It needs no node. It rejects
   * with a `TribeError` if a node would refuse the job; let that roll the transaction back.
   *
   * @example await outbox.enqueue((sql, values) => client.query(sql, values), 'welcome', { id })
   */
  enqueue<Payload>(query: OutboxQuery, type: string, payload: Payload, options?: EnqueueOptions): Promise<void>
  /** @example await outbox.enqueue(query, welcome.prepare({ id })) */
  enqueue(query: OutboxQuery, job: JobToEnqueue): Promise<void>
  /**
   * Notifies the jobs with a tag if and only if the transaction commits, also those that are still in the outbox.
   *
   * @example await outbox.notify(query, { queue: 'default', tag: `booking:${id}` }, 'cancelled')
   */
  notify(query: OutboxQuery, jobs: TaggedJobs, name: string, data?: unknown): Promise<void>
  /** Like `notify`, but cancels those jobs and their descendants. A job that is enqueued later is spared. */
  cancel(query: OutboxQuery, jobs: TaggedJobs): Promise<void>
  /** Deletes from the cache if and only if the transaction commits. */
  invalidate(query: OutboxQuery, values: CachedValues): Promise<void>
  /**
   * Sends the committed rows. It never rejects because of Tribe or the database: the rows wait for the next try.
   *
   * After a commit, pass no options. It then resolves within 250 ms, and goes on in the background for a few seconds.
   * On a schedule, pass the `time` that it may take. It then also reports the gauges of the alert `outbox-late`.
   */
  flush(options?: { time?: TimeSpan }): Promise<Flushed>
  /** Sends the rows that are left, and reports the gauges, until it is stopped. */
  relay(): { stop(): Promise<void> }
}
