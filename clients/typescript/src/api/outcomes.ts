import type { TimeSpan } from './time.js'
import { retryPauseOf } from '../common/time.js'

/** Thrown by a job's handler: the job has failed for good and is not tried again. */
export class Discard extends Error {
  override name = 'Discard'
  /** Survives a subclass's own name, and a bundle with two copies of this file. */
  readonly isDiscard = true
}

/** Thrown by a job's handler: the attempt has failed, and the next is due `after` some time, or else after the backoff. */
export class Retry extends Error {
  override name = 'Retry'
  /** In milliseconds. Like `isDiscard`, it marks the error in every copy of this file. */
  readonly tribeRetry: { after: number | undefined }

  constructor(options: { after?: TimeSpan; message?: string; cause?: unknown } = {}) {
    super(options.message ?? 'The job has asked for a retry', options)
    this.tribeRetry = { after: retryPauseOf(options) }
  }
}
