// ---- Dividing the jobs of `enqueueMany` among requests ----

/** A node takes 1,000 jobs and 4 MiB of payloads at once. */
const batchJobsMax = 1000
const batchBytesMax = 3 << 20

export interface PreparedJob {
  /** Its place in the caller's list. */
  index: number
  type: string
  queue: string
  /** JSON, so that the caller's later changes do not reach it. */
  text: string
  idempotencyKey: string | undefined
  isTraced: boolean
}

const mayShareRequest = (first: PreparedJob, other: PreparedJob): boolean =>
  first.isTraced === other.isTraced && !first.idempotencyKey && !other.idempotencyKey

/** A request has one trace and one idempotency key, and is atomic in one queue. Each queue's jobs keep their order. */
export function splitIntoBatches(jobs: PreparedJob[]): PreparedJob[][] {
  const batches: PreparedJob[][] = []
  const lastOfQueue = new Map<string, { jobs: PreparedJob[]; bytes: number }>()
  for (const job of jobs) {
    const bytes = new TextEncoder().encode(job.text).length
    const last = lastOfQueue.get(job.queue)
    const hasRoom = last && last.jobs.length < batchJobsMax && last.bytes + bytes <= batchBytesMax
    if (hasRoom && mayShareRequest(last.jobs[0]!, job)) {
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
