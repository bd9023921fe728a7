import type { JobDetails } from './jobs.js'

export type LogLevel = 'debug' | 'info' | 'warning' | 'error'

/** What one call of `job.log` has left. */
export interface LogLine {
  /** An RFC 3339 time, by the worker's clock. */
  time: string
  level: LogLevel
  text: string
  fields?: any
  /** The step that was running. */
  step?: string
  /** The text has lost its end, or the fields were left out. */
  cut?: boolean
}

/** What `getJobLog` returns. */
export interface JobLog {
  /** Oldest first. `number` counts from 0, with the dropped lines. `startedAt`: when the line's run began. */
  lines: (LogLine & { number: number; attempt: number; startedAt: string })[]
  /** The `from` for the lines that come later. */
  next: number
  /** How many lines of the whole log are gone. */
  dropped: number
  state: JobDetails['state']
}
