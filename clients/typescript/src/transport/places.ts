import { TribeError } from '../api.js'
import { after, clock, stopTimer, type Timer } from '../common/time.js'

// ---- Taking turns ----
//
// Each running request needs a file descriptor, and a function on Vercel has 1,024 for everything. A request therefore
// takes one of a few places, or waits for one. Platforms drop the requests and timers of a response that has ended, so
// no waiter relies on another request: a place expires by the clock, and each waiter has a timer of its own.

/** Requests of one client that run at once. */
const placesMax = 64
/** A request holds its place for this long at most. */
const placeTime = 1000
/** Requests that wait for a place. Further ones fail. */
const waitersMax = 50_000
/** A request that has found no place after this time fails. */
const waiterTime = 30_000

/** Frees a place. */
type Leave = () => void

interface Waiter<Target> {
  target: Target
  timer?: Timer
  resolve(leave: Leave): void
  reject(error: TribeError): void
}

export interface Places<Target> {
  /** A place for a request to `target`. Rejects with a `TribeError` if the request gets none. */
  take(target: Target): Leave | Promise<Leave>
  /** Fails the requests that wait to be sent to `target`. */
  dismiss(target: Target, reason: string): void
}

/** Makes `count` places, each of which is held for at most `holdTime` milliseconds. */
export function makePlaces<Target>(count = placesMax, holdTime = placeTime): Places<Target> {
  const held = new Set<{ until: number }>()
  /** In the order of arrival. */
  const waiters = new Set<Waiter<Target>>()

  function occupy(): Leave {
    const place = { until: clock() + holdTime }
    held.add(place)
    return () => {
      held.delete(place)
      admit()
    }
  }

  function admit(): void {
    const now = clock()
    for (const place of held) if (place.until <= now) held.delete(place)
    for (const waiter of waiters) {
      if (held.size >= count) break
      remove(waiter).resolve(occupy())
    }
  }

  function remove(waiter: Waiter<Target>): Waiter<Target> {
    waiters.delete(waiter)
    stopTimer(waiter.timer)
    return waiter
  }

  function lookAgainLater(waiter: Waiter<Target>, deadline: number): void {
    waiter.timer = after(placeTime, () => {
      admit()
      if (!waiters.has(waiter)) return
      if (clock() < deadline) lookAgainLater(waiter, deadline)
      else remove(waiter).reject(new TribeError(`this request has waited ${waiterTime} ms behind others`))
    })
  }

  return {
    take(target) {
      admit()
      if (held.size < count) return occupy()
      return new Promise((resolve, reject) => {
        if (waiters.size >= waitersMax) throw new TribeError(`${waitersMax} requests already wait in this process`)
        const waiter = { target, resolve, reject }
        waiters.add(waiter)
        lookAgainLater(waiter, clock() + waiterTime)
      })
    },

    dismiss(target, reason) {
      for (const waiter of waiters) if (waiter.target === target) remove(waiter).reject(new TribeError(reason))
    },
  }
}
