// The details of one job.

import { h } from '../dom.js'
import { get, getExact, post, query, request, segment } from '../api.js'
import { ago, bytes, exact, full, span } from '../format.js'
import { ask, attempt, button, empty, guarded, problem, section, shape, state, stateIn, tell } from '../parts.js'
import { parseTyped, valueOf } from '../value.js'
import { attemptList } from './attempts.js'
import { awaited, rerunText, stepList, workflowOf } from './steps.js'
import { timeline } from './timeline.js'

export const jobStates = {
  ready: ['idle', 'Ready'],
  leased: ['busy', 'Leased'],
  scheduled: ['idle', 'Scheduled'],
  retrying: ['warn', 'Retrying'],
  held: ['idle', 'Held'],
  completed: ['good', 'Completed'],
  dead: ['bad', 'Dead'],
  cancelled: ['idle', 'Cancelled']
}

export const isOver = (name) => ['completed', 'dead', 'cancelled'].includes(name)
export const isDelayed = (name) => name === 'scheduled' || name === 'retrying'
export const canRetry = (name) => isOver(name) || isDelayed(name)
export const canCancel = (job) => !isOver(job.state) || isBlocking(job)

/** A job's state. If Tribe itself has cancelled the job, it says why. */
export function stateOfJob({ state: name, expired, replaced }) {
  if (replaced) return h.span({ class: 'replaced' }, state('idle', 'Replaced'), h.span(' by a newer job'))
  return expired ? state('warn', 'Expired') : stateIn(jobStates, name)
}

/**
 * Fails with 409 if the job has changed since it was read. It could otherwise run twice, or skip its next wait.
 * @param {boolean} [isForced] Only after the user was told what that does. Without it, the node spares a job that has
 *   completed, is in a wait, or was taken over by a newer one, and a job whose sequence has gone on.
 * @param {string} [from] The first saved step that is to run again.
 */
export const retryJob = ({ id, state: seen, runAt, finishedAt }, isForced = false, from = undefined) =>
  post(`/v1/jobs/${id}/retry${isForced ? '?force=true' : ''}`, { if: { state: seen, at: runAt ?? finishedAt }, from })

export const isSpared = (error) => error.code === 'job_spared'

export const rerunWarning = "A completed job's work may be done a second time."
export const replacedWarning = "A replaced job may repeat the newer job's work, or undo it with an older payload."
export const sequenceWarning = 'A job whose sequence has gone on joins its end, so it runs out of order.'
const waitWarning = 'The wait will end as if its time were up.'

/**
 * Also cancels the job's descendants. The request has no time limit, because a large family takes a while.
 * @param {boolean} [children] False lets them run. With true, it is no error if nothing is left to cancel.
 */
export const cancelJob = ({ id }, children) => post(`/v1/jobs/${id}/cancel${query({ children })}`)

/**
 * A job with its `steps`. If only those cannot be read, it has a `stepsProblem`. While it waits for its turn, `first`
 * is the job that it waits behind, if that can be read.
 * @param {string} id
 * @param {?object} former The previous result. Steps can take 1 MiB, and those of a finished job stay as they are.
 * @param {AbortSignal} signal
 */
export async function loadJob(id, former, signal) {
  const path = `/v1/jobs/${segment(id)}`
  const job = await getExact(path, signal)
  if (job.behind) job.first = await loadFirst(job, signal)
  const hasSameSteps = job.finishedAt && job.finishedAt === former?.finishedAt && !former.stepsProblem
  if (hasSameSteps) return { ...job, steps: former.steps }

  try {
    return { ...job, steps: (await getExact(`${path}/steps`, signal)).steps }
  } catch (error) {
    return { ...job, steps: [], stepsProblem: error }
  }
}

/**
 * @param {string} id
 * @param {import('../live.js').Resource} job
 * @param {string} back The address of the list.
 * @param {() => void} changed Called after each action on the job.
 */
