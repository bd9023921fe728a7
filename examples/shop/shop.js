// The back end of a shop that sells guided tours. Each function answers one route, as in most web frameworks.

import { randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
// An application imports this from 'tribe-client', or from its own copy of tribe.ts.
import {
  adminHandler, cacheWithRefresh, Discard, invalidate, notifyJob, processQueue, receive, safeEmailCall,
  safeStripeCall, schedule, track, withMetrics,
} from '../../clients/typescript/dist/tribe.js'
import * as database from './database.js'
import { bookingJob, mailJob, reportJob } from './jobs.js'
import { resendAt, stripeAt } from './libraries.js'
import * as payouts from './payouts.js'
import * as progress from './progress.js'

const hour = 3_600_000
const day = 24 * hour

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
  const { name, price, seats } = await request.json()
  const tour = await database.addTour({ name, price, seats })
  await invalidate({ tag: 'tours' })
  return Response.json(tour, { status: 201 })
})

/** A booking waits for no service that is down: it can be paid on arrival, and confirmed later. */
export const book = withMetrics(async request => {
  const { tour: id, email, card = 'tok_visa', date = Date.now() + 7 * day } = await request.json()
  track.user(email)
  const tour = (await findTours()).find(tour => tour.id === id)
  if (!tour) return Response.json({ error: 'There is no such tour.' }, { status: 404 })
  const startsAt = new Date(date).getTime()
  if (!(startsAt > 0 && startsAt < Date.now() + 365 * day)) {
    return Response.json({ error: 'Give a date that is at most a year ahead.' }, { status: 422 })
  }

  const order = { amount: tour.price * 100, currency: 'eur', source: card, receipt_email: email }
  const details = { id: randomUUID(), tour: tour.name, email, bookedAt: Date.now(), startsAt }
  let payment, chargeId
  try {
    chargeId = (await charge(order, details.id, null))?.id
    payment = chargeId ? 'paid' : 'due on arrival'
  } catch (error) {
    if (isRefused(error)) return Response.json({ error: error.message }, { status: 402 })
    // The card may have been charged, so the customer must not be asked to pay on arrival.
    payment = 'payment pending'
  }
  await startJob(await database.addBooking({ ...details, order, payment, chargeId }))
  return Response.json({ ...details, payment }, { status: 201 })
})

/** The booking's job keeps a review that comes before it waits for one. */
export const review = withMetrics(async request => {
  const { booking, stars } = await request.json()
  if (await notifyJob({ tag: `booking:${booking}`, queue: bookingJob.queue }, 'review', { stars })) {
    return Response.json({})
  }
  return Response.json({ error: 'No such booking waits for a review.' }, { status: 404 })
})

/** All that follows a booking, as one job. After each wait it starts from the top, and skips its finished steps. */
export async function followBooking({ id }, { step }) {
  const booking = await database.findBooking(id)
  // This shop's database forgets its bookings at a restart.
  if (!booking) return
  const mail = subject => async key => {
    const text = `Your booking number is ${booking.id}.`
    await mailJob.enqueue({ to: booking.email, subject, text }, { idempotencyKey: key })
  }
  const show = (name, text) => step.run(`show ${name}`, key => progress.report(booking, text, key))

  await step.run('acknowledge', mail(`Your booking: ${booking.tour}`))
  const payment = await step.run('settle payment', () => settlePayment(booking))
  await show('payment', `Your booking is ${payment}.`)
  const { failure } = await step.try('confirm the seat', () => confirmSeat(booking))
  if (failure) {
    if (payment === 'paid') await step.run('refund', key => refund(booking, key))
    await step.run('apologise', mail(`Cancelled: ${booking.tour}`))
    await show('cancellation', 'Sorry, we have no seat for you. Any payment is refunded.')
    return
  }
  await show('seat', 'Your seat is confirmed.')

  if (booking.startsAt - booking.bookedAt > day) {
    await step.sleep('the day before', new Date(booking.startsAt - day))
    await step.run('remind', mail(`Tomorrow: ${booking.tour}`))
    await show('reminder', 'Your tour is tomorrow.')
  }
  await step.sleep('the tour', new Date(booking.startsAt + 2 * hour))
  await show('question', 'How was your tour?')
  const review = await step.waitFor('review', '3d')
  await step.run('pay the guide', key => database.addPayout(key, { booking: id, hasBonus: review?.data.stars === 5 }))
  await show('thanks', 'Your guide has been paid. Thank you!')
}

