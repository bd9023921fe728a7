// The server's side of booking.html, which shows a booking's progress as it happens.

import { readFile } from 'node:fs/promises'
import { grant, publish } from '../../clients/typescript/dist/tribe.js'
import * as database from './database.js'

/** Saves before it publishes, so a page either loads the line or hears it. */
export async function report(booking, text, idempotencyKey) {
  const index = await database.addProgress(booking, text)
  await publish(`booking:${booking.id}`, { index, text }, { idempotencyKey })
}

/** Here, knowing a booking's id is enough. A real shop checks the user's session. */
const forGuest = answer => async request => {
  const booking = await database.findBooking(new URL(request.url).searchParams.get('booking'))
  if (!booking) return Response.json({ error: 'There is no such booking.' }, { status: 403 })
  return Response.json(await answer(booking))
}

export const giveGrant = forGuest(({ id }) => grant([`booking:${id}`]))
export const show = forGuest(({ tour, progress }) => ({ tour, progress }))

const file = (path, type) => async () =>
  new Response(await readFile(new URL(path, import.meta.url)), { headers: { 'Content-Type': type } })

export const page = file('booking.html', 'text/html')
export const script = file('../../clients/typescript/dist/tribe-browser.js', 'text/javascript')
