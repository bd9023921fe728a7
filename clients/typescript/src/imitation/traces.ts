import type { TraceContext } from '../api/tracing.js'
import { jobTagsMax, payloadBytesOf, planBytesMax, type NewJob } from './options.js'
import type { Asked } from './imitation.js'
import { fitsTraceHeader, traceHeaderName } from '../tracing/tracing.js'

// ---- The traces of the imitated node (docs/traces.md) ----
//
// Like a node, it keeps a job's context in the first tag, and leaves that tag out of its answers.

const traceTagPrefix = 'tribe:trace:'

/** Undefined unless the text is a JSON object of one or more texts that fits the header. */
export function parseTrace(text: string | undefined): TraceContext | undefined {
  if (!text?.trimStart().startsWith('{') || !fitsTraceHeader(text)) return undefined
  try {
    const context = JSON.parse(text)
    const values = Object.values(context)
    return values.length && values.every(value => typeof value === 'string') ? context : undefined
  } catch {
    return undefined
  }
}

/** Adds the request's context to a job and its follow-ups, where there is room. `isChild`: it gets one more tag. */
export function withTrace(job: NewJob, headers: Record<string, string>, isChild = false): NewJob {
  const text = headers[traceHeaderName]
  if (!parseTrace(text)) return job

  const tag = traceTagPrefix + text
  const tags = job.tags ?? []
  const { onComplete, onDead } = job
  const planBytes = [onComplete, onDead].reduce((sum, next) => next ? sum + payloadBytesOf(next) + tag.length : sum, 0)
  const planHasRoom = planBytes <= planBytesMax
  return {
    ...job,
    ...tags.length + Number(isChild) < jobTagsMax && { tags: [tag, ...tags] },
    ...planHasRoom && onComplete && { onComplete: withTrace(onComplete, headers, true) },
    ...planHasRoom && onDead && { onDead: withTrace(onDead, headers, true) },
  }
}

/** A batch's request as one of its jobs sees it. `own`: that job's item of `traces`. */
export const askedWithTrace = (asked: Asked, own: string | undefined): Asked =>
  parseTrace(own) ? { ...asked, headers: { ...asked.headers, [traceHeaderName]: own! } } : asked

/** A job's tags as answers show them, and its context if it has one. */
export function splitTrace(job: Pick<NewJob, 'tags'>): { tags: string[]; trace?: TraceContext } {
  const tags = job.tags ?? []
  const trace = tags[0]?.startsWith(traceTagPrefix) && parseTrace(tags[0].slice(traceTagPrefix.length))
  return trace ? { tags: tags.slice(1), trace } : { tags }
}

/** A job and its follow-ups as they were given. */
export function withoutTrace(job: NewJob): NewJob {
  const { tags, trace } = splitTrace(job)
  const { tags: _, ...untagged } = job
  return {
    ...trace ? { ...untagged, ...tags.length && { tags } } : job,
    ...job.onComplete && { onComplete: withoutTrace(job.onComplete) },
    ...job.onDead && { onDead: withoutTrace(job.onDead) },
  }
}