export function jobDetails(id, job, back, changed) {
  const found = job.data
  const more = {
    class: 'card details job',
    key: `job ${id}`,
    tabindex: -1,
    'data-keeps-focus': true,
    onceThere: (card) => card.focus({ preventScroll: true }),
    actions: h.a(
      { class: 'quiet', href: back, 'aria-label': 'Close this job', 'aria-keyshortcuts': 'Escape' },
      'Close',
      h.kbd({ 'aria-hidden': 'true' }, 'Esc')
    )
  }
  if (!found) return section('Job', more, problem(job.problem) ?? empty('Loading…'))

  // Without its saved steps, a step that has long succeeded would look failed.
  const workflow = found.stepsProblem ? [] : workflowOf(found.steps, found.attempts)
  const hasSteps = workflow.length > 0
  return section(
    found.type,
    more,
    problem(job.problem ?? found.stepsProblem),
    h.p(
      { class: 'headline', key: 'headline' },
      stateOfJob(found),
      failedStep(found, workflow),
      timeLeft(openWait(found)) ?? when(found),
      h.span({ class: 'actions' }, actions(job, back, changed))
    ),
    sequenceNote(found),
    facts(found, hasSteps),
    found.children && children(found),
    !hasSteps && timeline(found.attempts),
    h.div(
      { class: 'halves', key: 'halves' },
      hasSteps && stepList(found, workflow, (steps) => rerun(job, steps, changed)),
      h.div({ key: 'values' }, values(found)),
      !hasSteps && attemptList(found.attempts)
    )
  )
}

/** Names the step that keeps the job from going on, if there is one. */
function failedStep({ state: now, attempts }, workflow) {
  if (now !== 'retrying' && now !== 'dead') return null
  const row = workflow.find(({ failures }) => failures.includes(attempts.at(-1)))
  return row?.name && h.b({ class: 'standing' }, `Failed in ${row.name}`)
}

function facts(job, hasSteps) {
  const { id, queue, priority, enqueuedAt, startBy, expired, oneAtATime, sequence, tags, trace } = job
  const worker = hasSteps && job.attempts.at(-1)?.worker
  const parent = tags.map((tag) => /^parent:([0-9a-f]{16})$/.exec(tag)?.[1]).findLast(Boolean)
  const traceId = traceIdOf(trace)
  const tagLink = (tag) => h.a({ class: 'tag', key: tag, href: `#/jobs${query({ tag })}` }, tag)
  return h.dl(
    { class: 'facts', key: 'facts' },
    fact('Id', h.code(id)),
    fact('Queue', h.a({ href: `#/queue/${segment(queue)}` }, queue)),
    sequence && fact('Sequence', sequenceLink(queue, sequence.key)),
    fact('Priority', priority),
    attemptFact(job, hasSteps),
    worker && fact(job.state === 'leased' ? 'Worker' : 'Last worker', worker),
    fact('Enqueued', `${full(enqueuedAt)}, ${ago(enqueuedAt)}`),
    startBy && fact(expired ? 'Had to start by' : 'Must start by', full(startBy)),
    oneAtATime && fact('Runs', 'one at a time with the other jobs of its key or schedule'),
    parent && fact('Parent', h.a({ href: `#/jobs/${parent}` }, h.code(parent))),
    traceId && fact('Trace', h.code({ class: 'trace' }, traceId)),
    tags.length > 0 && fact('Tags', tags.map(tagLink))
  )
}

/** Each saved result gives a job all its attempts again, so its own number says little about a job with steps. */
function attemptFact({ attempt: number, maxAttempts }, hasSteps) {
  if (hasSteps) return fact('Attempts', `up to ${maxAttempts} for each step`)
  return number > 0 ? fact('Attempt', `${number} of ${maxAttempts}`) : fact('Attempts', `up to ${maxAttempts}`)
}

/** @param {Record<string, string>} [trace] The enqueuer's context, from OpenTelemetry or from Sentry. */
function traceIdOf(trace) {
  const ids = [
    /^[0-9a-f]{2}-([0-9a-f]{32})-/.exec(trace?.traceparent)?.[1],
    /^([0-9a-f]{32})(-|$)/.exec(trace?.['sentry-trace'])?.[1]
  ]
  // An id of only zeros means that there is no trace.
  return ids.find((id) => id && /[^0]/.test(id))
}

const values = ({ payload, progress, result, trace }) => [
  h.h3('Payload', h.small(bytes(JSON.stringify(payload)?.length ?? 0))),
  valueOf(payload),
  progress !== undefined && [h.h3('Progress'), valueOf(progress)],
  result !== undefined && [h.h3('Result'), valueOf(result)],
  trace && [h.h3('Trace context'), valueOf(trace)]
]

