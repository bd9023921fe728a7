// Once a month the shop transfers what its guides have earned. Each transfer is a child job with retries of its own.

import { listJobs, schedule } from '../../clients/typescript/dist/tribe.js'
import * as database from './database.js'
import { mailJob, payoutJob, transferJob } from './jobs.js'

/** One step spawns up to 1,000 children. A page leaves room for payouts that fall due before it is spawned. */
const spawnMax = 1000
const pageSize = 500
/** The unpaid that one report names. */
const namesMax = 100

export const scheduleMonthly = () =>
  schedule('monthly', '0 4 1 * *', payoutJob.prepare(), { timeZone: 'Europe/Brussels' })

/** Each page's last key is saved before the page is spawned, so a new run goes through the same pages. */
export async function payAll(_, { id, step }) {
  for (let after = ''; ;) {
    const findLast = async () => (await database.findDuePayoutKeys({ after, limit: pageSize })).at(-1)
    const through = await step.run(`find ${after}`, findLast)
    if (!through) break
    await step.spawn(`transfer ${after}`, async () =>
      (await database.findDuePayoutKeys({ after, through, limit: spawnMax })).map(key => transferJob.prepare(key)))
    after = through
  }

  const counts = await step.join('all transferred', '1d')
  // The mail is saved first, because an enqueue that is repeated with its key must have the same content.
  const mail = await step.run('write report', () => writeReport(id, counts))
  await step.run('report', key => mailJob.enqueue(mail, { idempotencyKey: key }))
}

async function writeReport(parent, counts) {
  const subject = counts
    ? `Payouts: ${counts.completed} sent, ${counts.dead + counts.cancelled} not sent`
    : 'Payouts: some are still open after a day'
  const unpaid = await findUnpaid(parent, counts ? ['dead', 'cancelled'] : unpaidStates)
  const lines = unpaid.length ? [`Not sent (up to ${namesMax} are named):`, ...unpaid] : []
  return { to: 'owner@example.com', subject, text: ['This is your monthly report.', ...lines].join('\n') }
}

const unpaidStates = ['dead', 'cancelled', 'retrying', 'leased', 'ready']

async function findUnpaid(parent, states) {
  const lines = []
  for (const state of states) {
    for await (const { payload, lastError } of listJobs({ parent, state })) {
      lines.push(`${payload}: ${lastError?.message.slice(0, 100) ?? state}`)
      if (lines.length === namesMax) return lines
    }
  }
  return lines
}

/** A job can run twice, so a real shop gives the payout's key to its bank as an idempotency key. */
export const transfer = key => database.markTransferred(key)

export const handlers = [payoutJob.handle(payAll), transferJob.handle(transfer)]
