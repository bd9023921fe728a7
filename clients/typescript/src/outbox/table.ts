import type { OutboxQuery } from './api.js'
import { TribeError } from '../api.js'
import { hasCode } from '../common/failures.js'
import { clock, optionError, within } from '../common/time.js'
import { shortened } from '../common/values.js'

// ---- The table of an outbox (docs/outbox.md) ----
//
// The Python client has the same table, and either client may send the other's rows. Drivers disagree about all types
// but text, so parameters and results are text, and the statements cast them. They also disagree about the result of a
// DELETE or UPDATE, so each statement of a relay is a SELECT.
//
// No statement may get dearer with the backlog, although PostgreSQL's statistics mostly come from an empty table.

/** Rows and bytes of one page, which is one request to a node. A larger row is a page by itself. */
export const pageRowsMax = 100
const pageBytesMax = 256 << 10
/** A table with fewer rows, none of them large, is read whole. That costs less than planning the lookups of a page. */
const smallTableRows = 16
/** How long a table that was not small is taken to stay so. */
const largeTableTime = 10_000
/** A statement without an answer after this time is given up, so that a dead connection cannot stop a relay. */
const statementTime = 10_000
const parkedErrorLengthMax = 1000

/** The first letters of the lines of a sequence, and of a call on a tag. Neither is a hex digit. */
export const sequenceMark = 's'
export const callMark = 't'

const missingTableCodes = ['42P01', 'P2021', 'TableDoesNotExist']

export interface NewOutboxRow {
  /** The job's idempotency key, or the call's `once`. */
  key: string
  /** Shared by the jobs that replace each other, by those of a sequence, or by the calls on one tag. */
  line: string | null
  /** The job or call as JSON. A repeat of a key must have the same bytes. */
  body: string
  trace: string | null
}

export interface OutboxRow extends NewOutboxRow {
  seq: string
  isParked: boolean
  /** It is not parked, and no row before its page holds up its line. Other rows have a body only if calls wait. */
  isSendable: boolean
  /** Its line has a parked row in this page, or before the first row that holds it up. */
  hasParkedInLine: boolean
}

/** Rows in the order of their `seq`, without a gap, as they were at one moment. */
export interface OutboxPage {
  /** No row can lie before it. */
  isFirst: boolean
  rows: OutboxRow[]
  isLast: boolean
  /** A notification or cancellation waits somewhere in the table. */
  hasCalls: boolean
  /** Where the table's last page begins, about. Only a full page tells. */
  tailSeq: string | null
}

type ListedRow = NewOutboxRow
  & Record<'seq' | 'parked' | 'sendable' | 'parked_in_line' | 'calls' | 'found', string> & { tail: string | null }

export interface OutboxCounts {
  database: string
  waiting: number
  /** The age of the oldest waiting row; 0 if there are none. */
  oldestSeconds: number
  parked: number
}

const insertSQL = `
  INSERT INTO tribe_outbox (key, line, body, trace, created_at)
  VALUES ($1::text, $2::text, $3::text, $4::text, clock_timestamp())`

const smallTableSQL = `
  SELECT seq::text AS seq, key::text, line::text, trace, (error IS NOT NULL)::text AS parked,
    CASE WHEN octet_length(body) <= ${pageBytesMax / smallTableRows} THEN body END AS body
  FROM tribe_outbox ORDER BY tribe_outbox.seq LIMIT ${smallTableRows}`

/**
 * Always true. It makes a plan for all parameters look so dear that PostgreSQL never keeps one from an empty table,
 * which it would do for drivers that prepare their statements.
 */
const planAfresh = '($1::text IS NOT NULL OR (SELECT count(*) FROM generate_series(1, 5000000)) = 0)'

/**
 * One row, which PostgreSQL takes for 100,000. A join with it makes sorting look so dear that ORDER BY with LIMIT always
 * follows an index. Otherwise the planner sorts a whole backlog, which it takes to have a row or two.
 */
const manySQL = 'many AS (SELECT generate_series(1, 1000000) LIMIT (SELECT 1))'

/**
 * Only the index of lines has the order that `>=` needs. Each line is looked up once, because the way to its first row
 * leads over those that await a vacuum.
 */
