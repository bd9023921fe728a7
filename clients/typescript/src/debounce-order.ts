import { TribeError } from './api.js'
import { isPassing } from './failures.js'
import { clock, within } from './time.js'

// ---- The order of debounced calls ----
//
// The call that reaches a node last sets the payload, and a call that is resent may arrive after a newer one. So each
// key has only one request under way. Of the calls that wait for it and differ only in their payloads, only the newest
// is sent, or a burst would take a round trip for each call. Every call sends its own request, because some platforms
// end a request with the function that made it.

/** Milliseconds that a call waits for those before it. A request that takes longer is presumed to be dropped. */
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
  hasGivenUp?: boolean
}

/** Exists while a request for its key is under way. */
interface DebounceLine {
  sentAt: number
  /** Oldest first. */
  waiting: DebouncedCall[]
}

export class DebounceOrder {
  private readonly lines = new Map<string, DebounceLine>()

  /** Calls `request` once the earlier calls with this key have ended, unless a later call stands for this one. */
  async send(key: string, options: string | undefined, request: () => Promise<Enqueued>): Promise<Enqueued> {
    const found = this.lines.get(key)
    const line = found && clock() - found.sentAt < debounceWaitMax ? found : { sentAt: clock(), waiting: [] }
    this.lines.set(key, line)
    const turn = line === found ? await this.waitIn(line, options) : { replaces: [] }
    if ('error' in turn) throw turn.error
    if ('answer' in turn) return turn.answer

    try {
      const answer = await request()
      const later = { id: answer.id, duplicate: true }
      turn.replaces.forEach((call, index) => call.wake({ answer: index ? { ...later } : answer }))
      return turn.replaces.length ? later : answer
    } catch (error) {
      line.waiting = [...turn.replaces, ...line.waiting]
      // In an outage each would wait for a time-out of its own. Only the newest call gets another try.
      const failing = isPassing(error) ? Math.max(line.waiting.length - 1, turn.replaces.length) : 0
      for (const call of line.waiting.splice(0, failing)) call.wake({ error })
      throw error
    } finally {
      this.wakeNext(key, line)
    }
  }

  private waitIn(line: DebounceLine, options: string | undefined): Promise<DebounceTurn> {
    if (line.waiting.length >= debounceCallsMax) {
      throw new TribeError(`${debounceCallsMax} calls with this debounce key are already waiting`)
    }
    const call: DebouncedCall = { options, wake: () => undefined }
    line.waiting.push(call)
    return within<DebounceTurn>(debounceWaitMax, new Promise<DebounceTurn>(resolve => { call.wake = resolve }), () => {
      call.hasGivenUp = true
      return { error: new TribeError(`An earlier call with this debounce key had no answer in ${debounceWaitMax} ms`) }
    })
  }

  private wakeNext(key: string, line: DebounceLine): void {
    const waiting = line.waiting.filter(call => !call.hasGivenUp)
    if (!waiting.length) {
      if (this.lines.get(key) === line) this.lines.delete(key)
      return
    }

    const { options } = waiting[0]!
    const firstOther = options === undefined ? 1 : waiting.findIndex(call => call.options !== options)
    const replaces = waiting.splice(0, firstOther < 0 ? waiting.length : firstOther)
    line.waiting = waiting
    line.sentAt = clock()
    replaces.pop()!.wake({ replaces })
  }
}
