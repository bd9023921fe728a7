import { describe, isLeaseOver, isPassing } from '../common/failures.js'
import type { LineBatch, RunLog } from './log.js'
import { smallValueMax } from './results.js'
import { after, clock, stopTimer, type Timer } from '../common/time.js'
import { plainJSON } from '../common/values.js'

// ---- The progress of a run ----
//
// Only the newest value counts, so a handler may report as often as it likes. One request is under way at a time, or an
// older value could overtake a newer one. A report that is not kept never fails a job.
//
// The lines of the log share these requests. They cause one only if no other request has taken them for an interval.

/** Milliseconds from the start of one request to that of the next. */
export const progressInterval = 1000

interface ProgressSettings {
  /** Without an interval, no timer is set. */
  interval: number
  log: RunLog
  /** `report` has `progress`, `log` or both. */
  send(report: object): Promise<unknown>
  /** A node has answered that the job is cancelled, or is no longer this run's. */
  onLeaseEnd(): void
  warn(text: string, topic: string): void
}

export class ProgressReports {
  private readonly settings: ProgressSettings
  /** The JSON of the newest value, unless that has been sent. */
  private unsent: string | undefined
  private sending: Promise<void> | undefined
  private readonly startedAt = clock()
  private sentAt = -Infinity
  private timer: Timer | undefined
  private hasEnded = false

  constructor(settings: ProgressSettings) {
    this.settings = settings
    settings.log.onWaiting = () => this.maybeSend()
  }

  /** The handler's `job.progress`. */
  readonly report = (value: unknown): void => {
    if (this.hasEnded) return
    try {
      const text = plainJSON(value) ?? 'null'
      if (new TextEncoder().encode(text).length > smallValueMax) throw new Error('it has more than 64 KiB')
      this.unsent = text
    } catch (error) {
      return this.warnOfLoss(error)
    }
    this.maybeSend()
  }

  /** Sends the newest value without waiting for its turn. Undefined: there is nothing to wait for. */
  flush(withLines = false): Promise<void> | undefined {
    if (this.sending) return this.sending.then(() => this.sendNow(withLines))
    return this.sendNow(withLines)
  }

  /** Sends the last value, and ignores later values and lines. `withLines`: no settlement is going to take the log. */
  end(withLines: boolean): Promise<void> | undefined {
    this.hasEnded = true
    this.settings.log.close()
    stopTimer(this.timer)
    return this.flush(withLines)
  }

  private maybeSend(): void {
    const { interval, log } = this.settings
    const linesSince = interval ? log.waitingSince : Infinity
    if (this.hasEnded || this.sending || this.unsent === undefined && linesSince === Infinity) return
    const left = Math.max(this.sentAt, this.unsent === undefined ? linesSince : -Infinity) + interval - clock()
    // A run that has just begun may not know yet that it is a replay.
    if (left <= 0) return void this.sendNow(linesSince < Infinity && clock() >= this.startedAt + interval)
    this.timer ??= after(left, () => {
      this.timer = undefined
      this.maybeSend()
    })
  }

  private sendNow(withLines: boolean): Promise<void> | undefined {
    if (this.sending) return this.sending
    const text = this.unsent
    const lines = withLines ? this.settings.log.member() : {}
    if (text === undefined && !lines.log) return undefined
    this.unsent = undefined
    this.sentAt = clock()
    this.sending = this.deliver(text, lines).then(() => {
      this.sending = undefined
      this.maybeSend()
    })
    return this.sending
  }

  private async deliver(text: string | undefined, lines: { log?: LineBatch }): Promise<void> {
    try {
      await this.settings.send({ ...text !== undefined && { progress: JSON.parse(text) }, ...lines })
    } catch (error) {
      if (isPassing(error)) return void (this.unsent ??= text)
      if (!isLeaseOver(error)) this.warnOfLoss(error, text === undefined ? 'log' : 'progress')
      else if (!this.hasEnded) this.settings.onLeaseEnd()
    }
    this.settings.log.confirm(lines)
  }

  private warnOfLoss(error: unknown, subject = 'progress'): void {
    this.settings.warn(`the ${subject} of a job is not kept: ${describe(error).message}`, subject)
  }
}
