import { countBookings, sendMail, type Mail } from '../../../lib/services'
import { enqueue, receive, safeEmailCall } from '../../../lib/tribe'

export const maxDuration = 60

export const POST = receive({
  send_mail: (mail: Mail, job) => safeEmailCall(() => sendMail(mail, job.id), undefined, { timeout: '10s' }),
  async report(_, job) {
    const mail = { to: 'owner@example.com', subject: `${await countBookings()} bookings` }
    await enqueue('send_mail', mail, { idempotencyKey: job.id })
  },
}, { timeout: '50s' })
