import { problemOf } from '../transport/connection.js'
import { isLeaseOver, isPassing } from '../common/failures.js'
import { segment } from '../common/values.js'

// ---- Many jobs in one request ----
//
// A request costs more CPU than all else that the client does for a job. So the jobs of `enqueueMany` share requests,
// and so do a worker's settlements.

/** A node takes 1,000 jobs and 4 MiB of payloads at once. */
const batchJobsMax = 1000
const batchBytesMax = 3 << 20
const batchSettlementsMax = 200
/** Characters of JSON. A report has a fixed time limit, which a slow uplink must be able to meet. */
const reportLengthMax = 128 << 10

export interface PreparedJob {
  /** Its place in the caller's list. */
  index: number
  type: string
  queue: string
  /** JSON, so that the caller's later changes do not reach it. */
  text: string
  idempotencyKey: string | undefined
  isTraced: boolean
  /** Its queue and sequence, if it has one. */
  line: string | undefined
}

/** A request has one trace and one queue. Each queue's jobs keep their order. */
export function splitIntoBatches(jobs: PreparedJob[]): PreparedJob[][] {
  const batches: PreparedJob[][] = []
  const lastOfQueue = new Map<string, { jobs: PreparedJob[]; bytes: number }>()
  for (const job of jobs) {
    const bytes = new TextEncoder().encode(job.text).length
    const last = lastOfQueue.get(job.queue)
    const hasRoom = last && last.jobs.length < batchJobsMax && last.bytes + bytes <= batchBytesMax
    if (hasRoom && last.jobs[0]!.isTraced === job.isTraced) {
      last.jobs.push(job)
      last.bytes += bytes
    } else {
      const batch = [job]
      batches.push(batch)
      lastOfQueue.set(job.queue, { jobs: batch, bytes })
    }
  }
  return batches
}

/** The ending of an attempt, or the renewal of a lease. Its other members depend on the outcome. */
export interface Settlement {
  id: string
  token: string
  outcome: 'complete' | 'fail' | 'release' | 'extend'
  [member: string]: unknown
}

/** Tries once to tell a node, and rejects as a request for this job alone would. */
export type Settle = (settlement: Settlement) => Promise<unknown>

interface WaitingSettlement {
  settlement: Settlement
  resolve(outcome?: Promise<unknown>): void
  reject(error: unknown): void
}

/** Gathers the settlements of one microtask turn, and those that come while a request is under way. */
export function settlerOver(postOnce: (path: string, content: object) => Promise<any>): Settle {
  const waiting: WaitingSettlement[] = []
  let isSending = false

  function sendAlone({ settlement: { id, outcome, ...content }, resolve }: WaitingSettlement): Promise<unknown> {
    const sent = postOnce(`/v1/jobs/${segment(id)}/${outcome}`, content)
    resolve(sent)
    return sent.catch(() => undefined)
  }

  async function sendTogether(batch: WaitingSettlement[]): Promise<void> {
    let results: { status: number; problem?: object }[] | undefined
    try {
      ({ results } = await postOnce('/v1/jobs/settle', { settlements: batch.map(each => each.settlement) }))
    } catch (error) {
      if (isPassing(error)) return batch.forEach(each => each.reject(error))
    }

    // A settlement without a verdict goes again by itself. One that is invalid gets the whole batch refused. And one
    // without a quorum moves on to the next node only in a request of its own.
    batch.forEach((each, index) => {
      const { status = 0, problem } = results?.[index] ?? {}
      if (status === 200) each.resolve()
      else if (isLeaseOver({ status })) each.reject(problemOf({ status, text: JSON.stringify(problem) }))
      else void sendAlone(each)
    })
  }

  /** At least one. */
  function takeBatch(): WaitingSettlement[] {
    let length = 0
    const end = waiting.slice(0, batchSettlementsMax)
      .findIndex(each => (length += JSON.stringify(each.settlement).length) > reportLengthMax)
    return waiting.splice(0, end < 0 ? batchSettlementsMax : Math.max(end, 1))
  }

  async function sendWaiting(): Promise<void> {
    while (waiting.length) {
      const batch = waiting.length === 1 ? waiting.splice(0) : takeBatch()
      await (batch.length === 1 ? sendAlone(batch[0]!) : sendTogether(batch))
    }
    isSending = false
  }

  return settlement => new Promise((resolve, reject) => {
    waiting.push({ settlement, resolve, reject })
    if (!isSending) void Promise.resolve().then(sendWaiting)
    isSending = true
  })
}
