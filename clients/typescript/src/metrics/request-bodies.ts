// ---- Broken request bodies ----
//
// A visitor's broken body throws the same errors as another service's broken answer or a bug, and each runtime words
// them differently. So the request's own methods are wrapped, and an error is judged by where it came from.

/** `parseBody` is Hono's. Readers that parse nothing still fail when an upload breaks off. */
const bodyReaders = ['json', 'formData', 'parseBody', 'text', 'arrayBuffer', 'blob', 'bytes']

const bodyErrors = new WeakSet<object>()

/** Whether a watched request threw this error because of what the visitor sent. */
export const isBrokenBody = (error: unknown): boolean => bodyErrors.has(Object(error))

/** Takes a `Request`, or Hono's wrapper around one. */
export function watchBody(request: any): void {
  // Next.js ends the prerender of a GET whose readers are touched.
  if (!['POST', 'PUT', 'PATCH', 'DELETE'].includes(request?.method)) return
  for (const name of bodyReaders) watchReader(request, name)
  watchClones(request)
}

function watchReader(request: any, name: string): void {
  const read = request[name]
  if (typeof read !== 'function') return

  Reflect.set(request, name, async (...all: unknown[]) => {
    const raw = request.raw ?? request
    const wasUnread = raw.bodyUsed === false
    try {
      return await read.apply(request, all)
    } catch (error: any) {
      // A body that the handler has already read or locked is its own bug. Hono can parse its copy of one as JSON.
      const wasLocked = !raw.bodyUsed && raw.body?.locked
      if (wasUnread && !wasLocked || error?.name === 'SyntaxError') bodyErrors.add(Object(error))
      throw error
    }
  })
}

function watchClones(request: any): void {
  // Next.js passes a proxy whose `clone` calls that of its target, so wrapping `request.clone` would recurse forever.
  const clone = Object.getPrototypeOf(request)?.clone
  if (typeof clone !== 'function' || Object.getOwnPropertyDescriptor(request, 'clone')) return

  Reflect.set(request, 'clone', function (this: unknown) {
    const copy = clone.call(this)
    watchBody(copy)
    return copy
  })
}
