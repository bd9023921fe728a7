// Stands for the shop's database: as slow as a real one, and gone when the process ends.
import { setTimeout as sleep } from 'node:timers/promises'

const tours = [
  { id: 1, name: 'Old town on foot', price: 15 },
  { id: 2, name: 'Along the river by bike', price: 25 },
]
const bookings = []
const payouts = new Map()
const transferredKeys = new Set()

export async function findTours() {
  await sleep(300)
  return tours
}

export async function addTour({ name, price, seats }) {
  const tour = { id: tours.length + 1, name, price, seats }
  tours.push(tour)
  return tour
}

export async function addBooking(booking) {
  bookings.push({ ...booking, hasJob: false, progress: [] })
  return bookings.at(-1)
}

export async function findBooking(id) {
  return bookings.find(booking => booking.id === id)
}

export async function setPayment(booking, payment, chargeId = booking.chargeId) {
  booking.payment = payment
  booking.chargeId = chargeId
  return payment
}

/** False: the tour is full at that time. A booking takes one seat, however often it asks. */
export async function takeSeat(booking) {
  const { seats } = tours.find(tour => tour.name === booking.tour)
  const taken = bookings.filter(other => other.hasSeat && other.tour === booking.tour && other.startsAt === booking.startsAt)
  booking.hasSeat ||= taken.length < (seats ?? Infinity)
  return booking.hasSeat
}

/** Adds each text once, and returns its index. */
export async function addProgress({ progress }, text) {
  if (!progress.includes(text)) progress.push(text)
  return progress.indexOf(text)
}

export async function countBookings() {
  return bookings.length
}

export async function findBookingsWithoutJob() {
  return bookings.filter(booking => !booking.hasJob)
}

export async function markStarted(booking) {
  booking.hasJob = true
}

/** Adds one payout for each key. */
export async function addPayout(key, payout) {
  if (!payouts.has(key)) payouts.set(key, payout)
  return payouts.get(key)
}

export async function findPayouts() {
  return [...payouts.values()]
}

/** One page of the payouts that have not been transferred, in the order of their keys. `through` is optional. */
export async function findDuePayoutKeys({ after, through, limit }) {
  const isInPage = key => key > after && (through === undefined || key <= through)
  return [...payouts.keys()].filter(key => isInPage(key) && !transferredKeys.has(key)).sort().slice(0, limit)
}

export async function markTransferred(key) {
  transferredKeys.add(key)
}
