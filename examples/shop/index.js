// Starts the shop and the two services that it depends on, and says what to try.
//
//     node examples/shop                                  on port 3000, with payments on 3001 and mail on 3002
//     PORT=0 node examples/shop                           on free ports
//     TRIBE_URL=http://10.0.0.1:8080 node examples/shop   with another cluster than the one on this machine

import { startMail, startPayments } from './services.js'
import { serve } from './serve.js'
import * as payouts from './payouts.js'
import * as progress from './progress.js'
import * as shop from './shop.js'

process.env.TRIBE_URL ??= 'http://localhost:8080,http://localhost:8081,http://localhost:8082'
const port = Number(process.env.PORT ?? 3000)
const portAfter = number => port && port + number

const payments = await startPayments(portAfter(1))
const mail = await startMail(portAfter(2))
shop.connectTo({ payments, mail })

const url = await serve({
  'GET /tours': shop.listTours,
  'POST /tours': shop.addTour,
  'POST /bookings': shop.book,
  'POST /reviews': shop.review,
  'GET /payment': shop.showPayment,
  'GET /booking': progress.page,
  'GET /tribe-browser.js': progress.script,
  'GET /progress': progress.show,
  'POST /api/live': progress.giveGrant,
  'POST /api/jobs': shop.jobs,
  'POST /cron/mail': shop.sendMail,
  'POST /cron/bookings': shop.followBookings,
  'GET /api/health': shop.admin,
  'GET /api/admin/metrics': shop.admin,
  'GET /api/admin/circuit-breakers': shop.admin,
  'POST /api/admin/circuit-breakers': shop.admin,
}, port)

/** Milliseconds that a node gets for a request of the set-up. */
const patience = 6000
const askNode = (address, options) =>
  fetch(address, { ...options, signal: AbortSignal.timeout(patience) }).catch(() => undefined)

/** The first node that is ready, or else the first of all. */
async function chooseNode() {
  const nodes = process.env.TRIBE_URL.split(',').map(address => address.trim())
  for (const address of nodes) {
    if ((await askNode(`${address}/readyz`))?.ok) return address
  }
  return nodes[0]
}

const node = await chooseNode()

/** Does what an operator does once (docs/push.md). False: the cluster is down, has no signing key, or wants a token. */
async function setUpPush() {
  const keys = await askNode(`${node}/v2/keys`)
  if (!keys?.ok) return false
  process.env.TRIBE_SIGNING_KEY ??= (await keys.json()).current
  // The mail service takes two a second. At that very rate, one slow call would get a later mail refused.
  const queues = { 'shop-mail': { rate: { count: 1, per: '1s' }, breaker: 'email' }, bookings: {} }
  for (const [name, rules] of Object.entries(queues)) {
    const body = new Blob([JSON.stringify({ push: { url: `${url}/api/jobs` }, ...rules })])
    if (!(await askNode(`${node}/v1/queues/${name}`, { method: 'PUT', body }))?.ok) return false
  }
  await shop.scheduleReport()
  await payouts.scheduleMonthly()
  return true
}

const isPushed = await setUpPush()
const mailing = isPushed
  ? `Tribe pushes it to the shop at once:

    curl ${url}/bookings -d '{"tour": 1, "email": "ada@example.com"}'
    curl ${mail}

The report is scheduled for every night. To get one now:

    curl -X POST ${node}/v1/queues/shop-mail/schedules/shop-report/run`
  : `two cron routes run it:

    curl ${url}/bookings -d '{"tour": 1, "email": "ada@example.com"}'
    curl -X POST ${url}/cron/bookings
    curl -X POST ${url}/cron/mail
    curl ${mail}`

console.log(`
The shop is open. Look at the tours: slow the first time, then from the cache.

    curl ${url}/tours

Book one. A job with steps confirms the booking, and ${mailing}

To watch its progress live, open ${url}/booking?booking=ID in a browser, with the booking's id.

The booking's job now waits: for the day before the tour, for the tour, and for a review. "Run now" skips a wait, at
${node}/#/jobs?queue=bookings. To send the review, use the booking's id:

    curl ${url}/reviews -d '{"booking": "ID", "stars": 5}'

A declined card is refused, and is no outage:

    curl ${url}/bookings -d '{"tour": 1, "email": "ada@example.com", "card": "tok_chargeDeclined"}'

Take payments down, or let them hang, and book some more: after a while nobody waits for them. Then bring them back.
The mail service has the same switches.

    curl -X POST ${payments}/down
    curl -X POST ${payments}/hang
    curl -X POST ${payments}/up

Let payments charge the card but answer too late. The booking says "payment pending" until a job has asked again,
and the card is charged once.

    curl -X POST ${payments}/late
    curl ${url}/bookings -d '{"tour": 1, "email": "ada@example.com"}'
    curl -X POST ${payments}/up${isPushed ? '' : `\n    curl -X POST ${url}/cron/bookings`}
    curl '${url}/payment?booking=ID'

Ask the shop itself how it is doing:

    curl ${url}/api/health
    curl -H 'Authorization: Bearer ${shop.adminPassword}' ${url}/api/admin/metrics

Or ask any node:

    curl ${node}/api/health
    curl ${node}/api/admin/metrics
    curl ${node}/api/admin/circuit-breakers
`)
