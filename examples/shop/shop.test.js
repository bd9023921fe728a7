// Unit tests of the shop. They need no node and none of the shop's services: node --test examples/shop/shop.test.js

import assert from 'node:assert/strict'
import { after, beforeEach, test } from 'node:test'
import { Discard, useTestTribe } from '../../clients/typescript/dist/tribe.js'
import { addPayout, findBooking, findPayouts } from './database.js'
import { bookingJob, mailJob, payoutJob, reportJob, transferJob } from './jobs.js'
import * as payouts from './payouts.js'
import * as shop from './shop.js'

const tribe = useTestTribe({ replay: true })
beforeEach(() => tribe.reset())
after(() => tribe.restore())

const post = (path, content) => new Request(`http://localhost${path}`, { method: 'POST', body: JSON.stringify(content) })

/** Moves the clock, runs the jobs that are due, and returns the subjects of their mails. */
async function mailsAfter(span) {
  const subjects = []
  tribe.advance(span)
  const { failed } = await tribe.drain([
    bookingJob.handle(shop.followBooking), mailJob.handle(mail => subjects.push(mail.subject)),
  ])
  assert.deepEqual(failed, [])
  return subjects
}

test('while payments are down, a booking is due on arrival and still confirmed', async () => {
  tribe.breaker('stripe').open()
  const response = await shop.book(post('/bookings', { tour: 1, email: 'ada@example.com' }))
  assert.equal((await response.json()).payment, 'due on arrival')
  assert.deepEqual(await mailsAfter(0), ['Your booking: Old town on foot'])
  const shown = tribe.events.map(({ data }) => data.text)
  assert.deepEqual(shown, ['Your booking is due on arrival.', 'Your seat is confirmed.'])
})

test('guests are reminded the day before, and the guide is paid after a review or three days', async () => {
  tribe.breaker('stripe').open()
  const book = async email => (await (await shop.book(post('/bookings', { tour: 1, email }))).json()).id
  const [ada, bob] = [await book('ada@example.com'), await book('bob@example.com')]
  await mailsAfter(0)
  assert.deepEqual(await mailsAfter('5d'), [])
  assert.deepEqual(await mailsAfter('1d'), Array(2).fill('Tomorrow: Old town on foot'))
  assert.equal((await shop.review(post('/reviews', { booking: ada, stars: 5 }))).status, 200)
  await mailsAfter('2d')
  assert.deepEqual(await findPayouts(), [{ booking: ada, hasBonus: true }])
  await mailsAfter('3d')
  assert.deepEqual((await findPayouts()).slice(1), [{ booking: bob, hasBonus: false }])
  assert.equal((await shop.review(post('/reviews', { booking: bob, stars: 5 }))).status, 404)
})

test('a booking whose seat cannot be confirmed is refunded once, and goes no further', async ({ mock }) => {
  const payments = mock.method(globalThis, 'fetch', async () => Response.json({ id: 'ch_1' }))
  shop.connectTo({ payments: 'stub://payments' })
  const tour = await (await shop.addTour(post('/tours', { name: 'The tower', price: 10, seats: 0 }))).json()
  const { id } = await (await shop.book(post('/bookings', { tour: tour.id, email: 'ada@example.com' }))).json()

  assert.deepEqual(await mailsAfter(0), ['Your booking: The tower', 'Cancelled: The tower'])
  const calls = payments.mock.calls.map(({ arguments: [url, { body }] }) => [url, body])
  assert.deepEqual(calls.slice(1), [['stub://payments/refunds', '{"charge":"ch_1"}']])
  assert.equal((await findBooking(id)).payment, 'refunded')
  assert.deepEqual(tribe.jobs, [])
})

test('a new tour shows at once, though the list was cached', async () => {
  const list = async () => (await shop.listTours(new Request('http://localhost/tours'))).json()
  const before = await list()
  await shop.addTour(post('/tours', { name: 'The harbour by boat', price: 30 }))
  assert.deepEqual((await list()).slice(before.length).map(tour => tour.name), ['The harbour by boat'])
})

test('the nightly report mails the owner once, even if its job arrives twice', async () => {
  await shop.scheduleReport()
  assert.deepEqual(tribe.schedules.map(({ type }) => type), [reportJob.type])
  const request = tribe.request(reportJob.prepare())
  for (const call of [request.clone(), request]) assert.equal((await shop.jobs(call)).status, 200)
  assert.deepEqual(tribe.jobs.map(job => job.payload.to), ['owner@example.com'])
})

test('the monthly payout names a failed transfer in its report, and leaves it for the next month', async () => {
  for (let number = 0; number < 1001; number++) await addPayout(`payout ${number}`, {})
  const { length } = await findPayouts()
  await payouts.scheduleMonthly()
  assert.deepEqual(tribe.schedules.map(({ type }) => type), [payoutJob.type])
  function transfer(key) {
    if (key === 'payout 7') throw new Discard('The account is closed.')
    return payouts.transfer(key)
  }

  await payoutJob.enqueue()
  const { failed } = await tribe.drain([payoutJob.handle(payouts.payAll), transferJob.handle(transfer)])
  assert.equal(failed[0].options.priority, 1)
  assert.deepEqual(tribe.jobs[0].payload.text.split('\n').slice(2), ['payout 7: The account is closed.'])
  assert.deepEqual(await mailsAfter(0), [`Payouts: ${length - 1} sent, 1 not sent`])

  await payoutJob.enqueue()
  await tribe.drain(payouts.handlers)
  assert.deepEqual(await mailsAfter(0), ['Payouts: 1 sent, 0 not sent'])
})
