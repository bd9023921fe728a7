import type { Tribe } from '../api.js'
import { problemOf, type Connection } from '../transport/connection.js'
import { describe, isNotImitated, isSignal } from '../common/failures.js'

// ---- Health and admin routes on the application's domain ----

const adminRoutes: Record<string, string[]> = {
  '/api/health': ['GET', 'HEAD'],
  '/api/admin/metrics': ['GET', 'HEAD'],
  '/api/admin/circuit-breakers': ['GET', 'HEAD', 'POST'],
}

const respond = (status: number, content: string | object) => new Response(
  typeof content === 'string' ? content : JSON.stringify(content),
  { status, headers: { 'Content-Type': 'application/json', 'Cache-Control': 'no-store' } })

export const adminOver = ({ ask, warn }: Connection): Tribe['adminHandler'] => isAdmin => async request => {
  const { pathname, searchParams } = new URL(request.url)
  const path = Object.keys(adminRoutes).find(route => pathname.replace(/\/$/, '').endsWith(route))
  if (!path) return respond(404, { error: 'Not found' })
  if (!adminRoutes[path]!.includes(request.method)) return respond(405, { error: 'Method not allowed' })
  // Only `true`: a check that returns a session or an error response by mistake lets nobody in.
  const isAllowed = await isAdmin(request) === true
  if (!isAllowed && path !== '/api/health') return respond(403, { error: 'For administrators only' })
  const isChange = request.method === 'POST'
  // A form on another site cannot send this type, so it cannot use the administrator's cookie.
  if (isChange && !request.headers.get('Content-Type')?.startsWith('application/json')) {
    return respond(415, { error: 'Send Content-Type: application/json' })
  }
  try {
    // The framework may add parameters of its own, so only this one is passed on.
    const create = isChange ? searchParams.get('create') : null
    const query = create === null ? '' : `?create=${encodeURIComponent(create || 'true')}`
    const answer = await ask(isChange ? 'POST' : 'GET', path + query, {
      patience: 3000, insist: true, ...isChange && { body: await request.text() },
    })
    if ([401, 403].includes(answer.status)) throw problemOf(answer)
    if (isAllowed) return respond(answer.status, answer.text)
    const { status, score } = JSON.parse(answer.text)
    return respond(answer.status, { status: score === undefined ? 'unknown' : status, score })
  } catch (error) {
    if (isSignal(error) || isNotImitated(error)) throw error
    const { message } = describe(error)
    warn(`${path} cannot be served: ${message}`, path)
    return respond(503, { status: 'unknown', ...isAllowed && { error: message } })
  }
}
