import { addBooking } from '../../../lib/services'
import { enqueue, withMetrics } from '../../../lib/tribe'

export const POST = withMetrics(async (request: Request) => {
  const { email } = await request.json()
  const booking = await addBooking(email)
  await enqueue('send_mail', { to: email, subject: 'Your booking' }, { idempotencyKey: booking.id })
  return Response.json(booking, { status: 201 })
})
