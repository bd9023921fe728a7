import { adminOver } from './admin/admin.js'
import type { OutboxSettings } from './outbox/api.js'
import type { TestOptions, TestTribe } from './api/testing.js'
import type { Settings, Tribe } from './api.js'
import { breakersOver } from './breakers/breakers.js'
import { cacheOver } from './cache/cache.js'
import { channelsOver } from './channels/channels.js'
import { connect, type Connection } from './transport/connection.js'
import { hiddenWorkOver } from './transport/hidden-work.js'
import { currentJob } from './jobs/current.js'
import { definitionsOver } from './jobs/definitions.js'
import { editsOver } from './jobs/edits.js'
import { jobRequestsOver, jobsOver } from './jobs/jobs.js'
import { limitsOver } from './jobs/limits.js'
import { logsOver } from './jobs/log.js'
import { metricsOver } from './metrics/metrics.js'
import { outboxOver } from './outbox/outbox.js'
import { drizzleQuery } from './outbox/table.js'
import { testTribeOver } from './imitation/testing.js'
import { openTelemetryTracer, sentryTracer } from './tracing/tracers.js'
import { traceJobs } from './tracing/tracing.js'
import { workersOver, type RunLeased } from './jobs/workers.js'

// ---- All of it ----

function assemble(settings: Settings): { tribe: Tribe; connection: Connection; runLeased: RunLeased } {
  const connection = connect(settings)
  const metrics = metricsOver(connection)
  const hidden = hiddenWorkOver(connection, metrics.track)
  const requests = jobRequestsOver(connection)
  const { runLeased, ...workers } = workersOver(connection, requests, hidden)
  const jobs = jobsOver(connection, requests)
  const tribe = {
    ...cacheOver(connection, hidden), ...jobs, ...workers, ...channelsOver(connection),
    defineJob: definitionsOver(jobs.enqueue), editJob: editsOver(connection, requests), ...limitsOver(requests),
    ...breakersOver(connection, metrics.track, hidden), ...metrics, adminHandler: adminOver(connection),
    getJobLog: logsOver(requests),
    createOutbox: (outboxSettings: OutboxSettings) => outboxOver(connection, outboxSettings),
  }
  return { tribe, connection, runLeased }
}

/** A client with settings of its own. The functions below are those of one that is configured by variables. */
export function createTribe(settings: Settings = {}): Tribe {
  return assemble(settings).tribe
}

const standardParts = assemble({})
const standard = standardParts.tribe

/**
 * For unit tests: makes the functions below use memory instead of nodes, until `restore`. Clients from `createTribe`
 * are not affected. What only a real node can do throws a `TribeError` with the code `'not_imitated'`.
 *
 * @example const tribe = useTestTribe(); await signUp('ada@example.com'); await tribe.drain([mail.handle(send)])
 */
export function useTestTribe(options: TestOptions = {}): TestTribe {
  return testTribeOver(standardParts.connection, standardParts.runLeased, options)
}

export { currentJob, openTelemetryTracer, sentryTracer, traceJobs }

export const cacheWithRefresh: Tribe['cacheWithRefresh'] = standard.cacheWithRefresh
export const get: Tribe['get'] = standard.get
export const set: Tribe['set'] = standard.set
export const del: Tribe['del'] = standard.del
export const invalidate: Tribe['invalidate'] = standard.invalidate
export const defineJob: Tribe['defineJob'] = standard.defineJob
export const enqueue: Tribe['enqueue'] = standard.enqueue
export const enqueueMany: Tribe['enqueueMany'] = standard.enqueueMany
export const createOutbox: Tribe['createOutbox'] = standard.createOutbox
export { drizzleQuery }
export const processQueue: Tribe['processQueue'] = standard.processQueue
export const worker: Tribe['worker'] = standard.worker
export const receive: Tribe['receive'] = standard.receive
export const schedule: Tribe['schedule'] = standard.schedule
export const unschedule: Tribe['unschedule'] = standard.unschedule
export const getJob: Tribe['getJob'] = standard.getJob
export const getJobLog: Tribe['getJobLog'] = standard.getJobLog
export const listJobs: Tribe['listJobs'] = standard.listJobs
export const cancelJob: Tribe['cancelJob'] = standard.cancelJob
export const cancelJobs: Tribe['cancelJobs'] = standard.cancelJobs
export const retryJob: Tribe['retryJob'] = standard.retryJob
export const editJob: Tribe['editJob'] = standard.editJob
export const notifyJob: Tribe['notifyJob'] = standard.notifyJob
export const setLimit: Tribe['setLimit'] = standard.setLimit
export const getLimit: Tribe['getLimit'] = standard.getLimit
export const publish: Tribe['publish'] = standard.publish
export const grant: Tribe['grant'] = standard.grant
export const revokeGrants: Tribe['revokeGrants'] = standard.revokeGrants
export const breaker: Tribe['breaker'] = standard.breaker
export const safeStripeCall: Tribe['safeStripeCall'] = standard.safeStripeCall
export const safeEmailCall: Tribe['safeEmailCall'] = standard.safeEmailCall
export const safeDatabaseCall: Tribe['safeDatabaseCall'] = standard.safeDatabaseCall
export const track: Tribe['track'] = standard.track
export const withMetrics: Tribe['withMetrics'] = standard.withMetrics
export const adminHandler: Tribe['adminHandler'] = standard.adminHandler
