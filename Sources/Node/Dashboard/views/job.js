// The details of one job.

import { h } from '../dom.js'
import { get, getText, parseExact, post, query, request, segment } from '../api.js'
import { ago, bytes, exact, full } from '../format.js'
import { ask, attempt, button, empty, guarded, problem, section, shape, state, stateIn, tell } from '../parts.js'
import { valueOf } from '../value.js'
import { attemptList, isFailure } from './attempts.js'
import { canEditPayload, canEditStep, editPayload, editStep } from './edit.js'
import { canCopy, enqueueCopy } from './enqueue.js'
import { jobsAddress, keyNotice, loadKeyOf } from './keys.js'
import { logSection } from './log.js'
import { awaited, pageOfRows, rerunText, stepList, stepsToRerun, workflowOf } from './steps.js'
import { attemptTimeline, stepTimeline } from './timeline.js'
import { firstJobLink, ownAttemptText, timeUntil, waitOf } from './waits.js'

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
 * @param {boolean} [isForced] Only after the user was told what that does. Without it, the node spares a job that is
 *   in a wait or was taken over by a newer one, and a job whose sequence has gone on.
 * @param {string} [from] The first saved step that is to run again.
 */
export function retryJob({ id, state: seen, runAt, finishedAt }, isForced = false, { from, independent } = {}) {
  const parameters = query(isForced ? { force: true } : { completed: seen === 'completed' || null, independent })
  return post(`/v1/jobs/${id}/retry${parameters}`, { if: { state: seen, at: runAt ?? finishedAt }, from })
}

export const isSpared = (error) => error.code === 'job_spared'

export const rerunWarning = "A completed job's work may be done a second time."
export const replacedWarning = "A replaced job may repeat the newer job's work, or undo it with an older payload."
export const sequenceWarning = 'A job whose sequence has gone on joins its end, so it runs out of order.'
const replayNote = 'Its saved steps only replay their results. “Rerun from here…” runs a step again.'
const waitWarning = 'The wait will end as if its time were up.'

/**
 * Also cancels the job's descendants. The request has no time limit, because a large family takes a while.
 * @param {boolean} [children] False lets them run. With true, it is no error if nothing is left to cancel.
 */
export const cancelJob = ({ id }, children) => post(`/v1/jobs/${id}/cancel${query({ children })}`)

/**
 * A job with its `steps`. If only those cannot be read, it has a `stepsProblem`. While it waits for its turn, `first`
 * is the job that it waits behind, if that can be read. While it waits for its limit, `limitKey` has that key's
 * figures. `source` and `stepsSource` are the node's responses as text.
 * @param {string} id
 * @param {?object} former The previous result. Steps can take 4 MiB, and only an edit changes those of a finished job.
 * @param {AbortSignal} signal
 */
export async function loadJob(id, former, signal) {
  const path = `/v1/jobs/${segment(id)}`
  const source = await getText(path, signal)
  const job = { ...parseExact(source), source }
  if (job.behind) job.first = await loadFirst(job, signal)
  else job.limitKey = await loadKeyOf(job, signal)
  const isUnchanged = job.finishedAt && job.finishedAt === former?.finishedAt && job.edits === former.edits
  if (isUnchanged && !former.stepsProblem) return { ...job, steps: former.steps, stepsSource: former.stepsSource }

  try {
    const stepsSource = await getText(`${path}/steps`, signal)
    return { ...job, steps: parseExact(stepsSource).steps, stepsSource }
  } catch (error) {
    return { ...job, steps: [], stepsProblem: error }
  }
}

/**
 * @param {{ id: string, job: import('../live.js').Resource, log: import('../live.js').Resource }} opened
 * @param {string} back The address of the list.
 * @param {() => void} changed Called after each action on the job.
 */
