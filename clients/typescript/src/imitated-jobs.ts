import type { TestJob, TestSchedule } from './api-testing.js'
import type { JobDetails, TimeSpan } from './api.js'
import { attemptsMaxOf, childCountsOf, descendantsOf, isUnfinished, joinResultOf } from './imitated-job.js'
import { priorityOf, shownJob, shownParts, type StoredJob } from './imitated-job.js'
import { checkChildren, checkJob, checkLease, checkSchedule } from './imitated-options.js'
import { debounceTimesOf, jobDefaults, pauseAfter, type NewJob } from './imitated-options.js'
import { ImitatedSteps } from './imitated-steps.js'
import { splitTrace, withTrace } from './imitated-traces.js'
import { ImitatedTurns } from './imitated-turns.js'
import { answerWith, notImitated, Refusal, type Asked, type Routes, type TestClock } from './imitation.js'
import { isJobName, listFilters, type StoredStep } from './jobs.js'
import type { Answer } from './platform.js'
import { inMilliseconds } from './time.js'
import type { LeasedJob } from './workers.js'

// ---- The jobs of the imitated node (docs/jobs.md) ----

/** Jobs that are kept, ended ones included. */
const imitatedJobsMax = 100_000
/** Attempts that `getJob` shows. */
const attemptsShownMax = 10
/** Milliseconds that `getJob` may wait. */
const jobWaitMax = 60_000

/** Numbers ids and tokens. It outlasts a reset, so a handler of an earlier test cannot end a later test's job. */
let lastSerial = 0
export const nextSerial = (): string => (++lastSerial).toString(16).padStart(16, '0')

export interface ImitatedJobs {
  routes: Routes
  waiting(): TestJob[]
  schedules(): TestSchedule[]
  /** Leases the job that is next among those of these types, in any queue. */
  leaseNext(types: string[]): { leased: LeasedJob; shown: TestJob; isDead(): boolean } | undefined
}

/** Keys of all kinds apply within one queue. */
const keyIn = (queue: string, ...parts: string[]): string => JSON.stringify([queue, ...parts])

const jobStates = ['scheduled', 'ready', 'held', 'leased', 'retrying', 'completed', 'dead', 'cancelled']

const isCondition = (member: any): boolean =>
  jobStates.includes(member?.state) && Object.keys(member).every(name => name === 'state' || name === 'at')

/** The `if` of a retry. Under another name it is refused, because ignoring it would make the retry unconditional. */
function retryConditionOf(body: string): { state: string; at?: string } | undefined {
  const members = JSON.parse(body)
  if ('if' in members || !Object.values(members).some(isCondition)) return members.if
  throw new Refusal(422, 'invalid_body', 'unknown member: a condition is called "if"')
}

