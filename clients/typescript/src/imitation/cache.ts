import { leaseField } from '../cache/changes.js'
import { answerWith, base64Of, notImitated, Refusal, utf8Of } from './imitation.js'
import type { Asked, Routes, TestClock } from './imitation.js'
import { randomName, type Answer } from '../transport/platform.js'
import { keyBytesMax } from '../cache/reads.js'
import { inMilliseconds, spanText } from '../common/time.js'

// ---- The cache of the imitated node (docs/cache.md) ----

/** A node's limits. */
const valueTagsMax = 32
const tagBytesMax = 256
const ttlMax = inMilliseconds('36500d', 'ttl')
/** A node would evict values at some point, which the imitation does not. */
const imitatedValuesMax = 100_000

/** `freshUntil <= keptUntil` */
interface CachedValue {
  text: string
  tags: string[]
  freshUntil: number
  keptUntil: number
}

interface LoadLease {
  token: string
  until: number
  /** Since the load began. A value with one of these tags is out of date before it is stored. */
  invalidatedTags: Set<string>
}

function spanIn({ query }: Asked, name: string, otherwise: number): number {
  return query.has(name) ? inMilliseconds(query.get(name) as '1s', name) : otherwise
}

function checkKey(key: string): void {
  if (!key || utf8Of(key).length > keyBytesMax) {
    throw new Refusal(400, 'invalid_key', `A key must be 1 to ${keyBytesMax} bytes long.`)
  }
}

function checkTags(tags: string[]): void {
  if (tags.length > valueTagsMax || tags.some(tag => !tag || utf8Of(tag).length > tagBytesMax)) {
    throw new Refusal(422, 'invalid_parameter', `A value takes ${valueTagsMax} tags of 1 to ${tagBytesMax} bytes.`)
  }
}

export function imitatedCache({ now, waitFor }: TestClock): Routes {
  const values = new Map<string, CachedValue>()
  const leases = new Map<string, LoadLease>()

  function fresh(key: string): CachedValue | undefined {
    const value = values.get(key)
    return value && now() < value.freshUntil ? value : undefined
  }

  function leaseOf(key: string): LoadLease | undefined {
    const lease = leases.get(key)
    return lease && now() < lease.until ? lease : undefined
  }

  const found = (value: CachedValue | undefined, headers: Record<string, string> = {}): Answer =>
    ({ ...answerWith(value ? 200 : 404, {}, headers), text: value?.text ?? '' })

  /** Undefined: another caller is loading, and there is no stale value to give meanwhile. */
  function readOrLease(key: string, leaseTime: number): Answer | undefined {
    const value = values.get(key)
    if (fresh(key)) return found(value)
    const stale = value && now() < value.keptUntil ? value : undefined
    if (leaseOf(key)) return stale && found(stale)
    const token = randomName()
    leases.set(key, { token, until: now() + leaseTime, invalidatedTags: new Set() })
    return found(stale, { [leaseField]: token })
  }

  function drop(key: string): void {
    values.delete(key)
    leases.delete(key)
  }

  return {
    async 'GET /v1/cache/*'(asked, key) {
      checkKey(key)
      if (!asked.query.has('refresh')) return found(fresh(key))
      return await waitFor(() => readOrLease(key, spanIn(asked, 'refresh', 0)), spanIn(asked, 'wait', 0)) ?? found(undefined)
    },

    'POST /v1/cache/batch': ({ body }) => answerWith(200, {
      results: JSON.parse(body).operations.map(({ key }: { key: string }) => {
        const value = fresh(key)
        if (!value) return { status: 404 }
        const ttl = value.freshUntil < Infinity ? spanText(value.freshUntil - now()) : null
        return { status: 200, value: base64Of(utf8Of(value.text)), ttl }
      }),
    }),

    'PUT /v1/cache/*'(asked, key) {
      checkKey(key)
      const tags = asked.query.getAll('tags')
      checkTags(tags)
      if (spanIn(asked, 'ttl', 0) > ttlMax) throw new Refusal(422, 'invalid_parameter', 'ttl may be up to 36,500 days.')
      const [token, lease] = [asked.headers[leaseField], leaseOf(key)]
      if (token && token !== lease?.token) throw new Refusal(409, 'refresh_stale', 'The lease has ended.')
      leases.delete(key)
      if (token && tags.some(tag => lease?.invalidatedTags.has(tag))) {
        throw new Refusal(409, 'refresh_stale', 'A tag was invalidated during the load.')
      }
      if (values.size >= imitatedValuesMax && !values.has(key)) throw notImitated(`more than ${imitatedValuesMax} values`)
      const freshUntil = now() + spanIn(asked, 'ttl', Infinity)
      values.set(key, { text: asked.body, tags, freshUntil, keptUntil: freshUntil + spanIn(asked, 'stale', 0) })
      return answerWith(201)
    },

    'DELETE /v1/cache/*/refresh'({ headers }, key) {
      if (leaseOf(key)?.token === headers[leaseField]) leases.delete(key)
      return answerWith(204)
    },

    'DELETE /v1/cache/*'(_, key) {
      checkKey(key)
      drop(key)
      return answerWith(204)
    },

    'DELETE /v1/cache'({ query }) {
      const [tag, prefix] = [query.get('tag'), query.get('prefix')]
      if (tag !== null && prefix === null) {
        checkTags([tag])
        for (const [key, value] of values) if (value.tags.includes(tag)) values.delete(key)
        for (const lease of leases.values()) lease.invalidatedTags.add(tag)
      } else if (prefix && tag === null) {
        for (const key of [...values.keys(), ...leases.keys()]) if (key.startsWith(prefix)) drop(key)
      } else {
        throw new Refusal(422, 'invalid_parameter', 'Give either a tag or a prefix that is not empty.')
      }
      return answerWith(200, { pending: [] })
    },
  }
}