const firstOfLineSQL = (condition: string): string => `
  CASE WHEN line IS NOT NULL AND row_number() OVER (PARTITION BY line ORDER BY seq) = 1 THEN (
    SELECT seq FROM tribe_outbox, many WHERE line >= own.line AND (${condition}) ORDER BY line, seq LIMIT 1) END`

/**
 * A parked row of a sequence stays the start of its line, because the later jobs must not run without it.
 * `octet_length` does not read a large body.
 */
const pageSQL = `
  WITH ${manySQL}, listed AS (
    SELECT *, ${firstOfLineSQL('true')} AS first_seq,
      ${firstOfLineSQL(`error IS NULL OR substr(line, 1, 1) = '${sequenceMark}'`)} AS start_seq,
      coalesce((SELECT substr(line, 1, 1) FROM tribe_outbox, many WHERE line >= '${callMark}' ORDER BY line LIMIT 1)
        = '${callMark}', false) AS calls
    FROM (
      SELECT seq, key, line, body, trace, error FROM tribe_outbox, many WHERE seq > $1::text::bigint
      ORDER BY seq LIMIT ${pageRowsMax}) own
  ), judged AS (
    SELECT *, error IS NULL AND coalesce(min(start_seq) OVER by_line, seq) > $1::text::bigint AS sendable,
      bool_or(error IS NOT NULL OR first_seq IS DISTINCT FROM start_seq) OVER by_line AS parked_in_line
    FROM listed WINDOW by_line AS (PARTITION BY line)
  ), measured AS (
    SELECT *, count(*) OVER () AS found, row_number() OVER by_seq AS place,
      sum(CASE WHEN sendable OR calls THEN octet_length(body) ELSE 0 END) OVER by_seq AS bytes
    FROM judged WINDOW by_seq AS (ORDER BY seq))
  SELECT seq::text AS seq, key::text, line::text, CASE WHEN sendable OR calls THEN body ELSE '' END AS body, trace,
    (error IS NOT NULL)::text AS parked, sendable::text, parked_in_line::text, calls::text, found::text,
    CASE WHEN found = ${pageRowsMax} THEN (
      SELECT seq - ${pageRowsMax} FROM tribe_outbox, many ORDER BY seq DESC LIMIT 1)::text END AS tail
  FROM measured WHERE place = 1 OR bytes <= ${pageBytesMax} ORDER BY place`

/** PostgreSQL takes a range whose ends it cannot see to be narrow. For a list, it may scan the table. */
const inRangeSQL = 'seq BETWEEN (SELECT $2::text::bigint) AND (SELECT $3::text::bigint)'

/** A Python relay locks its rows while it sends them. It ends those rows itself, so nothing here waits for it. */
const deleteSQL = `
  WITH deleted AS (
    DELETE FROM tribe_outbox WHERE ${inRangeSQL} AND seq + 0 = ANY (ARRAY(
      SELECT seq FROM tribe_outbox WHERE ${planAfresh} AND ${inRangeSQL} AND seq + 0 = ANY ($1::text::bigint[])
      FOR UPDATE SKIP LOCKED))
    RETURNING seq)
  SELECT seq::text AS seq FROM deleted`

const listParkedSQL = `
  SELECT seq::text AS seq FROM tribe_outbox
  WHERE ${planAfresh} AND line = $1::text AND seq < $2::text::bigint AND error IS NOT NULL`

const parkSQL = `
  WITH parked AS (
    UPDATE tribe_outbox SET error = $2::text WHERE seq = (
      SELECT seq FROM tribe_outbox WHERE ${planAfresh} AND seq = $1::text::bigint AND error IS NULL
      FOR UPDATE SKIP LOCKED)
    RETURNING seq)
  SELECT seq::text AS seq FROM parked`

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

/** For Drizzle, whose `execute` takes no parameters beside a text. `sql` is the function of `drizzle-orm`. */
export function drizzleQuery(
  db: { execute(statement: any): PromiseLike<unknown> },
  sql: (strings: TemplateStringsArray, ...values: any[]) => unknown,
): OutboxQuery {
  return (text, values) => {
    const strings = text.split(/\$\d+/)
    const places = text.match(/\$\d+/g) ?? []
    const template = Object.assign(strings, { raw: strings })
    return db.execute(sql(template, ...places.map(place => values[Number(place.slice(1)) - 1])))
  }
}

/** Orders the `seq` of rows, which may be beyond the integers of a `number`. */
export const compareSeqs = (first: string, second: string): number => Number(BigInt(first) - BigInt(second))