export function imitatedJobs({ now, waitFor }: TestClock): ImitatedJobs {
  const jobs = new Map<string, StoredJob>()
  const turns = new ImitatedTurns()
  const leasedJobs = new Set<StoredJob>()
  const schedules = new Map<string, TestSchedule>()
  /** `until`: the end of a window, and else infinite. */
  const uniqueKeys = new Map<string, { job: StoredJob; until: number }>()
  /** The newest job of each key. It holds the key until it is leased or ends. */
  const debounceKeys = new Map<string, StoredJob>()
  const idempotencyKeys = new Map<string, { body: string; answer: Answer; until: number }>()
  /** When the jobs with a `limit.key` have started, within the period of its rate. */
  const limitedStarts = new Map<string, number[]>()

  /** Every change of a job's state or `runAt` ends here, so that the indexes and its parent's counts follow. */
  function setState(job: StoredJob, state: StoredJob['state']): void {
    const { id, queue, given: { type }, runAt, keepsPlace = false, parent } = job
    if (parent) {
      parent.childStates![job.state]--
      parent.childStates![state]++
    }
    job.state = state

    if (state === 'waiting') turns.put({ id, queue, type, priority: priorityOf(job), runAt, keepsPlace })
    else turns.remove(id)
    if (state === 'leased') leasedJobs.add(job)
    else leasedJobs.delete(job)
  }

  function waitUntilDue(job: StoredJob, runAt: number): void {
    job.runAt = runAt
    setState(job, 'waiting')
  }

  function uniqueHolder(queue: string, { unique }: NewJob): StoredJob | undefined {
    const held = unique && uniqueKeys.get(keyIn(queue, unique.key))
    return held && now() < held.until ? held.job : undefined
  }

  function takeUniqueKey(job: StoredJob): void {
    const { unique } = job.given
    if (!unique || uniqueHolder(job.queue, job.given)) return
    const until = job.enqueuedAt + inMilliseconds(unique.window ?? Infinity, 'window')
    uniqueKeys.set(keyIn(job.queue, unique.key), { job, until })
  }

  function freeUniqueKey(job: StoredJob, ...moments: string[]): void {
    const { unique } = job.given
    if (!unique || !moments.includes(unique.until) || uniqueHolder(job.queue, job.given) !== job) return
    uniqueKeys.delete(keyIn(job.queue, unique.key))
  }

  /** Gives the payload to the job that holds the debounce key, and returns that job. */
  function maybeDebounce(queue: string, { type, payload, debounce }: NewJob): StoredJob | undefined {
    const job = debounce && debounceKeys.get(keyIn(queue, type, debounce.key))
    if (!job || job.attempts.length || job.finishedAt !== undefined) return undefined

    job.given.payload = payload
    const { quiet, max } = debounceTimesOf(debounce)
    if (stateOf(job) === 'scheduled') waitUntilDue(job, Math.min(now() + quiet, job.enqueuedAt + max))
    return job
  }

  function checkRoomFor(count: number): void {
    if (jobs.size + count > imitatedJobsMax) throw notImitated(`more than ${imitatedJobsMax} jobs`)
  }

  function add(queue: string, given: NewJob, idempotencyKey?: string): StoredJob {
    checkRoomFor(1)
    const enqueuedAt = now()
    const delay = inMilliseconds(given.debounce?.for ?? given.delay ?? 0, 'delay')
    const runAt = given.runAt ? Date.parse(given.runAt) : enqueuedAt + delay
    const job: StoredJob = {
      id: nextSerial(), queue, given, idempotencyKey, state: 'waiting', enqueuedAt, runAt: Math.max(runAt, enqueuedAt),
      attempt: 0, attempts: [], steps: new ImitatedSteps(),
    }
    jobs.set(job.id, job)
    setState(job, 'waiting')
    if (given.debounce) debounceKeys.set(keyIn(queue, given.type, given.debounce.key), job)
    takeUniqueKey(job)
    return job
  }

  function enqueueOnce({ body, headers, query }: Asked): Answer {
    const given: NewJob = JSON.parse(body)
    checkJob(given, now())
    const queue = given.queue ?? jobDefaults.queue
    const key = headers['Idempotency-Key']!
    if (!isJobName(key)) throw new Refusal(422, 'invalid_parameter', 'An Idempotency-Key has 1 to 512 bytes.')
    const first = idempotencyKeys.get(keyIn(queue, key))
    if (first && now() < first.until) {
      if (first.body === body) return first.answer
      throw new Refusal(422, 'idempotency_key_reused', 'This Idempotency-Key was already used with a different body.')
    }
    // The client sends `keyFor` with the keys that it makes up itself.
    const keyFor = query.get('keyFor') as TimeSpan | null
    const holder = uniqueHolder(queue, given) ?? maybeDebounce(queue, given)
    const answer = holder ? answerWith(200, { id: holder.id, duplicate: true })
      : answerWith(202, { id: add(queue, withTrace(given, headers), keyFor ? undefined : key).id })
    idempotencyKeys.set(keyIn(queue, key), { body, answer, until: now() + inMilliseconds(keyFor ?? '24h', 'keyFor') })
    return answer
  }

  /** Throws if the job's `limit` would hold it back. */
  function countAgainstLimit({ queue, given: { limit } }: StoredJob): void {
    if (!limit) return
    const since = now() - inMilliseconds(limit.rate?.per ?? 0, 'per')
    const starts = (limitedStarts.get(keyIn(queue, limit.key)) ?? []).filter(time => time > since)
    const running = [...leasedJobs].filter(job => job.queue === queue && job.given.limit?.key === limit.key)
    if (starts.length >= (limit.rate?.count ?? Infinity) || running.length >= (limit.concurrency ?? Infinity)) {
      throw notImitated(`a job that waits for its limit '${limit.key}'`)
    }
    limitedStarts.set(keyIn(queue, limit.key), [...starts, now()])
  }

  function nextDue(types: string[], queue?: string): StoredJob | undefined {
    const id = turns.next(now(), types, queue)
    return id === undefined ? undefined : jobs.get(id)
  }

  function lease(job: StoredJob): LeasedJob {
    countAgainstLimit(job)
    freeUniqueKey(job, 'started')
    setState(job, 'leased')
    job.keepsPlace = false
    job.token = nextSerial()
    job.attempts = [...job.attempts, { number: ++job.attempt, outcome: 'running' }].slice(-attemptsShownMax)
    return JSON.parse(JSON.stringify({ ...fieldsOf(job), token: job.token }))
  }

  const fieldsOf = (job: StoredJob): object => ({
    id: job.id, queue: job.queue, type: job.given.type, payload: job.given.payload ?? null, ...splitTrace(job.given),
    attempt: job.attempt, maxAttempts: attemptsMaxOf(job), priority: priorityOf(job), enqueuedAt: new Date(job.enqueuedAt),
  })

  function stateOf(job: StoredJob): JobDetails['state'] {
    if (job.state !== 'waiting') return job.state
    return job.runAt <= now() ? 'ready' : job.attempts.at(-1)?.outcome === 'failed' ? 'retrying' : 'scheduled'
  }

  /** The time that a node shows for a delayed or finished job. */
  function stateTimeOf(job: StoredJob): { runAt?: Date; finishedAt?: Date } {
    if (['ready', 'leased'].includes(stateOf(job))) return {}
    return job.state === 'waiting' ? { runAt: new Date(job.runAt) } : { finishedAt: new Date(job.finishedAt!) }
  }

  function isAsSeen(job: StoredJob, seen: { state: string; at?: string }): boolean {
    const { runAt, finishedAt } = stateTimeOf(job)
    return seen.state === stateOf(job) && seen.at === (runAt ?? finishedAt)?.toISOString()
  }

  function known(id: string): StoredJob {
    const job = jobs.get(id)
    if (!job) throw new Refusal(404, 'not_found', 'There is no such job.')
    return job
  }

  function end(job: StoredJob, state: 'completed' | 'dead' | 'cancelled', outcome?: object): void {
    setState(job, state)
    job.finishedAt = now()
    job.keepsPlace = false
    freeUniqueKey(job, 'started', 'finished')
    if (job.parent) maybeWake(job.parent)
    const next = { completed: job.given.onComplete, dead: job.given.onDead, cancelled: undefined }[state]
    if (!next) return
    const payload = { payload: next.payload ?? null, parent: { id: job.id, state, attempt: job.attempt, ...outcome } }
    add(job.queue, { ...next, payload, tags: [...next.tags ?? [], `parent:${job.id}`] })
  }

  function cancel(job: StoredJob): void {
    if (job.state === 'leased') job.attempts.at(-1)!.outcome = 'cancelled'
    end(job, 'cancelled')
  }

  function maybeWake(parent: StoredJob): void {
    if (parent.state === 'completed' || parent.state === 'cancelled') return
    const counts = joinResultOf(parent)
    if (counts && parent.steps.endJoins(counts, now()) && isReleased(parent)) putBack(parent, 0)
  }

  function addChildren(parent: StoredJob, children: NewJob[]): void {
    parent.children ??= []
    parent.childStates ??= { waiting: 0, leased: 0, completed: 0, dead: 0, cancelled: 0 }
    for (const given of children) {
      const child = add(parent.queue, { ...given, tags: [...given.tags ?? [], `parent:${parent.id}`] })
      child.parent = parent
      parent.children.push(child)
      parent.childStates.waiting++
    }
  }

  /** Oldest first. */
  function matching(query: URLSearchParams): StoredJob[] {
    const [queue, type, state, tag, parent] = listFilters.map(name => query.get(name) ?? undefined)
    const isValid = [queue, type, tag].every(name => name === undefined || isJobName(name))
      && (state === undefined || jobStates.includes(state)) && (parent === undefined || /^[0-9a-f]{16}$/.test(parent))
    if (!isValid) throw new Refusal(422, 'invalid_parameter', 'A filter needs a valid name, state or id.')

    const candidates = parent ? jobs.get(parent)?.children ?? [] : [...jobs.values()]
    return candidates.filter(job => job.queue === (queue ?? job.queue) && job.given.type === (type ?? job.given.type)
      && (!state || stateOf(job) === state) && (!tag || job.given.tags?.includes(tag)))
  }

  function listed(job: StoredJob): object {
    const state = stateOf(job)
    const error = state === 'dead' || state === 'retrying' ? job.attempts.at(-1)?.error : undefined
    const lastError = error ? { class: error.class, message: error.message } : null
    return { ...fieldsOf(job), ...stateTimeOf(job), state, result: job.result, lastError, trace: undefined }
  }

  function saveStep(job: StoredJob, name: string, result: unknown): { step: StoredStep; isNew: boolean } {
    const saved = job.steps.save(name, result)
    if (saved.isNew) {
      job.attempt = 1
      job.attempts.at(-1)!.number = 1
      job.savedWith = job.token!
    }
    return saved
  }

  function heldWith(token: string, id: string): StoredJob {
    const job = known(id)
    if (job.state !== 'leased' || job.token !== token) throw new Refusal(409, 'lease_lost', 'The lease has ended.')
    return job
  }

  /** A route for the worker that holds a job's lease. `outcome` is noted for the attempt. */
  const forHolder = (outcome: string, change: (job: StoredJob, report: any) => void) => ({ body }: Asked, id: string): Answer => {
    const report = JSON.parse(body)
    const job = heldWith(report.token, id)
    Object.assign(job.attempts.at(-1)!, { outcome }, report.error && { error: report.error })
    change(job, report)
    return answerWith(200)
  }

  const putBack = (job: StoredJob, milliseconds: number): void => waitUntilDue(job, now() + milliseconds)

  const isReleased = (job: StoredJob): boolean => job.state === 'waiting' && job.attempts.at(-1)?.outcome === 'released'

  const isParkedOnWait = (job: StoredJob): boolean => stateOf(job) === 'scheduled' && job.steps.hasOpenWait(now())

  const wrongState = (): Refusal => new Refusal(409, 'conflict', "The job's current state does not allow this.")

  const routes: Routes = {
    'POST /v1/jobs': enqueueOnce,

    async 'POST /v1/queues/*/lease'({ body, signal }, queue) {
      const request = JSON.parse(body)
      checkLease(request)
      const { types, max, wait } = request
      const leased = await waitFor(() => {
        const next: LeasedJob[] = []
        for (let job; next.length < max && (job = nextDue(types, queue));) next.push(lease(job))
        return next.length ? next : undefined
      }, inMilliseconds(wait, 'wait'), signal)
      return answerWith(200, { jobs: leased ?? [] })
    },

    // No queue has rules of its own, so none holds jobs back.
    'GET /v1/queues/*': (_, name) => answerWith(200, { name, paused: false }),

    // A lease never expires, as its worker lives in the same process.
    'POST /v1/jobs/*/extend': forHolder('running', () => undefined),

    'POST /v1/jobs/*/complete': forHolder('completed', (job, { result }) => {
      job.result = result
      end(job, 'completed', { result: result ?? null })
    }),

    'POST /v1/jobs/*/fail': forHolder('failed', (job, { error, retry, retryIn }) => {
      if (retry === false || job.attempt >= attemptsMaxOf(job)) end(job, 'dead', { error })
      else putBack(job, retryIn ? inMilliseconds(retryIn, 'retryIn') : pauseAfter(job.attempt, job.given))
    }),

    'POST /v1/jobs/*/release': forHolder('released', (job, { retryIn = 0 }) => {
      job.attempt--
      const delay = inMilliseconds(retryIn, 'retryIn')
      job.keepsPlace = delay === 0 && job.savedWith === job.token
      putBack(job, delay)
    }),

    'GET /v1/jobs/*/steps': (_, id) => answerWith(200, { steps: known(id).steps.list() }),

    'POST /v1/jobs/*/step'({ body }, id) {
      const { token, name, result } = JSON.parse(body)
      return answerWith(200, saveStep(heldWith(token, id), name, result).step)
    },

    'POST /v1/jobs/*/children'({ body, headers }, id) {
      const { token, name, jobs: children } = JSON.parse(body)
      const parent = heldWith(token, id)
      checkChildren(children, parent.queue, now())
      checkRoomFor(children.length)
      const { step, isNew } = saveStep(parent, name, { count: children.length })
      if (isNew) addChildren(parent, children.map((child: NewJob) => withTrace(child, headers, true)))
      return answerWith(200, step)
    },

    'POST /v1/jobs/*/wait'({ body }, id) {
      const { token, name, delay, runAt, on, children } = JSON.parse(body)
      const job = heldWith(token, id)
      const until = runAt ? Date.parse(runAt) : now() + inMilliseconds(delay, 'delay')
      const step = children ? job.steps.join(name, until, now(), joinResultOf(job))
        : job.steps.wait(name, until, now(), { on })
      if (step.state === 'waiting') {
        job.attempts.at(-1)!.outcome = 'released'
        job.attempt--
        waitUntilDue(job, step.until!)
      }
      return answerWith(200, step)
    },

    'POST /v1/jobs/*/notify'({ body }, id) {
      const [job, { name, result }] = [known(id), JSON.parse(body)]
      const { step, endsWait } = job.steps.notify(name, result, now(), ['completed', 'cancelled'].includes(job.state))
      if (endsWait && isReleased(job)) putBack(job, 0)
      return answerWith(200, step)
    },

    // One page has all jobs. `listJobs` gets the newest first, and `notifyJob` wakes the oldest first.
    'GET /v1/jobs'({ query }) {
      const items = matching(query).map(listed)
      return answerWith(200, { items: query.has('with') ? items.reverse() : items, next: null })
    },

    'GET /v1/jobs/*'({ query }, id) {
      if (inMilliseconds(query.get('wait') as TimeSpan ?? 0, 'wait') > jobWaitMax) {
        throw new Refusal(422, 'invalid_parameter', 'wait may be up to a minute')
      }
      const job = known(id)
      if (query.has('wait') && isUnfinished(job)) throw notImitated('waiting for a job to end')
      return answerWith(200, {
        ...fieldsOf(job), ...stateTimeOf(job), state: stateOf(job), result: job.result, attempts: job.attempts,
        ...job.children && { children: childCountsOf(job) },
      })
    },

    'POST /v1/jobs/*/cancel'({ query }, id) {
      const job = known(id)
      const withChildren = query.get('children') === 'true'
      if (job.state !== 'completed' && job.state !== 'dead') cancel(job)
      else if (!withChildren) throw wrongState()

      const unfinished = withChildren ? descendantsOf(job).filter(isUnfinished) : []
      unfinished.forEach(cancel)
      return answerWith(200, { state: job.state, ...withChildren && { cancelledChildren: unfinished.length } })
    },

    'POST /v1/jobs/*/retry'({ body, query }, id) {
      const seen = retryConditionOf(body)
      const job = known(id)
      if (job.state === 'leased' || seen && !isAsSeen(job, seen)) throw wrongState()
      if (query.get('safe') === 'true' && (job.state === 'completed' || isParkedOnWait(job))) {
        throw new Refusal(409, 'job_spared', 'The job has completed, or is in one of its waits.')
      }

      if (isReleased(job)) job.steps.endOpenWaits()
      if (job.state !== 'waiting') {
        job.attempt = 0
        job.result = undefined
        takeUniqueKey(job)
      }
      putBack(job, 0)
      return answerWith(200)
    },

    'PUT /v1/queues/*/schedules/*'({ body }, queue, id) {
      const { cron, timeZone = 'UTC', misfire, job } = JSON.parse(body)
      checkSchedule(job, misfire, now())
      const { type, payload, options } = shownParts(job)
      schedules.set(keyIn(queue, id), { id, cron, timeZone, type, payload, queue, options: { ...options, ...misfire && { misfire } } })
      return answerWith(200)
    },

    'DELETE /v1/queues/*/schedules/*': (_, queue, id) => answerWith(schedules.delete(keyIn(queue, id)) ? 204 : 404),
  }

  return {
    routes,
    waiting: () => [...jobs.values()].filter(job => job.state === 'waiting').map(shownJob),
    schedules: () => [...schedules.values()],
    leaseNext(types) {
      const job = nextDue(types)
      return job && { leased: lease(job), shown: shownJob(job), isDead: () => job.state === 'dead' }
    },
  }
}
