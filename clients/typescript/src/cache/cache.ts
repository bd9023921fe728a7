import type { CacheOptions, RefreshOptions } from '../api.js'
import { cacheChangesOver, leaseField, storeTime } from './changes.js'
import type { Connection } from '../transport/connection.js'
import { describe, isNotFound, isSignal, returnedError } from '../common/failures.js'
import type { HiddenWork } from '../transport/hidden-work.js'
import { isBuilding, type Answer } from '../transport/platform.js'
import { readsOver } from './reads.js'
import { checkOptions, clock, inMilliseconds, spanText, within } from '../common/time.js'
import { decode, encode, isAmbiguousKey, segment, warnOfKeys } from '../common/values.js'

// ---- The cache ----

/** How long a load may take, and so how long others wait for it. */
const loadTimeDefault = '20s'
/** A node grants no longer lease, and lets no request wait for longer. */
const loadTimeMax = 600_000
const loadWaitMax = 60_000
/** A wait that ends before this share of its time was ended by the node, because the load has failed. */
const fullWaitShare = 0.9
/** Keys whose slow loads a process remembers. */
const slowKeysMax = 1000
/** Only so many loads of a key count, because callers wait for the whole lease of a loader that has crashed. */
const recentLoadsMax = 5
/** Characters of JSON that a process remembers, in case no node answers. */
const memoryMax = 8_000_000
/** What was changed elsewhere is not heard of during an outage, so a remembered value counts for a minute at most. */
const memoryTime = 60_000
/** Characters of a value beyond which decoding it from a batch costs more than a request of its own. */
const batchValueMax = 16_000
let loadCount = 0

/** How a value is stored: for how many milliseconds, within how many it must be loaded, and the query of its PUT. */
interface Storing {
  ttl: number
  loadTime: number
  /** The caller's own, which slow loads have not raised. */
  loadTimeMin: number
  query: string
}

/** Gives every caller a copy of its own: a miss and a hit return the same, and nobody changes another's value. */
type Found = Promise<() => unknown>

