// Starts the shop and the two services that it depends on, and says what to try.
//
//     node examples/shop                                  on port 3000, with payments on 3001 and mail on 3002
//     PORT=0 node examples/shop                           on free ports
//     TRIBE_URL=http://10.0.0.1:8080 node examples/shop   with another cluster than the one on this machine

import { startService } from './services.js'
import { serve } from './serve.js'
import * as shop from './shop.js'

process.env.TRIBE_URL ??= 'http://localhost:8080,http://localhost:8081,http://localhost:8082'
const port = Number(process.env.PORT ?? 3000)
const portAfter = number => port && port + number

const payments = await startService('payments', portAfter(1))
const mail = await startService('mail', portAfter(2))
shop.connectTo({ payments, mail })

const url = await serve({
  'GET /tours': shop.listTours,
  'POST /tours': shop.addTour,
  'POST /bookings': shop.book,
  'POST /cron/mail': shop.sendMail,
}, port)
const node = process.env.TRIBE_URL.split(',')[0]

console.log(`
The shop is open. Look at the tours: slow the first time, then from the cache.

    curl ${url}/tours

Book one. The confirmation is a job, and the cron route sends it:

    curl ${url}/bookings -d '{"tour": 1, "email": "ada@example.com"}'
    curl -X POST ${url}/cron/mail
    curl ${mail}

Take payments down and book some more: after a while nobody waits for them. Then bring them back.

    curl -X POST ${payments}/down
    curl -X POST ${payments}/up

Ask any node how the shop is doing:

    curl ${node}/api/health
    curl ${node}/api/admin/metrics
    curl ${node}/api/admin/circuit-breakers
`)
