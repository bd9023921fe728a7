// Stand-ins for Next.js (14.2 to 16.4) and Cloudflare's workerd. Each behaves as the real one was seen to, for one test.
import { AsyncLocalStorage } from 'node:async_hooks'

const signalOf = digest => Object.assign(new Error('uncached fetch in a static page'), { digest })

/**
 * Returns a function that renders a static page, and gives its content, or 'dynamic'.
 *
 * An uncached fetch throws and spoils the page, even if the error is caught. A build then makes the route dynamic. A
 * server keeps the old page, or answers 500. With `cacheComponents`, the fetch first hangs until `prerenderEnd`.
 */
export function useNext(test, { isBuild = false, prerenderEnd } = {}) {
  const renders = new AsyncLocalStorage()
  const plainFetch = fetch
  test.mock.method(globalThis, 'fetch', async (url, init) => {
    const render = renders.getStore()
    if (!render || init?.next?.internal || init?.cache !== 'no-store') return plainFetch(url, init)
    render.isSpoilt = true
    await prerenderEnd
    throw signalOf(prerenderEnd ? 'HANGING_PROMISE_REJECTION' : 'DYNAMIC_SERVER_USAGE')
  })
  if (isBuild) process.env.NEXT_PHASE = 'phase-production-build'
  test.after(() => { delete process.env.NEXT_PHASE })

  return async page => {
    const render = { isSpoilt: false }
    const content = await renders.run(render, page).catch(error => { if (!render.isSpoilt) throw error })
    return render.isSpoilt ? 'dynamic' : content
  }
}

/** Replaces a global for one test, whether or not this version of Node.js has it. */
export function setGlobal(test, name, value) {
  const before = Object.getOwnPropertyDescriptor(globalThis, name)
  Object.defineProperty(globalThis, name, { value, configurable: true })
  test.after(() => {
    if (before) Object.defineProperty(globalThis, name, before)
    else delete globalThis[name]
  })
}

/**
 * A request ends with its answer and the work given to `waitUntil`. Its fetches and timers then never end.
 *
 * workerd also rejects that request's open promises in other requests. Here they stay open, so a test checks that
 * shared work has finished when `visit` returns.
 */
export function useCloudflare(test) {
  const requests = new AsyncLocalStorage()
  const { fetch, setTimeout } = globalThis
  const whileAlive = (action, request = requests.getStore()) => value => request?.hasEnded || action(value)
  setGlobal(test, 'navigator', { userAgent: 'Cloudflare-Workers' })
  test.mock.method(globalThis, 'setTimeout', (action, time) => setTimeout(whileAlive(action), time))
  test.mock.method(globalThis, 'fetch', (url, init) =>
    new Promise((resolve, reject) => fetch(url, init).then(whileAlive(resolve), whileAlive(reject))))

  /** The export of 'cloudflare:workers'. */
  const waitUntil = work => { requests.getStore().work.push(work) }
  const context = {
    waitUntil(work) {
      if (this !== context) throw new TypeError('Illegal invocation')
      waitUntil(work)
    },
  }

  /** Returns the handler's answer once the request has ended. */
  async function visit(handler) {
    const request = { work: [], hasEnded: false }
    const answer = await requests.run(request, handler, context)
    while (request.work.length) await Promise.allSettled(request.work.splice(0))
    request.hasEnded = true
    return answer
  }

  return { visit, waitUntil }
}
