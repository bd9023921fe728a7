import type { CancelOptions, EnqueueOptions, JobDetails, JobToEnqueue, RetryOptions } from '../api/jobs.js'
import type { JobFilter, ListedJob } from '../api/lists.js'
import type { TimeSpan } from '../api/time.js'
import { TribeError } from '../api.js'
import type { ScheduleOptions } from '../api.js'
import { problemOf, type Connection, type Question } from '../transport/connection.js'
import { DebounceOrder, SequenceOrder, type Enqueued } from './debounce-order.js'
import { isPassing } from '../common/failures.js'
import { notImitated } from '../imitation/imitation.js'
import { splitIntoBatches, type PreparedJob } from './batches.js'
import { withWholeCosts } from './costs.js'
import { guardResult } from './results.js'
import { randomName } from '../transport/platform.js'
import { checkOptions, clock, inMilliseconds, optionError, sleep, spanText } from '../common/time.js'
import { runInSpan, sendSpanOf, traceHeader } from '../tracing/tracing.js'
import { checkKeys, decode, encode, refuse, reportLosses, segment } from '../common/values.js'

// ---- Jobs ----

/** How long a node takes to start again: so long a request is tried before it fails. */
export const restartTime = 2000
/** How long a node may take to cancel a family. The `fetch` of Node.js gives up after five minutes. */
const familyCancelTime = 240_000
/** How long that request is repeated after its first failure: enough for a new leader to take over. */
const familyRepeatTime = 15_000
/** Jobs in a page of `listJobs`. A node reads each of them by itself, within the time of one request. */
const listPageSize = 200

/** The tag of a job whose payload has marks. Other payloads are plain JSON, whatever their text looks like. */
export const typedTag = 'tribe:typed'

export const payloadOf = ({ payload, tags }: { payload: unknown; tags?: string[] }) =>
  tags?.includes(typedTag) ? decode(JSON.stringify(payload)) : payload

export const nameBytesMax = 512
/** Steps of one job, including waits and notifications. */
export const stepsMax = 1000
/** Events that one wait can list. */
export const waitEventsMax = 16
/** Children that one step can spawn. */
export const spawnJobsMax = 1000

export const listFilters = ['queue', 'type', 'state', 'tag', 'parent', 'sequence', 'key', 'endedAfter', 'endedBefore']

/** Whether a node takes this as the name of a type, queue, tag or step. */
export const isJobName = (text: unknown): boolean => typeof text === 'string'
  && /^[^\x00-\x1f\x7f-\x9f\ud800-\udfff]+$/u.test(text) && new TextEncoder().encode(text).length <= nameBytesMax

/** Whether a node takes these as the events of the wait with this name. */
export const areEventsOf = (name: string, events: unknown): boolean => Array.isArray(events) && events.every(isJobName)
  && events.length >= 1 && events.length <= waitEventsMax && new Set([name, ...events]).size === events.length + 1

/** A step as a node shows it. `done` marks a result, and the other states a wait. */
export interface StoredStep {
  name: string
  state: 'done' | 'waiting' | 'notified' | 'elapsed'
  result?: unknown
  /** The deadline of a wait. A notification that came before its wait has none. */
  runAt?: string
  /** The events of a `waitForAny`, and the one that ended it. */
  on?: readonly string[]
  event?: string
  /** The wait is a `join`. */
  children?: boolean
}

/** A step's result or a notification's data as a node takes it: with the marks of a cached value. */
export function stepResultOf(value: unknown, warn: (text: string) => void, onEmptied = warn): unknown {
  const { text } = encode(value, true, warn, onEmptied)
  return text === undefined ? undefined : JSON.parse(text)
}

/** The request has to wait for an upgrade of the cluster, so another try soon is no use. */
export const awaitsUpgrade = (error: unknown): boolean =>
  error instanceof TribeError && error.code === 'upgrade_pending'

/** The option `unique` as a node takes it. Members that the client does not know are left for the node to refuse. */
function uniqueOf(unique: NonNullable<EnqueueOptions['unique']>): object {
  if (typeof unique !== 'object' || !unique) return { key: unique, until: 'finished' }
  const { until = 'finished', ...rest } = unique
  if (until === 'finished' || until === 'started') return { ...rest, until }
  return { ...rest, until: 'window', window: spanText(inMilliseconds(until, 'unique.until')) }
}