function actions(job, back, changed) {
  const found = job.data
  const act = async (send, text) => {
    await attempt(send, text)
    changed()
    await job.refresh()
  }
  const retry = async () => {
    const question = retryQuestion(found)
    if (question && !(await ask(question))) return
    const send = () => (question ? retryJob(found, true) : retryOrAsk(found))
    await act(send, (answer) => `${found.type} ${answer ? 'will run again' : 'was left alone'}.`)
  }
  const cancel = async () => {
    if (!found.children) return act(() => cancelJob(found), cancelNews)
    const answer = await ask(cancelQuestion(found))
    if (!answer) return
    const withChildren = answer.scope !== 'job'
    await act(() => cancelJob(found, withChildren), withChildren ? familyNews : cancelNews)
  }
  const remove = async () => {
    const text = `1 dead job, ${found.type}, is deleted with its payload and attempts.`
    if (!(await ask({ title: 'Delete this job?', text, action: 'Delete', tone: 'danger' }))) return
    const former = location.hash
    const isDeleted = await attempt(() => request('DELETE', `/v1/jobs/${found.id}`), 'The job has been deleted.')
    if (isDeleted && location.hash === former) location.hash = back
    changed()
  }

  // Without a key, the focused button would turn into another one, and a second Enter would press that.
  const offer = (label, action, tone) => button(label, guarded(found.id, action), { class: tone, key: label })
  const over = isOver(found.state)
  return [
    canRetry(found.state) && offer(over ? 'Retry' : 'Run now', retry, 'main'),
    canCancel(found) && offer(found.children ? 'Cancel…' : 'Cancel', cancel, 'danger'),
    // The counts leave out grandchildren, which may still run when all children have finished.
    !canCancel(found) &&
      found.children &&
      offer('Cancel children…', cancel, found.children.unfinished > 0 ? 'danger' : null),
    found.state === 'dead' && offer('Delete…', remove, 'danger'),
    canCopy(found) && offer('Enqueue a copy…', () => enqueueCopy(found, changed))
  ]
}

/**
 * @param {import('../live.js').Resource} job
 * @param {{ name: string }[]} steps The saved steps that run again, oldest first.
 * @param {() => void} changed
 */
async function rerun(job, steps, changed) {
  const found = job.data
  const from = steps[0].name
  if (!(await ask({ title: `Rerun from ${from}?`, text: rerunText(found, steps), action: 'Rerun', tone: 'danger' }))) {
    return
  }

  const news = (answer) => `${found.type} ${answer ? `will run again from ${from}` : 'was left alone'}.`
  await attempt(() => retryOrAsk(found, from), news)
  changed()
  await job.refresh()
}

/** Only the node knows whether a newer job holds this one's key. Returns null if the user then declines. */
async function retryOrAsk(job, from) {
  try {
    return await retryJob(job, false, from)
  } catch (error) {
    if (!isSpared(error)) throw error
    const text = job.sequence ? `${error.message} This job would join the end of its sequence.` : error.message
    return (await ask(overrideQuestion(text))) && retryJob(job, true, from)
  }
}

const overrideQuestion = (text) => ({ title: 'Run this job anyway?', text, action: 'Run anyway', tone: 'danger' })

/** Null unless a retry would rerun a completed job or a replaced one, or might end a wait. */
function retryQuestion(job) {
  if (job.replaced) return overrideQuestion(`${job.type} was replaced by a newer job. ${replacedWarning}`)
  if (job.state === 'completed') {
    const text = `${job.type} has completed. ${rerunWarning}${job.sequence ? ` ${sequenceWarning}` : ''}`
    return { title: 'Run this job again?', text, action: 'Run again' }
  }

  const wait = openWait(job)
  if (wait) {
    const text = `${job.type} waits for ${awaited(wait)} until ${full(wait.runAt)}. ${waitWarning}`
    return { title: 'End this wait now?', text, action: 'End the wait' }
  }

  if (!job.stepsProblem || !isDelayed(job.state)) return null
  const text = `The steps of ${job.type} cannot be read, so it may be in a wait. ${waitWarning}`
  return { title: 'Run this job now?', text, action: 'Run now' }
}

export const fact = (name, ...value) => h.div({ key: name }, h.dt(name), h.dd(value))

function when({ state: now, runAt, expiresAt, readyAt, finishedAt }) {
  const time = runAt ?? expiresAt ?? readyAt ?? finishedAt
  const words = { leased: 'lease ends', scheduled: 'runs', retrying: 'next attempt', ready: 'for' }
  const text = now === 'ready' ? ago(time).replace(' ago', '') : ago(time)
  return time && h.time({ datetime: time, title: full(time) }, `${words[now] ?? ''} ${text}`)
}

