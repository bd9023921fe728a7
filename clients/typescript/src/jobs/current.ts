import type { Job } from '../api.js'
import { builtinModule } from '../transport/platform.js'

// ---- The job that the caller runs in ----

/** It is emptied when the run ends, since a connection that a handler has opened keeps the context for good. */
export interface JobSlot {
  job: Job | undefined
  /** The run's calls through breakers, apart from the refused ones. */
  guardedCalls: number
}

export interface ContextStorage<Value> {
  getStore(): Value | undefined
  run<Result>(value: Value, work: () => Result): Result
}

interface JobContext {
  storage: ContextStorage<JobSlot> | undefined
  /** The runs that are under way in this process. */
  running: Set<JobSlot>
}

/** The context is global, because a bundle may load this file twice. */
const jobContextKey = Symbol.for('tribe.runningJobs')
const jobContextHome = globalThis as unknown as Record<symbol, JobContext | undefined>

/** Undefined: the runtime has no `AsyncLocalStorage`. */
export function newStorage<Value>(): ContextStorage<Value> | undefined {
  const Storage = Object(globalThis).AsyncLocalStorage ?? builtinModule('async_hooks')?.AsyncLocalStorage
  return Storage && new Storage()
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
  const { storage, running } = jobContextHome[jobContextKey] ?? {}
  return Boolean(running?.size) && (!storage || storage.getStore() !== undefined)
}

/** Counts a call through a breaker for each run that may be making it. The returned function takes that back. */
export function countGuardedCall(): () => void {
  const context = jobContextHome[jobContextKey]
  const own = context?.storage?.getStore()
  const slots = own?.job ? [own] : mayBeInJob() ? [...context!.running] : []
  for (const slot of slots) slot.guardedCalls++
  return () => { for (const slot of slots) slot.guardedCalls-- }
}

/** Makes the slot's job the current one for all that `run` starts, until it ends. */
export async function runAsJob<Result>(slot: JobSlot, run: () => Promise<Result>): Promise<Result> {
  const context = jobContextHome[jobContextKey] ??= { storage: newStorage<JobSlot>(), running: new Set() }
  context.running.add(slot)
  try {
    return await (context.storage ? context.storage.run(slot, run) : run())
  } finally {
    context.running.delete(slot)
    slot.job = undefined
  }
}
