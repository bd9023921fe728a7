import type { EnqueueOptions, JobToEnqueue } from '../api/jobs.js'
import type { Flushed, Outbox, OutboxQuery, OutboxSettings } from './api.js'
import { cancellationRowOf, invalidationRowOf, notificationRowOf } from './calls.js'
import type { Connection } from '../transport/connection.js'
import { jobDefaults } from '../imitation/options.js'
import { outboxRowOf } from './rows.js'
import { OutboxSweep, type SweepCaller } from './sweep.js'
import { insertOutboxRow, OutboxTable, type OutboxCounts } from './table.js'
import { after, checkOptions, clock, inMilliseconds, optionError, stopTimer, within } from '../common/time.js'
import { runInSpan, sendSpanOf, traceHeader, traceHeaderName } from '../tracing/tracing.js'

// ---- An outbox: jobs that commit with the application's own rows (docs/outbox.md) ----

/** How long a flush after a commit keeps its caller waiting, and how long it goes on in all. */
const commitFlushWait = 250
const commitFlushTime = 5000
const relayPause = 1000
/** Pauses between two looks at a table that has long been empty. */
const relayPausesMax = 10
/** A relay leaves younger rows to their own process, which is probably sending them. */
const relayGraceSeconds = 1
/** How long `stop` waits for a statement that is under way. */
const relayStopWait = 1000
/** Gauges that have not changed are reported this often. */
const gaugeInterval = 10_000
/** A caller that waits for another's sweep looks this often whether that one has been given up. */
const sweepCheckInterval = 500

/** Lets the callers of one process share sweeps, of which one runs at a time. */
class SharedSweeps {
  /** Rows that all sweeps have sent. */
  sent = 0
  private readonly connection: Connection
  private readonly table: OutboxTable
  private running: { sweep: OutboxSweep; ended: Promise<void> } | undefined

  constructor(connection: Connection, table: OutboxTable) {
    this.connection = connection
    this.table = table
  }

  /** Resolves after a sweep that began after this call, and so has seen the caller's commit. It never rejects. */
  async sweepFor(caller: SweepCaller): Promise<void> {
    // Platforms drop the work of a request that has ended, so the earlier sweep may never end.
    const earlier = this.running
    while (earlier && this.running === earlier && earlier.sweep.isWanted()) {
      await within(sweepCheckInterval, earlier.ended, () => undefined)
      if (!caller.wantsMore()) return
    }

    if (!this.running || this.running === earlier) return this.startSweep(caller)
    this.running.sweep.callers.add(caller)
    return this.running.ended
  }

  maybeAbort(): void {
    this.running?.sweep.maybeAbort()
  }

  private startSweep(caller: SweepCaller): Promise<void> {
    const sweep = new OutboxSweep(this.connection, this.table, count => { this.sent += count })
    sweep.callers.add(caller)
    const ended = sweep.run().catch(error => this.connection.warnOfError('the outbox failed', error)).finally(() => {
      if (this.running?.sweep === sweep) this.running = undefined
    })
    this.running = { sweep, ended }
    return ended
  }
}

/** Unlike `track.gauge`, it sends at once: a scheduled function may be frozen as soon as it returns. */
function gaugeReporterOver({ askForVerdict, warnOfError }: Connection) {
  let last = { body: '', at: 0 }

  return async ({ database, waiting, oldestSeconds, parked }: OutboxCounts, signal?: AbortSignal): Promise<void> => {
    const gauges = { outbox_waiting: waiting, outbox_oldest_seconds: oldestSeconds, outbox_parked: parked }
    const events = Object.entries(gauges).map(([name, value]) => ({ kind: 'gauge', name, value, labels: { database } }))
    const body = JSON.stringify({ events })
    if (body === last.body && clock() < last.at + gaugeInterval) return

    const answer = await askForVerdict('POST', '/v1/metrics/events', { body, patience: 5000, insist: true, signal })
      .catch(error => warnOfError('the outbox failed', error))
    if (answer) last = { body, at: clock() }
  }
}

function pauseUnlessAborted(milliseconds: number, signal: AbortSignal): Promise<void> {
  return new Promise(resolve => {
    const timer = after(signal.aborted ? 0 : milliseconds, end)
    signal.addEventListener('abort', end)
    function end(): void {
      stopTimer(timer)
      signal.removeEventListener('abort', end)
      resolve()
    }
  })
}

/**
 * OpenTelemetry, and Sentry through it, would make a trace of each query of an idle relay. Its context is found by the
 * symbols that all copies of that library share, so that the client imports nothing.
 */
function withoutTraces<Result>(work: () => Result): Result {
  const contexts = Reflect.get(globalThis, Symbol.for('opentelemetry.js.api.1'))?.context
  const suppressed = contexts?.active().setValue(Symbol.for('OpenTelemetry SDK Context Key SUPPRESS_TRACING'), true)
  return suppressed ? contexts.with(suppressed, work) : work()
}

function checkQuery(call: string, query: OutboxQuery): OutboxQuery {
  if (typeof query === 'function') return query
  throw optionError(`outbox.${call} first takes the transaction's query: (sql, values) => tx.query(sql, values)`)
}

