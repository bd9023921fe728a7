import type { Settings } from '../api.js'
import { builtinModule, isNodeJS, variable, type Answer } from './platform.js'

// ---- Sending one request ----
//
// In Node.js, `fetch` takes about twice the CPU of `node:http`. So it is used only where that module is missing, or
// where the application has changed what `fetch` does, as with a proxy, a certificate authority or a mock.

export interface RequestToSend {
  method: string
  headers: Record<string, string>
  body: string | undefined
  /** Called once the request is on its way, which starts its time limit. */
  onSent(): void
}

/** A response whose headers have come. */
export interface Head {
  read(): Promise<Answer>
}

export interface Sent {
  head: Promise<Head>
  abort(reason: Error): void
}

export type Transport = (path: string, request: RequestToSend) => Sent

/** Milliseconds for which an idle connection is kept. Nodes allow more, but a gateway may drop one without a word. */
const idleSocketTime = 30_000

/** By protocol. All clients share them, since an application may make a client for each request. */
const agents = new Map<string, any>()

/** The values that `isFetchPlain` has last seen, and its verdict. */
let fetchSetup: { fetch: unknown; dispatcher: unknown; isPlain: boolean } | undefined
const dispatcherKeys = [Symbol.for('undici.globalDispatcher.2'), Symbol.for('undici.globalDispatcher.1')] as const

/** Whether this is the agent that `fetch` makes for itself. Any that looks different is the application's. */
function isDefaultDispatcher(dispatcher: any): boolean {
  const key = Object.getOwnPropertySymbols(dispatcher).find(symbol => symbol.description === 'options')
  const { constructor, dispatch } = Object.getPrototypeOf(dispatcher) ?? {}
  return key !== undefined && constructor?.name === 'Agent' && dispatcher.dispatch === dispatch
    && Object.values(dispatcher[key] ?? {}).every(option => option === undefined || option === Infinity)
}

/** Whether the global `fetch` only sends. The wrapper of Next.js passes this client's requests straight on. */
function isFetchPlain(): boolean {
  const runtime = globalThis as any
  const { fetch } = runtime
  const dispatcher = runtime[dispatcherKeys[0]] ?? runtime[dispatcherKeys[1]]
  if (!fetchSetup || fetchSetup.fetch !== fetch || fetchSetup.dispatcher !== dispatcher) {
    const isOwn = !fetch || fetch.__nextPatched === true || String(fetch).includes('internal/deps/undici')
    fetchSetup = { fetch, dispatcher, isPlain: isOwn && (!dispatcher || isDefaultDispatcher(dispatcher)) }
  }
  return fetchSetup.isPlain
}

function fetchTransport(url: string, ownFetch: Settings['fetch']): Transport {
  return (path, { method, headers, body, onSent }) => {
    const controller = new AbortController()
    const response = (ownFetch ?? fetch)(url + path, {
      method, headers, ...body !== undefined && { body },
      // During a prerender, the `fetch` of Next.js hangs without sending or reading this. The node is not at fault.
      get signal() {
        onSent()
        return controller.signal
      },
      cache: 'no-store',
      // Without this undocumented option, Next.js fails the request or holds it back while it regenerates a page.
      ...{ next: { internal: true } } as object,
    })
    const headOf = (found: Response): Head =>
      ({ read: async () => ({ status: found.status, headers: found.headers, text: await found.text() }) })
    return { head: response.then(headOf), abort: reason => controller.abort(reason) }
  }
}

/** A cached value comes back in the encoding in which another program has stored it. `fetch` unpacks these too. */
function unpacked(response: any): any {
  const encoding = response.headers['content-encoding']?.toLowerCase()
  const maker = encoding && Object({
    'gzip': 'createUnzip', 'x-gzip': 'createUnzip', 'deflate': 'createUnzip', 'br': 'createBrotliDecompress',
    'zstd': 'createZstdDecompress',
  })[encoding]
  const unpacker = maker && builtinModule('zlib')[maker]?.()
  return unpacker ? builtinModule('stream').pipeline(response, unpacker, () => undefined) : response
}

