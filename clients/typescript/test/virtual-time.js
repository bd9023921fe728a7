import { setImmediate as settled } from 'node:timers/promises'

/** Replaces `setTimeout` and `performance.now` for one test. Time then passes only when the test says so. */
export function useVirtualTime(mock) {
  const timers = new Set()
  let now = 0
  mock.method(performance, 'now', () => now)
  mock.method(globalThis, 'clearTimeout', timer => timers.delete(timer))
  mock.method(globalThis, 'setTimeout', (action, time) => {
    const timer = { action, time, dueAt: now + time, unref() { this.isUnreferenced = true } }
    timers.add(timer)
    return timer
  })

  const next = () => [...timers].reduce((first, timer) => timer.dueAt < first.dueAt ? timer : first)

  /** Moves on to the next timer, and returns the milliseconds for which it was set. */
  async function fireNext() {
    const timer = next()
    timers.delete(timer)
    now = timer.dueAt
    timer.action()
    await settled()
    return timer.time
  }

  async function pass(milliseconds) {
    const end = now + milliseconds
    await settled()
    while (timers.size && next().dueAt <= end) await fireNext()
    now = end
  }

  return { timers, fireNext, pass }
}