function debounceOf(debounce: NonNullable<EnqueueOptions['debounce']>): object {
  return {
    ...debounce, for: spanText(inMilliseconds(debounce.for, 'debounce.for')),
    ...debounce.max != null && { max: spanText(inMilliseconds(debounce.max, 'debounce.max')) },
  }
}

export const sequenceKeyOf = ({ sequence }: Pick<EnqueueOptions, 'sequence'>): string | undefined =>
  (typeof sequence === 'object' ? sequence?.key : sequence)

/** Names a sequence across queues. */
export function sequenceLineOf(options: Pick<EnqueueOptions, 'queue' | 'sequence'>): string | undefined {
  return options.sequence == null ? undefined : JSON.stringify([options.queue ?? 'default', sequenceKeyOf(options)])
}

/** Options are often shared with an `enqueue`, and a spread hides the member from the compiler. */
export function refuseSequence(what: string, job: object | undefined): void {
  if (Object(job).sequence != null) throw optionError(`${what} cannot have a sequence`)
}

/** A job as a node takes it. */
export function jobOf(type: string, payload: unknown, options: EnqueueOptions, warn: (text: string) => void): object {
  const { delay, unique, debounce, expiresIn, ...rest } = options
  // JSON would turn it into null, which means now.
  if (rest.runAt instanceof Date && Number.isNaN(+rest.runAt)) throw optionError('runAt is an invalid Date')
  if ((debounce ?? rest.replace) != null) refuseSequence('A job with debounce or replace', rest)
  for (const followUp of [rest.onComplete, rest.onDead]) refuseSequence('A follow-up', followUp)

  const { text, hasTypes } = encode(payload, false, warn, refuse)
  // Released clients tag every debounced or replaced job, and an idempotency key covers the bytes of a request.
  const isTyped = hasTypes || debounce != null || rest.replace != null
  reportLosses([rest.onComplete, rest.onDead], warn, refuse)
  const limitKeys = [rest, rest.onComplete, rest.onDead].map(job => job?.limit?.key)
  const ownKeys = [Object(unique).key ?? unique, debounce?.key, rest.replace, sequenceKeyOf(rest)]
  checkKeys(`the job '${type}'`, [...ownKeys, limitKeys, rest.tags])
  return {
    type, payload, ...withWholeCosts(rest),
    ...isTyped && { payload: JSON.parse(text ?? 'null'), tags: [...rest.tags ?? [], typedTag] },
    ...delay !== undefined && { delay: spanText(Math.max(inMilliseconds(delay, 'delay'), 0)) },
    ...unique !== undefined && { unique: uniqueOf(unique) },
    ...debounce != null && { debounce: debounceOf(debounce) },
    ...expiresIn != null && { expiresIn: spanText(inMilliseconds(expiresIn, 'expiresIn')) },
  }
}

/** An idempotency key as a node gets it. A header holds only ASCII and loses its outer spaces, so a batch does too. */
export const sentKeyOf = (key: string): string => String(key).replace(/[^ -~]+/g, segment).trim()

/** Ends the key that a job gets only because others of its batch have one. `useTestTribe` does not show such a key. */
export const fillerKeyEnd = '.tribe-filler'

/** The caller's key, or else a new one. */
export const idempotencyHeader = (key: string | undefined): Record<string, string> =>
  ({ 'Idempotency-Key': sentKeyOf(key || newKey()) })

/** `isLasting`: an error that is not worth another try, whatever its status. */
type Asking = Question & { method?: string; isLasting?(error: unknown): boolean }

/** What an enqueue sends beside its body. */
interface EnqueueHeaders {
  idempotencyKey: string | undefined
  trace: Record<string, string>
}

interface JobPage {
  items: ListedJob[]
  next: string | null
}

interface Tagged {
  tag: string
  queue?: string
}

const enqueuedOf = ({ id, duplicate }: Enqueued): Enqueued => ({ id, duplicate: duplicate === true })

const stateTimeIn = (job: any): string | undefined => job.runAt ?? job.readyAt ?? job.finishedAt

const isDue = ({ state }: JobDetails): boolean => state === 'ready' || state === 'held'

