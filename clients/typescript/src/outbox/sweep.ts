import { TribeError } from '../api.js'
import { problemOf, type Connection } from '../transport/connection.js'
import { awaitsUpgrade } from '../jobs/jobs.js'
import { traceHeaderName } from '../tracing/tracing.js'
import { performCall, type AskForCall } from './calls.js'
import { chooseRound, membersOf, OutboxOrder, rowToSendOf, type RowToSend } from './order.js'
import { compareSeqs, type OutboxPage, type OutboxTable } from './table.js'

// ---- One sweep of an outbox ----
//
// A sweep sends the table's rows page by page, and deletes those that a node has stored. It holds no lock, so another
// process may send the same rows. That does no harm: a row's key makes a node ignore the repeat, and no row is sent
// before a node has those that come before it. Each pass starts at the beginning, as a lower `seq` can commit later.

/** Milliseconds that a node has for a page, and the characters that even a slow link carries in each further one. */
const pagePatience = 5000
const uploadRateMin = 50

/** A node will never take the row as it is. */
const parkingStatuses = [400, 413, 422]

/** After this many rows that it cannot send, a commit's flush turns to the newest. Or each would read a backlog. */
const passedOverMax = 300

/** A flush or a relay, for which a sweep goes on. */
export interface SweepCaller {
  wantsMore(): boolean
  followsCommit?: boolean
}

/** The outcomes of the rows of one page. */
interface PageOutcome {
  stored: RowToSend[]
  /** Their keys belong to other jobs. */
  dropped: RowToSend[]
  refused: { row: RowToSend; reason: string }[]
}

/** The bodies go in as they are, so that a key meets the same bytes here as in a single request. */
function batchBodyOf(rows: RowToSend[]): string {
  const traces = rows.some(row => row.trace) ? `,"traces":${JSON.stringify(rows.map(row => row.trace ?? ''))}` : ''
  return `{"jobs":[${rows.map(row => row.body)}],"keys":${JSON.stringify(rows.map(row => row.key))}${traces}}`
}

export class OutboxSweep {
  readonly callers = new Set<SweepCaller>()
  private readonly connection: Connection
  private readonly table: OutboxTable
  private readonly onSent: (count: number) => void
  private readonly controller = new AbortController()
  /** A row of each has to wait. Their later rows wait too, which keeps the order and spares the nodes. */
  private readonly heldQueues = new Set<string>()
  /** The kinds of call of which one has failed for a reason that the others would meet too, and no job would. */
  private readonly heldCalls = new Set<string>()
  private readonly order = new OutboxOrder()
  /** The `seq` of rows that have had their verdict, and that another relay has locked or ended. */
  private readonly leftToOthers = new Set<string>()
  private passedOver = 0
  /** No node answers, or the token is wrong, so no row can be sent. */
  private isCutOff = false
  private needsPass = false
  /** Where the first whole pass has ended. Newer rows cause no further pass, or a sweep might never end. */
  private lastSeq: string | undefined

  constructor(connection: Connection, table: OutboxTable, onSent: (count: number) => void) {
    this.connection = connection
    this.table = table
    this.onSent = onSent
  }

  isWanted(): boolean {
    if (this.isCutOff || this.controller.signal.aborted) return false
    for (const caller of this.callers) if (caller.wantsMore()) return true
    return false
  }

  /** Gives up the request that is under way, unless a caller still waits for it. */
  maybeAbort(): void {
    if (!this.isWanted()) this.controller.abort()
  }

  /** Rejects if the database fails. */
  async run(): Promise<void> {
    do {
      this.needsPass = false
      this.order.beginPass()
      for (let afterSeq: string | undefined = '0'; afterSeq && this.isWanted();) {
        afterSeq = await this.handlePage(afterSeq)
      }
    } while (this.needsPass && !this.hasSeenEnough())
  }

  private hasSeenEnough(): boolean {
    return this.passedOver >= passedOverMax && [...this.callers].every(caller => caller.followsCommit)
  }

