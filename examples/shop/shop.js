// The back end of a shop that sells guided tours. Each function answers one route, as in most web frameworks.

import { randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
// An application imports this from 'tribe-client', or from its own copy of tribe.ts.
import {
  adminHandler, cacheWithRefresh, enqueue, invalidate, processQueue, receive, safeEmailCall, safeStripeCall, schedule,
  track, withMetrics,
} from '../../clients/typescript/dist/tribe.js'
import * as database from './database.js'
import { resendAt, stripeAt } from './libraries.js'

let stripe, resend

/** `payments` and `mail` are addresses. */
export function connectTo({ payments, mail }) {
  stripe = stripeAt(payments)
  resend = resendAt(mail)
}

/** The page that everybody looks at. After the first visit nobody waits for the database. */
export const listTours = withMetrics(async () => Response.json(await findTours()))

const findTours = () =>
  cacheWithRefresh('tours', () => database.findTours(), { ttl: '1m', stale: '1h', tags: ['tours'] })

export const addTour = withMetrics(async request => {
  const { name, price } = await request.json()
  const tour = await database.addTour({ name, price })
  await invalidate({ tag: 'tours' })
  return Response.json(tour, { status: 201 })
})

/** A booking waits for no service that is down: it can be paid on arrival, and confirmed later. */
export const book = withMetrics(async request => {
  const { tour: id, email, card = 'tok_visa' } = await request.json()
  track.user(email)
  const tour = (await findTours()).find(tour => tour.id === id)
  if (!tour) return Response.json({ error: 'There is no such tour.' }, { status: 404 })

  let charge
  try {
    const order = { amount: tour.price * 100, currency: 'eur', source: card, receipt_email: email }
    charge = await safeStripeCall(() => stripe.charges.create(order), null, { timeout: '10s', throwCallerErrors: true })
  } catch (error) {
    if (error.type !== 'StripeCardError') throw error
    return Response.json({ error: error.message }, { status: 402 })
  }
  const booking = await database.addBooking({ tour: tour.name, email, payment: charge ? 'paid' : 'due on arrival' })
  await confirm(booking)
  return Response.json(booking, { status: 201 })
})

/**
 * Leaves the mail to a job. Should no node take it, the report or the cron route tries again: the first try may have got
 * through all the same, so all give the job the same key, under which it is added once.
 */
async function confirm(booking) {
  const mail = { to: booking.email, subject: `Your booking: ${booking.tour}` }
  try {
    await enqueue('send_mail', mail, { idempotencyKey: booking.id })
    await database.markConfirmed(booking)
  } catch (error) {
    track.error(error)
  }
}

async function confirmTheRest() {
  for (const booking of await database.findUnconfirmedBookings()) await confirm(booking)
}

/** No fallback: the job has to fail while the breaker is open. The key keeps a second attempt from sending twice. */
const deliver = (mail, job) =>
  safeEmailCall(() => resend.emails.send(mail, { idempotencyKey: job.id }), undefined, { timeout: '10s' })

/** Tribe calls this route the moment a job is ready, at the rate that the queue allows. */
export const jobs = receive({
  send_mail: deliver,
  async report(_, job) {
    await confirmTheRest()
    const mail = { to: 'owner@example.com', subject: `Bookings so far: ${await database.countBookings()}` }
    await enqueue('send_mail', mail, { idempotencyKey: job.id })
  },
})

export const scheduleReport = () => schedule('nightly', '0 3 * * *', 'report', null, { timeZone: 'Europe/Brussels' })

/** The alternative to push: for cron, every five minutes. With `withMetrics` its long runs would pass for slow pages. */
export async function sendMail() {
  await confirmTheRest()
  return Response.json(await processQueue('send_mail', async (mail, job) => {
    const result = await deliver(mail, job)
    // The mail service takes two calls a second.
    await sleep(500)
    return result
  }))
}

/** A real shop looks at the user's session instead. */
export const adminPassword = randomUUID()
export const admin = adminHandler(request => request.headers.get('Authorization') === `Bearer ${adminPassword}`)
