// The shop's jobs, each with its queue and options. Their handlers are in shop.js and payouts.js.

import { defineJob } from '../../clients/typescript/dist/tribe.js'

/** Mails have a queue of their own, because a queue's rate and breaker apply to whole runs and not to steps. */
export const mailJob = defineJob('send_mail', { queue: 'shop-mail' })
export const reportJob = defineJob('report', { queue: 'shop-mail' })

/** However often a booking is enqueued, its key adds one job. */
export const bookingJob = defineJob('booking', {
  queue: 'bookings', tags: [({ id }) => `booking:${id}`], idempotencyKey: ({ id }) => id,
})

export const payoutJob = defineJob('monthly_payout', { queue: 'bookings' })
/** Bookings share the queue, and go first with their default priority of 5. */
export const transferJob = defineJob('transfer', { queue: 'bookings', priority: 1, maxAttempts: 10 })