export function jobDetails({ id, job, log }, back, changed) {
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
  const shown = pageOfRows(id, workflow)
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
    waitNotice(found),
    facts(found, hasSteps),
    found.children && children(found),
    hasSteps ? stepTimeline(found, workflow, shown.rows) : attemptTimeline(found.attempts),
    // While the job cannot be read, one message is enough.
    logSection(job.problem ? { data: log.data } : log, found.attempts),
    h.div(
      { class: 'halves', key: 'halves' },
      hasSteps && stepList(found, workflow, shown, (row) => stepActions(job, row, changed)),
      h.div({ key: 'values' }, values(found, payloadAction(job, changed))),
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
  const { id, queue, priority, enqueuedAt, startBy, expired, oneAtATime, sequence, limit, tags, trace } = job
  const worker = hasSteps && job.attempts.at(-1)?.worker
  const parent = tags.map((tag) => /^parent:([0-9a-f]{16})$/.exec(tag)?.[1]).findLast(Boolean)
  const traceId = traceIdOf(trace)
  return h.dl(
    { class: 'facts', key: 'facts' },
    fact('Id', h.code(id)),
    fact('Queue', h.a({ href: `#/queue/${segment(queue)}` }, queue)),
    sequence && fact('Sequence', sequenceLink(queue, sequence.key)),
    limit && fact('Limit key', h.a({ href: jobsAddress(queue, limit.key) }, limit.key)),
    limit?.cost !== undefined && fact('Cost', exact(limit.cost)),
    fact('Priority', priority),
    attemptFact(job, hasSteps),
    worker && fact(job.state === 'leased' ? 'Worker' : 'Last worker', worker),
    fact('Enqueued', `${full(enqueuedAt)}, ${ago(enqueuedAt)}`),
    job.edits > 0 && editFact(job),
    startBy && fact(expired ? 'Had to start by' : 'Must start by', full(startBy)),
    oneAtATime && fact('Runs', 'one at a time with the other jobs of its key or schedule'),
    parent && fact('Parent', h.a({ href: `#/jobs/${parent}` }, h.code(parent))),
    traceId && fact('Trace', h.code({ class: 'trace' }, traceId)),
    tags.length > 0 && fact('Tags', tags.map(tagLink))
  )
}

/** The hash in an outbox's tag tells a reader nothing. @param {string} tag */
const tagLink = (tag) =>
  h.a(
    { class: 'tag', key: tag, title: tag, href: `#/jobs${query({ tag })}` },
    tag.replace(/^(outbox:[\w-]{8})[\w-]{8,}$/, '$1…')
  )

const editFact = ({ edits, editedAt }) =>
  fact('Edited', `${edits > 1 ? `${exact(edits)} times, last on ` : ''}${full(editedAt)}, ${ago(editedAt)}`)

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

const values = ({ payload, progress, result, trace }, action) => [
  h.div({ class: 'titled' }, h.h3('Payload', h.small(bytes(JSON.stringify(payload)?.length ?? 0))), action),
  valueOf(payload),
  progress !== undefined && [h.h3('Progress'), valueOf(progress)],
  result !== undefined && [h.h3('Result'), valueOf(result)],
  trace && [h.h3('Trace context'), valueOf(trace)]
]

// MARK: Actions

/** Sends a request about the job, and shows its outcome. */
async function act(job, changed, send, news) {
  await attempt(send, news)
  changed()
  await job.refresh()
}

function actions(job, back, changed) {
  const found = job.data
  const cancel = async () => {
    if (!found.children) return act(job, changed, () => cancelJob(found), cancelNews)
    const answer = await ask(cancelQuestion(found))
    if (!answer) return
    const withChildren = answer.scope !== 'job'
    await act(job, changed, () => cancelJob(found, withChildren), withChildren ? familyNews : cancelNews)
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
    canRetry(found.state) && offer(over ? 'Retry' : 'Run now', () => retry(job, found, changed), 'main'),
    canCancel(found) && offer(found.children ? 'Cancel…' : 'Cancel', cancel, 'danger'),
    // The counts leave out grandchildren, which may still run when all children have finished.
    !canCancel(found) &&
      found.children &&
      offer('Cancel children…', cancel, found.children.unfinished > 0 ? 'danger' : null),
    found.state === 'dead' && offer('Delete…', remove, 'danger'),
    canCopy(found) && offer('Enqueue a copy…', () => enqueueCopy(found, changed))
  ]
}

/** @param {object} found The job as the user has seen it. */
async function retry(job, found, changed) {
  const question = retryQuestion(found)
  if (question && !(await ask(question))) return
  const send = () => (question ? retryJob(found, true) : retryOrAsk(found))
  const news = (answer) => `${found.type} ${answer ? `will run again.${replayText(found)}` : 'was left alone.'}`
  await act(job, changed, send, news)
}

const replayText = ({ state: now, steps }) =>
  isOver(now) && steps.some((step) => step.state === 'done') ? ` ${replayNote}` : ''

/** @type {(job: { id: string }, label: string, name: string, action: () => Promise<void>) => unknown} */
const quietButton = ({ id }, label, name, action) =>
  button(label, guarded(id, action), { class: 'quiet', key: label, 'aria-label': name })

function payloadAction(job, changed) {
  const found = job.data
  const open = () => edit(job, editPayload(found), changed)
  return canEditPayload(found) && quietButton(found, 'Edit…', 'Edit the payload', open)
}

function stepActions(job, row, changed) {
  const found = job.data
  const open = () => edit(job, editStep(found, row.name), changed)
  const steps = stepsToRerun(found, row)
  return [
    canEditStep(found, row) && quietButton(found, 'Edit…', `Edit the result of ${row.name}`, open),
    steps && quietButton(found, 'Rerun from here…', `Rerun from here: ${row.name}`, () => rerun(job, steps, changed))
  ]
}

/**
 * Offers a retry after an edit, unless that would cut a wait or a delay short.
 * @param {import('../live.js').Resource} job
 * @param {Promise<?string>} dialog Resolves to what has changed.
 * @param {() => void} changed
 */
async function edit(job, dialog, changed) {
  const news = await dialog
  if (!news) return
  changed()
  await job.refresh()

  const found = job.data
  const isStuck = ['dead', 'cancelled', 'retrying'].includes(found.state) && !openWait(found)
  if (!isStuck) return tell(`${news} It takes effect when the job next runs.`)

  const rest = found.state === 'retrying' ? `tries again ${ago(found.runAt)}` : `stays ${found.state}`
  const text = `${news} Without a retry, ${found.type} ${rest}.`
  if (await ask({ title: 'Retry this job now?', text, action: 'Retry now', dismissal: 'Not now' })) {
    await retry(job, found, changed)
  }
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
  await act(job, changed, () => retryOrAsk(found, from), news)
}

/** Only the node knows whether a newer job holds this one's key. Returns null if the user then declines. */
async function retryOrAsk(job, from) {
  try {
    return await retryJob(job, false, { from })
  } catch (error) {
    if (!isSpared(error)) throw error
    const text = job.sequence ? `${error.message} This job would join the end of its sequence.` : error.message
    return (await ask(overrideQuestion(text))) && retryJob(job, true, { from })
  }
}

const overrideQuestion = (text) => ({ title: 'Run this job anyway?', text, action: 'Run anyway', tone: 'danger' })

/** Null unless a retry would rerun a completed job or a replaced one, or might end a wait. */
function retryQuestion(job) {
  if (job.replaced) return overrideQuestion(`${job.type} was replaced by a newer job. ${replacedWarning}`)
  if (job.state === 'completed') {
    const text = `${job.type} has completed. ${rerunWarning}${job.sequence ? ` ${sequenceWarning}` : ''}`
    return { title: 'Run this job again?', text: text + replayText(job), action: 'Run again' }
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
  const text = `Waits for ${awaited(wait)}, ${timeUntil(wait.runAt)}`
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
  return first && { type: first.type, state: first.state, lastError: first.attempts.findLast(isFailure)?.error }
}

/** Says that a job holds its sequence up, or why it waits. The headline has delays and the waits of steps. */
function waitNotice(job) {
  const note = (tone, ...text) => h.p({ class: `notice ${tone}`, key: 'notice' }, shape(tone), h.span(text))
  if (isBlocking(job)) return note('bad', 'This job blocks its sequence. Retry or cancel it to let the rest go on.')
  if (job.limitKey) return keyNotice(job.queue, job.limitKey)
  if (!job.behind) return ['release', 'limit'].includes(job.waitsFor?.kind) && note('idle', waitOf(job))
  if (job.behind === job.id) return note('idle', ownAttemptText)

  const { first } = job
  const link = firstJobLink(job, first?.type)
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
