// Live events for a page (docs/channels.md). This file runs in browsers, holds no token, and imports nothing.
//
// EventSource reconnects by itself, but only to the same node with the same grant, and it does not notice a connection
// that has gone silent. So every failure closes it, and a new one continues from the last position.

/** `'denied'` is final: the application has answered 401 or 403. */
export type ListenState = 'live' | 'offline' | 'denied'

/** An address that gets a POST, or a function that makes the request itself, for example to add a header. */
export type GrantRoute = string | (() => Response | Promise<Response>)

export interface ListenOptions<Data = any> {
  /** Called once for each event, in the order of publication. */
  onEvent(data: Data, channel: string): void
  /**
   * Load your data now. Called when the first stream opens, before that if it takes over 3 seconds, and whenever events
   * may have been missed. If it throws or rejects, it is called again after a growing pause.
   */
  onReset?(): unknown
  onState?(state: ListenState): void
  /** Listens in a hidden tab too. Default: a hidden tab closes its stream, and catches up when it is shown. */
  whenHidden?: boolean
}

/** What `grant` returns to the application's route. */
interface Granted {
  grant: string
  expiresAt: string
  urls: string[]
}

/** Milliseconds for the application's answer, and for a node's first event. */
const answerTime = 15_000
/** Nodes send a position every 10 seconds. */
const silenceTime = 25_000
/** Pauses are random up to these times, so that the pages of a dead node do not all come back at once. */
const renewalPause = 1000
const failurePause = 5000
const pauseMax = 30_000
const failuresPerDoubling = 3
/** A new grant may bring new addresses. */
const failuresPerGrant = 6
/** A sign-out revokes grants before its answer deletes the cookie. A page that asked at once would get a new grant. */
const signOutTime = 2000
/** A page that has no stream by then loads its data anyway. */
const firstStreamTime = 3000
/** The longest pause after one failed `onReset`. It doubles with each further failure. */
const resetPause = 2000

/**
 * Hears the channels that `route` grants. Returns a function that stops: call it when the user signs out.
 *
 * @example useEffect(() => listen('/api/live', { onEvent: show, onReset: reload }), [])
 */
export function listen<Data = any>(route: GrantRoute, options: ListenOptions<Data>): () => void {
  const listener = new Listener(route, options)
  listener.start()
  return () => listener.stop()
}

/** Shows a callback's error on the console, without interrupting the listener. */
function report(error: unknown): void {
  queueMicrotask(() => { throw error })
}

async function grantIn(answer: Response | undefined): Promise<Granted | undefined> {
  try {
    const body = await answer?.json()
    return body.grant && Array.isArray(body.urls) && body.urls.length ? body : undefined
  } catch {
    return undefined
  }
}

class Listener<Data> {
  private granted: Granted | undefined
  /** No grant is requested before this value of `performance.now()`. */
  private askAgainAt = 0
  /** The sorted channels that a node has named last, as JSON. */
  private channels: string | undefined
  /** Every event up to this one was handed over, or is covered by an `onReset`. */
  private position: string | undefined
  private state: ListenState | undefined
  /** An index into the grant's addresses, modulo their number. */
  private node = 0
  /** Attempts that have ended since the last event. */
  private failures = 0
  private isStopped = false
  /** True from `pagehide` to `pageshow`. Browsers keep such a page, and its connections, for the Back button. */
  private isLeft = false
  private warnings = new Set<string>()
  private request: AbortController | undefined
  private source: EventSource | undefined
  /** Ends the current pause, or an attempt that stays silent. */
  private timer: ReturnType<typeof setTimeout> | undefined
  /** Calls of `onReset` so far. Only the latest is repeated if it fails. */
  private resets = 0
  private resetTimer: ReturnType<typeof setTimeout> | undefined

  constructor(private route: GrantRoute, private options: ListenOptions<Data>) {}

  start(): void {
    if (!this.options.whenHidden) document.addEventListener('visibilitychange', this.wake)
    addEventListener('online', this.wake)
    addEventListener('pagehide', this.leave)
    addEventListener('pageshow', this.comeBack)

    this.resetTimer = setTimeout(() => this.reset(), firstStreamTime)
    this.open()
  }

  stop(): void {
    this.isStopped = true
    this.close()
    clearTimeout(this.resetTimer)

    document.removeEventListener('visibilitychange', this.wake)
    removeEventListener('online', this.wake)
    removeEventListener('pagehide', this.leave)
    removeEventListener('pageshow', this.comeBack)
  }

  private leave = (): void => {
    this.isLeft = true
    this.close()
  }

  /** `pageshow` also fires when a page first loads. */
  private comeBack = (): void => {
    if (!this.isLeft) return
    this.isLeft = false
    this.wake()
  }

  /** The visitor's clock may be wrong, so only this shortcut relies on it. */
  private wake = (): void => {
    if (this.granted && Date.parse(this.granted.expiresAt) <= Date.now()) this.granted = undefined
    this.open()
  }

