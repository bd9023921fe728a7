import type { OutboxQuery } from './api.js'
import { TribeError } from '../api.js'
import { hasCode } from '../common/failures.js'
import { optionError, within } from '../common/time.js'
import { shortened } from '../common/values.js'

// ---- The table of an outbox (docs/outbox.md) ----
//
// The Python client has the same table, and either client may send the other's rows. Drivers disagree about all types
// but text, so parameters and results are text, and the statements cast them.

/** Rows and bytes of one page, which is one request to a node. A larger row is a page by itself. */
const pageRowsMax = 100
const pageBytesMax = 256 << 10
/** A statement without an answer after this time is given up, so that a dead connection cannot stop a relay. */
const statementTime = 10_000
const parkedErrorLengthMax = 1000

const missingTableCodes = ['42P01', 'P2021', 'TableDoesNotExist']

export interface NewOutboxRow {
  /** The job's idempotency key. */
  key: string
  /** Shared by the jobs that replace each other, or by those of a sequence. It then begins with "s". */
  line: string | null
  /** The job as JSON. A repeat of a key must have the same bytes. */
  body: string
  trace: string | null
}

export interface OutboxRow extends NewOutboxRow {
  seq: string
}

export interface OutboxCounts {
  database: string
  waiting: number
  /** Of the waiting rows; 0 if there are none. */
  oldestSeconds: number
  parked: number
}

const insertSQL = `
  INSERT INTO tribe_outbox (key, line, body, trace, created_at)
  VALUES ($1::text, $2::text, $3::text, $4::text, clock_timestamp())`

/**
 * The table is mostly empty, so a backlog meets a planner without statistics. That takes a plain `error IS NULL` to be
 * rare, and then scans the table once for each row. Each `CASE` hides that test, and the `>=` makes the index of lines
 * the only cheap way to a line's first row. `octet_length` does not read a large body.
 *
 * A parked row of a sequence stays the first of its line, because the later jobs must not run without it.
 */
const pageSQL = `
  SELECT seq::text AS seq, key::text, line::text, body, trace, found::text FROM (
    SELECT *, count(*) OVER () AS found, row_number() OVER by_seq AS place, sum(octet_length(body)) OVER by_seq AS bytes
    FROM (
      SELECT seq, key, line, body, trace FROM tribe_outbox own
      WHERE seq > $1::text::bigint AND CASE WHEN error IS NOT NULL THEN false WHEN line IS NULL THEN true ELSE seq = (
        SELECT seq FROM tribe_outbox WHERE line >= own.line
          AND CASE WHEN error IS NULL OR substr(line, 1, 1) = 's' THEN true END
        ORDER BY line, seq LIMIT 1) END
      ORDER BY seq LIMIT ${pageRowsMax}) sendable
    WINDOW by_seq AS (ORDER BY seq)) measured
  WHERE place = 1 OR bytes <= ${pageBytesMax} ORDER BY place`

/** A Python relay locks its rows while it sends them. It ends those rows itself, so nothing here waits for it. */
const deleteSQL = `
  DELETE FROM tribe_outbox WHERE seq = ANY (ARRAY(
    SELECT seq FROM tribe_outbox WHERE seq = ANY ($1::text::bigint[] || ARRAY(
      SELECT parked.seq FROM tribe_outbox newer JOIN tribe_outbox parked ON parked.line = newer.line
      WHERE newer.seq = ANY ($2::text::bigint[]) AND parked.seq < newer.seq AND parked.error IS NOT NULL
        AND substr(parked.line, 1, 1) <> 's'))
    FOR UPDATE SKIP LOCKED))
  RETURNING seq::text AS seq`

const parkSQL = `
  UPDATE tribe_outbox SET error = $2::text
  WHERE seq = (SELECT seq FROM tribe_outbox WHERE seq = $1::text::bigint AND error IS NULL FOR UPDATE SKIP LOCKED)
  RETURNING seq::text AS seq`

const countSQL = `
  SELECT current_database()::text AS database, (count(*) - count(error))::text AS waiting, count(error)::text AS parked,
    greatest(floor(extract(epoch FROM now() - min(created_at) FILTER (WHERE error IS NULL))), 0)::text AS oldest
  FROM tribe_outbox`

/** Other errors stay as they are, because the application may repeat its transaction by their codes. */
async function runStatement(query: OutboxQuery, sql: string, values: (string | null)[]): Promise<unknown> {
  try {
    return await query(sql, values)
  } catch (cause) {
    if (!hasCode(cause, missingTableCodes)) throw cause
    const message = 'The table tribe_outbox is missing. Add it to your schema, and migrate the database'
    throw Object.assign(new TribeError(message, 0, 'no_outbox_table'), { cause })
  }
}

export async function insertOutboxRow(query: OutboxQuery, { key, line, body, trace }: NewOutboxRow): Promise<void> {
  await runStatement(query, insertSQL, [key, line, body, trace])
}

const seqArrayOf = (rows: OutboxRow[]): string => `{${rows.map(row => row.seq)}}`

/** The statements of a relay. Each may use another connection, so none relies on a lock or a transaction. */
export class OutboxTable {
  private readonly query: OutboxQuery

  constructor(query: OutboxQuery) {
    this.query = query
  }

  /** The next rows that may be sent: not parked, and each the first of its line. */
  async readPage(afterSeq: string): Promise<{ rows: OutboxRow[]; isLast: boolean }> {
    const rows = await this.rowsOf<OutboxRow & { found: string }>(pageSQL, [afterSeq])
    return { rows, isLast: rows.length < pageRowsMax && rows.length === Number(rows[0]?.found ?? 0) }
  }

  /** Also deletes the parked rows that the `stored` ones supersede. Returns the `seq` of each deleted row. */
  async deleteRows(stored: OutboxRow[], dropped: OutboxRow[]): Promise<Set<string>> {
    const values = [seqArrayOf([...stored, ...dropped]), seqArrayOf(stored.filter(row => row.line))]
    const deleted = await this.rowsOf<{ seq: string }>(deleteSQL, values)
    return new Set(deleted.map(row => row.seq))
  }

  /** False: the row is another relay's by now. */
  async parkRow({ seq }: OutboxRow, error: string): Promise<boolean> {
    // PostgreSQL's text cannot hold a zero.
    const parked = await this.rowsOf(parkSQL, [seq, shortened(error, parkedErrorLengthMax).replace(/\0/g, '')])
    return parked.length > 0
  }

  async countRows(): Promise<OutboxCounts> {
    const [row] = await this.rowsOf<Record<'database' | 'waiting' | 'parked' | 'oldest', string>>(countSQL, [])
    const { database, waiting, parked, oldest } = row!
    return { database, waiting: Number(waiting), oldestSeconds: Number(oldest), parked: Number(parked) }
  }

  private async rowsOf<Row>(sql: string, values: string[]): Promise<Row[]> {
    const result = await within(statementTime, runStatement(this.query, sql, values), () => {
      throw new Error(`The database gave no answer in ${statementTime} ms`)
    })
    const rows = Array.isArray(result) ? result : Object(result).rows
    if (!Array.isArray(rows)) throw optionError('The query of createOutbox must give the rows, or { rows }')
    return rows
  }
}
