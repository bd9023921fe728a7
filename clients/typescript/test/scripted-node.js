// A server that answers as a test says, for what no real node can be made to do.
import { once } from 'node:events'
import { createServer } from 'node:http'
import { text } from 'node:stream/consumers'
import { createTribe } from '../dist/tribe.js'

/**
 * `answer` gets each request and returns `{ status, headers, body }`, or nothing: then the request stays unanswered.
 * `requests` lists them as `{ method, path, query, headers, body }`.
 */
export async function startNode(test, answer) {
  const requests = []
  const server = createServer(async (incoming, outgoing) => {
    const { pathname, searchParams } = new URL(incoming.url, 'http://node')
    const content = await text(incoming)
    const request = {
      method: incoming.method, path: pathname, query: Object.fromEntries(searchParams), headers: incoming.headers,
      body: content && JSON.parse(content),
    }
    requests.push(request)
    const { status = 200, headers = {}, body = {} } = await answer(request) ?? {}
    if (status) outgoing.writeHead(status, { 'Content-Type': 'application/json', ...headers }).end(JSON.stringify(body))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  test.after(() => {
    server.close()
    server.closeAllConnections()
  })
  return { url: `http://127.0.0.1:${server.address().port}`, requests }
}

const stubs = new Map()
const realFetch = fetch
globalThis.fetch = (url, init) => (stubs.get(new URL(url).host) ?? realFetch)(url, init)
// With the mark of Next.js' wrapper, real sockets still get `node:http`. Set NODE_USE_ENV_PROXY=1 to test `fetch`.
globalThis.fetch.__nextPatched = true

/** A port that this process has just closed, so that connections to it are refused. */
export const downNode = await new Promise(resolve => {
  const server = createServer().listen(0, '127.0.0.1', () => {
    const url = `http://127.0.0.1:${server.address().port}`
    server.close(() => resolve({ url }))
  })
})

/** Like `startNode`, but without a socket, so a busy machine cannot make an answer late. Requests also have `text`. */
export function stubNode(answer) {
  const [host, requests] = [`node${stubs.size}`, []]
  stubs.set(host, async (url, { method, signal, ...init }) => {
    const { pathname: path, searchParams } = new URL(url)
    const request = {
      method, path, query: Object.fromEntries(searchParams), headers: Object.fromEntries(new Headers(init.headers)),
      body: JSON.parse(init.body ?? '""'), text: init.body,
    }
    requests.push(request)
    const aborted = once(signal, 'abort').then(() => { throw signal.reason })
    const { status = 200, headers = {}, body = {} } = await Promise.race([answer(request), aborted])
    return new Response(JSON.stringify(body), { status, headers: { 'Content-Type': 'application/json', ...headers } })
  })
  return { url: `stub://${host}`, requests }
}

/** Breakers are closed, keys are stale unless they begin with `new`, and a job is always due. */
export function shopNode({ attempt = 3, steps = [] } = {}) {
  const job = { id: '1', type: 'order', token: 't', attempt, maxAttempts: 20 }
  return stubNode(({ method, path, body }) => {
    if (method === 'GET' && path.includes('/cache/')) {
      return { status: path.includes('/new') ? 404 : 200, headers: { 'X-Tribe-Refresh': 'lease' } }
    }
    const bodies = {
      acquire: { allow: true, state: 'closed' }, lease: { jobs: [job] }, steps: { steps }, step: { ...body, state: 'done' },
    }
    return { body: bodies[path.split('/').at(-1)] }
  })
}

/** A promise that is pending until its `open` is called. */
export function gate() {
  let open
  return Object.assign(new Promise(resolve => { open = resolve }), { open })
}

export const silence = { status: 0 }

/** A client of these nodes, and how to wait for what it does behind the caller's back. */
export function connect(...nodes) {
  const background = []
  const tribe = createTribe({ url: nodes.map(node => node.url).join(), waitUntil: work => background.push(work) })
  async function settled() {
    while (background.length) await background.shift()
  }
  return { ...tribe, settled }
}

/** Moves the clock that the client reads. */
export function passTime(test, milliseconds) {
  const shift = by =>
    Object.defineProperty(performance, 'timeOrigin', { value: performance.timeOrigin + by, configurable: true })
  shift(milliseconds)
  test.after(() => { shift(-milliseconds) })
}

/** Silences `console.warn`, and returns a function that lists the warnings so far. */
export function warnings(test) {
  const { mock } = test.mock.method(console, 'warn', () => {})
  return () => mock.calls.map(call => call.arguments[0]).join('\n')
}

/** What a call returned, and how many milliseconds it took. */
export async function timed(call) {
  const began = performance.now()
  const result = await call()
  return { result, took: performance.now() - began }
}
