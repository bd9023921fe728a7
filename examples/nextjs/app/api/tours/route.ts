import { connection } from 'next/server'
import { findTours } from '../../../lib/services'
import { cacheWithRefresh, withMetrics } from '../../../lib/tribe'

export const GET = withMetrics(async () => {
  await connection()
  return Response.json(await cacheWithRefresh('tours', findTours, { ttl: '1m', stale: '1h', tags: ['tours'] }))
})
