import type { JobLog, LogLine } from '../api/logs.js'
import { lineBytesOf, logBytesMax, type LineBatch } from '../jobs/log.js'

// ---- The log of one job in the imitated node (docs/history.md) ----

const storedBytesOf = ({ text, fields, step }: LogLine): number => lineBytesOf(text, JSON.stringify(fields), step)

export class ImitatedLog {
  private readonly lines: JobLog['lines'] = []
  private bytes = 0
  private next = 0
  /** `first`: the number that the lease's first line has in the whole log. */
  private lease = { first: 0, attempt: 0, startedAt: '' }

  beginLease(attempt: number, now: number): void {
    this.lease = { first: this.next, attempt, startedAt: new Date(now).toISOString() }
  }

  append(batch: LineBatch | undefined): void {
    const { first, ...run } = this.lease
    batch?.lines.forEach((line, index) => {
      const number = first + batch.from + index
      if (number < this.next) return
      this.lines.push({ number, ...run, ...line })
      this.bytes += storedBytesOf(line)
      this.next = number + 1
    })
    while (this.bytes > logBytesMax) this.bytes -= storedBytesOf(this.lines.shift()!)
  }

  page(from = 0): Omit<JobLog, 'state'> {
    const lines = this.lines.filter(line => line.number >= from)
    return { lines, next: this.next, dropped: this.next - this.lines.length }
  }
}
