// Live events for a page (docs/channels.md). This file runs in browsers, holds no token, and imports nothing.
//
// EventSource reconnects by itself, but only to the same node with the same grant, and it does not notice a connection
// that has gone silent. So every failure closes it, and a new one continues from the last position.

/** `'denied'` is final: the application has answered 401 or 403. */
export type ListenState = 'live' | 'offline' | 'denied'

export interface ListenOptions<Data = any> {
  /** Called once for each event, in the order of publication. */
  onEvent(data: Data, channel: string): void
  /** Load your data now. Called when the first stream opens, and whenever events may have been missed. */
  onReset?(): void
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

/**
 * Hears the channels that a POST to `route` grants. Returns a function that stops.
 *
 * @example useEffect(() => listen('/api/live', { onEvent: show, onReset: reload }), [])
 */
export function listen<Data = any>(route: string, options: ListenOptions<Data>): () => void {
  const listener = new Listener(route, options)
  listener.start()
  return () => listener.stop()
}

class Listener<Data> {
  private granted: Granted | undefined
  /** Every event up to this one was handed over, or is covered by an `onReset`. */
  private position: string | undefined
  private state: ListenState | undefined
  /** An index into the grant's addresses, modulo their number. */
  private node = 0
  /** Attempts that have ended since the last event. */
  private failures = 0
  private isStopped = false
  private request: AbortController | undefined
  private source: EventSource | undefined
  /** Ends the current pause, or an attempt that stays silent. */
  private timer: ReturnType<typeof setTimeout> | undefined

  constructor(private route: string, private options: ListenOptions<Data>) {}

  start(): void {
    if (!this.options.whenHidden) document.addEventListener('visibilitychange', this.wake)
    addEventListener('online', this.wake)
    this.open()
  }

  stop(): void {
    this.isStopped = true
    this.close()
    document.removeEventListener('visibilitychange', this.wake)
    removeEventListener('online', this.wake)
  }

  /** The visitor's clock may be wrong, so only this shortcut relies on it. */
  private wake = (): void => {
    if (this.granted && Date.parse(this.granted.expiresAt) <= Date.now()) this.granted = undefined
    this.open()
  }

  private open(): void {
    this.close()
    // All tabs together get six HTTP/1.1 connections to a host.
    if (document.hidden && !this.options.whenHidden) return this.show('offline')

    this.setTimer(answerTime, () => this.tryNextNode())
    if (this.granted) this.connect(this.granted)
    else void this.askForGrant()
  }

  private async askForGrant(): Promise<void> {
    this.request = new AbortController()
    const { signal } = this.request
    const answer = await fetch(this.route, { method: 'POST', signal }).catch(() => undefined)
    const body = await answer?.json().catch(() => undefined)
    if (signal.aborted) return

    if (answer?.status === 401 || answer?.status === 403) {
      this.show('denied')
      this.stop()
    } else if (body?.grant && body.urls?.length) {
      this.granted = body
      this.open()
    } else {
      this.retry(failurePause)
    }
  }

  private connect({ grant, urls }: Granted): void {
    const query = new URLSearchParams({ grant, ...this.position && { after: this.position } })
    const source = new EventSource(`${urls[this.node % urls.length]}/v1/listen?${query}`)
    this.source = source

    for (const type of ['position', 'gap', 'message']) source.addEventListener(type, event => this.hear(event))
    source.addEventListener('end', ({ data }) => {
      if (!['expired', 'revoked'].includes(JSON.parse(data).reason)) return this.tryNextNode()
      this.granted = undefined
      this.retry(renewalPause)
    })
    source.addEventListener('error', () => {
      // EventSource hides the status. CLOSED means a refusal, which a new grant may cure.
      if (source.readyState === EventSource.CLOSED) this.granted = undefined
      this.tryNextNode()
    })
  }

  private hear(event: MessageEvent<string>): void {
    const isReset = event.type === 'gap' || this.position === undefined
    this.position = event.lastEventId
    this.failures = 0
    this.setTimer(silenceTime, () => this.tryNextNode())

    this.show('live')
    if (isReset) this.tell(() => this.options.onReset?.())
    if (event.type !== 'message') return
    const { data, channel } = JSON.parse(event.data)
    this.tell(() => this.options.onEvent(data, channel))
  }

  private tryNextNode(): void {
    this.node++
    this.retry(failurePause)
  }

  private retry(pause: number): void {
    this.close()
    const longest = Math.min(pause * 2 ** Math.floor(this.failures / failuresPerDoubling), pauseMax)
    this.setTimer(Math.random() * longest, () => this.open())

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
      queueMicrotask(() => { throw error })
    }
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
