import type { JobDetails } from '../api/jobs.js'
import type { TestJob, TestTribe } from '../api/testing.js'
import type { TimeSpan } from '../api/time.js'
import { attemptsMaxOf, childCountsOf, descendantsOf, isUnfinished, joinResultOf } from './job.js'
import { fieldsOf, isCancellable, isInLine, isOneAtATime, isReleased, saveStep } from './job.js'
import { hasEndedWithin, leaseOffers, nextSerial, shownLines, wrongState } from './job.js'
import { deadlineToStart, noteOutcome, shownJob, turnOf, yieldsToNewer, type StoredJob } from './job.js'
import { checkIdempotencyKey, ImitatedKeys, ImitatedSequences } from './keys.js'
import { ImitatedLimits } from './limits.js'
import { ImitatedLog } from './logs.js'
import { checkChildren, checkJob, checkLease, filtersOf, retryRequestOf } from './options.js'
import { debounceTimesOf, dueTimeOf, jobDefaults, pauseAfter, startByOf, type NewJob } from './options.js'
import { ImitatedSteps, notificationOf } from './steps.js'
import { askedWithTrace, withTrace } from './traces.js'
import { ImitatedTurns } from './turns.js'
import { answerWith, batchResultOf, notImitated, Refusal } from './imitation.js'
import type { Asked, Routes, TestClock } from './imitation.js'
import type { Settlement } from '../jobs/batches.js'
import { fillerKeyEnd } from '../jobs/jobs.js'
import type { Answer } from '../transport/platform.js'
import { inMilliseconds, spanText } from '../common/time.js'
import type { LeasedJob } from '../jobs/workers.js'

// ---- The jobs of the imitated node (docs/jobs.md) ----

/** Jobs that are kept, ended ones included. */
const imitatedJobsMax = 100_000
/** Attempts that `getJob` shows. */
const attemptsShownMax = 10
/** Milliseconds that `getJob` may wait. */
const jobWaitMax = 60_000

export interface ImitatedJobs {
  routes: Routes
  waiting(): TestJob[]
  lines(): TestTribe['logs']
  /** Leases the job that is next among those of these types. Without `queue`, it may be in any. */
  leaseNext(types: string[], queue?: string): { leased: LeasedJob; shown: TestJob; isDead(): boolean } | undefined
}

