import type { TimeSpan } from '../api/time.js'
import type { Connection } from '../transport/connection.js'
import { currentRequest, type Answer } from '../transport/platform.js'
import { clock, inMilliseconds } from '../common/time.js'
import { segment } from '../common/values.js'

// ---- Reading several keys in one request ----

/** Keys in one batch. A node takes 1,000, but all of them wait for the slowest. */
const batchKeysMax = 100
/** Bytes of a key. A node refuses the whole batch if one key is longer. */
export const keyBytesMax = 512
/**
 * How long a node may wait for other nodes during a batch. A single read lets it wait for 200 of the 250 ms that it
 * has, so a batch that fails and the read after it fit into one time-out together.
 */
const batchTime = '50ms'
/** After a node has failed a batch, keys are read singly for this long. */
const batchPause = 10_000

/** What a node says of one `get` in a batch. */
interface BatchResult {
  status: number
  /** Base64. */
  value: string
  contentEncoding?: string
  ttl: TimeSpan | null
}

interface Batch {
  keys: string[]
  /** In the order of the keys; empty if the batch was not sent, or has failed. */
  results: Promise<BatchResult[]>
}

/** The key that a node reads from the path of a single read. Undefined if the node finds no valid key there. */
function keyInBatch(key: string): string | undefined {
  const path = segment(key)
  const isValid = !/^\.{0,2}$/.test(path) && path.replace(/%../g, '%').length <= keyBytesMax
  return isValid ? decodeURIComponent(path) : undefined
}

/** Decodes UTF-8 as `Response.text` does. */
function textFromBase64(base64: string): string {
  const binary = atob(base64)
  if (!/[\x80-\xff]/.test(binary)) return binary
  const bytes = new Uint8Array(binary.length)
  for (let index = 0; index < bytes.length; index++) bytes[index] = binary.charCodeAt(index)
  return new TextDecoder().decode(bytes)
}

/** The answer that a single read gets for this hit. */
function answerOfHit({ value, ttl }: BatchResult): Answer {
  const left = ttl === null ? '' : `; ttl=${Math.floor(inMilliseconds(ttl, 'ttl') / 1000)}`
  return { status: 200, headers: new Headers({ 'Cache-Status': `tribe; hit${left}` }), text: textFromBase64(value) }
}

export function readsOver({ ask, onReset }: Connection) {
  /** The batch that still takes keys, for each request of the platform: no request depends on another's `fetch`. */
  const gathering = new Map<unknown, Batch>()
  let pausedUntil = 0
  onReset(() => { pausedUntil = 0 })

  /** A node that does not answer is marked as failing here, once, so the single reads do not wait for it again. */
  async function send(keys: string[]): Promise<BatchResult[]> {
    const { status, text } = await ask('POST', '/v1/cache/batch', {
      body: JSON.stringify({ operations: keys.map(key => ({ op: 'get', key })) }),
      headers: { 'X-Request-Timeout': batchTime },
    })
    if (status === 200) return JSON.parse(text).results
    pausedUntil = clock() + batchPause
    return []
  }

  /** The batch closes before it is sent, so a read never joins a request that is older than the read. */
  function begin(request: unknown): Batch {
    const keys: string[] = []
    const results = Promise.resolve().then(() => {
      gathering.delete(request)
      return keys.length > 1 ? send(keys) : []
    })
    const batch = { keys, results }
    gathering.set(request, batch)
    return batch
  }

  /** A fresh hit, read together with the other keys of this microtask turn. Undefined: the caller reads by itself. */
  return async function readTogether(key: string): Promise<Answer | undefined> {
    const name = keyInBatch(key)
    if (name === undefined || clock() < pausedUntil) return undefined
    const request = currentRequest()
    const open = gathering.get(request)
    const { keys, results } = open && open.keys.length < batchKeysMax ? open : begin(request)
    const index = keys.push(name) - 1
    try {
      const result = (await results)[index]
      // Only a single read unpacks a compressed value.
      return result?.status === 200 && !result.contentEncoding ? answerOfHit(result) : undefined
    } catch {
      // The single read brings the warning, or the signal of Next.js, to the caller that it is meant for.
      return undefined
    }
  }
}
