import type { JobDetails } from '../api/jobs.js'
import { clock, inMilliseconds } from '../common/time.js'
import { segment } from '../common/values.js'
import type { Connection } from '../transport/connection.js'
import type { JobRequests } from './jobs.js'

// ---- Whether `processQueue` waits for jobs that are held back ----

/** A job that blocks an idle queue for this many milliseconds probably has no worker. */
const blockedTimeMax = 5000

type WaitingFor = 'limit' | 'sequence'

/**
 * For one call of `processQueue`. After a lease without jobs, the returned function says whether some are worth waiting
 * for. Those behind a limit are; an open breaker, or a pause of the queue or a key, may last for hours. So may a
 * sequence, unless some job of the queue is running or ready.
 */
export function holdWatch(queue: string, type: string, insist: JobRequests['insist'], warn: Connection['warn']) {
  let blocked: { id: string; since: number } | undefined

  async function firstJob(filter: Record<string, string>): Promise<JobDetails | undefined> {
    // A page may be empty before the end of its list.
    for (let cursor: string | undefined = ''; cursor != null;) {
      const query: URLSearchParams = new URLSearchParams({ queue, ...filter, limit: '1', ...cursor && { cursor } })
      const page = await insist(`/v1/jobs?${query}`, undefined, 0)
      if (page.items.length) return page.items[0]
      cursor = page.next
    }
    return undefined
  }

  /** What jobs of this type are waiting for. */
  async function causeOfWait(rules: any): Promise<WaitingFor | undefined> {
    const { rate, concurrency, breakerState, counts } = rules
    const mayLimitHold = rules.unpausedHeld !== false
    const held = counts?.held ? await firstJob({ type, state: 'held' }) : undefined
    if (mayLimitHold && held && !held.behind) return 'limit'
    const isLimited = rate || concurrency || breakerState === 'half_open'
    if (isLimited && counts?.ready && await firstJob({ type, state: 'ready' })) return 'limit'
    if (!held) return undefined

    // Any number of parked jobs may be listed before one that a limit holds.
    const { waiting } = await insist(`/v1/queues/${segment(queue)}/sequences`, undefined, 0)
    if (mayLimitHold && counts.held > waiting) return 'limit'
    return waiting && (counts.leased || counts.ready) ? 'sequence' : undefined
  }

  /** The first ready job, if it has another type, and if the queue is idle and keeps an order. */
  async function blockingJob(rules: any, cause: WaitingFor): Promise<JobDetails | undefined> {
    const { ordered, counts, concurrency } = rules
    const isFirstFree = ordered ? !(counts.retrying >= concurrency) : cause === 'sequence'
    if (!isFirstFree || counts.leased) return undefined
    const first = await firstJob({ state: 'ready' })
    return first?.type === type ? undefined : first
  }

  return async function isHeldBack(): Promise<boolean> {
    const earlier = blocked
    blocked = undefined
    const rules = await insist(`/v1/queues/${segment(queue)}`, undefined, 0).catch(error => {
      if (error.status !== 404) throw error
    })
    if (!rules || rules.paused || rules.breakerState === 'open') return false
    const cause = await causeOfWait(rules)
    if (!cause) return false

    const job = await blockingJob(rules, cause)
    if (!job) return true
    blocked = earlier?.id === job.id ? earlier : { id: job.id, since: clock() }
    // The rate may be keeping that job from its own worker.
    const rateTime = inMilliseconds(rules.rate?.per ?? 0, 'rate')
    if (clock() - blocked.since < rateTime + blockedTimeMax) return true
    // That job need not belong to any sequence.
    if (!rules.ordered) return false

    const reason = `they wait for job ${job.id}, and no worker takes '${job.type}'`
    warn(`jobs are left in the ordered queue '${queue}': ${reason}`, `blocked ${queue} ${job.type}`)
    return false
  }
}
