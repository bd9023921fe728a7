// A tracer that keeps its spans in a list. Like the real ones, it follows the active span through every `await`.
import { AsyncLocalStorage } from 'node:async_hooks'
import { randomBytes } from 'node:crypto'

const newId = bytes => randomBytes(bytes).toString('hex')

/** `spans` are in the order of their starts, and `ended` in that of their ends. `more` is added to each context. */
export function recordingTracer(more = {}) {
  const storage = new AsyncLocalStorage()
  const spans = []
  const ended = []
  const active = () => storage.getStore()

  function parentOf({ kind, from }) {
    if (kind !== 'process') return active()
    const [, traceId, id] = from?.traceparent?.split('-') ?? []
    return { traceId, id }
  }

  function span(request, work) {
    const parent = parentOf(request)
    const record = {
      name: request.name, attributes: { ...request.attributes },
      traceId: parent?.traceId ?? newId(16), id: newId(8), parentId: parent?.id,
    }
    spans.push(record)
    const set = (name, value) => { record.attributes[name] = value }
    const fail = error => { record.failure = error.message }
    return storage.run(record, () => work({ set, fail })).catch(error => {
      fail(error)
      throw error
    }).finally(() => ended.push(record))
  }

  const nameOf = id => spans.find(each => each.id === id)?.name

  return {
    spans, ended, active, span,
    context: () => active() ? { traceparent: `00-${active().traceId}-${active().id}-01`, ...more } : {},
    /** Runs `work` as an application's request would. */
    inRequest: work => span({ name: 'request' }, async () => work()),
    /** Each span as `parent > name`, with its failure after a colon. */
    outline: () => spans.map(({ name, parentId, failure }) =>
      `${parentId ? `${nameOf(parentId)} > ` : ''}${name}${failure ? `: ${failure}` : ''}`),
  }
}