/** The wait on which the job is parked between two steps, if any. */
function openWait({ state: now, steps, attempts }) {
  // In an ordered queue, a waiting job is `retrying`.
  if (!isDelayed(now) || attempts.at(-1)?.outcome !== 'released') return null
  return steps.findLast((step) => step.state === 'waiting')
}

/** `Waits for review, 3 days left`, or null without a wait. */
function timeLeft(wait) {
  if (!wait) return null
  const left = (Date.parse(wait.runAt) - Date.now()) / 1000
  // `span` rounds down, so a wait of three days would begin with two left.
  const unit = left >= 2 * 86_400 ? 86_400 : ([3_600, 60].find((size) => left >= size) ?? 1)
  const text = `Waits for ${awaited(wait)}, ${span(Math.round(left / unit) * unit)} left`
  return h.time({ class: 'standing', datetime: wait.runAt, title: full(wait.runAt) }, text)
}

// MARK: Sequences

/** A dead job that stays first in its sequence. */
export const isBlocking = ({ state: now, sequence }) => now === 'dead' && sequence?.onDead === 'block'

/** @type {(queue: string, sequence: string) => unknown} */
export const sequenceLink = (queue, sequence) => h.a({ href: `#/jobs${query({ queue, sequence })}` }, sequence)

/** `Timeout: no answer`, or '' without an error. The lines after the first are mostly a stack trace. */
export const lastErrorOf = ({ lastError }) =>
  [lastError?.class, lastError?.message?.trim().split('\n')[0]].filter(Boolean).join(': ')

/**
 * Prefers the list, because the first job's details bring its payload along each time. But a cancelled job is not
 * listed, and the jobs of a key or a schedule have no such list.
 */
async function loadFirst({ queue, sequence, behind }, signal) {
  const read = (path) => get(path, signal).catch(() => null)
  const filter = sequence && query({ queue, sequence: sequence.key, with: 'lastError', limit: 1 })
  const list = filter && (await read(`/v1/jobs${filter}`))
  const listed = list?.items.find(({ id }) => id === behind)
  if (listed) return listed

  const first = await read(`/v1/jobs/${behind}`)
  return first && { type: first.type, state: first.state, lastError: first.attempts.at(-1)?.error }
}

/** Says why a job waits for its turn, or that it holds its sequence up. */
function sequenceNote(job) {
  const note = (tone, ...text) => h.p({ class: `sequence ${tone}`, key: 'sequence' }, shape(tone), h.span(text))
  if (isBlocking(job)) return note('bad', 'This job blocks its sequence. Retry or cancel it to let the rest go on.')
  if (!job.behind) return null
  if (job.behind === job.id) return note('idle', 'Waits for its own cancelled attempt, which may still be running')

  const { queue, sequence, behind, first } = job
  const link = h.a({ href: `#/jobs/${behind}${query({ queue, sequence: sequence?.key })}` }, first?.type ?? behind)
  if (!first) return note('idle', 'Waits behind ', link)
  if (first.state === 'cancelled') return note('idle', 'Waits behind ', link, ', which is cancelled but may still run')

  const isFailing = first.state === 'retrying' || first.state === 'dead'
  const error = isFailing && lastErrorOf(first)
  const tone = isFailing ? jobStates[first.state][0] : 'idle'
  return note(tone, 'Waits behind ', link, `, which is ${first.state}${error ? `: ${error}` : ''}`)
}

// MARK: Children

const childTones = { completed: 'good', dead: 'bad', cancelled: 'idle', unfinished: 'busy' }

function children({ id, queue, children: counts }) {
  const kinds = Object.keys(childTones).filter((kind) => counts[kind] > 0)
  const total = kinds.reduce((sum, kind) => sum + counts[kind], 0)
  const label = (kind) => `${exact(counts[kind])} ${kind}`
  const href = (kind) => `#/jobs${query({ queue, parent: id, state: kind })}`
  const link = (kind, more, text) => h.a({ key: kind, href: href(kind), class: childTones[kind], ...more }, text)
  const part = (kind) => link(kind, { title: label(kind), tabindex: -1, style: { 'flex-grow': counts[kind] } })
  const entry = (kind) => link(kind, {}, state(childTones[kind], label(kind)))
  return h.div(
    { class: 'children', key: 'children' },
    h.h3('Children', h.small(exact(total))),
    // The legend has the same links for keyboards and screen readers.
    h.div({ class: 'bar', 'aria-hidden': 'true' }, kinds.map(part)),
    h.p({ class: 'legend' }, kinds.map(entry))
  )
}