function readResponse(response: any): Promise<Answer> {
  const fields: Record<string, string | undefined> = response.headers
  const get = (name: string): string | null => fields[name.toLowerCase()] ?? null
  const parts: Uint8Array[] = []
  return new Promise((resolve, reject) => {
    unpacked(response).on('data', (part: Uint8Array) => parts.push(part)).on('error', reject).on('end', () => {
      const text: string = (parts.length === 1 ? parts[0] : Object(globalThis).Buffer.concat(parts)).toString()
      const headers = { get, has: (name: string) => get(name) !== null }
      resolve({ status: response.statusCode, headers, text: text[0] === '\ufeff' ? text.slice(1) : text })
    })
  })
}

const isRedirect = ({ statusCode, headers }: any): boolean =>
  [301, 302, 303, 307, 308].includes(statusCode) && headers.location !== undefined

const hostOf = (hostname: string): string => hostname.replace(/^\[|\]$/g, '')

/** `follow` sends a request again that a proxy has redirected. */
function httpTransport({ protocol, hostname, port, pathname }: URL, follow: Transport): Transport {
  const http = builtinModule(protocol.slice(0, -1))
  const agent = agents.get(protocol) ?? new http.Agent({ keepAlive: true, timeout: idleSocketTime })
  agents.set(protocol, agent)
  const [host, prefix] = [hostOf(hostname), pathname.replace(/\/$/, '')]

  return (path, outgoing) => {
    const { method, body } = outgoing
    // As with the `no-store` of `fetch`, a proxy must not answer from a cache of its own.
    // Some firewalls refuse a request without a `User-Agent`.
    const headers = { 'Cache-Control': 'no-cache', 'User-Agent': 'tribe-client', ...outgoing.headers }
    const request = http.request({ agent, host, port, path: prefix + path, method, headers })
    let abort = (reason: Error): void => request.destroy(reason)
    const head = new Promise<Head>((resolve, reject) => {
      request.on('error', reject)
      request.on('response', (response: any) => {
        // Nobody reads the response to a request that was given up.
        const answer = readResponse(response)
        answer.catch(() => undefined)
        if (!isRedirect(response)) return resolve({ read: () => answer })
        const again = follow(path, outgoing)
        abort = again.abort
        resolve(again.head)
      })
    })
    request.end(body)
    outgoing.onSent()
    return { head, abort: reason => abort(reason) }
  }
}

/** An address that `node:http` can ask. For any other, `fetch` gives the error. */
function plainAddressOf(url: string): URL | undefined {
  try {
    const address = new URL(url)
    return /^https?:$/.test(address.protocol) && !address.username && !address.password ? address : undefined
  } catch {
    return undefined
  }
}

/** If one idle connection was closed or dropped unnoticed, so were the others, and the next try must not meet them. */
export function dropIdleSockets(url: string): void {
  const address = plainAddressOf(url)
  const agent = address && agents.get(address.protocol)
  if (!address || !agent) return
  for (const [name, sockets] of Object.entries<any[]>(agent.freeSockets)) {
    if (!name.startsWith(`${hostOf(address.hostname)}:${address.port || agent.defaultPort}:`)) continue
    for (const socket of [...sockets]) socket.destroy()
  }
}

export function transportTo(url: string, ownFetch: Settings['fetch']): Transport {
  const viaFetch = fetchTransport(url, ownFetch)
  const address = plainAddressOf(url)
  const needsFetch = ownFetch || !isNodeJS() || !builtinModule('http') || variable('NODE_USE_ENV_PROXY') === '1'
  if (!address || needsFetch) return viaFetch
  const viaHttp = httpTransport(address, viaFetch)
  return (path, request) => (isFetchPlain() ? viaHttp : viaFetch)(path, request)
}
