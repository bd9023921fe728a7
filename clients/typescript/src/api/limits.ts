import type { TimeSpan } from './time.js'

/** The numbers of a limit key. */
export interface LimitNumbers {
  /** Jobs that run at the same time. */
  concurrency?: number
  /** What the jobs that start within any period of this length may cost together. */
  rate?: { count: number; per: TimeSpan }
}

export interface JobLimit extends LimitNumbers {
  key: string
  /** How much of the key's rate each start spends, such as an estimate of tokens. It is rounded up. Default: 1. */
  cost?: number
}

/** A member that is left out stays as it is. `null` lets the jobs' own number apply again. */
export interface LimitChange {
  concurrency?: number | null | undefined
  rate?: { count: number; per: TimeSpan } | null | undefined
  paused?: boolean | undefined
}

/** A limit key as `getLimit` finds it, with the numbers in force. Times are text. */
export interface LimitDetails extends LimitNumbers {
  key: string
  paused: boolean
  /** The numbers of its newest job. */
  fromJobs: LimitNumbers
  /** What `setLimit` or an operator has set, with the author and the time of the last change. */
  override?: LimitNumbers & { paused: boolean; by: string; at: string }
  running: number
  ready: number
  held: number
  /** The count of held jobs has stopped early. */
  moreHeld?: boolean
  /** With a rate: how much of it is used. */
  spent?: number
  /** That of its oldest held job. */
  longestWait: string | null
  lastStartAt?: string
  heldBy: 'pause' | 'concurrency' | 'rate' | null
  /** When the rate has room for the next job. */
  heldUntil?: string
}
