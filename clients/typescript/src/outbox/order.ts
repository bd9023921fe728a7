import { timeOf } from '../common/time.js'
import { jobDefaults } from '../imitation/options.js'
import { typedTag } from '../jobs/jobs.js'
import { fitsTraceHeader } from '../tracing/tracing.js'
import { ownTagPrefix } from './rows.js'
import { compareSeqs, sequenceMark, type OutboxPage, type OutboxRow } from './table.js'

// ---- Which rows of an outbox may be sent ----
//
// A row waits for the earlier rows of its line. A call waits for the earlier rows of its queue that have its tag, and
// later rows with that tag wait for the call. Parked rows count too.
//
// The database finds the first row of a line, but it cannot search for tags. So while the table has calls, a pass
// remembers the tags of the rows that it leaves. That is not enough beyond the first page: a transaction can commit
// between two pages, and the pass then sees its later rows without its earlier ones. The highest `seq` at the start of
// the pass would not tell, as it may be that of a younger transaction. So beyond the first page, a row with tags must
// have been seen by an earlier pass. Whatever has to come before it was committed by then, and this pass has met it.

/** A sweep remembers so many tags of rows that are left, and so many rows. Beyond that, rows with tags wait. */
const rememberedMax = 200_000

export interface RowToSend extends OutboxRow {
  members: Record<string, any>
  /** Its kind, or the empty text for a job. */
  call: string
  /** Names it in a warning. */
  subject: string
  queue: string
  /** The application's tags by which it is ordered, each with its queue. */
  tags: string[]
  isExpired: boolean
}

/** Members of a JSON object, or none. A node has the last word on a row, and a proxy may answer anything. */
export function membersOf(text: string): Record<string, any> {
  try {
    return Object(JSON.parse(text))
  } catch {
    return {}
  }
}

export function rowToSendOf(row: OutboxRow): RowToSend {
  const members = row.body ? membersOf(row.body) : {}
  const { call = '', type, queue = jobDefaults.queue, startBy, tag, key } = members
  const ofJob = [members.tags ?? []].flat().map(String).filter(tag => tag !== typedTag)
  // The outbox's own tag is a job's last. One of the application's may begin in the same way.
  if (ofJob.at(-1)?.startsWith(ownTagPrefix)) ofJob.pop()
  const tags = call === 'invalidate' ? [] : call ? [tag] : ofJob
  return {
    ...row, members, call, queue, trace: row.trace && fitsTraceHeader(row.trace) ? row.trace : null,
    subject: call ? `call '${call}' of '${tag ?? key}'` : `job '${type}'`,
    tags: tags.map(each => `${queue}\n${each}`), isExpired: timeOf(startBy) <= Date.now(),
  }
}

/** Those of some rows that are not sent yet. */
class UnsentTags {
  private readonly ofJobs = new Set<string>()
  private readonly ofCalls = new Set<string>()

  get size(): number {
    return this.ofJobs.size + this.ofCalls.size
  }

  add({ call, tags }: RowToSend): void {
    for (const tag of tags) (call ? this.ofCalls : this.ofJobs).add(tag)
  }

  holdUp({ call, tags }: RowToSend): boolean {
    return tags.some(tag => this.ofCalls.has(tag) || call && this.ofJobs.has(tag))
  }
}

/** Ends before a `unique` job that follows a cancellation, which may free its key under any tag. */
export function chooseRound(picked: RowToSend[], unsent: RowToSend[]): RowToSend[] {
  const cancel = unsent.find(row => row.call === 'cancel' && compareSeqs(row.seq, picked[0]!.seq) >= 0)
  const end = cancel ? picked.findIndex(row => row.members.unique && compareSeqs(row.seq, cancel.seq) > 0) : -1
  return end < 0 ? picked : picked.slice(0, end)
}

/** One sweep's memory of the rows before its page. */
export class OutboxOrder {
  private left = new UnsentTags()
  private knowsAllLeft = true
  /** The rows with tags that have been listed and not sent. A pass lists no row twice. */
  private readonly seen = new Set<string>()

  beginPass(): void {
    this.left = new UnsentTags()
    this.knowsAllLeft = true
  }

  noteSkippedRows(): void {
    this.knowsAllLeft = false
  }

  /** Those of a page's unsent rows that wait for no other. */
  pickRows(page: OutboxPage, unsent: RowToSend[]): RowToSend[] {
    const lines = new Set<string | null>()
    const earlier = new UnsentTags()
    return unsent.filter(row => {
      const isPicked = row.isSendable && !lines.has(row.line) && !this.waitsForTag(page, row, earlier)
      if (row.line && (!row.isParked || row.line.startsWith(sequenceMark))) lines.add(row.line)
      if (page.hasCalls) earlier.add(row)
      return isPicked
    })
  }

  private waitsForTag(page: OutboxPage, row: RowToSend, earlier: UnsentTags): boolean {
    if (!page.hasCalls || !row.tags.length) return false
    const isKnown = page.isFirst || this.knowsAllLeft && this.seen.has(row.seq)
    return !isKnown || earlier.holdUp(row) || this.left.holdUp(row)
  }

  /** Returns the lowest `seq` of the rows that only another pass can judge, if there are any. */
  endPage(page: OutboxPage, unsent: RowToSend[]): string | undefined {
    if (!page.hasCalls) {
      this.knowsAllLeft &&= !unsent.length
      return undefined
    }

    const unsentSeqs = new Set(unsent.map(row => row.seq))
    for (const { seq } of page.rows) if (!unsentSeqs.has(seq)) this.seen.delete(seq)
    const unseen = unsent.filter(row => row.tags.length && !this.seen.has(row.seq))
      .slice(0, rememberedMax - this.seen.size)
    for (const { seq } of unseen) this.seen.add(seq)

    this.knowsAllLeft &&= this.left.size < rememberedMax
    if (this.knowsAllLeft) for (const row of unsent) this.left.add(row)
    return page.isFirst ? undefined : unseen.find(row => row.isSendable)?.seq
  }
}
