// Stands for your database and your mail provider.

export interface Mail {
  to: string
  subject: string
  text: string
}

export interface Booking {
  id: string
  email: string
  dayBefore: string
}

interface MailAnswer {
  error: { name: string; message: string; statusCode: number | null } | null
  headers: Record<string, string> | null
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

/** Replace this with `new Resend(process.env.RESEND_API_KEY)`, from the package `resend`. */
export const resend = {
  emails: {
    async send(mail: Mail & { from: string }, { idempotencyKey }: { idempotencyKey: string }): Promise<MailAnswer> {
      if (!sent.has(idempotencyKey)) console.log(`Mail to ${mail.to}: ${mail.subject}`)
      sent.set(idempotencyKey, mail)
      return { error: null, headers: {} }
    },
  },
}

export async function sendMail(mail: Mail, idempotencyKey: string) {
  const { error, headers } = await resend.emails.send({ from: 'tours@example.com', ...mail }, { idempotencyKey })
  // Resend returns its errors. The headers tell Tribe how long to wait after a rate limit.
  if (error) throw Object.assign(error, { headers })
}
