import { describe, isLeaseOver, isPassing } from '../common/failures.js'
import { resultMax } from './results.js'
import { after, clock, stopTimer, type Timer } from '../common/time.js'
import { plainJSON } from '../common/values.js'

// ---- The progress of a run ----
//
// Only the newest value counts, so a handler may report as often as it likes. One request is under way at a time, or an
// older value could overtake a newer one. A report that is not kept never fails a job.

/** Milliseconds from the start of one request to that of the next. */
export const progressInterval = 1000

interface ProgressSettings {
  /** Without an interval, no timer is set. */
  interval: number
  send(value: unknown): Promise<unknown>
  /** A node has answered that the job is cancelled, or is no longer this run's. */
  onLeaseEnd(): void
  warn(text: string, topic: string): void
}

export class ProgressReports {
  private readonly settings: ProgressSettings
  /** The JSON of the newest value, unless that has been sent. */
  private unsent: string | undefined
  private sending: Promise<void> | undefined
  private sentAt = -Infinity
  private timer: Timer | undefined
  private hasEnded = false

  constructor(settings: ProgressSettings) {
    this.settings = settings
  }

  /** The handler's `job.progress`. */
  readonly report = (value: unknown): void => {
    if (this.hasEnded) return
    try {
      const text = plainJSON(value) ?? 'null'
      if (new TextEncoder().encode(text).length > resultMax) throw new Error('it has more than 64 KiB')
      this.unsent = text
    } catch (error) {
      return this.warnOfLoss(error)
    }
    this.maybeSend()
  }

  /** Sends the newest value without waiting for its turn. Undefined: there is nothing to wait for. */
  flush(): Promise<void> | undefined {
    if (this.sending) return this.sending.then(() => this.sendNow())
    return this.sendNow()
  }

  /** Sends the last value, and ignores later ones. */
  end(): Promise<void> | undefined {
    this.hasEnded = true
    stopTimer(this.timer)
    return this.flush()
  }

  private maybeSend(): void {
    if (this.hasEnded || this.sending || this.unsent === undefined) return
    const left = this.sentAt + this.settings.interval - clock()
    if (left <= 0) return void this.sendNow()
    this.timer ??= after(left, () => {
      this.timer = undefined
      this.maybeSend()
    })
  }

  private sendNow(): Promise<void> | undefined {
    const text = this.unsent
    if (this.sending || text === undefined) return this.sending
    this.unsent = undefined
    this.sentAt = clock()
    this.sending = this.deliver(text).then(() => {
      this.sending = undefined
      this.maybeSend()
    })
    return this.sending
  }

  private async deliver(text: string): Promise<void> {
    try {
      await this.settings.send(JSON.parse(text))
    } catch (error) {
      if (isPassing(error)) this.unsent ??= text
      else if (!isLeaseOver(error)) this.warnOfLoss(error)
      else if (!this.hasEnded) this.settings.onLeaseEnd()
    }
  }

  private warnOfLoss(error: unknown): void {
    this.settings.warn(`the progress of a job is not kept: ${describe(error).message}`, 'progress')
  }
}
