import type { Connection } from '../transport/connection.js'
import { makePlaces } from '../transport/places.js'
import type { Answer } from '../transport/platform.js'
import { segment } from '../common/values.js'
import { after, clock, letProcessEnd, stopTimer, within, type Timer } from '../common/time.js'

// ---- Changing the cache, and making up for changes that failed ----
//
// A change that meets silence, a 429 or a 5xx may leave an old value in the cache. A repair then deletes it in the
// background. It never repeats a `set`: a late deletion costs one miss, but a late write could replace a newer value.
// Each repair has its own timers, because platforms drop those of a response that has ended. Other calls stop
// it only by resolving a promise, because Cloudflare Workers throw if one request uses another's AbortController.
//
// A deletion that no node has taken after 15 seconds is late. It then keeps neither a request nor the process alive.
// One sweep repeats all late deletions, a few at a time, and any call to the cache restarts a sweep that was dropped.
//
// A read that meets silence or a 5xx may still get the key's lease, for which all other callers would then wait. A
// repair gives that lease back.

export const leaseField = 'X-Tribe-Refresh'

/** Milliseconds that a node has to store a value, to delete a key, and to delete by tag or prefix. */
export const storeTime = 1000
const deleteTime = 2000
const invalidateTime = 5000
/** Long enough for a cluster to replace a silent node. */
const repairTime = 15_000
/** The pause before each request of a repair doubles between these two. */
const repairPauseMin = 250
const repairPauseMax = 2000
/** A `set` that has not ended after this time was dropped by the platform. */
const setTimeMax = 60_000
const repairsMax = 1000
/** From this many repairs on, only deletions are added: a lease ends by itself, but an old value may not. */
const leaseRepairsMax = 500
const repairRequestsMax = 8

/** The application's calls that are under way for one path. Calls are numbered in the order in which they begin. */
interface RunningChanges {
  count: number
  /** When each `set` among them began, by its number. */
  sets: Map<number, number>
  /** The highest number that has succeeded. Earlier calls need no repair. */
  succeeded: number
}

interface Repair {
  path: string
  /** With this, the repair deletes nothing, but gives back the lease that was asked for under this name. */
  leaseName?: string
  /** The highest number of a call that has failed. */
  failed: number
  dueAt: number
  /** From then on a deletion is late, and a lease is left to end by itself. */
  until: number
  isLate?: boolean
  endRequest?(): void
  endPause?(): void
}

const nameOfRepair = ({ path, leaseName }: Repair): string => leaseName ?? path

/** Whether a node has made a deletion or refused it for good. */
const isVerdict = (answer: Answer | undefined): boolean => answer !== undefined && answer.status !== 429

