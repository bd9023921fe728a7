import { TribeError, type Settings } from '../api.js'
import { describe, isNotImitated, isSignal, isUnconnected } from '../common/failures.js'
import { makePlaces } from './places.js'
import { isBuilding, platformOf, variable, type Answer } from './platform.js'
import { dropIdleSockets, transportTo, type Head, type Sent, type Transport } from './sending.js'
import { after, checkOptions, clock, stopTimer, type Timer } from '../common/time.js'

// ---- Asking nodes ----

interface Node {
  url: string
  send: Transport
  /** When each of its connections became idle. */
  idle: number[]
  /** Milliseconds of its quickest answer, about the round trip; 0: it has never answered. */
  distance: number
  /** Since when it does not answer; 0: it does. It is then left alone until it has answered in the background. */
  failingSince: number
  askAgainAt: number
  /** It has answered `no_quorum`, so it may be cut off from the others. Until this time they are asked first. */
  doubtedUntil: number
}

export interface Question {
  /** JSON. */
  body?: string
  headers?: Record<string, string>
  /** Milliseconds that a node has for its answer, without the way there. Default: 250. */
  patience?: number
  /** Milliseconds on top, during which the node may wait for something to happen. */
  wait?: number
  /** Ask failing nodes too, after the others. */
  insist?: boolean
  signal?: AbortSignal | undefined
  /** Called for each request that met silence or a 5xx, and may take effect. `late`: its answer, if one still comes. */
  onGivenUp?: (late: Promise<Answer | undefined>) => void
}

export type Connection = ReturnType<typeof connect>

/** An idle connection is sure to last this long. Nodes offer more, but not every runtime or proxy listens. */
const connectionTime = 3000
/** A request with `onGivenUp` runs on for this long after it was given up. */
const lateTime = 5000
/** A node without a majority goes to the end of the list for this long. */
const cutOffTime = 10_000

/** The connection broke, so the request may have taken effect. Each runtime has its own words for the `cause`. */
class ConnectionCut extends Error {}

const isTurnedAway = ({ status, text }: Answer): boolean =>
  status === 503 && /^(draining|joining|refused)|"code":"draining"/.test(text)

/** Throws unless the answer comes from a node that serves. */
function checkServes(answer: Answer) {
  const { status, headers, text } = answer
  if (isTurnedAway(answer)) throw new Error('it does not serve now')
  const isWebPage = headers.get('Content-Type')?.includes('html') && !headers.has('Cache-Status')
  if (isWebPage && status !== 413) throw new Error(`a web page came back, with status ${status}`)
  // A node's own errors are JSON, except that /readyz says "filling" while it already serves.
  if (status >= 502 && !headers.get('Content-Type')?.includes('json') && !text.startsWith('filling')) {
    throw new Error(`a proxy answered with status ${status}`)
  }
}

/** A miss and a conflict are ordinary answers. */
const isRefused = ({ status }: Answer): boolean => status >= 400 && ![404, 409].includes(status)

function lateAnswer(head: Promise<Head>, abort: () => void): Promise<Answer | undefined> {
  const timer = after(lateTime, abort)
  return head.then(({ read }) => read()).catch(() => undefined).finally(() => clearTimeout(timer))
}

/** The addresses in a list with commas. */
const urlsIn = (list = ''): string[] => list.split(',').map(url => url.trim().replace(/\/+$/, '')).filter(url => url)
  .map(url => url.includes('://') ? url : `http://${url}`)

const withoutPassword = (url: string): string => url.replace(/\/\/.*@/, '//')

