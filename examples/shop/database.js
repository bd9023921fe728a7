// Stands for the shop's database: as slow as a real one, and gone when the process ends.
import { setTimeout as sleep } from 'node:timers/promises'

const tours = [
  { id: 1, name: 'Old town on foot', price: 15 },
  { id: 2, name: 'Along the river by bike', price: 25 },
]
const bookings = []

export async function findTours() {
  await sleep(300)
  return tours
}

export async function addTour({ name, price }) {
  const tour = { id: tours.length + 1, name, price }
  tours.push(tour)
  return tour
}

export async function addBooking(booking) {
  bookings.push({ ...booking, isConfirmed: false })
  return bookings.at(-1)
}

export async function findBooking(id) {
  return bookings.find(booking => booking.id === id)
}

export async function setPayment(booking, payment) {
  booking.payment = payment
}

export async function countBookings() {
  return bookings.length
}

export async function findUnconfirmedBookings() {
  return bookings.filter(booking => !booking.isConfirmed)
}

export async function markConfirmed(booking) {
  booking.isConfirmed = true
}