function checkOutboxSettings(settings: OutboxSettings): void {
  if (typeof settings?.query !== 'function') {
    throw optionError('createOutbox needs { query: (sql, values) => pool.query(sql, values) }')
  }
  checkOptions('createOutbox', settings, 'query payloadMax')
  const { payloadMax = 1 } = settings
  if (!Number.isInteger(payloadMax) || payloadMax < 1) throw optionError('payloadMax is a number of bytes')
}

export function outboxOver(connection: Connection, settings: OutboxSettings): Outbox {
  checkOutboxSettings(settings)
  const { warn, warnOfError, inBackground, standIn } = connection
  const table = new OutboxTable(settings.query)
  const sweeps = new SharedSweeps(connection, table)
  const report = gaugeReporterOver(connection)

  const count = (): Promise<OutboxCounts | void> =>
    table.countRows().catch(error => warnOfError('the outbox failed', error))

  async function countAndReport(signal?: AbortSignal): Promise<OutboxCounts | void> {
    const counts = signal?.aborted ? undefined : await count()
    if (counts) await report(counts, signal)
    return counts
  }

  /** Sweeps for up to `time`, and waits for up to `wait` of it. Returns how many rows were sent meanwhile. */
  async function sweepWithin(wait: number, time: number, followsCommit: boolean): Promise<number> {
    const sentBefore = sweeps.sent
    const deadline = clock() + time
    const ended = sweeps.sweepFor({ wantsMore: () => clock() < deadline, followsCommit })
    inBackground(ended)
    await within(wait, ended, () => undefined)
    return sweeps.sent - sentBefore
  }

  async function flushAfterCommit(): Promise<Flushed> {
    // A test must see its jobs, however slow its database is.
    const [wait, time] = standIn() ? [Infinity, Infinity] : [commitFlushWait, commitFlushTime]
    return { sent: await sweepWithin(wait, time, true) }
  }

  async function flushOnSchedule(time: number): Promise<Flushed> {
    const sent = await sweepWithin(time, time, false)
    const counts = await countAndReport()
    return counts ? { sent, waiting: counts.waiting, parked: counts.parked } : { sent }
  }

  /** The count comes first, so that an idle relay makes no other query. Returns whether the table is empty. */
  async function relayOnce(signal: AbortSignal): Promise<boolean> {
    const counts = await count()
    if (!counts || signal.aborted) return false
    if (!counts.waiting || counts.oldestSeconds < relayGraceSeconds && !standIn()) {
      await report(counts, signal)
      return !counts.waiting && !counts.parked
    }

    // A relay that falls behind stays in one sweep, and has to say so meanwhile.
    const ended = sweeps.sweepFor({ wantsMore: () => !signal.aborted }).then(() => true)
    for (let hasEnded = false; !hasEnded;) {
      hasEnded = await within(gaugeInterval, ended, () => false)
      await countAndReport(signal)
    }
    return false
  }

  /** Returns false if it has ended early, because Tribe is out of reach. Rows are left mostly then. */
  async function rest(pauses: number, signal: AbortSignal): Promise<boolean> {
    await pauseUnlessAborted(relayPause, signal)
    for (let count = 1; count < pauses && !signal.aborted; count++) {
      if (!await connection.askForVerdict('GET', '/readyz', { signal })) return false
      await pauseUnlessAborted(relayPause, signal)
    }
    return true
  }

  async function relayUntilAborted(signal: AbortSignal): Promise<void> {
    signal.addEventListener('abort', () => sweeps.maybeAbort())
    for (let pauses = 1; !signal.aborted;) {
      pauses = await relayOnce(signal) && !standIn() ? Math.min(2 * pauses, relayPausesMax) : 1
      if (!await rest(pauses, signal)) pauses = 1
    }
  }

  async function addJob(query: OutboxQuery, { type, payload, trace, ...options }: JobToEnqueue): Promise<void> {
    const now = standIn()?.now() ?? Date.now()
    const row = outboxRowOf(type, payload, options, { now, payloadMax: settings.payloadMax, warn })
    await runInSpan(sendSpanOf(type, options.queue ?? jobDefaults.queue), () =>
      insertOutboxRow(query, { ...row, trace: trace === false ? null : traceHeader()[traceHeaderName] ?? null }))
  }

  return {
    async enqueue(query: OutboxQuery, job: string | JobToEnqueue, payload?: unknown, options?: EnqueueOptions) {
      checkQuery('enqueue', query)
      if (typeof job !== 'object' || !job) return addJob(query, { ...options, type: job, payload })
      if (payload === undefined && options === undefined) return addJob(query, job)
      throw optionError('outbox.enqueue takes nothing after a prepared job, which has its own payload and options')
    },

    notify: async (query, jobs, name, data) =>
      insertOutboxRow(checkQuery('notify', query), notificationRowOf(jobs, name, data, warn)),

    cancel: async (query, jobs) => insertOutboxRow(checkQuery('cancel', query), cancellationRowOf(jobs)),

    invalidate: async (query, values) => insertOutboxRow(checkQuery('invalidate', query), invalidationRowOf(values)),

    async flush(options = {}) {
      checkOptions('flush', options, 'time')
      const time = options?.time
      return time === undefined ? flushAfterCommit() : flushOnSchedule(inMilliseconds(time, 'time'))
    },

    relay() {
      const controller = new AbortController()
      standIn()?.workers.push(controller)
      const ended = withoutTraces(() => relayUntilAborted(controller.signal))
      return {
        async stop() {
          controller.abort()
          await within(relayStopWait, ended, () => undefined)
        },
      }
    },
  }
}
