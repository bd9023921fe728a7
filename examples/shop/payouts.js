// Once a month the shop transfers what its guides have earned. Each transfer is a child job with retries of its own.

import { enqueue, schedule } from '../../clients/typescript/dist/tribe.js'
import * as database from './database.js'

/** One step spawns up to 1,000 children, and saves up to 64 KiB. */
const pageSize = 1000

export const scheduleMonthly = () =>
  schedule('monthly', '0 4 1 * *', 'monthly_payout', null, { queue: 'bookings', timeZone: 'Europe/Brussels' })

/** Each page is saved before it is spawned, so a new run skips no payout, though its children have settled some. */
async function payAll(_, { step }) {
  for (let after = ''; ;) {
    const keys = await step.run(`find ${after}`, () => database.findDuePayoutKeys({ after, limit: pageSize }))
    if (!keys.length) break
    await step.spawn(`transfer ${after}`, keys.map(key => ({ type: 'transfer', payload: key, maxAttempts: 10 })))
    after = keys.at(-1)
  }

  const counts = await step.join('all transferred', '1d')
  const subject = counts
    ? `Payouts: ${counts.completed} sent, ${counts.dead + counts.cancelled} not sent`
    : 'Payouts: some are still open after a day'
  const mail = { to: 'owner@example.com', subject, text: 'This is your monthly report.' }
  await step.run('report', key => enqueue('send_mail', mail, { queue: 'shop-mail', idempotencyKey: key }))
}

/** A job can run twice, so a real shop gives the payout's key to its bank as an idempotency key. */
const transfer = key => database.markTransferred(key)

export const handlers = { monthly_payout: payAll, transfer }
