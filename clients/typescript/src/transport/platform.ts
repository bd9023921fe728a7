import type { Settings } from '../api.js'
import { describe, isSignal, statusOf } from '../common/failures.js'
import { checkOptions, clock, sleep } from '../common/time.js'

// ---- The runtime ----

declare const process: { env: Record<string, string | undefined> }
declare const Deno: { permissions: { querySync(what: object): { state: string } } } | undefined

/** A variable of the environment. `isNeeded`: worth a question, where Deno would ask for permission. */
export function variable(name: string, isNeeded = false): string | undefined {
  try {
    const isAllowed = isNeeded || typeof Deno === 'undefined'
      || Deno.permissions.querySync({ name: 'env', variable: name }).state === 'granted'
    return isAllowed ? process.env[name] : undefined
  } catch {
    return undefined
  }
}

/** `next build` is rendering routes, to find out which of them are static. */
export const isBuilding = () => variable('NEXT_PHASE') === 'phase-production-build'

/** Node.js 18 has no global `crypto` or `navigator`. */
export const globals = globalThis as { crypto?: typeof crypto; navigator?: { userAgent?: string } }

const isCloudflare = () => globals.navigator?.userAgent === 'Cloudflare-Workers'

/** Other runtimes imitate the modules of Node.js, but their own `fetch` is the quicker way. */
export const isNodeJS = (): boolean =>
  !isCloudflare() && !['Bun', 'Deno', 'EdgeRuntime'].some(name => name in globalThis)

/** A module of Node.js, without an import that a bundler would follow. Undefined before Node.js 20.16. */
export function builtinModule(name: string): any {
  try {
    return Object(globalThis).process?.getBuiltinModule?.(`node:${name}`)
  } catch {
    // The edge runtime of Next.js throws for each member of `process` that it lacks.
    return undefined
  }
}

export const randomName = () => globals.crypto?.randomUUID?.()
  ?? [Date.now(), Math.random(), Math.random()].map(number => number.toString(36).replace('0.', '')).join('-')

/** The host and the process id. Where one of them is unknown, random letters keep processes apart. */
function newWorkerName(): string {
  const host = isNodeJS() && builtinModule('os')?.hostname() || variable('HOSTNAME')
  const pid = isCloudflare() || 'EdgeRuntime' in globalThis ? undefined : Object(globalThis).process?.pid
  return [host || 'client', pid, !(host && pid) && randomName().slice(-6)].filter(part => part).join('-')
}

/** A node keeps crash suspects apart by worker, and a crash ends a whole process. A bundle may load this file twice. */
export function workerName(): string {
  const shared = globalThis as unknown as Record<symbol, string | undefined>
  return shared[Symbol.for('tribe.workerName')] ??= newWorkerName()
}

/** The request that the caller serves, where Next.js or Vercel tells. */
export function currentRequest(): Pick<Settings, 'waitUntil'> | undefined {
  type Context = { get?(): Pick<Settings, 'waitUntil'> | undefined }
  const platform = globalThis as unknown as Record<symbol, Context | undefined>
  try {
    return (platform[Symbol.for('@next/request-context')] ?? platform[Symbol.for('@vercel/request-context')])?.get?.()
  } catch {
    return undefined
  }
}

export interface Answer {
  status: number
  headers: Pick<Headers, 'get' | 'has'>
  text: string
}

/** Takes the place of all nodes during a test. */
export interface StandIn {
  /** Jobs get a new run after each step. */
  replay: boolean
  /** The test's time, which `advance` moves. */
  now(): number
  answer(
    method: string, path: string,
    question: { body?: string; headers?: Record<string, string>; signal?: AbortSignal | undefined }): Promise<Answer>
  /** Routes of `receive` accept it beside their own. */
  signingKey: string
  /** Stops each worker that was started on it. */
  workers: AbortController[]
}

