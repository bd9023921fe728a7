import { TribeError } from '../api.js'
import { isPassing } from '../common/failures.js'
import { clock, within } from '../common/time.js'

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

// ---- The order of calls for one sequence ----
//
// Here too each key has only one request under way, and every call sends its own. But no call can stand for another,
// and one `enqueueMany` takes its place in many lines at once. After an outage nobody knows whether a call's jobs are
// stored, so all calls that wait for it fail: sending any of them could leave a gap that a repeat would fill too late.

/** A waiting call shows this often that the platform has not dropped it. */
const sequenceHeartbeat = 5000

interface SequenceOutage {
  error: TribeError
  /** The number of the last call that was made before it was known. A later one may be the caller's repeat. */
  lastCall: number
}

interface SequenceCall {
  number: number
  /** When it last began a request or a round of waiting. `debounceWaitMax` later it has lost its place. */
  aliveAt: number
  /** Never rejects. With an outage, the calls that wait for this one are not sent. */
  ended: Promise<{ outage: SequenceOutage | undefined }>
}

/** Exists until the last call for its key has ended. */
interface SequenceLine {
  last: SequenceCall
  length: number
}

const timeLeftOf = (call: SequenceCall): number => call.aliveAt + debounceWaitMax - clock()

const stalledError = () => new TribeError(`A call for this sequence had no answer in ${debounceWaitMax} ms`)

function keepPlace(call: SequenceCall): void {
  if (timeLeftOf(call) <= 0) throw stalledError()
  call.aliveAt = clock()
}

/** Each call gets an error of its own, because `enqueueMany` adds its `ids`. */
function unsentError({ error: { message, status, code } }: SequenceOutage): TribeError {
  return new TribeError(`Not sent, because an earlier call for its sequence has failed: ${message}`, status, code)
}

export class SequenceOrder {
  private readonly lines = new Map<string, SequenceLine>()
  private callCount = 0

  isBusy(key: string): boolean {
    return this.lineOf(key) !== undefined
  }

  /** Calls `work` once the earlier calls with any of these keys have ended. It calls `goOn` before each request. */
  async send<Result>(keys: string[], work: (goOn: () => void) => Promise<Result>): Promise<Result> {
    if (!keys.length) return work(() => undefined)
    const found = new Map(keys.map(key => [key, this.lineOf(key)]))
    const earlier = new Set([...found.values()].flatMap(line => line?.last ?? []))
    if ([...found.values()].some(line => line && line.length >= debounceCallsMax)) {
      throw new TribeError(`${debounceCallsMax} calls for this sequence are already waiting`)
    }

    let end: (outcome: Awaited<SequenceCall['ended']>) => void
    const ended: SequenceCall['ended'] = new Promise(resolve => { end = resolve })
    const call = { number: ++this.callCount, aliveAt: clock(), ended }
    const joined = [...found].map(([key, line]) => ({ key, line: this.join(key, line, call) }))
    let outage: SequenceOutage | undefined
    try {
      if (earlier.size) outage = await this.waitForAll(earlier, call)
      if (outage) throw unsentError(outage)
      return await work(() => keepPlace(call))
    } catch (error) {
      if (isPassing(error)) outage ??= this.outageOf(error as TribeError)
      throw error
    } finally {
      for (const { key, line } of joined) {
        line.length--
        if (this.lines.get(key)?.last === call) this.lines.delete(key)
      }
      end!({ outage })
    }
  }

  /** A line whose last call is presumed to be dropped holds up no new call. */
  private lineOf(key: string): SequenceLine | undefined {
    const line = this.lines.get(key)
    return line && timeLeftOf(line.last) > 0 ? line : undefined
  }

  private join(key: string, found: SequenceLine | undefined, call: SequenceCall): SequenceLine {
    const line = found ?? { last: call, length: 0 }
    line.last = call
    line.length++
    this.lines.set(key, line)
    return line
  }

  /** Goes on waiting after an outage in one line, or a new call could overtake those that remain in the others. */
  private async waitForAll(earlier: Set<SequenceCall>, call: SequenceCall): Promise<SequenceOutage | undefined> {
    let outage: SequenceOutage | undefined
    for (const other of earlier) {
      const giveUp = () => timeLeftOf(other) <= 0 ? { outage: this.outageOf(stalledError()) } : undefined
      let outcome: Awaited<SequenceCall['ended']> | undefined
      while (!outcome) {
        outcome = await within(Math.min(timeLeftOf(other), sequenceHeartbeat), other.ended, giveUp)
        keepPlace(call)
      }
      if (outcome.outage && call.number <= outcome.outage.lastCall) outage ??= outcome.outage
    }
    return outage
  }

  private outageOf(error: TribeError): SequenceOutage {
    return { error, lastCall: this.callCount }
  }
}