  private open(): void {
    this.close()
    // All tabs together get six HTTP/1.1 connections to a host.
    if (this.isLeft || document.hidden && !this.options.whenHidden) return this.show('offline')
    const delay = this.askAgainAt - performance.now()
    if (delay > 0) return this.setTimer(delay, () => this.open())

    this.setTimer(answerTime, () => this.tryNextNode())
    if (this.granted) this.connect(this.granted)
    else void this.askForGrant()
  }

  private async askForGrant(): Promise<void> {
    this.request = new AbortController()
    const { signal } = this.request
    const answer = await this.callRoute(signal)
    const granted = await grantIn(answer)
    if (signal.aborted) return

    if (answer?.status === 401 || answer?.status === 403) {
      this.show('denied')
      this.stop()
    } else if (granted) {
      this.granted = granted
      this.open()
    } else {
      // The answer may contain a grant, so the warning quotes none of it.
      if (answer) this.warn('the route of listen must give a Response whose JSON has grant and urls')
      this.retry(failurePause)
    }
  }

  /** Undefined if the request fails. Browsers log that themselves, but not a mistake in the application's function. */
  private async callRoute(signal: AbortSignal): Promise<Response | undefined> {
    const { route } = this
    if (typeof route !== 'function') return fetch(route, { method: 'POST', signal }).catch(() => undefined)

    const answer = await new Promise<Response>(resolve => resolve(route())).catch(() => undefined)
    if (!answer && !signal.aborted) this.warn('the function passed to listen failed, or returned no Response')
    return answer
  }

  private connect({ grant, urls }: Granted): void {
    const query = new URLSearchParams({ grant, ...this.position && { after: this.position } })
    const source = new EventSource(`${urls[this.node % urls.length]}/v1/listen?${query}`)
    this.source = source

    for (const type of ['position', 'gap', 'message']) source.addEventListener(type, event => this.hear(event))
    source.addEventListener('end', ({ data }) => {
      const { reason } = JSON.parse(data)
      if (reason !== 'expired' && reason !== 'revoked') return this.tryNextNode()
      this.dropGrant(reason === 'revoked' ? signOutTime : 0)
      this.retry(renewalPause)
    })
    source.addEventListener('error', () => {
      // EventSource hides the status. CLOSED means a refusal, which a new grant may cure.
      if (source.readyState === EventSource.CLOSED) this.dropGrant(signOutTime)
      this.tryNextNode()
    })
  }

  private dropGrant(delay: number): void {
    this.granted = undefined
    this.askAgainAt = performance.now() + delay
  }

  private hear(event: MessageEvent<string>): void {
    const body = JSON.parse(event.data)
    // Only a stream's first event names the channels.
    const channels = body.channels ? JSON.stringify(body.channels) : this.channels
    const isReset = event.type === 'gap' || this.position === undefined || channels !== this.channels

    this.channels = channels
    this.position = event.lastEventId
    this.failures = 0
    this.setTimer(silenceTime, () => this.tryNextNode())

    this.show('live')
    if (isReset) void this.reset()
    if (event.type === 'message') this.tell(() => this.options.onEvent(body.data, body.channel))
  }

  private async reset(pause = resetPause): Promise<void> {
    if (this.isStopped) return
    clearTimeout(this.resetTimer)
    const number = ++this.resets

    try {
      await this.options.onReset?.()
    } catch (error) {
      report(error)
      if (this.isStopped || number !== this.resets) return
      const nextPause = Math.min(pause * 2, pauseMax)
      this.resetTimer = setTimeout(() => this.reset(nextPause), pause * (1 + Math.random()) / 2)
    }
  }

  private tryNextNode(): void {
    this.node++
    this.retry(failurePause)
  }

  private retry(pause: number): void {
    this.close()
    const longest = Math.min(pause * 2 ** Math.floor(this.failures / failuresPerDoubling), pauseMax)
    const shortest = Math.max(this.askAgainAt - performance.now(), 0)
    this.setTimer(shortest + Math.random() * longest, () => this.open())

    this.failures++
    if (this.failures % failuresPerGrant === 0) this.granted = undefined
    // A renewal or one move to another node is not worth a warning on the page.
    if (this.failures > 1) this.show('offline')
  }

  private show(state: ListenState): void {
    if (state === this.state) return
    this.state = state
    this.tell(() => this.options.onState?.(state))
  }

  /** A callback may stop the listener, or throw. Its error reaches the console without skipping the next callback. */
  private tell(callback: () => void): void {
    try {
      if (!this.isStopped) callback()
    } catch (error) {
      report(error)
    }
  }

  private warn(text: string): void {
    if (!this.warnings.has(text)) console.warn(`Tribe: ${text}`)
    this.warnings.add(text)
  }

  private setTimer(milliseconds: number, action: () => void): void {
    clearTimeout(this.timer)
    this.timer = setTimeout(action, milliseconds)
  }

  private close(): void {
    clearTimeout(this.timer)
    this.request?.abort()
    this.source?.close()
  }
}
