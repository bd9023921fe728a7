import type { JobDetails } from './jobs.js'

/** Which jobs `listJobs` yields. A job has to match every member. */
export interface JobFilter {
  /** Default: all queues. */
  queue?: string | undefined
  type?: string | undefined
  state?: JobDetails['state'] | undefined
  tag?: string | undefined
  /** The id of a job. Its direct children match, and its follow-ups do not. */
  parent?: string | undefined
  /** Needs `queue`. The unfinished jobs of this sequence match, and so does a dead one that blocks it, in order. */
  sequence?: string | undefined
  /** Needs `queue`, and no `sequence`. The jobs with this limit key match, running ones first. */
  key?: string | undefined
  /** The jobs that ended at or after this time match. Text is an RFC 3339 time. */
  endedAfter?: Date | string | undefined
  /** The jobs that ended before this time match. */
  endedBefore?: Date | string | undefined
}

/** A job as `listJobs` finds it. A payload that QStash has redacted is the text `'REDACTED'`. */
export interface ListedJob<Payload = unknown>
  extends Omit<JobDetails<Payload>, 'children' | 'attempts' | 'trace' | 'progress' | 'startBy' | 'oneAtATime'> {
  tags: string[]
  /** Null unless the job is dead or retrying. */
  lastError: { class: string; message: string } | null
}