export function cacheOver(connection: Connection, hidden: HiddenWork) {
  const { tryToAsk, inBackground, handOverOrFinish, hasNodes, warn } = connection
  const readTogether = readsOver(connection)
  const cacheChanges = cacheChangesOver(connection)
  const memory = new Map<string, { text: string; until: number }>()
  let memorySize = 0
  const loading = new Map<string, { found: Found; until: number }>()
  /** Twice the time of each slow key's recent loads. Renewing a lease could store old data after a deletion. */
  const learnedLoadTimes = new Map<string, number[]>()
  /** Rises with each change by this process, so that a load which began before it is not remembered. */
  let changes = 0
  connection.onReset(hasChanged)
  connection.invalidationListeners.push(hasChanged)

  function forget(key: string) {
    memorySize -= memory.get(key)?.text.length ?? 0
    memory.delete(key)
  }

  function remember(key: string, text: string, milliseconds: number) {
    forget(key)
    memory.set(key, { text, until: clock() + (hasNodes() ? Math.min(milliseconds, memoryTime) : milliseconds) })
    memorySize += text.length
    for (const oldest of memory.keys()) {
      if (memorySize <= memoryMax) break
      forget(oldest)
    }
  }

  function recall(key: string): string | undefined {
    const entry = memory.get(key)
    return entry && entry.until > clock() ? entry.text : undefined
  }

  function rememberAnswer(key: string, { headers, text }: Answer) {
    const ttl = /ttl=(-?\d+)/.exec(headers.get('Cache-Status') ?? '')?.[1]
    remember(key, text, ttl === undefined ? Infinity : Number(ttl) * 1000)
  }

  /** A fresh hit from a batch. Undefined: the caller reads by itself, as it does if the last value was long. */
  const freshHit = (key: string) =>
    (memory.get(key)?.text.length ?? 0) > batchValueMax ? undefined : readTogether(key)

  /** The cache never throws because of Tribe. */
  function warnOfOptions(call: string, options: unknown, known: string): void {
    try {
      checkOptions(call, options, known)
    } catch (error) {
      warn(describe(error).message)
    }
  }

  /** Undefined, after a warning: nothing can be stored with these options. */
  function readOptions(call: string, key: string, options: RefreshOptions): Storing | undefined {
    warnOfOptions(call, options, call === 'set' ? 'ttl stale tags' : 'ttl stale tags loadTime')
    try {
      const ttl = inMilliseconds(options.ttl ?? Infinity, 'ttl')
      const stale = inMilliseconds(options.stale ?? 0, 'stale')
      if (ttl <= 0) throw new Error(`ttl: ${options.ttl} is over at once`)
      const loadTime = inMilliseconds(options.loadTime ?? loadTimeDefault, 'loadTime')
      if (loadTime <= 0 || loadTime > loadTimeMax) {
        throw new Error(`loadTime: expected more than 0 and up to 10 minutes, got ${options.loadTime}`)
      }
      const query = [
        ttl < Infinity && `ttl=${spanText(ttl)}`,
        ttl < Infinity && stale > 0 && `stale=${spanText(Math.min(stale, 3650 * 86_400_000))}`,
        options.tags?.length && `tags=${[options.tags].flat().map(segment)}`,
      ]
      return {
        ttl, loadTime: Math.max(loadTime, ...learnedLoadTimes.get(key) ?? []), loadTimeMin: loadTime,
        query: query.filter(part => part).join('&'),
      }
    } catch (error) {
      warn(`${call} caches nothing: ${describe(error).message}`)
      return undefined
    }
  }

  function textOf(value: unknown): string | undefined {
    try {
      return encode(value, true, warn).text
    } catch (error) {
      warn(`cannot cache this value: ${describe(error).message}`)
      return undefined
    }
  }

  const giveBack = (key: string, lease: string) => cacheChanges.giveBack(`/v1/cache/${segment(key)}`, lease)

  /** For requests that were given up. If a node has not said what became of one, the lease is looked up by its name. */
  async function giveBackUnknown(key: string, leaseName: string, lateAnswers: Promise<Answer | undefined>[]) {
    const answers = await Promise.all(lateAnswers)
    if (answers.every(answer => answer && answer.status < 500)) return
    cacheChanges.giveBackLater(`/v1/cache/${segment(key)}`, leaseName)
  }

  function learnLoadTime(key: string, took: number, { loadTimeMin }: Storing) {
    const newest = Math.min(Math.ceil(2 * took), loadTimeMax)
    const recent = [...learnedLoadTimes.get(key) ?? [], newest].slice(-recentLoadsMax)
    learnedLoadTimes.delete(key)
    if (Math.max(...recent) <= loadTimeMin) return

    learnedLoadTimes.set(key, recent)
    for (const oldest of learnedLoadTimes.keys()) {
      if (learnedLoadTimes.size <= slowKeysMax) break
      learnedLoadTimes.delete(oldest)
    }
  }

  async function store(key: string, text: string, storing: Storing, lease: string, took: number): Promise<void> {
    const answer = await tryToAsk('PUT', `/v1/cache/${segment(key)}?${storing.query}`, {
      body: text, patience: storeTime, headers: { [leaseField]: lease },
    })
    // Others would wait for a value that does not come.
    if (!answer) await giveBack(key, lease)
    if (answer?.status === 409 && took >= storing.loadTime) {
      const times = `its load took ${Math.round(took)} ms, and had ${storing.loadTime} ms`
      const advice = took < loadTimeMax ? 'set loadTime' : 'compute it in a job, and store it with set'
      warn(`the value of '${key}' was not cached: ${times}; ${advice}`, 'late value')
    }
  }

  async function loadAndStore(key: string, load: () => unknown, storing: Storing, lease?: string | null): Found {
    const before = changes
    const began = clock()
    let text: string | undefined
    try {
      const value = await load()
      if (returnedError(value)) return () => value
      text = textOf(value)
      if (text === undefined) return () => value
    } finally {
      if (lease && text === undefined) await handOverOrFinish(giveBack(key, lease))
    }
    const took = clock() - began
    learnLoadTime(key, took, storing)
    if (changes === before) remember(key, text, storing.ttl)
    if (lease) await handOverOrFinish(store(key, text, storing, lease, took))
    return () => decode(text!)
  }

  /** Replaces a stale value. If the load finds that the thing is gone, deletes it; after a failure it stays. */
  async function replace(key: string, load: () => unknown, storing: Storing, lease: string) {
    try {
      const value = (await loadAndStore(key, load, storing, lease))()
      const error = returnedError(value)
      if (error) throw error
      if (value !== undefined) return
    } catch (error) {
      if (!isNotFound(error)) throw error
    }
    forget(key)
    await tryToAsk('DELETE', `/v1/cache/${segment(key)}`, { patience: 1000 })
  }

  /** Callers have got the stale value, so none of them sees an error. */
  async function refresh(key: string, load: () => unknown, storing: Storing, lease: string) {
    const call = hidden.beginLoad(key)
    try {
      await replace(key, load, storing, lease)
      call.succeed()
    } catch (error) {
      call.fail(error)
      throw error
    }
  }

  /** The caller sees a failure. A success is reported, as it ends the alert for failed refreshes. */
  async function loadInForeground(key: string, load: () => unknown): Promise<unknown> {
    const call = hidden.beginLoad(key)
    const value = await load()
    if (!returnedError(value)) call.succeed()
    return value
  }

  /** For when no node answers, or its value must not be served. */
  function recallOrLoad(key: string, load: () => unknown, storing: Storing): Found {
    const text = recall(key)
    if (text === undefined) return loadAndStore(key, () => loadInForeground(key, load), storing)
    return Promise.resolve(() => decode(text))
  }

  async function findOrLoad(key: string, load: () => unknown, storing: Storing): Found {
    if (cacheChanges.mayBeOutdated(key)) return recallOrLoad(key, load, storing)
    // A request that was given up may still get the lease, and this caller must not wait for itself.
    const lateAnswers: Promise<Answer | undefined>[] = []
    function onGivenUp(late: Promise<Answer | undefined>) {
      lateAnswers.push(late)
      inBackground(late.then(async answer => {
        const lease = answer?.headers.get(leaseField)
        if (lease) await giveBack(key, lease)
      }))
    }

    // One caller gets the lease and loads; the others ask again and wait for the value. The first question finds out,
    // without that wait, whether the node hangs.
    const path = `/v1/cache/${segment(key)}?refresh=${spanText(storing.loadTime)}`
    // Bun and Deno repeat a request unseen when its connection breaks, and the node knows the repeat by this name. It
    // is not random, because Next.js forbids random numbers during a prerender.
    const leaseName = `${performance.timeOrigin}-${performance.now()}-${++loadCount}`
    const headers = { [leaseField]: leaseName }
    let answer = await freshHit(key) ?? await tryToAsk('GET', path, { headers, onGivenUp })
    let left = storing.loadTime
    while (left > 0 && answer?.status === 404 && !answer.headers.has(leaseField) && !lateAnswers.length) {
      const [wait, began] = [Math.min(left, loadWaitMax), clock()]
      answer = await tryToAsk('GET', `${path}&wait=${spanText(wait)}`, { headers, wait, onGivenUp })
      left = clock() - began >= wait * fullWaitShare ? left - wait : 0
    }
    if (!answer && lateAnswers.length) inBackground(giveBackUnknown(key, leaseName, lateAnswers))

    if (!answer) return recallOrLoad(key, load, storing)
    const lease = answer.headers.get(leaseField)
    // A deletion may have failed while this read was under way.
    if (answer.status === 200 && !cacheChanges.mayBeOutdated(key)) {
      const { text } = answer
      rememberAnswer(key, answer)
      if (lease) inBackground(refresh(key, load, storing, lease))
      return () => decode(text)
    }
    return loadAndStore(key, () => loadInForeground(key, load), storing, lease)
  }

  /** Joins the load that this process has under way. If that takes too long, callers share one more. */
  function share(key: string, loadTime: number, begin: () => Found, isPatient = false): Found {
    const other = loading.get(key)
    const left = (other?.until ?? 0) - clock()
    if (other && left > 0 && !isBuilding()) {
      // A redirect or a prerender belongs to the request that began the load.
      const joined = other.found.catch(error => isSignal(error) ? begin() : Promise.reject(error))
      return isPatient ? joined : within(left + 10, joined, () => share(key, loadTime, begin, true))
    }
    const found = begin().finally(() => {
      if (loading.get(key)?.found === found) loading.delete(key)
    }) as Found
    loading.set(key, { found, until: clock() + loadTime })
    // Other requests join this load, so it must outlast a request that answers without waiting for it.
    inBackground(found.catch(() => undefined))
    return found
  }

  /** After a change nobody joins a load that began before it. */
  function hasChanged(key?: string) {
    changes++
    for (const each of key === undefined ? [...memory.keys()] : [key]) forget(each)
    if (key === undefined) loading.clear()
    else loading.delete(key)
  }

  /** Undefined: no node answers, or a deletion of the value is waiting. */
  async function readIfCurrent(key: string): Promise<Answer | undefined> {
    if (cacheChanges.mayBeOutdated(key)) return undefined
    const answer = await freshHit(key) ?? await tryToAsk('GET', `/v1/cache/${segment(key)}`)
    return cacheChanges.mayBeOutdated(key) ? undefined : answer
  }

  async function remove(path: string, key?: string): Promise<boolean> {
    const isRemoved = await cacheChanges.remove(path)
    hasChanged(key)
    return isRemoved || !hasNodes()
  }

  return {
    async cacheWithRefresh<Value>(key: string, load: () => Value | Promise<Value>, options: RefreshOptions = {}) {
      if (isAmbiguousKey(key)) {
        warnOfKeys('cacheWithRefresh caches nothing', [key], warn)
        return load()
      }
      const storing = readOptions('cacheWithRefresh', key, options)
      return storing ? (await share(key, storing.loadTime, () => findOrLoad(key, load, storing)))() as Value : load()
    },

    async get<Value>(key: string) {
      warnOfKeys('get', [key], warn)
      const answer = await readIfCurrent(key)
      if (answer?.status === 200) rememberAnswer(key, answer)
      else if (answer) forget(key)
      const text = answer?.status === 200 ? answer.text : recall(key)
      return text === undefined ? null : decode(text) as Value
    },

    async set(key: string, value: unknown, options: CacheOptions = {}) {
      warnOfKeys('set', [key], warn)
      const storing = readOptions('set', key, options)
      const text = textOf(value)
      if (!storing || text === undefined) return false
      const isStored = await cacheChanges.put(`/v1/cache/${segment(key)}`, storing.query, text)
      hasChanged(key)
      remember(key, text, storing.ttl)
      return isStored || !hasNodes()
    },

    del(key: string): Promise<boolean> {
      warnOfKeys('del', [key], warn)
      return remove(`/v1/cache/${segment(key)}`, key)
    },

    async invalidate(values: { tag?: string | readonly string[]; prefix?: string }): Promise<boolean> {
      warnOfOptions('invalidate', values, 'tag prefix')
      warnOfKeys('invalidate', [values.tag, values.prefix].flat(), warn)
      const prefix = values.prefix === undefined ? [] : [`prefix=${segment(values.prefix)}`]
      // A node takes one tag in a request.
      const queries = values.tag === undefined ? [prefix]
        : [...new Set([values.tag].flat())].map(tag => [`tag=${segment(tag)}`, ...prefix])
      const results = await Promise.all(queries.map(query => remove(`/v1/cache?${query.join('&')}`)))
      return results.every(isTold => isTold)
    },
  }
}