const countOf = (count, one, several) => `${exact(count)} ${count === 1 ? one : several}`

/** It is asked even if all children have finished, because they may have unfinished children of their own. */
function cancelQuestion(job) {
  const { type } = job
  const { unfinished } = job.children
  const text =
    (unfinished > 0
      ? `${type} has ${countOf(unfinished, 'unfinished child', 'unfinished children')}. `
      : `The children of ${type} have finished, but theirs may not have. `) +
    'Cancelling the children also cancels their own children, but no follow-ups. Keep this page open until it ends.'
  if (!canCancel(job)) return { title: 'Cancel the children?', text, action: 'Cancel the children', tone: 'danger' }

  const options = [
    ['family', 'This job and its children'],
    ['job', 'Only this job']
  ]
  const fields = [{ name: 'scope', label: 'What to cancel', options }]
  return { title: 'Cancel this job?', text, fields, action: 'Cancel the job', tone: 'danger' }
}

/** A job may have spawned children since it was read. */
const cancelNews = (job) => (job.cancelledChildren > 0 ? familyNews(job) : `${job.type} was cancelled.`)

const familyNews = ({ type, state: now, cancelledChildren }) =>
  `Cancelled ${now === 'cancelled' ? `${type} and ` : ''}${countOf(cancelledChildren, 'descendant', 'descendants')}.`

// MARK: New jobs and copies

/** A QStash message has a secret target, which a copy would lack. */
const canCopy = ({ type, payload }) => type !== 'qstash' && payload !== 'REDACTED'

/** Tribe's own tags say where the original came from. */
const originPattern = /^(parent|schedule|tick):/

function enqueueCopy(job, changed) {
  const { priority, maxAttempts, limit, sequence, onComplete, onDead } = job
  const tags = job.tags.filter((tag) => !originPattern.test(tag))
  const kept = { priority, maxAttempts, limit, sequence, onComplete, onDead, tags }
  const text =
    'The copy runs all steps anew. It keeps the priority, number of attempts, tags, limit and follow-ups, ' +
    'and gets the default timeout and backoff. The original stays as it is.' +
    (sequence ? ` The copy joins the end of the sequence ${sequence.key}.` : '')
  const former = location.hash
  return askForJob({ title: 'Enqueue a copy', text, draft: job, kept }, ({ id, queue }) => {
    tell(`The copy is enqueued in ${queue}.`)
    if (location.hash === former) location.hash = former.replace(job.id, id)
    changed()
  })
}

/**
 * @param {{ type?: string, queue?: string }} filter The search, which suggests the type and the queue.
 * @param {(id: string) => string} addressOf
 * @param {() => void} changed
 */
export function enqueueNew({ type, queue }, addressOf, changed) {
  const draft = { type: type ?? '', queue: queue || 'default', payload: {} }
  const text = 'The job is ready at once, and gets the default priority, attempts, timeout and backoff.'
  const former = location.hash
  return askForJob({ title: 'New job', text, draft }, (job) => {
    tell(`The job is enqueued in ${job.queue}.`)
    if (location.hash === former) location.hash = addressOf(job.id)
    changed()
  })
}

/**
 * Lets the user edit the type, queue and payload of `draft`, and enqueues them with the options in `kept`.
 * @param {{ title: string, text: string, draft: object, kept?: object }} form
 * @param {(job: { id: string, queue: string }) => void} enqueued
 */
function askForJob({ title, text, draft, kept }, enqueued) {
  // One key for the dialog, so that a second try after a lost answer adds nothing. `randomUUID` would need HTTPS.
  const headers = { 'idempotency-key': `dashboard-${crypto.getRandomValues(new Uint32Array(4)).join('-')}` }
  const submit = async ({ type, queue, payload }) => {
    const job = { ...kept, type: type.trim(), queue: queue.trim(), payload: parseTyped(payload) }
    // The key is brief, because a mistyped queue cannot be deleted while it has one.
    const { id } = await (await request('POST', '/v1/jobs?keyFor=10m', job, undefined, headers)).json()
    enqueued({ id, queue: job.queue })
  }

  const payload = JSON.stringify(draft.payload, null, 2)
  const fields = [
    { name: 'type', label: 'Type', value: draft.type, required: true },
    { name: 'queue', label: 'Queue', value: draft.queue, required: true },
    { name: 'payload', label: 'Payload, as JSON', value: payload, rows: 10, class: 'payload' }
  ]
  return ask({ title, text, action: 'Enqueue', fields, submit })
}
