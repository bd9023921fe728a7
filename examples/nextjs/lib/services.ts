// Stands for your database and your mail provider.

export interface Mail {
  to: string
  subject: string
}

export interface Booking {
  id: string
  email: string
  dayBefore: string
}

const bookings: Booking[] = []
/** By idempotency key. */
export const sent = new Map<string, Mail>()

export const findTours = async () => [{ id: 1, name: 'Old town on foot' }]
export const countBookings = async () => bookings.length

export async function addBooking(email: string, startsAt: Date) {
  const dayBefore = new Date(startsAt.getTime() - 86_400_000).toISOString()
  const booking = { id: `${Date.now()}-${Math.random()}`, email, dayBefore }
  bookings.push(booking)
  return booking
}

export async function sendMail(mail: Mail, idempotencyKey: string) {
  sent.set(idempotencyKey, mail)
}
