// Unit tests of the shop. They need no node and none of the shop's services: node --test examples/shop/shop.test.js

import assert from 'node:assert/strict'
import { after, beforeEach, test } from 'node:test'
import { useTestTribe } from '../../clients/typescript/dist/tribe.js'
import * as shop from './shop.js'

const tribe = useTestTribe()
beforeEach(() => tribe.reset())
after(() => tribe.restore())

const post = (path, content) => new Request(`http://localhost${path}`, { method: 'POST', body: JSON.stringify(content) })

test('while payments are down, a booking is due on arrival and still confirmed', async () => {
  tribe.breaker('stripe').open()
  const response = await shop.book(post('/bookings', { tour: 1, email: 'ada@example.com' }))
  assert.equal((await response.json()).payment, 'due on arrival')
  assert.deepEqual(tribe.jobs.map(job => [job.type, job.payload.to]), [['send_mail', 'ada@example.com']])
})

test('a new tour shows at once, though the list was cached', async () => {
  const list = async () => (await shop.listTours(new Request('http://localhost/tours'))).json()
  const before = await list()
  await shop.addTour(post('/tours', { name: 'The harbour by boat', price: 30 }))
  assert.deepEqual((await list()).slice(before.length).map(tour => tour.name), ['The harbour by boat'])
})

test('the nightly report mails the owner once, even if its job arrives twice', async () => {
  await shop.scheduleReport()
  const [{ type, payload }] = tribe.schedules
  const request = tribe.request(type, payload)
  for (const call of [request.clone(), request]) assert.equal((await shop.jobs(call)).status, 200)
  assert.deepEqual(tribe.jobs.map(job => job.payload.to), ['owner@example.com'])
})