export function connect(settings: Settings) {
  const platform = platformOf(settings)
  const { warn, inBackground } = platform
  const places = makePlaces<Node>()
  let nodes: Node[] | undefined
  let token: string | undefined
  checkOptions('createTribe', settings, 'url browserUrl token waitUntil fetch')
  platform.onReset(() => { nodes = undefined })

  /** Variables are read when they are first needed: frameworks load `.env` files after they import this one. */
  function allNodes(): Node[] {
    if (nodes) return nodes
    token = (settings.token ?? variable('TRIBE_TOKEN', settings.url === undefined))?.trim()
    if (token && /[^ -~]/.test(token)) {
      warn('TRIBE_TOKEN has a character that no token has, and is not sent')
      token = undefined
    }
    return nodes = urlsIn(settings.url ?? variable('TRIBE_URL', true)).map(url => ({
      url, send: transportTo(url, settings.fetch), idle: [], distance: 0, failingSince: 0, askAgainAt: 0,
      doubtedUntil: 0,
    }))
  }

  /** The addresses at which pages listen. */
  function browserUrls(): string[] {
    const urls = urlsIn(settings.browserUrl ?? variable('TRIBE_BROWSER_URL', settings.url === undefined))
    return (urls.length ? urls : allNodes().map(node => node.url)).map(withoutPassword)
  }

  function headersOf({ body, headers }: Question, patience: number): Record<string, string> {
    // So that a node which waits for another one says so in time, and is not taken for dead itself.
    const own: Record<string, string> = { 'X-Request-Timeout': `${Math.round(patience * 0.8)}ms` }
    if (token) own.Authorization = `Bearer ${token}`
    if (body !== undefined) own['Content-Type'] = 'application/json'
    return Object.assign(own, headers)
  }

  /** Throws if the node does not answer, or says that it does not serve now. */
  async function exchange(node: Node, method: string, path: string, question: Question): Promise<Answer> {
    let began = clock()
    node.idle = node.idle.filter(since => began - since < connectionTime)
    // A new connection takes two more round trips, and a name lookup.
    const isNew = node.idle.pop() === undefined
    const patience = (!node.failingSince && question.patience || 250) + (isNew ? 750 : 0)
    const limit = patience + node.distance * (isNew ? 3 : 1) + (question.wait ?? 0)
    const timedOut = () => new Error(`no answer in ${limit} ms`)
    if (question.signal?.aborted) throw timedOut()
    let sent: Sent | undefined
    let isAborted = false
    function abort(): void {
      isAborted = true
      sent?.abort(timedOut())
    }
    let giveUp = abort
    function rethrow(cause: unknown): never {
      const isCut = !isAborted && !isSignal(cause) && !isUnconnected(cause)
      throw isCut ? new ConnectionCut('', { cause }) : cause
    }
    question.signal?.addEventListener('abort', abort)
    let timer: Timer | undefined
    let hasEnded = false
    function onSent(): void {
      if (timer !== undefined || hasEnded) return
      began = clock()
      // A process that was busy or frozen until the time was over still gets to read what came meanwhile.
      timer = after(limit / 2, () => {
        const due = clock() + limit / 2
        timer = after(limit / 2, () => { timer = after(clock() > due + 100 ? patience : 0, giveUp) })
      })
    }
    try {
      sent = node.send(path, { method, headers: headersOf(question, patience), body: question.body, onSent })
      const { head } = sent
      const { read } = await new Promise<Head>((resolve, reject) => {
        head.catch(rethrow).then(resolve, reject)
        giveUp = () => {
          reject(timedOut())
          if (question.onGivenUp) question.onGivenUp(lateAnswer(head, abort))
          else abort()
        }
      })
      stopTimer(timer)
      timer = after(10_000, abort)
      const answer = await read().catch(rethrow)
      if (answer.status >= 500 && !isTurnedAway(answer)) question.onGivenUp?.(Promise.resolve(undefined))
      checkServes(answer)
      node.idle.push(clock())
      node.distance = Math.max(Math.min(node.distance || 500, clock() - began), 1)
      node.failingSince = 0
      return answer
    } finally {
      hasEnded = true
      stopTimer(timer)
      question.signal?.removeEventListener('abort', abort)
    }
  }

  /** Throws a `TribeError` and leaves the node alone for a while if it does not answer. */
  async function askNow(node: Node, method: string, path: string, question: Question): Promise<Answer> {
    for (let mayRepeat = true; ; mayRepeat = false) {
      try {
        return await exchange(node, method, path, question)
      } catch (error) {
        if (isSignal(error)) throw error
        const { message } = describe(error)
        const reason = `${withoutPassword(node.url)}: ${message.replace(/\/\/\S*@/, '//')}`
        if (question.signal?.aborted) throw new TribeError(reason)
        node.idle = []
        dropIdleSockets(node.url)
        const wasCut = error instanceof ConnectionCut
        if (wasCut) question.onGivenUp?.(Promise.resolve(undefined))
        // A connection may have been closed while this process was frozen, also one that another client has left.
        if (mayRepeat && wasCut) continue
        const now = clock()
        node.failingSince ||= now
        node.askAgainAt = now + Math.min(Math.max(now - node.failingSince, 500), 10_000)
        if (!node.distance || /cert/i.test(message)) warn(`cannot reach ${reason}`, node.url)
        places.dismiss(node, reason)
        throw new TribeError(reason)
      }
    }
  }

  /** Asks when it is this request's turn. A long poll takes no place, as it would keep quick requests waiting. */
  async function askNode(node: Node, method: string, path: string, question: Question): Promise<Answer> {
    const place = question.wait ? undefined : places.take(node)
    // A free place costs no `await`, so the request is on its way when the caller's turn ends.
    const leave = typeof place === 'object' ? await place : place
    try {
      return await askNow(node, method, path, question)
    } finally {
      leave?.()
    }
  }

  /** Asks one node after the other until one answers; throws a `TribeError` if none does. */
  async function ask(method: string, path: string, question: Question = {}): Promise<Answer> {
    const standIn = platform.standIn()
    if (standIn) return standIn.answer(method, path, question)
    // Makes the route dynamic, even if no node is going to be asked.
    if (isBuilding()) await fetch('data:,', { cache: 'no-store' })
    const all = allNodes()
    if (!all.length) throw new TribeError('TRIBE_URL is not set', 0, 'no_url')
    const failing = all.filter(node => node.failingSince)
    for (const node of failing.filter(node => node.askAgainAt < clock())) {
      // Sooner, unless the platform drops this request.
      node.askAgainAt = clock() + 10_000
      inBackground(askNode(node, 'GET', '/readyz', {}).catch(() => undefined))
    }
    let reason = 'none did lately'
    let noQuorum: Answer | undefined
    const now = clock()
    const answering = all.filter(node => !node.failingSince)
      .sort((a, b) => Number(a.doubtedUntil > now) - Number(b.doubtedUntil > now))
    for (const node of [...answering, ...question.insist ? failing : []]) {
      try {
        const answer = await askNode(node, method, path, question)
        if (answer.status !== 503 || problemOf(answer).code !== 'no_quorum') return answer
        noQuorum = answer
        node.doubtedUntil = clock() + cutOffTime
      } catch (error) {
        if (!(error instanceof TribeError)) throw error
        reason = error.message
        if (question.signal?.aborted) break
      }
    }
    if (noQuorum) return noQuorum
    throw new TribeError(`No Tribe node answers (${reason})`)
  }

  /** Undefined after silence or a 5xx, when another try may succeed. A refusal is logged and returned. */
  async function askForVerdict(method: string, path: string, question?: Question): Promise<Answer | undefined> {
    const answer = await ask(method, path, question).catch(error => {
      if (isSignal(error) || isNotImitated(error)) throw error
      return undefined
    })
    if (!answer || answer.status >= 500) return undefined
    if (isRefused(answer)) {
      const { status, code, message } = problemOf(answer)
      warn(`a node refuses ${method} ${path.replace(/\?.*/, '')}: ${message}`, code + status)
    }
    return answer
  }

  /** For what must never fail because of Tribe: undefined if no node answers, or if it refuses. */
  async function tryToAsk(method: string, path: string, question?: Question): Promise<Answer | undefined> {
    const answer = await askForVerdict(method, path, question)
    return answer && isRefused(answer) ? undefined : answer
  }

  const hasNodes = () => platform.standIn() !== undefined || allNodes().length > 0
  return { ...platform, ask, askForVerdict, tryToAsk, browserUrls, hasNodes }
}

/** As RFC 9457 has it, in one line: `422 Invalid body: /priority expected 0 to 9, got 11`. */
export function problemOf({ status, text }: Pick<Answer, 'status' | 'text'>): TribeError {
  type Fault = { pointer?: string; parameter?: string; header?: string; detail: string }
  let problem: {
    title?: string; detail?: string; code?: string; errors?: Fault[]; results?: { id?: string }[]; queue?: string
  } = {}
  try {
    problem = Object(JSON.parse(text))
  } catch {
    // Not from a node, but from something in between.
  }
  const { title = 'Refused', detail = 'no reason given', code = 'unknown', errors = [] } = problem
  const faults = errors.map(fault => `${fault.pointer ?? fault.parameter ?? fault.header ?? ''} ${fault.detail}`.trim())
  const error = new TribeError(`${status} ${title}: ${faults.join('; ') || detail}`, status, code)
  // Some jobs of a batch are stored.
  if (Array.isArray(problem.results)) error.ids = problem.results.map(result => result?.id ?? null)
  if (typeof problem.queue === 'string') error.queue = problem.queue
  return error
}
