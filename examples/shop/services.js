// Stand-ins for the payment and mail services on the internet. They fail as Stripe and Resend do.
import { randomUUID } from 'node:crypto'
import { EventEmitter, once } from 'node:events'
import { serve } from './serve.js'

/**
 * Starts a service and returns its address. `handle` gets the content and the `Idempotency-Key` of each request, and
 * `GET /` shows `list()`. After `POST /down` or `/hang` no request reaches `handle`. After `POST /late` they do, but
 * the promise that it gets as well is pending until `POST /up`.
 */
function startService({ paths, port, outage, list }, handle) {
  const modes = new EventEmitter().setMaxListeners(0)
  let mode = 'up'

  async function receive(request) {
    if (mode === 'hang') return new Promise(() => {})
    if (mode === 'down') return Response.json(outage, { status: 500 })
    const delay = mode === 'late' ? once(modes, 'up') : Promise.resolve()
    return handle(await request.json(), request.headers.get('Idempotency-Key') ?? randomUUID(), delay)
  }

  const switches = ['up', 'down', 'hang', 'late'].map(name => [`POST /${name}`, () => {
    modes.emit(mode = name)
    return Response.json({ mode })
  }])
  const calls = paths.map(path => [`POST ${path}`, receive])
  return serve({ 'GET /': () => Response.json(list()), ...Object.fromEntries([...calls, ...switches]) }, port)
}

/**
 * Declines the card `tok_chargeDeclined`, as Stripe does in its test mode, and answers 500 after it has charged
 * `tok_serverError`. A known key gets its first answer again, errors included. It is refused if the parameters differ,
 * or if its first request is still running.
 */
export function startPayments(port) {
  const charges = []
  const requests = new Map()
  const failure = (status, type, message, code) => ({ status, body: { error: { type, code, message } } })
  const respond = ({ status, body }, headers) => Response.json(body, { status, headers })
  const outage = failure(500, 'api_error', 'Payments are down.')
  const declined = failure(402, 'card_error', 'Your card was declined.', 'card_declined')
  const changed = failure(400, 'idempotency_error', 'This key was used with other parameters.')
  const inUse = failure(409, 'idempotency_error', 'This key is in use.', 'idempotency_key_in_use')

  function charge(order) {
    if (order.source === 'tok_chargeDeclined') return declined
    charges.push({ id: randomUUID(), ...order })
    return order.source === 'tok_serverError' ? outage : { status: 200, body: charges.at(-1) }
  }

  function refund(id) {
    const found = charges.find(charge => charge.id === id)
    if (!found || found.refunded) return failure(400, 'invalid_request_error', 'This charge cannot be refunded.')
    found.refunded = true
    return { status: 200, body: { id: randomUUID(), charge: id } }
  }

  const service = { paths: ['/charges', '/refunds'], port, outage: outage.body, list: () => charges }
  return startService(service, async (order, key, delay) => {
    const [first, parameters] = [requests.get(key), JSON.stringify(order)]
    if (first && first.parameters !== parameters) return respond(changed)
    if (first) return first.answer ? respond(first.answer, { 'Idempotent-Replayed': 'true' }) : respond(inUse)
    requests.set(key, { parameters })
    const answer = order.charge ? refund(order.charge) : charge(order)
    await delay
    requests.set(key, { parameters, answer })
    return respond(answer)
  })
}

/** Takes two mails a second, and sends one for each key. */
export function startMail(port) {
  const tooMany = { statusCode: 429, name: 'rate_limit_exceeded', message: 'Only 2 requests a second are allowed.' }
  const outage = { statusCode: 500, name: 'application_error', message: 'Mail is down.' }
  const incomplete = { statusCode: 422, name: 'missing_required_field', message: 'A mail needs `from` and a body.' }
  const sent = new Map()
  let times = []
  return startService({ paths: ['/emails'], port, outage, list: () => [...sent.values()] }, async (mail, key, delay) => {
    times = times.filter(time => Date.now() - time < 1000)
    if (times.length >= 2) return Response.json(tooMany, { status: 429, headers: { 'Retry-After': '1' } })
    times.push(Date.now())
    if (!mail.from || !(mail.text || mail.html)) return Response.json(incomplete, { status: 422 })
    if (!sent.has(key)) sent.set(key, { id: randomUUID(), ...mail })
    await delay
    return Response.json(sent.get(key))
  })
}
