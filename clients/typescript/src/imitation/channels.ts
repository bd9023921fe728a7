import type { TestTribe } from '../api/testing.js'
import { answerWith, notImitated, Refusal, utf8Of, type Routes, type TestClock } from './imitation.js'
import { spanBetween } from './options.js'
import { randomName } from '../transport/platform.js'
import { inMilliseconds } from '../common/time.js'

// ---- The channels of the imitated node (docs/channels.md) ----
//
// They record what the application asks for. No page can listen to them.

/** A node's limits. A plain time is in milliseconds. */
const eventBytesMax = 16 << 10
const eventKeyBytesMax = 512
const eventKeyTime = 86_400_000
const grantChannelsMax = 32
const grantTimeMax = '1h'

/** Events, grants and revocations together. */
const imitatedRecordsMax = 100_000

export interface ImitatedChannels extends Pick<TestTribe, 'events' | 'grants' | 'revocations'> {
  routes: Routes
}

export function imitatedChannels({ now }: TestClock): ImitatedChannels {
  const events: TestTribe['events'] = []
  const grants: TestTribe['grants'] = []
  const revocations: string[] = []
  /** By channel and idempotency key. */
  const published = new Map<string, { id: string; body: string; until: number }>()

  /** Returns an id in the form that a node uses. */
  function record<Item>(list: Item[], item: Item): string {
    const count = events.length + grants.length + revocations.length
    if (count >= imitatedRecordsMax) throw notImitated(`more than ${imitatedRecordsMax} events, grants and revocations`)
    list.push(item)
    return `${Math.floor(now())}-${count}`
  }

  const routes: Routes = {
    'POST /v1/channels/*/events'({ body, headers }, channel) {
      const key = headers['Idempotency-Key']!
      if (utf8Of(body).length > eventBytesMax) {
        throw new Refusal(413, 'payload_too_large', `The event has more than ${eventBytesMax} bytes.`)
      }
      if (key.length > eventKeyBytesMax) {
        throw new Refusal(422, 'invalid_parameter', `Idempotency-Key has more than ${eventKeyBytesMax} bytes.`)
      }

      const name = JSON.stringify([channel, key])
      const first = published.get(name)
      if (first && now() <= first.until) {
        if (first.body !== body) throw new Refusal(422, 'idempotency_key_reused', 'This key was used with other data.')
        return answerWith(200, { id: first.id })
      }

      const id = record(events, { channel, data: JSON.parse(body) })
      published.set(name, { id, body, until: now() + eventKeyTime })
      return answerWith(200, { id })
    },

    'POST /v1/channels/*/revoke': (_, channel) => answerWith(200, { id: record(revocations, channel) }),

    'POST /v1/grants'({ body }) {
      const { channels, ttl = '30m' } = JSON.parse(body)
      const time = inMilliseconds(ttl, 'ttl')
      if (channels.length < 1 || channels.length > grantChannelsMax) {
        throw new Refusal(422, 'invalid_body', `/channels must have 1 to ${grantChannelsMax} names`)
      }
      spanBetween('1ms', grantTimeMax)(ttl, '/ttl')

      const expiresAt = new Date(now() + time)
      record(grants, { channels, expiresAt })
      return answerWith(200, { grant: randomName(), expiresAt })
    },
  }

  return { events, grants, revocations, routes }
}
