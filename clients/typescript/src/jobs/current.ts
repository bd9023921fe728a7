import type { Job } from '../api.js'
import { builtinModule } from '../transport/platform.js'

// ---- The job that the caller runs in ----

/** It is emptied when the run ends, since a connection that a handler has opened keeps the context for good. */
interface JobSlot {
  job: Job | undefined
}

interface JobContext {
  /** Undefined: the runtime has no `AsyncLocalStorage`. */
  storage: { getStore(): JobSlot | undefined; run<Result>(slot: JobSlot, work: () => Result): Result } | undefined
  /** The runs that are under way in this process. */
  runCount: number
}

/** The context is global, because a bundle may load this file twice. */
const jobContextKey = Symbol.for('tribe.jobContext')
const jobContextHome = globalThis as unknown as Record<symbol, JobContext | undefined>

function newJobContext(): JobContext {
  const Storage = Object(globalThis).AsyncLocalStorage ?? builtinModule('async_hooks')?.AsyncLocalStorage
  return { storage: Storage && new Storage(), runCount: 0 }
}

/**
 * The job whose handler has led to this call, in a worker or under `receive`. Undefined anywhere else, and always in
 * Node.js before 20.16.
 *
 * @example const logger = pino({ mixin: () => ({ job: currentJob()?.id }) })
 */
export function currentJob(): Job | undefined {
  return jobContextHome[jobContextKey]?.storage?.getStore()?.job
}

/**
 * Where the runtime cannot tell, any call may belong to a job while one runs. So may a call in the context of a job
 * that has ended: a rate limiter starts each call from the end of the one before.
 */
export function mayBeInJob(): boolean {
  const { storage, runCount = 0 } = jobContextHome[jobContextKey] ?? {}
  return runCount > 0 && (!storage || storage.getStore() !== undefined)
}

/** Makes `job` the current one for all that `run` starts, until it ends. */
export async function runAsJob<Result>(job: Job, run: () => Promise<Result>): Promise<Result> {
  const context = jobContextHome[jobContextKey] ??= newJobContext()
  const slot: JobSlot = { job }
  context.runCount++
  try {
    return await (context.storage ? context.storage.run(slot, run) : run())
  } finally {
    context.runCount--
    slot.job = undefined
  }
}
