// Stands for your database and your mail provider.

export interface Mail {
  to: string
  subject: string
}

const bookings: { id: string; email: string }[] = []
/** By idempotency key. */
export const sent = new Map<string, Mail>()

export const findTours = async () => [{ id: 1, name: 'Old town on foot' }]
export const countBookings = async () => bookings.length

export async function addBooking(email: string) {
  const booking = { id: `${Date.now()}-${Math.random()}`, email }
  bookings.push(booking)
  return booking
}

export async function sendMail(mail: Mail, idempotencyKey: string) {
  sent.set(idempotencyKey, mail)
}
