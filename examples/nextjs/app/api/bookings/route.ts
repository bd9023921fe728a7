import { addBooking } from '../../../lib/services'
import { enqueue, withMetrics } from '../../../lib/tribe'

export const POST = withMetrics(async (request: Request) => {
  const { email, startsAt } = await request.json()
  const booking = await addBooking(email, new Date(startsAt))
  await enqueue('booking', booking, { idempotencyKey: booking.id })
  return Response.json(booking, { status: 201 })
})
