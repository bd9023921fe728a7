import { countBookings, sendMail, type Booking, type Mail } from '../../../lib/services'
import { receive, safeEmailCall } from '../../../lib/tribe'

export const maxDuration = 60

const send = (mail: Mail, key: string) => safeEmailCall(() => sendMail(mail, key), undefined, { timeout: '10s' })

export const POST = receive({
  async booking({ email, dayBefore }: Booking, { step }) {
    await step.run('confirm', key => send({ to: email, subject: 'Your booking', text: 'Your tour is booked.' }, key))
    await step.sleep('the day before', new Date(dayBefore))
    await step.run('remind', key => send({ to: email, subject: 'See you tomorrow', text: 'Bring good shoes.' }, key))
  },
  async report(_, job) {
    // Resend refuses a repeated key with another text, so a retry must use the same count.
    const count = await job.step.run('count', countBookings)
    return send({ to: 'owner@example.com', subject: 'Nightly report', text: `${count} bookings` }, job.id)
  },
}, { timeout: '50s' })
