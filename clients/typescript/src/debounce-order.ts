import { TribeError } from './api.js'
import { isPassing } from './failures.js'
import { clock, within } from './time.js'

// ---- The order of debounced calls ----
//
// The call that reaches a node last sets the payload, and a call that is resent may arrive after a newer one. So each
// key has only one request under way. Of the calls that wait for it and differ only in their payloads, only the newest
// is sent, or a burst would take a round trip for each call. Every call sends its own request, because some platforms
// end a request with the function that made it.

/** Milliseconds that calls wait for one request. A request that takes longer is presumed to be dropped. */
const debounceWaitMax = 30_000
/** Calls that wait for one key. */
const debounceCallsMax = 100_000

export interface Enqueued {
  id: string
  duplicate: boolean
}

/** How a wait ends. `replaces`: the call is to be sent, and stands for these earlier ones too. */
type DebounceTurn = { replaces: DebouncedCall[] } | { answer: Enqueued } | { error: unknown }

interface DebouncedCall {
  /** All that the call says besides its payload. Undefined: no other call may stand for it. */
  options: string | undefined
  wake(turn: DebounceTurn): void
}

/** Exists while a request for its key is under way. */
interface DebounceLine {
  sentAt: number
  /** The earlier calls that this request stands for. Each request has its own array. */
  replaces: DebouncedCall[]
  /** Oldest first. */
  waiting: DebouncedCall[]
}

export class DebounceOrder {
  private readonly lines = new Map<string, DebounceLine>()

  /** Calls `request` once the earlier calls with this key have ended, unless a later call stands for this one. */
  async send(key: string, options: string | undefined, request: () => Promise<Enqueued>): Promise<Enqueued> {
    const found = this.lines.get(key)
    const line = found ?? { sentAt: clock(), replaces: [], waiting: [] }
    this.lines.set(key, line)
    const turn = found ? await this.waitIn(key, line, options) : { replaces: line.replaces }
    if ('error' in turn) throw turn.error
    if ('answer' in turn) return turn.answer

    // The line goes on without a request that is presumed to be dropped.
    const isAwaited = (): boolean => line.replaces === turn.replaces
    try {
      const answer = await request()
      const later = { id: answer.id, duplicate: true }
      turn.replaces.forEach((call, index) => call.wake({ answer: index ? { ...later } : answer }))
      return turn.replaces.length ? later : answer
    } catch (error) {
      if (!isAwaited()) throw error
      if (isPassing(error)) this.failOlderCalls(line, error)
      else line.waiting = [...turn.replaces, ...line.waiting]
      throw error
    } finally {
      if (isAwaited()) this.wakeNext(key, line)
    }
  }

  private async waitIn(key: string, line: DebounceLine, options: string | undefined): Promise<DebounceTurn> {
    const timeLeft = (): number => line.sentAt + debounceWaitMax - clock()
    if (line.waiting.length >= debounceCallsMax && timeLeft() > 0) {
      throw new TribeError(`${debounceCallsMax} calls with this debounce key are already waiting`)
    }
    const woken = new Promise<DebounceTurn>(wake => { line.waiting.push({ options, wake }) })
    for (;;) {
      if (timeLeft() <= 0) {
        const message = `A call with this debounce key had no answer in ${debounceWaitMax} ms`
        this.failOlderCalls(line, new TribeError(message))
        this.wakeNext(key, line)
      }
      const turn = await within<DebounceTurn | undefined>(timeLeft(), woken, () => undefined)
      if (turn) return turn
    }
  }

  /** In an outage each call would wait for a time-out of its own. Only the newest stays, with those it stands for. */
  private failOlderCalls({ replaces, waiting }: DebounceLine, error: unknown): void {
    const options = waiting.at(-1)?.options
    let failing = waiting.length - 1
    while (options !== undefined && waiting[failing - 1]?.options === options) failing--
    for (const call of [...replaces, ...waiting.splice(0, failing)]) call.wake({ error })
  }

  private wakeNext(key: string, line: DebounceLine): void {
    const { waiting } = line
    const options = waiting[0]?.options
    const firstOther = options === undefined ? 1 : waiting.findIndex(call => call.options !== options)
    line.replaces = waiting.splice(0, firstOther < 0 ? waiting.length : firstOther)
    line.sentAt = clock()
    const next = line.replaces.pop()
    if (next) next.wake({ replaces: line.replaces })
    else this.lines.delete(key)
  }
}
