import { TribeError } from '../api.js'
import { checkOptions, optionError } from '../common/time.js'
import { checkKeys, isDeeperThan, refuse, segment } from '../common/values.js'
import { utf8Of } from '../imitation/imitation.js'
import { isJobName, newKey, stepResultOf } from '../jobs/jobs.js'
import { smallValueMax } from '../jobs/results.js'
import type { CachedValues, TaggedJobs } from './api.js'
import { jobDepthMax, shortHashOf } from './rows.js'
import { callMark, type NewOutboxRow } from './table.js'

// ---- Notifications, cancellations and invalidations that follow a transaction ----

const cacheKeyBytesMax = 512
const cacheTagBytesMax = 256
/** How long a node may take for the descendants of one job. */
const descendantsCancelTime = 240_000

/** Gives the JSON of a node's response, or throws a `TribeError`. `wait`: milliseconds that the node may take. */
export type AskForCall = (method: string, path: string, body?: string, wait?: number) => Promise<Record<string, any>>

function taggedRowOf(call: string, jobs: TaggedJobs, content?: string): NewOutboxRow {
  if (!isJobName(jobs?.queue) || !isJobName(jobs.tag)) {
    throw optionError(`outbox.${call} needs { queue, tag }, each of 1 to 512 bytes without control characters`)
  }
  checkOptions(`outbox.${call}`, jobs, 'queue tag')
  const { queue, tag } = jobs
  checkKeys(`outbox.${call}`, [tag])
  const line = callMark + shortHashOf([queue, '', tag].join('\n')).slice(0, -1)
  return { key: newKey(), line, body: JSON.stringify({ call, queue, tag, content }), trace: null }
}

/** Its request is kept as text, so that a relay in another language changes none of its numbers. */
export function notificationRowOf(
  jobs: TaggedJobs, name: string, data: unknown, warn: (text: string) => void,
): NewOutboxRow {
  if (!isJobName(name)) throw optionError('outbox.notify needs a name of 1 to 512 bytes without control characters')
  const content = { name, result: stepResultOf(data, warn, refuse) }
  if (isDeeperThan(jobDepthMax, content) || utf8Of(JSON.stringify(content.result ?? null)).length > smallValueMax) {
    throw optionError(`The data of a notification has up to ${smallValueMax} bytes, and ${jobDepthMax - 1} levels`)
  }
  return taggedRowOf('notify', jobs, JSON.stringify(content))
}

export const cancellationRowOf = (jobs: TaggedJobs): NewOutboxRow => taggedRowOf('cancel', jobs)

export function invalidationRowOf(values: CachedValues): NewOutboxRow {
  checkOptions('outbox.invalidate', values, 'key tag')
  const { key, tag }: { key?: unknown; tag?: unknown } = values ?? {}
  if ((key === undefined) === (tag === undefined)) throw optionError('outbox.invalidate needs { key } or { tag }')
  const [text, bytesMax] = key === undefined ? [tag, cacheTagBytesMax] : [key, cacheKeyBytesMax]
  if (typeof text !== 'string' || !text || utf8Of(text).length > bytesMax) {
    throw optionError(`outbox.invalidate needs a text of 1 to ${bytesMax} bytes`)
  }
  checkKeys('outbox.invalidate', [text])
  return { key: newKey(), line: null, body: JSON.stringify({ call: 'invalidate', key, tag }), trace: null }
}

/**
 * Resolves when nothing is left to do. False: no unfinished job has the call's tag. With the same `once`, a repeat
 * touches no job that is newer than the call.
 */
export async function performCall(members: Record<string, unknown>, once: string, ask: AskForCall): Promise<boolean> {
  // A row may have been edited by hand, and a call without its queue or tag would reach other jobs.
  const [key, tag, queue] = [members.key, members.tag, members.queue].map(
    text => typeof text === 'string' ? segment(text) : '')
  const { call, content = '{}' } = members
  if (call === 'invalidate' && (key || tag)) {
    await ask('DELETE', key ? `/v1/cache/${key}` : `/v1/cache?tag=${tag}`).catch(ignoreStatuses([404]))
    return true
  }
  if (call !== 'notify' && call !== 'cancel' || !queue || !tag) {
    throw new TribeError(`422 Invalid call: ${JSON.stringify(members).slice(0, 200)}`, 422, 'invalid_call')
  }
  return stepThroughJobs(`/v1/jobs/${call}?tag=${tag}&queue=${queue}&once=${segment(once)}`, String(content), ask)
}

async function stepThroughJobs(path: string, content: string, ask: AskForCall): Promise<boolean> {
  let hasFound = false
  for (let cursor = ''; ;) {
    const step = await ask('POST', path + cursor, content)
    if (step.missing?.length || step.next === undefined) {
      throw new TribeError("The queue could not be searched for the call's tag", 503, 'no_quorum')
    }
    hasFound ||= step.jobs > 0 || step.unfinished > 0
    // The node ran out of time within these families.
    for (const id of step.parents ?? []) {
      await ask('POST', `/v1/jobs/${segment(id)}/cancel`, '{}', descendantsCancelTime).catch(ignoreStatuses([404, 409]))
    }
    if (step.next === null) return hasFound
    cursor = `&cursor=${segment(step.next)}`
  }
}

/** A proxy's 404 has no code, and says nothing about the job or the value. */
const ignoreStatuses = (statuses: number[]) => (error: TribeError): void => {
  if (!statuses.includes(error.status) || error.code === 'unknown') throw error
}