export function imitatedJobs({ now, waitFor }: TestClock): ImitatedJobs {
  const jobs = new Map<string, StoredJob>()
  const turns = new ImitatedTurns()
  const keys = new ImitatedKeys(now)
  const limits = new ImitatedLimits(now)
  const isTooLate = (job: StoredJob, start = now()): boolean => start >= (deadlineToStart(job) ?? Infinity)
  const sequences = new ImitatedSequences({ now, isTooLate, cancel, noteChange: job => setState(job, job.state) })

  /** Every change of a job's state, options or `runAt` ends here, so that indexes and its parent's counts follow. */
  function setState(job: StoredJob, state: StoredJob['state']): void {
    const { parent } = job
    if (parent) {
      parent.childStates![job.state]--
      parent.childStates![state]++
    }
    job.state = state

    sequences.noteChange(job)
    if (isInLine(job)) turns.put(turnOf(job))
    else turns.remove(job.id)
    limits.noteChange(job)
  }

  function waitUntilDue(job: StoredJob, runAt: number): void {
    job.runAt = runAt
    setState(job, 'waiting')
  }

  /** Gives the payload and options to the job that has the same `debounce` or `replace` key, and returns that job. */
  function maybeReplace(queue: string, given: NewJob): StoredJob | undefined {
    const job = keys.replaceable(queue, given)
    if (!job) return undefined

    const dueAt = dueTimeOf(given, now())
    const latest = given.debounce ? job.enqueuedAt + debounceTimesOf(given.debounce).max : Infinity
    // A job that is due keeps its place, unless a replacement puts it off.
    const moves = job.runAt > now() || given.replace && dueAt > now()
    job.given = given
    waitUntilDue(job, moves ? Math.min(dueAt, latest) : job.runAt)
    job.startBy = startByOf(given, Math.max(job.runAt, now()))
    return job
  }

  function checkRoomFor(count: number): void {
    if (jobs.size + count > imitatedJobsMax) throw notImitated(`more than ${imitatedJobsMax} jobs`)
  }

  function add(queue: string, given: NewJob, idempotencyKey?: string): StoredJob {
    checkRoomFor(1)
    const enqueuedAt = now()
    const runAt = dueTimeOf(given, enqueuedAt)
    const job: StoredJob = {
      id: nextSerial(), queue, given, idempotencyKey, state: 'waiting', enqueuedAt, runAt,
      startBy: startByOf(given, runAt), attempt: 0, attempts: [], steps: new ImitatedSteps(), log: new ImitatedLog(),
    }
    jobs.set(job.id, job)
    sequences.maybeJoin(job)
    setState(job, 'waiting')
    keys.noteNew(job)
    return job
  }

  /** Returns the job that has the same unique key. Its deadline must not drop the new request unrun. */
  function maybeAbsorb(queue: string, given: NewJob): StoredJob | undefined {
    const holder = keys.uniqueHolder(queue, given)
    // A window outlasts its job anyway, and a dead holder blocks its sequence until somebody decides.
    if (!holder || holder.state === 'dead' || holder.given.unique!.until === 'window') return holder
    if (holder.state === 'waiting' && isTooLate(holder)) {
      cancel(holder, 'expired')
      return undefined
    }
    const startBy = startByOf(given, dueTimeOf(given, now()))
    holder.startBy &&= startBy && Math.max(startBy, holder.startBy)
    return holder
  }

  function enqueue(given: NewJob, headers: Asked['headers'], idempotencyKey?: string): { id: string; duplicate?: true } {
    const queue = given.queue ?? jobDefaults.queue
    const traced = withTrace(given, headers)
    const holder = maybeAbsorb(queue, traced) ?? maybeReplace(queue, traced)
    return holder ? { id: holder.id, duplicate: true } : { id: add(queue, traced, idempotencyKey).id }
  }

  function enqueueOnce(given: NewJob, key: string, { headers, query }: Asked): Answer {
    // The client sends `keyFor` with the keys that it makes up itself.
    const keyFor = query.get('keyFor') as TimeSpan | null
    return keys.once(given.queue ?? jobDefaults.queue, key, given, keyFor ?? '24h', () => {
      const enqueued = enqueue(given, headers, keyFor || key.endsWith(fillerKeyEnd) ? undefined : key)
      return answerWith(enqueued.duplicate ? 200 : 202, enqueued)
    })
  }

  function enqueueOne(asked: Asked): Answer {
    const given: NewJob = JSON.parse(asked.body)
    const key = asked.headers['Idempotency-Key']!
    checkJob(given, now())
    checkIdempotencyKey(key, 'invalid_parameter')
    return enqueueOnce(given, key, asked)
  }

  function enqueueBatch(asked: Asked): Answer {
    const body: { jobs: NewJob[]; keys?: string[]; traces?: string[] } = JSON.parse(asked.body)
    const { jobs: batch, keys: ownKeys, traces } = body
    batch.forEach((given, index) => checkJob(given, now(), `/jobs/${index}`))
    ownKeys?.forEach(key => checkIdempotencyKey(key, 'invalid_body'))
    checkRoomFor(batch.length)
    // The client makes up the key of a whole batch, and has no reason to repeat one here.
    if (!ownKeys) return answerWith(202, { results: batch.map(given => enqueue(given, asked.headers)) })

    const results = batch.map((given, index) => batchResultOf(
      () => enqueueOnce(given, ownKeys[index]!, askedWithTrace(asked, traces?.[index]))))
    const failed = results.find(result => result.problem)
    return answerWith(failed?.status ?? 202, { ...failed?.problem, results })
  }

  /** Cancels a job that must not run any more. */
  function maybeDiscard(job: StoredJob): boolean {
    const reason = yieldsToNewer(job) ? 'replaced' : isTooLate(job) ? 'expired' : undefined
    if (reason) cancel(job, reason)
    return reason !== undefined
  }

  function nextDue(types: string[], queue?: string): StoredJob | undefined {
    for (;;) {
      sequences.admit()
      const head = jobs.get(turns.next(now(), types, queue) ?? '')
      const job = head && limits.choose(head, types, queue)
      if (!job || !maybeDiscard(job)) return job
    }
  }

  function lease(job: StoredJob): LeasedJob {
    job.token = nextSerial()
    job.place ??= job.runAt
    limits.takeSlot(job)
    keys.noteStart(job)
    setState(job, 'leased')
    job.keepsPlace = false
    job.stepCounts = [...job.stepCounts ?? [], job.steps.list().length].slice(-2)
    job.attempts = [...job.attempts, { number: ++job.attempt, outcome: 'running' }].slice(-attemptsShownMax)
    job.log.beginLease(job.attempt, now())
    const { limit, timeout } = job.given
    return JSON.parse(JSON.stringify({
      ...fieldsOf(job), token: job.token, limitKey: limit?.key, ...leaseOffers,
      ...timeout && { timeout: spanText(inMilliseconds(timeout, 'timeout')) },
    }))
  }

  function stateOf(job: StoredJob): JobDetails['state'] {
    if (job.state !== 'waiting') return job.state
    if (job.isBehind) return 'held'
    if (job.runAt <= now()) return limits.isHeld(job) ? 'held' : 'ready'
    return job.attempts.at(-1)?.outcome === 'failed' ? 'retrying' : 'scheduled'
  }

  /** The time that a node shows for a delayed or finished job. */
  function stateTimeOf(job: StoredJob): { runAt?: Date; finishedAt?: Date } {
    if (['ready', 'held', 'leased'].includes(stateOf(job))) return {}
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
    job.place = undefined
    keys.noteEnd(job)
    if (job.parent) maybeWake(job.parent)
    const next = { completed: job.given.onComplete, dead: job.given.onDead, cancelled: undefined }[state]
    if (!next) return
    const payload = { payload: next.payload ?? null, parent: { id: job.id, state, attempt: job.attempt, ...outcome } }
    add(job.queue, { ...next, payload, tags: [...next.tags ?? [], `parent:${job.id}`] })
  }

  function cancel(job: StoredJob, reason?: StoredJob['cancelReason']): void {
    if (job.state === 'leased') job.attempts.at(-1)!.outcome = 'cancelled'
    job.cancelReason = reason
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

  /** Oldest first, or in the order of their sequence. */
  function matching(query: URLSearchParams): StoredJob[] {
    const { queue, type, state, tag, parent, sequence, key, endedAfter, endedBefore } = filtersOf(query)
    const wantsUnfinished = state === 'unfinished'
    const children = parent ? jobs.get(parent)?.children ?? [] : undefined
    // No child has a sequence.
    const candidates = sequence ? (children ? [] : sequences.list(queue!, sequence)) : children ?? [...jobs.values()]
    return candidates.filter(job => job.queue === (queue ?? job.queue) && job.given.type === (type ?? job.given.type)
      && (!key || job.given.limit?.key === key) && hasEndedWithin(job, endedAfter, endedBefore)
      && (wantsUnfinished ? isUnfinished(job) : !state || stateOf(job) === state) && (!tag || job.given.tags?.includes(tag)))
  }

  const summaryOf = (job: StoredJob): object =>
    ({ ...fieldsOf(job), ...stateTimeOf(job), ...sequences.standingOf(job), state: stateOf(job), result: job.result })

  function listed(job: StoredJob): object {
    const state = stateOf(job)
    const error = state === 'dead' || state === 'retrying' ? job.attempts.at(-1)?.error : undefined
    const lastError = error ? { class: error.class, message: error.message } : null
    return { ...summaryOf(job), lastError, trace: undefined }
  }

  function heldWith(body: string, id: string): StoredJob {
    const { token, log } = JSON.parse(body)
    const job = known(id)
    if (job.token === token) job.log.append(log)
    const isCancelled = job.state === 'cancelled' && job.token === token
    if (isCancelled) throw new Refusal(409, 'job_cancelled', 'The job has been cancelled.')
    if (job.state !== 'leased' || job.token !== token) throw new Refusal(409, 'lease_lost', 'The lease has ended.')
    return job
  }

  /** A route for the worker that holds a job's lease. `outcome` is noted for the attempt. */
  const forHolder = (outcome: string, change: (job: StoredJob, report: any) => void) => ({ body }: Asked, id: string): Answer => {
    const report = JSON.parse(body)
    if (outcome !== 'running') sequences.shortenHold(known(id), report.token)
    const job = heldWith(body, id)
    noteOutcome(job, outcome, report)
    change(job, report)
    return answerWith(200, { state: stateOf(job) })
  }

  const putBack = (job: StoredJob, milliseconds: number): void => waitUntilDue(job, now() + milliseconds)

  /** A job that can never start again must not keep its key, or its parent waiting. */
  function putBackOrExpire(job: StoredJob, milliseconds: number): void {
    if (isTooLate(job, now() + milliseconds)) cancel(job, 'expired')
    else putBack(job, milliseconds)
  }

  const isParkedOnWait = (job: StoredJob): boolean => stateOf(job) === 'scheduled' && job.steps.hasOpenWait(now())

  /** Why only a forced retry may run the job, if that is so. */
  function reasonToSpare(job: StoredJob, from: string | undefined, takesCompleted: boolean): string | undefined {
    if (job.state === 'completed' && !takesCompleted) return 'The job has completed.'
    if (!from && isParkedOnWait(job)) return 'The job is in one of its waits.'
    if (sequences.isOvertaken(job)) return 'Its sequence has gone on, so later jobs may have run.'
    return keys.isTakenOver(job) ? 'A newer job has taken its key.' : undefined
  }

  function notify(job: StoredJob, { name, result }: ReturnType<typeof notificationOf>): Answer {
    const { step, endsWait } = job.steps.notify(name, result, now(), ['completed', 'cancelled'].includes(job.state))
    if (endsWait && isReleased(job)) putBack(job, 0)
    return answerWith(200, step)
  }

  /** Returns how many of its descendants it has cancelled. */
  function cancelWithChildren(job: StoredJob, query: URLSearchParams): number {
    const unfinished = query.get('children') === 'false' ? [] : descendantsOf(job).filter(isUnfinished)
    if (query.has('force')) sequences.endHoldsOf(job)
    else sequences.maybeHold(job)
    if (isCancellable(job)) cancel(job)
    for (const descendant of unfinished) cancel(descendant)
    return unfinished.length
  }

  const routes: Routes = {
    ...limits.routes,
    'POST /v1/jobs': enqueueOne,
    'POST /v1/jobs/batch': enqueueBatch,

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
    'POST /v1/jobs/*/extend': forHolder('running', (job, { progress }) => { job.progress = progress ?? job.progress }),

    'POST /v1/jobs/*/complete': forHolder('completed', (job, { result }) => {
      job.result = result
      end(job, 'completed', { result: result ?? null })
    }),

    'POST /v1/jobs/*/fail': forHolder('failed', (job, { error, retry, retryIn, retryAfter = 0 }) => {
      if (retry === false || job.attempt >= attemptsMaxOf(job)) return end(job, 'dead', { error })
      if (!job.steps.list().length && sequences.isOutdated(job)) return cancel(job, 'replaced')
      const pause = Math.max(pauseAfter(job.attempt, job.given), inMilliseconds(retryAfter, 'retryAfter'))
      putBackOrExpire(job, retryIn ? inMilliseconds(retryIn, 'retryIn') : pause)
    }),

    'POST /v1/jobs/*/release': forHolder('released', (job, { retryIn = 0, refund }) => {
      job.attempt--
      const delay = inMilliseconds(retryIn, 'retryIn')
      job.keepsPlace = delay === 0 && job.savedWith === job.token
      if (refund) limits.refund(job)
      // With its old place, a job that is always released would block its key.
      if (delay === 0 && !job.keepsPlace) job.place = undefined
      putBackOrExpire(job, delay)
    }),

    'POST /v1/jobs/settle'(asked) {
      const results = JSON.parse(asked.body).settlements.map(({ id, outcome, ...report }: Settlement) => batchResultOf(
        () => routes[`POST /v1/jobs/*/${outcome}`]!({ ...asked, body: JSON.stringify(report) }, id) as Answer))
      return answerWith(200, { results })
    },

    'GET /v1/jobs/*/steps': (_, id) => answerWith(200, { steps: known(id).steps.list() }),

    'GET /v1/jobs/*/log': ({ query }, id) =>
      answerWith(200, { ...known(id).log.page(Number(query.get('from'))), state: stateOf(known(id)) }),

    'POST /v1/jobs/*/step'({ body }, id) {
      const { name, result } = JSON.parse(body)
      return answerWith(200, saveStep(heldWith(body, id), name, result).step)
    },

    'POST /v1/jobs/*/children'({ body, headers }, id) {
      const { name, jobs: children } = JSON.parse(body)
      const parent = heldWith(body, id)
      checkChildren(children, parent.queue, now())
      checkRoomFor(children.length)
      const { step, isNew } = saveStep(parent, name, { count: children.length })
      if (isNew) addChildren(parent, children.map((child: NewJob) => withTrace(child, headers, true)))
      return answerWith(200, step)
    },

    'POST /v1/jobs/*/wait'({ body }, id) {
      const { name, delay, runAt, on, children } = JSON.parse(body)
      const job = heldWith(body, id)
      const until = runAt ? Date.parse(runAt) : now() + inMilliseconds(delay, 'delay')
      const step = children ? job.steps.join(name, until, now(), joinResultOf(job))
        : job.steps.wait(name, until, now(), { on })
      if (step.state === 'waiting') {
        noteOutcome(job, 'released', {})
        job.attempt--
        waitUntilDue(job, step.until!)
      }
      return answerWith(200, step)
    },

    'POST /v1/jobs/*/notify': ({ body }, id) => notify(known(id), notificationOf(body)),

    'POST /v1/jobs/notify'({ body, query }) {
      const notification = notificationOf(body)
      const counts = { unfinished: 0, notified: 0, notifiedFinished: 0 }
      for (const job of matching(query)) {
        const { state } = Object(batchResultOf(() => notify(job, notification)))
        if (isUnfinished(job)) counts.unfinished++
        if (state === 'notified') counts[isUnfinished(job) ? 'notified' : 'notifiedFinished']++
      }
      return answerWith(200, { ...counts, next: null })
    },

    // One page has all jobs, the newest first unless it lists a sequence.
    'GET /v1/jobs'({ query }) {
      const items = matching(query).map(listed)
      return answerWith(200, { items: query.has('sequence') ? items : items.reverse(), next: null })
    },

    'GET /v1/jobs/*'({ query }, id) {
      if (inMilliseconds(query.get('wait') as TimeSpan ?? 0, 'wait') > jobWaitMax) {
        throw new Refusal(422, 'invalid_parameter', 'wait may be up to a minute')
      }
      const job = known(id)
      if (query.has('wait') && isUnfinished(job)) throw notImitated('waiting for a job to end')
      const startBy = deadlineToStart(job)
      return answerWith(200, {
        ...summaryOf(job), attempts: job.attempts, progress: job.progress, ...startBy && { startBy: new Date(startBy) },
        ...isOneAtATime(job) && { oneAtATime: true }, ...job.children && { children: childCountsOf(job) },
      })
    },

    'POST /v1/jobs/*/cancel'({ query }, id) {
      const job = known(id)
      const children = query.get('children')
      const cancelledChildren = cancelWithChildren(job, query)
      if (job.state !== 'cancelled' && !cancelledChildren && children !== 'true') throw wrongState()
      return answerWith(200, { state: job.state, ...children !== 'false' && { cancelledChildren } })
    },

    'POST /v1/jobs/cancel'({ query }) {
      const tagged = matching(query)
      const count = tagged.filter(isCancellable).length
      for (const job of tagged.reverse()) cancelWithChildren(job, query)
      return answerWith(200, { jobs: count, next: null, parents: [] })
    },

    'POST /v1/jobs/*/retry'({ body, query }, id) {
      const { seen, from } = retryRequestOf(body)
      const job = known(id)
      if (job.state === 'leased' || job.isBehind || seen && !isAsSeen(job, seen)) throw wrongState()
      const reason = query.get('force') === 'true' ? undefined : reasonToSpare(job, from, query.has('completed'))
      if (reason) throw new Refusal(409, 'job_spared', reason)

      if (from) job.steps.forgetFrom(from, Boolean(job.children))
      if (isReleased(job)) job.steps.endOpenWaits()
      if (job.state !== 'waiting') {
        job.attempt = 0
        job.token = undefined
        job.result = undefined
      }
      job.startBy = undefined
      job.cancelReason = undefined
      keys.noteRetry(job)
      sequences.maybeJoin(job)
      if (job.state !== 'waiting' || job.runAt > now()) putBack(job, 0)
      return answerWith(200)
    },
  }

  /** A hold may have ended before a request, and the request may open a sequence. */
  function withAdmission<Result>(act: () => Result): Result {
    sequences.admit()
    const result = act()
    sequences.admit()
    return result
  }

  return {
    routes: Object.fromEntries(Object.entries(routes).map(
      ([pattern, route]) => [pattern, (...request) => withAdmission(() => route(...request))])),
    waiting: () => withAdmission(() => [...jobs.values()].filter(job => job.state === 'waiting').map(shownJob)),
    lines: () => [...jobs.values()].flatMap(shownLines),
    leaseNext(types, queue) {
      const job = nextDue(types, queue)
      return job && { leased: lease(job), shown: shownJob(job), isDead: () => job.state === 'dead' }
    },
  }
}
