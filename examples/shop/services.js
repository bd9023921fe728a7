// Stand-ins for the payment and mail services on the internet. They fail as Stripe and Resend do.
import { randomUUID } from 'node:crypto'
import { serve } from './serve.js'

/**
 * Starts a service and returns its address. `refuse` may answer a request instead; otherwise its content is kept, once
 * for each `Idempotency-Key`. `GET /` lists what it has kept. `POST /down`, `/hang` and `/up` set how it behaves.
 */
function startService(path, port, outage, refuse) {
  const kept = new Map()
  let mode = 'up'

  async function receive(request) {
    if (mode === 'hang') return new Promise(() => {})
    if (mode === 'down') return Response.json(outage, { status: 500 })
    const content = await request.json()
    const refusal = refuse(content)
    if (refusal) return refusal
    const key = request.headers.get('Idempotency-Key') ?? randomUUID()
    if (!kept.has(key)) kept.set(key, { id: randomUUID(), ...content })
    return Response.json(kept.get(key))
  }

  const switches = ['up', 'down', 'hang'].map(name => [`POST /${name}`, () => Response.json({ mode: mode = name })])
  return serve({
    'GET /': () => Response.json([...kept.values()]), [`POST ${path}`]: receive, ...Object.fromEntries(switches),
  }, port)
}

/** Declines the card `tok_chargeDeclined`, as Stripe does in its test mode. */
export function startPayments(port) {
  const declined = { error: { type: 'card_error', code: 'card_declined', message: 'Your card was declined.' } }
  return startService('/charges', port, { error: { type: 'api_error', message: 'Payments are down.' } }, charge =>
    charge.source === 'tok_chargeDeclined' && Response.json(declined, { status: 402 }))
}

/** Takes two mails a second. */
export function startMail(port) {
  const tooMany = { statusCode: 429, name: 'rate_limit_exceeded', message: 'Only 2 requests a second are allowed.' }
  let times = []
  return startService('/emails', port, { statusCode: 500, name: 'application_error', message: 'Mail is down.' }, () => {
    times = times.filter(time => Date.now() - time < 1000)
    if (times.length >= 2) return Response.json(tooMany, { status: 429, headers: { 'Retry-After': '1' } })
    times.push(Date.now())
  })
}
