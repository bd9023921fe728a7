import { adminOver } from './admin.js'
import type { Settings, Tribe } from './api.js'
import { breakersOver } from './breakers.js'
import { cacheOver } from './cache.js'
import { connect } from './connection.js'
import { jobRequestsOver, jobsOver } from './jobs.js'
import { metricsOver } from './metrics.js'
import { workersOver } from './workers.js'

// ---- All of it ----

/** A client with settings of its own. The functions below are those of one that is configured by variables. */
export function createTribe(settings: Settings = {}): Tribe {
  const connection = connect(settings)
  const metrics = metricsOver(connection)
  const requests = jobRequestsOver(connection)
  return {
    ...cacheOver(connection), ...jobsOver(connection, requests), ...workersOver(connection, requests),
    ...breakersOver(connection, metrics.track), ...metrics, adminHandler: adminOver(connection),
  }
}

const standard = createTribe()
export const cacheWithRefresh: Tribe['cacheWithRefresh'] = standard.cacheWithRefresh
export const get: Tribe['get'] = standard.get
export const set: Tribe['set'] = standard.set
export const del: Tribe['del'] = standard.del
export const invalidate: Tribe['invalidate'] = standard.invalidate
export const enqueue: Tribe['enqueue'] = standard.enqueue
export const processQueue: Tribe['processQueue'] = standard.processQueue
export const worker: Tribe['worker'] = standard.worker
export const receive: Tribe['receive'] = standard.receive
export const schedule: Tribe['schedule'] = standard.schedule
export const unschedule: Tribe['unschedule'] = standard.unschedule
export const getJob: Tribe['getJob'] = standard.getJob
export const cancelJob: Tribe['cancelJob'] = standard.cancelJob
export const retryJob: Tribe['retryJob'] = standard.retryJob
export const breaker: Tribe['breaker'] = standard.breaker
export const safeStripeCall: Tribe['safeStripeCall'] = standard.safeStripeCall
export const safeEmailCall: Tribe['safeEmailCall'] = standard.safeEmailCall
export const safeDatabaseCall: Tribe['safeDatabaseCall'] = standard.safeDatabaseCall
export const track: Tribe['track'] = standard.track
export const withMetrics: Tribe['withMetrics'] = standard.withMetrics
export const adminHandler: Tribe['adminHandler'] = standard.adminHandler