export function cacheChangesOver(connection: Connection) {
  const { askForVerdict, tryToAsk, hasNodes, inBackground, onReset, standIn, warn } = connection
  const running = new Map<string, RunningChanges>()
  /** By path or lease name. A sweep begins with the first. */
  const repairs = new Map<string, Repair>()
  /** For each pending deletion by tag or prefix, by its path: the prefix of the keys that it may concern. */
  const prefixes = new Map<string, string>()
  /** The sweep that is under way or planned. After `dueAt`, a call may replace it. */
  let sweep: { dueAt: number; timer?: Timer } = { dueAt: 0 }
  const deletionPlaces = makePlaces<Repair>(repairRequestsMax, repairTime)
  const leasePlaces = makePlaces<Repair>(repairRequestsMax, repairTime)
  /** A busy process does not look through its repairs at every call. */
  let resumesAt = 0
  let callCount = 0
  onReset(() => {
    running.clear()
    repairs.forEach(end)
    stopTimer(sweep.timer)
    sweep = { dueAt: 0 }
  })

  const placesOf = (repair: Repair) => repair.leaseName ? leasePlaces : deletionPlaces

  const isPending = (repair: Repair): boolean => repairs.get(nameOfRepair(repair)) === repair

  const isBeingSet = (path: string): boolean =>
    [...running.get(path)?.sets.values() ?? []].some(began => clock() < began + setTimeMax)

  const sendDelete = (path: string, signal?: AbortSignal) =>
    askForVerdict('DELETE', path, { patience: path.includes('?') ? invalidateTime : deleteTime, insist: true, signal })

  const giveBack = (path: string, lease: string) =>
    tryToAsk('DELETE', `${path}/refresh`, { headers: { [leaseField]: lease }, insist: true })

  /** A repeat under the lease's name gets its token. Undefined: another try may succeed. */
  async function giveBackByName(path: string, leaseName: string, signal: AbortSignal): Promise<Answer | undefined> {
    const question = { headers: { [leaseField]: leaseName }, insist: true, signal }
    const answer = await askForVerdict('GET', `${path}?refresh=1s`, question)
    const lease = answer?.headers.get(leaseField)
    return lease ? giveBack(path, lease) : answer
  }

  /** True if a node has made the change. */
  async function change(path: string, isSet: boolean, send: () => Promise<Answer | undefined>): Promise<boolean> {
    maybeResume()
    const number = ++callCount
    const calls = running.get(path) ?? { count: 0, sets: new Map(), succeeded: 0 }
    running.set(path, calls)
    calls.count++
    if (isSet) {
      calls.sets.set(number, clock())
      // Otherwise that request could move on to the next node, and arrive after the new value.
      repairs.get(path)?.endRequest?.()
    }

    try {
      const answer = await send()
      const wasReset = running.get(path) !== calls
      if (!isVerdict(answer) && !wasReset && number > calls.succeeded) maybeRepair(path, number)
      if (!answer || answer.status >= 300) return false

      calls.succeeded = Math.max(calls.succeeded, number)
      const repair = repairs.get(path)
      if (repair && repair.failed < number) end(repair)
      return true
    } finally {
      calls.count--
      calls.sets.delete(number)
      if (!calls.count && running.get(path) === calls) running.delete(path)
    }
  }

  function maybeRepair(path: string, failed: number): void {
    if (standIn() || !hasNodes()) return
    const now = clock()
    const repair = { path, failed, dueAt: now + repairPauseMin, until: now + repairTime }

    const earlier = repairs.get(path)
    if (earlier) {
      repair.failed = Math.max(failed, earlier.failed)
      repair.dueAt = Math.min(repair.dueAt, earlier.dueAt)
      end(earlier)
    }

    if (!maybeBegin(repair, repairsMax)) {
      return warn(`${repairsMax} cache deletions are pending, so further ones are dropped; old values may stay`)
    }
    const query = path.split('?')[1]
    if (query !== undefined) prefixes.set(path, new URLSearchParams(query).get('prefix') ?? '')
  }

  /** False: `pendingMax` repairs are pending. */
  function maybeBegin(repair: Repair, pendingMax: number): boolean {
    if (repairs.size >= pendingMax) return false
    repairs.set(nameOfRepair(repair), repair)
    inBackground(run(repair))
    return true
  }

  async function run(repair: Repair): Promise<void> {
    const deadline = after(repairTime, () => noteLate(repair))
    const goesOn = (): boolean => isPending(repair) && !repair.isLate
    try {
      for (let pause = repairPauseMin * 2; goesOn(); pause = Math.min(pause * 2, repairPauseMax)) {
        await waitUntilDue(repair)
        const leave = goesOn() && await Promise.resolve(placesOf(repair).take(repair)).catch(() => undefined)
        // In a process that was frozen, the pause ends before the deadline's timer fires.
        if (repair.leaseName && clock() >= repair.until) end(repair)
        if (leave) await tryOnce(repair).finally(leave)
        repair.dueAt = clock() + pause
      }
    } finally {
      // After an error, the deadline hands the repair to the sweep.
      if (!goesOn()) clearTimeout(deadline)
    }
  }

  function waitUntilDue(repair: Repair): Promise<void> {
    const ended = new Promise<void>(resolve => { repair.endPause = resolve })
    return within(repair.dueAt - clock(), ended, () => undefined)
  }

  async function tryOnce(repair: Repair): Promise<void> {
    const { path, leaseName } = repair
    if (!isPending(repair) || !leaseName && isBeingSet(path)) return
    const request = new AbortController()
    void new Promise<void>(resolve => { repair.endRequest = resolve }).then(() => request.abort())
    const sent = leaseName ? giveBackByName(path, leaseName, request.signal) : sendDelete(path, request.signal)
    if (isVerdict(await sent)) end(repair)
  }

  function noteLate(repair: Repair): void {
    if (!isPending(repair) || repair.isLate) return
    if (repair.leaseName) return end(repair)
    const subject = `no node has taken DELETE ${repair.path} in ${repairTime / 1000} s`
    warn(`${subject}; the old value stays if this process ends before one does`, 'repair')
    repair.isLate = true
    interrupt(repair)
    if (sweep.timer === undefined && clock() >= sweep.dueAt) planSweep()
  }

  /** Starts a sweep, unless one is under way or is not due yet. */
  function maybeResume(): void {
    if (!repairs.size || clock() < Math.max(sweep.dueAt, resumesAt)) return
    resumesAt = clock() + repairPauseMin
    void sweepLate()
  }

  function planSweep(): void {
    sweep = { dueAt: clock() + repairPauseMax, timer: letProcessEnd(after(repairPauseMax, sweepLate)) }
  }

  /** Goes on while nodes take deletions. One that fails moves to the end, so that it holds up no other. */
  async function sweepLate(): Promise<void> {
    // A repair's own timers may have been dropped.
    for (const repair of repairs.values()) if (repair.until <= clock()) noteLate(repair)
    stopTimer(sweep.timer)
    const own = sweep = { dueAt: 0 }
    while (sweep === own) {
      const late = [...repairs.values()].filter(repair => repair.isLate).slice(0, repairRequestsMax)
      own.dueAt = late.length ? clock() + repairTime : 0
      if (!late.length) return
      await Promise.allSettled(late.map(tryOnce))

      const failed = late.filter(isPending)
      for (const repair of failed) {
        repairs.delete(repair.path)
        repairs.set(repair.path, repair)
      }
      if (failed.length === late.length && sweep === own) planSweep()
    }
  }

  function interrupt(repair: Repair): void {
    repair.endRequest?.()
    repair.endPause?.()
    placesOf(repair).dismiss(repair, 'the repair has ended')
  }

  function end(repair: Repair): void {
    if (!isPending(repair)) return
    repairs.delete(nameOfRepair(repair))
    prefixes.delete(repair.path)
    interrupt(repair)
  }

  return {
    put: (path: string, query: string, body: string) =>
      change(path, true, () => askForVerdict('PUT', `${path}?${query}`, { body, patience: storeTime })),
    /** `path` names a key, or has a tag or prefix in its query. */
    remove: (path: string) => change(path, false, () => sendDelete(path)),
    giveBack,
    /** Whether a node's value may be one that this process has yet to delete. A response does not name its tags. */
    mayBeOutdated(key: string): boolean {
      maybeResume()
      if (!repairs.size) return false
      return repairs.has(`/v1/cache/${segment(key)}`) || [...prefixes.values()].some(each => `${key}`.startsWith(each))
    },
    /** For a caller that may hold a lease without knowing its token. */
    giveBackLater(path: string, leaseName: string): void {
      maybeBegin({ path, leaseName, failed: 0, dueAt: clock(), until: clock() + repairTime }, leaseRepairsMax)
    },
  }
}