export const showPayment = withMetrics(async request => {
  const booking = await database.findBooking(new URL(request.url).searchParams.get('booking'))
  if (!booking) return Response.json({ error: 'There is no such booking.' }, { status: 404 })
  return Response.json({ payment: booking.payment })
})

/** Gives the fallback only if Stripe was not called. However often it is called with one key, Stripe charges once. */
const charge = (order, idempotencyKey, fallback) =>
  safeStripeCall(() => stripe.charges.create(order, { idempotencyKey }), fallback, {
    timeout: process.env.PAYMENT_TIMEOUT ?? '10s',
  })

/** A declined or invalid card was not charged. Other 4xx, such as 409 for a key in use, leave that open. */
const isRefused = error => error.type === 'StripeCardError' || error.param === 'source'

/** Stripe may forget a key after 24 hours, and would then charge again. */
const repeatTime = 23 * hour

/** Repeats a charge to learn how it ended. If that cannot be learned, the dead job tells the owner to look it up. */
async function settlePayment(booking) {
  if (booking.payment !== 'payment pending') return booking.payment
  if (Date.now() - booking.bookedAt > repeatTime) throw new Discard('Too late to repeat: look the charge up at Stripe.')
  try {
    const { id } = await charge(booking.order, booking.id)
    return await database.setPayment(booking, 'paid', id)
  } catch (error) {
    if (isRefused(error)) return database.setPayment(booking, 'due on arrival')
    // Stripe has saved this error under the key, so further attempts would get it too.
    if (error.headers?.['idempotent-replayed']) throw new Discard('Look the charge up at Stripe.', { cause: error })
    throw error
  }
}

/** A full tour fails for good at once. Any other error gets all the job's attempts. */
async function confirmSeat(booking) {
  if (!await database.takeSeat(booking)) throw new Discard('The tour is full.')
}

async function refund(booking, idempotencyKey) {
  const create = () => stripe.refunds.create({ charge: booking.chargeId }, { idempotencyKey })
  await safeStripeCall(create, undefined, { timeout: '10s' })
  return database.setPayment(booking, 'refunded')
}

/** Leaves the rest of a booking to its job. Should no node take it, the report or a cron route tries again. */
async function startJob(booking) {
  const { id, email } = booking
  try {
    await bookingJob.enqueue({ email, id })
    await database.markStarted(booking)
  } catch (error) {
    track.error(error)
  }
}

async function startMissingJobs() {
  for (const booking of await database.findBookingsWithoutJob()) await startJob(booking)
}

/** The job fails while the breaker is open. The key keeps a second attempt from sending twice. */
const deliver = (mail, job) => safeEmailCall(async () => {
  const message = { from: 'tours@example.com', ...mail }
  const { error, headers } = await resend.emails.send(message, { idempotencyKey: job.id })
  // Resend returns its errors. The headers tell Tribe how long to wait after a rate limit.
  if (error) throw Object.assign(error, { headers })
}, undefined, { timeout: '10s' })

async function report(_, job) {
  await startMissingJobs()
  const subject = `Bookings so far: ${await database.countBookings()}`
  const mail = { to: 'owner@example.com', subject, text: 'This is your nightly report.' }
  await mailJob.enqueue(mail, { idempotencyKey: job.id })
}

/** Tribe calls this route the moment a job is ready, at the rate that the queue allows. */
export const jobs = receive([
  mailJob.handle(deliver), bookingJob.handle(followBooking), reportJob.handle(report), ...payouts.handlers,
])

export const scheduleReport = () =>
  schedule('shop-report', '0 3 * * *', reportJob.prepare(), { timeZone: 'Europe/Brussels' })

/** The alternative to push: for cron, every five minutes. With `withMetrics` its long runs would pass for slow pages. */
export async function sendMail() {
  // The mail service takes two calls a second.
  const deliverSlowly = (mail, job) => deliver(mail, job).finally(() => sleep(500))
  return Response.json(await processQueue([mailJob.handle(deliverSlowly)]))
}

/** The cron route for bookings. A payment that hangs must not hold up the others. */
export async function followBookings() {
  await startMissingJobs()
  const options = { concurrency: 10, waitsForBreakers: true }
  return Response.json(await processQueue([bookingJob.handle(followBooking, options)]))
}

/** A real shop looks at the user's session instead. */
export const adminPassword = randomUUID()
export const admin = adminHandler(request => request.headers.get('Authorization') === `Bearer ${adminPassword}`)
