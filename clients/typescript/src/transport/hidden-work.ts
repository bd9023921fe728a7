import type { Tracker } from '../api.js'
import type { Connection } from './connection.js'
import { isBreakerOpen, isSignal } from '../common/failures.js'
import { clock } from '../common/time.js'
import { shortened } from '../common/values.js'

// ---- Work whose errors the application may never see ----
//
// A fallback, a stale value and `step.try` all hide errors. For the alert `only-failing`, an operation fails by an error
// event under its name, which has to follow the operation's own event. The outcome `failure` alone does not count,
// because a declined card has it too.

/** Nodes count failures that are 15 s apart. More errors would add nothing, and would fire the alert `errors`. */
const hiddenErrorInterval = 17_000
/** Names of refreshes and steps together. Each takes series on the nodes. */
const hiddenNamesMax = 50
/** Keys that begin with random letters must leave some names for steps. */
const refreshNamesMax = 40

/** One call that has begun. It is reported only if one of these is called. */
export interface HiddenCall {
  succeed(): void
  fail(error: unknown): void
}

export type HiddenWork = ReturnType<typeof hiddenWorkOver>

export function hiddenWorkOver({ hasNodes, onReset, warn }: Connection, track: Tracker) {
  const names = new Set<string>()
  const lastErrorTimes = new Map<string, number>()
  onReset(() => {
    names.clear()
    lastErrorTimes.clear()
  })

  function admit(name: string, namesMax: number): boolean {
    // A cache without nodes, as in development, leaves no timer behind.
    if (!hasNodes()) return false
    if (names.size < namesMax) names.add(name)
    if (names.has(name)) return true
    warn(`'${name}' raises no alerts: this process has too many names of refreshes and steps`, `names ${namesMax}`)
    return false
  }

  /** For an operation whose failure has just been tracked. */
  function maybeReportError(name: string, error: unknown): void {
    if (clock() - (lastErrorTimes.get(name) ?? -Infinity) < hiddenErrorInterval) return
    lastErrorTimes.set(name, clock())
    track.error(error, name)
  }

  function begin(fullName: string, namesMax: number): HiddenCall {
    const name = shortened(fullName, 80).trim()
    const began = performance.now()

    return {
      succeed() {
        if (admit(name, namesMax)) track.operation(name, true, performance.now() - began)
      },

      fail(error) {
        if (isSignal(error) || isBreakerOpen(error) || !admit(name, namesMax)) return
        track.operation(name, false, performance.now() - began)
        maybeReportError(name, error)
      },
    }
  }

  return {
    maybeReportError,
    beginLoad: (key: string) => begin(`refresh ${/^[a-z]*/i.exec(key)![0]}`, refreshNamesMax),
    beginStep: (type: string, name: string) => begin(`step ${type} ${/^\p{L}*/u.exec(name)![0]}`, hiddenNamesMax),
  }
}
