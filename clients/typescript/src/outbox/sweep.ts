import { TribeError } from '../api.js'
import { problemOf, type Connection } from '../transport/connection.js'
import { jobDefaults } from '../imitation/options.js'
import { awaitsUpgrade } from '../jobs/jobs.js'
import type { OutboxRow, OutboxTable } from './table.js'
import { timeOf } from '../common/time.js'
import { fitsTraceHeader, traceHeaderName } from '../tracing/tracing.js'

// ---- One sweep of an outbox ----
//
// A sweep sends the table's rows page by page, and deletes those that a node has stored. It holds no lock, so another
// process may send the same rows. That does no harm: a row's key makes a node ignore the repeat, and the next row of a
// line is not read before the first is gone. Each sweep starts at the beginning, as a lower `seq` can commit later.

/** Milliseconds that a node has for a page, and the characters that even a slow link carries in each further one. */
const pagePatience = 5000
const uploadRateMin = 50

/** A node will never take the row as it is. */
const parkingStatuses = [400, 413, 422]

/** A flush or a relay, for which a sweep goes on. */
export interface SweepCaller {
  /** `passedOver`: the rows that the sweep has had to leave so far. */
  wantsMore(passedOver: number): boolean
}

interface RowToSend extends OutboxRow {
  type: string
  queue: string
  isExpired: boolean
}

/** What the rows of one page have come to. */
interface PageOutcome {
  stored: RowToSend[]
  /** Their keys belong to other jobs. */
  dropped: RowToSend[]
  refused: { row: RowToSend; reason: string }[]
}

/** Members of a JSON object, or none. A node has the last word on a row, and a proxy may answer anything. */
function membersOf(text: string): Record<string, any> {
  try {
    return Object(JSON.parse(text))
  } catch {
    return {}
  }
}

function rowToSendOf(row: OutboxRow): RowToSend {
  const { type, queue, startBy } = membersOf(row.body)
  const trace = row.trace && fitsTraceHeader(row.trace) ? row.trace : null
  return { ...row, trace, type, queue: queue ?? jobDefaults.queue, isExpired: timeOf(startBy) <= Date.now() }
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
  /** The `seq` of rows that have had their verdict, and that another relay has locked or ended. */
  private readonly leftToOthers = new Set<string>()
  private passedOver = 0
  /** No node answers, or the token is wrong, so no row can be sent. */
  private isCutOff = false
  /** A row has left the head of its line during this pass, so the next one may be sent. */
  private hasLineMoved = false

  constructor(connection: Connection, table: OutboxTable, onSent: (count: number) => void) {
    this.connection = connection
    this.table = table
    this.onSent = onSent
  }

  isWanted(): boolean {
    if (this.isCutOff || this.controller.signal.aborted) return false
    for (const caller of this.callers) if (caller.wantsMore(this.passedOver)) return true
    return false
  }

  /** Gives up the request that is under way, unless a caller still waits for it. */
  maybeAbort(): void {
    if (!this.isWanted()) this.controller.abort()
  }

  /** Rejects if the database fails. */
  async run(): Promise<void> {
    do {
      this.hasLineMoved = false
      await this.passThroughTable()
    } while (this.hasLineMoved)
  }

  private async passThroughTable(): Promise<void> {
    for (let afterSeq = '0'; this.isWanted();) {
      const { rows, isLast } = await this.table.readPage(afterSeq)
      const sendable = rows.map(rowToSendOf).filter(row => !this.isHeld(row))
      this.passedOver += rows.length - sendable.length
      await this.recordOutcome(await this.sendPage(sendable))

      if (isLast) return
      afterSeq = rows.at(-1)!.seq
    }
  }

  private isHeld(row: RowToSend): boolean {
    return this.heldQueues.has(row.queue) || this.leftToOthers.has(row.seq)
  }

  private async sendPage(rows: RowToSend[]): Promise<PageOutcome> {
    const outcome: PageOutcome = { stored: [], dropped: [], refused: [] }
    if (rows.length > 1 && await this.sendBatch(rows, outcome)) return outcome

    for (const [index, row] of rows.entries()) {
      // A page that has been read gets at least one request.
      if (index > 0 && !this.isWanted()) break
      if (!this.isHeld(row)) this.judgeRow(row, await this.sendRow(row), outcome)
    }
    return outcome
  }

  /** False: a node has refused the batch as a whole, which may be the fault of one row. */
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
    const { status, code, message } = error
    // That refusal concerns only the job's options.
    if (!awaitsUpgrade(error)) this.heldQueues.add(queue)
    if (status === 0 || status === 401) this.isCutOff = true
    if (!this.controller.signal.aborted) this.connection.warn(`jobs wait in the outbox: ${message}`, `outbox ${code}`)
  }

  private async recordOutcome({ stored, dropped, refused }: PageOutcome): Promise<void> {
    const { warn } = this.connection
    for (const { type } of stored.filter(row => row.isExpired)) {
      warn(`a job '${type}' has waited in the outbox beyond its expiresIn, and will not run`)
    }
    for (const { type } of dropped) {
      warn(`the outbox drops a job '${type}', because its idempotencyKey already belongs to a job that differs`)
    }

    for (const { row, reason } of refused) {
      const isParked = await this.table.parkRow(row, reason)
      this.noteEnd(row, isParked)
      // Unlike other warnings, each of these needs a person.
      if (isParked) console.warn(`Tribe: the outbox has parked row ${row.seq}, a job '${row.type}': ${reason}`)
    }

    if (!stored.length && !dropped.length) return
    const deleted = await this.table.deleteRows(stored, dropped)
    for (const row of [...stored, ...dropped]) this.noteEnd(row, deleted.has(row.seq))
    this.onSent(stored.filter(row => deleted.has(row.seq)).length)
  }

  private noteEnd(row: RowToSend, hasEndedHere: boolean): void {
    if (!hasEndedHere) this.leftToOthers.add(row.seq)
    else if (row.line) this.hasLineMoved = true
  }
}
