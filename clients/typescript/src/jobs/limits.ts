import type { LimitChange, LimitDetails } from '../api/limits.js'
import { checkOptions, clock, optionError } from '../common/time.js'
import { checkKeys, segment } from '../common/values.js'
import { isJobName, restartTime, type JobRequests } from './jobs.js'

// ---- Reading and overriding the limit of one key ----

/** In a URL, an empty name or one of dots would lead to another route, such as the queue's own. */
function limitPathOf(call: string, queue: string, key: string): string {
  if (![queue, key].every(name => isJobName(name) && name !== '.' && name !== '..')) {
    throw optionError(`${call} needs a queue and a key of 1 to 512 bytes without control characters, and not . or ..`)
  }
  return `/v1/queues/${segment(queue)}/limits/${segment(key)}`
}

export function limitsOver({ insist }: JobRequests) {
  return {
    async getLimit(queue: string, key: string): Promise<LimitDetails | null> {
      return insist(limitPathOf('getLimit', queue, key), undefined, clock() + restartTime).catch(error => {
        if (error?.status === 404) return null
        throw error
      })
    },

    async setLimit(queue: string, key: string, change: LimitChange | null): Promise<void> {
      const path = limitPathOf('setLimit', queue, key)
      // A variable that happens to be undefined must not end a pause.
      if (typeof change !== 'object') throw optionError('setLimit takes { concurrency, rate, paused }, or null')
      checkOptions('setLimit', change, 'concurrency rate paused')
      const setsAnything = Object.values(change ?? {}).some(Boolean)
      if (setsAnything) checkKeys('setLimit', [key])

      await insist(path, change ?? undefined, clock() + restartTime, { method: change ? 'PUT' : 'DELETE' })
        // A queue that does not exist has nothing to remove.
        .catch(error => { if (error?.status !== 404 || setsAnything) throw error })
    },
  }
}