export function platformOf(settings: Settings) {
  const warned = new Set<string>()
  let standIn: StandIn | undefined
  const resets: (() => void)[] = [() => warned.clear()]

  /** Every part of the client that remembers something says here how to forget it. */
  /** The outbox deletes cached values past the cache, which has copies and loads of its own to forget. */
  const invalidationListeners: ((key?: string) => void)[] = []

  function onReset(forget: () => void): void {
    resets.push(forget)
  }

  /** Forgets everything, and asks `next` from now on; undefined: real nodes. */
  function reset(next: StandIn | undefined): void {
    standIn = next
    for (const forget of resets) forget()
  }

  /** The application works on, so its log is the only place to find out. Once for each `topic`, and 100 at most. */
  function warn(text: string, topic = text) {
    if (warned.has(topic) || warned.size >= 100) return
    warned.add(topic)
    console.warn(`Tribe: ${text}`)
  }

  /** Logs an error that the application never sees, once for each class, code and status. */
  function warnOfError(context: string, error: unknown) {
    if (isSignal(error)) return
    const { name, message } = describe(error)
    const { code } = Object(error)
    warn(`${context}: ${name}: ${message}`, [context, name, typeof code === 'string' && code, statusOf(error)].join())
  }

  const quietly = (work: Promise<unknown>): Promise<unknown> =>
    work.catch(error => warnOfError('work in the background failed', error)).catch(() => undefined)

  /** Keeps a serverless function alive until the work has ended. False: no `waitUntil` has taken the work. */
  function handOver(work: Promise<unknown>): boolean {
    try {
      const platform = settings.waitUntil ? settings : currentRequest()
      platform?.waitUntil?.(work)
      if (!platform?.waitUntil && !standIn && isCloudflare()) {
        warn("refreshes, breaker reports and metrics are lost: give createTribe the waitUntil of 'cloudflare:workers'")
      }
      return Boolean(platform?.waitUntil)
    } catch (error) {
      // Outside a request there is nothing to keep alive. A TypeError comes from a method without its object.
      if (error instanceof TypeError) warnOfError('waitUntil failed; pass work => context.waitUntil(work)', error)
      return false
    }
  }

  /** Lets work go on that nobody waits for. */
  function inBackground(work: Promise<unknown>): void {
    handOver(quietly(work))
  }

  /** For work that other processes wait for. Without a `waitUntil`, this process may end as soon as its caller does. */
  async function handOverOrFinish(work: Promise<unknown>): Promise<void> {
    const quiet = quietly(work)
    if (!handOver(quiet)) await quiet
  }

  /** Gathers items and sends them as a JSON array: the first at once, the next ones `interval` milliseconds later. */
  function batched(interval: number, send: (items: string) => Promise<unknown>): (item: object) => void {
    let items: string[] = []
    let sentAt = 0
    let dueAt = 0
    async function sendLater() {
      dueAt = Math.max(sentAt + interval, clock())
      await sleep(Math.min(dueAt - clock(), interval))
      sentAt = clock()
      const all = items
      items = []
      while (all.length) {
        // A node takes 1,000 items and 1 MiB at once, and a character has up to 3 bytes.
        let length = 0
        const count = all.findIndex((item, index) => (length += item.length) > 300_000 || index === 1000)
        await send(`[${all.splice(0, count > 0 ? count : all.length)}]`)
      }
    }
    onReset(() => { items = [] })
    return item => {
      // A test leaves no timer behind.
      if (standIn) return inBackground(send(JSON.stringify([item])))
      // A build serves nobody, so it has nothing to report.
      if (isBuilding()) return
      // Some platforms drop the timers of a request that has ended.
      if (!items.length || clock() > dueAt + 1000) inBackground(sendLater())
      if (items.length < 10_000) items.push(JSON.stringify(item))
    }
  }

  return {
    warn, warnOfError, checkOptions, inBackground, handOverOrFinish, batched, onReset, reset, invalidationListeners,
    standIn: () => standIn,
  }
}
