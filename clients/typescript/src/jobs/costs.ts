import type { EnqueueOptions } from '../api/jobs.js'
import { optionError } from '../common/time.js'

// ---- What a job spends of its key's rate ----

/** Rounds an estimate up, as a node takes whole numbers. JSON would turn NaN into null, which costs 1. */
export function wholeCostOf(cost: unknown, subject = 'limit.cost'): number {
  if (typeof cost === 'number' && cost >= 0 && cost < Infinity) return Math.ceil(cost)
  throw optionError(`${subject} must be a number from 0, and not ${typeof cost === 'number' ? cost : typeof cost}`)
}

/** The options with whole costs, also in their follow-ups. Members keep their order, for idempotency keys. */
export function withWholeCosts<Options extends EnqueueOptions>(options: Options): Options {
  const { limit, onComplete, onDead } = options
  return {
    ...options,
    ...limit?.cost != null && { limit: { ...limit, cost: wholeCostOf(limit.cost) } },
    ...onComplete && { onComplete: withWholeCosts(onComplete) },
    ...onDead && { onDead: withWholeCosts(onDead) },
  }
}
