import { findTours } from '../../../lib/services'
import { cacheWithRefresh, withMetrics } from '../../../lib/tribe'

export const dynamic = 'force-dynamic'

export const GET = withMetrics(async () =>
  Response.json(await cacheWithRefresh('tours', findTours, { ttl: '1m', stale: '1h', tags: ['tours'] })))