  /** Returns the `seq` after which the pass goes on, unless it has ended. */
  private async handlePage(afterSeq: string): Promise<string | undefined> {
    const page = await this.table.readPage(afterSeq)
    const outcome: PageOutcome = { stored: [], dropped: [], refused: [] }
    const unsent = await this.sendPage(page, outcome)
    const endedCount = await this.recordOutcome(outcome)

    this.passedOver += unsent.length
    const unjudgedSeq = this.order.endPage(page, unsent)
    if (unjudgedSeq && (!this.lastSeq || compareSeqs(unjudgedSeq, this.lastSeq) <= 0)) this.needsPass = true
    return this.chooseNextPage(page, page.rows.at(-1)?.seq ?? afterSeq, endedCount)
  }

  private chooseNextPage(page: OutboxPage, endSeq: string, endedCount: number): string | undefined {
    if (page.isLast) {
      this.lastSeq ??= endSeq
      return undefined
    }
    if (!this.hasSeenEnough()) {
      // The first page needs no earlier pass, so stay on it while most of its rows go.
      const stays = page.hasCalls && page.isFirst && 2 * endedCount > page.rows.length
      this.needsPass ||= stays
      return stays ? undefined : endSeq
    }
    if (!page.tailSeq || compareSeqs(page.tailSeq, endSeq) <= 0 || endedCount) return endSeq
    this.order.noteSkippedRows()
    return page.tailSeq
  }

  /** Sends it in rounds, each with the rows that the last has freed. Returns the rows that are not sent. */
  private async sendPage(page: OutboxPage, outcome: PageOutcome): Promise<RowToSend[]> {
    let unsent = page.rows.map(rowToSendOf)
    const tried = new Set<RowToSend>()
    // A page that has been read gets at least one request.
    do {
      const picked = this.order.pickRows(page, unsent).filter(row => !tried.has(row) && !this.isHeld(row))
      if (!picked.length) break
      const chosen = chooseRound(picked, unsent)
      for (const row of chosen) tried.add(row)
      await this.sendRound(chosen, outcome)
      const sent = new Set([...outcome.stored, ...outcome.dropped])
      unsent = unsent.filter(row => !sent.has(row))
    } while (this.isWanted())
    return unsent
  }

  private isHeld({ seq, call, queue }: RowToSend): boolean {
    return this.leftToOthers.has(seq) || this.heldCalls.has(call) || call !== 'invalidate' && this.heldQueues.has(queue)
  }

  /** Jobs go first, so that a slow cache does not hold them up. */
  private async sendRound(rows: RowToSend[], outcome: PageOutcome): Promise<void> {
    const jobs = rows.filter(row => !row.call)
    const calls = rows.filter(row => row.call)
      .sort((first, second) => Number(first.call === 'invalidate') - Number(second.call === 'invalidate'))
    const singles = jobs.length > 1 && await this.sendBatch(jobs, outcome) ? calls : [...jobs, ...calls]

    for (const row of singles) {
      if (row !== (jobs[0] ?? calls[0]) && !this.isWanted()) break
      if (this.isHeld(row)) continue
      if (row.call) await this.sendCall(row, outcome)
      else this.judgeRow(row, await this.sendRow(row), outcome)
    }
  }

  private async sendCall(row: RowToSend, outcome: PageOutcome): Promise<void> {
    try {
      if (!await performCall(row.members, row.key, this.askForCall)) {
        this.connection.warn(`a ${row.subject} has found no unfinished job with that tag`, `outbox ${row.call}`)
      }
      if (row.call === 'invalidate') {
        const key = typeof row.members.key === 'string' ? row.members.key : undefined
        for (const forget of this.connection.invalidationListeners) forget(key)
      }
      outcome.stored.push(row)
    } catch (error) {
      if (!(error instanceof TribeError)) throw error
      this.judgeFailedCall(row, error, outcome)
    }
  }

  private readonly askForCall: AskForCall = async (method, path, body, wait = 0) => {
    const question = { ...body && { body }, patience: pagePatience, wait, insist: true, signal: this.controller.signal }
    const answer = await this.connection.ask(method, path, question)
    const members = membersOf(answer.text)
    if (answer.status >= 300 || answer.status !== 204 && !Object.keys(members).length) throw problemOf(answer)
    return members
  }

  private judgeFailedCall(row: RowToSend, error: TribeError, outcome: PageOutcome): void {
    const isInvalidation = row.call === 'invalidate'
    if (isInvalidation && error.status === 403) {
      const advice = "an invalidation needs a token with the role 'write' for its key"
      outcome.refused.push({ row, reason: `${error.message} (${advice})` })
    } else if (awaitsUpgrade(error) || isInvalidation && !parkingStatuses.includes(error.status)) {
      this.heldCalls.add(row.call)
      this.noteWaiting(error)
    } else {
      this.judgeRow(row, error, outcome)
    }
  }