/** The statements of a relay. Each may use another connection, so none relies on a lock or a transaction. */
export class OutboxTable {
  private readonly query: OutboxQuery
  private largeUntil = 0

  constructor(query: OutboxQuery) {
    this.query = query
  }

  /** It lists parked and waiting rows too, because they hold up others. */
  async readPage(afterSeq: string): Promise<OutboxPage> {
    const whole = afterSeq === '0' && clock() >= this.largeUntil && await this.readSmallTable()
    if (whole) return whole

    const listed = await this.rowsOf<ListedRow>(pageSQL, [afterSeq], 'found')
    const rows = listed.map(({ seq, key, line, body, trace, parked, sendable, parked_in_line }) => ({
      seq, key, line, body, trace,
      isParked: parked === 'true', isSendable: sendable === 'true', hasParkedInLine: parked_in_line === 'true',
    }))
    const { found = 0, calls, tail = null } = listed[0] ?? {}
    const isLast = rows.length < pageRowsMax && rows.length === Number(found)
    return { isFirst: afterSeq === '0', rows, isLast, hasCalls: calls === 'true', tailSeq: tail }
  }

  /** Undefined: the table is not small. */
  private async readSmallTable(): Promise<OutboxPage | undefined> {
    const listed = await this.rowsOf<NewOutboxRow & { seq: string; parked: string }>(smallTableSQL, [])
    if (listed.length >= smallTableRows || listed.some(row => row.body === null)) {
      this.largeUntil = clock() + largeTableTime
      return undefined
    }
    const parkedLines = new Set(listed.filter(row => row.parked === 'true').map(row => row.line))
    const rows = listed.map(({ parked, ...row }) => ({
      ...row, isParked: parked === 'true', isSendable: parked !== 'true', hasParkedInLine: parkedLines.has(row.line),
    }))
    const hasCalls = rows.some(row => row.line?.startsWith(callMark))
    return { isFirst: true, rows, isLast: true, hasCalls, tailSeq: null }
  }

  /** Also deletes the parked rows that the `stored` ones supersede. Returns the `seq` of each deleted row. */
  async deleteRows(stored: OutboxRow[], dropped: OutboxRow[]): Promise<Set<string>> {
    const seqs = [...stored, ...dropped].map(row => row.seq)
    // Otherwise an operator who retries a parked row would bring its old payload back.
    for (const { line, seq, hasParkedInLine } of new Map(stored.map(row => [row.line, row])).values()) {
      if (!line || !hasParkedInLine || line.startsWith(sequenceMark) || line.startsWith(callMark)) continue
      seqs.push(...(await this.rowsOf<{ seq: string }>(listParkedSQL, [line, seq])).map(row => row.seq))
    }
    seqs.sort(compareSeqs)
    const deleted = await this.rowsOf<{ seq: string }>(deleteSQL, [`{${seqs}}`, seqs[0]!, seqs.at(-1)!])
    return new Set(deleted.map(row => row.seq))
  }

  /** Returns false if the row is another relay's by now. */
  async parkRow({ seq }: OutboxRow, error: string): Promise<boolean> {
    // PostgreSQL's text cannot hold a zero.
    const parked = await this.rowsOf(parkSQL, [seq, shortened(error, parkedErrorLengthMax).replace(/\0/g, '')])
    return parked.length > 0
  }

  async countRows(): Promise<OutboxCounts> {
    const [row] = await this.rowsOf<Record<'database' | 'waiting' | 'parked' | 'oldest', string>>(
      countSQL, [], 'waiting')
    const { database, waiting, parked, oldest } = row!
    return { database, waiting: Number(waiting), oldestSeconds: Number(oldest), parked: Number(parked) }
  }

  /** Each row has a text in `column`, or the result is something else, such as a pair of rows and their count. */
  private async rowsOf<Row>(sql: string, values: string[], column = 'seq'): Promise<Row[]> {
    const result = await within(statementTime, runStatement(this.query, sql, values), () => {
      throw new Error(`The database gave no answer in ${statementTime} ms`)
    })
    const rows = Array.isArray(result) ? result : Object(result).rows
    if (Array.isArray(rows) && rows.every(row => typeof row?.[column] === 'string')) return rows
    throw optionError('The query of createOutbox must give the rows as objects, or { rows }')
  }
}