/** Leaves out what is undefined, so that the node's default applies. */
function queryOf(flags: Record<string, boolean | undefined>): string {
  const given = Object.entries(flags).filter(([, value]) => value !== undefined)
  return given.length ? `?${given.map(([name, value]) => `${name}=${Boolean(value)}`).join('&')}` : ''
}

/** For a call that takes an id first: `ids.map(cancelJob)` passes an index in place of the options. */
function optionsOf<Given extends object>(call: string, options: Given | undefined, known: string): Partial<Given> {
  if (typeof options === 'number' || options == null) return {}
  checkOptions(call, options, known)
  return options
}

/** Like a node, it takes `safe` as the opposite of `force`. */
function retryOptionsOf(options: RetryOptions | undefined) {
  const { safe, ...rest }: RetryOptions = typeof options === 'object' ? options ?? {} : {}
  const given = typeof options === 'object' ? rest : options
  const { force, completed, from } = optionsOf('retryJob', given, 'force completed from')
  if (safe && force) throw optionError('safe is the opposite of force; leave out safe')
  if (from !== undefined && !isJobName(from)) throw optionError('from needs the name of a step')
  return { force: force ?? safe === false, completed, from }
}

/** The last arguments of `schedule`: a type, a payload and options, or a prepared job and options. */
const scheduledJobOf = ([first, second, third]: any[]): JobToEnqueue & ScheduleOptions =>
  typeof first === 'object' ? { ...first, ...second } : { ...third, type: first, payload: second }

/** Repeats `tryOnce` while its errors may pass. After `deadline` it throws what stood in the way. */
export async function keepTrying<Result>(
  tryOnce: () => Promise<Result>, deadline: number, { isLasting, signal }: Asking = {},
): Promise<Result> {
  for (let pause = 100; ; pause = Math.min(pause * 2, 2000)) {
    try {
      return await tryOnce()
    } catch (error) {
      if (!isPassing(error) || awaitsUpgrade(error) || isLasting?.(error)) throw error
      if (clock() + pause > deadline || signal?.aborted) throw error
    }
    await sleep(pause * (0.5 + Math.random() / 2))
  }
}

export type JobRequests = ReturnType<typeof jobRequestsOver>

export function jobRequestsOver({ ask, onReset }: Connection) {
  /** Queues that took no requests lately, though a caller tried for as long as it takes. */
  const outages = new Set<string>()
  onReset(() => outages.clear())

  /** Asks until a node has done it; without `content` by GET. After `deadline` it throws what stood in the way. */
  async function insist(path: string, content: object | undefined, deadline: number, question: Asking = {}) {
    const body = content && { body: JSON.stringify(content) }
    const method = question.method ?? (body ? 'POST' : 'GET')
    return keepTrying(async () => {
      const answer = await ask(method, path, { patience: 5000, ...question, ...body, insist: true })
      if (answer.status >= 300) throw problemOf(answer)
      return JSON.parse(answer.text || '{}')
    }, deadline, question)
  }

  const hasOutage = (queue: string): boolean => outages.has(queue)

  /**
   * The first caller in an outage waits for its end; those after it hear at once that there is one. `isEarly`: the call
   * was made before the outage was known, and has waited for its turn since.
   */
  async function askQueue(queue: string, path: string, content: object | undefined, question: Asking, isEarly = false) {
    try {
      const answer = await insist(path, content, clock() + (hasOutage(queue) && !isEarly ? 0 : restartTime), question)
      outages.delete(queue)
      return answer
    } catch (error) {
      // A refused option says nothing about the queue's other requests.
      if (isPassing(error) && !awaitsUpgrade(error)) outages.add(queue)
      throw error
    }
  }

  return { insist, askQueue, hasOutage }
}

