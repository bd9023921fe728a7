// The details of one job.

import { h } from '../dom.js'
import { post, query, request, segment } from '../api.js'
import { ago, bytes, full, milliseconds } from '../format.js'
import { ask, attempt, button, empty, problem, section, state, stateIn } from '../parts.js'
import { valueOf } from '../value.js'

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
export const canRetry = (name) => isOver(name) || name === 'scheduled' || name === 'retrying'

/** job: a `Resource`. back: the address of the list. changed: called after the job was retried, cancelled or deleted. */
export function jobDetails(job, back, changed) {
  const found = job.data
  const more = {
    class: 'card details',
    actions: h.a({ class: 'quiet', href: back, 'aria-label': 'Close this job' }, 'Close')
  }
  if (!found) return section('Job', more, problem(job.problem) ?? empty('Loading…'))
  const act = async (word, text) => {
    await attempt(() => post(`/v1/jobs/${found.id}/${word}`), text)
    job.refresh()
    changed()
  }
  const remove = async () => {
    const text = `1 dead job, ${found.type}, is deleted with its payload and attempts.`
    if (!(await ask({ title: 'Delete this job?', text, action: 'Delete', tone: 'danger' }))) return
    if (await attempt(() => request('DELETE', `/v1/jobs/${found.id}`), 'The job has been deleted.')) location.hash = back
    changed()
  }
  const over = isOver(found.state)
  const attempts = [...found.attempts].reverse()
  return section(
    found.type,
    { ...more, key: found.id },
    h.p(
      { class: 'headline' },
      stateIn(jobStates, found.state),
      when(found),
      h.span(
        { class: 'actions' },
        canRetry(found.state) &&
          button(over ? 'Retry' : 'Run now', () => act('retry', `${found.type} will run again.`), { class: 'main' }),
        !over && button('Cancel', () => act('cancel', `${found.type} was cancelled.`), { class: 'danger' }),
        found.state === 'dead' && button('Delete…', remove, { class: 'danger' })
      )
    ),
    h.dl(
      { class: 'facts' },
      fact('Id', h.code(found.id)),
      fact('Queue', h.a({ href: `#/queue/${segment(found.queue)}` }, found.queue)),
      fact('Priority', found.priority),
      fact('Attempt', `${found.attempt} of ${found.maxAttempts}`),
      fact('Enqueued', `${full(found.enqueuedAt)}, ${ago(found.enqueuedAt)}`),
      found.tags.length > 0 &&
        fact(
          'Tags',
          found.tags.map((tag) => h.a({ class: 'tag', key: tag, href: `#/jobs${query({ tag })}` }, tag))
        )
    ),
    h.h3('Payload', h.small(bytes(JSON.stringify(found.payload)?.length ?? 0))),
    valueOf(found.payload),
    attempts.length > 0 && [h.h3('Attempts'), h.ol({ class: 'attempts' }, attempts.map(attemptItem))],
    found.progress !== undefined && [h.h3('Progress'), valueOf(found.progress)],
    found.result !== undefined && [h.h3('Result'), valueOf(found.result)]
  )
}

export const fact = (name, ...value) => h.div({ key: name }, h.dt(name), h.dd(value))

function when({ state: now, runAt, expiresAt, readyAt, finishedAt }) {
  const time = runAt ?? expiresAt ?? readyAt ?? finishedAt
  const words = { leased: 'lease ends', scheduled: 'runs', retrying: 'next attempt', ready: 'for' }
  const text = now === 'ready' ? ago(time).replace(' ago', '') : ago(time)
  return time && h.time({ datetime: time, title: full(time) }, `${words[now] ?? ''} ${text}`)
}

const outcomes = {
  completed: ['good', 'Completed'],
  failed: ['bad', 'Failed'],
  lost: ['warn', 'Worker lost'],
  released: ['idle', 'Released'],
  running: ['busy', 'Running'],
  cancelled: ['idle', 'Cancelled']
}

function attemptItem({ number, outcome, startedAt, endedAt, worker, error }) {
  const took = endedAt && Date.parse(endedAt) - Date.parse(startedAt)
  return h.li(
    { key: number },
    h.p(
      h.b(`${number}.`),
      stateIn(outcomes, outcome),
      h.time({ datetime: startedAt, title: full(startedAt) }, ago(startedAt)),
      took != null && h.span(`took ${milliseconds(took)}`),
      worker && h.span(`by ${worker}`)
    ),
    error &&
      h.div(
        { class: 'error' },
        h.p(h.b(error.class), error.class && error.message && ': ', error.message),
        error.detail &&
          h.pre(
            { tabindex: 0 },
            typeof error.detail === 'string' ? error.detail : JSON.stringify(error.detail, null, 2)
          )
      )
  )
}
