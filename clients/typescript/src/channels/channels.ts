import type { Tribe } from '../api.js'
import type { Connection, Question } from '../transport/connection.js'
import { utf8Of } from '../imitation/imitation.js'
import { idempotencyHeader, isJobName, jobRequestsOver } from '../jobs/jobs.js'
import { checkOptions, inMilliseconds, optionError, spanText } from '../common/time.js'
import { checkKeys, plainJSON, refuse, reportLosses, segment, shortened } from '../common/values.js'

// ---- Events for browsers ----

const channelBytesMax = 128

/** Nodes check names too, but `fetch` would send '', '.' and '..' to another route. */
function checkChannel(name: string): void {
  if (isJobName(name) && utf8Of(name).length <= channelBytesMax && !/\*|^\.\.?$/.test(name)) return
  throw optionError(`'${shortened(name, 200)}' cannot name a channel: a name has 1 to ${channelBytesMax} bytes, `
    + `has no * or control character, and is not '.' or '..'`)
}

function channelPath(name: string): string {
  checkChannel(name)
  return `/v1/channels/${segment(name)}`
}

const shuffled = (urls: string[]): string[] =>
  urls.map(url => ({ url, rank: Math.random() })).sort((a, b) => a.rank - b.rank).map(({ url }) => url)

export function channelsOver(connection: Connection): Pick<Tribe, 'publish' | 'grant' | 'revokeGrants'> {
  const { warn, browserUrls } = connection
  // All channels share one log, so they share their outages as the jobs of one queue do.
  const { askQueue } = jobRequestsOver(connection)
  const post = (path: string, question: Question = {}) =>
    askQueue('channels', path, undefined, { ...question, method: 'POST' })

  return {
    async publish(channel, data, options = {}) {
      checkOptions('publish', options, 'idempotencyKey')
      checkKeys('publish', [channel, options.idempotencyKey])
      reportLosses(data, warn, refuse)
      const { id } = await post(`${channelPath(channel)}/events`, {
        body: plainJSON(data) ?? 'null', headers: idempotencyHeader(options.idempotencyKey),
      })
      return { id }
    },

    async grant(channels, options = {}) {
      checkOptions('grant', options, 'ttl')
      if (!Array.isArray(channels)) throw optionError('grant takes a list of channels')
      checkKeys('grant', channels)
      channels.forEach(checkChannel)
      const ttl = options.ttl === undefined ? undefined : spanText(inMilliseconds(options.ttl, 'ttl'))

      const { grant, expiresAt } = await post('/v1/grants', { body: JSON.stringify({ channels, ttl }) })
      return { grant, expiresAt, urls: shuffled(browserUrls()) }
    },

    // It takes a name that was made from an object, so that grants for such a name can be ended.
    async revokeGrants(channel) {
      const { id } = await post(`${channelPath(channel)}/revoke`)
      return { id }
    },
  }
}