export function jobsOver({ warn, standIn }: Connection, { insist, askQueue, hasOutage }: JobRequests) {
  /** Null: it is unknown, or not in a state for this. */
  const askIfThere = (path: string, content?: object, question?: Asking) =>
    insist(path, content, clock() + restartTime, question).catch(error => {
      if (error instanceof TribeError && [404, 409].includes(error.status)) return null
      throw error
    })
  const askAbout = (id: string, rest: string, content?: object, wait = 0) =>
    askIfThere(`/v1/jobs/${segment(id)}${rest}`, content, { wait })
  const findJob = async (id: string): Promise<JobDetails | null> => id ? askAbout(id, '') : null
  const schedulePath = (id: string, queue = 'default') => `/v1/queues/${segment(queue)}/schedules/${segment(id)}`

  const debounceOrder = new DebounceOrder()
  const sequenceOrder = new SequenceOrder()

  function post(route: string, queue: string, content: object, given: EnqueueHeaders, isEarly?: boolean) {
    const { idempotencyKey, trace } = given
    const path = `${route}${idempotencyKey ? '' : '?keyFor=10m'}`
    const headers = { ...idempotencyHeader(idempotencyKey), ...trace }
    return askQueue(queue, path, content, { headers }, isEarly)
  }

  async function add(queue: string, job: object, given: EnqueueHeaders, isEarly?: boolean): Promise<Enqueued> {
    return enqueuedOf(await post('/v1/jobs', queue, job, given, isEarly))
  }

  function prepare({ type, payload, idempotencyKey, trace, ...options }: JobToEnqueue, index: number): PreparedJob {
    const text = JSON.stringify(jobOf(type, payload, options, warn))
    checkKeys(`the job '${type}'`, [idempotencyKey])
    const queue = options.queue ?? 'default'
    return { index, type, queue, text, idempotencyKey, isTraced: trace !== false, line: sequenceLineOf(options) }
  }

  /** A key of a batch covers the bytes of its job, so it matches the key of an `enqueue` with the same job. */
  function addBatch(batch: PreparedJob[]): Promise<Enqueued[]> {
    const { type, queue, idempotencyKey, isTraced } = batch[0]!
    const jobs = batch.map(job => JSON.parse(job.text))
    const keys = batch.some(job => job.idempotencyKey)
      && batch.map(job => sentKeyOf(job.idempotencyKey || newKey() + fillerKeyEnd))
    return runInSpan(sendSpanOf(type, queue), async () => {
      const given = { idempotencyKey, trace: isTraced ? traceHeader() : {} }
      if (jobs.length === 1) return [await add(queue, jobs[0], given)]
      const { results } = keys ? await askQueue(queue, '/v1/jobs/batch', { jobs, keys }, { headers: given.trace })
        : await post('/v1/jobs/batch', queue, { jobs }, given)
      return results.map(enqueuedOf)
    })
  }

  function addDebounced(queue: string, job: object, given: EnqueueHeaders): Promise<Enqueued> {
    // The caller may change its objects while the call waits.
    const copy = JSON.parse(JSON.stringify(job))
    const key = JSON.stringify([queue, copy.type, copy.debounce?.key ?? copy.replace])
    const options = given.idempotencyKey ? undefined : JSON.stringify({ ...copy, payload: undefined })
    const isEarly = !hasOutage(queue)
    return debounceOrder.send(key, options, () => add(queue, copy, given, isEarly))
  }

  async function listPage(query: string): Promise<JobPage> {
    const page = await insist(`/v1/jobs?${query}`, undefined, clock() + restartTime)
    if (!page.missing?.length) return page
    throw new TribeError('listJobs would miss some jobs, because their partition does not answer', 503, 'no_quorum')
  }

  async function cancelFamily(id: string, force?: true): Promise<boolean> {
    let failingSince: number | undefined
    const isLasting = (): boolean => clock() > (failingSince ??= clock()) + familyRepeatTime
    const path = `/v1/jobs/${segment(id)}/cancel${queryOf({ children: true, force })}`
    const job = await insist(path, {}, Infinity, { wait: familyCancelTime, isLasting }).catch(error => {
      if (error?.status === 404) return null
      throw error
    })
    return job !== null && (job.state === 'cancelled' || job.cancelledChildren > 0)
  }

  /** Only a job with children gets the long time limit, or a silent node would hold up every call for minutes. */
  async function cancel(id: string, withChildren: boolean, force?: true): Promise<boolean> {
    if (withChildren && (await findJob(id))?.children) return cancelFamily(id, force)
    return await askAbout(id, `/cancel${queryOf({ children: withChildren ? undefined : false, force })}`, {}) !== null
  }

  /** For a job whose retry has met a conflict: whether it has changed since `seen`, and has run or is going to. */
  async function hasGoneOn(id: string, seen: JobDetails): Promise<boolean> {
    const job = await findJob(id)
    if (!job || job.state === seen.state && stateTimeIn(job) === stateTimeIn(seen)) return false
    return !job.expired && !job.replaced && !(isDue(job) && job.startBy)
  }

  /** Yields a node's answer for each step. If some queues cannot be searched, it throws after the last one. */
  async function* stepThroughTagged(action: string, { tag, queue }: Tagged, content: object, moreQuery = '') {
    const path = `/v1/jobs/${action}?tag=${segment(tag)}${queue ? `&queue=${segment(queue)}` : ''}${moreQuery}`
    let isPartial = false
    for (let cursor: string | null = ''; cursor != null;) {
      const step: any = await insist(path + (cursor && `&cursor=${segment(cursor)}`), content, clock() + restartTime)
      yield step
      isPartial ||= step.missing?.length > 0
      cursor = step.next
    }
    if (isPartial) throw new TribeError(`Some queues could not be searched for the tag '${tag}'`, 503, 'no_quorum')
  }

  async function notifyTagged(jobs: Tagged, content: object): Promise<boolean> {
    const steps: { unfinished: number; notified: number; notifiedFinished: number }[] = []
    for await (const step of stepThroughTagged('notify', jobs, content)) steps.push(step)

    // A job that ended long ago may have had the same tag and the same notification.
    const hasUnfinished = steps.some(step => step.unfinished > 0)
    return steps.some(step => (hasUnfinished ? step.notified : step.notifiedFinished) > 0)
  }

  return {
    async enqueue(type: string, payload: unknown, { idempotencyKey, trace, ...options }: EnqueueOptions = {}) {
      const job = jobOf(type, payload, options, warn)
      checkKeys(`the job '${type}'`, [idempotencyKey])
      const queue = options.queue ?? 'default'
      // An imitated node takes each call at once, so none can overtake another.
      const send = (options.debounce ?? options.replace) != null && !standIn() ? addDebounced : add
      const sendInSpan = (sent: object) => runInSpan(sendSpanOf(type, queue), async span => {
        const answer = await send(queue, sent, { idempotencyKey, trace: trace === false ? {} : traceHeader() })
        span.set('messaging.message.id', answer.id)
        return answer
      })

      const line = sequenceLineOf(options)
      if (!line || standIn() && !sequenceOrder.isBusy(line)) return sendInSpan(job)
      // The caller may change its objects while the call waits.
      const copy = JSON.parse(JSON.stringify(job))
      return sequenceOrder.send([line], () => sendInSpan(copy))
    },

    async enqueueMany(jobs: Iterable<JobToEnqueue>): Promise<Enqueued[]> {
      const prepared = [...jobs].map(prepare)
      const answers: Enqueued[] = []
      let batch: PreparedJob[] = []
      await sequenceOrder.send(prepared.flatMap(job => job.line ?? []), async goOn => {
        for (const next of splitIntoBatches(prepared)) {
          goOn()
          const added = await addBatch(batch = next)
          batch.forEach(({ index }, place) => { answers[index] = added[place]! })
        }
      }).catch(error => {
        if (!(error instanceof TribeError)) throw error
        const ids: (string | null)[] = prepared.map(({ index }) => answers[index]?.id ?? null)
        batch.forEach(({ index }, place) => { ids[index] ??= error.ids?.[place] ?? null })
        throw Object.assign(error, { ids })
      })
      return answers
    },

    async schedule(id: string, cron: string, ...job: unknown[]) {
      const { type, payload, queue, timeZone, misfire, overlap, alsoInOtherQueues, ...rest } = scheduledJobOf(job)
      checkKeys('schedule', [id])
      refuseSequence('The job of a schedule', rest)
      const content = { cron, timeZone, misfire, overlap, job: jobOf(type, payload, rest, warn) }
      const path = schedulePath(id, queue) + queryOf({ alsoInOtherQueues: alsoInOtherQueues || undefined })
      const { next } = await insist(path, content, clock() + restartTime, { method: 'PUT' })
      return standIn() ? { get next(): string[] { throw notImitated('the ticks of a schedule') } } : { next }
    },

    async unschedule(id: string, options?: { queue?: string }): Promise<boolean> {
      const { queue } = optionsOf('unschedule', options, 'queue')
      return await askIfThere(schedulePath(id, queue), undefined, { method: 'DELETE' }) !== null
    },

    async getJob<Payload>(id: string, options?: { wait?: TimeSpan }): Promise<JobDetails<Payload> | null> {
      const wait = Math.max(inMilliseconds(optionsOf('getJob', options, 'wait').wait ?? 0, 'wait'), 0)
      const job = id ? await askAbout(id, wait ? `?wait=${spanText(wait)}` : '', undefined, wait) : null
      return job && guardResult({ ...job, payload: payloadOf(job) })
    },

    async *listJobs<Payload>(filter: JobFilter = {}): AsyncIterableIterator<ListedJob<Payload>> {
      // A filter that was ignored would list jobs that the caller may go on to cancel.
      if (typeof filter !== 'object' || !filter || Object.keys(filter).some(name => !listFilters.includes(name))) {
        throw optionError(`listJobs takes an object with any of ${listFilters.join(', ')}`)
      }
      const given = Object.entries(filter).filter(([, value]) => value !== undefined)
      const query = [...given, ['with', 'lastError,payload,result'], ['limit', listPageSize]]
        .map(([name, value]) => `${name}=${segment(value instanceof Date ? value.toJSON() : value)}`).join('&')

      // Such a list is in the order of a time that changes, so a job that the caller retries can join its end again.
      const seen = filter.state ? new Set<string>() : undefined

      // A page may be empty before the end of its list.
      for (let cursor: string | null = ''; cursor != null;) {
        const { items, next }: JobPage = await listPage(query + (cursor && `&cursor=${segment(cursor)}`))
        for (const job of items) {
          if (seen?.has(job.id)) continue
          seen?.add(job.id)
          yield guardResult({ ...job, payload: payloadOf(job) as Payload })
        }
        cursor = next
      }
    },

    async cancelJob(id: string, options?: CancelOptions): Promise<boolean> {
      const { children, force } = optionsOf('cancelJob', options, 'children force')
      return cancel(id, children ?? true, force || undefined)
    },

    async cancelJobs(jobs: Tagged & { children?: boolean }): Promise<number> {
      if (!isJobName(jobs?.tag)) throw optionError('cancelJobs needs a tag')
      checkOptions('cancelJobs', jobs, 'tag queue children')
      if (jobs.queue !== undefined && !isJobName(jobs.queue)) {
        throw optionError('The queue of cancelJobs needs a name of 1 to 512 bytes without control characters')
      }
      checkKeys('cancelJobs', [jobs.tag])

      let count = 0
      for await (const step of stepThroughTagged('cancel', jobs, {}, jobs.children ?? true ? '' : '&children=false')) {
        count += step.jobs
        // The node ran out of time within these families.
        for (const id of step.parents) await cancelFamily(id)
      }
      return count
    },

    async retryJob(id: string, options?: RetryOptions): Promise<boolean> {
      const { force, completed, from } = retryOptionsOf(options)
      const job = id ? await askAbout(id, '') : null
      // A node answers these with a conflict, which below means that the job has changed meanwhile.
      if (!job || job.state === 'leased' || job.behind) return false
      if (from !== undefined && job.state === 'completed' && !force && !completed) return false

      // Without the condition, a request that is sent again would also end the job's next wait.
      const content = { if: { state: job.state, at: stateTimeIn(job) }, from }
      const query = queryOf({ force: force || undefined, completed: completed || undefined })
      const path = `/v1/jobs/${segment(id)}/retry${query}`
      return insist(path, content, clock() + restartTime).then(() => true, error => {
        if (!(error instanceof TribeError && [404, 409].includes(error.status))) throw error
        if (error.status === 404 || error.code === 'job_spared') return false
        // A conflict may come from this call's own first try, whose answer was lost.
        return hasGoneOn(id, job)
      })
    },

    async notifyJob(job: string | Tagged, name: string, data?: unknown) {
      const content = { name, result: stepResultOf(data, warn, refuse) }
      if (typeof job === 'string') return job !== '' && (await askAbout(job, '/notify', content))?.state === 'notified'
      if (!isJobName(job?.tag)) throw optionError("notifyJob needs a job's id, or { tag }")
      checkOptions('notifyJob', job, 'tag queue')
      checkKeys('notifyJob', [job.tag])
      // Unlike in `cancelJobs`, an empty or null `queue` means all queues.
      return notifyTagged(job, content)
    },
  }
}

/** Begins with the time: nodes keep keys sorted on the disk, where neighbours cost less to write. */
export const newKey = () => `${Date.now().toString(36)}-${randomName()}`