  /** Returns false if a node has refused the batch as a whole, which may be the fault of one row. */
  private async sendBatch(rows: RowToSend[], outcome: PageOutcome): Promise<boolean> {
    const answer = await this.post('/v1/jobs/batch', batchBodyOf(rows), {})
    const { results } = answer instanceof TribeError ? { results: undefined } : membersOf(answer.text)
    if (Array.isArray(results) && results.length === rows.length) {
      const errors = results.map(Object).map(
        ({ id, status, problem }) => id ? undefined : problemOf({ status, text: JSON.stringify(problem) }))
      if (errors.some(awaitsUpgrade)) return false
      rows.forEach((row, index) => this.judgeRow(row, errors[index], outcome))
      return true
    }

    const error = answer instanceof TribeError ? answer : problemOf(answer)
    if (error.status >= 400 && error.status < 500 && ![401, 429].includes(error.status)) return false
    if (awaitsUpgrade(error)) return false
    for (const row of rows) this.holdQueue(row.queue, error)
    return true
  }

  /** Undefined: a node has the job. */
  private async sendRow({ key, body, trace }: RowToSend): Promise<TribeError | undefined> {
    // `fetch` would throw, as if the node were down.
    if (/[^ -~]/.test(key)) return new TribeError('The key has a character that no header can hold', 422, 'invalid_key')
    const headers = { 'Idempotency-Key': key, ...trace && { [traceHeaderName]: trace } }
    const answer = await this.post('/v1/jobs', body, headers)
    if (answer instanceof TribeError) return answer
    return answer.status < 300 && membersOf(answer.text).id ? undefined : problemOf(answer)
  }

  /** Returns the error if no node answers. */
  private async post(path: string, body: string, headers: Record<string, string>) {
    const wait = Math.floor(body.length / uploadRateMin)
    const question = { body, headers, patience: pagePatience, wait, insist: true, signal: this.controller.signal }
    return this.connection.ask('POST', path, question).catch(error => {
      if (error instanceof TribeError) return error
      throw error
    })
  }

  private judgeRow(row: RowToSend, error: TribeError | undefined, outcome: PageOutcome): void {
    if (!error) outcome.stored.push(row)
    else if (error.code === 'idempotency_key_reused') outcome.dropped.push(row)
    else if (parkingStatuses.includes(error.status)) outcome.refused.push({ row, reason: error.message })
    else this.holdQueue(row.queue, error)
  }

  private holdQueue(queue: string, error: TribeError): void {
    // That refusal concerns only the job's options.
    if (!awaitsUpgrade(error)) this.heldQueues.add(queue)
    this.noteWaiting(error)
  }

  private noteWaiting({ status, code, message }: TribeError): void {
    if (status === 0 || status === 401) this.isCutOff = true
    if (!this.controller.signal.aborted) this.connection.warn(`jobs wait in the outbox: ${message}`, `outbox ${code}`)
  }

  /** Returns how many rows have been parked or deleted here. */
  private async recordOutcome({ stored, dropped, refused }: PageOutcome): Promise<number> {
    const { warn } = this.connection
    for (const { subject } of stored.filter(row => row.isExpired)) {
      warn(`a ${subject} has waited in the outbox beyond its expiresIn, and will not run`)
    }
    for (const { subject } of dropped) {
      warn(`the outbox drops a ${subject}, because its idempotencyKey already belongs to a job that differs`)
    }

    const ended = stored.length || dropped.length ? await this.table.deleteRows(stored, dropped) : new Set<string>()
    this.onSent(stored.filter(row => ended.has(row.seq)).length)
    for (const { row, reason } of refused) {
      if (!await this.table.parkRow(row, reason)) continue
      ended.add(row.seq)
      // Unlike other warnings, each of these needs a person.
      console.warn(`Tribe: the outbox has parked row ${row.seq}, a ${row.subject}: ${reason}`)
    }

    for (const row of [...stored, ...dropped, ...refused.map(each => each.row)]) {
      if (!ended.has(row.seq)) this.leftToOthers.add(row.seq)
      // The next row of its line may have been committed meanwhile.
      else if (row.line) this.needsPass = true
    }
    return ended.size
  }
}
