import { TribeError } from '../api.js'
import { describe } from '../common/failures.js'
import { plainJSON, reportLosses, shortened } from '../common/values.js'

// ---- The results of jobs ----
//
// A result that cannot be kept is no reason to do the job again. A mark takes its place, so that no reader concludes
// that the handler returned nothing. The Python client has the same mark.

/** Bytes of progress and of a notification. It also limits the results of a lease that has no `resultMax`. */
export const smallValueMax = 65_536

interface DroppedResult {
  $tribe: 'dropped'
  /** The size of a result that was too large. Any other has a `reason`. */
  bytes?: number
  limit?: number
  reason?: string
}

export const isDropped = (result: any): result is DroppedResult => result?.$tribe === 'dropped'

const whyDropped = ({ bytes, limit, reason }: DroppedResult): string =>
  reason ?? `it has ${bytes} bytes, and the limit is ${limit}`

function dropResult(cause: Omit<DroppedResult, '$tribe'>, warn: (text: string, topic: string) => void): DroppedResult {
  const mark: DroppedResult = { $tribe: 'dropped', ...cause }
  warn(`the result of a job is not kept: ${whyDropped(mark)}`, `dropped ${mark.reason}`)
  return mark
}

export const dropResultFor = (error: unknown, warn: (text: string) => void): DroppedResult =>
  dropResult({ reason: shortened(describe(error).message, 200) }, warn)

/** The result that a node is to store for the value that a handler has returned. */
export function storedResultOf(value: unknown, resultMax: number, warn: (text: string) => void): unknown {
  try {
    const text = plainJSON(value) ?? 'null'
    const bytes = new TextEncoder().encode(text).length
    if (bytes > resultMax) return dropResult({ bytes, limit: resultMax }, warn)
    reportLosses(value, warn)
    return JSON.parse(text)
  } catch (error) {
    return dropResultFor(error, warn)
  }
}

/** If the `result` of a job or of a follow-up's parent was dropped, reading it throws. JSON still shows the mark. */
export function guardResult<Holder>(holder: Holder): Holder {
  const mark = Object(holder).result
  if (!isDropped(mark)) return holder
  const fields = { ...holder }
  return Object.defineProperties(holder, {
    result: {
      get() { throw new TribeError(`The job's result was not kept: ${whyDropped(mark)}`, 0, 'result_dropped') },
    },
    toJSON: { value: () => fields },
  })
}
