import type { TestSchedule } from '../api/testing.js'
import { ownBreaker } from '../breakers/breakers.js'
import { isCallerError } from '../common/failures.js'
import { imitatedCache } from './cache.js'
import { imitatedChannels, type ImitatedChannels } from './channels.js'
import { keyIn, shownParts } from './job.js'
import { imitatedJobs, type ImitatedJobs } from './jobs.js'
import { checkSchedule } from './options.js'
import { answerWith, notImitated, Refusal, type Routes, type TestClock } from './imitation.js'
import type { StandIn } from '../transport/platform.js'

// ---- A node in memory, for tests ----
//
// It answers the requests that the client would send, so encoding, options and failures take the same way as in
// production. It sets no timer: whatever depends on time looks at the clock when it is asked.

/** Requests that wait for a job or a value at the same time. */
const imitatedWaitsMax = 10_000

export interface ImitatedNode extends Pick<StandIn, 'answer' | 'now'> {
  jobs: ImitatedJobs
  schedules: { list(): TestSchedule[] }
  channels: ImitatedChannels
  advance(milliseconds: number): void
  /** Opens a breaker until further notice, or closes it and forgets its calls. */
  setBreaker(name: string, isOpen: boolean): void
  /** Ends the requests that wait. */
  end(): void
}

function testClock(): TestClock & Pick<ImitatedNode, 'advance' | 'end'> & { wake(): void } {
  let offset = 0
  let hasEnded = false
  const sleepers: (() => void)[] = []
  const now = (): number => Date.now() + offset

  function wake(): void {
    for (const resolve of sleepers.splice(0)) resolve()
  }

  return {
    now,
    wake,

    async waitFor(look, milliseconds, signal) {
      const deadline = now() + milliseconds
      while (!hasEnded && !signal?.aborted) {
        const found = look()
        if (found !== undefined || now() >= deadline) return found
        if (sleepers.length >= imitatedWaitsMax) throw notImitated(`more than ${imitatedWaitsMax} requests that wait`)
        signal?.addEventListener('abort', wake)
        await new Promise<void>(resolve => sleepers.push(resolve))
        signal?.removeEventListener('abort', wake)
      }
      return undefined
    },

    advance(milliseconds) {
      offset += milliseconds
      wake()
    },

    end() {
      hasEnded = true
      wake()
    },
  }
}

/** They follow the rule that a process uses when no node answers, which has the nodes' default settings. */
function imitatedBreakers({ now }: TestClock): Pick<ImitatedNode, 'setBreaker'> & { routes: Routes } {
  const breakers = new Map<string, ReturnType<typeof ownBreaker>>()
  const forcedOpen = new Set<string>()

  function named(name: string): ReturnType<typeof ownBreaker> {
    if (!breakers.has(name)) breakers.set(name, ownBreaker(now))
    return breakers.get(name)!
  }

  return {
    setBreaker(name, isOpen) {
      breakers.delete(name)
      if (isOpen) forcedOpen.add(name)
      else forcedOpen.delete(name)
    },

    routes: {
      'POST /v1/breakers/*/acquire'(_, name) {
        if (forcedOpen.has(name)) return answerWith(200, { allow: false, state: 'forced_open' })
        const { allow, isProbe } = named(name).acquire()
        return answerWith(200, { allow, state: !allow ? 'open' : isProbe ? 'half_open' : 'closed' })
      },

      'POST /v1/breakers/*/report'({ body }, name) {
        for (const { outcome, status } of JSON.parse(body).reports) {
          if (outcome !== 'ignored' || status) named(name).note(outcome === 'failure' && !isCallerError({ status }))
        }
        return answerWith(204)
      },
    },
  }
}

/** They are recorded, but never tick (docs/schedules.md). */
function imitatedSchedules({ now }: TestClock): ImitatedNode['schedules'] & { routes: Routes } {
  const schedules = new Map<string, TestSchedule>()

  /** A schedule that was only meant to move would fire in both queues. */
  function checkIsNotDoubled(id: string, type: string): void {
    const other = [...schedules.values()].find(each => each.id === id && each.type === type)
    if (!other) return
    const detail = `The queue '${other.queue}' has a schedule with this id and job type. `
      + 'Delete that one, or keep both with alsoInOtherQueues.'
    throw new Refusal(409, 'conflict', detail, { queue: other.queue })
  }

  const routes: Routes = {
    'PUT /v1/queues/*/schedules/*'({ body, query }, queue, id) {
      const { cron, timeZone = 'UTC', job, ...own } = JSON.parse(body)
      checkSchedule(job, own, now())
      if (!schedules.has(keyIn(queue, id)) && !query.has('alsoInOtherQueues')) checkIsNotDoubled(id, job.type)

      const { type, payload, options } = shownParts(job)
      schedules.set(keyIn(queue, id), { id, cron, timeZone, type, payload, queue, options: { ...options, ...own } })
      return answerWith(200)
    },

    'DELETE /v1/queues/*/schedules/*': (_, queue, id) => answerWith(schedules.delete(keyIn(queue, id)) ? 204 : 404),
  }

  return { routes, list: () => [...schedules.values()] }
}

export function imitatedNode(): ImitatedNode {
  const time = testClock()
  const jobs = imitatedJobs(time)
  const schedules = imitatedSchedules(time)
  const channels = imitatedChannels(time)
  const breakers = imitatedBreakers(time)
  const routes = Object.entries<Routes[string]>({
    ...imitatedCache(time), ...jobs.routes, ...schedules.routes, ...channels.routes, ...breakers.routes,
    'POST /v1/metrics/events': () => answerWith(202),
  }).map(([pattern, route]) => ({ pattern: new RegExp(`^${pattern.replace(/\*/g, '([^/]*)')}$`), route }))

  return {
    jobs, schedules, channels, now: time.now, advance: time.advance, end: time.end, setBreaker: breakers.setBreaker,

    async answer(method, target, { body = '', headers = {}, signal }) {
      const [path, search = ''] = target.split('?')
      const request = `${method} ${path}`
      const match = routes.find(({ pattern }) => pattern.test(request))
      if (!match) throw notImitated(request)
      // Only the list of tags has plain commas. Once decoded, they could not be told from a comma within a tag.
      const query = new URLSearchParams(search.replace(/,/g, '&tags='))
      try {
        const names = match.pattern.exec(request)!.slice(1).map(decodeURIComponent)
        return await match.route({ query, headers, body, signal }, ...names)
      } catch (error) {
        if (error instanceof Refusal) return error.answer
        throw error
      } finally {
        time.wake()
      }
    },
  }
}
